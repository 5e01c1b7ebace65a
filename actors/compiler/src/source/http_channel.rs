//! Reads the keys of a channel of `kind: http`.

use super::fields::Fields;
use super::{Located, Text, sections};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

sections! {
    /// The keys specific to a channel of `kind: http`. A `TextMap` holds only the keys that are present.
    HttpKeys {
        method: Option<Text>, headers: BTreeMap<String, Text>, body: Option<Text>, auth: Option<TextMap>,
        success: Option<ResponseRule>, retry: Option<ResponseRule>, message_id: Option<TextMap>,
        receipts: Option<TextMap>, statuses: BTreeMap<String, Text>, replies: Option<TextMap>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        bounce: Option<ResponseRule>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        fail: Vec<ResponseRule>,
        /// Since `ClusterVersion::V4`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        opt_out: Option<ResponseRule>,
    }
    /// `success`, `retry`, `bounce`, `opt_out` or an item of `fail`
    ResponseRule { status: Vec<Text>, body_contains: Option<Text>, body_lacks: Option<Text>, }
}

/// A map whose values are texts.
pub type TextMap = Located<BTreeMap<String, Text>>;

/// Returns `None` if the channel has no HTTP keys.
pub(super) fn read(fields: &mut Fields<'_>) -> Option<HttpKeys> {
    let found_before = fields.found_count();
    let mut receipts = fields.inner("receipts");
    let statuses = receipts.as_mut().map(|inner| inner.expressions("statuses")).unwrap_or_default();
    let receipt_keys = ["each", "customer", "contact_id", "address", "message_id", "status", "response"];
    let keys = HttpKeys {
        method: fields.text("method"),
        headers: fields.expressions("headers"),
        body: fields.text("body"),
        auth: auth(fields),
        success: fields.inner("success").map(rule),
        retry: fields.inner("retry").map(rule),
        bounce: fields.inner("bounce").map(rule),
        opt_out: fields.inner("opt_out").map(rule),
        fail: fields.nested("fail", "a rule of fail", |fields| Some(read_rule(fields))),
        message_id: texts(fields.inner("message_id"), &["field", "after"]),
        receipts: texts(receipts, &receipt_keys),
        statuses,
        replies: texts(
            fields.inner("replies"),
            &["each", "address", "text", "id", "at", "message_id", "response"],
        ),
    };
    (fields.found_count() > found_before).then_some(keys)
}

/// The key `auth`, which Kafka's channels, feeds and sources have too.
pub(super) fn auth(fields: &mut Fields<'_>) -> Option<TextMap> {
    texts(fields.inner("auth"), &["kind", "user", "token_url", "client_id", "client_auth", "scope"])
}

fn texts(fields: Option<Fields<'_>>, keys: &[&'static str]) -> Option<TextMap> {
    let mut fields = fields?;
    let value = keys.iter().filter_map(|&key| Some((key.to_owned(), fields.text(key)?))).collect();
    let at = fields.position();
    fields.close();
    Some(Located { value, at })
}

fn rule(mut fields: Fields<'_>) -> ResponseRule {
    let rule = read_rule(&mut fields);
    fields.close();
    rule
}

fn read_rule(fields: &mut Fields<'_>) -> ResponseRule {
    let status = fields.texts("status");
    let body_contains = fields.text("body_contains");
    let body_lacks = fields.text("body_lacks");
    ResponseRule { status, body_contains, body_lacks }
}
