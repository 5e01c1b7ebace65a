//! Sends ledger entries to billing in order, retrying each until it is acknowledged.

use crate::effects::{Effects, OutboundMessage};
use crate::inputs::Turn;
use crate::orders::OrdersMut;
use crate::sending::dispatch_report::{DispatchReport, DispatchResult};
use crate::state::orders::billing::{Instruction, NO_BILLING_RETRY_MS, PendingInstruction};
use crate::state::sending::parking::{Admission, Lane, ProbeGroup};
use crate::state::{LedgerEntry, Retried};
use playbook::base::customer_id::CustomerId;
use playbook::channels::BILLING;
use playbook::{Adapter, Name};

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
        let key = first.instruction.key();
        let admission = first.update_attempts(|attempts| {
            if attempts.await_result(&key, turn) {
                return None;
            }
            attempts.admit(&key, &BILLING.into(), Lane::Service, ProbeGroup::Orders, turn)
        });
        let Some(admission) = admission else { return };

        match &turn.active.playbook.billing {
            Some(adapter) => effects.dispatches.push(first.start_attempt(customer, admission, adapter, turn)),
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
            self.billing_mut().waiting[ix].record_failure(report, turn);
        } else {
            return Some(false);
        }
        effects.changed = true;
        Some(true)
    }
}

impl PendingInstruction {
    fn start_attempt(
        &mut self,
        customer: CustomerId,
        admission: Admission,
        adapter: &Adapter,
        turn: Turn<'_>,
    ) -> OutboundMessage {
        let key = self.instruction.key();
        self.update_attempts(|attempts| attempts.start(&key, &admission, adapter, turn.now));

        let plan = match &self.instruction.entry {
            LedgerEntry::Issued(issued) => Name::clone(&issued.terms.offer),
            LedgerEntry::Cancelled(cancelled) => Name::clone(&cancelled.instance),
        };
        OutboundMessage {
            channel: BILLING.into(),
            purpose: BILLING.into(),
            offer: plan,
            instruction: Some(Box::new(self.instruction.clone())),
            ..OutboundMessage::from_attempt(customer, &key, &self.attempts(), admission, adapter, turn.now)
        }
    }

    fn record_failure(&mut self, report: &DispatchReport, turn: Turn<'_>) {
        let retry_max_ms = turn.active.playbook.billing.as_ref().map_or(0, |adapter| adapter.retry_max_ms);
        // A refusal is not final, but retries will be refused too until the cause is fixed.
        let result = match &report.result {
            DispatchResult::Refused { reason } => DispatchResult::NotSent {
                reason: format!("billing refused it: {reason}"),
                not_before: Some(turn.now.plus_ms(retry_max_ms)),
            },
            other => other.clone(),
        };

        let report = DispatchReport { result, ..report.clone() };
        self.update_attempts(|attempts| attempts.record(&report, turn));
    }
}
