//! Finds the active items that lose money against their own control groups.

use crate::results::query::build_report;
use engine::measurement::own_control::ControlGroup;
use engine::state::measurement::results::{OPTIMISED, RUN_CONTROL, ReportKind};
use node_api::attention::{AttentionItem, LossAnswer, WORSE};
use node_api::report::{ResultWord, ResultsQuery};
use node_delivery::gateway::holds::run_key;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use playbook::base::day::Day;
use playbook::statistics::shares::Share;
use playbook::{Name, Playbook};

/// Checks the journeys, these offers, and the latest runs that are open or whose offer is still active.
pub(super) async fn find(
    core: &Core,
    playbook: &Playbook,
    offers: &[&str],
    mask: &TagMask,
) -> Result<Vec<AttentionItem>, Problem> {
    let now = (core.clock)();
    let is_active =
        |id: &str| playbook.offer(id).is_some_and(|offer| offer.valid.to().is_none_or(|end| now < end));
    let mut items = Vec::new();

    let offers =
        offers.iter().filter(|id| is_active(id)).map(|id| (ReportKind::Offer, *id, ControlGroup::Offer(id)));
    let journeys = playbook.journeys.iter().filter(|journey| !journey.is_archived);
    let journeys =
        journeys.map(|journey| (ReportKind::Journey, &*journey.id, ControlGroup::Journey(&journey.id)));
    for (kind, id, group) in offers.chain(journeys) {
        if let Some(holdout) = group.find_exclusive(playbook, now) {
            items.extend(loss(core, playbook, (kind, id), &holdout.id, Rounding::default()).await?);
        }
    }

    for read in core.routes.features().iter().filter_map(|feature| feature.recent_runs) {
        for run in read(core).await? {
            let offer = run.offer.filter(|id| !run.is_open && is_active(id));
            if run.is_open || offer.is_some() {
                let rounding = mask.rounding_for_stored_run(&*core.store, &run_key(&run.id)).await?;
                let item =
                    loss(core, playbook, (ReportKind::Campaign, &run.id), RUN_CONTROL, rounding).await?;
                items.extend(item.map(|item| AttentionItem { offer, ..item }));
            }
        }
    }
    Ok(items)
}

async fn loss(
    core: &Core,
    playbook: &Playbook,
    (kind, id): (ReportKind, &str),
    control: &str,
    rounding: Rounding,
) -> Result<Option<AttentionItem>, Problem> {
    let query = ResultsQuery { against: Some(control.to_owned()), ..ResultsQuery::default() };
    let today = Day::from_timestamp((core.clock)(), &playbook.tenant.zone);
    let report = match build_report(&*core.store, (kind, id), &query, Some(playbook), today, rounding).await {
        // It has reached nobody, or has no control group.
        Err(problem) if problem.status().is_client_error() => return Ok(None),
        report => report?,
    };

    let treated = report.groups.iter().find(|group| group.id == OPTIMISED && group.fair != Some(false));
    let Some((group, net)) = treated.and_then(|group| Some((group, group.net_value.as_ref()?))) else {
        return Ok(None);
    };
    // Costs accrue first, and on their own they make everything look worse.
    let is_worse =
        net.per_customer.verdict == Some(ResultWord::Worse) && (net.gains != 0.0 || net.losses != 0.0);

    Ok(is_worse.then(|| AttentionItem {
        loss: Some(LossAnswer {
            amount: (-net.total).round() as u64,
            currency: Name::clone(&playbook.tenant.currency),
        }),
        ..AttentionItem::new(kind.as_str(), id, WORSE, Share { count: 0, total: group.customers })
    }))
}
