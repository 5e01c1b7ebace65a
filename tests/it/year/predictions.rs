//! Which messages must be sent.
//!
//! Each round, event or request enters a [`Trigger`] for every customer whom it concerns. A message without one is a discrepancy, and so is
//! a trigger without a message, unless the books know a reason. For the protections, see [`Books::barriers`](super::books::Books::barriers).

use super::books::{MONTHLY_SAMPLES, Message, Status, WEEKLY_CAP};
use super::customers::path;
use super::world::{DAY, World};
use super::{campaigns, charging, gateway};
use std::collections::BTreeMap;

/// Quiet hours or an earlier message may delay the first attempt for this long.
const DEADLINE_HOURS: u64 = DAY;
/// Pauses, outages and an offer step's daily attempts may delay a message for this long.
const DELAY_HOURS_MAX: u64 = 8 * DAY;
/// Triggers may have used this month's stock.
const RETENTION_HOURS: u64 = 34 * DAY;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    MustSend,
    /// The result depends on the order in which the nodes work, or on the length of an outage.
    Either,
    /// A protection applies, and the gateway reports a message that arrives while it does.
    MustNotSend,
}

#[derive(Debug)]
pub struct Trigger {
    /// The message that is due at its `hour`, without a text or an address.
    message: Message,
    verdict: Verdict,
    is_attempted: bool,
    is_taken: bool,
}

#[derive(Default)]
pub struct Predictions {
    triggers: Vec<Trigger>,
    /// The verdicts of the triggers that are no longer retained.
    closed: BTreeMap<Verdict, u64>,
}

impl Predictions {
    /// Assigns a message to its latest trigger. Returns whether there is one.
    pub fn record_attempt(&mut self, attempt: &Message, is_taken: bool) -> bool {
        let is_cause = |trigger: &&mut Trigger| {
            let due = &trigger.message;
            due.person == attempt.person
                && due.origin == attempt.origin
                && !trigger.is_attempted
                && (due.hour..=due.hour + DELAY_HOURS_MAX).contains(&attempt.hour)
        };
        let Some(trigger) = self.triggers.iter_mut().rfind(is_cause) else { return false };
        trigger.is_attempted = true;
        trigger.is_taken = is_taken;
        true
    }

    /// The customer has left a journey, which must send nothing more.
    pub fn cancel(&mut self, person: usize, journey: &str) {
        self.triggers.retain(|trigger| {
            trigger.is_attempted || trigger.message.person != person || trigger.message.offer != journey
        });
    }

    /// The customer's outstanding messages may have been cancelled.
    pub fn waive(&mut self, person: usize) {
        self.waive_if(|message| message.person == person);
    }

    pub fn waive_if(&mut self, is_waived: impl Fn(&Message) -> bool) {
        for trigger in self.triggers.iter_mut().filter(|trigger| is_waived(&trigger.message)) {
            if !trigger.is_attempted {
                trigger.verdict = trigger.verdict.max(Verdict::Either);
            }
        }
    }

    pub fn merge(&mut self, duplicate: usize, survivor: usize) {
        for trigger in self.triggers.iter_mut().filter(|trigger| trigger.message.person == duplicate) {
            trigger.message.person = survivor;
        }
        self.waive(survivor);
    }

    pub fn verdicts(&self) -> BTreeMap<Verdict, u64> {
        let mut counts = self.closed.clone();
        self.triggers.iter().for_each(|trigger| *counts.entry(trigger.verdict).or_default() += 1);
        counts
    }
}

/// Enters a trigger. `message` needs its person, origin, offer, channel, purpose and the hour at which it is due.
pub fn expect(world: &mut World, message: Message) {
    // An outage delays a journey's first message, and with it all later ones.
    let is_delayed = message.hour > world.hour && world.carrier.is_disrupted(world.hour);
    let verdict = if is_delayed { Verdict::Either } else { Verdict::MustSend };
    let mut trigger = Trigger { message, verdict, is_attempted: false, is_taken: false };
    if trigger.message.hour == world.hour {
        trigger.verdict = predict(world, &trigger);
    }
    world.predictions.triggers.push(trigger);
}

/// Revises the verdicts of outstanding messages after a change of the books.
pub fn revise(world: &mut World) {
    for index in 0..world.predictions.triggers.len() {
        let trigger = &world.predictions.triggers[index];
        if !trigger.is_attempted && trigger.verdict == Verdict::MustSend && trigger.message.hour <= world.hour
        {
            // The message may already be queued, and leave if a new protection ends in time.
            let verdict = predict(world, trigger).min(Verdict::Either);
            world.predictions.triggers[index].verdict = verdict;
        }
    }
}

/// Reports the messages that are overdue.
pub fn close_day(world: &mut World) {
    let World { predictions: Predictions { triggers, closed }, discrepancies, hour, site, .. } = world;
    triggers.retain(|Trigger { message, verdict, is_attempted, .. }| {
        let is_overdue =
            *verdict == Verdict::MustSend && !is_attempted && message.hour + DEADLINE_HOURS <= *hour;
        discrepancies.require(!is_overdue, format_args!("never sent by {}: {message:?}", message.origin));
        if is_overdue {
            println!("the customer: {}", site.client().get(&path(message.person, "")));
        }
        let is_closed = is_overdue || message.hour + RETENTION_HOURS < *hour;
        *closed.entry(*verdict).or_default() += u64::from(is_closed);
        !is_closed
    });
}

fn predict(world: &World, trigger: &Trigger) -> Verdict {
    let books = &world.books;
    let due = &trigger.message;
    let person = &books.people[due.person];
    let Some(to) = books.address(due.person, &due.channel) else { return Verdict::MustNotSend };
    let run = campaigns::sender(world, &due.offer, &due.channel);
    let is_barred = !books.barriers(&Message { to, hour: world.hour, ..due.clone() }).is_empty()
        || run.is_some_and(|run| run.holds_out(due.person) || !world.catalogue.is_available(&due.offer))
        || run.is_some_and(|run| due.is_marketing && !run.selects(person, &world.catalogue));
    if is_barred {
        return Verdict::MustNotSend;
    }
    let is_uncertain = world.carrier.is_disrupted(world.hour)
        || gateway::is_bad_recipient(due.person)
        || books.paused_channels.contains(due.channel.as_str())
        // The order may have timed out just after the round.
        || charging::is_in_doubt(books, due.person, &due.offer)
        // The gift follows a mail.
        || (due.offer == "gift" && books.paused_channels.contains("email"))
        || (due.offer == "router" && books.households_with_router.contains(&person.household))
        || (due.offer == "sample" && may_be_sold_out(world))
        || run.is_some_and(|run| run.is_paused || run.may_have_stopped(world.hour))
        || (due.is_marketing && person.doubtful_consents.contains(due.channel.as_str()))
        || (due.is_marketing && may_be_capped(world, trigger));
    if is_uncertain { Verdict::Either } else { Verdict::MustSend }
}

/// Other triggers may hold a slot before their message arrives.
fn may_be_capped(world: &World, trigger: &Trigger) -> bool {
    let is_counted = |message: &Message| message.person == trigger.message.person && message.is_marketing;
    let recent = world.books.messages.iter().rev().take_while(|old| old.hour + 7 * DAY >= world.hour);
    let sent = recent.filter(|old| is_counted(old) && old.status != Status::Failed).count();
    let may_be_queued = |other: &&Trigger| {
        let hours = if other.message.offer == "gift" { DELAY_HOURS_MAX } else { campaigns::DRAIN_HOURS };
        is_counted(&other.message)
            && !std::ptr::eq(*other, trigger)
            && !other.is_taken
            && other.verdict != Verdict::MustNotSend
            && (other.message.hour..=other.message.hour + hours).contains(&world.hour)
    };
    sent + world.predictions.triggers.iter().filter(may_be_queued).count() >= WEEKLY_CAP
}

fn may_be_sold_out(world: &World) -> bool {
    let may_use_stock =
        |trigger: &&Trigger| trigger.verdict != Verdict::MustNotSend && trigger.message.offer == "sample";
    world.predictions.triggers.iter().filter(may_use_stock).count() >= MONTHLY_SAMPLES
}
