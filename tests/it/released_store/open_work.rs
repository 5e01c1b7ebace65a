//! Work that one release begins and another finishes: `tests/data/released/open-work/requests.txt`.
//!
//! The released stores and the upgrade drill both use it.

use super::frozen_clock::assert_same;
use super::responses::RecordedResponse;
use super::{released, replay_all};
use crate::harness::wait::Deadline;
use crate::harness::{Client, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::PathBuf;

pub const LINKS_URL: &str = "https://go.example";
/// The messages of the channel `courier`, in a node's data directory.
pub const SENT_FILE: &str = "courier.ndjson";
/// The campaign's customers.
const NUMBERS: Range<u32> = 10..30;
const BLOCKLISTED: u32 = 29;
const AUDIT_PAGES_MAX: usize = 100;

pub struct OpenWork {
    /// The value of `$ID`.
    pub id: &'static str,
    /// Of the release that began the work, to the GET requests.
    pub responses: Vec<RecordedResponse>,
    pub data_dirs: Vec<PathBuf>,
}

impl OpenWork {
    /// `wait_for_playbook` returns when a publication has reached all nodes.
    pub fn begin(
        client: &Client,
        id: &'static str,
        data_dirs: Vec<PathBuf>,
        wait_for_playbook: impl Fn(),
    ) -> OpenWork {
        let text = fs::read_to_string(released().join("open-work/requests.txt")).unwrap();
        let text = text.replace("\n ", " ").replace("$ID", id);
        let mut responses = Vec::new();
        for line in text.lines().filter(|line| line.starts_with(char::is_uppercase)) {
            for number in if line.contains("$N") { NUMBERS } else { 0..1 } {
                responses.extend(send_request(client, &line.replace("$N", &number.to_string())));
            }
            if line.starts_with("POST /v1/playbooks") {
                wait_for_playbook();
            }
        }
        OpenWork { id, responses, data_dirs }
    }

    /// A newer release may add fields to the responses.
    pub fn assert_read_by_newer_release(&self, client: &Client) {
        for RecordedResponse { path, body } in &self.responses {
            assert_same(path, &client.get(path).ok(), body);
        }
    }

    /// An older release may lack fields of the responses.
    pub fn assert_read_by_older_release(&self, client: &Client) {
        for RecordedResponse { path, body } in &self.responses {
            assert_same(path, body, &client.get(path).ok());
        }
    }

    pub fn finish(&self, client: &Client) {
        self.finish_edited_journey(client);
        self.accept_removed_offer(client);
        self.complete_order(client);
        self.issue_last_voucher(client);
        self.follow_link(client);
        self.release_message(client);
        self.finish_campaign(client);
        self.use_drafts(client);
        self.find_audit_entries(client);
        replay_all(client, &self.name("leaver"));
    }

    fn finish_edited_journey(&self, client: &Client) {
        let name = self.name("edited");
        let active = client.get(&format!("/v1/journeys?journey={name}")).ok()["version"].take();
        assert_eq!(client.view(&self.name("newcomer"))["journeys"][0]["version"], active);
        assert_ne!(client.view(&name)["journeys"][0]["version"], active);
        let kind = format!("{}.ready", self.id);
        client.send_event(
            &json!({"specversion": "1.0", "id": "1", "source": "/test", "type": kind, "subject": name}),
        );
        assert_eq!(self.wait_for_text(&name), "First version");
    }

    fn accept_removed_offer(&self, client: &Client) {
        let name = self.name("removed");
        let decision = client.decisions(&name)[0]["decision_id"].take();
        let acceptance = json!({"decision_id": decision, "offer": name, "response": "accepted"});
        let response = client.respond(&name, &acceptance).ok();
        assert_eq!(response["order"]["order"], self.name("credit"), "{response}");
        replay_all(client, &name);
    }

    fn complete_order(&self, client: &Client) {
        let customer = self.name("order");
        let order = client.view(&customer)["orders"][0]["order_id"].take();
        let path = format!("/v1/customers/{customer}/orders/{}", order.as_str().expect("an open order"));
        client.json("POST", &path, &json!({"state": "done"})).ok();
        assert_eq!(self.wait_for_text(&customer), "Credited");
    }

    fn issue_last_voucher(&self, client: &Client) {
        client.tag(&self.name("latecomer"), &json!({format!("{}_journey", self.id): "voucher"})).ok();
        let mut codes = ["voucher", "latecomer"].map(|suffix| {
            until("a code", || {
                client.view(&self.name(suffix))["orders"][0]["code"].as_str().map(str::to_owned)
            })
        });
        codes.sort();
        assert_eq!(codes, ["CODE-1", "CODE-2"]);
    }

    fn follow_link(&self, client: &Client) {
        let customer = self.name("link");
        let redirect =
            client.get(self.wait_for_text(&customer).strip_prefix(LINKS_URL).expect("a short link"));
        assert_eq!(redirect.header("location"), format!("https://shop.example/{}", self.id));
        until("the click", || (client.view(&customer)["contacts"][0]["state"] == "clicked").then_some(()));
    }

    fn release_message(&self, client: &Client) {
        let name = self.name("held");
        assert!(self.messages(&name).is_empty());
        client.send("DELETE", &format!("/v1/holds/journey:{name}"), &[], b"").ok();
        assert_eq!(self.wait_for_text(&name), "Released");
    }

    fn finish_campaign(&self, client: &Client) {
        let name = self.name("run");
        let show = || client.get(&format!("/v1/campaigns/{name}")).ok();
        let run = show();
        let faster = json!({"run": name, "channel": run["channel"], "offers": run["offers"], "segment": run["segment"], "rate": 100});
        client.json("POST", "/v1/campaigns", &faster).ok();
        client.send("DELETE", &format!("/v1/holds/run:{name}"), &[], b"").ok();
        let run = until("the run to end", || Some(show()).filter(|run| run["state"] == "ended"));
        assert_eq!(run["counts"]["delivered"], NUMBERS.len() - 1, "{run}");
        for number in NUMBERS {
            let customer = self.name(&number.to_string());
            if number == BLOCKLISTED {
                assert!(self.messages(&customer).is_empty());
            } else {
                assert_eq!(self.wait_for_text(&customer), "Sale");
                self.assert_only_last_decision_sent(client, &customer);
            }
            client.get(&format!("/v1/customers/{customer}/export")).ok();
        }
        let lookup = format!("/v1/blocklists/{}/lookup", self.name("dnd"));
        let address = format!("+4917055501{BLOCKLISTED}");
        assert_eq!(client.json("POST", &lookup, &json!({"address": address})).ok()["listed"], true);
        until("the run's report", || (show()["messages"]["sent"] == NUMBERS.len() - 1).then_some(()));
    }

    /// The pause may catch a message between its decision and its gateway. If the playbook then changes, that message is cancelled and
    /// decided again. No other reason justifies a second decision.
    fn assert_only_last_decision_sent(&self, client: &Client, customer: &str) {
        replay_all(client, customer);
        let decisions = client.decisions(customer);
        let (last, earlier) = decisions.split_first().expect("a decision");
        assert_eq!(last["items"][0]["contact_id"], self.messages(customer)[0]["contact_id"], "{decisions:?}");
        assert!(earlier.len() <= 1, "{decisions:?}");
        let Some(first) = earlier.first() else { return };
        assert_ne!(first["playbook"], last["playbook"], "{decisions:?}");
        let id = first["decision_id"].as_str().expect("an id");
        let trace = client.get(&format!("/v1/customers/{customer}/explain/{id}")).ok();
        let is_replaced =
            |step: &Json| step["detail"].as_str().is_some_and(|text| text.starts_with("decided_again"));
        assert!(trace["steps"].as_array().expect("a list").iter().any(is_replaced), "{trace}");
        assert!(trace["message"]["state"] == "cancelled" && trace["message"]["sent_at"].is_null(), "{trace}");
        println!("the paused message of {customer} was decided again: {}", trace["steps"]);
    }

    fn use_drafts(&self, client: &Client) {
        let name = self.name("draft");
        let submitted = client.json("POST", &format!("/v1/campaign-drafts/{name}/submit"), &json!({})).ok();
        assert_eq!(submitted["campaign"]["budget"], 5);
        client.json("POST", &format!("/v1/drafts/{name}/publish"), &json!({})).ok();
        let tags = client.get("/v1/playbooks/active").ok()["tags"].take();
        assert!(tags.as_array().expect("a list").contains(&json!(format!("{}_drafted", self.id))), "{tags}");
    }

    fn find_audit_entries(&self, client: &Client) {
        let mut missing = vec!["editDraft", "saveCampaignDraft"];
        let mut cursor = String::new();
        for _ in 0..AUDIT_PAGES_MAX {
            let page = client.get(&format!("/v1/audit?changes=true&limit=1000{cursor}")).ok();
            for entry in page["entries"].as_array().expect("a list") {
                missing
                    .retain(|operation| entry["what"] != *operation || entry["about"] != self.name("draft"));
            }
            let Some(next) = page["next_cursor"].as_str() else { break };
            cursor = format!("&cursor={next}");
        }
        assert!(missing.is_empty(), "the audit log lacks {missing:?}");
    }

    /// The text of the customer's only message, which may have been sent more than once.
    fn wait_for_text(&self, customer: &str) -> String {
        // After a long pause, sending takes up to six minutes to resume.
        let deadline = Deadline::after_s(480);
        while self.messages(customer).is_empty() {
            deadline.pause(&format!("a message to {customer}"));
        }

        let messages = self.messages(customer);
        let contacts = BTreeSet::from_iter(messages.iter().map(|message| message["contact_id"].as_str()));
        assert_eq!(contacts.len(), 1, "{messages:?}");
        messages[0]["content"]["text"].as_str().expect("a text").to_owned()
    }

    fn messages(&self, customer: &str) -> Vec<Json> {
        // A node may have sent nothing yet, or be in the middle of a line.
        let files = self.data_dirs.iter().filter_map(|dir| fs::read_to_string(dir.join(SENT_FILE)).ok());
        let text = Vec::from_iter(files).join("\n");
        let messages = text.lines().filter_map(|line| serde_json::from_str::<Json>(line).ok());
        messages.filter(|message| message["customer"] == customer).collect()
    }

    fn name(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.id)
    }
}

/// Returns the response if the request is a GET.
fn send_request(client: &Client, line: &str) -> Option<RecordedResponse> {
    let (method, rest) = line.split_once(' ').expect("a method and a path");
    let (path, argument) = rest.split_once(' ').unwrap_or((rest, ""));
    match method {
        "GET" => return Some(RecordedResponse { path: path.to_owned(), body: client.get(path).ok() }),
        "AWAIT" => until(line, || {
            client.get(path).ok().pointer(argument).filter(|value| !value.is_null() && **value != 0).map(drop)
        }),
        _ => {
            let reply =
                client.send(method, path, &[("content-type", "application/json")], argument.as_bytes());
            assert!(reply.status < 300, "{method} {path}: {reply}");
        }
    }
    None
}
