//! Judges the states of orders, and what they mean for the other rows of their table.

use crate::column_names::{has_part, letters, split_words};
use crate::text_format::truncate_for_display;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::{fmt, io};

/// Parts of the words for an order that was not completed, or was taken back.
const UNDONE_PARTS: &str = "undone refund cancel retur void fail declin reject denied abandon revers chargeback \
    unavailable storn erstatt retour annul devuel devol reembols rembours anulad anulow rimbors terugbetaal iptal batal dikembalikan";
const DONE_WORDS: &str = "done paid complete completed shipped delivered fulfilled invoiced settled captured closed \
    confirmed approved success successful succeeded sale purchase active renewed ended expired terminated bezahlt \
    versendet geliefert abgeschlossen aktiv completado entregado pagado entregue pago livré livrée payé payée consegnato pagato selesai";
/// Requests to take an order back, which may themselves fail.
const REQUEST_WORDS: &str = "refund return cancel cancellation cancelation chargeback reversal storno stornierung erstattung \
    rückerstattung retoure retour annulation remboursement devolución devolucion reembolso";
/// Beside [`UNDONE_PARTS`], what says that such a request has failed.
const REFUSAL_PARTS: &str = "refus abgelehnt fehlgeschlagen rechaz rejet denegad withdrawn revoked";
/// Of [`UNDONE_PARTS`], those that say that something was taken back. With another one, it has not been paid.
const TAKING_BACK_PARTS: &str = "undone refund cancel retur void revers chargeback storn erstatt retour annul devuel devol reembols rembours anulad anulow rimbors terugbetaal iptal batal dikembalikan";
/// Beside [`REFUSAL_PARTS`] and the words for a failure, what says that a request was given up.
const WITHDRAWAL_WORDS: &str =
    "cancelled canceled voided reversed storniert annulé annulée anulado anulada cancelado cancelada";
/// The API's state for an order that is undone because its payment has failed.
pub(crate) const FAILED: &str = "failed";
const NEGATIONS: &str = "not no non never without nicht kein keine ohne pas sans sin sem";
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
            let is_undone = !word.starts_with("partial")
                && cell.split([',', ';', '/', '&', '+', '(']).any(undoes)
                && !is_refused_as_a_whole(cell);
            return Some(if is_undone { OrderState::Undone } else { OrderState::Done });
        }
        DONE_WORDS.split(' ').any(|done| done == word).then_some(OrderState::Done)
    }
}

/// Whether a part of a status has an undoing word that is not negated, as `cancelled` in `cancelled without refund`.
fn undoes(clause: &str) -> bool {
    let words = words_of(clause);
    let is_refused = |pair: &[String]| {
        is_refusal(&pair[0], &pair[1])
            || words.len() == 2 && is_refusal(&pair[1], &pair[0]) && !is_among(&pair[0], WITHDRAWAL_WORDS)
    };
    let stands = |ix: &usize| {
        let word = &words[*ix];
        let is_negated = word.starts_with("no")
            || words[ix.saturating_sub(2)..*ix].iter().any(|earlier| is_among(earlier, NEGATIONS));
        let neighbours = &words[ix.saturating_sub(1)..words.len().min(ix + 2)];
        has_part(word, UNDONE_PARTS) && !is_negated && !neighbours.windows(2).any(is_refused)
    };
    (0..words.len()).any(|ix| stands(&ix))
        || !words.iter().any(|word| has_part(word, UNDONE_PARTS)) && has_part(clause, UNDONE_PARTS)
}

/// Such as `Refund (denied)` or `Return/Refund rejected`, whose last word is about all that precedes it.
fn is_refused_as_a_whole(cell: &str) -> bool {
    let words = words_of(cell);
    words.split_last().is_some_and(|(result, requests)| {
        !requests.is_empty()
            && requests.iter().all(|request| is_refusal(request, result))
            && !is_among(result, WITHDRAWAL_WORDS)
    })
}

/// Such as `refund denied` or `return cancelled`, but not `return refunded`.
fn is_refusal(request: &str, result: &str) -> bool {
    is_among(request, REQUEST_WORDS)
        && (is_failure(result) || has_part(result, REFUSAL_PARTS) || is_among(result, WITHDRAWAL_WORDS))
}

/// Whether an undone order was only not paid, as in `payment declined`.
pub(crate) fn is_failure(cell: &str) -> bool {
    has_part(cell, UNDONE_PARTS) && !has_part(cell, TAKING_BACK_PARTS)
}

fn words_of(text: &str) -> Vec<String> {
    split_words(text).into_iter().filter(|word| !word.is_empty()).collect()
}

fn is_among(word: &str, list: &str) -> bool {
    list.split_whitespace().any(|listed| listed == word)
}

/// What a row says about its order. Orders are identified by a hash of their cells.
pub(crate) struct OrderLine {
    pub state: StatedOrder,
    pub order: Option<u64>,
    /// Whether its state says that a payment has failed.
    pub has_failed: bool,
    /// Whether it says enough to take a purchase back.
    pub names_line: bool,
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
    /// With whether only their payment has failed.
    undone_orders: HashMap<u64, bool>,
    undone_count: u64,
    guessed: BTreeMap<String, OrderState>,
    /// A state like `cancelled` that was guessed to undo a row with a term.
    doubtful_cancellation: Option<String>,
    unknown: BTreeSet<String>,
}

impl OrderStates {
    /// Reads the table once, or twice if an order is undone.
    pub fn read<L: Iterator<Item = OrderLine>>(lines: impl Fn() -> io::Result<L>) -> io::Result<OrderStates> {
        let mut states = OrderStates::default();
        for line in lines()? {
            states.record_guess(&line);
            if line.is_undone() {
                states.undone_count += 1;
                if let Some(order) = line.order {
                    *states.undone_orders.entry(order).or_insert(true) &= line.has_failed;
                }
            }
        }

        if !states.undone_orders.is_empty() {
            states.undone_count +=
                lines()?.filter(|line| states.inherited_state(line).is_some()).count() as u64;
        }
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

    /// For a line without a state whose order is undone, the word for that.
    pub fn inherited_state(&self, line: &OrderLine) -> Option<&'static str> {
        let order = line.order.filter(|_| matches!(line.state, StatedOrder::Empty))?;
        Some(if *self.undone_orders.get(&order)? { FAILED } else { OrderState::Undone.as_str() })
    }
}

impl OrderLine {
    /// Whether its own state says so.
    pub fn is_undone(&self) -> bool {
        matches!(
            self.state,
            StatedOrder::Known(OrderState::Undone) | StatedOrder::Guessed(OrderState::Undone, _)
        )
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
            "refund denied|REFUND_FAILED|ReturnCancelled|Rejected cancellation|order not cancelled|Storno abgelehnt|nicht storniert|remboursement refusé|\
            Refund (denied)|Return/Refund rejected|no refund|Non-refundable|NotReturned|not yet refunded|delivered, no return|Partially refunded",
            OrderState::Done,
        );
        check(
            "refund|Denied|payment failed|failed, refunded|cancelled - card declined|refund issued",
            OrderState::Undone,
        );
    }

    #[test]
    fn one_undoing_word_that_stands_is_enough() {
        let cells = "Return/Refund|Cancelled, no refund|Refund/Return|Return & Refund|RETURN_REFUNDED|Cancel/Refund|Refund/Cancelled|\
            Cancelled without refund|cancelled - not refunded|No refund, cancelled|Returned (refund denied)|Cancelled Refund Pending|\
            Storniert, keine Erstattung|Retoure erstattet|annulée sans remboursement|Devolución y reembolso|Charge back|Anulado|Retur|Dibatalkan";
        cells
            .split('|')
            .for_each(|cell| assert_eq!(OrderState::judge(cell), Some(OrderState::Undone), "{cell}"));
    }
}
