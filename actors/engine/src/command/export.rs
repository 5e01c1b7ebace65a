//! The data export: the customer view plus all other stored state.
//!
//! The customer is destructured exhaustively, so a new field does not compile until the export handles it.

use crate::command::view::CustomerView;
use crate::customer::Customer;
use crate::customer::addresses::UsedAddresses;
use crate::customer::billing::Billing;
use crate::customer::dedupe::RecentIds;
use crate::customer::derived_tags::Derivations;
use crate::customer::exposure::Exposures;
use crate::customer::hours::Hours;
use crate::customer::identity::Identity;
use crate::customer::journey::Journeys;
use crate::customer::life::Life;
use crate::customer::orders::Orders;
use crate::customer::outbox::Outbox;
use crate::customer::overrides::Overrides;
use crate::customer::plans::Plans;
use crate::customer::results::Results;
use crate::customer::standing::{PresentedOffer, StandingOffer};
use crate::customer::suppression::Refusals;
use crate::customer::targets::Targets;
use crate::customer::trace::Trace;
use crate::customer::trials::Trials;
use crate::large_content::expand;
use playbook::base::consent::ConsentRecord;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{Playbook, TagNumber, TagValue};
use serde::Serialize;
use std::borrow::Cow;

/// A customer, for the export.
#[derive(Clone, Debug, PartialEq)]
pub struct Export {
    /// What a person is shown.
    pub view: CustomerView,
    /// The rest, as it is kept.
    pub state: KeptState,
}

/// What is kept of a customer beyond what the view shows.
#[derive(Clone, Debug, PartialEq)]
pub enum KeptState {
    /// As it is kept.
    Here(Box<ExportState>),
    /// Already serialised by the owning node.
    Written(String),
}

/// What is kept of a customer beyond what the view shows. Its form follows the program's and may change with it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ExportState {
    /// Tags that the active playbook does not declare, by number.
    pub undeclared_tags: Vec<UndeclaredTag>,
    /// What windows, fading sums and months are made of.
    pub derivations: Derivations,
    /// Consents that turned out to have been given by another person.
    pub consents_given_back: Vec<ConsentRecord>,
    /// Refusals, and the responses that may yet add up to one.
    pub refusals: Refusals,
    /// Deduplication hashes of events, responses and requests.
    pub recent: RecentIds,
    /// Current top recommendations.
    pub standing: Vec<StandingOffer>,
    /// Presented offers whose response window is open.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub told: Vec<PresentedOffer>,
    /// Decisions taken so far.
    pub decision_count: u64,
    /// The stages it went through.
    pub life: Life,
    /// Other ids and merges, with how far each has come.
    pub identity: Identity,
    /// Impressions of top recommendations that await a response.
    pub exposures: Exposures,
    /// Presented and issued price plans. The ledger is separate.
    pub plans: Plans,
    /// What waits to be sent, and what was not sent after all.
    pub outbox: Outbox,
    /// Instructions that billing has not acknowledged.
    pub billing: Billing,
    /// Orders to other systems.
    pub orders: Orders,
    /// What came of experiments.
    pub trials: Trials,
    /// For what it counts in reports.
    #[serde(skip_serializing_if = "Results::is_empty")]
    pub results: Results,
    pub overrides: Overrides,
    /// Journeys under way and past.
    pub journeys: Journeys,
    /// At which hours it looks at what we send.
    pub hours: Hours,
    /// The addresses that messages went to.
    #[serde(skip_serializing_if = "UsedAddresses::is_empty")]
    pub addresses: UsedAddresses,
    /// The targets of offers that events accept.
    #[serde(skip_serializing_if = "Targets::is_empty")]
    pub targets: Targets,
    /// What became of messages in the last weeks, step by step.
    #[serde(skip_serializing_if = "Trace::is_empty")]
    pub trace: Trace,
}

/// A tag that the active playbook does not declare.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct UndeclaredTag {
    pub number: TagNumber,
    pub value: TagValue,
    /// When it was true.
    pub as_of: Timestamp,
    pub source: Name,
}

impl Customer {
    pub(super) fn export(&self, playbook: &Playbook, now: Timestamp) -> Export {
        // Shown as a whole by the view: contacts, products, agents' feedback. `swept_on` says nothing of the customer, and
        // `log_chain` nothing beyond its logged decisions.
        let Customer {
            id: _,
            tags,
            derivations,
            consents,
            contacts: _,
            refusals,
            products: _,
            recent,
            standing,
            decision_count,
            feedback,
            life,
            swept_on: _,
            identity,
            exposures,
            plans,
            outbox,
            billing,
            trials,
            overrides,
            journeys,
            hours,
            addresses,
            targets,
            log_chain: _,
            test_release: _,
            stirred: _,
        } = self;
        let undeclared = tags.iter().filter(|entry| {
            !playbook.tags.contains_key(&entry.number) && !playbook.is_list_tag(entry.number)
        });
        let undeclared_tags = undeclared.map(|entry| UndeclaredTag {
            number: entry.number,
            value: entry.value.clone(),
            as_of: entry.as_of,
            source: Name::clone(tags.source(entry)),
        });
        let mut outbox = Outbox::clone(outbox);
        for message in outbox.waiting_mut() {
            if let Some(content) = expand(&message.content, playbook).map(Cow::into_owned) {
                message.content = content;
            }
        }
        let state = ExportState {
            undeclared_tags: undeclared_tags.collect(),
            derivations: (**derivations).clone(),
            consents_given_back: consents.given_back().to_vec(),
            refusals: (**refusals).clone(),
            recent: (**recent).clone(),
            standing: standing.to_vec(),
            told: standing.presented(now).cloned().collect(),
            decision_count: **decision_count,
            life: (**life).clone(),
            identity: (**identity).clone(),
            exposures: (**exposures).clone(),
            plans: (**plans).clone(),
            outbox,
            billing: Billing::clone(billing),
            orders: billing.orders.clone(),
            trials: Trials::clone(trials),
            results: trials.results.clone(),
            overrides: (**overrides).clone(),
            journeys: (**journeys).clone(),
            hours: (**hours).clone(),
            addresses: (**addresses).clone(),
            targets: (**targets).clone(),
            trace: feedback.trace.clone(),
        };
        Export { view: self.view(playbook, now), state: KeptState::Here(Box::new(state)) }
    }
}
