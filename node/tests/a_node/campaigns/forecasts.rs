//! A dry run's figures equal what the run then does.

use super::{DAY, Json, MORNING, NIGHT, Tenant, json, ok};
use proptest::prelude::*;
use proptest::sample::select;
use tests::harness::until;

const MORE: &str = r#"  push: {kind: webhook, url: "GATEWAY"}
preferred_channel: {order: [sms, push]}
"#;

/// Contact rules, and a campaign under them.
#[derive(Clone, Debug)]
struct Case {
    customers: usize,
    is_night: bool,
    /// The settings of the quiet hours, which cover only text messages.
    quiet_hours: &'static str,
    channel: &'static str,
    /// The number of customers on a blocklist.
    blocklisted: usize,
    /// Sections to add to the playbook.
    sections: Vec<&'static str>,
    is_pilot: bool,
    control_share: f64,
}

fn plain_case() -> Case {
    Case {
        customers: 10,
        is_night: false,
        quiet_hours: "defer, expire: 24h",
        channel: "sms",
        blocklisted: 0,
        sections: Vec::new(),
        is_pilot: false,
        control_share: 0.0,
    }
}

fn any_case() -> impl Strategy<Value = Case> {
    let quiet_hours = select(vec!["defer, expire: 24h", "defer, expire: 2h", "drop", "switch_channel"]);
    let sections = vec![
        "caps: [{id: one, match: \"c.purpose == 'marketing'\", limit: 1, window: {calendar: day}}]\n",
        "holdouts: [{id: few, share: 0.2, salt: a}]\n",
        "best_hour: {match: \"t.score > 12\", otherwise: 8}\n",
    ];
    let rules = (quiet_hours, 0..8usize, proptest::sample::subsequence(sections, 0..=3));
    let run =
        (any::<bool>(), select(vec!["sms", "preferred"]), prop::bool::weighted(0.2), select(vec![0.0, 0.3]));

    (rules, run).prop_map(
        |((quiet_hours, blocklisted, sections), (is_night, channel, is_pilot, control_share))| Case {
            customers: 20,
            is_night,
            quiet_hours,
            channel,
            blocklisted,
            sections,
            is_pilot,
            control_share,
        },
    )
}

/// A tenant at the time of the case. Customers with a score below 3 have had a message that day, and the last of 20 has no number.
fn prepare(case: &Case) -> Tenant {
    let tenant = Tenant::start(1, DAY, MORE);
    tenant.populate((1..=case.customers).map(|score| score as f64));
    tenant.begin("earlier", &json!({"segment": "t.score < 3"}));
    tenant.ended("earlier");
    tenant.settle(2);

    let mut sections = case.sections.concat();
    sections += "blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms]}]\n";
    sections += "use_cases: [{id: new, stage: pilot, share: 0.2}]\n";
    tenant.publish_with(&[
        ("tags: [", &format!("{sections}tags: [{{id: phone, type: string}}, ")),
        ("\"c.purpose == 'marketing'\", local", "\"c.channel == 'sms'\", local"),
        ("defer, expire: 24h", case.quiet_hours),
        ("sms: {kind: webhook,", "sms: {to: t.phone, kind: webhook,"),
        ("{id: sale,", if case.is_pilot { "{id: sale, use_case: new," } else { "{id: sale," }),
        ("{sms: {text: Hi}}", "{default: {text: Hi}}"),
    ]);

    for number in 0..case.customers.min(19) {
        let phone = format!("+4917055501{number:02}");
        let patch = json!({"source": "crm", "set": {"phone": phone}});
        ok(&tenant.client().json("PATCH", &format!("/v1/customers/c{number}/tags"), &patch));
        if number < case.blocklisted {
            tenant.post("/v1/blocklists/dnd", &json!({"add": [phone]}));
        }
    }

    if case.is_night {
        tenant.advance_to(NIGHT);
    }
    tenant
}

/// Compares both reach counts and the launch check with the run, and returns the number of messages that it sent.
fn check(case: &Case) -> u64 {
    let tenant = prepare(case);
    let earlier_messages = tenant.message_count();
    let body = json!({"run": "spring", "channel": case.channel, "offers": ["sale"], "control_share": case.control_share});

    let mut page = tenant.post("/v1/reach", &body);
    page["examples"] = json!([]);
    let id = tenant.post("/v1/reach/counts", &body)["job"]["id"].take();
    let reach = until("the count is complete", || {
        let mut count = tenant.client().get(&format!("/v1/reach/counts/{}", id.as_str().unwrap())).json();
        (count["job"]["state"] == "complete").then(|| count["reach"].take())
    });
    let launch = tenant.post("/v1/campaign-checks", &body);
    assert_eq!(page, reach, "{case:?}");

    // A run that waits for the morning defers nothing.
    let mut at_start = reach.clone();
    if tenant.begin("spring", &body)["waits_for"].is_object() {
        tenant.advance_to(MORNING);
        at_start["gets_now"] =
            at_start["out"].as_object_mut().unwrap().remove("quiet_hours").unwrap_or(json!(0));
    }
    let counts = tenant.ended("spring")["counts"].take();
    assert_eq!(
        [&at_start["customers"], &at_start["gets_now"], &at_start["out"]],
        [&counts["asked"], &counts["delivered"], &counts["reasons"]],
        "{case:?}"
    );

    // Quiet hours have ended by the morning, which is also the best hour.
    let sent_at_once = earlier_messages + counts["delivered"].as_u64().unwrap() as usize;
    until("the first messages arrive", || (tenant.message_count() >= sent_at_once).then_some(()));
    tenant.advance_to(MORNING);
    tenant.settle(case.customers);
    let sent = (tenant.message_count() - earlier_messages) as u64;
    let later: u64 = reach["later"].as_object().unwrap().values().filter_map(Json::as_u64).sum();
    assert_eq!(reach["gets_now"], sent - later, "{case:?}: {reach}");
    assert_eq!(
        [&launch["recipients"], &launch["deferred"], &launch["parts"]],
        [sent, later, sent],
        "{case:?}"
    );
    assert_eq!([&reach["parts"], &reach["later_parts"]], [sent - later, later], "{case:?}");

    tenant.stop();
    sent
}

#[test]
fn quiet_hours_that_switch_the_channel_exclude_nobody() {
    assert_eq!(check(&Case { is_night: true, quiet_hours: "switch_channel", ..plain_case() }), 10);
}

#[test]
fn customers_on_a_blocklist_are_excluded() {
    assert_eq!(check(&Case { blocklisted: 4, ..plain_case() }), 6);
}

#[test]
fn a_deferred_message_counts_unless_it_expires_first() {
    assert_eq!(check(&Case { is_night: true, ..plain_case() }), 10);

    let expiring = Case { is_night: true, quiet_hours: "defer, expire: 2h", ..plain_case() };
    assert_eq!(check(&expiring), 10, "the run waits");

    let by_attribute = "defer}, {match: 't.score > 0', local: ['21:00-08:15'], expire: 2h";
    assert_eq!(check(&Case { quiet_hours: by_attribute, ..expiring }), 0);
}

#[test]
fn a_hold_excludes_everybody_until_it_is_released() {
    let tenant = prepare(&plain_case());
    let body = json!({"run": "spring", "channel": "sms", "offers": ["sale"]});
    for (scope, id) in [("channel", "sms"), ("offer", "sale")] {
        tenant.hold(scope, id);
        assert_eq!(tenant.post("/v1/reach", &body)["out"], json!({"held": 10}), "{scope}");
        assert_eq!(tenant.post("/v1/campaign-checks", &body)["excluded"], json!({"held": 10}), "{scope}");
        tenant.release(&format!("{scope}:{id}"));
    }

    assert_eq!(tenant.post("/v1/reach", &body)["gets_now"], 10);
    tenant.stop();
}

#[test]
fn a_full_rollout_is_forecast_with_the_same_blocklists_and_channels() {
    let switching = Case { is_pilot: true, is_night: true, quiet_hours: "switch_channel", ..plain_case() };
    let blocklisted = Case { is_pilot: true, blocklisted: 4, ..plain_case() };
    for (case, would_get) in [(switching, 10), (blocklisted, 6)] {
        let tenant = prepare(&case);
        let reach = tenant.post("/v1/reach", &json!({"channel": "sms", "offers": ["sale"]}));
        assert_eq!([&reach["could_get"], &reach["would_get"]], [10, would_get], "{reach}");
        assert!(reach["out"]["not_rolled_out"].as_u64() > Some(0), "{reach}");
        tenant.stop();
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, max_shrink_iters: 0, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_forecast_equals_the_run_under_any_contact_rules(case in any_case()) {
        check(&case);
    }
}
