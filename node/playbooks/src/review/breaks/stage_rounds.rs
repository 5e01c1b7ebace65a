//! Announces the first daily round of a life cycle: how many customers it will move, and what reads their stage.

use engine::profile::stage_rounds::StageRound;
use engine::state::Customer;
use node_api::uses::{Breakage, ItemUser};
use node_web::error::Problem;
use node_web::{Core, sample};
use playbook::base::day::Day;
use playbook::{Name, Playbook};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The items that are named. The others are counted.
const READERS_MAX: usize = 10;

struct FirstRound {
    playbook: Arc<Playbook>,
    round: StageRound,
    /// By the stage that they reach.
    movers: BTreeMap<Name, u64>,
}

/// Whether the playbook was stored before rounds existed, and gets them when its files are next published.
pub(super) fn awaits_rounds(playbook: &Playbook) -> bool {
    playbook
        .life_cycle
        .as_ref()
        .is_some_and(|cycle| cycle.time_inputs.is_some() && cycle.daily_minute.is_none())
}

/// If nobody has written the change and somebody will move, it must be accepted. That keeps it out of publications without a review.
pub(super) async fn find(
    core: &Core,
    active: &Playbook,
    next: &Arc<Playbook>,
) -> Result<Option<Breakage>, Problem> {
    let Some((life_cycle, _)) = next.stage_rounds().filter(|_| active.stage_rounds().is_none()) else {
        return Ok(None);
    };
    let Some(tag) = next.tags.get(&life_cycle.tag) else { return Ok(None) };

    let now = (core.clock)();
    let zone = &next.tenant.zone;
    let round =
        StageRound { since: now, as_of: Day::from_timestamp(now, zone).plus(1).start(zone), previous: None };
    let first = FirstRound { playbook: Arc::clone(next), round, movers: BTreeMap::new() };
    let (first, share) = sample::fold(core, next, first, |first, customer, _| first.add(customer)).await?;

    if active.life_cycle.is_none() && first.movers.is_empty() && !tag.private {
        return Ok(None);
    }

    let scale = |count: u64| (count as f64 / share.filter(|share| *share > 0.0).unwrap_or(1.0)).round();
    let movers =
        Vec::from_iter(first.movers.iter().map(|(stage, count)| format!("{} to {stage}", scale(*count))));
    let moves = match movers.as_slice() {
        _ if tag.private => "may move customers".to_owned(),
        [] => "will move nobody in a sample of the customers".to_owned(),
        _ if share == Some(1.0) => format!("will move {}", movers.join(", ")),
        _ => format!("will move about {}", movers.join(", ")),
    };

    let users = next.references.users_of("tags", &tag.id);
    let mut readers = Vec::from_iter(
        users
            .iter()
            .filter(|user| user.section != "lifecycle")
            .map(|user| format!("{} {}", user.kind(), user.id)),
    );
    let rest = readers.len().saturating_sub(READERS_MAX);
    readers.truncate(READERS_MAX);
    readers.extend((rest > 0).then(|| format!("{rest} more")));
    let readers = if readers.is_empty() { "nothing else".to_owned() } else { readers.join(", ") };

    let text = format!(
        "a daily round will make the moves that depend on time. The first {moves}, without facts, outcomes or entries. The stage is \
         read by {readers}"
    );
    let loses_protection = awaits_rounds(active) && !movers.is_empty();
    Ok(Some(Breakage {
        loses_protection,
        ..ItemUser::new("setting", "lifecycle", None).breakage("first_round", text)
    }))
}

impl FirstRound {
    fn add(&mut self, customer: &Customer) {
        if let Some(stage) = customer.stage_after(&self.round, &self.playbook) {
            *self.movers.entry(stage).or_default() += 1;
        }
    }
}
