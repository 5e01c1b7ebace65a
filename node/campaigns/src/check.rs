//! The launch check: sums the [dry run](crate::dry_run) of a sample of a campaign's audience, and shows some of its messages.
//!
//! For the faults of configuration that it reports, see [`faults`] and [`orders`]. [`edits`] finds them in a change of the playbook.

pub(crate) mod edits;
mod excluded_lists;
mod faults;
mod orders;
mod profiling;

use crate::approval::{to_run, version};
use crate::audience::Member;
use crate::dry_run::{DryRun, Roundings};
use crate::messages::messages;
use crate::rounding::round_each;
use crate::run::{CampaignRun, RunSpec};
use actix_web::{HttpRequest, web};
use engine::forecast::reach::has_control_group;
use engine::forecast::run::{ExpectedMessage, ExpectedResult, RunForecast};
use engine::rendering::plain_text::with_plain_text;
use engine::state::Customer;
use learning::active::PlaybookState;
use node_api::campaign::{CampaignBody, CampaignTargeting};
use node_api::campaign_check::{
    ExampleMessage, LaunchCheck, LaunchCheckQuery, LaunchFinding, ORIGINAL_LANGUAGE,
};
use node_api::estimate::extrapolate;
use node_api::limits::{NAME_BYTES_MAX, check_optional_name};
use node_api::sample::SampleQuery;
use node_api::time::Time;
use node_api::value::to_json;
use node_playbooks::versions::active_files::try_edits;
use node_playbooks::{Playbooks, as_if_active, draft_hidden_tag_usage};
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_dry_run, audit_subject, require};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::sample::Sampler;
use node_web::scan::lists::required_by;
use orders::Fulfilment;
use playbook::addresses::AddressSource;
use playbook::{Name, Playbook, TagNumber, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Bounds the response, since an example may be a whole designed e-mail.
const EXAMPLES_MAX: usize = 6;

/// The results of the sample so far.
#[derive(Default)]
struct Tally {
    check: LaunchCheck,
    /// The pseudonyms of the customers in `check.examples`.
    pseudonyms: Vec<String>,
    /// By channel, the recipients whose id the gateway would get as their address, although it is none.
    misaddressed: BTreeMap<Name, u64>,
    /// The recipients who have not consented to profiling.
    unprofiled: u64,
    /// The customers whom only a missing value keeps out of the audience.
    without_value: u64,
}

/// `POST /v1/campaign-checks`
///
/// # Errors
/// Those of starting the campaign, and 404 `unknown_draft`.
pub async fn check(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<LaunchCheckQuery>,
    caller: Caller,
    body: Body<CampaignBody>,
) -> ApiResult<LaunchCheck> {
    audit_dry_run(&request);
    let body = body.read(&core).await?;
    check_optional_name("draft", query.draft.as_deref(), NAME_BYTES_MAX)?;
    let mask = TagMask::from_request(&request, &core);
    let active = match &query.draft {
        Some(id) => {
            require(&caller, Right::Draft)?;
            Box::pin(with_draft(&core, &mask, id)).await?
        }
        None => core.node.require_playbook()?,
    };

    let run = to_run(&body, &active, (core.clock)())?;
    run.settings.check()?;
    let dry_run = first_round(&core, &run, body.targeting()?, active)?;
    let roundings = dry_run.roundings(&request, &mask, None)?;
    let Tally { mut check, pseudonyms, misaddressed, unprofiled, without_value } = Box::pin(sample(
        &core,
        &dry_run,
        roundings.offers.is_rounded(),
        SampleQuery { search_seconds: query.search_seconds },
    ))
    .await?;

    let playbook = &dry_run.active.playbook;
    let is_hidden = |number: TagNumber| playbook.tags.get(&number).is_some_and(|tag| mask.hides(tag));
    let may_see_customers = caller.has_right(Right::Look) || caller.has_right(Right::SeeCustomer);
    if !may_see_customers || roundings.offers.is_rounded() || dry_run.tags_read().into_iter().any(is_hidden) {
        check.examples.clear();
    } else if !pseudonyms.is_empty() {
        audit_subject(&request, format!("messages of {}", pseudonyms.join(", ")));
    }
    for example in &mut check.examples {
        if matches!(playbook.address_source(&example.channel), Some(AddressSource::Tag(tag)) if is_hidden(tag))
        {
            example.to = None;
        }
    }

    let recipients = check.recipients;
    round(&mut check, roundings);

    check.findings = faults::in_messages(messages(&run.spec, playbook), playbook);
    check.findings.extend(order_warnings(&run.spec, playbook));
    if !check.rounded {
        check.findings.extend(
            misaddressed
                .iter()
                .map(|(channel, count)| faults::misaddressed(channel, *count, recipients, playbook)),
        );
        check.findings.extend(profiling::warning(&run.spec, playbook, unprofiled, recipients));
        check.findings.extend(faults::missing_values(without_value, check.scanned));
    }
    check.findings.extend(faults::in_reach(&check));
    check.findings.extend(Box::pin(excluded_lists::never_loaded(&core, &run.spec, &dry_run)).await?);
    check.findings.extend(run_findings(&run, &dry_run).await);
    add_end(&mut check, &run, &dry_run);
    check.findings.sort_by_key(|finding| !finding.blocks);

    check.starts_at = dry_run.starts_at.map(Time);
    check.version = version(&body, &run.spec, playbook);
    Ok(reply::json(&check))
}

/// Refuses a launch for the findings that block in [`check`].
///
/// # Errors
/// 422 `launch_blocked`.
pub(crate) async fn require_no_faults(
    core: &Core,
    run: &CampaignRun,
    targeting: CampaignTargeting,
    active: PlaybookState,
) -> Result<(), Problem> {
    let dry_run = first_round(core, run, targeting, active)?;
    let playbook = &dry_run.active.playbook;
    let mut findings = faults::in_messages(messages(&run.spec, playbook), playbook);
    findings.extend(run_findings(run, &dry_run).await);
    findings.retain(|finding| finding.blocks);
    let mut faults = Vec::from_iter(findings.into_iter().map(|finding| finding.text));

    // Only this fault needs a sample. Its counts are left out, because the run's rule may read private tags.
    if playbook
        .sending_channels(&run.spec.channel)
        .any(|channel| faults::needs_ids_as_addresses(channel, playbook))
    {
        let tally = Box::pin(sample(core, &dry_run, false, SampleQuery { search_seconds: None })).await?;
        for (channel, count) in &tally.misaddressed {
            if faults::misaddressed(channel, *count, tally.check.recipients, playbook).blocks {
                faults.push(format!(
                    "channel {channel} sends to customers' ids, which are no addresses; set its `to`"
                ));
            }
        }
    }

    if faults.is_empty() { Ok(()) } else { Err(Problem::invalid("launch_blocked", faults.join(". "))) }
}

/// The dry run of the run's next round, at the time at which that starts sending.
fn first_round(
    core: &Core,
    run: &CampaignRun,
    targeting: CampaignTargeting,
    active: PlaybookState,
) -> Result<Arc<DryRun>, Problem> {
    let targeting = CampaignTargeting { request: run.request(&Member::default()), ..targeting };
    let dry_run = DryRun::from_request(core, targeting, active)?;
    let next_round = run.sending_times(dry_run.now, &dry_run.active.playbook.tenant.zone).next();
    let next_round = next_round.map(|at| run.quiet_wait(at, &dry_run.active.playbook).unwrap_or(at));
    Ok(Arc::new(DryRun { starts_at: next_round.filter(|at| *at > dry_run.now), ..dry_run }))
}

/// The active playbook with the edits of a playbook draft.
async fn with_draft(core: &Core, mask: &TagMask, id: &str) -> Result<PlaybookState, Problem> {
    let draft = core.state::<Playbooks>().draft(id).await?;
    let edited = try_edits(core, &draft.edits).await?;
    mask.check_draft(&draft_hidden_tag_usage(core, mask, &edited).await?)?;
    Ok(PlaybookState { holds: core.node.require_playbook()?.holds, ..as_if_active(core, edited.playbook) })
}

async fn sample(
    core: &Core,
    dry_run: &Arc<DryRun>,
    is_rounded: bool,
    query: SampleQuery,
) -> Result<Tally, Problem> {
    let mut tally = Tally::default();
    let mut sampler = Sampler::for_preview(core, required_by(dry_run.segment.as_ref()), query).await?;
    sampler.is_rounded = is_rounded;
    while let Some(page) = sampler.next_page() {
        let (forecasts, scanned, next) = dry_run.read_page(core, page).await?;
        sampler.advance(scanned, next);

        tally.check.without_consent += forecasts.without_consent;
        tally.without_value += forecasts.without_value;
        for (customer, forecast) in forecasts.members {
            tally.add(&customer, forecast, dry_run);
        }
        sampler.found = tally.check.customers;
    }

    tally.check.scanned = sampler.scanned;
    tally.check.share = sampler.share;
    tally.check.sample = sampler.status();
    Ok(tally)
}

impl Tally {
    fn add(&mut self, customer: &Customer, forecast: RunForecast, dry_run: &DryRun) {
        let playbook = &*dry_run.active.playbook;
        let is_unprofiled =
            |channel: &str| !customer.consents.permits_profiling(channel, playbook, dry_run.now);

        self.check.customers += 1;
        match forecast.result {
            ExpectedResult::Excluded(code) => *self.check.excluded.entry(code).or_default() += 1,
            ExpectedResult::Entered => {
                self.check.recipients += 1;
                self.unprofiled += u64::from(is_unprofiled("any"));
            }
            ExpectedResult::Message(message) => {
                self.check.recipients += 1;
                self.check.deferred += u64::from(forecast.deferred_by.is_some());
                self.unprofiled += u64::from(is_unprofiled(&message.channel));
                self.add_message(customer, message, playbook, dry_run.now);
            }
        }
    }

    fn add_message(
        &mut self,
        customer: &Customer,
        message: ExpectedMessage,
        playbook: &Playbook,
        now: Timestamp,
    ) {
        let ExpectedMessage { channel, content, language, parts } = message;
        let check = &mut self.check;
        check.parts += u64::from(parts);
        *check.languages.entry(language.as_deref().unwrap_or(ORIGINAL_LANGUAGE).to_owned()).or_default() += 1;

        if faults::is_misaddressed(customer.id(), &channel, playbook) {
            *self.misaddressed.entry(channel.clone()).or_default() += 1;
        }

        let is_new =
            !check.examples.iter().any(|example| example.channel == channel && example.language == language);
        if is_new && check.examples.len() < EXAMPLES_MAX {
            let address = customer.address(&channel, playbook, now);
            let to = Some(address.map_or_else(|| customer.id().to_owned(), |address| address.for_gateway()));
            check.examples.push(ExampleMessage {
                channel,
                language,
                to,
                content: to_json(&with_plain_text(content)),
            });
            self.pseudonyms.push(customer.customer_id().pseudonym());
        }
    }
}

/// Uses the rounded counts, so that the time reveals no more than they do.
fn add_end(check: &mut LaunchCheck, run: &CampaignRun, dry_run: &DryRun) {
    let Some(share) = check.share.filter(|share| *share > 0.0 && check.customers > 0) else { return };
    let customers = extrapolate(check.customers, share);
    let affordable = run
        .settings
        .budget
        .filter(|_| check.parts > 0)
        .map(|budget| budget.saturating_mul(check.customers) / check.parts);
    let customers = customers.min(affordable.unwrap_or(customers));

    let end = run.estimate_end(customers, dry_run.starts_at.unwrap_or(dry_run.now), &dry_run.active.playbook);
    if run.settings.ends_at.is_some_and(|limit| end.is_none_or(|end| limit < end)) {
        let text = "it reaches its end before its last customer; raise its rate, or let it end later";
        check.findings.push(faults::finding("ends_early", text.to_owned(), false));
    }
    check.ends_at = end.into_iter().chain(run.settings.ends_at).min().map(Time);
}

fn round(check: &mut LaunchCheck, roundings: Roundings) {
    check.rounded = roundings.offers.is_rounded();
    check.customers = roundings.segment.apply(check.customers);
    for count in [&mut check.recipients, &mut check.deferred, &mut check.parts] {
        *count = roundings.offers.apply(*count);
    }
    check.languages = round_each(&check.languages, roundings.offers);
    check.excluded = round_each(&check.excluded, roundings.offers);
}

/// The run's orders are already published, so their faults only warn.
fn order_warnings(spec: &RunSpec, playbook: &Playbook) -> impl Iterator<Item = LaunchFinding> {
    let fulfilment = match spec.journey.as_ref().and_then(|id| playbook.journeys.get(id)) {
        Some(journey) => Fulfilment::from_journey(journey, playbook),
        None => Fulfilment::from_messages(messages(spec, playbook).take(faults::MESSAGES_MAX), playbook),
    };
    let found = fulfilment.reaches_customers(playbook).then(|| fulfilment.faults(playbook, playbook));
    found.into_iter().flatten().map(|finding| LaunchFinding { blocks: false, ..finding })
}

/// The warnings that starting the run would return.
async fn run_findings(run: &CampaignRun, dry_run: &DryRun) -> Vec<LaunchFinding> {
    let playbook = &dry_run.active.playbook;
    let advice =
        crate::http::warnings(run, has_control_group(&dry_run.request, playbook, dry_run.now), playbook);
    let problems = crate::dependencies::warnings(run, playbook, dry_run.now).await;
    let findings = problems.into_iter().chain(advice).map(|warning| LaunchFinding {
        blocks: warning.code == "cannot_send",
        code: warning.code,
        text: warning.text,
        offer: None,
        channel: None,
    });
    findings.collect()
}
