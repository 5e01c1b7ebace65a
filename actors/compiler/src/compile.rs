//! Compiles files into a playbook. One run reports all errors, each with its file, line and fix.
//!
//! The stages are files -> nodes ([`crate::text`]) -> source ([`crate::source`]) -> playbook. The canonical form is the
//! serialised source, so stored playbooks and files share the last stage.

mod context;
mod references;
mod vocabulary;
mod rule_names;
mod tags;
mod alias_kinds;
mod web;
mod events;
mod month_series;
mod accepted_by;
mod fit;
mod rewards;
mod sites;
pub(crate) mod offer_terms;
mod call_reasons;
mod catalogues;
mod offers;
mod models;
mod predictions;
mod formulas;
mod coverage;
mod texts;
mod shared_texts;
mod mails;
mod text_advice;
mod tag_advice;
mod extras;
mod relations;
mod purchases;
mod lasts;
mod periods;
mod replaces;
pub(crate) mod orders;
mod order_texts;
mod messages;
mod vouchers;
mod partners;
mod price_plans;
pub mod proposal;
pub mod added_offers;
pub mod excerpt;
mod languages;
mod liquid;
mod replies;
mod policy;
mod contact_match;
mod campaigns;
mod channels;
mod csv_columns;
mod http_channel;
mod protocols;
mod addresses;
mod sources;
mod folders;
mod footers;
mod audiences;
mod times;
mod journeys;
mod experiments;
mod covariates;
mod outcomes;
mod stages;

pub use crate::source::reuse::Previous;
pub use mails::with_builtin_layout;
pub use times::{DAYS, duration_ms, span_minutes};

use crate::source::reuse::Reuse;
use crate::source::{self, Located, Source};
use crate::text::{self, DiagnosticSink, FilePosition, Node, VersionLimit};
use context::CompileContext;
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use playbook::base::{msgpack, typed_text};
use playbook::index::OfferIndex;
use playbook::offer::Offer;
use playbook::plan_families::PlanFamilies;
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
const APPROVALS_MAX: i64 = 5;

/// A compiled playbook with its warnings.
#[derive(Debug)]
pub struct CompiledPlaybook {
    /// The playbook, with the dictionary extended by its tags.
    pub playbook: Playbook,
    /// The bytes from which [`from_canonical`] rebuilds the playbook. They are as large as the playbook, and needed only to store
    /// or display it.
    pub canonical: Arc<[u8]>,
    /// Diagnostics that do not prevent publishing.
    pub warnings: Vec<Diagnostic>,
    /// What the files say, sorted.
    pub source: Arc<Source>,
}

/// Files that do not compile.
#[derive(Clone, Debug)]
pub struct InvalidPlaybook {
    /// Including warnings, sorted by file and line.
    pub diagnostics: Vec<Diagnostic>,
    /// The id under which an earlier release may have stored them. See [`compile_stored`].
    pub id: Option<Name>,
}

/// Compiles files, given as (name, text), in order.
///
/// # Errors
/// All diagnostics, including warnings, sorted by file and line.
pub fn compile(
    files: &[(String, String)],
    dictionary: &Dictionary,
) -> Result<CompiledPlaybook, Vec<Diagnostic>> {
    compile_after(None, files, dictionary).map_err(|invalid| invalid.diagnostics)
}

/// Like [`compile`], with the same result, but reads only the offers that differ from a previous version.
pub fn compile_after(
    previous: Option<Previous<'_>>,
    files: &[(String, String)],
    dictionary: &Dictionary,
) -> Result<CompiledPlaybook, InvalidPlaybook> {
    let reusing = previous.and_then(|previous| {
        let reuse = Reuse::new(files, previous);
        let rest =
            Some(read(&reuse.files, DiagnosticSink::default())).filter(|rest| rest.parse_error_count == 0)?;
        Some(ReadFiles { source: reuse.complete(rest.source)?, ..rest })
    });
    compile_read(reusing.unwrap_or_else(|| read(files, DiagnosticSink::default())), files, dictionary)
}

/// Compiles the files of a stored playbook. Unknown names, which are errors in a new playbook, are warnings here.
pub fn compile_stored(
    files: &[(String, String)],
    dictionary: &Dictionary,
) -> Result<CompiledPlaybook, Vec<Diagnostic>> {
    // The files are stored too, and may have a new key that leaves the id as it is.
    let sink = DiagnosticSink::lenient().with_limit(VersionLimit::Active);
    compile_read(read(files, sink), files, dictionary).map_err(|invalid| invalid.diagnostics)
}

struct ReadFiles {
    source: Source,
    nodes: Vec<Node>,
    sink: DiagnosticSink,
    /// These are listed first, since a file that fails to parse can cause errors in other files.
    parse_error_count: usize,
}

fn read(files: &[(String, String)], mut sink: DiagnosticSink) -> ReadFiles {
    let nodes = text::read_all(files, &mut sink);
    let parse_error_count = sink.reported.len();
    let sink = RefCell::new(sink);
    let source = source::read_files(&nodes, files, &sink);
    ReadFiles { source, nodes, sink: sink.into_inner(), parse_error_count }
}

fn compile_read(
    read: ReadFiles,
    files: &[(String, String)],
    dictionary: &Dictionary,
) -> Result<CompiledPlaybook, InvalidPlaybook> {
    let ReadFiles { mut source, nodes, mut sink, parse_error_count } = read;
    let is_read_whole = !sink.has_errors();
    let lowered = lower(&mut source, dictionary, &mut sink);

    let advice = if sink.has_errors() { Vec::new() } else { sink.advice };
    let mut diagnostics = sink.reported;
    diagnostics[parse_error_count..].iter_mut().for_each(annotate_typography);
    diagnostics.extend(advice);
    let file_index = |file: &str| files.iter().position(|(name, _)| name == file);
    diagnostics[..parse_error_count]
        .shared_sort_by_key(|diagnostic| (file_index(&diagnostic.file), diagnostic.line));
    diagnostics[parse_error_count..]
        .shared_sort_by_key(|diagnostic| (file_index(&diagnostic.file), diagnostic.line));
    if !source.catalogues.is_empty() {
        catalogues::drop_repetitions(&mut diagnostics);
    }
    text::paths::locate(&mut diagnostics, files, &nodes);

    match lowered {
        Some((playbook, canonical))
            if diagnostics.iter().all(|diagnostic| diagnostic.severity == Severity::Warning) =>
        {
            Ok(CompiledPlaybook { playbook, canonical, warnings: diagnostics, source: Arc::new(source) })
        }
        Some((playbook, _)) if is_read_whole => Err(InvalidPlaybook { diagnostics, id: Some(playbook.id) }),
        _ => {
            let has_artifact = diagnostics.iter().any(|diagnostic| diagnostic.code == text::EDITOR_ARTIFACT);
            Err(InvalidPlaybook { diagnostics, id: if has_artifact { id_of(files) } else { None } })
        }
    }
}

/// Points out a typographic character in the value that an error quotes, since it looks like the right one.
fn annotate_typography(diagnostic: &mut Diagnostic) {
    if diagnostic.severity == Severity::Error
        && let Some(description) = diagnostic.message.chars().find_map(typed_text::describe)
    {
        diagnostic.message += &format!(" (it contains {description})");
    }
}

/// Computes the playbook's id; `None` if the files can't be read. Skips validation, which takes most of [`compile`]'s time.
pub fn id_of(files: &[(String, String)]) -> Option<Name> {
    let ReadFiles { mut source, sink, .. } = read(files, DiagnosticSink::lenient());
    source.sort();
    (!sink.has_errors()).then(|| id(&canonical(&source)))
}

/// Rebuilds a playbook from its canonical form. The id remains the hash of these bytes, even if this release would serialise more
/// fields, because the store, customers and decisions refer to it.
///
/// # Errors
/// The bytes are not a valid playbook, or its tags do not fit in the dictionary.
pub fn from_canonical(bytes: &[u8], dictionary: &Dictionary) -> Result<Playbook, Vec<Diagnostic>> {
    from_canonical_with(bytes, dictionary, &|_| true)
}

/// Like [`from_canonical`], with only those rows of its tables whose ids are wanted. Fails if the rest of the playbook needs another.
pub fn from_canonical_with(
    bytes: &[u8],
    dictionary: &Dictionary,
    is_wanted: &dyn Fn(&str) -> bool,
) -> Result<Playbook, Vec<Diagnostic>> {
    let mut diagnostics = DiagnosticSink::lenient();
    diagnostics.add_file("canonical form");
    let at = FilePosition::START;
    let source: Option<Source> = match msgpack::from_slice(bytes) {
        Ok(source) if bytes.len() <= CANONICAL_BYTES_MAX => Some(source),
        Ok(_) => {
            diagnostics.error(at, "the playbook is too large", "split it across several tenants");
            None
        }
        Err(error) => {
            diagnostics.error(
                at,
                format!("the bytes are not a playbook: {error}"),
                "read them again from the store",
            );
            None
        }
    };
    let lowered = source.and_then(|mut source| {
        source.offers.retain(|offer| !offer.is_table_row() || is_wanted(&offer.id.value));
        let dictionary = prepare(&mut source, dictionary, &mut diagnostics)?;
        Some(compile_sections(&source, dictionary, &mut diagnostics))
    });
    match lowered {
        Some(playbook) if !diagnostics.has_errors() => Ok(Playbook { id: id(bytes), ..playbook }),
        _ => Err(diagnostics.reported),
    }
}

/// The journeys and offers of a stored playbook. Reading them is much cheaper than compiling it.
#[derive(serde::Deserialize)]
pub struct Outline {
    #[serde(default)]
    journeys: Vec<source::Journey>,
    /// Excludes offers from a product catalogue.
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
    source: &mut Source,
    dictionary: &Dictionary,
    diagnostics: &mut DiagnosticSink,
) -> Option<(Playbook, Arc<[u8]>)> {
    let dictionary = prepare(source, dictionary, diagnostics)?;
    // Serialising and hashing a large catalogue is slow, so it runs in parallel with compilation.
    let source = &*source;
    std::thread::scope(|scope| {
        let serialiser = scope.spawn(|| {
            let canonical: Arc<[u8]> = canonical(source).into();
            (id(&canonical), canonical)
        });
        let playbook = compile_sections(source, dictionary, diagnostics);
        let (id, canonical) = serialiser.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        if canonical.len() > CANONICAL_BYTES_MAX {
            // It could be stored, but not loaded again.
            diagnostics.error(
                FilePosition::START,
                "the playbook is too large",
                "split it across several tenants",
            );
        }
        Some((Playbook { id, ..playbook }, canonical))
    })
}

/// Sorts the source, and extends the dictionary by its tags.
fn prepare(
    source: &mut Source,
    dictionary: &Dictionary,
    diagnostics: &mut DiagnosticSink,
) -> Option<Arc<Dictionary>> {
    source.sort();
    if source.tags.is_empty() {
        diagnostics.error(FilePosition::START, "the playbook declares no tags", "add a section `tags:`");
    }
    if source.offers.is_empty() && source.catalogues.is_empty() {
        diagnostics.error(FilePosition::START, "the playbook has no offers", "add a section `offers:`");
    }
    tags::dictionary(source, dictionary, diagnostics)
}

/// Compiles all sections into a playbook that has no id yet.
fn compile_sections(
    source: &Source,
    dictionary: Arc<Dictionary>,
    diagnostics: &mut DiagnosticSink,
) -> Playbook {
    let mut declared = tags::declared(source, &dictionary, diagnostics);
    let vocabulary = vocabulary::vocabulary(source);
    let mut cx = CompileContext::new(source, &dictionary, &declared, &vocabulary, diagnostics);

    let audiences = audiences::audiences(source, &mut cx);
    let tenant = policy::tenant(source, cx.section("tenant"));
    let (events, derived) = events::events(source, &mut cx);
    let life_cycle = stages::life_cycle(source, &events, cx.section("lifecycle"));
    let pauses = stages::pauses(source, &mut cx);
    let fences = policy::fences(source, &mut cx);
    let channels = channels::channels(source, &mut cx);
    let blocklists = addresses::blocklists(source, &mut cx);
    let default_bases = addresses::default_bases(source, cx.section("purposes"));
    let billing = channels::billing(source, cx.section("billing"));
    let sources = sources::sources(source, &mut cx);
    let folders = folders::folders(source, &mut cx);
    let feeds = channels::feeds(source, &mut cx);
    let off_limits = channels::off_limits(source, cx.section("off_limits"));
    let preferred_channel = channels::preferred(source, cx.section("preferred_channel"));
    let calendar = policy::calendar(source, &tenant.zone, &mut cx);

    catalogues::check(source, &mut cx);
    let call_reasons = call_reasons::call_reasons(source, &events, &mut cx);
    let kpis = offers::kpis(source);
    let kpi = offers::kpi(source, &kpis, &mut cx);
    let fit_rules = fit::fit_rules(source, cx.section("fit"));
    let partners = partners::partners(source, &mut cx);
    let plans = price_plans::price_plans(source, &tenant.currency, &mut cx);
    let use_cases = policy::use_cases(source, &mut cx);
    let aliases = alias_kinds::alias_kinds(source, &mut cx);
    let web = web::web(source, &events, cx.section("web"));
    let texts = shared_texts::SharedTexts::new(source, &mut cx);
    mails::check_layouts(source, &mut cx);
    let vouchers = vouchers::vouchers(source, &mut cx);
    let orders = orders::orders(source, &events, &channels, &vouchers, &texts, &mut cx);

    let offer_dependencies = offers::OfferDependencies {
        kpi: &kpi,
        zone: &tenant.zone,
        fit_rules: &fit_rules,
        plans: &plans,
        partners: &partners,
        use_cases: &use_cases,
        texts: &texts,
        channels: &channels,
        orders: &orders,
        events: &events,
    };
    let (mut offers, mut affinities) = offers::offers(source, &offer_dependencies, &mut cx);
    let models = models::models(source, &mut cx);
    models::apply_to_offers(&models, &mut offers, &mut affinities);
    let results = outcomes::results(source, &events, &mut cx);
    let formulas = formulas::formulas(source, &derived, &mut cx);
    let prediction_dependencies = predictions::PredictionDependencies {
        results: &results,
        life_cycle: life_cycle.as_ref(),
        channels: &channels,
        origins: &derived,
        formulas: &formulas,
    };
    let predictions = predictions::predictions(source, &prediction_dependencies, &mut cx);
    models::check_depth(source, &models, &predictions, &mut cx);
    cx.computed = formulas::computed_tags(formulas, &models, &predictions, &mut cx);

    let languages = languages::languages(source, cx.section("languages"));
    let replies = replies::replies(source, cx.section("replies"));
    let best_hour = times::best_hour(source, cx.section("best_hour"));
    let scope_resolver = policy::ScopeResolver::new(source);
    let context_weights = policy::context_weights(source, &scope_resolver, cx.section("context_weights"));
    let caps = policy::caps(source, &mut cx);
    let suppress = policy::suppress(source, cx.section("suppress"));
    let quiet_hours = times::quiet_hours(source, cx.section("quiet_hours"));
    let holdouts = policy::holdouts(source, &mut cx);
    covariates::check(source, &derived, &mut cx);

    let experiments = experiments::experiments(
        source,
        &scope_resolver,
        &tenant.zone,
        &results.contact_costs,
        &texts,
        &mut cx,
    );
    let explore = policy::explore(source, &mut cx);
    let family_max = family_max(source, &mut cx);
    let campaign_approvals = approvals("campaign_approvals", source.campaign_approvals.as_ref(), &mut cx);
    let approvals = approvals("approvals", source.approvals.as_ref(), &mut cx);

    let journey_dependencies = journeys::JourneyDependencies {
        events: &events,
        zone: &tenant.zone,
        use_cases: &use_cases,
        texts: &texts,
        channels: &channels,
        preferred_channel: &preferred_channel,
        replies: Some(&replies),
        experiments: &experiments,
        orders: &orders,
    };
    // Each message step keeps its own conditions, since it may outlive this playbook.
    let conditions = std::mem::take(&mut cx.conditions);
    let journeys = journeys::journeys(source, &journey_dependencies, &mut cx);

    let references = cx.finish_references(&preferred_channel.order);

    journeys::entry_checks::warn_of_missed_customers(source, &offers, &journeys, &mut cx);
    orders::lint_missing_fulfilment(source, &offers, &journeys, &mut cx);
    rewards::check(source, &offers, &orders, &journeys, &caps, &mut cx);
    lasts::advise(source, &offers, &mut cx);
    orders::lint_late_acceptances(source, &offers, &journeys, &mut cx);
    order_texts::check(&orders, &offers, &journeys, &channels, &preferred_channel, &mut cx);

    let learning = policy::learning(source, &mut cx);
    let objective = policy::objective(source, &results, &mut cx);

    // The context borrows the declared tags, which only now learn how they are derived.
    let large_contents = std::mem::take(&mut cx.large_contents);
    let has_unsubscribe_links = cx.has_unsubscribe_links;
    let computed = std::mem::take(&mut cx.computed);
    drop(cx);
    for (tag, origin) in derived {
        if let Some(tag) = declared.get_mut(&tag) {
            (tag.derived, tag.is_accumulated) = (origin.derived, origin.is_accumulated);
        }
    }
    let widened_tags = declared.values().filter_map(|tag| Some((tag.int_number?, tag.number))).collect();
    let tag_numbers = declared.values().map(|tag| (tag.id.clone(), tag.number)).collect();
    let content_placements = content_placements(&offers);
    let located_offers = located_offers(&offers);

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
        has_connected_catalogue: source.connected_catalogue().is_some(),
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
        predictions,
        computed,
        family_max,
        approvals,
        campaign_approvals,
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
        call_reasons,
        life_cycle,
        pauses,
        journeys,
        fences,
        has_calendar_tags: false,
        period_tags: Vec::new(),
        month_series: Vec::new(),
        consent_tags: Vec::new(),
        widened_tags,
        read_tags: HashSet::new(),
        located_offers,
        content_placements,
        partners,
        languages,
        conditions,
        large_contents,
        has_unsubscribe_links,
        layouts: source.layouts.iter().map(|layout| layout.id.value.as_str().into()).collect(),
        replies,
        vocabulary,
        unknown_name_warnings: std::mem::take(&mut diagnostics.tolerated),
        best_hour,
        references,
        index: OfferIndex::default(),
        plan_families: PlanFamilies::default(),
    };

    // The remaining fields are computed from the assembled playbook.
    classify_tags(&mut playbook);
    coverage::apply(source, &mut playbook, diagnostics);
    stages::classify_moves(&mut playbook);
    tags::check_personalising(source, &playbook, diagnostics);
    addresses::check_shared_opt_outs(source, &playbook, diagnostics);
    tag_advice::lint_use_case_tags(source, &playbook, &affinities, diagnostics);
    playbook.index = OfferIndex::new(&playbook, &affinities);
    playbook.plan_families = PlanFamilies::new(&playbook.offers, &playbook.tags);
    playbook.read_tags = read_tags(&playbook);
    formulas::link(&mut playbook);
    playbook
}

/// Finds the tags that a turn treats specially: those that follow the calendar, and those that need a consent.
fn classify_tags(playbook: &mut Playbook) {
    playbook.month_series = month_series::group_tags(playbook);

    for tag in playbook.tags.values() {
        if tag.derived.as_ref().is_some_and(playbook::Derived::reads_calendar) {
            playbook.has_calendar_tags = true;
        }
        if matches!(tag.derived, Some(playbook::Derived::PerPeriod(_))) {
            playbook.period_tags.push(tag.number);
        }
        if tag.basis.as_ref().is_some_and(|basis| basis.consent.is_some()) {
            playbook.consent_tags.push(tag.number);
        }
    }
    playbook.consent_tags.sort_unstable();
}

/// The indexes of the offers that have a location or opening hours.
fn located_offers(offers: &[Offer]) -> Vec<usize> {
    let has_location = |extras: &Extras| extras.location.is_some() || !extras.hours.is_empty();
    (0..offers.len()).filter(|ix| offers[*ix].extras.as_deref().is_some_and(has_location)).collect()
}

/// Placements for which some offer has a content of its own.
fn content_placements(offers: &[Offer]) -> BTreeSet<Name> {
    let variants = offers.iter().flat_map(Offer::variants);
    let contents = offers.iter().map(|offer| &offer.content).chain(variants.map(|variant| &variant.content));
    contents.flat_map(|content| content.keys()).filter(|key| key.contains(':')).map(Name::from).collect()
}

fn family_max(source: &Source, cx: &mut CompileContext<'_>) -> usize {
    let Some(raw) = &source.family_max else { return FAMILY_MAX_DEFAULT };
    usize::try_from(raw.value).ok().filter(|max| (1..=1000).contains(max)).unwrap_or_else(|| {
        cx.error(raw.at, format!("family_max is {}", raw.value), "give a number from 1");
        FAMILY_MAX_DEFAULT
    })
}

fn approvals(key: &str, raw: Option<&Located<i64>>, cx: &mut CompileContext<'_>) -> usize {
    raw.and_then(|raw| cx.check_range(raw, 0, APPROVALS_MAX, key)).unwrap_or(0) as usize
}

fn canonical(source: &Source) -> Vec<u8> {
    msgpack::to_vec_named(source)
}

fn id(canonical: &[u8]) -> Name {
    hex::encode(Sha256::digest(canonical)).into()
}

/// Tags whose change can change a decision.
fn read_tags(playbook: &Playbook) -> HashSet<playbook::TagNumber> {
    let mut tags: HashSet<_> =
        playbook.index.affinity.features.iter().filter_map(|feature| feature.tag).collect();
    for offer in &playbook.offers {
        collect_offer_tags(offer, playbook, &mut tags);
    }
    let weights = playbook.context_weights.iter().map(|weight| &weight.when);
    let caps = playbook.caps.iter().map(|cap| &cap.matches);
    let quiet = playbook.quiet_hours.iter().map(|quiet| &quiet.matches);
    let segments = playbook.calendar.iter().filter_map(|entry| entry.segment.as_ref());
    let pauses = playbook.pauses.iter().map(|pause| &pause.when);
    let experiment_segments =
        playbook.experiments.iter().filter_map(|experiment| experiment.segment.as_ref());
    for rule in weights.chain(caps).chain(quiet).chain(segments).chain(pauses).chain(experiment_segments) {
        tags.extend(rule.reads_tags());
    }
    tags.extend(playbook.caps.iter().filter_map(|cap| match cap.subject {
        playbook::contact_rules::CapSubject::Shared(tag) => Some(tag),
        _ => None,
    }));
    tags.extend(&playbook.plan_families.owning_tags);
    tags.extend(playbook.tenant.zone_tag);
    tags.extend(playbook.tenant.bill_day_tag);
    tags
}

/// Adds the tags that an offer reads, apart from its affinities.
fn collect_offer_tags(offer: &Offer, playbook: &Playbook, tags: &mut HashSet<playbook::TagNumber>) {
    let tag = |id: &str| playbook.tag_numbers.get(id).copied();
    for rule in offer.rules() {
        tags.extend(rule.reads_tags());
    }
    tags.extend(offer.value.iter().flat_map(|value| value.reads_tags()));
    let variants = offer.variants().iter().map(|variant| &variant.content);
    for content in std::iter::once(&offer.content).chain(variants) {
        content.for_each_template(|text| {
            tags.extend(texts::tags_read(
                text,
                playbook::conditions::Syntax::Liquid,
                &playbook.conditions,
                &tag,
            ));
        });
    }
    if let Some(extras) = &offer.extras {
        tags.extend(extras.volume_fits.iter().flat_map(|fit| fit.usage.reads_tags()));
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
    Tenant {
        zone: jiff::tz::TimeZone::UTC,
        import_zone: None,
        currency: "EUR".into(),
        zone_tag: None,
        bill_day_tag: None,
        name: None,
        country: None,
        phone_tag: None,
        email_tag: None,
        links_url: None,
    }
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
#[cfg(test)]
mod reuse_tests;
#[cfg(test)]
mod reference_tests;
#[cfg(test)]
mod goal_tests;
#[cfg(test)]
mod catalogue_tests;
