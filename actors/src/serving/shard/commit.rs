//! Makes a turn's result durable and final: index rows, a lease check, the customer's write, and a second lease check.
//!
//! The first check proves that the index rows were stored before any successor read them. The second proves the same of the
//! customer's write, which the store accepts from a former owner too. For what makes a state final, see [`super::in_doubt`].

use crate::serving::call::{CallResponse, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::shard::addresses::TurnAddresses;
use crate::serving::shard::turn::{
    ActiveCustomer, as_not_applied, customer_key, to_turn_error, with_store_timeout,
};
use crate::serving::shard::{Shard, list_index};
use crate::serving::span::TraceSpan;
use engine::decision::log::{CHAIN_SPAN_MS, Frame};
use engine::effects::logged_decision::LoggedDecision;
use engine::state::fact;
use engine::state::policy::contact_history::Contact;
use engine::state::sending::trace::row_with_steps;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::EntryUpdate;
use engine::turn::outcome::Outcome;
use engine::turn::{Receipt, Reply};
use std::sync::Arc;
use storage::decision_chain::{CHAIN_GRACE_MS, ChainLink};
use storage::{ContactRow, DecisionRow, FactRow, PlanRow, Row, Save, StoreError};

impl Shard {
    /// Writes the rows that must exist before the customer's new state does. An extra row is harmless, so after an error the turn is
    /// not applied. Returns the rows of the lists that the customer leaves.
    pub(super) async fn write_indexes(
        &self,
        call: &CustomerCall,
        before: &ActiveCustomer,
        outcome: &Outcome,
        update: &EntryUpdate,
        addresses: &TurnAddresses,
    ) -> Result<Vec<Row>, TurnError> {
        if !outcome.effects.recipients.is_empty() {
            Box::pin(self.index_recipients(&outcome.effects.recipients, addresses, call)).await?;
        }

        let mut former_list_rows = Vec::new();
        if let EntryUpdate::Save(after) = update {
            if list_index::may_change_lists(&call.command) {
                former_list_rows =
                    Box::pin(self.index_lists(call, before.snapshot.as_ref().ok(), after)).await?;
            }
            if outcome.has_new_unsent {
                Box::pin(self.index_unsent(call)).await?;
            }
            self.store_timers(call, &outcome.timers).await?;
        }

        self.check_ownership()?;
        Ok(former_list_rows)
    }

    /// Saves the turn, and returns the new revision.
    pub(super) async fn save(
        &self,
        call: &CustomerCall,
        before: ActiveCustomer,
        snapshot: Snapshot,
        outcome: &Outcome,
    ) -> Result<u64, TurnError> {
        let revision = before.revision() + 1;
        let save = Save {
            customer: customer_key(&call.customer),
            fence: self.fence(),
            revision,
            snapshot: Arc::clone(snapshot.bytes()),
            before: before.stored,
            contacts: contact_rows(outcome),
            decisions: decision_rows(outcome),
            plans: plan_rows(outcome),
            facts: self.fact_row(outcome, revision),
        };

        let span = TraceSpan::for_store_request("store save", call.traceparent.as_ref());
        let result = with_store_timeout(call.deadline, self.shared.store_for(call.priority).save(save)).await;
        span.end_with(result.as_ref());
        if let Err(error) = self.write_result(result, "saving") {
            self.update_cache(|cache| cache.remove(&call.customer));
            // Decisions are written ahead of the customer, so even a rejected save may leave rows to supersede.
            if matches!(error, TurnError::MaybeApplied(_)) || !outcome.effects.decisions.is_empty() {
                self.in_doubt().insert(&call.customer);
            }
            return Err(error);
        }

        if !before.is_final {
            self.in_doubt().remove(&call.customer);
        }
        self.update_cache(|cache| cache.insert(&call.customer, snapshot, revision));
        self.check_ownership_after_write()?;
        Ok(revision)
    }

    /// For a turn that changes nothing: makes the state that its reply is based on final, and returns the revision.
    pub(super) async fn finalize(
        &self,
        call: &CustomerCall,
        active: &ActiveCustomer,
    ) -> Result<u64, TurnError> {
        if active.is_final {
            return Ok(active.revision());
        }

        let key = customer_key(&call.customer);
        let request =
            self.shared.store_for(call.priority).finalize_state(&key, self.fence(), active.stored.as_ref());
        let result = with_store_timeout(call.deadline, request).await;
        if let Err(error) = self.write_result(result, "confirming the customer's stored state") {
            self.in_doubt().insert(&call.customer);
            return Err(as_not_applied(error));
        }

        self.in_doubt().remove(&call.customer);
        if active.stored.is_some() {
            self.cache_customer(call, active);
        }
        self.check_ownership()?;
        Ok(active.revision())
    }

    pub(super) async fn erase(
        &self,
        call: &CustomerCall,
        active: &ActiveCustomer,
    ) -> Result<CallResponse, TurnError> {
        self.erasures.lock().record();

        let key = customer_key(&call.customer);
        let span = TraceSpan::for_store_request("store erase", call.traceparent.as_ref());
        let request = self.shared.store_for(call.priority).erase(&key, self.fence(), active.revision());
        let result = with_store_timeout(call.deadline, request).await;
        span.end_with(result.as_ref());

        self.update_cache(|cache| cache.remove(&call.customer));
        let erasure =
            self.write_result(result, "erasing").inspect_err(|_| self.in_doubt().insert(&call.customer))?;
        self.in_doubt().remove(&call.customer);
        self.check_ownership_after_write()?;

        let at = (self.shared.clock)();
        let receipt = Receipt {
            receipt_id: receipt_id(self.id.0, active.revision(), at.ms()),
            at,
            removed: [erasure.snapshots, erasure.contacts, erasure.decisions, erasure.plans],
        };
        Ok(self.build_response(call, Reply::Erased(receipt), 0))
    }

    /// Converts the result of a customer's write. `None` is a timeout, after which the write may still arrive.
    fn write_result<T>(&self, result: Option<Result<T, StoreError>>, action: &str) -> Result<T, TurnError> {
        match result {
            Some(result) => result.map_err(|error| to_turn_error(error, self.id.0)),
            None => Err(TurnError::MaybeApplied(format!("{action} took too long"))),
        }
    }

    /// A successor may have read the customer before or after this node's write.
    fn check_ownership_after_write(&self) -> Result<(), TurnError> {
        self.check_ownership()
            .map_err(|_| TurnError::MaybeApplied("the lease expired after the save".to_owned()))
    }

    fn fact_row(&self, outcome: &Outcome, revision: u64) -> Option<FactRow> {
        if outcome.effects.facts.is_empty() && outcome.effects.count_changes.is_empty() {
            return None;
        }
        let (mut body, mut personal) = fact::encode(&outcome.effects.facts);
        fact::append_revision(&mut personal, revision);
        fact::append_outcome_changes(&mut body, &outcome.effects.count_changes);
        let at_ms = (self.shared.clock)().ms();
        Some(FactRow { at_ms, body: body.into(), personal: personal.into(), owner: self.owner.clone() })
    }
}

fn contact_rows(outcome: &Outcome) -> Vec<ContactRow> {
    let find_trace = |id: &str| outcome.traces.iter().find(|trace| trace.contact_id == *id);
    let row = |contact: &Contact| ContactRow {
        contact_id: contact.id.clone(),
        at_ms: contact.reserved_at.ms(),
        body: row_with_steps(contact, find_trace(&contact.id).map_or(&[], |trace| &trace.steps)).into(),
    };
    outcome.effects.contacts.iter().map(row).collect()
}

/// Encodes a turn's decisions as store rows.
pub fn decision_rows(outcome: &Outcome) -> Vec<DecisionRow> {
    const { assert!(CHAIN_SPAN_MS < CHAIN_GRACE_MS, "stores must retain rows for a chain's whole span") };
    assert_eq!(outcome.effects.decisions.len(), outcome.frames.len(), "every decision is logged");
    let row = |(logged, frame): (&LoggedDecision, &Frame)| {
        let link = ChainLink { chain_ms: frame.chain_ms, serial: frame.chain_serial, index: frame.index };
        let decision_id = logged.decision.decision_id.clone();
        let at_ms = logged.decision.at.ms();
        DecisionRow { decision_id, at_ms, body: link.encode_body(at_ms, &frame.bytes, frame.inputs_at) }
    };
    outcome.effects.decisions.iter().zip(&outcome.frames).map(row).collect()
}

fn plan_rows(outcome: &Outcome) -> Vec<PlanRow> {
    let row = |entry: &engine::state::offers::plans::LedgerEntry| PlanRow {
        entry_id: entry.id(),
        at_ms: entry.at().ms(),
        body: entry.to_row().into(),
    };
    outcome.effects.plans.iter().map(row).collect()
}

/// Contains no personal data.
fn receipt_id(shard: u32, revision: u64, at_ms: i64) -> String {
    let text = format!("{shard}\n{revision}\n{at_ms}");
    format!("e-{:016x}", xxhash_rust::xxh3::xxh3_64(text.as_bytes()))
}
