//! The tables of docs/reference/errors.md.

use super::sources::{CodeStatuses, codes};
use super::variants::each;
use super::{Tables, table};
use actors::serving::error::TurnError;
use node_api::remedies::{
    DATA, DECISION, IDENTITY, INTERNAL, OPERATION, PLAN, REQUEST, Remedies, SELF_EXPLANATORY, all_codes,
};
use node_runtime::call_error::CallError;
use node_web::error::Problem;
use std::collections::{BTreeMap, BTreeSet};

const KINDS: &[(&str, Remedies)] = &[
    ("requests", REQUEST),
    ("data", DATA),
    ("decisions", DECISION),
    ("plans", PLAN),
    ("identities", IDENTITY),
    ("operations", OPERATION),
    ("faults", INTERNAL),
];

pub fn tables() -> Tables {
    let mut codes = codes();
    // A released code, which the sources have only while a feature waits for a cluster version.
    codes.entry("not_finalized".to_owned()).or_default().extend([200, 409]);

    let calls = calls();
    compare_with_sources(&codes, &calls);
    let refused = KINDS.iter().map(|(name, remedies)| (*name, refused_requests(remedies, &codes)));
    let plain = by_status(SELF_EXPLANATORY.iter().map(|code| (listed(&codes[*code]), quoted(code))));
    let others =
        [("calls", unanswered_calls(&calls, &codes)), ("changes", refused_changes()), ("others", plain)];
    refused.chain(others).collect()
}

/// One of each kind, by code.
fn calls() -> Vec<CallError> {
    let turns = each::<TurnError>(&[]).into_iter().map(CallError::from);
    let mut calls: Vec<CallError> = turns.chain(each(&["Turn"])).collect();
    calls.sort_by_key(CallError::code);
    calls
}

/// Every code in the sources is listed, and every listed code is in the sources.
fn compare_with_sources(codes: &CodeStatuses, calls: &[CallError]) {
    let with_remedy = KINDS.iter().flat_map(|(_, remedies)| remedies.iter().map(|(code, _)| *code));
    let listed: Vec<&str> = with_remedy.chain(SELF_EXPLANATORY.iter().copied()).collect();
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

/// Codes with the same remedy share a row.
fn refused_requests(remedies: Remedies, codes: &CodeStatuses) -> String {
    let mut rows: Vec<[String; 2]> = Vec::new();
    for &(code, remedy) in remedies {
        let code = format!("{} ({})", quoted(code), listed(&codes[code]));
        match rows.iter_mut().find(|row| row[1] == remedy) {
            Some(row) => row[0] = format!("{}, {code}", row[0]),
            None => rows.push([code, remedy.to_owned()]),
        }
    }
    table(["Code (status)", "Remedy"], rows)
}

fn unanswered_calls(calls: &[CallError], codes: &CodeStatuses) -> String {
    let row = |call: &CallError| {
        let answer = Problem::from(call.clone()).response();
        // Requests that are no call of a customer can end with the same code and another status.
        let mut statuses = codes.get(call.code()).cloned().unwrap_or_default();
        statuses.insert(answer.status().as_u16());
        let code = format!("{} ({})", quoted(call.code()), listed(&statuses));
        [code, call.to_string(), call.remedy().to_owned()]
    };
    table(["Code (status)", "`detail` begins", "If it persists"], calls.iter().map(row))
}

fn refused_changes() -> String {
    let status_and_code = |refusal: cluster::state::Refusal| {
        let code = quoted(refusal.kind());
        (Problem::from(refusal).response().status().as_u16().to_string(), code)
    };
    by_status(each(&[]).into_iter().map(status_and_code))
}

fn by_status(codes: impl Iterator<Item = (String, String)>) -> String {
    let mut rows: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (status, code) in codes {
        rows.entry(status).or_default().push(code);
    }
    table(["Status", "Codes"], rows.into_iter().map(|(status, codes)| [status, codes.join(", ")]))
}

fn quoted(code: &str) -> String {
    format!("`{code}`")
}

fn listed(statuses: &BTreeSet<u16>) -> String {
    statuses.iter().map(u16::to_string).collect::<Vec<_>>().join(", ")
}
