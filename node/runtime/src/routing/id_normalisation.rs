//! Id normalisation: `Ann@Example.com` and `ann@example.com` resolve to the same customer.
//!
//! The playbook declares the kinds of ids (`aliases`). A new customer is stored under the canonical spelling; one stored under
//! another stays reachable by it. Two customers who share a spelling stay separate until they are merged.

use super::NodeState;
use super::router::AdmittedCall;
use crate::call_error::CallError;
use actors::serving::call::CallResponse;
use actors::serving::identity;
use engine::turn::{Command, Reply};
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdentityReply, IdentityStep, Link};
use playbook::base::timestamp::Timestamp;
use std::cmp::Reverse;
use std::sync::Arc;

/// The active playbook, if it declares id kinds.
pub(super) fn playbook_with_id_kinds(node: &NodeState) -> Option<Arc<Playbook>> {
    node.playbook().map(|active| active.playbook).filter(|playbook| !playbook.aliases.is_empty())
}

/// The canonical form of an id, if it differs from `id`.
pub fn normalised_id(playbook: &Playbook, id: &CustomerId) -> Option<CustomerId> {
    let canonical = playbook.normalize_id(id.as_str())?;
    if canonical == id.as_str() { None } else { CustomerId::new(&canonical) }
}

/// The search for the id under which a customer is stored.
pub(super) struct IdSearch {
    /// The ids to try, in order.
    pub candidates: Vec<CustomerId>,
    /// The id to use if no candidate exists.
    pub default: CustomerId,
}

impl IdSearch {
    /// `None` if the id has no other spelling.
    pub fn new(playbook: &Playbook, requested_id: &CustomerId) -> Option<IdSearch> {
        let possible_ids = playbook.possible_ids(requested_id.as_str());
        let mut default = CustomerId::new(possible_ids.first()?)?;
        let mut candidates = vec![requested_id.clone()];
        if possible_ids.len() > 1 {
            default = normalised_id(playbook, requested_id).unwrap_or_else(|| requested_id.clone());
            candidates.extend(
                possible_ids.iter().filter_map(|id| CustomerId::new(id)).filter(|id| id != requested_id),
            );
        }
        Some(IdSearch { candidates, default })
    }
}

/// The command that checks whether an id belongs to a customer.
pub fn lookup_command() -> Command {
    Command::Identity(Box::new(IdentityStep::CheckExists))
}

/// Whether the response to [`lookup_command`] means that the id is unused.
pub fn is_unknown_id(response: &CallResponse) -> bool {
    response.reply == Reply::Identity(IdentityReply::NotFound)
}

impl AdmittedCall<'_> {
    /// Resolves a caller's id to the id as written if it is in use, else to an equivalent id that is, else to its canonical form.
    pub async fn resolve_id(&self, requested_id: &CustomerId) -> Result<CustomerId, CallError> {
        let search =
            playbook_with_id_kinds(self.node()).and_then(|playbook| IdSearch::new(&playbook, requested_id));
        let Some(search) = search else { return Ok(requested_id.clone()) };
        for id in search.candidates {
            if !self.is_id_unused(&id).await? {
                return Ok(id);
            }
        }
        Ok(search.default)
    }

    /// Whether no customer has this id.
    pub async fn is_id_unused(&self, id: &CustomerId) -> Result<bool, CallError> {
        Ok(is_unknown_id(&identity::call(self, id, Arc::new(lookup_command())).await?))
    }

    /// The ids to unlink with `alias`: all of its spellings that the customer has, which would otherwise still resolve to them.
    pub async fn ids_to_unlink(
        &self,
        customer: &CustomerId,
        alias: &CustomerId,
        reassigned_at: Option<Timestamp>,
    ) -> Result<IdsToUnlink, CallError> {
        let customer = self.resolve_id(customer).await?;
        let as_requested = IdsToUnlink { customer, aliases: vec![alias.clone()], reassigned_at };
        let Some(playbook) = playbook_with_id_kinds(self.node()) else { return Ok(as_requested) };
        let Some(id_key) = playbook.id_key(alias.as_str()) else { return Ok(as_requested) };
        let response = identity::call(self, &as_requested.customer, Arc::new(Command::View)).await?;
        let Reply::View(view) = response.reply else { return Ok(as_requested) };
        let is_same = |id: &CustomerId| playbook.id_key(id.as_str()).as_ref() == Some(&id_key);
        if is_same(&view.customer) {
            return Ok(IdsToUnlink {
                aliases: vec![view.customer.clone()],
                customer: view.customer,
                reassigned_at,
            });
        }
        let mut links: Vec<&Link> = view.links.iter().filter(|link| is_same(&link.alias)).collect();
        if links.is_empty() {
            return Ok(as_requested);
        }
        // The oldest link identifies the owner, so it is removed last.
        links.sort_by_key(|link| Reverse(link.since));
        let are_reassigned = reassigned_at.is_some_and(|at| links.iter().any(|link| link.since <= at));
        Ok(IdsToUnlink {
            aliases: links.into_iter().map(|link| link.alias.clone()).collect(),
            customer: view.customer,
            reassigned_at: if are_reassigned { Some(Timestamp::MAX) } else { reassigned_at },
        })
    }
}

/// A customer's ids that are unlinked together.
pub struct IdsToUnlink {
    /// The current owner of the ids.
    pub customer: CustomerId,
    /// At least one id, in unlinking order.
    pub aliases: Vec<CustomerId>,
    /// The time at which the ids were reassigned to another person, or `None` if they are only removed.
    pub reassigned_at: Option<Timestamp>,
}
