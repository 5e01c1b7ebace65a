//! The steps that add and remove aliases, and merge and split customers.
//!
//! Each step is one idempotent turn of one entry. For their order, see `actors::serving::identity`.

mod merge;
mod retire;
mod visitor;

use crate::command::Reply;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::identity::{ALIASES_MAX, ListedAlias};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    Elsewhere, IdKind, IdentityReply, IdentityStep, Link, LinkState, Pointer, Via,
};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;

impl Customer {
    /// Why a call through an alias must be redirected, if it must.
    pub(super) fn turned_away(&self, via: Option<&Via>) -> Option<Elsewhere> {
        let via = via?;
        let unknown = !self.identity.admits(via);
        self.identity.leaves(&self.id, via).or(unknown.then_some(Elsewhere::NotMine))
    }

    pub(super) fn on_identity(&mut self, step: &IdentityStep, turn: Turn<'_>) -> Outcome {
        match step {
            IdentityStep::NoteAlias { alias, line } => {
                self.record_alias(alias, line.as_ref(), IdKind::Known, turn.now)
            }
            IdentityStep::NoteAnonymousId(alias) => {
                self.record_alias(alias, None, IdKind::Anonymous, turn.now)
            }
            IdentityStep::Named(kind) => self.on_named(*kind, turn),
            IdentityStep::OpenSignIn { merge_id, from } => {
                self.open_merge(merge_id, from, IdKind::Anonymous, turn)
            }
            IdentityStep::RetireSurplusIds => self.retire_surplus_ids(),
            IdentityStep::ConfirmAlias(via) => self.confirm_alias(via),
            IdentityStep::RetireAlias { alias, given_on_at: None } => self.retire_alias(alias),
            IdentityStep::RetireAlias { alias, given_on_at: Some(at) } => self.retire_id(alias, *at, turn),
            IdentityStep::ForgetAlias(via) => self.forget_alias(via),
            IdentityStep::Who if turn.before.is_empty() => said(IdentityReply::NotListed),
            IdentityStep::OpenMerge { merge_id, from } => {
                self.open_merge(merge_id, from, IdKind::Known, turn)
            }
            IdentityStep::Absorb { proof, kept } => self.absorb(*proof, kept, turn),
            IdentityStep::SealMerge { proof } => self.seal_merge(*proof),
            IdentityStep::CallOff { proof } => self.call_off(*proof),
            IdentityStep::FindMerge { merge_id } => self.find_merge(merge_id),
            IdentityStep::Release { proof } => self.release(*proof),
            IdentityStep::CloseMerge { proof } => self.close_merge(*proof),
            // Steps of entries that point here: one that does not any more has nothing left to do.
            IdentityStep::Who
            | IdentityStep::EndAlias(_)
            | IdentityStep::Join { .. }
            | IdentityStep::Thaw { .. }
            | IdentityStep::Restore { .. } => said(IdentityReply::Done),
            IdentityStep::BecomeAlias(_) | IdentityStep::Freeze(_) | IdentityStep::EraseWithout { .. } => {
                Outcome::refused("not_a_step_of_a_customer", "this step is the entry's")
            }
        }
    }

    /// Why the customer can't be erased yet; `None` when it can. From the first time on no id is added.
    pub(super) fn on_erase(&mut self, gone: &[u64], now: Timestamp) -> Option<Outcome> {
        if let Some(unfinished) = self.identity.unfinished(&self.id) {
            return Some(Outcome::unchanged(Reply::Redirect(unfinished)));
        }
        let links = self.identity.links(&self.id);
        let left: Vec<Link> = links.filter(|link| !gone.contains(&link.pointer.proof)).collect();
        let begun = self.identity.erasing;
        // Only a saved turn has facts, so waiting messages are counted in a round of their own.
        if left.is_empty() && (begun || !self.has_counted_waiting()) {
            return None;
        }
        self.identity.erasing = true;
        for listed in &mut self.identity.aliases {
            listed.state = LinkState::Ending;
        }
        let mut outcome = Outcome { changed: !begun, ..said(IdentityReply::Linked(left)) };
        self.abandon_queue(now, &mut outcome);
        Some(outcome)
    }

    /// Listed again, an alias keeps its number, unless it was about to end.
    fn record_alias(
        &mut self,
        alias: &CustomerId,
        line: Option<&Name>,
        kind: IdKind,
        now: Timestamp,
    ) -> Outcome {
        if alias.as_str() == self.id() {
            return Outcome::refused("alias_is_the_customer", "an id can't be an alias of itself");
        }
        if self.identity.erasing {
            return Outcome::refused(
                "erasure_begun",
                "this customer is being erased; finish that first (DELETE)",
            );
        }
        if self.has_taken_in(alias) {
            return Outcome::refused(
                "alias_is_merged",
                "this id already belongs to the customer through a merge",
            );
        }
        let (names, anonymous) = (self.id.clone(), kind == IdKind::Anonymous);
        let known_count = self.identity.aliases.iter().filter(|listed| !listed.anonymous).count();
        if let Some(listed) = self.identity.get_mut(alias) {
            let changed = listed.line.as_ref() != line || listed.anonymous && !anonymous;
            listed.anonymous &= anonymous;
            listed.line = line.cloned();
            if listed.state != LinkState::Ending {
                let noted = said(IdentityReply::Noted(listed.link().pointer));
                return Outcome { changed, ..noted };
            }
        } else if !anonymous && known_count >= ALIASES_MAX {
            let detail = format!("a customer has at most {ALIASES_MAX} aliases; remove one first");
            return Outcome::refused("too_many_aliases", detail);
        }
        let proof = self.identity.next_proof(now);
        let pointer = Pointer { customer: names, line: line.cloned(), proof };
        let state = LinkState::Pending;
        let link = Link { alias: alias.clone(), pointer, since: now, state, merged: false };
        let mut listed = ListedAlias::new(&link, None);
        listed.anonymous = anonymous;
        let noted = IdentityReply::Noted(listed.link().pointer);
        self.identity.aliases.retain(|other| other.alias != *alias);
        self.identity.aliases.push(listed);
        Outcome { changed: true, ..said(noted) }
    }

    fn confirm_alias(&mut self, via: &Via) -> Outcome {
        match self.identity.aliases.iter_mut().find(|listed| listed.is(via)) {
            Some(listed) if listed.state == LinkState::Ending => said(IdentityReply::NotListed),
            Some(listed) => {
                let changed = listed.state != LinkState::Active;
                listed.state = LinkState::Active;
                Outcome { changed, ..said(IdentityReply::Done) }
            }
            None => said(IdentityReply::NotListed),
        }
    }

    fn has_taken_in(&self, alias: &CustomerId) -> bool {
        self.identity.links(&self.id).any(|link| link.merged && link.alias == *alias)
    }

    fn retire_alias(&mut self, alias: &CustomerId) -> Outcome {
        if self.has_taken_in(alias) {
            return Outcome::refused("alias_is_merged", "this id was merged in; undo the merge (unmerge)");
        }
        let Some(listed) = self.identity.get_mut(alias) else { return said(IdentityReply::NotListed) };
        let changed = listed.state != LinkState::Ending;
        listed.state = LinkState::Ending;
        Outcome { changed, ..said(IdentityReply::Noted(listed.link().pointer)) }
    }

    fn forget_alias(&mut self, via: &Via) -> Outcome {
        let before = self.identity.aliases.len();
        self.identity.aliases.retain(|listed| !listed.is(via));
        let changed = self.identity.aliases.len() != before;
        let changed = changed || self.forget_merged(&via.alias, via.proof);
        Outcome { changed, ..said(IdentityReply::Done) }
    }
}

pub(crate) fn said(reply: IdentityReply) -> Outcome {
    Outcome::unchanged(Reply::Identity(reply))
}
