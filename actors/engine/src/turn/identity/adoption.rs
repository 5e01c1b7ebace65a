//! Joins the journeys and the queued messages of two customers, so that nothing is sent twice, whichever of them survives.
//!
//! For the way back, see [`super::handback`].

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::state::journey::MERGED;
use crate::state::profile::merges::{DisplacedInstance, MergeSide, MergedWork, Rival, SendProgress, WorkId};
use crate::state::{
    Customer, DeferredRequest, JourneyInstance, JourneyRef, NotSentCode, Order, UnsentMessage, WaitingMessage,
};
use playbook::base::msgpack;
use playbook::base::origin::Origin;
use xxhash_rust::xxh3::xxh3_64;

impl Customer {
    /// Adopts the instances of `other`, and cancels the messages that either has too many.
    ///
    /// Call it before the outboxes are joined: afterwards, the messages of two instances that look alike can't be told apart.
    pub(super) fn adopt_work(
        &mut self,
        other: &mut Customer,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> MergedWork {
        let queues = [self.queue_state(), other.queue_state()];
        let adopted_orders = other.journey_order_ids();
        let displaced = self.displace_duplicates(other, turn, effects);
        self.cancel_duplicate_rounds(other, turn, effects);
        self.count_waiting(&queues[0], turn.now, effects);
        other.count_waiting(&queues[1], turn.now, effects);

        let instances = other.active_instances();
        let own = if instances.is_empty() {
            Vec::new()
        } else {
            [self.message_ids(), self.journey_order_ids()].concat()
        };
        self.journeys.running.extend(other.journeys.running().cloned());
        self.journeys.absorb_history(&other.journeys);

        let adopted = [other.message_ids(), adopted_orders].concat();
        MergedWork { instances, displaced, adopted, own, ..MergedWork::default() }
    }

    /// Ends instances of either customer, until all others can run side by side.
    fn displace_duplicates(
        &mut self,
        other: &mut Customer,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<DisplacedInstance> {
        let repeats = |owner: &Customer, partner: &Customer| {
            Vec::from_iter(
                owner
                    .journeys
                    .running()
                    .filter(|instance| partner.has_finished_like(instance, turn))
                    .cloned(),
            )
        };
        let [own_repeats, other_repeats] = [repeats(self, other), repeats(other, self)];
        let mut displaced = Vec::new();
        for instance in own_repeats {
            displaced.push(self.displace(instance, MergeSide::Survivor, None, turn, effects));
        }
        for instance in other_repeats {
            displaced.push(other.displace(instance, MergeSide::Merged, None, turn, effects));
        }

        for theirs in other.journeys.running.clone() {
            let Some(ours) = self.journeys.running().find(|ours| ours.is_same_instance(&theirs)).cloned()
            else {
                continue;
            };
            // The step counts of two versions can't be compared.
            if ours.version == theirs.version && other.progress(&theirs) > self.progress(&ours) {
                let rival = other.as_rival(&theirs, &ours);
                displaced.push(self.displace(ours, MergeSide::Survivor, Some(rival), turn, effects));
            } else {
                let rival = self.as_rival(&ours, &theirs);
                displaced.push(other.displace(theirs, MergeSide::Merged, Some(rival), turn, effects));
            }
        }

        let mut joined = (*self.journeys).clone();
        for theirs in other.journeys.running.clone() {
            if joined.admits(&theirs) {
                joined.running.push(theirs);
            } else {
                displaced.push(other.displace(theirs, MergeSide::Merged, None, turn, effects));
            }
        }
        displaced
    }

    fn as_rival(&self, kept: &JourneyInstance, displaced: &JourneyInstance) -> Rival {
        Rival {
            instance: kept.into(),
            progress: self.progress(kept),
            has_same_data: kept.has_same_data(displaced),
        }
    }

    fn displace(
        &mut self,
        instance: JourneyInstance,
        owner: MergeSide,
        rival: Option<Rival>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> DisplacedInstance {
        let own = [JourneyRef::from(&instance)];
        let mut requests = Vec::from_iter(
            self.outbox.deferred().filter(|deferred| self.is_request_of(deferred, &own)).cloned(),
        );
        let earlier = self.outbox.unsent().to_vec();
        let detail = "a merge of two customers ended its journey";
        self.as_journeys().cancel_exited_messages(&instance, detail, turn, effects);

        let is_cancelled = |unsent: &&UnsentMessage| !unsent.doubtful && !earlier.contains(unsent);
        let cancelled = Vec::from_iter(self.outbox.unsent().iter().filter(is_cancelled).cloned());
        let were_queued = cancelled.iter().filter(|unsent| unsent.contact_id.is_some());
        requests.extend(were_queued.filter_map(|unsent| self.request_again(unsent, turn)));

        self.journeys.running.retain(|running| JourneyRef::from(running) != own[0]);
        self.journeys.end_unfinished(instance.clone(), MERGED);
        DisplacedInstance { instance, owner, rival, cancelled, requests }
    }

    /// Of two messages of a run's round, keeps the one that has come further.
    fn cancel_duplicate_rounds(&mut self, other: &mut Customer, turn: Turn<'_>, effects: &mut Effects) {
        for round in [self.waiting_rounds(), other.waiting_rounds()].concat() {
            if let Some((ours, theirs)) = self.round_progress(&round).zip(other.round_progress(&round)) {
                let behind = if theirs > ours { &mut *self } else { &mut *other };
                behind.cancel_round(&round, turn, effects);
            }
        }
    }

    fn waiting_rounds(&self) -> Vec<Origin> {
        let queued = self
            .outbox
            .waiting()
            .filter_map(|message| self.contacts.get(&message.contact_id)?.origin.clone());
        let deferred = self.outbox.deferred().map(|deferred| deferred.request.origin());
        queued.chain(deferred).filter(|origin| matches!(origin, Origin::Campaign(_))).collect()
    }

    /// `None` if the round has no message for this customer, or has given it up.
    fn round_progress(&self, round: &Origin) -> Option<SendProgress> {
        let contacts = self
            .contacts
            .iter()
            .filter(|contact| contact.origin.as_ref() == Some(round) && contact.holds_slot());
        let messages = contacts.map(|contact| {
            let waiting = self.outbox.message(&contact.id).filter(|_| contact.sent_at.is_none());
            waiting.map_or(SendProgress::Sent, WaitingMessage::progress)
        });
        let is_deferred = self.outbox.deferred().any(|deferred| deferred.request.origin() == *round);
        messages.chain(is_deferred.then_some(SendProgress::Deferred)).max()
    }

    fn cancel_round(&mut self, round: &Origin, turn: Turn<'_>, effects: &mut Effects) {
        let detail = "the customer was merged with one who has a message of the same round";
        let is_of_round =
            |id: &String| self.contacts.get(id).is_some_and(|contact| contact.origin.as_ref() == Some(round));
        let contact_ids = Vec::from_iter(
            self.outbox.waiting().map(|message| message.contact_id.clone()).filter(is_of_round),
        );
        let is_selected = |deferred: &DeferredRequest| deferred.request.origin() == *round;
        self.as_sending().cancel_messages(
            &contact_ids,
            &is_selected,
            NotSentCode::Merged,
            detail,
            turn,
            effects,
        );
    }

    fn message_ids(&self) -> Vec<WorkId> {
        self.outbox.waiting().map(WorkId::from).chain(self.outbox.deferred().map(WorkId::from)).collect()
    }

    /// The orders of the running instances.
    fn journey_order_ids(&self) -> Vec<WorkId> {
        let is_running = |order: &&Order| {
            order.journey.as_ref().is_some_and(|instance| self.journeys.find(instance).is_some())
        };
        self.orders().all().iter().filter(is_running).map(WorkId::from).collect()
    }
}

impl From<&WaitingMessage> for WorkId {
    fn from(message: &WaitingMessage) -> Self {
        WorkId(xxh3_64(message.contact_id.as_bytes()))
    }
}

/// By the fields that stay when it is deferred again.
impl From<&DeferredRequest> for WorkId {
    fn from(deferred: &DeferredRequest) -> Self {
        let DeferredRequest { request, since, message, .. } = deferred;
        let text = message.as_ref().map(|message| (&message.key, &message.step));
        WorkId(xxh3_64(&msgpack::to_vec(&(since, request.contact_key, request.origin(), text))))
    }
}

impl From<&Order> for WorkId {
    fn from(order: &Order) -> Self {
        WorkId(xxh3_64(order.key.as_bytes()))
    }
}
