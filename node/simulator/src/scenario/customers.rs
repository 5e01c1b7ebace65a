//! Chooses ids for a scenario's customers. Groups are assigned by a hash of the id, so the engine needs no exception for tests.

use super::fields::{Field, Parsed};
use super::reader::parse_id;
use node_api::campaign::CampaignBody;
use playbook::Playbook;
use playbook::arms::{assign_arm, is_in_holdout, is_in_run_control};
use playbook::base::customer_id::CustomerId;
use playbook::experiments::Experiment;
use std::collections::{BTreeMap, BTreeSet};

/// Enough to hit the smallest possible group, one bucket of 10,000.
const CANDIDATES_MAX: usize = 200_000;

/// The first of `NAME`, `NAME~1`, `NAME~2`, … that is in exactly the stated control groups, in the stated arms, and in every rollout.
pub fn choose_ids(
    customers: &[Field<'_>],
    timeline: &[Field<'_>],
    playbook: &Playbook,
) -> Parsed<BTreeMap<String, CustomerId>> {
    let runs = Vec::from_iter(timeline.iter().copied().filter_map(run_control_group));
    let holdouts = playbook.holdouts.iter().map(|holdout| &*holdout.id);
    let group_names = Vec::from_iter(holdouts.chain(runs.iter().map(|(run, _)| *run)));
    let mut ids = BTreeMap::<String, CustomerId>::new();
    let mut taken_ids = BTreeSet::<String>::new();
    for &customer in customers {
        customer.allow_keys(&["tags", "consents", "lists", "aliases", "control_groups", "arms"])?;
        let groups = customer
            .list("control_groups")?
            .into_iter()
            .map(|group| group.name("control group", &group_names));
        let groups = groups.collect::<Parsed<Vec<_>>>()?;
        let is_stated = |name: &str| groups.iter().any(|group| **group == *name);
        let arms = read_arms(customer, playbook)?;
        let is_in_groups = |id: &String| {
            playbook.holdouts.iter().all(|holdout| is_in_holdout(holdout, id) == is_stated(&holdout.id))
                && runs.iter().all(|(run, buckets)| is_in_run_control(run, *buckets, id) == is_stated(run))
                && arms.iter().all(|(experiment, arm)| is_in_arm(experiment, arm, id))
                && !taken_ids.contains(id)
        };
        let missed_rollouts = |id: &String| {
            playbook
                .use_cases
                .iter()
                .filter(|use_case| use_case.upto_bucket > 0 && !use_case.is_rolled_out_to(id))
                .count()
        };
        let name = parse_id(customer, customer.key, playbook)?;
        let numbered = (1..CANDIDATES_MAX).map(|number| format!("{}~{number}", name.as_str()));
        let candidates = std::iter::once(name.as_str().to_owned()).chain(numbered).filter(is_in_groups);
        // Several small rollouts may have no customer in common.
        let id = candidates
            .clone()
            .find(|id| missed_rollouts(id) == 0)
            .or_else(|| candidates.min_by_key(missed_rollouts));
        let id = id.ok_or_else(|| {
            customer.error(
                format!("no customer is in exactly the groups of {}", customer.key),
                "change its control_groups or arms",
            )
        })?;
        let id = parse_id(customer, &id, playbook)?;
        taken_ids.insert(id.as_str().to_owned());
        ids.insert(customer.key.to_owned(), id);
    }
    Ok(ids)
}

/// The name and size of a campaign's own control group.
fn run_control_group(entry: Field<'_>) -> Option<(&str, u16)> {
    let campaign = CampaignBody {
        control_share: entry.get("control_share")?.json().as_f64(),
        ..CampaignBody::default()
    };
    Some((entry.get("campaign")?.text().ok()?, campaign.control_buckets().ok()??))
}

fn read_arms<'a>(customer: Field<'a>, playbook: &'a Playbook) -> Parsed<Vec<(&'a Experiment, &'a str)>> {
    let names = Vec::from_iter(playbook.experiments.iter().map(|experiment| &*experiment.id));
    let mut arms = Vec::new();
    for field in customer.get("arms").map_or(Ok(Vec::new()), Field::entries)? {
        let id = field.check_name(field.key, "experiment", &names)?;
        for experiment in playbook.experiments.iter().filter(|experiment| experiment.id == id) {
            field.name("arm", &Vec::from_iter(experiment.arms.iter().map(|arm| &*arm.id)))?;
            arms.push((experiment, field.text()?));
        }
    }
    Ok(arms)
}

fn is_in_arm(experiment: &Experiment, arm: &str, id: &str) -> bool {
    assign_arm(std::slice::from_ref(experiment), id, |_| true)
        .is_some_and(|assigned| *assigned.arm.id == *arm)
}
