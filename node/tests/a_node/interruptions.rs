//! Requests whose store fails at each of their writes: the error says what may have been applied, and a retry completes them.

use crate::opt_outs::site::{OptOutFixture, ok};
use crate::{Json, Reply, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::StoreError;
use storage::faulty::{Fault, Operation};

const PROFILES: &str = "/tmf-api/privacyManagement/v4/partyPrivacyProfile";
const WRITES_MAX: usize = 40;

/// Two customers of one attempt.
struct Pair {
    ann: String,
    bob: String,
    number: String,
}

impl Pair {
    fn new(site: &OptOutFixture, serial: usize) -> Pair {
        let pair = Pair {
            ann: format!("ann{serial}"),
            bob: format!("bob{serial}"),
            number: format!("+491701{serial:06}"),
        };
        site.add(&pair.ann, &pair.number);
        site.tag(&pair.bob, &json!({"gets": "sale"}));
        pair
    }

    fn send(&self, site: &OptOutFixture, method: &str, path: &str, body: &Json) -> Reply {
        site.client.json(method, &format!("/v1/customers/{}{path}", self.ann), body)
    }

    fn merge(&self, site: &OptOutFixture) -> Reply {
        self.send(site, "POST", "/merge", &json!({"from": self.bob, "merge_id": "m1"}))
    }

    fn alias(&self, site: &OptOutFixture, method: &str) -> Reply {
        self.send(site, method, &format!("/aliases/of-{}", self.ann), &json!({}))
    }
}

type Request = fn(&OptOutFixture, &Pair) -> Reply;

fn unavailable() -> Fault {
    Fault::FailBefore(StoreError::Unavailable("the store is down".into()))
}

/// Lets `writes` writes pass, and injects `fault` into the next. After that, the store is down. Returns a flag that is set once a customer
/// may have changed.
fn fail_after(site: &OptOutFixture, writes: usize, fault: Fault) -> Arc<AtomicBool> {
    use Operation::{DeletePartition, Erase, Save, WriteRecord, WriteRows};
    let may_have_changed = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&may_have_changed);
    let mut script = std::iter::repeat_n(Fault::Pass, writes).chain([fault]).peekable();
    site.store.set_fault_policy(move |call| {
        if script.peek().is_none() {
            return unavailable();
        }
        if !matches!(call.operation, Save | Erase | WriteRows | WriteRecord | DeletePartition) {
            return Fault::Pass;
        }
        let fault = script.next().unwrap();
        if call.customer.is_some() && !matches!(fault, Fault::FailBefore(_) | Fault::Busy) {
            flag.store(true, Ordering::Release);
        }
        fault
    });
    may_have_changed
}

/// The code of the response, or of its row that can be retried.
fn error_code(reply: &Reply) -> Option<Json> {
    let body: Json = serde_json::from_slice(&reply.body).unwrap_or_default();
    if reply.status >= 400 {
        assert!(matches!(reply.status, 429 | 503), "{reply}");
        return Some(body["code"].clone());
    }
    let row = body["rejected"].as_array()?.iter().find(|row| row["retryable"] == true)?;
    Some(row["code"].clone())
}

/// Fails the request in every way at every write, each time for new customers. `verify` runs after the retry.
fn check(prepare: Option<Request>, request: Request, verify: fn(&OptOutFixture, &Pair)) {
    let site = OptOutFixture::start("marketing", "blocklists: [{id: dnd, kind: phone, channels: [sms]}]\n");
    let faults = [unavailable(), Fault::Busy, Fault::SkipThenUnknown, Fault::ApplyThenUnknown];
    for (fault_ix, fault) in faults.iter().enumerate() {
        for writes in 0.. {
            assert!(writes < WRITES_MAX, "the request never succeeds");
            let pair = Pair::new(&site, fault_ix * WRITES_MAX + writes);
            if let Some(prepare) = prepare {
                ok(&prepare(&site, &pair));
            }

            let may_have_changed = fail_after(&site, writes, fault.clone());
            let reply = request(&site, &pair);
            site.store.heal();
            let Some(code) = error_code(&reply) else {
                assert!(writes > 0, "the request writes nothing: {reply}");
                break;
            };
            let case = format!("{fault:?} after {writes} writes");
            assert!(code == "maybe_applied" || !may_have_changed.load(Ordering::Acquire), "{case}: {reply}");

            let retry = request(&site, &pair);
            assert!(retry.status < 300 && error_code(&retry).is_none(), "retry of {case}: {retry}");
            verify(&site, &pair);
        }
    }
}

fn assert_resolves(site: &OptOutFixture, id: &str, customer: &str) {
    assert_eq!(site.view(id)["customer"], customer);
}

fn assert_opted_out(site: &OptOutFixture, pair: &Pair) {
    assert!(site.withheld_reason(&pair.ann, "sms").is_some());
}

#[test]
fn an_error_after_an_attempt_in_doubt_says_maybe_applied() {
    let withdraw: Request = |site, pair| {
        pair.send(
            site,
            "PUT",
            "/consents",
            &json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]),
        )
    };
    check(None, withdraw, assert_opted_out);
}

#[test]
fn an_error_before_any_effect_says_that_nothing_was_applied() {
    let site = OptOutFixture::start("marketing", "");
    let pair = Pair::new(&site, 0);
    for (fault, status, code) in [(unavailable(), 503, "unavailable"), (Fault::Busy, 429, "overloaded")] {
        site.store.queue(Operation::Save, fault);
        let reply = pair.merge(&site);
        assert_eq!((reply.status, reply.json()["code"].take()), (status, json!(code)));
    }
}

#[test]
fn an_error_after_a_write_of_a_record_says_maybe_applied() {
    let site = OptOutFixture::start("marketing", "blocklists: [{id: dnd, kind: phone, channels: [sms]}]\n");
    for fault in [Fault::Pass, Fault::ApplyThenUnknown] {
        let mut faults = vec![fault];
        site.store.set_fault_policy(move |call| match call.record {
            _ if faults.is_empty() => unavailable(),
            // Background jobs write other records.
            Some("blocklists") => faults.remove(0),
            _ => Fault::Pass,
        });
        let reply = site.client.json("POST", "/v1/blocklists/dnd/loads", &Json::Null);
        assert_eq!(error_code(&reply), Some(json!("maybe_applied")), "{reply}");
    }
}

#[test]
fn a_merge_can_be_retried_after_a_failure_at_any_step() {
    check(None, |site, pair| pair.merge(site), |site, pair| assert_resolves(site, &pair.bob, &pair.ann));
}

#[test]
fn an_unmerge_can_be_retried_after_a_failure_at_any_step() {
    check(
        Some(|site, pair| pair.merge(site)),
        |site, pair| pair.send(site, "POST", "/unmerge", &json!({"merge_id": "m1"})),
        |site, pair| assert_resolves(site, &pair.bob, &pair.bob),
    );
}

#[test]
fn interrupted_changes_of_aliases_say_maybe_applied() {
    let add: Request = |site, pair| pair.alias(site, "PUT");
    let import: Request = |site, pair| {
        let line = json!({"customer": pair.ann, "alias": format!("of-{}", pair.ann)});
        // With a line that is rejected for another reason, the response has status 200.
        site.client.lines("/v1/imports/aliases", &format!("{line}\n{{}}\n"))
    };
    for request in [add, import] {
        check(None, request, |site, pair| assert_resolves(site, &format!("of-{}", pair.ann), &pair.ann));
    }
    check(
        Some(add),
        |site, pair| pair.alias(site, "DELETE"),
        |site, pair| {
            assert_ne!(site.view(&format!("of-{}", pair.ann))["customer"], pair.ann);
        },
    );
}

#[test]
fn an_interrupted_sign_in_says_maybe_applied() {
    check(
        Some(|site, pair| {
            let call = json!({"anonymousId": format!("browser-{}", pair.ann), "traits": {"gets": "sale"}});
            site.client.json("POST", "/segment/v1/identify", &call)
        }),
        |site, pair| {
            let call = json!({"messageId": "m1", "userId": pair.ann, "anonymousId": format!("browser-{}", pair.ann)});
            site.client.json("POST", "/segment/v1/identify", &call)
        },
        |site, pair| assert_resolves(site, &format!("browser-{}", pair.ann), &pair.ann),
    );
}

#[test]
fn an_interrupted_erasure_says_maybe_applied() {
    check(
        Some(|site, pair| pair.merge(site)),
        |site, pair| pair.send(site, "DELETE", "", &Json::Null),
        |site, pair| assert_eq!(site.view(&pair.ann)["consents"], json!([])),
    );
}

#[test]
fn interrupted_opt_outs_say_maybe_applied() {
    let requests: [Request; 5] = [
        |site, pair| {
            pair.send(site, "POST", "/replies", &json!({"reply_id": "r1", "channel": "sms", "text": "STOP"}))
        },
        |site, pair| {
            site.client.send("POST", &format!("/v1/customers/{}/erasure-request", pair.ann), &[], b"")
        },
        |site, pair| site.client.json("POST", "/v1/blocklists/dnd", &json!({"add": [pair.number]})),
        |site, pair| {
            let line =
                json!({"customer": pair.ann, "purpose": "marketing", "channel": "sms", "state": "withdrawn"});
            site.client.lines("/v1/imports/consents", &format!("{line}\n{{}}\n"))
        },
        |site, pair| {
            let characteristic = json!({"name": "sms", "privacyUsagePurpose": "marketing", "value": "No"});
            let profile = json!({"agreedByParty": {"id": pair.ann}, "partyPrivacyProfileSpecification": {"id": "marketing-consent"},
                                 "partyPrivacyProfileCharacteristic": [characteristic]});
            site.client.json("POST", PROFILES, &profile)
        },
    ];
    for request in requests {
        check(None, request, assert_opted_out);
    }
}
