//! Detects offers that no customer can get. Campaigns and journeys check this before they send; per-customer rules are left to decisions.

use crate::channels::PREFERRED;
use crate::offer::Offer;
use crate::{Name, Playbook, Timestamp};
use std::fmt;

/// How and when an offer is to be presented.
#[derive(Clone, Copy, Debug)]
pub struct OfferUse<'a> {
    /// The sending channel, or `preferred`; `None` if the offer is not sent.
    pub channel: Option<&'a Name>,
    /// `None` matches any purpose.
    pub purpose: Option<&'a Name>,
    pub at: Timestamp,
}

/// The reason why an offer is unavailable. Its `Display` text follows "offer ID".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unavailable<'a> {
    Missing,
    Ended,
    NotStarted,
    NotRolledOut,
    Channel(&'a Name),
    Purpose(&'a Name),
}

impl<'a> OfferUse<'a> {
    pub fn check_id(self, id: &str, playbook: &Playbook) -> Result<(), Unavailable<'a>> {
        self.check(playbook.offer(id).ok_or(Unavailable::Missing)?, playbook)
    }

    pub fn check(self, offer: &Offer, playbook: &Playbook) -> Result<(), Unavailable<'a>> {
        let allows = |channel: &Name| offer.channels.is_empty() || offer.channels.contains(channel);
        match (self.channel, self.purpose) {
            _ if offer.valid.to().is_some_and(|end| end <= self.at) => Err(Unavailable::Ended),
            (Some(channel), _) if !playbook.sending_channels(channel).any(allows) => {
                Err(Unavailable::Channel(channel))
            }
            (_, Some(purpose)) if *purpose != offer.purpose => Err(Unavailable::Purpose(purpose)),
            _ if offer.valid.from().is_some_and(|start| start > self.at) => Err(Unavailable::NotStarted),
            _ if offer.use_case().is_some_and(|use_case| use_case.upto_bucket == 0) => {
                Err(Unavailable::NotRolledOut)
            }
            _ => Ok(()),
        }
    }
}

impl Playbook {
    /// The channels that can send a message for this channel, or for `preferred`.
    pub fn sending_channels<'a>(&'a self, channel: &'a Name) -> impl Iterator<Item = &'a Name> {
        let candidates = if **channel == *PREFERRED {
            &self.preferred_channel.order[..]
        } else {
            std::slice::from_ref(channel)
        };
        candidates.iter().filter(|channel| self.adapter(channel).is_some())
    }
}

impl fmt::Display for Unavailable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unavailable::Missing => f.write_str("is not in the playbook; add it again"),
            Unavailable::Ended => f.write_str("is archived or has expired by then; restore or extend it"),
            Unavailable::NotStarted => f.write_str("is not valid yet by then; let it start earlier"),
            Unavailable::NotRolledOut => {
                f.write_str("belongs to a use case that reaches nobody; roll that out")
            }
            Unavailable::Channel(channel) => write!(f, "can't be sent by {channel}; add that channel"),
            Unavailable::Purpose(purpose) => write!(f, "is not for {purpose}; change its purpose"),
        }
    }
}
