//! Learning from imported purchases and responses: the run, its publication to all nodes, and the life of its table.

use crate::{Json, RawClient, json};
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use std::time::Duration;
use storage::LearnedTableStore;
use tests::harness::wait_until;

const HISTORY: &str = "/v1/learning/history";
const PLAYBOOK: &str = "
tenant: {zone: UTC, currency: EUR}
tags: [{id: has_film, type: bool}, {id: secret, type: bool, private: true}]
explore: {start: 0, steady: 0, ramp: 1d}
offers:
  - {id: film, value: {clv: 1}, rules: {applicable: \"!owns('film')\"}}
  - {id: mesh, value: {clv: 1}, rules: {applicable: \"!owns('mesh')\"}}
  - {id: router, value: {clv: 1}, rules: {applicable: \"!owns('router')\"}}
  - {id: tv, value: {clv: 1}, rules: {applicable: \"!owns('tv')\"}}
";
const BUYERS: usize = 240;
const DAY: Duration = Duration::from_secs(86_400);

fn new_site(playbook: &str) -> Site {
    let options = test_options();
    Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options).with_playbook(playbook)
}

fn start(site: &Site, count: usize) -> (TestCluster, Vec<RawClient>) {
    let cluster = site.start(count);
    let clients = Vec::from_iter(cluster.nodes.iter().map(|node| RawClient(node.address())));
    wait_until("all nodes are ready", || clients.iter().all(|client| client.get("/readyz").status == 200));
    (cluster, clients)
}

/// Repeats the import while shards are moving.
fn import(client: &RawClient, kind: &str, rows: impl Iterator<Item = Json>) {
    let lines = String::from_iter(rows.map(|row| format!("{row}\n")));
    wait_until("the rows are imported", || {
        client.lines(&format!("/v1/imports/{kind}"), &lines).json()["rejected_count"] == 0
    });
}

fn grant(client: &RawClient, purpose: &str, customers: impl Iterator<Item = String>) {
    let row =
        |customer| json!({"customer": customer, "purpose": purpose, "channel": "any", "state": "granted"});
    import(client, "consents", customers.map(row));
}

fn buyers() -> impl Iterator<Item = String> {
    (0..BUYERS).map(|number| format!("c{number}"))
}

/// Half of the buyers get `film` a month after `tv`, and the others `mesh` a month after `router`.
fn import_purchases(client: &RawClient) {
    let purchase = |customer: &str, product: &str, month: usize, day: usize| {
        let at =
            format!("{}-{:02}-{:02}T12:00:00Z", 2030 + (month + 2) / 12, (month + 2) % 12 + 1, day % 28 + 1);
        json!({"customer": customer, "product": product, "at": at})
    };
    let rows = buyers().enumerate().flat_map(|(number, customer)| {
        let [first, second] = [["tv", "film"], ["router", "mesh"]][number % 2];
        let month = number % 11;
        [purchase(&customer, first, month, number), purchase(&customer, second, month + 1, number)]
    });
    import(client, "purchases", rows);
    import(
        client,
        "purchases",
        [purchase("viewer", "tv", 11, 0), purchase("surfer", "router", 11, 0)].into_iter(),
    );
}

fn import_history(client: &RawClient) {
    import_purchases(client);
    let visitors = || ["viewer", "surfer"].map(String::from).into_iter();
    grant(client, "profiling", buyers().chain(visitors()));
    grant(client, "marketing", visitors());
}

fn await_end(client: &RawClient) -> Json {
    wait_until("the run ends", || {
        matches!(client.get(HISTORY).json()["state"].as_str(), Some("done" | "failed"))
    });
    client.get(HISTORY).json()
}

fn learn(client: &RawClient, request: &Json) -> Json {
    let started = client.json("POST", HISTORY, request).json();
    assert_eq!(started["state"], "running", "{started}");
    await_end(client)
}

fn refusal(client: &RawClient, request: &Json) -> (u16, Json) {
    let reply = client.json("POST", HISTORY, request);
    (reply.status, reply.json()["code"].take())
}

fn recommendations(client: &RawClient) -> [Json; 2] {
    ["viewer", "surfer"].map(|customer| {
        let path = format!("/v1/customers/{customer}/decisions");
        client.json("POST", &path, &json!({"channel": "app", "look": true})).json()["items"][0]["offer"]
            .take()
    })
}

fn learned_at(client: &RawClient) -> Json {
    client.get("/v1/learning").json()["history"]["learned_at"].clone()
}

fn history_tables(site: &Site) -> Vec<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let mut ids = runtime.block_on(site.store.learned_table_ids()).unwrap();
    ids.retain(|id| {
        let bytes = runtime.block_on(site.store.learned_table(id)).unwrap();
        bytes.is_some_and(|bytes| learning::history::HistoryTable::read(id, &bytes).is_ok())
    });
    ids
}

#[test]
fn a_dry_run_reports_the_first_places_that_would_move_to_the_best_seller() {
    let site = new_site(PLAYBOOK);
    let (_cluster, clients) = start(&site, 1);
    let client = &clients[0];
    for purpose in ["profiling", "marketing"] {
        grant(client, purpose, buyers());
    }
    let purchase =
        |(customer, product)| json!({"customer": customer, "product": product, "at": "2031-01-01T00:00:00Z"});
    import(
        client,
        "purchases",
        buyers().take(60).zip(["tv"; 60]).chain([("c0".to_owned(), "mesh")]).map(purchase),
    );

    let shifts = learn(client, &json!({"dry_run": true}))["report"]["first_places"].take();
    let shifts = shifts.as_array().unwrap();
    let (gain, loss) = (&shifts[0], &shifts[shifts.len() - 1]);
    assert_eq!(
        json!([gain["offer"], gain["after"], loss["offer"], loss["after"]]),
        json!(["tv", 0.75, "film", 0.0])
    );
    assert!(
        (0.15..0.35).contains(&gain["before"].as_f64().unwrap()),
        "four equal offers share the first places"
    );

    learn(client, &json!({}));
    for (page, offers_tv) in [("c100", true), ("c100?whole=yes", true), ("c1", false)] {
        let html = String::from_utf8(client.get(&format!("/console/customers/{page}")).body).unwrap();
        assert_eq!(html.contains("A best seller"), offers_tv, "{html}");
    }
}

#[test]
fn history_ranks_offers_before_any_outcome_and_is_learned_again_every_week() {
    let site = new_site(PLAYBOOK);
    let (cluster, clients) = start(&site, 1);
    let client = &clients[0];
    assert_eq!(client.get(HISTORY).status, 404);
    import_history(client);

    let dry_run = learn(client, &json!({"dry_run": true}));
    assert_eq!(dry_run["report"]["customers"], BUYERS + 2, "{dry_run}");
    assert_eq!(dry_run["report"]["first_places"], json!([]), "two customers are too few to report");
    cluster.catch_up().unwrap();
    assert_eq!([learned_at(client), dry_run["next_at"].clone()], [Json::Null, Json::Null]);

    let run = learn(client, &json!({}));
    assert_eq!(recommendations(client), ["film", "mesh"], "{run}");
    let learned = client.get("/v1/learning").json();
    assert_eq!(learned["history"]["purchases"], 2 * BUYERS + 2);
    assert!(learned["model"]["why"].as_str().unwrap().contains("learned from history"), "{learned}");
    assert_eq!(learned["model"]["fallback"], Json::Null);
    let decision = client.json("POST", "/v1/customers/viewer/decisions", &json!({"channel": "app"})).json();

    site.clock.advance(6 * DAY);
    cluster.catch_up().unwrap();
    assert_eq!(client.get(HISTORY).json()["run"], run["run"]);
    site.clock.advance(DAY);
    cluster.catch_up().unwrap();
    let weekly = await_end(client);
    assert_ne!(weekly["report"]["learned_at"], run["report"]["learned_at"]);
    assert_eq!(learned_at(client), weekly["report"]["learned_at"]);
    assert_eq!(history_tables(&site).len(), 2);
    cluster.stop().unwrap();

    let (cluster, clients) = start(&site, 1);
    cluster.catch_up().unwrap();
    assert_eq!(learned_at(&clients[0]), weekly["report"]["learned_at"]);
    let path = format!("/v1/customers/viewer/decisions/{}", decision["decision_id"].as_str().unwrap());
    assert_eq!(clients[0].get(&path).json()["replay_matches"], true);
    cluster.stop().unwrap();
}

/// Gives each buyer one product, by `has_film`, which is then exported truthfully or as false for all.
fn import_tastes(client: &RawClient, is_truthful: bool) {
    let customers = || (0..600).map(|number| (number, format!("c{number}")));
    grant(client, "profiling", customers().map(|(_, customer)| customer));
    let tags = |(number, customer): (usize, String)| json!({"customer": customer, "source": "crm", "set": {"has_film": is_truthful && number % 2 == 0}});
    import(client, "tags", customers().map(tags));
    let purchase = |(number, customer): (usize, String)| {
        let product = ["film", "mesh"][(number + usize::from(number % 7 == 0)) % 2];
        let at = format!("2031-{:02}-{:02}T12:00:00Z", 1 + number / 300, 1 + number / 11 % 27);
        json!({"customer": customer, "product": product, "at": at})
    };
    import(client, "purchases", customers().map(purchase));
}

#[test]
fn a_much_worse_weekly_model_is_held_back_twice_and_then_published_with_an_alert() {
    tests::isolate!();
    let site = new_site(PLAYBOOK);
    let (cluster, clients) = start(&site, 1);
    let client = &clients[0];
    let next_week = || {
        site.clock.advance(7 * DAY);
        cluster.catch_up().unwrap();
        await_end(client)
    };
    let attention = || {
        let items = client.get("/v1/attention").ok()["items"].take();
        Json::from_iter(items.as_array().unwrap().iter().map(|item| json!([item["reason"], item["failed"]])))
    };
    let metric = |name: &str| client.metric(&format!("node_history_{name}")).unwrap();
    let days = |name: &str| (metric(name) / DAY.as_secs_f64()).floor();

    import_tastes(client, true);
    let good = learn(client, &json!({}))["report"].take();
    assert!(good["newest_purchase_at"].as_str().unwrap().starts_with("2031-02-27"), "{good}");
    import_tastes(client, false);
    assert_eq!(next_week()["state"], "failed");
    assert_eq!((learned_at(client), attention()), (good["learned_at"].clone(), json!([["held_back", 1]])));
    assert_eq!(["model_age_seconds", "purchase_age_seconds"].map(days), [7.0, 18.0]);

    import_tastes(client, true);
    let good = next_week()["report"].take();
    assert_eq!((learned_at(client), attention()), (good["learned_at"].clone(), json!([])));

    import_tastes(client, false);
    for count in 1..=2 {
        let held_back = next_week();
        assert!(held_back["report"]["lost_lead"].as_f64() > Some(0.2), "{held_back}");
        learn(client, &json!({"dry_run": true}));
        assert_eq!(
            (learned_at(client), attention()),
            (good["learned_at"].clone(), json!([["held_back", count]]))
        );
    }
    let third = next_week()["report"].take();
    assert_eq!((learned_at(client), attention()), (third["learned_at"].clone(), json!([["degraded", 3]])));
    assert_eq!([metric("model_degraded"), days("model_age_seconds")], [1.0, 0.0]);

    // A run on request is published, whatever its lead.
    for is_truthful in [true, false] {
        site.clock.advance(DAY);
        import_tastes(client, is_truthful);
        let manual = learn(client, &json!({}))["report"].take();
        assert_eq!((learned_at(client), attention()), (manual["learned_at"].clone(), json!([])));
        assert_eq!(metric("model_degraded"), 0.0);
    }
    cluster.stop().unwrap();
}

#[test]
fn only_customers_who_consent_to_profiling_are_learned_from() {
    let site = new_site(PLAYBOOK);
    let (cluster, clients) = start(&site, 1);
    import_purchases(&clients[0]);

    let run = learn(&clients[0], &json!({}));
    assert_eq!(run["state"], "failed");
    assert!(run["detail"].as_str().unwrap().contains("rapport import purchases"), "{run}");

    grant(&clients[0], "profiling", buyers().take(200));
    assert_eq!(learn(&clients[0], &json!({}))["report"]["customers"], 200);
    cluster.stop().unwrap();
}

#[test]
fn a_tag_that_records_the_response_is_left_out_unless_it_is_kept() {
    let site = new_site(PLAYBOOK);
    let (cluster, clients) = start(&site, 1);
    let client = &clients[0];
    let customers = || (0..600).map(|number| (format!("c{number}"), number % 3 == 0));
    grant(client, "profiling", customers().map(|(customer, _)| customer));
    let tags =
        |(customer, accepts)| json!({"customer": customer, "source": "crm", "set": {"has_film": accepts}});
    import(client, "tags", customers().map(tags));
    let response = |(customer, accepts)| {
        let response = if accepts { "accepted" } else { "rejected" };
        json!({"customer": customer, "offer": "film", "response": response, "at": "2031-01-10T12:00:00Z"})
    };
    import(client, "responses", customers().map(response));

    let run = learn(client, &json!({}));
    assert_eq!(run["report"]["left_out"][0]["tag"], "has_film", "{run}");
    assert_eq!(refusal(client, &json!({"keep_tags": ["secret"]})), (422, json!("unknown_tag")));
    let kept = learn(client, &json!({"keep_tags": ["has_film"]}));
    assert!(kept["report"]["response_auc"].as_f64() > Some(0.95), "{kept}");

    site.clock.advance(7 * DAY);
    cluster.catch_up().unwrap();
    let weekly = await_end(client);
    assert_ne!(weekly["run"], kept["run"]);
    assert_eq!(weekly["report"]["left_out"], json!([]));
    cluster.stop().unwrap();
}

#[test]
fn a_run_excludes_others_survives_a_restart_and_reaches_all_nodes() {
    let site = new_site(PLAYBOOK);
    let (cluster, clients) = start(&site, 1);
    import_history(&clients[0]);
    cluster.cancel_job("learning_history");
    let started = clients[0].json("POST", HISTORY, &json!({})).json();
    assert_eq!(refusal(&clients[0], &json!({"dry_run": true})), (409, json!("history_running")));
    cluster.stop().unwrap();

    let (cluster, clients) = start(&site, 1);
    assert_eq!(await_end(&clients[0])["run"], started["run"]);
    assert_eq!(recommendations(&clients[0]), ["film", "mesh"]);
    cluster.stop().unwrap();

    let site = new_site(PLAYBOOK);
    let (cluster, clients) = start(&site, 2);
    import_history(&clients[0]);
    let run = learn(&clients[1], &json!({}));
    for client in &clients {
        assert_eq!(await_end(client), run);
        assert_eq!(learned_at(client), run["report"]["learned_at"]);
    }
    cluster.stop().unwrap();
}

#[test]
fn a_history_table_is_kept_while_it_is_in_use_and_deleted_after_its_decisions() {
    let mut site = new_site(PLAYBOOK);
    site.options.decision_rows_days = 35;
    let (cluster, clients) = start(&site, 1);
    import_history(&clients[0]);
    learn(&clients[0], &json!({}));
    let first = history_tables(&site);
    let outlive_decisions = |cluster: &TestCluster| {
        cluster.cancel_job("learning_history");
        for _ in 0..4 {
            site.clock.advance(10 * DAY);
            cluster.catch_up().unwrap();
        }
    };

    outlive_decisions(&cluster);
    assert_eq!(history_tables(&site), first);
    cluster.stop().unwrap();

    let (cluster, clients) = start(&site, 1);
    cluster.catch_up().unwrap();
    await_end(&clients[0]);
    assert_eq!(history_tables(&site).len(), 2);
    outlive_decisions(&cluster);
    assert!(matches!(&history_tables(&site)[..], [second] if *second != first[0]));
    cluster.stop().unwrap();
}

#[test]
fn a_run_is_refused_while_learning_is_disabled() {
    let site = new_site(&format!("{PLAYBOOK}learning: {{enabled: false}}"));
    let (cluster, clients) = start(&site, 1);
    assert_eq!(refusal(&clients[0], &json!({})), (409, json!("learning_disabled")));
    cluster.stop().unwrap();
}

#[test]
fn a_wrong_history_and_its_model_are_removed() {
    let site = new_site(PLAYBOOK);
    let (cluster, clients) = start(&site, 2);
    let client = &clients[0];
    let items = || {
        let decision = client
            .json("POST", "/v1/customers/viewer/decisions", &json!({"channel": "app", "look": true}))
            .json();
        Vec::from_iter(
            decision["items"].as_array().unwrap().iter().map(|item| json!([item["offer"], item["reasons"]])),
        )
    };
    import_history(client);
    let unlearned = items();
    learn(client, &json!({}));
    // The other node may own the viewer, and loads a model a little later.
    wait_until("the model decides", || items() != unlearned);
    let learned = items();

    let customers = || buyers().chain(["viewer".to_owned()]);
    let wrong = || {
        customers()
            .map(|customer| json!({"customer": customer, "product": "router", "at": "2030-02-01T00:00:00Z"}))
    };
    import(client, "purchases", wrong());
    learn(client, &json!({}));
    assert_ne!(items(), learned);

    import(client, "purchases/remove", wrong());
    learn(client, &json!({}));
    wait_until("the list is as before the wrong import", || items() == learned);

    assert_eq!(client.send("DELETE", HISTORY, &[], b"").status, 200);
    wait_until("no node has the model", || clients.iter().all(|client| learned_at(client).is_null()));
    assert_eq!(items(), unlearned);
    assert_eq!(client.get(HISTORY).status, 404);
    cluster.stop().unwrap();
}
