//! Opt-outs through a node whose clock is behind that of the node which has just recorded the opposite.

use super::site::{HOUR, MINUTE, OptOutFixture, ok};
use super::table::{Customer, OPT_OUTS, RULES};
use crate::{Json, json};
use std::time::Duration;
use storage::faulty::{Fault, Operation};

const SKEW: Duration = Duration::from_secs(4);

fn marketing(state: &str, channel: &str, at: Option<&str>) -> Json {
    json!([{"purpose": "marketing", "channel": channel, "state": state, "at": at}])
}

#[test]
fn every_undated_opt_out_takes_effect_through_a_slow_node() {
    // Each customer is owned once by the slow node, and once by the other.
    for slow in [0, 1] {
        let (site, fast_client, fast_clock) = OptOutFixture::start_with_skew(RULES, slow, SKEW);
        let advance = |time| [&site.clock, &fast_clock].map(|clock| clock.advance(time));

        let mut customers = Vec::new();
        for (ix, (name, opt_out)) in OPT_OUTS.iter().enumerate() {
            let id = (*name).to_owned();
            let number = format!("+491701{ix:06}");
            site.add(&id, &number);
            let customer = Customer { welcome: site.send(&id, "sms"), id, number };

            let grant = marketing("granted", "sms", Some(&fast_clock.clock()().to_string()));
            ok(&fast_client.json("PUT", &format!("/v1/customers/{name}/consents"), &grant));
            ok(&fast_client.json("POST", "/v1/blocklists/dnd", &json!({"remove": [customer.number]})));
            advance(Duration::from_secs(1));
            opt_out(&site, &customer);
            customers.push(customer.id);
        }

        advance(HOUR * 24 * 8);
        customers.retain(|customer| site.withheld_reason(customer, "sms").is_none());
        assert_eq!(customers, ["none"], "n{slow} is slow");
    }
}

#[test]
fn a_blocklist_entry_through_a_slow_node_overrides_an_earlier_removal() {
    let (site, fast_client, _) = OptOutFixture::start_with_skew(RULES, 0, HOUR);
    let change = |list: &str, body: Json| site.call("POST", &format!("/v1/blocklists/{list}"), &body);
    let remove = |list: &str, number: &str| {
        ok(&fast_client.json("POST", &format!("/v1/blocklists/{list}"), &json!({"remove": [number]})));
    };
    let is_listed = |list: &str, number: &str| {
        change(&format!("{list}/lookup"), json!({"address": number}))["listed"] == true
    };

    remove("dnd", "+491701000001");
    // A later change by the slow clock must not hide how far the versions have advanced.
    change("dnd", json!({"add": ["+491701000002"]}));
    let load = change("dnd/loads", Json::Null)["load"].take();
    change("dnd", json!({"add": ["+491701000001"], "load": load}));
    change(&format!("dnd/loads/{load}/commit"), Json::Null);
    assert!(is_listed("dnd", "+491701000001"), "after a load");

    for list in ["dnd", "suppression"] {
        remove(list, "+491701000003");
        remove(list, "+491701000003");
        change(list, json!({"add": ["+491701000003"]}));
        assert!(is_listed(list, "+491701000003"), "{list}");
    }
}

#[test]
fn a_stop_overrides_a_start_and_a_grant_that_a_fast_clock_has_dated() {
    let site = OptOutFixture::start("marketing", "");
    let reply = |id: &str, text: &str, at: Option<&str>| {
        site.call_for(
            "ann",
            "POST",
            "/replies",
            &json!({"reply_id": id, "channel": "sms", "text": text, "at": at}),
        )
    };
    let soon = Some("2031-03-10T12:05:00Z");
    site.add("ann", "+491701234567");
    reply("r1", "STOP", None);
    reply("r2", "START", soon);
    let grant = json!([{"purpose": "telesales", "channel": "sms", "state": "granted", "at": soon}]);
    site.call_for("ann", "PUT", "/consents", &grant);

    site.clock.advance(MINUTE);
    reply("r3", "STOP", None);

    site.clock.advance(HOUR);
    let permitted = site.client.get("/v1/customers/ann/consents").json()["permitted"].take();
    assert_eq!([&permitted["marketing"]["sms"], &permitted["telesales"]["sms"]], [false, false]);
    let lookup = site.call("POST", "/v1/blocklists/suppression/lookup", &json!({"address": "+491701234567"}));
    assert_eq!(lookup["listed"], true);
}

#[test]
fn the_routers_retry_of_an_undated_opt_out_adds_no_second_record() {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", "+491701234567");
    let clock = site.clock.clone();
    let mut faults = vec![Fault::ApplyThenUnknown];
    site.store.set_fault_policy(move |call| {
        if call.operation != Operation::Save {
            return Fault::Pass;
        }
        clock.advance(MINUTE);
        faults.pop().unwrap_or(Fault::Pass)
    });

    site.call_for("ann", "PUT", "/consents", &marketing("withdrawn", "sms", None));

    let history = site.client.get("/v1/customers/ann/consents").json()["history"].take();
    let withdrawals = history.as_array().unwrap().iter().filter(|record| record["state"] == "withdrawn");
    assert_eq!(Vec::from_iter(withdrawals.map(|record| &record["at"])), ["2031-03-10T12:00:00Z"]);
}

#[test]
fn a_response_says_that_a_dated_opt_out_is_superseded() {
    let site = OptOutFixture::start("marketing", "");
    let put = |records: Json| site.call_for("ann", "PUT", "/consents", &records)["superseded"].take();
    let earlier = "2031-03-10T11:59:56Z";
    assert_eq!(put(marketing("granted", "sms", Some("2031-03-10T11:59:59Z"))), Json::Null);

    for channel in ["sms", "any", "every channel"] {
        assert_eq!(put(marketing("withdrawn", channel, Some(earlier))), true, "{channel}");
    }
    assert_eq!(put(marketing("withdrawn", "mail", Some(earlier))), Json::Null);

    let context = json!({"consent": {"categoryPreferences": {"marketing": false}}});
    let call = json!({"userId": "ann", "timestamp": earlier, "context": context});
    assert_eq!(site.call("POST", "/segment/v1/identify", &call)["superseded"], true);

    let stop = json!({"reply_id": "r1", "channel": "sms", "text": "STOP", "at": earlier});
    let reply = site.call_for("ann", "POST", "/replies", &stop);
    assert!(reply["detail"].as_str().is_some_and(|detail| detail.contains("supersedes")), "{reply}");

    assert_eq!(put(marketing("withdrawn", "any", None)), Json::Null);
}
