//! History and fills through the API of a cluster, and the review of a new indicator.

use crate::fixture::{Setup, site};
use crate::opt_outs::site::ok;
use crate::{Json, Reply, json};
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use std::time::Duration;

const CUSTOMERS: usize = 8;

/// `keys` are those of the tag `spend`, which exists only with a `period`.
fn playbook(keys: &str, period: &str, more: &str) -> String {
    let (tag, update) = if period.is_empty() {
        Default::default()
    } else {
        (format!("{{id: spend, type: number{keys}}}"), format!("{{tag: spend, sum: data.amount, {period}}}"))
    };
    format!(
        "tags: [{{id: last_at, type: time}}, {tag}]
events: [{{type: recharge, data: {{amount: number}}, updates: [{{tag: last_at, set: event.time}}, {update}]}}]
offers: [{{id: bare, value: {{clv: 1}}}}]
journeys: [{{id: seen, purpose: service, entry: {{when: 'has(t.last_at)'}}, steps: [{{id: rest, wait: {{for: 90d}}, then: end}}]}}]
{more}"
    )
}

/// Each customer recharges 10 on each of the last days before 10 March.
fn import(setup: &Setup, query: &str, prefix: &str, days: i64) -> Reply {
    let start = Timestamp::parse("2031-03-10T08:00:00Z").unwrap();
    let mut table = "subject,id,type,time,amount\n".to_owned();
    for (day, customer) in (1..=days).flat_map(|day| (0..CUSTOMERS).map(move |customer| (day, customer))) {
        table += &format!("{prefix}{customer},{day},recharge,{},10\n", start.plus_ms(-day * DAY_MS));
    }
    setup.client().send(
        "POST",
        &format!("/v1/imports/events?{query}"),
        &[("content-type", "text/csv")],
        table.as_bytes(),
    )
}

fn views(setup: &Setup, prefix: &str) -> impl Iterator<Item = Json> {
    (0..CUSTOMERS).map(move |number| setup.client().get(&format!("/v1/customers/{prefix}{number}")).json())
}

fn refusal(setup: &Setup, text: &str) -> String {
    let reply = setup.client().json(
        "POST",
        "/v1/playbooks",
        &json!({"files": [{"name": "all.yaml", "text": text}], "activate": true}),
    );
    assert_eq!(reply.status, 409, "{}", reply.json());
    reply.json()["detail"].to_string()
}

#[test]
fn a_file_of_mostly_old_events_enters_no_journey() {
    let setup = Setup::start(site(&playbook("", "", "")), 2);
    for (prefix, query, days, entries) in
        [("a", "", 90, 0), ("b", "history=true", 9, 0), ("c", "", 9, 1), ("d", "history=false", 90, 1)]
    {
        assert_eq!(ok(&import(&setup, query, prefix, days)).json()["accepted"], days * CUSTOMERS as i64);
        for view in views(&setup, prefix) {
            assert_eq!(view["journeys"].as_array().unwrap().len(), entries, "{query} for {days} days");
        }
    }
}

#[test]
fn a_new_indicator_needs_since_and_is_filled_once_from_an_imported_file() {
    let setup = Setup::start(site(&playbook("", "", "")), 1);
    ok(&import(&setup, "", "a", 90));

    let since = ", since: 2031-03-11";
    let pause = "pauses: [{id: low, when: 't.spend < 5'}]";
    assert!(refusal(&setup, &playbook("", "days: 30", "")).contains("add `since: 2031-03-11`"));
    assert!(refusal(&setup, &playbook(", since: 2031-03-10", "days: 30", "")).contains("has passed"));
    assert!(refusal(&setup, &playbook(since, "days: 30", pause)).contains("pause low reads it"));
    setup.publish(&playbook(since, "days: 30", ""));

    let three_days = Duration::from_hours(72);
    setup.site.clock.advance(three_days);
    assert_eq!(ok(&import(&setup, "only=spend", "a", 90)).json()["accepted"], 90 * CUSTOMERS);
    assert_eq!(ok(&import(&setup, "only=spend", "gone", 1)).json()["rejected"][0]["code"], "unknown_subject");
    assert!(views(&setup, "a").all(|view| view["tags"]["spend"].is_null()));
    setup.site.clock.advance(three_days);
    assert_eq!(import(&setup, "only=spend", "a", 90).json()["code"], "import_stopped");

    let filled = format!("{since}, filled_from: 2030-12-10");
    setup.publish(&playbook(&filled, "days: 30", pause));
    views(&setup, "a").for_each(|view| assert_eq!(view["tags"]["spend"]["value"], 240.0, "{view}"));
    assert_eq!(import(&setup, "only=spend", "a", 1).json()["code"], "not_fillable");
    assert!(refusal(&setup, &playbook(&filled, "days: 60", "")).contains("declare a new tag"));
}

#[test]
fn the_console_adds_since_if_the_events_already_flow() {
    for (has_events, since) in [(true, json!("2031-03-11")), (false, Json::Null)] {
        let setup = Setup::start(
            site(&playbook("", "", "").replace("type: time}, ]", "type: time}, {id: spend, type: number}]")),
            1,
        );
        if has_events {
            ok(&import(&setup, "", "a", 3));
        }

        let fields = "do=publish&updates.1.tag=spend&updates.1.operation=sum&updates.1.value=data.amount&updates.1.days=30";
        let reply = post_form(&setup, "/console/settings/edit/events/recharge", fields);
        assert_eq!(reply.status, 303, "{}", String::from_utf8_lossy(&reply.body));
        assert_eq!(
            setup.client().get("/v1/playbooks/active/items/tags/spend").json()["item"]["since"],
            since
        );
    }
}

fn post_form(setup: &Setup, path: &str, fields: &str) -> Reply {
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];
    setup.client().send("POST", path, &headers, format!("form=f&once=1&{fields}").as_bytes())
}

#[test]
fn the_console_shows_how_an_indicator_and_an_unpublished_formula_are_distributed() {
    let setup =
        Setup::start(site(&playbook("}, {id: secret, type: number, private: true", "days: 30", "")), 1);
    for (prefix, days) in [("a", 1), ("b", 2), ("c", 2), ("d", 40)] {
        ok(&import(&setup, "", prefix, days));
    }
    let page = |path: &str, fields: &str| {
        let reply =
            post_form(&setup, &format!("/console/settings/{path}"), &format!("do=distribution&{fields}"));
        let page = setup.client().send("GET", reply.header("location"), &[("cookie", "rapport_form=f")], b"");
        String::from_utf8_lossy(&page.body).into_owned()
    };

    let event = page("edit/events/recharge", "");
    for expected in [
        "32 of 32 sampled customers have a value. The median is 20.",
        "The median is 1 days ago.",
        r#"<option value="data.amount">"#,
    ] {
        assert!(event.contains(expected), "{expected}: {event}");
    }
    assert!(page("new/tags", "name=Double&formula=t.spend*2").contains("The median is 40."));
    assert!(
        page("new/tags", "name=Leak&formula=t.secret").contains("Leak has no preview: secret is private")
    );
}

#[test]
fn the_console_adds_since_to_the_indicators_of_a_recipe() {
    let text = playbook("", "", "")
        .replace("type: recharge", "type: topup.completed")
        .replace("last_at", "last_topup_at");
    let setup = Setup::start(site(&text), 1);
    let event = json!({"specversion": "1.0", "id": "1", "source": "/ocs", "type": "topup.completed", "subject": "a", "data": {"amount": 5}});
    ok(&setup.client().json("POST", "/v1/events", &event));

    let reply =
        post_form(&setup, "/console/journeys/new/prepaid-life-cycle", "do=publish&accept_breaks=true");
    assert_eq!(reply.status, 303, "{}", String::from_utf8_lossy(&reply.body));
    let tag = setup.client().get("/v1/playbooks/active/items/tags/usual_topup").json();
    assert_eq!(tag["item"]["since"], "2031-03-11", "{tag}");
}
