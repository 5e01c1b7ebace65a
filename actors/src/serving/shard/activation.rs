//! The call queues of the customers being served.
//!
//! Idle customers have no queue; see [`super::passivation`].

use crate::serving::call::CustomerCall;
use crate::serving::shard::QueuedCall;
use playbook::base::customer_id::CustomerId;
use std::collections::{HashMap, VecDeque};

/// Places in a full queue that are kept for opt-outs and erasures.
const PRIVACY_RESERVE: usize = 16;

/// The call queue of each active customer.
pub(crate) struct Activations {
    queues: HashMap<CustomerId, VecDeque<QueuedCall>>,
    waiting_per_customer_max: usize,
}

/// The result of enqueuing a call.
pub(crate) enum EnqueueOutcome {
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

    /// Appends a call to its customer's queue. If the customer was idle, returns the call to be run at once.
    pub fn enqueue(&mut self, queued: QueuedCall) -> EnqueueOutcome {
        let reserve = if queued.call.command.may_protect_privacy() { PRIVACY_RESERVE } else { 0 };
        match self.queues.get_mut(&queued.call.customer) {
            Some(queue) if queue.len() >= self.waiting_per_customer_max + reserve => {
                EnqueueOutcome::Refused(queued)
            }
            Some(queue) => {
                queue.push_back(queued);
                EnqueueOutcome::Queued
            }
            None => {
                self.queues.insert(queued.call.customer.clone(), VecDeque::new());
                EnqueueOutcome::First(queued)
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

    /// The customer's queued calls, oldest first.
    pub fn queued_calls(&self, customer: &CustomerId) -> impl Iterator<Item = &CustomerCall> {
        self.queues.get(customer).into_iter().flatten().map(|queued| &queued.call)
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
    pub fn is_active(&self, customer: &str) -> bool {
        self.queues.contains_key(customer)
    }
}
