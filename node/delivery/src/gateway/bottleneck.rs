//! Notices when a gateway's latency and the channel's `in_flight` keep it below its `rate`.

use parking_lot::Mutex;
use playbook::Name;
use std::collections::BTreeMap;
use tokio::time::{Duration, Instant};
use tracing::warn;

/// The period over which a channel is measured.
const WINDOW: Duration = Duration::from_secs(2);
/// A channel that reaches this share of its rate is fast enough.
const RATE_SHARE_MIN: f64 = 0.9;
/// How long a finding stands. One that is renewed in time is not logged again.
const FINDING_TTL: Duration = Duration::from_secs(60);

/// The latest finding for each channel.
#[derive(Default)]
pub struct Bottlenecks(Mutex<BTreeMap<Name, (Instant, String)>>);

/// Measures where a channel's loop spends its time.
pub(super) struct SlotMeter {
    started_at: Instant,
    /// Spent waiting for a free slot.
    pub blocked: Duration,
    /// Spent waiting for a message.
    pub idle: Duration,
    units: usize,
}

impl Bottlenecks {
    /// The problem and its fix.
    pub fn describe(&self, channel: &Name) -> Option<String> {
        self.0.lock().get(channel).filter(|(at, _)| at.elapsed() < FINDING_TTL).map(|(_, text)| text.clone())
    }

    pub(super) fn record(&self, channel: &Name, in_flight: usize, rate_share: f64) {
        let text = format!(
            "in_flight: {in_flight} and the gateway's latency keep {channel} at {:.0} % of its rate; allow about {:.0} \
             attempts at once with in_flight, and with connections if that is set",
            rate_share * 100.0,
            (in_flight as f64 / rate_share).ceil(),
        );
        if self.describe(channel).is_none() {
            warn!(%channel, message = text);
        }
        self.0.lock().insert(Name::clone(channel), (Instant::now(), text));
    }
}

impl SlotMeter {
    pub fn new() -> Self {
        SlotMeter { started_at: Instant::now(), blocked: Duration::ZERO, idle: Duration::ZERO, units: 0 }
    }

    /// Counts an attempt. At the end of a window in which the slots were the limit, returns the share of the rate that was reached.
    pub fn count(&mut self, units: usize, rate: f64) -> Option<f64> {
        self.units += units;
        let elapsed = Some(self.started_at.elapsed()).filter(|elapsed| *elapsed >= WINDOW)?;
        let SlotMeter { blocked, idle, units, .. } = std::mem::replace(self, SlotMeter::new());

        let slack = elapsed.mul_f64(1.0 - RATE_SHARE_MIN);
        let rate_share = units as f64 / elapsed.as_secs_f64() / rate;
        (blocked > slack && idle < slack && rate_share < RATE_SHARE_MIN).then_some(rate_share)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_channel_that_waits_for_slots_below_its_rate_is_reported() {
        // Of two seconds with 100 attempts: the milliseconds blocked and idle, and the rate.
        for (blocked_ms, idle_ms, rate, expected) in [
            (1_000, 0, 100.0, Some(0.5)),
            (1_000, 0, 52.0, None),
            (1_000, 900, 100.0, None),
            (0, 0, 100.0, None),
        ] {
            let [blocked, idle] = [blocked_ms, idle_ms].map(Duration::from_millis);
            let mut meter = SlotMeter { blocked, idle, ..SlotMeter::new() };
            assert_eq!(meter.count(99, rate), None);

            tokio::time::advance(WINDOW).await;
            assert_eq!(meter.count(1, rate), expected);
        }
    }
}
