//! Which runs may be notices, their reach, and the metric for regulatory messages.

use super::{DAY, with_customers};
use crate::json;
use crate::opt_outs::site::ok;

const TERMS: &str = "offers:
  - {id: terms, purpose: regulatory, value: {clv: 1}, content: {sms: {text: 'Now {{ t.score }}'}}}";

#[test]
fn only_a_notice_reaches_customers_without_profiling_and_a_missed_one_is_counted() {
    tests::isolate!();
    let tenant = with_customers(DAY, 0);
    let interest = "tags: [{id: interest, type: int, basis: contract, purposes: [marketing]}, ";
    tenant.publish_with(&[("offers:", TERMS), ("tags: [", interest)]);
    ok(&tenant.client().json(
        "PATCH",
        "/v1/customers/c0/tags",
        &json!({"source": "crm", "set": {"score": 7}}),
    ));
    for fields in [
        json!({"notice": true}),
        json!({"notice": true, "purpose": "regulatory", "offers": ["terms", "sale"]}),
        json!({"notice": true, "purpose": "regulatory", "offers": null, "journey": "renewal"}),
        json!({"notice": true, "purpose": "regulatory", "offers": ["terms"], "segment": "t.interest > 1"}),
    ] {
        assert_eq!(tenant.refusal("refused", &fields), "bad_campaign", "{fields}");
    }

    let missed = || tenant.client().metric("actors_regulatory_messages_not_sent_total").unwrap();
    let missed_before = missed();
    let mut fields = json!({"channel": "sms", "purpose": "regulatory", "offers": ["terms"]});
    assert!(tenant.begin("plain", &fields)["warnings"].to_string().contains("skips_customers"));
    assert_eq!(tenant.ended("plain")["counts"]["nothing"], 1);
    assert!(missed() > missed_before);

    fields["notice"] = json!(true);
    fields["segment"] = json!("t.score > 1");
    assert_eq!(tenant.post("/v1/reach", &fields)["gets_now"], 1);
    assert!(!tenant.begin("notice", &fields)["warnings"].to_string().contains("skips_customers"));
    assert_eq!(tenant.ended("notice")["counts"]["delivered"], 1);
    tenant.stop();
}
