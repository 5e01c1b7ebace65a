//! The 360-degree view as a page of text: first what an agent needs for the call, then everything that is known.

use super::{summary, words};
use crate::output::{Show, Table, format_count, show_or};
use node_api::customer::{ContactAnswer, CustomerAnswer, GivenAnswer, ReceiptAnswer, RemovedRows};
use node_api::enums::variant_name;
use node_api::explanation::ExplanationAnswer;
use node_api::time::Time;
use playbook::Timestamp;
use serde_json::Value;

/// Characters of a message in a table.
const TEXT_MAX: usize = 50;

/// All sections that have something in them. `look` is what would be offered at the help desk now.
pub fn render(view: &CustomerAnswer, look: Option<&ExplanationAnswer>) -> String {
    let mut page = format!("customer {}, revision {}", view.customer, view.revision);
    match view.revision == 0 {
        true => page.push_str("\nno data; the first event, tag or consent creates the customer"),
        false => {
            page.push_str(&format!("\n{}", summary::render(look.map(|look| &look.decision), look, view)));
        }
    }
    for (title, table) in [
        ("Journeys", journeys(view)),
        ("Contacts", contacts(&view.contacts, &view.answers)),
        ("Responses", answers(view)),
        ("Orders", orders(view)),
        ("Waiting to be sent", waiting(view)),
        ("Not sent", unsent(view)),
        ("Products", products(view)),
        ("Not offered now", refusals(view)),
        ("Manual overrides", overrides(view)),
        ("Open decisions", open_decisions(view)),
        ("Caps", caps(view)),
        ("Consents", consents(view)),
        ("Other ids", links(view)),
        ("Merged customers", merges(view)),
        ("Tags", tags(view)),
    ] {
        if !table.is_empty() {
            page.push_str(&format!("\n\n{title}\n{table}"));
        }
    }
    page
}

fn journeys(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["journey", "step", "offers", "since", "resumes"]).indented(2);
    for one in &view.journeys {
        let offers =
            one.offer.as_ref().map_or_else(String::new, |offer| words::title_and_id(offer, &one.title));
        table.push(&[&one.journey, &one.step, &offers, &one.since, &show_or(&one.next_at, "on an event")]);
    }
    if let Some(missed) = &view.journey_turned_away {
        table.push(&[&missed.journey, &"not entered: in too many others", &"", &missed.at, &""]);
    }
    table
}

fn links(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["id", "line", "since", "state"]).indented(2);
    for link in &view.links {
        table.push(&[&link.alias, &link.line, &link.since, &link.state]);
    }
    table
}

fn tags(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["tag", "value", "as of", "source", ""]).indented(2);
    for (id, tag) in &view.tags {
        table.push(&[
            id,
            &value_of(&tag.value),
            &tag.as_of,
            &tag.source,
            &if tag.stale { "stale" } else { "" },
        ]);
    }
    table
}

/// A time among the values reads like the other times.
fn value_of(value: &Value) -> String {
    match value {
        Value::String(text) => show_or(&Timestamp::parse(text).map(Time), &text.show()),
        Value::Number(number) if number.is_f64() => {
            let text = format!("{:.3}", number.as_f64().unwrap_or_default());
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        }
        other => other.show(),
    }
}

fn consents(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["purpose", "channel", "state", "since", "until", "source"]).indented(2);
    for one in &view.consents {
        table.push(&[
            &one.purpose,
            &one.channel,
            &variant_name(one.state),
            &one.at,
            &one.expires_at,
            &one.source,
        ]);
    }
    table
}

fn products(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["owns"]).indented(2);
    view.products.iter().for_each(|product| table.push(&[product]));
    table
}

/// Also used for the history.
pub fn contacts(contacts: &[ContactAnswer], answers: &[GivenAnswer]) -> Table {
    let mut table = Table::new(&["at", "about", "channel", "purpose", "status", "contact"]).indented(2);
    for one in contacts {
        let about = match one.journey {
            Some(_) => words::subject(one, TEXT_MAX),
            None => words::title_and_id(&one.offer, &one.title),
        };
        let (at, became) = (one.sent_at.unwrap_or(one.at), words::outcome(one, answers));
        table.push(&[&at, &about, &one.channel, &one.purpose, &became, &one.contact_id]);
    }
    table
}

/// Answers to what was shown when the customer came to us: those to messages stand there.
fn answers(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["at", "offer", "channel", "response"]).indented(2);
    for one in view.answers.iter().filter(|one| one.contact_id.is_none()) {
        let offer = words::title_and_id(&one.offer, &one.title);
        table.push(&[&one.at, &offer, &one.channel, &words::response_label(&one.answer)]);
    }
    table
}

/// What was promised, and whether the system that does it has done it.
fn orders(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["ordered", "what", "by", "for", "status", "id"]).indented(2);
    for one in &view.orders {
        let reason = match &one.offer {
            Some(offer) => format!("offer {offer}"),
            None => format!("journey {}", one.journey.show()),
        };
        table.push(&[&one.ordered_at, &one.order, &one.to, &reason, &words::order(one), &one.order_id]);
    }
    table
}

fn waiting(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["what", "next try", "expires", "tries>", "last error"]).indented(2);
    for one in &view.outbox.waiting {
        let contact = view.contacts.iter().find(|contact| contact.contact_id == one.contact_id);
        let about =
            contact.map_or_else(|| one.contact_id.clone(), |contact| words::subject(contact, TEXT_MAX));
        table.push(&[&about, &one.next_at, &one.give_up_at, &one.attempts, &show_or(&one.last_error, "")]);
    }
    for one in &view.outbox.deferred {
        table.push(&[
            &format!("the best offer by {}", one.channel),
            &one.next_at,
            &one.give_up_at,
            &"0",
            &"",
        ]);
    }
    table
}

fn unsent(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["at", "channel", "why", "contact"]).indented(2);
    for one in &view.outbox.unsent {
        table.push(&[&one.at, &one.channel, &one.detail, &one.contact_id]);
    }
    table
}

fn merges(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["customer", "since", "merge"]).indented(2);
    view.merges.iter().for_each(|one| table.push(&[&one.from, &one.at, &one.merge_id]));
    table
}

fn caps(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["cap", "used>", "limit>", "next"]).indented(2);
    for cap in &view.caps {
        table.push(&[&cap.id, &cap.used, &cap.limit, &show_or(&cap.next_free_at, "now")]);
    }
    table
}

fn refusals(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["scope", "what", "why", "since", "until"]).indented(2);
    for one in &view.refusals {
        let why = one.after.as_deref().map_or_else(|| "answered before".to_owned(), words::response_label);
        let what = words::title_and_id(&one.id, &one.title);
        table.push(&[&one.scope, &what, &why, &one.at, &show_or(&one.until, "for ever")]);
    }
    table
}

fn overrides(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["offer", "what", "until", "by", "why"]).indented(2);
    for one in &view.overrides {
        table.push(&[&one.offer, &one.action, &one.expires_at, &one.by, &one.reason]);
    }
    table
}

fn open_decisions(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["decision", "offer", "channel", "valid until"]).indented(2);
    for one in &view.open_decisions {
        let offer = words::title_and_id(&one.offer, &one.title);
        table.push(&[&one.decision_id, &offer, &one.channel, &one.expires_at]);
    }
    table
}

/// What was removed, and the number to prove it by.
pub fn render_receipt(receipt: &ReceiptAnswer) -> String {
    let RemovedRows { contacts, decisions, plans, snapshots } = receipt.removed;
    let [contacts, decisions, plans, snapshots] = [contacts, decisions, plans, snapshots].map(format_count);
    let head = format!("erased at {}, receipt {}", receipt.at.show(), receipt.receipt_id);
    format!(
        "{head}\n  {contacts} contacts\n  {decisions} decisions\n  {plans} plans\n  {snapshots} snapshots"
    )
}
