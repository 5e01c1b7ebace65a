//! A customer's own list of its aliases.
//!
//! The list is authoritative for erasure and routing. An alias is listed before its record points here and until it no longer
//! does, so every record that points here is listed. Calls through an unlisted alias are refused. For alias records, see
//! [`crate::command::entry`]; for the protocol, see `actors::serving::identity`.

use crate::customer::merges::{Merge, MergeStage};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{Elsewhere, Link, LinkState, Pointer, Via};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// Maximum aliases per customer. More indicate a loop in a client.
pub const ALIASES_MAX: usize = 64;
/// Anonymous ids of one customer at most, aliases and merged visitors together. They count against no other limit.
pub const ANONYMOUS_IDS_MAX: usize = 32;

/// Other ids of a customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Identity {
    pub(crate) aliases: Vec<ListedAlias>,
    /// The last proof number issued.
    proof: u64,
    /// The customer is being erased: no id is added any more.
    pub(crate) erasing: bool,
    /// Customers merged into this one.
    #[serde(default)]
    pub(crate) merges: Vec<Merge>,
    /// Names of merges that were undone, the latest last.
    #[serde(default)]
    pub(crate) undone: Vec<Name>,
    /// The record is a visitor's, named only by an anonymous id so far. Such a record has no other ids.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) anonymous: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ListedAlias {
    pub(crate) alias: CustomerId,
    /// The customer that the alias' entry names.
    names: CustomerId,
    pub(crate) line: Option<Name>,
    since: Timestamp,
    pub(crate) proof: u64,
    pub(crate) state: LinkState,
    /// The merge by which the link came here.
    #[serde(default)]
    pub(crate) came_with: Option<u64>,
    /// The alias is a customer that the merged customer had itself absorbed.
    #[serde(default)]
    merged: bool,
    /// The id of a browser or device, linked at a sign-in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) anonymous: bool,
}

impl ListedAlias {
    pub(crate) fn new(link: &Link, came_with: Option<u64>) -> Self {
        ListedAlias {
            alias: link.alias.clone(),
            names: link.pointer.customer.clone(),
            line: link.pointer.line.clone(),
            since: link.since,
            proof: link.pointer.proof,
            state: link.state,
            came_with,
            merged: link.merged,
            anonymous: false,
        }
    }

    pub(crate) fn link(&self) -> Link {
        let pointer = Pointer { customer: self.names.clone(), line: self.line.clone(), proof: self.proof };
        let (alias, merged) = (self.alias.clone(), self.merged);
        Link { alias, pointer, since: self.since, state: self.state, merged }
    }

    pub(crate) fn is(&self, via: &Via) -> bool {
        self.alias == via.alias && self.proof == via.proof
    }
}

impl Identity {
    /// All links of the customer with this id, in the order in which they were made.
    pub fn links<'a>(&'a self, id: &'a CustomerId) -> impl Iterator<Item = Link> + 'a {
        let merged = self.merges.iter().map(|merge| merge.link(id));
        self.aliases.iter().map(ListedAlias::link).chain(merged)
    }

    /// Whether the id was linked at a sign-in, as that of a browser or device.
    pub(crate) fn is_anonymous_id(&self, id: &CustomerId) -> bool {
        self.aliases.iter().any(|listed| listed.anonymous && listed.alias == *id)
            || self.merges.iter().any(|merge| merge.anonymous && merge.from == *id)
    }

    /// Completed merges: merge id, merged customer and time.
    pub fn merges(&self) -> impl Iterator<Item = (&Name, &CustomerId, Timestamp)> {
        let joined = self
            .merges
            .iter()
            .filter(|merge| matches!(merge.stage, MergeStage::Absorbed | MergeStage::Joined));
        joined.map(|merge| (&merge.merge_id, &merge.from, merge.since))
    }

    pub(crate) fn admits(&self, via: &Via) -> bool {
        let merged = |merge: &Merge| {
            merge.from == via.alias && merge.proof == via.proof && merge.stage != MergeStage::Open
        };
        self.aliases.iter().any(|listed| listed.is(via)) || self.merges.iter().any(merged)
    }

    /// Redirects calls for a customer that is being unmerged: the unmerge must finish before its id is served.
    pub(crate) fn leaves(&self, id: &CustomerId, via: &Via) -> Option<Elsewhere> {
        let released = |merge: &&Merge| merge.proof == via.proof && merge.stage == MergeStage::Released;
        self.merges.iter().find(released).and_then(|merge| merge.elsewhere(id))
    }

    /// Strictly increasing, even across an erasure of the customer.
    pub(crate) fn next_proof(&mut self, now: Timestamp) -> u64 {
        self.proof = (self.proof + 1).max(u64::try_from(now.ms()).unwrap_or(0));
        self.proof
    }

    pub(crate) fn get_mut(&mut self, alias: &CustomerId) -> Option<&mut ListedAlias> {
        self.aliases.iter_mut().find(|listed| listed.alias == *alias)
    }

    /// A merge that has to be brought to its end before the customer can be merged or erased.
    pub(crate) fn unfinished(&self, id: &CustomerId) -> Option<Elsewhere> {
        self.merges.iter().find_map(|merge| merge.elsewhere(id))
    }

    pub(crate) fn merge_mut(&mut self, proof: u64) -> Option<&mut Merge> {
        self.merges.iter_mut().find(|merge| merge.proof == proof)
    }

    pub(crate) fn merge(&self, proof: u64) -> Option<&Merge> {
        self.merges.iter().find(|merge| merge.proof == proof)
    }

    pub(crate) fn depth(&self) -> u32 {
        self.merges.iter().map(|merge| merge.depth).max().unwrap_or(0)
    }
}
