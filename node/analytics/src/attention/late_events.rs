//! The events that keep the life cycle's round from noticing silence: they are later than usual, or their file has not finished loading.

use node_api::attention::{AttentionItem, ImportProblem, LATE_EVENTS};
use node_web::Core;
use node_web::error::Problem;
use node_web::stage_rounds::{daily_events, document};
use playbook::base::day::Day;
use playbook::base::timestamp::HOUR_MS;
use playbook::statistics::shares::Share;

/// A round may wait this long for a file without needing attention.
const USUAL_WAIT_MS: i64 = 2 * HOUR_MS;

pub(super) async fn find(core: &Core) -> Result<Vec<AttentionItem>, Problem> {
    let playbook = core.node.playbook().map(|active| active.playbook);
    let Some(playbook) = playbook.filter(|playbook| playbook.stage_rounds().is_some()) else {
        return Ok(Vec::new());
    };
    let now = (core.clock)();
    let rounds = document(core).peek_or_default().await?;

    let mut items = Vec::new();
    for events in daily_events(core, &playbook, Day::from_timestamp(now, &playbook.tenant.zone)).await? {
        if rounds.unusual_lag(&events).is_some() {
            let last = events.end.plus(-1);
            let detail =
                format!("its data ends on {last}, so no later silence is noticed; send the missing events");
            items.push(item(&events.kind, &format!("of {} events", events.kind), detail));
        }
    }
    if rounds.waiting_since.is_some_and(|since| now.since_ms(since) > USUAL_WAIT_MS) {
        let detail = "the daily round of the life cycle waits for a file that is loading, has failed or is stopped; finish its import";
        items.push(item("lifecycle", "of events", detail.to_owned()));
    }
    Ok(items)
}

fn item(id: &str, name: &str, detail: String) -> AttentionItem {
    AttentionItem {
        import: Some(ImportProblem { name: name.to_owned(), detail, can_be_released: false }),
        ..AttentionItem::new("import", id, LATE_EVENTS, Share { count: 0, total: 0 })
    }
}
