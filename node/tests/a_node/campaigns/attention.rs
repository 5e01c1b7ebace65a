//! Silent programmes are reported for seven days.

use super::{DAY, with_customers};
use crate::json;
use crate::opt_outs::site::{ok, until};

#[test]
fn a_silent_step_and_a_silent_recurring_run_need_attention() {
    let tenant = with_customers(DAY, 0);
    tenant.publish_with(&[(r#"when: "t.score >= 3", "#, "")]);
    for number in 0..100 {
        let path = format!("/v1/customers/c{number}/tags");
        ok(&tenant.client().json("PATCH", &path, &json!({"source": "crm", "set": {"score": 1}})));
    }
    tenant.begin("monthly", &json!({"every": "month"}));
    tenant.begin("once", &json!({}));
    tenant.begin("entries", &json!({"offers": null, "journey": "renewal"}));
    tenant.ended("once");
    tenant.ended("entries");
    until("the round has ended", || (tenant.show("monthly")["round"] == 2).then_some(()));
    tenant.catch_up();
    let items = || tenant.client().get("/v1/attention").json()["items"].take();
    let expected = json!([
        {"kind": "journey", "id": "renewal", "step": "remind", "total": 100, "failed": 100, "reason": "consent"},
        {"kind": "campaign", "id": "monthly", "step": null, "total": 100, "failed": 100, "reason": "consent"},
    ]);
    tenant.advance_to("2031-03-16T12:00:00Z");
    assert_eq!(items(), expected);
    let home = tenant.client().get("/console/home");
    assert!(
        String::from_utf8_lossy(&home.body).contains("Sent to 0 of 100 customers; main reason: no consent")
    );
    tenant.advance_to("2031-03-17T12:00:00Z");
    assert_eq!(items(), json!([]));
    tenant.stop();
}
