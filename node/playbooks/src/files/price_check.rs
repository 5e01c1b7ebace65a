//! Detects likely errors in a price change: a misplaced decimal point, and texts that still mention the old price.

use compiler::text::DIAGNOSTICS_MAX;
use node_api::uses::{Breakage, ItemUser, LARGE_PRICE_CHANGE, first_breakages};
use playbook::Playbook;
use playbook::fields::PRICE;
use serde_json::Value as Json;
use std::ops::Range;

/// A change by this share of the old price is large.
const LARGE_SHARE: f64 = 0.25;
/// A number followed by one of these units is not a price.
const UNITS: [&str; 10] = ["gb", "mb", "tb", "g", "%", "mbit", "minutes", "hours", "days", "months"];

/// Whether a price change is large enough to warn its author.
pub(crate) fn is_large_change(before: f64, after: f64) -> bool {
    after != before && (after - before).abs() >= LARGE_SHARE * before
}

/// A warning for each large price change, the steepest cut first.
pub(crate) fn large_changes(active: &Playbook, next: &Playbook) -> Vec<Breakage> {
    let prices =
        next.offers.iter().filter_map(|offer| Some((offer, active.offer(&offer.id)?.price?, offer.price?)));
    let mut changes = Vec::from_iter(prices.filter(|(_, before, after)| is_large_change(*before, *after)));
    changes.sort_by(|a, b| (a.2 / a.1).total_cmp(&(b.2 / b.1)));

    let warnings = changes.into_iter().map(|(offer, before, after)| {
        let text = format!("its price goes from {before:.2} to {after:.2}; check that this is intended");
        ItemUser::new("offer", &offer.id, Some(&offer.title)).breakage(LARGE_PRICE_CHANGE, text)
    });
    first_breakages(warnings, DIAGNOSTICS_MAX)
}

/// Collects the paths of the texts that mention a price.
pub(crate) fn find_price(value: &Json, price: f64, path: &str, paths: &mut Vec<String>) {
    match value {
        Json::String(text) if !mentions(text, price).is_empty() => paths.push(path.to_owned()),
        Json::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                find_price(item, price, &format!("{path}.{index}"), paths);
            }
        }
        Json::Object(fields) => {
            for (key, field) in fields {
                find_price(field, price, &format!("{path}.{key}"), paths);
            }
        }
        _ => {}
    }
}

/// Replaces each mention of this price with the price placeholder.
pub fn with_placeholder(text: &str, price: f64) -> String {
    let mut text = text.to_owned();
    for span in mentions(&text, price).into_iter().rev() {
        text.replace_range(span, &format!("{{{{ {PRICE} }}}}"));
    }
    text
}

/// The byte ranges at which a text mentions this amount, with a decimal point or comma.
fn mentions(text: &str, price: f64) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    let mut end = 0;
    while let Some(skipped) = text[end..].find(|ch: char| ch.is_ascii_digit()) {
        let start = end + skipped;
        let rest = &text[end + skipped..];
        let after = rest.trim_start_matches(|ch: char| ch.is_ascii_digit() || ".,".contains(ch));
        let number = rest[..rest.len() - after.len()].trim_end_matches(['.', ',']);
        end = start + number.len();
        let unit = text[end..].trim_start().split(|ch: char| !ch.is_alphabetic() && ch != '%').next();
        let is_quantity = unit.is_some_and(|unit| UNITS.contains(&unit.to_lowercase().as_str()));
        let is_name = text[..start].ends_with(['_', '/']);
        let candidates = [number.replace(',', ""), number.replace('.', "").replace(',', ".")];
        // A thousands separator is followed by three digits.
        let is_grouped_by = |separator: char| {
            number
                .split(separator)
                .skip(1)
                .all(|part| part.split(['.', ',']).next().is_some_and(|digits| digits.len() == 3))
        };
        let is_price = [',', '.']
            .into_iter()
            .zip(candidates)
            .any(|(separator, candidate)| is_grouped_by(separator) && candidate.parse() == Ok(price));
        if is_price && price > 0.0 && !is_quantity && !is_name {
            spans.push(start..end);
        }
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn price_is_matched_in_any_number_format_without_false_positives() {
        let check = |text: &str, price: f64, expected: &str| {
            assert_eq!(with_placeholder(text, price).replace("{{ price }}", "P"), expected);
        };
        check("19.90 or 19,90 or €19.9.", 19.9, "P or P or €P.");
        check("119.90, 19.95 and 199", 19.9, "119.90, 19.95 and 199");
        check("10 GB for 10 EUR, 10% off, 1.0", 10.0, "10 GB for P EUR, 10% off, 1.0");
        check("1,299.00 or 1.299,00 or 1299", 1299.0, "P or P or P");
        check("{{ t.usage_30d }} für 30", 30.0, "{{ t.usage_30d }} für P");
        check("0 to pay", 0.0, "0 to pay");
    }

    #[test]
    fn a_quarter_is_a_large_change() {
        let changes = [(19.9, 1.99), (19.9, 17.9), (20.0, 25.0), (0.0, 1.0), (0.0, 0.0)];
        assert_eq!(
            changes.map(|(before, after)| is_large_change(before, after)),
            [true, false, true, true, false]
        );
    }
}
