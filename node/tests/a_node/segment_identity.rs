//! Who becomes whom at the Segment routes.

use crate::segment::{ADMIN, IngestNode, with_consent};
use engine::state::ANONYMOUS_IDS_MAX;
use serde_json::{Value as Json, json};

fn identify(user: &str, browser: &str) -> Json {
    json!({"type": "identify", "userId": user, "anonymousId": browser})
}

fn visit(browser: &str) -> Json {
    json!({"type": "track", "anonymousId": browser, "event": "Shop Viewed"})
}

#[test]
fn identify_merges_a_visitor_and_never_a_known_customer() {
    let site = IngestNode::start();
    site.consent("ann", "marketing", "granted");
    site.set_tags("from-crm", &json!({"city": "Ulm"}));
    site.send(&json!([
        {"type": "identify", "userId": "only-identified"},
        {"type": "track", "userId": "tracked", "event": "Shop Viewed"},
        visit("later-a-user"), visit("later-in-crm"), visit("visitor"),
    ]));
    site.send(&json!([{"type": "track", "userId": "later-a-user", "event": "Shop Viewed"}]));
    site.set_tags("later-in-crm", &json!({"city": "Ulm"}));
    for known in ["from-crm", "only-identified", "tracked", "later-a-user", "later-in-crm"] {
        assert_eq!(site.send(&json!([identify("ann", known)])), ["alias_is_customer"], "{known}");
        assert_eq!(site.view(known)["customer"], known);
        assert!(!site.gets_marketing(known, "sms"), "{known}");
    }

    assert_eq!(site.value("visitor", "views"), 1, "a read does not make a visitor known");
    for user in ["ann", "ann", "bob"] {
        assert_eq!(site.send(&json!([identify(user, "visitor")])), [""; 0]);
        assert_eq!(site.view("visitor")["customer"], "ann", "a shared browser stays with its first user");
    }
    assert_eq!((site.value("ann", "views"), site.value("bob", "views")), (json!(1), Json::Null));

    assert_eq!(site.send(&json!([{"type": "alias", "userId": "ann", "previousId": "from-crm"}])), [""; 0]);
    assert_eq!(site.view("from-crm")["customer"], "ann");
    site.stop();
}

#[test]
fn placeholder_id_merges_no_customers() {
    let site = IngestNode::start();
    let zeros = "00000000-0000-0000-0000-000000000000";
    let placeholders = [
        "null",
        "undefined",
        "None",
        "NULL",
        " nil ",
        "0",
        zeros,
        "[object Object]",
        "{{ user.id }}",
        "-",
        "",
    ];
    for (place, placeholder) in placeholders.into_iter().enumerate() {
        let [ann, bob, first_id, second_id] =
            ["ann", "bob", "one", "other"].map(|name| format!("{name}-{place}"));
        let mut anonymous = visit(&first_id);
        anonymous["userId"] = json!(placeholder);
        let calls = json!([
            identify(&ann, placeholder),
            identify(&bob, placeholder),
            identify(placeholder, &first_id),
            identify(placeholder, &second_id),
            anonymous,
            visit(&second_id),
        ]);
        assert_eq!(site.send(&calls), [""; 0], "{placeholder:?}");
        for browser in [&first_id, &second_id] {
            assert_eq!(
                (&site.view(browser)["customer"], site.value(browser, "views")),
                (&json!(browser), json!(1))
            );
        }
        let calls = json!([visit(placeholder), {"type": "alias", "userId": ann, "previousId": placeholder}]);
        assert_eq!(site.send(&calls).len(), 2, "{placeholder:?}");
        assert_eq!((site.value(&ann, "views"), site.value(&bob, "views")), (Json::Null, Json::Null));
    }
    let refused = site.call_with_token(ADMIN, "PUT", "/v1/customers/ann/aliases/null", &Json::Null);
    assert_eq!(refused.json()["code"], "placeholder_id");
    for real in ["007", "100", "nina", "nullah"] {
        assert_eq!(site.send(&json!([identify("eve", real)])), [""; 0]);
        assert_eq!(site.view(real)["customer"], "eve");
    }
    site.stop();
}

#[test]
fn the_oldest_anonymous_id_is_dropped_and_never_the_sign_in() {
    const BROWSERS: usize = 3 * ANONYMOUS_IDS_MAX;
    let site = IngestNode::start();
    site.admin("PUT", "/v1/customers/ann/aliases/sim-1", &Json::Null);
    site.send(&json!([with_consent(visit("browser-0"), &json!({"Marketing": false}))]));
    // Every other browser has a past, which takes a merge.
    for number in 0..BROWSERS {
        let browser = format!("browser-{number}");
        let calls = match number % 2 {
            0 => json!([visit(&browser), identify("ann", &browser)]),
            _ => json!([identify("ann", &browser)]),
        };
        assert_eq!(site.send(&calls), [""; 0], "{browser}");
    }
    let is_anns = |number: &usize| site.view(&format!("browser-{number}"))["customer"] == "ann";
    assert_eq!(
        Vec::from_iter((0..BROWSERS).filter(is_anns)),
        Vec::from_iter(BROWSERS - ANONYMOUS_IDS_MAX..BROWSERS)
    );
    assert_eq!(site.value("ann", "views"), BROWSERS / 2 + 1, "what dropped browsers did stays");
    site.consent("ann", "marketing", "granted");
    assert!(!site.gets_marketing("ann", "sms"), "and so does a withdrawal");

    assert_eq!(site.view("sim-1")["customer"], "ann");
    site.set_tags("old-contract", &json!({"city": "Ulm"}));
    site.admin("POST", "/v1/customers/ann/merge", &json!({"from": "old-contract", "merge_id": "m"}));
    site.admin("DELETE", "/v1/customers/ann", &Json::Null);
    for number in [0, BROWSERS - 2, BROWSERS - 1] {
        assert_eq!(site.value(&format!("browser-{number}"), "views"), Json::Null);
    }
    site.stop();
}

#[test]
fn browser_grant_does_not_transfer_to_another_user() {
    let site = IngestNode::start();
    site.consent("ann", "marketing", "withdrawn");
    let granting = |browser: &str| with_consent(visit(browser), &json!({"Marketing": true}));
    for user in ["ann", "bob"] {
        let browser = format!("{user}s-browser");
        assert_eq!(
            site.send(&json!([granting(&browser), identify(user, &browser), granting(&browser)])),
            [""; 0]
        );
        assert_eq!(site.send(&json!([granting(&browser)])), [""; 0]);
        assert_eq!(site.value(user, "views"), 3);
        assert!(!site.gets_marketing(user, "sms"), "{user}");
    }
    site.stop();
}
