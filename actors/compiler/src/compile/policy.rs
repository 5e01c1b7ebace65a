//! Compiles the tenant and the contact policy: weights, caps, suppressions, calendar, holdouts and exploration.

use super::campaigns::check_exclusive;
use super::contact_match::contact_match;
use super::context::{CompileContext, optional};
use super::sites::Site;
use super::tenant_default;
use super::times::{DayBound, parse_time};
use crate::compile::rule_names::compared_texts;
use crate::source::{
    Cap as RawCap, Holdout as RawHoldout, Located, Offer, SHARED_TAG_PREFIX, Source, Suppress as RawSuppress,
    Text,
};
use crate::text::nearest;
use jiff::tz::TimeZone;
use playbook::alias_kinds::is_country;
use playbook::arms::BUCKETS;
use playbook::base::limits::{RESPONSE_RETENTION_MS, RESPONSES_MAX};
use playbook::base::nearest::suggest;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
#[cfg(feature = "test-util")]
use playbook::base::version::ClusterVersion;
use playbook::base::zones::find_zone;
use playbook::contact_rules::{
    CalendarEntry, CalendarUnit, Cap, CapSubject, CapWindow, CountedContacts, SuppressScope, SuppressionRule,
};
use playbook::experiments::{Explore, Holdout};
use playbook::extras::GeoCircle;
use playbook::fences::{Fence, Fences, LAT_MAX, RADIUS_M_MAX};
use playbook::fields::OFFER_FIELDS;
use playbook::groups;
use playbook::mail::is_links_url;
use playbook::offer::{ContextWeight, OfferScope};
use playbook::outcomes::ResultRules;
use playbook::use_cases::{PILOT_SHARE, PILOT_SHARE_MAX, RolloutStage, UseCase};
use playbook::vocabulary::NameSet;
use playbook::{Learning, ModelChoice, Objective, Rule, STRENGTH_DEFAULT, TagKind, Tenant};
use std::collections::BTreeSet;

/// Maximum geofences per playbook; their grid index then takes a few megabytes.
const FENCES_MAX: usize = 100_000;
/// A higher cap is assumed to be a typo.
const CAP_LIMIT_MAX: i64 = 100_000;
/// Upper limit of a global cap, above any customer base.
const QUOTA_LIMIT_MAX: i64 = 4_000_000_000;

pub fn tenant(source: &Source, cx: &mut CompileContext<'_>) -> Tenant {
    let mut tenant = tenant_default();
    let Some(raw) = &source.tenant else { return tenant };

    let mut resolve_zone = |zone: &Text| {
        find_zone(&zone.value).or_else(|| {
            cx.fail(
                zone.at,
                format!("unknown time zone {}", zone.value),
                "write an IANA name, such as Europe/Berlin",
            )
        })
    };
    if let Some(zone) = raw.zone.as_ref().and_then(&mut resolve_zone) {
        tenant.zone = zone;
    }
    tenant.import_zone = raw.import_zone.as_ref().and_then(|import_zone| {
        let is_tenant_zone = raw.zone.as_ref().is_some_and(|zone| zone.value == import_zone.value);
        if is_tenant_zone { Some(tenant.zone.clone()) } else { resolve_zone(import_zone) }
    });

    if let Some(currency) = &raw.currency {
        if currency.value.len() != 3 || !currency.value.bytes().all(|byte| byte.is_ascii_uppercase()) {
            cx.error(
                currency.at,
                format!("{} is not a currency", currency.value),
                "write its ISO 4217 code, such as EUR",
            );
        }
        tenant.currency = currency.value.as_str().into();
    }

    let mut tag_of_kind = |id: Option<&Text>, key: &str, kind: TagKind, fix: &str| {
        let id = id?;
        let tag = cx.tag(id, "tenant")?;
        if tag.kind != kind {
            cx.error(id.at, format!("{key} {} is {}", tag.id, tag.kind.as_str()), fix);
        }
        Some(tag.number)
    };
    let fix = "name a string tag that holds an IANA name";
    tenant.zone_tag = tag_of_kind(raw.zone_tag.as_ref(), "zone_tag", TagKind::Text, fix);
    let fix = "name an int tag that holds a day of the month";
    tenant.bill_day_tag = tag_of_kind(raw.bill_day_tag.as_ref(), "bill_day_tag", TagKind::Int, fix);

    if let Some(country) = raw.country.as_ref().filter(|country| !is_country(&country.value)) {
        let message = format!("tenant: country {} is not known", country.value);
        cx.error(country.at, message, "give its two capital letters (ISO 3166), such as DE");
    }

    let is_plain = |url: &str| url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\'');
    if let Some(url) = raw.links_url.as_ref().filter(|url| !is_links_url(&url.value) || !is_plain(&url.value))
    {
        let message = format!("tenant: links_url {} is not an address that customers can open", url.value);
        cx.error(url.at, message, "write it as https://go.example");
    }

    for id in raw.phone_tag.iter().chain(&raw.email_tag) {
        if cx.tag(id, "tenant").is_some_and(|tag| !matches!(tag.kind, TagKind::Text | TagKind::Int)) {
            cx.error(
                id.at,
                format!("tenant: tag {} can't hold an address", id.value),
                "name a tag of type string",
            );
        }
    }

    let to_name = |text: &Option<Text>| text.as_ref().map(|text| text.value.as_str().into());
    Tenant {
        name: to_name(&raw.name),
        country: to_name(&raw.country),
        phone_tag: to_name(&raw.phone_tag),
        email_tag: to_name(&raw.email_tag),
        links_url: to_name(&raw.links_url),
        ..tenant
    }
}

/// Compiles the geofences.
pub fn fences(source: &Source, cx: &mut CompileContext<'_>) -> Fences {
    cx.check_unique(source.fences.iter().map(|fence| &fence.id), "fence");
    if let Some(first_excess) = source.fences.get(FENCES_MAX) {
        let message = format!("there are {} fences", source.fences.len());
        cx.error(first_excess.id.at, message, format!("declare at most {FENCES_MAX}"));
    }
    let fence = |raw: &crate::source::Fence| {
        let label = |key: &str| format!("{key} of fence {}", raw.id.value);
        let lat = cx.check_range(&raw.lat, -LAT_MAX, LAT_MAX, label("lat"));
        let lon = cx.check_range(&raw.lon, -180.0, 180.0, label("lon"));
        let within_m = cx.check_range(&raw.radius_m, 10.0, RADIUS_M_MAX, label("radius_m"));
        let group = raw.group.as_ref().map(|group| group.value.as_str().into());
        let area = GeoCircle { lat: lat?, lon: lon?, within_m: within_m? };
        Some(Fence { id: raw.id.value.as_str().into(), area, group })
    };
    Fences::new(source.fences.iter().filter_map(fence).collect())
}

/// The offer groups, families and ids that a scope may reference.
pub struct ScopeResolver<'a>([(&'static str, BTreeSet<&'a str>); 3]);

impl<'a> ScopeResolver<'a> {
    pub fn new(source: &'a Source) -> Self {
        ScopeResolver([
            ("group", source.groups().map(|group| group.value.as_str()).collect()),
            ("family", source.families().map(|family| family.value.as_str()).collect()),
            ("offer", source.offers.iter().map(|offer| offer.id.value.as_str()).collect()),
        ])
    }

    /// Resolves a scope given as `[group, family, offer id]`.
    pub fn resolve(&self, names: [&Option<Text>; 3], label: &str, cx: &mut CompileContext<'_>) -> OfferScope {
        for (name, (kind, declared)) in names.iter().zip(&self.0) {
            name.iter().for_each(|name| cx.refer(kind, &name.value));
            if let Some(name) = name
                && !declared.contains(name.value.as_str())
            {
                let fix =
                    suggest(&name.value, declared.iter().copied(), &format!("name a {kind} of some offer"));
                cx.unresolved(name.at, format!("{label}: no offer has the {kind} {}", name.value), fix);
            }
        }
        let [group, family, offer] =
            names.map(|text| text.as_ref().map(|text| Name::from(text.value.as_str())));
        OfferScope { group, family, offer }
    }
}

pub fn context_weights(
    source: &Source,
    resolver: &ScopeResolver<'_>,
    cx: &mut CompileContext<'_>,
) -> Vec<ContextWeight> {
    let label = "context weight";
    let mut weights = Vec::new();
    for raw in &source.context_weights {
        let scope = resolver.resolve([&raw.group, &raw.family, &raw.offer], label, cx);
        let when = cx.rule_for_all_purposes(&raw.when, Site::Request, label);
        let weight = cx.check_range(&raw.weight, -100.0, 1_000_000.0, "a context weight");
        let first = raw.first.as_ref().filter(|first| first.value);
        if let Some(first) = first
            && [&raw.group, &raw.family, &raw.offer].iter().all(|name| name.is_none())
        {
            cx.error(
                first.at,
                format!("{label}: first applies to every offer"),
                "add group, family or offer",
            );
        }
        if let (Some(when), Some(weight)) = (when, weight) {
            weights.push(ContextWeight { when, scope, weight, is_first: first.is_some() });
        }
    }
    weights
}

pub fn caps(source: &Source, cx: &mut CompileContext<'_>) -> Vec<Cap> {
    cx.check_unique(source.caps.iter().map(|cap| &cap.id), "cap");
    source.caps.iter().filter_map(|raw| cap(raw, cx)).collect()
}

fn cap(raw: &RawCap, cx: &mut CompileContext<'_>) -> Option<Cap> {
    let label = cx.enter("caps", &raw.id.value);
    let subject = cap_subject(raw, &label, cx);
    let matches = contact_match(&raw.matches, &label, cx);

    let is_quota = subject == Some(CapSubject::OfferTotal);
    let limit_max = if is_quota { QUOTA_LIMIT_MAX } else { CAP_LIMIT_MAX };
    cx.check_range(&raw.limit, 0, limit_max, format_args!("{label}: the limit"));

    let counts = match &raw.counts {
        Some(text) => cx.keyword(text, &label, &CountedContacts::NAMES),
        None => Some(CountedContacts::Reserved),
    };

    let is_shared = matches!(subject, Some(CapSubject::Shared(_)));
    let window = match (&raw.calendar, &raw.rolling) {
        (None, None) if is_quota || counts == Some(CountedContacts::Accepted) => Some(CapWindow::Lifetime),
        (_, Some(rolling)) if is_quota => {
            let fix =
                "write window: {calendar: month}, or leave the window out for a total for its whole life";
            cx.fail(rolling.at, format!("{label} is a total, and totals can't have a rolling window"), fix)
        }
        _ => window(raw, &label, cx),
    };

    if let (Some(CapSubject::Shared(_)), Some(CapWindow::Rolling { length_ms }), Some(rolling)) =
        (subject, window, &raw.rolling)
        && length_ms < DAY_MS
    {
        let message = format!("{label} is shared and rolls by {}", rolling.value);
        cx.error(rolling.at, message, "give a day or more");
    }

    if let (Some(CountedContacts::Accepted), Some(text)) = (counts, &raw.counts) {
        let mut report = |problem: &str, fix: &str| {
            cx.error(text.at, format!("{label} counts acceptances, and {problem}"), fix.to_owned());
        };
        if subject.is_some() && !is_quota && !is_shared {
            report(
                "is not over several customers",
                "add subject: offer_total, or subject: {tag: t.household}",
            );
        }
        if raw.reserve.is_some() {
            report("has a reserve", "remove reserve");
        }
        let mut paths = matches.iter().flat_map(|rule| rule.reads_context());
        if let Some(path) = paths.find(|path| !playbook::fields::STORED_CONTACT_FIELDS.contains(&&***path)) {
            let name = path.trim_start_matches('@');
            report(&format!("an acceptance has no c.{name}"), "match by the offer, the channel or tags");
        }
    }

    let limit = u32::try_from(raw.limit.value).ok();
    let reserve = raw
        .reserve
        .as_ref()
        .and_then(|reserve| cx.check_range(reserve, 0.0, 1e12, format_args!("{label}: reserve")));

    Some(Cap {
        id: raw.id.value.as_str().into(),
        matches: matches?,
        subject: subject?,
        limit: limit?,
        window: window?,
        counts: counts?,
        reserve,
    })
}

/// Whose contacts a cap counts. `None` after an error.
fn cap_subject(raw: &RawCap, label: &str, cx: &mut CompileContext<'_>) -> Option<CapSubject> {
    let Some(subject) = &raw.subject else { return Some(CapSubject::Customer) };

    if let Some(id) = subject.value.strip_prefix(SHARED_TAG_PREFIX) {
        let id = Text { value: id.to_owned(), at: subject.at };
        let tag = cx.tag(&id, format_args!("{label}, subject"))?;
        return Some(CapSubject::Shared(tag.number));
    }

    let choices = [
        ("customer", CapSubject::Customer),
        ("line", CapSubject::Line),
        ("offer_total", CapSubject::OfferTotal),
    ];
    cx.keyword(subject, label, &choices)
}

fn window(raw: &RawCap, label: &str, cx: &mut CompileContext<'_>) -> Option<CapWindow> {
    let units = CalendarUnit::NAMES;
    match (&raw.calendar, &raw.rolling) {
        (Some(unit), None) => cx.keyword(unit, label, &units).map(CapWindow::Calendar),
        (None, Some(text)) => cx.duration(text, label).map(|length_ms| CapWindow::Rolling { length_ms }),
        _ => {
            let message = format!("{label} needs exactly one window");
            cx.fail(raw.id.at, message, "write window: {calendar: month} or {rolling: 7d}")
        }
    }
}

pub fn suppress(source: &Source, cx: &mut CompileContext<'_>) -> Vec<SuppressionRule> {
    source.suppress.iter().filter_map(|raw| suppression(raw, cx)).collect()
}

fn suppression(raw: &RawSuppress, cx: &mut CompileContext<'_>) -> Option<SuppressionRule> {
    let label = "suppression";
    let mut responses = ResponseKind::MAY_SUPPRESS.map(|kind| (kind.as_str(), kind)).to_vec();
    responses.push(("shown", ResponseKind::Seen));
    let on = cx.keyword(&raw.on, label, &responses);
    if let (Some(ResponseKind::Seen), Some(by)) = (on, &raw.by) {
        cx.error(by.at, format!("{label}: by does not apply to on: shown"), "leave by out");
    }

    let scope = cx.keyword(&raw.scope, label, &SuppressScope::NAMES);
    let count = raw.count.clone().unwrap_or(Located { value: 1, at: raw.on.at });
    if !(1..=1000).contains(&count.value) {
        let fix = format!("give a number from 1 to {RESPONSES_MAX}");
        cx.error(count.at, format!("{label}: count is {}", count.value), fix);
    } else if count.value > RESPONSES_MAX as i64 {
        let message =
            format!("{label}: {} responses are never reached; {RESPONSES_MAX} are stored", count.value);
        cx.error_unless_stored(
            "count_unreachable",
            count.at,
            message,
            format!("count {RESPONSES_MAX} at most"),
        );
    }
    let within_ms = optional(&raw.within, |text| cx.duration(text, label));
    if let (Some(text), Some(Some(ms))) = (&raw.within, within_ms)
        && ms > RESPONSE_RETENTION_MS
    {
        let message = format!("{label}: responses from {} ago are not retained", text.value);
        let days = RESPONSE_RETENTION_MS / DAY_MS;
        cx.error(text.at, message, format!("count within {days}d at most, or leave `within` out"));
    }
    let duration_ms = match raw.then.value.as_str() {
        "forever" => Some(None),
        then => {
            let length = then.strip_prefix("suppress for ").unwrap_or(then).to_owned();
            cx.duration(&Text { value: length, at: raw.then.at }, label).map(Some)
        }
    };
    let channels: Vec<Name> =
        raw.channels.iter().filter_map(|name| cx.channel(&name.value, name.at, label)).collect();
    let count = u32::try_from(count.value).ok();
    let by = optional(&raw.by, |text| cx.keyword(text, label, &ResponseBy::NAMES));
    let matches =
        optional(&raw.matches, |text| offer_rule(text, "match of a suppression", &OFFER_FIELDS, cx));
    Some(SuppressionRule {
        matches: matches?,
        on: on?,
        by: by?,
        count: count?,
        within_ms: within_ms?,
        scope: scope?,
        channels,
        duration_ms: duration_ms?,
    })
}

pub fn calendar(source: &Source, zone: &TimeZone, cx: &mut CompileContext<'_>) -> Vec<CalendarEntry> {
    cx.check_unique(source.calendar.iter().map(|entry| &entry.id), "calendar entry");
    let mut entries = Vec::new();
    let mut positions = Vec::new();
    for raw in &source.calendar {
        let label = cx.enter("calendar", &raw.id.value);
        let from = parse_time(&raw.from, DayBound::Start, zone, &label, cx);
        let to = parse_time(&raw.to, DayBound::End, zone, &label, cx);
        let segment = cx.optional_rule(raw.segment.as_ref(), Site::Contact, &label);
        let (Some(from), Some(to)) = (from, to) else { continue };
        if from >= to {
            cx.error(raw.to.at, format!("{label} ends before it begins"), "change the dates");
        }
        let id = raw.id.value.as_str().into();
        entries.push(CalendarEntry { id, segment, from, to, exclusive: raw.exclusive });
        positions.push(raw.id.at);
    }
    check_exclusive(&entries, &positions, cx);
    entries
}

pub fn holdouts(source: &Source, cx: &mut CompileContext<'_>) -> Vec<Holdout> {
    cx.check_unique(source.holdouts.iter().map(|holdout| &holdout.id), "holdout");
    let mut holdouts = Vec::new();
    for raw in &source.holdouts {
        cx.enter("holdouts", &raw.id.value);
        if groups::RESERVED.contains(&raw.id.value.as_str()) {
            let message = format!(
                "holdout {} has the name of a group in reports, so it can't be compared",
                raw.id.value
            );
            cx.error_unless_stored(
                "reserved_id",
                raw.id.at,
                message,
                "give it another id, and keep its salt".into(),
            );
        }

        let share = cx.check_range(&raw.share, 0.0, 1.0, format_args!("share of holdout {}", raw.id.value));
        if let Some(share) = share {
            let buckets = (share * 10_000.0).round() as u32;
            let id = raw.id.value.as_str().into();
            let salt = raw.salt.value.as_str().into();
            let use_case_rule =
                raw.use_case.as_ref().and_then(|text| rule_for_use_case(text, raw, source, cx));
            let matches = use_case_rule.as_ref().or(raw.matches.as_ref());
            let matches = matches.and_then(|text| holdout_rule(text, &raw.id.value, source, cx));
            let use_case = raw.use_case.as_ref().map(|text| text.value.as_str().into());
            let adjust_by = raw.adjust_by.as_ref().map(|text| text.value.as_str().into());
            holdouts.push(Holdout { id, buckets, salt, matches, use_case, adjust_by });
        }
    }
    holdouts
}

/// Builds the source of a rule that matches a use case's offers.
fn rule_for_use_case(
    use_case: &Text,
    raw: &RawHoldout,
    source: &Source,
    cx: &mut CompileContext<'_>,
) -> Option<Text> {
    let label = format!("holdout {}", raw.id.value);
    if let Some(matches) = &raw.matches {
        let message = format!("{label} has a match and a use_case");
        return cx.fail(matches.at, message, "keep one of them");
    }
    cx.refer("use_cases", &use_case.value);
    let belongs = |offer: &&Offer| {
        let id = offer.extras.as_ref().and_then(|extras| extras.use_case.as_ref());
        id.is_some_and(|id| id.value == use_case.value)
    };
    let quoted = |offer: &Offer| format!("'{}'", offer.id.value.replace('\\', "\\\\").replace('\'', "\\'"));
    let offers: Vec<String> = source.offers.iter().map(AsRef::as_ref).filter(belongs).map(quoted).collect();
    if offers.is_empty() {
        let mut journeys = source.journeys.iter();
        if let Some(journey) =
            journeys.find(|journey| journey.use_case.iter().any(|id| id.value == use_case.value))
        {
            cx.refer("journeys", &journey.id.value);
            return Some(Text { value: "false".into(), at: use_case.at });
        }
        let declared = source.use_cases.iter().map(|other| other.id.value.as_str());
        let fix = match nearest(&use_case.value, declared) {
            Some(suggestion) if suggestion != use_case.value => format!("did you mean {suggestion}?"),
            _ => "name the use case of some offer or journey".into(),
        };
        return cx.fail(use_case.at, format!("{label}: no offer is of use case {}", use_case.value), fix);
    }
    Some(Text { value: format!("c.offer in [{}]", offers.join(", ")), at: use_case.at })
}

/// The use cases, sorted by id.
pub fn use_cases(source: &Source, cx: &mut CompileContext<'_>) -> Vec<UseCase> {
    cx.check_unique(source.use_cases.iter().map(|use_case| &use_case.id), "use case");
    let mut use_cases = Vec::with_capacity(source.use_cases.len());
    for raw in &source.use_cases {
        let label = cx.enter("use_cases", &raw.id.value);
        let Some(stage) = cx.keyword(&raw.stage, &label, &RolloutStage::NAMES) else { continue };
        let (default_share, max_share) = match stage {
            RolloutStage::Draft => (0.0, 0.0),
            RolloutStage::Pilot => (PILOT_SHARE, PILOT_SHARE_MAX),
            RolloutStage::Scale => (1.0, 1.0),
        };
        let label = format!("{label}: share at stage {}", stage.as_str());
        let share = raw
            .share
            .as_ref()
            .map_or(Some(default_share), |share| cx.check_range(share, 0.0, max_share, &label));
        let Some(share) = share else { continue };
        let upto_bucket = (share * BUCKETS as f64).round() as u64;
        let id = cx.intern(&raw.id.value);
        let tags = raw.tags.iter().filter_map(|tag| cx.tag(tag, format!("use case {id}")));
        let tags = tags.map(|tag| tag.number).collect();
        use_cases.push(UseCase { id, stage, upto_bucket, tags });
    }
    use_cases
}

/// Compiles a holdout's `match`, which may also read `c.journey`.
fn holdout_rule(text: &Text, id: &str, source: &Source, cx: &mut CompileContext<'_>) -> Option<Rule> {
    const JOURNEY: &str = "journey";
    let label = format!("match of holdout {id}");
    let rule = offer_rule(text, &label, &[&OFFER_FIELDS[..], &[JOURNEY]].concat(), cx)?;
    let journeys = NameSet::from_names(source.journeys.iter().map(|journey| journey.id.value.as_str()));
    for name in rule.rest().into_iter().flat_map(|expr| compared_texts(expr, JOURNEY)) {
        if !name.is_empty() && journeys.find(&name).is_none() {
            cx.unresolved(
                text.at,
                format!("{label}: there is no journey {name}"),
                journeys.suggestion(&name),
            );
        }
    }
    Some(rule)
}

/// Compiles a rule that selects offers by these `fields`, regardless of the customer and the request.
fn offer_rule(text: &Text, label: &str, fields: &[&str], cx: &mut CompileContext<'_>) -> Option<Rule> {
    let rule = cx.rule(text, Site::Contact, label)?;
    let request_field = rule.reads_context().iter().find(|path| !fields.contains(&&***path));
    if rule.reads_tags().next().is_some() || rule.reads_history() || request_field.is_some() {
        let fix = format!("read only c.{}", fields.join(", c."));
        cx.error(text.at, format!("{label} reads more than the offer's properties"), fix);
    }
    Some(rule)
}

/// Compiles `explore`. By default, 10% of decisions explore.
pub fn explore(source: &Source, cx: &mut CompileContext<'_>) -> Explore {
    let mut explore = Explore { start: 0.1, steady: 0.1, ramp_ms: 60 * DAY_MS };
    if let Some(raw) = &source.explore {
        explore.start = cx.check_range(&raw.start, 0.0, 1.0, "start of explore").unwrap_or(explore.start);
        explore.steady = cx.check_range(&raw.steady, 0.0, 1.0, "steady of explore").unwrap_or(explore.steady);
        explore.ramp_ms = cx.duration(&raw.ramp, "explore").unwrap_or(explore.ramp_ms);
    }
    explore
}

/// Compiles `learning`. By default, observed outcomes update the priors.
pub fn learning(source: &Source, cx: &mut CompileContext<'_>) -> Learning {
    if matches!(source.learning, Some(Located { value: false, .. })) {
        return Learning::Frozen;
    }
    let raw = source.learning_strength.as_ref();
    let strength = raw.and_then(|number| cx.check_range(number, 1.0, 1e9, "strength of learning"));
    let model = source.learning_model.as_ref();
    #[cfg(feature = "test-util")]
    let model = model.filter(|text| !(text.value == "test_release" && ClusterVersion::TEST.is_supported()));
    let model = model.and_then(|text| cx.keyword(text, "model of learning", &ModelChoice::NAMES));
    Learning::Smoothed { strength: strength.unwrap_or(STRENGTH_DEFAULT), model: model.unwrap_or_default() }
}

/// Compiles the learning objective. The default is acceptance.
pub fn objective(source: &Source, results: &ResultRules, cx: &mut CompileContext<'_>) -> Objective {
    let Some(text) = &source.learning_objective else { return Objective::Acceptance };
    if cx.keyword(text, "objective of learning", &[("acceptance", false), ("incremental", true)])
        != Some(true)
    {
        return Objective::Acceptance;
    }
    if matches!(source.learning, Some(Located { value: false, .. })) {
        cx.error(
            text.at,
            "the objective is incremental, but learning is not enabled",
            "remove one of the two keys",
        );
    }
    if source.outcomes.iter().all(|outcome| outcome.worth.is_none()) {
        let fix = "give the outcomes a worth, such as data.eur for a purchase and \"-300\" for churn";
        cx.error(text.at, "the objective is incremental, but no outcome has a worth", fix);
    }
    if source.explore.as_ref().is_some_and(|explore| explore.steady.value == 0.0) {
        let message =
            "without exploration the incremental model can't notice that a contact has begun to help";
        cx.warning("no_exploration", text.at, message, "set steady of explore above 0");
    }
    let windows =
        results.outcomes.iter().filter(|outcome| outcome.worth.is_some()).map(|outcome| outcome.within_ms);
    let window_ms = windows.fold(1, i64::max);
    // The learner's sample is kept for about twice as long.
    if window_ms > 90 * DAY_MS {
        let message =
            "the objective is incremental, but an outcome with a worth counts for more than 90 days";
        cx.error(text.at, message, "give it a within of at most 90d");
    }
    Objective::Incremental { window_ms }
}
