//! Partners' proposals: a set of files with all offers, or single offers. A later proposal replaces an earlier one.
//!
//! Proposals are stored verbatim, so that a publisher can add them to the playbook's files. Nothing here changes the active
//! playbook.

use super::{PlaybookError, PlaybookFiles, Playbooks};
use crate::yaml_edit::is_same;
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

/// The key of a proposal, before the partner's name.
const KEY_PREFIX: &str = "proposal/";
/// A proposal is one value of the store.
pub const PROPOSAL_BYTES_MAX: usize = 1 << 20;

/// What a partner proposes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Proposal {
    pub at: Timestamp,
    pub offers: Vec<Name>,
    /// As they were sent.
    pub files: PlaybookFiles,
    /// Why it is not taken.
    #[serde(default)]
    pub refused: Option<Name>,
}

/// One offer that a partner proposes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OfferProposal {
    pub at: Timestamp,
    /// The keys that the partner sets.
    pub item: Json,
    /// Why it was refused.
    pub refused: Option<Name>,
}

impl Playbooks {
    /// By offer.
    pub(crate) async fn offer_proposals(
        &self,
        partner: &str,
    ) -> Result<BTreeMap<String, OfferProposal>, PlaybookError> {
        let stored = self.offer_proposals_document(partner).peek_or_default().await;
        Ok(partial::skip_unreadable(stored)?.unwrap_or_default())
    }

    /// Removes the proposals that these published edits have approved.
    pub(crate) async fn settle_proposals(&self, edits: &[ItemEdit]) -> Result<(), PlaybookError> {
        for edit in edits.iter().filter(|edit| edit.section == "offers") {
            let Some(item) = &edit.item else { continue };
            let Some(partner) = item["owner"].as_str().and_then(|it| it.strip_prefix("partner:")) else {
                continue;
            };
            // Rules that are locked stay, although the proposal has none.
            let is_approved = |proposed: &Json| {
                PARTNER_KEYS.iter().all(|key| {
                    is_same(&proposed[key], &item[key]) || *key == "rules" && proposed[key].is_null()
                })
            };
            let settle = |all: &mut BTreeMap<String, OfferProposal>| {
                all.retain(|id, one| *id != edit.id || !is_approved(&one.item));
            };
            self.offer_proposals_document(partner).update(settle).await?;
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
        in_force: &Playbook,
    ) -> Result<(Proposal, ValidProposal), PlaybookError> {
        let (name, sent) = (partner.to_owned(), files.clone());
        let dictionary = Arc::clone(&in_force.dictionary);
        let tried = self.with_source(&in_force.id, move |source| propose(&name, source, &sent, &dictionary));
        let sound = tried.await?.map_err(PlaybookError::Invalid)?;
        let proposal = Proposal { at: (self.clock)(), offers: sound.offers.clone(), files, refused: None };
        let replace =
            |stored: &mut Option<Proposal>| Ok::<_, PlaybookError>(stored.replace(proposal.clone()));
        self.proposal_document(partner).update_option(replace).await?;
        Ok((proposal, sound))
    }

    /// A partner's proposal, and whether it is active.
    pub async fn proposal(
        &self,
        partner: &str,
        in_force: &Playbook,
    ) -> Result<Option<(Proposal, bool)>, PlaybookError> {
        let stored = partial::skip_unreadable(self.proposal_document(partner).get().await)?;
        let Some(proposal) = stored.flatten() else { return Ok(None) };
        let (name, files) = (partner.to_owned(), proposal.files.clone());
        let compare = move |source: Source| is_published(&name, &source, &files);
        let is_published = self.with_source(&in_force.id, compare).await?;
        Ok(Some((proposal, is_published)))
    }

    /// Says why a proposal is not taken. Whether there is one.
    pub async fn refuse_proposal(&self, partner: &str, reason: &Name) -> Result<bool, PlaybookError> {
        let refuse = |stored: &mut Option<Proposal>| {
            Ok(stored.as_mut().map(|one| one.refused = Some(reason.clone())).is_some())
        };
        self.proposal_document(partner).update_option(refuse).await
    }

    pub(crate) fn proposal_document(&self, partner: &str) -> Document<'_, Proposal> {
        Document::new(&*self.store, &format!("{KEY_PREFIX}{partner}"))
    }
}
