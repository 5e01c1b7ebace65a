//! The entry stored under an id: a customer, or an alias that points to one.
//!
//! An alias belongs to a shard just as a customer does, with the same ownership, fencing and turn order. Its first byte
//! distinguishes it from a snapshot. For a customer's list of aliases, see `crate::customer::identity`.

use crate::command::outcome::{Outcome, Turn};
use crate::command::timer::DueMoves;
use crate::command::{Command, Reply};
use crate::customer::Customer;
use crate::customer::alias::{ALIAS_VERSION, Alias, Merged};
use crate::customer::snapshot::Snapshot;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    Elsewhere, IdentityReply, IdentityStep, MergeRef, Pointer, Unfinished, UnfinishedStage, Via,
};
use playbook::base::timestamp::Timestamp;
use serde_bytes::ByteBuf;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq)]
pub enum StoredEntry {
    /// A customer; one never seen when there was nothing.
    Customer(Box<Customer>),
    /// Another id of a customer.
    Alias(Alias),
}

/// What a turn leaves under the id.
#[derive(Debug)]
pub enum EntryAfter {
    /// What was there.
    Same,
    Kept(Snapshot),
    /// Nothing: snapshot and rows are to be removed.
    Nothing,
}

impl StoredEntry {
    /// Decodes the stored entry.
    pub fn open(id: &CustomerId, kept: &Snapshot) -> StoredEntry {
        match kept.bytes().first() {
            Some(&ALIAS_VERSION) => StoredEntry::Alias(
                Alias::decode(kept.bytes()).expect("a snapshot is checked before it is one"),
            ),
            _ => StoredEntry::Customer(Box::new(kept.open(id))),
        }
    }

    /// Applies a command. Returns its outcome and the resulting entry.
    pub fn apply(
        self,
        id: &CustomerId,
        command: &Command,
        via: Option<&Via>,
        turn: Turn<'_>,
    ) -> (Outcome, EntryAfter) {
        if let Command::Journal(record) = command {
            return record.write(self, turn);
        }
        match self {
            StoredEntry::Customer(mut customer) => {
                let agenda = customer.agenda();
                let (mut outcome, after) = apply_to_customer(&mut customer, command, via, turn);
                outcome.has_new_unsent = agenda.lacks_unsent_of(&customer);
                outcome.due = match &after {
                    EntryAfter::Nothing => DueMoves::between(agenda.next_at(), None),
                    EntryAfter::Kept(_) if !customer.waits_as_before() => {
                        DueMoves::between(agenda.next_at(), customer.next_due())
                    }
                    EntryAfter::Kept(_) | EntryAfter::Same => DueMoves::default(),
                };
                if let Command::Timer(row) = command {
                    let next_at = if outcome.changed { customer.next_due() } else { agenda.next_at() };
                    outcome.due = outcome.due.fired_by(*row, next_at);
                }
                (outcome, after)
            }
            StoredEntry::Alias(alias) => {
                let before = alias.next_due(id);
                let (mut outcome, after) = alias.apply(id, command);
                let next_at = match &after {
                    EntryAfter::Same => before,
                    EntryAfter::Kept(kept) => {
                        let entry = StoredEntry::open(id, kept);
                        outcome.has_new_unsent =
                            matches!(&entry, StoredEntry::Customer(own) if !own.outbox.unsent().is_empty());
                        entry.next_due(id)
                    }
                    EntryAfter::Nothing => None,
                };
                outcome.due = DueMoves::between(before, next_at);
                if let Command::Timer(row) = command {
                    outcome.due = outcome.due.fired_by(*row, next_at);
                }
                (outcome, after)
            }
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
    via: Option<&Via>,
    turn: Turn<'_>,
) -> (Outcome, EntryAfter) {
    if let Some(elsewhere) = customer.turned_away(via) {
        return (Outcome::unchanged(Reply::Redirect(elsewhere)), EntryAfter::Same);
    }
    let outcome = match command {
        Command::Erase => customer.on_erase(&[], turn.now),
        Command::Identity(step) => match &**step {
            IdentityStep::EraseWithout { links } => customer.on_erase(links, turn.now),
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
        _ => Some(match via {
            Some(via) => customer.apply_for(via, command, turn),
            None => customer.apply(command, turn),
        }),
    };
    match outcome {
        None => (Outcome::unchanged(Reply::Identity(IdentityReply::Done)), EntryAfter::Nothing),
        Some(mut outcome) if outcome.changed => {
            if matches!(command, Command::Identity(_)) {
                // A merge or its undoing replaces state wholesale.
                customer.end_log_chain();
            }
            outcome.frames = customer.log_decisions(&outcome.decisions);
            let kept = customer.snapshot();
            (outcome, EntryAfter::Kept(kept))
        }
        Some(outcome) => (outcome, EntryAfter::Same),
    }
}

fn become_alias(pointer: &Pointer, turn: Turn<'_>) -> (Outcome, EntryAfter) {
    let alias = Alias {
        customer: pointer.customer.clone(),
        line: pointer.line.clone(),
        proof: pointer.proof,
        since: turn.now,
        merged: None,
    };
    let kept = alias.encode();
    (Outcome::changed(Reply::Identity(IdentityReply::Done)), EntryAfter::Kept(kept))
}

/// The customer takes no more turns, until the merge is done or called off.
fn freeze(customer: &Customer, merge: &MergeRef, turn: Turn<'_>) -> (Outcome, EntryAfter) {
    if turn.before.is_empty() {
        let detail = "the customer to be merged is unknown; to add an id, PUT an alias";
        return (Outcome::refused("unknown_customer", detail), EntryAfter::Same);
    }
    if let Some(outcome) = customer.not_to_freeze(merge) {
        return (outcome, EntryAfter::Same);
    }
    let kept = customer.encode();
    let frozen = IdentityReply::Frozen(Arc::from(kept.as_slice()));
    let alias = Alias {
        customer: merge.into.clone(),
        line: None,
        proof: merge.proof,
        since: turn.now,
        merged: Some(Merged { merge_id: merge.merge_id.clone(), joined: false, kept: ByteBuf::from(kept) }),
    };
    (Outcome::changed(Reply::Identity(frozen)), EntryAfter::Kept(alias.encode()))
}

impl Alias {
    fn apply(mut self, id: &CustomerId, command: &Command) -> (Outcome, EntryAfter) {
        let done = || Outcome::unchanged(Reply::Identity(IdentityReply::Done));
        let step = match command {
            Command::Identity(step) => step,
            Command::Timer(_) if !self.is_frozen() => {
                return (Outcome::unchanged(Reply::TimerFired { next_at: None }), EntryAfter::Same);
            }
            _ => return (self.elsewhere(id), EntryAfter::Same),
        };
        let its = |proof: &u64| *proof == self.proof;
        match (&**step, &mut self.merged) {
            (IdentityStep::BecomeAlias(pointer), None) => self.renew(pointer),
            (IdentityStep::BecomeAlias(_), Some(_)) => {
                let detail = "this id was merged into a customer; undo that merge first";
                (Outcome::refused("alias_taken", detail), EntryAfter::Same)
            }
            // A newer link than the one to be ended stays.
            (IdentityStep::EndAlias(ended), _) => {
                let is_it = self.customer == ended.customer && self.proof <= ended.proof;
                (done(), if is_it { EntryAfter::Nothing } else { EntryAfter::Same })
            }
            (IdentityStep::Freeze(merge), Some(merged)) if its(&merge.proof) => {
                let kept = IdentityReply::Frozen(Arc::from(merged.kept.as_slice()));
                (Outcome::unchanged(Reply::Identity(kept)), EntryAfter::Same)
            }
            (IdentityStep::Join { proof }, Some(merged)) if its(proof) && !merged.joined => {
                merged.joined = true;
                (Outcome { changed: true, ..done() }, EntryAfter::Kept(self.encode()))
            }
            (IdentityStep::Thaw { proof }, Some(merged)) if its(proof) && !merged.joined => {
                match Snapshot::check(merged.kept.as_slice().into()) {
                    Ok(kept) => (Outcome { changed: true, ..done() }, EntryAfter::Kept(kept)),
                    Err(_) => {
                        (Outcome::refused("corrupt", "the stored state can't be read"), EntryAfter::Same)
                    }
                }
            }
            (IdentityStep::Restore { proof, released }, Some(merged)) if its(proof) && merged.joined => {
                let restored = Customer::decode(id, &merged.kept).and_then(|mut customer| {
                    customer.restored(*proof, released)?;
                    customer.end_log_chain();
                    Ok(customer.snapshot())
                });
                match restored {
                    Ok(kept) => (Outcome { changed: true, ..done() }, EntryAfter::Kept(kept)),
                    Err(_) => {
                        (Outcome::refused("corrupt", "the stored state can't be read"), EntryAfter::Same)
                    }
                }
            }
            // Steps of an earlier try.
            (IdentityStep::Join { .. } | IdentityStep::Thaw { .. } | IdentityStep::Restore { .. }, _) => {
                (done(), EntryAfter::Same)
            }
            _ => (self.elsewhere(id), EntryAfter::Same),
        }
    }

    /// Redirects the caller.
    fn elsewhere(&self, id: &CustomerId) -> Outcome {
        let elsewhere = match &self.merged {
            Some(Merged { merge_id, joined: false, kept }) => {
                let merge = MergeRef {
                    merge_id: merge_id.clone(),
                    into: self.customer.clone(),
                    from: id.clone(),
                    proof: self.proof,
                };
                let stage = UnfinishedStage::Frozen(Arc::from(kept.as_slice()));
                Elsewhere::Unfinished(Unfinished { merge, stage })
            }
            _ => Elsewhere::AliasOf(self.pointer()),
        };
        Outcome::unchanged(Reply::Redirect(elsewhere))
    }

    /// The same customer again: perhaps with another line, or under a newer number.
    fn renew(mut self, pointer: &Pointer) -> (Outcome, EntryAfter) {
        if self.customer != pointer.customer {
            let refused = Outcome::refused(
                "alias_taken",
                "this id is an alias of another customer; remove it there first, or merge the two customers",
            );
            return (refused, EntryAfter::Same);
        }
        let done = Outcome::unchanged(Reply::Identity(IdentityReply::Done));
        if self.proof > pointer.proof || self.pointer() == *pointer {
            return (done, EntryAfter::Same);
        }
        (self.line, self.proof) = (pointer.line.clone(), pointer.proof);
        let kept = self.encode();
        (Outcome { changed: true, ..done }, EntryAfter::Kept(kept))
    }
}
