//! What reads bytes from outside, one function a reader: it may refuse what it is given, and never panics nor takes memory
//! without bound.
//!
//! The same functions are driven by libFuzzer (`fuzz_targets/`, see README.md) and, with mutated samples, by the test
//! suite (`tests/mutations`).

use compiler::compile::{compile, from_canonical};
use engine::state::Customer;
use engine::state::profile::tags::TagVector;
use engine::state::section::{SectionBytes, SectionFormat};
use engine::state::snapshot::Snapshot;
use playbook::base::customer_id::CustomerId;
use playbook::dictionary::Declaration;
use playbook::rules::{Formula, Rule, RuleInputs, Scalar, Scope};
use playbook::{Dictionary, TagKind, TagNumber, TagValue, Timestamp};
use std::sync::Arc;

const GOLDEN: [&[u8]; 2] = [
    include_bytes!("../../actors/tests/golden/customer-v1.bin"),
    include_bytes!("../../actors/tests/golden/customer-v2.bin"),
];
const PLAYBOOKS: [&str; 4] = [
    include_str!("../../actors/tests/rules/playbook.yaml"),
    include_str!("../../playbooks/telco/rules.yaml"),
    include_str!("../../playbooks/telco/life.yaml"),
    include_str!("../../playbooks/telco/partners.yaml"),
];
/// As the node's default for a line of a stream.
const LINE_BYTES_MAX: usize = 64 << 10;

/// A reader of bytes.
pub struct Target {
    /// Its name, also that of its file in `fuzz_targets/`.
    pub name: &'static str,
    pub read: fn(&[u8]),
    /// What it reads every day, to be mutated.
    pub samples: fn() -> Vec<Vec<u8>>,
    /// Memory it may hold at once: so much, and so many times its input, bytes.
    pub bytes_max: (usize, usize),
}

/// Every reader. What one may hold is what it declares itself, or what an input densely packed comes to.
pub const TARGETS: &[Target] = &[
    // A byte of a map or list becomes an element of some dozens of bytes.
    Target { name: "snapshot", read: snapshot, samples: snapshots, bytes_max: (1 << 20, 400) },
    // A tag takes five bits at least, and an entry of 40 bytes in memory.
    Target { name: "tags", read: tags, samples: tag_vectors, bytes_max: (256 << 10, 200) },
    // A change may copy what was before as often as it likes, up to 64 MiB.
    Target { name: "change", read: change, samples: changes, bytes_max: (130 << 20, 8) },
    Target { name: "rule", read: rule, samples: rules, bytes_max: (1 << 20, 400) },
    // Tags, offers and the index made of them; a file that is refused holds its nodes.
    Target { name: "playbook", read: playbook, samples: playbooks, bytes_max: (16 << 20, 400) },
    Target { name: "canonical", read: canonical, samples: canonicals, bytes_max: (16 << 20, 400) },
    Target { name: "events", read: events, samples: streams, bytes_max: (1 << 20, 100) },
];

/// A customer's snapshot, as it is and with its checksum put right.
pub fn snapshot(bytes: &[u8]) {
    try_snapshot(bytes.to_vec());
    if let Some((body, _)) = bytes.split_last_chunk::<8>() {
        let mut sealed = body.to_vec();
        sealed.extend(xxhash_rust::xxh3::xxh3_64(body).to_le_bytes());
        try_snapshot(sealed);
    }
}

/// What is accepted can be opened, written and read again.
fn try_snapshot(bytes: Vec<u8>) {
    let somebody = CustomerId::new("somebody").expect("an id");
    if let Ok(checked) = Snapshot::check(bytes.into()) {
        let customer = checked.open(&somebody);
        Customer::decode(&somebody, &customer.encode()).expect("what we write we read");
    }
}

fn snapshots() -> Vec<Vec<u8>> {
    GOLDEN.iter().map(|golden| golden.to_vec()).collect()
}

/// A tag vector and its blocks.
pub fn tags(bytes: &[u8]) {
    let bytes: Arc<[u8]> = bytes.into();
    let length = bytes.len();
    let read = TagVector::decode_section(&SectionBytes::new(&bytes, 0..length));
    if let Ok(tags) = read
        && tags.validate_section().is_ok()
    {
        assert_eq!(tags.iter().count(), tags.len());
    }
}

fn tag_vectors() -> Vec<Vec<u8>> {
    let vector = |tag_count: u32| {
        let mut tags = TagVector::default();
        for n in 0..tag_count {
            let value = match n % 5 {
                0 => TagValue::Int(i64::from(n) * 7 - 90),
                1 => TagValue::Number(f64::from(n) / 8.0),
                2 => TagValue::Bool(n % 2 == 0),
                3 => TagValue::Text(format!("text {n}").into()),
                _ => TagValue::Time(Timestamp::from_ms(1_790_000_000_000 + i64::from(n) * 1_001)),
            };
            let as_of = Timestamp::from_ms(1_794_268_800_000 + i64::from(n % 7) * 61_003);
            tags.put(TagNumber(n * 13), value, as_of, &format!("source-{}", n % 3).as_str().into());
        }
        let mut bytes = Vec::new();
        tags.encode_section(&mut bytes);
        bytes
    };
    [1, 40, 300].map(vector).to_vec()
}

/// A change between two snapshots: two bytes say how long the one before is, which comes next, then the change.
pub fn change(bytes: &[u8]) {
    let Some((length, rest)) = bytes.split_first_chunk::<2>() else { return };
    let (before, change) = rest.split_at(usize::from(u16::from_le_bytes(*length)).min(rest.len()));
    if let Some(after) = storage::delta::apply(before, change) {
        let again = storage::delta::diff(before, &after);
        assert_eq!(storage::delta::apply(before, &again), Some(after), "what we write we read");
    }
}

fn changes() -> Vec<Vec<u8>> {
    let pair = |before: &[u8], after: &[u8]| {
        let length = (before.len() as u16).to_le_bytes();
        [&length, before, &storage::delta::diff(before, after)[..]].concat()
    };
    let [old, new] = GOLDEN;
    let mut turned = new.to_vec();
    turned.rotate_left(200);
    vec![pair(old, new), pair(new, &turned), pair(&[], new)]
}

/// Of whom nothing is known.
struct EmptyFacts;

impl RuleInputs for EmptyFacts {
    fn tag(&self, _tag: TagNumber) -> Option<&TagValue> {
        None
    }

    fn context(&self, _path: &str) -> Option<Scalar<'_>> {
        None
    }

    fn owns(&self, _product: &str) -> bool {
        false
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_ms(1_794_268_800_000)
    }
}

/// A rule, a formula and a message's text, compiled against a few tags and asked about nobody.
pub fn rule(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let tags = [("age", TagKind::Int), ("usage", TagKind::Number), ("city", TagKind::Text)];
    let declared = tags.map(|(id, kind)| Declaration { id, kind, values: &[] });
    let dictionary = Dictionary::default().extended_by(declared).expect("three tags");
    let scope = tags.iter().fold(Scope::new(&dictionary), |scope, (id, kind)| scope.with_tag(id, *kind));
    if let Ok(rule) = Rule::compile(text, &scope) {
        let _ = rule.check(&EmptyFacts, &dictionary);
    }
    if let Ok(formula) = Formula::number(text, &scope) {
        let _ = formula.value(&EmptyFacts);
    }
    if let Ok(formula) = Formula::text_value(text, &scope) {
        let _ = formula.scalar(&EmptyFacts);
    }
}

fn rules() -> Vec<Vec<u8>> {
    let texts = [
        "t.age >= 18 && t.city in ['Berlin', 'Bonn'] || !owns('unlimited')",
        "has(t.usage) && t.usage * 2.5 - 1.0 < 29.9 / (t.age + 1)",
        "c.place == 'shop' && days_since(now()) <= 3 && !(c.hour > 21 || t.age in [1, 2, 3])",
        "((((((t.age + 1) * 2) - 3) / 4) + -5) == 6)",
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// A file of a playbook.
pub fn playbook(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    match compile(&[("playbook.yaml".to_owned(), text.to_owned())], &Dictionary::default()) {
        Ok(compiled) => {
            from_canonical(&compiled.canonical, &compiled.playbook.dictionary)
                .expect("what we write we read");
        }
        Err(diagnostics) => assert!(!diagnostics.is_empty(), "a rejected playbook must have a diagnostic"),
    }
}

/// The last names a thing a million times in some hundred bytes.
fn playbooks() -> Vec<Vec<u8>> {
    let laughs: String =
        (1..=10).map(|n| format!("a{n}: &a{n} [{}]\n", vec![format!("*a{}", n - 1); 8].join(", "))).collect();
    let laughs = format!("a0: &a0 [x, x]\n{laughs}tags: *a10\n");
    PLAYBOOKS.iter().map(|text| text.as_bytes().to_vec()).chain([laughs.into_bytes()]).collect()
}

/// A playbook as it is stored.
pub fn canonical(bytes: &[u8]) {
    if let Err(diagnostics) = from_canonical(bytes, &Dictionary::default()) {
        assert!(!diagnostics.is_empty(), "bytes that are refused have a mistake");
    }
}

fn canonicals() -> Vec<Vec<u8>> {
    let files = [("playbook.yaml".to_owned(), PLAYBOOKS[0].to_owned())];
    let compiled = compile(&files, &Dictionary::default()).expect("a sound playbook");
    vec![compiled.canonical.to_vec()]
}

/// A stream of events, a line each.
pub fn events(bytes: &[u8]) {
    for line in node_ingest::lines::split_lines(bytes, LINE_BYTES_MAX) {
        let _ = node_ingest::events::read_line(line);
    }
}

fn streams() -> Vec<Vec<u8>> {
    let line = |n: usize| {
        format!(
            r#"{{"specversion":"1.0","id":"e{n}","source":"/pcrf","type":"telco.usage.data","subject":"c{n}","time":"2026-11-10T12:00:{:02}+01:00","data":{{"mb":{n}.5,"roaming":true,"cells":[1,"two",null,{{"x":-3e2}}]}}}}"#,
            n % 60
        ) + "\n"
    };
    let broken = "\n{\"specversion\":\"1.0\",\"id\":\"\\ud83d\"}\n[[[[{}]]]]\n\"e\"\n";
    vec![(0..5).map(line).collect::<String>().into_bytes(), broken.as_bytes().to_vec()]
}
