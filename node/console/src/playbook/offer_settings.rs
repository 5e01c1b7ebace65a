//! An offer's less common settings, grouped by purpose.

use super::inputs::{self, Input, Kind};
use crate::formatting::{capitalize, id_label};
use playbook::Playbook;
use playbook::channels::PREFERRED;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// A dotted path, its label and its hint. `*` stands for each entry that the offer has.
type Setting = (&'static str, &'static str, &'static str);

/// A product catalogue may have thousands.
const FAMILIES_MAX: usize = 500;
const IDS_HINT: &str = "Offer IDs, separated by commas.";

/// Each group's title, purpose and settings.
#[rustfmt::skip]
const GROUPS: [(&str, &str, &[Setting]); 8] = [
    ("Category", "What it is, and which consent it needs", &[
        ("kind", "Kind", "Not set: an offer."),
        ("purpose", "Purpose", "Not set: marketing. Service and regulatory messages need no consent, and must not sell."),
        ("family", "Family", "Offers of one family replace each other, such as data plans."),
        ("group", "Group", "A wider grouping, for the strategy and the contact policy."),
        ("owner", "Owner", "Not set: your company."),
        ("partner_pays", "Fee per lead", "What the partner pays."),
        ("repeat_after", "A new lead after", "Such as 30 days. Not set: one lead for each customer."),
    ]),
    ("Ranking", "How it competes with other offers", &[
        ("value.*", "", ""), ("prior.*", "", ""), ("affinity.*.*", "", ""),
    ]),
    ("Product", "Its size, and how it relates to what the customer owns", &[
        ("lasts", "A buyer owns it for", "Such as 30 days, or forever. Owners can't buy it again."),
        ("replaces", "Replaces", "A plan that replaces the one of its family is offered only as an upgrade, and is worth the difference."),
        ("requires", "Customer owns all of", IDS_HINT),
        ("follows", "Customer owns or accepted one of", IDS_HINT),
        ("excludes", "Customer owns none of", IDS_HINT),
        ("components", "Parts of this bundle", IDS_HINT),
        ("volume", "Volume", "Such as its data allowance, to compare with the customer's usage."),
        ("price_plan", "Personal price plan", "Its ID. It computes a volume and a price for each customer."),
    ]),
    ("Rollout", "Which programme it belongs to", &[
        ("use_case", "Use case", "The offer goes live with it."),
        ("campaign", "Calendar entry", "Its ID in the campaign calendar."),
        ("journey_only", "Only in journeys", ""),
        ("campaign_only", "Only in campaigns that name it", ""),
        ("audience_min", "Smallest audience", "It can't be published if fewer customers are eligible."),
    ]),
    ("Place and moment", "Only near a place, or soon after something happened", &[
        ("place.lat", "Latitude", ""), ("place.lon", "Longitude", ""), ("place.within_m", "Radius", ""),
        ("place.zone", "Time zone of the place", "Such as Europe/Berlin."),
        ("trigger.at", "Available after", "A date attribute."),
        ("trigger.lives", "Available for", "Such as 2 hours."),
        ("hours.*.*", "", ""),
    ]),
    ("Response", "How long customers have to respond", &[
        ("answer_within", "Response window", "Empty: 14 days for messages, and 24 hours in the app and on the web."),
        ("answer_within.*", "", ""),
    ]),
    ("Order result", "What the customer is sent in place of the order's own texts", &[
        ("on_done.channel", "Confirm by", ""),
        ("on_done.content.text", "Confirmation", "Sent once the order is done. `{{ order.price }}` reads a field of its data."),
        ("on_failed.channel", "Apologise by", ""),
        ("on_failed.content.text", "Apology", "Sent once it has definitely failed."),
    ]),
    ("Challenge", "Accepted by doing something, such as “top up 15 within 3 days”", &[
        ("accepted_by.event", "Event that counts", ""),
        ("accepted_by.when", "Counts only if", "Such as `data.amount >= 5`."),
        ("accepted_by.sum", "Each event adds", "Such as `data.amount`. Empty: 1."),
        ("accepted_by.at_least", "Target", "Empty: one event is enough."),
        ("accepted_by.reward", "Reward", "Such as `round(c.target * 0.1)`. Texts state it with {{ reward }}."),
        ("accepted_by.within", "Time to reach the target", "Such as 3 days."),
        ("accepted_by.reversed_by", "Event that reverses it", "Such as a refund."),
        ("accepted_by.on_reversal", "Order after a reversal", "Takes the reward back."),
    ]),
];

pub(super) struct Group {
    pub title: &'static str,
    pub description: &'static str,
    pub inputs: Vec<Input>,
}

/// Builds the groups, omitting `existing` inputs that the form already shows elsewhere.
pub(super) fn groups(playbook: &Playbook, item: &Json, existing: &[Input]) -> Vec<Group> {
    let group = |(title, description, settings): (&'static str, &'static str, &[Setting])| {
        let paths = settings
            .iter()
            .flat_map(|(path, _, hint)| expand(item, path).into_iter().map(move |path| (path, *hint)));
        let inputs = paths.filter_map(|(path, hint)| input(playbook, item, &path, hint));
        Group {
            title,
            description,
            inputs: inputs.filter(|input| !existing.iter().any(|other| other.name == input.name)).collect(),
        }
    };
    GROUPS.map(group).into()
}

/// The form's label of a setting, for reviews.
pub(super) fn label(path: &str) -> Option<&'static str> {
    GROUPS.iter().flat_map(|group| group.2).find(|setting| setting.0 == path).map(|setting| setting.1)
}

/// The input for a setting, or `None` if its value is a map.
pub(super) fn input(playbook: &Playbook, item: &Json, name: &str, hint: &str) -> Option<Input> {
    let path = Vec::from_iter(name.split('.'));
    let kind = match (&path[..], inputs::value_at(item, &path)) {
        (_, Json::Object(_)) => return None,
        (["kind"], _) => choice(["offer", "service", "retention", "info", "survey", "nothing"]),
        (["purpose"], _) => purposes(playbook),
        (["family"], _) => families(playbook),
        (["replaces"], _) => Kind::Choice(vec![
            ("family".to_owned(), "The customer's plan of this family".to_owned()),
            ("nothing".to_owned(), "Nothing".to_owned()),
        ]),
        (["owner"], _) => {
            let owner = |id: &str| (format!("partner:{id}"), id_label(id));
            Kind::Choice(playbook.partners.iter().map(|partner| owner(&partner.id)).collect())
        }
        (["use_case"], _) => choice(playbook.use_cases.iter().map(|use_case| &use_case.id)),
        (["order"] | [_, "on_reversal"], _) => choice(playbook.orders.keys()),
        ([_, "event" | "reversed_by"], _) => choice(playbook.events.keys()),
        (["on_done" | "on_failed", "channel"], _) => {
            let sending = playbook
                .channels
                .iter()
                .filter(|(_, channel)| channel.adapter.is_some() && !channel.orders_only);
            choice(sending.map(|(id, _)| &**id).chain([PREFERRED]))
        }
        (["on_done" | "on_failed", ..], _) => Kind::Lines,
        (["trigger", "at"], _) => {
            let dates =
                playbook.tags.values().filter(|tag| tag.kind == playbook::TagKind::Time && !tag.private);
            Kind::Choice(dates.map(|tag| (format!("t.{}", tag.id), capitalize(&tag.text))).collect())
        }
        (["prior", _], _) => Kind::Percent,
        (["value", _] | [_, "sum" | "at_least" | "reward"], _) => Kind::Formula,
        (["answer_within", ..] | [_, "lives" | "within"], _) => Kind::Duration,
        (["requires" | "follows" | "excludes" | "components"], _) | (_, Json::Array(_)) => Kind::List,
        (["journey_only" | "campaign_only"], _) | (_, Json::Bool(_)) => Kind::Flag,
        (["partner_pays" | "volume" | "audience_min"] | [_, "lat" | "lon" | "within_m"], _)
        | (_, Json::Number(_)) => Kind::Number,
        _ => Kind::Text,
    };
    let mut input = Input::new(item, &path, kind);
    input.hint = hint.to_owned();
    match name {
        "place.within_m" => input.unit = "m".to_owned(),
        "partner_pays" => input.unit = playbook.tenant.currency.to_string(),
        _ => {}
    }
    Some(input)
}

pub(super) fn purposes(playbook: &Playbook) -> Kind {
    choice(playbook.vocabulary.messaging_purposes.iter().map(|id| &**id).chain([
        "marketing",
        "service",
        "regulatory",
    ]))
}

/// The families in use, those of plans first. A new one may be typed.
fn families(playbook: &Playbook) -> Kind {
    let offers = playbook.offers.iter().filter(|offer| !offer.family.is_empty());
    let families = BTreeSet::from_iter(offers.map(|offer| (!offer.replaces_family(), &*offer.family)));
    let ids = BTreeSet::from_iter(families.into_iter().take(FAMILIES_MAX).map(|(_, id)| id));
    Kind::Suggested(ids.into_iter().map(|id| (id.to_owned(), id_label(id))).collect())
}

fn choice(ids: impl IntoIterator<Item = impl ToString>) -> Kind {
    let ids = BTreeSet::from_iter(ids.into_iter().map(|id| id.to_string()));
    Kind::Choice(ids.into_iter().map(|id| (id.clone(), id_label(&id))).collect())
}

fn expand(item: &Json, path: &str) -> Vec<String> {
    let Some((prefix, rest)) = path.split_once(".*") else { return vec![path.to_owned()] };
    let keys: Vec<String> = match inputs::value_at(item, &Vec::from_iter(prefix.split('.'))) {
        Json::Object(fields) => fields.keys().filter(|key| !key.contains(['.', '*'])).cloned().collect(),
        Json::Array(entries) => (0..entries.len()).map(|index| index.to_string()).collect(),
        _ => Vec::new(),
    };
    keys.iter().flat_map(|key| expand(item, &format!("{prefix}.{key}{rest}"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::source::KeyPath;

    #[test]
    fn every_field_is_a_key_of_an_offer() {
        for (path, ..) in GROUPS.iter().flat_map(|group| group.2) {
            let mut keys = ["offers"].into_iter().chain(path.split('.').take_while(|key| *key != "*"));
            assert!(keys.try_fold(KeyPath::ROOT, KeyPath::join).is_some(), "{path}");
        }
    }
}
