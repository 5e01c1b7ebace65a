//! A forwarded call loses its response, and something else happens before the router could repeat it.

use crate::fixture::{Setup, start};
use crate::{Json, RawClient, Reply, json};
use futures_util::FutureExt;
use node::harness::TestCluster;
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::wait_until;

#[test]
fn no_retry_undoes_a_denial_but_its_opt_outs_are_repeated() {
    let setup = start(2);
    let path = format!("/v1/customers/{}", customer_of_n0(&setup));
    let put =
        |node: usize, records: Json| setup.clients[node].json("PUT", &format!("{path}/consents"), &records);

    let grant = || put(1, json!([consent("marketing", "granted")]));
    let deny = || {
        put(0, json!([consent("marketing", "denied")])).ok();
        setup.site.clock.advance(std::time::Duration::from_secs(1));
    };
    assert_eq!(lose_response(&setup, grant, deny).json()["code"], "maybe_applied");
    assert_eq!(setup.client().get(&path).ok()["consents"][0]["state"], "denied");

    setup.store_of(0).queue(Operation::Save, Fault::SkipThenUnknown);
    let mixed = put(1, json!([consent("marketing", "granted"), consent("profiling", "withdrawn")]));
    assert_eq!(mixed.json()["code"], "maybe_applied");
    let consents = setup.client().get(&path).ok()["consents"].to_string();
    assert!(consents.contains("withdrawn") && !consents.contains("granted"), "{consents}");
    setup.cluster.stop().unwrap();
}

#[test]
fn no_retry_restores_a_removed_override() {
    let setup = start(2);
    let path = format!("/v1/customers/{}", customer_of_n0(&setup));
    let block = json!({
        "offer": "data-xl", "action": "block", "reason": "a test", "by": "desk", "expires_at": "2031-03-11T00:00:00Z",
    });

    let put = || setup.clients[1].json("PUT", &format!("{path}/overrides"), &block);
    let remove =
        || drop(setup.client().send("DELETE", &format!("{path}/overrides?offer=data-xl"), &[], b"").ok());
    let response = lose_response(&setup, put, remove);
    assert_eq!(setup.client().get(&path).ok()["overrides"], json!([]));
    assert_eq!(response.json()["code"], "maybe_applied");
    setup.cluster.stop().unwrap();
}

#[test]
fn no_retry_recreates_an_erased_customer_but_a_new_call_does() {
    let setup = start(2);
    let path = format!("/v1/customers/{}", customer_of_n0(&setup));
    let body = json!({"source": "crm", "as_of": "2031-03-10T12:00:00Z", "set": {"age": 41}});

    let patch = || setup.clients[1].json("PATCH", &format!("{path}/tags"), &body);
    let erase = || drop(setup.client().send("DELETE", &path, &[], b"").ok());
    let response = lose_response(&setup, patch, erase);
    assert_eq!(setup.client().get(&path).ok()["revision"], 0);
    assert_eq!(response.json()["code"], "maybe_applied");

    patch().ok();
    assert_eq!(setup.client().get(&path).ok()["revision"], 1);
    setup.cluster.stop().unwrap();
}

#[test]
fn a_customer_whose_queue_is_full_can_opt_out() {
    let records = json!([consent("marketing", "withdrawn")]);
    call_with_full_queue(|client| client.json("PUT", "/v1/customers/ann/consents", &records));
}

#[test]
fn a_customer_whose_queue_is_full_can_be_erased() {
    call_with_full_queue(|client| client.send("DELETE", "/v1/customers/ann", &[], b""));
}

#[test]
fn no_repeated_row_of_an_import_recreates_an_erased_customer() {
    let setup = start(2);
    let customer = customer_of_n0(&setup);
    let path = format!("/v1/customers/{customer}");
    let row =
        json!({"customer": customer, "source": "crm", "as_of": "2031-03-10T12:00:00Z", "set": {"age": 41}});

    let import = || setup.clients[1].lines("/v1/imports/tags", &row.to_string());
    let erase = || drop(setup.client().send("DELETE", &path, &[], b"").ok());
    let response = lose_response(&setup, import, erase);
    assert_eq!(setup.client().get(&path).ok()["revision"], 0);
    assert_eq!(response.json()["code"], "maybe_applied");
    setup.cluster.stop().unwrap();
}

fn call_with_full_queue(call: impl FnOnce(&RawClient) -> Reply + Send) {
    let setup = start(1);
    let client = setup.client();
    let gate = Gate::new();
    setup.store_of(0).queue(Operation::Save, Fault::HoldBefore(gate.clone()));

    std::thread::scope(|scope| {
        let body = |age| json!({"source": "crm", "set": {"age": age}});
        let patch =
            |age| scope.spawn(move || client.json("PATCH", "/v1/customers/ann/tags", &body(age)).status);
        let patches = Vec::from_iter((0..66).map(patch));
        wait_until("a call is refused", || patches.iter().any(|patch| patch.is_finished()));

        let response = scope.spawn(move || call(client));
        std::thread::sleep(std::time::Duration::from_millis(300));
        gate.open();
        assert_eq!(response.join().unwrap().status, 200);
        assert!(patches.into_iter().any(|patch| patch.join().unwrap() == 429));
    });
    setup.cluster.stop().unwrap();
}

fn consent(purpose: &str, state: &str) -> Json {
    json!({"purpose": purpose, "channel": "any", "state": state, "source": "app"})
}

/// An unused id whose shard `n0` owns.
fn customer_of_n0(setup: &Setup) -> String {
    let is_loaded_by_n0 = |id: &String| {
        let before = setup.store_of(0).calls(Operation::Load);
        setup.client().get(&format!("/v1/customers/{id}"));
        setup.store_of(0).calls(Operation::Load) > before
    };
    (0..100).map(|number| format!("c{number}")).find(is_loaded_by_n0).unwrap()
}

/// Cuts `n1` off once `n0` has saved its call, and reconnects it after `meanwhile`.
fn lose_response(setup: &Setup, call: impl FnOnce() -> Reply + Send, meanwhile: impl FnOnce()) -> Reply {
    let gate = Gate::new();
    setup.store_of(0).queue(Operation::Save, Fault::HoldAfter(gate.clone()));
    let address = TestCluster::peer_address(1);

    std::thread::scope(|scope| {
        let response = scope.spawn(call);
        wait_until("the call is saved", || gate.wait_for_arrival().now_or_never().is_some());
        setup.cluster.network.isolate(&address);
        wait_until("the connection is broken", || {
            setup.clients[1].get("/v1/cluster").json()["agreed"]["members"][0]["unreached"].is_string()
        });

        gate.open();
        meanwhile();
        setup.cluster.network.reconnect(&address);
        response.join().unwrap()
    })
}
