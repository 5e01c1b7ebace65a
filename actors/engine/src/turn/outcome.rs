//! The result of a turn.

use crate::decision::log::Frame;
use crate::effects::Effects;
use crate::state::sending::trace::TraceStep;
use crate::turn::Reply;
use crate::turn::timer::TimerChanges;
use playbook::base::command_error::CommandError;

/// The reply and effects of a command. The other fields are derived from them and the new state, for the store.
#[derive(Debug)]
pub struct Outcome {
    /// Must not be sent before the changes are saved.
    pub reply: Reply,
    pub effects: Effects,
    /// The known delivery steps of the changed contacts.
    pub traces: Vec<ContactTrace>,
    /// The decisions in their stored form.
    pub frames: Vec<Frame>,
    pub timers: TimerChanges,
    /// Whether the customer has gained an unsent message.
    pub has_new_unsent: bool,
}

/// The delivery history of one contact.
#[derive(Clone, Debug, PartialEq)]
pub struct ContactTrace {
    pub contact_id: String,
    pub steps: Vec<TraceStep>,
}

impl Outcome {
    pub fn new(reply: Reply, effects: Effects) -> Self {
        Outcome {
            reply,
            effects,
            traces: Vec::new(),
            frames: Vec::new(),
            timers: TimerChanges::default(),
            has_new_unsent: false,
        }
    }

    pub(crate) fn unchanged(reply: Reply) -> Self {
        Outcome::new(reply, Effects::default())
    }

    pub(crate) fn changed(reply: Reply) -> Self {
        Outcome::new(reply, Effects::changed())
    }

    pub(crate) fn with_change(mut self, changed: bool) -> Self {
        self.effects.changed = changed;
        self
    }

    /// A refusal that changes nothing.
    pub fn refused(code: &'static str, detail: impl Into<String>) -> Self {
        Outcome::unchanged(Reply::Refused(CommandError { code, detail: detail.into() }))
    }
}
