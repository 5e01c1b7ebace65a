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

/// What a caller says an id is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum IdKind {
    /// The id of a person.
    Known,
    /// The id of a browser or device, whose user is not known.
    Anonymous,
}

/// The alias through which a request was routed. The customer verifies it against its own links.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Via {
    /// The id that was named.
    pub alias: CustomerId,
    /// The number of the link.
    pub proof: u64,
}

/// The target of an alias.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Pointer {
    /// The customer it stands for.
    pub customer: CustomerId,
    /// The line of the customer it belongs to, such as a SIM or a fixed line.
    pub line: Option<Name>,
    /// The link's number, assigned by the customer and never reused.
    pub proof: u64,
}

/// Why an entry can't handle a command itself.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Elsewhere {
    /// The id is another customer's: ask there.
    AliasOf(Pointer),
    /// The customer does not know the id that named it: it is nobody's alias any more.
    NotMine,
    /// A merge, or the undoing of one, has to be brought to its end first.
    Unfinished(Unfinished),
}

/// A merge between two of its steps.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Unfinished {
    pub merge: MergeRef,
    pub stage: UnfinishedStage,
}

/// A merge, and who takes part.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct MergeRef {
    /// Its name, given by the caller.
    pub merge_id: Name,
    /// The survivor.
    pub into: CustomerId,
    /// The absorbed customer.
    pub from: CustomerId,
    /// The number of the link that it makes, new with each try.
    pub proof: u64,
}

/// Where an unfinished merge stands.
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
    /// To the customer: record a pending alias. Returns [`IdentityReply::Noted`].
    NoteAlias {
        alias: CustomerId,
        /// The line it belongs to.
        line: Option<Name>,
    },
    /// To the alias' own entry: stand for a customer from now on.
    BecomeAlias(Pointer),
    /// To the customer: activate the alias.
    ConfirmAlias(Via),
    /// To the customer: the alias is about to end. Answered [`IdentityReply::Noted`], or `NotListed`.
    RetireAlias {
        alias: CustomerId,
        /// Since when it belongs to somebody else; `None`: it is only taken away.
        #[serde(default)]
        given_on_at: Option<Timestamp>,
    },
    /// To the alias' own entry: stand for nobody, if it still is the link with this number or an older one. Answered
    /// `Erased`, or [`IdentityReply::Done`] when it is not.
    EndAlias(Pointer),
    /// To the customer: the alias' entry is gone.
    ForgetAlias(Via),
    /// Checks that a customer exists. Returns [`IdentityReply::Done`] or `NotListed`.
    Who,
    /// To the survivor: begin a merge. Answered [`IdentityReply::Merge`].
    OpenMerge {
        merge_id: Name,
        /// Who is to be taken in.
        from: CustomerId,
    },
    /// To the one to be taken in: take no more turns. Answered [`IdentityReply::Frozen`], or `Done` when it is taken in.
    Freeze(MergeRef),
    /// To the survivor: take over a frozen state. `NotListed` when the merge was called off.
    Absorb {
        /// The number of the merge.
        proof: u64,
        /// The state of the other.
        #[serde(with = "super::shared_bytes")]
        kept: Arc<[u8]>,
    },
    /// To the frozen one: be an id of the survivor from now on.
    Join {
        /// The number of the merge.
        proof: u64,
    },
    /// To the survivor: the other has joined.
    SealMerge {
        /// The number of the merge.
        proof: u64,
    },
    /// To the survivor: call an open merge off. Answered [`IdentityReply::Merge`] when it is not open any more.
    CallOff {
        /// The number of the merge.
        proof: u64,
    },
    /// To the frozen one, after the survivor called the merge off: go on as before.
    Thaw {
        /// The number of the merge.
        proof: u64,
    },
    /// To the survivor: where does a merge stand? Answered [`IdentityReply::Merge`], `Done` when it was undone, or
    /// `NotListed`.
    FindMerge { merge_id: Name },
    /// To the survivor: give up what was taken over. Answered [`IdentityReply::Released`].
    Release {
        /// The number of the merge.
        proof: u64,
    },
    /// To the one taken in: be a customer of your own again.
    Restore {
        /// The number of the merge.
        proof: u64,
        /// What the survivor gave up.
        released: ReleasedState,
    },
    /// To the survivor: the other is on its own again.
    CloseMerge {
        /// The number of the merge.
        proof: u64,
    },
    /// To the customer: forget everything; the entries of these links are gone.
    EraseWithout {
        /// Numbers of the links whose entries are gone.
        links: Vec<u64>,
    },
    /// To a customer: you were named by an id of this kind. Creates one that was never seen. Answered [`IdentityReply::Kind`].
    Named(IdKind),
    /// As [`IdentityStep::NoteAlias`], for an anonymous id.
    NoteAnonymousId(CustomerId),
    /// As [`IdentityStep::OpenMerge`], for an anonymous visitor: the state of a known customer is not taken over.
    OpenSignIn {
        merge_id: Name,
        /// The visitor.
        from: CustomerId,
    },
    /// To the customer: the oldest anonymous ids beyond the limit are about to end. Answered [`IdentityReply::Linked`].
    RetireSurplusIds,
}

/// What an entry says to a step.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum IdentityReply {
    /// Done, now or before.
    Done,
    /// The link's number and the id that its entry names.
    Noted(Pointer),
    /// The customer has no such link.
    NotListed,
    /// These links have to be ended.
    Linked(Vec<Link>),
    /// Where the merge stands; `None`: at its end.
    Merge(MergeRef, Option<UnfinishedStage>),
    /// The state of the one to be taken in.
    Frozen(#[serde(with = "super::shared_bytes")] Arc<[u8]>),
    /// What the survivor gives the other back.
    Released(ReleasedState),
    /// Whether the customer is known, or an anonymous visitor.
    Kind(IdKind),
}

/// What a survivor gives back when a merge is undone.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ReleasedState {
    /// The survivor's state. Its refusals, consent denials, contacts and deduplication ids also apply to the restored customer.
    #[serde(with = "super::shared_bytes")]
    pub survivor: Arc<[u8]>,
    /// Numbers of the links that came with the other and still are.
    pub links: Vec<u64>,
    /// Products of the other that were given up while the two were one.
    pub lost: Vec<Name>,
}

/// An id that stands for a customer, as the customer lists it.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Link {
    pub alias: CustomerId,
    /// What its entry holds.
    pub pointer: Pointer,
    /// Since when.
    pub since: Timestamp,
    pub state: LinkState,
    /// Whether the id was a customer of its own, and still has rows of that time.
    pub merged: bool,
}

crate::word_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum LinkState {
        /// Wanted: its entry may or may not point here yet.
        Pending = "pending",
        Active = "active",
        /// About to end: its entry may or may not point here still.
        Ending = "ending",
    }
}
