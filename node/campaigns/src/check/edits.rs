//! The launch check of playbook edits, such as a recipe's: a new journey starts to send as soon as it is published.
//!
//! It finds the same [faults] as for a campaign. Nobody knows who will trigger a journey, so its sample counts only whom the first message
//! could reach.

use super::faults::{self, MESSAGES_MAX, finding};
use super::orders::{Fulfilment, remove_repetitions};
use crate::messages::journey_messages;
use crate::rounding::round_each;
use actix_web::{HttpRequest, web};
use engine::state::Customer;
use node_api::campaign_check::{EditsCheck, EditsCheckBody, JourneyReach, LaunchFinding};
use node_playbooks::draft_hidden_tag_usage;
use node_playbooks::versions::active_files::try_edits;
use node_web::admission::audit_dry_run;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, sample};
use playbook::journeys::Journey;
use playbook::{Name, Playbook, Rule, TagNumber, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The counts of the sample so far.
struct Tally {
    playbook: Arc<Playbook>,
    scanned: u64,
    journeys: Vec<JourneyTally>,
}

struct JourneyTally {
    journey: Arc<Journey>,
    /// The purpose and the channels of its first message, if it sends any.
    first_message: Option<(Name, Vec<Name>)>,
    /// The tags whose values start it, except those that the caller may not see. Empty if an event starts it.
    entry_tags: Vec<TagNumber>,
    has_entry_values: bool,
    reach: JourneyReach,
    misaddressed: BTreeMap<Name, u64>,
}

/// `POST /v1/launch-checks`
///
/// # Errors
/// Those of checking the edits.
pub async fn check(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<EditsCheckBody>,
) -> ApiResult<EditsCheck> {
    audit_dry_run(&request);
    let edits = body.read(&core).await?.edits;
    let edited = try_edits(&core, &edits).await?;
    let active = core.node.require_playbook()?.playbook;

    let mask = TagMask::from_request(&request, &core);
    let usage = draft_hidden_tag_usage(&core, &mask, &edited).await?;
    let rounding = mask.rounding_for_draft(&request, usage, &edited.playbook)?;

    let playbook = edited.playbook;
    let is_visible = |number: &TagNumber| playbook.tags.get(number).is_some_and(|tag| !mask.hides(tag));
    let new_journeys = playbook.journeys.iter().filter(|journey| active.journeys.get(&journey.id).is_none());
    let journeys =
        Vec::from_iter(new_journeys.map(|journey| JourneyTally::new(journey, &playbook, is_visible)));

    let tally = Tally { playbook: Arc::clone(&playbook), scanned: 0, journeys };
    let (tally, share) = if tally.journeys.is_empty() {
        (tally, None)
    } else {
        sample::fold(&core, &playbook, tally, Tally::add).await?
    };

    let compared = Arc::clone(&playbook);
    let mut findings = core.blocking_pool.run(move || configuration_faults(&compared, &active)).await?;
    let mut journeys = Vec::new();
    for mut journey in tally.journeys {
        if !rounding.is_rounded() && tally.scanned > 0 {
            findings.extend(journey.findings(&playbook));
        }
        if journey.first_message.is_some() {
            let reach = &mut journey.reach;
            reach.reachable = rounding.apply(reach.reachable);
            reach.excluded = round_each(&reach.excluded, rounding);
            journeys.push(journey.reach);
        }
    }

    findings.sort_by_key(|finding| !finding.blocks);
    remove_repetitions(&mut findings);
    Ok(reply::json(&EditsCheck { findings, scanned: tally.scanned, share, journeys }))
}

/// The faults of the new journeys and offers, and those that the edits bring into existing journeys. The latter only warn, because
/// connecting one system must not have to wait for another.
fn configuration_faults(playbook: &Playbook, active: &Playbook) -> Vec<LaunchFinding> {
    let in_journey = |journey: &Journey, playbook: &Playbook| {
        let mut findings = faults::in_messages(journey_messages(journey, playbook), playbook);
        findings.extend(Fulfilment::from_journey(journey, playbook).faults(playbook, active));
        findings
    };
    let mut findings = Vec::new();

    for journey in playbook.journeys.iter().filter(|journey| !journey.is_archived) {
        let found = in_journey(journey, playbook);
        let Some(existing) = active.journeys.get(&journey.id) else {
            findings.extend(found);
            findings.extend(Fulfilment::from_journey(journey, playbook).file_channels(playbook));
            continue;
        };

        let known = in_journey(existing, active);
        let added = found.into_iter().filter(|finding| known.iter().all(|other| other.text != finding.text));
        findings.extend(added.map(|finding| LaunchFinding { blocks: false, ..finding }));
    }

    let new_offers = playbook.offers.iter().filter(|offer| active.offer(&offer.id).is_none());
    for offer in new_offers.take(MESSAGES_MAX) {
        let fulfilment = Fulfilment::from_offer(offer, playbook);
        findings.extend(fulfilment.faults(playbook, active));
        findings.extend(fulfilment.file_channels(playbook));
    }
    findings
}

impl Tally {
    fn add(&mut self, customer: &Customer, now: Timestamp) {
        self.scanned += 1;
        for journey in &mut self.journeys {
            journey.add(customer, &self.playbook, now);
        }
    }
}

impl JourneyTally {
    fn new(journey: &Arc<Journey>, playbook: &Playbook, is_visible: impl Fn(&TagNumber) -> bool) -> Self {
        let first_message = journey_messages(journey, playbook).find(|message| !message.channels.is_empty());
        let entry_rule = journey.entry.when.iter().filter(|_| journey.entry.on.is_none());

        JourneyTally {
            journey: Arc::clone(journey),
            first_message: first_message.map(|message| (message.purpose.clone(), message.channels)),
            entry_tags: entry_rule.flat_map(Rule::reads_tags).filter(is_visible).collect(),
            has_entry_values: false,
            reach: JourneyReach { journey: journey.id.clone(), reachable: 0, excluded: BTreeMap::new() },
            misaddressed: BTreeMap::new(),
        }
    }

    fn add(&mut self, customer: &Customer, playbook: &Playbook, now: Timestamp) {
        self.has_entry_values |=
            self.entry_tags.iter().any(|tag| customer.fresh_tag(*tag, playbook, now).is_some());

        match self.find_channel(customer, playbook, now) {
            Ok(channel) => {
                self.reach.reachable += 1;
                if faults::is_misaddressed(customer.id(), &channel, playbook) {
                    *self.misaddressed.entry(channel).or_default() += 1;
                }
            }
            Err(code) => *self.reach.excluded.entry(code.to_owned()).or_default() += 1,
        }
    }

    /// The channel by which the first message could reach the customer, or the code of the reason why none could.
    fn find_channel(
        &self,
        customer: &Customer,
        playbook: &Playbook,
        now: Timestamp,
    ) -> Result<Name, &'static str> {
        let (purpose, channels) = self.first_message.as_ref().ok_or("channel")?;
        let consents = &customer.consents;
        let mut permitted =
            channels.iter().filter(|channel| consents.permits(purpose, channel, playbook, now)).peekable();

        if permitted.peek().is_none() {
            return Err("consent");
        }
        if self.journey.needs_profiling() && !consents.permits_profiling("any", playbook, now) {
            return Err("profiling");
        }

        let has_address = |channel: &&Name| {
            playbook.address_source(channel).is_none() || customer.address(channel, playbook, now).is_some()
        };
        permitted.find(has_address).cloned().ok_or("no_address")
    }

    fn findings(&self, playbook: &Playbook) -> Vec<LaunchFinding> {
        let id = &self.journey.id;
        let reachable = self.reach.reachable;
        let mut findings = Vec::new();

        for (channel, count) in &self.misaddressed {
            findings.push(faults::misaddressed(channel, *count, reachable, playbook));
        }
        if !self.has_entry_values && !self.entry_tags.is_empty() {
            let tags = self.entry_tags.iter().filter_map(|number| playbook.tags.get(number));
            let names = Vec::from_iter(tags.map(|tag| format!("“{}”", tag.text))).join(" or ");
            let text = format!(
                "journey {id} starts by {names}, which no sampled customer has yet; load it, or choose the attribute that holds it"
            );
            findings.push(finding("no_values", text, false));
        }
        if self.first_message.is_some() && reachable == 0 {
            let text = format!("no sampled customer could get the first message of journey {id}");
            findings.push(finding("no_recipients", text, false));
        }
        findings
    }
}
