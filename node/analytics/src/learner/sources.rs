//! Extracts the candidates for the learner's sample from a turn. The node that counts a log and the learner share this code, so their
//! indices agree.

use super::lateness::LATENESS_MS_MAX;
use super::offer_events::{
    ImpressionFact, OfferEvent, customer_key, load_decision, offer_events, response_window_end,
};
use super::predictions::CountedResponse;
use super::sample::{Candidate, Pointer, Stratum};
use engine::effects::logged_decision::LoggedDecision;
use engine::state::fact::{DecodedFact, decode, outcome_changes};
use futures_util::{StreamExt, TryStreamExt, stream};
use learning::OutcomeChange;
use learning::prediction_counts::LoggedPrediction;
use playbook::base::decision_request::Direction;
use playbook::{ModelChoice, Name, Playbook, Timestamp};
use storage::{Page, Store, StoreError, StoredFacts};
use training::sampling::level_of;

/// Turns whose decisions are looked up concurrently.
pub const LOOKUP_CONCURRENCY: usize = 16;
/// Maximum decisions read per lookup.
const DECISIONS_MAX: usize = 4;

/// A decision in the sample.
#[derive(Clone, Debug)]
pub struct SampledDecision {
    pub decision_id: String,
    /// The top offer.
    pub offer: Option<Name>,
    pub at: Timestamp,
    /// When the response window closes.
    pub matures_at: Timestamp,
    /// `None` for a repeat, and if it needs a lookup.
    pub prediction: Option<LoggedPrediction>,
    /// Whether only the decision log has the prediction, as for a message that was decided before cluster version 3.
    pub needs_lookup: bool,
}

/// An impression or acceptance in a turn, which refers to a decision that may be sampled.
pub enum SampleSource {
    /// An impression.
    Decision(SampledDecision),
    /// An acceptance, with the decision that its response names.
    Accepted(OutcomeChange, Option<String>),
}

/// The candidates for the sample among these turns, and their impressions and acceptances.
pub async fn candidates(
    store: &dyn Store,
    turns: &[StoredFacts],
    playbook: &Playbook,
) -> Result<(Vec<Candidate>, Vec<CountedResponse>), StoreError> {
    if playbook.learning.strength().is_none() {
        return Ok(Default::default());
    }
    let lookups: Vec<_> = turns.iter().map(|turn| candidates_of(store, turn, playbook)).collect();
    let by_turn: Vec<_> = stream::iter(lookups).buffered(LOOKUP_CONCURRENCY).try_collect().await?;
    let (candidates, responses): (Vec<_>, Vec<_>) = by_turn.into_iter().unzip();
    Ok((candidates.concat(), responses.into_iter().flatten().collect()))
}

async fn candidates_of(
    store: &dyn Store,
    turn: &StoredFacts,
    playbook: &Playbook,
) -> Result<(Vec<Candidate>, Vec<CountedResponse>), StoreError> {
    let Some(customer) = &turn.customer else { return Ok(Default::default()) };
    let mut candidates = Vec::new();
    let mut responses = Vec::new();
    for (index, source) in sources_of(turn, playbook).into_iter().enumerate() {
        let pointer = Pointer { position: turn.offset, index, stratum: source.stratum() };
        if let Some(decision) = source.decision(store, customer, playbook).await? {
            let SampledDecision { at, matures_at, .. } = decision;
            let arrived_at = Timestamp::from_ms(turn.offset.at_us / 1_000);
            if arrived_at.since_ms(matures_at) > LATENESS_MS_MAX {
                crate::metrics::count_too_late();
            }
            candidates.push(Candidate { pointer, level: level_of(&decision.decision_id), at, matures_at });
            let is_acceptance = pointer.stratum == Stratum::Accepted;
            responses.push(CountedResponse { customer: customer.clone(), decision, is_acceptance });
        }
    }
    let is_incremental = playbook.objective.window_ms().is_some();
    let trials = if is_incremental { trials_of(turn) } else { Vec::new() };
    for (index, (stratum, at, offer)) in trials.into_iter().enumerate() {
        let level = level_of(&format!("trial/{customer}/{offer}/{}", at.ms()));
        candidates.push(Candidate {
            pointer: Pointer { position: turn.offset, index, stratum },
            level,
            at,
            matures_at: at,
        });
    }
    let is_step = |event: &OfferEvent| match event {
        OfferEvent::Decided(decision) => decision.direction == Direction::Outbound,
        OfferEvent::Presented { is_accepted, .. } => *is_accepted,
        OfferEvent::Outcome(_) => is_incremental,
    };
    if playbook.learning.model() == ModelChoice::Central && offer_events(turn, playbook).iter().any(is_step) {
        let pointer = Pointer { position: turn.offset, index: 0, stratum: Stratum::Histories };
        let at = Timestamp::from_ms(turn.offset.at_us / 1_000);
        // The hash is salted, because the unsalted hash of the id determines the shard.
        candidates.push(Candidate {
            pointer,
            level: level_of(&format!("history/{customer}")),
            at,
            matures_at: at,
        });
    }
    Ok((candidates, responses))
}

/// The sources of a turn. Their order does not depend on the playbook.
pub fn sources_of(turn: &StoredFacts, playbook: &Playbook) -> Vec<SampleSource> {
    let changes = outcome_changes(&turn.body).unwrap_or_default();
    if changes.is_empty() {
        return Vec::new();
    }
    let facts: Vec<DecodedFact<ImpressionFact>> = decode(&turn.body, &turn.personal).unwrap_or_default();
    let id_of = |fact: &DecodedFact<ImpressionFact>| fact.personal.as_ref()?.decision_id.clone();
    let mut sources = Vec::new();
    for change in changes {
        let about_offer = facts.iter().filter(|fact| fact.body.first_offer() == Some(&change.offer));
        let id = about_offer.filter_map(id_of).next();
        let [shown, _, accepted] = change.outcomes.signed();
        if let Some((decision_id, at)) = id.clone().zip(change.impression.decided_at).filter(|_| shown > 0) {
            let direction =
                if change.impression.is_outbound { Direction::Outbound } else { Direction::Inbound };
            let matures_at = change
                .impression
                .matures_at
                .unwrap_or_else(|| maturity_time(playbook, &change.offer, &change.channel, direction, at));
            sources.push(SampleSource::Decision(SampledDecision {
                decision_id,
                offer: Some(change.offer.clone()),
                at,
                matures_at,
                prediction: change.impression.prediction,
                needs_lookup: change.impression.is_outbound
                    && change.impression.prediction.is_none()
                    && !change.is_repeat,
            }));
        }
        if accepted > 0 {
            sources.push(SampleSource::Accepted(change, id));
        }
    }
    sources
}

/// The trials that a turn starts, and those whose first outcome it contains, with each trial's time and offer. Trials of earlier releases
/// have no offer and are skipped, because they compared all marketing with none.
pub fn trials_of(turn: &StoredFacts) -> Vec<(Stratum, Timestamp, Name)> {
    let facts: Vec<DecodedFact<ImpressionFact>> = decode(&turn.body, &turn.personal).unwrap_or_default();
    let mut trials = Vec::new();
    for DecodedFact { at, body, .. } in facts {
        let stratum =
            if body.trial.as_deref() == Some("treated") { Stratum::Treated } else { Stratum::Untreated };
        trials.extend(body.trial_offer.map(|offer| (stratum, at, offer)));
        for trial in body.trials {
            trials.extend(Timestamp::parse(&trial.at).map(|at| (Stratum::Outcomes, at, trial.offer)));
        }
    }
    trials
}

impl SampleSource {
    fn stratum(&self) -> Stratum {
        match self {
            SampleSource::Decision(_) => Stratum::Decisions,
            SampleSource::Accepted(..) => Stratum::Accepted,
        }
    }

    /// Resolves the decision. If several presented the same offer, returns the first.
    pub async fn decision(
        self,
        store: &dyn Store,
        customer: &str,
        playbook: &Playbook,
    ) -> Result<Option<SampledDecision>, StoreError> {
        let by_id = async |id: &str| {
            Ok::<_, StoreError>(load_decision(store, customer, id).await?.map(|(_, row)| row))
        };
        let first_offer = |row: &LoggedDecision| row.decision.items.first().map(|item| item.offer.clone());
        let (row, logged_maturity) = match self {
            SampleSource::Decision(sampled) => return Ok(Some(sampled)),
            SampleSource::Accepted(change, id) => {
                let (Some(id), Some(at)) = (id, change.impression.decided_at) else { return Ok(None) };
                let mut row = by_id(&id).await?;
                if !change.impression.is_outbound && row.as_ref().is_none_or(|row| row.decision.at != at) {
                    let mut same_time = decisions_at(store, customer, at).await?.into_iter();
                    row = same_time.find(|row| {
                        row.decision.channel == change.channel
                            && first_offer(row).as_ref() == Some(&change.offer)
                    });
                }
                (
                    row.filter(|row| first_offer(row).as_ref() == Some(&change.offer)),
                    change.impression.matures_at,
                )
            }
        };
        let first = row
            .as_ref()
            .and_then(|row| row.decision.lineage.as_ref())
            .map(|lineage| lineage.decision_id.clone());
        // The logged window is that of the repeat, not that of the first presentation.
        let logged_maturity = logged_maturity.filter(|_| first.is_none());
        let row = match first {
            Some(id) => by_id(&id).await?,
            None => row,
        };
        Ok(row.and_then(|row| {
            let decision = &row.decision;
            let offer = first_offer(&row);
            let matures_at = logged_maturity.unwrap_or(maturity_time(
                playbook,
                offer.as_ref()?,
                &decision.channel,
                decision.direction,
                decision.at,
            ));
            Some(SampledDecision {
                decision_id: decision.decision_id.clone(),
                offer,
                at: decision.at,
                matures_at,
                prediction: row.prediction(),
                needs_lookup: false,
            })
        }))
    }
}

/// The end of the response window under the active playbook, for impressions that did not log it.
fn maturity_time(
    playbook: &Playbook,
    offer: &str,
    channel: &str,
    direction: Direction,
    at: Timestamp,
) -> Timestamp {
    playbook.offer(offer).map_or(at, |offer| response_window_end(offer, channel, direction, at))
}

/// The customer's decisions at one moment, newest first.
async fn decisions_at(
    store: &dyn Store,
    customer: &str,
    at: Timestamp,
) -> Result<Vec<LoggedDecision>, StoreError> {
    let page = Page { from_ms: at.ms(), to_ms: at.ms() + 1, after: None, rows_max: DECISIONS_MAX };
    let rows = store.decisions(&customer_key(customer), page).await?;
    Ok(rows.iter().filter_map(|row| LoggedDecision::decode(&row.body).ok()).collect())
}
