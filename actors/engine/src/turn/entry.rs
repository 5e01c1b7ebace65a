//! The entry stored under an id: a customer, or an alias that points to one.
//!
//! An alias belongs to a shard just as a customer does, with the same ownership, fencing and turn order. Its first byte
//! distinguishes it from a snapshot. For a customer's list of aliases, see `crate::state::profile::identity`.

use crate::inputs::Turn;
use crate::state::Customer;
use crate::state::profile::alias::{ALIAS_VERSION, Alias, Merged};
use crate::state::schedule::{Timer, TimerClass};
use crate::state::sending::parking::Places;
use crate::state::snapshot::Snapshot;
use crate::turn::outcome::Outcome;
use crate::turn::timer::TimerChanges;
use crate::turn::{Command, Reply};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    AliasRoute, AliasTarget, IdentityRedirect, IdentityReply, IdentityStep, MergeRef, UnfinishedMerge,
    UnfinishedStage,
};
use playbook::base::unreadable::Unreadable;
use serde_bytes::ByteBuf;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq)]
pub enum StoredEntry {
    /// A customer, which is empty if nothing was stored.
    Customer(Box<Customer>),
    /// Another id of a customer.
    Alias(Alias),
}

/// How a turn changes the stored entry.
#[derive(Debug)]
pub enum EntryUpdate {
    Unchanged,
    Save(Snapshot),
    /// Remove the snapshot and all rows.
    Delete,
}

impl StoredEntry {
    /// Decodes the stored entry.
    pub fn open(id: &CustomerId, snapshot: &Snapshot) -> StoredEntry {
        match snapshot.bytes().first() {
            Some(&ALIAS_VERSION) => StoredEntry::Alias(
                Alias::decode(snapshot.bytes()).expect("snapshots are validated on construction"),
            ),
            _ => StoredEntry::Customer(Box::new(snapshot.open(id))),
        }
    }

    /// Applies a command. Returns its outcome and the resulting entry.
    pub fn apply(
        self,
        id: &CustomerId,
        command: &Command,
        via: Option<&AliasRoute>,
        turn: Turn<'_>,
    ) -> (Outcome, EntryUpdate) {
        if let Command::Journal(record) = command {
            return record.write(self, turn);
        }
        let called = if let Command::Unpark(place) = command { Some(place) } else { None };
        match self {
            StoredEntry::Customer(mut customer) => {
                let scheduled = customer.scheduled_work();
                let (mut outcome, update) = apply_to_customer(&mut customer, command, via, turn);
                outcome.has_new_unsent = scheduled.has_new_unsent(&customer);
                let playbook = &turn.active.playbook;
                let (places_before, places_after) = match &update {
                    EntryUpdate::Delete => {
                        outcome.timers = TimerChanges::between(scheduled.timer(playbook), None);
                        (scheduled.places(), Places::new())
                    }
                    EntryUpdate::Save(_) if scheduled.may_have_changed(&customer) => {
                        outcome.timers =
                            TimerChanges::between(scheduled.timer(playbook), customer.timer(playbook));
                        (scheduled.places(), customer.places())
                    }
                    EntryUpdate::Save(_) | EntryUpdate::Unchanged => Default::default(),
                };
                outcome.timers.move_places(&places_before, &places_after, called);
                if let Command::Timer(fired_at) = command {
                    let next_at =
                        if outcome.effects.changed { customer.next_due() } else { scheduled.next_at() };
                    outcome.timers = outcome.timers.with_fired(*fired_at, next_at);
                }
                (outcome, update)
            }
            StoredEntry::Alias(alias) => {
                let before = alias.next_due(id);
                let (mut outcome, update) = alias.apply(id, command, turn.now);
                let mut places = Places::new();
                let next_at = match &update {
                    EntryUpdate::Unchanged => before,
                    EntryUpdate::Save(snapshot) => {
                        let entry = StoredEntry::open(id, snapshot);
                        outcome.has_new_unsent = matches!(&entry, StoredEntry::Customer(customer) if !customer.outbox.unsent().is_empty());
                        places = entry.places();
                        entry.next_due(id)
                    }
                    EntryUpdate::Delete => None,
                };
                let timer = |at| Timer { at, class: TimerClass::Service };
                outcome.timers = TimerChanges::between(before.map(timer), next_at.map(timer));
                outcome.timers.move_places(&Places::new(), &places, called);
                if let Command::Timer(fired_at) = command {
                    outcome.timers = outcome.timers.with_fired(*fired_at, next_at);
                }
                (outcome, update)
            }
        }
    }

    /// The entry's places in backlogs. A customer who is being merged has none, and gets them back if the merge is aborted.
    pub fn places(&self) -> Places {
        match self {
            StoredEntry::Customer(customer) => customer.places(),
            StoredEntry::Alias(_) => Places::new(),
        }
    }

    /// The entry's next timer.
    pub fn next_due(&self, id: &CustomerId) -> Option<Timestamp> {
        match self {
            StoredEntry::Customer(customer) => customer.next_due(),
            StoredEntry::Alias(alias) => alias.next_due(id),
        }
    }
}

fn apply_to_customer(
    customer: &mut Customer,
    command: &Command,
    via: Option<&AliasRoute>,
    turn: Turn<'_>,
) -> (Outcome, EntryUpdate) {
    if let Some(redirect) = customer.redirect_for(via) {
        return (Outcome::unchanged(Reply::Redirect(redirect)), EntryUpdate::Unchanged);
    }
    let outcome = match command {
        Command::Erase => customer.on_erase(&[], turn.now),
        Command::Identity(step) => match &**step {
            IdentityStep::EraseUnlinked { links } => customer.on_erase(links, turn.now),
            IdentityStep::Freeze(merge) => return freeze(customer, merge, turn),
            IdentityStep::BecomeAlias(pointer) if turn.before.is_empty() => {
                return become_alias(pointer, turn);
            }
            IdentityStep::BecomeAlias(_) => Some(Outcome::refused(
                "alias_is_customer",
                "this id holds a customer's data; to make it an id of another customer, merge the two \
                 (POST /v1/customers/{id}/merge)",
            )),
            _ => Some(customer.apply(command, turn)),
        },
        _ => Some(customer.apply(command, Turn { link_number: via.map(|via| via.link_number), ..turn })),
    };
    match outcome {
        None => (Outcome::unchanged(Reply::Identity(IdentityReply::Done)), EntryUpdate::Delete),
        Some(mut outcome) if outcome.effects.changed => {
            if matches!(command, Command::Identity(_)) {
                // A merge or unmerge replaces the whole state.
                customer.end_log_chain();
            }
            outcome.frames = customer.log_decisions(&outcome.effects.decisions);
            let snapshot = customer.snapshot();
            (outcome, EntryUpdate::Save(snapshot))
        }
        Some(outcome) => (outcome, EntryUpdate::Unchanged),
    }
}

fn become_alias(pointer: &AliasTarget, turn: Turn<'_>) -> (Outcome, EntryUpdate) {
    let alias = Alias {
        customer: pointer.customer.clone(),
        line: pointer.line.clone(),
        link_number: pointer.link_number,
        since: turn.now,
        merged: None,
    };
    let snapshot = alias.encode();
    (Outcome::changed(Reply::Identity(IdentityReply::Done)), EntryUpdate::Save(snapshot))
}

/// Freezes the customer, which runs no more turns until the merge completes or is aborted.
fn freeze(customer: &Customer, merge: &MergeRef, turn: Turn<'_>) -> (Outcome, EntryUpdate) {
    if turn.before.is_empty() {
        let detail = "the customer to be merged is unknown; to add an id, PUT an alias";
        return (Outcome::refused("unknown_customer", detail), EntryUpdate::Unchanged);
    }
    if let Some(outcome) = customer.check_freeze(merge) {
        return (outcome, EntryUpdate::Unchanged);
    }
    let snapshot = customer.encode();
    let frozen = IdentityReply::Frozen(Arc::from(snapshot.as_slice()));
    let alias = Alias {
        customer: merge.into.clone(),
        line: None,
        link_number: merge.link_number,
        since: turn.now,
        merged: Some(Merged {
            merge_id: merge.merge_id.clone(),
            joined: false,
            frozen_state: ByteBuf::from(snapshot),
        }),
    };
    (Outcome::changed(Reply::Identity(frozen)), EntryUpdate::Save(alias.encode()))
}

impl Alias {
    fn apply(mut self, id: &CustomerId, command: &Command, now: Timestamp) -> (Outcome, EntryUpdate) {
        let done = || Outcome::unchanged(Reply::Identity(IdentityReply::Done));
        let step = match command {
            Command::Identity(step) => step,
            Command::Timer(_) | Command::Unpark(_) if !self.is_frozen() => {
                return (Outcome::unchanged(Reply::TimerFired { next_at: None }), EntryUpdate::Unchanged);
            }
            _ => return (self.redirect(id), EntryUpdate::Unchanged),
        };
        let is_own_link = |link_number: &u64| *link_number == self.link_number;
        let save = |restored: Result<Snapshot, Unreadable>| match restored {
            Ok(snapshot) => (done().with_change(true), EntryUpdate::Save(snapshot)),
            Err(_) => (Outcome::refused("corrupt", "the stored state can't be read"), EntryUpdate::Unchanged),
        };
        match (&**step, &mut self.merged) {
            (IdentityStep::BecomeAlias(pointer), None) => self.renew(pointer),
            (IdentityStep::BecomeAlias(_), Some(_)) => {
                let detail = "this id was merged into a customer; undo that merge first";
                (Outcome::refused("alias_taken", detail), EntryUpdate::Unchanged)
            }
            // Keep the link if it is newer than the one being removed.
            (IdentityStep::EndAlias(removed), _) => {
                let is_match = self.customer == removed.customer && self.link_number <= removed.link_number;
                (done(), if is_match { EntryUpdate::Delete } else { EntryUpdate::Unchanged })
            }
            (IdentityStep::Freeze(merge), Some(merged)) if is_own_link(&merge.link_number) => {
                let reply = IdentityReply::Frozen(Arc::from(merged.frozen_state.as_slice()));
                (Outcome::unchanged(Reply::Identity(reply)), EntryUpdate::Unchanged)
            }
            (IdentityStep::Join { link_number }, Some(merged))
                if is_own_link(link_number) && !merged.joined =>
            {
                merged.joined = true;
                (done().with_change(true), EntryUpdate::Save(self.encode()))
            }
            (IdentityStep::Thaw { link_number }, Some(merged))
                if is_own_link(link_number) && !merged.joined =>
            {
                save(Snapshot::check(merged.frozen_state.as_slice().into()))
            }
            (IdentityStep::Restore { link_number, released }, Some(merged))
                if is_own_link(link_number) && merged.joined =>
            {
                let restored = Customer::decode(id, &merged.frozen_state).and_then(|mut customer| {
                    customer.restore_after_split(*link_number, released, now)?;
                    customer.end_log_chain();
                    Ok(customer.snapshot())
                });
                save(restored)
            }
            // Stale steps from an earlier attempt.
            (IdentityStep::Join { .. } | IdentityStep::Thaw { .. } | IdentityStep::Restore { .. }, _) => {
                (done(), EntryUpdate::Unchanged)
            }
            _ => (self.redirect(id), EntryUpdate::Unchanged),
        }
    }

    /// Redirects the caller.
    fn redirect(&self, id: &CustomerId) -> Outcome {
        let redirect = match &self.merged {
            Some(Merged { merge_id, joined: false, frozen_state }) => {
                let merge = MergeRef {
                    merge_id: merge_id.clone(),
                    into: self.customer.clone(),
                    from: id.clone(),
                    link_number: self.link_number,
                };
                let stage = UnfinishedStage::Frozen(Arc::from(frozen_state.as_slice()));
                IdentityRedirect::Unfinished(UnfinishedMerge { merge, stage })
            }
            _ => IdentityRedirect::AliasOf(self.pointer()),
        };
        Outcome::unchanged(Reply::Redirect(redirect))
    }

    /// Updates an alias of the same customer with another line or a newer link number.
    fn renew(mut self, pointer: &AliasTarget) -> (Outcome, EntryUpdate) {
        if self.customer != pointer.customer {
            let refused = Outcome::refused(
                "alias_taken",
                "this id is an alias of another customer; remove it there first, or merge the two customers",
            );
            return (refused, EntryUpdate::Unchanged);
        }
        let done = Outcome::unchanged(Reply::Identity(IdentityReply::Done));
        if self.link_number > pointer.link_number || self.pointer() == *pointer {
            return (done, EntryUpdate::Unchanged);
        }
        (self.line, self.link_number) = (pointer.line.clone(), pointer.link_number);
        let snapshot = self.encode();
        (done.with_change(true), EntryUpdate::Save(snapshot))
    }
}

/// The number of ledger entries expected under an id, according to the live or merged customer stored there.
///
/// # Errors
/// [`Unreadable`] if the entry is corrupt or from a newer version.
pub fn expected_ledger_entries(id: &CustomerId, stored: &Arc<[u8]>) -> Result<u64, Unreadable> {
    let snapshot = Snapshot::check_entry(Arc::clone(stored))?;
    match StoredEntry::open(id, &snapshot) {
        StoredEntry::Customer(customer) => Ok(customer.plans.ledger_entry_count()),
        StoredEntry::Alias(alias) => match alias.pre_merge_state() {
            Some(bytes) => Ok(Customer::decode(id, bytes)?.plans.ledger_entry_count()),
            None => Ok(0),
        },
    }
}
