//! The 360-degree customer view as text: the agent's summary, then the details.

use super::{labels, summary};
use crate::output::{Show, Table, format_count, show_or};
use node_api::customer::{ContactAnswer, CustomerAnswer, GivenAnswer, ReceiptAnswer, RemovedRows};
use node_api::enums::variant_name;
use node_api::explanation::ExplanationAnswer;
use node_api::time::Time;
use playbook::Timestamp;
use serde_json::Value;

/// Maximum characters of a message in a table cell.
const TEXT_MAX: usize = 50;

/// Renders all non-empty sections. `preview` is a dry run for the help desk channel.
pub fn render(view: &CustomerAnswer, preview: Option<&ExplanationAnswer>) -> String {
    let mut page = format!("customer {}, revision {}", view.customer, view.revision);
    if view.revision == 0 {
        page.push_str("\nno data; the first event, tag or consent creates the customer");
    } else {
        page.push_str(&format!(
            "\n{}",
            summary::render(preview.map(|preview| &preview.decision), preview, view)
        ));
    }
    for (title, table) in [
        ("Journeys", journeys(view)),
        ("Contacts", contacts(&view.contacts, &view.answers)),
        ("Responses", responses(view)),
        ("Orders", orders(view)),
        ("Waiting to be sent", waiting(view)),
        ("Not sent", unsent(view)),
        ("Products", products(view)),
        ("Holdings", holdings(view)),
        ("Latest purchases", purchases(view)),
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
    for journey in &view.journeys {
        let offers = journey
            .offer
            .as_ref()
            .map_or_else(String::new, |offer| labels::title_and_id(offer, &journey.title));
        table.push(&[
            &journey.journey,
            &journey.step,
            &offers,
            &journey.since,
            &show_or(&journey.next_at, "on an event"),
        ]);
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
            &format_value(&tag.value),
            &tag.as_of,
            &tag.source,
            &if tag.stale { "stale" } else { "" },
        ]);
    }
    table
}

/// Formats a tag value. Timestamps use the same format as the other columns.
fn format_value(value: &Value) -> String {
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
    for consent in &view.consents {
        table.push(&[
            &consent.purpose,
            &consent.channel,
            &variant_name(consent.state),
            &consent.at,
            &consent.expires_at,
            &consent.source,
        ]);
    }
    table
}

fn products(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["owns"]).indented(2);
    view.products.iter().for_each(|product| table.push(&[product]));
    table
}

fn holdings(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["product", "from", "until", "source"]).indented(2);
    for holding in &view.holdings {
        table.push(&[&holding.product, &holding.start_date, &holding.end_date, &holding.source]);
    }
    table
}

fn purchases(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["product", "last bought", "days"]).indented(2);
    for purchase in &view.purchases {
        table.push(&[&purchase.product, &purchase.days.last().cloned(), &purchase.days.len().to_string()]);
    }
    table
}

/// Builds the contacts table, which `rapport customer history` also uses.
pub fn contacts(contacts: &[ContactAnswer], responses: &[GivenAnswer]) -> Table {
    let mut table = Table::new(&["at", "about", "channel", "purpose", "status", "contact"]).indented(2);
    for contact in contacts {
        let subject = match contact.journey {
            Some(_) => labels::subject(contact, TEXT_MAX),
            None => labels::title_and_id(&contact.offer, &contact.title),
        };
        let at = contact.sent_at.unwrap_or(contact.at);
        let status = labels::outcome(contact, responses);
        table.push(&[&at, &subject, &contact.channel, &contact.purpose, &status, &contact.contact_id]);
    }
    table
}

/// Responses to inbound offers. Responses to messages appear in the contacts table.
fn responses(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["at", "offer", "channel", "response"]).indented(2);
    for response in view.answers.iter().filter(|response| response.contact_id.is_none()) {
        let offer = labels::title_and_id(&response.offer, &response.title);
        table.push(&[&response.at, &offer, &response.channel, &labels::response_label(&response.answer)]);
    }
    table
}

/// Fulfilment orders and their status.
fn orders(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["ordered", "what", "by", "for", "status", "id"]).indented(2);
    for order in &view.orders {
        let reason = match &order.offer {
            Some(offer) => format!("offer {offer}"),
            None => format!("journey {}", order.journey.show()),
        };
        table.push(&[
            &order.ordered_at,
            &order.order,
            &order.to,
            &reason,
            &labels::order(order),
            &order.order_id,
        ]);
    }
    table
}

fn waiting(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["what", "next try", "expires", "tries>", "last error"]).indented(2);
    for message in &view.outbox.waiting {
        let contact = view.contacts.iter().find(|contact| contact.contact_id == message.contact_id);
        let subject =
            contact.map_or_else(|| message.contact_id.clone(), |contact| labels::subject(contact, TEXT_MAX));
        table.push(&[
            &subject,
            &message.next_at,
            &message.give_up_at,
            &message.attempts,
            &show_or(&message.last_error, ""),
        ]);
    }
    for deferred in &view.outbox.deferred {
        table.push(&[
            &format!("the best offer by {}", deferred.channel),
            &deferred.next_at,
            &deferred.give_up_at,
            &"0",
            &"",
        ]);
    }
    table
}

fn unsent(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["at", "channel", "why", "contact"]).indented(2);
    for message in &view.outbox.unsent {
        table.push(&[&message.at, &message.channel, &message.detail, &message.contact_id]);
    }
    table
}

fn merges(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["customer", "since", "merge"]).indented(2);
    view.merges.iter().for_each(|merge| table.push(&[&merge.from, &merge.at, &merge.merge_id]));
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
    for refusal in &view.refusals {
        let reason =
            refusal.after.as_deref().map_or_else(|| "answered before".to_owned(), labels::response_label);
        let subject = labels::title_and_id(&refusal.id, &refusal.title);
        table.push(&[&refusal.scope, &subject, &reason, &refusal.at, &show_or(&refusal.until, "for ever")]);
    }
    table
}

fn overrides(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["offer", "what", "until", "by", "why"]).indented(2);
    for offer_override in &view.overrides {
        table.push(&[
            &offer_override.offer,
            &offer_override.action,
            &offer_override.expires_at,
            &offer_override.by,
            &offer_override.reason,
        ]);
    }
    table
}

fn open_decisions(view: &CustomerAnswer) -> Table {
    let mut table = Table::new(&["decision", "offer", "channel", "valid until"]).indented(2);
    for decision in &view.open_decisions {
        let offer = labels::title_and_id(&decision.offer, &decision.title);
        table.push(&[&decision.decision_id, &offer, &decision.channel, &decision.expires_at]);
    }
    table
}

/// Renders an erasure receipt: its id and the number of removed rows.
pub fn render_receipt(receipt: &ReceiptAnswer) -> String {
    let RemovedRows { contacts, decisions, plans, snapshots } = receipt.removed;
    let [contacts, decisions, plans, snapshots] = [contacts, decisions, plans, snapshots].map(format_count);
    let header = format!("erased at {}, receipt {}", receipt.at.show(), receipt.receipt_id);
    let remaining = receipt.remaining_files().map(|sentence| format!("\n{sentence}")).unwrap_or_default();
    format!(
        "{header}\n  {contacts} contacts\n  {decisions} decisions\n  {plans} plans\n  {snapshots} snapshots\n{}{remaining}",
        receipt.outlook()
    )
}
