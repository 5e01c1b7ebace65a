//! What customers do: sign up, respond, buy, opt out, turn out to be duplicates, and leave.

use super::books::{
    ACCEPTANCE_CENTS, CONTROL_GROUP, Message, PURCHASE_CENTS, Person, SUPPRESSION_HOURS, Source, Status,
};
use super::site::{LINKS_URL, cents, count, items, text};
use super::world::{DAY, World, time};
use super::{charging, control_groups, gateway, predictions, service};
use serde_json::{Value as Json, json};
use std::ops::Range;
use tests::rng::Rng;

pub const COHORTS: u64 = 6;
/// The journey has ended by then, and may be entered again.
const JOURNEY_HOURS: u64 = 12 * DAY;
/// A mail leaves its customer's state at one of these ages, depending on its last response.
const MAIL_EXPIRY_HOURS: Range<u64> = 100 * DAY..115 * DAY;

/// Pairs of customers form a household. Some share a phone, and some have none. The shop knows them as `card-N`.
pub fn register(world: &mut World, how_many: usize) {
    let first = world.books.people.len();
    let mut aliases = "customer,alias\n".to_owned();
    let mut held_out = 0;
    for number in first..first + how_many {
        let household = number / 2;
        let line = if household.is_multiple_of(3) { household * 2 } else { number };
        let phone = world.rng.percent(93).then(|| phone_number(line));
        let cohort = world.rng.below(COHORTS);
        let is_prepaid = number % 3 == 1;
        world.books.people.push(Person { cohort, household, phone, is_prepaid, ..Person::default() });
        world.site.client().grant(&format!("c{number}"));
        set_tags(world, number);
        world.books.programme.enrol(number);
        held_out += usize::from(open_app(world, number)["arm"] == "control");
        aliases += &format!("c{number},card-{number}\n");
    }
    world.site.import(&["aliases"], &aliases).assert_success();
    let share = world.books.programme.share();
    control_groups::check_share(world, "the universal control group", share, held_out, how_many);
}

pub fn sign_up(world: &mut World) {
    world.log("three customers sign up");
    register(world, 3);
}

/// Schedules the receipt and the response of a message. Either may be late, repeated or missing, and they come in any order.
pub fn plan_reaction(world: &mut World, index: usize, rng: &mut Rng) {
    let message = &world.books.messages[index];
    let has_offer = message.is_marketing && message.has_offer();
    let reports: &[&'static str] = match rng.below(100) {
        0 if message.channel == "email" => &["bounced"],
        0..5 => &["failed"],
        5..15 if has_offer => &["delivered", "accepted"],
        15..18 if has_offer => &["accepted", "accepted"],
        18..22 if has_offer => &["rejected"],
        22..27 => &["delivered", "delivered"],
        27..70 => &["delivered"],
        _ => &[],
    };
    for &response in reports {
        let delay = if rng.percent(70) { rng.below(12) } else { rng.below(10 * DAY) };
        let lateness = if response == "accepted" && rng.percent(30) { 2 * DAY } else { 0 };
        world.after(delay, move |world| {
            let at = world.hour;
            if lateness == 0 {
                report(world, index, response, at);
            } else {
                world.after(lateness, move |world| report(world, index, response, at));
            }
        });
    }
}

/// Reports a receipt or a response that was given at the hour `at`.
pub fn report(world: &mut World, index: usize, response: &str, at: u64) {
    let message = world.books.messages[index].clone();
    let person = message.person;
    if world.books.is_erased(person) {
        return;
    }
    let body = json!({"contact_id": message.contact_id, "response": response, "at": time(at).to_string()});
    let reply = world.site.post(&path(person, "/responses"), &body);
    let mut status = message.status.max(Status::Delivered);
    match response {
        "failed" => status = Status::Failed,
        "bounced" => {
            status = Status::Failed;
            world.books.bounced.insert(message.to);
        }
        "rejected" => {
            world.books.people[person].suppressed_until = at + SUPPRESSION_HOURS;
            service::send_bill(world, person, "a bill after a rejection");
        }
        "accepted" => {
            let is_applied = reply["applied"] == true;
            let counts = acceptance_counts(world, &message, at).unwrap_or(is_applied);
            let label = format!("acceptance applied: at hour {at}, {reply} for {message:?}");
            world.discrepancies.compare(label, &is_applied, &counts);
            if counts {
                status = Status::Accepted;
                book_acceptance(world, person, message.source(), message.price_cents, at);
                send_event(
                    world,
                    person,
                    "bought",
                    &message.contact_id,
                    &json!({"amount": PURCHASE_CENTS / 100}),
                );
                world.books.record_purchase(person, world.hour);
            }
        }
        _ => {}
    }
    world.books.messages[index].status = status;
}

/// Enters customers into the journey, unless it is archived.
pub fn renew(world: &mut World) {
    let now = world.hour;
    for number in choose(world, "renew", 6, |person| person.in_journey_until <= now) {
        send_event(world, number, "renewed", &format!("{number}-{now}"), &json!({}));
        if world.catalogue.item("journeys", "renewal")["archived"] == true {
            continue;
        }
        world.books.people[number].in_journey_until = now + JOURNEY_HOURS;
        world.books.renewals.push((number, now));
        for (step, channel, offer, days) in [
            ("thanks", "shortcode", "renewal", 0),
            ("tips", "email", "renewal", 2),
            ("gift", "brand", "gift", 2),
        ] {
            let origin = format!("journey:renewal/{step}");
            predictions::expect(world, Message::new(number, &origin, channel, offer, now + days * DAY));
        }
    }
}

/// The app shows an offer that campaigns also send. Its acceptances are not theirs.
pub fn visit_app(world: &mut World) {
    for number in choose(world, "visit the app", 5, |_| true) {
        let decision = open_app(world, number);
        accept_shown(world, number, &decision, "data");
    }
}

/// Nothing changes between a decision and its acceptance, so none may be refused. The desk's offer excludes the pass, which every other
/// customer has just ordered.
pub fn accept_first_offers(world: &mut World) {
    for (position, number) in choose(world, "accept first offers", 4, |_| true).into_iter().enumerate() {
        let decision = open_app(world, number);
        let offer = if position.is_multiple_of(2) { "pass" } else { "data" };
        accept_shown(world, number, &decision, offer);

        // The books could not tell two simultaneous orders of one offer apart.
        for channel in ["desk", ["brand", "email"][position / 2]] {
            let request = json!({"channel": channel, "direction": "inbound"});
            let decision = world.site.post(&path(number, "/decisions"), &request);
            let Some(first) = items(&decision["items"]).first() else { continue };
            let offer = text(&first["offer"]);
            world.books.app_impressions.push(Message::new(number, "inbound", channel, offer, world.hour));

            // Accepting the gift would move its journey, which only `report` books. The bill is no purchase.
            if !matches!(offer, "gift" | "bill") {
                accept_shown(world, number, &decision, offer);
            }
        }
    }
}

/// Returns the decision.
pub fn open_app(world: &mut World, number: usize) -> Json {
    let decision = world.site.post(&path(number, "/decisions"), &json!({"channel": "app"}));
    let impression = Message::new(number, "inbound", "app", text(&decision["items"][0]["offer"]), world.hour);
    let is_open_offer = |sent: &Message| {
        sent.person == number && sent.offer == impression.offer && world.hour < sent.hour + sent.window_hours
    };
    let expected = match world.books.barriers(&impression)[..] {
        [] if charging::is_in_doubt(&world.books, number, "pass") => 1,
        [] => 2,
        // An offer that was sent before the customer entered the group still stands.
        [CONTROL_GROUP] => usize::from(world.books.messages.iter().any(is_open_offer)),
        _ => 0,
    };
    let shown = items(&decision["items"]).len();
    world.discrepancies.compare(format_args!("offers in the app: {decision}"), &shown, &expected);
    world.books.app_impressions.extend((shown > 0).then_some(impression));
    decision
}

/// Accepts an offer of the customer's latest decision, if that has it.
pub fn accept_shown(world: &mut World, number: usize, decision: &Json, offer: &str) {
    let Some(item) = items(&decision["items"]).iter().find(|item| item["offer"] == offer) else { return };
    let body = json!({"decision_id": decision["decision_id"], "offer": offer, "response": "accepted"});
    let reply = world.site.post(&path(number, "/responses"), &body);
    world.discrepancies.require(
        reply["applied"] == true,
        format_args!("refused although it was just shown: c{number}, {offer}, {reply}"),
    );
    let latest = world.books.app_impressions.iter_mut().rfind(|impression| impression.person == number);
    if let Some(impression) = latest.filter(|impression| impression.offer == offer) {
        impression.status = Status::Accepted;
    }
    let source = Source::new("inbound", text(&decision["channel"]), offer);
    world.books.app_acceptances.push(source.clone());
    book_acceptance(world, number, source, cents(&item["price"]), world.hour);
}

pub fn reply_stop(world: &mut World) {
    let senders = choose(world, "reply STOP", 2, |person| person.phone.is_some());
    send_stop(world, &senders);
}

/// All replies come in one callback, on another channel than the marketing.
pub fn send_stop(world: &mut World, senders: &[usize]) {
    let mut results = Vec::new();
    let phones =
        Vec::from_iter(senders.iter().map(|number| world.books.people[*number].phone.clone().unwrap()));
    for (number, phone) in senders.iter().zip(&phones) {
        let words = world.pick(&["STOP", "Stop - Ann", "STOP SHOP", "Стоп"]);
        results.push(json!({"id": format!("{number}-{}", world.hour), "from": &phone[1..], "text": words}));
    }
    world.site.post("/v1/channels/shortcode/replies", &json!({"results": results}));
    book_stops(world, &phones);
}

pub fn book_stops(world: &mut World, phones: &[String]) {
    for phone in phones {
        world.books.stop(phone);
        control_groups::enrol_stop_sender(world, phone);
    }
}

pub fn withdraw_consent(world: &mut World) {
    let number = choose(world, "withdraw consent", 1, |_| true)[0];
    let withdrawal = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
    world.site.call("PUT", &path(number, "/consents"), &withdrawal);
    world.books.people[number].has_opted_out = true;
}

/// The desk names one SMS channel, which covers all. A later export without dates changes nothing.
pub fn withdraw_sms_consent(world: &mut World) {
    let chosen = choose(world, "withdraw consent to SMS", 3, |_| true);
    for (number, channel) in chosen.into_iter().zip(["brand", "promo", "shortcode"]) {
        let record = move |world: &World, channel: &str, state: &str| {
            let consent = json!([{"purpose": "marketing", "channel": channel, "state": state}]);
            world.site.call("PUT", &path(number, "/consents"), &consent);
        };
        record(world, channel, "withdrawn");
        world.books.people[number].has_opted_out_of_sms = true;
        world.after(1, move |world| {
            if !world.books.is_erased(number) {
                record(world, "promo", "granted");
            }
        });
    }
}

/// Some readers of a mail use the link in its layout, perhaps months and many publications later.
pub fn unsubscribe(world: &mut World) {
    let has_usable_mail = |number: &usize| {
        let mail = world.books.mails.get(number);
        mail.is_some_and(|(hour, _)| !MAIL_EXPIRY_HOURS.contains(&(world.hour - hour)))
    };
    let readers = Vec::from_iter(world.books.customers(|_| true).into_iter().filter(has_usable_mail).take(3));
    for number in readers {
        let (hour, html) = world.books.mails.remove(&number).unwrap();
        world.log(format_args!("customer {number} unsubscribes"));
        let link = html.split_once(LINKS_URL).and_then(|(_, rest)| rest.split('"').next()).expect(&html);
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        let reply = world.site.client().send("POST", link, &headers, b"List-Unsubscribe=One-Click");
        world.discrepancies.require(reply.status == 200, format_args!("{link}: {reply}"));
        world.books.stop(&format!("c{number}@mail.example"));
        // The link of an expired mail opts out of all channels.
        world.books.people[number].has_opted_out |= world.hour - hour >= MAIL_EXPIRY_HOURS.end;
    }
}

pub fn merge(world: &mut World) {
    merge_matching(world, |_| true, |_| true);
}

pub fn merge_across_list(world: &mut World) {
    merge_matching(world, |person| person.is_on_list, |person| !person.is_on_list);
}

/// Only the duplicate may be in the journey, since two instances would become one.
fn merge_matching(world: &mut World, is_duplicate: fn(&Person) -> bool, is_survivor: fn(&Person) -> bool) {
    let now = world.hour;
    let duplicate =
        choose(world, "are duplicates", 1, |person| is_duplicate(person) && !person.is_prepaid)[0];
    let survivor = choose(world, "absorb them", 1, |person| {
        is_survivor(person) && !person.is_prepaid && person.in_journey_until <= now
    })[0];
    if duplicate == survivor {
        return;
    }
    let body = json!({"from": format!("c{duplicate}"), "merge_id": format!("m{now}")});
    world.site.post(&path(survivor, "/merge"), &body);
    world.books.merge(duplicate, survivor);
    world.predictions.merge(duplicate, survivor);
    gateway::collect(world);
    set_tags(world, survivor);
}

/// Marketing stops at once, and the erasure follows later.
pub fn request_erasure(world: &mut World) {
    let number = choose(world, "request erasure", 1, |_| true)[0];
    world.site.post(&path(number, "/erasure-request"), &json!({}));
    world.books.people[number].has_opted_out = true;
    world.after(20 * DAY, move |world| erase_customer(world, number));
}

pub fn erase(world: &mut World) {
    let number = choose(world, "are erased", 1, |_| true)[0];
    erase_customer(world, number);
}

pub fn erase_list_member(world: &mut World) {
    let number = choose(world, "are erased", 1, |person| person.is_on_list)[0];
    erase_customer(world, number);
}

/// Draws different customers who meet a condition, and logs what they do.
pub fn choose(
    world: &mut World,
    action: &str,
    how_many: usize,
    condition: impl Fn(&Person) -> bool,
) -> Vec<usize> {
    let mut candidates = world.books.customers(condition);
    let draw = |_| candidates.swap_remove(world.rng.below(candidates.len() as u64) as usize);
    let chosen = Vec::from_iter((0..how_many).map(draw));
    world.log(format_args!("customers {chosen:?} {action}"));
    chosen
}

pub fn path(number: usize, rest: &str) -> String {
    format!("/v1/customers/c{number}{rest}")
}

pub fn set_tags(world: &World, number: usize) {
    let Person { cohort, household, phone, .. } = &world.books.people[number];
    let household = format!("h{household}");
    let email = world.books.address(number, "email");
    let neighbour = phone_number(number ^ 1);
    let tags = json!({"cohort": cohort, "household": household, "phone": phone, "email": email, "neighbour": neighbour});
    world.site.client().tag(&format!("c{number}"), &tags).ok();
}

pub fn send_event(world: &World, number: usize, kind: &str, id: &str, data: &Json) {
    send_event_at(world, number, kind, id, data, world.hour);
}

pub fn send_event_at(world: &World, number: usize, kind: &str, id: &str, data: &Json, hour: u64) {
    let subject = format!("card-{number}");
    let event = json!({"specversion": "1.0", "id": id, "source": "/crm", "type": kind, "subject": subject,
                       "time": time(hour).to_string(), "data": data});
    let answer = world.site.post("/v1/events", &event);
    world.discrepancies.require(count(&answer["accepted"]) == 1, format_args!("{event}: {answer}"));
}

/// An objection outlives its customer, and also covers other customers with their phone.
fn erase_customer(world: &mut World, number: usize) {
    let survivor = world.books.survivor(number);
    if !std::mem::replace(&mut world.books.people[survivor].is_erased, true) {
        world.site.call("DELETE", &path(number, ""), &Json::Null);
        let person = &world.books.people[survivor];
        if person.has_opted_out || person.has_opted_out_of_sms {
            world.books.stopped.extend(person.phone.clone());
        }
    }
}

/// `None` if it depends on when the message was decided, which may be a day before it was sent.
fn acceptance_counts(world: &World, message: &Message, at: u64) -> Option<bool> {
    let person = &world.books.people[message.person];
    let earlier =
        person.acceptances.iter().filter(|(offer, _)| *offer == message.offer).map(|(_, hour)| *hour).max();
    let offer = world.catalogue.item("offers", &message.offer);
    let is_refused = message.status == Status::Accepted
        || at >= message.hour + message.window_hours
        || earlier > Some(message.hour)
        || charging::is_in_doubt(&world.books, message.person, &message.offer)
        || (message.offer == "router" && world.books.households_with_router.contains(&person.household))
        || (offer["order"].is_string() && !world.catalogue.is_available(&message.offer));
    if is_refused {
        Some(false)
    } else {
        earlier.is_none_or(|hour| hour + DAY <= message.hour).then_some(true)
    }
}

pub fn book_acceptance(world: &mut World, person: usize, source: Source, price_cents: i64, at: u64) {
    let books = &mut world.books;
    books.people[person].acceptances.push((source.offer.clone(), at));
    books.credit(person, at, -ACCEPTANCE_CENTS);
    if source.offer == "router" {
        books.households_with_router.insert(books.people[person].household);
    }
    if world.catalogue.item("offers", &source.offer)["order"].is_string() {
        charging::expect_sale(world, person, source, price_cents, at);
    }
}

fn phone_number(line: usize) -> String {
    format!("+49170{}", 1_000_000 + line)
}
