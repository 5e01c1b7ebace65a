//! Compiles the optional parts of an offer: volume, location, hours, trigger, partner payment and variants.
//!
//! For relations, see [`super::relations`]. For partners' access to tags, see [`super::partners`].

use super::accepted_by::accepted_by;
use super::context::LookUp;
use super::offers::{OfferDependencies, contents, names_of};
use super::texts::{Names, check_texts, check_title, content_key};
use super::times::{DAYS, date, span};
use super::{orders, price_plans};
use crate::source::{Located, Offer as WrittenOffer, Source, Text, extras as written};
use jiff::tz::TimeZone;
use playbook::arms::BUCKETS;
use playbook::base::limits::RESPONSE_WINDOW_MS_MAX;
use playbook::base::nearest::suggest;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::base::zones::find_zone;
use playbook::extras::{
    GeoCircle, OpenHours, Relations, ResponseWindows, Trigger, TriggerTime, Variant, VolumeFit,
};
use playbook::{Extras, Formula, TagKind, UseCase};
use std::collections::BTreeSet;

/// Default upper limit on the ratio of offered volume to usage.
const FIT_MAX_DEFAULT: f64 = 1.5;
/// Half the way around the earth.
const WITHIN_M_MAX: f64 = 20_040_000.0;

/// A rule about volumes, for some offers.
pub struct FitRule {
    family: Option<Name>,
    group: Option<Name>,
    usage: Formula,
    times_min: f64,
    times_max: f64,
}

/// The fit rules, in the order of the files.
pub fn fit_rules(source: &Source, look_up: &mut LookUp<'_>) -> Vec<FitRule> {
    let about = "fit rule";
    let with_volume: Vec<&WrittenOffer> = source
        .offers
        .iter()
        .filter(|offer| {
            let extras = offer.extras.as_ref();
            extras.is_some_and(|extras| extras.volume.is_some() || extras.price_plan.is_some())
        })
        .collect();
    let families: BTreeSet<&str> = with_volume.iter().map(|offer| family(offer)).collect();
    let groups: BTreeSet<&str> =
        with_volume.iter().filter_map(|offer| offer.group.as_ref()).map(|text| text.value.as_str()).collect();
    let mut rules = Vec::new();
    for rule in &source.fit {
        for (name, known, what) in [(&rule.family, &families, "family"), (&rule.group, &groups, "group")] {
            if let Some(name) = name
                && !known.contains(name.value.as_str())
            {
                let fix = suggest(
                    &name.value,
                    known.iter().copied(),
                    "give offers of it a volume, or leave the rule out",
                );
                let what = format!("{about}: no offer with a volume has the {what} {}", name.value);
                look_up.error(name.at, what, fix);
            }
        }
        let usage = look_up.number(&rule.usage, format_args!("{about}, usage"));
        let mut times = |number: &Option<Located<f64>>, default: f64, what: &str| match number {
            Some(number) => {
                look_up.within(number, 0.0, 1e6, format_args!("{about}: {what}")).unwrap_or(default)
            }
            None => default,
        };
        let (times_min, times_max) = (times(&rule.min, 0.0, "min"), times(&rule.max, FIT_MAX_DEFAULT, "max"));
        if times_min > times_max {
            let what = format!("{about}: min {times_min} is above max {times_max}");
            look_up.error(rule.usage.at, what, "give a min that is not above max (1.5 when left out)");
        }
        if let Some(usage) = usage {
            let named = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
            let (family, group) = (named(&rule.family), named(&rule.group));
            rules.push(FitRule { family, group, usage, times_min, times_max });
        }
    }
    rules
}

fn family(offer: &WrittenOffer) -> &str {
    offer.family.as_ref().unwrap_or(&offer.id).value.as_str()
}

/// The offer's use case. One that admits everybody needs no check and is omitted.
pub(super) fn use_case(
    named: &Text,
    known: &[UseCase],
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<UseCase> {
    let Some(found) = known.iter().find(|one| *one.id == *named.value) else {
        let fix = suggest(&named.value, known.iter().map(|one| &*one.id), "declare it under use_cases");
        return look_up.fail(named.at, format!("{about}: unknown use case {}", named.value), fix);
    };
    (found.upto_bucket < BUCKETS).then(|| found.clone())
}

/// The optional parts of an offer, its relations as written.
pub fn extras(
    offer: &WrittenOffer,
    around: &OfferDependencies<'_>,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<Box<Extras>> {
    let written = offer.extras.as_deref()?;
    let place = written.place.as_ref();
    let accepted_by = accepted_by(written, around, about, look_up);
    Some(Box::new(Extras {
        campaign: None,
        relations: Relations {
            requires: names(&written.requires),
            excludes: names(&written.excludes),
            follows: names(&written.follows),
            components: names(&written.components),
            ..Relations::default()
        },
        volume_fit: fit(offer, written, around.fits, about, look_up),
        price_plan: price_plans::named_by(offer, around.plans, about, look_up),
        location: place.and_then(|it| location(it, about, look_up)),
        hours: written.hours.iter().filter_map(|it| hours(it, about, look_up)).collect(),
        zone: place.and_then(|it| it.zone.as_ref()).and_then(|it| zone(it, about, look_up)),
        trigger: written.trigger.as_ref().and_then(|it| trigger(it, about, look_up)),
        partner_pays: partner_pays(offer, written, about, look_up),
        cost: written
            .cost
            .as_ref()
            .and_then(|it| look_up.within(it, 0.0, 1e9, format_args!("cost of {about}"))),
        audience_min: audience_min(written.audience_min.as_ref(), about, look_up),
        variants: written.variants.iter().map(|it| variant(it, names_of(offer), about, look_up)).collect(),
        journey_only: written.journey_only.as_ref().is_some_and(|flag| flag.value),
        use_case: written.use_case.as_ref().and_then(|it| use_case(it, around.use_cases, about, look_up)),
        response_windows: match &accepted_by {
            Some(rule) => ResponseWindows { default_ms: Some(rule.within_ms), by_channel: Vec::new() },
            None => answer_within(written, about, look_up),
        },
        accepted_by,
        order: written.order.as_ref().and_then(|it| orders::named(it, around.orders, about, look_up)),
    }))
}

fn answer_within(written: &written::Extras, about: &str, look_up: &mut LookUp<'_>) -> ResponseWindows {
    let about = format!("{about}, answer_within");
    let mut times = ResponseWindows::default();
    for (channel, text) in &written.answer_within {
        let Some(ms) = look_up.duration(text, &about) else { continue };
        if ms > RESPONSE_WINDOW_MS_MAX {
            let fix = format!("give a time of at most {}d", RESPONSE_WINDOW_MS_MAX / DAY_MS);
            look_up.error(text.at, format!("{about} is {}", text.value), fix);
        } else if channel == "default" {
            times.default_ms = Some(ms);
        } else if let Some(channel) = look_up.channel(channel, text.at, &about) {
            times.by_channel.push((channel, ms));
        }
    }
    times
}

fn names(texts: &[Text]) -> Vec<Name> {
    texts.iter().map(|text| text.value.as_str().into()).collect()
}

fn fit(
    offer: &WrittenOffer,
    written: &written::Extras,
    fits: &[FitRule],
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<VolumeFit> {
    let volume = match (&written.volume, &written.price_plan) {
        (Some(volume), _) => Some(look_up.within(volume, 0.0, 1e15, format_args!("volume of {about}"))?),
        (None, Some(_)) => None,
        (None, None) => return None,
    };
    let meant = |rule: &&FitRule| {
        rule.family.as_ref().is_none_or(|it| **it == *family(offer))
            && rule
                .group
                .as_ref()
                .is_none_or(|it| offer.group.as_ref().is_some_and(|group| **it == *group.value))
    };
    let rule = fits.iter().find(meant)?;
    let (usage, times_min, times_max) = (rule.usage.clone(), rule.times_min, rule.times_max);
    Some(VolumeFit { volume, usage, times_min, times_max })
}

fn location(written: &written::Place, about: &str, look_up: &mut LookUp<'_>) -> Option<GeoCircle> {
    let lat = look_up.within(&written.lat, -90.0, 90.0, format_args!("lat of {about}"));
    let lon = look_up.within(&written.lon, -180.0, 180.0, format_args!("lon of {about}"));
    let within_m = look_up.within(&written.within_m, 0.0, WITHIN_M_MAX, format_args!("within_m of {about}"));
    Some(GeoCircle { lat: lat?, lon: lon?, within_m: within_m? })
}

fn zone(text: &Text, about: &str, look_up: &mut LookUp<'_>) -> Option<TimeZone> {
    let zone = find_zone(&text.value);
    if zone.is_none() {
        let what = format!("{about}: unknown time zone {}", text.value);
        look_up.error(text.at, what, "write an IANA name, such as Europe/Berlin");
    }
    zone
}

fn hours(written: &written::OpenHours, about: &str, look_up: &mut LookUp<'_>) -> Option<OpenHours> {
    let about = format!("{about}, hours");
    if written.local.is_empty() {
        return look_up.fail(
            written.place.at,
            format!("{about} specify no time"),
            "add local: [\"10:00-20:00\"]",
        );
    }
    Some(OpenHours {
        local: written.local.iter().filter_map(|text| span(text, &about, look_up)).collect(),
        days: written.days.iter().filter_map(|text| look_up.word(text, &about, &DAYS)).collect(),
        holidays: written.holidays.iter().filter_map(|text| date(text, &about, look_up)).collect(),
    })
}

fn trigger(written: &written::Trigger, about: &str, look_up: &mut LookUp<'_>) -> Option<Trigger> {
    let about = format!("{about}, trigger");
    let lives_ms = look_up.duration(&written.lives, &about);
    let at = match (written.at.value.strip_prefix("t."), written.at.value.strip_prefix("c.")) {
        (Some(id), _) => {
            let id = Text { value: id.to_owned(), at: written.at.at };
            let tag = look_up.tag(&id, &about)?;
            if tag.kind != TagKind::Time {
                let what = format!("{about}: tag {} is {}, not a time", tag.id, tag.kind.as_str());
                look_up.error(written.at.at, what, "name a tag of type time");
            }
            TriggerTime::Tag(tag.number)
        }
        (_, Some(path)) if !path.is_empty() => TriggerTime::Context(path.into()),
        _ => {
            let what = format!("{about}: {} is neither a tag nor a context field", written.at.value);
            return look_up.fail(written.at.at, what, "write t.<tag> or c.<field>");
        }
    };
    Some(Trigger { at, ttl_ms: lives_ms? })
}

fn partner_pays(
    offer: &WrittenOffer,
    written: &written::Extras,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<f64> {
    let pays = written.partner_pays.as_ref()?;
    if offer.owner.as_ref().is_none_or(|owner| owner.value == "own") {
        let what = format!("{about} is not a partner offer, but has partner_pays");
        look_up.error(pays.at, what, "remove it, or name the owner as partner:NAME");
    }
    look_up.within(pays, 0.0, 1e9, format_args!("partner_pays of {about}"))
}

/// A count of customers; 0 when nothing is written.
pub fn audience_min(written: Option<&Located<i64>>, about: &str, look_up: &mut LookUp<'_>) -> u64 {
    let Some(written) = written else { return 0 };
    u64::try_from(written.value).unwrap_or_else(|_| {
        let what = format!("audience_min of {about} is {}", written.value);
        look_up.error(written.at, what, "give a number from 0");
        0
    })
}

fn variant(written: &written::Variant, names: Names<'_>, about: &str, look_up: &mut LookUp<'_>) -> Variant {
    if written.language.is_none() && written.tone.is_none() {
        let what = format!("{about}: a variant names neither language nor tone");
        look_up.error(written.place.at, what, "add language: de or tone: casual");
    }
    for (channel, content) in &written.content {
        if content_key(channel, look_up).is_none() {
            look_up.channel(channel, content.at, format_args!("{about}, variant"));
        }
        let about = format!("{about}, variant, content of {channel}");
        check_texts(&content.value, content.at, &about, names, look_up);
    }
    written.title.iter().for_each(|title| check_title(title, about, look_up));
    let named = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
    let content = contents(&written.content, look_up);
    Variant {
        language: named(&written.language),
        tone: named(&written.tone),
        title: named(&written.title),
        content,
    }
}
