//! Excludes a holdout's members from an experiment if the holdout can withhold an offer that the experiment's arms change.

use crate::policy::holdout::MarketingAction;
use playbook::arms::is_in_holdout;
use playbook::experiments::{Experiment, ExperimentArm, Holdout};
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::{Playbook, Timestamp};

/// `experiment` must be one of the playbook's.
pub(crate) fn is_excluded(
    experiment: &Experiment,
    customer: &str,
    playbook: &Playbook,
    now: Timestamp,
) -> bool {
    let ends = experiment.excluded_until.get_or_init(|| exclusion_ends(experiment, playbook));
    playbook.holdouts.iter().zip(ends).any(|(holdout, end)| now < *end && is_in_holdout(holdout, customer))
}

/// For each holdout, when the last treated offer that it covers expires.
fn exclusion_ends(experiment: &Experiment, playbook: &Playbook) -> Vec<Timestamp> {
    let standalone = playbook.offers.iter().map(|offer| (offer, None));
    let in_journeys = playbook.journeys.iter().flat_map(|journey| {
        journey.steps.iter().filter_map(move |step| match &step.action {
            Action::Offer(step) => Some((playbook.offer(&step.offer)?, Some(&journey.id))),
            _ => None,
        })
    });
    let mut ends = vec![Timestamp::MIN; playbook.holdouts.len()];
    for (offer, journey) in
        standalone.chain(in_journeys).filter(|(offer, _)| affects_offer(experiment, offer))
    {
        let marketing = MarketingAction::from_offer(offer, playbook, Timestamp::MIN);
        let marketing = journey.map_or(marketing, |id| marketing.in_journey(id));
        for (holdout, end) in playbook.holdouts.iter().zip(&mut ends) {
            // A universal holdout does not end with an offer.
            let expiry = offer.valid.to().filter(|_| holdout.matches.is_some()).unwrap_or(Timestamp::MAX);
            if *end < expiry && (reads_clock(holdout) || marketing.is_covered_by(holdout)) {
                *end = expiry;
            }
        }
    }
    ends
}

/// Whether the experiment affects the offer. Exploration settings and A/A tests affect every offer.
fn affects_offer(experiment: &Experiment, offer: &Offer) -> bool {
    let is_plain =
        |arm: &ExperimentArm| arm.content.is_empty() && arm.list.is_empty() && arm.levers.is_empty();
    let changes_offer = |arm: &ExperimentArm| {
        arm.explore.is_some()
            || arm.content.contains_key(&offer.id)
            || arm.list.contains(&offer.id)
            || arm.levers.iter().any(|lever| lever.scope.includes(offer))
    };
    experiment.arms.iter().any(changes_offer) || experiment.arms.iter().all(is_plain)
}

/// A holdout whose rule reads the clock may cover any offer at some time.
fn reads_clock(holdout: &Holdout) -> bool {
    holdout.matches.as_ref().is_some_and(|rule| rule.reads_clock())
}
