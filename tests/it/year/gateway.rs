//! The carrier: takes, throttles or refuses messages, never takes those of a few recipients, and enters them in the books.

use super::books::{Books, Message};
use super::site::{cents, number, text};
use super::world::World;
use super::{campaigns, charging, customers, predictions};
use crate::harness::Gateway;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use tests::rng::Rng;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub const TAKEN: u16 = 200;
pub const REFUSED: u16 = 422;
const THROTTLED: u16 = 429;
/// What a bad recipient gets every time. It could as well mean an outage.
const UNAVAILABLE: u16 = 503;
/// The message was taken, but the node can't know that.
pub const RESPONSE_LOST: u16 = 502;

pub struct Carrier {
    pub server: Gateway,
    throttled_percent: Arc<AtomicU64>,
    /// The hour at which the throttling last changed.
    changed_at: Option<u64>,
    /// The channels that have sent nothing since they were throttled, so that their next attempt may be a circuit breaker's probe.
    half_open: BTreeSet<String>,
    attempts: mpsc::Receiver<(Json, u16)>,
}

impl Carrier {
    pub fn start(seed: u64) -> Carrier {
        let throttled_percent = Arc::new(AtomicU64::new(0));
        let (record, attempts) = mpsc::channel();
        let percent = Arc::clone(&throttled_percent);
        let server = Gateway::scripted(move |body| {
            let mut rng = rng_of(seed, body);
            let status = match rng.below(100) {
                _ if rng.percent(percent.load(Ordering::Acquire)) => THROTTLED,
                _ if is_bad_recipient(customer_number(body)) => UNAVAILABLE,
                0..3 => REFUSED,
                3..5 => RESPONSE_LOST,
                _ => TAKEN,
            };
            // Nobody receives this after the simulation has failed.
            let _ = record.send((body.clone(), status));
            status
        });
        Carrier { server, throttled_percent, changed_at: None, half_open: BTreeSet::new(), attempts }
    }

    /// A circuit breaker may stay open until the clock next moves.
    pub fn is_disrupted(&self, now: u64) -> bool {
        self.throttled_percent.load(Ordering::Acquire) > 0 || self.changed_at == Some(now)
    }

    pub fn throttle(&mut self, percent: u64, now: u64) {
        self.changed_at = Some(now);
        self.throttled_percent.store(percent, Ordering::Release);
    }
}

/// Waits for all attempts that are due, and books them.
pub fn collect(world: &mut World) {
    world.site.cluster.settle().unwrap();
    for (body, status) in Vec::from_iter(world.carrier.attempts.try_iter()) {
        let message = read(world, &body);
        track_breaker(world, &message.channel, status);
        if ![THROTTLED, UNAVAILABLE].contains(&status) {
            let is_triggered = world.predictions.record_attempt(&message, status != REFUSED);
            world.discrepancies.require(is_triggered, format_args!("sent without a trigger: {message:?}"));
        }
        match status {
            THROTTLED | UNAVAILABLE => {}
            REFUSED => *world.books.refused.entry(message.origin).or_default() += 1,
            _ => {
                check(world, &message);
                if message.origin == "journey:renewal/tips" {
                    let html = text(&body["content"]["html"]).to_owned();
                    world.books.mails.insert(message.person, (message.hour, html));
                }
                if message.is_marketing {
                    world.books.credit(message.person, message.hour, -message.figures().cents);
                }
                let index = world.books.messages.len();
                world.books.messages.push(message);
                if status == RESPONSE_LOST {
                    world.after(0, move |world| customers::report(world, index, "delivered", world.hour));
                } else {
                    let mut rng = rng_of(!world.seed, &body);
                    customers::plan_reaction(world, index, &mut rng);
                }
            }
        }
    }
    charging::collect(world);
    predictions::revise(world);
}

/// A failed probe opens the breaker again. Each probe then costs the other messages a stop of the clock, so they may expire.
fn track_breaker(world: &mut World, channel: &str, status: u16) {
    let half_open = &mut world.carrier.half_open;
    match status {
        THROTTLED => _ = half_open.insert(channel.to_owned()),
        RESPONSE_LOST | UNAVAILABLE if half_open.contains(channel) => {
            world.predictions.waive_if(|message| message.channel == channel && message.hour <= world.hour);
        }
        UNAVAILABLE => {}
        _ => _ = half_open.remove(channel),
    }
}

/// The customer of a message or an order.
pub fn recipient(books: &Books, body: &Json) -> usize {
    books.survivor(customer_number(body))
}

pub fn is_bad_recipient(person: usize) -> bool {
    person % 50 == 17
}

fn customer_number(body: &Json) -> usize {
    text(&body["customer"])[1..].parse().unwrap()
}

/// The fate of an attempt does not depend on the order in which attempts arrive.
fn rng_of(seed: u64, body: &Json) -> Rng {
    let key = ["customer", "offer", "channel", "at"].map(|field| text(&body[field])).join(" ");
    Rng::from_seed(xxh3_64_with_seed(key.as_bytes(), seed))
}

fn read(world: &World, body: &Json) -> Message {
    let offer = text(&body["offer"]);
    let channel = text(&body["channel"]);
    let origin = match (offer, channel) {
        ("bill", _) => "request".to_owned(),
        ("renewal", "shortcode") => "journey:renewal/thanks".to_owned(),
        ("renewal", _) => "journey:renewal/tips".to_owned(),
        ("dunning" | "welcome", _) => format!("journey:{offer}/{}", text(&body["content"]["text"])),
        (charging::CONFIRMATION, _) => charging::CONFIRMATION_ORIGIN.to_owned(),
        ("gift", _) => "journey:renewal/gift".to_owned(),
        _ => campaigns::sender(world, offer, channel).map_or_else(String::new, campaigns::Run::origin),
    };
    Message {
        contact_id: text(&body["contact_id"]).to_owned(),
        to: text(&body["to"]).to_owned(),
        text: text(&body["content"]["text"]).to_owned(),
        price_cents: cents(&number(text(&body["content"]["price"])).into()),
        window_hours: world.catalogue.response_window_hours(offer),
        ..Message::new(recipient(&world.books, body), &origin, channel, offer, world.hour)
    }
}

fn check(world: &World, message: &Message) {
    let found = &world.discrepancies;
    let mut violations = world.books.violations(message);
    if let Some(run) = campaigns::sender(world, &message.offer, &message.channel) {
        violations.extend(run.violation(message, &world.books));

        // A merged customer may have the duplicate's cohort until its attributes are set again.
        let people = &world.books.people;
        let is_merged = people.iter().any(|person| person.merged_into == Some(message.person));
        if message.is_marketing && !is_merged && !run.selects(&people[message.person], &world.catalogue) {
            violations.push("the campaign's audience");
        }
    }
    found.require(violations.is_empty(), format_args!("sent despite {violations:?}: {message:?}"));
    found.require(!message.origin.is_empty(), format_args!("sent by no campaign: {message:?}"));
    let is_repeat = world.books.messages.iter().any(|old| old.contact_id == message.contact_id);
    found.require(!is_repeat, format_args!("sent twice: {message:?}"));
    let texts = world.catalogue.texts(&message.offer, &message.channel);
    found.require(
        texts.contains(&message.text.as_str()) || message.origin.ends_with(&format!("/{}", message.text)),
        format_args!("the active texts are {texts:?}: {message:?}"),
    );
}
