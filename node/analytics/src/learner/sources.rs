//! Which decisions a turn brings to the learner's sample. The node that counts a log and the learner find them in the same way.

use super::offer_events::{ImpressionFact, OfferNews, customer_key, logged, news_of, ripe_at};
use super::sample::{Candidate, Pointer, Stratum};
use engine::customer::fact::{DecodedFact, decode, outcome_changes};
use engine::decision::log::LoggedDecision;
use futures_util::{StreamExt, TryStreamExt, stream};
use learning::OutcomeChange;
use learning::sampling::level_of;
use playbook::base::decision_request::Direction;
use playbook::{ModelChoice, Name, Playbook, Timestamp};
use storage::{Page, Store, StoreError, StoredFacts};

/// Turns whose decisions are looked up at once.
pub const LOOKUPS_AT_ONCE: usize = 16;
/// The decisions of a customer that one lookup reads.
const DECISIONS_MAX: usize = 4;

/// A decision in the sample.
#[derive(Clone, Debug)]
pub struct Sampled {
    pub decision_id: String,
    /// What it presented first.
    pub offer: Option<Name>,
    /// When it was taken.
    pub at: Timestamp,
    /// When its time to answer is over.
    pub ripe_at: Timestamp,
}

/// What a turn says of a decision.
pub enum Source {
    /// An impression.
    Decision(Sampled),
    /// An acceptance, with the decision that its response names.
    Accepted(OutcomeChange, Option<String>),
}

/// The candidates for the sample among these turns.
pub async fn candidates(
    store: &dyn Store,
    turns: &[StoredFacts],
    playbook: &Playbook,
) -> Result<Vec<Candidate>, StoreError> {
    if playbook.learning.strength().is_none() {
        return Ok(Vec::new());
    }
    let lookups: Vec<_> = turns.iter().map(|turn| candidates_of(store, turn, playbook)).collect();
    stream::iter(lookups).buffered(LOOKUPS_AT_ONCE).try_concat().await
}

async fn candidates_of(
    store: &dyn Store,
    turn: &StoredFacts,
    playbook: &Playbook,
) -> Result<Vec<Candidate>, StoreError> {
    let Some(customer) = &turn.customer else { return Ok(Vec::new()) };
    let mut found = Vec::new();
    for (index, source) in sources_of(turn, playbook).into_iter().enumerate() {
        let pointer = Pointer { place: turn.place, index, stratum: source.stratum() };
        if let Some(Sampled { decision_id, at, ripe_at, .. }) =
            source.decision(store, customer, playbook).await?
        {
            found.push(Candidate { pointer, level: level_of(&decision_id), at, ripe_at });
        }
    }
    let is_incremental = playbook.objective.window_ms().is_some();
    let trials = if is_incremental { trials_of(turn) } else { Vec::new() };
    for (index, (stratum, at, offer)) in trials.into_iter().enumerate() {
        let level = level_of(&format!("trial/{customer}/{offer}/{}", at.ms()));
        found.push(Candidate {
            pointer: Pointer { place: turn.place, index, stratum },
            level,
            at,
            ripe_at: at,
        });
    }
    let is_step = |news: &OfferNews| match news {
        OfferNews::Decided(decided) => decided.direction == Direction::Outbound,
        OfferNews::Reached { is_yes, .. } => *is_yes,
        OfferNews::Outcome(_) => is_incremental,
    };
    if playbook.learning.model() == ModelChoice::Central && news_of(turn, playbook).iter().any(is_step) {
        let pointer = Pointer { place: turn.place, index: 0, stratum: Stratum::Histories };
        let at = Timestamp::from_ms(turn.place.at_us / 1_000);
        // Salted: the hash of the id alone picks the shard.
        found.push(Candidate { pointer, level: level_of(&format!("history/{customer}")), at, ripe_at: at });
    }
    Ok(found)
}

/// The sources of a turn. Their order does not depend on the playbook.
pub fn sources_of(turn: &StoredFacts, playbook: &Playbook) -> Vec<Source> {
    let changes = outcome_changes(&turn.body).unwrap_or_default();
    if changes.is_empty() {
        return Vec::new();
    }
    let facts: Vec<DecodedFact<ImpressionFact>> = decode(&turn.body, &turn.personal).unwrap_or_default();
    let id_of = |fact: &DecodedFact<ImpressionFact>| fact.personal.as_ref()?.decision_id.clone();
    let mut sources = Vec::new();
    for change in changes {
        let about_offer = facts.iter().filter(|fact| fact.body.first_offer() == Some(&change.offer));
        let (id, [shown, _, accepted]) = (about_offer.filter_map(id_of).next(), change.outcomes.signed());
        if let Some((decision_id, at)) = id.clone().zip(change.impression.decided_at).filter(|_| shown > 0) {
            let direction =
                if change.impression.is_outbound { Direction::Outbound } else { Direction::Inbound };
            let ripe_at = matured(playbook, &change.offer, &change.channel, direction, at);
            sources.push(Source::Decision(Sampled {
                decision_id,
                offer: Some(change.offer.clone()),
                at,
                ripe_at,
            }));
        }
        if accepted > 0 {
            sources.push(Source::Accepted(change, id));
        }
    }
    sources
}

/// The trials that a turn begins, and those whose first outcome it has, with the time and offer of each trial. Trials of
/// earlier releases name no offer, and are left out: they compared all marketing with none.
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

impl Source {
    fn stratum(&self) -> Stratum {
        match self {
            Source::Decision(_) => Stratum::Decisions,
            Source::Accepted(..) => Stratum::Accepted,
        }
    }

    /// The decision that it is about. That is the first of several that presented the same offer.
    pub async fn decision(
        self,
        store: &dyn Store,
        customer: &str,
        playbook: &Playbook,
    ) -> Result<Option<Sampled>, StoreError> {
        let by_id =
            async |id: &str| Ok::<_, StoreError>(logged(store, customer, id).await?.map(|(_, row)| row));
        let first_offer = |row: &LoggedDecision| row.decision.items.first().map(|item| item.offer.clone());
        let row = match self {
            Source::Decision(sampled) => return Ok(Some(sampled)),
            Source::Accepted(change, id) => {
                let (Some(id), Some(at)) = (id, change.impression.decided_at) else { return Ok(None) };
                let mut row = by_id(&id).await?;
                if !change.impression.is_outbound && row.as_ref().is_none_or(|row| row.decision.at != at) {
                    let mut then = taken_at(store, customer, at).await?.into_iter();
                    row = then.find(|row| {
                        row.decision.channel == change.channel
                            && first_offer(row).as_ref() == Some(&change.offer)
                    });
                }
                row.filter(|row| first_offer(row).as_ref() == Some(&change.offer))
            }
        };
        let first = row
            .as_ref()
            .and_then(|row| row.decision.lineage.as_ref())
            .map(|lineage| lineage.decision_id.clone());
        let row = match first {
            Some(id) => by_id(&id).await?,
            None => row,
        };
        Ok(row.and_then(|row| {
            let (decision, offer) = (&row.decision, first_offer(&row));
            let ripe_at =
                matured(playbook, offer.as_ref()?, &decision.channel, decision.direction, decision.at);
            Some(Sampled { decision_id: decision.decision_id.clone(), offer, at: decision.at, ripe_at })
        }))
    }
}

fn matured(
    playbook: &Playbook,
    offer: &str,
    channel: &str,
    direction: Direction,
    at: Timestamp,
) -> Timestamp {
    playbook.offer(offer).map_or(at, |offer| ripe_at(offer, channel, direction, at))
}

/// The customer's decisions at one moment, newest first.
async fn taken_at(
    store: &dyn Store,
    customer: &str,
    at: Timestamp,
) -> Result<Vec<LoggedDecision>, StoreError> {
    let page = Page { from_ms: at.ms(), to_ms: at.ms() + 1, after: None, rows_max: DECISIONS_MAX };
    let rows = store.decisions(&customer_key(customer), page).await?;
    Ok(rows.iter().filter_map(|row| LoggedDecision::decode(&row.body).ok()).collect())
}
