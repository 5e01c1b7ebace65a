//! Orders: created by an acceptance or a journey step, sent to a fulfilment system, and tracked by its reports.
//!
//! An order is not a contact, so consent, caps and quiet hours do not apply, and a hold only if it includes orders. For how journeys use
//! the result, see [`crate::journeys`].
//!
//! * Billing events are sent in order (ADR 24): `billing.rs`.
//! * Orders are retried until the fulfilment system accepts them; its result advances journeys:
//!   `actors/engine/src/journeys/order.rs`.
//! * An order sends its own confirmation or apology, once; one in doubt is listed, and blocks its offer:
//!   `texts.rs`, `doubtful.rs`.
//! * An acceptance that orders is a sale, which a failure releases; a budget is a leased quota:
//!   `actors/engine/src/state/orders/sales.rs`.

pub(crate) mod bounds;
pub(crate) mod settlement;
pub mod booking;
pub(crate) mod billing;
pub(crate) mod purchase;
pub(crate) mod doubtful;
mod texts;

use crate::effects::outbound::ORDER;
use crate::effects::{Effects, OutboundMessage};
use crate::inputs::event::check_timestamp;
use crate::inputs::{Trigger, Turn, find_template};
use crate::measurement::MeasurementMut;
use crate::offers::OffersMut;
use crate::policy::PolicyMut;
use crate::policy::blocklists::NO_ADDRESS;
use crate::policy::holds::order_hold_attributes;
use crate::profile::ProfileMut;
use crate::profile::event::to_value;
use crate::profile::journey_inputs::JourneyInputs;
use crate::sending::dispatch_report::{DispatchReport, DispatchResult, truncate_error};
use crate::sending::{SendingMut, at_most_once};
use crate::state::area::area;
use crate::state::orders::order::BillingWithOrders;
use crate::state::sending::parking::{Lane, Place, ProbeGroup};
use crate::state::{
    AcceptedTerms, Attempts, Customer, JourneyInstance, JourneyRef, Order, OrderBound, OrderState, Retried,
    Section, Target, WaitReason,
};
use playbook::base::command_error::CommandError;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::origin::Origin;
use playbook::offer::Offer;
use playbook::orders::DoneWhen;
use playbook::rules::PastResponse;
use playbook::{Adapter, Name, RuleInputs, Scalar, TagNumber, TagValue, Timestamp, Value};

area! {
    as_orders: OrdersMut
    changes {
        billing_mut: billing as Section<BillingWithOrders>,
    }
    calls {
        as_sending: SendingMut,
        as_measurement: MeasurementMut,
        as_offers: OffersMut,
        as_policy: PolicyMut,
        as_profile: ProfileMut,
    }
}

/// A fulfilment system's report of an order's result.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct OrderReport {
    /// The order's key.
    pub order_id: String,
    /// True if the order succeeded, false if it failed.
    pub is_done: bool,
    /// The system's failure message.
    pub reason: Option<String>,
    /// The time of the result. Defaults to the time of arrival.
    pub at: Option<Timestamp>,
    /// A code for the customer, such as a voucher code or an activation key.
    #[serde(default)]
    pub code: Option<String>,
}

/// An order, as returned to the caller who reported the acceptance.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct OrderReceipt {
    /// The order's key.
    pub order_id: Name,
    /// The id of the order's template in the playbook.
    pub order: Name,
    pub state: OrderState,
    /// The reason why the order failed or has not been sent yet.
    pub reason: Option<Name>,
    /// A code for the customer, such as a voucher code.
    #[serde(default)]
    pub code: Option<Name>,
}

impl From<&Order> for OrderReceipt {
    fn from(order: &Order) -> Self {
        OrderReceipt {
            order_id: Name::clone(&order.key),
            order: Name::clone(&order.order),
            state: order.state,
            reason: order.description(),
            code: order.code.clone(),
        }
    }
}

/// The acceptance or journey step that places an order.
pub(crate) struct OrderCause<'a> {
    /// The seed of the order's idempotency key.
    pub key: String,
    pub terms: Option<&'a AcceptedTerms>,
    pub origin: Option<Origin>,
    pub trigger: Trigger,
    /// The journey that places the order.
    pub journey: Option<JourneyRef>,
    /// Data from the events that triggered the order.
    pub event: &'a [(Name, Value)],
    /// The target reached, if the offer was accepted through events.
    pub target: Option<&'a Target>,
    /// Whether the order fulfils the acceptance in `terms`, rather than following it.
    pub fulfils_sale: bool,
    /// The instance that places the order, or those that are making its offer.
    pub instances: Vec<&'a JourneyInstance>,
}

impl OrdersMut<'_> {
    /// Adds an order, to be sent at the end of the turn.
    pub(crate) fn place_order(&mut self, order: Order, effects: &mut Effects) {
        if let Some(at) = order.account.as_ref().and_then(|account| account.counted_at) {
            self.billing_mut().ledger.limit_uses.entry(Name::clone(&order.order)).or_default().push(at);
        }
        effects.orders.push(order.clone());
        self.billing_mut().orders.add(order);
    }

    /// Dispatches due orders and ends expired ones. Returns false if none is due, and none has a new result.
    pub(crate) fn attempt_due_orders(&mut self, turn: Turn<'_>, effects: &mut Effects) -> bool {
        let is_due = |order: &&Order| order.next_at.is_some_and(|at| at <= turn.now);
        let due: Vec<Name> =
            self.orders().all().iter().filter(is_due).map(|order| Name::clone(&order.key)).collect();
        if due.is_empty() && !self.orders().all().iter().any(Order::has_new_result) {
            return false;
        }

        effects.changed = true;
        for key in due {
            self.process_due_order(&key, turn, effects);
        }
        true
    }

    pub(crate) fn unpark_orders(&mut self, place: &Place, turn: Turn<'_>, effects: &mut Effects) {
        let parked =
            self.orders().all().iter().filter(|order| order.place().is_some_and(|(own, _)| own == *place));
        for key in Vec::from_iter(parked.map(|order| Name::clone(&order.key))) {
            let Some(order) = self.billing_mut().orders.get_mut(&key) else { continue };
            order.update_attempts(|attempts| attempts.unpark(turn.now));
            effects.changed = true;
        }
    }

    /// Makes a journey instance await the order.
    pub(crate) fn assign_to_journey(&mut self, key: &str, instance: JourneyRef) {
        if let Some(order) = self.billing_mut().orders.get_mut(key) {
            order.journey = Some(instance);
        }
    }

    /// Makes the order the one that fulfils the sale with this index.
    pub(crate) fn assign_to_sale(&mut self, order: &Order, sale_ix: usize, turn: Turn<'_>) {
        self.billing_mut().ledger.sales[sale_ix].order = Some(Name::clone(&order.key));
        let sale = self.billing.ledger.sales[sale_ix].clone();
        self.update_holding(&sale, true, turn);
    }

    fn process_due_order(&mut self, key: &Name, turn: Turn<'_>, effects: &mut Effects) {
        let Some(order) = self.billing_mut().orders.get_mut(key) else { return };
        let adapter = turn.active.playbook.adapter(&order.channel);

        if order.state == OrderState::Waiting
            && order.update_attempts(|attempts| attempts.await_result(key, turn))
        {
            return;
        }

        // Without a result, the system may have fulfilled the order.
        order.update_attempts(Attempts::time_out);
        order.is_doubtful |= order.state == OrderState::Taken;

        if let Some(adapter) = adapter
            && order.state == OrderState::Waiting
            && order.wait_if_paused(adapter, turn)
        {
            return;
        }

        let reason = match (order.state, adapter) {
            (OrderState::Taken, _) => "no result was reported in time".to_owned(),
            (_, None) => format!("channel {} has no adapter any more", order.channel),
            (_, Some(adapter)) if order.is_doubtful && adapter.is_at_most_once() => {
                at_most_once::detail(order.reason.as_deref())
            }
            _ if order.attempts().has_expired(turn.now) => {
                let last_error = order.description().unwrap_or("no response was received".into());
                format!("it was not accepted in time; {last_error}")
            }
            (_, Some(adapter)) => return self.dispatch_order(key, adapter, turn, effects),
        };
        order.settle(OrderState::Failed, Some(reason.into()), turn.now);
        effects.orders.push(order.clone());
    }

    fn dispatch_order(&mut self, key: &str, adapter: &Adapter, turn: Turn<'_>, effects: &mut Effects) {
        let playbook = &turn.active.playbook;
        let customer = self.id.clone();
        let address =
            self.orders().get(key).and_then(|order| self.address(&order.channel, playbook, turn.now));
        let Some(order) = self.billing_mut().orders.get_mut(key) else { return };
        let channel = Name::clone(&order.channel);
        let admit =
            |attempts: &mut Attempts| attempts.admit(key, &channel, Lane::Service, ProbeGroup::Orders, turn);
        let Some(admission) = order.update_attempts(admit) else { return };
        order.update_attempts(|attempts| attempts.start(key, &admission, adapter, turn.now));

        if address.is_none() && playbook.address_source(&order.channel).is_some() {
            // Retry later, since the address may still be supplied.
            let report = DispatchReport {
                contact_id: key.to_owned(),
                attempt: order.attempts,
                result: DispatchResult::NotSent { reason: NO_ADDRESS.into(), not_before: None },
                at: turn.now,
                returned: None,
            };
            return order.record_result(&report, turn);
        }

        let journey = order.journey.as_ref().map(|instance| &instance.journey);
        effects.dispatches.push(OutboundMessage {
            channel,
            purpose: ORDER.into(),
            offer: Name::clone(order.offer.as_ref().or(journey).unwrap_or(&order.order)),
            line: order.line.clone(),
            to: address.map(|address| address.for_gateway()),
            order: Some(Box::new(order.clone())),
            ..OutboundMessage::from_attempt(customer, key, &order.attempts(), admission, adapter, turn.now)
        });
    }

    /// Records the result of an attempt to send an order. Returns whether it was current; `None` if the report is not for an order.
    pub(crate) fn on_order_dispatched(
        &mut self,
        report: &DispatchReport,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<bool> {
        let existing = self.orders().get(&report.contact_id)?;

        let is_current = report.attempt == existing.attempts || report.result == DispatchResult::Sent;
        if existing.state != OrderState::Waiting || !is_current {
            return Some(false);
        }

        let order = self.billing_mut().orders.get_mut(&report.contact_id)?;
        let is_at_most_once = at_most_once::applies(&turn.active.playbook, &order.channel);
        // The claim marked the order as doubtful; the actual result replaces that.
        order.is_doubtful &= !is_at_most_once;
        order.record_result(report, turn);
        if is_at_most_once && order.is_doubtful {
            // Fail the order in this turn.
            order.next_at = Some(turn.now);
        }

        effects.changed = true;
        if order.state != OrderState::Waiting {
            effects.orders.push(order.clone());
        }
        Some(true)
    }

    /// Records an order's result. The latest timestamp wins, regardless of arrival order; a report without one counts only if
    /// none is known.
    /// Returns whether its state changed, and the order afterwards.
    pub(crate) fn on_order_reported(
        &mut self,
        report: &OrderReport,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<(bool, OrderReceipt), CommandError> {
        let at = report.at.unwrap_or(turn.now);
        check_timestamp("at", at, turn.now)?;
        let Some(existing) = self.orders().get(&report.order_id) else {
            return Err(CommandError::new(
                "unknown_order",
                format!("this customer has no order {}", report.order_id),
            ));
        };
        let is_newer =
            existing.reported_at.is_none_or(|previous_at| report.at.is_some_and(|at| at > previous_at));
        let state = if report.is_done { OrderState::Done } else { OrderState::Failed };
        let confirms_failure = !report.is_done && existing.is_doubtful;
        let applied = is_newer && (existing.state != state || confirms_failure);
        if !is_newer {
            return Ok((false, existing.into()));
        }

        let order = self.billing_mut().orders.get_mut(&report.order_id).expect("the order was found above");
        order.settle(state, report.reason.as_deref().map(truncate_error), at);
        order.reported_at = Some(at);
        if let Some(account) = &mut order.account {
            account.has_new_result |= applied;
        }
        order.is_doubtful = false;
        order.code = report.code.as_deref().map(Name::from).or(order.code.take()).filter(|_| report.is_done);
        effects.changed = true;

        if applied {
            effects.orders.push(order.clone());
        }
        Ok((applied, (&*order).into()))
    }
}

impl Customer {
    /// Builds an order, which has already failed if it exceeds a bound. Returns `None` if its template is unknown.
    pub(crate) fn prepare_order(&self, order: &Name, cause: OrderCause<'_>, turn: Turn<'_>) -> Option<Order> {
        let playbook = &turn.active.playbook;
        let offer_id = cause.terms.map(|terms| &terms.offer);
        let template = find_template(order, offer_id, turn)?;
        let customer_inputs = JourneyInputs::for_purpose("service", self, None, turn);
        let offer = offer_id.and_then(|id| turn.active.offer_or_removed(id));
        let target = cause.target.or_else(|| self.targets.find(offer_id?, &cause.terms?.decision_id));
        let promise = target.and_then(|target| self.promises.find(&target.offer, &target.decision_id));
        let mut inputs = OrderInputs { customer_inputs, cause: &cause, offer, target, reward: None };
        // The target may be older than the offer's `reward`.
        let unpromised = || offer?.accepted_by()?.reward.as_ref()?.value(&inputs);
        inputs.reward = promise.and_then(|promise| promise.reward).or_else(unpromised);
        let cost = template.cost.as_ref().and_then(|formula| formula.value(&inputs));
        let mut account = self.open_account(order, template, cost, &cause, turn);
        let exceeded = account.exceeded;
        let field = |(field, formula): &(Name, _)| {
            let formula: &playbook::Formula = formula;
            Some((Name::clone(field), to_value(formula.scalar(&inputs)?)))
        };
        // Omit missing values; the fulfilment system decides whether they are required.
        let data: Vec<(Name, Value)> = template.data.iter().filter_map(field).collect();
        account.texts = texts::prepare((order, template), offer, &data, &cause);
        let adapter = playbook.adapter(&template.to);
        let timeout_ms = adapter.map_or(CONTACT_TTL_MS, |adapter| adapter.give_up_after_ms);
        let key = xxhash_rust::xxh3::xxh3_128(format!("{}\n{order}", cause.key).as_bytes());
        let mut order = Order {
            key: format!("o-{key:032x}").into(),
            order: Name::clone(order),
            channel: Name::clone(&template.to),
            offer: offer_id.cloned(),
            decision_id: cause.terms.map(|terms| Name::clone(&terms.decision_id)),
            journey: cause.journey,
            line: cause.terms.and_then(|terms| terms.line.clone()),
            data,
            created_at: turn.now,
            state: OrderState::Waiting,
            changed_at: turn.now,
            reason: None,
            code: None,
            attempts: 0,
            next_at: Some(turn.now),
            give_up_at: turn.now.plus_ms(timeout_ms),
            report_within_ms: match template.done_when {
                DoneWhen::Accepted => None,
                DoneWhen::Reported { within_ms } => Some(within_ms),
            },
            reported_at: None,
            is_doubtful: false,
            account: Some(Box::new(account)),
            status: None,
        };
        if let Some(bound) = exceeded {
            order.settle(OrderState::Failed, Some(bound.detail().into()), turn.now);
        }
        Some(order)
    }
}

impl Order {
    /// The bound that made the order fail as it was placed.
    pub(crate) fn exceeded_bound(&self) -> Option<OrderBound> {
        self.account.as_ref()?.exceeded
    }

    fn has_new_result(&self) -> bool {
        self.account.as_ref().is_some_and(|account| account.has_new_result)
    }

    /// Returns whether a hold stops the order. Its time for attempts starts again when the hold ends.
    fn wait_if_paused(&mut self, adapter: &Adapter, turn: Turn<'_>) -> bool {
        let hold = turn.active.holds.find_blocking_order(&order_hold_attributes(self, &turn.active.playbook));
        if hold.is_some() || self.is_paused() {
            let next_at = hold.map_or(turn.now, |hold| hold.next_check_at(&self.key, turn.now));
            self.give_up_at = next_at.plus_ms(adapter.give_up_after_ms);
            self.update_attempts(|attempts| {
                attempts.wait(WaitReason::Held, next_at);
                attempts.last_error = hold.map(|hold| hold.description().into());
            });
        }
        if let Some(account) = &mut self.account {
            account.is_paused = hold.is_some();
        }
        hold.is_some()
    }

    fn record_result(&mut self, report: &DispatchReport, turn: Turn<'_>) {
        let result = &report.result;
        let now = turn.now;
        self.update_attempts(|attempts| attempts.record(report, turn));

        match (result, self.report_within_ms) {
            (DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. }, _) => {}
            (DispatchResult::Sent, None) => self.settle(OrderState::Done, None, now),
            (DispatchResult::Sent, Some(within_ms)) => {
                self.state = OrderState::Taken;
                self.changed_at = now;
                (self.reason, self.status) = (None, None);
                self.next_at = Some(now.plus_ms(within_ms));
                self.data.clear();
            }
            (DispatchResult::Refused { reason }, _) => {
                let reason = truncate_error(&format!("it was refused: {reason}"));
                self.settle(OrderState::Failed, Some(reason), now);
            }
        }
    }
}

/// The inputs of an order's data formulas: the customer, the accepted offer, and the journey's events.
struct OrderInputs<'a> {
    customer_inputs: JourneyInputs<'a>,
    cause: &'a OrderCause<'a>,
    offer: Option<&'a Offer>,
    target: Option<&'a Target>,
    reward: Option<f64>,
}

impl RuleInputs for OrderInputs<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.customer_inputs.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let cause = self.cause;
        match path {
            "channel" => cause.terms?.channel.as_deref().map(Scalar::Name),
            "line" => cause.terms?.line.as_deref().map(Scalar::Text),
            "price" => cause.terms?.price.map(Scalar::Number),
            "offer" => Some(Scalar::Name(&cause.terms?.offer)),
            "volume" if let Some(plan) = &cause.terms?.plan => Some(Scalar::Number(plan.volume)),
            "unit" => Some(Scalar::Text(&cause.terms?.plan.as_ref()?.unit)),
            "valid_to" => Some(Scalar::Time(cause.terms?.plan.as_ref()?.valid_to)),
            "sum" => self.target.map(|target| Scalar::Number(target.sum())),
            "target" => self.target.map(|target| Scalar::Number(target.at_least)),
            "reward" => self.reward.map(Scalar::Number),
            "journey" => {
                let offering = || cause.instances.first().map(|instance| &instance.journey);
                cause
                    .journey
                    .as_ref()
                    .map(|placing| &placing.journey)
                    .or_else(offering)
                    .map(|id| Scalar::Text(id))
            }
            _ => {
                let offer = self.offer?;
                offer.field(path).map(Scalar::Name).or_else(|| offer.fixed_term(path).map(Scalar::Number))
            }
        }
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        let (_, value) = self.cause.event.iter().find(|(field, _)| **field == *path)?;
        Scalar::from_value(value)
    }

    fn event_time(&self) -> Option<Timestamp> {
        Some(self.cause.trigger.at)
    }

    fn owns(&self, product: &str) -> bool {
        self.customer_inputs.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.customer_inputs.responded(past)
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        self.customer_inputs.zone()
    }

    fn now(&self) -> Timestamp {
        self.customer_inputs.now()
    }
}
