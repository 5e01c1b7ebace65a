//! Sets each deduction against the lines that it concerns. See docs/reference/holdings.md.

use super::{Deduction, DeductionKind, OrderLine, OrderLines};
use playbook::base::timestamp::DAY_MS;
use std::cmp::Reverse;

/// Smaller shares and amounts are rounding errors.
const EPSILON: f64 = 1e-9;
/// Prices that differ by less are the same.
const HALF_CENT: f64 = 0.005;

/// What is left of a customer's lines.
#[derive(Clone, Debug)]
pub struct Settlement {
    /// One for each line.
    pub balances: Vec<LineBalance>,
    /// For each deduction, the indexes of the lines that it was set against.
    pub matches: Vec<Vec<usize>>,
}

#[derive(Clone, Copy, Debug)]
pub struct LineBalance {
    /// The line's amount, less its credits.
    pub amount: Option<f64>,
    /// The part of `amount` that was paid back; `None` unless something was taken back.
    pub refunded: Option<f64>,
    /// Whether a status has taken all of it back.
    pub is_undone: bool,
    /// The share of its quantity that the customer still has.
    share: f64,
}

impl LineBalance {
    pub fn is_held(&self) -> bool {
        self.share > EPSILON
    }

    /// Its amount, less its refunds.
    pub fn net(&self) -> f64 {
        self.amount.unwrap_or(0.0) - self.refunded.unwrap_or(0.0)
    }

    fn new(line: &OrderLine) -> Self {
        let share = if line.is_void() { 0.0 } else { 1.0 };
        let mut balance = LineBalance { amount: line.amount, refunded: None, is_undone: false, share };
        if line.has_failed {
            balance.take_back(1.0, None, DeductionKind::Undo);
        }
        balance
    }

    /// Without `money`, the share is refunded at the line's price.
    fn take_back(&mut self, share: f64, money: Option<f64>, kind: DeductionKind) {
        self.share -= share;
        self.is_undone |= kind == DeductionKind::Undo && !self.is_held();

        let is_whole = self.is_undone || money.is_none() && !self.is_held();
        let money = if is_whole { f64::MAX } else { money.unwrap_or(share * self.amount.unwrap_or(0.0)) };
        self.refunded = Some(rounded(self.refunded.unwrap_or(0.0) + money.min(self.net()).max(0.0)));
    }
}

impl OrderLines {
    pub fn settle(&self) -> Settlement {
        let mut balances = Vec::from_iter(self.lines.iter().map(LineBalance::new));
        let mut matches = vec![Vec::new(); self.deductions.len()];

        // Those that name their lines choose first.
        let mut steps = Vec::from_iter(
            self.deductions.iter().enumerate().map(|(ix, row)| (ix, row, self.named_lines(row))),
        );
        steps.sort_by_key(|(_, row, named)| (row.kind, named.is_empty()));

        for (ix, row, named) in steps {
            let mut lines = if named.is_empty() { self.earlier_lines(row) } else { named };
            lines.sort_by_key(|ix| {
                let line = &self.lines[*ix];
                let is_same_day = line.subject.at.utc_day() == row.subject.at.utc_day();
                Reverse((
                    row.kind == DeductionKind::Undo && is_same_day,
                    row.has_price_of(line),
                    row.follows(line),
                    *ix,
                ))
            });

            matches[ix] = match row.kind {
                DeductionKind::Credit => self.credit(row, &lines, &mut balances),
                DeductionKind::Return | DeductionKind::Undo => self.take_back(row, &lines, &mut balances),
            };
            // Its sale is known, although nothing is left of it.
            if matches[ix].is_empty() {
                matches[ix].extend(lines.first());
            }
        }
        Settlement { balances, matches }
    }

    /// The lines that a row names by an id or an order.
    fn named_lines(&self, row: &Deduction) -> Vec<usize> {
        let own = &row.subject;
        let is_product = |line: &OrderLine| own.product.is_empty() || line.subject.product == own.product;
        let or_any_product = |is_named: &dyn Fn(&OrderLine) -> bool| {
            let lines = self.select(&|line| is_named(line) && is_product(line));
            if lines.is_empty() && row.kind == DeductionKind::Credit { self.select(is_named) } else { lines }
        };

        if row.returns.is_some() {
            let of_order = or_any_product(&|line| {
                line.subject.order.as_ref().or(line.subject.id.as_ref()) == row.returns.as_ref()
            });
            return if of_order.is_empty() {
                self.select(&|line| line.subject.id == row.returns && is_product(line))
            } else {
                of_order
            };
        }

        let same = self.select(&|line| own.id.is_some() && line.subject.is_same(own));
        if !same.is_empty() {
            return same;
        }
        if row.kind != DeductionKind::Undo {
            return or_any_product(&|line| own.order.is_some() && line.subject.order == own.order);
        }

        self.select(&|line| {
            // Beside a line that was done, one with another id may have been cancelled.
            let is_sibling = own.id.is_some() && line.subject.id.is_some() && line.subject.at == own.at;
            let is_of_order = own.order.is_some() && line.subject.order == own.order && is_product(line);
            is_of_order && !is_sibling || line.subject.may_be_same(own)
        })
    }

    /// The lines from which a row that names none may deduct.
    fn earlier_lines(&self, row: &Deduction) -> Vec<usize> {
        if row.kind == DeductionKind::Undo || row.returns.is_some() {
            return Vec::new();
        }

        let of_product =
            self.select(&|line| line.subject.product == row.subject.product && row.follows(line));
        if of_product.is_empty() && row.kind == DeductionKind::Credit {
            self.select(&|line| row.follows(line))
        } else {
            of_product
        }
    }

    fn select(&self, is_wanted: &dyn Fn(&OrderLine) -> bool) -> Vec<usize> {
        (0..self.lines.len()).filter(|ix| !self.lines[*ix].is_void() && is_wanted(&self.lines[*ix])).collect()
    }

    /// Returns the lines that it has lowered.
    fn credit(&self, row: &Deduction, lines: &[usize], balances: &mut [LineBalance]) -> Vec<usize> {
        let includes_row =
            |ix: &usize| self.lines[*ix].has_discount && self.lines[*ix].subject.is_same(&row.subject);
        if let Some(ix) = lines.iter().copied().find(includes_row) {
            return vec![ix];
        }

        let mut money = row.amount.unwrap_or(0.0);
        let mut lowered = Vec::new();
        for &ix in lines {
            let taken = money.min(balances[ix].net());
            if taken > EPSILON {
                balances[ix].amount = balances[ix].amount.map(|amount| rounded(amount - taken));
                money -= taken;
                lowered.push(ix);
            }
        }
        lowered
    }

    /// Returns the lines that have lost something.
    fn take_back(&self, row: &Deduction, lines: &[usize], balances: &mut [LineBalance]) -> Vec<usize> {
        let mut units = row.quantity;
        let mut money = row.amount.filter(|amount| *amount > 0.0);
        let mut changed: Vec<usize> = Vec::new();

        for &ix in lines {
            let (line, balance) = (&self.lines[ix], &mut balances[ix]);
            if units.or(money).is_some_and(|rest| rest < EPSILON) {
                break;
            }
            if !balance.is_held() {
                continue;
            }

            let (share, refund) = match (row.quantity.zip(units.as_mut()), money.as_mut()) {
                (Some((total, units)), _) => {
                    let quantity = row.quantity_of(line);
                    let share = balance.share.min(*units / quantity);
                    *units -= share * quantity;
                    (share, row.amount.map(|amount| amount * share * quantity / total))
                }
                (None, Some(money)) => {
                    let is_one_item = (lines.len() == 1 || !row.subject.product.is_empty())
                        && line.quantity.is_none_or(|quantity| quantity <= 1.0);
                    let refund = money.min(balance.net());
                    let is_whole = is_one_item || *money + HALF_CENT >= balance.net();
                    *money = if line.amount.is_none() && !row.subject.product.is_empty() {
                        0.0
                    } else {
                        *money - refund
                    };
                    (
                        if is_whole { balance.share } else { balance.share * refund / balance.net() },
                        Some(refund),
                    )
                }
                (None, None) => {
                    // Of a product that an order has on several days, such as a monthly fee, it means one.
                    let is_other_day =
                        changed.first().is_some_and(|first| self.lines[*first].subject.at != line.subject.at);
                    if is_other_day && !row.subject.product.is_empty() {
                        continue;
                    }
                    (balance.share, None)
                }
            };
            balance.take_back(share, refund, row.kind);
            changed.push(ix);
        }
        changed
    }
}

impl Deduction {
    fn follows(&self, line: &OrderLine) -> bool {
        line.subject.at <= self.subject.at.plus_ms(if self.is_date { DAY_MS - 1 } else { 0 })
    }

    fn has_price_of(&self, line: &OrderLine) -> bool {
        let units = self.quantity.map_or(1.0, |quantity| quantity / self.quantity_of(line));
        self.amount.zip(line.amount).is_some_and(|(ours, theirs)| (ours - theirs * units).abs() < HALF_CENT)
    }

    /// A line without a quantity has as many items as its amount buys at this row's price, and at least one.
    fn quantity_of(&self, line: &OrderLine) -> f64 {
        let price = self
            .amount
            .zip(self.quantity)
            .map(|(amount, quantity)| amount / quantity)
            .filter(|price| *price > 0.0);
        let implied =
            || line.amount.zip(price).map_or(1.0, |(amount, price)| (amount / price).round().max(1.0));
        line.quantity.unwrap_or_else(implied)
    }
}

/// Without rounding, 0.3 less 0.1 would have 17 digits.
fn rounded(amount: f64) -> f64 {
    (amount * 1e6).round() / 1e6
}
