//! Compiles the reasons that an agent can choose for a call.

use super::CompileContext;
use super::accepted_by::event_type;
use crate::source::Source;
use playbook::{CallReason, EventType, Name};
use std::collections::HashMap;

pub fn call_reasons(
    source: &Source,
    events: &HashMap<Name, EventType>,
    cx: &mut CompileContext<'_>,
) -> Vec<CallReason> {
    cx.check_unique(source.call_reasons.iter().map(|reason| &reason.id), "call reason");

    let mut reasons = Vec::new();
    for raw in &source.call_reasons {
        let label = cx.enter("call_reasons", &raw.id.value);
        let event = raw.event.as_ref().and_then(|name| event_type(name, events, &label, cx));
        if let Some((name, kind)) = event
            && kind.data.values().any(|field| !field.optional)
        {
            cx.error(
                raw.id.at,
                format!("{label}: the event {name} needs data, which a click does not have"),
                "name an event without required data",
            );
        }

        let event = event.map(|(name, _)| Name::clone(name));
        reasons.push(CallReason {
            id: raw.id.value.as_str().into(),
            title: raw.title.value.as_str().into(),
            event,
        });
    }
    reasons
}
