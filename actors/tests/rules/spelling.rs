//! Protections hold in any spelling. An unknown name is rejected, or applies to everything it could mean.

use crate::delivery::with_channels;
use crate::fixture::{Subject, playbook_with, request};
use engine::decision::Decision;
use engine::policy::external_contact::ExternalContact;
use engine::turn::{Command, Reply};
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use playbook::lawful::DefaultBases;
use proptest::prelude::*;

/// Where the caps of the fixture stand.
const MONTH4: &str = "match: \"c.purpose == 'marketing'\", subject: customer, limit: 4";

fn ann_with(changes: &[(&str, &str)]) -> Subject {
    let mut ann = Subject::consenting(with_channels(changes));
    ann.tag("age", Value::Int(34));
    ann.wait(HOUR_MS);
    ann
}

fn request_for(purpose: &str, channel: &str) -> DecisionRequest {
    DecisionRequest { purpose: Some(purpose.into()), ..request(channel, Direction::Outbound) }
}

fn refusal(ann: &mut Subject, command: &Command) -> (&'static str, String) {
    match ann.apply(command).reply {
        Reply::Refused(refusal) => (refusal.code, refusal.detail),
        other => panic!("{other:?}"),
    }
}

fn consent(purpose: &str, channel: &str, state: ConsentState, ann: &Subject) -> ConsentRecord {
    ConsentRecord {
        purpose: purpose.into(),
        channel: channel.into(),
        state,
        basis: None,
        source: Some("crm".into()),
        text_version: None,
        at: ann.now,
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    }
}

fn permits(ann: &Subject, purpose: &str, channel: &str) -> bool {
    let mut customer = ann.customer();
    customer.refresh(&ann.active.playbook, ann.now);
    customer.consents.permits(purpose, channel, &DefaultBases::default(), ann.now)
}

fn contact(id: &str, purpose: &str, channel: &str, ann: &Subject) -> Command {
    Command::RecordExternalContact(Box::new(ExternalContact {
        source: "classic".into(),
        id: id.into(),
        campaign: "spring".into(),
        channel: channel.into(),
        purpose: purpose.into(),
        at: ann.now,
        line: None,
    }))
}

/// A word with some letters in capitals and blanks anywhere.
fn any_spelling(word: &'static str) -> impl Strategy<Value = String> {
    proptest::collection::vec((any::<bool>(), 0..8usize), word.len()..=word.len()).prop_map(move |choices| {
        let letters = word.chars().zip(choices);
        let spelt = letters.map(|(letter, (is_capital, blank))| {
            let letter = if is_capital { letter.to_ascii_uppercase() } else { letter };
            let blank = if blank == 0 { " " } else { "" };
            format!("{letter}{blank}")
        });
        spelt.collect()
    })
}

/// All decisions of a month in which a cap on sms, one on a partner and a withdrawal play their part.
fn month([purpose, channel, owner]: [&str; 3]) -> Vec<Decision> {
    let caps = format!(
        "match: \"c.purpose == '{purpose}' && c.channel in ['{channel}']\", subject: customer, limit: 2, window: {{calendar: month}}}}\n  \
         - {{id: cafe, match: \"'{owner}' == c.owner\", subject: customer, limit: 1"
    );
    let partner = format!("owner: '{owner}'");
    let mut ann = ann_with(&[(MONTH4, &caps), ("owner: partner:cafe", &partner)]);
    let mut decisions = Vec::new();
    for _ in 0..4 {
        decisions.push(ann.decide_with(request_for(purpose, channel)));
        ann.wait(HOUR_MS);
    }
    ann.consent(purpose, "push", ConsentState::Withdrawn);
    ann.apply(&contact("k1", purpose, channel, &ann));
    for channel in ["push", channel, "app"] {
        decisions.push(
            ann.decide_with(DecisionRequest {
                direction: Direction::Inbound,
                ..request_for(purpose, channel)
            }),
        );
    }
    // The playbook's own text differs, and with it its id.
    decisions.iter_mut().for_each(|decision| decision.playbook = "".into());
    decisions
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn every_spelling_decides_as_the_right_one(
        purpose in any_spelling("marketing"), channel in any_spelling("sms"), owner in any_spelling("partner:cafe")
    ) {
        let right = month(["marketing", "sms", "partner:cafe"]);
        prop_assert!(right[..2].iter().all(|decision| !decision.items.is_empty()), "the caps have room for two");
        prop_assert!(right[2].items.is_empty(), "and for no third");
        prop_assert_eq!(month([&purpose, &channel, &owner]), right);
    }
}

#[test]
fn request_with_an_unknown_term_is_rejected_by_name() {
    let mut ann = ann_with(&[]);
    let ask = |purpose: &str, channel: &str| Command::Decide(Box::new(request_for(purpose, channel)));
    let (code, detail) = refusal(&mut ann, &ask("marketing", "fax"));
    assert!(
        code == "unknown_channel" && detail.contains("fax") && detail.contains("sms"),
        "{code}: {detail}"
    );
    let (code, detail) = refusal(&mut ann, &ask("marketting", "sms"));
    assert!(code == "unknown_purpose" && detail.contains("did you mean marketing?"), "{code}: {detail}");
    // Where no channels are declared, none is refused; yet none is called all.
    let mut bob = Subject::consenting(playbook_with(&[]));
    assert!(!bob.decide_with(request_for("marketing", "fax")).items.is_empty());
    bob.wait(HOUR_MS);
    let submitted = consent("marketing", "All", ConsentState::Denied, &bob);
    bob.apply(&Command::PutConsents(vec![submitted]));
    assert!(bob.decide_with(request_for("marketing", "fax")).items.is_empty());
}

#[test]
fn grant_for_an_unknown_term_is_rejected_but_a_denial_beside_it_is_recorded() {
    let mut ann = ann_with(&[]);
    let submitted = vec![
        consent("marketing", "sms", ConsentState::Denied, &ann),
        consent("marketing", "push", ConsentState::Granted, &ann),
        consent("marketing", "fax", ConsentState::Granted, &ann),
    ];
    let before = ann.customer().consents.history().len();
    let (code, detail) = refusal(&mut ann, &Command::PutConsents(submitted));
    assert!(code == "unknown_channel" && detail.starts_with("[2]: ") && detail.contains("fax"), "{detail}");
    assert_eq!(ann.customer().consents.history().len(), before + 1, "the no, and neither yes");
    assert!(!permits(&ann, "marketing", "sms") && permits(&ann, "marketing", "push"));
}

#[test]
fn ambiguous_denial_applies_to_every_reading() {
    let check = |purpose: &str, channel: &str, still_permitted: &[&str]| {
        let mut ann = ann_with(&[]);
        let submitted = consent(purpose, channel, ConsentState::Denied, &ann);
        ann.apply(&Command::PutConsents(vec![submitted.clone()]));
        for channel in ["sms", "push", "app"] {
            let expected = still_permitted.contains(&channel);
            assert_eq!(permits(&ann, "marketing", channel), expected, "{purpose} by {channel}");
        }
        let history = ann.customer().consents.history().to_vec();
        assert!(
            history.iter().any(|record| record.at == submitted.at && record.source == submitted.source),
            "with its proof"
        );
    };
    check("marketing", "SMS", &["push", "app"]);
    check("marketing ", "sms", &["push", "app"]);
    check("marketing", "all", &[]);
    check("marketing", "*", &[]);
    check("marketing", "text", &[]);
    check("advertising", "sms", &["push", "app"]);
    check("advertising", "any", &[]);
    check("marketting", "any", &[]);
    check("telesales", "any", &["sms", "push", "app"]);
}

#[test]
fn denial_of_one_purpose_leaves_another_granted() {
    let mut ann = ann_with(&[]);
    let yes = consent("marketing", "any", ConsentState::Granted, &ann);
    let no = consent("cookies", "any", ConsentState::Denied, &ann);
    ann.apply(&Command::PutConsents(vec![yes, no]));
    assert!(permits(&ann, "marketing", "sms"));
}

#[test]
fn stored_denial_for_an_unknown_channel_applies() {
    // No channels are declared when it is said, so that it is stored as it is.
    let mut ann = Subject::consenting(playbook_with(&[]));
    ann.tag("age", Value::Int(34));
    ann.wait(HOUR_MS);
    ann.consent("Marketing", "text", ConsentState::Withdrawn);
    assert!(permits(&ann, "marketing", "sms"));
    ann.active.playbook = with_channels(&[]);
    assert!(!permits(&ann, "marketing", "sms"));
    assert!(ann.decide_with(request_for("marketing", "sms")).items.is_empty());
}

#[test]
fn a_contact_counts_in_every_cap_that_could_mean_it() {
    let caps = "match: \"c.channel == 'sms' && c.purpose == 'marketing'\", subject: customer, limit: 1";
    let check = |purpose: &str, channel: &str, is_full: bool| {
        let mut ann = ann_with(&[(MONTH4, caps)]);
        assert!(matches!(
            ann.apply(&contact("k", purpose, channel, &ann)).reply,
            Reply::ContactRecorded { .. }
        ));
        let used = ann.customer().view(&ann.active.playbook, ann.now).caps[0].used;
        assert_eq!(used == 1, is_full, "{purpose} by {channel}");
        assert_eq!(
            ann.decide_with(request_for("marketing", "sms")).items.is_empty(),
            is_full,
            "{purpose} by {channel}"
        );
    };
    check("marketing", "sms", true);
    check("MARKETING", " Sms", true);
    check("marketing", "text", true);
    check("advertising", "sms", true);
    check("advertising", "text", true);
    check("marketing", "Email", false);
    check("service", "text", false);
}

#[test]
fn a_contact_that_was_stored_in_another_spelling_counts() {
    // No vocabulary is declared yet, so the spelling is stored as given.
    let mut ann = Subject::consenting(playbook_with(&[]));
    ann.tag("age", Value::Int(34));
    ann.apply(&contact("k", "marketing", "SMS", &ann));
    assert_eq!(&*ann.customer().contacts.iter().next().expect("the contact").channel, "SMS");
    ann.active.playbook =
        with_channels(&[(MONTH4, "match: \"c.channel == 'sms'\", subject: customer, limit: 1")]);
    assert!(ann.decide_with(request_for("marketing", "sms")).items.is_empty());
    assert!(!ann.decide_with(request_for("marketing", "push")).items.is_empty());
}

#[test]
fn a_refusal_for_one_channel_holds_in_every_spelling_of_it() {
    let rule = (
        "  - {on: rejected, count: 1, scope: offer, then: forever}",
        "  - {on: rejected, count: 1, scope: all, channels: [' SMS'], then: forever}",
    );
    let mut ann = ann_with(&[rule]);
    let contact =
        ann.decide_with(request_for("marketing", "Sms")).items[0].contact_id.clone().expect("a contact");
    ann.receipt(&contact, ResponseKind::Rejected);
    ann.wait(2 * DAY_MS);
    for channel in ["sms", "SMS", "sMs "] {
        assert!(ann.decide_with(request_for("marketing", channel)).items.is_empty(), "{channel}");
    }
    assert!(!ann.decide_with(request_for("marketing", "push")).items.is_empty());
}

#[test]
fn undated_grant_does_not_undo_a_withdrawal() {
    let undated = |purpose: &str, channel: &str, source: &str, ann: &Subject| ConsentRecord {
        at: ConsentRecord::undated(),
        source: Some(source.into()),
        ..consent(purpose, channel, ConsentState::Granted, ann)
    };
    let outweighed =
        |ann: &mut Subject, record: ConsentRecord| match ann.apply(&Command::PutConsents(vec![record])).reply
        {
            Reply::Consents { prevailing_opt_outs, .. } => prevailing_opt_outs.len(),
            other => panic!("{other:?}"),
        };
    let mut ann = Subject::new(with_channels(&[]));
    let first = undated("marketing", "any", "crm", &ann);
    assert_eq!(outweighed(&mut ann, first), 0);
    assert!(permits(&ann, "marketing", "sms"), "nothing speaks against it");
    assert_eq!(ann.customer().consents.history()[0].at, ann.now);
    ann.wait(HOUR_MS);
    ann.consent("marketing", "sms", ConsentState::Withdrawn);
    for night in 0..3 {
        ann.wait(DAY_MS);
        for channel in ["sms", "any"] {
            let submitted = undated("marketing", channel, "crm", &ann);
            assert_eq!(outweighed(&mut ann, submitted), 1, "night {night}");
        }
        assert!(!permits(&ann, "marketing", "sms") && permits(&ann, "marketing", "push"), "night {night}");
    }
    assert_eq!(ann.customer().consents.history().len(), 3, "what is repeated is noted once");
    let dated = consent("marketing", "sms", ConsentState::Granted, &ann);
    assert_eq!(outweighed(&mut ann, dated), 0);
    assert!(permits(&ann, "marketing", "sms"), "with its time it counts");
    ann.wait(HOUR_MS);
    let again = undated("marketing", "sms", "crm", &ann);
    assert_eq!(outweighed(&mut ann, again), 0, "nothing stands against it any more");
    // A source may override its own denial, but resending an old grant is not fresh consent.
    ann.wait(HOUR_MS);
    let denied = consent("marketing", "push", ConsentState::Denied, &ann);
    ann.apply(&Command::PutConsents(vec![denied]));
    ann.wait(HOUR_MS);
    let shop = undated("marketing", "push", "shop", &ann);
    let crm = undated("marketing", "push", "crm", &ann);
    assert_eq!(outweighed(&mut ann, shop), 1);
    assert!(!permits(&ann, "marketing", "push"));
    assert_eq!(outweighed(&mut ann, crm), 0);
    assert!(permits(&ann, "marketing", "push"));
}
