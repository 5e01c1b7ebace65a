//! A synthetic playbook: many offers, each with three conditions on core tags and thirty affinity weights over a large tag dictionary.
//!
//! The weighted tags follow a Zipf distribution, like real interests: a few are common and most are rare.

use super::population::{CORE_TAGS, core_tag, is_bool_tag, weighted_tag};
use crate::rng::Rng;
use crate::zipf::Zipf;
use std::collections::BTreeSet;
use std::fmt::Write;

const WEIGHTS_PER_OFFER: usize = 30;
/// Keeps each file to a few megabytes.
const OFFERS_PER_FILE: u32 = 4_000;
const OFFERS_PER_FAMILY: u32 = 20;
const GROUP_COUNT: u32 = 40;

/// Parameters of the synthetic playbook.
pub struct Catalogue {
    /// Number of offers.
    pub offers: u32,
    /// Number of tags that affinity weights can refer to.
    pub dictionary: u32,
    /// The same seed writes the same playbook.
    pub seed: u64,
}

/// The event type that the benchmark sends. It updates five tags.
const EVENTS: &str = "\
events:
  - type: bench.used
    data: {mb: number, cost: number, cell: string, roaming: bool}
    updates:
      - {tag: used_mb_30d, sum: data.mb, window: 30d}
      - {tag: used_count_7d, count: true, window: 7d}
      - {tag: cost_recent, ewma: data.cost, half_life: 7d}
      - {tag: last_cell, last: data.cell}
      - {tag: last_roaming_at, set: event.time, when: \"data.roaming\"}
";

const RULES: &str = "\
caps:
  - {id: month4, match: \"c.purpose == 'marketing'\", limit: 4, window: {calendar: month}}
explore: {start: 0.1, steady: 0.1, ramp: 60d}
channels: {app: {kind: inbound}, sms: {kind: inbound}}
kpi: {active: clv}
tenant: {zone: Europe/Berlin, currency: EUR}
";

impl Catalogue {
    /// Yields the name and content of each file.
    pub fn files(&self) -> impl Iterator<Item = (String, String)> + '_ {
        let fixed = [
            ("rules.yaml".to_owned(), RULES.to_owned()),
            ("events.yaml".to_owned(), EVENTS.to_owned()),
            ("tags.yaml".to_owned(), self.tags_yaml()),
        ];
        let chunk_starts = (0..self.offers).step_by(OFFERS_PER_FILE as usize);
        fixed.into_iter().chain(chunk_starts.map(|from| {
            let to = (from + OFFERS_PER_FILE).min(self.offers);
            (format!("offers-{from:06}.yaml"), self.offers_yaml(from, to))
        }))
    }

    fn tags_yaml(&self) -> String {
        let mut text = String::from("tags:\n");
        for (id, kind) in [
            ("used_mb_30d", "number"),
            ("used_count_7d", "int"),
            ("cost_recent", "number"),
            ("last_cell", "string"),
            ("last_roaming_at", "time"),
        ] {
            let _ = writeln!(text, "  - {{id: {id}, type: {kind}}}");
        }
        for number in 0..CORE_TAGS {
            let _ = writeln!(text, "  - {{id: {}, type: number}}", core_tag(number));
        }
        for number in 0..u64::from(self.dictionary) {
            let kind = if is_bool_tag(number) { "bool" } else { "number" };
            let _ = writeln!(text, "  - {{id: {}, type: {kind}}}", weighted_tag(number));
        }
        text
    }

    fn offers_yaml(&self, from: u32, to: u32) -> String {
        let Some(zipf) = Zipf::new(self.dictionary.into(), 1.0) else {
            unreachable!("a dictionary has tags");
        };
        let mut text = String::from("offers:\n");
        for number in from..to {
            self.write_offer(number, &zipf, &mut text);
        }
        text
    }

    fn write_offer(&self, number: u32, zipf: &Zipf, text: &mut String) {
        let mut rng = Rng::new(self.seed, number.into());
        let purpose = if number.is_multiple_of(50) { "service" } else { "marketing" };
        let owner = if number.is_multiple_of(3) { "partner:cafe" } else { "own" };
        let family = number / OFFERS_PER_FAMILY;
        let group = number % GROUP_COUNT;
        let conditions: Vec<String> = (0..3).map(|_| condition(&mut rng)).collect();
        let _ = writeln!(
            text,
            "  - id: o{number:06}\n    owner: {owner}\n    family: f{family}\n    group: g{group}\n    purpose: {purpose}\n    \
             price: 9.9\n    value: {{clv: \"{}\"}}\n    prior: {{default: {:.4}}}\n    rules: {{eligible: \"{}\"}}\n    \
             channels: [app, sms]\n    content: {{app: {{title: \"Offer {number}\"}}, sms: {{text: \"Offer {number} for you\"}}}}\n    \
             affinity:",
            rng.int_between(10, 300),
            rng.between(0.005, 0.055),
            conditions.join(" && "),
        );
        let mut weighted_tags = BTreeSet::new();
        while weighted_tags.len() < WEIGHTS_PER_OFFER {
            weighted_tags.insert(zipf.sample(&mut rng));
        }
        for tag in weighted_tags {
            let weight = rng.between(-0.4, 0.6);
            let id = weighted_tag(tag);
            let _ = if is_bool_tag(tag) {
                writeln!(text, "      - {{tag: {id}, equals: true, weight: {weight:.3}}}")
            } else {
                let center = rng.pick(&[40, 60]);
                writeln!(text, "      - {{tag: {id}, weight: {weight:.3}, center: {center}, scale: 25}}")
            };
        }
    }
}

/// A random condition that about 62 % of customers pass.
fn condition(rng: &mut Rng) -> String {
    let tag = core_tag(rng.int_between(0, CORE_TAGS - 1));
    let percent = rng.int_between(57, 67);
    if rng.random_bool(0.5) {
        format!("t.{tag} < {percent}")
    } else {
        format!("t.{tag} >= {}", 100 - percent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn synthetic_playbook_compiles() {
        let catalogue = Catalogue { offers: 4_100, dictionary: 600, seed: 7 };
        let files: Vec<(String, String)> = catalogue.files().collect();
        assert_eq!(files.len(), 5);
        match compile(&files, &Dictionary::default()) {
            Ok(compiled) => assert_eq!(compiled.playbook.offers.len(), 4_100),
            Err(diagnostics) => panic!("{}", diagnostics[0]),
        }
        assert_eq!(
            files,
            catalogue.files().collect::<Vec<_>>(),
            "the same seed should generate the same files"
        );
    }
}
