//! Items that somebody has taken off the list. They return after four weeks, or once they are twice as large.
//!
//! Lost messages and orders in doubt are listed from the first one, so a further one brings their item back.

use super::actions::describe;
use super::failures;
use engine::state::sending::not_sent_code::NotSentCode;
use node_api::attention::{AttentionAnswer, AttentionItem, DismissalBody};
use node_api::limits::check_name;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::rules::RuleError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Since `ClusterVersion::V7`.
const KEY: &str = "attention-dismissals";
const LASTS_MS: i64 = 28 * DAY_MS;
const KEY_BYTES_MAX: usize = 512;
/// For 200 characters in any script.
const REASON_BYTES_MAX: usize = 800;

/// Since `ClusterVersion::V7`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Dismissal {
    by: String,
    at: Timestamp,
    reason: String,
    /// The item's [`size`] at that time.
    size: u64,
}

/// By the item's key.
type Dismissals = BTreeMap<String, Dismissal>;

pub(crate) async fn dismiss(core: &Core, body: &DismissalBody, by: &str) -> Result<(), Problem> {
    if !ClusterVersion::V7.is_active() {
        let RuleError { message, fix } = RuleError::needs_version("a dismissal", ClusterVersion::V7);
        return Err(Problem::conflict("not_finalized", format!("{message}; {fix}")));
    }
    let reason = body.reason.trim();
    check_name("item", &body.item, KEY_BYTES_MAX)?;
    check_name("reason", reason, REASON_BYTES_MAX)?;

    let listed = super::list(core, &super::unprivileged_mask(core)).await?.items;
    let Some(item) = listed.iter().find(|item| item.key() == body.item) else { return Ok(()) };
    if item.import.is_some() {
        return Err(Problem::bad_request(
            "bad_request",
            "item: an import's problem can't be dismissed; resolve it",
        ));
    }

    let at = (core.clock)();
    let dismissal = Dismissal { by: by.to_owned(), at, reason: reason.to_owned(), size: size(item) };
    let add = |dismissals: &mut Dismissals| {
        dismissals.retain(|_, earlier| at.since_ms(earlier.at) < LASTS_MS);
        dismissals.insert(item.key(), dismissal.clone());
    };
    Ok(Document::new(&*core.store, KEY).update(add).await?)
}

/// Moves the dismissed items to their own list.
pub(super) async fn set_aside(core: &Core, answer: &mut AttentionAnswer) -> Result<(), Problem> {
    let Some(active) = core.node.playbook().filter(|_| !answer.items.is_empty()) else { return Ok(()) };
    let dismissals: Dismissals = Document::new(&*core.store, KEY).peek_or_default().await?;
    let now = (core.clock)();

    for mut item in std::mem::take(&mut answer.items) {
        match dismissals.get(&item.key()).filter(|dismissal| dismissal.covers(&item, now)) {
            Some(Dismissal { by, at, reason, .. }) => {
                item.action = Some(describe(&active.playbook, "dismissed", *at, Some(by), reason));
                answer.dismissed.push(item);
            }
            None => answer.items.push(item),
        }
    }
    Ok(())
}

impl Dismissal {
    fn covers(&self, item: &AttentionItem, now: Timestamp) -> bool {
        let age_ms = now.since_ms(self.at);
        if NotSentCode::LOSSES.iter().any(|code| code.as_str() == item.reason) {
            // After these days, all that are listed are new.
            return age_ms < i64::from(failures::DAYS - 1) * DAY_MS && item.failed <= self.size;
        }
        age_ms < LASTS_MS && size(item) < 2 * self.size.max(1)
    }
}

fn size(item: &AttentionItem) -> u64 {
    item.loss.as_ref().map_or(item.failed, |loss| loss.amount)
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::statistics::shares::Share;

    #[test]
    fn a_dismissal_hides_no_further_lost_message() {
        let at = Timestamp::from_ms(0);
        let dismissal = Dismissal { by: String::new(), at, reason: String::new(), size: 100 };
        let check = |reason: &str, count: u64, days: i64, is_hidden: bool| {
            let item = AttentionItem::new("campaign", "spring", reason, Share { count, total: 1_000 });
            assert_eq!(
                dismissal.covers(&item, at.plus_ms(days * DAY_MS)),
                is_hidden,
                "{reason} {count} {days}"
            );
        };

        check("doubtful", 100, 1, true);
        check("doubtful", 101, 1, false);
        check("expired", 3, 8, false);
        check("cap", 199, 27, true);
        check("cap", 200, 1, false);
        check("cap", 100, 28, false);
    }
}
