//! A logged decision: its result and all inputs needed to replay it.

mod frames;
mod items;
mod withheld;

pub use crate::state::encoding::log_chain::CHAIN_SPAN_MS;
pub use frames::Frame;

use crate::decision::experiments::open_experiment::stopped_marker;
use crate::decision::objectives::central;
use crate::decision::objectives::trial::Trial;
use crate::decision::reasons::explanation::{Explanation, explain};
use crate::decision::stages::offer_checks::DecisionContext;
use crate::decision::{CapUse, Decision, DecisionEnv, Item, Revision, decide};
use crate::policy::blocklists::AddressCheck;
use crate::policy::totals::{UnitsLeft, is_quota};
use crate::state::Customer;
use crate::state::decision::Lineage;
use crate::state::policy::contact_history::{CapSummary, ContactSummary};
use learning::PriorTable;
use learning::active::PlaybookState;
use playbook::Playbook;
use playbook::arms::is_in_holdout;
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

/// All inputs needed to replay a decision, apart from the playbook and outcome counts that it refers to. This also covers off-policy evaluation:
/// the features (snapshot and request), each item's propensity and value, the probability that the first item ranked first, the arm, and
/// the models.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LoggedDecision {
    /// The result, shared with the caller.
    pub decision: Arc<Decision>,
    pub request: DecisionRequest,
    /// The customer state that the decision read (`crate::state::snapshot::logged`). Empty for a new customer.
    #[serde(with = "serde_bytes")]
    pub snapshot: Vec<u8>,
    /// When learning started, which positions the decision on the exploration schedule.
    pub learning_since: Timestamp,
    /// The outcome counts table that updated the priors; `None` if the playbook's priors were used unchanged.
    #[serde(default)]
    pub evidence: Option<Name>,
    /// The remaining units of global caps, as given to the decision.
    #[serde(rename = "left", default)]
    pub units_left: Vec<UnitsLeft>,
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
    /// Encodes the decision as a standalone row, the format of the first releases. The log now stores [`Frame`]s.
    pub fn encode(&self) -> Vec<u8> {
        let mut row = msgpack::to_vec(self);
        for field in [&self.time_zones, &self.interactions, &self.fallback] {
            msgpack::write(&mut row, field);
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
            _ => Self::decode_standalone(row),
        }
    }

    fn decode_standalone(row: &[u8]) -> Result<Self, Unreadable> {
        let mut input = msgpack::Reader::new(row);
        let logged =
            Self::deserialize(&mut input).map_err(|error| Unreadable::new("logged decision", error))?;
        let mut next = || Option::<Name>::deserialize(&mut input).ok().flatten();
        let time_zones = next();
        let interactions = next();
        let fallback = next();
        let address = if input.is_at_end() { None } else { input.read().ok().flatten() };
        let trial = if input.is_at_end() { None } else { input.read().ok().flatten() };
        let revision = if input.is_at_end() { 0 } else { input.read().unwrap_or(0) };
        Ok(LoggedDecision { time_zones, interactions, fallback, address, trial, revision, ..logged })
    }

    /// Replays the decision with its playbook and outcome counts, and explains the result for every offer.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read, or the priors are from other outcome counts.
    pub fn explain(
        &self,
        customer: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Explanation, Unreadable> {
        if priors.counts_table_id() != self.evidence.as_ref() {
            let expected = self.evidence.as_deref().unwrap_or("none");
            return Err(Unreadable::new(
                "priors",
                format!("the decision was taken with evidence {expected}"),
            ));
        }
        if priors.learned_name() != self.interactions.as_ref() {
            let expected = self.interactions.as_deref().unwrap_or("none");
            let detail = format!("the decision was taken with the interaction model {expected}");
            return Err(Unreadable::new("priors", detail));
        }
        let (customer, env) = self.restore_inputs(customer, playbook, priors)?;
        let replayed = decide(&customer, playbook, &self.request, &env).decision;
        let replay_matches = is_same_choice(&replayed, &self.decision);
        let explanation =
            explain(&customer, playbook, &self.request, &env, (*self.decision).clone(), replay_matches);
        Ok(Explanation { fallback: self.fallback.clone(), ..explanation })
    }

    /// Replays the decision. The release that logged it produces the same bytes (invariant I11).
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn replay(
        &self,
        customer: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Decision, Unreadable> {
        let (customer, env) = self.restore_inputs(customer, playbook, priors)?;
        Ok(decide(&customer, playbook, &self.request, &env).decision)
    }

    /// Replays the decision under another playbook, and returns all items however few were requested. A top recommendation is
    /// kept only by the playbook that chose it, so it is dropped here for every playbook alike.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn replay_under(
        &self,
        customer: &CustomerId,
        active: &PlaybookState,
    ) -> Result<Decision, Unreadable> {
        let (mut customer, mut env) = self.restore_inputs(customer, &active.playbook, &active.priors)?;
        env.revision = Revision::active();
        customer.arithmetic = env.revision.arithmetic();
        if !active.playbook.widened_tags.is_empty() {
            customer.refresh(&active.playbook, self.decision.at);
        }
        customer.invalidate_recommendations();
        let request = DecisionRequest { limit: ITEMS_MAX, ..self.request.clone() };
        Ok(decide(&customer, &active.playbook, &request, &env).decision)
    }

    pub(crate) fn restore_inputs(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<(Customer, DecisionEnv), Unreadable> {
        let mut units_left = self.units_left.clone();
        // Earlier releases excluded the members of any holdout from all experiments.
        if self.decision.experiment.is_none()
            && self.decision.playbook == playbook.id
            && playbook.holdouts.iter().any(|holdout| is_in_holdout(holdout, id.as_str()))
        {
            units_left.extend(playbook.experiments.iter().map(stopped_marker));
        }
        let env = DecisionEnv {
            now: self.decision.at,
            decision_id: self.decision.decision_id.clone(),
            learning_since: self.learning_since,
            units_left,
            priors: Arc::clone(priors),
            holds: Arc::new(Holds::new(self.decision.holds.clone())),
            address: self.address.clone(),
            revision: Revision(self.revision),
        };
        Ok((self.customer(id, playbook)?, env))
    }

    pub(crate) fn customer(&self, id: &CustomerId, playbook: &Playbook) -> Result<Customer, Unreadable> {
        if self.inputs_expired {
            return Err(Unreadable::new("logged decision", "its inputs have expired (decision_inputs_days)"));
        }
        let mut customer =
            if self.snapshot.is_empty() { Customer::new(id) } else { Customer::decode(id, &self.snapshot)? };
        customer.arithmetic = Revision(self.revision).arithmetic();
        customer.refresh_under(Revision(self.revision), playbook, self.decision.at);
        Ok(customer)
    }
}

/// Whether two decisions agree in arm, offers, ranks, priorities, probabilities and prices.
///
/// Texts, expiry and the list of withheld offers are left out: they may change between releases without changing the choice.
fn is_same_choice(decision: &Decision, other: &Decision) -> bool {
    let figures = |item: &Item| {
        let scores = [item.priority, item.propensity, item.shown_probability].map(f64::to_bits);
        (item.rank, scores, item.price.map(f64::to_bits))
    };
    decision.arm == other.arm
        && decision.experiment == other.experiment
        && decision.items.len() == other.items.len()
        && decision
            .items
            .iter()
            .zip(&other.items)
            .all(|(a, b)| a.offer == b.offer && figures(a) == figures(b))
}

/// Summarises the values that a decision derived from the contact history, if the history is too long to log.
pub(crate) fn contact_summary(cx: &DecisionContext<'_>, lineage: Option<&Lineage>) -> Option<ContactSummary> {
    let contacts = &cx.inputs.customer.contacts;
    if contacts.len() <= CONTACTS_LOGGED_MAX {
        return None;
    }
    let counted = cx.caps.iter().filter(|(cap, _)| !is_quota(cap));
    let summarize = |usage: &CapUse| CapSummary {
        cap: Name::clone(&usage.id),
        used: usage.used,
        next_free_at: usage.next_free_at,
    };
    Some(ContactSummary {
        caps: counted.map(|(_, usage)| summarize(usage)).collect(),
        off_limits: cx.off_limits,
        presented: lineage.and_then(|lineage| lineage.last_presented.clone()),
        accepted: contacts.accepted_offers().into_iter().cloned().collect(),
        pressure: central::applies(cx).then(|| central::pressure(cx)),
    })
}
