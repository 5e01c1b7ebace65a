//! The customer's latest purchases, which models and affinities read. Rules read ownership instead, which is never evicted.
//!
//! They are derived from [`super::holdings`], and were stored before `ClusterVersion::V4`.

use crate::state::encoding::compact::{Input, put_count, put_signed, put_text};
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::Name;
use playbook::base::unreadable::Unreadable;
use smallvec::SmallVec;

/// Bounds a decision's work and its row in the log.
pub const PRODUCTS_MAX: usize = 256;
/// The days that are kept of each product.
pub const DAYS_MAX: usize = 32;

/// The days on which the latest [`PRODUCTS_MAX`] distinct products were bought, sorted by product.
///
/// A full list has no day before the last purchase of its oldest product. It therefore depends only on the set of purchases, not on their
/// order or on repeats.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Purchases(Vec<(Name, Purchase)>);

/// The purchases of one product.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purchase(Days);

pub(crate) type Days = SmallVec<i32, 4>;

impl Purchase {
    /// The latest [`DAYS_MAX`] distinct days (since 1970), ascending. Never empty.
    #[inline]
    pub fn days(&self) -> &[i32] {
        &self.0
    }

    #[inline]
    pub fn last_day(&self) -> i32 {
        self.0[self.0.len() - 1]
    }
}

impl Purchases {
    /// Takes sorted products with their [days](Purchase::days), and keeps the latest.
    pub(crate) fn from_days<'a>(products: impl Iterator<Item = (&'a Name, Days)>) -> Self {
        let bought = products.filter(|(_, days)| !days.is_empty());
        let mut purchases =
            Purchases(bought.map(|(product, days)| (Name::clone(product), Purchase(days))).collect());
        purchases.evict();
        purchases
    }

    #[inline]
    pub fn get(&self, product: &str) -> Option<&Purchase> {
        self.position(product).ok().map(|ix| &self.0[ix].1)
    }

    /// Sorted by product.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Purchase)> {
        self.0.iter().map(|(product, purchase)| (product, purchase))
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the list changed.
    pub fn record(&mut self, product: &Name, day: i32) -> bool {
        if self.horizon().is_some_and(|horizon| (day, product) < horizon) {
            return false;
        }

        match self.position(product) {
            Ok(ix) => {
                let days = &mut self.0[ix].1.0;
                match days.binary_search(&day) {
                    Ok(_) => return false,
                    Err(0) if days.len() == DAYS_MAX => return false,
                    Err(place) => days.insert(place, day),
                }
                if days.len() > DAYS_MAX {
                    days.remove(0);
                }
            }
            Err(ix) => self.0.insert(ix, (Name::clone(product), Purchase(SmallVec::from([day])))),
        }

        self.evict();
        true
    }

    fn position(&self, product: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(name, _)| (**name).cmp(product))
    }

    /// The last purchase of the oldest product that has room, if the list is full.
    fn horizon(&self) -> Option<(i32, &Name)> {
        let excess = self.0.len().checked_sub(PRODUCTS_MAX)?;
        let mut latest =
            Vec::from_iter(self.0.iter().map(|(_, purchase)| purchase.last_day()).zip(0_usize..));
        let (day, ix) = *latest.select_nth_unstable(excess).1;
        Some((day, &self.0[ix].0))
    }

    fn evict(&mut self) {
        let Some((first_day, oldest)) = self.horizon() else { return };
        let oldest = Name::clone(oldest);
        self.0.retain_mut(|(product, purchase)| {
            purchase.0.retain(|day| (*day, &*product) >= (first_day, &oldest));
            !purchase.0.is_empty()
        });
    }
}

/// Each name and last day is coded against the previous product's, and each earlier day against the one after it.
impl SectionFormat for Purchases {
    fn encode_section(&self, out: &mut Vec<u8>) {
        let mut previous_product = "";
        let mut previous_day = 0;
        put_count(out, self.0.len());
        for (product, purchase) in self.iter() {
            put_text(out, product, previous_product);
            put_count(out, purchase.0.len() - 1);
            put_signed(out, i64::from(purchase.last_day()) - previous_day);
            for pair in purchase.0.windows(2).rev() {
                put_count(out, pair[1].abs_diff(pair[0]) as usize - 1);
            }
            previous_product = product;
            previous_day = purchase.last_day().into();
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = Input::new(section, "purchases");
        let count = input.count()?;
        let mut list: Vec<(Name, Purchase)> = Vec::with_capacity(count.min(PRODUCTS_MAX));
        for _ in 0..count {
            let previous = list.last();
            let product = input.text(previous.map_or("", |(product, _)| product))?;
            let purchase = read_days(&mut input, previous.map_or(0, |(_, purchase)| purchase.last_day()))?;
            list.push((product.into(), purchase));
        }

        if !input.is_at_end() || !list.is_sorted_by(|a, b| a.0 < b.0) {
            return Err(input.corrupt_error());
        }
        Ok(Purchases(list))
    }
}

fn read_days(input: &mut Input<'_>, previous_day: i32) -> Result<Purchase, Unreadable> {
    let earlier_count = input.count()?;
    let mut day = i128::from(previous_day) + i128::from(input.signed()?);
    let mut days = SmallVec::new();
    for ix in 0..=earlier_count {
        if ix > 0 {
            day -= i128::from(input.unsigned()?) + 1;
        }
        days.push(i32::try_from(day).map_err(|_| input.corrupt_error())?);
    }
    days.reverse();
    Ok(Purchase(days))
}
