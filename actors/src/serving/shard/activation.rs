//! The call queues of the customers being served.
//!
//! Idle customers have no queue; see [`super::passivation`].

use crate::serving::call::CustomerCall;
use crate::serving::shard::QueuedCall;
use playbook::base::customer_id::CustomerId;
use std::collections::{HashMap, VecDeque};

/// The customers being served, and what waits for each.
pub(crate) struct Activations {
    queues: HashMap<CustomerId, VecDeque<QueuedCall>>,
    waiting_per_customer_max: usize,
}

/// What became of a call that arrived.
pub(crate) enum ArrivalOutcome {
    /// The customer was idle: the caller must serve it, starting with this call.
    First(QueuedCall),
    /// The customer is being served; the call waits.
    Queued,
    /// The queue is full.
    Refused(QueuedCall),
}

impl Activations {
    pub fn new(waiting_per_customer_max: usize) -> Self {
        Activations { queues: HashMap::new(), waiting_per_customer_max }
    }

    /// Puts a call at the end of its customer's queue. The first call of an idle customer need not stand in it.
    pub fn arrive(&mut self, waiting: QueuedCall) -> ArrivalOutcome {
        match self.queues.get_mut(&waiting.call.customer) {
            Some(queue) if queue.len() >= self.waiting_per_customer_max => ArrivalOutcome::Refused(waiting),
            Some(queue) => {
                queue.push_back(waiting);
                ArrivalOutcome::Queued
            }
            None => {
                self.queues.insert(waiting.call.customer.clone(), VecDeque::new());
                ArrivalOutcome::First(waiting)
            }
        }
    }

    /// The next call of a customer; the customer becomes idle when there is none.
    pub fn next(&mut self, customer: &CustomerId) -> Option<QueuedCall> {
        let next = self.queues.get_mut(customer)?.pop_front();
        if next.is_none() {
            self.queues.remove(customer);
        }
        next
    }

    /// The calls that wait for a customer, in their order.
    pub fn waiting(&self, customer: &CustomerId) -> impl Iterator<Item = &CustomerCall> {
        self.queues.get(customer).into_iter().flatten().map(|waiting| &waiting.call)
    }

    /// Dequeues `count` calls. The customer stays active.
    pub fn take_first(&mut self, customer: &CustomerId, count: usize) -> Vec<QueuedCall> {
        self.queues.get_mut(customer).map(|queue| queue.drain(..count).collect()).unwrap_or_default()
    }

    /// Dequeues all calls. The customer stays active.
    pub fn take_all(&mut self, customer: &CustomerId) -> VecDeque<QueuedCall> {
        self.queues.get_mut(customer).map(std::mem::take).unwrap_or_default()
    }

    /// Whether the customer is being served.
    pub fn is_served(&self, customer: &str) -> bool {
        self.queues.contains_key(customer)
    }
}
