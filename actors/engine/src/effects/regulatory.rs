//! Counts the regulatory messages that a turn withheld or gave up, for their alert.

use crate::effects::TurnMetrics;
use crate::state::{NotSentCode, OutboundContent, UnsentMessage};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::origin::Origin;
use playbook::journeys::Action;
use playbook::{Name, Playbook};

/// A message that was withheld or given up.
#[derive(Clone, Debug, PartialEq)]
pub struct MissedMessage {
    code: Name,
    /// `None` if only the journey's step knows it.
    purpose: Option<Name>,
    origin: Option<Origin>,
}

impl TurnMetrics {
    pub fn count_missed_regulatory(&self, playbook: &Playbook) -> usize {
        let is_intended = |code: NotSentCode<'_>| code.is_cancellation() || code.is_by_own_rule();
        let unintended = self.missed_messages.iter().filter(|missed| !is_intended((*missed.code).into()));
        unintended.filter(|missed| missed.purpose(playbook) == Some("regulatory")).count()
    }
}

impl MissedMessage {
    pub(crate) fn from_request(request: &DecisionRequest, code: &str) -> Self {
        MissedMessage { code: code.into(), purpose: request.purpose.clone(), origin: Some(request.origin()) }
    }

    pub(crate) fn from_unsent(unsent: &UnsentMessage, contact_purpose: Option<Name>) -> Self {
        let purpose = contact_purpose.or_else(|| match unsent.payload.as_deref()? {
            OutboundContent::Request(request) => request.purpose.clone(),
            OutboundContent::Message { purpose, .. } => Some(Name::clone(purpose)),
        });
        MissedMessage { code: Name::from(&*unsent.code), purpose, origin: unsent.origin.clone() }
    }

    fn purpose<'a>(&'a self, playbook: &'a Playbook) -> Option<&'a str> {
        if self.purpose.is_some() {
            return self.purpose.as_deref();
        }
        let (journey, step) = self.origin.as_ref()?.step()?;
        match &playbook.journeys.get(journey)?.step(step)?.action {
            Action::Message(message) => Some(&*message.purpose),
            Action::Offer(step) => Some(&*playbook.offer(&step.offer)?.purpose),
            _ => None,
        }
    }
}
