//! Playbook editions. An edition may only change the defaults of keys, turn warnings into errors, and add names to rules.
//!
//! Its defaults are written into the source when files are read. They therefore enter the playbook's id and its journeys' versions,
//! and neither a stored playbook nor the engine depends on this module. For warnings, see `CompileContext::error_since`; for names,
//! `compile/contact_match.rs`.

use crate::compile::orders::channels_for_orders;
use crate::source::{Located, Source};
use crate::text::{DiagnosticSink, FilePosition};
use playbook::base::case_folding::is_same_name;
use playbook::base::version::ClusterVersion;
use playbook::replies::REPLY_EVENT;
use std::fmt::Display;

/// All editions, each with the cluster version that introduced it.
const EDITIONS: &[(Edition, ClusterVersion)] = &[
    (Edition::FIRST, ClusterVersion::V1),
    (Edition::SECOND, ClusterVersion::V2),
    (Edition::THIRD, ClusterVersion::V3),
    #[cfg(feature = "test-util")]
    (Edition::TEST, ClusterVersion::TEST),
];

/// The value of a playbook's key `edition`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Edition(pub i64);

impl Edition {
    /// The edition of a playbook without the key.
    pub const FIRST: Edition = Edition(1);
    /// The edition of release 0.3.
    pub const SECOND: Edition = Edition(2);
    /// The edition of release 0.4.
    pub const THIRD: Edition = Edition(3);
    /// The newest edition of this release.
    pub const LATEST: Edition = Edition::THIRD;
    /// The edition of [`ClusterVersion::TEST`].
    #[cfg(feature = "test-util")]
    pub const TEST: Edition = Edition(Edition::LATEST.0 + 1);

    /// The newest edition that a cluster of this version accepts.
    pub fn newest_in(version: ClusterVersion) -> Edition {
        let newest = EDITIONS.iter().rfind(|(_, since)| *since <= version);
        newest.map_or(Edition::FIRST, |(edition, _)| *edition)
    }

    pub(crate) fn from_source(source: &Source) -> Edition {
        source.edition.as_ref().map_or(Edition::FIRST, |number| Edition(number.value))
    }
}

/// An omitted key that received its edition's default.
pub(crate) struct ResolvedDefault {
    pub at: FilePosition,
    pub description: String,
}

/// Validates the key `edition`, and returns its canonical form.
pub(crate) fn check(number: Located<i64>, findings: &mut DiagnosticSink) -> Option<Located<i64>> {
    let edition = Edition(number.value);
    let Some((_, since)) =
        EDITIONS.iter().find(|(candidate, since)| *candidate == edition && since.is_supported())
    else {
        let fix = format!("give a number from 1 to {}", Edition::LATEST.0);
        findings.error(number.at, format!("there is no edition {}", edition.0), fix);
        return None;
    };
    findings.require_version(number.at, &format!("edition {}", edition.0), *since);
    (edition > Edition::FIRST).then_some(number)
}

/// Sets the omitted keys whose default differs from that of edition 1. Call it again after adding items to a source.
pub(crate) fn resolve_defaults(source: &mut Source) -> Vec<ResolvedDefault> {
    let mut resolver = Resolver::default();
    #[cfg(feature = "test-util")]
    if Edition::from_source(source) >= Edition::TEST {
        resolver.set_default(&mut source.family_max, 1, FilePosition::START, "family_max");
    }
    if Edition::from_source(source) >= Edition::SECOND {
        resolve_sales_defaults(source, &mut resolver);
        resolve_regional_defaults(source, &mut resolver);
        resolver.resolve_offer_steps(source);
        resolver.resolve_prices(source);
    }
    if Edition::from_source(source) >= Edition::THIRD {
        resolver.resolve_order_steps(source);
        resolver.resolve_question_gaps(source);
    }
    resolver.resolved
}

/// The defaults that keep an order to what its customer agreed to.
fn resolve_sales_defaults(source: &mut Source, resolver: &mut Resolver) {
    for order in &mut source.orders {
        for (name, key) in
            [("recheck", &mut order.recheck), ("release_on_failure", &mut order.release_on_failure)]
        {
            resolver.set_default(key, true, order.id.at, format_args!("order {}: {name}", order.id.value));
        }
    }
    for journey in &mut source.journeys {
        let reply_waits: Vec<String> = journey
            .path
            .iter()
            .filter_map(|step| {
                let event = step.wait.as_ref()?.event.as_ref()?;
                (event.value == REPLY_EVENT).then(|| step.id.value.clone())
            })
            .collect();
        for step in &mut journey.path {
            if let Some(message) = &mut step.message
                && step.then.as_ref().is_some_and(|next| reply_waits.contains(&next.value))
            {
                let name = format!("journey {}, step {}: claims_replies", journey.id.value, step.id.value);
                resolver.set_default(&mut message.claims_replies, true, step.id.at, name);
            }
        }
    }
}

/// Leaves a playbook alone where the defaults make no difference: without a zone, or without languages.
fn resolve_regional_defaults(source: &mut Source, resolver: &mut Resolver) {
    if let Some(tenant) = &mut source.tenant
        && let Some(zone) = &tenant.zone
    {
        resolver.set_default(&mut tenant.import_zone, zone.value.clone(), zone.at, "tenant.import_zone");
    }
    let declared =
        source.languages.iter().flat_map(|languages| languages.default.iter().chain(&languages.tag));
    let variants =
        source.offers.iter().filter_map(|offer| offer.extras.as_ref()).flat_map(|extras| &extras.variants);
    let first_language_at =
        declared.chain(variants.filter_map(|variant| variant.language.as_ref())).next().map(|text| text.at);
    if let Some(at) = first_language_at {
        let separators = &mut source.languages.get_or_insert_default().separators;
        resolver.set_default(separators, "locale".to_owned(), at, "languages.separators");
    }
}

/// Replaces a variable in a formula; `None` if the formula does not read it.
pub(crate) fn replace_name(formula: &str, name: &str, replacement: &str) -> Option<String> {
    if !formula.contains(name) {
        return None;
    }
    let is_separator = |ch: char| !ch.is_alphanumeric() && !"._".contains(ch);
    let replace = |word: &str| {
        if word.trim_end_matches(is_separator) == name {
            word.replace(name, replacement)
        } else {
            word.to_owned()
        }
    };
    Some(formula.split_inclusive(is_separator).map(replace).collect()).filter(|replaced| replaced != formula)
}

#[derive(Default)]
struct Resolver {
    resolved: Vec<ResolvedDefault>,
}

impl Resolver {
    fn resolve_offer_steps(&mut self, source: &mut Source) {
        for journey in &mut source.journeys {
            for step in journey.path.iter_mut().filter(|step| step.offer.is_some() && step.send.is_some()) {
                let label = format!("journey {}, step {}", journey.id.value, step.id.value);
                self.set_default(&mut step.arbitrate, false, step.id.at, format!("{label}: arbitrate"));
                if let Some(on_ignore) = &mut step.on_ignore {
                    let name = format!("{label}: on_ignore.from");
                    self.set_default(&mut on_ignore.from, "sent".to_owned(), step.id.at, name);
                }
            }
        }
    }

    fn resolve_order_steps(&mut self, source: &mut Source) {
        for journey in &mut source.journeys {
            for step in journey.path.iter_mut().filter(|step| step.order.is_some()) {
                let name = format!("journey {}, step {}: wait_in_doubt", journey.id.value, step.id.value);
                self.set_default(&mut step.wait_in_doubt, true, step.id.at, name);
            }
        }
    }

    fn resolve_question_gaps(&mut self, source: &mut Source) {
        let order_channels = Vec::from_iter(channels_for_orders(source).into_iter().map(str::to_owned));

        for (name, channel) in &mut source.channels {
            if !is_same_name(&channel.kind.value, "inbound") && !order_channels.contains(name) {
                let label = format!("channel {name}: question_gap");
                self.set_default(&mut channel.question_gap, "30m".to_owned(), channel.kind.at, label);
            }
        }
    }

    /// Only a price plan gives `c.price` a value in a decision. For any other offer it defaults to the offer's own price.
    /// The offers of a catalogue get theirs when they are compiled, in every edition.
    fn resolve_prices(&mut self, source: &mut Source) {
        for offer in source.offers.iter_mut().filter(|offer| offer.catalogue().is_none()) {
            if !offer.value.values().any(|formula| formula.value.contains("c.price")) {
                continue;
            }

            let offer = std::sync::Arc::make_mut(offer);
            let Some(price) = offer.price.as_ref().map(|price| format!("{:?}", price.value)) else {
                continue;
            };
            for formula in offer.value.values_mut() {
                if let Some(resolved) = replace_name(&formula.value, "c.price", &price) {
                    formula.value = resolved;
                    let description = format!("offer {}: c.price defaults to {price}", offer.id.value);
                    self.resolved.push(ResolvedDefault { at: formula.at, description });
                }
            }
        }
    }

    /// `at` is the position of the item that has the key.
    fn set_default<T: Display>(
        &mut self,
        key: &mut Option<Located<T>>,
        value: T,
        at: FilePosition,
        name: impl Display,
    ) {
        if key.is_none() {
            self.resolved.push(ResolvedDefault { at, description: format!("{name} defaults to {value}") });
            *key = Some(Located { value, at });
        }
    }
}
