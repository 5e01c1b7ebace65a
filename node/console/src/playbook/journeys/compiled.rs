//! Converts a compiled journey back to the playbook's file format for the diagram, as the source files may not be stored.

use super::duration::format_ms;
use super::steps::END;
use crate::playbook::inputs::set;
use node_api::value::to_json;
use playbook::journeys::{
    Action, DelayedTransition, JourneyStep, NoResponseTransition, StepTarget, WaitCondition,
};
use playbook::replies::question::Answer;
use playbook::{Journey, Playbook, Rule, TagNumber};
use serde_json::{Value as Json, json};

pub(super) fn to_item(playbook: &Playbook, journey: &Journey) -> Json {
    let target_id =
        |target: StepTarget| target.and_then(|index| journey.steps.get(index)).map_or(END, |step| &*step.id);
    let rule = |rule: &Option<Rule>| rule.as_ref().map(|rule| rule.public_text().to_owned());
    let tag = |number: &TagNumber| playbook.tags.get(number).map_or("", |tag| &*tag.id);
    let delayed_step = |step: Option<DelayedTransition>| {
        step.map(|delayed| json!({"after": format_ms(delayed.after_ms), "then": target_id(delayed.then)}))
    };
    let no_response = |ignore: NoResponseTransition| json!({"after": format_ms(ignore.after_ms), "then": target_id(ignore.then)});
    let answer = |answer: &Answer| {
        let words = Vec::from_iter(answer.words.iter().map(|(_, word)| word));
        let range = answer.range.as_ref().map(|range| [range.start(), range.end()]);
        json!({"words": (!words.is_empty()).then_some(words), "range": range, "then": target_id(answer.then)})
    };
    let step = |step: &JourneyStep| {
        let mut fields = match &step.action {
            Action::Wait(wait) => {
                let mut wait_fields = match &wait.condition {
                    WaitCondition::Duration { ms } => json!({"for": format_ms(*ms)}),
                    WaitCondition::Time(at) => {
                        let at = at.to_jiff().to_zoned_datetime(playbook.tenant.zone.clone());
                        json!({"until": at.strftime("%Y-%m-%d %H:%M").to_string()})
                    }
                    WaitCondition::TimeInTag(number) => json!({"until": format!("t.{}", tag(number))}),
                    WaitCondition::TimeInEvent(field) => json!({"until": format!("data.{field}")}),
                    WaitCondition::Condition(rule) => json!({"until": rule.public_text()}),
                    WaitCondition::Event { kind, when } => json!({"event": kind, "when": rule(when)}),
                };
                set(&mut wait_fields, &["timeout"], wait.timeout_ms.map(format_ms).into());
                set(&mut wait_fields, &["before"], wait.before_ms.map(format_ms).into());
                set(&mut wait_fields, &["after"], wait.after_ms.map(format_ms).into());
                let has_else = wait.timeout_ms.is_some() || wait.may_miss_date();
                json!({"wait": wait_fields, "then": target_id(wait.then), "else": has_else.then(|| target_id(wait.otherwise))})
            }
            Action::Branch(branches) => {
                json!({"branch": Vec::from_iter(branches.iter().map(|(when, then)| json!({"when": rule(when), "then": target_id(*then)})))})
            }
            Action::Offer(offer) => json!({
                "offer": offer.offer, "send": offer.send, "on_accept": target_id(offer.accept), "on_reject": target_id(offer.reject),
                "on_ignore": no_response(offer.ignore),
                "on_capped": delayed_step(offer.capped),
            }),
            Action::Message(message) => json!({
                "message": {
                    "channel": message.channel.as_deref().unwrap_or("preferred"),
                    "content": to_json(&message.content), "while": rule(&message.only_while),
                },
                "then": target_id(message.then), "else": target_id(message.otherwise), "on_capped": delayed_step(message.capped),
                "answers": message.question.as_ref().map(|question| Vec::from_iter(question.answers.iter().map(answer))),
                "on_ignore": message.question.as_ref().map(|question| no_response(question.ignore)),
            }),
            Action::Order(order) => {
                json!({"order": order.order, "then": target_id(order.then), "else": order.otherwise.map(target_id)})
            }
            Action::SetTag { tags, then } => {
                let tags = Json::from_iter(tags.iter().map(|(number, _)| (tag(number), Json::Null)));
                json!({"set_tag": tags, "then": target_id(*then)})
            }
            Action::Goal { name, then } => json!({"goal": name, "then": target_id(*then)}),
            Action::Exit { reason } => json!({"exit": reason}),
        };
        fields["id"] = json!(step.id);
        fields.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, value| !value.is_null()));
        fields
    };
    let daily = journey.entry.daily_minute.map(|minute| format!("{:02}:{:02}", minute / 60, minute % 60));
    let entry = json!({"on": journey.entry.on, "when": rule(&journey.entry.when), "daily": daily});
    let exits =
        Vec::from_iter(journey.exits.iter().map(|exit| json!({"on": exit.on, "when": rule(&exit.when)})));
    json!({"entry": entry, "exit_on": exits, "steps": Vec::from_iter(journey.steps.iter().map(step))})
}
