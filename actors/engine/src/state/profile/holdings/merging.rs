//! Merges and unmerges holdings. The survivor owns what either customer owned.

use super::{Holdings, ProductReports, Report, ReportKind};
use playbook::{Name, Timestamp};

impl Holdings {
    /// Returns what the merge has brought, for [`Holdings::revert`].
    pub(crate) fn absorb(&mut self, other: &Holdings, now: Timestamp) -> Holdings {
        let mut brought = other.clone();
        self.evicted_until = self.evicted_until.max(other.evicted_until);

        for (product, theirs) in &other.products {
            self.update(product, |ours| {
                let owned_until = ours.owned_until(now).max(theirs.owned_until(now));
                for report in &theirs.0 {
                    ours.insert(*report);
                }

                if let Some(until) = owned_until.filter(|_| !ours.is_owned(now)) {
                    let end = Some(until).filter(|until| *until != Timestamp::MAX);
                    let continued = Report { end, ..Report::in_utc(ReportKind::Merge, ours.changed_at(now)) };
                    ours.insert(continued);
                    brought.update(product, |reports| reports.insert(continued));
                }
            });
        }
        brought
    }

    /// Takes back what a merge has `brought`, unless one of the `remaining` records has it too.
    pub(crate) fn revert(&mut self, brought: &Holdings, remaining: &[&Holdings]) {
        for (product, theirs) in &brought.products {
            let is_kept = |report: &mut Report| {
                let key = report.key();
                let Some(merged) = theirs.0.iter().find(|other| other.key() == key) else { return true };

                let mut others = remaining.iter().flat_map(|holdings| holdings.reports(product));
                let Some(original) = others.find(|other| other.key() == key) else { return false };
                if report == merged {
                    *report = *original;
                }
                true
            };
            self.update(product, |ours| ours.0.retain_mut(is_kept));
        }
    }

    /// After an unmerge, ends a product that the survivor gave up while they were merged.
    pub(crate) fn end_like(&mut self, survivor: &Holdings, product: &Name, now: Timestamp) {
        let changed_at = |holdings: &Holdings| Some(holdings.products.get(product)?.changed_at(now));
        if self.owns(product, now) {
            let at = changed_at(survivor).max(changed_at(self)).unwrap_or(now);
            self.record(product, Report::in_utc(ReportKind::Disown, at), now);
        }
    }
}

impl ProductReports {
    /// `None` unless the product is owned.
    fn owned_until(&self, now: Timestamp) -> Option<Timestamp> {
        self.covering(now).map(|report| self.end_of(report, now).unwrap_or(Timestamp::MAX)).max()
    }
}
