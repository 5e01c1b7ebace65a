//! Dated grants and opt-outs through every way in, in any order and zone, and the columns whose yes could be either.

use super::site::{OptOutFixture, ok};
use crate::{Json, Reply, json};
use node_api::url::encode;
use playbook::Timestamp;
use playbook::base::timestamp::MINUTE_MS;
use tests::rng::Rng;

/// Continues the fixture's channels.
const CHAT: &str = "  chat: {kind: http, url: 'http://127.0.0.1:9/', to: t.msisdn, sms: true, replies: {address: from, text: text, id: id, at: at}}\n";
/// With their offsets in minutes.
const ZONES: [(&str, i64); 4] =
    [("UTC", 0), ("Europe/Berlin", 60), ("Asia/Kolkata", 330), ("America/Lima", -300)];

struct Choice {
    /// The customer's id too.
    number: String,
    is_grant: bool,
    at: Timestamp,
    zone: (&'static str, i64),
}

impl Choice {
    fn either<'a>(&self, grant: &'a str, opt_out: &'a str) -> &'a str {
        if self.is_grant { grant } else { opt_out }
    }

    fn wall_clock(&self) -> Timestamp {
        self.at.plus_ms(self.zone.1 * MINUTE_MS)
    }

    fn local_time(&self) -> String {
        self.wall_clock().to_string().replace('Z', "")
    }

    fn time_with_offset(&self) -> String {
        format!("{}{:+03}:{:02}", self.local_time(), self.zone.1 / 60, self.zone.1 % 60)
    }

    fn id(&self, way: &str) -> String {
        format!("{way}{}-{}-{}", self.number, self.at.ms(), self.is_grant)
    }

    fn record(&self) -> Json {
        json!({"purpose": "marketing", "channel": "sms", "state": self.either("granted", "withdrawn"), "at": self.time_with_offset()})
    }
}

type Way = fn(&OptOutFixture, &Choice);

/// Folders and topics read rows as the tables here do. A START, which the last two send, undoes only a STOP.
const WAYS: [Way; 8] = [
    |site, choice| drop(site.call_for(&choice.number, "PUT", "/consents", &json!([choice.record()]))),
    |site, choice| {
        let mut line = choice.record();
        line["customer"] = choice.number.as_str().into();
        ok(&site.client.lines("/v1/imports/consents", &line.to_string()));
    },
    |site, choice| {
        let table = format!(
            "customer,state,at\n{},{},{}\n",
            choice.number,
            choice.either("yes", "no"),
            choice.local_time()
        );
        ok(&import(site, &table, &format!("zone: {}", choice.zone.0)));
    },
    |site, choice| {
        let table = format!(
            "customer,dnc,at\n{},{},{}\n",
            choice.number,
            !choice.is_grant,
            choice.wall_clock().ms() * 1000
        );
        let columns =
            "dnc: {field: state, values: {true: withdrawn, false: granted}}, at: {field: at, local: true}";
        ok(&import(site, &table, &format!("{{zone: {}, columns: {{{columns}}}}}", choice.zone.0)));
    },
    |site, choice| {
        let context = json!({"consent": {"categoryPreferences": {"marketing": choice.is_grant}}});
        let call = json!({"userId": choice.number, "event": "Segment Consent Preference Updated", "context": context,
            "timestamp": choice.time_with_offset()});
        site.call("POST", "/segment/v1/track", &call);
    },
    |site, choice| {
        let profile = json!({"agreedByParty": {"id": choice.number}, "status": "agreed", "validFor": {"startDateTime": choice.time_with_offset()},
            "partyPrivacyProfileCharacteristic": [{"name": "sms", "privacyUsagePurpose": "marketing", "value": choice.either("Yes", "No")}]});
        let event = json!({"eventId": choice.id("tmf"), "eventTime": choice.time_with_offset(), "event": {"partyPrivacyProfile": profile}});
        site.call("POST", "/tmf-api/privacyManagement/v4/listener/partyPrivacyProfileCreateEvent", &event);
    },
    |site, choice| {
        let reply = json!({"reply_id": choice.id("api"), "address": choice.number, "channel": "sms", "text": choice.either("START", "STOP"),
            "at": choice.time_with_offset()});
        site.call("POST", "/v1/replies", &reply);
    },
    |site, choice| {
        let reply = json!({"id": choice.id("chat"), "from": choice.number, "text": choice.either("START", "STOP"), "at": choice.at.ms() / 1000});
        ok(&site.client.json("POST", "/v1/channels/chat/callbacks", &reply));
    },
];
const FIRST_REPLY_WAY: usize = 6;

fn import(site: &OptOutFixture, table: &str, mapping: &str) -> Reply {
    let path = format!("/v1/imports/consents?mapping={}", encode(mapping));
    site.client.send("POST", &path, &[("content-type", "text/csv")], table.as_bytes())
}

fn new_choice(number: &str, is_grant: bool, half_hours: u64, zone: u64) -> Choice {
    let at = Timestamp::parse("2031-03-09T12:00:00Z").unwrap().plus_ms(half_hours as i64 * 30 * MINUTE_MS);
    Choice { number: number.to_owned(), is_grant, at, zone: ZONES[zone as usize] }
}

#[test]
fn no_grant_overrides_a_later_or_simultaneous_opt_out() {
    let site = OptOutFixture::start("marketing", CHAT);
    let mut checked = [0, 0];
    for seed in 0..60 {
        let mut rng = Rng::from_seed(seed);
        let number = format!("+49170123{seed:04}");
        site.add(&number, &number);
        let choices = [false, true, true, rng.percent(50)].map(|is_grant| {
            (new_choice(&number, is_grant, rng.below(5), rng.below(4)), rng.below(WAYS.len() as u64) as usize)
        });

        let mut pending = Vec::from_iter(choices.iter().chain(&choices[..2]));
        let mut sent = Vec::new();
        while !pending.is_empty() {
            let (choice, way) = pending.swap_remove(rng.below(pending.len() as u64) as usize);
            WAYS[*way](&site, choice);
            sent.push((way, choice.is_grant, choice.at.to_string()));
        }

        let opted_out_at =
            choices.iter().filter(|(choice, _)| !choice.is_grant).map(|(choice, _)| choice.at).max();
        let later_way =
            choices.iter().filter(|(choice, _)| Some(choice.at) > opted_out_at).map(|(_, way)| *way).min();
        if later_way.is_none_or(|way| way < FIRST_REPLY_WAY) {
            let has_consent = site.withheld_reason(&number, "sms").as_deref() != Some("consent");
            assert_eq!(has_consent, later_way.is_some(), "seed {seed}: {sent:?}");
            checked[usize::from(has_consent)] += 1;
        }
    }
    assert!(checked.iter().all(|count| *count >= 15), "{checked:?}");
}

#[test]
fn a_late_start_in_a_callback_undoes_no_newer_stop() {
    let site = OptOutFixture::start("marketing", CHAT);
    let number = "+491701234567";
    site.add(number, number);
    for (is_start, half_hours, expected) in [
        (false, 0, Some("consent")),
        (false, 2, Some("consent")),
        (true, 1, Some("consent")),
        (true, 3, None),
    ] {
        WAYS[7](&site, &new_choice(number, is_start, half_hours, 0));
        assert_eq!(site.withheld_reason(number, "sms").as_deref(), expected, "{half_hours}");
    }
}

#[test]
fn yes_in_a_column_of_opt_outs_grants_nothing() {
    let site = OptOutFixture::start("marketing", "");
    let load = |column: &str, keys: &str, day: u32| {
        let table = format!("customer,{column},at\nann,yes,2031-03-0{day}\n");
        import(&site, &table, &format!("columns: {{{column}: {{field: state, {keys}}}}}")).json()
    };

    let refusal = load("No adverts", "", 1);
    assert!(
        refusal["code"] == "import_stopped"
            && refusal["detail"].to_string().contains("values: {yes: withdrawn"),
        "{refusal}"
    );
    assert_eq!(site.view("ann")["revision"], 0);
    assert_eq!(load("No adverts", "values: {yes: withdrawn}", 2)["withdrawn"], 1);

    for (day, granted, undone) in [(1, None, None), (3, Some(1), Some(1)), (4, None, None)] {
        let answer = load("Newsletter", "", day);
        assert!(
            answer["found"].to_string().contains("warning: column Newsletter grants consent with yes"),
            "{answer}"
        );
        assert_eq!(
            [answer["granted"].as_u64(), answer["opt_outs_undone"].as_u64()],
            [granted, undone],
            "{day}"
        );
    }
}

#[test]
fn a_playbook_is_checked_for_ways_around_opt_outs() {
    let site = OptOutFixture::start("marketing", "");
    let publish = |more: &str| {
        let text =
            format!("tags: [{{id: phone, type: string}}]\noffers: [{{id: a, value: {{clv: 1}}}}]\n{more}");
        site.client.json("POST", "/v1/playbooks", &json!({"files": [{"name": "all.yaml", "text": text}]}))
    };
    let is_refused = |first: &str, keys: &str| {
        let channels = format!(
            "channels: {{{first}: {{kind: file, path: a, to: t.phone}}, text: {{kind: webhook, url: 'http://127.0.0.1:9/', to: t.phone, {keys}}}}}"
        );
        publish(&channels).json()["mistakes"].to_string().contains("channel text sends to the address of")
    };
    assert!(is_refused("sms", "") && is_refused("email", ""));
    assert!(!is_refused("sms", "sms: true") && !is_refused("sms", "sms: false") && !is_refused("push", ""));

    let refusal = publish(
        "sources: [{id: crm, kind: folder, path: crm, rows: consents, mapping: {customer: id, columns: {dnd: {field: state}}}}]",
    );
    assert!(refusal.status == 422 && refusal.json().to_string().contains("named like an opt-out"));
}
