//! Sends commands in batches: concurrently across customers, in order for each. The caller interprets the replies.

use engine::command::{Command, Reply};
use futures_util::{StreamExt, stream};
use node_runtime::call_error::CallError;
use node_web::Core;
use playbook::base::customer_id::CustomerId;

/// Customers of one batch: as many share a commit of the store.
const CUSTOMERS_PER_BATCH: usize = 256;
/// Batches under way for one stream: while one is on its way to disk, the next one takes its turns.
const BATCHES_IN_PARALLEL: usize = 2;

/// A customer's commands, one after the other.
pub trait CommandQueue {
    fn customer(&self) -> &CustomerId;
    /// The next command, when all before it are answered.
    fn next(&mut self) -> Option<Command>;
    /// Takes the answer to the command that [`CommandQueue::next`] gave last.
    fn take_answer(&mut self, answer: Result<Reply, CallError>);
}

/// Sends every command of every queue. `finished` takes each queue that is through. Returns how many customers were created.
pub async fn run_queues<Q: CommandQueue>(core: &Core, queues: Vec<Q>, mut finished: impl FnMut(Q)) -> u64 {
    let mut queues = queues.into_iter();
    let batches = std::iter::from_fn(|| {
        let batch: Vec<Q> = queues.by_ref().take(CUSTOMERS_PER_BATCH).collect();
        (!batch.is_empty()).then_some(batch)
    });
    let batches: Vec<_> = batches.map(|batch| run_batch(core, batch)).collect();
    let mut done = stream::iter(batches).buffer_unordered(BATCHES_IN_PARALLEL);
    let mut created = 0;
    while let Some((batch, more)) = done.next().await {
        created += more;
        batch.into_iter().for_each(&mut finished);
    }
    created
}

/// Sends the first command of each queue together, then the second of each queue that has one, and so on.
async fn run_batch<Q: CommandQueue>(core: &Core, mut queues: Vec<Q>) -> (Vec<Q>, u64) {
    let mut created = 0;
    loop {
        let next = |(ix, queue): (usize, &mut Q)| Some((ix, (queue.customer().clone(), queue.next()?)));
        let (asked, calls): (Vec<usize>, Vec<_>) = queues.iter_mut().enumerate().filter_map(next).unzip();
        if calls.is_empty() {
            return (queues, created);
        }
        let answers = core.router.call_batch(calls).await;
        for (ix, answer) in asked.into_iter().zip(answers) {
            created += u64::from(answer.as_ref().is_ok_and(|answer| answer.is_new_customer));
            queues[ix].take_answer(answer.map(|answer| answer.reply));
        }
    }
}
