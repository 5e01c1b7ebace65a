//! What customers do: sign up, respond, buy, opt out, turn out to be duplicates, and leave.

use super::books::{Person, Status};
use super::gateway;
use super::site::{LINKS_URL, count, items};
use super::world::{DAY, World};
use serde_json::{Value as Json, json};
use tests::rng::Rng;

pub const COHORTS: u64 = 6;
/// The journey has ended by then, and may be entered again.
const JOURNEY_HOURS: u64 = 12 * DAY;

/// Pairs of customers form a household. Some share a phone, and some have none. The shop knows them as `card-N`.
pub fn register(world: &mut World, how_many: usize) {
    let first = world.books.people.len();
    let mut aliases = "customer,alias\n".to_owned();
    for number in first..first + how_many {
        let household = number / 2;
        let line = if household.is_multiple_of(3) { household * 2 } else { number };
        let phone = world.rng.percent(93).then(|| format!("+49170{}", 1_000_000 + line));
        let cohort = world.rng.below(COHORTS);
        world.books.people.push(Person { cohort, household, phone, ..Person::default() });
        world.site.client().grant(&format!("c{number}"));
        set_tags(world, number);
        world.books.people[number].is_control = open_app(world, number)["arm"] == "control";
        aliases += &format!("c{number},card-{number}\n");
    }
    world.site.import(&["aliases"], &aliases).assert_success();
}

pub fn sign_up(world: &mut World) {
    world.log("three customers sign up");
    register(world, 3);
}

/// Schedules the receipt and the response of a message. Either may be late, repeated or missing, and they come in any order.
pub fn plan_reaction(world: &mut World, index: usize, rng: &mut Rng) {
    let message = &world.books.messages[index];
    let has_offer = message.is_marketing && message.offer != "renewal";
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
        world.after(delay, move |world| report(world, index, response));
    }
}

pub fn report(world: &mut World, index: usize, response: &str) {
    let message = world.books.messages[index].clone();
    let Person { is_erased, household, .. } = world.books.people[message.person];
    if is_erased {
        return;
    }
    let body = json!({"contact_id": message.contact_id, "response": response});
    let answer = world.site.post(&path(message.person, "/responses"), &body);
    if response == "bounced" {
        world.books.bounced.insert(message.to.clone());
    }
    world.books.messages[index].status = match response {
        "bounced" | "failed" => Status::Failed,
        "accepted" if answer["applied"] == true => {
            let is_first = message.status != Status::Accepted
                && (message.offer != "router" || world.books.households_with_router.insert(household));
            world.discrepancies.require(is_first, format_args!("accepted once too often: {message:?}"));
            send_event(world, message.person, "bought", &message.contact_id, &json!({"amount": 10}));
            world.books.purchases += 1;
            Status::Accepted
        }
        _ => message.status.max(Status::Delivered),
    };
}

/// Enters customers into the journey, unless it is archived.
pub fn renew(world: &mut World) {
    let now = world.hour;
    for number in choose(world, "renew", 6, |person| !is_in_journey(person, now)) {
        send_event(world, number, "renewed", &format!("{number}-{now}"), &json!({}));
        if world.catalogue.item("journeys", "renewal")["archived"] == true {
            continue;
        }
        world.books.people[number].renewed_at = Some(now);
        *world.books.arrivals.entry("thanks").or_default() += 1;
        // An hour early, to precede the other tasks of the hour at which the wait ends.
        world.after(2 * DAY - 1, move |world| {
            let is_erased = world.books.people[world.books.survivor(number)].is_erased;
            *world.books.arrivals.entry("tips").or_default() += u64::from(!is_erased);
        });
    }
}

/// The app shows an offer that campaigns also send. Its acceptances are not theirs.
pub fn visit_app(world: &mut World) {
    for number in choose(world, "visit the app", 5, |_| true) {
        let decision = open_app(world, number);
        if let Some(item) = items(&decision["items"]).first() {
            let body = json!({"decision_id": decision["decision_id"], "offer": item["offer"], "response": "accepted"});
            let answer = world.site.post(&path(number, "/responses"), &body);
            world.books.accepted_in_app += u64::from(answer["applied"] == true);
        }
    }
}

/// Service messages reach everybody with a phone, whatever they have opted out of.
pub fn get_bills(world: &mut World) {
    let request =
        json!({"channel": "shortcode", "direction": "outbound", "purpose": "service", "deliver": true});
    for number in choose(world, "get bills", 10, |person| person.phone.is_some()) {
        let decision = world.site.post(&path(number, "/decisions"), &request);
        world
            .discrepancies
            .require(decision["items"][0]["offer"] == "bill", format_args!("no bill: {decision}"));
    }
}

/// Two replies in one callback, on another channel than the marketing.
pub fn reply_stop(world: &mut World) {
    let mut results = Vec::new();
    for number in choose(world, "reply STOP", 2, |person| person.phone.is_some()) {
        let phone = world.books.people[number].phone.clone().unwrap();
        let words = world.pick(&["STOP", "Stop - Ann", "STOP SHOP", "Стоп"]);
        results.push(json!({"id": format!("{number}-{}", world.hour), "from": &phone[1..], "text": words}));
        world.books.stopped.insert(phone);
    }
    world.site.post("/v1/channels/shortcode/replies", &json!({"results": results}));
}

pub fn withdraw_consent(world: &mut World) {
    let number = choose(world, "withdraw consent", 1, |_| true)[0];
    let withdrawal = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
    world.site.call("PUT", &path(number, "/consents"), &withdrawal);
    world.books.people[number].has_opted_out = true;
}

/// Some readers of a mail use the link in its layout, perhaps weeks and many publications later.
pub fn unsubscribe(world: &mut World) {
    let readers = world.books.customers(|_| true).into_iter();
    let mails = Vec::from_iter(readers.filter_map(|number| world.books.mails.remove_entry(&number)).take(3));
    for (number, html) in mails {
        world.log(format_args!("customer {number} unsubscribes"));
        let link = html.split_once(LINKS_URL).and_then(|(_, rest)| rest.split('"').next()).expect(&html);
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        let reply = world.site.client().send("POST", link, &headers, b"List-Unsubscribe=One-Click");
        world.discrepancies.require(reply.status == 200, format_args!("{link}: {reply}"));
        world.books.stopped.insert(format!("c{number}@mail.example"));
    }
}

/// Only the duplicate may be in the journey, since two instances would become one.
pub fn merge(world: &mut World) {
    let now = world.hour;
    let duplicate = choose(world, "are duplicates", 1, |_| true)[0];
    let survivor = choose(world, "absorb them", 1, |person| !is_in_journey(person, now))[0];
    if duplicate == survivor {
        return;
    }
    let body = json!({"from": format!("c{duplicate}"), "merge_id": format!("m{now}")});
    world.site.post(&path(survivor, "/merge"), &body);
    let books = &mut world.books;
    books.people[duplicate].merged_into = Some(survivor);
    let Person { has_opted_out, is_on_list, renewed_at, .. } = books.people[duplicate];
    let merged = &mut books.people[survivor];
    merged.has_opted_out |= has_opted_out;
    merged.is_on_list |= is_on_list;
    merged.renewed_at = merged.renewed_at.max(renewed_at);
    books
        .messages
        .iter_mut()
        .filter(|message| message.person == duplicate)
        .for_each(|message| message.person = survivor);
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

fn erase_customer(world: &mut World, number: usize) {
    let survivor = world.books.survivor(number);
    if !std::mem::replace(&mut world.books.people[survivor].is_erased, true) {
        world.site.call("DELETE", &path(number, ""), &Json::Null);
    }
}

fn is_in_journey(person: &Person, now: u64) -> bool {
    person.renewed_at.is_some_and(|at| now < at + JOURNEY_HOURS)
}

fn open_app(world: &World, number: usize) -> Json {
    world.site.post(&path(number, "/decisions"), &json!({"channel": "app"}))
}

fn set_tags(world: &World, number: usize) {
    let Person { cohort, household, phone, .. } = &world.books.people[number];
    let household = format!("h{household}");
    let email = format!("c{number}@mail.example");
    let tags = json!({"cohort": cohort, "household": household, "phone": phone, "email": email});
    world.site.client().tag(&format!("c{number}"), &tags).ok();
}

fn send_event(world: &World, number: usize, kind: &str, id: &str, data: &Json) {
    let subject = format!("card-{number}");
    let event = json!({"specversion": "1.0", "id": id, "source": "/crm", "type": kind, "subject": subject, "data": data});
    let answer = world.site.post("/v1/events", &event);
    world.discrepancies.require(count(&answer["accepted"]) == 1, format_args!("{event}: {answer}"));
}
