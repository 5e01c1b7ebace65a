//! The tables of docs/reference/errors.md.

use super::sources::{CodeStatuses, codes};
use super::variants::each;
use super::{Tables, table};
use actix_web::http::header::RETRY_AFTER;
use actors::serving::error::TurnError;
use node_api::remedies::{DATA, DECISION, FAULT, IDENTITY, OPERATION, PLAN, REQUEST, Remedies, all_codes};
use node_runtime::call_error::{Applied, CallError};
use node_web::error::Problem;
use std::collections::BTreeSet;

const KINDS: &[(&str, Remedies)] = &[
    ("requests", REQUEST),
    ("data", DATA),
    ("decisions", DECISION),
    ("plans", PLAN),
    ("identities", IDENTITY),
    ("operations", OPERATION),
    ("faults", FAULT),
];

pub fn tables() -> Tables {
    let codes = codes();
    let calls = calls();
    compare_with_sources(&codes, &calls);
    let refused = KINDS.iter().map(|(name, remedies)| (*name, refused_requests(remedies, &codes)));
    refused.chain([("calls", unanswered_calls(&calls, &codes)), ("changes", refused_changes())]).collect()
}

/// One of each kind, by code.
fn calls() -> Vec<CallError> {
    let turns = each::<TurnError>(&[]).into_iter().map(CallError::from);
    let mut calls: Vec<CallError> = turns.chain(each(&["Turn"])).collect();
    calls.sort_by_key(CallError::code);
    calls
}

/// Every code in the sources has a remedy, and every remedy a code.
fn compare_with_sources(codes: &CodeStatuses, calls: &[CallError]) {
    let listed: Vec<&str> =
        KINDS.iter().flat_map(|(_, remedies)| remedies.iter().map(|(code, _)| *code)).collect();
    let once: BTreeSet<&str> = listed.iter().copied().collect();
    assert_eq!(once.len(), listed.len(), "a code stands in one list, once");
    let is_of_call = |code: &&str| calls.iter().any(|call| call.code() == *code);
    let answered: BTreeSet<&str> =
        codes.keys().map(String::as_str).filter(|code| !is_of_call(code)).collect();
    let refusals = each::<cluster::state::Refusal>(&[]);
    let of_calls: BTreeSet<&str> = calls.iter().map(CallError::code).collect();
    let described: BTreeSet<&str> =
        refusals.iter().map(|refusal| refusal.kind()).chain(of_calls).chain(once.iter().copied()).collect();
    assert_eq!(all_codes(), described, "the codes that the description lists");
    let difference: Vec<_> = answered.symmetric_difference(&once).collect();
    assert!(difference.is_empty(), "node/api/src/remedies.rs and the sources differ in {difference:?}");
}

fn refused_requests(remedies: Remedies, codes: &CodeStatuses) -> String {
    let row = |(code, remedy): &(&str, &str)| [quoted(code), listed(&codes[*code]), (*remedy).to_owned()];
    table(["Code", "Status", "Remedy"], remedies.iter().map(row))
}

fn unanswered_calls(calls: &[CallError], codes: &CodeStatuses) -> String {
    let row = |call: &CallError| {
        let answer = Problem::from(call.clone()).response();
        let has_time = answer.headers().contains_key(RETRY_AFTER);
        let again = match call.applied() {
            _ if call.needs_operator() => "no",
            Applied::Maybe => "yes, with the same ids",
            Applied::No if has_time => "yes, after `Retry-After`",
            Applied::No => "yes, at once",
        };
        // Requests that are no call of a customer can end with the same code and another status.
        let mut statuses = codes.get(call.code()).cloned().unwrap_or_default();
        statuses.insert(answer.status().as_u16());
        let (text, remedy) = (call.to_string(), call.remedy().to_owned());
        [quoted(call.code()), listed(&statuses), text, again.to_owned(), remedy]
    };
    let head = ["Code", "Status", "`detail` begins, for example", "Retry", "If it persists"];
    table(head, calls.iter().map(row))
}

fn refused_changes() -> String {
    let row = |refusal: cluster::state::Refusal| {
        let (code, text) = (quoted(refusal.kind()), refusal.to_string());
        [code, Problem::from(refusal).response().status().as_u16().to_string(), text]
    };
    table(["Code", "Status", "`detail`, for example"], each(&[]).into_iter().map(row))
}

fn quoted(code: &str) -> String {
    format!("`{code}`")
}

fn listed(statuses: &BTreeSet<u16>) -> String {
    statuses.iter().map(u16::to_string).collect::<Vec<_>>().join(", ")
}
