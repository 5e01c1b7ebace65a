//! What a customer has and had.
//!
//! The record keeps what each source has reported. Ownership, the ends of holdings and the latest purchases follow from it when they are
//! read, so the order of arrival does not matter, and a report can be taken back.

mod product;
mod merging;
mod legacy;
mod encoding;

use crate::state::profile::purchases::{Days, Purchases};
use playbook::{Name, Playbook, Timestamp};
use product::ProductReports;
pub use product::{Holding, REPORTS_MAX, Report, ReportKind};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// The products that are no longer owned and keep their reports: about 50 KB with short ids.
pub const ENDED_PRODUCTS_MAX: usize = 4096;

#[derive(Clone, Debug, Default, Serialize)]
pub struct Holdings {
    products: BTreeMap<Name, ProductReports>,
    /// The latest end among the evicted products. It stands in for a `disown` of every product without reports.
    evicted_until: Option<Timestamp>,
    #[serde(skip)]
    purchases: OnceLock<Purchases>,
    /// Every decision asks for it, and a customer can have thousands of products.
    #[serde(skip)]
    next_start: OnceLock<Option<Timestamp>>,
}

impl PartialEq for Holdings {
    fn eq(&self, other: &Self) -> bool {
        self.products == other.products && self.evicted_until == other.evicted_until
    }
}

impl Holdings {
    pub fn is_empty(&self) -> bool {
        self.products.is_empty() && self.evicted_until.is_none()
    }

    pub fn owns(&self, product: &str, now: Timestamp) -> bool {
        self.covering(product, now).next().is_some()
    }

    /// The reports that make the customer an owner.
    pub(crate) fn covering(&self, product: &str, now: Timestamp) -> impl Iterator<Item = &Report> {
        self.products.get(product).into_iter().flat_map(move |reports| reports.covering(now))
    }

    /// Sorted.
    pub(crate) fn owned(&self, now: Timestamp) -> impl Iterator<Item = &Name> {
        self.products.iter().filter(move |(_, reports)| reports.is_owned(now)).map(|(product, _)| product)
    }

    /// Every product with a report, owned or not.
    pub fn products(&self) -> impl ExactSizeIterator<Item = &Name> {
        self.products.keys()
    }

    /// Oldest first.
    pub fn reports(&self, product: &str) -> &[Report] {
        self.products.get(product).map_or(&[], |reports| &reports.0)
    }

    /// When a tag with `owns` last began to name the product, unless an end has followed.
    pub(crate) fn tagged_since(&self, product: &str) -> Option<Timestamp> {
        let reports = self.reports(product);
        let tagged = reports.iter().rfind(|report| report.kind == ReportKind::Tag)?;
        let is_ended = |report: &Report| report.kind == ReportKind::Disown && report.at > tagged.at;
        (tagged.end.is_none() && !reports.iter().any(is_ended)).then_some(tagged.at)
    }

    /// Sorted by product and start.
    pub fn list(&self, playbook: &Playbook, now: Timestamp) -> Vec<Holding> {
        self.products.iter().flat_map(|(product, reports)| reports.list(product, playbook, now)).collect()
    }

    pub(crate) fn purchases(&self) -> &Purchases {
        self.purchases.get_or_init(|| {
            Purchases::from_days(
                self.products.iter().map(|(product, reports)| (product, reports.purchase_days())),
            )
        })
    }

    pub(crate) fn purchase_days(&self, product: &str) -> Days {
        self.products.get(product).map(ProductReports::purchase_days).unwrap_or_default()
    }

    pub(crate) fn purchase_days_where(&self, product: &str, is_counted: &dyn Fn(&Report) -> bool) -> Days {
        self.products.get(product).map(|reports| reports.purchase_days_where(is_counted)).unwrap_or_default()
    }

    /// The end of the holding that one of the product's reports begins.
    pub(crate) fn end_of(&self, product: &str, report: &Report, now: Timestamp) -> Option<Timestamp> {
        self.products.get(product)?.end_of(report, now)
    }

    /// The latest day (since 1970) with a purchase that a file or an event has reported.
    pub fn last_reported_day(&self, now: Timestamp) -> Option<i32> {
        use ReportKind::{Event, Import, Inventory};
        let reports = self.products.values().flat_map(|reports| &reports.0);
        let reported =
            reports.filter(|report| matches!(report.kind, Import | Event | Inventory) && report.at <= now);
        reported.map(|report| report.day).max()
    }

    /// Whether time alone has ended the ownership of a product.
    pub(crate) fn has_lapsed_since(&self, earlier: Timestamp, now: Timestamp) -> bool {
        self.products.values().any(|reports| !reports.is_owned(now) && reports.is_owned(earlier))
    }

    /// Returns whether the record changed.
    pub(crate) fn record(&mut self, product: &Name, report: Report, now: Timestamp) -> bool {
        let evicted_until = self.evicted_until.filter(|until| report.at <= *until);
        self.update(product, |reports| {
            if let Some(until) = evicted_until.filter(|_| reports.0.is_empty()) {
                reports.insert(Report::in_utc(ReportKind::Disown, until));
            }
            reports.record(report, now);
        })
    }

    /// The earliest start of an upcoming row.
    pub(crate) fn next_start(&self) -> Option<Timestamp> {
        *self.next_start.get_or_init(|| self.products.values().filter_map(ProductReports::next_start).min())
    }

    /// Lets the upcoming rows take effect whose start has come, and returns them.
    pub(crate) fn start_rows(&mut self, now: Timestamp) -> Vec<(Name, Report)> {
        let mut started = Vec::new();
        for (product, reports) in &mut self.products {
            for row in reports.0.iter_mut().filter(|report| report.is_upcoming() && report.at <= now) {
                row.kind = ReportKind::Import;
                started.push((Name::clone(product), *row));
            }
        }
        self.forget_derived();
        started
    }

    /// Whether a row with this start is neither in effect, nor may have been evicted.
    pub(crate) fn lacks_row(&self, product: &str, at: Timestamp) -> bool {
        let reports = self.reports(product);
        if reports.is_empty() {
            return self.evicted_until < Some(at);
        }

        let is_full = reports.len() >= REPORTS_MAX;
        let mut rows = reports.iter().filter(|report| report.kind == ReportKind::Import);
        rows.all(|row| if is_full { row.at < at } else { row.at != at })
    }

    /// Takes back the end of an imported row. Returns whether it had one.
    pub(crate) fn reopen_row(&mut self, product: &Name, at: Timestamp) -> bool {
        self.update(product, |reports| {
            for row in reports.0.iter_mut().filter(|report| report.kind.is_row() && report.at == at) {
                row.end = None;
            }
        })
    }

    /// Takes back an imported row, or what an earlier release kept of it. Returns whether there was either.
    pub(crate) fn remove_row(&mut self, product: &Name, at: Timestamp, ended_at: Option<Timestamp>) -> bool {
        self.remove(product, &|report| match report.kind {
            ReportKind::Import | ReportKind::Upcoming => report.at == at,
            ReportKind::Unknown => report.at.utc_day() == at.utc_day(),
            ReportKind::UnknownEnd => Some(report.at) == ended_at,
            _ => false,
        })
    }

    /// Takes back a sale, or the day that an earlier release kept of it.
    pub(crate) fn remove_sale(&mut self, product: &Name, at: Timestamp) -> bool {
        self.remove(product, &|report| match report.kind {
            ReportKind::Sale => report.at == at,
            ReportKind::Unknown => report.is_instant() && report.at.utc_day() == at.utc_day(),
            _ => false,
        })
    }

    pub(crate) fn remove_all_rows(&mut self) {
        for product in Vec::from_iter(self.products.keys().cloned()) {
            self.remove(&product, &|report| report.kind.is_row());
        }
    }

    /// Evicts the products that ended first, beyond [`ENDED_PRODUCTS_MAX`].
    pub(crate) fn evict(&mut self, now: Timestamp) {
        if self.products.len() <= ENDED_PRODUCTS_MAX {
            return;
        }

        let ended = self
            .products
            .iter()
            .filter(|(_, reports)| !reports.is_owned(now) && reports.next_start().is_none());
        let mut ended =
            Vec::from_iter(ended.map(|(product, reports)| (reports.changed_at(now), Name::clone(product))));
        ended.sort_unstable();
        for (at, product) in ended.iter().rev().skip(ENDED_PRODUCTS_MAX) {
            self.remove(product, &|_| true);
            self.evicted_until = self.evicted_until.max(Some(*at));
        }
    }

    fn remove(&mut self, product: &Name, is_removed: &dyn Fn(&Report) -> bool) -> bool {
        self.update(product, |reports| reports.0.retain(|report| !is_removed(report)))
    }

    /// Every change goes through here. Returns whether it had an effect.
    fn update(&mut self, product: &Name, change: impl FnOnce(&mut ProductReports)) -> bool {
        let reports = self.products.entry(Name::clone(product)).or_default();
        let before = reports.clone();
        change(reports);
        let is_changed = *reports != before;

        if reports.0.is_empty() {
            self.products.remove(product);
        }
        self.forget_derived();
        is_changed
    }

    fn forget_derived(&mut self) {
        self.purchases.take();
        self.next_start.take();
    }
}
