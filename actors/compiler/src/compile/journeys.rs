//! Compiles `journeys`: resolves names and validates the step graph.

pub(super) mod entry_checks;
mod question;
mod step_graph;

use super::context::{CompileContext, optional};
use super::extras::use_case;
use super::messages::{MessageContents, message_contents};
use super::orders::{self, OrderCatalogue};
use super::shared_texts::SharedTexts;
use super::sites::Site;
use super::text_advice::{Channels, lint_journey_texts};
use super::texts::{JourneyPlaceholders, OrderPlaceholders, PlaceholderScope, check_texts};
use super::times::{DayBound, parse_time};
use crate::source::journeys::After;
use crate::source::{Located, Source, Text, journeys as raw};
use crate::text::FilePosition;
use jiff::tz::TimeZone;
use playbook::base::msgpack;
use playbook::base::nearest::suggest;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::{Name, Value};
use playbook::channels::PREFERRED;
use playbook::contact_rules::CalendarUnit;
use playbook::dictionary::tag_value;
use playbook::experiments::{Experiment, step_key};
use playbook::journeys::{
    Action, DelayedTransition, EntryKey, ExitCondition, Journey, JourneyCatalogue, JourneyEntry, JourneyStep,
    MessageStep, NoResponseTransition, OfferStep, OrderStep, Reentry, StepTarget, Wait, WaitCondition,
};
use playbook::placeholder::placeholders;
use playbook::replies::{REPLY_EVENT, Replies};
use playbook::{
    Contents, DataField, EventType, Formula, PreferredChannel, Rule, TagKind, TagNumber, TagValue, UseCase,
};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Maximum journeys per playbook, and steps per journey.
const JOURNEYS_MAX: usize = 256;
const STEPS_MAX: usize = 64;
/// Maximum exit conditions per journey. Each is evaluated before every step.
const EXITS_MAX: usize = 16;
/// Default time for which a step waits for a response.
const RESPONSE_TIMEOUT_MS: i64 = 90 * DAY_MS;
/// Default maximum age of an event, so that importing old events starts no journeys.
const EVENT_AGE_DEFAULT_MS: i64 = DAY_MS;

/// The compiled sections that journeys depend on.
pub struct JourneyDependencies<'a> {
    /// The declared events.
    pub events: &'a HashMap<Name, EventType>,
    /// The tenant's zone.
    pub zone: &'a TimeZone,
    /// The declared use cases.
    pub use_cases: &'a [UseCase],
    /// Shared texts that messages may reference.
    pub texts: &'a SharedTexts<'a>,
    /// The declared channels.
    pub channels: &'a Channels,
    /// Resolves the `preferred` channel.
    pub preferred_channel: &'a PreferredChannel,
    /// The declared keywords, which limit a step's answers. `None` for an excerpt, whose answers were checked in its playbook.
    pub replies: Option<&'a Replies>,
    /// The declared orders.
    pub orders: &'a OrderCatalogue,
    /// Experiments, whose arms may override the texts of message steps.
    pub experiments: &'a [Experiment],
}

/// Compiles all journeys that have steps.
pub fn journeys(
    source: &Source,
    dependencies: &JourneyDependencies<'_>,
    cx: &mut CompileContext<'_>,
) -> JourneyCatalogue {
    cx.check_unique(source.journeys.iter().map(|journey| &journey.id), "journey");
    let scope = JourneyScope {
        offers: source.offers.iter().map(|offer| offer.id.value.as_str()).collect(),
        derived_tags: derived_tags(source),
        stage_tag: source.lifecycle.as_ref().map(|lifecycle| lifecycle.tag.value.as_str()),
        dependencies,
    };
    if let Some(first_excess) = source.journeys.get(JOURNEYS_MAX) {
        cx.error(
            first_excess.id.at,
            format!("there are {} journeys", source.journeys.len()),
            format!("keep {JOURNEYS_MAX}"),
        );
        return JourneyCatalogue::default();
    }
    let with_steps = source.journeys.iter().filter(|journey| !journey.path.is_empty());
    let journeys: Vec<Journey> =
        with_steps.filter_map(|journey| compile_journey(journey, &scope, cx)).collect();
    report_unused_offers(source, &journeys, cx);
    JourneyCatalogue::new(journeys)
}

/// Reports journey-only offers that no journey uses.
fn report_unused_offers(source: &Source, journeys: &[Journey], cx: &mut CompileContext<'_>) {
    let is_offered = |id: &str| {
        journeys.iter().flat_map(|journey| &journey.steps).any(|step| match &step.action {
            Action::Offer(step) => *step.offer == *id,
            _ => false,
        })
    };
    for offer in &source.offers {
        let journey_only = offer.extras.as_ref().and_then(|extras| extras.journey_only.as_ref());
        if let Some(journey_only) =
            journey_only.filter(|journey_only| journey_only.value && !is_offered(&offer.id.value))
        {
            let message = format!("offer {} is for journeys only, and none offers it", offer.id.value);
            cx.warning(
                "unused_offer",
                journey_only.at,
                message,
                "add a step with offer, or leave journey_only out",
            );
        }
        let campaign_only = offer.extras.as_ref().and_then(|extras| extras.campaign_only.as_ref());
        let is_for_journeys = || journey_only.is_some_and(|flag| flag.value) || is_offered(&offer.id.value);
        if let Some(campaign_only) = campaign_only.filter(|flag| flag.value && is_for_journeys()) {
            let message =
                format!("offer {} is for campaigns only, so no journey can offer it", offer.id.value);
            cx.error(campaign_only.at, message, "give the journey another offer, or leave campaign_only out");
        }
    }
}

/// Tags derived from events, which a step can't set.
fn derived_tags(source: &Source) -> BTreeSet<&str> {
    let updates = source.events.iter().flat_map(|event| &event.updates);
    let is_assignment = |key: &str| matches!(key, "set" | "last" | "unset");
    let aggregating = updates.filter(|update| !update.changes.keys().any(|key| is_assignment(key)));
    aggregating.filter_map(|update| Some(update.tag.as_ref()?.value.as_str())).collect()
}

/// The names that journeys may reference.
struct JourneyScope<'a> {
    offers: BTreeSet<&'a str>,
    derived_tags: BTreeSet<&'a str>,
    stage_tag: Option<&'a str>,
    dependencies: &'a JourneyDependencies<'a>,
}

/// Compiles the entry and steps of one journey.
struct JourneyCompiler<'a, 'b> {
    id: &'a str,
    label: String,
    steps: Vec<&'a str>,
    /// The journey's entry event and the events that its steps wait for.
    events: Vec<&'b EventType>,
    has_orders: bool,
    /// Whether an offer of the journey has `on_failed`.
    has_apology: bool,
    scope: &'b JourneyScope<'a>,
}

fn compile_journey(
    journey: &raw::Journey,
    scope: &JourneyScope<'_>,
    cx: &mut CompileContext<'_>,
) -> Option<Journey> {
    let label = cx.enter("journeys", &journey.id.value);
    let ids: Vec<Text> = journey.path.iter().map(|step| step.id.clone()).collect();
    cx.check_unique(&ids, &format!("{label}: step"));
    if journey.path.len() > STEPS_MAX {
        let message = format!("{label} has {} steps", journey.path.len());
        return cx.fail(journey.id.at, message, format!("use at most {STEPS_MAX}; split the journey in two"));
    }
    if let Some(end) = ids.iter().find(|id| id.value == "end") {
        cx.error(end.at, format!("{label}: a step is called end"), "give it another id: end is reserved");
    }
    let events = advancing_events(journey).into_iter();
    let compiler = JourneyCompiler {
        id: &journey.id.value,
        events: events.filter_map(|event| scope.dependencies.events.get(event.value.as_str())).collect(),
        has_orders: journey.path.iter().any(|step| step.order.is_some()),
        has_apology: journey.path.iter().filter_map(|step| step.offer.as_ref()).any(|id| {
            let offer = cx.source.offers.iter().find(|offer| offer.id.value == id.value);
            offer.and_then(|offer| offer.extras.as_ref()).is_some_and(|extras| extras.on_failed.is_some())
        }),
        label,
        steps: journey.path.iter().map(|step| step.id.value.as_str()).collect(),
        scope,
    };
    let entry = compiler.entry(&journey.entry, cx);
    if let Some(first_excess) = journey.exit_on.get(EXITS_MAX) {
        let message = format!("{} has {} exit conditions", compiler.label, journey.exit_on.len());
        cx.error(first_excess.position.at, message, format!("use at most {EXITS_MAX}; join rules with ||"));
    }

    cx.recorder.trace = Some(Vec::new());
    let exits = Vec::from_iter(journey.exit_on.iter().map(|exit| compiler.exit(exit, cx)));
    let steps: Vec<Option<JourneyStep>> = journey.path.iter().map(|step| compiler.step(step, cx)).collect();
    let references = cx.recorder.trace.take().unwrap_or_default();

    if journey.path.iter().any(|step| !step.answers.is_empty())
        && scope.dependencies.events.contains_key(REPLY_EVENT)
    {
        cx.refer("events", REPLY_EVENT);
    }

    let expected_value =
        optional(&journey.worth, |text| cx.number_formula(text, Site::Customer, &compiler.label));
    let purpose = match &journey.purpose {
        Some(text) => cx.purpose(text, &compiler.label),
        None => cx.intern("marketing"),
    };
    let use_case_id = journey.use_case.as_ref();
    let use_case =
        use_case_id.and_then(|text| use_case(text, scope.dependencies.use_cases, &compiler.label, cx));
    let mut migrate = BTreeMap::new();
    for (from, to) in &journey.migrate {
        migrate.insert(from.as_str().into(), compiler.target(to, cx)?);
    }
    let steps: Vec<JourneyStep> = steps.into_iter().collect::<Option<_>>()?;
    let compiled = Journey {
        references,
        saved_event_fields: saved_event_fields(&journey.id.value, &steps, scope.dependencies),
        id: journey.id.value.as_str().into(),
        version: version(journey),
        entry: entry?,
        exits: exits.into_iter().collect::<Option<_>>()?,
        steps,
        group: journey.group.as_ref().map(|text| text.value.as_str().into()),
        expected_value: expected_value?,
        purpose,
        migrate,
        use_case,
        is_archived: journey.archived.as_ref().is_some_and(|flag| flag.value),
    };
    step_graph::check(&compiled, journey, cx);
    lint_journey_texts(journey, &compiled, &compiler.events, scope.dependencies, cx);
    Some(compiled)
}

/// The entry event, and the events that the journey's steps wait for. An answer is a reply.
pub(super) fn advancing_events(journey: &raw::Journey) -> Vec<Text> {
    let mut events = Vec::from_iter(journey.entry.on.clone());
    for step in &journey.path {
        events.extend(step.wait.as_ref().and_then(|wait| wait.event.clone()));
        if !step.answers.is_empty() {
            events.push(Located { value: REPLY_EVENT.to_owned(), at: step.id.at });
        }
    }
    events
}

/// The event fields that the journey's messages, branches and orders reference.
fn saved_event_fields(
    journey: &str,
    steps: &[JourneyStep],
    dependencies: &JourneyDependencies<'_>,
) -> Vec<Name> {
    let mut fields = BTreeSet::new();
    for step in steps {
        match &step.action {
            Action::Message(message) => {
                let key = step_key(journey, &step.id);
                let default_contents = Contents::new([("", &message.content)]);
                let arm_contents = dependencies
                    .experiments
                    .iter()
                    .flat_map(|experiment| &experiment.arms)
                    .flat_map(|arm| arm.contents_of(&key));
                for contents in message
                    .variants
                    .iter()
                    .map(|variant| &variant.content)
                    .chain(arm_contents)
                    .chain([&default_contents])
                {
                    contents.for_each_template(|text| {
                        fields.extend(
                            placeholders(text)
                                .filter_map(|placeholder| placeholder.name.strip_prefix("event."))
                                .map(Name::from),
                        );
                    });
                }
                fields.extend(message.conditions.values().flat_map(Rule::reads_data));
            }
            Action::Branch(branches) => {
                fields.extend(branches.iter().flat_map(|(when, _)| when).flat_map(Rule::reads_data));
            }
            Action::Wait(Wait { condition: WaitCondition::TimeInEvent(field), .. }) => {
                fields.insert(Name::clone(field));
            }
            Action::Order(step) => {
                fields.extend(
                    dependencies.orders.get(&step.order).into_iter().flat_map(|order| order.event_fields()),
                );
            }
            _ => {}
        }
    }
    fields.into_iter().collect()
}

/// A hash of the journey's source, without its `outcome`, which only reports read.
pub(super) fn version(journey: &raw::Journey) -> Name {
    let canonical = msgpack::to_vec_named(&raw::Journey { outcome: None, ..journey.clone() });
    format!("{:016x}", xxhash_rust::xxh3::xxh3_64(&canonical)).into()
}

impl JourneyCompiler<'_, '_> {
    fn entry(&self, entry: &raw::Entry, cx: &mut CompileContext<'_>) -> Option<JourneyEntry> {
        let label = format!("{}, entry", self.label);
        let no_data = BTreeMap::new();
        let data = match &entry.on {
            Some(on) => &self.event(on, cx)?.data,
            None => &no_data,
        };
        let when = optional(&entry.when, |text| rule(text, data, entry.on.as_ref(), &self.label, cx))?;
        let daily_minute =
            optional(&entry.daily, |text| entry_checks::daily_minute(text, entry, &label, cx))?;
        if entry.on.is_none()
            && daily_minute.is_none()
            && when.as_ref().is_none_or(|when| when.reads_tags().next().is_none() && !when.reads_products())
        {
            let message = format!("{label}: it has no entry condition");
            return cx.fail(
                entry.position.at,
                message,
                "add on: EVENT, or when: a rule over tags or products; a rule on time alone needs daily",
            );
        }
        let reentry = match (&entry.reentry, &entry.key) {
            (Some(text), Some(_)) if text.value == "per key" => Reentry::Never,
            (Some(text), None) if text.value == "per key" => {
                return cx.fail(
                    text.at,
                    format!("{label}: reentry is per key, but key is missing"),
                    "add key: data.FIELD",
                );
            }
            (Some(text), _) if text.value.starts_with("per ") => {
                Reentry::Per(reentry_unit(text, &label, cx)?)
            }
            (Some(text), _) if text.value != "never" => Reentry::After { ms: cx.duration(text, &label)? },
            (_, Some(key)) => {
                return cx.fail(
                    key.at,
                    format!("{label}: key needs reentry"),
                    "add reentry: per key, a period or a duration, or leave key out",
                );
            }
            (_, None) => Reentry::Never,
        };
        let key = optional(&entry.key, |key| cx.formula_with_data(Formula::one_or_list, key, data, &label))?;
        let within_ms =
            optional(&entry.within, |text| cx.duration(text, &label))?.unwrap_or(EVENT_AGE_DEFAULT_MS);
        let restarts = entry.restart.as_ref().is_some_and(|flag| flag.value);
        if let Some(never) = entry.reentry.as_ref().filter(|text| restarts && text.value == "never") {
            cx.error(never.at, format!("{label}: restart contradicts reentry: never"), "remove one of them");
        }
        Some(JourneyEntry {
            daily_minute,
            on: entry.on.as_ref().map(|on| on.value.as_str().into()),
            when,
            reentry,
            key: key.map(EntryKey),
            restarts,
            within_ms,
        })
    }

    fn exit(&self, exit: &raw::Exit, cx: &mut CompileContext<'_>) -> Option<ExitCondition> {
        if exit.on.is_none() && exit.when.is_none() {
            let message = format!("{}: an entry of exit_on has no condition", self.label);
            return cx.fail(exit.position.at, message, "add on: EVENT, when: RULE, or both");
        }
        let no_data = BTreeMap::new();
        let data = match &exit.on {
            Some(on) => &self.event(on, cx)?.data,
            None => &no_data,
        };
        Some(ExitCondition {
            on: exit.on.as_ref().map(|on| on.value.as_str().into()),
            when: optional(&exit.when, |text| rule(text, data, exit.on.as_ref(), &self.label, cx))?,
            goal: exit.goal.as_ref().map(|goal| goal.value.as_str().into()),
        })
    }

    fn step(&self, step: &raw::Step, cx: &mut CompileContext<'_>) -> Option<JourneyStep> {
        let label = format!("{}, step {}", self.label, step.id.value);
        let [action_key] = step.does.as_slice() else {
            let keys: Vec<&str> = step.does.iter().map(|text| text.value.as_str()).collect();
            let message = match keys.as_slice() {
                [] => format!("{label} does nothing"),
                keys => format!("{label} does {} things: {}", keys.len(), keys.join(", ")),
            };
            let fix = "give it one of offer, wait, branch, message, order, set_tag, goal, exit";
            return cx.fail(step.id.at, message, fix);
        };
        check_sending_keys(step, &label, cx);
        if let (Some(flag), None) = (&step.wait_in_doubt, &step.order) {
            cx.error(flag.at, format!("{label}: wait_in_doubt is for an order step"), "remove it");
        }
        let action = match action_key.value.as_str() {
            "wait" => Action::Wait(self.wait(step, &label, cx)?),
            "branch" => Action::Branch(self.branch(step, &label, cx)?),
            "offer" => Action::Offer(self.offer(step, &label, cx)?),
            "message" => Action::Message(self.message(step, &label, cx)?),
            "order" => Action::Order(self.order(step, &label, cx)?),
            "set_tag" => {
                let tags: Vec<_> = step
                    .set_tag
                    .iter()
                    .map(|(id, value)| self.tag_assignment(id, value, &label, cx))
                    .collect();
                let then = self.next_step(step, &label, cx);
                Action::SetTag { tags: tags.into_iter().collect::<Option<_>>()?, then: then? }
            }
            "goal" => {
                let name = step.goal.as_ref().map(|text| text.value.as_str().into())?;
                Action::Goal { name, then: self.next_step(step, &label, cx)? }
            }
            _ => Action::Exit { reason: step.exit.as_ref().map(|text| text.value.as_str().into())? },
        };
        Some(JourneyStep { id: step.id.value.as_str().into(), action })
    }

    fn wait(&self, step: &raw::Step, label: &str, cx: &mut CompileContext<'_>) -> Option<Wait> {
        let wait = step.wait.as_ref()?;
        let condition = self.wait_condition(wait, label, cx);
        let is_date = condition.as_ref().is_some_and(WaitCondition::is_date);
        let always_ends = is_date || matches!(condition, Some(WaitCondition::Duration { .. }));
        let timeout_ms = wait.timeout.as_ref().map(|timeout| cx.duration(timeout, label));
        if let Some(timeout) = wait.timeout.as_ref().filter(|_| always_ends) {
            cx.error(timeout.at, format!("{label}: a wait that always ends needs no timeout"), "remove it");
        }
        if condition.is_some() && !always_ends && timeout_ms.is_none() {
            let fix = "add timeout: 30d and else: STEP";
            cx.warning("endless_wait", wait.position.at, format!("{label} may wait for ever"), fix);
        }
        let before_ms = optional(&wait.before, |text| cx.duration(text, label))?;
        let after_ms = optional(&wait.after, |text| cx.duration(text, label))?;
        for (key, offset) in [("before", &wait.before), ("after", &wait.after)] {
            if let Some(offset) = offset.as_ref().filter(|_| condition.is_some() && !is_date) {
                let fix = format!("give until a date, or a tag or event field of type time, or remove {key}");
                cx.error(offset.at, format!("{label}: {key} needs a date"), fix);
            }
        }
        if let (Some(_), Some(after)) = (&wait.before, &wait.after) {
            cx.error(after.at, format!("{label}: it has both before and after"), "keep one of them");
        }
        if let Some(WaitCondition::Condition(rule)) = &condition
            && entry_checks::may_become_true_with_time(rule, cx)
        {
            let message =
                format!("{label}: unless a tag changes, its rule on time is evaluated only once a day");
            cx.advise(
                "inexact_wait",
                wait.position.at,
                message,
                "for an exact time, write {until: t.DATE, before: 3h}",
            );
        }
        let then = self.next_step(step, label, cx);
        let otherwise = match (&step.otherwise, timeout_ms) {
            (Some(text), _) => self.target(text, cx),
            // If the date is missing, continue as if it had been reached.
            (None, None) if is_date && before_ms.is_none() => then,
            (None, Some(_)) => {
                let message = format!("{label} has no next step after its timeout");
                cx.fail(step.id.at, message, "add else: STEP, or else: end")
            }
            (None, None) => Some(None),
        };
        let timeout_ms = optional(&timeout_ms, |ms| *ms)?;
        Some(Wait {
            condition: condition?,
            before_ms,
            after_ms,
            then: then?,
            timeout_ms,
            otherwise: otherwise?,
        })
    }

    fn wait_condition(
        &self,
        wait: &raw::Wait,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<WaitCondition> {
        Some(match (&wait.length, &wait.until, &wait.event) {
            (Some(length), None, None) => WaitCondition::Duration { ms: cx.duration(length, label)? },
            (None, Some(until), None) => self.until(until, label, cx)?,
            (None, None, Some(event)) => {
                let data = &self.event(event, cx)?.data;
                let when = optional(&wait.when, |text| rule(text, data, Some(event), &self.label, cx))?;
                WaitCondition::Event { kind: event.value.as_str().into(), when }
            }
            _ => {
                let fix = "give one of for: 30d, until: a time, a time tag or a rule, event: TYPE";
                return cx.fail(wait.position.at, format!("{label}: wait needs one condition"), fix);
            }
        })
    }

    /// Compiles `until`: a time, a time tag (`t.trip_ends_at`), an event field (`data.due_at`) or a rule.
    fn until(&self, until: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<WaitCondition> {
        if let Some(id) = until.value.strip_prefix("t.").filter(|id| cx.tag_number(id).is_some()) {
            let id = Located { value: id.to_owned(), at: until.at };
            let tag = cx.tag(&id, label)?;
            if tag.kind == TagKind::Time {
                return Some(WaitCondition::TimeInTag(tag.number));
            }
        }
        if let Some(field) = until.value.strip_prefix("data.") {
            let mut declared = self.events.iter().filter_map(|event| event.data.get(field));
            if declared.any(|declared| declared.kind == TagKind::Time) {
                return Some(WaitCondition::TimeInEvent(field.into()));
            }
            let message = format!("{label}: no event of this journey has a field {field} of type time");
            return cx.fail(until.at, message, "declare it in the data of the entry event");
        }
        let looks_like_a_time =
            until.value.starts_with(|first: char| first.is_ascii_digit()) && until.value.contains('-');
        if looks_like_a_time || Timestamp::parse(&until.value).is_some() {
            return Some(WaitCondition::Time(parse_time(
                until,
                DayBound::Start,
                self.scope.dependencies.zone,
                label,
                cx,
            )?));
        }
        Some(WaitCondition::Condition(cx.rule_for_all_purposes(until, Site::Customer, label)?))
    }

    fn branch(
        &self,
        step: &raw::Step,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<Vec<(Option<Rule>, StepTarget)>> {
        let mut branches = Vec::new();
        let data = self.events.iter().flat_map(|event| event.data.clone()).collect();
        for branch in &step.branch {
            let when = optional(&branch.when, |text| rule(text, &data, None, label, cx))?;
            branches.push((when, self.target(&branch.then, cx)?));
        }
        if branches.last().is_none_or(|(when, _)| when.is_some()) {
            let message = format!("{label} has no default branch");
            return cx.fail(step.id.at, message, "end with a branch without when: {then: STEP}");
        }
        if let Some(default_from_end) = branches.iter().rev().skip(1).position(|(when, _)| when.is_none()) {
            let branch = &step.branch[branches.len() - 1 - default_from_end];
            cx.warning(
                "unreachable_branch",
                branch.then.at,
                format!("{label}: this branch is unreachable"),
                "put the one without when last",
            );
        }
        Some(branches)
    }

    fn offer(&self, step: &raw::Step, label: &str, cx: &mut CompileContext<'_>) -> Option<OfferStep> {
        let offer = step.offer.as_ref()?;
        cx.refer("offers", &offer.value);
        let is_known = self.scope.offers.contains(offer.value.as_str());
        if !is_known {
            let fix = suggest(&offer.value, self.scope.offers.iter().copied(), "name one that is declared");
            cx.unresolved(offer.at, format!("{label}: unknown offer {}", offer.value), fix);
        }
        let send = match &step.send {
            Some(text) if text.value == PREFERRED => {
                cx.refer("channels", PREFERRED);
                Some(Some(PREFERRED.into()))
            }
            Some(text) => cx.channel(&text.value, text.at, label).map(Some),
            None => Some(None),
        };
        let accept = self.immediate_target(step.on_accept.as_ref(), label, cx);
        let reject = self.immediate_target(step.on_reject.as_ref(), label, cx);
        let ignore = self.on_ignore(step, offer.at, label, cx);
        let capped = self.on_capped(step.on_capped.as_ref(), label, cx);
        let offer = is_known.then(|| cx.intern(&offer.value))?;
        Some(OfferStep {
            offer,
            send: send?,
            arbitrates: step.arbitrate.as_ref().is_none_or(|flag| flag.value),
            accept: accept?,
            reject: reject?,
            ignore: ignore?,
            capped: capped?,
        })
    }

    fn immediate_target(
        &self,
        after: Option<&After>,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<StepTarget> {
        let Some(raw) = after else { return Some(None) };
        if let Some(after) = &raw.after {
            cx.error(
                after.at,
                format!("{label}: after is not allowed, because a response is followed immediately"),
                "lead to a step that waits",
            );
        }
        self.target(&raw.then, cx)
    }

    /// `at` is the position of the warning if the step has no `on_ignore`.
    fn on_ignore(
        &self,
        step: &raw::Step,
        at: FilePosition,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<NoResponseTransition> {
        let Some(raw) = &step.on_ignore else {
            let fix = "add on_ignore: {after: 14d, then: STEP}; as it is, the journey ends after 90 days";
            cx.warning(
                "no_step_after_silence",
                at,
                format!("{label} has no next step for customers who do not respond"),
                fix,
            );
            return Some(NoResponseTransition {
                after_ms: RESPONSE_TIMEOUT_MS,
                counts_from_sending: false,
                then: None,
                times_max: None,
            });
        };

        let after_ms = match &raw.after {
            Some(after) => cx.duration(after, label),
            None => {
                let message = format!("{label}: on_ignore lacks after");
                cx.fail(raw.then.at, message, "write {after: 14d, then: STEP}")
            }
        };
        let then = self.target(&raw.then, cx);
        let times_max = optional(&raw.max, |max| cx.check_range(max, 1, 100, format_args!("{label}: max")))?;
        let times_max = times_max.map(|times| times as u32);
        let counts_from_sending = raw.from.as_ref().is_some_and(|from| from.value == "sent");
        Some(NoResponseTransition { after_ms: after_ms?, counts_from_sending, then: then?, times_max })
    }

    fn message(&self, step: &raw::Step, label: &str, cx: &mut CompileContext<'_>) -> Option<MessageStep> {
        let message = step.message.as_ref()?;
        let purpose = cx.purpose(&message.purpose, label);
        let order = if self.has_orders { OrderPlaceholders::Code } else { OrderPlaceholders::Nothing };
        let available = JourneyPlaceholders { purpose: &purpose, events: &self.events, order };
        let placeholders = PlaceholderScope::Journey(available);
        let dependencies = self.scope.dependencies;
        let MessageContents { channel, content, variants } = message_contents(
            &message.channel,
            &message.content,
            &message.variants,
            available,
            dependencies.texts,
            label,
            cx,
        )?;
        let key = step_key(self.id, &step.id.value);
        for experiment in dependencies.experiments {
            for contents in experiment.arms.iter().flat_map(|arm| arm.contents_of(&key)) {
                let label = format!("experiment {}, {label}", experiment.id);
                for arm_content in contents.keys().filter_map(|channel| contents.get(channel)) {
                    check_texts(&arm_content.value(), message.content.at, &label, placeholders, cx);
                }
            }
        }
        let only_while =
            optional(&message.only_while, |text| cx.rule_for_all_purposes(text, Site::Customer, label))?;
        let (then, question) = if step.answers.is_empty() {
            (self.next_step(step, label, cx)?, None)
        } else {
            (None, Some(self.question(step, label, cx)?))
        };
        let otherwise = optional(&step.otherwise, |text| self.target(text, cx))?.unwrap_or(then);
        Some(MessageStep {
            question,
            claims_replies: message.claims_replies.as_ref().is_some_and(|flag| flag.value),
            channel,
            purpose,
            content,
            variants,
            conditions: std::mem::take(&mut cx.conditions),
            only_while,
            then,
            otherwise,
            capped: self.on_capped(step.on_capped.as_ref(), label, cx)?,
        })
    }

    fn order(&self, step: &raw::Step, label: &str, cx: &mut CompileContext<'_>) -> Option<OrderStep> {
        let order = orders::resolve(step.order.as_ref()?, self.scope.dependencies.orders, label, cx);
        let then = self.next_step(step, label, cx);
        let template = order.as_ref().and_then(|id| self.scope.dependencies.orders.get(id));
        let has_apology =
            self.has_apology || template.is_some_and(|template| template.texts.on_failed.is_some());
        let otherwise = match &step.otherwise {
            Some(text) => Some(self.target(text, cx)?),
            None if has_apology => None,
            None => {
                let fix =
                    "add else: STEP, which tells the customer about the failure; as it is, the journey ends";
                cx.advise(
                    "no_step_after_failure",
                    step.id.at,
                    format!("{label} has no next step for a failure"),
                    fix,
                );
                None
            }
        };
        let waits_in_doubt = step.wait_in_doubt.as_ref().is_some_and(|flag| flag.value);
        Some(OrderStep { order: order?, then: then?, otherwise, waits_in_doubt })
    }

    fn on_capped(
        &self,
        after: Option<&After>,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<Option<DelayedTransition>> {
        let Some(raw) = after else { return Some(None) };
        let Some(after) = &raw.after else {
            let message = format!("{label}: on_capped lacks after");
            return cx.fail(raw.then.at, message, "write {after: 1d, then: STEP}");
        };
        let after_ms = cx.duration(after, label)?;
        let then = self.target(&raw.then, cx)?;
        Some(Some(DelayedTransition { after_ms, then }))
    }

    fn tag_assignment(
        &self,
        id: &str,
        value: &Located<Value>,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<(TagNumber, Option<TagValue>)> {
        let tag = self.writable_tag(&Located { value: id.to_owned(), at: value.at }, label, cx)?;
        if let Some(text) = value.value.as_text().filter(|text| looks_like_formula(text)) {
            let fix = "set_tag takes literal values; store a reply with `tag` in its answer, and an event's field with the event's updates";
            cx.warning(
                "formula_as_literal",
                value.at,
                format!("{label}: {text} looks like a formula, but tag {id} would store that text"),
                fix,
            );
        }

        if value.value == Value::Null {
            if self.scope.stage_tag == Some(id) {
                let message =
                    format!("{label}: tag {id} is the stage of the life cycle and can't be removed");
                return cx.fail(value.at, message, "set another stage");
            }
            return Some((tag.number, None));
        }
        match tag_value(cx.dictionary(), tag, &value.value) {
            Ok(value) => Some((tag.number, Some(value))),
            Err(expected) => {
                let message = format!("{label}: tag {id} is {}", tag.kind.as_str());
                cx.fail(value.at, message, format!("give {expected}"))
            }
        }
    }

    fn writable_tag<'a>(
        &self,
        id: &Text,
        label: &str,
        cx: &mut CompileContext<'a>,
    ) -> Option<&'a playbook::Tag> {
        let tag = cx.writable_tag(id, label)?;
        if self.scope.derived_tags.contains(id.value.as_str()) {
            return cx.fail(
                id.at,
                format!("{label}: tag {} is derived from events", id.value),
                "set a separate tag",
            );
        }
        Some(tag)
    }

    fn next_step(&self, step: &raw::Step, label: &str, cx: &mut CompileContext<'_>) -> Option<StepTarget> {
        let Some(then) = &step.then else {
            let message = format!("{label} has no next step");
            return cx.fail(step.id.at, message, "add then: STEP, or then: end");
        };
        self.target(then, cx)
    }

    fn target(&self, text: &Text, cx: &mut CompileContext<'_>) -> Option<StepTarget> {
        if text.value == "end" {
            return Some(None);
        }
        let index = self.steps.iter().position(|id| *id == text.value);
        if index.is_none() {
            let fix = suggest(
                &text.value,
                self.steps.iter().copied().chain(["end"]),
                "name one of its steps, or end",
            );
            cx.unresolved(text.at, format!("{}: unknown step {}", self.label, text.value), fix);
        }
        index.map(Some)
    }

    fn event(&self, text: &Text, cx: &mut CompileContext<'_>) -> Option<&EventType> {
        cx.refer("events", &text.value);
        let event_type = self.scope.dependencies.events.get(text.value.as_str());
        if event_type.is_none() {
            let fix = suggest(
                &text.value,
                self.scope.dependencies.events.keys().map(|name| &**name),
                "name one that is declared",
            );
            cx.unresolved(text.at, format!("{}: unknown event {}", self.label, text.value), fix);
        }
        event_type
    }
}

/// Compiles a rule that may read an event's data, but no purpose-restricted tag. `on` is the event that it is evaluated for.
fn rule(
    text: &Text,
    data: &BTreeMap<Name, DataField>,
    on: Option<&Text>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Rule> {
    let rule = cx.rule_with_data(text, data, label)?;
    cx.check_rule_unrestricted(&rule, text.at, label);
    if on.is_none() {
        cx.refuse_event_time(&rule, text.at, label);
    }
    Some(rule)
}

/// Reports `answers`, `arbitrate` and `from` where they would have no effect.
fn check_sending_keys(step: &raw::Step, label: &str, cx: &mut CompileContext<'_>) {
    if !step.answers.is_empty() && step.message.is_none() {
        let message = format!("{label}: answers is for a step that sends a message");
        cx.error(
            step.id.at,
            message,
            "remove answers; an offer takes YES and NO with on_accept and on_reject",
        );
    }

    let sends_offer = step.offer.is_some() && step.send.is_some();
    if let Some(flag) = step.arbitrate.as_ref().filter(|_| !sends_offer) {
        let message = format!("{label}: arbitrate is for a step that sends an offer");
        cx.error(flag.at, message, "add send: CHANNEL to an offer step, or remove arbitrate");
    }
    let transitions = [&step.on_accept, &step.on_reject, &step.on_capped].into_iter().flatten();
    for from in transitions.filter_map(|transition| transition.from.as_ref()) {
        cx.error(from.at, format!("{label}: from is for on_ignore"), "remove it");
    }
    let Some(from) = step.on_ignore.as_ref().and_then(|on_ignore| on_ignore.from.as_ref()) else { return };
    if !matches!(from.value.as_str(), "step" | "sent") {
        cx.error(from.at, format!("{label}: on_ignore.from is {}", from.value), "write step or sent");
    } else if !step.answers.is_empty() {
        if from.value == "step" {
            cx.error(from.at, format!("{label}: the wait for an answer counts from sending"), "remove from");
        }
    } else if from.value == "sent" && !sends_offer {
        let message = format!("{label}: on_ignore counts from sending, but the step sends nothing");
        cx.error(from.at, message, "add send: CHANNEL, or remove from");
    }
}

/// Parses `per day`, `per week`, `per month` or `per quarter`.
fn reentry_unit(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<CalendarUnit> {
    let unit = CalendarUnit::from_name(text.value.strip_prefix("per ")?);
    if unit.is_none() {
        let fix =
            "write never, 90d, per day, per week, per month, per quarter, or per key with key: data.FIELD";
        cx.error(text.at, format!("{label}: reentry is {}", text.value), fix);
    }
    unit
}

/// Such as `data.text`, `number(t.score)`, `now()` or `{{ t.name }}`.
fn looks_like_formula(text: &str) -> bool {
    let is_path =
        |word: &str| matches!(word.split_once('.'), Some(("data" | "t" | "c", field)) if !field.is_empty());
    text.contains("{{") || text.contains("now()") || text.split([' ', '(', '!']).any(is_path)
}
