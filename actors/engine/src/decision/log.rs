//! A logged decision: its result and all inputs needed to replay it.

mod frames;
mod items;

pub use crate::customer::log_chain::CHAIN_SPAN_MS;
pub use frames::Frame;

use crate::customer::Customer;
use crate::customer::contact_history::{CapSummary, ContactSummary};
use crate::decision::blocklists::AddressCheck;
use crate::decision::explanation::{Explanation, explain};
use crate::decision::offer_checks::Case;
use crate::decision::open_experiment::stopped;
use crate::decision::result::Lineage;
use crate::decision::totals::{UnitsLeft, is_total};
use crate::decision::trial::Trial;
use crate::decision::{CapUse, Decision, DecisionEnv, Item, Revision, central, decide};
use learning::PriorTable;
use learning::active::Active;
use playbook::Playbook;
use playbook::arms::is_in;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::hold::Holds;
use playbook::base::limits::ITEMS_MAX;
use playbook::base::msgpack;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Up to this many contacts (about 3 KB) are logged in full. Beyond that, only what the decision derived from them.
const CONTACTS_LOGGED_MAX: usize = 16;

/// Everything needed to take a decision again, but for the playbook and the evidence it names. With them it also holds
/// what an estimate of another policy needs: the features as seen (snapshot and request), every item's probabilities and
/// value, with which probability the first was put first, the arm, and the models.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LoggedDecision {
    /// The result, shared with the caller.
    pub decision: Arc<Decision>,
    pub request: DecisionRequest,
    /// What the decision read of the customer as it was before (`crate::customer::snapshot::logged`); empty for one never seen.
    #[serde(with = "serde_bytes")]
    pub snapshot: Vec<u8>,
    /// When learning began: places the decision on the exploration schedule.
    pub learning_since: Timestamp,
    /// The table of evidence that had moved the priors; `None`: they were as written.
    #[serde(default)]
    pub evidence: Option<Name>,
    /// The remaining units of global caps, as given to the decision.
    #[serde(default)]
    pub left: Vec<UnitsLeft>,
    /// The time zone database version; a replay with another may differ. `None`: not recorded. Encoded as a trailing field.
    #[serde(skip)]
    pub time_zones: Option<Name>,
    /// The model table and tier ([`learning::tiers::Scorer::name`]); `None`: the base tier. A trailing field.
    #[serde(skip)]
    pub interactions: Option<Name>,
    /// The tier that was skipped, and its fault. A trailing field.
    #[serde(skip)]
    pub fallback: Option<Name>,
    /// The address lookup, for an outbound decision on a channel with `to`. A trailing field.
    #[serde(skip)]
    pub address: Option<AddressCheck>,
    /// The trial, under the incremental objective. A trailing field.
    #[serde(skip)]
    pub trial: Option<Trial>,
    /// The [`Revision`] that took the decision. A trailing field.
    #[serde(skip)]
    pub revision: u8,
    /// Whether `snapshot` has expired, so that the decision can be neither replayed nor learned from.
    #[serde(skip)]
    pub inputs_expired: bool,
}

impl LoggedDecision {
    /// The decision by itself, as the first releases stored it. The log holds [`Frame`]s.
    pub fn encode(&self) -> Vec<u8> {
        let mut row = msgpack::to_vec(self);
        for one in [&self.time_zones, &self.interactions, &self.fallback] {
            msgpack::write(&mut row, one);
        }
        msgpack::write(&mut row, &self.address);
        msgpack::write(&mut row, &self.trial);
        msgpack::write(&mut row, &self.revision);
        row
    }

    /// Reads a row as the store returns it: the [`Frame`]s of a chain up to this decision, or what [`encode`](Self::encode) wrote.
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged or of a newer version.
    pub fn decode(row: &[u8]) -> Result<Self, Unreadable> {
        match row {
            [frames::CHAIN_VERSION, frames @ ..] => frames::decode(frames),
            _ => Self::decode_whole(row),
        }
    }

    fn decode_whole(row: &[u8]) -> Result<Self, Unreadable> {
        let mut input = msgpack::Reader::new(row);
        let logged =
            Self::deserialize(&mut input).map_err(|error| Unreadable::new("logged decision", error))?;
        let mut next = || Option::<Name>::deserialize(&mut input).ok().flatten();
        let (time_zones, interactions, fallback) = (next(), next(), next());
        let address = if input.is_at_end() { None } else { input.read().ok().flatten() };
        let trial = if input.is_at_end() { None } else { input.read().ok().flatten() };
        let revision = if input.is_at_end() { 0 } else { input.read().unwrap_or(0) };
        Ok(LoggedDecision { time_zones, interactions, fallback, address, trial, revision, ..logged })
    }

    /// Replays the decision with its playbook and evidence, and explains the result for every offer.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read, or the priors are from other evidence.
    pub fn explain(
        &self,
        customer: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Explanation, Unreadable> {
        if priors.evidence() != self.evidence.as_ref() {
            let wanted = self.evidence.as_deref().unwrap_or("none");
            return Err(Unreadable::new("priors", format!("the decision was taken with evidence {wanted}")));
        }
        if priors.learned_name() != self.interactions.as_ref() {
            let wanted = self.interactions.as_deref().unwrap_or("none");
            let detail = format!("the decision was taken with the interaction model {wanted}");
            return Err(Unreadable::new("priors", detail));
        }
        let (customer, moment) = self.before(customer, playbook, priors)?;
        let replayed = decide(&customer, playbook, &self.request, &moment).decision;
        let replay_matches = is_same_choice(&replayed, &self.decision);
        let explained =
            explain(&customer, playbook, &self.request, &moment, (*self.decision).clone(), replay_matches);
        Ok(Explanation { fallback: self.fallback.clone(), ..explained })
    }

    /// Takes the decision again. The release that logged it gives the same bytes (I11).
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn replay(
        &self,
        customer: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Decision, Unreadable> {
        let (customer, moment) = self.before(customer, playbook, priors)?;
        Ok(decide(&customer, playbook, &self.request, &moment).decision)
    }

    /// Replays the decision under another playbook, and returns all items however few were requested. A top recommendation is
    /// kept only by the playbook that chose it, so it is dropped here for every playbook alike.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn retake(&self, customer: &CustomerId, active: &Active) -> Result<Decision, Unreadable> {
        let (mut customer, mut moment) = self.before(customer, &active.playbook, &active.priors)?;
        moment.revision = Revision::active();
        customer.invalidate_recommendations();
        let request = DecisionRequest { limit: ITEMS_MAX, ..self.request.clone() };
        Ok(decide(&customer, &active.playbook, &request, &moment).decision)
    }

    pub(super) fn before(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<(Customer, DecisionEnv), Unreadable> {
        let mut left = self.left.clone();
        // Earlier releases excluded the members of any holdout from all experiments.
        if self.decision.experiment.is_none()
            && self.decision.playbook == playbook.id
            && playbook.holdouts.iter().any(|holdout| is_in(holdout, id.as_str()))
        {
            left.extend(playbook.experiments.iter().map(stopped));
        }
        let moment = DecisionEnv {
            now: self.decision.at,
            decision_id: self.decision.decision_id.clone(),
            learning_since: self.learning_since,
            units_left: left,
            priors: Arc::clone(priors),
            holds: Arc::new(Holds::of(self.decision.holds.clone())),
            address: self.address.clone(),
            revision: Revision(self.revision),
        };
        Ok((self.customer(id, playbook)?, moment))
    }

    pub(super) fn customer(&self, id: &CustomerId, playbook: &Playbook) -> Result<Customer, Unreadable> {
        if self.inputs_expired {
            return Err(Unreadable::new("logged decision", "its inputs have expired (decision_inputs_days)"));
        }
        let mut customer = match self.snapshot.is_empty() {
            true => Customer::new(id),
            false => Customer::decode(id, &self.snapshot)?,
        };
        customer.refresh(playbook, self.decision.at);
        Ok(customer)
    }
}

/// Whether two decisions agree in arm, offers, ranks, priorities, probabilities and prices.
///
/// Texts, expiry and the list of withheld offers are left out: they may change between releases without changing the choice.
fn is_same_choice(one: &Decision, other: &Decision) -> bool {
    let figures = |item: &Item| {
        let scores = [item.priority, item.propensity, item.shown_probability].map(f64::to_bits);
        (item.rank, scores, item.price.map(f64::to_bits))
    };
    one.arm == other.arm
        && one.experiment == other.experiment
        && one.items.len() == other.items.len()
        && one.items.iter().zip(&other.items).all(|(a, b)| a.offer == b.offer && figures(a) == figures(b))
}

/// What a decision found in the customer's contacts, where they are too many for the log.
pub(crate) fn found_in_contacts(case: &Case<'_>, lineage: Option<&Lineage>) -> Option<ContactSummary> {
    let contacts = &case.facts.customer.contacts;
    if contacts.len() <= CONTACTS_LOGGED_MAX {
        return None;
    }
    let counted = case.caps.iter().filter(|(cap, _)| !is_total(cap));
    let finding = |used: &CapUse| CapSummary {
        cap: Name::clone(&used.id),
        used: used.used,
        next_free_at: used.next_free_at,
    };
    Some(ContactSummary {
        caps: counted.map(|(_, used)| finding(used)).collect(),
        off_limits: case.off_limits,
        presented: lineage.and_then(|lineage| lineage.last_presented.clone()),
        accepted: contacts.accepted_offers().into_iter().cloned().collect(),
        pressure: central::applies(case).then(|| central::pressure(case)),
    })
}
