//! One journey, or the terms of one offer, with the declarations that it needs to compile without its playbook.
//!
//! An excerpt has no addresses and no experiments: those always come from the active playbook.

mod extractor;
mod mentions;

pub use extractor::Extractor;

use super::context::CompileContext;
use super::journeys::JourneyDependencies;
use super::offers::OfferDependencies;
use super::orders::OrderCatalogue;
use super::shared_texts::SharedTexts;
use super::text_advice::Channels;
use super::{audiences, events, journeys, offers, orders, policy, price_plans, tags};
use crate::source::{Order, Source, Text};
use crate::text::DiagnosticSink;
use playbook::removed_offers::RemovedOffer;
use playbook::vocabulary::NameSet;
use playbook::vouchers::channel_of;
use playbook::{Diagnostic, Dictionary, EventType, Journey, Name, PreferredChannel, Vocabulary};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// Stored as MessagePack with field names.
#[derive(Debug, Serialize, Deserialize)]
pub struct Excerpt {
    /// One journey with the ids of its offers, or else one offer.
    source: Source,
    /// The playbook's spelling of each channel.
    channels: Vec<String>,
    /// The playbook's spelling of each purpose.
    purposes: Vec<String>,
    /// The events whose fields each order may read. Other journeys and offers contribute to them.
    order_events: BTreeMap<String, Vec<Text>>,
}

/// The result of [`Excerpt::compile`].
#[derive(Debug)]
pub enum CompiledExcerpt {
    /// A journey, with the version that it had in its playbook.
    Journey(Arc<Journey>),
    /// An offer without its rules and contents.
    Offer(Arc<RemovedOffer>),
}

impl Excerpt {
    /// `dictionary` must have the tags of the excerpt's playbook.
    pub fn compile(&self, dictionary: &Dictionary) -> Result<CompiledExcerpt, Vec<Diagnostic>> {
        let mut findings = DiagnosticSink::lenient().errors_only(&["excerpt"]);
        let tags = tags::declared(&self.source, dictionary, &mut findings);
        let mut vocabulary = Vocabulary {
            channels: NameSet::from_declared(self.channels.iter().map(String::as_str)),
            purposes: NameSet::from_names(self.purposes.iter().map(String::as_str)),
            ..Vocabulary::default()
        };
        // A playbook need not declare its channels.
        vocabulary.channels.is_closed = false;
        let compiled = self.compile_sections(&mut CompileContext::new(
            &self.source,
            dictionary,
            &tags,
            &vocabulary,
            &mut findings,
        ));
        compiled.filter(|_| !findings.has_errors()).ok_or(findings.reported)
    }

    fn compile_sections(&self, look_up: &mut CompileContext<'_>) -> Option<CompiledExcerpt> {
        let source = &self.source;
        audiences::audiences(source, look_up);
        let tenant = policy::tenant(source, look_up);
        let (events, _) = events::events(source, look_up);
        let texts = SharedTexts::new(source, look_up);
        let orders = self.compile_orders(&events, &texts, look_up)?;
        if source.journeys.is_empty() {
            let dependencies = OfferDependencies {
                kpi: "",
                zone: &tenant.zone,
                fit_rules: &[],
                plans: &price_plans::price_plans(source, &tenant.currency, look_up),
                partners: &[],
                use_cases: &[],
                texts: &texts,
                channels: &Channels::default(),
                orders: &orders,
                events: &events,
            };
            let offer = offers::offers(source, &dependencies, look_up).0.pop()?;
            return Some(CompiledExcerpt::Offer(Arc::new(RemovedOffer { offer, orders })));
        }
        let dependencies = JourneyDependencies {
            events: &events,
            zone: &tenant.zone,
            use_cases: &policy::use_cases(source, look_up),
            texts: &texts,
            channels: &Channels::default(),
            preferred_channel: &PreferredChannel::default(),
            orders: &orders,
            replies: None,
            experiments: &[],
        };
        journeys::journeys(source, &dependencies, look_up)
            .iter()
            .next()
            .cloned()
            .map(CompiledExcerpt::Journey)
    }

    fn compile_orders(
        &self,
        events: &HashMap<Name, EventType>,
        texts: &SharedTexts<'_>,
        look_up: &mut CompileContext<'_>,
    ) -> Option<OrderCatalogue> {
        let compile = |order: &Order| {
            let id = order.id.value.as_str();
            let receiver = match &order.voucher {
                Some(pool) => Some(channel_of(&pool.value).into()),
                None => look_up.canonical_channel(&order.to.as_ref()?.value),
            };
            let fields = orders::event_fields(self.order_events.get(id)?, events);
            Some((
                id.into(),
                orders::template(order, &fields, receiver, texts, &format!("order {id}"), look_up)?,
            ))
        };
        self.source.orders.iter().map(compile).collect()
    }
}
