//! The survivor's records of merges.

use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    AliasTarget, IdentityRedirect, Link, LinkState, MergeRef, UnfinishedMerge, UnfinishedStage,
};
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::collections::BTreeSet;

/// Maximum merges per survivor, and maximum undone merges remembered.
pub const MERGES_MAX: usize = 32;

/// The survivor's record of one merge.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Merge {
    pub merge_id: Name,
    pub from: CustomerId,
    #[serde(rename = "proof")]
    pub link_number: u64,
    pub since: Timestamp,
    pub stage: MergeStage,
    pub(crate) depth: u32,
    #[serde(rename = "over")]
    pub(crate) undo: MergeUndo,
    #[serde(rename = "lost")]
    pub(crate) removed_products: Vec<Name>,
    /// An anonymous visitor was merged at a sign-in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) anonymous: bool,
}

/// The progress of a merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum MergeStage {
    Open,
    Absorbed,
    Joined,
    Released,
}

impl Merge {
    pub(crate) fn to_ref(&self, into: &CustomerId) -> MergeRef {
        MergeRef {
            merge_id: self.merge_id.clone(),
            into: into.clone(),
            from: self.from.clone(),
            link_number: self.link_number,
        }
    }

    pub(crate) fn unfinished_stage(&self) -> Option<UnfinishedStage> {
        match self.stage {
            MergeStage::Open => Some(UnfinishedStage::Open),
            MergeStage::Absorbed => Some(UnfinishedStage::Absorbed),
            MergeStage::Joined => None,
            MergeStage::Released => Some(UnfinishedStage::Released),
        }
    }

    /// The work that must finish before another turn can run; `None` if the merge is complete.
    pub(crate) fn redirect(&self, into: &CustomerId) -> Option<IdentityRedirect> {
        let stage = self.unfinished_stage()?;
        Some(IdentityRedirect::Unfinished(UnfinishedMerge { merge: self.to_ref(into), stage }))
    }

    pub(crate) fn link(&self, into: &CustomerId) -> Link {
        let pointer = AliasTarget { customer: into.clone(), line: None, link_number: self.link_number };
        let state = match self.stage {
            MergeStage::Open => LinkState::Pending,
            MergeStage::Absorbed | MergeStage::Joined => LinkState::Active,
            MergeStage::Released => LinkState::Ending,
        };
        Link { alias: self.from.clone(), pointer, since: self.since, state, merged: true }
    }
}

/// The undo record of a merge.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct MergeUndo {
    /// The merged tags, aggregation state, life cycle and purchase history, encoded as an otherwise empty customer.
    #[serde(rename = "taken")]
    pub merged: ByteBuf,
    /// The survivor's previous values of the same.
    pub replaced: ByteBuf,
    /// Products that only the merged customer owned.
    pub products: BTreeSet<Name>,
    /// All products of the merged customer.
    pub owned: BTreeSet<Name>,
    /// Consents that only the merged customer gave, before the merge or under its own ids since.
    #[serde(default)]
    pub grants: Vec<ConsentRecord>,
}
