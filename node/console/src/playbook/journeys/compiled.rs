//! What the diagram shows of a compiled journey, in the form of the playbook's files, which may not have been stored.

use super::duration::written;
use super::steps::END;
use crate::playbook::inputs::set;
use node_api::value::to_json;
use playbook::journeys::{Action, DelayedTransition, JourneyStep, StepTarget, WaitCondition};
use playbook::{Journey, Playbook, Rule, TagNumber};
use serde_json::{Value as Json, json};

pub(super) fn item(playbook: &Playbook, journey: &Journey) -> Json {
    let to = |target: StepTarget| target.and_then(|at| journey.steps.get(at)).map_or(END, |step| &*step.id);
    let rule = |rule: &Option<Rule>| rule.as_ref().map(|rule| rule.public_text().to_owned());
    let tag = |number: &TagNumber| playbook.tags.get(number).map_or("", |tag| &*tag.id);
    let later = |step: Option<DelayedTransition>| {
        step.map(|it| json!({"after": written(it.after_ms), "then": to(it.then)}))
    };
    let step = |step: &JourneyStep| {
        let mut fields = match &step.action {
            Action::Wait(wait) => {
                let mut awaited = match &wait.condition {
                    WaitCondition::Duration { ms } => json!({"for": written(*ms)}),
                    WaitCondition::Time(at) => {
                        let at = at.to_jiff().to_zoned(playbook.tenant.zone.clone());
                        json!({"until": at.strftime("%Y-%m-%d %H:%M").to_string()})
                    }
                    WaitCondition::TimeInTag(number) => json!({"until": format!("t.{}", tag(number))}),
                    WaitCondition::Condition(rule) => json!({"until": rule.public_text()}),
                    WaitCondition::Event { kind, when } => json!({"event": kind, "when": rule(when)}),
                };
                set(&mut awaited, &["timeout"], wait.timeout_ms.map(written).into());
                let has_else =
                    wait.timeout_ms.is_some() || matches!(wait.condition, WaitCondition::TimeInTag(_));
                json!({"wait": awaited, "then": to(wait.then), "else": has_else.then(|| to(wait.otherwise))})
            }
            Action::Branch(ways) => {
                json!({"branch": Vec::from_iter(ways.iter().map(|(when, then)| json!({"when": rule(when), "then": to(*then)})))})
            }
            Action::Offer(offer) => json!({
                "offer": offer.offer, "send": offer.send, "on_accept": to(offer.accept), "on_reject": to(offer.reject),
                "on_ignore": {"after": written(offer.ignore.after_ms), "then": to(offer.ignore.then)},
                "on_capped": later(offer.capped),
            }),
            Action::Message(message) => json!({
                "message": {
                    "channel": message.channel.as_deref().unwrap_or("preferred"),
                    "content": to_json(&message.content), "while": rule(&message.only_while),
                },
                "then": to(message.then), "else": to(message.otherwise), "on_capped": later(message.capped),
            }),
            Action::Order(order) => {
                json!({"order": order.order, "then": to(order.then), "else": order.otherwise.map(to)})
            }
            Action::SetTag { tags, then } => {
                let tags = Json::from_iter(tags.iter().map(|(number, _)| (tag(number), Json::Null)));
                json!({"set_tag": tags, "then": to(*then)})
            }
            Action::Goal { name, then } => json!({"goal": name, "then": to(*then)}),
            Action::Exit { reason } => json!({"exit": reason}),
        };
        fields["id"] = json!(step.id);
        fields.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, value| !value.is_null()));
        fields
    };
    let entry = json!({"on": journey.entry.on, "when": rule(&journey.entry.when)});
    json!({"entry": entry, "steps": Vec::from_iter(journey.steps.iter().map(step))})
}
