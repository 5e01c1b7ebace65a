//! Tells families of plans, of which a customer has one, from families of add-ons, which are held together.

use super::EVIDENCE_MIN;
use node_tables::products::ProductFile;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use std::collections::{BTreeSet, HashMap, HashSet};

/// Some customers have a second SIM, but not more than one in so many.
const DOUBLES_ONE_IN: usize = 10;
/// Rare add-ons are seldom held together either, so plans must be at least this many times rarer in pairs than by chance.
const BELOW_CHANCE_FACTOR: f64 = 3.0;
/// A shorter holding is a pass, and no contract.
const CONTRACT_MS_MIN: i64 = 27 * DAY_MS;

/// The rows of purchases, from which those of the file's last day are taken. A file may be years old.
pub(super) struct CurrentHoldings {
    now: Timestamp,
    last_start: Timestamp,
    /// By the hash of a customer and the index of a product: its latest end.
    ends: HashMap<(u64, usize), Timestamp>,
    /// The products of which a contract has an end.
    ending: HashSet<usize>,
    /// Whether the file can state ends, or the prices recur.
    pub lists_contracts: bool,
}

impl CurrentHoldings {
    pub fn new(now: Timestamp, is_monthly: bool) -> Self {
        CurrentHoldings {
            now,
            last_start: Timestamp::MIN,
            ends: HashMap::new(),
            ending: HashSet::new(),
            lists_contracts: is_monthly,
        }
    }

    pub fn is_current(&self, end: Option<Timestamp>) -> bool {
        end.is_none_or(|end| end > self.now)
    }

    pub fn add(&mut self, pair: (u64, usize), start: Option<Timestamp>, end: Option<Timestamp>) {
        let is_pass = start.zip(end).is_some_and(|(start, end)| end.since_ms(start) < CONTRACT_MS_MIN);
        if is_pass || start > Some(self.now) {
            return;
        }

        self.last_start = self.last_start.max(start.unwrap_or(Timestamp::MIN));
        self.ending.extend(end.map(|_| pair.1));
        let latest = self.ends.entry(pair).or_insert(Timestamp::MIN);
        *latest = (*latest).max(end.unwrap_or(Timestamp::MAX));
    }

    pub fn plan_families(&self, file: &ProductFile) -> BTreeSet<String> {
        let Some(column) = file.columns.iter().position(|column| column == "family") else {
            return BTreeSet::new();
        };
        let family_of = |product: usize| file.products[product].cells[column].as_str();

        // On the day of a switch, the customer has both plans.
        let is_held = |end: Timestamp| end == Timestamp::MAX || end.plus_ms(-DAY_MS) > self.last_start;
        let mut families = HashMap::<&str, Holders>::new();
        for (&(customer, product), _) in self.ends.iter().filter(|(_, end)| is_held(**end)) {
            let holders = families.entry(family_of(product)).or_default();
            *holders.by_customer.entry(customer).or_default() += 1;
            *holders.by_product.entry(product).or_default() += 1;
        }

        // People also own one washing machine at a time, but a cheaper one is no loss.
        let ending: HashSet<&str> = self.ending.iter().map(|product| family_of(*product)).collect();
        let has_contracts =
            |family: &str| ending.contains(family) || ending.is_empty() && self.lists_contracts;

        let customer_count = self.ends.keys().map(|(customer, _)| customer).collect::<HashSet<_>>().len();
        families.retain(|family, holders| {
            !family.is_empty() && has_contracts(family) && holders.hold_one(customer_count)
        });
        families.into_keys().map(str::to_owned).collect()
    }
}

/// The current holdings of one family, counted twice over.
#[derive(Default)]
struct Holders {
    by_customer: HashMap<u64, usize>,
    by_product: HashMap<usize, usize>,
}

impl Holders {
    fn hold_one(&self, customer_count: usize) -> bool {
        let doubles = self.by_customer.values().filter(|count| **count > 1).count();

        // The chances of holding none and one, if the products were independent.
        let shares = self.by_product.values().map(|count| *count as f64 / customer_count as f64);
        let (none, single) = shares.fold((1.0, 0.0), |(none, single), share| {
            (none * (1.0 - share), single * (1.0 - share) + none * share)
        });
        let by_chance = (1.0 - none - single).max(0.0) * customer_count as f64;

        self.by_product.len() > 1
            && self.by_customer.len() as u64 >= EVIDENCE_MIN
            && doubles * DOUBLES_ONE_IN <= self.by_customer.len()
            && doubles as f64 * BELOW_CHANCE_FACTOR <= by_chance
    }
}
