//! The offer section: defaults, ranges, rules, values in the active KPI, affinities and templates.

use super::accepted_by;
use super::context::LookUp;
use super::extras::{FitRule, extras};
use super::orders::OrderCatalogue;
use super::price_plans::PlanCatalogue;
use super::shared_texts::SharedTexts;
use super::text_advice::{Channels, advise_offer};
use super::texts::{Names, OfferWords, check_texts, check_title, content_key};
use super::times::{Edge, moment};
use super::{partners, relations};
use crate::source::{Affinity as WrittenAffinity, Located, Offer as WrittenOffer, Source, Text};
use crate::text::{FilePosition, nearest};
use jiff::tz::TimeZone;
use playbook::base::case_folding::is_same_name;
use playbook::base::nearest::suggest;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::offer::{Offer, OfferKind, Validity};
use playbook::vocabulary::{OWN, PURPOSES};
use playbook::{Affinity, Contents, EventType, Formula, Partner, Tag, TagKind, TagNumber, TagValue, UseCase};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Display;
use std::sync::Arc;

/// Minimum distance of a probability from 0 and 1, where log-odds are infinite.
const PROBABILITY_MIN: f64 = 1e-6;
/// The prior of an offer that declares none.
const PRIOR_DEFAULT: f64 = 0.01;

/// How many offers have a value in each KPI.
pub fn kpis(source: &Source) -> BTreeMap<&str, usize> {
    let mut kpis = BTreeMap::new();
    for kpi in source.offers.iter().flat_map(|offer| offer.value.keys()) {
        *kpis.entry(kpi.as_str()).or_default() += 1;
    }
    kpis
}

/// The active KPI. Some offer must have a value in it, and those that have none are named.
pub fn kpi(source: &Source, kpis: &BTreeMap<&str, usize>, look_up: &mut LookUp<'_>) -> Name {
    let keys: BTreeSet<&str> = kpis.keys().copied().collect();
    let written =
        source.kpi.clone().unwrap_or(Text { value: "clv".into(), at: FilePosition { file: 0, line: 1 } });
    let active = written.value.as_str();
    if !keys.is_empty() && !keys.contains(active) {
        let fix = match nearest(active, keys.iter().copied()) {
            Some(near) => format!("did you mean {near}?"),
            None => format!(
                "set kpi: {{active: ..}} to one of {}",
                keys.into_iter().collect::<Vec<_>>().join(", ")
            ),
        };
        look_up.error(written.at, format!("no offer has a value in the active KPI {active}"), fix);
        return active.into();
    }
    for offer in source.offers.iter().filter(|offer| !offer.value.contains_key(active)) {
        let what = format!("offer {} has no value in the active KPI {active}", offer.id.value);
        look_up.warning(offer.id.at, what, "it counts as worth 0: add the value");
    }
    active.into()
}

/// The compiled sections that offers depend on.
pub struct OfferDependencies<'a> {
    /// The active KPI.
    pub kpi: &'a str,
    /// The tenant's zone.
    pub zone: &'a TimeZone,
    /// Rules about volumes.
    pub fits: &'a [FitRule],
    /// Plans that offers may name.
    pub plans: &'a PlanCatalogue<'a>,
    /// The declared partners.
    pub partners: &'a [Partner],
    /// The declared use cases.
    pub use_cases: &'a [UseCase],
    /// Texts that offers may name.
    pub texts: &'a SharedTexts<'a>,
    /// How customers are reached.
    pub channels: &'a Channels,
    /// The declared orders.
    pub orders: &'a OrderCatalogue,
    /// The declared event types.
    pub events: &'a HashMap<Name, EventType>,
}

/// All offers, sorted by id, and the affinities of each.
pub fn offers(
    source: &Source,
    around: &OfferDependencies<'_>,
    look_up: &mut LookUp<'_>,
) -> (Vec<Offer>, Vec<Vec<Affinity>>) {
    look_up.unique(source.offers.iter().map(|offer| &offer.id), "offer");
    let calendar: BTreeSet<&str> = source.calendar.iter().map(|entry| entry.id.value.as_str()).collect();
    look_up.compile_ahead(
        source
            .offers
            .iter()
            .flat_map(|offer| [&offer.eligible, &offer.applicable, &offer.suitable])
            .flatten(),
        source.offers.iter().flat_map(|offer| offer.value.values()),
    );
    let mut offers = Vec::with_capacity(source.offers.len());
    let mut affinities = Vec::with_capacity(source.offers.len());
    for written in &source.offers {
        let written = &*around.texts.put_into_offer(written, look_up);
        let written = &*super::mails::lay_out_offer(written, look_up);
        let offer = offer(written, around, &calendar, look_up);
        advise_offer(written, &offer, around.channels, look_up);
        offers.push(offer);
        let about = format!("offer {}", written.id.value);
        affinities.push(written.affinity.iter().filter_map(|term| affinity(term, &about, look_up)).collect());
    }
    relations::link(source, &mut offers, look_up);
    (offers, affinities)
}

fn offer(
    written: &WrittenOffer,
    around: &OfferDependencies<'_>,
    calendar: &BTreeSet<&str>,
    look_up: &mut LookUp<'_>,
) -> Offer {
    let OfferDependencies { kpi, zone, .. } = *around;
    let id = written.id.value.as_str();
    let about = format!("offer {id}");
    let valid = validity(written, zone, &about, look_up);
    let (prior_default, prior) = priors(written, &about, look_up);
    if let Some(campaign) = &written.campaign
        && !calendar.contains(campaign.value.as_str())
    {
        let what = format!("{about}: no calendar entry is named {}", campaign.value);
        look_up.warning(campaign.at, what, "add it to the calendar, or correct the name");
    }
    templates(&written.content, names_of(written), &about, look_up);
    written.title.iter().for_each(|title| check_title(title, &about, look_up));
    let named = |text: &Option<Text>, default: &str, look_up: &mut LookUp<'_>| -> Name {
        look_up.name(text.as_ref().map_or(default, |text| text.value.as_str()))
    };
    let mut offer = Offer {
        id: look_up.name(id),
        title: named(&written.title, id, look_up),
        owner: owner(written.owner.as_ref(), &about, look_up),
        family: named(&written.family, id, look_up),
        group: named(&written.group, "", look_up),
        kind: kind(written.kind.as_ref(), &about, look_up),
        purpose: purpose(written.purpose.as_ref(), &about, look_up),
        valid,
        price: written
            .price
            .as_ref()
            .and_then(|price| look_up.within(price, 0.0, 1e9, format_args!("price of {about}"))),
        value: value(written, kpi, &about, look_up),
        prior_default,
        prior,
        lever: lever(written, &about, look_up),
        eligible: look_up.rule_if_any(written.eligible.as_ref(), format_args!("{about}, eligible")),
        applicable: look_up.rule_if_any(written.applicable.as_ref(), format_args!("{about}, applicable")),
        suitable: look_up.rule_if_any(written.suitable.as_ref(), format_args!("{about}, suitable")),
        channels: channels(written, &about, look_up),
        content: contents(&written.content, look_up),
        extras: extras(written, around, &about, look_up),
    };
    if offer.accepted_by().is_some() && (offer.suitable.is_some() || written.suitable.is_none()) {
        let rule = accepted_by::suitable(written, offer.accepted_by());
        offer.suitable = look_up.rule_if_any(rule.as_ref(), format_args!("{about}, accepted_by"));
    }
    if let Some(campaign) = &written.campaign {
        offer.extras.get_or_insert_default().campaign = Some(look_up.name(&campaign.value));
    }
    partners::check(&mut offer, written, around.partners, &about, look_up);
    partners::check_purposes(&offer, written, &about, look_up);
    offer
}

fn channels(written: &WrittenOffer, about: &str, look_up: &mut LookUp<'_>) -> Arc<[Name]> {
    let named = written.channels.iter().filter_map(|name| look_up.channel(&name.value, name.at, about));
    let named: Vec<Name> = named.collect();
    look_up.list(&named)
}

fn validity(written: &WrittenOffer, zone: &TimeZone, about: &str, look_up: &mut LookUp<'_>) -> Validity {
    let from = written.valid_from.as_ref().and_then(|text| moment(text, Edge::First, zone, about, look_up));
    let to = written.valid_to.as_ref().and_then(|text| moment(text, Edge::Last, zone, about, look_up));
    if let (Some(from), Some(to), Some(text)) = (from, to, &written.valid_to)
        && from >= to
    {
        look_up.error(
            text.at,
            format!("{about} is valid to {}, which is before its start", text.value),
            "change the dates",
        );
    }
    Validity::new(from, to)
}

fn owner(text: Option<&Text>, about: &str, look_up: &mut LookUp<'_>) -> Name {
    let Some(text) = text else { return look_up.name(OWN) };
    let vocabulary = look_up.vocabulary;
    let owner = vocabulary.owners.find(&text.value).map_or(text.value.as_str(), |known| &**known);
    if owner != OWN && owner.strip_prefix("partner:").is_none_or(str::is_empty) {
        look_up.error(text.at, format!("{about}: unknown owner {}", text.value), "write own or partner:NAME");
    }
    look_up.name(owner)
}

fn kind(text: Option<&Text>, about: &str, look_up: &mut LookUp<'_>) -> OfferKind {
    text.and_then(|text| look_up.word(text, about, &OfferKind::NAMES)).unwrap_or(OfferKind::Offer)
}

/// A misspelt purpose would bypass consent and caps, so a near match of a known one is an error.
fn purpose(text: Option<&Text>, about: &str, look_up: &mut LookUp<'_>) -> Name {
    let Some(text) = text else { return look_up.name("marketing") };
    if !PURPOSES.iter().any(|known| is_same_name(known, &text.value)) {
        let what = format!("{about}: {} is not a known purpose", text.value);
        match nearest(&text.value, PURPOSES) {
            Some(near) => look_up.unknown_word(text.at, what, format!("did you mean {near}?")),
            None => look_up.warning(text.at, what, format!("known values are {}", PURPOSES.join(", "))),
        }
    }
    look_up.canonical_purpose(text)
}

/// Every formula is checked, the one of the active KPI is kept.
fn value(written: &WrittenOffer, kpi: &str, about: &str, look_up: &mut LookUp<'_>) -> Option<Formula> {
    let mut active = None;
    for (key, text) in &written.value {
        let formula = look_up.number(text, format_args!("{about}, value in {key}"));
        if key == kpi {
            active = formula;
        }
    }
    active
}

fn priors(written: &WrittenOffer, about: &str, look_up: &mut LookUp<'_>) -> (f64, Box<[(Name, f64)]>) {
    let mut default = PRIOR_DEFAULT;
    let mut by_channel = Vec::new();
    for (key, number) in &written.prior {
        let Some(probability) = probability(number, format_args!("prior {key} of {about}"), look_up) else {
            continue;
        };
        if key == "default" {
            default = probability;
        } else if let Some(channel) = look_up.channel(key, number.at, about) {
            by_channel.push((channel, probability));
        }
    }
    (default, by_channel.into())
}

fn probability(number: &Located<f64>, about: impl Display + Copy, look_up: &mut LookUp<'_>) -> Option<f64> {
    if number.value > 0.0 && number.value < 1.0 {
        return Some(number.value.clamp(PROBABILITY_MIN, 1.0 - PROBABILITY_MIN));
    }
    look_up.fail(
        number.at,
        format!("{about} is {}", number.value),
        "give a probability between 0 and 1, both excluded",
    )
}

fn lever(written: &WrittenOffer, about: &str, look_up: &mut LookUp<'_>) -> f64 {
    let lever = written.lever.as_ref();
    lever
        .and_then(|lever| look_up.within(lever, -100.0, 100_000.0, format_args!("lever of {about}")))
        .unwrap_or(0.0)
}

fn affinity(written: &WrittenAffinity, about: &str, look_up: &mut LookUp<'_>) -> Option<Affinity> {
    let about = format_args!("{about}, affinity {}", written.tag.value);
    let tag = look_up.tag(&written.tag, about)?;
    let weight = look_up.within(&written.weight, -1000.0, 1000.0, format_args!("{about}: weight"))?;
    let shape = [&written.center, &written.scale, &written.mean].into_iter().flatten().next();
    match (&written.equals, shape) {
        (Some(equals), None) => {
            let value = equal_value(&equals.value, equals.at, tag, about, look_up)?;
            Some(Affinity::Equals { tag: tag.number, weight, value })
        }
        (Some(_), Some(shape)) => look_up.fail(
            shape.at,
            format!("{about} has equals and a curve"),
            "keep equals, or center and scale",
        ),
        (None, _) => curve(written, tag, weight, about, look_up),
    }
}

fn curve(
    written: &WrittenAffinity,
    tag: &Tag,
    weight: f64,
    about: impl Display + Copy,
    look_up: &mut LookUp<'_>,
) -> Option<Affinity> {
    if !matches!(tag.kind, TagKind::Int | TagKind::Number) {
        let what = format!("{about}: the tag is {}, not a number", tag.kind.as_str());
        return look_up.fail(written.tag.at, what, "use equals");
    }
    let (Some(center), Some(scale)) = (&written.center, &written.scale) else {
        return look_up.fail(
            written.tag.at,
            format!("{about} lacks center or scale"),
            "add both, or use equals",
        );
    };
    if scale.value == 0.0 {
        return look_up.fail(
            scale.at,
            format!("{about}: scale is 0"),
            "give the width of a step, such as a standard deviation",
        );
    }
    let mean_logit = match &written.mean {
        Some(mean) => {
            let mean = probability(mean, format_args!("{about}: mean"), look_up)?;
            (mean / (1.0 - mean)).ln()
        }
        None => 0.0,
    };
    Some(Affinity::Number { tag: tag.number, weight, center: center.value, scale: scale.value, mean_logit })
}

/// The value an affinity compares a tag with, in the tag's own type.
fn equal_value(
    value: &Value,
    at: FilePosition,
    tag: &Tag,
    about: impl Display + Copy,
    look_up: &mut LookUp<'_>,
) -> Option<TagValue> {
    match (tag.kind, value) {
        (TagKind::Int, Value::Int(value)) => Some(TagValue::Int(*value)),
        (TagKind::Number, Value::Int(value)) => Some(TagValue::Number(*value as f64)),
        (TagKind::Number, Value::Number(value)) => Some(TagValue::Number(*value)),
        (TagKind::Bool, Value::Bool(value)) => Some(TagValue::Bool(*value)),
        (TagKind::Text, Value::Text(value)) => Some(TagValue::Text(value.as_str().into())),
        (TagKind::Time, Value::Text(value)) => {
            let at_time = Timestamp::parse(value);
            if at_time.is_none() {
                look_up.error(at, format!("{about}: {value} is not a time"), "write 2026-01-31T12:00:00Z");
            }
            at_time.map(TagValue::Time)
        }
        (TagKind::Enum, Value::Text(text)) => enum_value(text, at, tag.number, about, look_up),
        (kind, value) => {
            let what = format!("{about}: equals is {}, and the tag is {}", value.kind(), kind.as_str());
            look_up.fail(at, what, "give a value of the tag's type")
        }
    }
}

fn enum_value(
    text: &str,
    at: FilePosition,
    tag: TagNumber,
    about: impl Display + Copy,
    look_up: &mut LookUp<'_>,
) -> Option<TagValue> {
    let dictionary = look_up.dictionary();
    if let Some(value) = dictionary.enum_value_ignoring_case(tag, text) {
        return Some(TagValue::Enum(value));
    }
    let values = dictionary.enum_values(tag);
    let fix = suggest(text, values.iter().map(|value| &**value), "use one of the tag's values");
    look_up.fail(at, format!("{about}: {text} is not a value of the tag"), fix)
}

/// Contents by channel and placement, each as the playbook writes it.
pub fn contents(written: &BTreeMap<String, Located<Value>>, look_up: &mut LookUp<'_>) -> Contents {
    let spelt = |key: &String| content_key(key, look_up).unwrap_or_else(|| key.as_str().into());
    let keys: Vec<Name> = written.keys().map(spelt).collect();
    let contents =
        Contents::new(keys.iter().zip(written.values()).map(|(key, value)| (&**key, &value.value)));
    look_up.large_contents.extend(contents.large());
    contents
}

/// Checks the channels and the placeholders of contents.
pub fn templates(
    written: &BTreeMap<String, Located<Value>>,
    names: Names<'_>,
    about: &str,
    look_up: &mut LookUp<'_>,
) {
    for (key, content) in written {
        if content_key(key, look_up).is_none() {
            look_up.warning(
                content.at,
                format!("{about}: content for the unknown channel {key}"),
                "correct the name",
            );
        }
        let about = format_args!("{about}, content of {key}");
        check_texts(&content.value, content.at, about, names, look_up);
    }
}

/// What the texts of an offer may name.
pub fn names_of(offer: &WrittenOffer) -> Names<'static> {
    let extras = offer.extras.as_deref();
    Names::Offer(OfferWords {
        has_plan: extras.is_some_and(|it| it.price_plan.is_some()),
        has_target: extras.and_then(|it| it.accepted_by.as_ref()).is_some_and(|it| it.at_least.is_some()),
        has_price: offer.price.is_some(),
    })
}
