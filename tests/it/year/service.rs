//! Service and regulatory messages, which reach customers whatever they have refused, and recycled numbers.

use super::books::{Message, Person};
use super::customers::{self, choose, path, send_event};
use super::site::items;
use super::world::{DAY, World, time};
use super::{HOURS, campaigns, gateway, predictions};
use serde_json::json;

/// By then, a customer has left the journeys `dunning` and `welcome`.
const JOURNEY_HOURS: u64 = 6 * DAY;

pub fn send_bills(world: &mut World) {
    for number in choose(world, "get bills", 10, |person| person.phone.is_some()) {
        send_bill(world, number, "a monthly bill");
    }
}

/// More than an idle channel's queue admits, and ten times its share for a backlog.
pub fn send_bills_into_outage(world: &mut World) {
    super::operations::throttle(world, 100, 2);
    for number in choose(world, "get bills in an outage", 160, |person| person.phone.is_some()) {
        send_bill(world, number, "a monthly bill");
    }
}

pub fn send_bill(world: &mut World, person: usize, label: &str) {
    let request =
        json!({"channel": "shortcode", "direction": "outbound", "purpose": "service", "deliver": true});
    let decision = world.site.post(&path(person, "/decisions"), &request);
    let phone = world.books.people[person].phone.as_ref();
    let is_reachable = phone.is_some_and(|phone| !world.books.bounced.contains(phone));
    let is_decided = decision["items"][0]["offer"] == "bill";
    world.discrepancies.compare(format_args!("{label}: {decision}"), &is_decided, &is_reachable);
    expect_text(world, person, "bill", "request", world.hour);
}

/// A payment ends the reminders, also one that is queued.
pub fn remind_debtors(world: &mut World) {
    for number in enter_journey(world, "are overdue") {
        let bill = format!("bill-{number}-{}", world.hour);
        send_event(world, number, "overdue", &bill, &json!({"bill": bill}));
        send_event(world, number, "paid", &format!("other-{bill}"), &json!({"bill": "another"}));
        expect_text(world, number, "dunning", "journey:dunning/first", world.hour);
        expect_text(world, number, "dunning", "journey:dunning/second", world.hour + 2 * DAY);
        let delay = world.rng.below(4 * DAY);
        world.after(delay, move |world| {
            if !world.books.is_erased(number) {
                send_event(world, number, "paid", &format!("paid-{bill}"), &json!({"bill": bill}));
                world.predictions.cancel(world.books.survivor(number), "dunning");
            }
        });
    }
}

/// Time alone starts the journey `welcome`, on the third morning.
pub fn sign_contracts(world: &mut World) {
    let midnight = world.hour / DAY * DAY;
    let due = midnight + 3 * DAY + HOURS[0];
    for number in enter_journey(world, "sign contracts") {
        world
            .site
            .client()
            .tag(&format!("c{number}"), &json!({"signed_at": time(midnight).to_string()}))
            .ok();
        expect_text(world, number, "welcome", "journey:welcome/hello", due);
    }
    // An hour early, to precede the other tasks of that morning.
    world.after(due - world.hour - 1, |world| world.site.finish_scans());
}

/// Some members of the list refuse profiling while the notice is decided.
pub fn send_notice(world: &mut World) {
    let objectors = choose(world, "refuse profiling", 3, |person| person.is_on_list && !person.has_opted_out);
    let record = |world: &World, state: &str, hour: u64| {
        let consent =
            json!([{"purpose": "profiling", "channel": "any", "state": state, "at": time(hour).to_string()}]);
        for number in &objectors {
            world.site.call("PUT", &path(*number, "/consents"), &consent);
        }
    };
    record(world, "withdrawn", world.hour - 1);
    objectors.iter().for_each(|number| preview_personalised_bill(world, *number));
    campaigns::launch_notice(world);
    record(world, "granted", world.hour);
}

/// A number bounces and opts out before it is retired. Its former holder's attribute is never updated.
pub fn recycle_number(world: &mut World) {
    // An earlier STOP may have made the number a customer of its own.
    let is_sole_holder =
        |person: &Person| person.has_own_phone() && !person.doubtful_consents.contains("brand");
    let former = choose(world, "give up their number", 1, is_sole_holder)[0];
    let phone = world.books.people[former].phone.clone().unwrap();
    world.site.cli(&["customer", "alias", "add", &format!("c{former}"), &phone]).assert_success();
    let last_bill = world.books.messages.len();
    send_bill(world, former, "a last bill");
    gateway::collect(world);
    customers::send_stop(world, &[former]);
    if world.books.messages.get(last_bill).is_some_and(|message| message.to == phone) {
        customers::report(world, last_bill, "bounced", world.hour);
    }
    world.after(1, move |world| {
        if !world.books.is_erased(former) {
            retire_number(world, former, &phone);
            world.after(1, move |world| reassign_number(world, &phone));
        }
    });
}

/// The placeholder needs no consent to profiling. The bill may be withheld for another reason, such as a bounced address.
fn preview_personalised_bill(world: &World, person: usize) {
    let request = json!({"channel": "email", "direction": "outbound", "purpose": "service", "offers": ["bill"], "look": true});
    let preview = world.site.post(&path(person, "/decisions"), &request);
    let expected = format!("The bill of h{}", world.books.people[person].household);

    let is_filled = items(&preview["items"]).iter().all(|item| item["content"]["text"] == expected);
    let lacks_text = items(&preview["withheld"]).iter().any(|reason| reason["code"] == "no_text");
    world.discrepancies.require(is_filled && !lacks_text, format_args!("a personalised bill: {preview}"));
}

fn retire_number(world: &mut World, former: usize, phone: &str) {
    world.log(format_args!("{phone} is retired"));
    world.site.cli(&["customer", "alias", "retire", &format!("c{former}"), phone]).assert_success();
    world.books.people[former].phone = None;
    world.books.bounced.remove(phone);
    world.predictions.waive(world.books.survivor(former));
    let import = world.site.import(&["aliases"], &format!("customer,alias\nc{former},{phone}\n"));
    world.discrepancies.require(
        import.stderr.contains("alias_retired"),
        format_args!("an old file returned a number: {import:?}"),
    );
    send_bill(world, world.books.survivor(former), "a bill to a retired number");
}

fn reassign_number(world: &mut World, phone: &str) {
    let holder = world.books.people.len();
    world.log(format_args!("{phone} goes to customer {holder}"));
    customers::register(world, 1);
    world.books.people[holder].phone = Some(phone.to_owned());
    customers::set_tags(world, holder);
    world.site.cli(&["customer", "alias", "add", &format!("c{holder}"), phone]).assert_success();
    world.books.stopped.remove(phone);
    for channel in ["brand", "shortcode"] {
        let yes = json!({"address": phone, "channel": channel, "text": "YES", "reply_id": format!("{channel}-{holder}")});
        let reply = world.site.post("/v1/replies", &yes);
        world
            .discrepancies
            .require(reply["applied"] != true, format_args!("a YES for the former holder: {reply}"));
    }
    send_bill(world, holder, "a bill to a recycled number");
    let request = json!({"channel": "brand", "direction": "outbound", "offers": ["data"], "look": true});
    let preview = world.site.post(&path(holder, "/decisions"), &request);
    let is_blocked = items(&preview["withheld"]).iter().any(|reason| reason["code"] == "blocklisted");
    let is_in_register = world.books.register.contains(phone);
    // A sending pause withholds the offer before the blocklist is checked.
    let is_paused = world.books.paused_channels.contains("brand");
    world.discrepancies.compare(
        format_args!("a recycled number is blocked: {preview}"),
        &is_blocked,
        &(is_in_register && !is_paused),
    );
}

fn enter_journey(world: &mut World, action: &str) -> Vec<usize> {
    let now = world.hour;
    let chosen = choose(world, action, 6, |person| person.in_journey_until <= now);
    chosen.iter().for_each(|number| world.books.people[*number].in_journey_until = now + JOURNEY_HOURS);
    chosen
}

fn expect_text(world: &mut World, person: usize, offer: &str, origin: &str, hour: u64) {
    predictions::expect(world, Message::new(person, origin, "shortcode", offer, hour));
}
