//! The fields of a gateway's callback: its query, and the form or JSON in its body.

use node_api::strict;
use node_api::value::{at_path, text_at};
use node_web::error::Problem;
use percent_encoding::percent_decode;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Maximum receipts or replies per callback.
const ITEMS_MAX: usize = 5_000;

/// What it means if a callback has none of a mapping's lists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MissingList {
    Invalid,
    Empty,
}

pub(super) struct Payload {
    /// An object, or a list if the body is one.
    fields: Json,
    /// The values of the query and the form, which need not be UTF-8.
    raw: BTreeMap<String, Vec<u8>>,
}

impl Payload {
    pub fn parse(query: &str, body: &[u8]) -> Result<Payload, Problem> {
        let (mut fields, form): (Json, &[u8]) = match body.trim_ascii_start() {
            json @ [b'{' | b'[', ..] => (strict::read(json)?, &[]),
            form => (serde_json::Map::new().into(), form),
        };
        let mut raw: BTreeMap<_, _> = pairs(query.as_bytes()).chain(pairs(form)).collect();
        raw.remove("access_token");
        if let Json::Object(fields) = &mut fields {
            fields.extend(
                raw.iter().map(|(name, value)| (name.clone(), String::from_utf8_lossy(value).into())),
            );
        }
        Ok(Payload { fields, raw })
    }

    /// The value that a gateway asks to have echoed when its callback URL is registered.
    pub fn challenge(&self) -> Option<&[u8]> {
        self.raw.get("hub.challenge").map(Vec::as_slice)
    }

    /// The receipts or replies in all lists that `list_paths` names.
    pub fn items(&self, list_paths: Option<&str>, missing: MissingList) -> Result<Vec<&Json>, Problem> {
        let lists: Vec<_> =
            alternatives(list_paths.unwrap_or_default()).map(|path| self.list(path)).collect();
        if missing == MissingList::Invalid
            && lists.iter().all(Result::is_err)
            && let Some(Err(step)) = lists.first()
        {
            let detail = format!("{step} is missing; send it, or correct each in the channel's mapping");
            return Err(Problem::bad_request("bad_request", detail));
        }

        let items: Vec<&Json> = lists.into_iter().flat_map(Result::unwrap_or_default).collect();
        if items.len() > ITEMS_MAX {
            let detail = format!("the callback has {} items; send at most {ITEMS_MAX}", items.len());
            return Err(Problem::bad_request("bad_request", detail));
        }
        Ok(items)
    }

    /// The items at `path`, flattening any lists along it. The error is the step that is missing.
    fn list<'a>(&self, path: &'a str) -> Result<Vec<&Json>, &'a str> {
        let mut items: Vec<&Json> = elements(&self.fields).iter().collect();
        // Array indexes are ignored, so that no item is dropped.
        let is_name = |step: &&str| !step.bytes().all(|byte| byte.is_ascii_digit());
        for step in path.split('.').filter(is_name) {
            let children: Vec<&Json> = items.iter().copied().filter_map(|item| item.get(step)).collect();
            if children.is_empty() && !items.is_empty() {
                return Err(step);
            }
            items = children.into_iter().flat_map(elements).collect();
        }
        Ok(items)
    }

    /// The bytes of a field as they were sent, given its value as text.
    pub fn bytes<'a>(&'a self, item: &Json, paths: &str, text: &'a str) -> &'a [u8] {
        let is_whole_payload = std::ptr::eq(item, &self.fields);
        let raw = self.raw.get(present_path(item, paths));
        raw.filter(|_| is_whole_payload).map_or(text.as_bytes(), Vec::as_slice)
    }
}

/// The first of the fields `A | B` that the item has.
pub(super) fn field(item: &Json, paths: &str) -> Option<String> {
    text_at(item, present_path(item, paths))
}

/// Each of the fields `A | B` that the item has.
pub(super) fn all_fields(item: &Json, paths: &str) -> impl Iterator<Item = String> {
    alternatives(paths).filter_map(|path| text_at(item, path))
}

/// An item's SMPP `data_coding`, in decimal or as one raw byte.
pub(super) fn data_coding(item: &Json) -> Option<u8> {
    let coding = text_at(item, "coding").or_else(|| text_at(item, "data_coding"))?;
    coding.parse().ok().or_else(|| coding.bytes().next().filter(|_| coding.len() == 1))
}

/// Falls back to all of `paths`, since a field's name may contain `|`.
fn present_path<'a>(item: &Json, paths: &'a str) -> &'a str {
    alternatives(paths).find(|path| at_path(item, path).is_some()).unwrap_or(paths)
}

fn alternatives(paths: &str) -> impl Iterator<Item = &str> {
    paths.split('|').map(str::trim)
}

fn elements(json: &Json) -> &[Json] {
    json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice)
}

fn pairs(form: &[u8]) -> impl Iterator<Item = (String, Vec<u8>)> {
    form.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()).map(|pair| {
        let mut sides = pair.splitn(2, |byte| *byte == b'=').map(unescape);
        let name = sides.next().unwrap_or_default();
        (String::from_utf8_lossy(&name).into_owned(), sides.next().unwrap_or_default())
    })
}

fn unescape(escaped: &[u8]) -> Vec<u8> {
    let spaced: Vec<u8> = escaped.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
    percent_decode(&spaced).collect()
}
