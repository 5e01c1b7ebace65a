//! Call lists in CSV, and `import responses`.

use crate::harness::{Client, rapport, until};
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

const PLAYBOOK: &str = r#"
kpi: {active: clv}
tags: [{id: phone, type: string}, {id: name, type: string}]
channels:
  calls: {kind: file, path: calls.csv, to: t.phone, columns: [to, offer, content.text]}
  crm: {kind: file, path: orders.ndjson}
orders: [{id: renew, to: crm, done_when: taken}]
offers:
  - {id: renewal, value: {clv: "9"}, order: renew, content: {default: {text: "{{ t.name }},\nstay"}}}
suppress:
  - {on: rejected, scope: offer, then: forever}
  - {on: accepted, scope: offer, then: 30d}
  - {on: ignored, count: 2, within: 30d, scope: offer, then: 30d}
"#;
const HEADER: &str = "customer,contact_id,to,offer,content.text";

struct CallCentre {
    client: Client,
    cluster: TestCluster,
    site: Site,
}

impl CallCentre {
    fn start() -> Self {
        let options = NodeOptions { shard_count: 1, ..test_options() };
        let site =
            Site::new(Timestamp::parse("2027-03-01T09:00:00Z").unwrap(), options).with_playbook(PLAYBOOK);
        let cluster = site.start(1);
        let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
        until("the node to be ready", || (client.get("/readyz").status == 200).then_some(()));
        CallCentre { client, cluster, site }
    }

    /// Returns the contact id if the customer gets the offer.
    fn call(&self, customer: &str) -> Option<String> {
        let grant = |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"});
        let consents = json!([grant("marketing"), grant("profiling")]);
        self.client.json("PUT", &format!("/v1/customers/{customer}/consents"), &consents).ok();
        self.client.tag(customer, &json!({"phone": "+491705550100", "name": "=A1"})).ok();
        let decision = self
            .client
            .decide(customer, &json!({"channel": "calls", "direction": "outbound", "deliver": true}))
            .ok();
        self.cluster.settle().unwrap();
        decision["items"][0]["contact_id"].as_str().map(str::to_owned)
    }

    fn path(&self, file: &str) -> PathBuf {
        self.site.dir.path().join("n0").join(file)
    }

    fn lines(&self, file: &str) -> Vec<String> {
        self.cluster.settle().unwrap();
        let text = fs::read_to_string(self.path(file)).unwrap_or_default();
        text.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect()
    }

    /// The numbers of applied and unchanged rows, and the codes of rejected ones.
    fn import(&self, table: &str) -> Json {
        let result = self
            .client
            .send("POST", "/v1/imports/responses", &[("content-type", "text/csv")], table.as_bytes())
            .ok();
        let codes =
            Vec::from_iter(result["rejected"].as_array().into_iter().flatten().map(|row| &row["code"]));
        json!([result["applied"], result["unchanged"], codes])
    }

    fn stop(self) {
        drop(self.client);
        self.cluster.stop().unwrap();
    }
}

#[test]
fn a_call_list_has_one_header_and_loses_erased_customers() {
    let centre = CallCentre::start();
    let call = |id: &str| format!("{id},{},+491705550100,renewal,\"'=A1, stay\"", centre.call(id).unwrap());
    let ann = call("ann");
    let anna = call("anna");
    assert_eq!(centre.lines("calls.csv"), [HEADER, ann.as_str(), anna.as_str()]);
    centre.client.send("DELETE", "/v1/customers/ann", &[], b"").ok();
    assert_eq!(centre.lines("calls.csv"), [HEADER, anna.as_str()]);

    fs::write(centre.path("calls.csv"), "customer,contact_id,to\n").unwrap();
    let bob = call("bob");
    assert_eq!(centre.lines("calls.csv").len(), 1, "the row waits while the file has other columns");
    fs::remove_file(centre.path("calls.csv")).unwrap();
    centre.site.clock.advance(Duration::from_secs(120));
    assert_eq!(centre.lines("calls.csv"), [HEADER, bob.as_str()]);
    centre.stop();
}

#[test]
fn an_imported_result_orders_once_or_is_rejected_with_the_reason() {
    let centre = CallCentre::start();
    let row =
        |id: &str| format!("customer,contact_id,response\n{id},{},accepted\n", centre.call(id).unwrap());
    let punctual = row("ann");
    let late = row("bob");
    let file = centre.site.dir.path().join("results.csv");
    fs::write(&file, &punctual).unwrap();
    rapport(&["import", "responses", file.to_str().unwrap(), "--server", centre.client.server()])
        .assert_success();
    assert_eq!(centre.import(&(punctual + "bob,c-0,accepted\n")), json!([0, 1, ["unknown_contact"]]));
    assert_eq!(centre.lines("orders.ndjson").len(), 1);
    centre.site.clock.advance(Duration::from_secs(15 * 86_400));
    assert_eq!(centre.import(&late), json!([0, 0, ["expired"]]));
    assert_eq!(centre.lines("orders.ndjson").len(), 1);
    centre.stop();
}

#[test]
fn a_call_list_comes_back_with_a_column_of_results() {
    let centre = CallCentre::start();
    for customer in ["ann", "bob", "cem"] {
        centre.call(customer).unwrap();
    }
    let list = centre.lines("calls.csv");
    let with_column = |cells: [&str; 4]| {
        String::from_iter(list.iter().zip(cells).map(|(row, cell)| format!("{row},{cell}\n")))
    };
    assert_eq!(centre.import(&with_column(["response", "Accepted", "REJECTED", ""])), json!([2, 0, []]));
    assert_eq!(centre.lines("orders.ndjson").len(), 1);

    let manual = include_str!("../../docs/how-to/work-with-a-call-centre.md");
    let mapping = manual.rsplit("```yaml\n").next().and_then(|rest| rest.split("```").next()).unwrap();
    let [file, mapping_file] = ["results.csv", "results.yaml"]
        .map(|name| centre.site.dir.path().join(name).to_str().unwrap().to_owned());
    fs::write(&file, with_column(["result", "", "", "SALE"])).unwrap();
    fs::write(&mapping_file, mapping).unwrap();
    let output = rapport(&[
        "import",
        "responses",
        &file,
        "--mapping",
        &mapping_file,
        "--server",
        centre.client.server(),
    ]);
    assert!(
        output.stdout.contains("1 in = 1 applied") && output.stderr.contains("are skipped (2)"),
        "{output:?}"
    );
    assert_eq!(centre.lines("orders.ndjson").len(), 2);
    centre.stop();
}

#[test]
fn imported_history_suppresses_from_its_own_time_and_places_no_order() {
    let centre = CallCentre::start();
    let history = "customer,offer,response,at\n\
                   ann,renewal,rejected,2020-01-01\n\
                   bob,renewal,accepted,2027-02-20\n\
                   cem,renewal,accepted,2027-01-20\n\
                   dan,renewal,ignored,2027-02-20\n\
                   dan,renewl,rejected,2027-02-20\n\
                   dan,renewal,rejected,2028-01-01\n";
    assert_eq!(centre.import(history), json!([4, 0, ["unknown_offer", "time_in_future"]]));
    assert_eq!(centre.import(history), json!([0, 4, ["unknown_offer", "time_in_future"]]));
    assert_eq!(["ann", "bob", "cem", "dan"].map(|id| centre.call(id).is_some()), [false, false, true, true]);
    assert!(centre.lines("orders.ndjson").is_empty());
    centre.stop();
}
