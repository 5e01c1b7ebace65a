//! Links in messages to customers: short ones that count clicks, and one by which marketing ends.
//!
//! A link says by itself whose it is and is signed, with a key in the store that all nodes share. Only where it leads is stored
//! ([`targets`]). Leaves out what happens when somebody follows a link ([`crate::http::links`]).

mod find;
mod authored;
pub mod targets;
pub mod token;

use actors::Value;
use actors::command::send_and_retry::OutboundMessage;
use actors::learning::active::Active;
use authored::AuthoredUrls;
use find::{each_text, links_in};
use node_runtime::options::NodeOptions;
use node_runtime::store::secret_key::{self, SecretKey};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use storage::{Store, StoreError};
use targets::LinkTargets;
use token::{LinkPurpose, SignedLink};
use tracing::warn;

/// Where links lead, behind the base address.
pub const PATH: &str = "/l/";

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
    #[must_use]
    pub fn new(store: Arc<dyn Store>, options: &NodeOptions) -> Self {
        let base = options.links_url.as_ref().map(|base| base.trim_end_matches('/').to_owned());
        let targets = LinkTargets::new(Arc::clone(&store), options.contact_rows_days);
        MessageLinks { store, base, key: SecretKey::new(secret_key::LINKS), targets }
    }

    /// What a message to a customer leaves with. When the store does not answer it leaves as it is: late is worse than uncounted.
    pub async fn of(&self, message: &OutboundMessage, active: Option<&Active>) -> WrittenLinks {
        let (Some(base), Some(marks)) = (&self.base, &message.marks) else { return WrittenLinks::default() };
        self.write(base, message, active, marks.needs_consent).await.unwrap_or_else(|error| {
            warn!(%error, "a message leaves without short links");
            WrittenLinks::default()
        })
    }

    async fn write(
        &self,
        base: &str,
        message: &OutboundMessage,
        active: Option<&Active>,
        needs_consent: bool,
    ) -> Result<WrittenLinks, StoreError> {
        let Some(stop) = SignedLink::to(message, LinkPurpose::Preferences) else {
            return Ok(WrittenLinks::default());
        };
        let key = self.key.get(&*self.store).await?;
        let address = |purpose| format!("{base}{PATH}{}", SignedLink { purpose, ..stop.clone() }.sign(key));
        let (mut content, mut urls) = (message.content.clone(), BTreeSet::new());
        each_text(&mut content, "", &mut |field, text| {
            urls.extend(links_in(field, text).into_iter().map(|link| link.url));
        });
        let authored =
            active.filter(|_| !urls.is_empty()).map(|active| AuthoredUrls::of(&message.offer, active));
        let (authored, mut personal, mut written) =
            (authored.unwrap_or_default(), Vec::new(), HashMap::new());
        for url in urls {
            if authored.is_literal(&url) {
                let purpose = self.targets.add_shared(&url, message.handed_at).await?;
                written.extend(purpose.map(|purpose| (url, address(purpose))));
            } else if authored.is_filled(&url) {
                personal.push(url);
            }
        }
        let purposes = self.targets.add_personal(&message.customer, &personal, message.handed_at).await?;
        written.extend(personal.into_iter().zip(purposes.into_iter().map(address)));
        if !written.is_empty() {
            each_text(&mut content, "", &mut |field, text| {
                for link in links_in(field, text).into_iter().rev() {
                    if let Some(short) = written.get(&link.url) {
                        text.replace_range(link.span, short);
                    }
                }
            });
        }
        Ok(WrittenLinks {
            content: (!written.is_empty()).then_some(content),
            unsubscribe_url: needs_consent.then(|| address(LinkPurpose::Preferences)),
        })
    }

    /// Reads the end of a link's address; `None`: we have not written it.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn read(&self, text: &str) -> Result<Option<SignedLink>, StoreError> {
        Ok(SignedLink::read(text, self.key.get(&*self.store).await?))
    }
}
