//! What needs attention. [`failures`] are found on request. [`falls`] and [`losses`] need weeks of counts, so a job finds and stores them.

mod actions;
mod dismissals;
mod failures;
mod falls;
mod late_events;
mod losses;
mod webhook;

pub(crate) use dismissals::dismiss;

use crate::results::changes::Changes;
use node_api::attention::{AttentionAnswer, AttentionItem, ImportProblem, STOPPED, UNREADABLE_STATE};
use node_api::time::Time;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::import_problems::{stopped_files, unreadable_words};
use node_web::masks::TagMask;
use playbook::base::version::ClusterVersion;
use playbook::statistics::shares::Share;
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::cell::Cell;
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

/// Since `ClusterVersion::V6`.
const FINDINGS_KEY: &str = "attention";
/// A pause that is shorter may be missing from the charts.
const INTERVAL: Duration = Duration::from_secs(60);
/// The least time between two searches, unless the playbook has changed.
const SEARCH_INTERVAL_MS: i64 = 15 * 60_000;
/// Of each reason. A fall of all traffic would otherwise list every offer.
const LISTED_MAX: usize = 5;

/// Since `ClusterVersion::V6`.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Findings {
    items: Vec<AttentionItem>,
}

pub(crate) fn start_job(core: &Arc<Core>) {
    let last_search = Cell::new(None::<(Timestamp, Name)>);
    let poster = webhook::Poster::default();
    core.singleton(Job::periodic("attention", INTERVAL).retry_after(INTERVAL), async move |core, job| {
        let Some(active) = core.node.playbook() else {
            return Ok(());
        };
        Changes::update(core).await?;

        let now = (core.clock)();
        let mut last = last_search.take().filter(|(at, playbook)| {
            (0..SEARCH_INTERVAL_MS).contains(&now.since_ms(*at))
                && *playbook == active.playbook.id
                && !job.is_awaited()
        });
        if last.is_none() {
            search(core, &active.playbook).await?;
            last = Some((now, Name::clone(&active.playbook.id)));
        }
        last_search.set(last);
        poster.post_pending(core).await
    });
}

async fn search(core: &Core, playbook: &Playbook) -> JobResult {
    let mask = unprivileged_mask(core);
    let weeks = falls::Weeks::read(&*core.store, playbook, (core.clock)()).await?;
    let losses = losses::find(core, playbook, &weeks.busiest_offers(), &mask).await?;

    let largest = |mut items: Vec<AttentionItem>| {
        items.sort_by_key(|item| Reverse((item.loss.as_ref().map(|loss| loss.amount), item.failed)));
        items.into_iter().take(LISTED_MAX)
    };
    let mut items = Vec::from_iter(largest(weeks.falls(playbook, (core.clock)())).chain(largest(losses)));
    items.sort_by_key(|item| Reverse(item.loss.as_ref().map(|loss| loss.amount)));

    let now = ClusterVersion::V7.is_active().then(|| Time((core.clock)()));
    let replace = |stored: &mut Findings| {
        let dated = items.iter().map(|item| {
            let earlier = stored.items.iter().find(|earlier| earlier.key() == item.key());
            AttentionItem { since: earlier.and_then(|earlier| earlier.since).or(now), ..item.clone() }
        });
        stored.items = dated.collect();
    };
    findings(core).update(replace).await?;
    webhook::queue_new_items(core, &mask).await
}

pub(crate) async fn list(core: &Core, mask: &TagMask) -> Result<AttentionAnswer, Problem> {
    let mut answer = failures::find(core, mask).await?;
    answer.items.splice(..0, findings(core).peek_or_default().await?.items);
    answer.items.splice(..0, late_events::find(core).await?);
    answer.items.splice(..0, import_items(core).await?);

    actions::add(core, &mut answer.items).await?;
    dismissals::set_aside(core, &mut answer).await?;
    Ok(answer)
}

async fn import_items(core: &Core) -> Result<Vec<AttentionItem>, Problem> {
    let item = |id: &str, reason, import| AttentionItem {
        import: Some(import),
        ..AttentionItem::new("import", id, reason, Share { count: 0, total: 0 })
    };
    let files =
        stopped_files(core).peek_or_default().await?.into_iter().filter(|file| file.decision.is_none());
    let words = unreadable_words(core).peek_or_default().await?.into_iter().filter(|word| !word.is_dismissed);

    let files = files.map(|file| {
        let name = format!("{} ({})", file.name, file.kind);
        item(
            &file.id,
            STOPPED,
            ImportProblem { name, detail: file.refusal(), can_be_released: file.folder.is_some() },
        )
    });
    let words = words.map(|word| {
        let name = format!("from {}", word.source);
        item(
            &word.id,
            UNREADABLE_STATE,
            ImportProblem { name, detail: word.advice(), can_be_released: false },
        )
    });
    Ok(files.chain(words).collect())
}

/// For results that any caller may read later: that of a caller without private tags.
pub(crate) fn unprivileged_mask(core: &Core) -> TagMask {
    TagMask::new(Caller::Unauthenticated, core.node.playbook().map(|active| active.playbook))
}

fn findings(core: &Core) -> Document<'_, Findings> {
    Document::new(&*core.store, FINDINGS_KEY)
}
