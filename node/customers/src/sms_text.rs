//! Decodes the bytes of a customer's text, which an SMSC or an HTTP gateway passes on with an SMPP `data_coding`.

use encoding_rs::{EUC_JP, EUC_KR, ISO_2022_JP, ISO_8859_5, ISO_8859_8, SHIFT_JIS, UTF_8, UTF_16BE};
use node_api::text_reply::TEXT_BYTES_MAX;
use playbook::protocols::Alphabet;
use playbook::replies::{Replies, ReplyIntent};
use playbook::text_message::{BASIC, EXTENDED};

/// The GSM 03.38 escape to the extension table.
pub const ESCAPE: u8 = 0x1B;
/// The codes of the extension table's characters, each of which follows an escape.
pub const EXTENDED_CODES: [u8; 10] = [0x14, 0x28, 0x29, 0x2F, 0x3C, 0x3D, 0x3E, 0x40, 0x65, 0x0A];
/// The `data_coding` of UTF-16.
pub const UCS2: u8 = 8;
const LATIN1: u8 = 3;

/// Decodes an SMS text. Invalid bytes become replacement characters. `alphabet` is the SMSC's default. Binary and unknown codings are read
/// as UTF-8.
pub fn decode(bytes: &[u8], data_coding: u8, alphabet: Alphabet) -> String {
    let is_default = matches!(data_coding, 0 | 0x10..=0x13 | 0xC0..=0xDF | 0xF0..=0xF3);
    if is_default && alphabet == Alphabet::Gsm {
        return decode_gsm(bytes);
    }
    if is_default || matches!(data_coding, 1 | LATIN1) {
        return bytes.iter().copied().map(char::from).collect();
    }
    let encoding = match data_coding {
        5 => SHIFT_JIS,
        6 => ISO_8859_5,
        7 => ISO_8859_8,
        UCS2 | 0x18..=0x1B | 0xE0..=0xEF => UTF_16BE,
        0x0A => ISO_2022_JP,
        0x0D => EUC_JP,
        0x0E => EUC_KR,
        _ => UTF_8,
    };
    encoding.decode(bytes).0.into_owned()
}

/// Decodes the text of an HTTP callback. Some gateways report the original coding after converting to UTF-8, so clean UTF-8 comes first.
/// Others report no coding or a wrong one, so the usual ones are tried for an opt-out.
pub(crate) fn decode_forwarded(bytes: &[u8], data_coding: Option<u8>, keywords: &Replies) -> String {
    // The rest would be truncated anyway.
    let start = &bytes[..bytes.len().min(2 * TEXT_BYTES_MAX)];
    let decode_as = |data_coding| decode(start, data_coding, Alphabet::Gsm);
    let utf8 = String::from_utf8_lossy(bytes).into_owned();
    // In UCS-2, Chinese and Devanagari can consist of printable ASCII bytes.
    let is_ucs2_keyword =
        data_coding == Some(UCS2) && keywords.classify(&decode_as(UCS2), None) != ReplyIntent::Unknown;
    if !is_garbled(&utf8) && !is_ucs2_keyword {
        return utf8;
    }
    let mut candidates = data_coding.into_iter().chain([UCS2, LATIN1]).map(decode_as);
    let opt_out = candidates.find(|text| keywords.classify(text, None) == ReplyIntent::Stop);
    opt_out.or_else(|| data_coding.map(decode_as)).unwrap_or(utf8)
}

/// Whether a text has replacement or control characters, which indicate a wrong decoding.
pub(crate) fn is_garbled(text: &str) -> bool {
    text.contains(|c: char| c == char::REPLACEMENT_CHARACTER || c.is_control() && !c.is_whitespace())
}

/// An unknown escape, as from a national language table, stands for the basic letter (3GPP TS 23.038, 6.2.1.1).
fn decode_gsm(bytes: &[u8]) -> String {
    let basic = |code: u8| BASIC.chars().nth(usize::from(code - u8::from(code > ESCAPE)));
    let mut codes = bytes.iter().copied();
    let chars = std::iter::from_fn(|| {
        let ch = match codes.next()? {
            ESCAPE => {
                let code = codes.next()?;
                let extended = EXTENDED.chars().zip(EXTENDED_CODES).find(|(_, candidate)| *candidate == code);
                extended.map(|(ch, _)| ch).or_else(|| basic(code))
            }
            code => basic(code),
        };
        Some(ch.unwrap_or(char::REPLACEMENT_CHARACTER))
    });
    chars.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forwarded_text_is_decoded_or_recognised_as_garbled() {
        let check = |bytes: &[u8], data_coding, expected: Option<&str>| {
            let text = decode_forwarded(bytes, data_coding, &Replies::default());
            assert_eq!(Some(&*text).filter(|text| !is_garbled(text)), expected, "{bytes:x?}");
        };
        check(b"\x04\x14\x04\x30", Some(8), Some("Да"));
        check(b"\0S\0T\0O\0P", None, Some("STOP"));
        check("Стоп".as_bytes(), Some(8), Some("Стоп"));
        check(b"\xc1\xe2\xde\xdf", Some(6), Some("Стоп"));
        check(b"\xe4\xf1\xf8", Some(7), Some("הסר"));
        check(b"Arr\xeat", Some(0), Some("Arrêt"));
        check(b"\x1bIPTAL", Some(0), Some("IPTAL"));
        check("Ich bin nicht im Büro. Stop.".as_bytes(), None, Some("Ich bin nicht im Büro. Stop."));
        check(b"\x04\x14\x04\x30", None, None);
        check(b"\x04\x14\x04", Some(8), None);
        check(b"\xc1\xe2\xde\xdf", Some(4), None);
    }
}
