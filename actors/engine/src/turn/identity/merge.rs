//! The survivor's side of a merge: starting it, absorbing the other customer's state, and releasing it again.
//!
//! The survivor's record is authoritative. State is absorbed only while the merge is open under its original link number, and the
//! other customer resumes only after an abort or release here. So despite repeated or late steps, state is absorbed once, and
//! never while its customer is live.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::state::profile::identity::AliasLink;
use crate::state::profile::merges::{MERGES_MAX, Merge, MergeUndo};
use crate::state::{Customer, MergeStage};
use crate::turn::Reply;
use crate::turn::identity::{erasure_begun, identity_outcome};
use crate::turn::outcome::Outcome;
use playbook::Name;
use playbook::Timestamp;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdKind, IdentityReply, MergeRef, ReleasedState};
use playbook::base::unreadable::Unreadable;
use std::sync::Arc;

/// Maximum links per customer, including those inherited through merges.
const LINKS_MAX: usize = 256;
/// Maximum nesting depth of merges. Each level adds a hop to id resolution.
const DEPTH_MAX: u32 = 8;

impl Customer {
    pub(super) fn open_merge(
        &mut self,
        merge_id: &Name,
        from: &CustomerId,
        kind: IdKind,
        turn: Turn<'_>,
    ) -> Outcome {
        if let Some(merge) = self.identity.merges.iter().find(|merge| merge.merge_id == *merge_id) {
            // The ids of the absorbed customer resolve to this one even before the merge is sealed.
            let is_absorbed = matches!(merge.stage, MergeStage::Absorbed | MergeStage::Joined);
            let is_same = merge.from == *from || is_absorbed && *from == self.id;
            if !is_same {
                return Outcome::refused(
                    "merge_id_taken",
                    "this merge_id names another merge; send a new one",
                );
            }
            return identity_outcome(IdentityReply::Merge(merge.to_ref(&self.id), merge.unfinished_stage()));
        }
        if self.identity.undone.contains(merge_id) {
            return Outcome::refused(
                "merge_undone",
                "this merge was undone; to merge the two again send a new merge_id",
            );
        }
        if *from == self.id {
            return Outcome::refused("same_customer", "both ids are the same customer already");
        }
        if turn.before.is_empty() {
            return Outcome::refused("unknown_customer", "the customer to merge into is unknown");
        }
        if self.identity.erasing {
            return erasure_begun();
        }
        let anonymous = kind == IdKind::Anonymous;
        if !anonymous && self.identity.merges.iter().filter(|merge| !merge.anonymous).count() >= MERGES_MAX {
            let detail = format!("at most {MERGES_MAX} customers can be merged into one");
            return Outcome::refused("too_many_merges", detail);
        }
        let merge = Merge {
            merge_id: merge_id.clone(),
            from: from.clone(),
            link_number: self.identity.next_link_number(turn.now),
            since: turn.now,
            stage: MergeStage::Open,
            depth: 1,
            undo: MergeUndo::default(),
            removed_products: Vec::new(),
            anonymous,
        };
        let reply = IdentityReply::Merge(merge.to_ref(&self.id), merge.unfinished_stage());
        self.identity.merges.push(merge);
        identity_outcome(reply).with_change(true)
    }

    pub(super) fn absorb(&mut self, link_number: u64, frozen_state: &[u8], turn: Turn<'_>) -> Outcome {
        let Some(merge) = self.identity.merge(link_number) else {
            return identity_outcome(IdentityReply::NotFound);
        };
        if merge.stage != MergeStage::Open {
            return identity_outcome(IdentityReply::Done);
        }
        let from = merge.from.clone();
        let is_sign_in = merge.anonymous;
        let Ok(mut other) = Customer::decode(&from, frozen_state) else {
            return Outcome::refused("corrupt", "the state of the customer to be merged can't be read");
        };
        if is_sign_in && let Err(refusal) = other.prepare_sign_in() {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        let depth = other.identity.depth() + 1;
        let links = self.identity.links(&self.id).count() + other.identity.links(&from).count();
        if !is_sign_in && (depth > DEPTH_MAX || links > LINKS_MAX) {
            let detail =
                format!("together the two would have more than {LINKS_MAX} ids, or merges {DEPTH_MAX} deep");
            return Outcome::refused("too_many_aliases", detail);
        }
        let assignment_fact = self.as_measurement().count_merge(&other, turn);
        if !self.holdings.is_empty() || !other.holdings.is_empty() {
            self.as_profile().convert_to_holdings();
            other.as_profile().convert_to_holdings();
        }
        let mut effects = Effects { facts: Vec::from_iter(assignment_fact), ..Effects::changed() };

        let work = self.adopt_work(&mut other, turn, &mut effects);
        let mut undo = self.merge_from(&other, &turn.active.playbook, turn.now);
        undo.work = Some(Box::new(work));

        let inherited = other.identity.links(&from).map(|link| AliasLink::new(&link, Some(link_number)));
        let inherited: Vec<AliasLink> = inherited.collect();
        self.identity.aliases.extend(inherited);
        if let Some(merge) = self.identity.merge_mut(link_number) {
            (merge.stage, merge.undo, merge.depth) = (MergeStage::Absorbed, undo, depth);
        }
        Outcome::new(Reply::Identity(IdentityReply::Done), effects)
    }

    pub(super) fn seal_merge(&mut self, link_number: u64) -> Outcome {
        let absorbed =
            self.identity.merge(link_number).is_some_and(|merge| merge.stage == MergeStage::Absorbed);
        if absorbed && let Some(merge) = self.identity.merge_mut(link_number) {
            merge.stage = MergeStage::Joined;
        }
        identity_outcome(IdentityReply::Done).with_change(absorbed)
    }

    /// Aborts an open merge. If the state has already been absorbed, replies with the merge's stage instead.
    pub(super) fn abort_merge(&mut self, link_number: u64) -> Outcome {
        match self.identity.merge(link_number) {
            None => identity_outcome(IdentityReply::Done),
            Some(merge) if merge.stage == MergeStage::Open => {
                self.identity.merges.retain(|merge| merge.link_number != link_number);
                identity_outcome(IdentityReply::Done).with_change(true)
            }
            Some(merge) => {
                identity_outcome(IdentityReply::Merge(merge.to_ref(&self.id), merge.unfinished_stage()))
            }
        }
    }

    pub(super) fn find_merge(&self, merge_id: &Name) -> Outcome {
        match self.identity.merges.iter().find(|merge| merge.merge_id == *merge_id) {
            Some(merge) => {
                identity_outcome(IdentityReply::Merge(merge.to_ref(&self.id), merge.unfinished_stage()))
            }
            None if self.identity.undone.contains(merge_id) => identity_outcome(IdentityReply::Done),
            None => identity_outcome(IdentityReply::NotFound),
        }
    }

    /// Splits off the absorbed state. A retry releases the same data, with up-to-date opt-outs, refusals and contacts.
    pub(super) fn release(&mut self, link_number: u64, turn: Turn<'_>) -> Outcome {
        let Some(mut merge) = self.identity.merge(link_number).cloned() else {
            return identity_outcome(IdentityReply::NotFound);
        };
        let mut effects = Effects::default();
        match merge.stage {
            MergeStage::Open | MergeStage::Absorbed => return identity_outcome(IdentityReply::NotFound),
            MergeStage::Released => {}
            MergeStage::Joined => {
                effects.changed = true;
                let mut others = self.identity.merges.clone();
                others.retain(|other| other.link_number != link_number);
                if let Some(work) = &mut merge.undo.work {
                    let returned = self.release_work(work, merge.since, &mut others, turn, &mut effects);
                    work.returned = returned.encode().into();
                }

                let mut other_undos = Vec::from_iter(others.iter_mut().map(|other| &mut other.undo));
                merge.removed_products = self.revert_merge(&merge.undo, &mut other_undos, turn);
                merge.stage = MergeStage::Released;
                others.insert(others.partition_point(|other| other.link_number < link_number), merge);
                self.identity.merges = others;
            }
        }

        let inherited =
            self.identity.aliases.iter().filter(|alias_link| alias_link.inherited_from == Some(link_number));
        let released = ReleasedState {
            survivor: Arc::from(self.encode()),
            links: inherited.map(|alias_link| alias_link.link_number).collect(),
            removed_products: self
                .identity
                .merge(link_number)
                .map(|merge| merge.removed_products.clone())
                .unwrap_or_default(),
        };
        Outcome::new(Reply::Identity(IdentityReply::Released(released)), effects)
    }

    pub(super) fn close_merge(&mut self, link_number: u64) -> Outcome {
        let released = self.identity.merge(link_number).filter(|merge| merge.stage == MergeStage::Released);
        let Some(merge_id) = released.map(|merge| merge.merge_id.clone()) else {
            return identity_outcome(IdentityReply::Done);
        };
        let identity = &mut *self.identity;
        identity.merges.retain(|merge| merge.link_number != link_number);
        identity.aliases.retain(|alias_link| alias_link.inherited_from != Some(link_number));
        identity.undone.push(merge_id);
        let surplus = identity.undone.len().saturating_sub(MERGES_MAX);
        identity.undone.drain(..surplus);
        identity_outcome(IdentityReply::Done).with_change(true)
    }

    /// Restores a merged customer after a split.
    pub(crate) fn restore_after_split(
        &mut self,
        link_number: u64,
        released: &ReleasedState,
        now: Timestamp,
    ) -> Result<(), Unreadable> {
        let survivor = Customer::decode(&self.id, &released.survivor)?;
        let merge = survivor.identity.merge(link_number);
        let grants = merge.map(|merge| merge.undo.grants()).unwrap_or_default();
        if self.identity.merges.is_empty() {
            self.split_from(&survivor, grants, &released.removed_products, now);
        } else {
            // This customer contains merges itself, so a consent granted since can't be attributed and must be obtained again.
            self.split_from(&survivor, &[], &released.removed_products, now);
            let later_grants: Vec<ConsentRecord> =
                grants.iter().filter(|grant| self.consents.is_new(grant)).cloned().collect();
            self.consents.deactivate(&later_grants);
        }

        match merge.and_then(|merge| Some((merge.undo.work.as_ref()?, merge.since))) {
            Some((work, merged_at)) => {
                self.journeys.copy_history(&survivor.journeys, merged_at);
                self.restore_work(&Customer::decode(&self.id, &work.returned)?);
            }
            // The survivor keeps all instances.
            None => self.journeys.copy_history(&survivor.journeys, Timestamp::MIN),
        }

        if let Some(merge) = merge {
            self.restore_own_tags(&merge.undo);
        }
        if !self.experiments.results.is_empty() {
            self.experiments.results.clear_after_unmerge();
        }
        self.identity.aliases.retain(|alias_link| released.links.contains(&alias_link.link_number));
        Ok(())
    }

    /// The refusal or redirect, if the customer can't be frozen for a merge now.
    pub(crate) fn check_freeze(&self, merge: &MergeRef) -> Option<Outcome> {
        if let Some(unfinished) = self.identity.unfinished_merge(&self.id) {
            return Some(Outcome::unchanged(Reply::Redirect(unfinished)));
        }
        if self.identity.erasing {
            return Some(erasure_begun());
        }
        (merge.into == self.id)
            .then(|| Outcome::refused("same_customer", "both ids are the same customer already"))
    }
}
