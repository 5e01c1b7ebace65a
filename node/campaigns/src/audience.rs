//! What a pass makes of each stored customer: whether it is in the run's audience, and whether its priority earns it a message.
//!
//! Reads snapshots and changes nothing. Leaves out the decision ([`super::asking`]).

use super::ranking::bucket;
use super::run::{CampaignRun, RunQuestion};
use engine::command::campaign::Forecast;
use engine::customer::Customer;
use engine::customer::dedupe::IdHash;
use engine::decision::segment::{is_member, lacks_profiling_consent};
use learning::active::PlaybookState;
use node_api::campaign::audience_rule;
use node_delivery::gateway::MessageLinks;
use node_web::scan::compile_segment;
use playbook::base::customer_id::CustomerId;
use playbook::offer::Offer;
use playbook::{Playbook, Rule, Timestamp};
use std::sync::Arc;

/// The reason of customers whose priority was too low for the budget.
pub const BELOW_CUTOFF: &str = "below_cutoff";

/// A customer to evaluate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The id, and those of customers that were merged into this one: their rows stand under them.
    pub ids: Vec<CustomerId>,
    /// The length of a short link to the customer.
    pub link_chars: u16,
    /// This round has evaluated the customer before, so doing it again only returns the outcome.
    pub was_asked: bool,
    /// In the bucket of the cutoff, which has a budget of its own.
    pub is_marginal: bool,
}

/// What a pass finds of a customer.
pub enum Finding {
    /// The rule reads tags, and the customer has not consented to profiling.
    Hidden,
    /// To be evaluated.
    Member(Member),
    /// Left out by the cutoff, for the reason with this code.
    Skipped(String),
    /// For the histogram.
    Ranked(Forecast),
}

/// Examines the customers of a page.
pub struct Selector {
    pub run: Arc<CampaignRun>,
    pub rule: Option<Arc<Rule>>,
    /// Without holds: a run waits for them, so they must not lower anybody's priority.
    pub active: PlaybookState,
    pub links: Arc<MessageLinks>,
    pub now: Timestamp,
}

impl Selector {
    /// `None` for a customer outside the audience.
    pub fn examine(&self, mut customer: Customer) -> Option<Finding> {
        let (run, playbook, now) = (&self.run, &self.active.playbook, self.now);
        customer.refresh(playbook, now);
        let ids: Vec<CustomerId> = customer.ids().collect();
        let was_asked_as = |id: &CustomerId| {
            customer.recent.decision_for(IdHash::request(&run.request_id(id.as_str()))).is_some()
        };
        let was_asked =
            was_asked_as(&ids[0]) || run.entry().is_some_and(|entry| customer.has_entered_since(&entry));
        // The evaluation may have changed what the rule reads.
        if let Some(rule) = self.rule.as_ref().filter(|_| !was_asked)
            && !is_member(rule, &customer, playbook, &run.question.channel, now)
        {
            return lacks_profiling_consent(rule, &customer, playbook, &run.question.channel, now)
                .then_some(Finding::Hidden);
        }
        if ids[1..].iter().any(was_asked_as) {
            return None;
        }
        let member =
            Member { link_chars: self.links.link_chars(&ids[0]), ids, was_asked, is_marginal: false };
        let forecast = || customer.forecast(&run.request(&member), &self.active, now);
        let pass = run.pass.unwrap_or_default();
        Some(match pass.cutoff.filter(|_| !was_asked) {
            None if pass.is_ranking => Finding::Ranked(forecast()),
            None => Finding::Member(member),
            Some(cutoff) => match forecast().priority.map(bucket) {
                Err(code) => Finding::Skipped(code),
                Ok(bucket) if bucket < cutoff.bucket => Finding::Skipped(BELOW_CUTOFF.to_owned()),
                Ok(bucket) => Finding::Member(Member { is_marginal: bucket == cutoff.bucket, ..member }),
            },
        })
    }
}

/// The compiled rule of a run's audience and segment.
///
/// # Errors
/// What the playbook lacks for the run: every customer would refuse it.
pub fn check_question(question: &RunQuestion, playbook: &Playbook) -> Result<Option<Arc<Rule>>, String> {
    let rule = audience_rule(question.audience.as_deref(), question.segment.as_deref());
    let rule = rule.map(|text| compile_segment(&text, playbook).map(Arc::new)).transpose()?;
    if let Some(id) = &question.journey {
        return playbook
            .journeys
            .get(id)
            .map(|_| rule)
            .ok_or_else(|| format!("the playbook has no journey {id}; add it again"));
    }
    if playbook.sending_channels(&question.channel).next().is_none() {
        return Err(format!("the playbook can't send by {}; choose an outbound channel", question.channel));
    }
    if offers_of(question, playbook).next().is_none() {
        return Err("the playbook has none of the offers that the run is for".to_owned());
    }
    Ok(rule)
}

/// The offers that a run chooses from.
pub fn offers_of<'a>(question: &'a RunQuestion, playbook: &'a Playbook) -> impl Iterator<Item = &'a Offer> {
    playbook.offers.iter().filter(|offer| {
        question
            .about
            .as_ref()
            .is_none_or(|about| about.includes(&offer.id, offer.use_case().map(|it| &it.id)))
    })
}
