//! One attempt to send a message: its body and the headers that go with it, the same for every kind of
//! gateway.

use crate::signature::{sign, sign_standard};
use playbook::base::timestamp::Timestamp;

/// The content type of a message.
pub const JSON: &str = "application/json";

/// One attempt to deliver a message.
pub struct DeliveryAttempt<'a> {
    pub content_type: &'static str,
    /// The idempotency key, by which a gateway deduplicates: the contact's id.
    pub key: &'a str,
    /// The epoch of the owner that dispatches the message.
    pub epoch: u64,
    /// The attempt's number, starting at 1.
    pub attempt: u32,
    /// Whether this is a test message.
    pub is_test: bool,
    pub now: Timestamp,
    /// The message in JSON.
    pub body: &'a [u8],
    /// The signing key. With `None`, the message is sent unsigned.
    pub secret: Option<&'a [u8]>,
}

impl DeliveryAttempt<'_> {
    /// The headers, by name.
    pub fn headers(&self) -> impl Iterator<Item = (&'static str, String)> {
        let time = self.now.to_string();
        let signature = self.secret.map(|secret| ("x-rapport-signature", sign(secret, &time, self.body)));
        let common = [
            ("content-type", self.content_type.to_owned()),
            ("idempotency-key", self.key.to_owned()),
            ("x-rapport-time", time),
            ("x-rapport-epoch", self.epoch.to_string()),
            ("x-rapport-attempt", self.attempt.to_string()),
        ];
        let test = self.is_test.then(|| ("x-rapport-test", "true".to_owned()));
        common.into_iter().chain(test).chain(signature)
    }

    /// [`Self::headers`], plus the Standard Webhooks headers if there is a secret.
    pub fn http_headers(&self) -> impl Iterator<Item = (&'static str, String)> {
        let standard = self.secret.map(|secret| {
            // Full stops separate the parts of the signed text.
            let id = self.key.replace('.', "_");
            let seconds = self.now.ms().div_euclid(1_000).to_string();
            let signature = sign_standard(secret, &id, &seconds, self.body);
            [("webhook-id", id), ("webhook-timestamp", seconds), ("webhook-signature", signature)]
        });
        self.headers().chain(standard.into_iter().flatten())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_test_messages_have_the_test_header() {
        let is_marked = |is_test: bool| {
            let now = Timestamp::from_ms(0);
            let attempt = DeliveryAttempt {
                content_type: JSON,
                key: "c-1",
                epoch: 1,
                attempt: 1,
                is_test,
                now,
                body: b"{}",
                secret: None,
            };
            attempt.headers().any(|header| header == ("x-rapport-test", "true".to_owned()))
        };
        assert_eq!([true, false].map(is_marked), [true, false]);
    }
}
