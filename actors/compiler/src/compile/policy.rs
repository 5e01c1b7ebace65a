//! Tenant and the rules of contact: weights, caps, suppressions, calendar, holdouts, exploration.

use super::campaigns::check_exclusive;
use super::context::{CompileContext, optional};
use super::tenant_default;
use super::times::{Edge, moment};
use crate::edition::Edition;
use crate::source::{
    Cap as WrittenCap, Holdout as WrittenHoldout, Located, Offer, SHARED, Source,
    Suppress as WrittenSuppress, Text,
};
use crate::text::nearest;
use jiff::tz::TimeZone;
use playbook::arms::BUCKETS;
use playbook::base::limits::{RESPONSE_RETENTION_MS, RESPONSES_MAX};
use playbook::base::nearest::suggest;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
use playbook::base::zones::find_zone;
use playbook::contact_rules::{
    CalendarEntry, CalendarUnit, Cap, CapSubject, CapWindow, CountedContacts, SuppressScope, SuppressionRule,
};
use playbook::experiments::{Explore, Holdout};
use playbook::extras::GeoCircle;
use playbook::fences::{Fence, Fences, LAT_MAX, RADIUS_M_MAX};
use playbook::fields::OFFER_FIELDS;
use playbook::offer::{ContextWeight, OfferScope};
use playbook::outcomes::ResultRules;
use playbook::use_cases::{PILOT_SHARE, PILOT_SHARE_MAX, RolloutStage, UseCase};
use playbook::{Learning, ModelChoice, Objective, Rule, STRENGTH_DEFAULT, TagKind, Tenant};
use std::collections::BTreeSet;

/// Fences of a playbook at most: a few megabytes of grid.
const FENCES_MAX: usize = 100_000;
/// A higher cap is assumed to be a typo.
const CAP_LIMIT_MAX: i64 = 100_000;
/// Upper limit of a global cap, above any customer base.
const TOTAL_LIMIT_MAX: i64 = 4_000_000_000;

pub fn tenant(source: &Source, look_up: &mut CompileContext<'_>) -> Tenant {
    let mut tenant = tenant_default();
    let Some(written) = &source.tenant else { return tenant };
    if let Some(zone) = &written.zone {
        match find_zone(&zone.value) {
            Some(found) => tenant.zone = found,
            None => look_up.error(
                zone.at,
                format!("unknown time zone {}", zone.value),
                "write an IANA name, such as Europe/Berlin",
            ),
        }
    }
    if let Some(currency) = &written.currency {
        if currency.value.len() != 3 || !currency.value.bytes().all(|byte| byte.is_ascii_uppercase()) {
            look_up.error(
                currency.at,
                format!("{} is not a currency", currency.value),
                "write its ISO 4217 code, such as EUR",
            );
        }
        tenant.currency = currency.value.as_str().into();
    }
    if let Some(tag) = written.zone_tag.as_ref().and_then(|id| look_up.tag(id, "tenant"))
        && let Some(id) = &written.zone_tag
    {
        if tag.kind != TagKind::Text {
            let what = format!("zone_tag {} is {}", tag.id, tag.kind.as_str());
            look_up.error(id.at, what, "name a string tag that holds an IANA name");
        }
        tenant.zone_tag = Some(tag.number);
    }
    if let Some(id) = &written.bill_day_tag
        && let Some(tag) = look_up.tag(id, "tenant")
    {
        if tag.kind != TagKind::Int {
            let what = format!("bill_day_tag {} is {}", tag.id, tag.kind.as_str());
            look_up.error(id.at, what, "name an int tag that holds a day of the month");
        }
        tenant.bill_day_tag = Some(tag.number);
    }
    tenant
}

/// Compiles the geofences.
pub fn fences(source: &Source, look_up: &mut CompileContext<'_>) -> Fences {
    look_up.check_unique(source.fences.iter().map(|fence| &fence.id), "fence");
    if let Some(over) = source.fences.get(FENCES_MAX) {
        let what = format!("there are {} fences", source.fences.len());
        look_up.error(over.id.at, what, format!("declare at most {FENCES_MAX}"));
    }
    let fence = |written: &crate::source::Fence| {
        let about = |what: &str| format!("{what} of fence {}", written.id.value);
        let lat = look_up.check_range(&written.lat, -LAT_MAX, LAT_MAX, about("lat"));
        let lon = look_up.check_range(&written.lon, -180.0, 180.0, about("lon"));
        let within_m = look_up.check_range(&written.radius_m, 10.0, RADIUS_M_MAX, about("radius_m"));
        let group = written.group.as_ref().map(|group| group.value.as_str().into());
        let place = GeoCircle { lat: lat?, lon: lon?, within_m: within_m? };
        Some(Fence { id: written.id.value.as_str().into(), area: place, group })
    };
    Fences::new(source.fences.iter().filter_map(fence).collect())
}

/// What scopes may name: groups, families and ids of the offers there are.
pub struct Scoping<'a>([(&'static str, BTreeSet<&'a str>); 3]);

impl<'a> Scoping<'a> {
    pub fn of(source: &'a Source) -> Self {
        let offers = &source.offers;
        let groups = offers.iter().filter_map(|offer| offer.group.as_ref()).map(|text| text.value.as_str());
        let family = |offer: &'a Offer| offer.family.as_ref().unwrap_or(&offer.id).value.as_str();
        let ids = offers.iter().map(|offer| offer.id.value.as_str());
        Scoping([
            ("group", groups.collect()),
            ("family", offers.iter().map(family).collect()),
            ("offer", ids.collect()),
        ])
    }

    /// The offers meant by group, family and id, in this order.
    pub fn scope(
        &self,
        named: [&Option<Text>; 3],
        about: &str,
        look_up: &mut CompileContext<'_>,
    ) -> OfferScope {
        for (name, (what, known)) in named.iter().zip(&self.0) {
            if let Some(name) = name
                && !known.contains(name.value.as_str())
            {
                let fix =
                    suggest(&name.value, known.iter().copied(), &format!("name a {what} of some offer"));
                look_up.error(name.at, format!("{about}: no offer has the {what} {}", name.value), fix);
            }
        }
        let [group, family, offer] =
            named.map(|text| text.as_ref().map(|text| Name::from(text.value.as_str())));
        OfferScope { group, family, offer }
    }
}

pub fn context_weights(
    source: &Source,
    scoping: &Scoping<'_>,
    look_up: &mut CompileContext<'_>,
) -> Vec<ContextWeight> {
    let about = "context weight";
    let mut weights = Vec::new();
    for written in &source.context_weights {
        let scope = scoping.scope([&written.group, &written.family, &written.offer], about, look_up);
        let when = look_up.rule_for_all_purposes(&written.when, about);
        let weight = look_up.check_range(&written.weight, -100.0, 1_000_000.0, "a context weight");
        if let (Some(when), Some(weight)) = (when, weight) {
            weights.push(ContextWeight { when, scope, weight });
        }
    }
    weights
}

pub fn caps(source: &Source, look_up: &mut CompileContext<'_>) -> Vec<Cap> {
    look_up.check_unique(source.caps.iter().map(|cap| &cap.id), "cap");
    source.caps.iter().filter_map(|written| cap(written, look_up)).collect()
}

fn cap(written: &WrittenCap, look_up: &mut CompileContext<'_>) -> Option<Cap> {
    let about = format!("cap {}", written.id.value);
    let shared = written.subject.as_ref().and_then(|subject| {
        let id = subject.value.strip_prefix(SHARED)?.to_owned();
        Some(Text { value: id, at: subject.at })
    });
    let subject = match written.subject.as_ref() {
        _ if shared.is_some() => shared
            .and_then(|tag| look_up.tag(&tag, format_args!("{about}, subject")))
            .map(|tag| CapSubject::Shared(tag.number)),
        Some(subject) => look_up.keyword(
            subject,
            &about,
            &[
                ("customer", CapSubject::Customer),
                ("line", CapSubject::Line),
                ("offer_total", CapSubject::OfferTotal),
            ],
        ),
        None => Some(CapSubject::Customer),
    };
    let matches = look_up.rule(&written.matches, &about);
    let total = subject == Some(CapSubject::OfferTotal);
    let limit_max = if total { TOTAL_LIMIT_MAX } else { CAP_LIMIT_MAX };
    if !(0..=limit_max).contains(&written.limit.value) {
        let what = format!("{about}: the limit is {}", written.limit.value);
        look_up.error(written.limit.at, what, format!("give a number from 0 to {limit_max}"));
    }
    let words = [
        ("reserved", CountedContacts::Reserved),
        ("shown", CountedContacts::Shown),
        ("accepted", CountedContacts::Accepted),
    ];
    let counts = written
        .counts
        .as_ref()
        .map_or(Some(CountedContacts::Reserved), |text| look_up.keyword(text, &about, &words));
    let is_shared = matches!(subject, Some(CapSubject::Shared(_)));
    let window = match (&written.calendar, &written.rolling) {
        (None, None) if total || counts == Some(CountedContacts::Accepted) => Some(CapWindow::Lifetime),
        (_, Some(rolling)) if total => {
            let fix =
                "write window: {calendar: month}, or leave the window out for a total for its whole life";
            look_up.fail(
                rolling.at,
                format!("{about} is a total, and totals can't have a rolling window"),
                fix,
            )
        }
        _ => window(written, &about, look_up),
    };
    if let (Some(CapSubject::Shared(_)), Some(CapWindow::Rolling { length_ms }), Some(rolling)) =
        (subject, window, &written.rolling)
        && length_ms < DAY_MS
    {
        let what = format!("{about} is shared and rolls by {}", rolling.value);
        look_up.error(rolling.at, what, "give a day or more");
    }
    if let (Some(CountedContacts::Accepted), Some(text)) = (counts, &written.counts) {
        let mut refuse = |what: &str, fix: &str| {
            look_up.error(text.at, format!("{about} counts acceptances, and {what}"), fix.to_owned());
        };
        if subject.is_some() && !total && !is_shared {
            refuse(
                "is not over several customers",
                "add subject: offer_total, or subject: {tag: t.household}",
            );
        }
        if written.reserve.is_some() {
            refuse("has a reserve", "remove reserve");
        }
        let mut paths = matches.iter().flat_map(|rule| rule.reads_context());
        if let Some(path) = paths.find(|path| !playbook::fields::STORED_CONTACT_FIELDS.contains(&&***path)) {
            refuse(&format!("an acceptance has no c.{path}"), "match by the offer, the channel or tags");
        }
    }
    let limit = u32::try_from(written.limit.value).ok();
    let reserve = written.reserve.as_ref();
    let reserve = reserve.and_then(|it| look_up.check_range(it, 0.0, 1e12, format_args!("{about}: reserve")));
    Some(Cap {
        id: written.id.value.as_str().into(),
        matches: matches?,
        subject: subject?,
        limit: limit?,
        window: window?,
        counts: counts?,
        reserve,
    })
}

fn window(written: &WrittenCap, about: &str, look_up: &mut CompileContext<'_>) -> Option<CapWindow> {
    let units = CalendarUnit::NAMES;
    match (&written.calendar, &written.rolling) {
        (Some(unit), None) => look_up.keyword(unit, about, &units).map(CapWindow::Calendar),
        (None, Some(text)) => look_up.duration(text, about).map(|length_ms| CapWindow::Rolling { length_ms }),
        _ => {
            let what = format!("{about} needs exactly one window");
            look_up.fail(written.id.at, what, "write window: {calendar: month} or {rolling: 7d}")
        }
    }
}

pub fn suppress(source: &Source, look_up: &mut CompileContext<'_>) -> Vec<SuppressionRule> {
    source.suppress.iter().filter_map(|written| suppression(written, look_up)).collect()
}

fn suppression(written: &WrittenSuppress, look_up: &mut CompileContext<'_>) -> Option<SuppressionRule> {
    let about = "suppression";
    let responses = ResponseKind::MAY_SUPPRESS.map(|kind| (kind.as_str(), kind));
    let on = look_up.keyword(&written.on, about, &responses);
    let scope = look_up.keyword(&written.scope, about, &SuppressScope::NAMES);
    let count = written.count.clone().unwrap_or(Located { value: 1, at: written.on.at });
    if !(1..=1000).contains(&count.value) {
        let fix = format!("give a number from 1 to {RESPONSES_MAX}");
        look_up.error(count.at, format!("{about}: count is {}", count.value), fix);
    } else if count.value > RESPONSES_MAX as i64 {
        let what =
            format!("{about}: {} responses are never reached; {RESPONSES_MAX} are stored", count.value);
        look_up.error_since(Edition::SECOND, count.at, what, format!("count {RESPONSES_MAX} at most"));
    }
    let within_ms = optional(&written.within, |text| look_up.duration(text, about));
    if let (Some(text), Some(Some(ms))) = (&written.within, within_ms)
        && ms > RESPONSE_RETENTION_MS
    {
        let what = format!("{about}: responses from {} ago are not retained", text.value);
        let days = RESPONSE_RETENTION_MS / DAY_MS;
        look_up.error(text.at, what, format!("count within {days}d at most, or leave `within` out"));
    }
    let for_ms = match written.then.value.as_str() {
        "forever" => Some(None),
        then => {
            let length = then.strip_prefix("suppress for ").unwrap_or(then).to_owned();
            look_up.duration(&Text { value: length, at: written.then.at }, about).map(Some)
        }
    };
    let channels: Vec<Name> =
        written.channels.iter().filter_map(|name| look_up.channel(&name.value, name.at, about)).collect();
    let count = u32::try_from(count.value).ok();
    let by = optional(&written.by, |text| look_up.keyword(text, about, &ResponseBy::NAMES));
    Some(SuppressionRule {
        on: on?,
        by: by?,
        count: count?,
        within_ms: within_ms?,
        scope: scope?,
        channels,
        duration_ms: for_ms?,
    })
}

pub fn calendar(source: &Source, zone: &TimeZone, look_up: &mut CompileContext<'_>) -> Vec<CalendarEntry> {
    look_up.check_unique(source.calendar.iter().map(|entry| &entry.id), "calendar entry");
    let (mut entries, mut places) = (Vec::new(), Vec::new());
    for written in &source.calendar {
        let about = format!("calendar entry {}", written.id.value);
        let from = moment(&written.from, Edge::First, zone, &about, look_up);
        let to = moment(&written.to, Edge::Last, zone, &about, look_up);
        let segment = look_up.optional_rule(written.segment.as_ref(), &about);
        let (Some(from), Some(to)) = (from, to) else { continue };
        if from >= to {
            look_up.error(written.to.at, format!("{about} ends before it begins"), "change the dates");
        }
        let id = written.id.value.as_str().into();
        entries.push(CalendarEntry { id, segment, from, to, exclusive: written.exclusive });
        places.push(written.id.at);
    }
    check_exclusive(&entries, &places, look_up);
    entries
}

pub fn holdouts(source: &Source, look_up: &mut CompileContext<'_>) -> Vec<Holdout> {
    look_up.check_unique(source.holdouts.iter().map(|holdout| &holdout.id), "holdout");
    let mut holdouts = Vec::new();
    for written in &source.holdouts {
        let share = look_up.check_range(
            &written.share,
            0.0,
            1.0,
            format_args!("share of holdout {}", written.id.value),
        );
        if let Some(share) = share {
            let buckets = (share * 10_000.0).round() as u32;
            let (id, salt) = (written.id.value.as_str().into(), written.salt.value.as_str().into());
            let named = written.use_case.as_ref().and_then(|text| offers_of(text, written, source, look_up));
            let matches = named.as_ref().or(written.matches.as_ref());
            let matches = matches.and_then(|text| of_the_offer(text, written, look_up));
            let use_case = written.use_case.as_ref().map(|text| text.value.as_str().into());
            holdouts.push(Holdout { id, buckets, salt, matches, use_case });
        }
    }
    holdouts
}

/// The offers of a use case, as a rule.
fn offers_of(
    use_case: &Text,
    written: &WrittenHoldout,
    source: &Source,
    look_up: &mut CompileContext<'_>,
) -> Option<Text> {
    let about = format!("holdout {}", written.id.value);
    if let Some(matches) = &written.matches {
        let what = format!("{about} has a match and a use_case");
        return look_up.fail(matches.at, what, "keep one of them");
    }
    let belongs = |offer: &&Offer| {
        let named = offer.extras.as_ref().and_then(|extras| extras.use_case.as_ref());
        named.is_some_and(|named| named.value == use_case.value)
    };
    let quoted = |offer: &Offer| format!("'{}'", offer.id.value.replace('\\', "\\\\").replace('\'', "\\'"));
    let offers: Vec<String> = source.offers.iter().filter(belongs).map(quoted).collect();
    if offers.is_empty() {
        let mut of_journeys = source.journeys.iter().filter_map(|journey| journey.use_case.as_ref());
        if of_journeys.any(|named| named.value == use_case.value) {
            return Some(Text { value: "false".into(), at: use_case.at });
        }
        let known = source.use_cases.iter().map(|one| one.id.value.as_str());
        let fix = match nearest(&use_case.value, known) {
            Some(near) if near != use_case.value => format!("did you mean {near}?"),
            _ => "name the use case of some offer or journey".into(),
        };
        return look_up.fail(
            use_case.at,
            format!("{about}: no offer is of use case {}", use_case.value),
            fix,
        );
    }
    Some(Text { value: format!("c.offer in [{}]", offers.join(", ")), at: use_case.at })
}

/// The use cases, sorted by id.
pub fn use_cases(source: &Source, look_up: &mut CompileContext<'_>) -> Vec<UseCase> {
    look_up.check_unique(source.use_cases.iter().map(|one| &one.id), "use case");
    let mut use_cases = Vec::with_capacity(source.use_cases.len());
    for written in &source.use_cases {
        let about = format!("use case {}", written.id.value);
        let Some(wave) = look_up.keyword(&written.stage, &about, &RolloutStage::NAMES) else { continue };
        let (usual, most) = match wave {
            RolloutStage::Draft => (0.0, 0.0),
            RolloutStage::Pilot => (PILOT_SHARE, PILOT_SHARE_MAX),
            RolloutStage::Scale => (1.0, 1.0),
        };
        let about = format!("{about}: share at stage {}", wave.as_str());
        let share =
            written.share.as_ref().map_or(Some(usual), |it| look_up.check_range(it, 0.0, most, &about));
        let Some(share) = share else { continue };
        let upto_bucket = (share * BUCKETS as f64).round() as u64;
        let id = look_up.intern(&written.id.value);
        let tags = written.tags.iter().filter_map(|tag| look_up.tag(tag, format!("use case {id}")));
        let tags = tags.map(|tag| tag.number).collect();
        use_cases.push(UseCase { id, stage: wave, upto_bucket, tags });
    }
    use_cases
}

/// Holdout membership depends only on salt and customer, so the rule may only select offers.
fn of_the_offer(text: &Text, written: &WrittenHoldout, look_up: &mut CompileContext<'_>) -> Option<Rule> {
    let about = format!("match of holdout {}", written.id.value);
    let rule = look_up.rule(text, &about)?;
    let of_the_moment = rule.reads_context().iter().find(|path| !OFFER_FIELDS.contains(&&***path));
    if rule.reads_tags().next().is_some() || rule.reads_history() || of_the_moment.is_some() {
        let fix = format!("read only c.{}", OFFER_FIELDS.join(", c."));
        look_up.error(text.at, format!("{about} reads more than the offer's properties"), fix);
    }
    Some(rule)
}

/// A tenth of the decisions explore, when the playbook does not say.
pub fn explore(source: &Source, look_up: &mut CompileContext<'_>) -> Explore {
    let mut explore = Explore { start: 0.1, steady: 0.1, ramp_ms: 60 * DAY_MS };
    if let Some(written) = &source.explore {
        explore.start =
            look_up.check_range(&written.start, 0.0, 1.0, "start of explore").unwrap_or(explore.start);
        explore.steady =
            look_up.check_range(&written.steady, 0.0, 1.0, "steady of explore").unwrap_or(explore.steady);
        explore.ramp_ms = look_up.duration(&written.ramp, "explore").unwrap_or(explore.ramp_ms);
    }
    explore
}

/// Evidence moves priors unless the playbook says otherwise.
pub fn learning(source: &Source, look_up: &mut CompileContext<'_>) -> Learning {
    if matches!(source.learning, Some(Located { value: false, .. })) {
        return Learning::Frozen;
    }
    let written = source.learning_strength.as_ref();
    let strength = written.and_then(|number| look_up.check_range(number, 1.0, 1e9, "strength of learning"));
    let model = source
        .learning_model
        .as_ref()
        .filter(|text| !(text.value == "test_release" && ClusterVersion::TEST.is_supported()))
        .and_then(|text| look_up.keyword(text, "model of learning", &ModelChoice::NAMES));
    Learning::Smoothed { strength: strength.unwrap_or(STRENGTH_DEFAULT), model: model.unwrap_or_default() }
}

/// Acceptance, unless the playbook says otherwise.
pub fn objective(source: &Source, results: &ResultRules, look_up: &mut CompileContext<'_>) -> Objective {
    let Some(text) = &source.learning_objective else { return Objective::Acceptance };
    if look_up.keyword(text, "objective of learning", &[("acceptance", false), ("incremental", true)])
        != Some(true)
    {
        return Objective::Acceptance;
    }
    if matches!(source.learning, Some(Located { value: false, .. })) {
        look_up.error(
            text.at,
            "the objective is incremental, but learning is not enabled",
            "remove one of the two keys",
        );
    }
    if source.outcomes.iter().all(|outcome| outcome.worth.is_none()) {
        let fix = "give the outcomes a worth, such as data.eur for a purchase and \"-300\" for churn";
        look_up.error(text.at, "the objective is incremental, but no outcome has a worth", fix);
    }
    if source.explore.as_ref().is_some_and(|explore| explore.steady.value == 0.0) {
        let what = "without exploration the incremental model can't notice that a contact has begun to help";
        look_up.warning(text.at, what, "set steady of explore above 0");
    }
    let windows =
        results.outcomes.iter().filter(|outcome| outcome.worth.is_some()).map(|outcome| outcome.within_ms);
    let window_ms = windows.fold(1, i64::max);
    // The learner's sample is kept for about twice as long.
    if window_ms > 90 * DAY_MS {
        let what = "the objective is incremental, but an outcome with a worth counts for more than 90 days";
        look_up.error(text.at, what, "give it a within of at most 90d");
    }
    Objective::Incremental { window_ms }
}
