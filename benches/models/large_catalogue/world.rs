//! Customers with known tastes.
//!
//! Offers come in families of 100, with Zipf popularity. A family appeals to the quarter of customers who are highest in one tag, and to
//! those who bought from the family before it. The app shifts each family's log-odds, which the history can't show. The last offer is added
//! after the history was learned, and is the best for its fans.

use compiler::compile::compile;
use engine::inputs::Turn;
use engine::profile::products::ImportedPurchase;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::turn::Command;
use learning::active::PlaybookState;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Playbook, TagValue, Timestamp, Value};
use std::fmt::Write;
use std::sync::Arc;
use training::history::CustomerHistory;

pub const TAGS: u64 = 600;
pub const PRIOR: f64 = 0.05;
pub const TODAY: i32 = 20_767;
const FAMILY_SIZE: usize = 100;
const PURCHASES: i32 = 12;
/// The log-odds of each reason for a family to appeal.
const APPEAL: f64 = 2.0;

pub struct World {
    offer_count: usize,
    fan_percent: i64,
    /// By family.
    shifts: Vec<f64>,
}

pub struct Visitor {
    pub customer: Customer,
    pub is_fan: bool,
    /// By family.
    appeals: Vec<f64>,
}

/// What is drawn for a customer.
struct Life {
    /// `t0` is 1 for fans, and otherwise 0.
    tags: Vec<i64>,
    /// The offer and the day.
    purchases: Vec<(usize, i32)>,
    appeals: Vec<f64>,
}

impl World {
    pub fn new(offer_count: usize, fan_percent: i64) -> World {
        let mut rng = SplitMix64::new(7);
        World {
            offer_count,
            fan_percent,
            shifts: (0..offer_count / FAMILY_SIZE).map(|_| 2.0 * rng.unit() - 1.0).collect(),
        }
    }

    pub fn new_offer(&self) -> usize {
        self.offer_count - 1
    }

    pub fn playbook(offer_count: usize, affinities: impl Fn(usize) -> String) -> Arc<Playbook> {
        let mut text = String::from("family_max: 13\ntags:\n");
        (0..10 * TAGS).for_each(|n| writeln!(text, "  - {{id: t{n:04}, type: int}}").expect("text"));
        text.push_str("offers:\n");
        for n in 0..offer_count {
            let (family, affinities) = (n / FAMILY_SIZE, affinities(n));
            writeln!(
                text,
                "  - {{id: o{n:05}, family: f{family}, value: {{clv: 1}}, prior: {{default: {PRIOR}}}, \
                 rules: {{applicable: \"!owns('o{n:05}')\"}}, affinity: [{affinities}]}}"
            )
            .expect("text");
        }
        Arc::new(
            compile(&[("playbook.yaml".to_owned(), text)], &Dictionary::default())
                .expect("a playbook")
                .playbook,
        )
    }

    pub fn history(&self, n: u64, playbook: &Playbook) -> CustomerHistory {
        let life = self.life(n);
        let tag = |(ix, value): (usize, &i64)| {
            (playbook.tag(&format!("t{ix:04}")).expect("declared").number, TagValue::Int(*value))
        };
        let mut tags: Vec<_> = life.tags.iter().enumerate().map(tag).collect();
        tags.sort_by_key(|(tag, _)| *tag);
        let purchases =
            life.purchases.iter().map(|(offer, day)| (playbook.offers[*offer].id.clone(), vec![*day]));
        CustomerHistory { hash: n, tags, purchases: purchases.collect(), ..CustomerHistory::default() }
    }

    pub fn visitor(&self, n: u64, active: &PlaybookState) -> Visitor {
        let Life { tags, purchases, appeals } = self.life(n);
        let consent = |purpose: &str| ConsentRecord {
            purpose: purpose.into(),
            channel: "any".into(),
            state: ConsentState::Granted,
            basis: None,
            source: None,
            text_version: None,
            at: today(),
            expires_at: None,
            zone_shift_ms: 0,
            dating: Dating::Stated,
        };
        let set =
            tags.iter().enumerate().map(|(ix, value)| (format!("t{ix:04}"), Value::Int(*value))).collect();
        let purchase = |(offer, day): (usize, i32)| {
            ImportedPurchase::new(
                active.playbook.offers[offer].id.clone(),
                Timestamp::from_ms(i64::from(day) * DAY_MS),
                None,
            )
        };

        let mut customer = Customer::new(&CustomerId::new(&format!("c{n}")).expect("an id"));
        for command in [
            Command::PutConsents(vec![consent("marketing"), consent("profiling")]),
            Command::PatchTags(TagPatch {
                source: "world".into(),
                as_of: Some(today()),
                set,
                unset: Vec::new(),
            }),
            Command::ImportPurchases(purchases.into_iter().map(purchase).collect()),
        ] {
            customer.apply(&command, Turn::new(active, today(), ClusterVersion::LATEST));
        }
        Visitor { customer, is_fan: tags[0] == 1, appeals }
    }

    /// The probability that a visitor accepts an offer in the app.
    pub fn acceptance(&self, visitor: &Visitor, offer: usize) -> f64 {
        if offer == self.new_offer() {
            return if visitor.is_fan { 0.7 } else { 0.005 };
        }
        let family = offer / FAMILY_SIZE;
        let logit =
            visitor.appeals[family] + self.shifts[family] - ((1 + offer % FAMILY_SIZE) as f64).ln() - 5.0;
        1.0 / (1.0 + (-logit).exp())
    }

    fn life(&self, n: u64) -> Life {
        let mut rng = SplitMix64::new(SplitMix64::spread(n + 1));
        let mut tags: Vec<i64> = (0..TAGS).map(|_| rng.below(100) as i64).collect();
        tags[0] = i64::from(tags[0] < self.fan_percent);
        let families = self.shifts.len();
        let mut appeals: Vec<f64> =
            (0..families).map(|family| APPEAL * f64::from(tags[1 + family] >= 75)).collect();

        let mut purchases: Vec<(usize, i32)> = Vec::new();
        for months_ago in (0..PURCHASES).rev() {
            let family = draw(&mut rng, appeals.iter().map(|appeal| appeal.exp()));
            let offer = family * FAMILY_SIZE + draw(&mut rng, (1..FAMILY_SIZE).map(|rank| 1.0 / rank as f64));
            if purchases.iter().all(|(other, _)| other / FAMILY_SIZE != family) {
                appeals[(family + 1) % families] += APPEAL;
            }
            if purchases.iter().all(|(other, _)| *other != offer) {
                purchases.push((offer, TODAY - 1 - 30 * months_ago - rng.below(30) as i32));
            }
        }
        Life { tags, purchases, appeals }
    }
}

pub fn today() -> Timestamp {
    Timestamp::from_ms(i64::from(TODAY) * DAY_MS)
}

/// Thirty affinities among the first `tags` tags.
pub fn affinities(offer: usize, tags: u64) -> String {
    let mut rng = SplitMix64::new(SplitMix64::spread(offer as u64 + 1));
    let term = |_| {
        format!(
            "{{tag: t{:04}, weight: {:.2}, center: 50, scale: 30}}",
            rng.below(tags),
            0.4 * rng.unit() - 0.2
        )
    };
    (0..30).map(term).collect::<Vec<_>>().join(", ")
}

/// An index, with a probability in proportion to its weight.
fn draw(rng: &mut SplitMix64, mut weights: impl Iterator<Item = f64> + Clone) -> usize {
    let mut remaining = rng.unit() * weights.clone().sum::<f64>();
    let reaches = |weight| {
        remaining -= weight;
        remaining < 0.0
    };
    weights.position(reaches).unwrap_or(0)
}
