//! The data export: the customer view plus all other stored state.
//!
//! The customer is destructured exhaustively, so a new field does not compile until the export handles it.

use crate::rendering::large_content::expand;
use crate::state::dedupe::RecentIds;
use crate::state::measurement::experiments::ExperimentTallies;
use crate::state::measurement::exposure::InboundImpressions;
use crate::state::measurement::frozen_rows::FrozenRow;
use crate::state::measurement::hours::EngagementHours;
use crate::state::measurement::results::ReportMemberships;
use crate::state::offers::promises::Promises;
use crate::state::offers::targets::Targets;
use crate::state::orders::billing::Billing;
use crate::state::orders::order::Orders;
use crate::state::orders::sales::SalesLedger;
use crate::state::policy::first_places::FirstPlaces;
use crate::state::policy::overrides::Overrides;
use crate::state::policy::past_responses::PastResponses;
use crate::state::profile::derived_tags::Derivations;
use crate::state::profile::holdings::Holdings;
use crate::state::profile::identity::Identity;
use crate::state::profile::lifecycle::{StageChange, StageHistory};
use crate::state::profile::order_lines::OrderLines;
use crate::state::profile::ownership_times::OwnershipTimes;
use crate::state::profile::retirements::Retirements;
use crate::state::profile::round_moves::RoundMove;
use crate::state::sending::outbox::sent::SentMessages;
use crate::state::sending::trace::Trace;
use crate::state::{
    Customer, Journeys, Outbox, Plans, PresentedOffer, Refusals, TopRecommendation, UsedAddresses,
};
use crate::turn::view::CustomerView;
use playbook::base::consent::ConsentRecord;
use playbook::{Name, Playbook, TagNumber, TagValue, Timestamp};
use serde::Serialize;
use std::borrow::Cow;

/// All exported data of a customer.
#[derive(Clone, Debug, PartialEq)]
pub struct Export {
    /// The human-readable profile.
    pub view: CustomerView,
    /// The remaining state, as stored.
    pub state: ExportPayload,
}

/// The stored state that the view omits, in structured or serialised form.
#[derive(Clone, Debug, PartialEq)]
pub enum ExportPayload {
    /// Produced on this node.
    Local(Box<ExportState>),
    /// Already serialised by the owning node.
    Serialized(String),
}

/// The stored state that the view omits. The format is internal and may change between releases.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ExportState {
    /// Tags that the active playbook does not declare, by number.
    pub undeclared_tags: Vec<UndeclaredTag>,
    /// The underlying state of windowed, decaying and monthly tags.
    pub derivations: Derivations,
    /// Consents that turned out to have been given by another person.
    #[serde(rename = "consents_given_back")]
    pub deactivated_consents: Vec<ConsentRecord>,
    /// Refusals, and the responses that count towards one.
    pub refusals: Refusals,
    /// Deduplication hashes of events, responses and requests.
    pub recent: RecentIds,
    /// Current top recommendations.
    #[serde(rename = "standing")]
    pub recommendations: Vec<TopRecommendation>,
    /// Presented offers whose response window is open.
    #[serde(rename = "told", skip_serializing_if = "Vec::is_empty")]
    pub presented: Vec<PresentedOffer>,
    /// Decisions taken so far.
    pub decision_count: u64,
    /// The history of lifecycle stages.
    #[serde(rename = "life")]
    pub lifecycle: StageHistory,
    /// Aliases and merges, with their progress.
    pub identity: Identity,
    /// Impressions of top recommendations that await a response.
    #[serde(rename = "exposures")]
    pub impressions: InboundImpressions,
    /// Presented and issued price plans. The ledger is separate.
    pub plans: Plans,
    /// Queued and abandoned messages.
    pub outbox: Outbox,
    /// Instructions that billing has not acknowledged.
    pub billing: Billing,
    /// Orders to other systems.
    pub orders: Orders,
    /// Outcome counts per experiment.
    pub trials: ExperimentTallies,
    /// The customer's exposures and groups in reports.
    #[serde(skip_serializing_if = "ReportMemberships::is_empty")]
    pub results: ReportMemberships,
    pub overrides: Overrides,
    /// Active and past journeys.
    pub journeys: Journeys,
    /// The hours of the day at which the customer engages with messages.
    pub hours: EngagementHours,
    /// The addresses that messages went to.
    #[serde(skip_serializing_if = "UsedAddresses::is_empty")]
    pub addresses: UsedAddresses,
    /// Progress towards offers that are accepted through events.
    #[serde(skip_serializing_if = "Targets::is_empty")]
    pub targets: Targets,
    /// The delivery history of recent weeks' messages.
    #[serde(skip_serializing_if = "Trace::is_empty")]
    pub trace: Trace,
    /// The ids and addresses that were taken from the customer.
    #[serde(default, skip_serializing_if = "Retirements::is_empty")]
    pub retirements: Retirements,
    /// The acceptances behind the orders, and the use of their limits.
    #[serde(default, skip_serializing_if = "SalesLedger::is_empty")]
    pub sales: SalesLedger,
    /// Imported responses, kept for training.
    #[serde(default, skip_serializing_if = "PastResponses::is_empty")]
    pub past_responses: PastResponses,
    /// When each product was last acquired or given up.
    #[serde(default, skip_serializing_if = "OwnershipTimes::is_empty")]
    pub ownership_times: OwnershipTimes,
    /// The first places that count towards a suppression.
    #[serde(default, skip_serializing_if = "FirstPlaces::is_empty")]
    pub first_places: FirstPlaces,
    /// The reports behind the holdings. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "Holdings::is_empty")]
    pub holdings: Holdings,
    /// The messages that await a receipt. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "SentMessages::is_empty")]
    pub sent: SentMessages,
    /// The latest imported lines of orders, and their returns. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "OrderLines::is_empty")]
    pub order_lines: OrderLines,
    /// The recent moves of daily rounds. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub round_moves: Vec<ExportedMove>,
    /// The rewards of the targets. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Promises::is_empty")]
    pub promises: Promises,
    /// The training rows of predictions. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub training_rows: Vec<ExportedRow>,
}

/// A tag that the active playbook does not declare.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct UndeclaredTag {
    pub number: TagNumber,
    pub value: TagValue,
    /// The time at which the value was valid.
    pub as_of: Timestamp,
    pub source: Name,
}

/// A move of a daily round. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ExportedMove {
    pub change: StageChange,
    pub is_taken_back: bool,
    /// The tags that its rule has read, by id.
    pub tags: Vec<(Name, TagValue)>,
}

/// A training row of a prediction. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ExportedRow {
    pub model: Name,
    pub at: Timestamp,
    /// The inputs at that time, by id.
    pub tags: Vec<(Name, TagValue)>,
    pub score: Option<f64>,
    pub outcome: Name,
    pub count: i32,
    pub amount: f64,
}

fn export_row(row: &FrozenRow, playbook: &Playbook) -> ExportedRow {
    let FrozenRow { model, at, score, outcome, count, amount, tags, .. } = row.clone();
    let named = |(number, value)| Some((Name::clone(playbook.dictionary.id(number)?), value));
    ExportedRow {
        model,
        at,
        tags: tags.into_iter().filter_map(named).collect(),
        score,
        outcome,
        count,
        amount,
    }
}

impl Customer {
    fn export_move(&self, made: &RoundMove, playbook: &Playbook) -> ExportedMove {
        let mut tags = Vec::new();
        if let Some(mut inputs) =
            made.inputs.as_ref().and_then(|bytes| Customer::decode(&self.id, bytes).ok())
        {
            inputs.refresh_tags(playbook, made.as_of);
            let named =
                inputs.tags.iter().filter_map(|entry| Some((playbook.tags.get(&entry.number)?, entry)));
            tags.extend(named.map(|(tag, entry)| (Name::clone(&tag.id), entry.value.clone())));
        }
        ExportedMove { change: made.change.clone(), is_taken_back: made.inputs.is_none(), tags }
    }

    pub(crate) fn export(&self, playbook: &Playbook, now: Timestamp) -> Export {
        // The view already has all contacts, products, purchases and agent feedback. `swept_on` and `future_contacts` are not customer
        // data, and `log_chain` adds nothing to the logged decisions.
        let Customer {
            id: _,
            tags,
            derivations,
            consents,
            contacts: _,
            refusals,
            products: _,
            recent,
            recommendations,
            decision_count,
            feedback,
            lifecycle,
            round_moves,
            frozen_rows,
            stage_updates: _,
            swept_on: _,
            identity,
            impressions,
            plans,
            outbox,
            billing,
            experiments,
            overrides,
            journeys,
            hours,
            addresses,
            targets,
            promises,
            retirements,
            purchases: _,
            past_responses,
            ownership_times,
            first_places,
            holdings,
            order_lines,
            future_contacts: _,
            log_chain: _,
            pending_changes: _,
            arithmetic: _,
            set_tags: _,
            learned_tags: _,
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

        let sent = outbox.sent.clone();
        let mut outbox = Outbox::clone(outbox);
        for message in outbox.waiting_mut() {
            if let Some(content) = expand(&message.content, playbook).map(Cow::into_owned) {
                message.content = content;
            }
        }

        let state = ExportState {
            undeclared_tags: undeclared_tags.collect(),
            derivations: (**derivations).clone(),
            deactivated_consents: consents.deactivated().to_vec(),
            refusals: refusals.0.clone(),
            recent: (**recent).clone(),
            recommendations: recommendations.to_vec(),
            presented: recommendations.presented(now).cloned().collect(),
            decision_count: **decision_count,
            lifecycle: (**lifecycle).clone(),
            round_moves: round_moves.all().iter().map(|made| self.export_move(made, playbook)).collect(),
            training_rows: frozen_rows.all().iter().map(|row| export_row(row, playbook)).collect(),
            identity: (**identity).clone(),
            impressions: (**impressions).clone(),
            plans: plans.0.clone(),
            outbox,
            billing: Billing::clone(billing),
            orders: billing.orders.clone(),
            sales: billing.ledger.clone(),
            trials: experiments.experiments.clone(),
            results: experiments.results.clone(),
            overrides: (**overrides).clone(),
            journeys: (**journeys).clone(),
            hours: (**hours).clone(),
            addresses: (**addresses).clone(),
            targets: (**targets).clone(),
            promises: (**promises).clone(),
            trace: feedback.trace.clone(),
            retirements: (**retirements).clone(),
            past_responses: (**past_responses).clone(),
            ownership_times: if holdings.is_empty() {
                (**ownership_times).clone()
            } else {
                holdings.change_times(now)
            },
            first_places: (**first_places).clone(),
            holdings: (**holdings).clone(),
            sent,
            order_lines: order_lines.0.clone(),
        };
        Export { view: self.view(playbook, now), state: ExportPayload::Local(Box::new(state)) }
    }
}
