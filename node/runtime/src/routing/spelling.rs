//! Id normalisation: `Ann@Example.com` and `ann@example.com` resolve to the same customer.
//!
//! The playbook declares the kinds of ids (`aliases`). A new customer is stored under the canonical spelling; one stored under
//! another stays reachable by it. Two customers who share a spelling stay separate until they are merged.

use super::NodeState;
use super::router::AdmittedCall;
use crate::call_error::CallError;
use actors::serving::call::CallResponse;
use actors::serving::identity;
use engine::command::{Command, Reply};
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdentityReply, IdentityStep, Link};
use playbook::base::timestamp::Timestamp;
use std::cmp::Reverse;
use std::sync::Arc;

/// The active playbook, if it declares id kinds.
pub(super) fn with_kinds(node: &NodeState) -> Option<Arc<Playbook>> {
    node.playbook().map(|active| active.playbook).filter(|playbook| !playbook.aliases.is_empty())
}

/// The one spelling of an id that is written in another way.
pub fn other_spelling(playbook: &Playbook, id: &CustomerId) -> Option<CustomerId> {
    let spelling = playbook.normalize_id(id.as_str())?;
    if spelling == id.as_str() { None } else { CustomerId::new(&spelling) }
}

/// The search for the id under which a customer is stored.
pub(super) struct IdSearch {
    /// The ids to try, in order.
    pub candidates: Vec<CustomerId>,
    /// The id to use if nobody is stored under a candidate.
    pub default: CustomerId,
}

impl IdSearch {
    /// `None` if the id has no other spelling.
    pub fn of(playbook: &Playbook, named: &CustomerId) -> Option<IdSearch> {
        let possible = playbook.possible_ids(named.as_str());
        let default = CustomerId::new(possible.first()?)?;
        let mut candidates = vec![named.clone()];
        if possible.len() > 1 {
            candidates.extend(possible.iter().filter_map(|id| CustomerId::new(id)).filter(|id| id != named));
        }
        Some(IdSearch { candidates, default })
    }
}

/// Asks an entry whether it is somebody's.
pub fn who() -> Command {
    Command::Identity(Box::new(IdentityStep::CheckExists))
}

/// Whether nobody is kept under the id that was asked [`who`].
pub fn is_nobody(answer: &CallResponse) -> bool {
    answer.reply == Reply::Identity(IdentityReply::NotFound)
}

impl AdmittedCall<'_> {
    /// The id under which to ask for a customer whom a caller names: as it is written when somebody is kept there, else an
    /// equivalent id that is in use, else its normal form.
    pub async fn find_id(&self, named: &CustomerId) -> Result<CustomerId, CallError> {
        let search = with_kinds(self.node()).and_then(|playbook| IdSearch::of(&playbook, named));
        let Some(search) = search else { return Ok(named.clone()) };
        for id in search.candidates {
            if !self.is_free(&id).await? {
                return Ok(id);
            }
        }
        Ok(search.default)
    }

    /// Whether an id is nobody's.
    pub async fn is_free(&self, id: &CustomerId) -> Result<bool, CallError> {
        Ok(is_nobody(&identity::call(self, id, Arc::new(who())).await?))
    }

    /// What ends with an alias: all of the customer's ids that are the same in another spelling, or they would go on leading there.
    pub async fn ids_to_end(
        &self,
        customer: &CustomerId,
        alias: &CustomerId,
        given_on_at: Option<Timestamp>,
    ) -> Result<EndingIds, CallError> {
        let customer = self.find_id(customer).await?;
        let named = EndingIds { customer, aliases: vec![alias.clone()], given_on_at };
        let Some(playbook) = with_kinds(self.node()) else { return Ok(named) };
        let Some(spelling) = playbook.id_key(alias.as_str()) else { return Ok(named) };
        let answer = identity::call(self, &named.customer, Arc::new(Command::View)).await?;
        let Reply::View(view) = answer.reply else { return Ok(named) };
        let is_same = |id: &CustomerId| playbook.id_key(id.as_str()).as_ref() == Some(&spelling);
        if is_same(&view.customer) {
            return Ok(EndingIds {
                aliases: vec![view.customer.clone()],
                customer: view.customer,
                given_on_at,
            });
        }
        let mut links: Vec<&Link> = view.links.iter().filter(|link| is_same(&link.alias)).collect();
        if links.is_empty() {
            return Ok(named);
        }
        // The oldest link identifies the owner, so it is ended last.
        links.sort_by_key(|link| Reverse(link.since));
        let are_given_on = given_on_at.is_some_and(|at| links.iter().any(|link| link.since <= at));
        Ok(EndingIds {
            aliases: links.into_iter().map(|link| link.alias.clone()).collect(),
            customer: view.customer,
            given_on_at: if are_given_on { Some(Timestamp::MAX) } else { given_on_at },
        })
    }
}

/// Ids of a customer that end together.
pub struct EndingIds {
    /// Whose they are.
    pub customer: CustomerId,
    /// One or more, in the order in which they end.
    pub aliases: Vec<CustomerId>,
    /// Since when they belong to somebody else; `None`: they are only taken away.
    pub given_on_at: Option<Timestamp>,
}
