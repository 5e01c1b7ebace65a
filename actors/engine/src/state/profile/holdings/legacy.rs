//! Converts what earlier releases stored: the owned products, the days of purchases, and the time of each product's last change.

use super::{Holdings, Report, ReportKind};
use crate::state::profile::ownership_times::{ChangeTime, OwnershipTimes, Precedence};
use crate::state::profile::purchases::Purchases;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Timestamp};
use std::collections::BTreeSet;

impl Holdings {
    pub(crate) fn from_legacy(owned: &BTreeSet<Name>, purchases: &Purchases, times: &OwnershipTimes) -> Self {
        let mut holdings =
            Holdings { evicted_until: times.evicted.map(|time| time.at), ..Holdings::default() };
        let mut add =
            |product: &Name, report: Report| holdings.update(product, |reports| reports.insert(report));
        let owned_since = |product: &Name| {
            times.products.get(product).filter(|_| owned.contains(product)).map(|time| time.at)
        };

        for product in owned {
            add(product, Report::in_utc(ReportKind::Unknown, owned_since(product).unwrap_or(Timestamp::MIN)));
        }

        for (product, time) in times.products.iter().filter(|(product, _)| !owned.contains(*product)) {
            let kind =
                if time.precedence == Precedence::End { ReportKind::UnknownEnd } else { ReportKind::Disown };
            add(product, Report::in_utc(kind, time.at));
        }

        for (product, purchase) in purchases.iter() {
            let owned_on = owned_since(product).map(Timestamp::utc_day);
            for day in purchase.days().iter().copied().filter(|day| Some(*day) != owned_on) {
                // An earlier purchase of an owned product keeps it owned if the last one is taken back.
                let at = Timestamp::from_ms(i64::from(day) * DAY_MS);
                let end = (Some(day) > owned_on).then_some(at);
                add(product, Report { end, ..Report::in_utc(ReportKind::Unknown, at) });
            }
        }
        holdings
    }

    /// For the export's `ownership_times`.
    pub(crate) fn change_times(&self, now: Timestamp) -> OwnershipTimes {
        let products = self.products.iter().map(|(product, reports)| {
            (Name::clone(product), ChangeTime::from_event(reports.changed_at(now)))
        });
        OwnershipTimes {
            products: products.collect(),
            evicted: self.evicted_until.map(ChangeTime::from_event),
        }
    }

    /// Reverts an earlier release's merge, given the products and the days of purchases that only the merged customer had.
    pub(crate) fn revert_legacy<'a>(
        &mut self,
        owned: &BTreeSet<Name>,
        days: impl Iterator<Item = (&'a Name, i32)>,
        now: Timestamp,
    ) {
        for (product, day) in days {
            self.update(product, |reports| {
                let was_owned = reports.is_owned(now);
                reports.0.retain(|report| report.kind != ReportKind::Unknown || report.day != day);
                if was_owned && !reports.is_owned(now) {
                    reports.insert(Report::in_utc(ReportKind::Unknown, Timestamp::MIN));
                }
            });
        }

        for product in owned {
            self.update(product, |reports| {
                for report in reports.0.iter_mut().filter(|report| report.kind == ReportKind::Unknown) {
                    report.end = Some(report.at);
                }
            });
        }
    }
}
