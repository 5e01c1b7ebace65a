//! Encodes and decodes short messages: alphabets and concatenation.

use super::pdu::{Deliver, HAS_HEADER, MESSAGE_PAYLOAD, Part};
use bytes::Bytes;
use node_customers::sms_text::{ESCAPE, EXTENDED_CODES, UCS2};
use playbook::protocols::{Alphabet, Concatenation};
use playbook::text_message::{BASIC, Coding, EXTENDED};

/// The optional parameters with the reference, the count and the number of a part.
const SEGMENT_TLVS: [u16; 3] = [0x020C, 0x020E, 0x020F];

/// A text, ready to be submitted.
pub struct EncodedText {
    pub esm_class: u8,
    pub data_coding: u8,
    pub parts: Vec<Part>,
}

/// Encodes a text in the SMSC's alphabet if both that and the network's cover it, else in UTF-16. `reference` identifies the
/// parts of one concatenated message. Returns `None` above 255 parts.
pub fn encode(
    text: &str,
    alphabet: Alphabet,
    concatenation: Concatenation,
    reference: u8,
) -> Option<EncodedText> {
    let coding = Coding::for_text(text, alphabet);
    let count = u8::try_from(coding.split(text).count()).ok()?;
    let bytes = |text: &str| -> Vec<u8> {
        match (coding, alphabet) {
            (Coding::Ucs2, _) => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            (Coding::Gsm, Alphabet::Gsm) => text.chars().flat_map(septets).flatten().collect(),
            (Coding::Gsm, _) => text.chars().map(|ch| ch as u8).collect(),
        }
    };
    let with_header = |(part, number): (&str, u8)| Part {
        short_message: [vec![5, 0, 3, reference, count, number], bytes(part)].concat(),
        tlvs: Vec::new(),
    };
    let with_sar = |(part, number): (&str, u8)| Part {
        short_message: bytes(part),
        tlvs: SEGMENT_TLVS.into_iter().zip([vec![0, reference], vec![count], vec![number]]).collect(),
    };
    let numbered = coding.split(text).zip(1..=count);
    let (esm_class, parts) = match concatenation {
        _ if count == 1 => (0, vec![Part { short_message: bytes(text), tlvs: Vec::new() }]),
        Concatenation::Udh => (HAS_HEADER, numbered.map(with_header).collect()),
        Concatenation::Sar => (0, numbered.map(with_sar).collect()),
        Concatenation::Payload => {
            (0, vec![Part { short_message: Vec::new(), tlvs: vec![(MESSAGE_PAYLOAD, bytes(text))] }])
        }
    };
    Some(EncodedText { esm_class, data_coding: if coding == Coding::Ucs2 { UCS2 } else { 0 }, parts })
}

/// The position of a part in a concatenated text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment {
    pub reference: u16,
    pub count: u8,
    /// From 1 to `count`.
    pub number: u8,
}

/// A message's bytes without the user data header, and its position if it is a part.
pub fn user_data(message: &Deliver) -> (Bytes, Option<Segment>) {
    let mut data = message.data.clone();
    let mut segment = match SEGMENT_TLVS.map(|tag| message.tlv(tag)).each_ref().map(Option::as_deref) {
        [Some(&[high, low]), Some(&[count]), Some(&[number])] => Some(([high, low], count, number)),
        _ => None,
    };
    if let Some(length) = data.first().filter(|_| message.esm_class & HAS_HEADER != 0).copied() {
        let header = data.split_to(data.len().min(1 + usize::from(length)));
        let mut elements = &header[1..];
        while let [id, length, rest @ ..] = elements
            && let Some((value, rest)) = rest.split_at_checked(usize::from(*length))
        {
            match (*id, value) {
                (0, &[reference, count, number]) => segment = Some(([0, reference], count, number)),
                (8, &[high, low, count, number]) => segment = Some(([high, low], count, number)),
                _ => {}
            }
            elements = rest;
        }
    }
    let segment = segment.filter(|(_, count, number)| *count > 1 && (1..=*count).contains(number)).map(
        |(reference, count, number)| Segment { reference: u16::from_be_bytes(reference), count, number },
    );
    (data, segment)
}

fn septets(ch: char) -> [Option<u8>; 2] {
    match BASIC.chars().position(|candidate| candidate == ch) {
        Some(index) => [None, Some(index as u8 + u8::from(index >= usize::from(ESCAPE)))],
        None => [
            Some(ESCAPE),
            EXTENDED.chars().position(|candidate| candidate == ch).map(|index| EXTENDED_CODES[index]),
        ],
    }
}
