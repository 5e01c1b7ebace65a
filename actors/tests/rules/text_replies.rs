//! What customers write back: STOP ends consent with proof, YES and NO answer the last offer, each text has one effect.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, playbook_with};
use engine::conversation::text_reply::TextOutcome;
use engine::inputs::response::TextReply;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::sending::send_and_retry::MessageToSend;
use engine::turn::{Command, Reply};
use playbook::base::command_error::CommandError;
use playbook::base::consent::ConsentState;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::lawful::DefaultBases;
use playbook::replies::ReplyIntent;

const REPLIES: &str = "family_max: 3\nlanguages: {tag: lang}\n\
    replies: {de: {stop: [stopp], \"yes\": [ja], \"no\": [nein]}, xx: {\"no\": [ja]}, en: {stop: [stop], \"yes\": [ok]}}";

fn ann() -> Subject {
    let mut ann = Subject::consenting(with_channels(&[
        ("family_max: 3", REPLIES),
        ("tags:\n", "tags:\n  - {id: lang, type: string}\n"),
        (
            "events:\n",
            "events:\n  - {type: rapport.reply, data: {text: string, means: string}, updates: [{tag: calls, count: true}]}\n",
        ),
    ]));
    ann.tag("age", Value::Int(34));
    ann
}

/// Decides and sends; the contact.
fn sent(ann: &mut Subject, channel: &str) -> String {
    let outcome = ann.apply(&Command::Decide(Box::new(to_deliver(channel))));
    let dispatch = outcome.effects.dispatches.first().expect("sent").clone();
    let contact_id = dispatch.contact_id.clone();
    let attempt = dispatch.attempt;
    let report =
        DispatchReport { contact_id, attempt, result: DispatchResult::Sent, at: ann.now, returned: None };
    ann.apply(&Command::Dispatched(report));
    dispatch.contact_id
}

fn receive_text(ann: &mut Subject, text: TextReply) -> Result<TextOutcome, CommandError> {
    match ann.apply(&Command::ReceiveText(Box::new(text))).reply {
        Reply::TextReceived(text_outcome) => Ok(text_outcome),
        Reply::Refused(refusal) => Err(refusal),
        other => panic!("{other:?}"),
    }
}

pub fn text(id: &str, text: &str) -> TextReply {
    TextReply {
        address: None,
        reply_id: id.into(),
        channel: "sms".into(),
        text: text.into(),
        at: None,
        contact_id: None,
        language: None,
        line: None,
    }
}

#[test]
fn yes_and_no_answer_the_last_offer_in_the_customers_language() {
    let mut ann = ann();
    let contact = sent(&mut ann, "sms");
    let unclear = receive_text(&mut ann, text("t0", "Ja")).expect("heard");
    assert_eq!(
        (unclear.meaning, unclear.applied),
        (ReplyIntent::Unknown, false),
        "two languages differ about it"
    );
    ann.tag("lang", Value::Text("de".into()));
    let yes = receive_text(&mut ann, text("t1", " Ja! ")).expect("heard");
    assert_eq!(
        (yes.meaning, yes.applied, yes.contact_id.as_deref()),
        (ReplyIntent::Yes, true, Some(&*contact))
    );
    assert_eq!(
        ann.customer().contacts.get(&contact).map(|contact| contact.state(ann.now).as_str()),
        Some("clicked")
    );
    let again = receive_text(&mut ann, text("t1", " Ja! ")).expect("heard");
    assert_eq!((again.applied, again.detail.as_deref()), (false, Some("received before")));
    let spoken = TextReply { language: Some("xx-YY".into()), ..text("t2", "ja") };
    assert_eq!(
        receive_text(&mut ann, spoken).expect("heard").meaning,
        ReplyIntent::No,
        "the text's own language goes first"
    );
    assert!(ann.customer().refusals.iter().any(|refusal| refusal.until.is_none()), "and no is no");
}

#[test]
fn a_reply_finds_its_message_among_packed_contacts() {
    for (word, meaning) in [("ok", ReplyIntent::Yes), ("stop", ReplyIntent::Stop)] {
        let mut ann = ann();
        let [_, latest, _] = ["sms", "sms", "push"].map(|channel| {
            ann.wait(1_000);
            sent(&mut ann, channel)
        });
        let mut customer = ann.customer();
        customer.contacts.pack(0);
        ann.snapshot = customer.encode();

        let outcome = receive_text(&mut ann, text("t1", word)).expect("heard");
        assert_eq!((outcome.meaning, outcome.applied, outcome.contact_id), (meaning, true, Some(latest)));
    }
}

#[test]
fn stop_withdraws_channel_consent_with_proof_and_cancels_queued_messages() {
    let mut ann = ann();
    let contact = sent(&mut ann, "sms");
    ann.wait(1_000);
    let waits = ann.apply(&Command::Decide(Box::new(to_deliver("sms")))).effects.dispatches[0].clone();
    let text_outcome = receive_text(&mut ann, text("t1", "„STOPP!“")).expect("heard");
    assert!(text_outcome.applied && text_outcome.is_event_applied);
    assert_eq!(text_outcome.withdrawn, Some(("marketing".into(), "sms".into())));
    let customer = ann.customer();
    let proof = customer.consents.history().last().expect("a record").clone();
    assert_eq!(
        (proof.state, proof.at, proof.source.as_deref()),
        (ConsentState::Withdrawn, ann.now, Some("reply t1"))
    );
    let basis = proof.basis.expect("the words");
    assert!(basis.contains("STOPP!") && basis.contains(&contact), "{basis}");
    assert!(
        customer.consents.permits("marketing", "push", &DefaultBases::default(), ann.now),
        "the other channels stay"
    );
    let due = ann.customer().next_due().expect("it waits");
    ann.now = due;
    assert_eq!(ann.apply(&Command::Timer(due)).effects.dispatches, [], "what waited does not leave");
    let unsent = ann.customer().outbox.unsent().to_vec();
    assert_eq!(
        unsent.last().map(|message| (message.contact_id.clone(), &*message.code.clone() == "consent")),
        Some((Some(waits.contact_id), true))
    );
}

#[test]
fn a_service_message_can_be_stopped_too_and_ends_marketing() {
    let mut ann = ann();
    let message = MessageToSend {
        key: "k".into(),
        channel: Some("sms".into()),
        purpose: "service".into(),
        subject: "notice".into(),
        content: Value::Text("hello".into()),
        origin: None,
    };
    let outcome = ann.send(&message).expect("sent");
    let id = outcome.effects.dispatches[0].contact_id.clone();
    let named = TextReply { contact_id: Some(id.clone()), ..text("t1", "stop") };
    let text_outcome = receive_text(&mut ann, named).expect("heard");
    assert_eq!(text_outcome.withdrawn, Some(("marketing".into(), "sms".into())));
    let yes = TextReply { contact_id: Some(id), ..text("t2", "ok") };
    assert!(!receive_text(&mut ann, yes).expect("heard").applied, "there was no offer to say yes to");
}

#[test]
fn unrecognised_reply_is_stored_without_other_effects() {
    let mut ann = ann();
    let early = receive_text(&mut ann, text("t1", "ok")).expect("heard");
    assert_eq!((early.meaning, early.applied, early.is_event_applied), (ReplyIntent::Yes, false, true));
    assert!(early.detail.expect("why").contains("no offer"));
    sent(&mut ann, "sms");
    let elsewhere = TextReply { channel: "push".into(), ..text("t2", "ok") };
    assert!(!receive_text(&mut ann, elsewhere).expect("heard").applied, "another channel");
    ann.wait(15 * DAY_MS);
    assert!(!receive_text(&mut ann, text("t3", "ok")).expect("heard").applied, "too long ago");
    let unknown = TextReply { contact_id: Some("c-nobody".into()), ..text("t4", "ok") };
    assert_eq!(receive_text(&mut ann, unknown).expect_err("refused").code, "unknown_contact");
    let mut silent = Subject::consenting(playbook_with(&[]));
    let text_outcome = receive_text(&mut silent, text("t5", "please stop texting me")).expect("heard");
    assert_eq!(
        (text_outcome.meaning, text_outcome.applied, text_outcome.is_event_applied),
        (ReplyIntent::Stop, true, false),
        "nothing is declared"
    );
    assert!(!silent.customer().consents.permits("marketing", "sms", &DefaultBases::default(), silent.now));
}

#[test]
fn a_stop_by_a_channel_that_nobody_declared_stops_all() {
    let mut ann = ann();
    ann.wait(1_000);
    receive_text(&mut ann, TextReply { channel: "rcs".into(), ..text("t1", "abmelden bitte") })
        .expect("heard");
    for channel in ["sms", "push"] {
        assert!(
            !ann.customer().consents.permits("marketing", channel, &DefaultBases::default(), ann.now),
            "{channel}"
        );
    }
}

#[test]
fn start_restores_only_the_consents_withdrawn_by_stop() {
    let given_back = |ann: &mut Subject, id: &str| {
        ann.wait(1_000);
        let text_outcome = receive_text(ann, text(id, "START")).expect("heard");
        assert_eq!(text_outcome.meaning, ReplyIntent::Start);
        text_outcome.restored.expect("it is a START").len()
    };
    let permits = |ann: &Subject| {
        ann.customer().consents.permits("marketing", "sms", &DefaultBases::default(), ann.now)
    };
    let mut ann = ann();
    assert_eq!(given_back(&mut ann, "t1"), 0, "nothing was taken");
    for id in ["t2", "t3"] {
        ann.wait(1_000);
        receive_text(&mut ann, TextReply { channel: "SMS".into(), ..text(id, "Stop. Danke") })
            .expect("heard");
        assert!(!permits(&ann));
    }
    assert_eq!(given_back(&mut ann, "t4"), 1);
    assert!(permits(&ann));
    // A withdrawal by another way is not START's to undo, nor does it give what nobody had granted.
    ann.wait(1_000);
    ann.consent("marketing", "sms", ConsentState::Withdrawn);
    assert_eq!(given_back(&mut ann, "t5"), 0);
    assert!(!permits(&ann));
    let mut bob = Subject::new(playbook_with(&[]));
    receive_text(&mut bob, text("t1", "stop")).expect("heard");
    assert_eq!(given_back(&mut bob, "t2"), 0);
    assert!(!permits(&bob));
}
