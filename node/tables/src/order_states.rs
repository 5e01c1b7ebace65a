//! Judges the states of orders, and what they mean for the other rows of their table.

use crate::column_names::{has_part, letters, split_words};
use crate::text_format::truncate_for_display;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::{fmt, io};

/// Parts of the words for an order that was not completed, or was taken back.
const UNDONE_PARTS: &str = "undone refund cancel return void fail declin reject denied abandon revers chargeback \
    unavailable storn erstatt retour annul devuel devol reembols rembours";
const DONE_WORDS: &str = "done paid complete completed shipped delivered fulfilled invoiced settled captured closed \
    confirmed approved success successful succeeded sale purchase active renewed ended expired terminated bezahlt \
    versendet geliefert abgeschlossen aktiv completado entregado pagado";
/// Requests to take an order back, which may themselves fail.
const REQUEST_WORDS: &str = "refund return cancel cancellation cancelation chargeback reversal storno stornierung erstattung \
    rückerstattung retoure retour annulation remboursement devolución devolucion reembolso";
/// Beside [`UNDONE_PARTS`], what says that such a request has failed.
const REFUSAL_PARTS: &str = "refus abgelehnt fehlgeschlagen rechaz rejet denegad withdrawn revoked";
const NEGATIONS: &str = "not no non never nicht kein keine pas sin";
/// The unknown states that a summary names, and the guessed ones.
const SHOWN_MAX: usize = 10;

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
            let is_denied = word.starts_with("no") || word.starts_with("partial") || is_negated(cell);
            return Some(if is_denied { OrderState::Done } else { OrderState::Undone });
        }
        DONE_WORDS.split(' ').any(|done| done == word).then_some(OrderState::Done)
    }
}

/// Such as `refund denied` or `order not cancelled`, but not `payment failed, refunded`.
fn is_negated(cell: &str) -> bool {
    let mut words = split_words(cell);
    words.retain(|word| !word.is_empty());
    let is_among = |word: &str, list: &str| list.split_whitespace().any(|listed| listed == word);
    let is_refused = |request: &str, result: &str| {
        is_among(request, REQUEST_WORDS)
            && (has_part(result, UNDONE_PARTS) || has_part(result, REFUSAL_PARTS))
    };

    words.windows(2).any(|pair| {
        is_refused(&pair[0], &pair[1])
            || words.len() == 2 && is_refused(&pair[1], &pair[0])
            || is_among(&pair[0], NEGATIONS) && has_part(&pair[1], UNDONE_PARTS)
    })
}

/// What a row says about its order. Orders and purchases are identified by a hash of their cells.
pub(crate) struct OrderLine {
    pub state: StatedOrder,
    pub order: Option<u64>,
    /// `None` without a customer, a product or a start.
    pub purchase: Option<u64>,
    /// Whether it has an end other than its start, as a contract that was in force has.
    pub has_term: bool,
}

pub(crate) enum StatedOrder {
    Empty,
    Known(OrderState),
    /// The mapping lacks this cell, and a built-in word has decided.
    Guessed(OrderState, String),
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
    guessed: BTreeMap<String, OrderState>,
    /// A state like `cancelled` that was guessed to undo a row with a term.
    doubtful_cancellation: Option<String>,
    unknown: BTreeSet<String>,
}

impl OrderStates {
    /// Reads the table once, or three times if a row is undone.
    pub fn read<L: Iterator<Item = OrderLine>>(lines: impl Fn() -> io::Result<L>) -> io::Result<OrderStates> {
        let mut states = OrderStates::default();
        let mut has_undone = false;
        for line in lines()? {
            states.record_guess(&line);
            if let StatedOrder::Known(OrderState::Undone) | StatedOrder::Guessed(OrderState::Undone, _) =
                line.state
            {
                has_undone = true;
                states.undone_orders.extend(line.order);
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

    fn record_guess(&mut self, line: &OrderLine) {
        match &line.state {
            StatedOrder::Guessed(state, cell) => {
                if self.guessed.len() < SHOWN_MAX {
                    self.guessed.insert(truncate_for_display(cell), *state);
                }
                if *state == OrderState::Undone && line.has_term && is_cancellation(cell) {
                    self.doubtful_cancellation.get_or_insert_with(|| truncate_for_display(cell));
                }
            }
            StatedOrder::Unknown(cell) if self.unknown.len() < SHOWN_MAX => {
                self.unknown.insert(truncate_for_display(cell));
            }
            _ => {}
        }
    }

    pub fn is_undone(&self, line: &OrderLine) -> bool {
        match line.state {
            StatedOrder::Empty => line.order.is_some_and(|order| self.undone_orders.contains(&order)),
            StatedOrder::Known(state) | StatedOrder::Guessed(state, _) => state == OrderState::Undone,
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
        if !self.guessed.is_empty() {
            let guesses = self.guessed.iter().map(|(cell, state)| format!("{cell} is {}", state.as_str()));
            write!(f, "; guessed: {}", Vec::from_iter(guesses).join(", "))?;
        }
        if let Some(cell) = &self.doubtful_cancellation {
            write!(
                f,
                "; warning: rows that are {cell} remove their purchase, although they have an end (if they run until then, list it as done in the mapping's `values`)"
            )?;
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

/// Such a word may undo an order, or only give notice of a contract's end.
pub(crate) fn is_cancellation(cell: &str) -> bool {
    has_part(cell, "cancel annul storn")
}

/// Whether a column is named like the state of an order.
pub(crate) fn is_state_name(name: &str) -> bool {
    has_part(name, "status statut") && !has_part(name, "marital customer member loyalty employ stock")
        || ["state", "estado", "stato", "orderstate", "paymentstate", "transactiontype"]
            .contains(&letters(name).as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_that_is_negated_undoes_nothing() {
        let check = |cells: &str, expected| {
            cells.split('|').for_each(|cell| assert_eq!(OrderState::judge(cell), Some(expected), "{cell}"));
        };
        check(
            "refund denied|REFUND_FAILED|ReturnCancelled|Rejected cancellation|order not cancelled|Storno abgelehnt|nicht storniert|remboursement refusé",
            OrderState::Done,
        );
        check(
            "refund|Denied|payment failed|failed, refunded|cancelled - card declined|refund issued",
            OrderState::Undone,
        );
    }
}
