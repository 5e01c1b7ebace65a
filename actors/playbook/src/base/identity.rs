//! The protocol messages for aliases and merges.
//!
//! Linking, merging and undoing either involve two entries, possibly in different shards. Each operation is a sequence of
//! idempotent steps, each a turn of one entry. For the coordinator, see `actors::serving::identity`.

use crate::base::customer_id::CustomerId;
use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use std::sync::Arc;

/// The source of events, tags and consents that come from Segment's SDKs. Data of any other source makes a visitor a known customer.
pub const SEGMENT_SOURCE: &str = "segment";

/// The kind of an id, as declared by the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum IdKind {
    /// The id of a person.
    Known,
    /// The id of a browser or device, whose user is not known.
    Anonymous,
}

/// The alias through which a request was routed. The customer verifies it against its own links.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct AliasRoute {
    /// The id in the request.
    pub alias: CustomerId,
    #[serde(rename = "proof")]
    pub link_number: u64,
}

/// The target of an alias.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct AliasTarget {
    pub customer: CustomerId,
    /// The customer's line that the alias belongs to, such as a SIM or a fixed line.
    pub line: Option<Name>,
    /// The link's number, assigned by the customer and never reused.
    #[serde(rename = "proof")]
    pub link_number: u64,
}

/// Why an entry can't handle a command itself.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum IdentityRedirect {
    /// The id is an alias. Resend the command to its target.
    AliasOf(AliasTarget),
    /// The customer does not list the alias that the request used, so the alias is stale.
    #[serde(rename = "NotMine")]
    StaleAlias,
    /// A merge or unmerge must be completed first.
    Unfinished(UnfinishedMerge),
}

/// A merge between two of its steps.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct UnfinishedMerge {
    pub merge: MergeRef,
    pub stage: UnfinishedStage,
}

/// Identifies a merge and its two customers.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct MergeRef {
    /// Chosen by the caller.
    pub merge_id: Name,
    /// The survivor.
    pub into: CustomerId,
    /// The absorbed customer.
    pub from: CustomerId,
    /// The number of the link that the merge creates. Each attempt gets a new one, which identifies it in later steps.
    #[serde(rename = "proof")]
    pub link_number: u64,
}

/// The progress of an unfinished merge.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum UnfinishedStage {
    /// Started, with no state transferred. Must be aborted.
    Open,
    /// The customer to be absorbed is frozen, with this state.
    Frozen(#[serde(with = "super::shared_bytes")] Arc<[u8]>),
    /// The state is transferred, but the absorbed customer has not been notified.
    Absorbed,
    /// Being undone: the survivor has released the state, and the other customer awaits it.
    Released,
}

/// A protocol step. Only the coordinator sends these, never a client.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum IdentityStep {
    /// To the customer: record a pending alias. Returns [`IdentityReply::Recorded`].
    #[serde(rename = "NoteAlias")]
    RecordAlias {
        alias: CustomerId,
        /// The line that the alias belongs to.
        line: Option<Name>,
    },
    /// To the alias's entry: point to a customer.
    BecomeAlias(AliasTarget),
    /// To the customer: activate the alias.
    ConfirmAlias(AliasRoute),
    /// To the customer: mark the alias as ending. Returns [`IdentityReply::Recorded`] or `NotFound`, or `Done` after
    /// retiring an address that is no alias.
    RetireAlias {
        alias: CustomerId,
        /// When the alias was reassigned to somebody else; `None` if it is only removed.
        #[serde(rename = "given_on_at", default)]
        reassigned_at: Option<Timestamp>,
    },
    /// To the alias's entry: remove the pointer, if its link has this number or an older one. Returns `Erased` if so, and otherwise
    /// [`IdentityReply::Done`].
    EndAlias(AliasTarget),
    /// To the customer: drop the link, whose alias entry has been removed.
    ForgetAlias(AliasRoute),
    /// Checks that a customer exists. Returns [`IdentityReply::Done`] or `NotFound`.
    #[serde(rename = "Who")]
    CheckExists,
    /// To the survivor: begin a merge. Returns [`IdentityReply::Merge`].
    OpenMerge {
        merge_id: Name,
        /// The customer to absorb.
        from: CustomerId,
    },
    /// To the customer being absorbed: stop processing turns. Returns [`IdentityReply::Frozen`], or `Done` if already absorbed.
    Freeze(MergeRef),
    /// To the survivor: merge in a frozen state. Returns `NotFound` if the merge was aborted.
    Absorb {
        #[serde(rename = "proof")]
        link_number: u64,
        /// The absorbed customer's state.
        #[serde(rename = "kept", with = "super::shared_bytes")]
        state: Arc<[u8]>,
    },
    /// To the frozen customer: become an alias of the survivor.
    Join {
        #[serde(rename = "proof")]
        link_number: u64,
    },
    /// To the survivor: complete the merge, now that the absorbed customer is an alias.
    SealMerge {
        #[serde(rename = "proof")]
        link_number: u64,
    },
    /// To the survivor: abort an open merge. Returns [`IdentityReply::Merge`] if it is no longer open.
    #[serde(rename = "CallOff")]
    AbortMerge {
        #[serde(rename = "proof")]
        link_number: u64,
    },
    /// To the frozen customer, after the merge was aborted: resume processing.
    Thaw {
        #[serde(rename = "proof")]
        link_number: u64,
    },
    /// To the survivor: report a merge's stage. Returns [`IdentityReply::Merge`], `Done` if it was undone, or `NotFound`.
    FindMerge { merge_id: Name },
    /// To the survivor: release the absorbed state. Returns [`IdentityReply::Released`].
    Release {
        #[serde(rename = "proof")]
        link_number: u64,
    },
    /// To the absorbed customer: become a separate customer again.
    Restore {
        #[serde(rename = "proof")]
        link_number: u64,
        released: ReleasedState,
    },
    /// To the survivor: complete the unmerge, now that the other customer is restored.
    CloseMerge {
        #[serde(rename = "proof")]
        link_number: u64,
    },
    /// To the customer: erase all data, now that the alias entries of these links are removed.
    #[serde(rename = "EraseWithout")]
    EraseUnlinked {
        /// Numbers of the links whose entries are gone.
        links: Vec<u64>,
    },
    /// To a customer: record that a request used an id of this kind, creating the customer if needed. Returns [`IdentityReply::Kind`].
    #[serde(rename = "Named")]
    RecordIdKind(IdKind),
    /// As [`IdentityStep::RecordAlias`], for an anonymous id.
    #[serde(rename = "NoteAnonymousId")]
    RecordAnonymousId(CustomerId),
    /// As [`IdentityStep::OpenMerge`], for an anonymous visitor: the state of a known customer is not taken over.
    OpenSignIn {
        merge_id: Name,
        /// The visitor.
        from: CustomerId,
    },
    /// To the customer: mark the oldest anonymous ids beyond the limit as ending. Returns [`IdentityReply::LinksToEnd`].
    RetireSurplusIds,
    /// As [`IdentityStep::RecordAlias`], but refuses an id that was retired from this customer.
    ImportAlias { alias: CustomerId, line: Option<Name> },
    /// To the customer: report whether an address was retired. Returns [`IdentityReply::RetiredAt`] or `NotFound`.
    FindRetirement(CustomerId),
}

/// An entry's reply to a protocol step.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum IdentityReply {
    /// The step succeeded, or had already been applied.
    Done,
    /// The link's number and the customer that its entry points to.
    #[serde(rename = "Noted")]
    Recorded(AliasTarget),
    /// The customer has no such link.
    #[serde(rename = "NotListed")]
    NotFound,
    /// These links have to be ended.
    #[serde(rename = "Linked")]
    LinksToEnd(Vec<Link>),
    /// The merge and its stage; `None` if it is complete.
    Merge(MergeRef, Option<UnfinishedStage>),
    /// The state of the customer being absorbed.
    Frozen(#[serde(with = "super::shared_bytes")] Arc<[u8]>),
    /// The state that the survivor returns to the restored customer.
    Released(ReleasedState),
    /// Whether the customer is known, or an anonymous visitor.
    Kind(IdKind),
    /// When the address was taken from the customer.
    RetiredAt(Timestamp),
}

/// The state that a survivor returns when a merge is undone.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ReleasedState {
    /// The survivor's state. Its refusals, consent denials, contacts and deduplication ids also apply to the restored customer.
    #[serde(with = "super::shared_bytes")]
    pub survivor: Arc<[u8]>,
    /// The numbers of the absorbed customer's links that still exist.
    pub links: Vec<u64>,
    /// The absorbed customer's products that were given up while merged.
    #[serde(rename = "lost")]
    pub removed_products: Vec<Name>,
}

/// An alias, as listed by its customer.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Link {
    pub alias: CustomerId,
    /// The contents of the alias's entry.
    pub pointer: AliasTarget,
    pub since: Timestamp,
    pub state: LinkState,
    /// Whether the id used to be a separate customer, and still has rows from that time.
    pub merged: bool,
}

crate::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum LinkState {
        /// Requested. The alias's entry may not point here yet.
        Pending = "pending",
        Active = "active",
        /// Being removed. The alias's entry may still point here.
        Ending = "ending",
    }
}
