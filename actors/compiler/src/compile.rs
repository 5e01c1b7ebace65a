//! Compiles files into a playbook. One run reports all errors, each with its file, line and fix.
//!
//! The stages are files -> nodes ([`crate::text`]) -> source ([`crate::source`]) -> playbook. The canonical form is the
//! serialised source, so stored playbooks and files share the last stage.

mod look_up;
mod vocabulary;
mod rule_words;
mod tags;
mod alias_kinds;
mod web;
mod events;
mod accepted_by;
mod offers;
mod models;
mod texts;
mod shared_texts;
mod mails;
mod text_advice;
mod tag_advice;
mod extras;
mod relations;
mod orders;
mod vouchers;
mod partners;
mod price_plans;
pub mod proposal;
pub mod added_offers;
pub mod excerpt;
mod languages;
mod replies;
mod policy;
mod campaigns;
mod channels;
mod http_channel;
mod protocols;
mod addresses;
mod sources;
mod folders;
mod audiences;
mod times;
mod journeys;
mod experiments;
mod outcomes;
mod stages;
mod edition_changes;

pub use edition_changes::edition_changes;
pub use mails::with_builtin_layout;
pub use times::{DAYS, duration_ms, span_minutes};

use crate::source::{self, Source};
use crate::text::{self, FilePosition, Findings, VersionLimit};
use look_up::LookUp;
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use playbook::base::{msgpack, typed_text};
use playbook::index::OfferIndex;
use playbook::offer::Offer;
use playbook::{Diagnostic, Dictionary, Extras, Playbook, Severity, Tenant};
use sha2::{Digest, Sha256};
use std::cell::RefCell;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

/// Twice the size limit of a playbook's files, because the canonical form spells out omitted keys. Typically both are about the
/// same size.
const CANONICAL_BYTES_MAX: usize = 256 << 20;
/// Default limit on offers of one family in a decision.
const FAMILY_MAX_DEFAULT: usize = 3;
/// Upper limit on required approvals.
const APPROVALS_MAX: usize = 5;

/// A compiled playbook with its warnings.
#[derive(Debug)]
pub struct CompiledPlaybook {
    /// The playbook; its dictionary is the extended one.
    pub playbook: Playbook,
    /// The bytes from which [`from_canonical`] rebuilds the playbook. They are as large as the playbook, and needed only to store
    /// or display it.
    pub canonical: Arc<[u8]>,
    /// Diagnostics that do not prevent publishing.
    pub warnings: Vec<Diagnostic>,
}

/// Compiles files, given as (name, text), in order.
///
/// # Errors
/// All diagnostics, including warnings, sorted by file and line.
pub fn compile(
    files: &[(String, String)],
    dictionary: &Dictionary,
) -> Result<CompiledPlaybook, Vec<Diagnostic>> {
    compile_with(files, dictionary, Findings::default())
}

/// Compiles the files of a stored playbook. Unknown names, which are errors in a new playbook, are warnings here.
pub fn compile_stored(
    files: &[(String, String)],
    dictionary: &Dictionary,
) -> Result<CompiledPlaybook, Vec<Diagnostic>> {
    // The files are stored too, and may have a new key that leaves the id as it is.
    compile_with(files, dictionary, Findings::of_stored().with_limit(VersionLimit::Active))
}

fn compile_with(
    files: &[(String, String)],
    dictionary: &Dictionary,
    mut findings: Findings,
) -> Result<CompiledPlaybook, Vec<Diagnostic>> {
    let nodes = text::read_all(files, &mut findings);
    // A file that fails to parse can cause follow-up errors in other files.
    let unread = findings.diagnostics.len();
    let findings = RefCell::new(findings);
    let source = source::read(&nodes, &findings);
    drop(nodes);
    let mut findings = findings.into_inner();
    let lowered = lower(source, dictionary, &mut findings);
    let advice = if findings.has_errors() { Vec::new() } else { findings.advice };
    let mut diagnostics = findings.diagnostics;
    diagnostics[unread..].iter_mut().for_each(name_typography);
    diagnostics.extend(advice);
    let place = |file: &str| files.iter().position(|(name, _)| name == file);
    diagnostics[..unread].shared_sort_by_key(|diagnostic| (place(&diagnostic.file), diagnostic.line));
    diagnostics[unread..].shared_sort_by_key(|diagnostic| (place(&diagnostic.file), diagnostic.line));
    match lowered {
        Some((playbook, canonical))
            if diagnostics.iter().all(|diagnostic| diagnostic.severity == Severity::Warning) =>
        {
            Ok(CompiledPlaybook { playbook, canonical, warnings: diagnostics })
        }
        _ => Err(diagnostics),
    }
}

/// Points out a typographic character in the value that an error quotes, since it looks like the right one.
fn name_typography(diagnostic: &mut Diagnostic) {
    if diagnostic.severity == Severity::Error
        && let Some(letter) = diagnostic.message.chars().find_map(typed_text::describe)
    {
        diagnostic.message += &format!(" (it contains {letter})");
    }
}

/// Computes the playbook's id; `None` if the files can't be read. Skips validation, which takes most of [`compile`]'s time.
pub fn id_of(files: &[(String, String)]) -> Option<Name> {
    let mut findings = Findings::of_stored();
    let nodes = text::read_all(files, &mut findings);
    let findings = RefCell::new(findings);
    let mut source = source::read(&nodes, &findings);
    source.sort();
    let is_read = !findings.into_inner().has_errors();
    is_read.then(|| id(&canonical(&source)))
}

/// Rebuilds a playbook from its canonical form. The id remains the hash of these bytes, even if this release would serialise more
/// fields, because the store, customers and decisions refer to it.
///
/// # Errors
/// The bytes are not a valid playbook, or its tags do not fit in the dictionary.
pub fn from_canonical(bytes: &[u8], dictionary: &Dictionary) -> Result<Playbook, Vec<Diagnostic>> {
    let mut findings = Findings::of_stored();
    findings.file("canonical form");
    let at = FilePosition { file: 0, line: 1 };
    let source: Option<Source> = match msgpack::from_slice(bytes) {
        Ok(source) if bytes.len() <= CANONICAL_BYTES_MAX => Some(source),
        Ok(_) => {
            findings.error(at, "the playbook is too large", "split it across several tenants");
            None
        }
        Err(error) => {
            findings.error(
                at,
                format!("the bytes are not a playbook: {error}"),
                "read them again from the store",
            );
            None
        }
    };
    let lowered = source.and_then(|source| lower(source, dictionary, &mut findings));
    match lowered {
        Some((playbook, _)) if !findings.has_errors() => Ok(Playbook { id: id(bytes), ..playbook }),
        _ => Err(findings.diagnostics),
    }
}

/// The journeys and offers of a stored playbook. Reading them is much cheaper than compiling it.
#[derive(serde::Deserialize)]
pub struct Outline {
    #[serde(default)]
    journeys: Vec<source::Journey>,
    /// Without those of a product catalogue.
    pub offers: Vec<OfferOutline>,
}

/// An offer of an [`Outline`].
#[derive(serde::Deserialize)]
pub struct OfferOutline {
    /// Unique in the playbook.
    pub id: Name,
}

impl Outline {
    /// The id and the version of each journey.
    pub fn journey_versions(&self) -> impl Iterator<Item = (Name, Name)> {
        self.journeys.iter().map(|journey| (journey.id.value.as_str().into(), journeys::version(journey)))
    }
}

/// Builds the playbook and its canonical form. Sections are compiled in dependency order: tags before rules, channels and
/// calendar before offers.
fn lower(
    mut source: Source,
    dictionary: &Dictionary,
    findings: &mut Findings,
) -> Option<(Playbook, Arc<[u8]>)> {
    source.sort();
    let beginning = FilePosition { file: 0, line: 1 };
    if source.tags.is_empty() {
        findings.error(beginning, "the playbook declares no tags", "add a section `tags:`");
    }
    if source.offers.is_empty() {
        findings.error(beginning, "the playbook has no offers", "add a section `offers:`");
    }
    let dictionary = tags::dictionary(&source, dictionary, findings)?;
    // Serialising and hashing a large catalogue is slow, so it runs in parallel with compilation.
    let source = &source;
    std::thread::scope(|scope| {
        let written = scope.spawn(|| {
            let canonical: Arc<[u8]> = canonical(source).into();
            (id(&canonical), canonical)
        });
        let playbook = compiled(source, dictionary, findings);
        let (id, canonical) = written.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        if canonical.len() > CANONICAL_BYTES_MAX {
            // Stored, it could not be read again.
            findings.error(beginning, "the playbook is too large", "split it across several tenants");
        }
        Some((Playbook { id, ..playbook }, canonical))
    })
}

/// The playbook without its id.
fn compiled(source: &Source, dictionary: Arc<Dictionary>, findings: &mut Findings) -> Playbook {
    let mut declared = tags::declared(source, &dictionary, findings);
    let vocabulary = vocabulary::vocabulary(source);
    let mut look_up = LookUp::new(source, &dictionary, &declared, &vocabulary, findings);
    let audiences = audiences::audiences(source, &mut look_up);
    let tenant = policy::tenant(source, &mut look_up);
    let (events, derived) = events::events(source, &mut look_up);
    let life_cycle = stages::life_cycle(source, &events, &mut look_up);
    let pauses = stages::pauses(source, &mut look_up);
    let fences = policy::fences(source, &mut look_up);
    let channels = channels::channels(source, &mut look_up);
    let blocklists = addresses::blocklists(source, &mut look_up);
    let default_bases = addresses::default_bases(source, &mut look_up);
    let billing = channels::billing(source, &mut look_up);
    let sources = sources::sources(source, &mut look_up);
    let folders = folders::folders(source, &mut look_up);
    let feeds = channels::feeds(source, &mut look_up);
    let off_limits = channels::off_limits(source, &mut look_up);
    let preferred_channel = channels::preferred(source, &mut look_up);
    let calendar = policy::calendar(source, &tenant.zone, &mut look_up);
    let kpis = offers::kpis(source);
    let kpi = offers::kpi(source, &kpis, &mut look_up);
    let fits = extras::fit_rules(source, &mut look_up);
    let partners = partners::partners(source, &mut look_up);
    let plans = price_plans::price_plans(source, &tenant.currency, &mut look_up);
    let use_cases = policy::use_cases(source, &mut look_up);
    let aliases = alias_kinds::alias_kinds(source, &mut look_up);
    let web = web::web(source, &events, &mut look_up);
    let texts = shared_texts::SharedTexts::of(source, &mut look_up);
    mails::check_layouts(source, &mut look_up);
    let vouchers = vouchers::vouchers(source, &mut look_up);
    let orders = orders::orders(source, &events, &channels, &vouchers, &mut look_up);
    let around = offers::OfferDependencies {
        kpi: &kpi,
        zone: &tenant.zone,
        fits: &fits,
        plans: &plans,
        partners: &partners,
        use_cases: &use_cases,
        texts: &texts,
        channels: &channels,
        orders: &orders,
        events: &events,
    };
    let (mut offers, mut affinities) = offers::offers(source, &around, &mut look_up);
    let models = models::models(source, &mut look_up);
    models::give_to_offers(&models, &mut offers, &mut affinities);
    let languages = languages::languages(source, &mut look_up);
    let replies = replies::replies(source, &mut look_up);
    let best_hour = times::best_hour(source, &mut look_up);
    let scoping = policy::Scoping::of(source);
    let context_weights = policy::context_weights(source, &scoping, &mut look_up);
    let caps = policy::caps(source, &mut look_up);
    let suppress = policy::suppress(source, &mut look_up);
    let quiet_hours = times::quiet_hours(source, &mut look_up);
    let holdouts = policy::holdouts(source, &mut look_up);
    let results = outcomes::results(source, &events, &mut look_up);
    let experiments = experiments::experiments(
        source,
        &scoping,
        &tenant.zone,
        &results.contact_costs,
        &texts,
        &mut look_up,
    );
    let explore = policy::explore(source, &mut look_up);
    let family_max = family_max(source, &mut look_up);
    let approvals = approvals(source, &mut look_up);
    let ways = journeys::JourneyDependencies {
        events: &events,
        zone: &tenant.zone,
        use_cases: &use_cases,
        texts: &texts,
        channels: &channels,
        preferred_channel: &preferred_channel,
        experiments: &experiments,
        orders: &orders,
    };
    // Each message step keeps its own, since it may outlive this playbook.
    let conditions = std::mem::take(&mut look_up.conditions);
    let journeys = journeys::journeys(source, &ways, &mut look_up);
    orders::advise_dead_ends(source, &offers, &journeys, &mut look_up);
    let learning = policy::learning(source, &mut look_up);
    let objective = policy::objective(source, &results, &mut look_up);
    let large_contents = std::mem::take(&mut look_up.large_contents);
    let has_unsubscribe_links = look_up.has_unsubscribe_links;
    drop(look_up);
    for (tag, how) in derived {
        if let Some(tag) = declared.get_mut(&tag) {
            (tag.derived, tag.is_accumulated) = (how.derived, how.is_accumulated);
        }
    }
    let tag_numbers = declared.values().map(|tag| (tag.id.clone(), tag.number)).collect();
    let is_placed = |extras: &Extras| extras.location.is_some() || !extras.hours.is_empty();
    let placed = |(ix, offer): (usize, &Offer)| offer.extras.as_deref().is_some_and(is_placed).then_some(ix);
    let content_places = content_places(&offers);
    let placed = offers.iter().enumerate().filter_map(placed).collect();
    let mut playbook = Playbook {
        id: "".into(),
        tenant,
        kpi,
        kpis: kpis.into_iter().map(|(kpi, offers)| (kpi.into(), offers)).collect(),
        dictionary,
        tags: declared,
        tag_numbers,
        events,
        offers,
        catalogue_offers: playbook::AddedOffers::default(),
        context_weights,
        caps,
        suppress,
        quiet_hours,
        calendar,
        holdouts,
        experiments,
        results,
        use_cases,
        aliases,
        blocklists,
        default_bases,
        web,
        explore,
        learning,
        objective,
        models,
        family_max,
        approvals,
        channels,
        billing,
        orders,
        vouchers,
        sources,
        folders,
        audiences,
        audience_labels: audiences::labels(source),
        feeds,
        off_limits,
        preferred_channel,
        life_cycle,
        pauses,
        journeys,
        fences,
        has_calendar_tags: false,
        consent_tags: Vec::new(),
        read_tags: HashSet::new(),
        located_offers: placed,
        content_placements: content_places,
        partners,
        languages,
        conditions,
        large_contents,
        has_unsubscribe_links,
        layouts: source.layouts.iter().map(|layout| layout.id.value.as_str().into()).collect(),
        replies,
        vocabulary,
        unknown_name_warnings: std::mem::take(&mut findings.tolerated),
        best_hour,
        index: OfferIndex::default(),
    };
    playbook.has_calendar_tags = playbook.tags.values().any(|tag| {
        matches!(tag.derived, Some(playbook::Derived::Months(_) | playbook::Derived::Crosses { .. }))
    });
    let on_consent = |tag: &&playbook::Tag| tag.basis.as_ref().is_some_and(|basis| basis.consent.is_some());
    playbook.consent_tags = playbook.tags.values().filter(on_consent).map(|tag| tag.number).collect();
    playbook.consent_tags.sort_unstable();
    tag_advice::advise_use_cases(source, &playbook, &affinities, findings);
    playbook.index = OfferIndex::new(&playbook, &affinities);
    playbook.read_tags = read_tags(&playbook);
    playbook
}

/// Placements for which some offer has a content of its own.
fn content_places(offers: &[Offer]) -> BTreeSet<Name> {
    let variants =
        offers.iter().filter_map(|offer| offer.extras.as_ref()).flat_map(|extras| &extras.variants);
    let contents = offers.iter().map(|offer| &offer.content).chain(variants.map(|variant| &variant.content));
    contents.flat_map(|content| content.keys()).filter(|key| key.contains(':')).map(Name::from).collect()
}

fn family_max(source: &Source, look_up: &mut LookUp<'_>) -> usize {
    let Some(written) = &source.family_max else { return FAMILY_MAX_DEFAULT };
    usize::try_from(written.value).ok().filter(|max| (1..=1000).contains(max)).unwrap_or_else(|| {
        look_up.error(written.at, format!("family_max is {}", written.value), "give a number from 1");
        FAMILY_MAX_DEFAULT
    })
}

fn approvals(source: &Source, look_up: &mut LookUp<'_>) -> usize {
    let Some(written) = &source.approvals else { return 0 };
    usize::try_from(written.value).ok().filter(|count| *count <= APPROVALS_MAX).unwrap_or_else(|| {
        let fix = format!("give a number from 0 to {APPROVALS_MAX}");
        look_up.error(written.at, format!("approvals is {}", written.value), fix);
        0
    })
}

fn canonical(source: &Source) -> Vec<u8> {
    msgpack::to_vec_named(source)
}

fn id(canonical: &[u8]) -> Name {
    hex::encode(Sha256::digest(canonical)).into()
}

/// Tags whose change can change a decision.
fn read_tags(playbook: &Playbook) -> HashSet<playbook::TagNumber> {
    let mut tags: HashSet<_> = playbook.index.affinity.features.iter().map(|feature| feature.tag).collect();
    for offer in &playbook.offers {
        add_tags_of(offer, playbook, &mut tags);
    }
    let weights = playbook.context_weights.iter().map(|weight| &weight.when);
    let caps = playbook.caps.iter().map(|cap| &cap.matches);
    let quiet = playbook.quiet_hours.iter().map(|quiet| &quiet.matches);
    let segments = playbook.calendar.iter().filter_map(|entry| entry.segment.as_ref());
    let pauses = playbook.pauses.iter().map(|pause| &pause.when);
    let tested = playbook.experiments.iter().filter_map(|experiment| experiment.segment.as_ref());
    for rule in weights.chain(caps).chain(quiet).chain(segments).chain(pauses).chain(tested) {
        tags.extend(rule.reads_tags());
    }
    tags.extend(playbook.caps.iter().filter_map(|cap| match cap.subject {
        playbook::contact_rules::CapSubject::Shared(tag) => Some(tag),
        _ => None,
    }));
    tags.extend(playbook.tenant.zone_tag);
    tags.extend(playbook.tenant.bill_day_tag);
    tags
}

/// Tags that an offer reads, but for its affinity.
fn add_tags_of(offer: &Offer, playbook: &Playbook, tags: &mut HashSet<playbook::TagNumber>) {
    let tag = |id: &str| playbook.tag_numbers.get(id).copied();
    for rule in [&offer.eligible, &offer.applicable, &offer.suitable].into_iter().flatten() {
        tags.extend(rule.reads_tags());
    }
    tags.extend(offer.value.iter().flat_map(|value| value.reads_tags()));
    let variants = offer.extras.iter().flat_map(|extras| &extras.variants).map(|variant| &variant.content);
    for content in std::iter::once(&offer.content).chain(variants) {
        content.for_each_template(|text| tags.extend(texts::tags_read(text, &playbook.conditions, &tag)));
    }
    if let Some(extras) = &offer.extras {
        tags.extend(extras.volume_fit.iter().flat_map(|fit| fit.usage.reads_tags()));
        let plan = extras.price_plan.iter();
        tags.extend(plan.clone().flat_map(|plan| plan.volume.formula.reads_tags()));
        tags.extend(plan.flat_map(|plan| plan.price.formula.reads_tags()));
        tags.extend(extras.trigger.iter().filter_map(|trigger| match trigger.at {
            playbook::extras::TriggerTime::Tag(tag) => Some(tag),
            playbook::extras::TriggerTime::Context(_) => None,
        }));
    }
}

/// A tenant for a playbook without one: UTC and euros.
fn tenant_default() -> Tenant {
    Tenant { zone: jiff::tz::TimeZone::UTC, currency: "EUR".into(), zone_tag: None, bill_day_tag: None }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod stage_tests;
#[cfg(test)]
mod lawful_tests;
#[cfg(test)]
mod extras_tests;
#[cfg(test)]
mod price_plan_tests;
#[cfg(test)]
mod damage_tests;
