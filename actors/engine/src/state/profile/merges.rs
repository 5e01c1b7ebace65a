//! The survivor's records of merges.

use crate::state::journey::INSTANCES_MAX;
use crate::state::{DeferredRequest, JourneyInstance, JourneyRef, Journeys, UnsentMessage};
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    AliasTarget, IdentityRedirect, Link, LinkState, MergeRef, UnfinishedMerge, UnfinishedStage,
};
use playbook::{Name, TagNumber, TagValue, Timestamp};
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
    /// `None` for a merge of an earlier release, whose work stays with the survivor. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work: Option<Box<MergedWork>>,
}

/// Whose journeys, messages and orders are whose. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct MergedWork {
    /// The merged customer's instances, running or with unsent messages, and those that began under its ids since.
    pub instances: Vec<JourneyRef>,
    pub displaced: Vec<DisplacedInstance>,
    /// The merged customer's messages and orders.
    pub adopted: Vec<WorkId>,
    /// The survivor's messages and orders. Two instances that began in one millisecond look alike, so these tell their work apart.
    pub own: Vec<WorkId>,
    /// After the release: what returns, encoded as an otherwise empty customer.
    pub returned: ByteBuf,
    /// The latest [`SetTag`] of each tag under the merged customer's ids, encoded. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: ByteBuf,
}

/// A call's value for a tag that is not computed, whether or not a newer one was there. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SetTag {
    pub number: TagNumber,
    /// `None` removes the tag.
    pub value: Option<TagValue>,
    pub as_of: Timestamp,
    pub source: Name,
}

/// A hash that identifies a queued message, a deferred request or an order. Since `ClusterVersion::V6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WorkId(pub u64);

/// An instance that a merge has ended. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct DisplacedInstance {
    pub instance: JourneyInstance,
    pub owner: MergeSide,
    /// The running instance with the same journey and key that took its place.
    pub rival: Option<Rival>,
    /// Its messages that were certainly not sent: their entries among the unsent ones, and the requests that send them after all.
    pub cancelled: Vec<UnsentMessage>,
    pub requests: Vec<DeferredRequest>,
}

/// Since `ClusterVersion::V6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum MergeSide {
    Survivor,
    Merged,
}

/// Since `ClusterVersion::V6`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Rival {
    pub instance: JourneyRef,
    /// At the time of the merge.
    pub progress: InstanceProgress,
    /// Whether both saved the same event data, such as a bill's number. Its steps then count for both.
    pub has_same_data: bool,
}

/// How far an instance has come. Since `ClusterVersion::V6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct InstanceProgress {
    pub step_count: u32,
    /// That of its least advanced message.
    pub sending: SendProgress,
}

/// How far a message has come, in ascending order. Since `ClusterVersion::V6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum SendProgress {
    Deferred,
    Queued,
    Attempted,
    MaybeSent,
    Sent,
}

impl MergedWork {
    /// Adds instances, and forgets the oldest ended ones, whose messages have long left.
    pub fn add_instances(&mut self, entered: Vec<JourneyRef>, journeys: &Journeys) {
        self.instances.extend(entered);

        let mut surplus = self.instances.len().saturating_sub(2 * INSTANCES_MAX);
        self.instances.retain(|instance| {
            let is_forgotten = surplus > 0 && journeys.find(instance).is_none();
            surplus -= usize::from(is_forgotten);
            !is_forgotten
        });
    }
}
