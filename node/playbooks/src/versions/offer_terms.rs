//! Finds the publication that last changed an offer's price or texts.

use crate::{PlaybookError, Playbooks};
use playbook::Timestamp;
use playbook::offer::Offer;

/// Each version is compiled, which takes seconds with a large catalogue.
const VERSIONS_SEARCHED_MAX: usize = 8;

impl Playbooks {
    /// The last moment at which `offer` had other terms, if a recent version has any.
    pub async fn end_of_former_terms(&self, offer: &Offer) -> Result<Option<Timestamp>, PlaybookError> {
        let digest = offer.terms_digest();
        let activations = self.store.activations().await?;
        for pair in activations.windows(2).rev().take(VERSIONS_SEARCHED_MAX) {
            let playbook = match self.by_id(&pair[0].playbook_id).await {
                Err(PlaybookError::Unreadable(_) | PlaybookError::Unknown(_)) => continue,
                result => result?,
            };
            if playbook.offer(&offer.id).is_some_and(|former| former.terms_digest() != digest) {
                return Ok(Some(Timestamp::from_ms(pair[1].at_ms - 1)));
            }
        }
        Ok(None)
    }
}
