//! Links in messages to customers: short links that count clicks, and unsubscribe links.
//!
//! A link carries its customer's id, and is signed with a key that all nodes share through the store. Only its target is stored
//! ([`targets`]). Clicks are handled in [`crate::http::links`].

pub mod targets;
pub mod token;

use engine::effects::outbound::OutboundMessage;
use engine::rendering::links::{PATH, ShortenedUrls, with_links};
use learning::active::PlaybookState;
use node_runtime::options::NodeOptions;
use node_runtime::store::secret_key::{self, SecretKey};
use playbook::base::customer_id::CustomerId;
use playbook::{Playbook, Value};
use std::collections::HashMap;
use std::sync::Arc;
use storage::{Store, StoreError};
use targets::LinkTargets;
use token::{LinkPurpose, SignedLink};
use tracing::warn;

/// Creates and verifies the links in messages.
pub struct MessageLinks {
    store: Arc<dyn Store>,
    key: SecretKey,
    pub(crate) targets: LinkTargets,
}

/// The result of rewriting a message's links.
#[derive(Clone, Debug, Default)]
pub struct RewrittenLinks {
    /// The content with short links, or `None` if it is unchanged.
    pub content: Option<Value>,
    /// `None` unless the message is marketing.
    pub unsubscribe_url: Option<String>,
}

impl MessageLinks {
    pub fn new(store: Arc<dyn Store>, options: &NodeOptions) -> Self {
        let targets = LinkTargets::new(Arc::clone(&store), options.contact_rows_days);
        MessageLinks { store, key: SecretKey::new(secret_key::LINKS), targets }
    }

    /// Rewrites the links of a message. If the store fails, the message is sent unchanged, because a delay is worse than uncounted clicks.
    pub async fn rewrite(&self, message: &OutboundMessage, active: Option<&PlaybookState>) -> RewrittenLinks {
        let base = active.and_then(|active| active.playbook.links_url());
        let (Some(base), Some(hold_attributes)) = (base, &message.hold_attributes) else {
            return RewrittenLinks::default();
        };
        self.try_rewrite(base, message, active, hold_attributes.needs_consent).await.unwrap_or_else(|error| {
            warn!(%error, "a message is sent without short links");
            RewrittenLinks::default()
        })
    }

    /// The page on which a customer unsubscribes; `None` without `links_url`.
    pub async fn preferences_url(
        &self,
        playbook: &Playbook,
        customer: &CustomerId,
        contact_id: &str,
    ) -> Result<Option<String>, StoreError> {
        let Some(base) = playbook.links_url() else { return Ok(None) };
        let contact = token::contact_number(contact_id).unwrap_or(0);
        let link = SignedLink { customer: customer.clone(), contact, purpose: LinkPurpose::Preferences };
        Ok(Some(format!("{base}{PATH}{}", link.sign(self.key.get(&*self.store).await?))))
    }

    async fn try_rewrite(
        &self,
        base: &str,
        message: &OutboundMessage,
        active: Option<&PlaybookState>,
        needs_consent: bool,
    ) -> Result<RewrittenLinks, StoreError> {
        let Some(unsubscribe_link) = SignedLink::from_message(message, LinkPurpose::Preferences) else {
            return Ok(RewrittenLinks::default());
        };
        let key = self.key.get(&*self.store).await?;
        let signed_url =
            |purpose| format!("{base}{PATH}{}", SignedLink { purpose, ..unsubscribe_link.clone() }.sign(key));
        let ShortenedUrls { shared, personal } = active
            .map(|active| ShortenedUrls::from_content(&message.content, &message.offer, active))
            .unwrap_or_default();
        let mut short_urls = HashMap::new();
        for url in shared {
            let purpose = self.targets.add_shared(&url, message.dispatched_at).await?;
            short_urls.extend(purpose.map(|purpose| (url, signed_url(purpose))));
        }
        let purposes = self.targets.add_personal(&message.customer, &personal, message.dispatched_at).await?;
        short_urls.extend(personal.into_iter().zip(purposes.into_iter().map(signed_url)));
        Ok(RewrittenLinks {
            content: (!short_urls.is_empty()).then(|| with_links(&message.content, &short_urls)),
            unsubscribe_url: needs_consent.then(|| signed_url(LinkPurpose::Preferences)),
        })
    }

    /// Verifies and decodes a link's token. Returns `None` if it is malformed or its signature is wrong.
    pub async fn verify(&self, text: &str) -> Result<Option<SignedLink>, StoreError> {
        Ok(SignedLink::verify(text, self.key.get(&*self.store).await?))
    }
}
