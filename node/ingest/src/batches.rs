//! Sends commands in batches: concurrently across customers, in order for each. The caller interprets the replies.

use engine::turn::{Command, Reply};
use futures_util::{StreamExt, stream};
use node_runtime::call_error::{Applied, CallError};
use node_web::Core;
use playbook::base::customer_id::CustomerId;

/// Customers per batch, who share one store commit.
const CUSTOMERS_PER_BATCH: usize = 256;
/// A stream has a batch in flight for every two threads, and at least this many: one runs its turns while the previous one is written.
const BATCHES_IN_FLIGHT_MIN: usize = 2;

/// An ordered queue of commands for one customer.
pub trait CommandQueue {
    fn customer(&self) -> &CustomerId;
    /// The next command. Called only after all earlier ones have a reply.
    fn next(&mut self) -> Option<Command>;
    /// Receives the reply to the command that [`CommandQueue::next`] returned last.
    fn record_reply(&mut self, reply: Result<Reply, CallError>);
}

/// Sends every command of every queue, and passes each drained queue to `on_finished`. Returns how many customers were created.
pub async fn run_queues<Q: CommandQueue>(
    core: &Core,
    queues: Vec<Q>,
    earlier: Applied,
    mut on_finished: impl FnMut(Q),
) -> u64 {
    let mut queues = queues.into_iter();
    let batches = std::iter::from_fn(|| {
        let batch: Vec<Q> = queues.by_ref().take(CUSTOMERS_PER_BATCH).collect();
        (!batch.is_empty()).then_some(batch)
    });
    let batches: Vec<_> = batches.map(|batch| run_batch(core, batch, earlier)).collect();
    let in_flight_max = (core.options.thread_count / 2).max(BATCHES_IN_FLIGHT_MIN);
    let mut results = stream::iter(batches).buffer_unordered(in_flight_max);
    let mut created = 0;
    while let Some((batch, batch_created)) = results.next().await {
        created += batch_created;
        batch.into_iter().for_each(&mut on_finished);
    }
    created
}

/// Like [`run_queues`], for commands that are each sent whether or not the earlier ones failed. A command has a label, such as its
/// index in the request, which `on_reply` receives with the reply.
pub async fn run_commands<L, I: Iterator<Item = (L, Command)>>(
    core: &Core,
    by_customer: impl Iterator<Item = (CustomerId, I)>,
    earlier: Applied,
    mut on_reply: impl FnMut(&CustomerId, L, Result<Reply, CallError>),
) -> u64 {
    let queues = by_customer.map(|(customer, waiting)| LabelledQueue {
        customer,
        waiting,
        sent: None,
        replies: Vec::new(),
    });
    let on_finished = |LabelledQueue { customer, replies, .. }: LabelledQueue<L, I>| {
        for (label, reply) in replies {
            on_reply(&customer, label, reply);
        }
    };
    run_queues(core, queues.collect(), earlier, on_finished).await
}

struct LabelledQueue<L, I> {
    customer: CustomerId,
    waiting: I,
    /// The label of the command that has no reply yet.
    sent: Option<L>,
    replies: Vec<(L, Result<Reply, CallError>)>,
}

impl<L, I: Iterator<Item = (L, Command)>> CommandQueue for LabelledQueue<L, I> {
    fn customer(&self) -> &CustomerId {
        &self.customer
    }

    fn next(&mut self) -> Option<Command> {
        let (label, command) = self.waiting.next()?;
        self.sent = Some(label);
        Some(command)
    }

    fn record_reply(&mut self, reply: Result<Reply, CallError>) {
        self.replies.extend(self.sent.take().map(|label| (label, reply)));
    }
}

/// Sends the first command of each queue together, then the second of each queue that has one, and so on.
async fn run_batch<Q: CommandQueue>(core: &Core, mut queues: Vec<Q>, earlier: Applied) -> (Vec<Q>, u64) {
    let mut created = 0;
    loop {
        let next = |(ix, queue): (usize, &mut Q)| Some((ix, (queue.customer().clone(), queue.next()?)));
        let (queue_ixs, calls): (Vec<usize>, Vec<_>) = queues.iter_mut().enumerate().filter_map(next).unzip();
        if calls.is_empty() {
            return (queues, created);
        }
        let responses = core.router.call_batch(calls, earlier).await;
        for (ix, response) in queue_ixs.into_iter().zip(responses) {
            created += u64::from(response.as_ref().is_ok_and(|response| response.is_new_customer));
            queues[ix].record_reply(response.map(|response| response.reply));
        }
    }
}
