//! Reads the purchases once, as their import will: to find the products that are not to be offered to their owners, and the orders of a
//! sample of customers.

use super::Inputs;
use super::questions::Topic;
use super::rejects::Rejects;
use super::trial::SAMPLE_HALF;
use engine::profile::products::ImportedPurchase;
use node_api::purchase::PurchaseLine;
use node_api::purchase::parse_purchase;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::dates::DateStyle;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::products::ProductFile;
use node_tables::proposal::ProposedMapping;
use node_tables::row::{ReadyRow, Row};
use node_tables::table::Table;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use serde_json::Value as Json;
use std::collections::{HashMap, HashSet};

/// Bounds the memory. Repeats of these pairs of customer and product are found in the whole file.
const PAIRS_MAX: usize = 5_000_000;
/// Repeats by fewer than one in so many buyers are chance: a gift, or a replacement.
const REPEATERS_ONE_IN: u64 = 10;
/// So many buyers, or repeaters, are evidence.
const EVIDENCE_MIN: u64 = 5;
/// In a shorter history, nobody has had the time to buy again.
const HISTORY_DAYS_MIN: i32 = 90;
/// Bound the memory. The first is twice a catalogue's limit.
const PRODUCTS_MAX: usize = 200_000;
const SAMPLED_PURCHASES_MAX: usize = 2_000;

/// What the purchases say.
#[derive(Default)]
pub(super) struct History {
    /// Some customers, without repeats.
    pub sample: Vec<CustomerId>,
    /// Those of the sample.
    pub purchases: HashMap<CustomerId, Vec<ImportedPurchase>>,
    pub rejects: Rejects,
    positions: HashMap<String, usize>,
    /// By the position of a product.
    tallies: Vec<Tally>,
    /// By the hash of a customer and the position of a product: the day of the first row, and whether another day has one.
    first_days: HashMap<(u64, usize), (i32, bool)>,
    /// The first day and the last.
    days: Option<(i32, i32)>,
}

/// The purchases of a product, or of several.
#[derive(Clone, Copy, Default)]
struct Tally {
    buyers: u64,
    /// Those who bought it on two days.
    repeaters: u64,
    /// Its rows are contracts or passes, whose repeats are renewals.
    has_ends: bool,
}

impl Tally {
    fn add(&mut self, other: &Tally) {
        self.buyers += other.buyers;
        self.repeaters += other.repeaters;
        self.has_ends |= other.has_ends;
    }

    fn has_few_repeats(&self) -> bool {
        self.repeaters * REPEATERS_ONE_IN < self.buyers || self.repeaters == 1 && self.buyers >= EVIDENCE_MIN
    }

    /// Such as the ink among printers.
    fn is_consumed(&self) -> bool {
        !self.has_ends && self.repeaters >= EVIDENCE_MIN && 4 * self.repeaters >= self.buyers
    }
}

/// `stated` may have a currency, and a format of dates.
pub(super) fn check(
    export: &Export,
    proposal: &ProposedMapping,
    stated: Mapping,
) -> Result<Table, TableError> {
    let mapping = Mapping::parse(&proposal.to_string()).map_err(TableError::Format)?;
    let mapping = Mapping { currency: stated.currency, dates: stated.dates, ..mapping };
    export.table(&mapping, &TableSchema::plain(RowKind::Purchases))
}

impl History {
    /// Without purchases.
    pub fn new(sample: &[CustomerId]) -> History {
        let mut history = History::default();
        sample.iter().for_each(|customer| history.add_to_sample(customer));
        history
    }

    /// Adds the first buyers to the sample.
    pub fn read(
        &mut self,
        export: &Export,
        mapping: &ProposedMapping,
        currency: &str,
    ) -> Result<(), TableError> {
        let stated = Mapping { currency: Some(currency.to_owned()), ..Mapping::default() };
        // Whether two days differ does not depend on the order of day and month.
        let day_first = Mapping { dates: Some(DateStyle::default()), ..stated.clone() };
        let table = check(export, mapping, stated).or_else(|_| check(export, mapping, day_first))?;

        let sample_size = self.sample.len() + SAMPLE_HALF;
        for row in table.rows(export.reader()?) {
            let row = row?;
            self.rejects.count(&row);
            let Row::Ready(row) = row else { continue };

            if self.sample.len() < sample_size {
                self.add_to_sample(&row.customer);
            }
            if let Some(purchases) = self.purchases.get_mut(&row.customer)
                && purchases.len() < SAMPLED_PURCHASES_MAX
                && let Ok(line) = serde_json::from_slice::<PurchaseLine>(&row.json)
            {
                purchases.extend(line.into_purchase());
            }
            self.count(&row);
        }
        Ok(())
    }

    /// For each product, whether its owners have no use for another. Most have too few purchases to show that, so their family decides.
    pub fn find_lasting(&self, file: &ProductFile, inputs: &Inputs) -> Vec<bool> {
        let column = file.columns.iter().position(|column| column == "family");
        let families = file.products.iter().map(|product| column.map(|index| &product.cells[index]));
        let tally_of = |id: &str| self.positions.get(id).map(|position| self.tallies[*position]);
        let tallies =
            Vec::from_iter(file.products.iter().map(|product| tally_of(&product.id).unwrap_or_default()));

        let mut by_family = HashMap::<_, Tally>::new();
        let mut total = Tally::default();
        for (family, tally) in families.clone().zip(&tallies).filter(|(_, tally)| tally.buyers > 0) {
            by_family.entry(family).or_default().add(tally);
            total.add(tally);
        }

        // Bundles are bought again, however seldom the same one.
        let shows_repeats = self.days.is_some_and(|(first, last)| last - first >= HISTORY_DAYS_MIN)
            && !inputs.answers.has(Topic::NoPlans);
        let is_lasting = |(sum, tally): (&Tally, &Tally)| {
            (sum.has_ends || shows_repeats && sum.has_few_repeats()) && !tally.is_consumed()
        };
        families
            .map(|family| by_family.get(&family).unwrap_or(&total))
            .zip(&tallies)
            .map(is_lasting)
            .collect()
    }

    /// Whether rows have ends, or customers mostly pay for one product again and again.
    pub fn has_contracts(&self) -> bool {
        let mut total = Tally::default();
        self.tallies.iter().for_each(|tally| total.add(tally));
        let customers: HashSet<u64> = self.first_days.keys().map(|(customer, _)| *customer).collect();

        let has_payments = total.repeaters >= EVIDENCE_MIN
            && 2 * total.repeaters > total.buyers
            && total.buyers < 2 * customers.len() as u64;
        total.has_ends || has_payments
    }

    /// Each product with the number of its buyers.
    pub fn products(&self) -> impl Iterator<Item = (&str, u64)> {
        self.positions.iter().map(|(id, position)| (id.as_str(), self.tallies[*position].buyers))
    }

    fn add_to_sample(&mut self, customer: &CustomerId) {
        if !self.purchases.contains_key(customer) {
            self.purchases.insert(customer.clone(), Vec::new());
            self.sample.push(customer.clone());
        }
    }

    /// Two rows of one day are one purchase.
    fn count(&mut self, row: &ReadyRow) {
        let purchase: Json = serde_json::from_slice(&row.json).unwrap_or_default();
        let is_taken_back = parse_purchase(&row.json).is_some_and(|row| !row.is_sale());
        let start = purchase["at"].as_str().and_then(Timestamp::parse);
        let Some((id, day)) =
            purchase["product"].as_str().zip(start.map(Timestamp::utc_day)).filter(|_| !is_taken_back)
        else {
            return;
        };

        if self.tallies.len() < PRODUCTS_MAX && !self.positions.contains_key(id) {
            self.positions.insert(id.to_owned(), self.tallies.len());
            self.tallies.push(Tally::default());
        }
        let Some(&product) = self.positions.get(id) else { return };
        self.days = Some(self.days.map_or((day, day), |(first, last)| (first.min(day), last.max(day))));

        let tally = &mut self.tallies[product];
        tally.has_ends |= purchase["ended_at"].is_string();
        let pair = (row.customer.hash64(), product);
        if let Some((first_day, has_repeated)) = self.first_days.get_mut(&pair) {
            tally.repeaters += u64::from(*first_day != day && !std::mem::replace(has_repeated, true));
        } else if self.first_days.len() < PAIRS_MAX {
            self.first_days.insert(pair, (day, false));
            tally.buyers += 1;
        }
    }
}
