//! The events of a customer's daily life, which marketing does not affect: usage, bills, trips, complaints and browsing.
//!
//! Purchases and churn are in [`super::behaviour`].

use super::subscribers::{Persona, Subscriber};
use super::world::{Stream, World};
use crate::rng::Rng;
use playbook::base::timestamp::DAY_MS;
use serde_json::{Value, json};
use std::iter::repeat_n;

/// An event's type and data.
pub type Event = (&'static str, Value);

/// The days that a complaint stays open, and that a trip lasts.
const COMPLAINT_DAYS: u32 = 4;
const TRIP_DAYS: u32 = 6;

const COUNTRIES: [(&str, &str); 6] =
    [("ES", "eu"), ("IT", "eu"), ("CH", "europe"), ("US", "north_america"), ("AE", "gulf"), ("TH", "asia")];

/// A week's use of data. Usage is reported weekly, which keeps the simulation short.
pub fn data_usage(subscriber: &Subscriber, rng: &mut Rng) -> Event {
    let mb = (subscriber.month_mb * 7.0 / 30.0 * rng.between(0.7, 1.3)).round();
    ("telco.usage.data", json!({"mb": mb, "roaming": false}))
}

/// The events of a day.
pub fn on_day(world: &World, subscriber: &Subscriber, day: u32) -> Vec<Event> {
    let rng = &mut world.rng(subscriber.number, day, Stream::Usage);
    let mut events = periodic(world, subscriber, day, rng);
    events.extend(occasional(subscriber, rng));
    // To find what ends today, repeat the random draw of the day on which it started.
    let started = |days_ago: u32, stream: Stream, probability: f64| {
        let mut rng = world.rng(subscriber.number, day.checked_sub(days_ago)?, stream);
        rng.random_bool(probability).then_some(rng)
    };
    let complaint = |days_ago: u32| {
        let opened_on = day.checked_sub(days_ago).filter(|day| world.complains(subscriber.number, *day))?;
        Some(world.rng(subscriber.number, opened_on, Stream::Complaint))
    };
    // Some customers open two complaints at once, which does not change the share of customers who complain.
    let complaint_count = if subscriber.number.is_multiple_of(10) { 2 } else { 1 };
    if let Some(mut rng) = complaint(0) {
        let topic = rng.pick(&["network", "bill", "contract"]);
        events.extend(repeat_n(("telco.complaint.opened", json!({"topic": topic})), complaint_count));
    }
    if let Some(mut rng) = complaint(COMPLAINT_DAYS) {
        events.extend(repeat_n(
            ("telco.complaint.closed", json!({"solved": rng.random_bool(0.7)})),
            complaint_count,
        ));
    }
    let trip_probability = if subscriber.persona == Persona::Traveller { 0.012 } else { 0.0005 };
    if let Some(mut rng) = started(TRIP_DAYS, Stream::Trip, trip_probability) {
        events.push(("telco.roaming.ended", json!({"country": rng.pick(&COUNTRIES).0})));
    }
    if let Some(mut rng) = started(0, Stream::Trip, trip_probability) {
        let (country, zone) = rng.pick(&COUNTRIES);
        events.push(("telco.roaming.started", json!({"country": country, "zone": zone})));
        events.push(("telco.usage.data", json!({"mb": rng.int_between(50, 2_500), "roaming": true})));
    }
    events
}

fn periodic(world: &World, subscriber: &Subscriber, day: u32, rng: &mut Rng) -> Vec<Event> {
    let cycle = day + subscriber.number;
    let amount = subscriber.charges * if subscriber.number.is_multiple_of(23) { 1.5 } else { 1.0 };
    let mut events = Vec::from_iter(cycle.is_multiple_of(7).then(|| data_usage(subscriber, rng)));
    match (cycle % 30, subscriber.persona) {
        (0 | 15, Persona::Prepaid) => {
            let amount = rng.pick(&[5, 10, 15, 20]);
            let balance = amount + rng.pick_weighted(&[(2, 75), (-4, 15), (55, 10)]);
            events.push(("telco.topup.completed", json!({"amount": amount, "balance": balance})));
        }
        (0, _) => {
            let due_at = world.active_hours(day)[0].plus_ms(10 * DAY_MS).to_string();
            events.push(("telco.bill.issued", json!({"amount": amount, "due_at": due_at})));
        }
        (5, kind) if kind != Persona::Prepaid => {
            let result = if rng.random_bool(0.97) { "telco.bill.paid" } else { "telco.payment.failed" };
            events.push((result, json!({"amount": amount})));
        }
        (10, kind) => {
            let minutes = if matches!(kind, Persona::Senior | Persona::Professional) { 320.0 } else { 90.0 };
            let minutes = (minutes * rng.between(0.3, 1.2)).round();
            events.push(("telco.usage.voice", json!({"minutes": minutes, "abroad": rng.random_bool(0.08)})));
            let category = match kind {
                Persona::Streamer => rng.pick(&["video", "video", "music", "gaming"]),
                _ => rng.pick(&["social", "video", "music", "tethering"]),
            };
            let mb = (subscriber.month_mb * rng.between(0.2, 0.6)).round();
            events.push(("telco.usage.app", json!({"category": category, "mb": mb})));
        }
        _ => {}
    }
    events
}

fn occasional(subscriber: &Subscriber, rng: &mut Rng) -> Vec<Event> {
    let mut events = Vec::new();
    if rng.random_bool(0.03) {
        let page = rng.pick(&["plans", "plans", "devices", "roaming", "insurance", "home", "cancel"]);
        events.push(("telco.app.opened", json!({})));
        events.push(("telco.app.page_viewed", json!({"page": page, "seconds": rng.int_between(5, 120)})));
    }
    if rng.random_bool(0.004) {
        let cell = json!({"cell": format!("cell-{}", rng.int_between(1, 400))});
        events.extend((0..rng.int_between(1, 4)).map(|_| ("telco.network.call_dropped", cell.clone())));
        events.push(("telco.network.signal_measured", json!({"dbm": -f64::from(rng.int_between(85, 115))})));
    }
    if rng.random_bool(0.002) {
        let score = rng.pick_weighted(&[(10, 25), (9, 25), (8, 20), (6, 12), (3, 12), (0, 6)]);
        events.push(("telco.nps.answered", json!({"score": score})));
    }
    if rng.random_bool(0.001) {
        let (brand, model) = rng.pick(&[("apple", "iPhone 16"), ("samsung", "Galaxy S25")]);
        events.push(("telco.device.changed", json!({"brand": brand, "model": model, "supports_5g": true})));
    }
    if rng.random_bool(0.002) {
        events.push(("telco.usage.allowance_reached", json!({"percent": rng.pick(&[80, 100])})));
    }
    if rng.random_bool(0.002) {
        events.push(("telco.basket.left", json!({"offer": rng.pick(&["data-m", "data-l", "unlimited"])})));
    }
    if rng.random_bool(0.0005) {
        events.push(("telco.network.outage_ended", json!({"minutes": rng.int_between(30, 300)})));
    }
    if rng.random_bool(0.0005) {
        events.push(("telco.shop.visited", json!({"shop": "Central Station"})));
    }
    let is_sports_fan = subscriber.persona == Persona::Streamer && subscriber.number.is_multiple_of(11);
    if is_sports_fan && rng.random_bool(0.33) {
        events.push(("telco.content.clip_watched", json!({"topic": "sports"})));
    }
    events
}
