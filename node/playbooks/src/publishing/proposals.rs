//! Partners' proposals: a set of files with all offers, or single offers. A later proposal replaces an earlier one.
//!
//! Proposals are stored verbatim, so that a publisher can add them to the playbook's files. Nothing here changes the active
//! playbook.

use crate::files::yaml_edit::json_equals;
use crate::{PlaybookError, PlaybookFiles, Playbooks};
use compiler::compile::proposal::{ValidProposal, is_published, propose};
use compiler::source::Source;
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::PARTNER_KEYS;
use node_runtime::store::kv::Document;
use node_runtime::store::partial;
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A proposal's key is this prefix followed by the partner's name.
const KEY_PREFIX: &str = "proposal/";
/// A proposal must fit into one stored value.
pub const PROPOSAL_BYTES_MAX: usize = 1 << 20;

/// A partner's proposed set of offers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Proposal {
    pub at: Timestamp,
    pub offers: Vec<Name>,
    /// Stored verbatim.
    pub files: PlaybookFiles,
    /// The reason for rejection, if it was rejected.
    #[serde(rename = "refused", default)]
    pub rejection_reason: Option<Name>,
}

/// One offer that a partner proposes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OfferProposal {
    pub at: Timestamp,
    /// The keys that the partner sets.
    pub item: Json,
    /// The reason for rejection, if it was rejected.
    #[serde(rename = "refused")]
    pub rejection_reason: Option<Name>,
}

impl Playbooks {
    /// A partner's single-offer proposals, by offer id.
    pub(crate) async fn offer_proposals(
        &self,
        partner: &str,
    ) -> Result<BTreeMap<String, OfferProposal>, PlaybookError> {
        let stored = self.offer_proposals_document(partner).peek_or_default().await;
        Ok(partial::skip_unreadable(stored)?.unwrap_or_default())
    }

    /// Removes the proposals that these published edits have approved.
    pub(crate) async fn remove_approved_proposals(&self, edits: &[ItemEdit]) -> Result<(), PlaybookError> {
        for edit in edits.iter().filter(|edit| edit.section == "offers") {
            let Some(item) = &edit.item else { continue };
            let Some(partner) = item["owner"].as_str().and_then(|owner| owner.strip_prefix("partner:"))
            else {
                continue;
            };
            // Locked rules stay in the offer although the proposal omits them.
            let is_approved = |proposed: &Json| {
                PARTNER_KEYS.iter().all(|key| {
                    json_equals(&proposed[key], &item[key]) || *key == "rules" && proposed[key].is_null()
                })
            };
            let remove_approved = |proposals: &mut BTreeMap<String, OfferProposal>| {
                proposals.retain(|id, proposal| *id != edit.id || !is_approved(&proposal.item));
            };
            self.offer_proposals_document(partner).update(remove_approved).await?;
        }
        Ok(())
    }

    pub(crate) fn offer_proposals_document(
        &self,
        partner: &str,
    ) -> Document<'_, BTreeMap<String, OfferProposal>> {
        Document::new(&*self.store, &format!("offer-proposals/{partner}"))
    }

    /// Validates a partner's offers against the active playbook, and stores them for review.
    ///
    /// # Errors
    /// [`PlaybookError::Invalid`] with all diagnostics, or a store error.
    pub async fn propose(
        &self,
        partner: &str,
        files: PlaybookFiles,
        active: &Playbook,
    ) -> Result<(Proposal, ValidProposal), PlaybookError> {
        let name = partner.to_owned();
        let uploaded = files.clone();
        let dictionary = Arc::clone(&active.dictionary);
        let validation =
            self.with_source(&active.id, move |source| propose(&name, source, &uploaded, &dictionary));
        let valid = validation.await?.map_err(PlaybookError::Invalid)?;
        let proposal =
            Proposal { at: (self.clock)(), offers: valid.offers.clone(), files, rejection_reason: None };
        let replace =
            |stored: &mut Option<Proposal>| Ok::<_, PlaybookError>(stored.replace(proposal.clone()));
        self.proposal_document(partner).update_option(replace).await?;
        Ok((proposal, valid))
    }

    /// A partner's proposal, and whether it is active.
    pub async fn proposal(
        &self,
        partner: &str,
        active: &Playbook,
    ) -> Result<Option<(Proposal, bool)>, PlaybookError> {
        let stored = partial::skip_unreadable(self.proposal_document(partner).get().await)?;
        let Some(proposal) = stored.flatten() else { return Ok(None) };
        let name = partner.to_owned();
        let files = proposal.files.clone();
        let compare = move |source: Source| is_published(&name, &source, &files);
        let is_published = self.with_source(&active.id, compare).await?;
        Ok(Some((proposal, is_published)))
    }

    /// Records the reason for rejecting a proposal. Returns false if there is no proposal.
    pub async fn refuse_proposal(&self, partner: &str, reason: &Name) -> Result<bool, PlaybookError> {
        let refuse = |stored: &mut Option<Proposal>| {
            Ok(stored.as_mut().map(|proposal| proposal.rejection_reason = Some(reason.clone())).is_some())
        };
        self.proposal_document(partner).update_option(refuse).await
    }

    pub(crate) fn proposal_document(&self, partner: &str) -> Document<'_, Proposal> {
        Document::new(&*self.store, &format!("{KEY_PREFIX}{partner}"))
    }
}
