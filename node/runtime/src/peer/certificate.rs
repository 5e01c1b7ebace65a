//! The expiry date of an X.509 certificate (RFC 5280, 4.1). rustls validates certificates but does not expose it.

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode, Reader, SliceReader, Tag, Tagged};
use playbook::Timestamp;

/// The `notAfter` of a certificate in DER; `None` for bytes that are no certificate.
pub fn expires_at(certificate: &[u8]) -> Option<Timestamp> {
    let signed = sequence(AnyRef::from_der(certificate).ok()?)?.next()?;
    // The algorithm and the issuer are the only sequences before the validity.
    let validity = sequence(signed)?.filter(|field| field.tag() == Tag::Sequence).nth(2)?;
    let not_after = sequence(validity)?.nth(1)?;
    let since_1970 = match not_after.tag() {
        Tag::UtcTime => not_after.decode_as::<UtcTime>().ok()?.to_unix_duration(),
        _ => not_after.decode_as::<GeneralizedTime>().ok()?.to_unix_duration(),
    };
    i64::try_from(since_1970.as_millis()).ok().map(Timestamp::from_ms)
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

    fn ending_in(year: i32) -> Vec<u8> {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).expect("parameters");
        params.not_after = date_time_ymd(year, 3, 9);
        let key = KeyPair::generate().expect("a key");
        params.self_signed(&key).expect("signed").der().to_vec()
    }

    #[test]
    fn the_end_of_a_certificate_is_read_in_either_form_of_its_date() {
        for year in [1999, 2026, 2049, 2050, 2101] {
            let expected = Timestamp::parse(&format!("{year}-03-09T00:00:00Z"));
            assert_eq!(expires_at(&ending_in(year)), expected, "{year}");
        }
    }

    #[test]
    fn bytes_that_are_no_certificate_have_no_end() {
        let whole = ending_in(2030);
        for end in 0..whole.len() {
            assert_eq!(expires_at(&whole[..end]), None, "cut at {end}");
        }
        assert_eq!(expires_at(&[0x30, 0x84, 0xff, 0xff, 0xff, 0xff, 0]), None);
        let mut garbled = whole;
        let date = garbled.windows(13).position(|text| text == b"300309000000Z").expect("the date");
        garbled[date + 10..date + 12].copy_from_slice("é".as_bytes());
        assert_eq!(expires_at(&garbled), None);
    }
}
