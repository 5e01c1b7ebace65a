//! A prepaid pilot from a playbook alone: recharge files come in, texts leave over SMPP, and bonuses are posted as XML.

use crate::cluster::Fleet;
use crate::harness::smsc::Smsc;
use crate::harness::{Client, FAILOVER, Home, Node, rapport, until};
use crate::http_channel::system::System;
use crate::playbooks::active;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const CUSTOMERS: usize = 60;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
tags: [{id: msisdn, type: string}, {id: usual_recharge, type: number}]
events: [{type: recharge, data: {amount: number}, updates: [{tag: usual_recharge, set: data.amount}]}]
sources:
  - id: recharges
    kind: folder
    path: FOLDER
    pattern: "*.csv"
    settle: 1s
    mapping: {header: false, names: [msisdn, amount], customer: msisdn, columns: {amount: {field: amount}}, constants: {type: recharge}}
channels:
  sms: {SMSC, to: t.msisdn, sender: Telco, rate: 20, timeout: 3s, retry_first: 6s, retry_most: 6s}
  ocs:
    kind: http
    to: t.msisdn
    url: OCS
    headers: {content-type: text/xml}
    body: "<credit><to>{{ to }}</to><amount>{{ data.bonus }}</amount></credit>"
    success: {body_contains: "<code>0</code>"}
    delivery: at_most_once
orders: [{id: bonus, to: ocs, done_when: taken, data: {bonus: "data.amount / 4"}}]
offers:
  - id: recharge-and-get
    title: Recharge and get
    value: {clv: 1}
    channels: [sms]
    content: {sms: {text: "Recharge {{ target }} within three days and get a quarter on top."}}
    accepted_by: {event: recharge, sum: data.amount, at_least: "t.usual_recharge * 1.5", within: 3d}
    order: bonus
holdouts: [{id: control, share: 0.3, salt: pilot}]
outcomes: [{id: recharged, on: recharge, amount: data.amount}]
explore: {start: 0, steady: 0, ramp: 1d}
"#;

struct Pilot {
    smsc: Smsc,
    charging: System,
    folder: PathBuf,
}

#[test]
fn a_pilot_runs_from_a_playbook_on_one_node() {
    tests::needs!("npm");
    let home = Home::new();
    let pilot = Pilot::new(home.path());
    let node = home.with_settings(&[("RAPPORT_ALLOWED_PATHS", pilot.folder.to_str().unwrap())]).start();
    pilot.publish(&node);
    pilot.launch(node.client());
    pilot.finish(node.client(), 0);
}

#[test]
#[ignore = "long"]
fn a_pilot_on_three_nodes_outlives_the_owner_of_the_bind() {
    tests::needs!("cql", "npm");
    let shared = tempfile::tempdir().unwrap();
    let pilot = Pilot::new(shared.path());
    let mut fleet = Fleet::with(
        &["n1", "n2", "n3"],
        &[FAILOVER, ("RAPPORT_ALLOWED_PATHS", pilot.folder.to_str().unwrap())],
    );
    pilot.publish(fleet.node(0));
    let published = active(fleet.node(0).client());
    until("every node to have the playbook", || {
        fleet.running().all(|node| active(node.client()) == published).then_some(())
    });
    let holds_bind = |node: &Node| node.client().get("/metrics").to_string().contains("node_smpp_binds 1");
    let owner = until("a node to hold the bind", || (0..3).find(|place| holds_bind(fleet.node(*place))));
    let client = fleet.node((owner + 1) % 3).client().clone();
    pilot.launch(&client);
    until("some texts to be submitted", || (pilot.smsc.texts().len() >= 10).then_some(()));
    fleet.take(owner).kill();
    // A text in flight at the kill is not sent again.
    pilot.finish(&client, 10);
}

fn numbers() -> impl Iterator<Item = String> {
    (0..CUSTOMERS).map(|place| format!("4917012345{place:02}"))
}

impl Pilot {
    fn new(dir: &Path) -> Pilot {
        let folder = dir.join("incoming");
        fs::create_dir(&folder).unwrap();
        let charging = System::start(|_| Some((200, "<code>0</code>".to_owned())));
        Pilot { smsc: Smsc::start(&json!({"binds": 1, "receipts": "after"})), charging, folder }
    }

    fn publish(&self, node: &Node) {
        let dir = self.folder.with_file_name("pilot");
        fs::create_dir(&dir).unwrap();
        let playbook = PLAYBOOK.replace("SMSC", &self.smsc.channel()).replace("OCS", &self.charging.url);
        fs::write(dir.join("all.yaml"), playbook.replace("FOLDER", self.folder.to_str().unwrap())).unwrap();
        rapport(&["playbook", "apply", dir.to_str().unwrap(), "--no-preflight", "--server", node.server()])
            .assert_success();
    }

    /// Drops a file in which each of these customers recharges this amount, and waits until it is applied.
    fn recharge(&self, client: &Client, numbers: &[String], amount: u32) {
        let rows: Vec<String> = numbers.iter().map(|number| format!("{number};{amount}\n")).collect();
        fs::write(self.folder.join(format!("{amount}.csv")), rows.concat()).unwrap();
        for number in numbers {
            until("the recharge to be applied", || {
                let view = client.try_get(&format!("/v1/customers/{number}")).ok()?.json();
                (view["tags"]["usual_recharge"]["value"].as_f64() == Some(amount.into())).then_some(())
            });
        }
    }

    fn launch(&self, client: &Client) {
        for number in numbers() {
            client.grant(&number);
            client.tag(&number, &json!({"msisdn": format!("+{number}")})).ok();
        }
        self.recharge(client, &numbers().collect::<Vec<_>>(), 10);
        client.json("POST", "/v1/campaigns", &json!({"run": "bonus", "channel": "sms", "rate": 20})).ok();
    }

    fn finish(&self, client: &Client, lost_max: usize) {
        until("the run to end", || {
            let run = client.try_get("/v1/campaigns/bonus").ok()?.json();
            (run["state"] == "ended").then_some(())
        });
        let mut reached = Vec::new();
        let mut control = Vec::new();
        let mut lost = 0;
        for number in numbers() {
            until(&format!("the text to {number} to be settled"), || {
                let view = client.try_get(&format!("/v1/customers/{number}")).ok()?.json();
                match view["contacts"].as_array()?.first() {
                    None => control.push(number.clone()),
                    Some(contact) if contact["state"] == "delivered" => reached.push(number.clone()),
                    Some(_) if view["outbox"]["unsent"][0]["code"] == "doubtful" => lost += 1,
                    Some(_) => return None,
                }
                Some(())
            });
        }
        assert!(
            lost <= lost_max && (10..30).contains(&control.len()),
            "{lost} lost, {} held out",
            control.len()
        );
        let texts = self.smsc.texts();
        assert_eq!(texts.iter().map(|text| &text.to).collect::<BTreeSet<_>>().len(), texts.len());
        assert!(
            texts
                .iter()
                .all(|text| text.text.starts_with("Recharge 15 within") && !control.contains(&text.to))
        );

        let (leaver, buyers) = reached.split_first().unwrap();
        self.smsc.reply(leaver, "STOP");
        let refused = client.decide(leaver, &json!({"channel": "sms", "direction": "outbound"})).ok();
        assert_eq!(refused["withheld"][0]["code"], "consent", "{refused}");

        // One of the control group recharges as much, and the buyers do so twice.
        self.recharge(client, &[buyers, &control[..1]].concat(), 20);
        self.recharge(client, buyers, 40);
        for buyer in buyers {
            until("the bonus to be done", || {
                (client.view(buyer)["orders"][0]["state"] == "done").then_some(())
            });
        }
        let mut posted: Vec<String> =
            self.charging.requests().into_iter().map(|request| request.body).collect();
        posted.sort();
        let credit = |buyer: &String| format!("<credit><to>+{buyer}</to><amount>5</amount></credit>");
        assert_eq!(posted, buyers.iter().map(credit).collect::<Vec<_>>());

        let (treated, held_out) = until("the report to count all recharges", || {
            let report = client.try_get("/v1/reports/campaign/bonus").ok()?.json();
            let group = |is_control: bool| {
                report["groups"]
                    .as_array()?
                    .iter()
                    .find(|group| (group["id"] == "control") == is_control)
                    .cloned()
            };
            let treated = group(false)?;
            let held_out = group(true)?;
            let counts = [&treated, &held_out].map(|group| group["outcomes"]["recharged"]["count"].clone());
            (counts == [json!(buyers.len()), json!(1)]).then_some((treated, held_out))
        });
        assert_eq!(held_out["customers"], control.len());
        assert_eq!(treated["responses"]["accepted"]["count"], buyers.len());
        assert!(
            treated["outcomes"]["recharged"]["lift"].as_f64().is_some_and(|lift| lift > 0.5),
            "{treated}"
        );
    }
}
