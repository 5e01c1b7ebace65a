//! Whom the offers of the sample playbook are for: nobody is sold what they have, or more than they need.

use crate::fixture::{Subject, request};
use crate::sample_playbook::telco_without_exploring;
use engine::decision::Revision;
use engine::forecast::preflight::{Extent, Preflight};
use engine::policy::external_contact::ExternalContact;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::offer::Offer;

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

fn ann() -> Subject {
    Subject::consenting(telco_without_exploring())
}

fn buys(ann: &mut Subject, offer: &str) {
    ann.event("telco.purchase.completed", &[("offer", text(offer)), ("amount", Value::Int(5))]);
}

fn travels(ann: &mut Subject, zone: &str, days: i64) {
    ann.event("telco.roaming.started", &[("country", text("CH")), ("zone", text(zone))]);
    ann.wait(days * DAY_MS);
    ann.event("telco.roaming.ended", &[("country", text("CH"))]);
    ann.wait(5 * DAY_MS);
}

/// The offers of this kind that the customer's rules let through.
fn may_get(ann: &Subject, is_meant: impl Fn(&Offer) -> bool) -> Vec<String> {
    let mut preflight = Preflight::new(ann.active.clone(), Revision::for_version(ClusterVersion::active()));
    let mut customer = ann.customer();
    customer.refresh(preflight.playbook(), ann.now);
    preflight.count_rules(&customer, ann.now);
    let let_through =
        preflight.report(Extent::Sample).offers.into_iter().filter(|(_, count)| count.eligible > 0);
    let offers = let_through.filter_map(|(id, _)| ann.active.playbook.offer(&id));
    offers.filter(|offer| is_meant(offer)).map(|offer| offer.id.to_string()).collect()
}

#[test]
fn unlimited_customer_gets_no_data_offer() {
    let sells_data = |offer: &Offer| {
        let has_volume = offer.extras.as_ref().is_some_and(|extras| !extras.volume_fits.is_empty());
        has_volume || matches!(&*offer.family, "data-boost" | "top-up" | "next-size")
    };
    let with = |plan: Option<&str>| {
        let mut ann = ann();
        ann.event("telco.usage.data", &[("mb", Value::Int(20_000)), ("roaming", Value::Bool(false))]);
        ann.event("telco.usage.allowance_reached", &[("percent", Value::Int(90))]);
        plan.into_iter().for_each(|plan| buys(&mut ann, plan));
        may_get(&ann, sells_data)
    };
    let sold = [
        "data-boost-1gb",
        "data-boost-5gb",
        "data-boost-weekend",
        "data-l",
        "shock-next-size",
        "shock-top-up",
    ];
    assert!(sold.iter().all(|offer| with(None).iter().any(|found| found == offer)), "{:?}", with(None));
    for plan in ["unlimited", "unlimited-max"] {
        assert_eq!(with(Some(plan)), [""; 0], "{plan}");
    }
}

#[test]
fn roaming_pass_matches_the_usual_trip_length_and_is_sold_once() {
    let is_pass = |offer: &Offer| &*offer.family == "roaming-pass" && offer.id.starts_with("roam-europe");
    for (days, expected) in [(1, "roam-europe-day"), (7, "roam-europe-week"), (20, "roam-europe-month")] {
        let mut ann = ann();
        (0..3).for_each(|_| travels(&mut ann, "europe", days));
        assert_eq!(may_get(&ann, is_pass), [expected], "{days} days");
        buys(&mut ann, "welcome-pass-small");
        assert_eq!(may_get(&ann, is_pass), [""; 0], "one is enough");
        ann.event("telco.product.cancelled", &[("offer", text("welcome-pass-small"))]);
        assert_eq!(may_get(&ann, is_pass), [expected], "it has run out");
    }
}

#[test]
fn no_plan_holds_less_than_is_used_or_more_than_twice_that() {
    let volume = |offer: &Offer| offer.extras.as_ref()?.volume_fits.first()?.volume;
    let mut sizes = 0;
    for used in [500, 4_000, 4_500, 8_000, 8_500, 12_000, 17_000, 27_000, 40_000, 55_000, 90_000, 200_000] {
        for contract in ["prepaid", "postpaid"] {
            let mut ann = ann();
            ann.tag("contract", text(contract));
            ann.tag("age", Value::Int(24));
            ann.tag("balance", Value::Int(100));
            ann.event("telco.usage.data", &[("mb", Value::Int(used)), ("roaming", Value::Bool(false))]);
            for id in may_get(&ann, |offer| volume(offer).is_some()) {
                let holds = ann.active.playbook.offer(&id).and_then(volume).expect("a volume");
                let used = used as f64;
                assert!((used..=2.0 * used).contains(&holds), "{id} holds {holds}, and {used} are used");
                sizes += 1;
            }
        }
    }
    assert!(sizes > 10, "{sizes} plans");
}

#[test]
fn churned_customer_gets_no_sales_offer() {
    let mut ann = ann();
    ann.tag("tenure_months", Value::Int(30));
    let sells = |ann: &mut Subject| {
        let items = ann.decide_with(request("app", Direction::Inbound)).items;
        items
            .iter()
            .any(|item| &*ann.active.playbook.offer(&item.offer).expect("it is there").purpose == "marketing")
    };
    assert!(sells(&mut ann));
    ann.event("telco.contract.ended", &[]);
    assert!(!sells(&mut ann));
}

#[test]
fn a_contact_of_our_own_campaign_tool_is_no_partners() {
    let mut ann = ann();
    let contact = ExternalContact {
        source: "campaign-tool".into(),
        id: "k1".into(),
        campaign: "spring".into(),
        channel: "email".into(),
        purpose: "marketing".into(),
        at: ann.now,
        line: None,
    };
    ann.apply(&Command::RecordExternalContact(Box::new(contact)));
    let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("a view") };
    let used: Vec<&str> = view.caps.iter().filter(|cap| cap.used > 0).map(|cap| &*cap.id).collect();
    assert_eq!(used, ["month4"]);
}

#[test]
fn each_offer_and_its_reasons_speak_one_language() {
    let mut ann = ann();
    ann.tag("language", text("de"));
    ann.tag("device_5g", Value::Bool(true));
    ann.event("telco.usage.data", &[("mb", Value::Int(16_000)), ("roaming", Value::Bool(false))]);
    ann.event("telco.app.page_viewed", &[("page", text("plans")), ("seconds", Value::Int(9))]);
    ann.event("telco.app.page_viewed", &[("page", text("plans")), ("seconds", Value::Int(9))]);
    let items = ann.decide_with(DecisionRequest { limit: 13, ..request("desk", Direction::Inbound) }).items;
    let german = ["Sie haben", "Blicke auf", "Telefon kann"];
    let mut translated = 0;
    for item in &items {
        let is_translated = &*item.offer == "data-m";
        translated += usize::from(is_translated && !item.reasons.is_empty());
        for reason in &item.reasons {
            let is_german = german.iter().any(|begin| reason.text.starts_with(begin));
            assert_eq!(is_german, is_translated, "{}: {}", item.offer, reason.text);
        }
        assert_eq!(item.script.contains("Warum:"), is_translated, "{}", item.script);
        assert!(!is_translated || !item.script.contains("Why this:"), "{}", item.script);
    }
    assert_eq!(translated, 1, "{items:?}");
}
