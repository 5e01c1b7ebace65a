//! Sends ledger entries to billing in order, retrying each until it is acknowledged.

use crate::effects::Effects;
use crate::effects::outbound::OutboundMessage;
use crate::inputs::Turn;
use crate::orders::OrdersMut;
use crate::sending::dispatch_report::{DispatchReport, DispatchResult, truncate_error};
use crate::state::offers::plans::LedgerEntry;
use crate::state::orders::billing::{Instruction, NO_BILLING_RETRY_MS, PendingInstruction};
use crate::state::sending::outbox::retry_delay_ms;
use playbook::Adapter;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::channels::BILLING;

impl OrdersMut<'_> {
    /// Queues this turn's ledger entries for billing and starts sending them.
    pub(crate) fn enqueue_billing(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        if effects.plans.is_empty() || turn.active.playbook.billing.is_none() {
            return;
        }
        let holder = self.id.clone();
        for entry in &effects.plans {
            self.billing_mut()
                .enqueue(Instruction { holder: holder.clone(), entry: entry.clone() }, turn.now);
        }
        self.send_due_billing(turn, effects);
    }

    /// Sends any billing instructions that are due.
    pub(crate) fn send_due_billing(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        if self.billing.next_at().is_none_or(|next| next > turn.now) {
            return;
        }
        effects.changed = true;
        let customer = self.id.clone();
        let Some(first) = self.billing_mut().waiting.first_mut() else { return };
        match &turn.active.playbook.billing {
            Some(adapter) => effects.dispatches.push(first.start_attempt(customer, adapter, turn.now)),
            None => first.next_at = turn.now.plus_ms(NO_BILLING_RETRY_MS),
        }
    }

    /// Records the result of a billing attempt. Returns whether it was current; `None` if the report is not for a billing instruction.
    pub(crate) fn on_billing_dispatched(
        &mut self,
        report: &DispatchReport,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<bool> {
        if self.billing.is_empty() {
            return None;
        }
        let ix = self.billing.position(&report.contact_id)?;

        if report.result == DispatchResult::Sent {
            self.billing_mut().waiting.remove(ix);
            if let Some(next) = self.billing_mut().waiting.first_mut().filter(|_| ix == 0) {
                next.next_at = turn.now;
            }
            self.send_due_billing(turn, effects);
        } else if self.billing.waiting[ix].attempts == report.attempt {
            let retry_max_ms =
                turn.active.playbook.billing.as_ref().map_or(0, |adapter| adapter.retry_max_ms);
            self.billing_mut().waiting[ix].record_failure(&report.result, turn.now.plus_ms(retry_max_ms));
        } else {
            return Some(false);
        }
        effects.changed = true;
        Some(true)
    }
}

impl PendingInstruction {
    /// Starts an attempt, and schedules a retry in case no result arrives.
    fn start_attempt(&mut self, customer: CustomerId, adapter: &Adapter, now: Timestamp) -> OutboundMessage {
        let key = self.instruction.key();
        self.attempts += 1;
        self.next_at = now.plus_ms(retry_delay_ms(&key, self.attempts, adapter));
        let plan = match &self.instruction.entry {
            LedgerEntry::Issued(issued) => Name::clone(&issued.terms.offer),
            LedgerEntry::Cancelled(cancelled) => Name::clone(&cancelled.instance),
        };
        OutboundMessage {
            customer,
            contact_id: key,
            attempt: self.attempts,
            channel: BILLING.into(),
            purpose: BILLING.into(),
            offer: plan,
            line: None,
            content: Value::Null,
            script: String::new(),
            to: None,
            instruction: Some(Box::new(self.instruction.clone())),
            order: None,
            hold_attributes: None,
            traceparent: None,
            is_at_most_once: false,
            dispatched_at: now,
            begin_by: now.plus_ms(adapter.retry_first_ms - adapter.timeout_ms),
            expires_at: self.next_at,
        }
    }

    fn record_failure(&mut self, result: &DispatchResult, max_backoff_at: Timestamp) {
        let reason = match result {
            DispatchResult::Sent => return,
            DispatchResult::NotSent { reason, not_before } => {
                self.next_at = self.next_at.max(not_before.unwrap_or(self.next_at));
                reason.clone()
            }
            DispatchResult::Doubtful { reason } => reason.clone(),
            DispatchResult::Refused { reason } => {
                // Retries will be refused too until the cause is fixed.
                self.next_at = self.next_at.max(max_backoff_at);
                format!("billing refused it: {reason}")
            }
        };
        self.last_error = Some(truncate_error(&reason));
    }
}
