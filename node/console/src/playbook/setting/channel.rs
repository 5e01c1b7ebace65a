//! The parts of a channel's form that no key stands for: its kind, and what it carries. The recipient's address follows from these.

use super::forms::CHANNEL_KINDS;
use super::general::company_layout;
use super::view::CUSTOMER_ID;
use crate::form::Form;
use crate::playbook::inputs;
use crate::ui;
use maud::{Html, html};
use node_api::url::encode;
use node_playbooks::recipes::traffic::Traffic;
use playbook::Playbook;
use playbook::text_message::is_named_sms;
use serde_json::Value as Json;

/// The field that says what the channel carries.
pub(super) const CARRIES: &str = "carries";
const CHOICES: [(Traffic, &str, &str); 4] = [
    (Traffic::Sms, "sms", "SMS"),
    (Traffic::Email, "email", "E-mail"),
    (Traffic::Other, "other", "Other messages, such as push"),
    (Traffic::Orders, "orders", "Orders"),
];

/// What an existing channel carries.
pub(super) fn traffic(playbook: &Playbook, id: &str, item: &Json) -> Traffic {
    if playbook.channels.get(id).is_some_and(|channel| channel.orders_only) {
        Traffic::Orders
    } else {
        Traffic::from_channel(id, item)
    }
}

pub(super) fn prefill_traffic(form: &mut Form, traffic: Traffic) {
    if let Some((_, value, _)) = CHOICES.iter().find(|choice| choice.0 == traffic && !form.has(CARRIES)) {
        form.set(CARRIES, value);
    }
}

/// Prepares the view of a channel that has become SMPP or SMTP, neither of which can look up an address. Returns its usual name.
pub(super) fn prefill_protocol(playbook: &Playbook, before: &Json, view: &mut Json) -> Option<&'static str> {
    let name = match view["kind"].as_str()? {
        "smpp" => "SMS",
        "smtp" => {
            view["layout"] = company_layout(playbook).unwrap_or("builtin").into();
            "E-mail"
        }
        _ => return None,
    };
    if before["to"].is_null() {
        inputs::set(view, &["to"], Json::Null);
    }
    Some(name)
}

/// A channel before a form's changes.
pub(super) struct Unedited<'a> {
    /// `None` for a new channel.
    pub(super) traffic: Option<Traffic>,
    pub(super) view: &'a Json,
}

/// Completes an edited view by what the channel carries. An address that the user has chosen stays.
pub(super) fn apply_traffic(
    playbook: &Playbook,
    form: &Form,
    id: &str,
    before: &Unedited<'_>,
    view: &mut Json,
) {
    let traffic = match view["kind"].as_str().unwrap_or_default() {
        "inbound" => return,
        "smpp" => Traffic::Sms,
        "smtp" => Traffic::Email,
        _ => {
            let Some(&(traffic, ..)) = CHOICES.iter().find(|choice| choice.1 == form.text(CARRIES)) else {
                return form.fail(CARRIES, "Choose what it carries.");
            };
            let is_sms = traffic == Traffic::Sms;
            if view["sms"].as_bool().unwrap_or_else(|| is_named_sms(id)) != is_sms {
                view["sms"] = is_sms.into();
            }
            traffic
        }
    };

    let is_outdated = before.traffic.is_some_and(|old| old != traffic) && view["to"] == before.view["to"];
    if view["to"].is_null() || is_outdated {
        view["to"] = address(playbook, traffic).into();
    }
    // Its address may be that of an SMS channel, whose opt-outs it is not meant to share.
    if traffic == Traffic::Other && view["to"] != CUSTOMER_ID {
        view["sms"] = false.into();
    }
}

/// The attribute of the General page, else the one with the usual id, else the customer's alias.
fn address(playbook: &Playbook, traffic: Traffic) -> String {
    let (general_tag, usual_id) = match traffic {
        Traffic::Sms => (&playbook.tenant.phone_tag, "phone"),
        Traffic::Email => (&playbook.tenant.email_tag, "email"),
        Traffic::Orders | Traffic::Other => return CUSTOMER_ID.to_owned(),
    };

    let tag = playbook.tag(general_tag.as_deref().unwrap_or(usual_id));
    tag.map_or_else(|| usual_id.to_owned(), |tag| format!("t.{}", tag.id))
}

/// Empty for the kinds that carry one thing only.
pub(super) fn traffic_card(form: &Form, kind: &str) -> Html {
    let choices = CHOICES.map(|(_, value, label)| (value, label));
    html! {
        @if !matches!(kind, "" | "inbound" | "smpp" | "smtp") { (ui::card("", form.field(CARRIES, "It carries").radios(choices))) }
    }
}

pub(super) fn kind_tabs(form: &Form, current: &str) -> Html {
    let kept = ["setup", "name", CARRIES].into_iter().filter(|field| form.has(field));
    let query = String::from_iter(kept.map(|field| format!("&{field}={}", encode(form.text(field)))));
    let links = Vec::from_iter(CHANNEL_KINDS.iter().map(|kind| (kind.1, format!("?kind={}{query}", kind.0))));
    ui::tabs(&links, super::kind_label(current))
}
