//! Runs one command for one customer, from activation to save.
//!
//! Start reading here. The reply is sent only after the save, so it never reflects state that a crash could lose.

use crate::serving::call::{CallPriority, CallResponse, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::metrics;
use crate::serving::shard::{Shard, list_index};
use crate::serving::span::{SpanKind, TraceSpan};
use crate::serving::timers::queue::Row;
use engine::command::addresses::AddressLookups;
use engine::command::campaign::CHANNEL_BUSY;
use engine::command::entry::{EntryUpdate, StoredEntry};
use engine::command::outcome::{Outcome, Turn};
use engine::command::send_and_retry::OutboundMessage;
use engine::command::timer::TimerChanges;
use engine::command::{Command, Receipt, Reply};
use engine::customer::fact;
use engine::customer::schedule::TimerClass;
use engine::customer::snapshot::Snapshot;
use engine::customer::trace::row_with_steps;
use engine::decision::holds::active_for;
use engine::decision::log::{CHAIN_SPAN_MS, Frame, LoggedDecision};
use engine::decision::totals::UnitsLeft;
use learning::definitions::DefinitionKey;
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::{CONSENT_RESERVE_BYTES, SNAPSHOT_BYTES_MAX};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;
use storage::decision_chain::{CHAIN_GRACE_MS, ChainLink};
use storage::{
    ContactRow, CustomerKey, DecisionRow, FactRow, Fence, PlanRow, Save, StoreError, StoredCustomer, TimerRow,
};
use tokio::time::{Instant, timeout_at};

/// The minimum store timeout, however short the deadline. Waiting is better than an unknown outcome.
const STORE_TIMEOUT_MIN_MS: u64 = 500;

/// A customer between activation and save.
pub(super) struct ActiveCustomer {
    /// The stored row, or `None` for a new customer.
    stored: Option<StoredCustomer>,
    /// The validated snapshot. Erasure works even if validation failed.
    snapshot: Result<Snapshot, TurnError>,
}

impl ActiveCustomer {
    /// Saved turns so far.
    fn revision(&self) -> u64 {
        self.stored.as_ref().map_or(0, |stored| stored.revision)
    }
}

impl Shard {
    /// Runs the turn and records its metrics. Also returns the timer rows that can be deleted.
    pub(super) async fn run_turn(
        &self,
        mut call: CustomerCall,
    ) -> (Result<CallResponse, TurnError>, Vec<TimerRow>) {
        let started_at = Instant::now();
        let turn_metrics = metrics::turn_metrics(&call.command);
        let span = TraceSpan::child("turn", SpanKind::Internal, &mut call.traceparent);
        span.record("rapport.command", turn_metrics.command);
        span.record("rapport.shard", i64::from(self.id.0));
        let mut timers = TimerChanges::default();
        let result = self.apply_and_save(&call, &mut timers).await;
        span.end(turn_metrics.record(result.as_ref().err(), started_at.elapsed()));
        let finished_timers = if result.is_ok() { self.finished_rows(&call, &timers) } else { Vec::new() };
        (result, finished_timers)
    }

    async fn apply_and_save(
        &self,
        call: &CustomerCall,
        timers: &mut TimerChanges,
    ) -> Result<CallResponse, TurnError> {
        if Instant::now() >= call.deadline {
            return Err(TurnError::DeadlinePassed);
        }
        self.check_ownership().map_err(|()| TurnError::NotOwner { shard: self.id.0 })?;
        let customer = self.activate(call).await?;
        if customer.snapshot.is_err() && *call.command == Command::Erase {
            return self.erase(call, &customer).await;
        }
        let (mut outcome, update) = self.apply_within_quotas(call, &customer).await?;
        *timers = TimerChanges { to_remove: std::mem::take(&mut outcome.timers.to_remove), ..outcome.timers };
        let is_new_customer = customer.stored.is_none() && matches!(update, EntryUpdate::Save(_));
        let mut former_list_rows = Vec::new();
        if let EntryUpdate::Save(snapshot) = &update
            && list_index::may_change_lists(&call.command)
        {
            let indexing = Box::pin(self.index_lists(call, customer.snapshot.as_ref().ok(), snapshot));
            former_list_rows = indexing.await.inspect_err(|_| self.release_units(&outcome.units))?;
        }
        let revision = match update {
            EntryUpdate::Save(snapshot) => self.save_with_units(call, customer, snapshot, &outcome).await?,
            EntryUpdate::Unchanged => {
                // A dry run checks quotas but consumes no units.
                self.apply_quota_changes(&outcome.units, call.deadline).await;
                if matches!(*call.command, Command::Timer(_)) {
                    self.resolve_in_doubt_writes(call, &customer).await?;
                }
                self.claim_row(call, &customer).await?
            }
            EntryUpdate::Delete => return self.erase(call, &customer).await,
        };
        self.check_ownership().map_err(|()| lost_lease(&outcome))?;
        // Dispatch only now that the turn is durable and ownership is confirmed.
        for mut message in outcome.dispatches.drain(..) {
            message.traceparent.clone_from(&call.traceparent);
            self.shared.options.dispatcher.enqueue(message, self.epoch.0);
        }
        if !former_list_rows.is_empty() {
            Box::pin(self.expire_list_rows(call, former_list_rows)).await;
        }
        outcome.decisions.iter().for_each(|logged| metrics::record_decision(&logged.decision));
        if !outcome.missed_messages.is_empty() {
            metrics::record_regulatory_not_sent(
                outcome.count_missed_regulatory(&self.shared.playbook.current().playbook),
            );
        }
        metrics::record_ledger_entries(&outcome.plans);
        metrics::record_order_transitions(&outcome.orders);
        metrics::record_missed_entries(&outcome.missed_entries);
        outcome.rejected_tag.into_iter().for_each(|tag| self.shared.refused_values.record(tag, 1));
        Ok(CallResponse { is_new_customer, ..self.build_response(call, outcome.reply, revision) })
    }

    /// Queues a message relayed by another node. It touches no customer state, so it needs no turn.
    pub(super) fn relay(
        &self,
        call: &CustomerCall,
        message: &OutboundMessage,
        epoch: u64,
    ) -> Result<CallResponse, TurnError> {
        self.check_ownership().map_err(|()| TurnError::NotOwner { shard: self.id.0 })?;
        self.shared.options.dispatcher.enqueue(message.clone(), epoch);
        let busy_ms = self.shared.options.dispatcher.backlog.busy_for(&message.channel).as_millis() as u64;
        Ok(self.build_response(call, Reply::Relayed { busy_ms }, 0))
    }

    /// Gets the customer from the cache or the store. State written by a former owner is cached only after its takeover.
    async fn activate(&self, call: &CustomerCall) -> Result<ActiveCustomer, TurnError> {
        if let Some(idle) = self.cache().touch(&call.customer) {
            let snapshot = Arc::clone(idle.snapshot.bytes());
            let stored = StoredCustomer { fence: self.fence(), revision: idle.revision, snapshot };
            return Ok(ActiveCustomer { stored: Some(stored), snapshot: Ok(idle.snapshot) });
        }
        self.wait_for_rate_limit(call.deadline).await?;
        let key = customer_key(&call.customer);
        let span = TraceSpan::for_store_request("store load", call.traceparent.as_ref());
        let loaded = with_store_timeout(call.deadline, self.shared.store_for(call.priority).load(&key)).await;
        span.end_with(loaded.as_ref());
        let stored = match loaded {
            None => return Err(TurnError::Unavailable("reading the customer took too long".to_owned())),
            Some(loaded) => loaded.map_err(|error| to_turn_error(error, self.id.0))?,
        };
        let Some(stored) = stored else {
            return Ok(ActiveCustomer { stored: None, snapshot: Ok(Snapshot::empty()) });
        };
        let fence_order = stored.fence.cmp(&self.fence());
        if fence_order == Ordering::Greater {
            return Err(TurnError::NotOwner { shard: self.id.0 });
        }
        let active =
            ActiveCustomer { snapshot: self.validate_snapshot(call, &stored.snapshot), stored: Some(stored) };
        if fence_order == Ordering::Equal {
            self.cache_customer(call, &active);
        }
        Ok(active)
    }

    /// Rate-limits loads after a failover. Fails at once if the wait would exceed the deadline.
    async fn wait_for_rate_limit(&self, deadline: Instant) -> Result<(), TurnError> {
        let wait_us = self.shared.activation_limit.reserve_delay_us(self.shared.uptime_ms());
        if wait_us == 0 {
            return Ok(());
        }
        let ready_at = Instant::now() + Duration::from_micros(wait_us);
        if ready_at >= deadline {
            return Err(TurnError::Overloaded { queue: "customers to be read", retry_after_ms: 1_000 });
        }
        tokio::time::sleep_until(ready_at).await;
        Ok(())
    }

    /// Validates stored bytes once, so that turns can decode them lazily.
    fn validate_snapshot(&self, call: &CustomerCall, bytes: &Arc<[u8]>) -> Result<Snapshot, TurnError> {
        let error = match check_stored(bytes) {
            Ok(snapshot) => return Ok(snapshot),
            Err(error) => error,
        };
        tracing::error!(
            shard = self.id.0,
            customer = call.customer.pseudonym(),
            why = error,
            "can't read a stored customer"
        );
        Err(TurnError::Corrupt(error))
    }

    fn cache_customer(&self, call: &CustomerCall, active: &ActiveCustomer) {
        if let Ok(snapshot) = &active.snapshot {
            self.update_cache(|cache| cache.insert(&call.customer, snapshot.clone(), active.revision()));
        }
    }

    /// Applies the command and returns its outcome and the new state. A panic fails only this turn.
    pub(super) fn apply(
        &self,
        call: &CustomerCall,
        active: &ActiveCustomer,
        units_left: &[UnitsLeft],
        lookups: &AddressLookups,
        misses: &mut Vec<DefinitionKey>,
    ) -> Result<(Outcome, EntryUpdate), TurnError> {
        let before = active.snapshot.as_ref().map_err(TurnError::clone)?;
        let mut playbook = self.shared.playbook.current();
        playbook.send_slots = Some(Arc::clone(&self.shared.send_slots));
        let now = (self.shared.clock)();
        let result = catch_unwind(AssertUnwindSafe(|| {
            let id = &call.customer;
            let entry = StoredEntry::open(id, before);
            let customer_playbook = match &entry {
                StoredEntry::Customer(customer) => active_for(customer, &playbook),
                StoredEntry::Alias(_) => Cow::Borrowed(&playbook),
            };
            let addresses = self.shared.options.addresses.as_ref().map(|_| lookups);
            let turn =
                Turn { active: &customer_playbook, now, before: before.bytes(), units_left, addresses };
            let applied = entry.apply(id, &call.command, call.via.as_ref(), turn);
            *misses = customer_playbook.definitions.take_misses();
            applied
        }));
        let (outcome, update) = result.map_err(|_| {
            tracing::error!(shard = self.id.0, customer = call.customer.pseudonym(), "a turn panicked");
            TurnError::Corrupt("a turn of this customer failed; nothing was changed".to_owned())
        })?;
        match update {
            EntryUpdate::Save(snapshot) if snapshot.len() > bytes_max(&call.command) => Ok((
                Outcome::refused("customer_too_large", too_large_message(snapshot.len())),
                EntryUpdate::Unchanged,
            )),
            _ if self.waits_for_channel(call, &outcome) => {
                Ok((Outcome::refused(CHANNEL_BUSY, "the channel's queue is full"), EntryUpdate::Unchanged))
            }
            update => Ok((outcome, update)),
        }
    }

    /// Whether a campaign run or a bulk timer would add a message to a busy channel. Such a timer is parked until the channel has room.
    /// Only the outcome names the channel of a journey or a preference.
    fn waits_for_channel(&self, call: &CustomerCall, outcome: &Outcome) -> bool {
        let backlog = &self.shared.options.dispatcher.backlog;
        let find_busy =
            || outcome.dispatches.iter().find(|message| !backlog.busy_for(&message.channel).is_zero());
        match &*call.command {
            Command::Decide(request) => request.run.is_some() && find_busy().is_some(),
            Command::EnterJourney(_) => find_busy().is_some(),
            Command::Timer(at) if call.priority == CallPriority::Bulk && outcome.timers.has_fired => {
                let may_wait = outcome.dispatches.iter().all(OutboundMessage::is_bulk);
                let Some(message) = find_busy().filter(|_| may_wait) else { return false };
                let row = Row::new(self.id.0, at.ms(), call.customer.to_arc());
                self.shared.timers.queue(TimerClass::Bulk).record_busy_channel(&row, &message.channel);
                true
            }
            _ => false,
        }
    }

    /// Stores the timer, saves, and settles units of quotas. A save with an unknown outcome consumes its units.
    async fn save_with_units(
        &self,
        call: &CustomerCall,
        before: ActiveCustomer,
        snapshot: Snapshot,
        outcome: &Outcome,
    ) -> Result<u64, TurnError> {
        if outcome.has_new_unsent {
            Box::pin(self.index_unsent(call)).await.inspect_err(|_| self.release_units(&outcome.units))?;
        }
        let result = match self.store_timer(call, outcome.timers.to_insert).await {
            Ok(()) => self.save(call, before, snapshot, outcome).await,
            Err(error) => Err(error),
        };
        match &result {
            Ok(_) => self.apply_quota_changes(&outcome.units, call.deadline).await,
            Err(TurnError::MaybeApplied(_)) => self.charge_owed_units(&outcome.units),
            Err(_) => self.release_units(&outcome.units),
        }
        result
    }

    /// Makes the turn durable. On failure or an unknown outcome, evicts the customer so that the next call reloads it.
    async fn save(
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
        let error = match result {
            Some(Ok(())) => {
                self.update_cache(|cache| cache.insert(&call.customer, snapshot, revision));
                return Ok(revision);
            }
            Some(Err(error)) => to_turn_error(error, self.id.0),
            None => TurnError::MaybeApplied("saving took too long".to_owned()),
        };
        self.update_cache(|cache| cache.remove(&call.customer));
        Err(error)
    }

    /// For a read-only turn: takes over state written by a former owner before exposing it.
    async fn claim_row(&self, call: &CustomerCall, active: &ActiveCustomer) -> Result<u64, TurnError> {
        let Some(stored) = &active.stored else { return Ok(0) };
        if stored.fence < self.fence() {
            let key = customer_key(&call.customer);
            let takeover = self.shared.store_for(call.priority).take_over(&key, self.fence(), stored);
            match with_store_timeout(call.deadline, takeover).await {
                Some(Ok(())) => self.cache_customer(call, active),
                Some(Err(error)) => return Err(as_not_applied(to_turn_error(error, self.id.0))),
                None => {
                    return Err(TurnError::Unavailable("taking the customer over took too long".to_owned()));
                }
            }
        }
        Ok(stored.revision)
    }

    /// Settles earlier writes with unknown outcomes. The sender of a timer command may rely on this.
    async fn resolve_in_doubt_writes(
        &self,
        call: &CustomerCall,
        active: &ActiveCustomer,
    ) -> Result<(), TurnError> {
        let key = customer_key(&call.customer);
        let store = self.shared.store_for(call.priority);
        let request = store.finalize_state(&key, self.fence(), active.stored.as_ref());
        match with_store_timeout(call.deadline, request).await {
            Some(result) => result.map_err(|error| as_not_applied(to_turn_error(error, self.id.0))),
            None => {
                Err(TurnError::Unavailable("confirming the customer's stored state timed out".to_owned()))
            }
        }
    }

    async fn erase(&self, call: &CustomerCall, active: &ActiveCustomer) -> Result<CallResponse, TurnError> {
        let key = customer_key(&call.customer);
        let span = TraceSpan::for_store_request("store erase", call.traceparent.as_ref());
        let result = with_store_timeout(
            call.deadline,
            self.shared.store_for(call.priority).erase(&key, self.fence(), active.revision()),
        )
        .await;
        span.end_with(result.as_ref());
        self.update_cache(|cache| cache.remove(&call.customer));
        let erasure = match result {
            Some(Ok(erasure)) => erasure,
            Some(Err(error)) => return Err(to_turn_error(error, self.id.0)),
            None => return Err(TurnError::MaybeApplied("erasing took too long".to_owned())),
        };
        self.check_ownership().map_err(|()| TurnError::MaybeApplied("the lease expired".to_owned()))?;
        let at = (self.shared.clock)();
        let receipt = Receipt {
            receipt_id: receipt_id(self.id.0, active.revision(), at.ms()),
            at,
            removed: [erasure.snapshots, erasure.contacts, erasure.decisions, erasure.plans],
        };
        Ok(self.build_response(call, Reply::Erased(receipt), 0))
    }

    /// Checks the lease, on the monotonic clock, to confirm that this node still owns the shard under the same epoch.
    pub(super) fn check_ownership(&self) -> Result<(), ()> {
        if self.shared.owns_shard(self.id, self.epoch) { Ok(()) } else { Err(()) }
    }

    fn fact_row(&self, outcome: &Outcome, revision: u64) -> Option<FactRow> {
        if outcome.facts.is_empty() && outcome.count_changes.is_empty() {
            return None;
        }
        let (mut body, mut personal) = fact::encode(&outcome.facts);
        fact::append_revision(&mut personal, revision);
        fact::append_outcome_changes(&mut body, &outcome.count_changes);
        let at_ms = (self.shared.clock)().ms();
        Some(FactRow { at_ms, body: body.into(), personal: personal.into(), owner: self.owner.clone() })
    }

    /// The epoch as the store's fencing token.
    pub(super) fn fence(&self) -> Fence {
        Fence(self.epoch.0)
    }

    fn build_response(&self, call: &CustomerCall, reply: Reply, revision: u64) -> CallResponse {
        CallResponse {
            customer: call.customer.clone(),
            reply,
            revision,
            is_new_customer: false,
            shard: self.id.0,
            epoch: self.epoch.0,
        }
    }
}

/// Validates stored bytes.
pub(crate) fn check_stored(bytes: &Arc<[u8]>) -> Result<Snapshot, String> {
    match catch_unwind(|| Snapshot::check_entry(Arc::clone(bytes))) {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(_) => Err("snapshot validation panicked".to_owned()),
    }
}

/// Awaits a store request until the deadline, but at least for the minimum store timeout. `None` on timeout.
pub(super) async fn with_store_timeout<T>(deadline: Instant, request: impl Future<Output = T>) -> Option<T> {
    let extended_deadline = deadline.max(Instant::now() + Duration::from_millis(STORE_TIMEOUT_MIN_MS));
    timeout_at(extended_deadline, request).await.ok()
}

fn customer_key(customer: &CustomerId) -> CustomerKey {
    CustomerKey { hash: customer.hash64(), id: customer.to_arc() }
}

pub(super) fn to_turn_error(error: StoreError, shard: u32) -> TurnError {
    match error {
        StoreError::Fenced { .. } => TurnError::NotOwner { shard },
        StoreError::Busy { .. } => TurnError::Overloaded { queue: "the store", retry_after_ms: 200 },
        StoreError::MaybeApplied(detail) => TurnError::MaybeApplied(detail),
        StoreError::Corrupt(detail) => TurnError::Corrupt(detail),
        StoreError::Unavailable(detail) => TurnError::Unavailable(detail),
        error @ StoreError::Conflict { .. } => TurnError::Unavailable(error.to_string()),
    }
}

/// Maps an unknown outcome to "not applied", for writes that hold none of the caller's changes.
pub(super) fn as_not_applied(error: TurnError) -> TurnError {
    match error {
        TurnError::MaybeApplied(detail) => TurnError::Unavailable(detail),
        error => error,
    }
}

/// The snapshot size limit. Consent changes get a reserve, so that a full customer can still opt out. So do identity changes,
/// whose entries wrap a customer's state.
fn bytes_max(command: &Command) -> usize {
    match command {
        Command::PutConsents(_) | Command::ReceiveText(_) | Command::Identity(_) => {
            SNAPSHOT_BYTES_MAX + CONSENT_RESERVE_BYTES
        }
        _ => SNAPSHOT_BYTES_MAX,
    }
}

fn too_large_message(bytes: usize) -> String {
    format!(
        "the customer would take {bytes} bytes, at most {SNAPSHOT_BYTES_MAX} are kept; nothing was changed. \
         Unset tags or send shorter texts"
    )
}

/// The error for a lease that expired between save and reply. The save may have come from a former owner.
fn lost_lease(outcome: &Outcome) -> TurnError {
    let detail = if outcome.changed { "the lease expired after the save" } else { "the lease expired" };
    TurnError::MaybeApplied(detail.to_owned())
}

fn contact_rows(outcome: &Outcome) -> Vec<ContactRow> {
    let find_trace = |id: &str| outcome.traces.iter().find(|trace| trace.contact_id == *id);
    let row = |contact: &engine::customer::contact_history::Contact| ContactRow {
        contact_id: contact.id.clone(),
        at_ms: contact.reserved_at.ms(),
        body: row_with_steps(contact, find_trace(&contact.id).map_or(&[], |trace| &trace.steps)).into(),
    };
    outcome.contacts.iter().map(row).collect()
}

/// Encodes a turn's decisions as store rows.
pub fn decision_rows(outcome: &Outcome) -> Vec<DecisionRow> {
    const { assert!(CHAIN_SPAN_MS < CHAIN_GRACE_MS, "stores must retain rows for a chain's whole span") };
    assert_eq!(outcome.decisions.len(), outcome.frames.len(), "every decision is logged");
    let row = |(logged, frame): (&LoggedDecision, &Frame)| {
        let link = ChainLink { chain_ms: frame.chain_ms, serial: frame.chain_serial, index: frame.index };
        let decision_id = logged.decision.decision_id.clone();
        let at_ms = logged.decision.at.ms();
        DecisionRow { decision_id, at_ms, body: link.encode_body(at_ms, &frame.bytes, frame.inputs_at) }
    };
    outcome.decisions.iter().zip(&outcome.frames).map(row).collect()
}

fn plan_rows(outcome: &Outcome) -> Vec<PlanRow> {
    let row = |entry: &engine::customer::plans::LedgerEntry| PlanRow {
        entry_id: entry.id(),
        at_ms: entry.at().ms(),
        body: entry.to_row().into(),
    };
    outcome.plans.iter().map(row).collect()
}

/// Contains no personal data.
fn receipt_id(shard: u32, revision: u64, at_ms: i64) -> String {
    let text = format!("{shard}\n{revision}\n{at_ms}");
    format!("e-{:016x}", xxhash_rust::xxh3::xxh3_64(text.as_bytes()))
}
