//! Generates the files of a catalogue over a dictionary of 2,000 tags. Each offer has three rules of one to three comparisons, six
//! affinities, two priors, two values and texts for two channels.

use std::fmt::Write;

const TAGS: usize = 2_000;
const OFFERS_PER_FILE: usize = 2_500;

/// A catalogue as an author (or an export) writes it.
pub fn files(offers: usize) -> Vec<(String, String)> {
    let mut tags = String::from("kpi: {active: clv}\ntags:\n");
    for n in 0..TAGS {
        match n % 8 {
            0 => writeln!(tags, "  - {{id: e{n}, type: enum, values: [a, b, c, d, e]}}"),
            1 => writeln!(tags, "  - {{id: b{n}, type: bool}}"),
            _ => writeln!(tags, "  - {{id: n{n}, type: number}}"),
        }
        .expect("writing to a string cannot fail");
    }
    let mut files = vec![("tags.yaml".to_owned(), tags)];
    for first in (0..offers).step_by(OFFERS_PER_FILE) {
        let mut text = String::from("offers:\n");
        for n in first..offers.min(first + OFFERS_PER_FILE) {
            write_offer(n, &mut text);
        }
        files.push((format!("offers-{first:06}.yaml"), text));
    }
    files
}

fn write_offer(n: usize, text: &mut String) {
    let tag = |k: usize| {
        let ix = (n * 7 + k * 131) % TAGS;
        if ix % 8 < 2 { ix + 2 } else { ix }
    };
    let flag = (n * 8 + 1) % TAGS;
    let choice = (n * 8) % TAGS;
    let affinity = (0..6)
        .map(|k| {
            format!("      - {{tag: n{}, weight: 0.{}, center: {}, scale: 20}}\n", tag(k), k + 1, n % 97)
        })
        .collect::<String>();
    write!(
        text,
        "  - id: offer-{n:06}
    title: Offer {n}
    owner: own
    family: family-{}
    group: group-{}
    kind: offer
    purpose: marketing
    valid: {{from: 2026-01-01, to: 2027-12-31}}
    price: {}.9
    value: {{clv: \"{}\", cash_flow: \"{}.9 * 12\"}}
    prior: {{default: 0.0{}, sms: 0.02}}
    affinity:
{affinity}    rules:
      eligible: \"t.n{} >= {} && t.e{choice} in ['a', 'b']\"
      applicable: \"!t.b{flag} && !owns('product-{}')\"
      suitable: \"t.n{} < {}\"
    channels: [sms, app, desk]
    content: {{app: {{title: \"Offer {n} for you\"}}, desk: {{script: \"You use {{{{ t.n{} }}}} a month\"}}}}
",
        n % 3_000,
        n % 40,
        n % 50,
        n % 400,
        n % 50,
        n % 9 + 1,
        tag(0),
        n % 83,
        n % 500,
        tag(1),
        n % 79,
        tag(2),
    )
    .expect("writing to a string cannot fail");
}
