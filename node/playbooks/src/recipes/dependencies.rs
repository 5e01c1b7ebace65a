//! The attributes and channels that a recipe needs, and those of a playbook that can stand in for them.

use super::shared::{self, FORMER_CUSTOMER_PAUSE, LEFT_TAG};
use super::{RECIPES, SHARED, elements, existing_item, pairs, parse, references};
use crate::PlaybookFiles;
use crate::files::edits::items_in_matching_files;
use crate::recipes::traffic::Traffic;
use compiler::source::KeyPath;
use node_api::value::plain_text;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

pub const TAGS: &str = "tags";
pub const CHANNELS: &str = "channels";

/// An attribute or a sending channel that a recipe names.
#[derive(Debug)]
pub struct Dependency {
    /// [`TAGS`] or [`CHANNELS`].
    pub section: &'static str,
    /// The recipe's id for it.
    pub id: String,
    /// An attribute's display name, or a channel's id.
    pub text: String,
    /// Whether it is a channel for orders.
    pub takes_orders: bool,
    /// The ids of the playbook's items that fit.
    pub candidates: Vec<String>,
    /// The candidate that most likely means the same. Without one it is `id`, which the recipe then declares.
    pub default: String,
    /// False if only declarations that the playbook already has refer to it, so that a choice would change nothing.
    pub is_open: bool,
}

/// A user's decisions about a recipe. By default it keeps its own ids, and applies no fix.
#[derive(Debug, Default)]
pub struct Choices {
    /// By the section and id of a [`Dependency`], the playbook's id that replaces it.
    pub substitutes: BTreeMap<(&'static str, String), String>,
    /// The ids of the [fixes](super::Fix) to apply.
    pub fixes: BTreeSet<String>,
}

impl Choices {
    pub(super) fn substitute(&self, section: &'static str, id: &str) -> String {
        let substitute = self.substitutes.get(&(section, id.to_owned()));
        substitute.map_or(id, String::as_str).to_owned()
    }

    /// Replaces the ids throughout a recipe or its declarations.
    pub(super) fn rename(&self, document: &mut Json) {
        references::rename(document, KeyPath::ROOT, &mut |section, id| self.substitute(section, id));
    }
}

pub(super) fn find(recipe: &Json, files: &PlaybookFiles) -> Vec<Dependency> {
    let declarations = shared::used_by(recipe);
    let channels = find_channels(&declarations, files);

    let mut missing = json!({"events": declarations["events"]});
    for section in ["orders", "texts", "pauses"] {
        let is_missing = |item: &&Json| existing_item(files, section, &plain_text(&item["id"])).is_null();
        missing[section] = elements(&declarations[section]).filter(is_missing).cloned().collect();
    }
    for channel in channels.iter().filter(|channel| !channel.candidates.contains(&channel.default)) {
        missing[CHANNELS][&channel.id] = declarations[CHANNELS][&channel.id].clone();
    }
    let mut references = BTreeSet::new();
    references::collect(&json!([recipe, missing]), &mut references);

    let mut dependencies = find_tags(&declarations, files);
    dependencies.extend(channels);
    for dependency in &mut dependencies {
        dependency.is_open = references.contains(&(dependency.section, dependency.id.clone()));
    }
    dependencies
}

fn find_tags(declarations: &Json, files: &PlaybookFiles) -> Vec<Dependency> {
    let tags = items_in_matching_files(files, TAGS, "");
    let tenant = existing_item(files, "tenant", "tenant");
    let pause = existing_item(files, "pauses", FORMER_CUSTOMER_PAUSE);

    let dependency = |declared: &Json| {
        let id = plain_text(&declared["id"]);
        let fitting = || tags.iter().filter(|(_, tag)| shared::fits_type(&tag["type"], &declared["type"]));
        let candidates = Vec::from_iter(fitting().map(|(id, _)| id.clone()));

        let configured = match id.as_str() {
            "phone" => tenant["phone_tag"].as_str(),
            "email" => tenant["email_tag"].as_str(),
            LEFT_TAG => pause["when"].as_str().and_then(|rule| rule.strip_prefix("t.")),
            _ => None,
        };
        let namesake = fitting().find(|(_, tag)| !names(tag).is_disjoint(&names(declared)));
        let default = [configured, Some(id.as_str()), namesake.map(|(id, _)| id.as_str())]
            .into_iter()
            .flatten()
            .find(|id| candidates.iter().any(|candidate| candidate == id));

        Dependency {
            section: TAGS,
            text: declared["text"].as_str().map_or_else(|| id.replace('_', " "), str::to_owned),
            takes_orders: false,
            default: default.unwrap_or(&id).to_owned(),
            candidates,
            id,
            is_open: true,
        }
    };
    elements(&declarations[TAGS]).map(dependency).collect()
}

/// An attribute's id and display name, without case and punctuation.
fn names(tag: &Json) -> BTreeSet<String> {
    let normalize = |name: &str| name.to_lowercase().replace(|ch: char| !ch.is_alphanumeric(), "");
    [&tag["id"], &tag["text"]].into_iter().filter_map(Json::as_str).map(normalize).collect()
}

fn find_channels(declarations: &Json, files: &PlaybookFiles) -> Vec<Dependency> {
    let channels = existing_item(files, CHANNELS, CHANNELS);
    let orders = items_in_matching_files(files, "orders", "");

    let dependency = |(id, declared): (&String, &Json)| {
        let takes_orders = declared["to"].is_null();
        let needed = Traffic::from_channel(id, declared);
        let fits = |(other_id, channel): &(&String, &Json)| {
            let traffic = Traffic::from_channel(other_id, channel);
            if *other_id == id {
                true
            } else if orders.values().any(|order| order["to"] == **other_id) {
                takes_orders
            } else {
                traffic == needed && (traffic != Traffic::Other || channel["to"].is_null() == takes_orders)
            }
        };
        let senders = pairs(&channels).filter(|(_, channel)| is_sender(channel));
        let candidates = Vec::from_iter(senders.filter(fits).map(|(id, _)| id.clone()));

        // A wrong guess would send orders to another system, so only an earlier recipe's choice counts.
        let default = match needed {
            _ if candidates.contains(id) => None,
            _ if takes_orders => earlier_order_channel(id, &orders),
            Traffic::Sms | Traffic::Email => candidates.first().cloned(),
            Traffic::Orders | Traffic::Other => None,
        };

        Dependency {
            section: CHANNELS,
            id: id.clone(),
            text: id.clone(),
            takes_orders,
            default: default.filter(|id| candidates.contains(id)).unwrap_or_else(|| id.clone()),
            candidates,
            is_open: true,
        }
    };
    pairs(&declarations[CHANNELS]).filter(|(_, channel)| is_sender(channel)).map(dependency).collect()
}

fn is_sender(channel: &Json) -> bool {
    channel["kind"].as_str().is_some_and(|kind| kind != "inbound")
}

/// Where the playbook sends an order that a recipe sends to `channel`.
fn earlier_order_channel(channel: &str, orders: &BTreeMap<String, Json>) -> Option<String> {
    if orders.is_empty() {
        return None;
    }

    let mut documents = [SHARED].into_iter().chain(RECIPES.iter().map(|recipe| recipe.text)).map(parse);
    documents.find_map(|document| {
        let mut declared = elements(&document["orders"]).filter(|order| order["to"] == channel);
        declared.find_map(|order| orders.get(order["id"].as_str()?)?["to"].as_str().map(str::to_owned))
    })
}
