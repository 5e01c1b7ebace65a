//! Sending to a broker that requires TLS and a password. `tests/tls` starts it.

use engine::sending::dispatch_report::DispatchResult;
use node_outbound::kafka::{Kafka, Topic};
use node_outbound::message_headers::{DeliveryAttempt, JSON};
use playbook::Timestamp;
use playbook::sources::{BrokerAccess, BrokerUser, Mechanism};
use std::path::PathBuf;
use std::time::Duration;

#[test]
#[ignore = "needs RAPPORT_TEST_TLS_KAFKA"]
fn a_record_leaves_by_tls_only_to_a_trusted_broker_and_with_the_right_password() {
    let variable = |name: &str| std::env::var(name).expect("set by tests/tls");
    let user = Some(BrokerUser { name: "rapport".into(), mechanism: Mechanism::Plain });
    let brokers = BrokerAccess { addresses: variable("RAPPORT_TEST_TLS_KAFKA").into(), tls: true, user };
    let send = |authority: &str, password: Option<&str>, timeout_s| {
        let kafka = Kafka::new(Some(&PathBuf::from(variable("RAPPORT_TEST_TLS")).join(authority)));
        let now = Timestamp::from_ms(0);
        let secret = password.map(str::as_bytes);
        let attempt = DeliveryAttempt {
            content_type: JSON,
            key: "c-1",
            epoch: 1,
            attempt: 1,
            is_test: false,
            now,
            body: b"{}",
            secret,
        };
        kafka.send(
            &Topic { brokers: &brokers, name: "facts", timeout: Duration::from_secs(timeout_s) },
            "ann",
            &attempt,
        )
    };
    assert_eq!(send("authority.pem", Some("s3cret"), 60), DispatchResult::Sent);
    for (authority, password, expected) in [
        ("other/authority.pem", Some("s3cret"), "the TLS handshake or the login failed"),
        ("authority.pem", Some("wrong"), "the TLS handshake or the login failed"),
        ("authority.pem", None, "has no password"),
    ] {
        let result = send(authority, password, 16);
        assert!(
            matches!(&result, DispatchResult::NotSent { reason, .. } if reason.contains(expected)),
            "{authority} {password:?}: {result:?}"
        );
    }
}
