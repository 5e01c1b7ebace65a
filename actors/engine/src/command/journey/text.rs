//! The text of a message step: in the customer's language and experiment arm, for sending or for a preview.

use super::message::Unwritten;
use super::steps::JourneyFacts;
use crate::command::outcome::Turn;
use crate::command::sample::{Sample, no_profiling};
use crate::command::send_and_retry::MessageToSend;
use crate::customer::Customer;
use crate::customer::outbox::drafts::WritingStep;
use crate::decision::context::CaseFacts;
use crate::decision::filters::Operand;
use crate::decision::open_experiment::{assign, experiment_states};
use crate::decision::renderer::Renderer;
use crate::decision::voice::Voice;
use crate::decision::wording::{GapPolicy, RenderError};
use crate::decision::{Basis, Treatment};
use playbook::arms::AssignedArm;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::word::Word;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::step_key;
use playbook::journeys::{Action, MessageStep};
use playbook::{Contents, Journey, Name, Value};

impl Customer {
    /// Renders a step's text as it is stored. Also returns the customer's arm, if an experiment tests this text.
    pub(crate) fn text_of_step(
        &self,
        journey: &Name,
        writer: &WritingStep,
        purpose: &Name,
        channel: &str,
        turn: Turn<'_>,
    ) -> Result<(Value, Option<Treatment>), Unwritten> {
        let (journey, message) = writing_step(journey, writer, turn).ok_or(Unwritten::Forgotten)?;
        let request = DecisionRequest::plain(channel, Direction::Outbound);
        let facts = self.facts_of_step(journey, purpose, &request, turn);
        check_while(message, &facts)?;
        let (key, own) =
            (step_key(&journey.id, &writer.step), Contents::of([(ANY_CHANNEL, &message.content)]));
        let (renderer, voice) = (renderer(message, &facts, &writer.event), Voice::of(&facts));
        let content = voice.content(&own, &message.variants, channel).ok_or(Unwritten::Forgotten)?;
        let rendered = renderer.content(content).map_err(Unwritten::Unrenderable)?;
        if rendered.content.is_blank() {
            return Err(Unwritten::Unrenderable(RenderError::Missing));
        }
        let of_arm = |arm| voice.arm_content(arm, &key, &message.variants, channel);
        let dealt = arm_of(&facts, turn)
            .filter(|dealt| dealt.experiment.arms.iter().any(|arm| of_arm(arm).is_some()));
        // The step's own text decides who gets a message, so that all arms reach the same customers.
        let tested = dealt.and_then(|dealt| renderer.content(of_arm(dealt.arm)?).ok());
        let rendered = tested.filter(|one| !one.content.is_blank()).unwrap_or(rendered);
        Ok((rendered.reference.unwrap_or(rendered.content), dealt.as_ref().map(Treatment::of)))
    }

    /// No event has led to a preview, so event fields are labelled without counting as missing.
    pub(crate) fn sample_of_step(
        &self,
        key: &str,
        request: &DecisionRequest,
        arm: Option<AssignedArm<'_>>,
        turn: Turn<'_>,
    ) -> Option<Sample> {
        let (journey, _, message) = turn.active.playbook.message_step(key)?;
        let facts = self.facts_of_step(journey, &message.purpose, request, turn);
        let (renderer, own) =
            (renderer(message, &facts, &[]), Contents::of([(ANY_CHANNEL, &message.content)]));
        let sample = |content| {
            let (content, mut missing) = renderer.preview(content);
            missing.retain(|name| name.starts_with("t."));
            Sample { content, script: String::new(), missing }
        };
        let own = sample(renderer.voice.content(&own, &message.variants, &request.channel)?);
        let dealt =
            arm.or_else(|| arm_of(&facts, turn).filter(|_| self.is_known() && own.missing.is_empty()));
        let tested = dealt.and_then(|dealt| {
            renderer.voice.arm_content(dealt.arm, key, &message.variants, &request.channel)
        });
        Some(tested.map(sample).filter(|one| arm.is_some() || one.missing.is_empty()).unwrap_or(own))
    }

    /// Why the step would withhold its message if the customer reached it now.
    pub(crate) fn obstacle_of_step(
        &self,
        key: &str,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Option<(Word, String)> {
        let (journey, _, step) = turn.active.playbook.message_step(key)?;
        let facts = self.facts_of_step(journey, &step.purpose, request, turn);
        let Sample { content, missing, .. } = self.sample_of_step(key, request, None, turn)?;
        let unwritten = match (check_while(step, &facts), missing.into_iter().next()) {
            (Err(unwritten), _) => unwritten,
            (_, Some(_)) if facts.basis == Basis::ContextOnly => return Some(no_profiling()),
            (_, Some(name)) => Unwritten::Unrenderable(RenderError::Unknown(name)),
            _ if content.is_blank() => Unwritten::Unrenderable(RenderError::Missing),
            _ => {
                let (channel, purpose, about) =
                    (Some(request.channel.clone()), step.purpose.clone(), journey.id.clone());
                let message =
                    MessageToSend { key: key.to_owned(), channel, purpose, about, content, origin: None };
                return self.clone().send_message(&message, turn).err().map(|why| (why.code, why.detail));
            }
        };
        Some((unwritten.code(), unwritten.detail()))
    }

    /// A service journey may use the customer's tags whatever the message's purpose.
    fn facts_of_step<'a>(
        &'a self,
        journey: &Journey,
        purpose: &str,
        request: &'a DecisionRequest,
        turn: Turn<'a>,
    ) -> CaseFacts<'a> {
        let purpose = if journey.is_service() { &*journey.purpose } else { purpose };
        let reads_tags = JourneyFacts::for_purpose(purpose, self, None, turn).reads_tags;
        CaseFacts {
            basis: if reads_tags { Basis::Full } else { Basis::ContextOnly },
            ..self.facts_at(request, turn)
        }
    }
}

fn check_while(message: &MessageStep, facts: &CaseFacts<'_>) -> Result<(), Unwritten> {
    let Some(rule) = message.only_while.as_ref().filter(|rule| rule.holds(facts) != Some(true)) else {
        return Ok(());
    };
    // A tag may have become private since this version of the journey was published.
    let text = rule.public_text();
    let mut tags = rule.reads_tags().filter_map(|number| facts.playbook.tags.get(&number));
    let names_private_tag = tags.any(|tag| tag.private && text.contains(&format!("t.{}", tag.id)));
    Err(Unwritten::Pointless(if names_private_tag { "its condition holds" } else { text }.to_owned()))
}

fn arm_of<'a>(facts: &CaseFacts<'a>, turn: Turn<'_>) -> Option<AssignedArm<'a>> {
    assign(facts, &Vec::from_iter(turn.left.iter().cloned().chain(experiment_states(turn.active))))
}

fn renderer<'a>(
    message: &'a MessageStep,
    facts: &'a CaseFacts<'a>,
    event: &'a [(Name, Value)],
) -> Renderer<'a, impl Fn(&str) -> Option<Operand> + use<'a>> {
    let voice = Voice::of(facts);
    let fields = move |name: &str| {
        let field = name.strip_prefix("event.").unwrap_or(name);
        Operand::of_event(&event.iter().find(|(known, _)| **known == *field)?.1, &voice)
    };
    Renderer {
        facts: *facts,
        event,
        voice,
        conditions: &message.conditions,
        fields,
        gaps: GapPolicy::RenderNothing,
    }
}

/// The step from the active playbook or, if removed there, from the customer's version.
fn writing_step<'a>(
    journey: &Name,
    writer: &WritingStep,
    turn: Turn<'a>,
) -> Option<(&'a Journey, &'a MessageStep)> {
    let in_force = turn.active.playbook.journeys.get(journey);
    let of_version = turn.active.journey(journey, &writer.version);
    in_force.into_iter().chain(of_version).find_map(|journey| match &journey.step(&writer.step)?.action {
        Action::Message(message) => Some((&**journey, message)),
        _ => None,
    })
}
