//! The steps that add and remove aliases, and merge and split customers.
//!
//! Each step is one idempotent turn of one entry. For their order, see `actors::serving::identity`.

mod merge;
mod adoption;
mod handback;
pub(crate) mod ownership;
mod own_tags;
mod retire;
mod visitor;
pub(crate) mod union;
mod history;

use crate::inputs::Turn;
use crate::state::Customer;
use crate::state::profile::identity::{ALIASES_MAX, AliasLink};
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    AliasRoute, AliasTarget, IdKind, IdentityRedirect, IdentityReply, IdentityStep, Link, LinkState,
};
use playbook::{Name, Timestamp};

impl Customer {
    /// The redirect, if any, for a call that came through an alias.
    pub(crate) fn redirect_for(&self, via: Option<&AliasRoute>) -> Option<IdentityRedirect> {
        let via = via?;
        let is_unlisted = !self.identity.has_link(via);
        self.identity.unmerge_redirect(&self.id, via).or(is_unlisted.then_some(IdentityRedirect::StaleAlias))
    }

    pub(crate) fn on_identity(&mut self, step: &IdentityStep, turn: Turn<'_>) -> Outcome {
        match step {
            IdentityStep::ImportAlias { alias, .. } if self.is_retired_id(alias, turn) => Outcome::refused(
                "alias_retired",
                "this id was retired from the customer; to return it, use rapport customer alias add",
            ),
            IdentityStep::FindRetirement(address) => {
                let at = self.retired_at(address.as_str(), &turn.active.playbook);
                identity_outcome(at.map_or(IdentityReply::NotFound, IdentityReply::RetiredAt))
            }
            IdentityStep::RecordAlias { alias, line } | IdentityStep::ImportAlias { alias, line } => {
                self.record_alias(alias, line.as_ref(), IdKind::Known, turn.now)
            }
            IdentityStep::RecordAnonymousId(alias) => {
                self.record_alias(alias, None, IdKind::Anonymous, turn.now)
            }
            IdentityStep::RecordIdKind(kind) => self.record_id_kind(*kind, turn),
            IdentityStep::OpenSignIn { merge_id, from } => {
                self.open_merge(merge_id, from, IdKind::Anonymous, turn)
            }
            IdentityStep::RetireSurplusIds => self.retire_surplus_ids(),
            IdentityStep::ConfirmAlias(via) => self.confirm_alias(via, turn),
            IdentityStep::RetireAlias { alias, reassigned_at: None } => self.retire_alias(alias),
            IdentityStep::RetireAlias { alias, reassigned_at: Some(at) } => self.retire_id(alias, *at, turn),
            IdentityStep::ForgetAlias(via) => self.forget_alias(via),
            IdentityStep::CheckExists if turn.before.is_empty() => identity_outcome(IdentityReply::NotFound),
            IdentityStep::OpenMerge { merge_id, from } => {
                self.open_merge(merge_id, from, IdKind::Known, turn)
            }
            IdentityStep::Absorb { link_number, state: frozen_state } => {
                self.absorb(*link_number, frozen_state, turn)
            }
            IdentityStep::SealMerge { link_number } => self.seal_merge(*link_number),
            IdentityStep::AbortMerge { link_number } => self.abort_merge(*link_number),
            IdentityStep::FindMerge { merge_id } => self.find_merge(merge_id),
            IdentityStep::Release { link_number } => self.release(*link_number, turn),
            IdentityStep::CloseMerge { link_number } => self.close_merge(*link_number),
            // These steps are for alias entries. If this entry is no longer an alias, there is nothing to do.
            IdentityStep::CheckExists
            | IdentityStep::EndAlias(_)
            | IdentityStep::Join { .. }
            | IdentityStep::Thaw { .. }
            | IdentityStep::Restore { .. } => identity_outcome(IdentityReply::Done),
            IdentityStep::BecomeAlias(_) | IdentityStep::Freeze(_) | IdentityStep::EraseUnlinked { .. } => {
                Outcome::refused("not_a_step_of_a_customer", "this step is the entry's")
            }
        }
    }

    /// Returns the work that must precede erasure, or `None` if the customer can be erased. No id can be added after the first call.
    pub(crate) fn on_erase(&mut self, cleared_link_numbers: &[u64], now: Timestamp) -> Option<Outcome> {
        if let Some(unfinished) = self.identity.unfinished_merge(&self.id) {
            return Some(Outcome::unchanged(Reply::Redirect(unfinished)));
        }
        let links = self.identity.links(&self.id);
        let remaining: Vec<Link> =
            links.filter(|link| !cleared_link_numbers.contains(&link.pointer.link_number)).collect();
        let has_started = self.identity.erasing;
        // Only a saved turn emits facts, so waiting messages are abandoned in a separate turn before the erasure.
        if remaining.is_empty() && (has_started || !self.has_counted_waiting()) {
            return None;
        }
        self.identity.erasing = true;
        for alias_link in &mut self.identity.aliases {
            alias_link.state = LinkState::Ending;
        }
        let mut outcome = identity_outcome(IdentityReply::LinksToEnd(remaining)).with_change(!has_started);
        self.as_sending().abandon_queue(now, &mut outcome.effects);
        Some(outcome)
    }

    /// Adds an alias to the customer's list. An existing alias keeps its link number, unless it was being removed.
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
            return erasure_begun();
        }
        if self.is_merged_id(alias) {
            return Outcome::refused(
                "alias_is_merged",
                "this id already belongs to the customer through a merge",
            );
        }
        let customer = self.id.clone();
        let anonymous = kind == IdKind::Anonymous;
        let known_count = self.identity.aliases.iter().filter(|alias_link| !alias_link.anonymous).count();
        if let Some(alias_link) = self.identity.get_mut(alias) {
            let changed = alias_link.line.as_ref() != line || alias_link.anonymous && !anonymous;
            alias_link.anonymous &= anonymous;
            alias_link.line = line.cloned();
            if alias_link.state != LinkState::Ending {
                let outcome = identity_outcome(IdentityReply::Recorded(alias_link.link().pointer));
                return outcome.with_change(changed);
            }
        } else if !anonymous && known_count >= ALIASES_MAX {
            let detail = format!("a customer has at most {ALIASES_MAX} aliases; remove one first");
            return Outcome::refused("too_many_aliases", detail);
        }
        let link_number = self.identity.next_link_number(now);
        let pointer = AliasTarget { customer, line: line.cloned(), link_number };
        let state = LinkState::Pending;
        let link = Link { alias: alias.clone(), pointer, since: now, state, merged: false };
        let mut alias_link = AliasLink::new(&link, None);
        alias_link.anonymous = anonymous;
        let reply = IdentityReply::Recorded(alias_link.link().pointer);
        self.identity.aliases.retain(|other| other.alias != *alias);
        self.identity.aliases.push(alias_link);
        identity_outcome(reply).with_change(true)
    }

    fn confirm_alias(&mut self, via: &AliasRoute, turn: Turn<'_>) -> Outcome {
        match self.identity.aliases.iter_mut().find(|alias_link| alias_link.matches(via)) {
            Some(alias_link) if alias_link.state == LinkState::Ending => {
                identity_outcome(IdentityReply::NotFound)
            }
            Some(alias_link) => {
                let changed = alias_link.state != LinkState::Active;
                alias_link.state = LinkState::Active;
                let is_returned = !alias_link.anonymous && self.end_retirement(&via.alias, turn);
                identity_outcome(IdentityReply::Done).with_change(changed || is_returned)
            }
            None => identity_outcome(IdentityReply::NotFound),
        }
    }

    fn is_merged_id(&self, alias: &CustomerId) -> bool {
        self.identity.links(&self.id).any(|link| link.merged && link.alias == *alias)
    }

    fn retire_alias(&mut self, alias: &CustomerId) -> Outcome {
        if self.is_merged_id(alias) {
            return Outcome::refused("alias_is_merged", "this id was merged in; undo the merge (unmerge)");
        }
        let Some(alias_link) = self.identity.get_mut(alias) else {
            return identity_outcome(IdentityReply::NotFound);
        };
        let changed = alias_link.state != LinkState::Ending;
        alias_link.state = LinkState::Ending;
        identity_outcome(IdentityReply::Recorded(alias_link.link().pointer)).with_change(changed)
    }

    fn forget_alias(&mut self, via: &AliasRoute) -> Outcome {
        let previous_len = self.identity.aliases.len();
        self.identity.aliases.retain(|alias_link| !alias_link.matches(via));
        let changed = self.identity.aliases.len() != previous_len;
        let changed = changed || self.forget_merged(&via.alias, via.link_number);
        identity_outcome(IdentityReply::Done).with_change(changed)
    }
}

pub(crate) fn identity_outcome(reply: IdentityReply) -> Outcome {
    Outcome::unchanged(Reply::Identity(reply))
}

fn erasure_begun() -> Outcome {
    Outcome::refused("erasure_begun", "this customer is being erased; finish that first (DELETE)")
}
