//! What the store sees: the requests of an erasure, the bytes of a write, and the documents of earlier releases.

use super::{
    CUSTOMERS, MESSAGES, PRODUCTS, PROFILES, RECOMMENDATIONS, START, TmfFixture, message, path, product,
};
use crate::{Json, json};
use playbook::Timestamp;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use storage::faulty::{Fault, Operation};
use storage::key_value::all_keys;
use storage::{KeyValueStore, Memory, RowRange, RowStore};

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
}

/// All rows and records: by partition and key, the value. Records have no partition.
fn contents(site: &TmfFixture) -> BTreeMap<(String, String), String> {
    block_on(async {
        let mut all = BTreeMap::new();
        for partition in site.store.scan_partitions(None, 100_000).await.unwrap() {
            for row in site.store.rows(RowRange::all(&partition), 0).await.unwrap() {
                all.insert((row.partition, row.key), String::from_utf8_lossy(&row.value).into_owned());
            }
        }
        for key in all_keys(&*site.store, "").await.unwrap() {
            let value = site.store.value(&key).await.unwrap().unwrap_or_default();
            all.insert((String::new(), key), value);
        }
        all
    })
}

fn assert_absent(site: &TmfFixture, text: &str) {
    for ((partition, key), value) in contents(site) {
        assert!(!format!("{partition} {key} {value}").contains(text), "{text} in {partition} {key}: {value}");
    }
}

/// The store's calls meanwhile, but for those by which jobs follow the fact log and the timers.
fn calls_during(site: &TmfFixture, work: impl FnOnce()) -> Vec<Operation> {
    let calls = Arc::<Mutex<Vec<Operation>>>::default();
    let seen = Arc::clone(&calls);
    site.store.set_fault_policy(move |call| {
        if ![Operation::Facts, Operation::Due].contains(&call.operation) {
            seen.lock().unwrap().push(call.operation);
        }
        Fault::Pass
    });
    work();
    site.store.heal();
    calls.lock().unwrap().clone()
}

/// Adds hubs that never answer.
fn add_hubs(site: &TmfFixture, apis: &[&str]) -> std::net::TcpListener {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    for api in apis {
        let callback = format!("http://{}/", silent.local_addr().unwrap());
        site.call("POST", &format!("/tmf-api/{api}/v4/hub"), &json!({"callback": callback}));
    }
    silent
}

#[test]
fn an_erasure_takes_at_most_sixty_store_requests() {
    let site = TmfFixture::start();
    let _hubs = add_hubs(&site, &["customerManagement", "productInventory"]);
    let erase = |n: usize| {
        let id = format!("subscriber-{n}");
        let merged = format!("merged-{n}");
        let number = format!("+4917012345{n}0");
        let customer = path("/v1/customers", &id);
        site.tag(&id, &json!({"msisdn": number}));
        for alias in [&number, &format!("{id}@example.com")] {
            site.call("PUT", &path(&format!("{customer}/aliases"), alias), &json!({}));
        }
        site.call("POST", PRODUCTS, &product(&format!("p{n}"), &merged, "data", "active"));
        site.call("POST", &format!("{customer}/merge"), &json!({"from": merged, "merge_id": "m"}));
        site.call("POST", PRODUCTS, &product(&format!("q{n}"), &id, "voice", "active"));
        site.call("POST", CUSTOMERS, &json!({"name": "Name", "engagedParty": {"id": id}}));
        for text in 0..20 {
            site.call("POST", MESSAGES, &message(&text.to_string(), &json!([{"phoneNumber": number}])));
        }
        let calls = calls_during(&site, || drop(site.call("DELETE", &customer, &Json::Null)));
        assert_absent(&site, &merged);
        calls
    };
    // Other jobs' calls are counted too, so the quietest run is the measure.
    let calls = (0..3).map(erase).min_by_key(Vec::len).unwrap();
    println!("{} requests: {calls:?}", calls.len());
    assert!(calls.len() <= 60, "{calls:?}");
}

#[test]
fn a_write_of_a_customer_moves_at_most_a_kilobyte_beside_it() {
    let site = TmfFixture::start();
    let post = |n: usize, name: &str| {
        let body = json!({"name": name, "engagedParty": {"id": format!("c{n}")}, "characteristic": [{"name": "age", "value": name.len()}]});
        site.call("POST", CUSTOMERS, &body);
    };
    (0..100).for_each(|n| post(n, "A name"));
    let measure = |n: usize| {
        let before = contents(&site);
        let calls = calls_during(&site, || post(n, "A corrected name"));
        let after = contents(&site);
        // What was replaced may have been read, so it counts as well. The audit writes by itself.
        let differing = |left: &BTreeMap<(String, String), String>, other: &BTreeMap<_, _>| -> usize {
            let rows = left.iter().filter(|(key, value)| {
                other.get(*key) != Some(*value) && !format!("{key:?}").contains("audit")
            });
            rows.map(|((partition, key), value)| partition.len() + key.len() + value.len()).sum()
        };
        let reads = calls.iter().filter(|call| [Operation::Rows, Operation::Record].contains(call)).count();
        (differing(&after, &before) + differing(&before, &after), reads)
    };
    let (bytes, reads): (Vec<usize>, Vec<usize>) = (0..5).map(measure).unzip();
    println!("bytes {bytes:?}, reads {reads:?}");
    assert!(*bytes.iter().min().unwrap() <= 1_024, "{bytes:?}");
    assert!(*reads.iter().min().unwrap() <= 2, "the resource and the list of hubs: {reads:?}");
}

#[test]
fn legacy_data_is_migrated_and_can_be_erased() {
    let store = Memory::default();
    let at_ms = Timestamp::parse(START).unwrap().ms() - 1_000;
    let spelled = "0170 1234567";
    let id = "+491701234567";
    let hub = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let kept = |id: &str, customers: &[&str], mut body: Json| {
        if !body.is_null() {
            body["id"] = json!(id);
        }
        json!({"id": id, "at_ms": at_ms, "customers": customers, "body": body})
    };
    let sim = |id: &str| kept(id, &[spelled], product("", spelled, "data", "active"));
    let notice = json!({"hub": "h", "id": "e1", "at": Timestamp::from_ms(at_ms), "resource": spelled, "customers": [spelled], "json": "{}"});
    let callback = format!("http://{}/", hub.local_addr().unwrap());
    let documents = [
        ("tmf-products-3", json!([sim("p1"), sim("p2"), kept("p3", &[], json!({"status": "active"}))])),
        (
            "tmf-customers-31",
            json!([kept(spelled, &[spelled], json!({"name": "Erika", "engagedParty": {"id": spelled}}))]),
        ),
        ("tmf-privacy-0", json!([kept("bob.consent", &["bob"], json!({"name": "Bob's"}))])),
        (
            "tmf-messages-7",
            json!([
                kept(
                    "bob.x-1",
                    &["bob", spelled],
                    message("Both", &json!([{"id": "bob"}, {"id": spelled, "name": "Erika"}]))
                ),
                kept("m-2", &[], message("By phone", &json!([{"phoneNumber": spelled}]))),
                kept("bob.x-3", &["bob"], Json::Null),
            ]),
        ),
        (
            "tmf-recommendations-1",
            json!([
                kept("look-1", &[], json!({"state": "done"})),
                kept(&format!("{spelled}.d-1"), &[spelled], Json::Null)
            ]),
        ),
        ("tmf-import-jobs-2", json!([kept("j-1", &[], json!({"status": "Succeeded"}))])),
        ("tmf-notices-0-5", json!([notice])),
        ("campaign rejects:forgotten", json!([{"customer": id, "code": "corrupt", "detail": "x"}])),
    ];
    let hubs = json!([{"id": "h", "slot": 0, "api": "customerManagement", "event_types": [], "callback": callback, "origin": "o"}]);
    for (key, value) in documents.iter().chain([&("tmf-hubs", hubs)]) {
        assert!(block_on(store.compare_and_set(key, None, &value.to_string())).unwrap());
    }
    let site = TmfFixture::start_on(store);
    assert_eq!(site.listed(PRODUCTS, "status", "active"), ["p1", "p2", "p3"]);
    assert_eq!(site.get(&path(CUSTOMERS, id))["name"], "Erika");
    assert_eq!(site.get(&path(PROFILES, "bob.consent"))["name"], "Bob's");
    assert_eq!(site.listed(MESSAGES, "messageType", "SMS"), ["bob.x-1", "m-2"]);
    assert_eq!(site.get(&path(MESSAGES, "bob.x-1"))["receiver"][1]["name"], "Erika");
    assert_eq!(site.listed(RECOMMENDATIONS, "state", "done"), ["look-1"]);
    assert_eq!(site.get("/tmf-api/productCatalogManagement/v4/importJob/j-1")["status"], "Succeeded");
    let export = site.get(&(path("/v1/customers", id) + "/export"));
    assert_eq!(export["adapters"]["campaign_rejects"][0]["run"], "forgotten");
    let stored = contents(&site);
    assert!(documents.iter().all(|(key, _)| !stored.contains_key(&(String::new(), (*key).to_owned()))));
    assert!(stored.keys().any(|(partition, _)| partition.starts_with("hubs/h/")));

    site.call("PATCH", &path(PRODUCTS, "p1"), &json!({"status": "active"}));
    site.call("DELETE", &path(PRODUCTS, "p1"), &Json::Null);
    assert_eq!(site.view(id)["products"], json!(["data"]), "the other product");
    site.call("DELETE", &path("/v1/customers", id), &Json::Null);
    assert_absent(&site, "1234567");
    assert_absent(&site, "Erika");
    assert_eq!(site.get(&path(MESSAGES, "bob.x-1"))["receiver"], json!([{"id": "bob"}]));
}
