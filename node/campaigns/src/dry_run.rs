//! A campaign's dry run: selects its audience, and forecasts the run for each member.
//!
//! The [reach counts](crate::reach) and the [launch check](crate::check) only sum these forecasts.

use crate::http::validate_definition;
use actix_web::HttpRequest;
use engine::forecast::run::{ExpectedResult, RunForecast};
use engine::forecast::run_hours;
use engine::inputs::Turn;
use engine::inputs::addresses::AddressLookups;
use engine::journeys::entry::RunEntry;
use engine::profile::segment::{CampaignSegment, Membership};
use engine::rendering::links::link_chars;
use engine::state::Customer;
use futures_util::future::{join_all, try_join_all};
use learning::active::PlaybookState;
use node_api::campaign::CampaignTargeting;
use node_api::scan::ScanPage;
use node_delivery::addresses::Addresses;
use node_runtime::blocking::spawn_blocking;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::{Rounding, reads_tags};
use node_web::scan::{self, compile_active_segment, read_stored_segment, scan_page};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::origin::RunRound;
use playbook::base::version::ClusterVersion;
use playbook::{Rule, TagNumber, Timestamp};
use std::borrow::Cow;
use std::sync::Arc;

/// Members who are forecast in one slot of the scan throttle, and whose addresses are looked up at the same time.
const SLICE_MEMBERS: usize = 25;

/// A validated request and its evaluation context.
pub struct DryRun {
    pub segment: Option<Rule>,
    pub request: DecisionRequest,
    pub entry: Option<RunEntry>,
    pub active: PlaybookState,
    pub now: Timestamp,
    /// When the run starts, if later. Members are selected now, because their attributes will have been renewed by then.
    pub starts_at: Option<Timestamp>,
}

/// A scanned customer who may be in the audience.
pub enum Candidate {
    Member(Box<Customer>),
    /// The segment reads tags, and the customer has not consented to profiling.
    NoConsent,
    /// Only a missing value keeps the customer out.
    MissingValue,
}

/// The forecasts for one page of customers.
#[derive(Default)]
pub struct ForecastPage {
    pub members: Vec<(Customer, RunForecast)>,
    /// Customers whose tags the segment may not read.
    pub without_consent: u64,
    /// Customers whom only a missing value keeps out of the segment.
    pub without_value: u64,
}

#[derive(Clone, Copy)]
pub struct Roundings {
    pub segment: Rounding,
    /// Rounded whenever the segment is.
    pub offers: Rounding,
}

impl DryRun {
    /// Unlike a stored count, a request is limited to the active cluster version.
    pub fn from_request(
        core: &Core,
        targeting: CampaignTargeting,
        active: PlaybookState,
    ) -> Result<DryRun, Problem> {
        if let Some(segment) = &targeting.segment {
            compile_active_segment(segment, &active)?;
        }
        DryRun::new(core, targeting, active)
    }

    pub fn new(core: &Core, definition: CampaignTargeting, active: PlaybookState) -> Result<DryRun, Problem> {
        let CampaignTargeting { segment, request, journey, .. } = validate_definition(definition, &active)?;
        let segment = segment.map(|text| read_stored_segment(&text, &active)).transpose()?;
        let now = (core.clock)();
        let entry = journey.zip(request.run.as_ref()).map(|(journey, params)| {
            let run = Some(RunRound { run: params.run.clone(), round: 1 });
            RunEntry { journey, since: now, run, control_buckets: params.control_buckets }
        });
        let starts_at =
            run_hours::wait_until(&request, &active.playbook, now, now).filter(|_| entry.is_none());
        Ok(DryRun { segment, request, entry, active, now, starts_at })
    }

    /// Reads and forecasts one page of the store. Also returns the number of customers scanned, and the cursor of the next page.
    pub async fn read_page(
        self: &Arc<Self>,
        core: &Core,
        page: ScanPage,
    ) -> Result<(ForecastPage, usize, Option<String>), Problem> {
        let dry_run = Arc::clone(self);
        let (candidates, scanned, next) =
            scan_page(core, page, move |customer| dry_run.select(customer)).await?;
        Ok((self.forecast_all(core, candidates).await?, scanned, next))
    }

    /// Returns `None` for a customer outside the audience, or one who can't be read.
    pub fn select(&self, mut customer: Customer) -> Option<Candidate> {
        let playbook = &self.active.playbook;
        customer.refresh_tags(playbook, self.now);

        let channel = &self.request.channel;
        let segment =
            CampaignSegment { rule: self.segment.as_ref(), channel, is_notice: self.request.is_notice() };
        match segment.membership(&customer, playbook, self.now) {
            Membership::NoConsent => return Some(Candidate::NoConsent),
            Membership::MissingValue => return Some(Candidate::MissingValue),
            Membership::Outsider => return None,
            Membership::Member => {}
        }

        // A scan checks only the sections that it reads, and a turn may read any.
        let mut member = Customer::decode(customer.customer_id(), &customer.encode()).ok()?;
        member.refresh(playbook, self.now);
        Some(Candidate::Member(Box::new(member)))
    }

    /// Forecasts the members among the candidates, in parallel slices.
    pub async fn forecast_all(
        self: &Arc<Self>,
        core: &Core,
        candidates: Vec<Candidate>,
    ) -> Result<ForecastPage, Problem> {
        let mut page = ForecastPage::default();
        let mut members = Vec::new();
        for candidate in candidates {
            match candidate {
                Candidate::Member(customer) => members.push(*customer),
                Candidate::NoConsent => page.without_consent += 1,
                Candidate::MissingValue => page.without_value += 1,
            }
        }

        let mut slices = Vec::new();
        while !members.is_empty() {
            let slice = Vec::from_iter(members.drain(..members.len().min(SLICE_MEMBERS)));
            slices.push(scan::throttled(core, self.forecast_slice(core, slice)));
        }

        page.members.extend(try_join_all(slices).await?.into_iter().flatten());
        Ok(page)
    }

    /// The tags that decide which members of the segment are reached.
    pub fn tags_read(&self) -> Vec<TagNumber> {
        if let Some(journey) =
            self.entry.as_ref().and_then(|entry| self.active.playbook.journeys.get(&entry.journey))
        {
            let mut tags = Vec::from_iter(journey.entry.when.iter().flat_map(Rule::reads_tags));
            if let Some(key) = &journey.entry.key {
                tags.extend(key.reads_tags());
            }
            return tags;
        }
        let offers = self.active.playbook.offers.iter().filter(|offer| {
            let use_case = || self.active.playbook.use_case_of(offer);
            self.request.offer_filter.as_ref().is_none_or(|filter| filter.includes(&offer.id, use_case))
        });
        offers.flat_map(reads_tags).collect()
    }

    pub fn roundings(
        &self,
        request: &HttpRequest,
        mask: &TagMask,
        cursor: Option<&str>,
    ) -> Result<Roundings, Problem> {
        let segment = mask.rounding_for_rule(request, self.segment.as_ref(), cursor)?;
        let params = self.request.run.as_ref().filter(|params| params.control_buckets > 0);
        let control_group = params.map(|params| (&*params.run, params.control_buckets));
        let offers =
            mask.rounding_for_offers(request, self.segment.as_ref(), self.tags_read(), control_group, cursor);
        Ok(Roundings { segment, offers: if offers.is_rounded() { offers } else { segment } })
    }

    async fn forecast_slice(
        self: &Arc<Self>,
        core: &Core,
        members: Vec<Customer>,
    ) -> Result<Vec<(Customer, RunForecast)>, Problem> {
        let lookups = join_all(members.iter().map(|customer| self.look_up(core, customer))).await;

        let dry_run = Arc::clone(self);
        let forecasts = spawn_blocking(move || {
            let mut forecasts = Vec::new();
            for (customer, addresses) in members.into_iter().zip(&lookups) {
                let forecast = dry_run.forecast(&customer, addresses);
                forecasts.push((customer, forecast));
            }
            forecasts
        });
        forecasts.await.map_err(|error| Problem::internal("internal", error.to_string()))
    }

    async fn look_up(&self, core: &Core, customer: &Customer) -> AddressLookups {
        if self.entry.is_some() {
            return AddressLookups::default();
        }
        Addresses::from_core(core).look_up_all(customer, &self.active.playbook, self.now).await
    }

    fn forecast(&self, customer: &Customer, addresses: &AddressLookups) -> RunForecast {
        let active = &self.active;
        let mut customer = Cow::Borrowed(customer);
        if let Some(starts_at) = self.starts_at {
            customer.to_mut().refresh(&active.playbook, starts_at);
        }

        let now = self.starts_at.unwrap_or(self.now);
        let turn = Turn { addresses: Some(addresses), ..Turn::new(active, now, ClusterVersion::active()) };
        if let Some(entry) = &self.entry {
            return RunForecast::for_entry(&customer, entry, turn);
        }

        let mut request = self.request.clone();
        request.run.get_or_insert_default().link_chars =
            link_chars(active.playbook.links_url(), customer.id());
        let mut forecast = RunForecast::for_request(&customer, &request, turn);
        if self.starts_at.is_some()
            && matches!(forecast.result, ExpectedResult::Message(_))
            && self.starts_at == run_hours::wait_until(&request, &active.playbook, self.now, self.now)
        {
            forecast.deferred_by = Some("quiet_hours".into());
        }
        forecast
    }
}
