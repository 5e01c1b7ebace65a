//! Detects link scanners, which open all links of a message at once when it arrives.

use crate::gateway::links::token::{LinkPurpose, SignedLink};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// So long after it was sent a message may be scanned.
pub const SCANNED_WITHIN_MS: i64 = 60_000;
/// No person opens two links within this time.
const AT_ONCE: Duration = Duration::from_secs(1);
/// Openings that are remembered at most.
const OPENED_MAX: usize = 10_000;

/// Links that were opened at this node a moment ago, oldest first: when, of which contact, and which.
#[derive(Debug, Default)]
pub struct OpenedLinks(Mutex<VecDeque<(Instant, u64, LinkPurpose)>>);

impl OpenedLinks {
    /// Records that a link was opened, and returns the time.
    pub fn note(&self, link: &SignedLink) -> Instant {
        let (mut opened, now) = (self.0.lock(), Instant::now());
        while opened.len() >= OPENED_MAX || opened.front().is_some_and(|(at, ..)| now - *at > AT_ONCE * 10) {
            opened.pop_front();
        }
        opened.push_back((now, link.contact, link.purpose));
        now
    }

    /// Waits a moment: whether another link of the message was opened together with this one.
    pub async fn is_scan(&self, link: &SignedLink, opened_at: Instant) -> bool {
        sleep(AT_ONCE).await;
        let opened = self.0.lock();
        let mut others =
            opened.iter().filter(|(_, contact, which)| *contact == link.contact && *which != link.purpose);
        others.any(|(at, ..)| opened_at.max(*at) - opened_at.min(*at) <= AT_ONCE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::customer_id::CustomerId;

    #[tokio::test(start_paused = true)]
    async fn only_other_links_of_the_same_message_at_the_same_moment_are_a_scan() {
        let link = |contact, to| SignedLink {
            customer: CustomerId::new("a").unwrap(),
            contact,
            purpose: LinkPurpose::Click { target_number: to },
        };
        for (other, after_ms, expected) in [
            (link(1, 2), 50, true),
            (link(1, 1), 50, false),
            (link(2, 2), 50, false),
            (link(1, 2), 3_000, false),
        ] {
            let opened = OpenedLinks::default();
            let first_at = opened.note(&link(1, 1));
            sleep(Duration::from_millis(after_ms)).await;
            let other_at = opened.note(&other);
            assert_eq!(
                [opened.is_scan(&link(1, 1), first_at).await, opened.is_scan(&other, other_at).await],
                [expected; 2]
            );
        }
    }
}
