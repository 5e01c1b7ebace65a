//! Simulated clients. Each runs operations sequentially, and retries them with the same ids until they are acknowledged.

use crate::scenario::Scenario;
use std::collections::BTreeSet;
use tests::rng::Rng;

/// A customer's number.
pub type Key = u64;
/// An event, as a customer remembers it.
pub type Op = u64;

/// What a caller sends to a node, and one node to another.
#[derive(Clone, Debug, Default)]
pub struct Call {
    pub caller: usize,
    /// Distinguishes the attempts of one operation.
    pub attempt: u64,
    pub key: Key,
    /// The number of the event that happened; `None`: none has.
    pub op: Option<u64>,
    /// The request id under which a contact is wanted, if one is.
    pub contact: Option<String>,
    /// A contact whose delivery has failed, which releases its units.
    pub failure: Option<String>,
    /// Nodes that passed it on.
    pub hops: u8,
    /// The epoch by which it was passed on; 0: it was not.
    pub routed: u64,
}

/// What a customer showed after all that was asked for.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    /// The applied events, in order.
    pub list: Vec<Op>,
    /// How many it has counted.
    pub count: usize,
    pub contacts: BTreeSet<String>,
    /// Those of the contacts that have failed.
    pub failed: BTreeSet<String>,
    /// The contact that was promised.
    pub contact: Option<String>,
    /// The arm it was decided for.
    pub arm: Option<String>,
}

/// What a node says.
#[derive(Clone, Debug)]
pub enum Reply {
    /// Done, and this is the state.
    Done(Observation),
    /// Not done, or perhaps: ask again.
    Again,
}

/// Attempts at one thing before a caller leaves it and never knows.
const ATTEMPTS_MAX: u64 = 40;

pub struct Caller {
    number: usize,
    rng: Rng,
    done: u64,
    attempts: u64,
    key_count: u64,
    contact_percent: u64,
    failure_percent: u64,
    pause_max_ms: u64,
    /// What it is about to do, with what was acknowledged when it began.
    pub doing: Option<PendingOperation>,
    /// Looks at each customer once, at the end, and then is done.
    last_look: Option<Key>,
}

/// What was acknowledged of a customer when something began.
#[derive(Clone, Debug, Default)]
pub struct PriorKnowledge {
    pub contacts: BTreeSet<String>,
    /// A contact that nobody has reported as failed.
    pub open_contact: Option<String>,
}

/// Something a caller is doing.
#[derive(Clone, Debug)]
pub struct PendingOperation {
    pub call: Call,
    pub known: PriorKnowledge,
    attempts_left: u64,
}

impl Caller {
    pub fn new(number: usize, scenario: &Scenario) -> Caller {
        let Scenario { seed, key_count, contact_percent, failure_percent, pause_max_ms, .. } = *scenario;
        let rng = Rng::from_seed(seed ^ (number as u64 + 1).wrapping_mul(0x9e37_79b9));
        Caller {
            number,
            rng,
            done: 0,
            attempts: 0,
            key_count,
            contact_percent,
            failure_percent,
            pause_max_ms,
            doing: None,
            last_look: None,
        }
    }

    /// Begins no further operation, except that the first `reader_count` callers look at every customer once.
    pub fn wind_down(&mut self, reader_count: usize) {
        self.last_look = Some(if self.number < reader_count { 0 } else { self.key_count });
    }

    /// The next attempt: at what it is doing, or at something new. `None` when it has looked at everything.
    pub fn next(&mut self, prior: impl Fn(Key) -> PriorKnowledge) -> Option<Call> {
        if self.doing.as_ref().is_some_and(|doing| doing.attempts_left == 0) {
            self.doing = None;
        }
        if self.doing.is_none() {
            self.doing = Some(self.begin(prior)?);
        }
        let doing = self.doing.as_mut()?;
        self.attempts += 1;
        // At the end, patience has no end: that everything is served again is what is to be seen.
        doing.attempts_left -= u64::from(self.last_look.is_none());
        doing.call.attempt = self.attempts;
        Some(doing.call.clone())
    }

    fn begin(&mut self, prior: impl Fn(Key) -> PriorKnowledge) -> Option<PendingOperation> {
        self.done += 1;
        let (key, op) = match &mut self.last_look {
            Some(next) if *next >= self.key_count => return None,
            Some(next) => {
                *next += 1;
                (*next - 1, None)
            }
            None => {
                let op = (self.number as u64 + 1) << 32 | self.done;
                (self.rng.below(self.key_count), self.rng.percent(60).then_some(op))
            }
        };
        let known = prior(key);
        let mut call = Call { caller: self.number, key, op, ..Call::default() };

        let may_write = self.last_look.is_none();
        if may_write && self.rng.percent(self.contact_percent) {
            call.contact = Some(format!("r{}-{}", self.number, self.done));
        }
        if may_write && self.rng.percent(self.failure_percent) {
            call.failure.clone_from(&known.open_contact);
        }
        Some(PendingOperation { call, known, attempts_left: ATTEMPTS_MAX })
    }

    /// Pauses before the next thing, milliseconds.
    pub fn pause_ms(&mut self) -> u64 {
        self.rng.below(self.pause_max_ms)
    }

    /// One of the nodes, whichever.
    pub fn pick(&mut self, node_count: usize) -> usize {
        self.rng.below(node_count as u64) as usize
    }
}
