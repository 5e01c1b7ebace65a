//! Judges the states of orders, and what they mean for the other rows of their table.

use crate::column_names::{has_part, letters};
use crate::text_format::truncate_for_display;
use std::collections::{BTreeSet, HashSet};
use std::{fmt, io};

/// Parts of the words for an order that was not completed, or was taken back.
const UNDONE_PARTS: &str = "undone refund cancel return void fail declin reject denied abandon revers chargeback \
    unavailable storn erstatt retour annul devuel devol reembols rembours";
const DONE_WORDS: &str = "done paid complete completed shipped delivered fulfilled invoiced settled captured closed \
    confirmed approved success successful succeeded sale purchase active renewed ended expired terminated bezahlt \
    versendet geliefert abgeschlossen aktiv completado entregado pagado";
/// The unknown states that a summary names.
const UNKNOWN_SHOWN_MAX: usize = 10;

playbook::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum OrderState {
        Done = "done",
        Undone = "undone",
    }
}

impl OrderState {
    /// `None` unless it is a built-in word.
    pub fn judge(cell: &str) -> Option<OrderState> {
        let word = letters(cell);
        if has_part(cell, UNDONE_PARTS) && word != "returning" {
            // Of a partial refund it is not known which line it concerns.
            let is_denied = word.starts_with("no") || word.starts_with("partial");
            return Some(if is_denied { OrderState::Done } else { OrderState::Undone });
        }
        DONE_WORDS.split(' ').any(|done| done == word).then_some(OrderState::Done)
    }
}

/// What a row says about its order. Orders and purchases are identified by a hash of their cells.
pub(crate) struct OrderLine {
    pub state: StatedOrder,
    pub order: Option<u64>,
    /// `None` without a customer, a product or a start.
    pub purchase: Option<u64>,
}

pub(crate) enum StatedOrder {
    Empty,
    Known(OrderState),
    /// Neither the mapping nor the built-in words have this cell, so it counts as done.
    Unknown(String),
}

/// What follows from all rows of a table. Its size grows only with the undone ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct OrderStates {
    undone_orders: HashSet<u64>,
    /// The purchases that have both an undone and a done row.
    repeated: HashSet<u64>,
    undone_count: u64,
    unknown: BTreeSet<String>,
}

impl OrderStates {
    /// Reads the table once, or three times if a row is undone.
    pub fn read<L: Iterator<Item = OrderLine>>(lines: impl Fn() -> io::Result<L>) -> io::Result<OrderStates> {
        let mut states = OrderStates::default();
        let mut has_undone = false;
        for line in lines()? {
            match line.state {
                StatedOrder::Known(OrderState::Undone) => {
                    has_undone = true;
                    states.undone_orders.extend(line.order);
                }
                StatedOrder::Unknown(cell) if states.unknown.len() < UNKNOWN_SHOWN_MAX => {
                    states.unknown.insert(truncate_for_display(&cell));
                }
                _ => {}
            }
        }
        if !has_undone {
            return Ok(states);
        }

        let mut undone = HashSet::new();
        for line in lines()? {
            if states.is_undone(&line) {
                states.undone_count += 1;
                undone.extend(line.purchase);
            }
        }

        let done = lines()?.filter(|line| !states.is_undone(line));
        states.repeated = done.filter_map(|line| line.purchase).filter(|key| undone.contains(key)).collect();
        Ok(states)
    }

    pub fn is_undone(&self, line: &OrderLine) -> bool {
        match line.state {
            StatedOrder::Empty => line.order.is_some_and(|order| self.undone_orders.contains(&order)),
            StatedOrder::Known(state) => state == OrderState::Undone,
            StatedOrder::Unknown(_) => false,
        }
    }

    /// Whether an undone row takes a purchase back: it must name one, which no done row has too.
    pub fn removes_purchase(&self, line: &OrderLine) -> bool {
        line.purchase.is_some_and(|key| !self.repeated.contains(&key))
    }
}

/// The part of a table's summary.
impl fmt::Display for OrderStates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.undone_count > 0 {
            write!(f, "; undone rows: {}", self.undone_count)?;
        }
        if !self.unknown.is_empty() {
            let states = Vec::from_iter(self.unknown.iter().map(String::as_str)).join(", ");
            write!(
                f,
                "; warning: unknown states count as done: {states} (`values` in the mapping says done or undone)"
            )?;
        }
        Ok(())
    }
}

/// Whether a column is named like the state of an order.
pub(crate) fn is_state_name(name: &str) -> bool {
    has_part(name, "status statut") && !has_part(name, "marital customer member loyalty employ stock")
        || ["state", "estado", "stato", "orderstate", "paymentstate", "transactiontype"]
            .contains(&letters(name).as_str())
}
