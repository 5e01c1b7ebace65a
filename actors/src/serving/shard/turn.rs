//! Runs one command for one customer, from activation to save.
//!
//! Start reading here. The reply is sent only after the [commit](super::commit), so it never reflects state that a crash, a former
//! owner or a late write could replace.

use crate::serving::call::{CallResponse, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::metrics;
use crate::serving::shard::Shard;
use crate::serving::shard::channels::TurnChannels;
use crate::serving::slow_calls::{Stage, StageTimer};
use crate::serving::span::{SpanKind, TraceSpan};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::addresses::AddressLookups;
use engine::inputs::{Turn, UnitsLeft};
use engine::policy::holds::active_for;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::{EntryUpdate, StoredEntry};
use engine::turn::outcome::Outcome;
use engine::turn::timer::TimerChanges;
use engine::turn::{Command, Reply};
use learning::definitions::DefinitionKey;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::version::ClusterVersion;
use std::borrow::Cow;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;
use storage::{CustomerKey, Fence, StoreError, StoredCustomer, TimerRow};
use tokio::time::{Instant, timeout_at};

/// The minimum store timeout, however short the deadline. Waiting is better than an unknown outcome.
const STORE_TIMEOUT_MIN_MS: u64 = 500;

/// A customer between activation and save.
pub(super) struct ActiveCustomer {
    /// The stored row, or `None` for a new customer.
    pub stored: Option<StoredCustomer>,
    /// The validated snapshot. Erasure works even if validation failed.
    pub snapshot: Result<Snapshot, TurnError>,
    /// Whether no write in flight can replace this state. Only final states are cached or exposed.
    pub is_final: bool,
}

impl ActiveCustomer {
    /// Saved turns so far.
    pub fn revision(&self) -> u64 {
        self.stored.as_ref().map_or(0, |stored| stored.revision)
    }
}

impl Shard {
    /// Runs the turn, which serves `call_count` calls, and records its metrics. Also returns the timer rows that can be deleted.
    pub(super) async fn run_turn(
        &self,
        mut call: CustomerCall,
        received_at: Instant,
        call_count: u64,
    ) -> (Result<CallResponse, TurnError>, Vec<TimerRow>) {
        let mut stages = StageTimer::start(received_at);
        let turn_metrics = metrics::turn_metrics(&call.command);
        let span = TraceSpan::child("turn", SpanKind::Internal, &mut call.traceparent);
        span.record("rapport.command", turn_metrics.command);
        span.record("rapport.shard", i64::from(self.id.0));

        let mut timers = TimerChanges::default();
        let result = self.apply_and_save(&call, &mut timers, &mut stages).await;
        let finished_at = stages.finish();

        let error_code = turn_metrics.record(result.as_ref().err(), stages.turn_time());
        span.end(error_code);
        // The new owner counts a call that is refused here.
        if !matches!(result, Err(TurnError::NotOwner { .. })) {
            self.shared.load.record(self.id, call_count, stages.turn_time(), finished_at);
        }
        self.shared.slow_calls.log_turn(&stages, self.id, turn_metrics.command, call.priority, error_code);

        if let Err(error) = &result {
            let command = turn_metrics.command;
            tracing::debug!(shard = self.id.0, customer = call.customer.pseudonym(), command, %error, "a turn failed");
        }
        let finished_timers = if result.is_ok() { self.finished_rows(&call, &timers) } else { Vec::new() };
        (result, finished_timers)
    }

    async fn apply_and_save(
        &self,
        call: &CustomerCall,
        timers: &mut TimerChanges,
        stages: &mut StageTimer,
    ) -> Result<CallResponse, TurnError> {
        if Instant::now() >= call.deadline {
            return Err(TurnError::DeadlinePassed);
        }
        self.check_ownership()?;

        let mut customer = self.activate(call).await?;
        // An erasure must work on a state that does not decode, and an export decodes it after the turn.
        if matches!(*call.command, Command::Erase | Command::Export) {
            customer.snapshot =
                customer.snapshot.and_then(|snapshot| self.validate_snapshot(call, snapshot.bytes()));
        }
        if customer.snapshot.is_err() && *call.command == Command::Erase {
            stages.enter(Stage::Save);
            return self.erase(call, &customer).await;
        }

        stages.enter(Stage::Apply);
        let (mut outcome, update, addresses) = self.apply_within_quotas(call, &customer).await?;
        timers.clone_from(&outcome.timers);
        let backlog = self.shared.backlog();
        let room = Vec::from_iter(
            outcome.effects.dispatches.iter().map(|message| backlog.enter(&message.channel, message.lane())),
        );
        let is_new_customer = customer.stored.is_none() && matches!(update, EntryUpdate::Save(_));

        stages.enter(Stage::Index);
        let indexed = self.write_indexes(call, &customer, &outcome, &update, &addresses).await;
        let former_list_rows =
            indexed.inspect_err(|error| self.settle_failed_units(&outcome.effects.units, error))?;

        stages.enter(Stage::Save);
        let committed = match update {
            EntryUpdate::Save(snapshot) => self.save(call, customer, snapshot, &outcome).await,
            EntryUpdate::Unchanged => self.finalize(call, &customer).await,
            EntryUpdate::Delete => return self.erase(call, &customer).await,
        };
        let revision =
            committed.inspect_err(|error| self.settle_failed_units(&outcome.effects.units, error))?;

        stages.enter(Stage::Effects);
        drop(room);
        self.run_effects(call, &mut outcome, former_list_rows).await;
        Ok(CallResponse { is_new_customer, ..self.build_response(call, outcome.reply, revision) })
    }

    /// Does what cannot be undone, and therefore needs a committed turn. A former owner's turn never gets here.
    async fn run_effects(
        &self,
        call: &CustomerCall,
        outcome: &mut Outcome,
        former_list_rows: Vec<storage::Row>,
    ) {
        // First, because nothing has waited since the lease was checked.
        for mut message in outcome.effects.dispatches.drain(..) {
            message.traceparent.clone_from(&call.traceparent);
            self.shared.options.dispatcher.enqueue(message, self.epoch.0);
        }

        let backlog = self.shared.backlog();
        match &*call.command {
            Command::Dispatched(report) => backlog.record_report(report, (self.shared.clock)()),
            Command::Respond(receipt) => {
                let is_its = |id: &String| Some(id) == receipt.contact_id.as_ref();
                if let Some(contact) = outcome.effects.contacts.iter().find(|contact| is_its(&contact.id)) {
                    backlog.record_receipt(receipt, contact, (self.shared.clock)());
                }
            }
            Command::ReportOrder(report) => {
                backlog.record_order_result(&report.order_id, (self.shared.clock)());
            }
            _ => {}
        }

        self.settle_units(&outcome.effects.units, call.deadline).await;
        if !former_list_rows.is_empty() {
            Box::pin(self.expire_list_rows(call, former_list_rows)).await;
        }

        outcome.effects.decisions.iter().for_each(|logged| metrics::record_decision(&logged.decision));
        if !outcome.effects.metrics.missed_messages.is_empty() {
            metrics::record_regulatory_not_sent(
                outcome.effects.metrics.count_missed_regulatory(&self.shared.playbook.current().playbook),
            );
        }
        if outcome.effects.metrics.failed_messages > 0 {
            metrics::record_failed_messages(outcome.effects.metrics.failed_messages);
        }
        metrics::record_ledger_entries(&outcome.effects.plans);
        metrics::record_order_transitions(&outcome.effects.orders);
        metrics::record_refused_acceptances(&outcome.effects.metrics.refused_acceptances);
        metrics::record_missed_entries(&outcome.effects.metrics.missed_entries);
        if let Some(tag) = outcome.effects.metrics.rejected_tag.take() {
            self.shared.refused_values.record(tag, 1);
        }
    }

    /// Queues a message relayed by another node. It touches no customer state, so it needs no turn.
    pub(super) fn relay(
        &self,
        call: &CustomerCall,
        message: &OutboundMessage,
        epoch: u64,
    ) -> Result<CallResponse, TurnError> {
        self.check_ownership()?;
        let dispatcher = &self.shared.options.dispatcher;
        let full = TurnError::Overloaded { queue: "the channel's queue", retry_after_ms: 2_000 };
        let busy_ms =
            dispatcher.backlog.relay_pause(&message.channel, message.lane()).ok_or(full)?.as_millis() as u64;
        dispatcher.enqueue(message.clone(), epoch);
        Ok(self.build_response(call, Reply::Relayed { busy_ms }, 0))
    }

    /// Gets the customer from the cache or the store.
    async fn activate(&self, call: &CustomerCall) -> Result<ActiveCustomer, TurnError> {
        if let Some(idle) = self.cache().touch(&call.customer) {
            let stored = StoredCustomer::new(self.fence(), idle.revision, Arc::clone(idle.snapshot.bytes()));
            return Ok(ActiveCustomer { stored: Some(stored), snapshot: Ok(idle.snapshot), is_final: true });
        }

        let stored = self.load(call).await?;
        let is_in_doubt = self.in_doubt().contains(&call.customer);
        let Some(mut stored) = stored else {
            // A former owner's first save may be in flight. That matters only to a timer, whose sender then removes the row or the
            // facts of that save.
            let is_final = !is_in_doubt && !matches!(*call.command, Command::Timer(_) | Command::Unpark(_));
            return Ok(ActiveCustomer { stored: None, snapshot: Ok(Snapshot::empty()), is_final });
        };
        if stored.fence > self.fence() {
            return Err(TurnError::NotOwner { shard: self.id.0 });
        }

        let is_final = !is_in_doubt && stored.fence == self.fence();
        if is_final {
            stored.sequence = None;
        }
        // A final state was written under this epoch, and so by this process.
        let own = is_final.then(|| Snapshot::check_own_entry(Arc::clone(&stored.snapshot)).ok()).flatten();
        let snapshot = own.map_or_else(|| self.validate_snapshot(call, &stored.snapshot), Ok);
        let active = ActiveCustomer { stored: Some(stored), snapshot, is_final };
        if is_final {
            self.cache_customer(call, &active);
        }
        Ok(active)
    }

    async fn load(&self, call: &CustomerCall) -> Result<Option<StoredCustomer>, TurnError> {
        let key = customer_key(&call.customer);
        let span = TraceSpan::for_store_request("store load", call.traceparent.as_ref());
        let loaded = with_store_timeout(call.deadline, self.shared.store_for(call.priority).load(&key)).await;
        span.end_with(loaded.as_ref());

        match loaded {
            Some(loaded) => loaded.map_err(|error| to_turn_error(error, self.id.0)),
            None => Err(TurnError::Unavailable("reading the customer took too long".to_owned())),
        }
    }

    /// Decodes every section, so that turns can decode them lazily.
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

    /// The error of a turn that panicked, perhaps because it read a section that does not decode.
    pub(super) fn explain_panic(&self, call: &CustomerCall, state: &Snapshot) -> TurnError {
        self.validate_snapshot(call, state.bytes()).err().unwrap_or_else(|| {
            tracing::error!(shard = self.id.0, customer = call.customer.pseudonym(), "a turn panicked");
            TurnError::Corrupt("a turn of this customer failed; nothing was changed".to_owned())
        })
    }

    pub(super) fn cache_customer(&self, call: &CustomerCall, active: &ActiveCustomer) {
        if let Ok(snapshot) = &active.snapshot {
            self.update_cache(|cache| cache.insert(&call.customer, snapshot.clone(), active.revision()));
        }
    }

    /// Applies the command and returns its outcome and the new state, or a [refusal](super::refusals). A panic fails only this turn.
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
        let channels = TurnChannels::new(&self.shared, call, now);
        let result = catch_unwind(AssertUnwindSafe(|| {
            let id = &call.customer;
            let entry = StoredEntry::open(id, before);
            let customer_playbook = match &entry {
                StoredEntry::Customer(customer) => {
                    let saved_on = Timestamp::from_ms(customer.swept_on.saturating_mul(DAY_MS));
                    self.shared.future_dates.observe(saved_on, now);
                    active_for(customer, &playbook)
                }
                StoredEntry::Alias(_) => Cow::Borrowed(&playbook),
            };
            let addresses = self.shared.options.addresses.as_ref().map(|_| lookups);
            let turn = Turn {
                before: before.bytes(),
                units_left,
                addresses,
                channels: Some(&channels),
                ..Turn::new(&customer_playbook, now, ClusterVersion::active())
            };
            let applied = entry.apply(id, &call.command, call.via.as_ref(), turn);
            *misses = customer_playbook.definitions.take_misses();
            applied
        }));
        let (outcome, update) = result.map_err(|_| self.explain_panic(call, before))?;

        let wait = channels.find_wait(&outcome, &playbook.playbook);
        Ok(match self.find_refusal(call, active, &update, wait)? {
            Some(refusal) => (refusal, EntryUpdate::Unchanged),
            None => (outcome, update),
        })
    }

    /// Checks the lease, on the monotonic clock, to confirm that this node still owns the shard under the same epoch.
    pub(super) fn check_ownership(&self) -> Result<(), TurnError> {
        if self.shared.owns_shard(self.id, self.epoch) {
            Ok(())
        } else {
            Err(TurnError::NotOwner { shard: self.id.0 })
        }
    }

    /// The epoch as the store's fencing token.
    pub(super) fn fence(&self) -> Fence {
        Fence(self.epoch.0)
    }

    pub(super) fn build_response(&self, call: &CustomerCall, reply: Reply, revision: u64) -> CallResponse {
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

pub(crate) fn customer_key(customer: &CustomerId) -> CustomerKey {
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
