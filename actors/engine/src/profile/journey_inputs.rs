//! The inputs of a journey's rules, which the texts and orders of its steps also read.

use crate::inputs::Turn;
use crate::profile::tags::at_event::TagsAtEvent;
use crate::state::Customer;
use crate::state::profile::holdings::ReportKind;
use playbook::journeys::StepTarget;
use playbook::lawful::is_service;
use playbook::rules::{PastResponse, Rule};
use playbook::{Journey, Name, Playbook, RuleInputs, Scalar, TagNumber, TagValue, Timestamp, Value};

/// The inputs of a journey's rules.
pub(crate) struct JourneyInputs<'a> {
    customer: &'a Customer,
    playbook: &'a Playbook,
    event: Option<&'a CurrentEvent<'a>>,
    /// The fields that an instance saved from its events. They are read when there is no current event.
    saved_fields: &'a [(Name, Value)],
    /// The product whose sale `owns()` disregards.
    own_sale: Option<&'a str>,
    now: Timestamp,
    tags: TagsAtEvent<'a>,
    pub(crate) may_read_tags: bool,
}

impl<'a> JourneyInputs<'a> {
    /// Without consent to profiling, all tags read as missing, except in service journeys.
    pub fn new(
        customer: &'a Customer,
        journey: &Journey,
        event: Option<&'a CurrentEvent<'a>>,
        turn: Turn<'a>,
    ) -> Self {
        JourneyInputs::for_purpose(&journey.purpose, customer, event, turn)
    }

    /// Rules read this time, and the sums of its period. Consent is still that of the turn.
    pub fn with_time(self, at: Timestamp) -> Self {
        JourneyInputs {
            tags: TagsAtEvent::new(self.customer, self.playbook, at, self.now).with_clock(at),
            now: at,
            ..self
        }
    }

    /// Windows end at the time of [`JourneyInputs::with_time`].
    pub fn with_past_windows(self) -> Self {
        JourneyInputs { tags: self.tags.with_past_windows(), ..self }
    }

    pub fn with_saved_fields(self, saved_fields: &'a [(Name, Value)]) -> Self {
        JourneyInputs { saved_fields, ..self }
    }

    pub fn without_sale_of(self, own_sale: Option<&'a str>) -> Self {
        JourneyInputs { own_sale, ..self }
    }

    /// Uses the given purpose instead of the journey's.
    pub fn for_purpose(
        purpose: &str,
        customer: &'a Customer,
        event: Option<&'a CurrentEvent<'a>>,
        turn: Turn<'a>,
    ) -> Self {
        let may_read_tags = is_service(purpose)
            || customer.consents.permits_profiling("any", &turn.active.playbook.default_bases, turn.now);
        let at = turn.trigger.map_or(turn.now, |trigger| trigger.at);
        JourneyInputs {
            tags: TagsAtEvent::new(customer, &turn.active.playbook, at, turn.now),
            customer,
            playbook: &turn.active.playbook,
            event,
            saved_fields: &[],
            own_sale: None,
            now: turn.now,
            may_read_tags,
        }
    }
}

impl RuleInputs for JourneyInputs<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        // The instance's version may be older than a change of the tag's type.
        let tag = self.playbook.current_number(tag);
        if self.may_read_tags { self.tags.get(tag) } else { None }
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        Scalar::from_value(match self.event {
            Some(event) => event.data.at(path)?,
            None => &self.saved_fields.iter().find(|(name, _)| **name == *path)?.1,
        })
    }

    fn event_time(&self) -> Option<Timestamp> {
        self.event.map(|event| event.at)
    }

    fn owns(&self, product: &str) -> bool {
        if self.own_sale == Some(product) {
            return self.customer.is_tagged_owner(product, self.playbook)
                || self
                    .customer
                    .holdings
                    .covering(product, self.now)
                    .any(|report| report.kind != ReportKind::Sale);
        }
        self.customer.owns(product, self.playbook, self.now())
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.may_read_tags.then(|| self.customer.refusals.has_response(past, self.now))
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        Some(self.customer.zone(self.playbook, self.now))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}

/// The event being evaluated by journeys.
pub(crate) struct CurrentEvent<'a> {
    pub kind: &'a str,
    pub data: &'a Value,
    pub at: Timestamp,
}

/// The target of the first branch whose rule is true.
pub(crate) fn choose_branch(
    branches: &[(Option<Rule>, StepTarget)],
    inputs: &JourneyInputs<'_>,
) -> StepTarget {
    let holds = |when: &Rule| when.holds(inputs) == Some(true);
    branches.iter().find(|(when, _)| when.as_ref().is_none_or(holds))?.1
}
