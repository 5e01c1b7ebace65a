//! The events of a customer's daily life, which marketing does not affect: usage, top-ups, bills, trips and complaints.
//!
//! Purchases and churn are in [`super::behaviour`].

use super::subscribers::{Persona, Subscriber};
use super::world::{Stream, World};
use crate::rng::Rng;
use playbook::base::timestamp::Timestamp;
use serde_json::{Value, json};

/// An event's type and data.
pub type Event = (&'static str, Value);

/// The days that a complaint stays open, and that a trip lasts.
const COMPLAINT_DAYS: u32 = 4;
const TRIP_DAYS: u32 = 6;
const MONTH_SECONDS: f64 = 30.0 * 86_400.0;
/// Destinations, with the prices of a minute and a megabyte.
const COUNTRIES: [(&str, f64, f64); 4] =
    [("Switzerland", 0.49, 0.05), ("Turkey", 0.99, 0.1), ("Canada", 1.49, 0.2), ("Thailand", 1.99, 0.25)];
/// The latitude and longitude of the shop in the recipe `nearby-coupon`.
const SHOP: [f64; 2] = [52.5219, 13.4132];

/// Something that happens to a living customer, besides the events of the day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    DataSession,
    TopUp,
    LowBalance,
    DroppedCall,
    Cart,
}

impl Occasion {
    /// Whether it can happen to this customer.
    pub fn suits(self, subscriber: &Subscriber, day: u32) -> bool {
        match self {
            Occasion::TopUp | Occasion::LowBalance => {
                subscriber.persona == Persona::Prepaid && !subscriber.is_dormant(day)
            }
            Occasion::DataSession => !subscriber.is_dormant(day),
            Occasion::DroppedCall | Occasion::Cart => true,
        }
    }

    /// Its events. `id` is unique for the customer.
    pub fn events(self, world: &World, subscriber: &Subscriber, id: &str, rng: &mut Rng) -> Vec<Event> {
        match self {
            Occasion::DataSession => {
                // With one session per second among all customers, each one's sessions add up to their usual usage.
                let months = (f64::from(world.customers) / MONTH_SECONDS).min(1.0 / 3.0);
                let mb = (subscriber.month_mb * months * rng.between(0.2, 1.8) * 10.0).ceil() / 10.0;
                vec![("data.used", json!({"mb": mb}))]
            }
            Occasion::TopUp => top_up(&format!("t-{id}"), subscriber.top_up_amount).into(),
            Occasion::LowBalance => vec![low_balance(rng)],
            Occasion::DroppedCall => vec![dropped_call(id)],
            Occasion::Cart => vec![cart(id, rng)],
        }
    }
}

/// The events of a day.
pub fn on_day(world: &World, subscriber: &Subscriber, day: u32) -> Vec<Event> {
    let rng = &mut world.rng(subscriber.number, day, Stream::Usage);
    let mut events = Vec::new();
    if subscriber.is_new() && day == subscriber.joins_on {
        events.push(("customer.activated", json!({})));
    }
    if subscriber.is_new() && day == subscriber.joins_on + 1 && rng.random_bool(0.5) {
        events.push(("app.signed_in", json!({})));
    }
    // The history reports usage every ten days, which keeps it short. Afterwards, usage comes in sessions.
    if day <= world.days && (day + subscriber.number).is_multiple_of(10) && !subscriber.is_dormant(day) {
        let mb = (subscriber.month_mb / 3.0 * rng.between(0.7, 1.3)).round();
        events.push(("data.used", json!({"mb": mb})));
    }
    if subscriber.persona == Persona::Prepaid {
        events.extend(prepaid(world, subscriber, day, rng));
    } else {
        events.extend(late_payment(world, subscriber, day));
    }
    events.extend(complaints(world, subscriber, day));
    events.extend(trips(world, subscriber, day));
    events.extend(occasional(day, rng));
    events
}

/// A top-up with an id that is unique for its customer.
pub fn top_up(id: &str, amount: f64) -> [Event; 2] {
    [
        ("topup.completed", json!({"topup": id, "amount": amount})),
        ("balance.changed", json!({"balance": amount})),
    ]
}

/// The start of a prepaid bundle.
pub fn bundle(ends_at: Timestamp) -> Event {
    ("bundle.activated", json!({"ends_at": ends_at.to_string()}))
}

fn prepaid(world: &World, subscriber: &Subscriber, day: u32, rng: &mut Rng) -> Vec<Event> {
    let mut events = Vec::new();
    if subscriber.is_dormant(day) {
        return events;
    }
    if subscriber.days_since_top_up(day) == 0 {
        events.extend(top_up(&format!("t-{day}"), subscriber.top_up_amount));
    } else if subscriber.days_since_top_up(day + 2) == 0 && rng.random_bool(0.25) {
        events.push(low_balance(rng));
    }
    if subscriber.number.is_multiple_of(3) && (day + subscriber.number).is_multiple_of(28) {
        events.push(bundle(world.bundle_end(day)));
    }
    events
}

fn low_balance(rng: &mut Rng) -> Event {
    ("balance.changed", json!({"balance": rng.pick(&[0.15, 0.4, 0.85])}))
}

fn dropped_call(id: &str) -> Event {
    ("call.dropped", json!({"call": format!("call-{id}")}))
}

fn cart(id: &str, rng: &mut Rng) -> Event {
    let product = rng.pick(&["wireless charger", "phone case", "Bluetooth speaker"]);
    ("cart.updated", json!({"cart": format!("cart-{id}"), "product": product}))
}

fn late_payment(world: &World, subscriber: &Subscriber, day: u32) -> Option<Event> {
    let days_overdue = (day + subscriber.number) % 30;
    let due_on = day.checked_sub(days_overdue).filter(|due_on| *due_on >= subscriber.joins_on)?;
    let mut rng = world.rng(subscriber.number, due_on, Stream::Bill);
    let paid_after = rng.random_bool(0.03).then(|| rng.pick_weighted(&[(2, 60), (6, 25), (12, 15)]))?;
    let bill = format!("B-{}", 100_000 + subscriber.number * 13 + due_on / 30);
    if days_overdue == 0 {
        let due_at = world.time(day, 0).to_string();
        return Some(("bill.overdue", json!({"bill": bill, "amount": subscriber.charges, "due_at": due_at})));
    }
    (days_overdue == paid_after).then(|| ("bill.paid", json!({"bill": bill, "still_overdue": 0})))
}

fn complaints(world: &World, subscriber: &Subscriber, day: u32) -> Vec<Event> {
    let complained =
        |days_ago: u32| day.checked_sub(days_ago).is_some_and(|day| world.complains(subscriber.number, day));
    let mut events = Vec::from_iter(complained(COMPLAINT_DAYS).then(|| ("complaint.closed", json!({}))));
    if complained(0) {
        let topic =
            world.rng(subscriber.number, day, Stream::Complaint).pick(&["network", "bill", "contract"]);
        events.push(("complaint.opened", json!({"topic": topic})));
    }
    events
}

fn trips(world: &World, subscriber: &Subscriber, day: u32) -> Vec<Event> {
    // To find the trip that ends today, repeat the random draw of the day on which it started.
    let started = |days_ago: u32| {
        let mut rng = world.rng(subscriber.number, day.checked_sub(days_ago)?, Stream::Trip);
        rng.random_bool(f64::from(subscriber.trips_per_year) / 730.0).then(|| rng.pick(&COUNTRIES))
    };
    let mut events = Vec::from_iter(started(TRIP_DAYS).map(|_| ("roaming.ended", json!({}))));
    if let Some((country, minute, mb)) = started(0) {
        let trip = format!("trip-{day}");
        let data = json!({"trip": trip, "country": country, "price_per_minute": minute, "price_per_mb": mb});
        events.push(("roaming.started", data));
    }
    events
}

fn occasional(day: u32, rng: &mut Rng) -> Vec<Event> {
    let mut events = Vec::new();
    if rng.random_bool(0.001) {
        let call = |number| dropped_call(&format!("{day}-{number}"));
        events.extend((0..rng.pick(&[1, 1, 2])).map(call));
    }
    if rng.random_bool(0.002) {
        let score = rng.pick_weighted(&[(10, 25), (9, 25), (8, 20), (6, 12), (3, 12), (0, 6)]);
        events.push(("survey.answered", json!({"score": score})));
    }
    if rng.random_bool(0.001) {
        events.push(cart(&day.to_string(), rng));
    }
    if rng.random_bool(0.001) {
        // Two positions, minutes apart, show that the customer stays there.
        events.extend(std::iter::repeat_n(("location.seen", json!({"lat": SHOP[0], "lon": SHOP[1]})), 2));
    }
    events
}
