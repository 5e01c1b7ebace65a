//! Runs backtests: reads logged decisions and acceptances, samples them uniformly, and replays them under another playbook.
//!
//! Only one runs at a time, to bound the load. The fact log lists the decisions, and their rows hold the customer's state at the
//! time. Both playbooks use a model named by a logged decision, never one newer than the decision. For the estimates, see
//! [`engine::decision::backtest`].

use actors::serving::evidence::load_evidence_table;
use engine::customer::fact::decode;
use engine::decision::backtest::{Backtest, BacktestResult};
use engine::decision::log::LoggedDecision;
use learning::active::PlaybookState;
use learning::tiers::Scorer;
use learning::{EvidenceTable, InteractionTable};
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::store::model_tables::read_table;
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Timestamp};
use serde::Deserialize;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use storage::{CustomerKey, FactPlace, Store, StoreError};

/// Turns read from the log at once.
const TURNS_AT_ONCE: usize = 1_000;
/// Decisions read and taken again at once: some milliseconds of one processor.
const DECISIONS_AT_ONCE: usize = 32;

/// How often a backtest moves on to a newer model at most: each is read from the store and laid out for both playbooks.
const MODELS_MAX: usize = 100;

/// Which decisions to take again.
#[derive(Clone, Copy, Debug)]
pub struct DecisionSpan {
    /// From then on.
    pub from: Timestamp,
    /// Before then.
    pub to: Timestamp,
    /// So many at most.
    pub decisions_max: usize,
}

/// What a backtest found, and of how much.
#[derive(Debug, Default)]
pub struct BacktestFindings {
    /// Decisions in that time.
    pub logged: u64,
    /// Those that were drawn and could not be read.
    pub unreadable: u64,
    /// The KPI of the playbook that is tried.
    pub kpi: Name,
    pub result: BacktestResult,
}

/// When a decision was taken, for whom, and its id.
type Taken = (Timestamp, Arc<str>, String);

/// What the log of facts says of decisions.
#[derive(Default)]
struct LoggedSpan {
    count: u64,
    /// Some of them, by a hash of their ids: the smallest are kept, so that all are as likely.
    drawn: BTreeMap<u64, Taken>,
    /// Decisions and the offers of theirs that were accepted.
    accepted: HashSet<(String, Name)>,
}

/// What a fact says of a decision. Names and ids stand in one map each.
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
) -> Result<BacktestFindings, StoreError> {
    let LoggedSpan { count, drawn, accepted } = read_facts(store, span).await?;
    let accepted = Arc::new(accepted);
    let kpi = Name::clone(&candidate.playbook.kpi);
    let mut findings = BacktestFindings { logged: count, kpi, ..BacktestFindings::default() };
    let mut backtest = Backtest::new(baseline, candidate);
    let mut drawn: Vec<Taken> = drawn.into_values().collect();
    drawn.sort_unstable();
    let batches_per_model = drawn.len().div_ceil(DECISIONS_AT_ONCE * MODELS_MAX);
    for (batch, some) in drawn.chunks(DECISIONS_AT_ONCE).enumerate() {
        let mut rows = Vec::with_capacity(some.len());
        for (_, customer, decision_id) in some {
            let key = CustomerKey { hash: CustomerId::hash_of(customer), id: Arc::clone(customer) };
            match store.decision(&key, decision_id).await? {
                Some(row) => rows.push((Arc::clone(customer), row)),
                None => findings.unreadable += 1,
            }
        }
        let oldest = rows.first().filter(|_| batch % batches_per_model == 0);
        let model = match oldest.and_then(|(_, row)| LoggedDecision::decode(&row.body).ok()) {
            Some(logged) => Some(model_of(store, &logged).await?),
            None => None,
        };
        let accepted = Arc::clone(&accepted);
        // Not on a thread that serves customers: decisions over a large catalogue take milliseconds each.
        let taken = tokio::task::spawn_blocking(move || {
            if let Some((evidence, interactions)) = &model {
                backtest.use_model(evidence.as_ref(), interactions.as_ref());
            }
            let mut unreadable = 0;
            for (customer, row) in rows {
                let taken = take(&mut backtest, &customer, &row.body, &accepted);
                unreadable += u64::from(taken.is_none());
            }
            (backtest, unreadable)
        });
        let unreadable;
        (backtest, unreadable) =
            taken.await.map_err(|error| StoreError::Unavailable(format!("deciding failed: {error}")))?;
        findings.unreadable += unreadable;
        on_batch(some.len() as u64);
    }
    Ok(BacktestFindings { result: backtest.result(), ..findings })
}

/// What had been learned when a decision was taken, as far as it is still stored.
async fn model_of(
    store: &dyn Store,
    logged: &LoggedDecision,
) -> Result<(Option<Arc<EvidenceTable>>, Option<Arc<InteractionTable>>), StoreError> {
    fn if_stored<T>(read: Result<T, StoreError>) -> Result<Option<Arc<T>>, StoreError> {
        match read {
            Err(StoreError::Corrupt(_)) => Ok(None),
            read => read.map(|table| Some(Arc::new(table))),
        }
    }
    let evidence = match logged.evidence.as_deref() {
        Some(id) => if_stored(load_evidence_table(store, id).await)?,
        None => None,
    };
    let interactions = match logged.interactions.as_deref() {
        Some(name) => if_stored(read_table(store, Scorer::parse_name(name).0).await)?,
        None => None,
    };
    Ok((evidence, interactions))
}

fn take(
    backtest: &mut Backtest,
    customer: &str,
    row: &[u8],
    accepted: &HashSet<(String, Name)>,
) -> Option<()> {
    let (customer, logged) = (CustomerId::new(customer)?, LoggedDecision::decode(row).ok()?);
    let decision = &logged.decision;
    let first = decision.items.first().map(|item| Name::clone(&item.offer));
    let is_accepted = first.is_some_and(|first| accepted.contains(&(decision.decision_id.clone(), first)));
    backtest.add(&customer, &logged, is_accepted).ok()
}

async fn read_facts(store: &dyn Store, span: DecisionSpan) -> Result<LoggedSpan, StoreError> {
    let mut found = LoggedSpan::default();
    // A turn's place is never before its time.
    let from = FactPlace { at_us: span.from.ms().saturating_mul(1_000), log: 0 };
    let mut consumer = Consumer::new("backtest", Checkpoint::at(Some(from)));
    loop {
        let turns = consumer.poll(store, TURNS_AT_ONCE).await?;
        for turn in &turns {
            let Ok(facts) = decode::<DecisionFact>(&turn.body, &turn.personal) else { continue };
            for fact in facts {
                let Some(id) = fact.personal.and_then(|personal| personal.decision_id) else { continue };
                match (fact.kind.as_str(), &turn.customer) {
                    ("decision", Some(customer)) if span.from <= fact.at && fact.at < span.to => {
                        found.count += 1;
                        found.drawn.insert(CustomerId::hash_of(&id), (fact.at, Arc::clone(customer), id));
                        if found.drawn.len() > span.decisions_max {
                            found.drawn.pop_last();
                        }
                    }
                    ("response", _) if fact.body.applied != Some(false) => {
                        let is_yes = fact.body.response.as_deref() == Some("accepted");
                        found.accepted.extend(fact.body.offer.filter(|_| is_yes).map(|offer| (id, offer)));
                    }
                    _ => {}
                }
            }
        }
        if turns.is_empty() {
            return Ok(found);
        }
        // A store that answers at once would otherwise keep a time limit from taking effect.
        tokio::task::yield_now().await;
    }
}
