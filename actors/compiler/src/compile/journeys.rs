//! Compiles `journeys`: resolves names and validates the step graph.

mod step_graph;

use super::context::{LookUp, optional};
use super::extras::use_case;
use super::mails::{Readers, lay_out};
use super::orders::{self, OrderCatalogue};
use super::shared_texts::SharedTexts;
use super::text_advice::{Channels, advise_journey};
use super::texts::{JourneyWords, Names, check_texts};
use super::times::{Edge, moment};
use crate::source::journeys::After;
use crate::source::{Located, Source, Text, journeys as written};
use crate::text::FilePosition;
use jiff::tz::TimeZone;
use playbook::base::msgpack;
use playbook::base::nearest::suggest;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::{Name, Value};
use playbook::channels::PREFERRED;
use playbook::contact_rules::CalendarUnit;
use playbook::contents::ANY_CHANNEL;
use playbook::dictionary::tag_value;
use playbook::experiments::{Experiment, step_key};
use playbook::extras::Variant;
use playbook::journeys::{
    Action, DelayedTransition, Journey, JourneyCatalogue, JourneyEntry, JourneyStep, MessageStep,
    NoResponseTransition, OfferStep, OrderStep, Reentry, StepTarget, Wait, WaitCondition,
};
use playbook::placeholder::placeholders;
use playbook::rules::expr::Expr;
use playbook::{
    Contents, DataField, EventType, Formula, PreferredChannel, Rule, TagKind, TagNumber, TagValue, UseCase,
};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Journeys of a playbook at most, and steps of a journey.
const JOURNEYS_MAX: usize = 256;
const STEPS_MAX: usize = 64;
/// Default time for which an offer step waits for a response.
const OFFER_STEP_TIMEOUT_MS: i64 = 90 * DAY_MS;
/// Default maximum age of an event, so that importing old events starts no journeys.
const WITHIN_MS: i64 = DAY_MS;

/// The compiled sections that journeys depend on.
pub struct JourneyDependencies<'a> {
    /// The declared events.
    pub events: &'a HashMap<Name, EventType>,
    /// The tenant's zone.
    pub zone: &'a TimeZone,
    /// The declared use cases.
    pub use_cases: &'a [UseCase],
    /// Texts that messages may name.
    pub texts: &'a SharedTexts<'a>,
    /// How customers are reached.
    pub channels: &'a Channels,
    /// Which channel `preferred` stands for.
    pub preferred_channel: &'a PreferredChannel,
    /// The declared orders.
    pub orders: &'a OrderCatalogue,
    /// Their arms may have texts for message steps.
    pub experiments: &'a [Experiment],
}

/// All journeys.
pub fn journeys(
    source: &Source,
    known: &JourneyDependencies<'_>,
    look_up: &mut LookUp<'_>,
) -> JourneyCatalogue {
    look_up.unique(source.journeys.iter().map(|journey| &journey.id), "journey");
    let around = JourneyScope {
        offers: source.offers.iter().map(|offer| offer.id.value.as_str()).collect(),
        derived: derived(source),
        stage: source.lifecycle.as_ref().map(|life| life.tag.value.as_str()),
        known,
    };
    if let Some(first) = source.journeys.get(JOURNEYS_MAX) {
        look_up.error(
            first.id.at,
            format!("there are {} journeys", source.journeys.len()),
            format!("keep {JOURNEYS_MAX}"),
        );
        return JourneyCatalogue::default();
    }
    let run = source.journeys.iter().filter(|journey| !journey.path.is_empty());
    let list: Vec<Journey> = run.filter_map(|journey| one(journey, &around, look_up)).collect();
    report_unused_offers(source, &list, look_up);
    JourneyCatalogue::new(list)
}

/// Reports journey-only offers that no journey uses.
fn report_unused_offers(source: &Source, list: &[Journey], look_up: &mut LookUp<'_>) {
    let offered = |id: &str| {
        list.iter().flat_map(|journey| &journey.steps).any(|step| match &step.action {
            Action::Offer(step) => *step.offer == *id,
            _ => false,
        })
    };
    for offer in &source.offers {
        let only = offer.extras.as_ref().and_then(|extras| extras.journey_only.as_ref());
        if let Some(only) = only.filter(|only| only.value && !offered(&offer.id.value)) {
            let what = format!("offer {} is for journeys only, and none offers it", offer.id.value);
            look_up.warning(only.at, what, "add a step with offer, or leave journey_only out");
        }
    }
}

/// Tags that events make or move: a step can't set them.
fn derived(source: &Source) -> BTreeSet<&str> {
    let updates = source.events.iter().flat_map(|event| &event.updates);
    let sets = |key: &str| matches!(key, "set" | "last" | "unset");
    let moved = updates.filter(|update| !update.changes.keys().any(|key| sets(key)));
    moved.filter_map(|update| Some(update.tag.as_ref()?.value.as_str())).collect()
}

/// What journeys may name.
struct JourneyScope<'a> {
    offers: BTreeSet<&'a str>,
    derived: BTreeSet<&'a str>,
    stage: Option<&'a str>,
    known: &'a JourneyDependencies<'a>,
}

/// One journey and where it stands.
struct JourneySource<'a, 'b> {
    id: &'a str,
    about: String,
    steps: Vec<&'a str>,
    /// The events by which it is entered and for which it waits.
    events: Vec<&'b EventType>,
    has_orders: bool,
    around: &'b JourneyScope<'a>,
}

fn one(journey: &written::Journey, around: &JourneyScope<'_>, look_up: &mut LookUp<'_>) -> Option<Journey> {
    let about = format!("journey {}", journey.id.value);
    let ids: Vec<Text> = journey.path.iter().map(|step| step.id.clone()).collect();
    look_up.unique(&ids, &format!("{about}: step"));
    if journey.path.len() > STEPS_MAX {
        let what = format!("{about} has {} steps", journey.path.len());
        return look_up.fail(
            journey.id.at,
            what,
            format!("use at most {STEPS_MAX}; split the journey in two"),
        );
    }
    if let Some(end) = ids.iter().find(|id| id.value == "end") {
        look_up.error(
            end.at,
            format!("{about}: a step is called end"),
            "give it another id: end is reserved",
        );
    }
    let awaited = journey.path.iter().filter_map(|step| step.wait.as_ref()?.event.as_ref());
    let events = journey.entry.on.iter().chain(awaited);
    let writer = JourneySource {
        id: &journey.id.value,
        events: events.filter_map(|event| around.known.events.get(event.value.as_str())).collect(),
        has_orders: journey.path.iter().any(|step| step.order.is_some()),
        about,
        steps: journey.path.iter().map(|step| step.id.value.as_str()).collect(),
        around,
    };
    let entry = writer.entry(&journey.entry, look_up);
    let steps: Vec<Option<JourneyStep>> =
        journey.path.iter().map(|step| writer.step(step, look_up)).collect();
    let worth = optional(&journey.worth, |text| look_up.number(text, &writer.about));
    let purpose = match &journey.purpose {
        Some(text) => look_up.purpose(text, &writer.about),
        None => look_up.name("marketing"),
    };
    let named = journey.use_case.as_ref();
    let use_case = named.and_then(|text| use_case(text, around.known.use_cases, &writer.about, look_up));
    let mut migrate = BTreeMap::new();
    for (from, to) in &journey.migrate {
        migrate.insert(from.as_str().into(), writer.target(to, look_up)?);
    }
    let steps: Vec<JourneyStep> = steps.into_iter().collect::<Option<_>>()?;
    let compiled = Journey {
        saved_event_fields: saved_event_fields(&journey.id.value, &steps, around.known),
        id: journey.id.value.as_str().into(),
        version: version(journey),
        entry: entry?,
        steps,
        group: journey.group.as_ref().map(|text| text.value.as_str().into()),
        expected_value: worth?,
        purpose,
        migrate,
        use_case,
        is_archived: journey.archived.as_ref().is_some_and(|flag| flag.value),
    };
    step_graph::check(&compiled, journey, look_up);
    advise_journey(journey, &compiled, &writer.events, around.known, look_up);
    Some(compiled)
}

/// The fields of events that the journey's messages and orders name.
fn saved_event_fields(journey: &str, steps: &[JourneyStep], known: &JourneyDependencies<'_>) -> Vec<Name> {
    let mut named = BTreeSet::new();
    for step in steps {
        match &step.action {
            Action::Message(message) => {
                let (key, own) = (step_key(journey, &step.id), Contents::new([("", &message.content)]));
                let tested =
                    known.experiments.iter().flat_map(|one| &one.arms).flat_map(|arm| arm.contents_of(&key));
                for contents in
                    message.variants.iter().map(|variant| &variant.content).chain(tested).chain([&own])
                {
                    contents.for_each_template(|text| {
                        named.extend(
                            placeholders(text)
                                .filter_map(|one| one.name.strip_prefix("event."))
                                .map(Name::from),
                        );
                    });
                }
                for condition in message.conditions.values().filter_map(Rule::rest) {
                    condition.visit(&mut |part| {
                        if let Expr::Data(field) | Expr::HasData(field) = part {
                            named.insert(Name::clone(field));
                        }
                    });
                }
            }
            Action::Order(step) => {
                named
                    .extend(known.orders.get(&step.order).into_iter().flat_map(|order| order.event_fields()));
            }
            _ => {}
        }
    }
    named.into_iter().collect()
}

/// A hash of the journey's source.
pub(super) fn version(journey: &written::Journey) -> Name {
    let canonical = msgpack::to_vec_named(journey);
    format!("{:016x}", xxhash_rust::xxh3::xxh3_64(&canonical)).into()
}

impl JourneySource<'_, '_> {
    fn entry(&self, entry: &written::Entry, look_up: &mut LookUp<'_>) -> Option<JourneyEntry> {
        let about = format!("{}, entry", self.about);
        let no_data = BTreeMap::new();
        let data = match &entry.on {
            Some(on) => &self.event(on, look_up)?.data,
            None => &no_data,
        };
        let when = optional(&entry.when, |text| self.rule(text, data, look_up))?;
        if entry.on.is_none()
            && when.as_ref().is_none_or(|when| when.reads_tags().next().is_none() && !when.reads_products())
        {
            let what = format!("{about}: it has no entry condition");
            return look_up.fail(
                entry.place.at,
                what,
                "add on: EVENT, or when: a rule over tags or products",
            );
        }
        let reentry = match (&entry.reentry, &entry.key) {
            (Some(text), Some(key)) if text.value == "per key" => {
                let compiled = Formula::any_type(&key.value, &look_up.scope().with_data(data));
                Reentry::PerKey(look_up.sound(compiled, key, &about)?)
            }
            (Some(text), None) if text.value == "per key" => {
                return look_up.fail(
                    text.at,
                    format!("{about}: reentry is per key, but key is missing"),
                    "add key: data.FIELD",
                );
            }
            (_, Some(key)) => {
                return look_up.fail(
                    key.at,
                    format!("{about}: key is for reentry: per key"),
                    "add it, or leave key out",
                );
            }
            (None, None) => Reentry::Never,
            (Some(text), None) if text.value == "never" => Reentry::Never,
            (Some(text), None) if text.value.starts_with("per ") => {
                Reentry::Per(unit(text, &about, look_up)?)
            }
            (Some(text), None) => Reentry::After { ms: look_up.duration(text, &about)? },
        };
        let within_ms = optional(&entry.within, |text| look_up.duration(text, &about))?.unwrap_or(WITHIN_MS);
        Some(JourneyEntry {
            on: entry.on.as_ref().map(|on| on.value.as_str().into()),
            when,
            reentry,
            within_ms,
        })
    }

    fn step(&self, step: &written::Step, look_up: &mut LookUp<'_>) -> Option<JourneyStep> {
        let about = format!("{}, step {}", self.about, step.id.value);
        let [does] = step.does.as_slice() else {
            let found: Vec<&str> = step.does.iter().map(|text| text.value.as_str()).collect();
            let what = match found.as_slice() {
                [] => format!("{about} does nothing"),
                found => format!("{about} does {} things: {}", found.len(), found.join(", ")),
            };
            let fix = "give it one of offer, wait, branch, message, order, set_tag, goal, exit";
            return look_up.fail(step.id.at, what, fix);
        };
        let action = match does.value.as_str() {
            "wait" => Action::Wait(self.wait(step, &about, look_up)?),
            "branch" => Action::Branch(self.branch(step, &about, look_up)?),
            "offer" => Action::Offer(self.offer(step, &about, look_up)?),
            "message" => Action::Message(self.message(step, &about, look_up)?),
            "order" => Action::Order(self.order(step, &about, look_up)?),
            "set_tag" => {
                let tags: Vec<_> =
                    step.set_tag.iter().map(|(id, value)| self.tag(id, value, &about, look_up)).collect();
                let then = self.then(step, &about, look_up);
                Action::SetTag { tags: tags.into_iter().collect::<Option<_>>()?, then: then? }
            }
            "goal" => {
                let name = step.goal.as_ref().map(|text| text.value.as_str().into())?;
                Action::Goal { name, then: self.then(step, &about, look_up)? }
            }
            _ => Action::Exit { reason: step.exit.as_ref().map(|text| text.value.as_str().into())? },
        };
        Some(JourneyStep { id: step.id.value.as_str().into(), action })
    }

    fn wait(&self, step: &written::Step, about: &str, look_up: &mut LookUp<'_>) -> Option<Wait> {
        let wait = step.wait.as_ref()?;
        let awaits = self.awaits(wait, about, look_up);
        let is_sure = matches!(
            awaits,
            Some(WaitCondition::Duration { .. } | WaitCondition::Time(_) | WaitCondition::TimeInTag(_))
        );
        let timeout_ms = wait.timeout.as_ref().map(|timeout| look_up.duration(timeout, about));
        if let Some(timeout) = wait.timeout.as_ref().filter(|_| is_sure) {
            look_up.error(
                timeout.at,
                format!("{about}: a wait that always ends needs no timeout"),
                "remove it",
            );
        }
        if awaits.is_some() && !is_sure && timeout_ms.is_none() {
            let fix = "add timeout: 30d and else: STEP";
            look_up.warning(wait.place.at, format!("{about} may wait for ever"), fix);
        }
        let then = self.then(step, about, look_up);
        let otherwise = match (&step.otherwise, timeout_ms) {
            (Some(text), _) => self.target(text, look_up),
            // Without a date it goes on as if the date had come.
            (None, None) if matches!(awaits, Some(WaitCondition::TimeInTag(_))) => then,
            (None, Some(_)) => {
                let what = format!("{about} has no next step after its timeout");
                look_up.fail(step.id.at, what, "add else: STEP, or else: end")
            }
            (None, None) => Some(None),
        };
        let timeout_ms = optional(&timeout_ms, |ms| *ms)?;
        Some(Wait { condition: awaits?, then: then?, timeout_ms, otherwise: otherwise? })
    }

    fn awaits(&self, wait: &written::Wait, about: &str, look_up: &mut LookUp<'_>) -> Option<WaitCondition> {
        Some(match (&wait.length, &wait.until, &wait.event) {
            (Some(length), None, None) => WaitCondition::Duration { ms: look_up.duration(length, about)? },
            (None, Some(until), None) => self.until(until, about, look_up)?,
            (None, None, Some(event)) => {
                let data = &self.event(event, look_up)?.data;
                let when = optional(&wait.when, |text| self.rule(text, data, look_up))?;
                WaitCondition::Event { kind: event.value.as_str().into(), when }
            }
            _ => {
                let fix = "give one of for: 30d, until: a time, a time tag or a rule, event: TYPE";
                return look_up.fail(wait.place.at, format!("{about}: wait needs one condition"), fix);
            }
        })
    }

    /// A time, a tag that holds one (`t.trip_ends_at`), or a rule.
    fn until(&self, until: &Text, about: &str, look_up: &mut LookUp<'_>) -> Option<WaitCondition> {
        if let Some(id) = until.value.strip_prefix("t.").filter(|id| look_up.known_tag(id).is_some()) {
            let id = Located { value: id.to_owned(), at: until.at };
            let tag = look_up.tag(&id, about)?;
            if tag.kind == TagKind::Time {
                return Some(WaitCondition::TimeInTag(tag.number));
            }
        }
        let looks_like_a_time =
            until.value.starts_with(|first: char| first.is_ascii_digit()) && until.value.contains('-');
        if looks_like_a_time || Timestamp::parse(&until.value).is_some() {
            return Some(WaitCondition::Time(moment(
                until,
                Edge::First,
                self.around.known.zone,
                about,
                look_up,
            )?));
        }
        Some(WaitCondition::Condition(look_up.rule_for_all_purposes(until, about)?))
    }

    fn branch(
        &self,
        step: &written::Step,
        about: &str,
        look_up: &mut LookUp<'_>,
    ) -> Option<Vec<(Option<Rule>, StepTarget)>> {
        let mut ways = Vec::new();
        for way in &step.branch {
            let when = optional(&way.when, |text| look_up.rule_for_all_purposes(text, about))?;
            ways.push((when, self.target(&way.then, look_up)?));
        }
        if ways.last().is_none_or(|(when, _)| when.is_some()) {
            let what = format!("{about} has no default branch");
            return look_up.fail(step.id.at, what, "end with a branch without when: {then: STEP}");
        }
        if let Some(shadow) = ways.iter().rev().skip(1).position(|(when, _)| when.is_none()) {
            let way = &step.branch[ways.len() - 1 - shadow];
            look_up.warning(
                way.then.at,
                format!("{about}: this branch is unreachable"),
                "put the one without when last",
            );
        }
        Some(ways)
    }

    fn offer(&self, step: &written::Step, about: &str, look_up: &mut LookUp<'_>) -> Option<OfferStep> {
        let offer = step.offer.as_ref()?;
        let is_known = self.around.offers.contains(offer.value.as_str());
        if !is_known {
            let fix = suggest(&offer.value, self.around.offers.iter().copied(), "name one that is declared");
            look_up.error(offer.at, format!("{about}: unknown offer {}", offer.value), fix);
        }
        let send = match &step.send {
            Some(text) if text.value == PREFERRED => Some(Some(PREFERRED.into())),
            Some(text) => look_up.channel(&text.value, text.at, about).map(Some),
            None => Some(None),
        };
        let accept = self.at_once(step.on_accept.as_ref(), about, look_up);
        let reject = self.at_once(step.on_reject.as_ref(), about, look_up);
        let ignore = match &step.on_ignore {
            Some(after) => self.ignored(after, about, look_up),
            None => {
                let fix = "add on_ignore: {after: 14d, then: STEP}; as it is, the journey ends after 90 days";
                look_up.warning(
                    offer.at,
                    format!("{about} has no next step for customers who do not respond"),
                    fix,
                );
                Some(NoResponseTransition { after_ms: OFFER_STEP_TIMEOUT_MS, then: None, times_max: None })
            }
        };
        let capped = self.later(step.on_capped.as_ref(), about, look_up);
        let offer = is_known.then(|| look_up.name(&offer.value))?;
        Some(OfferStep {
            offer,
            send: send?,
            accept: accept?,
            reject: reject?,
            ignore: ignore?,
            capped: capped?,
        })
    }

    fn at_once(&self, after: Option<&After>, about: &str, look_up: &mut LookUp<'_>) -> Option<StepTarget> {
        let Some(written) = after else { return Some(None) };
        if let Some(after) = &written.after {
            look_up.error(
                after.at,
                format!("{about}: after is not allowed, because a response is followed immediately"),
                "lead to a step that waits",
            );
        }
        self.target(&written.then, look_up)
    }

    fn ignored(
        &self,
        written: &After,
        about: &str,
        look_up: &mut LookUp<'_>,
    ) -> Option<NoResponseTransition> {
        let after_ms = match &written.after {
            Some(after) => look_up.duration(after, about),
            None => {
                let what = format!("{about}: on_ignore lacks after");
                look_up.fail(written.then.at, what, "write {after: 14d, then: STEP}")
            }
        };
        let then = self.target(&written.then, look_up);
        let times_max = optional(&written.max, |max| times(max, about, look_up))?;
        Some(NoResponseTransition { after_ms: after_ms?, then: then?, times_max })
    }

    fn message(&self, step: &written::Step, about: &str, look_up: &mut LookUp<'_>) -> Option<MessageStep> {
        let message = step.message.as_ref()?;
        let channel = match message.channel.value.as_str() {
            PREFERRED => None,
            name => Some(look_up.channel(name, message.channel.at, about)?),
        };
        let purpose = look_up.purpose(&message.purpose, about);
        let words = JourneyWords { purpose: &purpose, events: &self.events, has_orders: self.has_orders };
        let names = Names::Journey(words);
        let known = self.around.known;
        let mut compile = |written: &Located<Value>, language: Option<&Text>| {
            let mut content =
                known.texts.put_into_message(written, channel.as_deref(), about, look_up).into_owned();
            lay_out(&mut content, Readers { purpose: &purpose, language }, about, look_up);
            check_texts(&content.value, content.at, about, names, look_up);
            let packed = Contents::new([(ANY_CHANNEL, &content.value)]);
            look_up.large_contents.extend(packed.large());
            (content.value, packed)
        };
        let (content, _) = compile(&message.content, None);
        let variants = Vec::from_iter(message.variants.iter().map(|variant| {
            let (_, content) = compile(&variant.content, Some(&variant.language));
            Variant {
                language: Some(variant.language.value.as_str().into()),
                tone: None,
                title: None,
                content,
            }
        }));
        let key = step_key(self.id, &step.id.value);
        for experiment in known.experiments {
            for contents in experiment.arms.iter().flat_map(|arm| arm.contents_of(&key)) {
                let about = format!("experiment {}, {about}", experiment.id);
                for tested in contents.keys().filter_map(|channel| contents.get(channel)) {
                    check_texts(&tested.value(), message.content.at, &about, names, look_up);
                }
            }
        }
        let only_while = optional(&message.only_while, |text| look_up.rule_for_all_purposes(text, about))?;
        let then = self.then(step, about, look_up)?;
        let otherwise = optional(&step.otherwise, |text| self.target(text, look_up))?.unwrap_or(then);
        Some(MessageStep {
            channel,
            purpose,
            content,
            variants,
            conditions: std::mem::take(&mut look_up.conditions),
            only_while,
            then,
            otherwise,
            capped: self.later(step.on_capped.as_ref(), about, look_up)?,
        })
    }

    fn order(&self, step: &written::Step, about: &str, look_up: &mut LookUp<'_>) -> Option<OrderStep> {
        let order = orders::named(step.order.as_ref()?, self.around.known.orders, about, look_up);
        let then = self.then(step, about, look_up);
        let otherwise = match &step.otherwise {
            Some(text) => Some(self.target(text, look_up)?),
            None => {
                let fix =
                    "add else: STEP, which tells the customer about the failure; as it is, the journey ends";
                look_up.advise(step.id.at, format!("{about} has no next step for a failure"), fix);
                None
            }
        };
        Some(OrderStep { order: order?, then: then?, otherwise })
    }

    fn later(
        &self,
        after: Option<&After>,
        about: &str,
        look_up: &mut LookUp<'_>,
    ) -> Option<Option<DelayedTransition>> {
        let Some(written) = after else { return Some(None) };
        let Some(after) = &written.after else {
            let what = format!("{about}: on_capped lacks after");
            return look_up.fail(written.then.at, what, "write {after: 1d, then: STEP}");
        };
        let (after_ms, then) = (look_up.duration(after, about)?, self.target(&written.then, look_up)?);
        Some(Some(DelayedTransition { after_ms, then }))
    }

    fn tag(
        &self,
        id: &str,
        value: &Located<Value>,
        about: &str,
        look_up: &mut LookUp<'_>,
    ) -> Option<(TagNumber, Option<TagValue>)> {
        let tag = look_up.tag(&Located { value: id.to_owned(), at: value.at }, about)?;
        if self.around.derived.contains(id) {
            let what = format!("{about}: tag {id} is derived from events");
            return look_up.fail(value.at, what, "set a separate tag");
        }
        if value.value == Value::Null {
            if self.around.stage == Some(id) {
                let what = format!("{about}: tag {id} is the stage of the life cycle and can't be removed");
                return look_up.fail(value.at, what, "set another stage");
            }
            return Some((tag.number, None));
        }
        match tag_value(look_up.dictionary(), tag, &value.value) {
            Ok(value) => Some((tag.number, Some(value))),
            Err(taken) => {
                let what = format!("{about}: tag {id} is {}", tag.kind.as_str());
                look_up.fail(value.at, what, format!("give {taken}"))
            }
        }
    }

    fn then(&self, step: &written::Step, about: &str, look_up: &mut LookUp<'_>) -> Option<StepTarget> {
        let Some(then) = &step.then else {
            let what = format!("{about} has no next step");
            return look_up.fail(step.id.at, what, "add then: STEP, or then: end");
        };
        self.target(then, look_up)
    }

    fn target(&self, text: &Text, look_up: &mut LookUp<'_>) -> Option<StepTarget> {
        if text.value == "end" {
            return Some(None);
        }
        let place = self.steps.iter().position(|id| *id == text.value);
        if place.is_none() {
            let fix = suggest(
                &text.value,
                self.steps.iter().copied().chain(["end"]),
                "name one of its steps, or end",
            );
            look_up.error(text.at, format!("{}: unknown step {}", self.about, text.value), fix);
        }
        place.map(Some)
    }

    fn event(&self, text: &Text, look_up: &mut LookUp<'_>) -> Option<&EventType> {
        let found = self.around.known.events.get(text.value.as_str());
        if found.is_none() {
            let fix = suggest(
                &text.value,
                self.around.known.events.keys().map(|name| &**name),
                "name one that is declared",
            );
            look_up.error(text.at, format!("{}: unknown event {}", self.about, text.value), fix);
        }
        found
    }

    /// A rule that may read an event's data.
    fn rule(&self, text: &Text, data: &BTreeMap<Name, DataField>, look_up: &mut LookUp<'_>) -> Option<Rule> {
        let rule = look_up.rule_with_data(text, data, &self.about)?;
        look_up.serves_all_purposes(&rule, text.at, &self.about);
        Some(rule)
    }
}

/// `per day`, `per week`, `per month` or `per quarter`.
fn unit(text: &Text, about: &str, look_up: &mut LookUp<'_>) -> Option<CalendarUnit> {
    let unit = CalendarUnit::from_name(text.value.strip_prefix("per ")?);
    if unit.is_none() {
        let fix =
            "write never, 90d, per day, per week, per month, per quarter, or per key with key: data.FIELD";
        look_up.error(text.at, format!("{about}: reentry is {}", text.value), fix);
    }
    unit
}

fn times(max: &Located<i64>, about: &str, look_up: &mut LookUp<'_>) -> Option<u32> {
    let times = u32::try_from(max.value).ok().filter(|times| (1..=100).contains(times));
    if times.is_none() {
        look_up.error(max.at, format!("{about}: max is {}", max.value), "give a number from 1 to 100");
    }
    times
}

/// A step's source position, for diagnostics about the step graph.
fn place_of(journey: &written::Journey, ix: usize) -> FilePosition {
    journey.path[ix].id.at
}
