//! Pauses a channel when too many of its recent messages bounce hard, which points to its setup rather than to the addresses.
//!
//! A bounce may reach a different node from the one that sent the message. So each node publishes its counts in a row, and a node that has
//! seen bounces adds up all rows. A bounce counts in the minute in which its message was sent, so late reports don't look like a surge.

use super::holds::HoldRegistry;
use node_runtime::jobs::{Job, JobResult};
use node_web::Core;
use parking_lot::Mutex;
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::base::timestamp::MINUTE_MS;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage::key_value::HOLDS_KEY;
use storage::{Row, RowRange, RowVersions};
use tracing::warn;

/// The author of the hold.
const HELD_BY: &str = "bounces";
const WINDOW_MINUTES: i64 = 10;
/// The minimum number of bounces for a surge, regardless of the bounce rate.
const BOUNCES_MIN: u64 = 50;
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// This node's recent messages and hard bounces, by channel.
pub struct BounceCounts {
    started_at: Timestamp,
    channels: Mutex<BTreeMap<Name, Window>>,
    versions: RowVersions,
}

#[derive(Clone, Default)]
struct Window {
    /// By minute since 1970.
    minutes: BTreeMap<i64, Counts>,
    /// When the channel was last seen paused. Earlier messages don't count, so that they can't pause it again after a release.
    paused_at: Option<Timestamp>,
    is_changed: bool,
    /// Whether the last check found a surge. The next one confirms it, when all nodes have published what they sent.
    is_suspect: bool,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Counts {
    messages: u64,
    bounces: u64,
}

impl BounceCounts {
    pub(crate) fn new(started_at: Timestamp) -> Self {
        BounceCounts { started_at, channels: Mutex::default(), versions: RowVersions::default() }
    }

    /// Counts a message that its gateway has accepted or refused.
    pub(crate) fn count_message(&self, channel: &Name, sent_at: Timestamp) {
        self.count(channel, sent_at, |counts| counts.messages += 1);
    }

    /// Counts a bounce that has put its address on the blocklist.
    pub fn count_bounce(&self, channel: &Name, sent_at: Timestamp) {
        self.count(channel, sent_at, |counts| counts.bounces += 1);
    }

    fn count(&self, channel: &Name, sent_at: Timestamp, add: fn(&mut Counts)) {
        let mut channels = self.channels.lock();
        let window = channels.entry(Name::clone(channel)).or_default();
        if sent_at >= window.paused_at.unwrap_or(self.started_at) {
            add(window.minutes.entry(sent_at.ms() / MINUTE_MS).or_default());
            window.is_changed = true;
        }
    }

    /// Drops expired counts, and returns the windows to publish and check.
    fn advance(&self, holds: &Holds, now: Timestamp) -> BTreeMap<Name, Window> {
        let mut channels = self.channels.lock();
        for hold in holds.iter().filter(|hold| is_for_bounces(hold)) {
            let window = channels.entry(Name::clone(&hold.subject)).or_default();
            *window =
                Window { paused_at: Some(now), is_changed: !window.minutes.is_empty(), ..Window::default() };
        }
        let mut windows = BTreeMap::new();
        for (channel, window) in channels.iter_mut() {
            window.minutes.retain(|minute, _| *minute >= first_minute(now));
            windows.insert(Name::clone(channel), window.clone());
            window.is_changed = false;
        }
        windows
    }
}

/// Whether a surge has set this hold.
pub(super) fn is_for_bounces(hold: &Hold) -> bool {
    hold.scope == HoldScope::Channel && *hold.by == *HELD_BY
}

pub(super) fn start_job(core: &Arc<Core>) {
    core.on_every_node(Job::periodic("bounce_surge", CHECK_INTERVAL).watching(HOLDS_KEY), async |core, _| {
        let now = (core.clock)();
        for (channel, window) in core.state::<BounceCounts>().advance(&core.node.holds(), now) {
            if window.is_changed && core.router.peers().is_some() {
                publish(core, &channel, &window, now).await?;
            }
            if window.minutes.values().any(|counts| counts.bounces > 0) {
                check(core, &channel, window, now).await?;
            }
        }
        Ok(())
    });
}

async fn publish(core: &Core, channel: &str, window: &Window, now: Timestamp) -> JobResult {
    let row = Row {
        partition: partition(channel),
        key: core.options.node_id.clone(),
        version: core.state::<BounceCounts>().versions.next(now.ms(), 0),
        value: serde_json::to_vec(&window.minutes)?,
        expires_at_ms: Some(now.ms() + WINDOW_MINUTES * MINUTE_MS),
    };
    Ok(core.store.write_rows(vec![row], now.ms()).await?)
}

async fn check(core: &Core, channel: &Name, local_window: Window, now: Timestamp) -> JobResult {
    let limit =
        core.node.playbook().and_then(|active| Some(active.playbook.adapter(channel)?.bounces_per_mille_max));
    let Some(per_mille_max) = limit else { return Ok(()) };
    let mut nodes = vec![local_window.minutes];
    for row in core.store.rows(RowRange::all(&partition(channel)), now.ms()).await? {
        if row.key != core.options.node_id {
            nodes.push(serde_json::from_slice(&row.value)?);
        }
    }
    let recent = || nodes.iter().flat_map(|minutes| minutes.range(first_minute(now)..));
    let bounces: u64 = recent().map(|(_, counts)| counts.bounces).sum();
    let messages = bounces.max(recent().map(|(_, counts)| counts.messages).sum());
    let is_surge = bounces >= BOUNCES_MIN && bounces * 1_000 > messages * u64::from(per_mille_max);
    core.state::<BounceCounts>().channels.lock().entry(Name::clone(channel)).or_default().is_suspect =
        is_surge;
    let is_held =
        core.node.holds().iter().any(|hold| hold.scope == HoldScope::Channel && hold.subject == *channel);
    if !is_surge || !local_window.is_suspect || is_held {
        return Ok(());
    }
    let since = Timestamp::from_ms(first_minute(now) * MINUTE_MS);
    let reason = format!("{bounces} of {messages} messages since {since} bounced hard");
    warn!(%channel, reason, "pausing the channel: check its gateway and addresses; `rapport blocklist lift` undoes wrong bounces");
    let hold = Hold::new(HoldScope::Channel, channel, HELD_BY, &reason, now);
    core.state::<HoldRegistry>().hold(&hold, &core.node).await?;
    Ok(())
}

fn first_minute(now: Timestamp) -> i64 {
    now.ms() / MINUTE_MS - WINDOW_MINUTES + 1
}

fn partition(channel: &str) -> String {
    format!("bounces/{channel}")
}
