//! The expiry date of an X.509 certificate (RFC 5280, 4.1). rustls validates certificates but does not expose it.

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode, Reader, SliceReader, Tag, Tagged};
use playbook::Timestamp;

/// The `notAfter` of a DER certificate, or `None` if it is malformed.
pub fn expires_at(certificate: &[u8]) -> Option<Timestamp> {
    let tbs_certificate = sequence(AnyRef::from_der(certificate).ok()?)?.next()?;
    // The algorithm and the issuer are the only sequences before the validity.
    let validity = sequence(tbs_certificate)?.filter(|field| field.tag() == Tag::Sequence).nth(2)?;
    let not_after = sequence(validity)?.nth(1)?;
    let since_epoch = match not_after.tag() {
        Tag::UtcTime => not_after.decode_as::<UtcTime>().ok()?.to_unix_duration(),
        _ => not_after.decode_as::<GeneralizedTime>().ok()?.to_unix_duration(),
    };
    i64::try_from(since_epoch.as_millis()).ok().map(Timestamp::from_ms)
}

/// The elements of a sequence, up to the first malformed one.
fn sequence(value: AnyRef<'_>) -> Option<impl Iterator<Item = AnyRef<'_>>> {
    value.tag().assert_eq(Tag::Sequence).ok()?;
    let mut reader = SliceReader::new(value.value()).ok()?;
    Some(std::iter::from_fn(move || reader.decode().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    fn certificate_expiring_in(year: i32) -> Vec<u8> {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).expect("parameters");
        params.not_after = date_time_ymd(year, 3, 9);
        let key = KeyPair::generate().expect("a key");
        params.self_signed(&key).expect("signed").der().to_vec()
    }

    #[test]
    fn expiry_is_parsed_from_both_date_formats() {
        for year in [1999, 2026, 2049, 2050, 2101] {
            let expected = Timestamp::parse(&format!("{year}-03-09T00:00:00Z"));
            assert_eq!(expires_at(&certificate_expiring_in(year)), expected, "{year}");
        }
    }

    #[test]
    fn malformed_certificate_has_no_expiry() {
        let der = certificate_expiring_in(2030);
        for end in 0..der.len() {
            assert_eq!(expires_at(&der[..end]), None, "cut at {end}");
        }
        assert_eq!(expires_at(&[0x30, 0x84, 0xff, 0xff, 0xff, 0xff, 0]), None);
        let mut garbled = der;
        let date = garbled.windows(13).position(|text| text == b"300309000000Z").expect("the date");
        garbled[date + 10..date + 12].copy_from_slice("é".as_bytes());
        assert_eq!(expires_at(&garbled), None);
    }
}
