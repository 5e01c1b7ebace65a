//! An opt-out for an SMS or e-mail channel covers the others of its kind.

use crate::fixture::{Subject, grant, playbook_of};
use engine::decision::Revision;
use engine::inputs::response::TextReply;
use engine::turn::{Command, Reply};
use playbook::Value;
use playbook::base::consent::ConsentRecord;
use playbook::base::consent::ConsentState::{self, Denied, Granted, Withdrawn};
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::base::version::ClusterVersion;

const PLAYBOOK: &str = "
tags: [{id: phone, type: string}, {id: work_phone, type: string}, {id: inbox, type: string}, {id: billing, type: string}, {id: work_email, type: string}]
offers: [{id: sale, value: {clv: 1}, content: {default: {subject: Sale, text: Hi}}}]
channels:
  sms: {kind: file, path: a, to: t.phone}
  brand: {kind: file, path: b, to: t.phone, sms: true}
  work: {kind: file, path: c, to: t.work_phone, sms: true}
  voice: {kind: file, path: d, to: t.phone}
  chat: {kind: file, path: e, to: t.phone}
  relay: {kind: smtp, host: relay.invalid, from: a@telco.example, to: t.inbox}
  bills: {kind: smtp, host: relay.invalid, from: a@telco.example, to: t.billing}
  news: {kind: file, path: f, to: t.inbox}
  office: {kind: file, path: g, to: t.work_email}
  digest: {kind: file, path: h, to: t.work_email}
";

fn ann() -> Subject {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    ann.version = Some(ClusterVersion::V3);
    ann.tag("phone", Value::Text("+491705550100".into()));
    ann.tag("work_phone", Value::Text("+491705550101".into()));
    ann.wait(HOUR_MS);
    ann
}

/// The channels in which a decision has no offer, in alphabetical order.
fn closed(ann: &mut Subject) -> String {
    let channels = Vec::from_iter(ann.active.playbook.channels.keys().map(ToString::to_string));
    Vec::from_iter(channels.into_iter().filter(|channel| ann.top_offer(channel).is_empty())).join(" ")
}

/// Records a choice from the CRM an hour later. Returns whether an opt-out prevailed over it.
fn import(ann: &mut Subject, channel: &str, state: ConsentState) -> bool {
    ann.wait(HOUR_MS);
    let source = Some("crm".to_owned());
    let record = ConsentRecord {
        channel: channel.into(),
        state,
        source,
        ..grant("marketing", ConsentRecord::undated())
    };
    match ann.apply(&Command::PutConsents(vec![record])).reply {
        Reply::Consents { prevailing_opt_outs, .. } => !prevailing_opt_outs.is_empty(),
        other => panic!("{other:?}"),
    }
}

fn reply(ann: &mut Subject, text: &str) {
    ann.wait(HOUR_MS);
    let reply = TextReply { channel: "brand".into(), ..crate::text_replies::text(text, text) };
    ann.apply(&Command::ReceiveText(Box::new(reply)));
}

#[test]
fn an_opt_out_covers_the_siblings_of_its_channel_and_no_others() {
    for (channel, expected) in [
        ("sms", "brand sms work"),
        ("Brand", "brand sms work"),
        ("voice", "voice"),
        ("relay", "bills news relay"),
        ("news", "bills news relay"),
        ("office", "digest office"),
    ] {
        for state in [Withdrawn, Denied] {
            let mut ann = ann();
            ann.consent("marketing", channel, state);
            assert_eq!(closed(&mut ann), expected, "{channel} {state:?}");
        }
    }
}

#[test]
fn an_opt_out_covers_a_later_channel_a_default_basis_and_a_merged_customer() {
    let mut ann = ann();
    ann.consent("marketing", "sms", Withdrawn);
    ann.active.playbook = playbook_of(&format!("{PLAYBOOK}  later: {{kind: file, path: i, sms: true}}"));
    assert_eq!(closed(&mut ann), "brand later sms work");

    let basis = "purposes: {marketing: {default_basis: legitimate_interest}}";
    let mut bob = Subject::named("bob", playbook_of(&format!("{PLAYBOOK}{basis}")));
    assert_eq!(closed(&mut bob), "");
    bob.absorb(&ann);
    assert_eq!(closed(&mut bob), "brand sms work");
}

#[test]
fn only_a_later_dated_grant_overrides_it_and_only_on_its_own_channel() {
    let mut ann = ann();
    ann.consent("marketing", "sms", Withdrawn);
    ann.consent("marketing", "brand", Granted);
    assert!(import(&mut ann, "brand", Granted) && import(&mut ann, "any", Granted));
    assert_eq!(closed(&mut ann), "brand sms work");

    ann.consent("marketing", "sms", Granted);
    assert!(import(&mut ann, "any", Granted));
    assert_eq!(closed(&mut ann), "brand work");

    ann.consent("marketing", "brand", Granted);
    assert_eq!(closed(&mut ann), "work");
    ann.consent("marketing", "any", Granted);
    assert_eq!(closed(&mut ann), "");
}

#[test]
fn a_source_reverses_its_denial_only_on_the_channels_that_it_had_denied() {
    let mut ann = ann();
    import(&mut ann, "sms", Denied);
    import(&mut ann, "brand", Denied);
    assert!(import(&mut ann, "work", Granted));
    assert!(!import(&mut ann, "sms", Granted) && !import(&mut ann, "brand", Granted));
    assert_eq!(closed(&mut ann), "work");
}

#[test]
fn an_undated_opt_out_ends_a_siblings_grant_from_a_fast_clock() {
    let mut ann = ann();
    let early =
        ConsentRecord { channel: "brand".into(), ..grant("marketing", ann.now.plus_ms(5 * MINUTE_MS)) };
    let withdrawal = ConsentRecord::withdrawal("marketing", "sms", "desk", ConsentRecord::undated());
    ann.apply(&Command::PutConsents(vec![early]));
    ann.apply(&Command::PutConsents(vec![withdrawal]));
    ann.wait(HOUR_MS);
    assert_eq!(closed(&mut ann), "brand sms work");
}

#[test]
fn a_stop_covers_its_address_and_a_start_undoes_no_siblings_withdrawal() {
    let mut ann = ann();
    reply(&mut ann, "STOP");
    assert_eq!(closed(&mut ann), "brand chat sms voice");
    reply(&mut ann, "START");
    assert_eq!(closed(&mut ann), "");

    ann.wait(HOUR_MS);
    ann.consent("marketing", "work", Withdrawn);
    reply(&mut ann, "stop");
    reply(&mut ann, "start");
    assert_eq!(closed(&mut ann), "brand sms work");
}

#[test]
fn decisions_change_with_the_revision_and_earlier_ones_replay() {
    for (purpose, offers) in [("marketing", 0), ("profiling", 1)] {
        let mut ann = ann();
        ann.consent(purpose, "sms", Withdrawn);
        ann.version = Some(ClusterVersion::V2);
        let before = ann.decide("brand", Direction::Inbound);
        ann.version = Some(ClusterVersion::V3);
        let after = ann.decide("brand", Direction::Inbound);
        assert_eq!([before.items.len(), after.items.len()], [1, offers], "{purpose}");
        assert_eq!(before.basis == after.basis, purpose == "marketing");

        assert_eq!(ann.logged[0].revision, Revision::R2.0);
        for logged in &ann.logged {
            let replayed =
                logged.replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
            assert_eq!(replayed, *logged.decision);
        }
    }
}
