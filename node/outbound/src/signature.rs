//! Webhook signatures: HMAC-SHA-256 (RFC 2104) over the time and the body, so that a gateway can reject forged and replayed messages. There
//! are two schemes: our own, and Standard Webhooks.
//!
//! A secret that consists of several keys of the form `whsec_BASE64`, with whitespace between them, is in rotation. Standard Webhooks
//! then has a signature for each, and our own scheme uses the first.

use aws_lc_rs::hmac::{Context, HMAC_SHA256, Key, Tag};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD, Engine};
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

/// The value of the signature's header: `v1=` and 64 hexadecimal digits, over `TIME.BODY`.
pub fn sign(secret: &[u8], time: &str, body: &[u8]) -> String {
    let secret = match &standard_keys(secret)[..] {
        [(first, _), _, ..] => *first,
        _ => secret,
    };
    let mac = hmac_sha256(secret, &[time.as_bytes(), b".", body]);
    format!("v1={}", hex::encode(mac))
}

/// The signature of a JWT with the algorithm RS256. `None`: the text holds no usable RSA key.
pub fn sign_rs256(key_pem: &str, message: &[u8]) -> Option<Vec<u8>> {
    let der = PrivateKeyDer::from_pem_slice(key_pem.as_bytes()).ok()?;
    let key =
        RsaKeyPair::from_pkcs8(der.secret_der()).or_else(|_| RsaKeyPair::from_der(der.secret_der())).ok()?;
    let mut signature = vec![0; key.public_modulus_len()];
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature).ok()?;
    Some(signature)
}

/// The value of `webhook-signature`, over `ID.SECONDS.BODY`. A secret that is not of the form `whsec_BASE64` is used as the raw key.
pub fn sign_standard(secret: &[u8], id: &str, seconds: &str, body: &[u8]) -> String {
    let sign = |key: &[u8]| {
        let mac = hmac_sha256(key, &[id.as_bytes(), b".", seconds.as_bytes(), b".", body]);
        format!("v1,{}", BASE64_STANDARD.encode(mac))
    };
    let signatures: Vec<String> = standard_keys(secret).iter().map(|(_, key)| sign(key)).collect();
    if signatures.is_empty() { sign(secret) } else { signatures.join(" ") }
}

/// Each `whsec_` key, as written and decoded. Empty if the secret holds anything else.
fn standard_keys(secret: &[u8]) -> Vec<(&[u8], Vec<u8>)> {
    let tokens = std::str::from_utf8(secret).unwrap_or_default().split_ascii_whitespace();
    let keys = tokens.map(|token| {
        let key = BASE64_STANDARD_NO_PAD.decode(token.strip_prefix("whsec_")?.trim_end_matches('=')).ok()?;
        (!key.is_empty()).then_some((token.as_bytes(), key))
    });
    keys.collect::<Option<_>>().unwrap_or_default()
}

/// HMAC-SHA-256 of the concatenated parts.
pub fn hmac_sha256(secret: &[u8], parts: &[&[u8]]) -> Tag {
    let mut context = Context::with_key(&Key::new(HMAC_SHA256, secret));
    parts.iter().for_each(|part| context.update(part));
    context.sign()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 4231, cases 1, 2, 3 and 6.
    #[test]
    fn signatures_match_the_standard_test_vectors() {
        let check = |key: &[u8], text: &[u8], expected: &str| {
            let mac = hmac_sha256(key, &[text]);
            assert_eq!(hex::encode(mac), expected);
        };
        check(&[0x0b; 20], b"Hi There", "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7");
        check(
            b"Jefe",
            b"what do ya want for nothing?",
            "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
        );
        check(&[0xaa; 20], &[0xdd; 50], "773ea91e36800e46854db8ebd09181a72959098b3ef8c122d9635514ced565fe");
        check(
            &[0xaa; 131],
            b"Test Using Larger Than Block-Size Key - Hash Key First",
            "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54",
        );
    }

    #[test]
    fn another_time_body_or_secret_has_another_signature() {
        let signed = sign(b"secret", "1", b"{}");
        assert_eq!(signed, "v1=1122767b193110cfec322b6f199b599edbf608ed087f2d27afb0b97d99523908");
        for other in [sign(b"secret", "2", b"{}"), sign(b"secret", "1", b"[]"), sign(b"other", "1", b"{}")] {
            assert_ne!(signed, other);
        }
    }
}
