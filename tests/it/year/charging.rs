//! The charging system, which declines, times out and reports late, and its ledger of sales and rewards.

use super::books::{ACCEPTANCE_CENTS, Books, Message, Source};
use super::customers::{self, choose};
use super::rewards::BONUS;
use super::site::{cents, count, items, text};
use super::world::{DAY, World, date, month};
use super::{gateway, holdings, marketers, operations, predictions};
use crate::harness::{Gateway, GatewayResponse, until};
use serde_json::{Value as Json, json};
use std::sync::mpsc;
use tests::rng::Rng;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The terms of `programmes.yaml`.
const SALE_CENTS: i64 = 30;
const CREDIT_CENTS: i64 = 110;
const DAILY_CREDITS: usize = 2;
const MONTHLY_BUDGET_CENTS: i64 = 1_650;
const REPORT_HOURS: u64 = 2 * DAY;
const CHANNEL: &str = "charging";
/// An order has arrived by then, even after two sending pauses.
const ARRIVAL_HOURS: u64 = 4 * DAY;

/// The subject and the origin of the text that confirms a sale. A credit has none.
pub const CONFIRMATION: &str = "order:sale";
pub const CONFIRMATION_ORIGIN: &str = "order:sale/on_done";

pub struct ChargingSystem {
    pub server: Gateway,
    attempts: mpsc::Receiver<(Json, u16)>,
}

/// An order that the books expect.
#[derive(Clone, Debug, Default)]
pub struct Order {
    pub source: Source,
    person: usize,
    /// The offer of a sale, or the call of a credit.
    reference: String,
    /// As presented; for a bonus, its reward. A credit has none.
    price_cents: Option<i64>,
    /// The time of the acceptance or the call.
    caused_at: u64,
    placed_at: u64,
    /// Another node may hold the rest of the budget.
    is_optional: bool,
    /// Set once the order has arrived.
    id: Option<String>,
    taken_at: Option<u64>,
    state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Open,
    TimedOut,
    Declined,
    Done,
}

impl ChargingSystem {
    pub fn start(seed: u64) -> ChargingSystem {
        let (record, attempts) = mpsc::channel();
        let server = Gateway::scripted(move |body| {
            let status = match rng_for(seed, body).below(10) {
                0 if body["offer"] == "roaming" => gateway::REFUSED,
                1 if body["attempt"] == 1 => gateway::RESPONSE_LOST,
                _ => gateway::TAKEN,
            };
            // Nobody receives this after the simulation has failed.
            let _ = record.send((body.clone(), status));
            status
        });
        ChargingSystem { server, attempts }
    }
}

impl Order {
    /// Its effect on reported costs. A failure also takes back the cost of the acceptance.
    pub fn cents(&self) -> i64 {
        match self.price_cents {
            Some(_) if self.is_failed() => -ACCEPTANCE_CENTS,
            Some(reward) if self.reference == BONUS => reward,
            Some(_) => SALE_CENTS,
            None if self.is_failed() || self.is_optional => 0,
            None => CREDIT_CENTS,
        }
    }

    fn is_failed(&self) -> bool {
        matches!(self.state, State::TimedOut | State::Declined)
    }

    fn booked_at(&self) -> u64 {
        if self.price_cents.is_some() { self.caused_at } else { self.placed_at }
    }
}

/// The price changes between the presentation, in second place, and the acceptance.
pub fn buy_passes(world: &mut World) {
    let buyers = choose(world, "buy a pass", 5, |_| true);
    let decisions = Vec::from_iter(buyers.iter().map(|number| customers::open_app(world, *number)));
    marketers::change_terms(world, "pass");
    for (number, decision) in buyers.into_iter().zip(decisions) {
        customers::accept_shown(world, number, &decision, "pass");
    }
}

/// Three of yesterday's calls arrive with one of today's.
pub fn drop_calls(world: &mut World) {
    let callers = choose(world, "have dropped calls", 3, |person| !person.has_opted_out);
    // Whether a cluster has placed an optional order would be unknown until the pause ends.
    if world.site.clients.len() > 1 && world.books.paused_channels.contains(CHANNEL) {
        return;
    }
    let yesterday = world.hour.saturating_sub(DAY);
    for number in callers {
        for (call, at) in [yesterday, yesterday, world.hour, yesterday].into_iter().enumerate() {
            drop_call(world, number, call, at);
            gateway::collect(world);
        }
    }
}

/// The pause outlasts the day after which a message would expire.
pub fn pause_orders(world: &mut World) {
    operations::pause_channel(world, CHANNEL, 30);
    buy_passes(world);
}

/// Kills a node of a cluster while the charging system withholds its responses, so that the next owner repeats the orders.
pub fn kill_node_with_open_orders(world: &mut World) {
    if world.site.clients.len() == 1 || world.books.paused_channels.contains(CHANNEL) {
        return buy_passes(world);
    }
    let victim = world.rng.below(world.site.clients.len() as u64) as usize;
    let buyers =
        choose(world, &format!("order while node {victim} is killed"), 8, |person| !person.has_opted_out);
    let first = world.books.orders.len();
    world.charging.server.set_response(GatewayResponse::Hold);
    for &number in &buyers[..4] {
        drop_call(world, number, 0, world.hour);
    }
    for &number in &buyers[4..] {
        let decision = customers::open_app(world, number);
        customers::accept_shown(world, number, &decision, "pass");
    }
    until("the orders to be in flight", || {
        collect(world);
        world.books.orders[first..].iter().all(|order| order.is_optional || order.id.is_some()).then_some(())
    });
    world.site.cluster.kill(victim);
    world.charging.server.set_response(GatewayResponse::Status(gateway::TAKEN));
    world.site.restart(victim);
}

pub fn expect_sale(world: &mut World, person: usize, source: Source, price_cents: i64, accepted_at: u64) {
    let reference = source.offer.clone();
    let price_cents = Some(price_cents);
    expect(
        world,
        Order { source, person, reference, price_cents, caused_at: accepted_at, ..Order::default() },
    );
}

/// Whether an order of the offer has timed out and has no result yet, which keeps the customer from buying it again.
pub fn is_in_doubt(books: &Books, person: usize, offer: &str) -> bool {
    let mut in_doubt = books.orders.iter().filter(|order| order.state == State::TimedOut);
    in_doubt.any(|order| order.reference == offer && books.survivor(order.person) == books.survivor(person))
}

/// Whether an order of the offer has no result, or was placed after `since` and is done.
pub fn has_or_awaits(books: &Books, person: usize, offer: &str, since: Option<u64>) -> bool {
    let mut own = books
        .orders
        .iter()
        .filter(|order| order.reference == offer && books.survivor(order.person) == person);
    own.any(|order| match order.state {
        State::Open | State::TimedOut => true,
        State::Done => Some(order.caused_at) > since,
        State::Declined => false,
    })
}

/// Books the attempts that have arrived, and the orders whose result is overdue.
pub fn collect(world: &mut World) {
    for (body, status) in Vec::from_iter(world.charging.attempts.try_iter()) {
        let is_paused = world.books.paused_channels.contains(CHANNEL);
        world.discrepancies.require(!is_paused, format_args!("ordered despite a pause: {body}"));
        let repeated =
            world.books.orders.iter().position(|order| order.id.as_deref() == body["order_id"].as_str());
        let Some(index) = repeated.or_else(|| receive(world, &body)) else { continue };
        if status == gateway::TAKEN {
            world.books.orders[index].taken_at = Some(world.hour);
        }
        if status == gateway::REFUSED {
            update(world, index, |order| order.state = State::Declined);
        } else if repeated.is_none() {
            let mut rng = rng_for(!world.seed, &body);
            let result = if rng.percent(25) { State::Declined } else { State::Done };
            let delay = if rng.percent(60) { rng.below(DAY) } else { rng.within(REPORT_HOURS, 5 * DAY) };
            for repeat in 0..rng.within(1, 2) {
                world.after(delay + repeat * DAY, move |world| report(world, index, result));
            }
        }
    }
    for index in 0..world.books.orders.len() {
        let Order { state, taken_at, person, .. } = world.books.orders[index];
        let is_late = taken_at.is_some_and(|at| at + REPORT_HOURS <= world.hour);
        if state == State::Open && is_late && !world.books.is_erased(person) {
            update(world, index, |order| order.state = State::TimedOut);
        }
    }
}

/// Compares the ledger with `/v1/kpis` by origin. The costs are part of every other comparison.
pub fn check_ledger(world: &World, kpis: &Json) {
    let placed = || world.books.orders.iter().filter(|order| !order.is_optional);
    for row in items(&kpis["items"]).iter().chain([&kpis["total"]]) {
        let id = text(&row["id"]);
        let orders = Vec::from_iter(placed().filter(|order| id == "total" || order.source.origin == id));
        let failed = orders.iter().filter(|order| order.is_failed()).count();
        let shown = ["orders", "failed_orders"].map(|field| count(&row[field]) as usize);
        world.discrepancies.compare(
            format_args!("orders of {id} (placed, failed)"),
            &shown,
            &[orders.len(), failed],
        );
    }
    for order in placed().filter(|order| order.id.is_none() && !world.books.is_erased(order.person)) {
        let may_arrive = world.hour < order.placed_at + ARRIVAL_HOURS;
        world.discrepancies.require(may_arrive, format_args!("never ordered: {order:?}"));
    }
}

/// The numbers of sales that were done, of credits that were paid, and of declined orders.
pub fn results(world: &World) -> [usize; 3] {
    let in_state = |state: State| world.books.orders.iter().filter(move |order| order.state == state);
    let sales = in_state(State::Done).filter(|order| order.price_cents.is_some()).count();
    [sales, in_state(State::Done).count() - sales, in_state(State::Declined).count()]
}

/// Sends the record twice, under different event ids.
fn drop_call(world: &mut World, person: usize, call: usize, at: u64) {
    let reference = format!("call-{person}-{}-{call}", world.hour);
    for copy in ["a", "b"] {
        let id = format!("{reference}-{copy}");
        customers::send_event_at(world, person, "call_dropped", &id, &json!({"call": reference}), at);
    }
    let books = &world.books;
    let uses_limit = |order: &&Order| {
        books.survivor(order.person) == person
            && date(order.caused_at) == date(at)
            && order.state != State::Declined
    };
    if credits(world).filter(uses_limit).count() < DAILY_CREDITS
        && budget_left(world, world.hour) >= CREDIT_CENTS
        && !books.programme.holds_out(person)
    {
        let source = Source::new("journey:dropped-call/pay", CHANNEL, "none");
        let is_optional = world.site.clients.len() > 1;
        expect(world, Order { source, person, reference, caused_at: at, is_optional, ..Order::default() });
    }
}

fn credits(world: &World) -> impl Iterator<Item = &Order> {
    world.books.orders.iter().filter(|order| order.price_cents.is_none() && !order.is_optional)
}

/// A credit that has reached the charging system keeps its part of the budget, even if it is declined.
fn budget_left(world: &World, hour: u64) -> i64 {
    let placed = credits(world).filter(|order| month(order.placed_at) == month(hour)).count();
    MONTHLY_BUDGET_CENTS - placed as i64 * CREDIT_CENTS
}

fn expect(world: &mut World, mut order: Order) {
    order.placed_at = world.hour;
    world.books.credit(order.person, order.booked_at(), -order.cents());
    world.books.orders.push(order);
}

/// Finds a new order among the expected ones. One at another price, beyond a bound or placed twice is not there.
fn receive(world: &mut World, body: &Json) -> Option<usize> {
    let books = &world.books;
    let price_cents = body["data"].get("price").map(cents);
    let is_expected = |order: &Order| {
        order.id.is_none()
            && books.survivor(order.person) == gateway::recipient(books, body)
            && body["data"]["reference"] == order.reference
            && order.price_cents == price_cents
    };
    let index = books.orders.iter().position(is_expected);
    world.discrepancies.require(index.is_some(), format_args!("an order that nobody agreed to: {body}"));
    update(world, index?, |order| {
        order.id = Some(text(&body["order_id"]).to_owned());
        order.is_optional = false;
    });
    let is_within_budget = budget_left(world, world.books.orders[index?].placed_at) >= 0;
    world.discrepancies.require(is_within_budget, format_args!("the budget is exceeded: {body}"));
    index
}

fn report(world: &mut World, index: usize, result: State) {
    let Order { person, id, price_cents, state: earlier, reference, caused_at, .. } =
        world.books.orders[index].clone();
    if !world.books.is_erased(person) {
        let state = if result == State::Done { "done" } else { "failed" };
        let path = customers::path(person, &format!("/orders/{}", id.expect("the order has arrived")));
        world.site.post(&path, &json!({"state": state}));
        update(world, index, |order| order.state = result);

        if result == State::Done && earlier != State::Done && price_cents.is_some() && reference != BONUS {
            let survivor = world.books.survivor(person);
            let confirmation =
                Message::new(survivor, CONFIRMATION_ORIGIN, "shortcode", CONFIRMATION, world.hour);
            predictions::expect(world, confirmation);
            holdings::report_tomorrow(world, person, reference, caused_at);
        }
    }
}

fn update(world: &mut World, index: usize, change: impl FnOnce(&mut Order)) {
    let before = world.books.orders[index].clone();
    change(&mut world.books.orders[index]);
    let saving = before.cents() - world.books.orders[index].cents();
    world.books.credit(before.person, before.booked_at(), saving);
}

fn rng_for(seed: u64, body: &Json) -> Rng {
    let key = [&body["customer"], &body["data"]["reference"], &body["ordered_at"]].map(text).join(" ");
    Rng::from_seed(xxh3_64_with_seed(key.as_bytes(), seed))
}
