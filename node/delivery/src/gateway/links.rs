//! Links in messages to customers: short ones that count clicks, and one by which marketing ends.
//!
//! A link says by itself whose it is and is signed, with a key in the store that all nodes share. Only where it leads is stored
//! ([`targets`]). Leaves out what happens when somebody follows a link ([`crate::http::links`]).

pub mod targets;
pub mod token;

use engine::command::send_and_retry::OutboundMessage;
use engine::links::{ShortenedUrls, with_links};
use learning::active::PlaybookState;
use node_runtime::options::NodeOptions;
use node_runtime::store::secret_key::{self, SecretKey};
use playbook::Value;
use playbook::base::customer_id::CustomerId;
use playbook::text_message::TextMessageLength;
use std::collections::HashMap;
use std::sync::Arc;
use storage::{Store, StoreError};
use targets::LinkTargets;
use token::{LinkPurpose, SignedLink};
use tracing::warn;

/// Where links lead, behind the base address.
pub const PATH: &str = "/l/";
/// Why a message with `{{ unsubscribe_url }}` can't be sent.
pub const NO_LINKS_URL: &str = "its unsubscribe link needs the node option links_url";

/// The links of a store.
pub struct MessageLinks {
    store: Arc<dyn Store>,
    /// By which address customers reach the nodes; `None`: links stay as they are.
    base: Option<String>,
    key: SecretKey,
    pub(crate) targets: LinkTargets,
}

/// What a message leaves with.
#[derive(Clone, Debug, Default)]
pub struct WrittenLinks {
    /// The content with our links; `None`: as it was.
    pub content: Option<Value>,
    /// By which marketing ends; `None`: the message is none.
    pub unsubscribe_url: Option<String>,
}

impl MessageLinks {
    /// The links of a node with these options.
    pub fn new(store: Arc<dyn Store>, options: &NodeOptions) -> Self {
        let base = options.links_url.as_ref().map(|base| base.trim_end_matches('/').to_owned());
        let targets = LinkTargets::new(Arc::clone(&store), options.contact_rows_days);
        MessageLinks { store, base, key: SecretKey::new(secret_key::LINKS), targets }
    }

    /// What a message to a customer leaves with. When the store does not answer it leaves as it is: late is worse than uncounted.
    pub async fn of(&self, message: &OutboundMessage, active: Option<&PlaybookState>) -> WrittenLinks {
        let (Some(base), Some(marks)) = (&self.base, &message.hold_attributes) else {
            return WrittenLinks::default();
        };
        self.write(base, message, active, marks.needs_consent).await.unwrap_or_else(|error| {
            warn!(%error, "a message is sent without short links");
            WrittenLinks::default()
        })
    }

    /// The page on which a customer unsubscribes; `None` without `links_url`.
    pub async fn preferences_url(
        &self,
        customer: &CustomerId,
        contact_id: &str,
    ) -> Result<Option<String>, StoreError> {
        let Some(base) = &self.base else { return Ok(None) };
        let contact = token::number_of(contact_id).unwrap_or(0);
        let link = SignedLink { customer: customer.clone(), contact, purpose: LinkPurpose::Preferences };
        Ok(Some(format!("{base}{PATH}{}", link.sign(self.key.get(&*self.store).await?))))
    }

    /// The characters of a short link to this customer, as a text message counts them; 0: links stay as they are.
    pub fn link_chars(&self, customer: &CustomerId) -> u16 {
        engine::links::link_chars(self.prefix_chars(), customer.as_str())
    }

    /// The same without the token.
    pub fn prefix_chars(&self) -> u16 {
        let Some(base) = &self.base else { return 0 };
        let length = TextMessageLength::from_text(&format!("{base}{PATH}")).characters;
        u16::try_from(length).unwrap_or(u16::MAX)
    }

    async fn write(
        &self,
        base: &str,
        message: &OutboundMessage,
        active: Option<&PlaybookState>,
        needs_consent: bool,
    ) -> Result<WrittenLinks, StoreError> {
        let Some(stop) = SignedLink::to(message, LinkPurpose::Preferences) else {
            return Ok(WrittenLinks::default());
        };
        let key = self.key.get(&*self.store).await?;
        let address = |purpose| format!("{base}{PATH}{}", SignedLink { purpose, ..stop.clone() }.sign(key));
        let ShortenedUrls { shared, personal } = active
            .map(|active| ShortenedUrls::from_content(&message.content, &message.offer, active))
            .unwrap_or_default();
        let mut written = HashMap::new();
        for url in shared {
            let purpose = self.targets.add_shared(&url, message.dispatched_at).await?;
            written.extend(purpose.map(|purpose| (url, address(purpose))));
        }
        let purposes = self.targets.add_personal(&message.customer, &personal, message.dispatched_at).await?;
        written.extend(personal.into_iter().zip(purposes.into_iter().map(address)));
        Ok(WrittenLinks {
            content: (!written.is_empty()).then(|| with_links(&message.content, &written)),
            unsubscribe_url: needs_consent.then(|| address(LinkPurpose::Preferences)),
        })
    }

    /// Reads the end of a link's address; `None`: we have not written it.
    pub async fn read(&self, text: &str) -> Result<Option<SignedLink>, StoreError> {
        Ok(SignedLink::read(text, self.key.get(&*self.store).await?))
    }
}
