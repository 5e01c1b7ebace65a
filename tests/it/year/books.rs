//! What the simulation did and what its gateway received. Nothing here comes from a figure that the product reports.

use super::QUIET_HOUR;
use super::charging::Order;
use super::control_groups::Programme;
use super::returns::Invoices;
use super::rewards::Rewards;
use super::top_ups::TopUps;
use super::world::{DAY, month};
use std::collections::{BTreeMap, BTreeSet};

/// One of [`Books::barriers`].
pub const CONTROL_GROUP: &str = "the universal control group";

/// The SMS channels that send marketing.
pub const SMS_CHANNELS: [&str; 2] = ["brand", "promo"];

/// The limits and prices of `playbook.yaml`.
pub const WEEKLY_CAP: usize = 2;
pub const MONTHLY_SAMPLES: usize = 60;
pub const SUPPRESSION_HOURS: u64 = 10 * DAY;
const SMS_PART_CENTS: u64 = 4;
const EMAIL_CENTS: u64 = 1;
/// The cost of every accepted offer.
pub const ACCEPTANCE_CENTS: i64 = 150;
pub const PURCHASE_CENTS: i64 = 1_000;

#[derive(Default)]
pub struct Books {
    /// Customer `cN` is at index N.
    pub people: Vec<Person>,
    /// Those that the gateway took, oldest first.
    pub messages: Vec<Message>,
    /// By origin: messages that the gateway rejected for good.
    pub refused: BTreeMap<String, u64>,
    /// The customers who entered the journey `renewal`, each with the hour.
    pub renewals: Vec<(usize, u64)>,
    /// The offers that inbound decisions, mostly in the app, showed in first place.
    pub app_impressions: Vec<Message>,
    /// The offers of those decisions that were accepted, in any place.
    pub app_acceptances: Vec<Source>,
    pub orders: Vec<Order>,
    pub programme: Programme,
    pub purchases: u64,
    /// The imported purchases of a modem: the customer and the date.
    pub modems: Vec<(usize, String)>,
    /// The distinct rows of the feed of ownership: the customer, and the product with its date.
    pub reported_sales: Vec<(usize, String)>,
    pub invoices: Invoices,
    pub top_ups: TopUps,
    pub rewards: Rewards,
    pub households_with_router: BTreeSet<usize>,
    /// Addresses that replied STOP, unsubscribed or belonged to an erased objector, that bounced, and that are in the do-not-disturb register.
    pub stopped: BTreeSet<String>,
    pub bounced: BTreeSet<String>,
    pub register: BTreeSet<String>,
    /// By customer: the hour and HTML of the latest mail with a layout, until its link is used.
    pub mails: BTreeMap<usize, (u64, String)>,
    pub paused_channels: BTreeSet<&'static str>,
}

#[derive(Clone, Default)]
pub struct Person {
    pub cohort: u64,
    pub household: usize,
    pub phone: Option<String>,
    pub is_on_list: bool,
    /// Tops up, and is never merged.
    pub is_prepaid: bool,
    /// The position of their plan among [`PLANS`](super::plans::PLANS).
    pub plan: Option<usize>,
    /// The channels for which a STOP or an unsubscribe may have withdrawn this customer's consent.
    pub doubtful_consents: BTreeSet<&'static str>,
    /// The hour at which a rejection stops barring marketing.
    pub suppressed_until: u64,
    /// Accepted offers, each with the hour.
    pub acceptances: Vec<(String, u64)>,
    pub has_opted_out: bool,
    pub has_opted_out_of_sms: bool,
    pub is_erased: bool,
    pub merged_into: Option<usize>,
    /// The hour by which the customer has left all journeys that send messages.
    pub in_journey_until: u64,
}

#[derive(Clone, Debug, Default)]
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
    /// The price in the message, and the response window at that time.
    pub price_cents: i64,
    pub window_hours: u64,
}

/// The keys by which reports break figures down.
#[derive(Clone, Debug, Default)]
pub struct Source {
    pub origin: String,
    pub channel: String,
    pub offer: String,
}

/// What was reported about a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    Failed,
    #[default]
    Sent,
    Delivered,
    Accepted,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    pub sent: u64,
    pub delivered: u64,
    pub accepted: u64,
    pub cents: i64,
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

impl Person {
    pub fn has_own_phone(&self) -> bool {
        self.phone.is_some() && !self.household.is_multiple_of(3)
    }
}

impl Source {
    pub fn new(origin: &str, channel: &str, offer: &str) -> Source {
        Source { origin: origin.to_owned(), channel: channel.to_owned(), offer: offer.to_owned() }
    }
}

impl Message {
    /// `offer` is the journey, for a message step.
    pub fn new(person: usize, origin: &str, channel: &str, offer: &str, hour: u64) -> Message {
        let is_marketing = matches!(channel, "brand" | "promo" | "email" | "app");
        let Source { origin, channel, offer } = Source::new(origin, channel, offer);
        Message { person, channel, offer, is_marketing, origin, hour, ..Message::default() }
    }

    pub fn source(&self) -> Source {
        Source::new(&self.origin, &self.channel, &self.offer)
    }

    pub fn has_offer(&self) -> bool {
        !(self.origin.starts_with("journey:") || self.origin.starts_with("order:")) || self.offer == "gift"
    }

    /// All texts are in the GSM alphabet.
    pub fn parts(&self) -> u64 {
        if self.to.contains('@') || self.text.len() <= 160 { 1 } else { self.text.len().div_ceil(153) as u64 }
    }

    pub fn part_cents(&self) -> u64 {
        if self.to.contains('@') { EMAIL_CENTS } else { SMS_PART_CENTS }
    }

    pub fn figures(&self) -> Figures {
        let accepted = u64::from(self.status == Status::Accepted);
        let cents = (self.parts() * self.part_cents()) as i64 + accepted as i64 * ACCEPTANCE_CENTS;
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

    pub fn is_erased(&self, person: usize) -> bool {
        self.people[self.survivor(person)].is_erased
    }

    pub fn address(&self, person: usize, channel: &str) -> Option<String> {
        if channel == "email" {
            Some(format!("c{person}@mail.example"))
        } else {
            self.people[person].phone.clone()
        }
    }

    /// Records a STOP or an unsubscribe. Of the customers who share the address, the last one contacted also loses consent.
    pub fn stop(&mut self, address: &str) {
        let channels: &[&'static str] = if address.contains('@') { &["email"] } else { &SMS_CHANNELS };
        for person in 0..self.people.len() {
            if self.address(person, channels[0]).as_deref() == Some(address) {
                let survivor = self.survivor(person);
                self.people[survivor].doubtful_consents.extend(channels.iter().copied());
            }
        }
        self.stopped.insert(address.to_owned());
    }

    /// Adds to the net value of marketing.
    pub fn credit(&mut self, person: usize, hour: u64, cents: i64) {
        let survivor = self.survivor(person);
        self.programme.credit(survivor, hour, cents);
    }

    pub fn record_purchase(&mut self, person: usize, hour: u64) {
        self.purchases += 1;
        self.credit(person, hour, PURCHASE_CENTS);
    }

    pub fn record_reported_sale(&mut self, person: usize, row: String) {
        let is_same = |(other, known): &(usize, String)| {
            self.survivor(*other) == self.survivor(person) && *known == row
        };
        if !self.reported_sales.iter().any(is_same) {
            self.reported_sales.push((person, row));
        }
    }

    pub fn merge(&mut self, duplicate: usize, survivor: usize) {
        self.people[duplicate].merged_into = Some(survivor);
        let absorbed = self.people[duplicate].clone();
        let merged = &mut self.people[survivor];
        merged.has_opted_out |= absorbed.has_opted_out;
        merged.has_opted_out_of_sms |= absorbed.has_opted_out_of_sms;
        merged.is_on_list |= absorbed.is_on_list;
        merged.in_journey_until = merged.in_journey_until.max(absorbed.in_journey_until);
        merged.suppressed_until = merged.suppressed_until.max(absorbed.suppressed_until);
        merged.doubtful_consents.extend(absorbed.doubtful_consents);
        merged.acceptances.extend(absorbed.acceptances);
        let messages = self.messages.iter_mut().chain(&mut self.app_impressions);
        messages.filter(|message| message.person == duplicate).for_each(|message| message.person = survivor);
        self.programme.merge(duplicate, survivor);
    }

    pub fn figures_by(&self, key: fn(Source) -> String) -> BTreeMap<String, Figures> {
        let cost = |cents| Figures { cents, ..Figures::default() };
        let acceptance = Figures { accepted: 1, ..cost(ACCEPTANCE_CENTS) };
        let messages = self.messages.iter().map(|message| (message.source(), message.figures()));
        let in_app = self.app_acceptances.iter().map(|source| (source.clone(), acceptance));
        let orders = self.orders.iter().map(|order| (order.source.clone(), cost(order.cents())));
        let mut sums = BTreeMap::<String, Figures>::new();
        for (source, figures) in messages.chain(in_app).chain(orders) {
            let sum = sums.entry(key(source)).or_default();
            *sum = sum.plus(figures);
        }
        sums
    }

    /// The protections that withhold a message.
    pub fn barriers(&self, new: &Message) -> Vec<&'static str> {
        let person = &self.people[new.person];
        let mut rules =
            vec![("an erasure", person.is_erased), ("a hard bounce", self.bounced.contains(&new.to))];
        if new.is_marketing {
            let this_week = self.recent_marketing(new.hour, 7).filter(|old| old.person == new.person);
            rules.extend([
                ("an opt-out", person.has_opted_out),
                (
                    "an opt-out from SMS",
                    person.has_opted_out_of_sms && SMS_CHANNELS.contains(&new.channel.as_str()),
                ),
                ("a rejection", new.hour < person.suppressed_until),
                ("an objection of the address", self.stopped.contains(&new.to)),
                ("the register", self.register.contains(&new.to)),
                (CONTROL_GROUP, self.programme.holds_out(new.person)),
                ("the weekly cap", new.channel != "app" && this_week.count() >= WEEKLY_CAP),
            ]);
        }
        rules.into_iter().filter(|(_, applies)| *applies).map(|(rule, _)| rule).collect()
    }

    /// The rules that a new message violates: its barriers, and those that only delay it or that all customers share.
    pub fn violations(&self, new: &Message) -> Vec<&'static str> {
        // A unit belongs to the month of its decision, which may be the day before the message.
        let is_months_sample = |message: &Message| {
            message.offer == "sample" && month(message.hour.saturating_sub(DAY)) == month(new.hour)
        };
        let is_oversold = is_months_sample(new)
            && self.recent_marketing(new.hour, 31).filter(|old| is_months_sample(old)).count()
                >= MONTHLY_SAMPLES;
        let mut ids = (0..self.people.len()).filter(|person| self.survivor(*person) == new.person);
        let is_own_address = ids.any(|person| self.address(person, &new.channel).as_ref() == Some(&new.to));
        let rules = [
            ("another customer's address", !is_own_address),
            ("a sending pause", self.paused_channels.contains(new.channel.as_str())),
            ("quiet hours", new.is_marketing && new.hour % DAY == QUIET_HOUR),
            ("the stock", is_oversold),
        ];
        let violated = rules.into_iter().filter(|(_, is_violated)| *is_violated);
        violated.map(|(rule, _)| rule).chain(self.barriers(new)).collect()
    }

    fn recent_marketing(&self, now: u64, days: u64) -> impl Iterator<Item = &Message> {
        let recent = self.messages.iter().rev().take_while(move |old| old.hour + days * DAY > now);
        recent.filter(|old| old.is_marketing && old.status != Status::Failed)
    }
}
