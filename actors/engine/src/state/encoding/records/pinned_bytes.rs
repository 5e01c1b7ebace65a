//! The bytes of every type that has a record, with every field set. They must not change once `ClusterVersion::V3` is released: for a new
//! field, add a sample.

use super::Records;
use crate::state::measurement::results::ExperimentsWithResults;
use crate::state::section::{SectionBytes, SectionFormat};
use crate::state::{Contact, ContactHistory, Plans, Refusals};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fmt::Debug;

const AT: i64 = 1_790_000_000_000;

/// Also checks that the sample has no misspelt field.
fn parse<T: Serialize + DeserializeOwned>(sample: &Value) -> T {
    let value = T::deserialize(sample).expect("a valid sample");
    assert_eq!(json!(value), *sample);
    value
}

/// `expected` is in hex.
#[track_caller]
fn check<T: SectionFormat + Debug>(section: &T, expected: &[&str]) {
    let mut written = Vec::new();
    section.encode_section(&mut written);
    assert_eq!(hex::encode(&written), expected.concat());

    let read = T::decode_section(&SectionBytes::copied_from(&written)).expect("readable");
    read.validate_section().expect("valid");
    assert_eq!(read, *section);
}

#[test]
fn contacts_keep_their_bytes() {
    let contact = |number: i64, direction: &str| -> Contact {
        let at = AT + number * 1_000;
        parse(&json!({
            "id": format!("c-{number:016x}"), "decision_id": format!("d-{number:032x}"),
            "offer": "xl", "family": "data", "group": "mobile", "owner": "own", "kind": "offer", "channel": "sms", "purpose": "marketing",
            "direction": direction, "reserved_at": at, "expires_at": at + 900, "sent_at": at + 5, "matched_caps": ["weekly"], "heard": 3,
            "line": "first", "provider": "gateway", "units": [{"cap": "all", "from": 1, "to": 2}], "answer_within_ms": 7_000,
            "origin": {"c": {"run": "spring", "round": 2}}, "charge": {"parts": 2, "cost": 0.06, "offer_cost": 1.5}, "price": {"amount": 9.99},
        }))
    };
    let mut history = ContactHistory::default();
    for (number, direction) in [(1, "Inbound"), (2, "Inbound"), (3, "Outbound")] {
        history.add(contact(number, direction));
    }
    history.pack(1);
    check(
        &history,
        &[
            "04010002786c3afc07070b030f13171b1f230000000181a16392a6737072696e6702010102900601880f01010190",
            "e707012701b06d012b012f0193a3616c6c01020b2263000000000000000042640000000000000000000000000000",
            "00001164617461196d6f62696c650d6f776e156f666665720d736d73256d61726b6574696e67197765656b6c7915",
            "66697273741d6761746577617901ff07226300000000000000034264000000000000000000000000000000030978",
            "6c080c1014181c01f0de83c59868880e01fd0d030181a16392a6737072696e6702010102900601880f01010190e7",
            "07012001b06d012401280193a3616c6c0102020100000000000000000000000000000001f0000000000000000106",
            "d0bf83c59868880e0a0100000000000000000000000000000002200000000000000002d00f",
        ],
    );
}

#[test]
fn refusals_keep_their_bytes() {
    let suppressed = ["Offer", "Family", "Group", "Partner", "All"]
        .map(|scope| json!({"scope": scope, "id": "xl", "channels": ["sms"], "at": AT, "until": AT + 9, "sale": 4}));
    let kinds = [
        "Sent",
        "Delivered",
        "Seen",
        "Clicked",
        "Accepted",
        "Rejected",
        "Ignored",
        "Failed",
        "Expired",
        "Cancelled",
    ];
    let subject = json!({"offer": "xl", "family": "data", "group": "mobile", "owner": "own"});
    let responses = kinds.map(|kind| json!({"kind": kind, "subject": subject, "at": AT + 1, "by": "Agent"}));
    let refusals: Refusals = parse(&json!({"suppressed": suppressed, "responses": responses}));
    check(
        &Records(refusals),
        &[
            "040305070009786c80b083c59868010d736d73011201040701001101040112010407020011010401120104070300",
            "11010401120104070400110104011201040a010000001164617461196d6f62696c650d6f776e0f0101010000080c",
            "10000101020000080c10000101030000080c10000101040000080c10000101050000080c10000101060000080c10",
            "000101070000080c10000101080000080c10000101090000080c100001",
        ],
    );
}

#[test]
fn plans_keep_their_bytes() {
    let terms = json!({
        "instance": "p-0a1b", "plan": "small", "offer": "xl", "unit": "GB", "volume": 2.5, "price_minor": 880, "price_decimals": 2,
        "currency": "EUR", "line": "first", "playbook": "of-then", "valid_from": AT, "valid_to": AT + 30, "accept_until": AT + 7,
    });
    let plans: Plans = parse(&json!({
        "told": [{"terms": terms, "decisions": ["d-01", "d-02\ntwin"]}],
        "issued": [{"terms": terms, "holder": "ann", "accepted_at": AT + 1, "by": "Customer", "cancelled_at": AT + 2}],
        "entered": 3, "complete_since": AT - 4,
    }));
    check(
        &Records(plans),
        &[
            "040f0100010a700a1b15736d616c6c09786c0947428819e00d020d4555521d6f662d7468656e80b083c598680e2e",
            "011566697273740206640125642d30320a7477696e0101010004080c8819e00d0210143b0e2e0118a3616e6e3900",
            "010203010b",
        ],
    );
}

#[test]
fn report_memberships_keep_their_bytes() {
    let full = json!({
        "k": "e", "i": "all", "g": "optimised", "c": "sms", "o": "xl", "d": 20_260_921, "s": AT, "f": 10, "l": 20,
        "t": [{"k": "outcome:survey", "n": 2, "a": 8.5, "w": -0.25, "s": true}],
        "v": 2, "p": 0.9, "m": ["young"], "r": 4, "x": 3, "u": AT + 30, "z": 20_260_930,
        "e": {"rounds": 3.0}, "y": {"net": 1.5}, "a": {"i": "all", "v": 31.0},
    });
    let plain = ["u", "o", "c", "j"]
        .map(|kind| json!({"k": kind, "i": "xl", "g": "test", "c": "app", "d": 20_260_922, "s": AT + 1}));

    let experiments = parse(
        &json!([{"experiment": "x", "arm": "as-is", "since": AT, "shown": 3, "clicked": 2, "accepted": 1}]),
    );
    let results = parse(&json!({
        "p": plain, "e": [7], "w": [full], "h": ["all"], "b": ["phone"], "o": [["xl", AT, true]], "a": [{"i": "all", "t": "spend", "v": 31.0}],
    }));
    let section = ExperimentsWithResults { experiments, results };
    check(
        &section,
        &[
            "04039196a178a561732d6973cf000001a0c4506c000302017f040002786c0f000003070bf4a0a91382b083c59868",
            "0002786c0f000103070bf4a0a91382b083c598680002786c0f000203070bf4a0a91382b083c598680002786c0f00",
            "0303070bf4a0a91382b083c598680211746573740d6170700107010103616c6c4fff7f0403070bf2a0a91380b083",
            "c5986802880901070f028855d01901281401130403013c0184a1a91381a6726f756e6473cb400800000000000081",
            "a36e6574cb3ff80000000000000117010003801f05256f7074696d697365640d736d73396f7574636f6d653a7375",
            "7276657915796f756e6709786c010d616c6c011570686f6e659193a2786ccf000001a0c4506c00c301011c157370",
            "656e6401801f",
        ],
    );
}
