//! Writes imported rows to the order lines, and makes the holdings follow: a holding stays while any line supports it.
//!
//! A row that an earlier release stored has a holding and perhaps a counted purchase, but no line. It gets one when a row refers to it.

use super::plans::is_plan;
use super::{ImportedPurchase, RowMeaning};
use crate::inputs::{EventOutcome, Turn};
use crate::state::measurement::results::{CountedPurchase, ReportMemberships};
use crate::state::profile::holdings::{Holdings, REPORTS_MAX, Report, ReportKind};
use crate::state::profile::order_lines::{Deduction, DeductionKind, LineSubject, OrderLine, OrderLines};
use playbook::{Name, Playbook, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The product and the start that identify an imported holding.
pub(crate) type HoldingKey = (Name, Timestamp);

/// For the holdings that have lines: their end, or `None` if no line is held.
type Support = BTreeMap<HoldingKey, Option<Timestamp>>;

/// A customer's lines and holdings, while rows are applied to both.
pub(crate) struct LineEditor<'a> {
    pub lines: &'a mut OrderLines,
    pub holdings: &'a mut Holdings,
    pub counted: &'a ReportMemberships,
    pub turn: Turn<'a>,
}

impl LineEditor<'_> {
    /// Returns an outcome for each row. The time grows with the product of rows and lines, so callers pass a bounded number.
    pub fn add(&mut self, rows: &[ImportedPurchase]) -> Vec<EventOutcome> {
        let now = self.turn.now;
        let valid = || rows.iter().filter(|row| row.check_start(now).is_ok());
        valid().for_each(|row| self.adopt_for(row));
        let before = support(self.lines);

        let latest = latest_rows(rows, now);
        let is_changed =
            Vec::from_iter(rows.iter().zip(&latest).map(|(row, is_latest)| *is_latest && self.put(row)));
        self.lines.sort();

        // An event or an eviction may have changed a report, which a complete row restates.
        let restated = valid().filter(|row| row.deduction_kind().is_none());
        let restated =
            restated.map(|row| ((Name::clone(&row.product), row.at), row.meaning == RowMeaning::Complete));
        let changed = follow_lines(
            self.holdings,
            self.lines,
            &before,
            &restated.collect(),
            &self.turn.active.playbook,
            now,
        );

        let matches = self.lines.settle().matches;
        let outcome = |((row, is_changed), is_latest): ((&ImportedPurchase, bool), bool)| {
            let is_new = is_changed || is_latest && changed.contains(&(Name::clone(&row.product), row.at));
            // A cancelled order is often first seen as that.
            let waiting = self
                .deduction(row)
                .filter(|row| row.kind != DeductionKind::Undo || row.subject.product.is_empty());
            let position =
                waiting.and_then(|row| self.lines.deductions.iter().position(|other| other.is_same(&row)));
            match row.check_start(now) {
                Err(refusal) => EventOutcome::Rejected(refusal),
                Ok(()) if position.is_some_and(|ix| matches[ix].is_empty()) => {
                    EventOutcome::Unmatched { is_new }
                }
                Ok(()) if is_new => EventOutcome::Accepted,
                Ok(()) => EventOutcome::Duplicate,
            }
        };
        rows.iter().zip(is_changed).zip(latest).map(outcome).collect()
    }

    /// Forgets the stored rows that these name. An undone row names its line too. Returns how many there were.
    pub fn remove(&mut self, rows: &[ImportedPurchase]) -> u64 {
        let before = support(self.lines);
        let mut removed_count = 0;
        for row in rows {
            let subject = row.subject();
            let deduction = self.deduction(row);
            let stored_count = self.lines.lines.len() + self.lines.deductions.len();

            if let Some(deduction) = &deduction {
                self.lines.deductions.retain(|other| !other.is_same(deduction));
            }
            if deduction.is_none_or(|deduction| deduction.kind == DeductionKind::Undo) {
                let has_same = self.lines.lines.iter().any(|line| line.subject.is_same(&subject));
                self.lines.lines.retain(|line| {
                    if has_same {
                        !line.subject.is_same(&subject)
                    } else {
                        !line.subject.may_be_same(&subject)
                    }
                });
            }

            let has_line = self.lines.lines.iter().any(|line| line.subject.is_same_holding(&subject));
            let had_report = !has_line && self.holdings.remove_row(&row.product, row.at, row.ended_at);
            removed_count +=
                u64::from(had_report || self.lines.lines.len() + self.lines.deductions.len() < stored_count);
        }

        follow_lines(
            self.holdings,
            self.lines,
            &before,
            &BTreeMap::new(),
            &self.turn.active.playbook,
            self.turn.now,
        );
        removed_count
    }

    /// Forgets all that is imported, except for how the lines that these rows name were counted.
    pub fn clear_for(&mut self, rows: &[ImportedPurchase]) {
        let sales = Vec::from_iter(
            rows.iter().filter(|row| row.deduction_kind().is_none()).map(ImportedPurchase::subject),
        );
        let is_named = |line: &OrderLine| {
            sales.iter().any(|sale| line.subject.is_same(sale) || line.subject.may_be_same(sale))
        };
        self.lines.lines.retain(is_named);
        self.lines.lines.iter_mut().for_each(|line| line.end = None);
        self.lines.deductions.clear();
        self.lines.evicted_until = None;
        self.holdings.remove_all_rows();
    }

    /// Gives a line to each holding without one that the row may concern.
    fn adopt_for(&mut self, row: &ImportedPurchase) {
        let is_adopted = self.adopt(row, row.at);
        let Some(kind @ (DeductionKind::Credit | DeductionKind::Return)) = row.deduction_kind() else {
            return;
        };

        let rows = self.holdings.reports(&row.product).iter().filter(|report| report.kind.is_row());
        let starts = Vec::from_iter(rows.map(|report| report.at));
        // An earlier release has taken this very row for a purchase.
        if let Some(line) = self.lines.lines.last_mut().filter(|_| is_adopted) {
            let follows_sale = kind == DeductionKind::Return && starts.iter().any(|start| *start < row.at);
            if line.amount.map_or(follows_sale, |amount| amount < 0.0) {
                line.quantity = Some(0.0);
            }
        }
        for start in starts {
            self.adopt(row, start);
        }
    }

    /// Returns whether it has added a line.
    fn adopt(&mut self, row: &ImportedPurchase, at: Timestamp) -> bool {
        let subject = LineSubject { at, product: Name::clone(&row.product), order: None, id: None };
        let key = CountedPurchase::key(&row.product, at);
        let has_line =
            |line: &OrderLine| line.subject.is_same_holding(&subject) || line.adopted_key == Some(key);
        if self.lines.lines.iter().any(has_line) {
            return false;
        }

        let report = self
            .holdings
            .reports(&row.product)
            .iter()
            .copied()
            .find(|report| report.kind.is_row() && report.at == at);
        let counted = self.counted.counted_purchase(key);
        if report.is_none() && counted.is_none() {
            return false;
        }

        if report.is_none() && counted.is_some_and(|counted| counted.is_refunded && counted.start.is_none()) {
            let subject = LineSubject { at, ..row.subject() };
            let kind = DeductionKind::Undo;
            self.put_deduction(Deduction {
                subject,
                kind,
                returns: None,
                quantity: None,
                amount: None,
                is_date: false,
            });
        }
        self.lines.lines.push(OrderLine {
            end: report.and_then(|report| report.end),
            amount: counted.and_then(|counted| counted.amount),
            is_pending: report.is_some_and(|report| report.is_upcoming()),
            ..OrderLine::new(subject)
        });
        true
    }

    /// Returns whether anything has changed.
    fn put(&mut self, row: &ImportedPurchase) -> bool {
        let subject = row.subject();
        let is_failed = row.meaning == RowMeaning::Failed;
        // What a release before 0.5 has kept of the row gets no line.
        let is_removed = (is_failed || row.meaning == RowMeaning::Undone)
            && !self.lines.lines.iter().any(|line| line.subject.is_same_holding(&subject))
            && self.holdings.remove_row(&row.product, row.at, row.ended_at);

        match self.deduction(row) {
            Some(deduction) if is_failed => {
                self.lines.deductions.extract_if(.., |other| other.is_same(&deduction)).count() > 0
            }
            Some(deduction) => self.put_deduction(deduction) || is_removed,
            None => self.put_sale(row) || is_removed,
        }
    }

    fn put_sale(&mut self, row: &ImportedPurchase) -> bool {
        let subject = row.subject();
        let is_evicted = Some(row.at) <= self.lines.evicted_until;
        let is_failed = row.meaning == RowMeaning::Failed;

        let lines = &mut self.lines.lines;
        let mut named = Vec::from_iter(lines.iter().position(|line| line.subject.is_same(&subject)));
        if named.is_empty() {
            named.extend((0..lines.len()).filter(|ix| lines[*ix].subject.may_be_same(&subject)));
        }
        if named.is_empty() && !is_failed {
            let mut line = OrderLine::new(subject);
            restate(&mut line, row);
            line.is_pending = !is_evicted || self.holdings.lacks_row(&row.product, row.at);
            lines.push(line);
            return !is_evicted;
        }

        let mut is_changed = false;
        for &ix in &named {
            let line = &mut lines[ix];
            let before = line.clone();
            line.has_failed = is_failed;
            if !is_failed {
                restate_end(line, row);
            }
            // A row that stands for several lines can't say what each has cost.
            if !is_failed && named.len() == 1 {
                restate(line, row);
            }
            is_changed |= *line != before
                && !(is_evicted && before.subject.id.is_none() && before.subject.order.is_none());
        }
        is_changed
    }

    fn put_deduction(&mut self, deduction: Deduction) -> bool {
        let deductions = &mut self.lines.deductions;
        match deductions.iter_mut().find(|other| other.is_same(&deduction)) {
            // An older file knows only of the first of two refunds.
            Some(stored)
                if stored.kind == DeductionKind::Undo
                    && stored.quantity.zip(deduction.quantity).is_some_and(|(old, new)| new < old) =>
            {
                false
            }
            Some(stored) => std::mem::replace(stored, deduction) != *stored,
            None => {
                // One that says less or more than a stored one is the same row under another mapping.
                deductions.retain(|other| {
                    (other.kind, &other.returns) != (deduction.kind, &deduction.returns)
                        || !other.subject.may_be_same(&deduction.subject)
                });
                deductions.push(deduction);
                true
            }
        }
    }

    fn deduction(&self, row: &ImportedPurchase) -> Option<Deduction> {
        let kind = row.deduction_kind()?;
        let is_date = || {
            Report::new(ReportKind::Import, row.at, None, &self.turn.active.playbook).bare_date().is_some()
        };
        Some(Deduction {
            subject: row.subject(),
            kind,
            returns: row.line.returns.clone(),
            quantity: row.line.quantity.map(f64::abs).filter(|quantity| *quantity > 0.0),
            amount: row.amount.map(f64::abs),
            is_date: row.at != Timestamp::MIN && is_date(),
        })
    }
}

/// Takes back the lines that a merge has `brought`, and makes the holdings follow. Those that a `remaining` customer had stay.
pub(crate) fn revert_lines(
    (lines, holdings): (&mut OrderLines, &mut Holdings),
    brought: &OrderLines,
    remaining: &[(&OrderLines, &Holdings)],
    turn: Turn<'_>,
) {
    let mut before = support(lines);
    lines.revert(brought, &Vec::from_iter(remaining.iter().map(|(lines, _)| *lines)));

    before.retain(|(product, at), _| {
        let mut reports = remaining.iter().flat_map(|(_, holdings)| holdings.reports(product));
        !reports.any(|report| report.kind.is_row() && report.at == *at)
    });
    follow_lines(holdings, lines, &before, &BTreeMap::new(), &turn.active.playbook, turn.now);
}

/// Whether each row is valid, and the one that counts among those of its batch with the same identity.
fn latest_rows(rows: &[ImportedPurchase], now: Timestamp) -> Vec<bool> {
    let mut is_latest = Vec::from_iter(rows.iter().map(|row| row.check_start(now).is_ok()));
    let mut latest = BTreeMap::new();
    for (ix, row) in rows.iter().enumerate() {
        if is_latest[ix] && row.deduction_kind().is_none() {
            let kept = latest.entry(row.subject()).or_insert(ix);
            let is_plain = row.line.order.is_none() && row.line.id.is_none();
            is_latest[ix] = *kept == ix || !is_plain || row.supersedes(&rows[*kept]);
            if is_latest[ix] && *kept != ix {
                is_latest[std::mem::replace(kept, ix)] = false;
            }
        }
    }
    is_latest
}

/// What a row leaves out stays as it is known.
fn restate(line: &mut OrderLine, row: &ImportedPurchase) {
    let (key, before) = (line.key(), line.clone());
    let mut subject = row.subject();
    subject.order = subject.order.or(line.subject.order.take());
    subject.id = subject.id.or(line.subject.id.take());
    line.subject = subject;
    line.adopted_key = None;
    line.adopted_key = Some(key).filter(|key| *key != line.key());

    restate_end(line, row);
    line.quantity = row.line.quantity.or(line.quantity.filter(|quantity| *quantity > 0.0));
    if let Some(amount) = row.amount {
        line.amount = Some((amount - row.line.discount.unwrap_or(0.0)).max(0.0));
        line.has_discount = row.line.discount.is_some();
    }

    // It may not have counted as it was.
    line.is_pending |= before.is_void()
        || !before.subject.is_same_holding(&line.subject)
        || before.amount.is_some_and(|amount| Some(amount) != line.amount);
}

fn restate_end(line: &mut OrderLine, row: &ImportedPurchase) {
    let end = row.ended_at.filter(|end| *end != Timestamp::MAX);
    let known = line.end.filter(|end| row.meaning.is_partial() && *end >= row.at);
    line.end = end.or(known);
}

/// Of the lines of one holding, that which lasts longest counts.
fn support(lines: &OrderLines) -> Support {
    let mut support = Support::new();
    for (line, balance) in lines.lines.iter().zip(lines.settle().balances) {
        let end = support.entry((Name::clone(&line.subject.product), line.subject.at)).or_default();
        *end = (*end).max(balance.is_held().then(|| line.end.unwrap_or(Timestamp::MAX)));
    }
    support
}

/// Returns the holdings that have changed. `restated` has those that rows have named, with whether they state the end.
fn follow_lines(
    holdings: &mut Holdings,
    lines: &OrderLines,
    before: &Support,
    restated: &BTreeMap<HoldingKey, bool>,
    playbook: &Playbook,
    now: Timestamp,
) -> BTreeSet<HoldingKey> {
    let after = support(lines);
    let mut changed = BTreeSet::new();

    let ended = after.iter().filter(|(_, end)| end.is_none()).map(|(key, _)| key);
    for key in ended.chain(before.keys().filter(|key| !after.contains_key(key))) {
        if holdings.remove_row(&key.0, key.1, None) {
            changed.insert(key.clone());
        }
    }

    for (key, end) in &after {
        let ((product, at), Some(end)) = (key, *end) else { continue };
        let reports = holdings.reports(product);
        let report = reports.iter().find(|report| report.kind.is_row() && report.at == *at);
        let has_new_end = before.get(key).is_some_and(|earlier| *earlier != Some(end));
        let is_lost = report.is_none() && reports.len() < REPORTS_MAX && *at <= now;
        if !(has_new_end
            || is_lost
            || restated.contains_key(key)
            || !before.contains_key(key) && report.is_none())
        {
            continue;
        }

        let is_complete = restated.get(key).copied();
        let is_upcoming = *at > now && is_complete.unwrap_or_else(|| report.is_none_or(Report::is_upcoming));
        let kind = if is_upcoming { ReportKind::Upcoming } else { ReportKind::Import };
        let is_reopened = end == Timestamp::MAX
            && (has_new_end || is_complete == Some(true))
            && holdings.reopen_row(product, *at);
        let mut report = Report::new(kind, *at, Some(end), playbook);
        report.is_running = is_complete == Some(true) && report.end.is_none() && is_plan(product, playbook);
        if holdings.record(product, report, now) || is_reopened {
            changed.insert(key.clone());
        }
    }
    holdings.evict(now);
    changed
}
