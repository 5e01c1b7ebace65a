//! The customer view: presented offers and responses, next steps, and the reasons for an offer.

use crate::fixture::{Subject, playbook_of, playbook_with, response};
use crate::journeys::advance_time;
use engine::inputs::response::Response;
use engine::state::sending::trace::{row_with_steps, view_from_row};
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;

fn view(ann: &mut Subject) -> CustomerView {
    match ann.apply(&Command::View).reply {
        Reply::View(view) => *view,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_journeys_message_is_kept_with_its_text_channel_and_time() {
    let mut ann = Subject::new(playbook_of(
        "tags: [{id: first_name, type: string}]\nevents: [{type: ordered, data: {order: string}}]\n\
         offers: [{id: a, value: {clv: 1}}]\nchannels: {sms: {kind: file, path: sms}}\njourneys:\n  - id: thanks\n    \
         entry: {on: ordered, reentry: never}\n    steps:\n      - {id: rest, wait: {for: 1h}, then: tell}\n      \
         - {id: tell, message: {channel: sms, purpose: service, content: {title: Thank you, text: \"Order {{ event.order }} is packed.\"}}, then: later}\n      \
         - {id: later, wait: {for: 3d}, then: end}\n",
    ));
    ann.event("ordered", &[("order", Value::Text("A-1".into()))]);
    advance_time(&mut ann, HOUR_MS);
    let handed_out = view(&mut ann);
    let id = handed_out.contacts[0].contact_id.clone();
    ann.wait(5_000);
    let sent = Response { contact_id: Some(id), at: Some(ann.now), ..response(ResponseKind::Sent) };
    let outcome = ann.apply(&Command::Respond(sent));
    ann.wait(DAY_MS);

    let view = view(&mut ann);
    let stored_contact = &view.contacts[0];
    assert_eq!(stored_contact.text.as_deref(), Some("Thank you: Order A-1 is packed."));
    assert_eq!(
        (&*stored_contact.channel, stored_contact.journey.as_deref(), stored_contact.title.as_deref()),
        ("sms", Some("thanks"), None)
    );
    assert_eq!(stored_contact.sent_at, Some(ann.now.plus_ms(-DAY_MS)));
    let row = row_with_steps(&outcome.effects.contacts[0], &outcome.traces[0].steps);
    assert_eq!(view_from_row(&row, ann.now).as_ref(), Ok(stored_contact), "its row tells the same for years");
    let journey = &view.journeys[0];
    assert_eq!((&*journey.step, &journey.offer), ("later", &None));
    assert_eq!(journey.next_at, Some(journey.since.plus_ms(3 * DAY_MS)));
}

#[test]
fn the_view_shows_responses_and_an_acceptance_is_not_a_refusal() {
    let taken = "- {on: rejected, count: 1, scope: offer, then: forever}";
    let both = "- {on: rejected, count: 1, scope: offer, then: forever}\n  - {on: accepted, count: 1, scope: offer, then: 90d}";
    let mut ann = Subject::consenting(playbook_with(&[
        (taken, both),
        ("- id: coupon", "- id: coupon\n    title: A coffee"),
        ("learning: {enabled: false}", "learning: {enabled: true}"),
    ]));
    let shown = ann.decide("app", Direction::Inbound);
    let yes = Response {
        decision_id: Some(shown.decision_id),
        offer: Some("coupon".into()),
        ..response(ResponseKind::Accepted)
    };
    assert!(ann.respond(yes).applied);
    ann.wait(HOUR_MS);
    let sent = ann.decide("sms", Direction::Outbound);
    let offer = &sent.items[0].offer;
    let contact_id = sent.items[0].contact_id.clone().expect("reserved");
    assert_ne!(&**offer, "coupon");
    ann.receipt(&contact_id, ResponseKind::Rejected);

    let view = view(&mut ann);
    let answers: Vec<_> = view
        .responses
        .iter()
        .map(|response| (&*response.offer, response.response, response.contact_id.as_deref()))
        .collect();
    assert_eq!(answers, [("coupon", "accepted", None), (&**offer, "rejected", Some(&*contact_id))]);
    assert_eq!(view.responses[0].title.as_deref(), Some("A coffee"));
    assert_eq!(
        (view.responses[0].channel.as_deref(), view.responses[1].channel.as_deref()),
        (Some("app"), Some("sms"))
    );
    let refusals: Vec<_> = view.refusals.iter().map(|refusal| (&*refusal.id, refusal.cause)).collect();
    assert_eq!(
        refusals,
        [("coupon", Some(ResponseKind::Accepted)), (&**offer, Some(ResponseKind::Rejected))]
    );
}

#[test]
fn an_offer_is_explained_by_its_reasons_then_by_its_rule_matches() {
    let check = |offer: &str, expected: &[&str]| {
        let mut ann = Subject::consenting(playbook_of(&format!(
            "tags:\n  - {{id: mb, type: int, text: MB used}}\n  - {{id: calls, type: int, text: calls}}\n  \
             - {{id: complaints, type: int, text: open complaints}}\n  - {{id: fee, type: int, text: fee, private: true}}\n  \
             - {{id: landed_at, type: time, reason: \"landed {{{{ value }}}}\"}}\n\
             explore: {{start: 0, steady: 0, ramp: 1d}}\noffers:\n  - {{id: a, title: More data, value: {{clv: 1}}, {offer}}}\n"
        )));
        let landed = Value::Text(ann.now.plus_ms(-HOUR_MS).to_string());
        for (tag, value) in [
            ("mb", Value::Int(9_000)),
            ("calls", Value::Int(3)),
            ("fee", Value::Int(5)),
            ("complaints", Value::Int(0)),
        ] {
            ann.tag(tag, value);
        }
        ann.tag("landed_at", landed);
        ann.decide("app", Direction::Inbound);
        let logged = ann.logged.last().expect("logged");
        let explanation =
            logged.explain(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
        assert_eq!(
            (&*explanation.offer_results[0].title, &*explanation.offer_results[0].reasons),
            ("More data", &expected.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>()[..]),
            "{offer}"
        );
    };
    check("kind: offer", &[]);
    check("rules: {suitable: \"t.mb > 8000 && t.complaints == 0 && t.fee > 1\"}", &["MB used: 9,000"]);
    check("rules: {eligible: \"t.mb > 8000\"}", &[]);
    check(
        "affinity: [{tag: calls, weight: 1, center: 0, scale: 1}], rules: {applicable: \"t.mb > 8000 && t.calls > 1\"}",
        &["calls: 3", "MB used: 9,000"],
    );
    check(
        "trigger: {at: t.landed_at, lives: 2h}, rules: {suitable: \"t.mb > 8000\"}",
        &["landed 2026-11-10", "MB used: 9,000"],
    );
}
