//! Subscribers are promised a bonus for their top-ups, from a budget that does not last for all.

use super::books::{Message, Source, Status};
use super::customers::{self, path};
use super::site::{cents, items, text};
use super::top_ups::TopUp;
use super::world::{DAY, World, month};
use serde_json::{Value as Json, json};

pub const BONUS: &str = "bonus";
const CHANNEL: &str = "ussd";
/// The terms of [`offer`] and `programmes.yaml`. Neither period ends at a stop of the clock.
const WINDOW_HOURS: u64 = 71;
const RESERVED_HOURS: u64 = WINDOW_HOURS + 3 * DAY;
const MONTHLY_BUDGET_CENTS: i64 = 2_500;
/// By then, the order of a subscriber's last bonus has its result.
const REST_HOURS: u64 = 14 * DAY;
const CALLERS: usize = 6;

#[derive(Default)]
pub struct Rewards {
    promises: Vec<Promise>,
    /// How often the budget was short.
    refusals: usize,
}

struct Promise {
    /// Its index in the books.
    impression: usize,
    person: usize,
    made_at: u64,
    target_euros: u64,
    top_ups: Vec<TopUp>,
    is_earned: bool,
}

impl Promise {
    fn cents(&self) -> i64 {
        self.target_euros as i64 * 10
    }

    fn is_reserved(&self, now: u64) -> bool {
        !self.is_earned && now < self.made_at + RESERVED_HOURS
    }

    /// When the top-ups that are known so far reached the target.
    fn reached_at(&self) -> Option<u64> {
        let sum_until = |hour| self.top_ups.iter().filter(move |top_up| top_up.hour <= hour);
        let hours = self.top_ups.iter().map(|top_up| top_up.hour);
        hours
            .filter(|hour| sum_until(*hour).map(|top_up| top_up.euros).sum::<u64>() >= self.target_euros)
            .min()
    }
}

/// The fields that make an offer the bonus.
pub fn offer() -> Json {
    json!({
        "channels": [CHANNEL], "order": "reward", "content": {"default": {"text": "{{ reward | digits }}"}},
        "accepted_by": {"event": "topped_up", "sum": "data.amount", "at_least": "10 + 2 * t.cohort",
                        "reward": "c.target / 10", "within": format!("{WINDOW_HOURS}h")},
    })
}

pub fn promise_bonuses(world: &mut World) {
    for person in customers::choose(world, "ask for a bonus", CALLERS, |person| person.is_prepaid) {
        let is_recent =
            |earlier: &Promise| earlier.person == person && world.hour < earlier.made_at + REST_HOURS;
        if !world.books.rewards.promises.iter().any(is_recent) {
            promise_bonus(world, person);
        }
    }
}

/// Expects the order of a bonus that this top-up earns.
pub fn count_top_up(world: &mut World, top_up: TopUp) {
    let counts_for = |promise: &&mut Promise| {
        promise.person == top_up.person
            && !promise.is_earned
            && (promise.made_at..promise.made_at + WINDOW_HOURS).contains(&top_up.hour)
    };
    let Some(promise) = world.books.rewards.promises.iter_mut().find(counts_for) else { return };
    promise.top_ups.push(top_up);
    let Some(reached_at) = promise.reached_at() else { return };

    promise.is_earned = true;
    let reward_cents = promise.cents();
    world.books.app_impressions[promise.impression].status = Status::Accepted;
    let source = Source::new("inbound", CHANNEL, BONUS);
    world.books.app_acceptances.push(source.clone());
    customers::book_acceptance(world, top_up.person, source, reward_cents, reached_at);
}

pub fn check_reserved(world: &World, shown: &Json) {
    let promises = || world.books.rewards.promises.iter();
    let lost: i64 = promises().filter(|promise| is_lost(world, promise)).map(Promise::cents).sum();
    let open = promises().filter(|promise| promise.is_reserved(world.hour) && !is_lost(world, promise));
    let open: i64 = open.map(Promise::cents).sum();
    world.discrepancies.require(
        (open..=open + lost).contains(&cents(shown)),
        format_args!(
            "reserved for rewards: {shown}, expected {open} cents, and up to {lost} of erased customers"
        ),
    );
}

/// The numbers of bonuses that were earned, missed, and withheld for the budget.
pub fn results(world: &World) -> [usize; 3] {
    let Rewards { promises, refusals } = &world.books.rewards;
    let earned = promises.iter().filter(|promise| promise.is_earned).count();
    [earned, promises.len() - earned, *refusals]
}

fn promise_bonus(world: &mut World, person: usize) {
    let now = world.hour;
    let promise = Promise {
        impression: world.books.app_impressions.len(),
        person,
        made_at: now,
        target_euros: 10 + 2 * world.books.people[person].cohort,
        top_ups: Vec::new(),
        is_earned: false,
    };
    let this_month =
        || world.books.rewards.promises.iter().filter(|other| month(other.made_at) == month(now));
    let fits_beside = |is_counted: &dyn Fn(&Promise) -> bool| {
        let used: i64 = this_month().filter(|other| is_counted(other)).map(Promise::cents).sum();
        used + promise.cents() <= MONTHLY_BUDGET_CENTS
    };
    let is_committed = |other: &Promise| other.is_earned || other.is_reserved(now);

    let is_barred = !world.books.barriers(&Message::new(person, "inbound", "app", BONUS, now)).is_empty();
    let may_be_shown = !is_barred && fits_beside(&is_committed);
    // In a cluster, another node may hold the rest of the budget.
    let must_be_shown = !is_barred
        && world.site.clients.len() == 1
        && fits_beside(&|other| is_committed(other) || is_lost(world, other));

    let decision = world.site.post(&path(person, "/decisions"), &json!({"channel": CHANNEL}));
    let Some(item) = items(&decision["items"]).first() else {
        world.discrepancies.require(!must_be_shown, format_args!("no bonus was promised: {decision}"));
        world.books.rewards.refusals += usize::from(!is_barred);
        return;
    };
    world.discrepancies.require(may_be_shown, format_args!("a bonus must not be promised: {decision}"));
    let named = text(&item["content"]["text"]).parse::<f64>().map(|euros| cents(&euros.into()));
    world.discrepancies.compare("the promised cents", &named, &Ok(promise.cents()));

    world.books.app_impressions.push(Message::new(person, "inbound", CHANNEL, BONUS, now));
    world.books.rewards.promises.push(promise);
}

/// An erasure does not return an open reservation.
fn is_lost(world: &World, promise: &Promise) -> bool {
    !promise.is_earned && world.books.is_erased(promise.person)
}
