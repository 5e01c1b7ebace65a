//! Dispatches messages and orders, and takes their results to the journeys that wait for them.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::orders::OrderReport;
use crate::orders::settlement::result_event;
use crate::sending::dispatch_report::DispatchReport;
use crate::state::{Customer, DeferredRequest, UnsentMessage};
use crate::turn::reply::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::word::InternedStr;
use playbook::orders::RESULT_EVENT;

/// Maximum rounds per turn in which a failed order makes a journey place another. The rest run in the next turn.
const ORDER_ROUNDS_MAX: usize = 4;
/// Bounds the messages of one instance that fail, one after another, in a turn. The rest follow at the next timer.
const MESSAGE_ROUNDS_MAX: usize = 64;

impl Customer {
    /// Dispatches the due messages, and blocks or resumes the instances that send them.
    pub(super) fn send_and_resume_journeys(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        self.as_journeys().cancel_late_messages(turn, effects);

        for _ in 0..MESSAGE_ROUNDS_MAX {
            self.as_sending().send_due_messages(turn, effects);
            if !self.as_journeys().follow_queued_messages(turn, effects) {
                return;
            }
            self.process_due_orders(turn, effects);
        }
    }

    pub(super) fn process_due_orders(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        for _ in 0..ORDER_ROUNDS_MAX {
            if !self.as_orders().attempt_due_orders(turn, effects) {
                return;
            }
            self.apply_order_results(turn, effects);
        }
    }

    /// Records the result of an attempt to send a billing instruction, an order or a message. Returns whether it was current.
    pub(super) fn on_dispatched(
        &mut self,
        report: &DispatchReport,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> bool {
        if let Some(recorded) = self.as_orders().on_billing_dispatched(report, turn, effects) {
            return recorded;
        }

        let Some(recorded) = self.as_orders().on_order_dispatched(report, turn, effects) else {
            return self.as_sending().on_message_dispatched(report, turn, effects);
        };
        if !effects.orders.is_empty() {
            self.apply_order_results(turn, effects);
        }
        recorded
    }

    /// The request with which a bulk retry sends an abandoned message, or the code of the reason to skip it.
    pub fn plan_revival(
        &self,
        unsent: &UnsentMessage,
        turn: Turn<'_>,
    ) -> Result<DeferredRequest, InternedStr> {
        let request = self.revived_request(unsent, turn)?;
        self.check_no_exit(unsent, turn).map(|()| request)
    }

    pub(super) fn on_revive(
        &mut self,
        unsent: &UnsentMessage,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Reply {
        let refusal_code = match self.plan_revival(unsent, turn) {
            Ok(request) => {
                self.as_sending().revive_message(unsent, request, turn, effects).map(|code| code.to_string())
            }
            Err(code) => Some(code.to_owned()),
        };
        Reply::Revived { refusal_code }
    }

    pub(super) fn on_order_result(
        &mut self,
        report: &OrderReport,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Reply, CommandError> {
        let (applied, order) = self.as_orders().on_order_reported(report, turn, effects)?;
        if applied {
            self.apply_order_results(turn, effects);
        }
        if effects.changed {
            self.as_sending().unlist_doubtful(&report.order_id, turn.now, effects);
        }
        Ok(Reply::OrderReported { applied, order })
    }

    fn apply_order_results(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        // Release first, so that a journey can make the offer again.
        let settled = self.as_orders().settle_new_results(turn, effects);
        self.as_journeys().advance_journeys_on_orders(turn, effects);

        if turn.active.playbook.events.contains_key(RESULT_EVENT) {
            for event in settled.iter().filter_map(result_event) {
                self.on_event(&event, turn, effects);
            }
        }
    }
}
