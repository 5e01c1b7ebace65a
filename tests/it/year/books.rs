//! What the simulation did and what its gateway received. Nothing here comes from a figure that the product reports.

use super::QUIET_HOUR;
use super::world::{DAY, date};
use std::collections::{BTreeMap, BTreeSet};

/// The limits and prices of `playbook.yaml`.
const WEEKLY_CAP: usize = 2;
const MONTHLY_SAMPLES: usize = 60;
const SMS_PART_CENTS: u64 = 4;
const EMAIL_CENTS: u64 = 1;
/// The cost of every accepted offer.
pub const ACCEPTANCE_CENTS: u64 = 150;

#[derive(Default)]
pub struct Books {
    /// Customer `cN` is at index N.
    pub people: Vec<Person>,
    /// Those that the gateway took, oldest first.
    pub messages: Vec<Message>,
    /// By origin: messages that the gateway rejected for good.
    pub refused: BTreeMap<String, u64>,
    /// By journey step: customers who reached it.
    pub arrivals: BTreeMap<&'static str, u64>,
    pub accepted_in_app: u64,
    pub purchases: u64,
    pub households_with_router: BTreeSet<usize>,
    /// Addresses that replied STOP or unsubscribed, that bounced, and that are in the do-not-disturb register.
    pub stopped: BTreeSet<String>,
    pub bounced: BTreeSet<String>,
    pub register: BTreeSet<String>,
    /// By customer: the HTML of the latest mail with a layout, until its link is used.
    pub mails: BTreeMap<usize, String>,
    pub paused_channels: BTreeSet<&'static str>,
}

#[derive(Clone, Default)]
pub struct Person {
    pub cohort: u64,
    pub household: usize,
    pub phone: Option<String>,
    pub is_on_list: bool,
    /// In the universal control group, as the customer's first decision said.
    pub is_control: bool,
    pub has_opted_out: bool,
    pub is_erased: bool,
    pub merged_into: Option<usize>,
    /// The hour of the latest entry into the journey.
    pub renewed_at: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct Message {
    pub contact_id: String,
    /// The survivor, after a merge.
    pub person: usize,
    pub to: String,
    pub channel: String,
    pub offer: String,
    pub text: String,
    pub is_marketing: bool,
    pub origin: String,
    pub hour: u64,
    pub status: Status,
}

/// What was reported about a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    Failed,
    Sent,
    Delivered,
    Accepted,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    pub sent: u64,
    pub delivered: u64,
    pub accepted: u64,
    pub cents: u64,
}

impl Figures {
    pub fn plus(self, other: Figures) -> Figures {
        Figures {
            sent: self.sent + other.sent,
            delivered: self.delivered + other.delivered,
            accepted: self.accepted + other.accepted,
            cents: self.cents + other.cents,
        }
    }
}

impl Message {
    /// All texts are in the GSM alphabet.
    pub fn parts(&self) -> u64 {
        if self.to.contains('@') || self.text.len() <= 160 { 1 } else { self.text.len().div_ceil(153) as u64 }
    }

    pub fn part_cents(&self) -> u64 {
        if self.to.contains('@') { EMAIL_CENTS } else { SMS_PART_CENTS }
    }

    fn figures(&self) -> Figures {
        let accepted = u64::from(self.status == Status::Accepted);
        let cents = self.parts() * self.part_cents() + accepted * ACCEPTANCE_CENTS;
        Figures { sent: 1, delivered: u64::from(self.status >= Status::Delivered), accepted, cents }
    }
}

impl Books {
    /// The customers who are neither merged nor erased, and meet a condition.
    pub fn customers(&self, condition: impl Fn(&Person) -> bool) -> Vec<usize> {
        let is_wanted =
            |person: &Person| !person.is_erased && person.merged_into.is_none() && condition(person);
        (0..self.people.len()).filter(|number| is_wanted(&self.people[*number])).collect()
    }

    pub fn survivor(&self, person: usize) -> usize {
        self.people[person].merged_into.map_or(person, |other| self.survivor(other))
    }

    /// Sums by a key. Acceptances in the app have no message, and count under `app_key`.
    pub fn figures_by(&self, key: fn(&Message) -> &str, app_key: &str) -> BTreeMap<String, Figures> {
        let accepted = self.accepted_in_app;
        let in_app = Figures { accepted, cents: accepted * ACCEPTANCE_CENTS, ..Figures::default() };
        let mut sums = BTreeMap::from([(app_key, in_app)]);
        for message in &self.messages {
            let sum = sums.entry(key(message)).or_default();
            *sum = sum.plus(message.figures());
        }
        sums.into_iter().map(|(key, sum)| (key.to_owned(), sum)).collect()
    }

    /// The protections that a new message violates.
    pub fn violations(&self, new: &Message) -> Vec<&'static str> {
        let person = &self.people[new.person];
        let counted = |days: u64| {
            let recent = self.messages.iter().rev().take_while(move |old| old.hour + days * DAY > new.hour);
            recent.filter(|old| old.is_marketing && old.status != Status::Failed)
        };
        // A unit belongs to the month of its decision, which may be the day before the message.
        let is_months_sample = |message: &Message| {
            let month = |hour| date(hour)[..7].to_owned();
            message.offer == "sample" && month(message.hour.saturating_sub(DAY)) == month(new.hour)
        };
        let is_oversold = is_months_sample(new)
            && counted(31).filter(|old| is_months_sample(old)).count() >= MONTHLY_SAMPLES;
        let for_all = [
            ("an erasure", person.is_erased),
            ("a hard bounce", self.bounced.contains(&new.to)),
            ("a sending pause", self.paused_channels.contains(new.channel.as_str())),
        ];
        let for_marketing = [
            ("an opt-out", person.has_opted_out),
            ("a STOP or an unsubscribe", self.stopped.contains(&new.to)),
            ("the register", self.register.contains(&new.to)),
            ("the universal control group", person.is_control),
            ("quiet hours", new.hour % DAY == QUIET_HOUR),
            ("the weekly cap", counted(7).filter(|old| old.person == new.person).count() >= WEEKLY_CAP),
            ("the stock", is_oversold),
        ];
        let rules = for_all.into_iter().chain(for_marketing.into_iter().filter(|_| new.is_marketing));
        rules.filter(|(_, is_violated)| *is_violated).map(|(rule, _)| rule).collect()
    }
}
