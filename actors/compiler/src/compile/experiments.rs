//! Compiles `experiments`. Arm shares must sum to 1, and referenced offers must exist.

use super::context::{CompileContext, optional};
use super::mails::{MailContext, SmtpChannels, apply_layout};
use super::offers::{check_templates, contents};
use super::policy::ScopeResolver;
use super::shared_texts::SharedTexts;
use super::sites::Site;
use super::texts::PlaceholderScope;
use super::times::{DayBound, parse_time};
use crate::source::{
    ArmLever as RawLever, Experiment as Raw, ExperimentArm as RawArm, Located, Source, Text,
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

/// The maximum length of an arm's offer list. Each offer is screened in turn until one passes.
const LIST_MAX: usize = 100;
/// Maximum levers per arm: each is matched against every scored offer.
const LEVERS_MAX: usize = 32;

pub fn experiments(
    source: &Source,
    scope_resolver: &ScopeResolver<'_>,
    zone: &TimeZone,
    costs: &BTreeMap<Name, f64>,
    texts: &SharedTexts<'_>,
    cx: &mut CompileContext<'_>,
) -> Vec<Experiment> {
    cx.check_unique(source.experiments.iter().map(|experiment| &experiment.id), "experiment");
    let offers: BTreeSet<&str> = source.offers.iter().map(|offer| offer.id.value.as_str()).collect();
    let mut metrics: BTreeSet<&str> = BUILTIN_METRICS.into();
    metrics.extend(source.outcomes.iter().map(|outcome| outcome.id.value.as_str()));
    let arm_scope =
        ArmScope { offers: &offers, scope_resolver, metrics: &metrics, zone, costs, source, texts };
    let compile = |raw| experiment(raw, &arm_scope, cx);
    let experiments: Vec<Experiment> = source.experiments.iter().filter_map(compile).collect();
    lint_unreachable_experiments(source, &experiments, cx);
    check_overlaps(source, &experiments, cx);
    experiments
}

/// Tests may overlap only if neither changes what the other's arms show, and their arms are drawn independently.
fn check_overlaps(source: &Source, experiments: &[Experiment], cx: &mut CompileContext<'_>) {
    for raw in &source.experiments {
        let Some(test) = experiments.iter().find(|test| test.overlaps && *test.id == *raw.id.value) else {
            continue;
        };
        let label = cx.enter("experiments", &raw.id.value);
        if !test.is_content_test() {
            let message = format!("{label} overlaps, but is no test of texts alone");
            cx.error(raw.id.at, message, "remove overlaps, or give its arms nothing but content");
        }

        let others = || experiments.iter().filter(|other| other.id != test.id);
        let salts = others().map(|other| (&*other.id, &*other.salt));
        let mut salts =
            salts.chain(source.holdouts.iter().map(|holdout| (&*holdout.id.value, &*holdout.salt.value)));
        if let Some((other, _)) = salts.find(|(_, salt)| **salt == *test.salt) {
            let message = format!("{label} has the salt of {other}, so both would split customers alike");
            cx.error(raw.salt.at, message, "choose another salt");
        }

        let subjects = BTreeSet::from_iter(test.arms.iter().flat_map(|arm| arm.content.keys()));
        for other in others().filter(|other| test.enabled && other.enabled) {
            if let Some(subject) = subjects.iter().find(|subject| other.varies(subject)) {
                let message =
                    format!("{label} overlaps, and {} also changes the text of {subject}", other.id);
                cx.error(raw.id.at, message, format!("remove or disable {} first", other.id));
            }
        }
    }
}

/// The metrics that an experiment can use besides declared outcomes.
const BUILTIN_METRICS: [&str; 2] = ["accepted", "clicked"];

/// Warns of experiments that can get no participants because an earlier one enrols everybody.
fn lint_unreachable_experiments(source: &Source, experiments: &[Experiment], cx: &mut CompileContext<'_>) {
    let enrols_everyone = |experiment: &&Experiment| {
        experiment.enabled
            && !experiment.overlaps
            && experiment.ramp_buckets >= BUCKETS
            && experiment.segment.is_none()
            && experiment.until.is_none()
    };
    let Some(first) = experiments.iter().find(enrols_everyone) else { return };
    let later = source.experiments.iter().skip_while(|raw| *raw.id.value != *first.id).skip(1);
    for raw in later.filter(|raw| raw.overlaps.as_ref().is_none_or(|flag| !flag.value)) {
        let message =
            format!("experiment {} gets no customers: {} takes all customers", raw.id.value, first.id);
        cx.warning(
            "experiment_shadowed",
            raw.id.at,
            message,
            format!("give {} a share below 1, or a segment", first.id),
        );
    }
}

/// The declarations that experiments and their arms may reference.
struct ArmScope<'a> {
    offers: &'a BTreeSet<&'a str>,
    scope_resolver: &'a ScopeResolver<'a>,
    /// The valid KPIs and guardrails.
    metrics: &'a BTreeSet<&'a str>,
    /// The tenant's time zone, for dates.
    zone: &'a TimeZone,
    /// The cost of a contact, by channel.
    costs: &'a BTreeMap<Name, f64>,
    source: &'a Source,
    texts: &'a SharedTexts<'a>,
}

fn experiment(raw: &Raw, arm_scope: &ArmScope<'_>, cx: &mut CompileContext<'_>) -> Option<Experiment> {
    let label = cx.enter("experiments", &raw.id.value);
    cx.check_unique(raw.arms.iter().map(|arm| &arm.id), &format!("{label}: arm"));
    let ramp_share = match (&raw.share, &raw.ramp) {
        (Some(share), Some(_)) => {
            let message = format!("{label} has a share and a ramp");
            return cx.fail(share.at, message, "keep one: share is 0 to 1, ramp is percent");
        }
        (Some(share), None) => cx.check_range(share, 0.0, 1.0, format_args!("{label}: share"))?,
        (None, Some(ramp)) => cx.check_range(ramp, 0.0, 100.0, format_args!("{label}: ramp"))? / 100.0,
        (None, None) => 1.0,
    };
    let until = optional(&raw.until, |text| parse_time(text, DayBound::End, arm_scope.zone, &label, cx))?;
    let segment = optional(&raw.segment, |text| cx.rule_for_all_purposes(text, Site::Request, &label))?;
    let referenced = raw.kpi.iter().chain(&raw.guardrails);
    referenced
        .clone()
        .filter(|kpi| kpi.value != playbook::goals::ACCEPTED)
        .for_each(|kpi| cx.refer("outcomes", &kpi.value));
    for kpi in referenced.filter(|kpi| !arm_scope.metrics.contains(kpi.value.as_str())) {
        let fix = suggest(
            &kpi.value,
            arm_scope.metrics.iter().copied(),
            &format!("name one of {}", Vec::from_iter(arm_scope.metrics.iter().copied()).join(", ")),
        );
        cx.unresolved(kpi.at, format!("{label}: unknown outcome {}", kpi.value), fix);
    }
    let mut arms = Vec::new();
    let mut shares = 0.0;
    for arm in &raw.arms {
        let share =
            cx.check_range(&arm.share, 0.0, 1.0, format_args!("{label}: share of {}", arm.id.value))?;
        shares += share;
        arms.push(self::arm(arm, (shares * BUCKETS as f64).round() as u64, &label, arm_scope, cx));
    }
    if (shares - 1.0_f64).abs() > 1e-9 {
        let message = format!("{label}: the shares of its arms add up to {shares}");
        cx.error(raw.id.at, message, "let them add up to 1; keep customers out with ramp");
    }
    let tests_step =
        arms.iter().flat_map(|arm| arm.content.keys()).any(|key| !arm_scope.offers.contains(&**key));
    if tests_step && (raw.budget.is_some() || raw.contacts_max.is_some()) {
        let message =
            format!("{label} tests a journey's message, which budget and contacts_max do not count");
        cx.error(raw.id.at, message, "limit it with share or until");
    }
    Some(Experiment {
        id: raw.id.value.as_str().into(),
        salt: raw.salt.value.as_str().into(),
        ramp_buckets: (ramp_share * BUCKETS as f64).round() as u64,
        enabled: raw.enabled.as_ref().is_none_or(|flag| flag.value),
        overlaps: raw.overlaps.as_ref().is_some_and(|flag| flag.value),
        arms,
        segment,
        until,
        contacts_max: contacts_max(raw, &label, cx)?,
        budget: budget(raw, arm_scope.costs, &label, cx)?,
        hypothesis: raw.hypothesis.as_ref().map(|text| text.value.as_str().into()),
        kpi: raw.kpi.as_ref().map(|text| text.value.as_str().into()),
        stop: stop_rule(raw, &label, cx)?,
        measure: measure(raw, arm_scope.source, &label, cx)?,
        margin: optional(&raw.margin, |margin| {
            cx.check_range(margin, 0.0001, 1.0, format_args!("{label}: margin"))
        })?,
        guardrails: raw.guardrails.iter().map(|text| text.value.as_str().into()).collect(),
        adjust_by: raw.adjust_by.as_ref().map(|text| text.value.as_str().into()),
        excluded_until: OnceLock::new(),
    })
}

/// Returns `None` if the value is invalid.
fn measure(raw: &Raw, source: &Source, label: &str, cx: &mut CompileContext<'_>) -> Option<Measure> {
    let Some(text) = &raw.measure else { return Some(Measure::Rate) };
    let measure = cx.keyword(text, label, &Measure::NAMES)?;
    // The amount of `accepted` is the value of the accepted offers.
    let has_amount = raw.kpi.as_ref().is_some_and(|kpi| {
        let mut outcomes = source.outcomes.iter();
        kpi.value == "accepted"
            || outcomes.any(|outcome| outcome.id.value == kpi.value && outcome.amount.is_some())
    });
    if measure == Measure::Amount && !has_amount {
        let message = format!("{label} measures an amount, and its kpi has none");
        cx.error(text.at, message, "name an outcome with an amount in kpi, or measure the rate");
    }
    Some(measure)
}

/// Returns `None` if the value is invalid. Also reports a stop rule that has no metric.
fn stop_rule(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<StopRule> {
    let Some(text) = &raw.stop else { return Some(StopRule::Never) };
    let choices =
        [("never", StopRule::Never), ("harmful", StopRule::Harmful), ("decided", StopRule::Decided)];
    let stop = cx.keyword(text, label, &choices)?;
    let has_guardrails = stop == StopRule::Harmful && !raw.guardrails.is_empty();
    if stop != StopRule::Never && raw.kpi.is_none() && !has_guardrails {
        let message = format!("{label} is to stop when it is {}, but has no kpi", text.value);
        cx.error(text.at, message, "set kpi to its primary metric");
    }
    Some(stop)
}

/// Returns `None` if the number is invalid, and `Some(None)` if it is unset.
fn contacts_max(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<Option<u32>> {
    let Some(limit) = &raw.contacts_max else { return Some(None) };
    let number = cx.check_range(limit, 1, i64::from(u32::MAX), format_args!("{label}: contacts_max"))?;
    Some(Some(number as u32))
}

/// Returns `None` if the budget is invalid, and `Some(None)` if it is unset.
fn budget(
    raw: &Raw,
    costs: &BTreeMap<Name, f64>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Option<ContactBudget>> {
    let Some(budget) = &raw.budget else { return Some(None) };
    let money = cx.check_range(budget, 0.0, 1e12, format_args!("{label}: budget"))?;
    let unit_cost = costs.values().copied().fold(0.0, f64::max) / UNITS_PER_CONTACT_MAX;
    if unit_cost <= 0.0 {
        let message = format!("{label} has a budget, and no contact costs anything");
        return cx.fail(budget.at, message, "give channels a cost, or write contacts_max");
    }
    // Tolerance for floating-point error when rounding to budget units.
    const ROUNDING_TOLERANCE: f64 = 1e-6;
    let units = (money / unit_cost + ROUNDING_TOLERANCE).min(f64::from(u32::MAX)) as u32;
    let units_per_contact = costs
        .iter()
        .map(|(name, cost)| (Name::clone(name), (cost / unit_cost - ROUNDING_TOLERANCE).ceil() as u32));
    Some(Some(ContactBudget { units, units_per_contact: units_per_contact.collect() }))
}

fn arm(
    raw: &RawArm,
    upto_bucket: u64,
    label: &str,
    arm_scope: &ArmScope<'_>,
    cx: &mut CompileContext<'_>,
) -> ExperimentArm {
    let offers = arm_scope.offers;
    let label = format!("{label}, arm {}", raw.id.value);
    let list_offers = raw.list.iter().map(|offer| (offer.value.as_str(), offer.at));
    let tested = raw.content.iter().chain(raw.variants.iter().flat_map(|variant| &variant.content));
    let tested = tested.filter(|(key, _)| step_purpose(key, arm_scope.source).is_none());
    let referenced = list_offers.chain(tested.map(|(offer, content)| (offer.as_str(), content.at)));
    referenced.clone().for_each(|(offer, _)| cx.refer("offers", offer));
    for (offer, at) in referenced.filter(|(offer, _)| !offers.contains(offer)) {
        let fix = suggest(offer, offers.iter().copied(), "name an offer of this playbook");
        cx.unresolved(at, format!("{label}: unknown offer {offer}"), fix);
    }
    if let Some(first_excess) = raw.list.get(LIST_MAX) {
        let message = format!("{label}: the list has {} offers", raw.list.len());
        cx.error(first_excess.at, message, format!("keep the best {LIST_MAX}"));
    }
    if let Some(first_excess) = raw.levers.get(LEVERS_MAX) {
        let message = format!("{label} has {} levers", raw.levers.len());
        cx.error(first_excess.lever.at, message, format!("keep {LEVERS_MAX}"));
    }
    let mut lever = |raw_lever: &RawLever| {
        let scope = arm_scope.scope_resolver.resolve(
            [&raw_lever.group, &raw_lever.family, &raw_lever.offer],
            &label,
            cx,
        );
        let percent = cx.check_range(&raw_lever.lever, -100.0, 100_000.0, format_args!("{label}: lever"))?;
        Some(ArmLever { scope, percent })
    };
    let levers = raw.levers.iter().filter_map(&mut lever).collect();
    let mut content = arm_content(&raw.content, None, &label, arm_scope, cx);
    let mut variants: BTreeMap<Name, Vec<Variant>> = BTreeMap::new();
    for variant in &raw.variants {
        for (key, translated) in arm_content(&variant.content, Some(&variant.language), &label, arm_scope, cx)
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
    let explore = raw.explore.as_ref();
    ExperimentArm {
        id: raw.id.value.as_str().into(),
        upto_bucket,
        explore: explore.and_then(|share| cx.check_range(share, 0.0, 1.0, format_args!("{label}: explore"))),
        list: raw.list.iter().map(|offer| Name::from(offer.value.as_str())).collect(),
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

/// Compiles an arm's contents in one language. Offer content is checked here, like the offer's own. Step content is checked with its
/// journey.
fn arm_content(
    raw: &BTreeMap<String, Located<Value>>,
    language: Option<&Text>,
    label: &str,
    arm_scope: &ArmScope<'_>,
    cx: &mut CompileContext<'_>,
) -> BTreeMap<Name, Contents> {
    let mut by_offer = BTreeMap::new();
    for (id, Located { value, at }) in raw {
        let offer = arm_scope.source.offers.iter().find(|offer| offer.id.value == *id);
        let purpose = match (offer, step_purpose(id, arm_scope.source)) {
            (Some(offer), _) => cx.purpose_of(offer),
            (None, Some(purpose)) => {
                id.match_indices('/').for_each(|(end, _)| cx.refer("journey", &id[..end]));
                cx.canonical_purpose(purpose)
            }
            (None, None) => continue,
        };
        let label = format!("{label}, offer {id}");
        let Value::Map(channels) = value else {
            let message = format!("{label}: the content is {}", value.kind());
            cx.error(*at, message, "write a map by channel, such as {sms: {text: ...}}");
            continue;
        };
        let located =
            channels.iter().map(|(key, value)| (key.to_string(), Located { value: value.clone(), at: *at }));
        let mut by_channel = arm_scope.texts.expand_contents(&located.collect(), &label, cx);
        let smtp = SmtpChannels::new(cx.source, offer.map_or(&[], |offer| offer.channels.as_slice()));
        if let Some(offer) = offer {
            smtp.add_mails(&mut by_channel, &BTreeMap::new(), offer.title.as_ref());
        }
        let smtp_keys = smtp.keys_sent(&by_channel, &BTreeMap::new());
        for (key, content) in &mut by_channel {
            // A step's default content goes only to the step's channel.
            let is_smtp =
                smtp_keys.contains(key) && (offer.is_some() || key != playbook::contents::ANY_CHANNEL);
            apply_layout(content, MailContext { purpose: &purpose, language, is_smtp }, &label, cx);
            if super::texts::content_key(key, cx).is_none() {
                cx.channel(key, *at, &label);
            }
        }
        if let Some(offer) = offer {
            check_templates(&by_channel, PlaceholderScope::Offer(offer), &label, cx);
        }
        by_offer.insert(cx.intern(id), contents(&by_channel, cx));
    }
    by_offer
}
