//! Bills over SMPP and SMTP, against real servers that refuse some of them, and replies in UCS-2.
//!
//! These channels give up before the clock next stops, so a bill leaves at once or never.

use super::books::{Message, Person, Status};
use super::customers::{book_stops, choose, path};
use super::site::text;
use super::world::World;
use crate::harness::relay::Relay;
use crate::harness::smsc::Smsc;
use crate::harness::until;
use serde_json::{Value as Json, json};

/// One fewer than the failures that open a circuit breaker.
const BARRED: usize = 4;
const VENDOR_STATUS: u32 = 0x411;

pub struct Servers {
    pub smsc: Smsc,
    pub relay: Relay,
    _dir: tempfile::TempDir,
}

impl Servers {
    pub fn start() -> Servers {
        let dir = tempfile::tempdir().unwrap();
        Servers { smsc: Smsc::start(&json!({})), relay: Relay::start("none", dir.path()), _dir: dir }
    }
}

/// Barred numbers in a row hold up no other text. Of the two that leave, one gets a receipt for its first part only.
pub fn text_bills(world: &mut World) {
    let chosen = choose(world, "get bills over SMPP", BARRED + 2, Person::has_own_phone);
    let phones =
        Vec::from_iter(chosen.iter().filter_map(|person_ix| world.books.people[*person_ix].phone.clone()));
    let barred = Json::from_iter(phones[..BARRED].iter().map(|phone| (&phone[1..], VENDOR_STATUS)));
    world.servers.smsc.command("/settings", &json!({"status": barred}));
    wait_for_bind(world);
    let before = world.servers.smsc.texts().len();
    let bills = Vec::from_iter(
        chosen.iter().zip(&phones).filter_map(|(person_ix, to)| send_bill(world, *person_ix, "smsc", to)),
    );
    let texts = world.servers.smsc.texts().split_off(before);
    let reached = Vec::from_iter(texts.iter().map(|submitted| format!("+{}", submitted.to)));
    world.discrepancies.compare("texts after barred numbers", &reached, &phones[BARRED..].to_vec());
    for ((bill, mut taken), status) in
        bills.into_iter().skip(BARRED).zip(texts).zip([Status::Sent, Status::Delivered])
    {
        if status == Status::Sent {
            taken.parts.truncate(1);
        }
        world.servers.smsc.receipt(&taken, "DELIVRD");
        world.books.messages.push(Message { text: taken.text, status, ..bill });
    }
}

/// The relay answers by the local part. Only `gone` blames the recipient, so only that address is blocked afterwards.
pub fn mail_bills(world: &mut World) {
    // Those that blame the sender come last: with the failures of earlier days, they can open a node's circuit breaker.
    let local_parts = ["good", "gone", "typo", "denied", "unverified"];
    let chosen = choose(world, "get bills over SMTP", local_parts.len(), |_| true);
    for (person, local_part) in chosen.into_iter().zip(local_parts) {
        let customer = format!("c{person}");
        let to = format!("{local_part}@h{}.example", world.hour);
        world.site.client().tag(&customer, &json!({"billing_email": to})).ok();
        let bill = send_bill(world, person, "relay", &to);
        let is_taken = world.servers.relay.mails().iter().any(|mail| mail["envelope"][1] == to);
        world.books.messages.extend(bill.filter(|_| is_taken));
        let next = world.site.post(&path(person, "/decisions"), &bill_request("relay"));
        world.discrepancies.compare(
            format_args!("{to} (taken, blocked) with {next}"),
            &(is_taken, next["items"][0].is_null()),
            &(local_part == "good", local_part == "gone"),
        );
    }
}

/// One reply comes over SMPP, and one in the form that Jasmin posts.
pub fn reply_stop_in_ucs2(world: &mut World) {
    let chosen = choose(world, "reply STOP in UCS-2", 2, |person| person.phone.is_some());
    let phones =
        Vec::from_iter(chosen.iter().filter_map(|person_ix| world.books.people[*person_ix].phone.clone()));
    wait_for_bind(world);
    world.servers.smsc.reply(&phones[0][1..], "Стоп");
    let form = format!("from={}&coding=8&content=%04%21%04%42%04%3E%04%3F", &phones[1][1..]);
    let headers = [("content-type", "application/x-www-form-urlencoded")];
    let reply = world.site.client().send("POST", "/v1/channels/jasmin/replies", &headers, form.as_bytes());
    world.discrepancies.require(reply.status == 200, format_args!("{form}: {reply}"));
    book_stops(world, &phones);
}

fn wait_for_bind(world: &World) {
    until("a bind", || (world.servers.smsc.count("binds") > 0).then_some(()));
}

fn bill_request(channel: &str) -> Json {
    json!({"channel": channel, "direction": "outbound", "purpose": "service"})
}

/// Waits for the first attempt. Returns the entry for the books, in case the server has taken the bill.
fn send_bill(world: &World, person: usize, channel: &str, to: &str) -> Option<Message> {
    let mut request = bill_request(channel);
    request["deliver"] = json!(true);
    let decision = world.site.post(&path(person, "/decisions"), &request);
    world.site.cluster.settle().unwrap();
    let item = &decision["items"][0];
    world.discrepancies.require(item["offer"] == "bill", format_args!("no bill: {decision}"));
    Some(Message {
        contact_id: item["contact_id"].as_str()?.to_owned(),
        to: to.to_owned(),
        ..Message::new(person, "request", channel, text(&item["offer"]), world.hour)
    })
}
