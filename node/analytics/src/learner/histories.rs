//! Training data for the central policy: the full contact histories of as many customers as fit in memory.
//!
//! Customers are sampled by id hash, so a successor follows the same ones. Only decision ids are kept. Their rows are read at
//! training time, and an erased customer has none.

use super::apart;
use super::news::{DecidedFact, OfferNews, logged, news_of, turn_at};
use super::sample::{Entry, Stratum};
use super::sources::LOOKUPS_AT_ONCE;
use futures_util::future::try_join_all;
use learning::active::PlaybookState;
use learning::central::{CentralPolicy, OutboundDecision, TRANSITIONS_MIN};
use learning::sampling::TAGS_MAX;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Playbook, Timestamp};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use storage::{FactPlace, Store, StoreError};

/// Steps of all customers at most, and of one.
const STEPS_MAX: usize = 50_000;
const OWN_STEPS_MAX: usize = 64;
/// Acceptances of one step at most.
const ACCEPTED_MAX: usize = 8;
/// Older steps are let go.
const KEPT_MS: i64 = 180 * DAY_MS;
/// Whom nobody has asked for so long has gone.
const GONE_MS: i64 = 45 * DAY_MS;
/// A turn that joins the sample this much behind the latest one makes the histories start over: a minute.
const LATE_US: i64 = 60_000_000;
/// The policy is retrained when one in this many matured steps is new.
const NEWS_PART: usize = 5;

/// Histories, by the hash of their customer's id.
#[derive(Default)]
pub struct Histories {
    followed: BTreeMap<(u64, Arc<str>), VecDeque<HistoryStep>>,
    steps: usize,
    /// The turns that the steps come from.
    places: BTreeSet<FactPlace>,
    /// From this hash on there was no room.
    ceiling: Option<u64>,
    /// Steps before this time had matured at the last training.
    learned_until: Option<Timestamp>,
}

struct HistoryStep {
    decided: DecidedFact,
    accepted: Vec<Name>,
    /// By [`OfferNews::worth`], until the next step.
    worth: f64,
}

impl Histories {
    /// Adds the turns that are new in the sample. Starts over when turns have left it, or a new one is older than those it has.
    pub async fn follow(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
        active: &PlaybookState,
    ) -> Result<(), StoreError> {
        let pointers =
            entries.iter().map(|entry| entry.pointer).filter(|one| one.stratum == Stratum::Histories);
        let places: BTreeSet<FactPlace> = pointers.map(|pointer| pointer.place).collect();
        // The logs of a cluster are counted a few seconds apart, which rarely reorders the turns of one customer.
        let late_us = self.places.last().map_or(0, |last| last.at_us - LATE_US);
        if !self.places.is_subset(&places) || places.difference(&self.places).any(|new| new.at_us < late_us) {
            self.clear();
        }
        let new: Vec<FactPlace> = places.difference(&self.places).copied().collect();
        for chunk in new.chunks(LOOKUPS_AT_ONCE) {
            for turn in try_join_all(chunk.iter().map(|place| turn_at(store, *place))).await?.iter().flatten()
            {
                let Some(customer) = &turn.customer else { continue };
                news_of(turn, &active.playbook)
                    .iter()
                    .for_each(|news| self.observe(customer, news, turn.place, &active.playbook));
            }
        }
        self.places = places;
        Ok(())
    }

    /// Forgets all customers.
    pub fn clear(&mut self) {
        *self = Histories { learned_until: self.learned_until, ..Histories::default() };
    }

    fn observe(&mut self, customer: &Arc<str>, news: &OfferNews, place: FactPlace, playbook: &Playbook) {
        let key = (CustomerId::hash_of(customer), Arc::clone(customer));
        match news {
            _ if self.ceiling.is_some_and(|ceiling| key.0 >= ceiling) => {}
            OfferNews::Decided(decided) if decided.direction == Direction::Outbound => {
                let steps = self.followed.entry(key).or_default();
                match steps.len() < OWN_STEPS_MAX {
                    true => self.steps += 1,
                    false => drop(steps.pop_front()),
                }
                steps.push_back(HistoryStep { decided: decided.clone(), accepted: Vec::new(), worth: 0.0 });
                if self.steps > STEPS_MAX
                    && let Some(((hash, _), steps)) = self.followed.pop_last()
                {
                    (self.ceiling, self.steps) = (Some(hash), self.steps - steps.len());
                }
            }
            OfferNews::Reached { offer, is_yes: true } => {
                let Some(steps) = self.followed.get_mut(&key) else { return };
                // A yes is the reward of the message that it answers; any other came about beside the latest step.
                let is_open = |step: &HistoryStep| step.decided.ripe_at.ms() >= place.at_us / 1_000;
                let answered = steps
                    .iter()
                    .rposition(|step| step.decided.offer.as_ref() == Some(offer) && is_open(step));
                let step = answered.unwrap_or(steps.len() - 1);
                steps[step].accepted.push(Name::clone(offer));
                steps[step].accepted.truncate(ACCEPTED_MAX);
                steps[step].worth += news.worth(steps[step].decided.at, playbook);
            }
            OfferNews::Outcome(_) => {
                let Some(step) = self.followed.get_mut(&key).and_then(VecDeque::back_mut) else { return };
                step.worth += news.worth(step.decided.at, playbook);
            }
            _ => {}
        }
    }

    /// A new policy; `None`: too little is new.
    pub async fn learn(
        &mut self,
        store: &dyn Store,
        active: &PlaybookState,
        now: Timestamp,
    ) -> Result<Option<CentralPolicy>, StoreError> {
        self.forget_old(now);
        let all = || self.followed.values().flatten().map(|step| &step.decided);
        // Steps without a message mature immediately. Wait for the messages of the same period, or the latest steps would all be
        // silent ones.
        let until = all().filter(|one| one.ripe_at > now).map(|one| one.at).min().unwrap_or(now);
        let matured = all().filter(|one| one.at < until);
        let (count, news) =
            (matured.clone().count(), matured.filter(|one| Some(one.at) >= self.learned_until).count());
        if count < TRANSITIONS_MIN || news * NEWS_PART < count {
            return Ok(None);
        }
        let histories = self.read(store, active).await?;
        self.learned_until = Some(until);
        apart(move || {
            let pairs = histories
                .iter()
                .flat_map(|own| own.iter().enumerate().map(|(at, one)| (one, own.get(at + 1))));
            let known = pairs
                .filter(|(one, next)| one.at < until && (next.is_some() || now.since_ms(one.at) > GONE_MS));
            CentralPolicy::train(known.collect(), now)
        })
        .await
    }

    fn forget_old(&mut self, now: Timestamp) {
        self.followed.retain(|_, steps| {
            steps.retain(|step| now.since_ms(step.decided.at) <= KEPT_MS);
            !steps.is_empty()
        });
        self.steps = self.followed.values().map(VecDeque::len).sum();
    }

    async fn read(
        &self,
        store: &dyn Store,
        active: &PlaybookState,
    ) -> Result<Vec<Vec<OutboundDecision>>, StoreError> {
        let (mut histories, mut tags) = (Vec::new(), 0);
        for ((_, customer), steps) in &self.followed {
            let (mut rows, active) = (Vec::new(), active.clone());
            for step in steps {
                let row = logged(store, customer, &step.decided.decision_id).await?;
                rows.extend(row.map(|row| (row, step.accepted.clone(), step.worth)));
            }
            let occasions = rows.into_iter().filter_map(move |((id, row), accepted, worth)| {
                row.policy_example(&id, &active, &accepted, worth).ok()?
            });
            let history: Vec<OutboundDecision> = apart(|| occasions.collect()).await?;
            tags += history.iter().map(|one| one.inputs.len()).sum::<usize>();
            histories.push(history);
            if tags > TAGS_MAX {
                break;
            }
        }
        Ok(histories)
    }
}
