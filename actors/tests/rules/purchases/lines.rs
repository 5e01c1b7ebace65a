//! Order lines: their identity, returns and corrections against a recount, and what becomes of them in upgrades, merges and removals.

use super::import;
use crate::fixture::{Subject, effort, playbook_of};
use engine::inputs::event::EventOutcome;
use engine::profile::products::correction::Correction;
use engine::profile::products::{ImportedPurchase, LineFields, RowMeaning};
use engine::state::fact::{Fact, FactKind};
use engine::state::profile::order_lines::LINES_MAX;
use engine::state::section::SectionFormat;
use engine::turn::{Command, Reply};
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use std::collections::BTreeSet;
use std::sync::LazyLock;

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
outcomes:
  - {id: purchase, from: purchases, amount: data.amount, worth: data.amount, within: 60d}
  - {id: refund, from: refunds, amount: data.amount, worth: "-data.amount"}
offers: [{id: tv, value: {clv: 1}}]
"#;

/// A customer, and the worth of all outcomes that were emitted for it.
struct Buyer {
    subject: Subject,
    revenue: f64,
}

impl Buyer {
    fn new(name: &str) -> Self {
        Buyer { subject: Subject::named(name, playbook_of(PLAYBOOK)), revenue: 0.0 }
    }

    fn apply(&mut self, command: &Command) -> Reply {
        let outcome = self.subject.apply(command);
        let worth = |fact: &Fact| fact.body.number("worth");
        self.revenue += outcome
            .effects
            .facts
            .iter()
            .filter(|fact| fact.kind == FactKind::Outcome)
            .filter_map(worth)
            .sum::<f64>();
        outcome.reply
    }

    fn import(&mut self, rows: &[ImportedPurchase]) -> Vec<EventOutcome> {
        let Reply::Events(outcomes) = self.apply(&Command::ImportPurchases(rows.to_vec())) else {
            panic!("no outcomes")
        };
        outcomes
    }

    fn correct(&mut self, rows: &[ImportedPurchase], is_replacement: bool) {
        self.apply(&Command::CorrectPurchases(Correction {
            rows: rows.to_vec(),
            is_replacement,
            is_dry_run: false,
        }));
    }

    /// The owned products, and the net revenue in cents.
    fn state(&self) -> (String, i64) {
        let customer = self.subject.customer();
        let owned = Vec::from_iter(
            customer.owned_products(&self.subject.active.playbook, self.subject.now).map(ToString::to_string),
        );
        (owned.join(" "), (self.revenue * 100.0).round() as i64)
    }
}

fn day(number: i64) -> Timestamp {
    static NOW: LazyLock<Timestamp> = LazyLock::new(|| Buyer::new("anybody").subject.now);
    NOW.plus_ms((number - 30) * DAY_MS - HOUR_MS)
}

/// Reads `tv day=3 amount=26 order=A line=1 quantity=-1 returns=B undone`. Without a product, the text begins with a space.
fn row(text: &str) -> ImportedPurchase {
    let mut words = text.split(' ');
    let mut row = ImportedPurchase::new(words.next().unwrap_or_default().into(), day(1), None);
    for word in words {
        match word.split_once('=').unwrap_or((word, "")) {
            ("day", number) => row.at = day(number.parse().expect("a day")),
            ("end", number) => row.ended_at = Some(day(number.parse().expect("a day"))),
            ("amount", number) => row.amount = number.parse().ok(),
            ("quantity", number) => row.line.quantity = number.parse().ok(),
            ("discount", number) => row.line.discount = number.parse().ok(),
            ("order", id) => row.line.order = Some(id.into()),
            ("line", id) => row.line.id = Some(id.into()),
            ("returns", id) => row.line.returns = Some(id.into()),
            ("undone", _) => row.meaning = RowMeaning::Undone,
            ("failed", _) => row.meaning = RowMeaning::Failed,
            other => panic!("{other:?}"),
        }
    }
    row
}

fn rows(text: &str) -> Vec<ImportedPurchase> {
    text.split("; ").map(row).collect()
}

#[test]
fn rows_leave_the_same_holdings_and_revenue_in_any_order_and_however_often() {
    let check = |text: &str, owned: &str, revenue: i64| {
        let mut rows = rows(text);
        for _ in 0..2 {
            for batch_size in [1, rows.len()] {
                let mut ann = Buyer::new("ann");
                for _ in 0..2 {
                    rows.chunks(batch_size).for_each(|batch| drop(ann.import(batch)));
                    assert_eq!(
                        ann.state(),
                        (owned.to_owned(), 100 * revenue),
                        "{text}: {batch_size} from {:?}",
                        rows[0]
                    );
                }
                assert_eq!(import(&mut ann.subject, &rows), 0, "{text}");
            }
            rows.reverse();
        }
    };

    check("tv order=A line=1 amount=26; tv order=A line=2 amount=13", "tv", 39);
    check("tv order=A amount=26; tv order=B amount=13", "tv", 39);
    check("tv order=A line=1 end=5; tv order=A line=2", "tv", 0);

    check("tv amount=26; tv day=9 quantity=-1 amount=-26", "", 0);
    check("tv quantity=3 amount=30; tv day=9 quantity=-1", "tv", 20);
    check("tv amount=26; tv day=9 quantity=-5 amount=-500", "", 0);
    check("tv day=9 amount=26; tv day=3 quantity=-1 amount=-26", "tv", 26);
    check("tv amount=26; tv day=2 amount=13; tv day=9 quantity=-1 amount=-26", "tv", 13);
    check("tv amount=10; tv day=2 amount=10; tv day=9 order=C quantity=-2 amount=-20", "", 0);
    check("tv order=A amount=26; box order=A amount=5; tv order=B amount=13;  day=9 returns=A", "tv", 13);
    check("tv line=7 amount=26;  day=9 returns=7;  day=10 returns=7", "", 0);
    check("tv order=A amount=26; tv day=9 returns=B", "tv", 26);

    check("tv order=A amount=26; tv order=A day=9 undone", "", 0);
    check("tv order=A amount=26; box order=A amount=5;  order=A day=9 undone", "", 0);
    check("tv order=A amount=26; tv order=B day=9 amount=26 undone", "tv", 26);
    check("tv order=A line=1 amount=26; tv order=A line=2 amount=13 undone", "tv", 26);
    check("tv order=A quantity=2 amount=39; tv order=A amount=13 undone", "tv", 26);

    check("tv order=A amount=26; tv order=A day=4 amount=-6", "tv", 20);
    check("tv order=A amount=26; coupon order=A amount=-30", "tv", 0);
    check("tv order=A amount=26 discount=6; tv order=A amount=-6", "tv", 20);
    check("tv order=A amount=26; coupon order=A amount=-6; tv day=9 quantity=-1 amount=-26", "", 0);
}

#[test]
fn a_later_file_replaces_a_line_but_brings_back_no_refunded_one() {
    let check = |files: &[&str], owned: &str, revenue: i64| {
        let mut ann = Buyer::new("ann");
        files.iter().for_each(|file| drop(ann.import(&rows(file))));
        assert_eq!(ann.state(), (owned.to_owned(), 100 * revenue), "{files:?}");
    };

    check(&["tv line=1 amount=11", "box line=1 amount=12"], "box", 12);
    check(&["tv line=1 amount=11", "tv line=1 day=4 amount=12"], "tv", 12);
    check(&["tv line=1 day=-400 amount=11", "tv line=1 amount=11"], "tv", 11);
    check(&["tv line=1 amount=11", "tv line=1 quantity=0 amount=0"], "", 0);
    check(&["tv amount=11", "tv amount=12", "tv"], "tv", 12);
    check(
        &["tv amount=26", "tv order=A line=1 amount=26; tv order=A line=2 amount=13", "tv amount=39"],
        "tv",
        39,
    );
    check(&["tv order=A amount=26 discount=6", "tv order=A amount=26"], "tv", 26);
    check(
        &["tv line=1 quantity=2 amount=20; tv line=2 day=5 quantity=-2", "tv line=2 day=5 quantity=-1"],
        "tv",
        10,
    );

    check(&["tv amount=26", "tv undone", "tv amount=26"], "", 0);
    check(&["tv order=A amount=26 failed", "tv order=A amount=26"], "tv", 26);
    check(&["tv order=A amount=26", "tv order=A amount=26 failed"], "", 0);
}

#[test]
fn a_return_without_a_sale_says_so_until_that_arrives() {
    let mut ann = Buyer::new("ann");
    let returned = rows("tv day=9 quantity=-1 amount=-26");
    for is_new in [true, false] {
        assert_eq!(ann.import(&returned), [EventOutcome::Unmatched { is_new }]);
    }
    assert_eq!(ann.state(), (String::new(), 0));

    ann.import(&rows("tv amount=26"));
    assert_eq!((ann.import(&returned), ann.state()), (vec![EventOutcome::Duplicate], (String::new(), 0)));
}

#[test]
fn rows_from_before_the_upgrade_are_adopted() {
    let check = |old: &[&str], new: &str, owned: &str, revenue: i64| {
        let mut ann = Buyer::new("ann");
        ann.subject.version = Some(ClusterVersion::V6);
        old.iter().for_each(|file| drop(ann.import(&rows(file))));
        ann.correct(&[], false);
        let customer = ann.subject.customer();
        let counted = format!("{:?}", customer.experiments.results);
        assert!(customer.order_lines.is_empty() && !counted.contains("start: Some"), "{counted}");

        ann.subject.version = None;
        for _ in 0..2 {
            ann.import(&rows(new));
            assert_eq!(ann.state(), (owned.to_owned(), 100 * revenue), "{old:?}, then {new}");
        }
    };

    check(&["tv amount=26"], "tv order=A amount=26", "tv", 26);
    check(&["tv amount=13"], "tv order=A line=1 amount=26; tv order=A line=2 amount=13", "tv", 39);
    check(&["tv amount=26"], "tv order=A undone", "", 0);
    check(&["tv amount=30"], "tv order=C day=9 quantity=-1 amount=-10", "tv", 20);
    check(&["tv amount=26", "tv undone"], "tv order=A amount=26", "", 0);
    check(
        &["tv amount=26; tv day=9 amount=-26"],
        "tv order=A amount=26; tv order=C day=9 quantity=-1 amount=-26",
        "",
        0,
    );
}

#[test]
fn an_unmerge_takes_each_line_and_return_back_to_its_customer() {
    let (mut ann, mut bob) = (Buyer::new("ann"), Buyer::new("bob"));
    ann.import(&rows("tv order=A amount=10; box order=A amount=5"));
    bob.import(&rows("tv order=B day=2 amount=20; radio line=7; box day=9 quantity=-1"));
    let before = ann.subject.customer();

    let proof = ann.subject.absorb(&bob.subject);
    ann.import(&rows("tv day=9 quantity=-1 amount=-20; lamp line=7"));
    assert_eq!(ann.state().0, "lamp tv");

    ann.subject.release(proof);
    let after = ann.subject.customer();
    assert_eq!((&after.order_lines, &after.holdings), (&before.order_lines, &before.holdings));
}

#[test]
fn a_removal_and_a_replacement_take_lines_and_returns_back() {
    let mut ann = Buyer::new("ann");
    let returned = rows("tv day=9 quantity=-2");
    ann.import(&[rows("tv line=1 amount=26; tv line=2 amount=13"), returned.clone()].concat());

    ann.correct(&returned, false);
    assert_eq!(ann.state(), ("tv".to_owned(), 3_900));
    ann.correct(&rows("tv line=1"), false);
    assert_eq!(ann.state().0, "tv");
    ann.correct(&rows("tv line=2"), false);
    assert_eq!(ann.state().0, "");

    ann.import(&rows("box line=3; box line=3 undone; lamp line=4"));
    ann.correct(&rows("box line=3; tv line=1 amount=26"), true);
    ann.import(&rows("tv line=1 amount=26"));
    assert_eq!(ann.state(), ("box tv".to_owned(), 3_900));
}

#[test]
fn lines_are_bounded_and_an_evicted_one_counts_nothing_twice() {
    let mut ann = Buyer::new("ann");
    let (first, returned) = (row("tv line=first amount=7"), row("tv line=back day=2 quantity=-1"));
    let top_ups = (0..LINES_MAX as i64 + 100).map(|number| ImportedPurchase {
        amount: Some(1.0),
        line: LineFields { id: Some(number.to_string().into()), ..LineFields::default() },
        ..ImportedPurchase::new("credit".into(), first.at.plus_ms((number + 1) * 60_000), None)
    });
    let file = Vec::from_iter([first.clone(), returned].into_iter().chain(top_ups));

    for _ in 0..2 {
        ann.import(&file);
        assert_eq!(ann.state(), ("credit".to_owned(), 100 * (LINES_MAX as i64 + 100)));
        assert_eq!(ann.subject.customer().order_lines.lines.len(), LINES_MAX + 1);
    }
    assert_eq!(import(&mut ann.subject, &file), 0);
}

#[test]
fn the_section_keeps_its_bytes_and_is_exported() {
    let mut ann = Buyer::new("ann");
    let mut file = rows("tv order=A line=1 quantity=2 amount=26;  returns=A quantity=1");
    file.iter_mut().for_each(|row| row.at = super::day(1));
    ann.import(&file);

    let mut bytes = Vec::new();
    ann.subject.customer().order_lines.encode_section(&mut bytes);
    assert_eq!(
        bytes.escape_ascii().to_string(),
        r"\x04\x01\x01\x03\x03\x80\xb0\x88\xff\xd4R\ttv\x01\x05A\x01\x051\x01\x80\x1a\x01\x80\x02\x01\x0b\x00\x00\x01\x01\x01\x04\x01\x80\x01\x01"
    );
    let Reply::Export(export) = ann.apply(&Command::Export) else { panic!("no export") };
    assert!(format!("{export:?}").contains(r#"returns: Some("A")"#));
}

/// A line as the shop's own books have it. Money is in cents.
#[derive(Clone)]
struct BookedLine {
    product: u64,
    day: i64,
    quantity: u64,
    price: u64,
    discount: u64,
    returned: u64,
    is_refunded: bool,
}

impl BookedLine {
    fn net(&self) -> u64 {
        if self.is_refunded {
            0
        } else {
            ((self.quantity - self.returned) * self.price).saturating_sub(self.discount)
        }
    }

    /// Its rows in an export. Two lines share an order.
    fn rows(&self, number: usize, first_day: Timestamp) -> Vec<ImportedPurchase> {
        let order = Some(Name::from(format!("o{}", number / 2)));
        let id = |prefix: &str| Some(Name::from(format!("{prefix}{number}")));
        let sale = ImportedPurchase {
            amount: Some((self.quantity * self.price) as f64 / 100.0),
            line: LineFields {
                order,
                id: id("l"),
                quantity: Some(self.quantity as f64),
                ..LineFields::default()
            },
            ..ImportedPurchase::new(
                format!("p{}", self.product).into(),
                first_day.plus_ms(self.day * DAY_MS),
                None,
            )
        };
        let later = sale.at.plus_ms(2 * DAY_MS);

        let credit = ImportedPurchase { amount: Some(self.discount as f64 / -100.0), ..sale.clone() };
        let refund = ImportedPurchase { at: later, meaning: RowMeaning::Undone, ..sale.clone() };
        let returned = ImportedPurchase {
            at: later,
            amount: Some((self.returned * self.price) as f64 / -100.0),
            line: LineFields {
                id: id("r"),
                returns: id("l"),
                quantity: Some(-(self.returned as f64)),
                ..LineFields::default()
            },
            ..sale.clone()
        };
        let rows = [
            (sale, true),
            (credit, self.discount > 0),
            (refund, self.is_refunded),
            (returned, self.returned > 0),
        ];
        rows.into_iter().filter(|(_, exists)| *exists).map(|(row, _)| row).collect()
    }
}

#[test]
fn overlapping_files_in_any_order_of_rows_equal_a_recount() {
    let first_day = day(1);
    for seed in 0..40 * effort() as u64 {
        let mut rng = SplitMix64::new(seed);
        let mut ann = Buyer::new("ann");
        let mut books: Vec<BookedLine> = Vec::new();

        for week in 0..3 {
            let mut changed = BTreeSet::new();
            for _ in 0..8 {
                let number = rng.below(2 * books.len() as u64 + 1) as usize;
                changed.insert(number.min(books.len()));
                let (choice, random) = (rng.below(6), rng.below(1_000));
                match books.get_mut(number) {
                    Some(line) if choice == 0 => line.is_refunded = true,
                    Some(line) if choice == 1 => line.returned = line.quantity.min(line.returned + 1),
                    Some(line) if choice == 2 => line.discount = 1 + random,
                    Some(line) if choice == 3 => line.product = random % 4,
                    Some(line) if choice == 4 => line.day = random as i64 % 20,
                    Some(line) => line.price = 1 + random,
                    None => {
                        let (product, day) = (rng.below(4), 7 * week + rng.below(2) as i64);
                        let (quantity, price) = (1 + choice % 3, 1 + random);
                        books.push(BookedLine {
                            product,
                            day,
                            quantity,
                            price,
                            discount: 0,
                            returned: 0,
                            is_refunded: false,
                        });
                    }
                }
            }

            let listed = books
                .iter()
                .enumerate()
                .filter(|(number, line)| changed.contains(number) || line.day >= 7 * (week - 1));
            let mut file = Vec::from_iter(listed.flat_map(|(number, line)| line.rows(number, first_day)));
            (1..file.len()).for_each(|ix| file.swap(ix, rng.below(ix as u64 + 1) as usize));
            for batch in file.chunks(1 + rng.below(12) as usize) {
                // A write may land twice.
                (0..=rng.below(2)).for_each(|_| drop(ann.import(batch)));
            }

            let held = books.iter().filter(|line| !line.is_refunded && line.returned < line.quantity);
            let owned =
                Vec::from_iter(BTreeSet::from_iter(held.map(|line| format!("p{}", line.product)))).join(" ");
            let revenue = books.iter().map(BookedLine::net).sum::<u64>() as i64;
            assert_eq!(
                ann.state(),
                (owned, revenue),
                "seed {seed}, week {week}; replay with ./tests/run equal_a_recount"
            );
        }
    }
}
