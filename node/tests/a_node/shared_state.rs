//! Stock, recent events and the audit in a cluster, with a count of its store requests.

use crate::access::{ADMIN, call_with_token, start_with_auth, token};
use crate::fixture::{Setup, site};
use crate::{Json, PLAYBOOK, RawClient, event, json};
use std::sync::atomic::{AtomicUsize, Ordering};
use storage::faulty::Operation;
use storage::{QuotaStore, RowRange, RowStore};
use tests::harness::wait_until;

fn start(count: usize, playbook: &str) -> Setup {
    Setup::start(site(playbook), count)
}

fn wait<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(work)
}

fn with_stock(limit: usize, counts: &str) -> String {
    format!(
        "tags: [{{id: age, type: int}}]
channels: {{app: {{kind: inbound}}, shop: {{kind: file, path: orders.ndjson}}}}
orders: [{{id: ship, to: shop}}]
offers: [{{id: phone, title: A phone, purpose: service, value: {{clv: 1}}, channels: [app], order: ship}}]
caps: [{{id: stock, match: \"c.offer == 'phone'\", subject: offer_total, limit: {limit}, counts: {counts}}}]
"
    )
}

/// The id of a decision that shows the phone.
fn decide(client: &RawClient, customer: usize) -> Option<Json> {
    let reply =
        client.json("POST", &format!("/v1/customers/c{customer}/decisions"), &json!({"channel": "app"}));
    assert_eq!(reply.status, 200, "{}", String::from_utf8_lossy(&reply.body));
    let decision = reply.json();
    (decision["items"][0]["offer"] == "phone").then(|| decision["decision_id"].clone())
}

/// For how many of these customers a call succeeds, with 64 callers at once.
fn count(
    clients: &[RawClient],
    customers: std::ops::Range<usize>,
    call: impl Fn(&RawClient, usize) -> bool + Sync,
) -> usize {
    let next = AtomicUsize::new(customers.start);
    let succeeded = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for caller in 0..64 {
            let next = &next;
            let succeeded = &succeeded;
            let call = &call;
            scope.spawn(move || {
                let take =
                    || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|number| *number < customers.end);
                for customer in std::iter::from_fn(take) {
                    succeeded.fetch_add(
                        usize::from(call(&clients[caller % clients.len()], customer)),
                        Ordering::Relaxed,
                    );
                }
            });
        }
    });
    succeeded.into_inner()
}

#[test]
fn nobody_is_refused_while_a_tenth_of_a_stock_is_left_and_a_unit_takes_a_tenth_of_a_paxos_request() {
    let Setup { cluster, clients, site } = start(3, &with_stock(3_000, "shown"));
    let is_shown = |client: &RawClient, customer| decide(client, customer).is_some();
    assert_eq!(count(&clients, 0..200, is_shown), 200);
    assert_eq!(count(&clients, 200..2_700, is_shown), 2_500);
    let sold = 2_700 + count(&clients, 2_700..3_100, is_shown);
    cluster.stop().unwrap();
    let calls = [Operation::LeaseQuota, Operation::ReleaseQuota, Operation::GrantedQuota];
    let calls: u64 = calls.iter().map(|kind| site.store.calls(*kind)).sum();
    println!("{sold} units sold with {calls} calls");
    // Over CQL a call is one Paxos request, and another for each conflict.
    assert!(sold <= 3_000 && 2 * calls <= 300, "{sold} units, {calls} calls");
    assert_eq!(wait(site.store.granted_quota("stock@")), Ok(sold as u64), "a stop returns the rest");
}

#[test]
fn a_stock_that_counts_acceptances_is_sold_exactly() {
    let Setup { cluster, clients, site: _site } = start(2, &with_stock(50, "accepted"));
    let decisions: Vec<Json> =
        (0..120).map(|customer| decide(&clients[0], customer).expect("in stock")).collect();
    let accept = |client: &RawClient, customer: usize| {
        let yes = json!({"decision_id": decisions[customer], "offer": "phone", "response": "accepted", "response_id": "r"});
        client.json("POST", &format!("/v1/customers/c{customer}/responses"), &yes).json()
    };
    let sold = count(&clients, 0..120, |client, customer| {
        let first = accept(client, customer);
        let again = accept(client, customer);
        let orders =
            client.get(&format!("/v1/customers/c{customer}")).json()["orders"].as_array().map_or(0, Vec::len);
        let is_sold = first["applied"] == true;
        let codes = if is_sold {
            [Json::Null, json!("repeated")]
        } else {
            [json!("out_of_stock"), json!("out_of_stock")]
        };
        assert_eq!([first["code"].clone(), again["code"].clone()], codes, "{first}");
        assert_eq!((orders, first["order"].is_null()), (usize::from(is_sold), !is_sold), "{first}");
        is_sold
    });
    assert_eq!(sold, 50);
    assert_eq!(count(&clients, 200..220, |client, customer| decide(client, customer).is_some()), 0);
    cluster.stop().unwrap();
}

#[test]
fn a_budget_holds_on_two_nodes_and_reports_leave_out_failed_orders() {
    let playbook = with_stock(99, "accepted")
        .replace("to: shop", "to: shop, cost: '2.5', budget: {amount: 25}")
        .replace("purpose: service, value: {clv: 1}", "purpose: service, value: {clv: 120}, cost: 1")
        + "events: [{type: paid}]\noutcomes: [{id: paid, on: paid}]";
    let Setup { cluster, clients, site: _site } = start(2, &playbook);
    let order_paths = std::sync::Mutex::new(Vec::new());
    let sold = count(&clients, 0..30, |client, customer| {
        let path = format!("/v1/customers/c{customer}");
        let acceptance = json!({"decision_id": decide(client, customer), "response": "accepted"});
        let response = client.json("POST", &format!("{path}/responses"), &acceptance).ok();
        match response["order"]["order_id"].as_str() {
            Some(id) => order_paths.lock().unwrap().push(format!("{path}/orders/{id}")),
            None => assert_eq!(response["code"], "order_budget"),
        }
        response["applied"] == true
    });
    assert_eq!(sold, 10);

    let order_paths = order_paths.into_inner().unwrap();
    let client = &clients[0];
    for (state, reported, second, failed) in [("failed", 4, 1, 4), ("done", 1, 2, 3), ("done", 1, 3, 3)] {
        for path in &order_paths[..reported] {
            client
                .json("POST", path, &json!({"state": state, "at": format!("2031-03-10T12:00:0{second}Z")}))
                .ok();
        }
        cluster.catch_up().unwrap();
        let kpis = client.get("/v1/kpis").ok();
        let report = client.get("/v1/reports/offer/phone").ok();
        let sales = f64::from(10 - failed);
        let groups = report["groups"].as_array().unwrap();
        let sum_groups = |field: &str| groups.iter().map(|group| group[field].as_f64().unwrap()).sum::<f64>();
        for (field, expected) in [
            ("accepted", 10.0),
            ("orders", 10.0),
            ("failed_orders", f64::from(failed)),
            ("cost", sales * 3.5),
        ] {
            assert_eq!(
                [kpis["total"][field].as_f64(), Some(sum_groups(field))],
                [Some(expected); 2],
                "{field}"
            );
        }
        assert_eq!(json!(sum_groups("value")), json!(sales * 120.0));
    }
    cluster.stop().unwrap();
}

#[test]
fn an_erasure_removes_the_customer_from_the_recent_events_of_all_nodes() {
    let Setup { cluster, clients, site } = start(2, PLAYBOOK);
    let refuse = |client: &RawClient, id: &str, customer: &str| {
        let mut event = event(id, customer, 1.0);
        event["data"]["mb"] = json!("many");
        client.lines("/v1/events", &event.to_string());
    };
    let listed = |client: &RawClient, query: &str| {
        let events = client.get(&format!("/v1/events/recent{query}")).json()["events"].clone();
        let mut ids: Vec<String> =
            events.as_array().unwrap().iter().map(|event| event["id"].as_str().unwrap().into()).collect();
        ids.sort();
        ids
    };
    refuse(&clients[1], "stored", "ann-4917");
    refuse(&clients[1], "other", "bob");
    clients[1].lines("/v1/events", &json!({"specversion": "1.0", "id": "unread-ann-4917"}).to_string());
    cluster.catch_up().unwrap();
    assert_eq!(listed(&clients[0], ""), ["other", "stored", "unread-ann-4917"]);
    assert_eq!(listed(&clients[0], "?customer=ann-4917"), ["stored"]);
    refuse(&clients[0], "here", "ann-4917");
    refuse(&clients[1], "in memory", "ann-4917");

    assert_eq!(clients[0].send("DELETE", "/v1/customers/ann-4917", &[], b"").status, 200);
    clients.iter().for_each(|client| assert_eq!(listed(client, ""), ["other"]));
    cluster.catch_up().unwrap();
    assert_eq!(wait(site.store.rows(RowRange::all("recent-events/events"), 0)).unwrap().len(), 1);
    cluster.stop().unwrap();
}

/// A single node keeps its recent events in memory, so the difference is their part. The audit adds the three rows of one entry.
#[test]
fn recent_events_take_at_most_six_store_requests_of_an_erasure() {
    let [alone, together] = [1, 2].map(|nodes| {
        let Setup { cluster, clients, site } = start(nodes, PLAYBOOK);
        let requests = || site.store.calls(Operation::Rows) + site.store.calls(Operation::WriteRows);
        // The least of several, because jobs read and write rows too.
        let least = (0..5).map(|number| {
            clients[nodes - 1].lines("/v1/events", &event("e", &format!("c{number}"), 1.0).to_string());
            cluster.catch_up().unwrap();
            let before = requests();
            assert_eq!(clients[0].send("DELETE", &format!("/v1/customers/c{number}"), &[], b"").status, 200);
            requests() - before
        });
        let least = least.min().unwrap();
        cluster.stop().unwrap();
        least
    });
    assert!(together <= alone + 6, "{together} in a cluster, {alone} alone");
}

#[test]
fn export_lists_who_accessed_the_customer() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (_, agent) = token(&client, &json!({"name": "desk-7", "role": "agent"}));
    call_with_token(&client, ADMIN, "POST", "/v1/events", &event("e1", "ann", 1.0));
    for customer in ["ann", "bob"] {
        call_with_token(&client, &agent, "GET", &format!("/v1/customers/{customer}"), &Json::Null);
    }
    wait_until("the export has the look", || {
        let export = call_with_token(&client, ADMIN, "GET", "/v1/customers/ann/export", &Json::Null).json();
        let entries = export["adapters"]["audit"].as_array().unwrap();
        let looks: Vec<&Json> = entries.iter().filter(|entry| entry["who"] == "desk-7").collect();
        assert!(looks.len() <= 1 && looks.iter().all(|look| look["what"] == "showCustomer"), "{export}");
        looks.len() == 1
    });
    node.stop().unwrap();
}
