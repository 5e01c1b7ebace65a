//! Detects link scanners, which open all links of a message at once when it arrives.

use crate::gateway::links::token::{LinkPurpose, SignedLink};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Scanners are expected only within this time after a message was sent.
pub const SCANNED_WITHIN_MS: i64 = 60_000;
/// Two links opened within this time indicate a scanner rather than a person.
const SCAN_WINDOW: Duration = Duration::from_secs(1);
/// The maximum number of recent opens that are remembered.
const OPENED_MAX: usize = 10_000;

/// The links recently opened on this node, oldest first, as time, contact and purpose.
#[derive(Debug, Default)]
pub struct OpenedLinks(Mutex<VecDeque<(Instant, u64, LinkPurpose)>>);

impl OpenedLinks {
    /// Records that a link was opened, and returns the time.
    pub fn record(&self, link: &SignedLink) -> Instant {
        let mut opened = self.0.lock();
        let now = Instant::now();
        while opened.len() >= OPENED_MAX
            || opened.front().is_some_and(|(at, ..)| now - *at > SCAN_WINDOW * 10)
        {
            opened.pop_front();
        }
        opened.push_back((now, link.contact, link.purpose));
        now
    }

    /// Whether another link of the same message was opened within `SCAN_WINDOW` of this one. Waits for that window to pass.
    pub async fn is_scan(&self, link: &SignedLink, opened_at: Instant) -> bool {
        sleep(SCAN_WINDOW).await;
        let opened = self.0.lock();
        let mut others = opened
            .iter()
            .filter(|(_, contact, purpose)| *contact == link.contact && *purpose != link.purpose);
        others.any(|(at, ..)| opened_at.max(*at) - opened_at.min(*at) <= SCAN_WINDOW)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::customer_id::CustomerId;

    #[tokio::test(start_paused = true)]
    async fn only_other_links_of_the_same_message_at_the_same_moment_are_a_scan() {
        let link = |contact, target_number| SignedLink {
            customer: CustomerId::new("a").unwrap(),
            contact,
            purpose: LinkPurpose::Click { target_number },
        };
        for (other, after_ms, expected) in [
            (link(1, 2), 50, true),
            (link(1, 1), 50, false),
            (link(2, 2), 50, false),
            (link(1, 2), 3_000, false),
        ] {
            let opened = OpenedLinks::default();
            let first_at = opened.record(&link(1, 1));
            sleep(Duration::from_millis(after_ms)).await;
            let other_at = opened.record(&other);
            assert_eq!(
                [opened.is_scan(&link(1, 1), first_at).await, opened.is_scan(&other, other_at).await],
                [expected; 2]
            );
        }
    }
}
