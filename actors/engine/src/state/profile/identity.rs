//! A customer's own list of its aliases.
//!
//! The list is authoritative for erasure and routing. An alias is listed before its record points here and until it no longer
//! does, so every record that points here is listed. Calls through an unlisted alias are refused. For alias records, see
//! [`crate::turn::entry`]; for the protocol, see `actors::serving::identity`.

use crate::state::Customer;
use crate::state::profile::merges::{Merge, MergeStage};
use crate::state::section::Section;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{AliasRoute, AliasTarget, IdentityRedirect, Link, LinkState};
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// Maximum aliases per customer. More indicate a loop in a client.
pub const ALIASES_MAX: usize = 64;
/// Maximum anonymous ids per customer, counting both aliases and merged visitors. They count against no other limit.
pub const ANONYMOUS_IDS_MAX: usize = 32;

/// Other ids of a customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Identity {
    pub(crate) aliases: Vec<AliasLink>,
    /// The last link number issued. This serial number distinguishes a link from earlier links of the same id.
    #[serde(rename = "proof")]
    last_link_number: u64,
    /// The customer is being erased: no id is added any more.
    pub(crate) erasing: bool,
    /// Customers merged into this one.
    #[serde(default)]
    pub(crate) merges: Vec<Merge>,
    /// Ids of undone merges, oldest first.
    #[serde(default)]
    pub(crate) undone: Vec<Name>,
    /// Whether this is a visitor, so far identified only by an anonymous id. A visitor has no other ids.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) anonymous: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct AliasLink {
    pub(crate) alias: CustomerId,
    /// The customer to which the alias's entry points.
    #[serde(rename = "names")]
    target: CustomerId,
    pub(crate) line: Option<Name>,
    since: Timestamp,
    #[serde(rename = "proof")]
    pub(crate) link_number: u64,
    pub(crate) state: LinkState,
    /// The link number of the merge through which this link was inherited.
    #[serde(rename = "came_with", default)]
    pub(crate) inherited_from: Option<u64>,
    /// The alias is a customer that the merged customer had itself absorbed.
    #[serde(default)]
    merged: bool,
    /// The id of a browser or device, linked at a sign-in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) anonymous: bool,
}

impl AliasLink {
    pub(crate) fn new(link: &Link, inherited_from: Option<u64>) -> Self {
        AliasLink {
            alias: link.alias.clone(),
            target: link.pointer.customer.clone(),
            line: link.pointer.line.clone(),
            since: link.since,
            link_number: link.pointer.link_number,
            state: link.state,
            inherited_from,
            merged: link.merged,
            anonymous: false,
        }
    }

    pub(crate) fn link(&self) -> Link {
        let pointer = AliasTarget {
            customer: self.target.clone(),
            line: self.line.clone(),
            link_number: self.link_number,
        };
        let alias = self.alias.clone();
        let merged = self.merged;
        Link { alias, pointer, since: self.since, state: self.state, merged }
    }

    pub(crate) fn matches(&self, via: &AliasRoute) -> bool {
        self.alias == via.alias && self.link_number == via.link_number
    }
}

impl Identity {
    /// All links of the customer with this id, in the order in which they were made.
    pub fn links<'a>(&'a self, id: &'a CustomerId) -> impl Iterator<Item = Link> + 'a {
        let merged = self.merges.iter().map(|merge| merge.link(id));
        self.aliases.iter().map(AliasLink::link).chain(merged)
    }

    /// Whether the id was linked at a sign-in, as that of a browser or device.
    pub(crate) fn is_anonymous_id(&self, id: &CustomerId) -> bool {
        self.aliases.iter().any(|alias_link| alias_link.anonymous && alias_link.alias == *id)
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

    pub(crate) fn has_link(&self, via: &AliasRoute) -> bool {
        let merged = |merge: &Merge| {
            merge.from == via.alias && merge.link_number == via.link_number && merge.stage != MergeStage::Open
        };
        self.aliases.iter().any(|alias_link| alias_link.matches(via)) || self.merges.iter().any(merged)
    }

    /// Redirects calls for a customer that is being unmerged: the unmerge must finish before its id is served.
    pub(crate) fn unmerge_redirect(&self, id: &CustomerId, via: &AliasRoute) -> Option<IdentityRedirect> {
        let released =
            |merge: &&Merge| merge.link_number == via.link_number && merge.stage == MergeStage::Released;
        self.merges.iter().find(released).and_then(|merge| merge.redirect(id))
    }

    /// Strictly increasing, even across an erasure of the customer.
    pub(crate) fn next_link_number(&mut self, now: Timestamp) -> u64 {
        self.last_link_number = (self.last_link_number + 1).max(u64::try_from(now.ms()).unwrap_or(0));
        self.last_link_number
    }

    pub(crate) fn get_mut(&mut self, alias: &CustomerId) -> Option<&mut AliasLink> {
        self.aliases.iter_mut().find(|alias_link| alias_link.alias == *alias)
    }

    /// A merge that must be settled before the customer can be merged or erased.
    pub(crate) fn unfinished_merge(&self, id: &CustomerId) -> Option<IdentityRedirect> {
        self.merges.iter().find_map(|merge| merge.redirect(id))
    }

    pub(crate) fn merge_mut(&mut self, link_number: u64) -> Option<&mut Merge> {
        self.merges.iter_mut().find(|merge| merge.link_number == link_number)
    }

    pub(crate) fn merge(&self, link_number: u64) -> Option<&Merge> {
        self.merges.iter().find(|merge| merge.link_number == link_number)
    }

    pub(crate) fn depth(&self) -> u32 {
        self.merges.iter().map(|merge| merge.depth).max().unwrap_or(0)
    }
}

impl Customer {
    /// The merge whose absorbed customer this link leads from.
    pub(crate) fn merge_of_link(&self, link_number: Option<u64>) -> Option<u64> {
        link_number.filter(|link_number| self.identity.merge(*link_number).is_some())
    }

    pub(crate) fn is_visitor(&self) -> bool {
        Section::stored_bytes(&self.identity) <= VISITOR_IDENTITY_BYTES_MAX && self.identity.anonymous
    }
}

/// A visitor has no links, so its identity section is smaller than this. Larger ones need not be decoded in every turn.
pub(crate) const VISITOR_IDENTITY_BYTES_MAX: usize = 16;
