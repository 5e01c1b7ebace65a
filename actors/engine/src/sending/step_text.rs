//! The text of a message step or of an order's result: in the customer's language and experiment arm, for sending or for a preview.

use crate::decision::experiments::open_experiment::{assign, assign_overlapping, experiment_states};
use crate::decision::reasons::main_reason::PROFILING;
use crate::decision::reasons::reason::NO_TEXT;
use crate::effects::{Basis, Treatment};
use crate::inputs::{Turn, find_template};
use crate::profile::context::DecisionInputs;
use crate::profile::journey_inputs::JourneyInputs;
use crate::rendering::filters::Operand;
use crate::rendering::localiser::Localiser;
use crate::rendering::renderer::Renderer;
use crate::rendering::template::{MissingValuePolicy, RenderError};
use crate::sending::send_and_retry::MessageToSend;
use crate::state::{Customer, MessageStepRef, Order, Revision};
use playbook::arms::AssignedArm;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::word::InternedStr;
use playbook::conditions::Conditions;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::step_key;
use playbook::journeys::{Action, MessageStep, ORDER_CODE};
use playbook::orders::{FIELD_PREFIX, OrderText};
use playbook::{Contents, Journey, Name, Value};

impl Customer {
    /// Renders a step's text as it is stored. Also returns the customer's arm, if an experiment tests this text.
    pub(crate) fn render_step_text(
        &self,
        journey: &Name,
        step_ref: &MessageStepRef,
        purpose: &Name,
        channel: &str,
        turn: Turn<'_>,
    ) -> Result<(Value, Option<Treatment>), StepTextError> {
        if let Some(order) = self.orders().get(&step_ref.version) {
            return Ok((self.render_order_text(order, &step_ref.step, channel, turn)?, None));
        }

        let (journey, message) =
            find_message_step(journey, step_ref, turn).ok_or(StepTextError::StepRemoved)?;
        let request = DecisionRequest::new(channel, Direction::Outbound);
        let inputs = self.step_inputs(journey, purpose, &request, turn);
        check_only_while(message, &inputs)?;
        let key = step_key(&journey.id, &step_ref.step);
        let default_contents = Contents::new([(ANY_CHANNEL, &message.content)]);
        let renderer = renderer(&message.conditions, &message.purpose, &inputs, &step_ref.event, turn);
        let localiser = renderer.localiser;
        let content = localiser
            .content(&default_contents, &message.variants, channel)
            .ok_or(StepTextError::StepRemoved)?;
        let rendered =
            renderer.content(content).map_err(|error| StepTextError::from_render(error, &inputs))?;
        if rendered.content.is_blank() {
            return Err(StepTextError::Unrenderable(RenderError::Missing));
        }
        let arm_content = |arm| localiser.arm_content(arm, &key, &message.variants, channel);
        let assignment = assigned_arm(&key, &inputs, turn)
            .filter(|assignment| assignment.experiment.arms.iter().any(|arm| arm_content(arm).is_some()));
        // The step's own text decides who gets a message, so that all arms reach the same customers.
        let arm_text = assignment.and_then(|assignment| renderer.content(arm_content(assignment.arm)?).ok());
        let rendered = arm_text.filter(|text| !text.content.is_blank()).unwrap_or(rendered);
        Ok((
            rendered.reference.unwrap_or(rendered.content),
            assignment.as_ref().map(Treatment::from_assignment),
        ))
    }

    /// Renders the order's text with this key, as it is stored. The text is obsolete once a later report has corrected the result.
    pub(crate) fn render_order_text(
        &self,
        order: &Order,
        key: &str,
        channel: &str,
        turn: Turn<'_>,
    ) -> Result<Value, StepTextError> {
        if order.result_text_key() != Some(key) {
            return Err(StepTextError::Obsolete("the order's result is unchanged".to_owned()));
        }
        let (_, text) = order.find_text(key, turn).ok_or(StepTextError::StepRemoved)?;

        // A tag may have become private since the order was placed.
        let template = find_template(&order.order, order.offer.as_ref(), turn);
        let is_public = |field: &str| template.is_none_or(|template| !template.is_private(field));
        let saved = order.account.iter().flat_map(|account| &account.texts).flat_map(|texts| &texts.fields);
        let data = saved.filter(|(field, _)| is_public(field));
        let data = data.map(|(field, value)| (format!("{FIELD_PREFIX}{field}").into(), value.clone()));
        let code = order.code.iter().map(|code| (ORDER_CODE.into(), Value::Text(code.to_string())));
        let fields: Vec<(Name, Value)> = code.chain(data).collect();

        let request = DecisionRequest::new(channel, Direction::Outbound);
        let inputs = DecisionInputs { basis: Basis::Full, ..self.decision_rule_inputs(&request, turn) };
        let renderer = renderer(&text.conditions, "service", &inputs, &fields, turn);
        let content = renderer.localiser.content(&text.content, &text.variants, channel);
        let rendered = renderer
            .content(content.ok_or(StepTextError::StepRemoved)?)
            .map_err(StepTextError::Unrenderable)?;
        if rendered.content.is_blank() {
            return Err(StepTextError::Unrenderable(RenderError::Missing));
        }
        Ok(rendered.reference.unwrap_or(rendered.content))
    }

    /// Renders a step's message for a preview. There is no triggering event, so event fields are labelled but not reported as missing.
    pub(crate) fn preview_step(
        &self,
        key: &str,
        request: &DecisionRequest,
        arm: Option<AssignedArm<'_>>,
        turn: Turn<'_>,
    ) -> Option<MessageSample> {
        let (journey, _, message) = turn.active.playbook.message_step(key)?;
        let inputs = self.step_inputs(journey, &message.purpose, request, turn);
        let renderer = renderer(&message.conditions, &message.purpose, &inputs, &[], turn);
        let default_contents = Contents::new([(ANY_CHANNEL, &message.content)]);
        let sample = |content| {
            let (content, mut missing) = renderer.preview(content);
            missing.retain(|name| name.starts_with("t."));
            MessageSample { content, script: String::new(), missing, has_text: true, has_example_plan: false }
        };
        let default_sample =
            sample(renderer.localiser.content(&default_contents, &message.variants, &request.channel)?);
        let assignment = arm.or_else(|| {
            assigned_arm(key, &inputs, turn).filter(|_| self.is_known() && default_sample.missing.is_empty())
        });
        let arm_content = assignment.and_then(|assignment| {
            renderer.localiser.arm_content(assignment.arm, key, &message.variants, &request.channel)
        });
        Some(
            arm_content
                .map(sample)
                .filter(|arm_sample| arm.is_some() || arm_sample.missing.is_empty())
                .unwrap_or(default_sample),
        )
    }

    /// Why the step would withhold its message if the customer reached it now.
    pub(crate) fn step_withholding_reason(
        &self,
        key: &str,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Option<(InternedStr, String)> {
        let (journey, _, step) = turn.active.playbook.message_step(key)?;
        let inputs = self.step_inputs(journey, &step.purpose, request, turn);
        let MessageSample { content, missing, .. } = self.preview_step(key, request, None, turn)?;
        let error = match (check_only_while(step, &inputs), missing.into_iter().next()) {
            (Err(error), _) => error,
            (_, Some(name)) => StepTextError::from_render(RenderError::Unknown(name), &inputs),
            _ if content.is_blank() => StepTextError::Unrenderable(RenderError::Missing),
            _ => {
                let channel = Some(request.channel.clone());
                let purpose = step.purpose.clone();
                let subject = journey.id.clone();
                let message =
                    MessageToSend { key: key.to_owned(), channel, purpose, subject, content, origin: None };
                return self
                    .clone()
                    .as_sending()
                    .send_message(&message, turn)
                    .err()
                    .map(|objection| (objection.code, objection.detail));
            }
        };
        Some((error.code(), error.detail()))
    }

    /// A service journey may use the customer's tags whatever the message's purpose.
    fn step_inputs<'a>(
        &'a self,
        journey: &Journey,
        purpose: &str,
        request: &'a DecisionRequest,
        turn: Turn<'a>,
    ) -> DecisionInputs<'a> {
        let purpose = if journey.is_service() { &*journey.purpose } else { purpose };
        let may_read_tags = JourneyInputs::for_purpose(purpose, self, None, turn).may_read_tags;
        DecisionInputs {
            basis: if may_read_tags { Basis::Full } else { Basis::ContextOnly },
            ..self.decision_rule_inputs(request, turn)
        }
    }
}

impl Order {
    /// Its text with this key as the playbook has it now, and the id of the offer or order that declares the text.
    pub(crate) fn find_text<'a>(&'a self, key: &str, turn: Turn<'a>) -> Option<(&'a Name, &'a OrderText)> {
        if self.account.as_ref()?.texts.as_ref()?.fulfils_sale
            && let Some(offer) = self.offer.as_ref().and_then(|id| turn.active.offer_or_removed(id))
            && let Some(text) = offer.order_texts().and_then(|texts| texts.get(key))
        {
            return Some((&offer.id, text));
        }
        Some((&self.order, find_template(&self.order, self.offer.as_ref(), turn)?.texts.get(key)?))
    }
}

fn check_only_while(message: &MessageStep, inputs: &DecisionInputs<'_>) -> Result<(), StepTextError> {
    let Some(rule) = message.only_while.as_ref().filter(|rule| rule.holds(inputs) != Some(true)) else {
        return Ok(());
    };
    if inputs.basis == Basis::ContextOnly && rule.is_profiling() && rule.holds(inputs).is_none() {
        return Err(StepTextError::NoProfiling);
    }

    // A tag may have become private since this version of the journey was published.
    let text = rule.public_text();
    let mut tags = rule.reads_tags().filter_map(|number| inputs.playbook.tags.get(&number));
    let names_private_tag = tags.any(|tag| tag.private && text.contains(&format!("t.{}", tag.id)));
    Err(StepTextError::Obsolete(if names_private_tag { "its condition holds" } else { text }.to_owned()))
}

/// The arm that may have its own text for this step.
fn assigned_arm<'a>(step: &str, inputs: &DecisionInputs<'a>, turn: Turn<'_>) -> Option<AssignedArm<'a>> {
    let units_left = Vec::from_iter(turn.units_left.iter().cloned().chain(experiment_states(turn.active)));
    let overlapping =
        assign_overlapping(inputs, &units_left).into_iter().find(|test| test.experiment.varies(step));
    overlapping.or_else(|| assign(inputs, &units_left))
}

fn renderer<'a>(
    conditions: &'a Conditions,
    purpose: &'a str,
    inputs: &'a DecisionInputs<'a>,
    event: &'a [(Name, Value)],
    turn: Turn<'_>,
) -> Renderer<'a, impl Fn(&str, &Localiser<'_>) -> Option<Operand> + use<'a>> {
    let localiser = Localiser::for_purpose(inputs, Some(purpose), Revision::for_version(turn.version));
    let fields = move |name: &str, localiser: &Localiser<'_>| {
        let field = name.strip_prefix("event.").unwrap_or(name);
        Operand::from_event_field(&event.iter().find(|(key, _)| **key == *field)?.1, localiser)
    };
    Renderer {
        inputs: *inputs,
        event,
        localiser,
        conditions,
        fields,
        on_missing: MissingValuePolicy::RenderNothing,
        purpose,
    }
}

/// The step from the active playbook or, if removed there, from the customer's version.
fn find_message_step<'a>(
    journey: &Name,
    step_ref: &MessageStepRef,
    turn: Turn<'a>,
) -> Option<(&'a Journey, &'a MessageStep)> {
    let active_journey = turn.active.playbook.journeys.get(journey);
    let customer_version = turn.active.journey(journey, &step_ref.version);
    active_journey.into_iter().chain(customer_version).find_map(|journey| {
        match &journey.step(&step_ref.step)?.action {
            Action::Message(message) => Some((&**journey, message)),
            _ => None,
        }
    })
}

/// The reason why a step produces no message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StepTextError {
    /// The step, or the order's text, no longer exists.
    StepRemoved,
    /// The text can't be rendered.
    Unrenderable(RenderError),
    /// The message is obsolete: this rule no longer holds.
    Obsolete(String),
    /// Its text or its rule needs tags, and the customer has not consented to profiling.
    NoProfiling,
}

impl StepTextError {
    fn from_render(error: RenderError, inputs: &DecisionInputs<'_>) -> Self {
        match error {
            RenderError::Unknown(name) if inputs.hides_placeholder(&name) => StepTextError::NoProfiling,
            other => StepTextError::Unrenderable(other),
        }
    }

    /// The code shown in the list of unsent messages.
    pub fn code(&self) -> InternedStr {
        match self {
            StepTextError::StepRemoved | StepTextError::Unrenderable(_) => NO_TEXT,
            StepTextError::Obsolete(_) => "not_applicable",
            StepTextError::NoProfiling => PROFILING,
        }
    }

    pub fn detail(&self) -> String {
        match self {
            StepTextError::StepRemoved => "its text is no longer in the playbook".into(),
            StepTextError::Unrenderable(error) => error.detail(),
            StepTextError::Obsolete(rule) => format!("it is sent only while {rule}"),
            StepTextError::NoProfiling => no_profiling().1,
        }
    }
}

/// A rendered message, regardless of whether the customer may receive it.
pub struct MessageSample {
    /// Missing values appear as `[label]`.
    pub content: Value,
    pub script: String,
    /// The placeholders whose values are missing.
    pub missing: Vec<String>,
    /// False if the offer's title stands in for a text.
    pub has_text: bool,
    /// Whether a price plan's terms are made up, because there is no customer to compute them for.
    pub has_example_plan: bool,
}

pub(crate) fn no_profiling() -> (InternedStr, String) {
    (
        PROFILING,
        "it needs the customer's attributes, which may not be used without consent to profiling".into(),
    )
}
