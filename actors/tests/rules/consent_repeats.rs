//! Consents that are sent again and again, and histories that are full.

use crate::fixture::grant;
use crate::pair::{ANN, BOB, Pair};
use engine::inputs::response::TextReply;
use engine::state::fact::Fact;
use engine::state::profile::consent::{Consents, RECORDS_MAX};
use engine::turn::{Command, Reply};
use playbook::Timestamp;
use playbook::base::consent::ConsentState::{Denied, Granted, Unknown, Withdrawn};
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use proptest::prelude::*;

const PLAYBOOK: &str = "
tags: [{id: age, type: int}]
offers: [{id: sale, value: {clv: 1}}]
replies: {en: {stop: [stop], start: [start]}}
channels:
  sms: {kind: file, path: a, sms: true}
  brand: {kind: file, path: b, sms: true}
  push: {kind: file, path: c}
";
const CHANNELS: [&str; 4] = ["any", "sms", "brand", "push"];

fn record(channel: &str, state: ConsentState, source: &str, at: Timestamp) -> ConsentRecord {
    ConsentRecord { channel: channel.into(), state, source: Some(source.into()), ..grant("marketing", at) }
}

fn undated(channel: &str, state: ConsentState, source: &str) -> ConsentRecord {
    record(channel, state, source, ConsentRecord::undated())
}

fn consent_facts(facts: &[Fact]) -> Vec<ConsentRecord> {
    let to_record = |fact: &Fact| {
        let state = ConsentState::from_name(fact.body.text("state")?)?;
        Some(record(fact.body.text("channel")?, state, fact.personal.text("source")?, fact.at))
    };
    facts.iter().filter_map(to_record).collect()
}

impl Pair {
    /// Returns the records of the facts.
    fn put(&mut self, person: usize, records: &[ConsentRecord]) -> Vec<ConsentRecord> {
        let outcome = self.call(person, &Command::PutConsents(records.to_vec()));
        assert!(matches!(outcome.reply, Reply::Consents { .. }), "{:?}", outcome.reply);
        consent_facts(&outcome.effects.facts)
    }

    fn wait(&mut self, ms: i64) {
        self.set_time(self.now().plus_ms(ms));
    }

    fn permits(&self, person: usize, channel: &str) -> bool {
        let playbook = &*self.people[ANN].active.playbook;
        self.customer(person).consents.permits("marketing", channel, playbook, self.now())
    }

    fn history(&self, person: usize) -> Vec<ConsentRecord> {
        self.customer(person).consents.history().to_vec()
    }

    fn reply(&mut self, text: &str) {
        let reply = TextReply {
            reply_id: format!("{}", self.now()),
            channel: "sms".into(),
            text: text.into(),
            at: None,
            contact_id: None,
            address: None,
            language: None,
            line: None,
        };
        self.call(ANN, &Command::ReceiveText(reply.into()));
    }
}

#[test]
fn an_undated_grant_that_repeats_changes_nothing_and_beats_no_late_withdrawal() {
    let mut pair = Pair::new(PLAYBOOK);
    let first_at = pair.now();
    let nightly = [undated("sms", Granted, "crm"), undated("sms", Granted, "shop")];
    pair.put(ANN, &nightly);
    for _ in 0..3 {
        pair.wait(DAY_MS);
        assert!(!pair.call(ANN, &Command::PutConsents(nightly.to_vec())).effects.changed);
    }

    pair.put(ANN, &[record("sms", Withdrawn, "letter", first_at.plus_ms(HOUR_MS))]);
    assert!(!pair.permits(ANN, "sms"));
}

#[test]
fn a_series_keeps_its_ends_and_reports_the_latest_before_a_change() {
    let mut pair = Pair::new(PLAYBOOK);
    let first_at = pair.now();
    assert_eq!(pair.put(ANN, &[undated("sms", Withdrawn, "crm")]).len(), 1);
    for _ in 0..5 {
        pair.wait(DAY_MS);
        assert_eq!(pair.put(ANN, &[undated("sms", Withdrawn, "crm")]), []);
    }
    let [first, latest] = [first_at, pair.now()].map(|at| record("sms", Withdrawn, "crm", at));
    assert_eq!(pair.history(ANN), [first, latest.clone()]);

    let [late, later] = [1, 2].map(|days| record("sms", Granted, "app", first_at.plus_ms(days * DAY_MS + 1)));
    assert_eq!(pair.put(ANN, std::slice::from_ref(&late)), [latest, late]);
    let other = ConsentRecord { source: Some("shop".into()), ..later };
    assert_eq!(pair.put(ANN, std::slice::from_ref(&other)), [other], "the repeat is reported once");
    assert!(!pair.permits(ANN, "sms"));
}

#[test]
fn an_exception_that_comes_with_its_rule_every_night_is_folded_too() {
    for is_dated in [false, true] {
        let mut pair = Pair::new(PLAYBOOK);
        for _ in 0..20 {
            pair.wait(DAY_MS);
            let at = if is_dated { pair.now() } else { ConsentRecord::undated() };
            pair.put(ANN, &[record("any", Granted, "crm", at), record("sms", Denied, "crm", at)]);
            assert!(pair.history(ANN).len() <= 4 && pair.permits(ANN, "push") && !pair.permits(ANN, "sms"));
        }
    }
}

#[test]
fn an_undated_grant_follows_its_sources_denial_from_a_fast_clock_and_no_other_opt_out() {
    for (state, source, is_reversed) in
        [(Denied, "crm", true), (Denied, "shop", false), (Withdrawn, "crm", false)]
    {
        let mut pair = Pair::new(PLAYBOOK);
        pair.wait(5_000);
        pair.put(ANN, &[undated("sms", state, source)]);
        pair.wait(-4_000);
        pair.put(ANN, &[undated("sms", Granted, "crm")]);

        pair.wait(MINUTE_MS);
        assert_eq!(pair.permits(ANN, "sms"), is_reversed, "{state:?} by {source}");
    }
}

#[test]
fn the_repeats_of_an_earlier_release_are_folded_and_return_to_their_owners() {
    for survivor in [ANN, BOB] {
        let mut pair = Pair::new(PLAYBOOK);
        for _ in 0..100 {
            for (person, channel) in [(ANN, "sms"), (BOB, "sms"), (BOB, "push")] {
                pair.wait(HOUR_MS);
                let mut customer = pair.customer(person);
                customer.consents.add(record(channel, Granted, "crm", pair.now()));
                pair.people[person].snapshot = customer.encode();
            }
        }
        let ends = |history: Vec<ConsentRecord>| [history[0].clone(), history[history.len() - 1].clone()];
        let anns = ends(pair.history(ANN));
        pair.merge_into(survivor);
        pair.wait(DAY_MS);
        pair.people[survivor].tag("age", playbook::Value::Int(30));
        assert_eq!(pair.history(ANN).len(), 6);

        pair.unmerge();
        assert_eq!(ends(pair.history(ANN)), anns);
        assert!(pair.permits(ANN, "sms") && !pair.permits(ANN, "push"));
        assert!(pair.permits(BOB, "sms") && pair.permits(BOB, "push"));
    }
}

#[test]
fn a_full_history_drops_only_superseded_records_and_takes_every_change_of_mind() {
    let mut pair = Pair::new(PLAYBOOK);
    pair.put(ANN, &[undated("sms", Granted, "shop"), undated("push", Denied, "desk")]);
    let oldest = pair.history(ANN);
    for change in 0..RECORDS_MAX + 20 {
        pair.wait(HOUR_MS);
        let state = [Granted, Unknown][change % 2];
        pair.put(ANN, &[record("brand", state, "app", pair.now())]);
        assert_eq!(pair.permits(ANN, "brand"), state == Granted);
    }
    assert_eq!((pair.history(ANN).len(), &pair.history(ANN)[..2]), (RECORDS_MAX, &oldest[..]));

    for (text, is_permitted) in [("stop", false), ("start", true)] {
        pair.wait(HOUR_MS);
        pair.reply(text);
        assert_eq!(pair.permits(ANN, "sms"), is_permitted, "{text}");
    }
}

#[test]
fn opt_outs_for_undeclared_channels_are_bounded_and_keep_their_effect() {
    let mut pair = Pair::new(PLAYBOOK);
    let first_at = pair.now();
    pair.put(ANN, &[undated("any", Granted, "crm"), undated("telex", Withdrawn, "desk")]);
    for batch in 0..6 {
        pair.wait(HOUR_MS);
        let denial = |number| undated(&format!("fax{batch}-{number}"), Denied, "crm");
        pair.put(ANN, &Vec::from_iter((0..100).map(denial)));
    }
    let history = pair.history(ANN);
    let undeclared = history.iter().filter(|record| !CHANNELS.contains(&&*record.channel));
    assert_eq!((undeclared.count(), history.len()), (32, RECORDS_MAX));

    // The source can reverse its denials, but not the desk's withdrawal.
    pair.wait(HOUR_MS);
    pair.put(ANN, &[undated("sms", Granted, "crm"), record("push", Granted, "app", first_at.plus_ms(1))]);
    assert!(!pair.permits(ANN, "sms") && !pair.permits(ANN, "push"));
    pair.put(ANN, &[record("push", Granted, "app", pair.now())]);
    assert!(pair.permits(ANN, "push"));
}

/// A pair that folds, beside one that keeps the full history.
struct Twins {
    folded: Pair,
    full: Pair,
    /// The folded pair's snapshots, taken while it was not merged.
    backup: [Vec<u8>; 2],
    /// Its facts since then, by person.
    journal: Vec<(usize, ConsentRecord)>,
}

impl Twins {
    fn both(&mut self) -> [&mut Pair; 2] {
        [&mut self.folded, &mut self.full]
    }

    fn put(&mut self, person: usize, record: &ConsentRecord) {
        let before = self.folded.history(person);
        let facts = self.folded.put(person, std::slice::from_ref(record));
        self.journal.extend(facts.into_iter().map(|fact| (person, fact)));

        // The full history does not get an undated grant that changes nothing.
        let is_undated_grant = record.state == Granted && record.at == ConsentRecord::undated();
        if is_undated_grant && self.folded.history(person) == before {
            let is_equal = |stored: &ConsentRecord| {
                ConsentRecord { at: record.at, dating: record.dating, ..stored.clone() } == *record
            };
            assert!(before.iter().any(is_equal), "{record:?} is dropped, and {before:?} lack it");
            self.assert_grant_is_redundant(person, record);
            return;
        }
        self.put_unfolded(person, record);
    }

    /// Records with different proofs form no series, so each time gets a proof of its own.
    fn put_unfolded(&mut self, person: usize, record: &ConsentRecord) {
        let at = if record.at == ConsentRecord::undated() { self.full.now() } else { record.at };
        self.full.put(person, &[ConsentRecord { text_version: Some(at.to_string()), ..record.clone() }]);
    }

    fn assert_grant_is_redundant(&mut self, person: usize, record: &ConsentRecord) {
        let holder = self.full.holder(person);
        let snapshot = self.full.people[holder].snapshot.clone();
        let before = Twins::permissions(&self.full, person, HOUR_MS);
        self.put_unfolded(person, record);
        assert_eq!(Twins::permissions(&self.full, person, HOUR_MS), before, "{record:?} is dropped");
        self.full.people[holder].snapshot = snapshot;
    }

    fn back_up(&mut self) {
        self.backup = [ANN, BOB].map(|person| self.folded.people[person].snapshot.clone());
        self.journal.clear();
    }

    /// Replays the folded pair's journal in reverse, since a replay keeps no order.
    fn restored(&self) -> Pair {
        let mut restored = Pair::new(PLAYBOOK);
        restored.set_time(self.folded.now());
        for person in [ANN, BOB] {
            restored.people[person].snapshot.clone_from(&self.backup[person]);
        }
        for (person, fact) in self.journal.iter().rev() {
            restored.put(*person, std::slice::from_ref(fact));
        }
        restored
    }

    fn permissions(pair: &Pair, person: usize, ahead_ms: i64) -> [bool; 4] {
        let consents: &Consents = &pair.customer(person).consents;
        let playbook = &*pair.people[ANN].active.playbook;
        CHANNELS.map(|channel| consents.permits("marketing", channel, playbook, pair.now().plus_ms(ahead_ms)))
    }

    fn assert_alike(&self, pair: &Pair, context: &str) {
        for (person, ahead_ms) in [(ANN, 0), (BOB, 0), (ANN, HOUR_MS), (BOB, HOUR_MS)] {
            assert_eq!(
                Twins::permissions(pair, person, ahead_ms),
                Twins::permissions(&self.full, person, ahead_ms),
                "{context}, person {person}:\n{:#?}\n{:#?}",
                pair.history(person),
                self.full.history(person),
            );
        }
    }
}

/// Returns the lengths of the folded and the full histories.
fn play(seed: u64) -> [usize; 2] {
    let mut rng = SplitMix64::new(seed);
    let mut pick = move |count: usize| (rng.next_u64() % count as u64) as usize;
    let [folded, full] = [PLAYBOOK; 2].map(Pair::new);
    let mut twins = Twins { folded, full, backup: Default::default(), journal: Vec::new() };
    [ANN, BOB].into_iter().for_each(|person| twins.put(person, &undated("push", Denied, "shop")));
    twins.back_up();

    // Few different records, so that most are repeats.
    let states = [Granted, Granted, Granted, Denied, Denied, Withdrawn];
    let choices = [(); 4].map(|()| undated(CHANNELS[pick(4)], states[pick(6)], ["crm", "shop"][pick(2)]));
    let mut choice = &choices[0];
    for step in 0..60 {
        let pause_ms = [MINUTE_MS, DAY_MS, DAY_MS][pick(3)];
        twins.both().into_iter().for_each(|pair| pair.wait(pause_ms));
        let person = pick(2);
        match pick(16) {
            0 if twins.folded.merge.is_none() => {
                twins.both().into_iter().for_each(|pair| pair.merge_into(person));
            }
            0 | 1 if twins.folded.merge.is_some() => {
                twins.both().into_iter().for_each(Pair::unmerge);
                twins.back_up();
            }
            2 if twins.folded.merge.is_none() => twins.back_up(),
            draw => {
                if draw < 7 {
                    choice = &choices[pick(4)];
                }
                let offsets =
                    [None, None, Some(0), Some(-(pick(9) as i64) * DAY_MS - 7), Some(5 * MINUTE_MS)];
                // The full history takes one customer's grant for a duplicate of the other's, if their times are equal too.
                let skew_ms = if choice.state == Granted { 1 + person as i64 } else { 0 };
                let at = offsets[pick(5)].map_or(choice.at, |ms| twins.folded.now().plus_ms(ms - skew_ms));
                twins.put(person, &ConsentRecord { at, ..choice.clone() });
            }
        }

        twins.assert_alike(&twins.folded, &format!("step {step}"));
        if twins.folded.merge.is_none() && step % 10 == 9 {
            // A replay within minutes would take an opt-out for recent, and let it end the later grants that are replayed before it.
            twins.both().into_iter().for_each(|pair| pair.wait(HOUR_MS));
            twins.assert_alike(&twins.restored(), &format!("a restore after step {step}"));
        }
    }
    twins.both().map(|pair| pair.history(ANN).len() + pair.history(BOB).len())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn folded_consents_permit_what_the_full_history_does(seed: u64) {
        let [folded, full] = play(seed);
        prop_assert!(folded <= full);
    }
}

#[test]
fn the_comparison_folds_records() {
    let [folded, full] = play(1);
    assert!(folded < full, "{folded} of {full}");
}
