//! Holdings against a plain list of intervals, their bounds, corrections, and the conversion of an earlier release's state.

use super::{PLAYBOOK, bought, day, event, import, row, store_legacy, subject};
use crate::aged::encoded;
use crate::fixture::{Subject, effort, map, playbook_of, response};
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::profile::products::ImportedPurchase;
use engine::profile::products::correction::Correction;
use engine::state::profile::holdings::REPORTS_MAX;
use engine::state::profile::ownership_times::Precedence;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::{Timestamp, Value};

/// Returns the numbers of removed, added and kept purchases.
fn correct(ann: &mut Subject, rows: &[ImportedPurchase], is_replacement: bool) -> [u64; 3] {
    let before = ann.customer().holdings;
    let [dry, real] = [true, false].map(|is_dry_run| {
        assert!(ann.customer().holdings == before || before.is_empty());
        ann.apply(&Command::CorrectPurchases(Correction { rows: rows.to_vec(), is_replacement, is_dry_run }))
            .reply
    });
    assert_eq!(dry, real);
    let Reply::PurchasesCorrected(counts) = real else { panic!("{real:?}") };
    [counts.removed, counts.added, counts.unknown_source]
}

#[derive(Clone, Copy, Debug)]
enum Fact {
    Row(Timestamp, Option<Timestamp>),
    Own(Timestamp),
    Disown(Timestamp),
    Sale(Timestamp),
}

const LASTS_MS: i64 = 3 * DAY_MS;

/// The manual's rules, for times that all differ.
fn intervals(facts: &[Fact]) -> Vec<std::ops::Range<Timestamp>> {
    let last_sale = |at: Timestamp| {
        facts
            .iter()
            .filter_map(|fact| if let Fact::Sale(sold) = fact { Some(*sold) } else { None })
            .filter(|sold| *sold <= at)
            .max()
    };
    let open_end = |at: Timestamp| {
        last_sale(at).map_or(Timestamp::MAX, |sold| {
            if at.since_ms(sold) < LASTS_MS { sold } else { at }.plus_ms(LASTS_MS)
        })
    };

    let mut intervals = Vec::new();
    for fact in facts {
        let (start, mut end) = match *fact {
            Fact::Row(at, Some(end)) => (at, end),
            Fact::Row(at, None) | Fact::Own(at) | Fact::Sale(at) => (at, open_end(at)),
            Fact::Disown(_) => continue,
        };
        for other in facts {
            end = end.min(match (*fact, *other) {
                (_, Fact::Disown(at)) if at > start => at,
                (Fact::Row(..), Fact::Row(at, Some(_)))
                    if at == start && matches!(fact, Fact::Row(_, None)) =>
                {
                    start
                }
                (Fact::Own(_), Fact::Row(_, Some(ended))) if ended > start => ended,
                (Fact::Sale(_), Fact::Row(at, Some(ended)))
                    if ended > start && last_sale(at).is_none_or(|sold| sold >= start) =>
                {
                    ended
                }
                _ => end,
            });
        }
        intervals.push(start..end);
    }
    intervals
}

struct Played {
    subject: Subject,
    facts: Vec<Fact>,
}

impl Played {
    fn should_own(&self) -> bool {
        intervals(&self.facts).iter().any(|interval| interval.contains(&self.subject.now))
    }

    /// Sends a new fact, often a late one, or repeats one.
    fn step(&mut self, rng: &mut SplitMix64) {
        let now = self.subject.now;
        let at = now.plus_ms(-1 - rng.below(6 * DAY_MS as u64) as i64);
        let length_ms = 1 + rng.below(5 * DAY_MS as u64) as i64;
        let earlier = self.facts.get(rng.below(self.facts.len() as u64 + 1) as usize).copied();
        let fact = match (rng.below(8), earlier) {
            (0, _) => Fact::Row(at, None),
            (1, _) => Fact::Row(at, Some(at.plus_ms(length_ms))),
            (2, _) => Fact::Own(at),
            (3, _) => Fact::Disown(at),
            (4, Some(Fact::Row(at, None))) => Fact::Row(at, Some(at.plus_ms(2 * DAY_MS))),
            (5, Some(fact)) if !matches!(fact, Fact::Sale(_)) => fact,
            _ if self.should_own() => return assert_ne!(self.subject.top_offer("app"), "tv"),
            _ => Fact::Sale(now),
        };
        self.facts.push(fact);

        match fact {
            Fact::Row(at, ended_at) => {
                _ = import(&mut self.subject, &[ImportedPurchase::new("tv".into(), at, ended_at)]);
            }
            Fact::Own(at) | Fact::Disown(at) => {
                let kind = if matches!(fact, Fact::Own(_)) { "bought" } else { "ended" };
                let data = map(&[("product", Value::Text("tv".into()))]);
                self.subject.record(Event {
                    id: now.to_string().into(),
                    source: "/test".into(),
                    kind: kind.into(),
                    at: Some(at),
                    data,
                });
            }
            Fact::Sale(_) => {
                let decision_id = Some(self.subject.decide("app", Direction::Inbound).decision_id);
                assert!(
                    self.subject
                        .respond(Response {
                            decision_id,
                            offer: Some("tv".into()),
                            ..response(ResponseKind::Accepted)
                        })
                        .applied
                );
            }
        }
    }
}

#[test]
fn ownership_equals_a_plain_list_of_intervals() {
    let playbook = playbook_of(&PLAYBOOK.replace("id: tv,", "id: tv, lasts: 3d,"));
    for seed in 0..40 * effort() as u64 {
        let mut rng = SplitMix64::new(seed);
        let [mut ann, mut bob] = ["ann", "bob"].map(|name| {
            let mut subject = Subject::named(name, playbook.clone());
            subject.consent_all();
            Played { subject, facts: Vec::new() }
        });

        for _ in 0..16 {
            let wait_ms = 1 + rng.below(2 * DAY_MS as u64) as i64;
            for played in [&mut ann, &mut bob] {
                played.subject.wait(wait_ms);
                played.step(&mut rng);
                assert_eq!(played.subject.owns("tv"), played.should_own(), "seed {seed}: {:?}", played.facts);
            }

            let unmerged = ann.subject.snapshot.clone();
            let holdings = ann.subject.customer().holdings;
            let proof = ann.subject.absorb(&bob.subject);
            assert_eq!(
                ann.subject.owns("tv"),
                ann.should_own() || bob.should_own(),
                "seed {seed}: {:?} {:?}",
                ann.facts,
                bob.facts
            );
            ann.subject.release(proof);
            assert_eq!(ann.subject.customer().holdings, holdings, "seed {seed}");
            ann.subject.snapshot = unmerged;
        }
    }
}

#[test]
fn many_repeats_are_folded_and_evict_no_ownership() {
    for is_reversed in [false, true] {
        let mut rows = Vec::from_iter(
            (2..200).flat_map(|from| [row("tv", from, Some(from + 1)), row("pack", from, None)]),
        );
        rows.push(row("tv", 1, None));
        if is_reversed {
            rows.reverse();
        }

        let mut ann = subject("ann");
        rows.chunks(50).for_each(|rows| _ = import(&mut ann, rows));
        assert_eq!(import(&mut ann, &rows), 0);
        let holdings = ann.customer().holdings;
        assert!(ann.owns("tv") && holdings.reports("tv").len() == REPORTS_MAX);

        let listed = holdings.list(&ann.active.playbook, ann.now);
        let packs = listed.iter().filter(|holding| &*holding.product == "pack");
        assert_eq!(Vec::from_iter(packs.map(|holding| (holding.start, holding.end))), [(Some(day(2)), None)]);
    }
}

#[test]
fn a_wrong_import_leaves_nothing_behind() {
    let right = [row("tv", 1, None), row("sports", 1, None)];
    for is_replacement in [false, true] {
        let mut ann = subject("ann");
        import(&mut ann, &right);
        event(&mut ann, "bought", "router");
        event(&mut ann, "ended", "sports");
        let before = ann.customer().holdings;

        ann.wait(HOUR_MS);
        let wrong = [
            row("tv", 3, None),
            row("loan", 2, None),
            ImportedPurchase { ended_at: Some(ann.now), ..row("router", 2, None) },
        ];
        import(&mut ann, &wrong);
        assert!(!ann.owns("router"));

        assert_eq!(
            correct(&mut ann, if is_replacement { &right } else { &wrong }, is_replacement),
            [3, 0, 0]
        );
        assert_eq!(ann.customer().holdings, before);
        assert_eq!(bought(&ann), ["router", "sports", "tv"]);
    }
}

#[test]
fn an_earlier_releases_state_is_converted_and_can_be_corrected() {
    let renewal = [row("tv", 1, Some(9)), row("tv", 5, None)];
    let mut ann = subject("ann");
    let now = ann.now;
    // Release 0.4 let the end of a contract end its renewal.
    store_legacy(&mut ann, "tv", &[1, 5], day(9), Precedence::End);
    store_legacy(&mut ann, "wrong", &[2], day(2), Precedence::Start);
    store_legacy(&mut ann, "sports", &[2], now, Precedence::Last);
    let old = ann.customer();
    assert!(old.holdings.is_empty() && !ann.owns("tv"));

    import(&mut ann, &[row("tv", 1, None), row("sports", 2, None)]);
    assert_eq!(ann.customer().latest_purchases(), old.latest_purchases());
    assert_eq!(["tv", "sports", "wrong"].map(|product| ann.owns(product)), [false, false, true]);

    assert_eq!(correct(&mut ann, &renewal, true), [2, 2, 4]);
    assert_eq!(
        correct(
            &mut ann,
            &[ImportedPurchase { at: day(2).plus_ms(HOUR_MS), ..row("wrong", 2, None) }],
            false
        ),
        [1, 0, 0]
    );
    assert_eq!(["tv", "sports", "wrong"].map(|product| ann.owns(product)), [true, false, false]);
}

#[test]
fn a_merge_of_an_earlier_release_is_undone_after_the_conversion() {
    let [mut ann, bob] = [("ann", "tv", 1), ("bob", "sports", 2)].map(|(name, product, from)| {
        let mut subject = subject(name);
        for product in [product, "both"] {
            store_legacy(&mut subject, product, &[from], day(from), Precedence::Start);
        }
        subject
    });
    let proof = ann.absorb(&bob);
    event(&mut ann, "bought", "router");

    ann.release(proof);
    assert_eq!(["tv", "both", "sports"].map(|product| ann.owns(product)), [true, true, false]);
    assert_eq!(bought(&ann), ["both", "router", "tv"]);
}

#[test]
fn the_section_keeps_its_bytes() {
    let mut ann = subject("ann");
    import(&mut ann, &[row("tv-l", 1, None), row("tv-l", 4, None), row("tv-s", 2, Some(3))]);
    event(&mut ann, "ended", "tv-s");
    assert_eq!(
        encoded(&*ann.customer().holdings).escape_ascii().to_string(),
        r"\x02Atv-lQ\xea\x80\x02\x00\x11\x06\x00\x13\x03sq\x03\x00\x08\x06\xd2Cb"
    );
}
