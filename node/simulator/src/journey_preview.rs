//! A dry run of a journey: the engine's own commands, applied to a copy of a customer under a simulated clock.
//!
//! Nothing is stored or sent. Gateways accept every message, no holds apply, stocks and budgets are unused, and blocklists are empty.

use crate::simulator::{Assumed, Simulator};
use crate::timeline::{RecordKind, SentMessage};
use actix_web::{HttpRequest, web};
use engine::decision::reasons::main_reason::PROFILING;
use engine::inputs::event::{Event, EventOutcome};
use engine::inputs::response::{Response, TextReply};
use engine::journeys::entry::RunEntry;
use engine::orders::OrderReport;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::state::journey::Journeys;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use node_api::journey::preview::{JourneyPreview, JourneyPreviewAnswer, PreviewedStep};
use node_api::time::Time;
use node_api::value::to_json;
use node_playbooks::draft_hidden_tag_usage;
use node_playbooks::versions::active_files::try_edits;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_customer, require};
use node_web::customer::{load_customer, load_view};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::drafts::HiddenTagUsage;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use playbook::arms::is_in_holdout;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::journeys::{Action, MessageStep, OfferStep, Wait, WaitCondition};
use playbook::replies::question::Question;
use playbook::{Journey, Name, Playbook, TagKind, Timestamp, Value};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A journey may loop or wait for ever, so a dry run stops after this time, this many steps or this many turns.
const HORIZON_MS: i64 = 730 * DAY_MS;
const STEPS_MAX: usize = 100;
const TURNS_MAX: usize = 3_000;
/// The field of `data` with the reply to questions. It needs no declaration.
const REPLY_FIELD: &str = "text";

/// `POST /v1/journey-previews`
///
/// # Errors
/// 403 `forbidden`, 404 `unknown_journey`, and validation errors for the edits, tags and events.
pub async fn preview(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<JourneyPreview>,
) -> ApiResult<JourneyPreviewAnswer> {
    let params = body.read(&core).await?;
    let id = params.customer()?;
    let now = (core.clock)();
    if id.is_some() {
        require(&caller, Right::Look)?;
    }
    let mut active = core.node.require_playbook()?;
    let mut hidden_tag_usage = HiddenTagUsage::default();
    if !params.edits.is_empty() {
        require(&caller, Right::Draft)?;
        let draft = Box::pin(try_edits(&core, &params.edits)).await?;
        hidden_tag_usage =
            draft_hidden_tag_usage(&core, &TagMask::from_request(&request, &core), &draft).await?;
        active = PlaybookState::new(draft.playbook, active.learning_since);
    }
    active.holds = Arc::default();
    let journey = active.playbook.journeys.get(&params.journey).cloned().ok_or_else(|| {
        Problem::not_found("unknown_journey", format!("the playbook has no journey {}", params.journey))
    })?;
    let is_declared = |path: &str| active.playbook.events.values().any(|event| event.data.contains_key(path));
    if let Some(path) = params.data.keys().find(|path| !is_declared(path) && *path != REPLY_FIELD) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("data.{path} is not a field of any event; remove it"),
        ));
    }
    let mut customer = Box::new(test_customer(&active.playbook, &journey));
    if let Some(id) = &id {
        audit_customer(&request, id.as_str());
        let (_, view) = load_view(&core, id).await?;
        *customer = load_customer(&core, &view.customer).await?;
        if *customer == Customer::new(&view.customer) {
            return Err(Problem::not_found(
                "not_found",
                "no customer has this id; check it, or leave it out",
            ));
        }
        customer.refresh(&active.playbook, now);
        hidden_tag_usage.withhold(&mut customer, &active.playbook);
        *customer.journeys = Journeys::default();
    }
    let lacks_profiling = id.is_some()
        && journey.needs_profiling()
        && !customer.consents.permits_profiling("any", &*active.playbook, now);
    let response = JourneyPreviewAnswer { lacks_profiling, ..JourneyPreviewAnswer::default() };
    let mut simulator = Simulator::new(active, now);
    simulator.gateways.refuse_orders = params.orders_fail;
    simulator.insert(&customer);
    let id = customer.customer_id().clone();
    let run = Box::new(DryRun { params, simulator, journey, id, response, step_contact: None });
    Ok(reply::json(&core.blocking_pool.run(move || run.run()).await??))
}

/// A blank customer who is within the journey's rollout and in no control group.
fn test_customer(playbook: &Playbook, journey: &Journey) -> Customer {
    let id = |number| CustomerId::new(&format!("preview-{number}")).expect("a valid id");
    let is_treated = |id: &CustomerId| {
        journey.is_rolled_out_to(id.as_str())
            && !playbook.holdouts.iter().any(|group| is_in_holdout(group, id.as_str()))
    };
    Customer::new(&(0..1_000).map(id).find(is_treated).unwrap_or_else(|| id(0)))
}

struct DryRun {
    params: JourneyPreview,
    simulator: Simulator,
    journey: Arc<Journey>,
    id: CustomerId,
    response: JourneyPreviewAnswer,
    /// The contact that carried the current step's offer or question, until the customer responds.
    step_contact: Option<String>,
}

impl DryRun {
    fn run(mut self) -> Result<JourneyPreviewAnswer, Problem> {
        self.enter()?;
        let horizon = self.simulator.now.plus_ms(HORIZON_MS);
        let mut handled_steps = 0;
        while self.simulator.turn_times.len() < TURNS_MAX {
            let step_count = self.response.steps.len();
            let has_ended = self.response.end.is_some();
            if step_count == 0
                || step_count >= STEPS_MAX
                || has_ended && self.simulator.customer(&self.id).outbox.next_message_at().is_none()
            {
                break;
            }
            let is_new = std::mem::replace(&mut handled_steps, step_count) < step_count;
            if let Some(command) = (!has_ended).then(|| self.simulate_reaction(is_new)).flatten() {
                self.simulator.now = self.simulator.now.plus_ms(MINUTE_MS);
                self.apply(&command)?;
            } else if self.simulator.step(horizon) {
                self.deliver_messages();
            } else {
                break;
            }
        }
        Ok(self.response)
    }

    fn enter(&mut self) -> Result<(), Problem> {
        if self.params.customer.is_none() {
            self.simulator.make_reachable(&self.id, 0, Assumed { consents: true, address_tags: true });
        }
        let (unset, set): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.params.set).into_iter().partition(|(_, value)| *value == Value::Null);
        let unset = unset.into_iter().map(|(tag, _)| tag).collect();
        self.apply(&Command::PatchTags(TagPatch { source: "preview".into(), as_of: None, set, unset }))?;
        let entry = RunEntry {
            journey: Name::clone(&self.journey.id),
            since: self.simulator.now,
            run: None,
            control_buckets: 0,
        };
        let entry = Command::EnterJourney(Box::new(entry));
        self.apply(&self.journey.entry.on.as_ref().map_or_else(|| entry.clone(), |kind| self.event(kind)))?;
        if self.response.steps.is_empty() {
            self.response.obstacle = match self.simulator.try_command(&self.id, &entry) {
                Reply::JourneyEntered { refusal_code: Some(code) } => Some(code),
                _ => Some("entry_condition".to_owned()),
            };
        }
        Ok(())
    }

    /// Simulates the reaction of the customer or another system at the current step. `is_new` means that the step has just been reached.
    fn simulate_reaction(&mut self, is_new: bool) -> Option<Command> {
        let journey = Arc::clone(&self.journey);
        match &journey.step(&self.response.steps.last()?.step)?.action {
            Action::Offer(step) => {
                let response = match self.step_contact.take() {
                    Some(contact) => {
                        Response::to_contact(&contact, ResponseKind::Rejected, self.simulator.now)
                    }
                    None => is_new.then(|| self.evaluate_offer(step))??,
                };
                let kind = if self.params.accepts? { ResponseKind::Accepted } else { ResponseKind::Rejected };
                Some(Command::Respond(Response { kind, at: None, ..response }))
            }
            Action::Message(MessageStep { question: Some(question), .. }) if self.params.events_arrive => {
                self.answer(question)
            }
            Action::Order(_) if is_new => {
                let order_id = self.simulator.customer(&self.id).orders().all().last()?.key.to_string();
                let is_done = !self.params.orders_fail;
                Some(Command::ReportOrder(OrderReport {
                    order_id,
                    is_done,
                    reason: None,
                    at: None,
                    code: None,
                }))
            }
            Action::Wait(Wait { condition: WaitCondition::Event { kind, .. }, .. }) if is_new => {
                self.params.events_arrive.then(|| self.event(kind))
            }
            _ => None,
        }
    }

    /// Replies once the question has been sent: with the given text, or else with its first answer.
    fn answer(&mut self, question: &Question) -> Option<Command> {
        let contact_id = self.step_contact.take()?;
        let first = question.answers.first()?;
        let given = self.params.data.get(REPLY_FIELD).and_then(Value::as_text);

        let (language, text) = match (given, first.words.first(), &first.range) {
            (Some(text), ..) => (None, text.to_owned()),
            (None, Some((language, word)), _) => (Some(Name::clone(language)), word.clone()),
            (None, None, Some(range)) => (None, range.start().to_string()),
            (None, None, None) => (None, "A reply".to_owned()),
        };
        Some(Command::ReceiveText(Box::new(TextReply {
            reply_id: contact_id,
            channel: self.response.steps.last()?.channel.clone()?,
            address: None,
            text,
            at: None,
            contact_id: None,
            language,
            line: None,
        })))
    }

    /// Records why an offer was not sent. For a step that does not send, simulates a visit to the offer's first channel.
    fn evaluate_offer(&mut self, step: &OfferStep) -> Option<Response> {
        let playbook = Arc::clone(&self.simulator.active.playbook);
        let offer = playbook.offer(&step.offer)?;
        let request = match &step.send {
            Some(channel) => DecisionRequest {
                purpose: Some(Name::clone(&offer.purpose)),
                limit: 1,
                delivery: Delivery::OutboxNow,
                ..DecisionRequest::new(Name::clone(channel), Direction::Outbound)
            },
            None => {
                let channels = offer
                    .channels
                    .iter()
                    .chain(playbook.channels.keys().filter(|_| offer.channels.is_empty()));
                let inbound = channels.min_by_key(|channel| playbook.adapter(channel).is_some());
                DecisionRequest::new(inbound.map_or("app", |channel| &**channel), Direction::Inbound)
            }
        };
        let Reply::DryRun(logged) = self.simulator.try_command(&self.id, &Command::DryRun(Box::new(request)))
        else {
            return None;
        };
        let Some(item) = logged.decision.items.iter().find(|item| item.offer == step.offer) else {
            let explanation = logged.explain(&self.id, &playbook, &self.simulator.active.priors).ok()?;
            let offer_result =
                explanation.offer_results.iter().find(|offer_result| offer_result.offer == step.offer)?;
            let lacks_profiling = logged.decision.basis.as_str() == "context_only"
                && matches!(offer_result.code, "missing_tag" | "no_text")
                && offer.needs_profiling(&|id| playbook.tag(id));
            let code = if lacks_profiling { PROFILING } else { offer_result.code };
            self.response.steps.last_mut()?.obstacle = Some(code.to_owned());
            return None;
        };
        let previewed_step = self.response.steps.last_mut().filter(|_| step.send.is_none())?;
        record_sent(previewed_step, self.simulator.now, &logged.decision.channel, to_json(&item.content));
        Some(Response {
            contact_id: None,
            decision_id: Some(logged.decision.decision_id.clone()),
            shown: Some(vec![Name::clone(&step.offer)]),
            ..Response::to_contact("", ResponseKind::Rejected, self.simulator.now)
        })
    }

    fn event(&self, kind: &Name) -> Command {
        let declared =
            self.simulator.active.playbook.events.get(kind).into_iter().flat_map(|event| &event.data);
        let fields = declared.filter_map(|(path, field)| {
            let blank = || match field.kind {
                TagKind::Int | TagKind::Number => Value::Int(0),
                TagKind::Bool => Value::Bool(false),
                TagKind::Enum | TagKind::Text => Value::Text(String::new()),
                TagKind::Time => Value::Text(self.simulator.now.to_string()),
            };
            Some((&**path, self.params.data.get(&**path).cloned().or((!field.optional).then(blank))?))
        });
        Command::Events(vec![Event {
            id: format!("{}-{}", self.simulator.now.ms(), self.response.steps.len()).into(),
            source: "/preview".into(),
            kind: (**kind).into(),
            at: Some(self.simulator.now),
            data: nested(fields.collect()),
        }])
    }

    /// Applies a command, followed by a simulated gateway report for each message that it dispatches.
    fn apply(&mut self, command: &Command) -> Result<(), Problem> {
        let is_input = matches!(command, Command::PatchTags(_) | Command::Events(_));
        let reply = self.simulator.run_turn(&self.id, command, None);
        self.deliver_messages();
        match reply {
            Reply::Refused(error) if is_input => Err(error.into()),
            Reply::Events(mut outcomes) => match outcomes.pop() {
                Some(EventOutcome::Rejected(error)) => Err(error.into()),
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn deliver_messages(&mut self) {
        self.read_timeline();
        while self.response.steps.len() < STEPS_MAX
            && self.simulator.turn_times.len() < TURNS_MAX
            && self.simulator.deliver_next()
        {
            self.read_timeline();
        }
    }

    /// Moves the simulator's new records into the response.
    fn read_timeline(&mut self) {
        for record in std::mem::take(&mut self.simulator.timeline).into_records() {
            match record.kind {
                RecordKind::Message(message) => self.record_message(&message),
                RecordKind::Withheld { subject, code, .. } => self.record_withheld(&subject, code),
                RecordKind::Journey { journey, event, detail }
                    if journey == self.journey.id && self.response.end.is_none() =>
                {
                    match &*event {
                        "entered" | "step" => self.record_step(detail),
                        "ended" => self.response.end = Some(detail),
                        _ => {}
                    }
                }
                _ => {}
            }
        }
    }

    fn record_step(&mut self, step: Name) {
        let at = Time(self.simulator.now);
        self.response.steps.push(PreviewedStep {
            step,
            at,
            sent_at: None,
            channel: None,
            content: None,
            obstacle: None,
        });
        self.step_contact = None;
    }

    /// Records why a message was withheld. That fact directly follows the fact of its message step.
    fn record_withheld(&mut self, subject: &str, code: String) {
        let Some(last) = self.response.steps.last_mut() else { return };
        let journey = Name::clone(&self.journey.id);
        let step = Name::clone(&last.step);
        let is_message = self
            .journey
            .step(&step)
            .is_some_and(|definition| matches!(definition.action, Action::Message(_)));
        let origin = Origin::Journey { journey, step, entered_by: None }.to_string();
        if is_message && subject == origin {
            last.obstacle = Some(code);
        }
    }

    fn record_message(&mut self, message: &SentMessage) {
        let journey = &self.journey;
        let last = self.response.steps.len().saturating_sub(1);
        let is_source_step = |(index, step): &(usize, &mut PreviewedStep)| match journey
            .step(&step.step)
            .map(|definition| &definition.action)
        {
            _ if step.sent_at.is_some() => false,
            Some(Action::Message(_)) => message.offer == journey.id && step.obstacle.is_none(),
            Some(Action::Offer(offer)) => message.offer == offer.offer && *index == last,
            _ => false,
        };
        if let Some((index, step)) = self.response.steps.iter_mut().enumerate().find(is_source_step) {
            record_sent(step, self.simulator.now, &message.channel, message.content.clone());
            if index == last {
                self.step_contact = Some(message.contact_id.clone());
            }
        }
    }
}

fn record_sent(step: &mut PreviewedStep, at: Timestamp, channel: &Name, content: Json) {
    (step.sent_at, step.obstacle) = (Some(Time(at)), None);
    (step.channel, step.content) = (Some(Name::clone(channel)), Some(content));
}

/// Builds a nested map from values and their dotted paths.
fn nested(fields: Vec<(&str, Value)>) -> Value {
    let mut top_level = BTreeMap::new();
    let mut inner = BTreeMap::<_, Vec<_>>::new();
    for (path, value) in fields {
        match path.split_once('.') {
            Some((key, rest)) => inner.entry(key).or_default().push((rest, value)),
            None => drop(top_level.insert(path, value)),
        }
    }
    top_level.extend(inner.into_iter().map(|(key, fields)| (key, nested(fields))));
    Value::Map(top_level.into_iter().collect())
}
