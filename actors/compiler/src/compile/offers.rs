//! The offer section: defaults, ranges, rules, values in the active KPI, affinities and templates.

use super::accepted_by;
use super::context::{CompileContext, optional};
use super::extras::extras;
use super::fit::FitRule;
use super::orders::OrderCatalogue;
use super::price_plans::PlanCatalogue;
use super::rule_names::ContactOrigin;
use super::shared_texts::SharedTexts;
use super::sites::Site;
use super::text_advice::{Channels, lint_offer_texts};
use super::texts::{PlaceholderScope, check_texts, check_title, content_key};
use super::times::{DayBound, parse_time};
use super::{partners, periods, purchases, relations};
use crate::edition::replace_name;
use crate::source::{Affinity as RawAffinity, Located, Offer as RawOffer, Source, Text};
use crate::text::{FilePosition, nearest};
use jiff::tz::TimeZone;
use playbook::affinity::{PROBABILITY_MIN, logit};
use playbook::base::case_folding::is_same_name;
use playbook::base::nearest::suggest;
use playbook::base::value::{Name, Value};
use playbook::contents::ANY_CHANNEL;
use playbook::layers::Layer;
use playbook::offer::{Offer, OfferKind, PRIOR_DEFAULT, Validity};
use playbook::vocabulary::{OWN, PURPOSES};
use playbook::{Affinity, Contents, EventType, Formula, Partner, Tag, TagKind, TagNumber, TagValue, UseCase};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Display;
use std::sync::Arc;

/// How many offers have a value in each KPI.
pub fn kpis(source: &Source) -> BTreeMap<&str, usize> {
    let mut kpis = BTreeMap::new();
    for kpi in source.offers.iter().flat_map(|offer| offer.value.keys()) {
        *kpis.entry(kpi.as_str()).or_default() += 1;
    }
    kpis
}

/// Resolves the active KPI. At least one offer must have a value in it; each offer without one gets a warning.
pub fn kpi(source: &Source, kpis: &BTreeMap<&str, usize>, cx: &mut CompileContext<'_>) -> Name {
    let keys: Vec<&str> = kpis.keys().copied().collect();
    let raw = source.kpi.clone().unwrap_or(Text { value: "clv".into(), at: FilePosition::START });
    let active = raw.value.as_str();
    if !keys.is_empty() && !kpis.contains_key(active) {
        let otherwise = format!("set kpi: {{active: ..}} to one of {}", keys.join(", "));
        let fix = suggest(active, keys, &otherwise);
        cx.error(raw.at, format!("no offer has a value in the active KPI {active}"), fix);
        return active.into();
    }
    for offer in source.offers.iter().filter(|offer| !offer.value.contains_key(active)) {
        let message = format!("offer {} has no value in the active KPI {active}", offer.id.value);
        cx.warning("no_value", offer.id.at, message, "it counts as worth 0: add the value");
    }
    active.into()
}

/// The compiled sections that offers depend on.
pub struct OfferDependencies<'a> {
    /// The active KPI.
    pub kpi: &'a str,
    /// The tenant's zone.
    pub zone: &'a TimeZone,
    /// Volume fit rules.
    pub fit_rules: &'a [FitRule],
    /// Price plans that offers may reference.
    pub plans: &'a PlanCatalogue<'a>,
    /// The declared partners.
    pub partners: &'a [Partner],
    /// The declared use cases.
    pub use_cases: &'a [UseCase],
    /// Shared texts that offers may reference.
    pub texts: &'a SharedTexts<'a>,
    /// The declared channels.
    pub channels: &'a Channels,
    /// The declared orders.
    pub orders: &'a OrderCatalogue,
    /// The declared event types.
    pub events: &'a HashMap<Name, EventType>,
}

/// All offers, sorted by id, and the affinities of each.
pub fn offers(
    source: &Source,
    dependencies: &OfferDependencies<'_>,
    cx: &mut CompileContext<'_>,
) -> (Vec<Offer>, Vec<Vec<Affinity>>) {
    cx.check_unique(source.offers.iter().map(|offer| &offer.id), "offer");
    let calendar: BTreeSet<&str> = source.calendar.iter().map(|entry| entry.id.value.as_str()).collect();
    cx.precompile(
        source
            .offers
            .iter()
            .flat_map(|offer| [&offer.eligible, &offer.applicable, &offer.suitable])
            .flatten(),
        source.offers.iter().flat_map(|offer| offer.value.values()),
    );
    let mut offers = Vec::with_capacity(source.offers.len());
    let mut affinities = Vec::with_capacity(source.offers.len());
    for raw in &source.offers {
        let label = cx.enter("offers", &raw.id.value);
        let raw = &*dependencies.texts.expand_offer(raw, cx);
        let raw = &*super::mails::apply_offer_layouts(raw, cx);
        let offer = offer(raw, dependencies, &calendar, cx);
        lint_offer_texts(raw, &offer, dependencies.channels, cx);
        offers.push(offer);
        affinities.push(raw.affinity.iter().filter_map(|term| affinity(term, &label, cx)).collect());
    }
    for catalogue in &source.catalogues {
        let Some(example) = &catalogue.example else { continue };
        cx.enter("catalogues", &catalogue.id.value);
        offer(&dependencies.texts.expand_offer(example, cx), dependencies, &calendar, cx);
    }

    relations::link(source, &mut offers, cx);
    super::replaces::link(&mut offers);
    periods::check_families(source, &offers, cx);
    purchases::check_affinities(source, &offers, &mut affinities, dependencies.partners, cx);
    (offers, affinities)
}

fn offer(
    raw: &RawOffer,
    dependencies: &OfferDependencies<'_>,
    calendar: &BTreeSet<&str>,
    cx: &mut CompileContext<'_>,
) -> Offer {
    let OfferDependencies { kpi, zone, .. } = *dependencies;
    let value_by_price = raw.value.get(kpi).filter(|_| raw.is_table_row() && raw.price.is_some());
    let value_by_price = value_by_price.map(|text| periods::in_terms_of_price(raw, text));
    let raw = &*periods::insert_monthly_price(raw, cx);
    let id = raw.id.value.as_str();
    let label = format!("offer {id}");
    let valid = validity(raw, zone, &label, cx);
    let (prior_default, prior) = priors(raw, &label, cx);
    if let Some(campaign) = &raw.campaign
        && !calendar.contains(campaign.value.as_str())
    {
        let message = format!("{label}: no calendar entry is named {}", campaign.value);
        cx.warning("unknown_campaign", campaign.at, message, "add it to the calendar, or correct the name");
    }
    check_templates(&raw.content, PlaceholderScope::Offer(raw), &label, cx);
    raw.title.iter().filter(|_| !raw.is_table_row()).for_each(|title| check_title(title, &label, cx));
    let intern_or = |text: &Option<Text>, default: &str, cx: &mut CompileContext<'_>| -> Name {
        cx.intern(text.as_ref().map_or(default, |text| text.value.as_str()))
    };
    let site = Site::Offer(raw, &[]);
    let mut offer = Offer {
        id: cx.intern(id),
        title: intern_or(&raw.title, id, cx),
        owner: owner(raw.owner.as_ref(), &label, cx),
        family: intern_or(&raw.family, id, cx),
        group: intern_or(&raw.group, "", cx),
        kind: kind(raw.kind.as_ref(), &label, cx),
        purpose: purpose(raw.purpose.as_ref(), &label, cx),
        valid,
        price: raw
            .price
            .as_ref()
            .and_then(|price| cx.check_range(price, 0.0, 1e9, format_args!("price of {label}"))),
        value: value(raw, kpi, &label, cx),
        prior_default,
        prior,
        lever: lever(raw, &label, cx),
        eligible: cx.optional_rule(raw.eligible.as_ref(), site, format_args!("{label}, eligible")),
        applicable: cx.optional_rule(raw.applicable.as_ref(), site, format_args!("{label}, applicable")),
        suitable: cx.optional_rule(raw.suitable.as_ref(), site, format_args!("{label}, suitable")),
        channels: channels(raw, &label, cx),
        content: contents(&raw.content, cx),
        extras: extras(raw, dependencies, &label, cx),
    };
    if offer.accepted_by().is_some() && (offer.suitable.is_some() || raw.suitable.is_none()) {
        let rule = accepted_by::suitable(raw, offer.accepted_by());
        offer.suitable = rule.and_then(|rule| {
            cx.rule_for_origin(ContactOrigin::Internal, &rule, format_args!("{label}, accepted_by"))
        });
    }
    if let (Some(extras), Some(text)) = (&mut offer.extras, value_by_price) {
        extras.value_by_price = cx.formula_if_valid(&text.value);
    }
    super::lasts::exclude_owners(&mut offer, raw, &label, cx);
    for (layer, written) in Layer::ALL.into_iter().zip([&raw.eligible, &raw.applicable, &raw.suitable]) {
        if written.is_none() && layer.rule(&offer).is_some() {
            offer.extras.get_or_insert_default().generated_rules.push(layer);
        }
    }
    if let Some(campaign) = &raw.campaign {
        cx.refer("calendar", &campaign.value);
        offer.extras.get_or_insert_default().campaign = Some(cx.intern(&campaign.value));
    }
    if offer.channels.is_empty() && raw.content.contains_key(ANY_CHANNEL) {
        let for_customers = dependencies.channels.iter().filter(|(_, channel)| !channel.orders_only);
        for_customers.for_each(|(id, _)| cx.refer("channels", id));
    }
    partners::check(&mut offer, raw, dependencies.partners, &label, cx);
    partners::check_purposes(&offer, raw, &label, cx);
    offer
}

fn channels(raw: &RawOffer, label: &str, cx: &mut CompileContext<'_>) -> Arc<[Name]> {
    let channels = raw.channels.iter().filter_map(|name| cx.channel(&name.value, name.at, label));
    let channels: Vec<Name> = channels.collect();
    cx.intern_list(&channels)
}

fn validity(raw: &RawOffer, zone: &TimeZone, label: &str, cx: &mut CompileContext<'_>) -> Validity {
    let from = raw.valid_from.as_ref().and_then(|text| parse_time(text, DayBound::Start, zone, label, cx));
    let to = raw.valid_to.as_ref().and_then(|text| parse_time(text, DayBound::End, zone, label, cx));
    if let (Some(from), Some(to), Some(text)) = (from, to, &raw.valid_to)
        && from >= to
    {
        cx.error(
            text.at,
            format!("{label} is valid to {}, which is before its start", text.value),
            "change the dates",
        );
    }
    Validity::new(from, to)
}

fn owner(text: Option<&Text>, label: &str, cx: &mut CompileContext<'_>) -> Name {
    let Some(text) = text else { return cx.intern(OWN) };
    let vocabulary = cx.vocabulary;
    let owner = vocabulary.owners.find(&text.value).map_or(text.value.as_str(), |canonical| &**canonical);
    if owner != OWN && owner.strip_prefix("partner:").is_none_or(str::is_empty) {
        cx.unresolved(text.at, format!("{label}: unknown owner {}", text.value), "write own or partner:NAME");
    }
    cx.intern(owner)
}

fn kind(text: Option<&Text>, label: &str, cx: &mut CompileContext<'_>) -> OfferKind {
    text.and_then(|text| cx.keyword(text, label, &OfferKind::NAMES)).unwrap_or(OfferKind::Offer)
}

/// A misspelt purpose would bypass consent and caps, so a near match of a known one is an error.
fn purpose(text: Option<&Text>, label: &str, cx: &mut CompileContext<'_>) -> Name {
    let Some(text) = text else { return cx.intern("marketing") };
    if !PURPOSES.iter().any(|purpose| is_same_name(purpose, &text.value)) {
        let message = format!("{label}: {} is not a known purpose", text.value);
        match nearest(&text.value, PURPOSES) {
            Some(suggestion) => {
                cx.report_unknown_name(text.at, message, format!("did you mean {suggestion}?"));
            }
            None => cx.warning(
                "unknown_purpose",
                text.at,
                message,
                format!("known values are {}", PURPOSES.join(", ")),
            ),
        }
    }
    cx.canonical_purpose(text)
}

/// Checks every value formula and returns the active KPI's.
fn value(raw: &RawOffer, kpi: &str, label: &str, cx: &mut CompileContext<'_>) -> Option<Formula> {
    let mut active = None;
    for (key, text) in raw.value.iter() {
        let price = raw.price.as_ref().filter(|_| raw.catalogue().is_some());
        let priced =
            price.and_then(|price| replace_name(&text.value, "c.price", &format!("{:?}", price.value)));
        let priced = priced.map(|value| Text { value, at: text.at });
        let site = Site::Offer(raw, &[]);
        let formula =
            cx.number_formula(priced.as_ref().unwrap_or(text), site, format_args!("{label}, value in {key}"));
        if key == kpi {
            active = formula;
        }
    }
    active
}

/// Such a plan stays in its catalogue for its holders, whether or not its price is known.
pub fn is_former_plan(raw: &RawOffer) -> bool {
    let replaces = raw.extras.as_ref().and_then(|extras| extras.replaces.as_ref());
    raw.valid_to.is_some() && replaces.is_some_and(|replaces| replaces.value == "family")
}

fn priors(raw: &RawOffer, label: &str, cx: &mut CompileContext<'_>) -> (f64, Box<[(Name, f64)]>) {
    let mut default = PRIOR_DEFAULT;
    let mut by_channel = Vec::new();
    for (key, number) in raw.prior.iter() {
        let Some(probability) = probability(number, format_args!("prior {key} of {label}"), cx) else {
            continue;
        };
        if key == "default" {
            default = probability;
        } else if let Some(channel) = cx.channel(key, number.at, label) {
            by_channel.push((channel, probability));
        }
    }
    (default, by_channel.into())
}

fn probability(
    number: &Located<f64>,
    label: impl Display + Copy,
    cx: &mut CompileContext<'_>,
) -> Option<f64> {
    if number.value > 0.0 && number.value < 1.0 {
        return Some(number.value.clamp(PROBABILITY_MIN, 1.0 - PROBABILITY_MIN));
    }
    cx.fail(
        number.at,
        format!("{label} is {}", number.value),
        "give a probability between 0 and 1, both excluded",
    )
}

fn lever(raw: &RawOffer, label: &str, cx: &mut CompileContext<'_>) -> f64 {
    let lever = raw.lever.as_ref();
    lever
        .and_then(|lever| cx.check_range(lever, -100.0, 100_000.0, format_args!("lever of {label}")))
        .unwrap_or(0.0)
}

fn affinity(raw: &RawAffinity, label: &str, cx: &mut CompileContext<'_>) -> Option<Affinity> {
    if let Some(product) = &raw.bought {
        return purchases::affinity(raw, product, label, cx);
    }

    let label = format_args!("{label}, affinity {}", raw.tag.value);
    let tag = cx.tag(&raw.tag, label)?;
    let weight = cx.check_range(&raw.weight, -1000.0, 1000.0, format_args!("{label}: weight"))?;
    let curve_parameter = [&raw.center, &raw.scale, &raw.mean].into_iter().flatten().next();
    match (&raw.equals, curve_parameter) {
        (Some(equals), None) => {
            let value = equal_value(&equals.value, equals.at, tag, label, cx)?;
            Some(Affinity::Equals { tag: tag.number, weight, value })
        }
        (Some(_), Some(parameter)) => cx.fail(
            parameter.at,
            format!("{label} has equals and a curve"),
            "keep equals, or center and scale",
        ),
        (None, _) => curve(raw, tag, weight, label, cx),
    }
}

fn curve(
    raw: &RawAffinity,
    tag: &Tag,
    weight: f64,
    label: impl Display + Copy,
    cx: &mut CompileContext<'_>,
) -> Option<Affinity> {
    if !matches!(tag.kind, TagKind::Int | TagKind::Number) {
        let message = format!("{label}: the tag is {}, not a number", tag.kind.as_str());
        return cx.fail(raw.tag.at, message, "use equals");
    }
    let (Some(center), Some(scale)) = (&raw.center, &raw.scale) else {
        return cx.fail(raw.tag.at, format!("{label} lacks center or scale"), "add both, or use equals");
    };
    if scale.value == 0.0 {
        return cx.fail(
            scale.at,
            format!("{label}: scale is 0"),
            "give the width of a step, such as a standard deviation",
        );
    }
    let mean = optional(&raw.mean, |mean| probability(mean, format_args!("{label}: mean"), cx))?;
    let mean_logit = mean.map_or(0.0, logit);
    Some(Affinity::Number { tag: tag.number, weight, center: center.value, scale: scale.value, mean_logit })
}

/// The value an affinity compares a tag with, in the tag's own type.
fn equal_value(
    value: &Value,
    at: FilePosition,
    tag: &Tag,
    label: impl Display + Copy,
    cx: &mut CompileContext<'_>,
) -> Option<TagValue> {
    match (tag.kind, value) {
        (TagKind::Int, Value::Int(value)) => Some(TagValue::Int(*value)),
        (TagKind::Number, Value::Int(value)) => Some(TagValue::Number(*value as f64)),
        (TagKind::Number, Value::Number(value)) => Some(TagValue::Number(*value)),
        (TagKind::Bool, Value::Bool(value)) => Some(TagValue::Bool(*value)),
        (TagKind::Text, Value::Text(value)) => Some(TagValue::Text(value.as_str().into())),
        (TagKind::Time, Value::Text(value)) => {
            let timestamp = cx.timestamp(value, at);
            if timestamp.is_none() {
                cx.error(at, format!("{label}: {value} is not a time"), "write 2026-01-31T12:00:00Z");
            }
            timestamp.map(TagValue::Time)
        }
        (TagKind::Enum, Value::Text(text)) => enum_value(text, at, tag.number, label, cx),
        (kind, value) => {
            let message = format!("{label}: equals is {}, and the tag is {}", value.kind(), kind.as_str());
            cx.fail(at, message, "give a value of the tag's type")
        }
    }
}

fn enum_value(
    text: &str,
    at: FilePosition,
    tag: TagNumber,
    label: impl Display + Copy,
    cx: &mut CompileContext<'_>,
) -> Option<TagValue> {
    let dictionary = cx.dictionary();
    if let Some(value) = dictionary.enum_value_ignoring_case(tag, text) {
        return Some(TagValue::Enum(value));
    }
    let values = dictionary.enum_values(tag);
    let fix = suggest(text, values.iter().map(|value| &**value), "use one of the tag's values");
    let id = dictionary.id(tag).cloned().unwrap_or_default();
    cx.tag_error(at, &id, format!("{label}: {text} is not a value of the tag"), fix);
    None
}

/// Compiles contents, keyed by the canonical spelling of channel and placement.
pub fn contents(raw: &BTreeMap<String, Located<Value>>, cx: &mut CompileContext<'_>) -> Contents {
    let canonical_key = |key: &String| content_key(key, cx).unwrap_or_else(|| key.as_str().into());
    let keys: Vec<Name> = raw.keys().map(canonical_key).collect();
    let contents = Contents::new(keys.iter().zip(raw.values()).map(|(key, value)| (&**key, &value.value)));
    cx.large_contents.extend(contents.large());
    contents
}

/// Checks the channels and the placeholders of contents.
pub fn check_templates(
    raw: &BTreeMap<String, Located<Value>>,
    scope: PlaceholderScope<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    for (key, content) in raw {
        if content_key(key, cx).is_none() {
            cx.warning(
                "unknown_channel",
                content.at,
                format!("{label}: content for the unknown channel {key}"),
                "correct the name",
            );
        }
        let label = format_args!("{label}, content of {key}");
        check_texts(&content.value, content.at, label, scope, cx);
    }
}
