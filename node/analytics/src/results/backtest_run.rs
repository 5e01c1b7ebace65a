//! Runs backtests: reads logged decisions and acceptances, samples them uniformly, and replays them under another playbook.
//!
//! Only one runs at a time, to bound the load. The fact log lists the decisions, and their rows hold the customer's state at the
//! time. Both playbooks use a model named by a logged decision, never one newer than the decision. For the estimates, see
//! [`engine::forecast::backtest`].

use actors::serving::outcome_counts::load_outcome_counts;
use engine::decision::Revision;
use engine::effects::logged_decision::LoggedDecision;
use engine::forecast::backtest::{Backtest, BacktestResult};
use engine::state::fact::decode;
use learning::active::PlaybookState;
use learning::history::HistoryTable;
use learning::tiers::Scorer;
use learning::{InteractionTable, OutcomeCountsTable};
use node_runtime::blocking::spawn_blocking;
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::store::model_tables::read_table;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use serde::Deserialize;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use storage::{CustomerKey, FactOffset, Store, StoreError};

const TURNS_PER_READ: usize = 1_000;
/// A batch takes a few milliseconds of one core.
const DECISIONS_PER_BATCH: usize = 32;

/// Maximum model switches per backtest. Each model is read from the store and laid out for both playbooks.
const MODELS_MAX: usize = 100;

/// Selects the decisions to replay.
#[derive(Clone, Copy, Debug)]
pub struct DecisionSpan {
    /// Inclusive.
    pub from: Timestamp,
    /// Exclusive.
    pub to: Timestamp,
    pub decisions_max: usize,
}

/// The result of a backtest, and its coverage.
#[derive(Debug, Default)]
pub struct BacktestSummary {
    /// All decisions logged in the period.
    pub logged: u64,
    /// Sampled decisions that could not be read.
    pub unreadable: u64,
    /// The KPI of the candidate playbook.
    pub kpi: Name,
    pub result: BacktestResult,
}

/// A decision's time, customer and id.
type DecisionRef = (Timestamp, Arc<str>, String);

/// The decisions and acceptances found in the fact log.
#[derive(Default)]
struct LoggedSpan {
    count: u64,
    /// A uniform sample: the decisions with the smallest id hashes.
    sampled: BTreeMap<u64, DecisionRef>,
    /// Pairs of a decision id and an accepted offer.
    accepted: HashSet<(String, Name)>,
}

/// The fields read from decision and response facts. The id is in the fact's personal part, and the rest in its body.
#[derive(Default, Deserialize)]
#[serde(default)]
struct DecisionFact {
    decision_id: Option<String>,
    response: Option<Name>,
    offer: Option<Name>,
    applied: Option<bool>,
}

/// Replays logged decisions under both playbooks. Calls `on_batch` with the size of each completed batch.
pub(crate) async fn replay(
    [baseline, candidate]: [PlaybookState; 2],
    span: DecisionSpan,
    store: &dyn Store,
    on_batch: impl Fn(u64),
) -> Result<BacktestSummary, StoreError> {
    let LoggedSpan { count, sampled, accepted } = read_facts(store, span).await?;
    let accepted = Arc::new(accepted);
    let kpi = Name::clone(&candidate.playbook.kpi);
    let mut summary = BacktestSummary { logged: count, kpi, ..BacktestSummary::default() };
    let mut history = baseline.history().cloned();
    let mut backtest = Backtest::new(baseline, candidate, Revision::for_version(ClusterVersion::active()));
    let mut sampled: Vec<DecisionRef> = sampled.into_values().collect();
    sampled.sort_unstable();
    let batches_per_model = sampled.len().div_ceil(DECISIONS_PER_BATCH * MODELS_MAX);
    let mut model_ids = (None, None);
    for (batch_index, chunk) in sampled.chunks(DECISIONS_PER_BATCH).enumerate() {
        let mut rows = Vec::with_capacity(chunk.len());
        for (_, customer, decision_id) in chunk {
            let key = CustomerKey { hash: CustomerId::hash_of(customer), id: Arc::clone(customer) };
            match store.decision(&key, decision_id).await? {
                Some(row) => rows.push((Arc::clone(customer), row)),
                None => summary.unreadable += 1,
            }
        }
        let oldest = rows.first().filter(|_| batch_index % batches_per_model == 0);
        let mut model = None;
        if let Some(logged) = oldest.and_then(|(_, row)| LoggedDecision::decode(&row.body).ok())
            && model_ids_of(&logged) != model_ids
        {
            model = Some(load_model(store, &model_ids_of(&logged), history.as_ref()).await?);
            model_ids = model_ids_of(&logged);
        }
        if let Some((_, Some(table))) = &model {
            history = table.history().cloned();
        }
        let accepted = Arc::clone(&accepted);
        // Use the blocking pool, since decisions over a large catalogue take milliseconds each.
        let task = spawn_blocking(move || {
            if let Some((counts_table, interactions)) = &model {
                backtest.use_model(counts_table.as_ref(), interactions.as_ref());
            }
            let mut unreadable = 0;
            for (customer, row) in rows {
                let replayed = replay_decision(&mut backtest, &customer, &row.body, &accepted);
                unreadable += u64::from(replayed.is_none());
            }
            (backtest, unreadable)
        });
        let unreadable;
        (backtest, unreadable) =
            task.await.map_err(|error| StoreError::Unavailable(format!("deciding failed: {error}")))?;
        summary.unreadable += unreadable;
        on_batch(chunk.len() as u64);
    }
    Ok(BacktestSummary { result: backtest.result(), ..summary })
}

/// The outcome counts and the model table.
pub(crate) type ModelIds = (Option<Name>, Option<Name>);

pub(crate) fn model_ids_of(logged: &LoggedDecision) -> ModelIds {
    (logged.evidence.clone(), logged.interactions.clone())
}

/// Loads the tables that a decision used, if they are still stored.
pub(crate) async fn load_model(
    store: &dyn Store,
    (evidence, interactions): &ModelIds,
    cached_history: Option<&Arc<HistoryTable>>,
) -> Result<(Option<Arc<OutcomeCountsTable>>, Option<Arc<InteractionTable>>), StoreError> {
    fn if_stored<T>(result: Result<T, StoreError>) -> Result<Option<Arc<T>>, StoreError> {
        match result {
            Err(StoreError::Corrupt(_)) => Ok(None),
            result => result.map(|table| Some(Arc::new(table))),
        }
    }
    let counts_table = match evidence.as_deref() {
        Some(id) => if_stored(load_outcome_counts(store, id).await)?,
        None => None,
    };
    let interactions = match interactions.as_deref() {
        Some(name) => if_stored(read_table(store, Scorer::parse_name(name).0, cached_history).await)?,
        None => None,
    };
    Ok((counts_table, interactions))
}

fn replay_decision(
    backtest: &mut Backtest,
    customer: &str,
    row: &[u8],
    accepted: &HashSet<(String, Name)>,
) -> Option<()> {
    let customer = CustomerId::new(customer)?;
    let logged = LoggedDecision::decode(row).ok()?;
    let decision = &logged.decision;
    let first = decision.items.first().map(|item| Name::clone(&item.offer));
    let is_accepted = first.is_some_and(|first| accepted.contains(&(decision.decision_id.clone(), first)));
    backtest.add(&customer, &logged, is_accepted).ok()
}

async fn read_facts(store: &dyn Store, span: DecisionSpan) -> Result<LoggedSpan, StoreError> {
    let mut logged = LoggedSpan::default();
    // A turn's log position is never earlier than its timestamp.
    let from = FactOffset { at_us: span.from.ms().saturating_mul(1_000), log: 0 };
    let mut consumer = Consumer::new("backtest", Checkpoint::at(Some(from)));
    loop {
        let turns = consumer.poll(store, TURNS_PER_READ).await?;
        for turn in &turns {
            let Ok(facts) = decode::<DecisionFact>(&turn.body, &turn.personal) else { continue };
            for fact in facts {
                let Some(id) = fact.personal.and_then(|personal| personal.decision_id) else { continue };
                match (fact.kind.as_str(), &turn.customer) {
                    ("decision", Some(customer)) if span.from <= fact.at && fact.at < span.to => {
                        logged.count += 1;
                        logged.sampled.insert(CustomerId::hash_of(&id), (fact.at, Arc::clone(customer), id));
                        if logged.sampled.len() > span.decisions_max {
                            logged.sampled.pop_last();
                        }
                    }
                    ("response", _) if fact.body.applied != Some(false) => {
                        let is_accepted = fact.body.response.as_deref() == Some("accepted");
                        logged
                            .accepted
                            .extend(fact.body.offer.filter(|_| is_accepted).map(|offer| (id, offer)));
                    }
                    _ => {}
                }
            }
        }
        if turns.is_empty() {
            return Ok(logged);
        }
        // Without this, a store that never yields would keep a timeout from firing.
        tokio::task::yield_now().await;
    }
}
