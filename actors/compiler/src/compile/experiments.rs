//! Compiles `experiments`. Arm shares must sum to 1, and referenced offers must exist.

use super::context::{LookUp, optional};
use super::mails::{Readers, lay_out};
use super::offers::{contents, names_of, templates};
use super::policy::Scoping;
use super::shared_texts::SharedTexts;
use super::times::{Edge, moment};
use crate::source::{
    ArmLever as WrittenLever, Experiment as Written, ExperimentArm as WrittenArm, Located, Source, Text,
};
use jiff::tz::TimeZone;
use playbook::Contents;
use playbook::arms::BUCKETS;
use playbook::base::nearest::suggest;
use playbook::base::value::{Name, Value};
use playbook::experiments::{
    ArmLever, ContactBudget, Experiment, ExperimentArm, Measure, StopRule, UNITS_PER_CONTACT_MAX, step_key,
};
use playbook::extras::Variant;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

/// Offers in a marketer's own list at most: each is taken through all stages until one may be shown.
const LIST_MAX: usize = 100;
/// Maximum levers per arm: each is matched against every scored offer.
const LEVERS_MAX: usize = 32;

pub fn experiments(
    source: &Source,
    scoping: &Scoping<'_>,
    zone: &TimeZone,
    costs: &BTreeMap<Name, f64>,
    texts: &SharedTexts<'_>,
    look_up: &mut LookUp<'_>,
) -> Vec<Experiment> {
    look_up.unique(source.experiments.iter().map(|experiment| &experiment.id), "experiment");
    let offers: BTreeSet<&str> = source.offers.iter().map(|offer| offer.id.value.as_str()).collect();
    let mut decides: BTreeSet<&str> = DECIDES.into();
    decides.extend(source.outcomes.iter().map(|outcome| outcome.id.value.as_str()));
    let around = ArmScope { offers: &offers, scoping, decides: &decides, zone, costs, source, texts };
    let read = |written| experiment(written, &around, look_up);
    let experiments: Vec<Experiment> = source.experiments.iter().filter_map(read).collect();
    advise_starved(source, &experiments, look_up);
    experiments
}

/// What may decide an experiment beside outcomes.
const DECIDES: [&str; 2] = ["accepted", "clicked"];

/// Warns of experiments that can get no participants because an earlier one enrols everybody.
fn advise_starved(source: &Source, experiments: &[Experiment], look_up: &mut LookUp<'_>) {
    let takes_all = |one: &&Experiment| {
        one.enabled && one.ramp_buckets >= BUCKETS && one.segment.is_none() && one.until.is_none()
    };
    let Some(first) = experiments.iter().find(takes_all) else { return };
    let behind = source.experiments.iter().skip_while(|written| *written.id.value != *first.id).skip(1);
    for written in behind {
        let what =
            format!("experiment {} gets no customers: {} takes all customers", written.id.value, first.id);
        look_up.warning(written.id.at, what, format!("give {} a share below 1, or a segment", first.id));
    }
}

/// What arms may name.
struct ArmScope<'a> {
    offers: &'a BTreeSet<&'a str>,
    scoping: &'a Scoping<'a>,
    /// What may decide an experiment.
    decides: &'a BTreeSet<&'a str>,
    /// The tenant's, for dates.
    zone: &'a TimeZone,
    /// What a contact costs, by channel.
    costs: &'a BTreeMap<Name, f64>,
    source: &'a Source,
    texts: &'a SharedTexts<'a>,
}

fn experiment(written: &Written, around: &ArmScope<'_>, look_up: &mut LookUp<'_>) -> Option<Experiment> {
    let about = format!("experiment {}", written.id.value);
    look_up.unique(written.arms.iter().map(|arm| &arm.id), &format!("{about}: arm"));
    let ramp_share = match (&written.share, &written.ramp) {
        (Some(share), Some(_)) => {
            let what = format!("{about} has a share and a ramp");
            return look_up.fail(share.at, what, "keep one: share is 0 to 1, ramp is percent");
        }
        (Some(share), None) => look_up.within(share, 0.0, 1.0, format_args!("{about}: share"))?,
        (None, Some(ramp)) => look_up.within(ramp, 0.0, 100.0, format_args!("{about}: ramp"))? / 100.0,
        (None, None) => 1.0,
    };
    let until = optional(&written.until, |text| moment(text, Edge::Last, around.zone, &about, look_up))?;
    let segment = optional(&written.segment, |text| look_up.rule_for_all_purposes(text, &about))?;
    let named = written.kpi.iter().chain(&written.guardrails);
    for kpi in named.filter(|kpi| !around.decides.contains(kpi.value.as_str())) {
        let fix = suggest(
            &kpi.value,
            around.decides.iter().copied(),
            &format!("name one of {}", Vec::from_iter(around.decides.iter().copied()).join(", ")),
        );
        look_up.error(kpi.at, format!("{about}: unknown outcome {}", kpi.value), fix);
    }
    let mut arms = Vec::new();
    let mut shares = 0.0;
    for arm in &written.arms {
        let share =
            look_up.within(&arm.share, 0.0, 1.0, format_args!("{about}: share of {}", arm.id.value))?;
        shares += share;
        arms.push(self::arm(arm, (shares * BUCKETS as f64).round() as u64, &about, around, look_up));
    }
    if (shares - 1.0_f64).abs() > 1e-9 {
        let what = format!("{about}: the shares of its arms add up to {shares}");
        look_up.error(written.id.at, what, "let them add up to 1; keep customers out with ramp");
    }
    let tests_step =
        arms.iter().flat_map(|arm| arm.content.keys()).any(|key| !around.offers.contains(&**key));
    if tests_step && (written.budget.is_some() || written.contacts_max.is_some()) {
        let what = format!("{about} tests a journey's message, which budget and contacts_max do not count");
        look_up.error(written.id.at, what, "limit it with share or until");
    }
    Some(Experiment {
        id: written.id.value.as_str().into(),
        salt: written.salt.value.as_str().into(),
        ramp_buckets: (ramp_share * BUCKETS as f64).round() as u64,
        enabled: written.enabled.as_ref().is_none_or(|flag| flag.value),
        arms,
        segment,
        until,
        contacts_max: contacts_max(written, &about, look_up)?,
        budget: budget(written, around.costs, &about, look_up)?,
        hypothesis: written.hypothesis.as_ref().map(|text| text.value.as_str().into()),
        kpi: written.kpi.as_ref().map(|text| text.value.as_str().into()),
        stop: stop_rule(written, &about, look_up)?,
        measure: measure(written, around.source, &about, look_up)?,
        margin: optional(&written.margin, |margin| {
            look_up.within(margin, 0.0001, 1.0, format_args!("{about}: margin"))
        })?,
        guardrails: written.guardrails.iter().map(|text| text.value.as_str().into()).collect(),
        excluded_until: OnceLock::new(),
    })
}

/// `None`: the word is unknown.
fn measure(written: &Written, source: &Source, about: &str, look_up: &mut LookUp<'_>) -> Option<Measure> {
    let Some(text) = &written.measure else { return Some(Measure::Rate) };
    let measure = look_up.word(text, about, &Measure::NAMES)?;
    // The amount of `accepted` is the value of the accepted offers.
    let has_amount = written.kpi.as_ref().is_some_and(|kpi| {
        let mut outcomes = source.outcomes.iter();
        kpi.value == "accepted" || outcomes.any(|one| one.id.value == kpi.value && one.amount.is_some())
    });
    if measure == Measure::Amount && !has_amount {
        let what = format!("{about} measures an amount, and its kpi has none");
        look_up.error(text.at, what, "name an outcome with an amount in kpi, or measure the rate");
    }
    Some(measure)
}

/// `None`: the word is unknown, or nothing decides the experiment.
fn stop_rule(written: &Written, about: &str, look_up: &mut LookUp<'_>) -> Option<StopRule> {
    let Some(text) = &written.stop else { return Some(StopRule::Never) };
    let words = [("never", StopRule::Never), ("harmful", StopRule::Harmful), ("decided", StopRule::Decided)];
    let stop = look_up.word(text, about, &words)?;
    let has_guardrails = stop == StopRule::Harmful && !written.guardrails.is_empty();
    if stop != StopRule::Never && written.kpi.is_none() && !has_guardrails {
        let what = format!("{about} is to stop when it is {}, but has no kpi", text.value);
        look_up.error(text.at, what, "set kpi to its primary metric");
    }
    Some(stop)
}

/// `None`: the number is faulty.
fn contacts_max(written: &Written, about: &str, look_up: &mut LookUp<'_>) -> Option<Option<u32>> {
    let Some(most) = &written.contacts_max else { return Some(None) };
    match u32::try_from(most.value) {
        Ok(number @ 1..) => Some(Some(number)),
        _ => {
            let what = format!("{about}: contacts_max is {}", most.value);
            look_up.fail(most.at, what, format!("give a number from 1 to {}", u32::MAX))
        }
    }
}

/// `None`: the number is faulty.
fn budget(
    written: &Written,
    costs: &BTreeMap<Name, f64>,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<Option<ContactBudget>> {
    let Some(budget) = &written.budget else { return Some(None) };
    let money = look_up.within(budget, 0.0, 1e12, format_args!("{about}: budget"))?;
    let part = costs.values().copied().fold(0.0, f64::max) / UNITS_PER_CONTACT_MAX;
    if part <= 0.0 {
        let what = format!("{about} has a budget, and no contact costs anything");
        return look_up.fail(budget.at, what, "give channels a cost, or write contacts_max");
    }
    // Tolerance for floating-point error when rounding to budget parts.
    const ROUNDING_TOLERANCE: f64 = 1e-6;
    let parts = (money / part + ROUNDING_TOLERANCE).min(f64::from(u32::MAX)) as u32;
    let of_contact = costs
        .iter()
        .map(|(name, cost)| (Name::clone(name), (cost / part - ROUNDING_TOLERANCE).ceil() as u32));
    Some(Some(ContactBudget { units: parts, units_per_contact: of_contact.collect() }))
}

fn arm(
    written: &WrittenArm,
    upto_bucket: u64,
    about: &str,
    around: &ArmScope<'_>,
    look_up: &mut LookUp<'_>,
) -> ExperimentArm {
    let offers = around.offers;
    let about = format!("{about}, arm {}", written.id.value);
    let listed = written.list.iter().map(|offer| (offer.value.as_str(), offer.at));
    let tested = written.content.iter().chain(written.variants.iter().flat_map(|variant| &variant.content));
    let tested = tested.filter(|(key, _)| step_purpose(key, around.source).is_none());
    let named = listed.chain(tested.map(|(offer, content)| (offer.as_str(), content.at)));
    for (offer, at) in named.filter(|(offer, _)| !offers.contains(offer)) {
        let fix = suggest(offer, offers.iter().copied(), "name an offer of this playbook");
        look_up.error(at, format!("{about}: unknown offer {offer}"), fix);
    }
    if let Some(beyond) = written.list.get(LIST_MAX) {
        let what = format!("{about}: the list has {} offers", written.list.len());
        look_up.error(beyond.at, what, format!("keep the best {LIST_MAX}"));
    }
    if let Some(beyond) = written.levers.get(LEVERS_MAX) {
        let what = format!("{about} has {} levers", written.levers.len());
        look_up.error(beyond.lever.at, what, format!("keep {LEVERS_MAX}"));
    }
    let mut lever = |it: &WrittenLever| {
        let scope = around.scoping.scope([&it.group, &it.family, &it.offer], &about, look_up);
        let percent = look_up.within(&it.lever, -100.0, 100_000.0, format_args!("{about}: lever"))?;
        Some(ArmLever { scope, percent })
    };
    let levers = written.levers.iter().filter_map(&mut lever).collect();
    let mut content = arm_content(&written.content, None, &about, around, look_up);
    let mut variants: BTreeMap<Name, Vec<Variant>> = BTreeMap::new();
    for variant in &written.variants {
        for (key, translated) in
            arm_content(&variant.content, Some(&variant.language), &about, around, look_up)
        {
            let language = Some(variant.language.value.as_str().into());
            content.entry(Name::clone(&key)).or_default();
            variants.entry(key).or_default().push(Variant {
                language,
                tone: None,
                title: None,
                content: translated,
            });
        }
    }
    let explore = written.explore.as_ref();
    ExperimentArm {
        id: written.id.value.as_str().into(),
        upto_bucket,
        explore: explore.and_then(|share| look_up.within(share, 0.0, 1.0, format_args!("{about}: explore"))),
        list: written.list.iter().map(|offer| Name::from(offer.value.as_str())).collect(),
        levers,
        content,
        variants,
    }
}

/// The purpose of the message step with this key.
fn step_purpose<'a>(key: &str, source: &'a Source) -> Option<&'a Text> {
    source.journeys.iter().filter(|journey| key.starts_with(&journey.id.value)).find_map(|journey| {
        let step = journey.path.iter().find(|step| step_key(&journey.id.value, &step.id.value) == key)?;
        Some(&step.message.as_ref()?.purpose)
    })
}

/// The contents of an arm in one language. Those of an offer are checked like its own; those of a step, with its journey.
fn arm_content(
    written: &BTreeMap<String, Located<Value>>,
    language: Option<&Text>,
    about: &str,
    around: &ArmScope<'_>,
    look_up: &mut LookUp<'_>,
) -> BTreeMap<Name, Contents> {
    let mut by_offer = BTreeMap::new();
    for (id, Located { value, at }) in written {
        let offer = around.source.offers.iter().find(|offer| offer.id.value == *id);
        let purpose = match (offer, step_purpose(id, around.source)) {
            (Some(offer), _) => look_up.purpose_of(offer),
            (None, Some(purpose)) => look_up.canonical_purpose(purpose),
            (None, None) => continue,
        };
        let about = format!("{about}, offer {id}");
        let Value::Map(channels) = value else {
            let what = format!("{about}: the content is {}", value.kind());
            look_up.error(*at, what, "write a map by channel, such as {sms: {text: ...}}");
            continue;
        };
        let located =
            channels.iter().map(|(key, value)| (key.to_string(), Located { value: value.clone(), at: *at }));
        let mut by_channel = around.texts.put_into_contents(&located.collect(), &about, look_up);
        for (key, content) in &mut by_channel {
            lay_out(content, Readers { purpose: &purpose, language }, &about, look_up);
            if super::texts::content_key(key, look_up).is_none() {
                look_up.channel(key, *at, &about);
            }
        }
        if let Some(offer) = offer {
            templates(&by_channel, names_of(offer), &about, look_up);
        }
        by_offer.insert(look_up.name(id), contents(&by_channel, look_up));
    }
    by_offer
}
