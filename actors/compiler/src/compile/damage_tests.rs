//! Property tests: no input makes the compiler panic.

use super::tests::{EVENTS, OFFERS, TAGS, valid_playbook};
use super::*;
use proptest::prelude::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn arbitrary_text_never_panics(text in "(\\PC|\n){0,200}") {
        let _ = compile(&[("a.yaml".to_owned(), text)], &Dictionary::default());
    }

    #[test]
    fn corrupted_source_never_panics(offset in 0usize..3000, replacement in "[-{}\\[\\]:,'\"#&*!|>% \na1~\u{e9}]{1,6}", removed_count in 0usize..6) {
        let mut text: Vec<char> = format!("{TAGS}{EVENTS}{OFFERS}").chars().collect();
        let offset = offset % text.len();
        let end = (offset + removed_count).min(text.len());
        text.splice(offset..end, replacement.chars());
        let _ = compile(&[("a.yaml".to_owned(), text.into_iter().collect())], &Dictionary::default());
    }

    #[test]
    fn corrupted_canonical_bytes_never_panic(offset in 0usize..4000, replacement in any::<u8>()) {
        let mut bytes = valid_playbook().canonical.to_vec();
        let offset = offset % bytes.len();
        bytes[offset] = replacement;
        let _ = from_canonical(&bytes, &Dictionary::default());
    }
}
