use super::*;
use crate::state::policy::contact_history::{ContactSubject, Reservation};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use proptest::prelude::*;
use std::sync::Arc;

const OFFERS: [&str; 3] = ["data-s", "data-m", "coupon"];

/// Two contacts each are of one decision, every fifth pair is of none, and some ids are like nobody else's.
fn contact(number: usize, offer: usize, direction: Direction) -> Contact {
    let pair = number / 2;
    let (id, decision_id) = match pair % 5 {
        0 => (format!("x-{number:032x}"), String::new()),
        1 => (format!("by hand {number}"), format!("d-{pair}-of-then")),
        _ => (format!("c-{number:016x}"), format!("d-{pair:032x}")),
    };
    let at = Timestamp::from_ms(1_790_000_000_000 + pair as i64 * 5 * HOUR_MS);
    let reservation = Reservation {
        id,
        decision_id,
        channel: "sms".into(),
        line: (offer == 1).then(|| "mobile".into()),
        provider: None,
        direction,
        at,
        expires_at: at.plus_ms(DAY_MS - pair as i64),
        matched_caps: vec![],
        units: vec![],
        response_window_ms: None,
    };
    let subject = ContactSubject {
        offer: OFFERS[offer].into(),
        family: "data".into(),
        group: "own".into(),
        owner: "own".into(),
        kind: "offer".into(),
        purpose: "marketing".into(),
    };
    Contact::reserve(reservation, subject)
}

#[derive(Clone, Debug)]
enum Step {
    Add(usize, Direction),
    /// One of another tool, of so many contacts ago.
    Report(usize),
    Receive(usize, ResponseKind),
    ForgetBefore(usize),
    Pack(usize),
    SaveAndLoad,
}

fn any_step() -> impl Strategy<Value = Step> {
    use ResponseKind::{Accepted, Failed, Rejected, Sent};
    prop_oneof![
        8 => (0..3usize, proptest::sample::select(vec![Direction::Inbound, Direction::Outbound]))
            .prop_map(|(offer, direction)| Step::Add(offer, direction)),
        1 => (0..20usize).prop_map(Step::Report),
        4 => (0..40usize, proptest::sample::select(vec![Sent, Failed, Accepted, Rejected]))
            .prop_map(|(number, kind)| Step::Receive(number, kind)),
        1 => (0..40usize).prop_map(Step::ForgetBefore),
        2 => (0..4usize).prop_map(Step::Pack),
        2 => Just(Step::SaveAndLoad),
    ]
}

fn loaded(history: &ContactHistory) -> Result<ContactHistory, Unreadable> {
    let mut bytes = Vec::new();
    history.encode_section(&mut bytes);
    let length = bytes.len();
    let snapshot = Arc::from(bytes);
    ContactHistory::decode_section(&SectionBytes::new(&snapshot, 0..length))
}

/// All of a history, apart from how it is kept.
#[derive(Debug, PartialEq)]
struct Observed {
    contacts: Vec<Contact>,
    by_id: Vec<[Option<Contact>; 2]>,
    by_offer: Vec<(Option<(Name, Timestamp)>, bool)>,
    spans: Vec<(Timestamp, Timestamp)>,
    accepted: BTreeSet<Name>,
}

fn observe(history: &ContactHistory, ids: &[(String, String)]) -> Observed {
    let mut contacts: Vec<Contact> = history.iter().cloned().collect();
    assert_eq!(contacts.len(), history.len());
    contacts.sort_by(|a, b| (a.reserved_at, &a.id).cmp(&(b.reserved_at, &b.id)));
    let by_id = ids
        .iter()
        .map(|(id, decision)| [history.get(id).cloned(), history.for_decision(decision, None).cloned()])
        .collect();
    let by_offer =
        OFFERS.iter().map(|offer| (history.last_presented(offer), history.has_accepted(offer))).collect();
    let counted = history
        .filter_by_subject(|contact| &*contact.offer == OFFERS[1])
        .filter(|contact| contact.progress.holds_slot());
    let mut spans: Vec<_> = counted.map(|contact| contact.progress.span()).collect();
    spans.sort_unstable();
    let accepted = history.accepted_offers().into_iter().cloned().collect();
    Observed { contacts, by_id, by_offer, spans, accepted }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn packed_contacts_behave_like_unpacked_ones(steps in prop::collection::vec(any_step(), 1..60)) {
        let (mut packed, mut plain) = (ContactHistory::default(), ContactHistory::default());
        let mut ids: Vec<(String, String)> = Vec::new();
        for step in steps {
            let number = ids.len();
            match step {
                Step::Add(offer, direction) => {
                    let contact = contact(number, offer, direction);
                    let decision_id = Some(contact.decision_id.clone()).filter(|id| !id.is_empty());
                    ids.push((contact.id.clone(), decision_id.unwrap_or_else(|| "d-none".to_owned())));
                    packed.add(contact.clone());
                    plain.add(contact);
                }
                Step::Report(ago) => {
                    let mut late = contact(number, 0, Direction::Outbound);
                    late.reserved_at = late.reserved_at.plus_ms(-(ago as i64) * HOUR_MS - 1);
                    (late.id, late.decision_id) = (format!("x-{number:032x}"), String::new());
                    ids.push((late.id.clone(), "d-none".to_owned()));
                    packed.insert_by_time(late.clone());
                    plain.insert_by_time(late);
                }
                Step::Receive(ago, kind) => {
                    let Some((id, _)) = number.checked_sub(ago + 1).map(|place| &ids[place]) else { continue };
                    let results = [&mut packed, &mut plain].map(|history| {
                        history.get_mut(id).map(|contact| contact.record(kind, contact.reserved_at.plus_ms(HOUR_MS)))
                    });
                    prop_assert_eq!(results[0], results[1]);
                }
                Step::ForgetBefore(ago) => {
                    let now = contact(number, 0, Direction::Inbound).reserved_at;
                    packed.remove_expired(ago as i64 * 5 * HOUR_MS, now);
                    plain.remove_expired(ago as i64 * 5 * HOUR_MS, now);
                }
                Step::Pack(newest) => packed.pack(newest),
                Step::SaveAndLoad => packed = loaded(&packed).expect("readable"),
            }
            prop_assert_eq!(observe(&packed, &ids), observe(&plain, &ids));
        }
    }

    #[test]
    fn damaged_contacts_are_refused_or_can_be_used(
        count in 1..12usize, place in any::<usize>(), value in any::<u8>()
    ) {
        let mut history = ContactHistory::default();
        (0..count).for_each(|number| history.add(contact(number, number % 3, Direction::Outbound)));
        history.pack(2);
        let mut bytes = Vec::new();
        history.encode_section(&mut bytes);
        let place = place % bytes.len();
        bytes[place] = value;
        for length in [bytes.len(), place] {
            let snapshot: Arc<[u8]> = bytes[..length].into();
            let Ok(mut read) = ContactHistory::decode_section(&SectionBytes::new(&snapshot, 0..length)) else { continue };
            if read.validate_section().is_err() {
                continue;
            }
            let again = loaded(&read).expect("what we write we read");
            prop_assert_eq!(format!("{again:?}"), format!("{read:?}"));
            let ids: Vec<String> = read.iter().map(|contact| contact.id.clone()).collect();
            for id in &ids {
                let _ = read.get_mut(id).map(|contact| contact.record(ResponseKind::Sent, Timestamp::MAX));
            }
            read.pack(0);
        }
    }
}

#[test]
fn a_long_id_is_found_in_stored_records_or_ruled_out_without_them() {
    let long_id = |number: u128| format!("m-{:032x}", number * 0x1234_5678_9abc_def0_1234_5678_9abc);
    let mut history = ContactHistory::default();
    // With a whole decision id, the digits do not fit in a record.
    for (number, decision_id) in [(0, String::new()), (1, String::new()), (2, format!("d-{:032x}", 7))] {
        history.add(Contact { id: long_id(number), decision_id, ..contact(0, 0, Direction::Outbound) });
    }
    history.pack(0);

    let stored = loaded(&history).expect("readable");
    assert_eq!([0, 1, 2, 3].map(|number| stored.get(&long_id(number)).is_some()), [true, true, true, false]);
    assert!(!stored.older.may_have_id(&long_id(3)));
}

#[test]
fn a_packed_contact_takes_less_than_40_bytes() {
    let mut history = ContactHistory::default();
    (0..3_000).for_each(|number| history.add(contact(4 + number % 2 + number * 10, 0, Direction::Outbound)));
    let mut bytes = Vec::new();
    history.encode_section(&mut bytes);
    assert!(bytes.len() < 3_000 * 40, "{}", bytes.len());
}
