//! Random histories of one customer, counted twice: by the code and by the model. They agree on what is used, when a cap
//! has room again and what may be sent, and no window of any cap ever holds more than its limit.

use crate::caps_model::{CAPS, CapQuery, Defect, Model, ModelCap, Sent};
use crate::fixture::{Subject, at, detects_failure, request, response};
use compiler::compile::compile;
use engine::decision::{CapUse, Decision};
use engine::inputs::response::Response;
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use jiff::tz::TimeZone;
use playbook::base::decision_request::Direction;
use playbook::base::limits::ITEMS_MAX;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use playbook::{Dictionary, Playbook, Timestamp};
use proptest::prelude::*;
use std::sync::{Arc, LazyLock};

static PLAYBOOK: LazyLock<Arc<Playbook>> = LazyLock::new(|| {
    let text = include_str!("caps_model.yaml").to_owned();
    let compiled = compile(&[("caps_model.yaml".to_owned(), text)], &Dictionary::default());
    Arc::new(compiled.unwrap_or_else(|diagnostics| panic!("{diagnostics:?}")).playbook)
});

/// Summer time begins and ends, by an hour and by half of one, at midnight and in the night; ahead of and behind UTC.
const ZONES: [&str; 6] =
    ["Europe/Berlin", "America/New_York", "America/Santiago", "Asia/Kolkata", "Australia/Lord_Howe", "UTC"];
/// Where histories begin: around ends of months and quarters, leap days, changes of clocks.
const STARTS: [&str; 6] = [
    "2026-03-27T09:00:00Z",
    "2026-10-23T20:00:00Z",
    "2026-12-29T23:30:00Z",
    "2028-02-27T12:00:00Z",
    "2026-09-04T03:00:00Z",
    "2026-06-10T12:00:00Z",
];
const OFFERS: [&str; 5] = ["plan-a", "plan-b", "coupon", "help", "notice"];
const LINES: [Option<&str>; 3] = [None, Some("mobile"), Some("fixed")];

#[derive(Clone, Debug)]
enum Step {
    /// Channel, purpose, line, by their places; whether the request is sent once more.
    Decide {
        channel: usize,
        purpose: usize,
        line: usize,
        repeated: bool,
    },
    Wait(i64),
    /// From now on the clock is off by this much.
    ClockOff(i64),
    /// A receipt: its contact, kind, time (as a percentage from reservation to now) and number of deliveries.
    Receipt {
        contact: usize,
        kind: ResponseKind,
        percent: i64,
        times: usize,
    },
    Prepaid(bool),
}

fn any_step() -> impl Strategy<Value = Step> {
    use ResponseKind::{
        Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Ignored, Rejected, Seen, Sent,
    };
    let kind = proptest::sample::select(vec![
        Sent, Sent, Sent, Delivered, Seen, Clicked, Accepted, Rejected, Ignored, Failed, Failed, Expired,
        Cancelled,
    ]);
    prop_oneof![
        8 => (0..5usize, 0..4usize, 0..3usize, any::<bool>())
            .prop_map(|(channel, purpose, line, repeated)| Step::Decide { channel, purpose, line, repeated }),
        3 => (0..30 * HOUR_MS).prop_map(Step::Wait),
        1 => (0..40 * DAY_MS).prop_map(Step::Wait),
        1 => (-3 * DAY_MS..3 * DAY_MS).prop_map(Step::ClockOff),
        7 => (0..12usize, kind, 0..=100i64, 1..3usize)
            .prop_map(|(contact, kind, percent, times)| Step::Receipt { contact, kind, percent, times }),
        1 => any::<bool>().prop_map(Step::Prepaid),
    ]
}

type History = (usize, usize, Vec<Step>);

fn any_history() -> impl Strategy<Value = History> {
    (0..ZONES.len(), 0..STARTS.len(), proptest::collection::vec(any_step(), 1..40))
}

/// How the code keeps contacts; the model keeps all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HistoryMode {
    AsUsual,
    /// Packed after every step, but for the newest.
    Packed,
    /// The same with room for so few that some have to leave, or no new one may come.
    Few,
}

/// Contacts that [`HistoryMode::Few`] leaves room for, those of the next decision included.
const FEW: usize = 20;

/// A customer, its model, and the true time.
struct EngineAndModel {
    kept: HistoryMode,
    code: Subject,
    model: Model,
    ids: Vec<String>,
    true_time: Timestamp,
    clock_off_ms: i64,
    requests: usize,
    clock_stepped: bool,
    /// A receipt moved a contact to before the time at which an earlier receipt said that it was sent.
    contradicted: bool,
}

impl EngineAndModel {
    fn new(zone: &str, start: &str, defect: Defect, history_mode: HistoryMode) -> EngineAndModel {
        let mut code = Subject::new(Arc::clone(&PLAYBOOK));
        if history_mode == HistoryMode::Few {
            code.active.contacts_max = FEW;
        }
        code.now = at("2026-01-01T00:00:00Z");
        code.consent_all();
        code.tag("zone", Value::Text(zone.into()));
        code.tag("contract", Value::Text("postpaid".into()));
        let zone = TimeZone::get(zone).expect("a zone");
        let model = Model { zone, flaw: defect, contacts: Vec::new(), prepaid: false };
        EngineAndModel {
            kept: history_mode,
            code,
            model,
            ids: Vec::new(),
            true_time: at(start),
            clock_off_ms: 0,
            requests: 0,
            clock_stepped: false,
            contradicted: false,
        }
    }

    fn step(&mut self, step: &Step) -> Result<(), TestCaseError> {
        match step {
            Step::Wait(ms) => self.true_time = self.true_time.plus_ms(*ms),
            Step::ClockOff(ms) => (self.clock_off_ms, self.clock_stepped) = (*ms, true),
            Step::Prepaid(prepaid) => {
                let contract = if *prepaid { "prepaid" } else { "postpaid" };
                // An older word changes no tag: each comes with a time of its own, ahead of every clock that is off.
                self.requests += 1;
                self.code.now = self.true_time.plus_ms(4 * DAY_MS + self.requests as i64);
                self.code.tag("contract", Value::Text(contract.into()));
                self.model.prepaid = *prepaid;
            }
            Step::Decide { channel, purpose, line, repeated } => {
                self.decide(*channel, *purpose, *line, *repeated)?;
            }
            Step::Receipt { contact, kind, percent, times } => {
                self.receipt(*contact, *kind, *percent, *times);
            }
        }
        self.sync_clock();
        if self.kept != HistoryMode::AsUsual {
            let mut customer = self.code.customer();
            customer.contacts.pack(1);
            self.code.snapshot = customer.encode();
        }
        self.compare_view()?;
        // A clock that went back can fill a window that a contact had left. If the gateway then corrects its time of
        // sending, the contact returns to that window, which no decision could have foreseen.
        if self.clock_stepped && self.contradicted {
            return Ok(());
        }
        for cap in &CAPS {
            let fullest = self.model.fullest(cap);
            prop_assert!(fullest <= cap.limit as usize, "{} holds {fullest}", cap.id);
        }
        Ok(())
    }

    fn sync_clock(&mut self) {
        self.code.now = self.true_time.plus_ms(self.clock_off_ms);
    }

    fn decide(
        &mut self,
        channel: usize,
        purpose: usize,
        line: usize,
        repeated: bool,
    ) -> Result<(), TestCaseError> {
        self.sync_clock();
        let channel = ["sms", "email", "chat", "miniapp", "app"][channel];
        let direction = if channel == "app" { Direction::Inbound } else { Direction::Outbound };
        self.requests += 1;
        let mut decision_request = request(channel, direction);
        decision_request.purpose =
            [None, Some("marketing"), Some("service"), Some("regulatory")][purpose].map(Into::into);
        decision_request.line = LINES[line].map(Into::into);
        decision_request.request_id = Some(format!("r{}", self.requests));
        let decision = self.code.decide_with(decision_request.clone());
        if repeated {
            let again = self.code.apply(&Command::Decide(Box::new(decision_request))).reply;
            prop_assert!(
                matches!(again, Reply::DecidedBefore { .. }),
                "a repeated request takes no second slot"
            );
        }
        self.compare_answer(&decision, purpose, LINES[line])?;
        for item in &decision.items {
            let Some(id) = &item.contact_id else { continue };
            self.ids.push(id.clone());
            let mut sent = self.would_be(&item.offer, &decision, LINES[line]);
            if direction == Direction::Inbound {
                sent.receipts.push((ResponseKind::Sent, decision.at));
            }
            self.model.contacts.push(sent);
        }
        Ok(())
    }

    fn would_be(&self, offer: &str, decision: &Decision, line: Option<&str>) -> Sent {
        Sent {
            offer: offer.to_owned(),
            channel: decision.channel.to_string(),
            line: line.map(str::to_owned),
            direction: decision.direction,
            reserved_at: decision.at,
            expires_at: decision.at.plus_ms(DAY_MS),
            prepaid: self.model.prepaid,
            receipts: Vec::new(),
        }
    }

    /// An offer is in the answer exactly when every cap about it has room: outbound before, inbound beside the others shown.
    fn compare_answer(
        &self,
        decision: &Decision,
        purpose: usize,
        line: Option<&str>,
    ) -> Result<(), TestCaseError> {
        let outbound = decision.direction == Direction::Outbound;
        let asked = CapQuery { now: decision.at, life_ms: if outbound { DAY_MS } else { 1 }, line };
        let wanted = |offer: &&&str| match purpose {
            1 => OFFERS[..3].contains(*offer),
            2 => **offer == "help",
            3 => **offer == "notice",
            _ => true,
        };
        let is_full = decision.withheld.iter().any(|withheld| &*withheld.code == "contacts_full");
        prop_assert!(!is_full || self.kept == HistoryMode::Few);
        for offer in OFFERS.iter().filter(wanted) {
            let would_be = self.would_be(offer, decision, line);
            let shown = |cap: &ModelCap| {
                let listed = decision.items.iter().filter(|item| &*item.offer != *offer);
                let counting = listed.filter(|item| {
                    let other = self.would_be(&item.offer, decision, line);
                    self.model.counts(cap, &other)
                });
                if outbound { 0 } else { counting.count() as u32 }
            };
            let full: Vec<&ModelCap> = CAPS
                .iter()
                .filter(|cap| self.model.counts(cap, &would_be))
                .filter(|cap| self.model.used(cap, asked) + shown(cap) >= self.model.limit(cap))
                .collect();
            let in_answer = decision.items.iter().any(|item| &*item.offer == *offer);
            let takes_contact = outbound || CAPS.iter().any(|cap| self.model.counts(cap, &would_be));
            if is_full && takes_contact {
                prop_assert!(!in_answer && self.model.contacts.len() + ITEMS_MAX > FEW);
                continue;
            }
            let names: Vec<_> = full.iter().map(|cap| cap.id).collect();
            prop_assert_eq!(in_answer, full.is_empty(), "{} with {:?}: {:?}", offer, names, decision);
        }
        for cap_use in decision.withheld.iter().filter_map(|withheld| withheld.cap.as_ref()) {
            self.compare_use(cap_use, asked)?;
        }
        Ok(())
    }

    /// Gateways send in time and at most once, fail only what did not arrive, and have clocks like ours. Their receipts come
    /// when they like, in any order, and more than once.
    fn receipt(&mut self, contact: usize, kind: ResponseKind, percent: i64, times: usize) {
        use ResponseKind::{Cancelled, Expired, Failed};
        self.sync_clock();
        let newest_first = self.model.contacts.len().checked_sub(contact + 1);
        let Some(place) = newest_first else { return };
        let now = self.code.now;
        let sent = &mut self.model.contacts[place];
        let gives_back = |kind: ResponseKind| matches!(kind, Failed | Expired | Cancelled);
        let given_back = sent.receipts.iter().any(|(kind, _)| gives_back(*kind));
        let arrived = sent.receipts.iter().any(|(kind, _)| !gives_back(*kind) && *kind != ResponseKind::Sent);
        // What nobody needs any more is answered for 35 days, by a clock that may be off by six.
        let may_be_unneeded = self.kept == HistoryMode::Few || sent.direction == Direction::Inbound;
        let answered_days = if may_be_unneeded { 28 } else { 90 };
        let too_late = now.since_ms(sent.reserved_at) > answered_days * DAY_MS;
        if too_late || (gives_back(kind) && arrived) || (!gives_back(kind) && given_back) {
            return;
        }
        let end = if kind == ResponseKind::Sent { now.min(sent.expires_at.plus_ms(-1)) } else { now };
        let happened = sent.reserved_at.plus_ms(end.since_ms(sent.reserved_at).max(0) * percent / 100);
        // After the clock steps back, the receipt's time may lie in the future.
        let happened = happened.min(now.plus_ms(60_000));
        self.contradicted |= !gives_back(kind)
            && sent.receipts.iter().any(|(kind, at)| *kind == ResponseKind::Sent && happened < *at);
        sent.receipts.push((kind, happened));
        for _ in 0..times {
            self.code.respond(Response {
                contact_id: Some(self.ids[place].clone()),
                at: Some(happened),
                ..response(kind)
            });
        }
    }

    fn compare_view(&mut self) -> Result<(), TestCaseError> {
        let view: Box<CustomerView> = match self.code.apply(&Command::View).reply {
            Reply::View(view) => view,
            other => panic!("{other:?}"),
        };
        prop_assert_eq!(view.caps.len(), CAPS.len());
        let asked = CapQuery { now: self.code.now, life_ms: DAY_MS, line: None };
        view.caps.iter().try_for_each(|cap_use| self.compare_use(cap_use, asked))
    }

    fn compare_use(&self, cap_use: &CapUse, query: CapQuery<'_>) -> Result<(), TestCaseError> {
        let cap = CAPS.iter().find(|cap| cap.id == &*cap_use.id).expect("a cap of the model");
        let counted = (self.model.used(cap, query), self.model.limit(cap), self.model.next_free(cap, query));
        prop_assert_eq!(
            (cap_use.used, cap_use.limit, cap_use.next_free_at),
            counted,
            "{} at {}",
            cap.id,
            query.now
        );
        Ok(())
    }
}

fn agree(
    (zone, start, steps): &History,
    defect: Defect,
    history_mode: HistoryMode,
) -> Result<(), TestCaseError> {
    let mut both = EngineAndModel::new(ZONES[*zone], STARTS[*start], defect, history_mode);
    steps.iter().try_for_each(|step| both.step(step))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40 * crate::fixture::effort() as u32))]
    #[test]
    fn code_and_model_agree_and_no_window_ever_holds_more_than_its_limit(history in any_history()) {
        agree(&history, Defect::None, HistoryMode::AsUsual)?;
    }

    #[test]
    fn packed_contacts_count_like_others(history in any_history()) {
        agree(&history, Defect::None, HistoryMode::Packed)?;
    }

    #[test]
    fn small_history_keeps_every_contact_that_counts(history in any_history()) {
        agree(&history, Defect::None, HistoryMode::Few)?;
    }
}

#[test]
fn a_corrected_time_of_sending_is_counted_in_its_window_after_the_clock_went_back() {
    let decide = |channel, purpose, line| Step::Decide { channel, purpose, line, repeated: false };
    let sent = |contact, percent| Step::Receipt { contact, kind: ResponseKind::Sent, percent, times: 1 };
    let steps = vec![
        Step::Wait(104_688_001),
        decide(0, 0, 0),
        Step::Wait(DAY_MS),
        decide(4, 2, 2),
        sent(1, 58),
        Step::ClockOff(-243_250_896),
        decide(4, 0, 0),
        decide(3, 0, 0),
        sent(6, 65),
    ];
    let mut both =
        EngineAndModel::new("Asia/Kolkata", "2026-12-29T23:30:00Z", Defect::None, HistoryMode::Packed);
    steps.iter().try_for_each(|step| both.step(step)).unwrap();
    assert!(both.contradicted);
}

#[test]
fn comparison_detects_every_injected_defect() {
    let flaws = [
        Defect::KeepsSlotsOfTheFailed,
        Defect::KnowsUtcOnly,
        Defect::ForgetsTheLine,
        Defect::CountsWhatWasShownEverywhere,
        Defect::CapsRegulatoryNotices,
        Defect::TrustsTheTimeOfReading,
        Defect::ReadsInputsOfToday,
        Defect::ForgetsTheProvider,
        Defect::OneContactTooMany,
    ];
    for defect in flaws {
        assert!(
            detects_failure(&any_history(), |history| agree(&history, defect, HistoryMode::AsUsual)),
            "{defect:?} went unseen"
        );
    }
}
