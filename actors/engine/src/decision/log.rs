//! The encoding of logged decisions.

pub(crate) mod frames;
mod items;
mod withheld;

pub use crate::state::encoding::log_chain::CHAIN_SPAN_MS;
pub use frames::Frame;

use crate::decision::context::DecisionContext;
use crate::decision::objectives::central;
use crate::effects::decision::Lineage;
use crate::effects::{CapUse, LoggedDecision};
use crate::policy::totals::is_quota;
use crate::state::policy::contact_history::{CapSummary, ContactSummary};
use playbook::Name;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use serde::Deserialize;

/// Up to this many contacts (about 3 KB) are logged in full. Beyond that, only what the decision derived from them.
const CONTACTS_LOGGED_MAX: usize = 16;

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
        if !self.decision.overlapping.is_empty() {
            msgpack::write(&mut row, &self.decision.overlapping);
        }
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
        let mut logged =
            Self::deserialize(&mut input).map_err(|error| Unreadable::new("logged decision", error))?;
        let mut next = || Option::<Name>::deserialize(&mut input).ok().flatten();
        let time_zones = next();
        let interactions = next();
        let fallback = next();
        let address = if input.is_at_end() { None } else { input.read().ok().flatten() };
        let trial = if input.is_at_end() { None } else { input.read().ok().flatten() };
        let revision = if input.is_at_end() { 0 } else { input.read().unwrap_or(0) };
        if !input.is_at_end() {
            std::sync::Arc::make_mut(&mut logged.decision).overlapping = input.read().unwrap_or_default();
        }
        Ok(LoggedDecision { time_zones, interactions, fallback, address, trial, revision, ..logged })
    }
}

/// Summarises the values that a decision derived from the contact history, if the history is too long to log.
pub(crate) fn contact_summary(cx: &DecisionContext<'_>, lineage: Option<&Lineage>) -> Option<ContactSummary> {
    let contacts = &cx.inputs.customer.contacts;
    if contacts.len() <= CONTACTS_LOGGED_MAX {
        return None;
    }
    let counted = cx.policy.caps.iter().filter(|(cap, _)| !is_quota(cap));
    let summarize = |usage: &CapUse| CapSummary {
        cap: Name::clone(&usage.id),
        used: usage.used,
        next_free_at: usage.next_free_at,
    };
    Some(ContactSummary {
        caps: counted.map(|(_, usage)| summarize(usage)).collect(),
        off_limits: cx.policy.off_limits,
        presented: lineage.and_then(|lineage| lineage.last_presented.clone()),
        accepted: contacts.accepted_offers().into_iter().cloned().collect(),
        pressure: central::applies(cx).then(|| central::pressure(cx)),
    })
}
