//! Classifies each stored customer during a pass: whether it is in the run's audience, and whether its priority is above the cutoff.
//!
//! Only reads snapshots. The decision itself is in [`super::evaluation`].

use super::ranking::bucket;
use super::run::{CampaignRun, RunSpec};
use engine::inputs::Turn;
use engine::profile::segment::CampaignSegment;
use engine::rendering::links::link_chars;
use engine::sending::campaign::Forecast;
use engine::state::Customer;
use engine::state::dedupe::IdHash;
use learning::active::PlaybookState;
use node_api::campaign::audience_rule;
use node_web::scan::compile_segment;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::OfferFilter;
use playbook::base::version::ClusterVersion;
use playbook::offer::Offer;
use playbook::{Playbook, Rule, Timestamp};
use std::sync::Arc;

/// The reason code for customers whose priority was too low for the budget.
pub const BELOW_CUTOFF: &str = "below_cutoff";

/// A customer to evaluate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The customer's id, followed by the ids of merged profiles, whose rows are still stored under those ids.
    pub ids: Vec<CustomerId>,
    /// The length of this customer's short links, in characters.
    pub link_chars: u16,
    /// This round has evaluated the customer before, so doing it again only returns the outcome.
    pub was_evaluated: bool,
    /// Whether the customer is in the cutoff bucket, which has its own budget.
    pub is_marginal: bool,
}

/// How a pass treats a customer.
pub enum Selection {
    /// The rule reads tags, and the customer has not consented to profiling.
    NoConsent,
    /// To be evaluated.
    Member(Member),
    /// Left out by the cutoff, for the reason with this code.
    Skipped(String),
    /// A forecast for the ranking pass's histogram.
    Ranked(Forecast),
}

/// Examines the customers of a page.
pub struct Selector {
    pub run: Arc<CampaignRun>,
    pub rule: Option<Arc<Rule>>,
    /// The active playbook without holds. A run waits for holds to be released, so they must not lower any customer's priority.
    pub active: PlaybookState,
    pub now: Timestamp,
}

impl Selector {
    /// `None` for a customer outside the audience.
    pub fn examine(&self, mut customer: Customer) -> Option<Selection> {
        let run = &self.run;
        let playbook = &self.active.playbook;
        let now = self.now;
        customer.refresh_tags(playbook, now);
        let ids: Vec<CustomerId> = customer.ids().collect();
        let was_evaluated_as = |id: &CustomerId| {
            customer.recent.decision_for(IdHash::request(&run.request_id(id.as_str()))).is_some()
        };
        let was_evaluated = was_evaluated_as(&ids[0])
            || run.journey_entry().is_some_and(|entry| customer.has_entered_since(&entry, now));
        // The evaluation may have changed what the rule reads.
        let rule = self.rule.as_deref().filter(|_| !was_evaluated);
        let segment = CampaignSegment { rule, channel: &run.spec.channel, is_notice: run.spec.is_notice };
        match segment.contains(&customer, playbook, now) {
            None => return Some(Selection::NoConsent),
            Some(false) => return None,
            Some(true) => {}
        }
        if ids[1..].iter().any(was_evaluated_as) {
            return None;
        }
        let member = Member {
            link_chars: link_chars(playbook.links_url(), ids[0].as_str()),
            ids,
            was_evaluated,
            is_marginal: false,
        };
        let mut forecast = || {
            customer.refresh(playbook, now);
            customer.forecast(&run.request(&member), Turn::new(&self.active, now, ClusterVersion::active()))
        };
        let pass = run.pass.unwrap_or_default();
        Some(match pass.cutoff.filter(|_| !was_evaluated) {
            None if pass.is_ranking => Selection::Ranked(forecast()),
            None => Selection::Member(member),
            Some(cutoff) => match forecast().priority.map(bucket) {
                Err(code) => Selection::Skipped(code),
                Ok(bucket) if bucket < cutoff.bucket => Selection::Skipped(BELOW_CUTOFF.to_owned()),
                Ok(bucket) => Selection::Member(Member { is_marginal: bucket == cutoff.bucket, ..member }),
            },
        })
    }
}

/// The compiled rule of a run's audience and segment.
///
/// # Errors
/// The playbook lacks something that the run needs, so every evaluation would fail.
pub fn validate_spec(spec: &RunSpec, playbook: &Playbook) -> Result<Option<Arc<Rule>>, String> {
    let rule = audience_rule(spec.audience.as_deref(), spec.segment.as_deref());
    let rule = rule.map(|text| compile_segment(&text, playbook).map(Arc::new)).transpose()?;
    if spec.is_notice {
        crate::notice::validate(spec, rule.as_deref(), playbook)?;
    }
    if let Some(id) = &spec.journey {
        return playbook
            .journeys
            .get(id)
            .map(|_| rule)
            .ok_or_else(|| format!("the playbook has no journey {id}; add it again"));
    }
    if playbook.sending_channels(&spec.channel).next().is_none() {
        return Err(format!("the playbook can't send by {}; choose an outbound channel", spec.channel));
    }
    if offers_of(spec, playbook).next().is_none() {
        return Err("the playbook has none of the offers that the run is for".to_owned());
    }
    Ok(rule)
}

/// The offers that a run chooses from.
pub fn offers_of<'a>(spec: &'a RunSpec, playbook: &'a Playbook) -> impl Iterator<Item = &'a Offer> {
    playbook.offers.iter().filter(|offer| {
        let use_case = || playbook.use_case_of(offer);
        (!offer.is_campaign_only() || matches!(spec.offer_filter, Some(OfferFilter::Offers(_))))
            && spec.offer_filter.as_ref().is_none_or(|filter| filter.includes(&offer.id, use_case))
    })
}
