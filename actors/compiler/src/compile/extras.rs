//! Compiles the optional parts of an offer: specs, location, hours, trigger, partner payment and variants.
//!
//! For relations, see [`super::relations`]. For partners' access to tags, see [`super::partners`].

use super::accepted_by::accepted_by;
use super::context::CompileContext;
use super::languages::check_language;
use super::offers::{OfferDependencies, contents};
use super::order_texts::order_texts;
use super::texts::{PlaceholderScope, check_texts, check_title, content_key};
use super::times::{DAYS, date, span};
use super::{orders, price_plans};
use crate::source::{Located, Offer as RawOffer, Text, extras as raw};
use jiff::tz::TimeZone;
use playbook::arms::BUCKETS;
use playbook::base::limits::RESPONSE_WINDOW_MS_MAX;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::base::zones::find_zone;
use playbook::extras::{GeoCircle, OpenHours, Relations, ResponseWindows, Trigger, TriggerTime, Variant};
use playbook::{Extras, TagKind, UseCase};
use std::collections::BTreeMap;

/// Half the earth's circumference.
const WITHIN_M_MAX: f64 = 20_040_000.0;

/// The offer's use case. One that admits everybody needs no check and is omitted.
pub(super) fn use_case(
    id: &Text,
    use_cases: &[UseCase],
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<UseCase> {
    let id =
        cx.resolve(("use_cases", "use case"), id, use_cases.iter().map(|use_case| &*use_case.id), label)?;
    let found = use_cases.iter().find(|use_case| use_case.id == id)?;
    (found.upto_bucket < BUCKETS).then(|| found.clone())
}

/// Compiles the optional parts of an offer. Relations are copied, and resolved later.
pub fn extras(
    offer: &RawOffer,
    dependencies: &OfferDependencies<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Box<Extras>> {
    let raw = offer.extras.as_deref()?;
    let raw_location = raw.place.as_ref();
    let accepted_by = accepted_by(offer, dependencies, label, cx);
    let volume = raw
        .volume
        .as_ref()
        .and_then(|volume| cx.check_range(volume, 0.0, 1e15, format_args!("volume of {label}")));
    let specs = specs(raw, label, cx);
    Some(Box::new(Extras {
        campaign: None,
        relations: Relations {
            requires: names(&raw.requires),
            excludes: names(&raw.excludes),
            follows: names(&raw.follows),
            components: names(&raw.components),
            ..Relations::default()
        },
        volume_fits: super::fit::fits(offer, volume, &specs, dependencies.fit_rules),
        volume,
        specs,
        price_plan: price_plans::resolve(offer, dependencies.plans, label, cx),
        location: raw_location.and_then(|raw_location| location(raw_location, label, cx)),
        hours: raw.hours.iter().filter_map(|raw_hours| hours(raw_hours, label, cx)).collect(),
        zone: raw_location
            .and_then(|raw_location| raw_location.zone.as_ref())
            .and_then(|name| zone(name, label, cx)),
        trigger: raw.trigger.as_ref().and_then(|raw_trigger| trigger(raw_trigger, label, cx)),
        partner_pays: partner_pays(offer, raw, label, cx),
        repeat_after_ms: raw.repeat_after.as_ref().and_then(|text| cx.duration(text, label)),
        cost: raw
            .cost
            .as_ref()
            .and_then(|cost| cx.check_range(cost, 0.0, 1e9, format_args!("cost of {label}"))),
        audience_min: audience_min(raw.audience_min.as_ref(), label, cx),
        variants: raw
            .variants
            .iter()
            .map(|raw_variant| variant(raw_variant, PlaceholderScope::Offer(offer), label, cx))
            .collect(),
        journey_only: raw.journey_only.as_ref().is_some_and(|flag| flag.value),
        campaign_only: raw.campaign_only.as_ref().is_some_and(|flag| flag.value),
        use_case: raw.use_case.as_ref().and_then(|id| use_case(id, dependencies.use_cases, label, cx)),
        response_windows: match &accepted_by {
            Some(rule) => ResponseWindows { default_ms: Some(rule.within_ms), by_channel: Vec::new() },
            None => response_windows(raw, label, cx),
        },
        accepted_by,
        generated_rules: Vec::new(),
        lasts_ms: raw.lasts.as_ref().and_then(|text| super::lasts::lasts_ms(text, label, cx)).unwrap_or(0),
        period: raw.period.as_ref().and_then(|text| super::periods::period(text, label, cx)),
        replacement: super::replaces::replacement(offer, raw, label, cx),
        catalogue: raw.catalogue.as_ref().map(|catalogue| cx.intern(&catalogue.id)),
        is_table_row: offer.is_table_row(),
        value_by_price: None,
        is_kept_from_learning: raw.learn.as_ref().is_some_and(|flag| !flag.value),
        order: raw.order.as_ref().and_then(|id| orders::resolve(id, dependencies.orders, label, cx)),
        order_texts: order_texts(
            [raw.on_done.as_deref(), raw.on_failed.as_deref()],
            dependencies.texts,
            label,
            cx,
        ),
    }))
}

fn specs(raw: &raw::Extras, label: &str, cx: &mut CompileContext<'_>) -> BTreeMap<Name, f64> {
    let spec = |(name, number): (&String, &Located<f64>)| {
        let is_name = name.starts_with(|ch: char| ch.is_ascii_alphabetic())
            && name.chars().all(|ch| ch.is_ascii_alphanumeric() || ch == '_');
        if !is_name {
            let message = format!("{label}: a rule can't name the spec {name}");
            return cx.fail(number.at, message, "use a letter, and then letters, digits and _");
        }
        Some((cx.intern(name), cx.check_range(number, -1e15, 1e15, format_args!("spec {name} of {label}"))?))
    };
    raw.specs.iter().filter_map(spec).collect()
}

fn response_windows(raw: &raw::Extras, label: &str, cx: &mut CompileContext<'_>) -> ResponseWindows {
    let label = format!("{label}, answer_within");
    let mut windows = ResponseWindows::default();
    for (channel, text) in &raw.answer_within {
        let Some(ms) = cx.duration(text, &label) else { continue };
        if ms > RESPONSE_WINDOW_MS_MAX {
            let fix = format!("give a time of at most {}d", RESPONSE_WINDOW_MS_MAX / DAY_MS);
            cx.error(text.at, format!("{label} is {}", text.value), fix);
        } else if channel == "default" {
            windows.default_ms = Some(ms);
        } else if let Some(channel) = cx.channel(channel, text.at, &label) {
            windows.by_channel.push((channel, ms));
        }
    }
    windows
}

fn names(texts: &[Text]) -> Vec<Name> {
    texts.iter().map(|text| text.value.as_str().into()).collect()
}

fn location(raw: &raw::Place, label: &str, cx: &mut CompileContext<'_>) -> Option<GeoCircle> {
    let lat = cx.check_range(&raw.lat, -90.0, 90.0, format_args!("lat of {label}"));
    let lon = cx.check_range(&raw.lon, -180.0, 180.0, format_args!("lon of {label}"));
    let within_m = cx.check_range(&raw.within_m, 0.0, WITHIN_M_MAX, format_args!("within_m of {label}"));
    Some(GeoCircle { lat: lat?, lon: lon?, within_m: within_m? })
}

fn zone(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<TimeZone> {
    let zone = find_zone(&text.value);
    if zone.is_none() {
        let message = format!("{label}: unknown time zone {}", text.value);
        cx.error(text.at, message, "write an IANA name, such as Europe/Berlin");
    }
    zone
}

fn hours(raw: &raw::OpenHours, label: &str, cx: &mut CompileContext<'_>) -> Option<OpenHours> {
    let label = format!("{label}, hours");
    if raw.local.is_empty() {
        return cx.fail(raw.position.at, format!("{label} specify no time"), "add local: [\"10:00-20:00\"]");
    }
    Some(OpenHours {
        local: raw.local.iter().filter_map(|text| span(text, &label, cx)).collect(),
        days: raw.days.iter().filter_map(|text| cx.keyword(text, &label, &DAYS)).collect(),
        holidays: raw.holidays.iter().filter_map(|text| date(text, &label, cx)).collect(),
    })
}

fn trigger(raw: &raw::Trigger, label: &str, cx: &mut CompileContext<'_>) -> Option<Trigger> {
    let label = format!("{label}, trigger");
    let ttl_ms = cx.duration(&raw.lives, &label);
    let at = match (raw.at.value.strip_prefix("t."), raw.at.value.strip_prefix("c.")) {
        (Some(id), _) => {
            let id = Text { value: id.to_owned(), at: raw.at.at };
            let tag = cx.tag(&id, &label)?;
            if tag.kind != TagKind::Time {
                let message = format!("{label}: tag {} is {}, not a time", tag.id, tag.kind.as_str());
                cx.error(raw.at.at, message, "name a tag of type time");
            }
            TriggerTime::Tag(tag.number)
        }
        (_, Some(path)) if !path.is_empty() => TriggerTime::Context(path.into()),
        _ => {
            let message = format!("{label}: {} is neither a tag nor a context field", raw.at.value);
            return cx.fail(raw.at.at, message, "write t.<tag> or c.<field>");
        }
    };
    Some(Trigger { at, ttl_ms: ttl_ms? })
}

fn partner_pays(
    offer: &RawOffer,
    raw: &raw::Extras,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<f64> {
    if let (Some(text), None) = (&raw.repeat_after, &raw.partner_pays) {
        cx.error(text.at, format!("{label} has repeat_after, but no partner_pays"), "remove it");
    }
    let amount = raw.partner_pays.as_ref()?;
    if offer.owner.as_ref().is_none_or(|owner| owner.value == "own") {
        let message = format!("{label} is not a partner offer, but has partner_pays");
        cx.error(amount.at, message, "remove it, or name the owner as partner:NAME");
    }
    cx.check_range(amount, 0.0, 1e9, format_args!("partner_pays of {label}"))
}

/// Validates `audience_min`, which defaults to 0.
pub fn audience_min(raw: Option<&Located<i64>>, label: &str, cx: &mut CompileContext<'_>) -> u64 {
    let Some(raw) = raw else { return 0 };
    u64::try_from(raw.value).unwrap_or_else(|_| {
        let message = format!("audience_min of {label} is {}", raw.value);
        cx.error(raw.at, message, "give a number from 0");
        0
    })
}

fn variant(
    raw: &raw::Variant,
    names: PlaceholderScope<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Variant {
    raw.language.iter().for_each(|language| check_language(language, cx));
    if raw.language.is_none() && raw.tone.is_none() {
        let message = format!("{label}: a variant names neither language nor tone");
        cx.error(raw.position.at, message, "add language: de or tone: casual");
    }
    for (channel, content) in &raw.content {
        if content_key(channel, cx).is_none() {
            cx.channel(channel, content.at, format_args!("{label}, variant"));
        }
        let label = format!("{label}, variant, content of {channel}");
        check_texts(&content.value, content.at, &label, names, cx);
    }
    raw.title.iter().for_each(|title| check_title(title, label, cx));
    let to_name = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
    let content = contents(&raw.content, cx);
    Variant {
        language: to_name(&raw.language),
        tone: to_name(&raw.tone),
        title: to_name(&raw.title),
        content,
    }
}
