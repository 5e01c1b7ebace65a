use super::pacer::Pacer;
use super::pdu::{self, Deliver, Pdu};
use super::receipt::{DELIVERED, Receipt, canonical_id};
use super::text::{self, Segment};
use bytes::{Bytes, BytesMut};
use node_customers::sms_text::decode;
use playbook::Timestamp;
use playbook::protocols::{Alphabet, Concatenation, ReceiptIds};
use playbook::text_message::TextMessageLength;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::time::Duration;
use tokio::time::{Instant, sleep};

fn receipt(text: &str) -> Deliver {
    Deliver { esm_class: 4, data: Bytes::from(text.to_owned()), ..Deliver::default() }
}

#[test]
fn receipts_may_lack_fields_and_their_quoted_text_is_not_read() {
    let check = |text: &str, base, ids: &[&str], state| {
        let read = Receipt::parse(&receipt(text), base).expect("a receipt");
        assert_eq!(
            (read.ids.iter().map(String::as_str).collect::<Vec<_>>(), read.final_state),
            (ids.to_vec(), state)
        );
    };
    check("id:0010 stat:DELIVRD", ReceiptIds::Auto, &["10", "a", "16"], Some(DELIVERED));
    check("id:0010 stat:EXPIRED", ReceiptIds::Decimal, &["a", "10"], Some("EXPIRED"));
    check("STAT:undeliverable ID:00AF", ReceiptIds::Hex, &["af", "175"], Some("UNDELIV"));
    check("id:x-1 stat:ENROUTE", ReceiptIds::Auto, &["x-1"], None);
    check("err:000 Text:id:7 stat:DELIVRD", ReceiptIds::Auto, &[], None);
    assert_eq!(
        Receipt::parse(&Deliver { esm_class: 0, ..receipt("id:1 stat:DELIVRD") }, ReceiptIds::Auto),
        None
    );
}

#[test]
fn a_message_id_alone_does_not_make_a_stop_a_receipt() {
    let id = (0x001E, Bytes::from("af\0"));
    let state = (0x0427, Bytes::from("\x02"));
    let is_receipt = |text, tlvs| {
        Receipt::parse(&Deliver { esm_class: 0, tlvs, ..receipt(text) }, ReceiptIds::Auto).is_some()
    };
    assert!(!is_receipt("STOP", vec![id.clone()]));
    assert!(is_receipt("stat:ENROUTE", vec![id.clone()]));
    assert!(is_receipt("", vec![id, state]));
}

#[test]
fn data_coding_0_is_the_alphabet_of_the_smsc() {
    let check = |text, alphabet, data_coding, bytes: &[u8]| {
        let encoded = text::encode(text, alphabet, Concatenation::Udh, 0).expect("short");
        assert_eq!((encoded.data_coding, &*encoded.parts[0].short_message), (data_coding, bytes));
    };
    check("@ÄΞÆà€", Alphabet::Gsm, 0, b"\x00\x5b\x1a\x1c\x7f\x1b\x65");
    check("@Ä", Alphabet::Latin1, 0, b"@\xc4");
    check("€", Alphabet::Latin1, 8, b"\x20\xac");
    check("Ä", Alphabet::Ascii, 8, b"\x00\xc4");
    assert!(text::encode(&"a".repeat(153 * 255 + 1), Alphabet::Gsm, Concatenation::Udh, 0).is_none());
}

#[tokio::test(start_paused = true)]
async fn no_second_holds_more_parts_than_the_rate_whatever_the_network_delays() {
    let pacer = Pacer::new(Some(200));
    let began = Instant::now();
    let sender = async |place: u64| {
        let mut arrivals = Vec::new();
        for round in 0..100 {
            let _admitted = pacer.admit().await;
            sleep(Duration::from_millis((place * 31 + round * 17) % 40)).await;
            arrivals.push(began.elapsed());
        }
        arrivals
    };
    let mut arrivals = futures_util::future::join_all((0..10).map(sender)).await.concat();
    arrivals.sort();
    assert!(arrivals.windows(201).all(|parts| parts[200] - parts[0] > Duration::from_secs(1)));
    assert!(began.elapsed() < Duration::from_millis(5_500), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn throttling_halves_the_rate_for_a_while() {
    let pacer = Pacer::new(Some(200));
    let parts_in_a_second = async || {
        let began = Instant::now();
        let mut count = 0;
        while began.elapsed() < Duration::from_secs(1) {
            drop(pacer.admit().await);
            count += 1;
        }
        count
    };
    assert!(parts_in_a_second().await > 190);
    pacer.slow_down();
    assert!(parts_in_a_second().await < 100);
    for _ in 0..5 {
        parts_in_a_second().await;
    }
    assert!(parts_in_a_second().await > 190);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(200) })]

    /// A `submit_sm` has the fields of a `deliver_sm`.
    #[test]
    fn a_text_survives_its_parts_and_any_cut_of_the_stream(
        written in "[a€@Æ\\[ł🙂]{0,300}|[a€@Æ\\[\n]{0,400}",
        alphabet in prop::sample::select(&[Alphabet::Gsm, Alphabet::Latin1, Alphabet::Ascii][..]),
        concatenation in prop::sample::select(&[Concatenation::Udh, Concatenation::Sar, Concatenation::Payload][..]),
        chunk in 1..200_usize,
    ) {
        let encoded = text::encode(&written, alphabet, concatenation, 9).expect("short");
        let count = encoded.parts.len();
        let expected = if concatenation == Concatenation::Payload { 1 } else { TextMessageLength::from_text(&written).parts };
        prop_assert!(alphabet != Alphabet::Gsm || count == expected);
        let submit = pdu::Submit {
            sender: "+4912345",
            number: "491701234567",
            source_type: [1, 1],
            destination_type: [1, 1],
            service_type: "CMT",
            valid_until: Some(Timestamp::from_ms(0)),
            wants_receipt: true,
            esm_class: encoded.esm_class,
            data_coding: encoded.data_coding,
            tlvs: &[(0x1400, "entity".to_owned())],
        };
        let (mut stream, mut input, mut read) = (Vec::new(), BytesMut::new(), String::new());
        for part in &encoded.parts {
            prop_assert!(encoded.data_coding == 0 || part.short_message.len() <= 140);
            Pdu { command: pdu::DELIVER_SM, status: 0, sequence: 1, body: submit.body(part) }.write(&mut stream);
        }
        let mut number = 0;
        for bytes in stream.chunks(chunk) {
            input.extend_from_slice(bytes);
            while let Some(received) = Pdu::take(&mut input).expect("a PDU") {
                let message = Deliver::parse(&received).expect("whole");
                prop_assert_eq!((&*message.source, message.tlv(0x1400)), ("4912345", Some(Bytes::from("entity"))));
                let (data, segment) = text::user_data(&message);
                number += 1;
                prop_assert_eq!(segment, (count > 1).then_some(Segment { reference: 9, count: count as u8, number }));
                read += &decode(&data, message.data_coding, alphabet);
            }
        }
        prop_assert_eq!(read, written);
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in vec(prop_oneof![0..9_u8, any::<u8>()], 0..120), esm_class: u8, data_coding: u8) {
        let _ = Pdu::take(&mut BytesMut::from(&*bytes));
        let read = |command| Deliver::parse(&Pdu { command, status: 0, sequence: 1, body: bytes.clone().into() });
        let loose = Deliver { esm_class, data: bytes.clone().into(), ..Deliver::default() };
        for message in [read(pdu::DELIVER_SM), read(pdu::DATA_SM), Some(loose)].into_iter().flatten() {
            let _ = Receipt::parse(&message, ReceiptIds::Auto);
            let (data, segment) = text::user_data(&message);
            prop_assert!(segment.is_none_or(|it| (1..=it.count).contains(&it.number)));
            prop_assert!(decode(&data, data_coding, Alphabet::Gsm).chars().count() <= data.len());
        }
    }

    #[test]
    fn an_id_is_found_in_either_base_and_with_any_padding(id: u64, in_response in 0..3_usize, in_receipt in 0..3_usize) {
        let forms = [format!("{id}"), format!("{id:x}"), format!("{id:020X}")];
        let read = Receipt::parse(&receipt(&format!("id:{} stat:DELIVRD", forms[in_receipt])), ReceiptIds::Auto);
        prop_assert!(read.expect("a receipt").ids.contains(&canonical_id(&forms[in_response])));
    }
}
