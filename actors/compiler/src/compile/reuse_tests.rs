//! A compilation that reuses offers equals a fresh one.

use super::*;
use proptest::prelude::*;
use std::fmt::Write;

const DECLARATIONS: &str = "edition: 3
tags: [{id: age, type: int}]
channels: {app: {kind: inbound}, crm: {kind: file, path: crm.ndjson}}
orders: [{id: add, to: crm}]
catalogues:
  - {id: shop, file: shop.csv, defaults: {value: {clv: c.price * 2}}}
texts: [{id: hello, default: Hello}]
";
const OFFERS_PER_FILE: usize = 8;
/// What an edit finds, and what it writes.
const EDITS: [(&str, &str); 24] = [
    ("5", "6"),
    ("5", "-5"),
    ("edition: 3", "edition: 1"),
    ("* 2", "* 3"),
    ("id: hello", "id: Soon"),
    ("age", "aeg"),
    ("-3", "-4"),
    ("p-2", "a-2"),
    ("\n", "\n\n"),
    ("\n", "\r"),
    ("\n", "\r\n"),
    ("\n", "\n# note\n"),
    ("\n", " "),
    ("Plan", "\"Plan"),
    ("Plan", "Plan\""),
    ("Plan", "[Plan"),
    ("Plan", "x &y"),
    ("Plan", "x *y"),
    ("  - ", "- "),
    ("  - ", "    - "),
    ("price", "cost"),
    ("price: 5", "requires: [a-1]"),
    ("[app]", "[crm]"),
    ("price: 5", "variants: [{language: de, title: Tarif}]"),
];

fn files() -> Vec<(String, String)> {
    let mut texts = [DECLARATIONS, "offers:\n", "offers: # more\n", "id,title,price,content.default.text\n"]
        .map(str::to_owned);
    for n in 0..OFFERS_PER_FILE {
        writeln!(
            texts[1],
            "  - id: a-{n}\n    title: Plan\n    price: 5\n    value: {{clv: c.price}}\n    channels: [app]"
        )
        .unwrap();
        writeln!(texts[2], "  - {{id: b-{n}, title: Plan, price: 5, rules: {{eligible: t.age > 5}}}}")
            .unwrap();
        writeln!(texts[3], "p-{n},Plan,5,Soon").unwrap();
    }
    texts[2] += "family_max: 5\n";
    ["all.yaml", "a.yaml", "b.yaml", "shop.csv"].map(str::to_owned).into_iter().zip(texts).collect()
}

#[test]
fn an_edit_reads_only_its_neighbourhood_again() {
    let before = files();
    let first = compile(&before, &Dictionary::default()).unwrap();

    for (file, old, new) in [(1, "a-3\n    title: Plan", "a-3\n    title: Pass"), (3, "p-3,Plan", "p-3,Pass")]
    {
        let mut after = before.clone();
        after[file].1 = after[file].1.replace(old, new);
        after.push(("new.yaml".to_owned(), "approvals: 1".to_owned()));
        let previous = Previous { files: &before, source: &first.source };
        let second = compile_after(Some(previous), &after, &Dictionary::default()).unwrap();

        let pairs = first.source.offers.iter().zip(&second.source.offers);
        assert_eq!(pairs.filter(|(old, new)| !Arc::ptr_eq(old, new)).count(), 5);
        let differing = Source::without_common_offers([&first.source, &second.source]);
        assert_eq!(differing.map(|source| source.offers.len()), [1, 1]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]
    #[test]
    fn reuse_changes_no_result(rounds in prop::collection::vec(prop::collection::vec((0..EDITS.len(), any::<prop::sample::Index>()), 1..3), 4)) {
        let dictionary = Dictionary::default();
        let mut valid = files();
        let mut source = compile(&valid, &dictionary).unwrap().source;

        for edits in rounds {
            let mut edited = valid.clone();
            for (edit, choice) in edits {
                let (old, new) = EDITS[edit];
                let mut places = Vec::new();
                for (file, (_, text)) in edited.iter().enumerate() {
                    places.extend(text.match_indices(old).map(|(offset, _)| (file, offset)));
                }
                if !places.is_empty() {
                    let (file, offset) = *choice.get(&places);
                    edited[file].1.replace_range(offset..offset + old.len(), new);
                }
            }

            let reusing = compile_after(Some(Previous { files: &valid, source: &source }), &edited, &dictionary);
            let fresh = compile_after(None, &edited, &dictionary);
            let [left, right] = [&reusing, &fresh].map(|result| match result {
                Ok(compiled) => (Some(&compiled.playbook.id), &compiled.warnings),
                Err(invalid) => (invalid.id.as_ref(), &invalid.diagnostics),
            });
            prop_assert_eq!(left, right, "{:?}", edited);

            if let Ok(compiled) = reusing {
                (valid, source) = (edited, compiled.source);
            }
        }
    }
}

#[test]
fn a_stored_version_shares_only_equal_offers() {
    let compiled = |price: u32| {
        let text = format!(
            "tags: [{{id: age, type: int}}]
offers: [{{id: a, value: {{clv: 1}}}}, {{id: b, price: {price}, value: {{clv: 1}}}}]"
        );
        compile(&[("playbook.yaml".to_owned(), text)], &Dictionary::default()).unwrap()
    };
    let [old, new] = [5, 6].map(compiled);
    let mut stored = Source::from_canonical(&old.canonical).unwrap();
    stored.share_offers_with(&new.source);

    assert_eq!(stored.offers, old.source.offers);
    assert!(Arc::ptr_eq(&stored.offers[0], &new.source.offers[0]));
    assert_eq!(serde_json::json!(stored.offers[0])["prior"], serde_json::json!({}));
}
