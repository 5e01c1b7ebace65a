//! When each product was last acquired or given up, so that an import or a late event never undoes a later change.
//!
//! Unlike tombstones, these times do not expire. No decision reads them, so they are not logged.
//! From `ClusterVersion::V4` on, [`super::holdings`] replaces them.

use crate::state::encoding::compact::{Input, put_count, put_signed, put_text};
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::base::timestamp::DAY_MS;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct OwnershipTimes {
    pub(crate) products: BTreeMap<Name, ChangeTime>,
    /// The latest removal that was evicted. It stands in for the time of every product that has none.
    pub(crate) evicted: Option<ChangeTime>,
}

/// Orders the changes of one product's ownership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ChangeTime {
    pub at: Timestamp,
    pub precedence: Precedence,
}

/// Orders changes at the same instant, which are common in tables of dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Precedence {
    /// An imported end, which a renewal follows.
    End,
    /// An imported purchase.
    Start,
    /// An event, or the end of an imported purchase that ended as it began.
    Last,
}

const PRECEDENCES: [Precedence; 3] = [Precedence::End, Precedence::Start, Precedence::Last];

impl OwnershipTimes {
    pub fn is_empty(&self) -> bool {
        self.products.is_empty() && self.evicted.is_none()
    }

    /// Whether a later change of this product is known.
    pub(crate) fn supersedes(&self, product: &str, time: ChangeTime) -> bool {
        match self.products.get(product) {
            Some(latest) => time < *latest,
            None => self.evicted.is_some_and(|evicted| time <= evicted),
        }
    }

    /// Keeps the later of the two times.
    pub fn record(&mut self, product: &Name, time: ChangeTime) {
        let latest = self.products.entry(Name::clone(product)).or_insert(time);
        *latest = time.max(*latest);
    }

    pub(crate) fn absorb(&mut self, other: &OwnershipTimes) {
        self.evicted = self.evicted.max(other.evicted);
        for (product, time) in &other.products {
            self.record(product, *time);
        }
    }
}

/// Each name and day is coded against the previous product's. The evicted time comes last, if there is one.
impl SectionFormat for OwnershipTimes {
    fn encode_section(&self, out: &mut Vec<u8>) {
        let mut previous_product = "";
        let mut previous_day = 0;
        put_count(out, self.products.len());
        for (product, time) in &self.products {
            put_text(out, product, previous_product);
            time.write(out, &mut previous_day);
            previous_product = product;
        }
        if let Some(evicted) = self.evicted {
            evicted.write(out, &mut previous_day);
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = Input::new(section, "ownership times");
        let mut previous_day = 0;
        let mut products: Vec<(Name, ChangeTime)> = Vec::new();
        for _ in 0..input.count()? {
            let product = input.text(products.last().map_or("", |(product, _)| product))?;
            products.push((product.into(), ChangeTime::read(&mut input, &mut previous_day)?));
        }

        let evicted =
            if input.is_at_end() { None } else { Some(ChangeTime::read(&mut input, &mut previous_day)?) };
        if !input.is_at_end() {
            return Err(input.corrupt_error());
        }
        Ok(OwnershipTimes { products: products.into_iter().collect(), evicted })
    }
}

impl ChangeTime {
    pub(crate) fn from_event(at: Timestamp) -> Self {
        ChangeTime { at, precedence: Precedence::Last }
    }

    fn write(self, out: &mut Vec<u8>, previous_day: &mut i64) {
        let day = i64::from(self.at.utc_day());
        put_signed(out, day - *previous_day);
        put_count(out, (self.at.ms() - day * DAY_MS) as usize * PRECEDENCES.len() + self.precedence as usize);
        *previous_day = day;
    }

    fn read(input: &mut Input<'_>, day: &mut i64) -> Result<Self, Unreadable> {
        *day = day.saturating_add(input.signed()?);
        let rest = input.index()?;
        let ms = day.saturating_mul(DAY_MS).saturating_add((rest / PRECEDENCES.len()) as i64);
        Ok(ChangeTime { at: Timestamp::from_ms(ms), precedence: PRECEDENCES[rest % PRECEDENCES.len()] })
    }
}
