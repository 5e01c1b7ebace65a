//! Sends the simulated customers' calls to the running nodes in turn, as a load balancer would.
//!
//! A failed call is repeated with the same body, and so under the same ids. A refused one is only counted, because a visitor may
//! have changed the customer or the playbook.

use crate::client::{CallError, Client, TypedResponse};
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::{Show, print_status};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// With their pauses, the attempts span a minute: enough for a cluster to replace a node.
const ATTEMPTS_MAX: u32 = 34;
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Returns the addresses of the nodes that are running.
pub type Addresses<'a> = dyn Fn() -> Vec<SocketAddr> + Sync + 'a;

/// The connections to all nodes.
pub struct Calls<'a> {
    client: Client,
    addresses: &'a Addresses<'a>,
    interrupt: &'a Interrupt,
    attempt_count: AtomicUsize,
    refusals: Mutex<BTreeMap<String, u64>>,
}

/// A line of an import that was not applied.
#[derive(Deserialize)]
pub struct Rejected {
    /// The id of an event.
    pub id: Option<String>,
    code: String,
    detail: String,
    #[serde(default)]
    retryable: bool,
}

#[derive(Deserialize)]
struct Import {
    rejected: Vec<Rejected>,
}

impl<'a> Calls<'a> {
    /// Calls with the credentials of `client`.
    pub fn new(client: &Client, addresses: &'a Addresses<'a>, interrupt: &'a Interrupt) -> Self {
        Calls {
            client: client.clone().without_retries(),
            addresses,
            interrupt,
            attempt_count: AtomicUsize::new(0),
            refusals: Mutex::default(),
        }
    }

    /// Posts an idempotent request. Returns `None` if it was refused.
    pub fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<Option<T>, Failure> {
        self.retry(&|client| Ok(client.post::<T>(path, body).map(TypedResponse::into_inner)?))
    }

    /// Posts idempotent lines. Returns those that were rejected, or `None` if the whole request was refused.
    pub fn import(
        &self,
        path: &str,
        lines: &mut dyn Iterator<Item = &Value>,
    ) -> Result<Option<Vec<Rejected>>, Failure> {
        let body = lines.fold(String::new(), |body, line| body + &line.to_string() + "\n");
        if body.is_empty() {
            return Ok(Some(Vec::new()));
        }

        let rejected = self.retry(&|client| {
            let rejected = client.post_lines::<Import>(path, body.as_bytes())?.into_inner().rejected;
            match rejected.iter().find(|line| line.retryable) {
                Some(line) => Err(Failure::Failed(format!("{path} did not apply a line: {}", line.detail))),
                None => Ok(rejected),
            }
        })?;
        for line in rejected.iter().flatten() {
            self.count_refusal(&line.code, &line.detail);
        }
        Ok(rejected)
    }

    /// Counts a refusal, and prints the first of each code.
    pub fn count_refusal(&self, code: &str, detail: &str) {
        let mut refusals = self.refusals.lock();
        let count = refusals.entry(code.to_owned()).or_default();
        *count += 1;
        if *count == 1 {
            print_status(&format_args!("A simulated call was refused ({code}): {}", detail.show()));
        }
    }

    /// The refusals so far, by code.
    pub fn refusals(&self) -> BTreeMap<String, u64> {
        self.refusals.lock().clone()
    }

    fn retry<T>(&self, send: &dyn Fn(&Client) -> Result<T, Failure>) -> Result<Option<T>, Failure> {
        let mut pause = FIRST_PAUSE;
        let mut attempts = 1;
        loop {
            match self.next_client().and_then(|client| send(&client)) {
                Ok(response) => return Ok(Some(response)),
                Err(Failure::Call(CallError::Refused(problem))) if !matches!(problem.status, 429 | 503) => {
                    self.count_refusal(&problem.code, &problem.detail);
                    return Ok(None);
                }
                Err(failure) if attempts == ATTEMPTS_MAX => return Err(failure),
                Err(_) => self.interrupt.sleep(pause)?,
            }
            pause = PAUSE_MAX.min(pause * 2);
            attempts += 1;
        }
    }

    fn next_client(&self) -> Result<Client, Failure> {
        let addresses = (self.addresses)();
        let index = self.attempt_count.fetch_add(1, Ordering::Relaxed).checked_rem(addresses.len());
        let index = index.ok_or_else(|| Failure::Failed("no node is running".to_owned()))?;
        Ok(self.client.for_server(&format!("http://{}", addresses[index])))
    }
}
