//! Returns journey instances, messages and orders to their owners when a merge is undone.
//!
//! The survivor's release moves them into its record of the merge, in the turn that ends them there. The restored customer takes them
//! from that record, so however often the steps are repeated, each runs in one place.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::state::journey::{SENDING_DELAY_MS_MAX, UNMERGED};
use crate::state::orders::sales::Sale;
use crate::state::profile::merges::{DisplacedInstance, Merge, MergeSide, MergedWork, WorkId};
use crate::state::sending::attempts::Retried;
use crate::state::{
    Customer, DeferredRequest, DeliveryState, JourneyInstance, JourneyRef, Order, OrderState,
};
use playbook::Timestamp;
use playbook::base::limits::CONTACT_TTL_MS;

impl Customer {
    /// Removes the merged customer's work and resumes the displaced instances. Returns what the merged customer gets back, as an
    /// otherwise empty customer. `other_merges` are this customer's remaining ones.
    pub(super) fn release_work(
        &mut self,
        work: &MergedWork,
        merged_at: Timestamp,
        other_merges: &mut [Merge],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Customer {
        let mut displaced = work.displaced.clone();
        for later in other_merges.iter_mut().filter_map(|merge| merge.undo.work.as_mut()) {
            let is_merged_customers = |entry: &mut DisplacedInstance| {
                entry.owner == MergeSide::Survivor
                    && work.instances.contains(&JourneyRef::from(&entry.instance))
            };
            let entries = later.displaced.extract_if(.., is_merged_customers);
            displaced.extend(entries.map(|entry| DisplacedInstance { owner: MergeSide::Merged, ..entry }));
        }
        // While the rivals are still here.
        let resumed = Vec::from_iter(
            displaced.into_iter().filter_map(|entry| self.resumable(entry, merged_at, turn.now)),
        );

        let mut returned = Customer::new(&self.id);
        self.return_messages(work, &mut returned);
        let mut instances = work.instances.clone();
        instances.extend(
            resumed
                .iter()
                .filter(|entry| entry.owner == MergeSide::Merged)
                .map(|entry| JourneyRef::from(&entry.instance)),
        );
        let stranded = self.return_orders(work, &instances, merged_at, &mut returned);

        let is_adopted =
            |instance: &mut JourneyInstance| work.instances.contains(&JourneyRef::from(&*instance));
        for instance in Vec::from_iter(self.journeys.running.extract_if(.., is_adopted)) {
            // Otherwise the survivor could enter, and get those steps again.
            if instance.since >= merged_at {
                self.journeys.end_unfinished(instance.clone(), UNMERGED);
            }
            if !stranded.contains(&JourneyRef::from(&instance)) {
                returned.journeys.running.push(instance);
            }
        }

        for entry in resumed {
            let is_own = entry.owner == MergeSide::Survivor;
            let owner = if is_own { &mut *self } else { &mut returned };
            if owner.journeys.admits(&entry.instance)
                && (is_own || !stranded.contains(&JourneyRef::from(&entry.instance)))
            {
                owner.resume(entry.instance, entry.requests, turn, effects);
                for unsent in &entry.cancelled {
                    self.outbox.remove_unsent(unsent);
                    effects.emit(unsent.retraction(turn.now));
                }
            }
        }
        returned
    }

    /// Takes what [`Customer::release_work`] has set aside.
    pub(super) fn restore_work(&mut self, returned: &Customer) {
        returned.journeys.running().for_each(|instance| self.journeys.resume(instance.clone()));
        self.outbox.absorb(&returned.outbox);

        self.billing.orders.take_where(|order| returned.orders().get(&order.key).is_some());
        self.billing.orders.absorb(returned.orders());
        self.billing.ledger.sales.clone_from(&returned.billing.ledger.sales);
    }

    /// The instance as it goes on after the unmerge, or `None` if it stays ended.
    fn resumable(
        &self,
        entry: DisplacedInstance,
        merged_at: Timestamp,
        now: Timestamp,
    ) -> Option<DisplacedInstance> {
        let instance = &entry.instance;
        if self.journeys.has_exit_after(&instance.journey, instance.key.as_ref(), merged_at, now) {
            return None;
        }

        if let Some(rival) = &entry.rival {
            match self.journeys.find(&rival.instance) {
                Some(running) if rival.has_same_data && self.progress(running) > rival.progress => {
                    let instance = self.following(running, instance)?;
                    return Some(DisplacedInstance {
                        instance,
                        cancelled: Vec::new(),
                        requests: Vec::new(),
                        ..entry
                    });
                }
                Some(_) => {}
                None => {
                    // An exit, such as a payment, may have been meant for either.
                    let reason = self.journeys.last_like(instance).map(|past| &*past.reason);
                    if rival.has_same_data || matches!(reason, Some("exit_on" | "removed")) {
                        return None;
                    }
                }
            }
        }

        let is_outdated = instance.next_at().is_some_and(|at| now.since_ms(at) > SENDING_DELAY_MS_MAX);
        (!is_outdated).then_some(entry)
    }

    /// A displaced instance at the position of its rival, which has taken steps for both.
    fn following(&self, rival: &JourneyInstance, displaced: &JourneyInstance) -> Option<JourneyInstance> {
        // The copy would never learn the order's result, and take it for a failure.
        let rival_ref = JourneyRef::from(rival);
        let is_awaited = |order: &Order| {
            order.journey.as_ref() == Some(&rival_ref) && (order.is_open() || order.is_in_doubt())
        };
        if rival.sending.end_reason.is_some() || self.orders().all().iter().any(is_awaited) {
            return None;
        }

        let JourneyInstance { entered_at, entered_by, event, .. } = displaced.clone();
        Some(JourneyInstance { entered_at, entered_by, event, ..rival.clone() })
    }

    fn resume(
        &mut self,
        instance: JourneyInstance,
        requests: Vec<DeferredRequest>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let queue = self.queue_state();
        for request in requests {
            let give_up_at = request.give_up_at.max(turn.now.plus_ms(CONTACT_TTL_MS));
            self.outbox.defer(DeferredRequest { next_at: turn.now, give_up_at, ..request });
        }
        self.journeys.resume(instance);
        self.count_waiting(&queue, turn.now, effects);
    }

    /// A message in flight stays, because its result is reported to this customer.
    fn return_messages(&mut self, work: &MergedWork, returned: &mut Customer) {
        let messages = self.outbox.waiting().filter(|message| {
            message.state != DeliveryState::InFlight
                && work.returns(WorkId::from(*message), self.is_message_of(message, &work.instances))
        });
        for contact_id in Vec::from_iter(messages.map(|message| message.contact_id.clone())) {
            self.outbox.move_message(&contact_id, &mut returned.outbox);
        }

        let requests = self.outbox.deferred().filter(|deferred| {
            work.returns(WorkId::from(*deferred), self.is_request_of(deferred, &work.instances))
        });
        for request in Vec::from_iter(requests.cloned()) {
            // The merge has made one of two equal requests.
            if !work.own.contains(&WorkId::from(&request)) {
                self.outbox.take_requests(|deferred| *deferred == request);
            }
            returned.outbox.defer(request);
        }
    }

    /// Returns the instances with an open order that has to stay, because the other system knows it under this customer's id.
    fn return_orders(
        &mut self,
        work: &MergedWork,
        instances: &[JourneyRef],
        merged_at: Timestamp,
        returned: &mut Customer,
    ) -> Vec<JourneyRef> {
        let returns = |order: &Order| {
            let is_of_adopted =
                order.journey.as_ref().is_some_and(|instance| work.instances.contains(instance));
            work.returns(WorkId::from(order), is_of_adopted)
        };
        let can_move = |order: &Order| match order.state {
            OrderState::Waiting => order.stored_attempts().state == DeliveryState::NotSent,
            OrderState::Taken => order.changed_at <= merged_at,
            OrderState::Done | OrderState::Failed => false,
        };
        let moved = self.billing.orders.take_where(|order| returns(order) && can_move(order));

        let mut stranded = Vec::new();
        for order in self.orders().all().iter().filter(|order| returns(order)) {
            if order.is_open() {
                stranded.extend(order.journey.clone());
            } else {
                // The survivor accounts for late results.
                returned.billing.orders.add(Order { account: None, ..order.clone() });
            }
        }

        // Later order steps read the terms of a sale, also of one whose order stays.
        let is_theirs = |sale: &Sale| sale.journeys.iter().any(|instance| instances.contains(instance));
        let can_move =
            |sale: &Sale| sale.order.as_ref().is_none_or(|key| moved.iter().any(|order| order.key == *key));
        returned
            .billing
            .ledger
            .sales
            .extend(self.billing.ledger.sales.iter().filter(|sale| is_theirs(sale)).cloned());
        self.billing.ledger.sales.retain(|sale| !(is_theirs(sale) && can_move(sale)));

        moved.into_iter().for_each(|order| returned.billing.orders.add(order));
        stranded
    }
}

impl MergedWork {
    /// Whether a message or an order is the merged customer's.
    fn returns(&self, id: WorkId, is_of_adopted_instance: bool) -> bool {
        self.adopted.contains(&id) || is_of_adopted_instance && !self.own.contains(&id)
    }
}
