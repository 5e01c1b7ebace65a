//! The binds of all accounts, each held by one node of the cluster.
//!
//! A bind is a job, so it follows the owner of its key. A record in the store names its holder. The next holder connects only when the
//! previous one has unbound, or has had the time to, so that the SMSC's limit on binds is never exceeded.

use super::bind::{Bind, BindSettings, State};
use crate::metrics;
use node_runtime::jobs::{Job, JobContext, JobResult};
use node_runtime::random::random;
use node_runtime::store::kv::Document;
use node_web::Core;
use parking_lot::Mutex;
use playbook::base::customer_id::CustomerId;
use playbook::protocols::SmppAccount;
use playbook::{Destination, Playbook};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

/// How often the binds are compared with the active playbook. This reads only memory.
const RECONCILE_INTERVAL: Duration = Duration::from_millis(500);
/// A bind is taken over after this time. By then a live holder has noticed the move, unbound and cooled down.
const TAKEOVER_DELAY: Duration = Duration::from_secs(4);
/// The polling interval while waiting for a bind.
pub const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The binds that this node holds, including those that are closing.
#[derive(Default)]
pub struct Binds(Mutex<Vec<Arc<Bind>>>);

impl Binds {
    /// An account's binds, without those that are closing.
    pub fn for_account(&self, account: &SmppAccount) -> Vec<Arc<Bind>> {
        self.0
            .lock()
            .iter()
            .filter(|bind| bind.settings.account == *account && !bind.is_closing())
            .cloned()
            .collect()
    }
}

/// The keys of the jobs that hold an account's binds.
pub fn keys(account: &SmppAccount) -> impl Iterator<Item = String> {
    let id = CustomerId::hash_of(&account.id());
    (0..account.binds).map(move |number| format!("smpp/{id:016x}/{number}"))
}

pub fn start_jobs(core: &Arc<Core>) {
    let list = async |core: &Core| {
        let desired = core.node.playbook().map(|active| desired_binds(&active.playbook)).unwrap_or_default();
        let held = core.state::<Binds>().0.lock().clone();
        metrics::set_smpp_binds(
            held.iter()
                .filter(|bind| {
                    matches!(*bind.state.borrow(), State::Bound(_)) && bind.receiver_failure().is_none()
                })
                .count(),
        );
        Ok(desired)
    };
    let shared = Arc::clone(core);
    let run =
        async move |_: &Core, job: &JobContext, settings: &BindSettings| run(&shared, job, settings).await;
    core.per_key(Job::periodic("smpp_binds", RECONCILE_INTERVAL), list, run);
    core.on_every_node(Job::continuous("smpp_unbind").draining(), async |core, job| {
        job.stopping().await;
        while !core.state::<Binds>().0.lock().is_empty() {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    });
}

fn desired_binds(playbook: &Playbook) -> BTreeMap<String, BindSettings> {
    let mut desired = BTreeMap::new();
    for (channel, adapter) in playbook.adapters() {
        let Some(Destination::Smpp(smpp)) = &adapter.destination else { continue };
        for (key, number) in keys(&smpp.account).zip(0..) {
            desired.entry(key).or_insert_with_key(|key| BindSettings {
                key: key.clone(),
                channel: channel.into(),
                account: smpp.account.clone(),
                window: adapter.in_flight_max,
                rate: adapter.rate.map(|rate| (rate + number) / smpp.account.binds),
                timeout: Duration::from_millis(adapter.timeout_ms.unsigned_abs()),
            });
        }
    }
    desired
}

/// A job is cancelled when it moves, so the bind runs in a separate task that can then shut down gracefully.
async fn run(core: &Arc<Core>, job: &JobContext, settings: &BindSettings) -> JobResult {
    let (_running, cancelled) = oneshot::channel::<()>();
    let holder = format!("{} {}", core.options.node_id, hex::encode(random::<8>()?));
    let held = HeldBind { core: Arc::clone(core), bind: Arc::new(Bind::new(settings.clone())), holder };
    core.state::<Binds>().0.lock().push(Arc::clone(&held.bind));
    let idle = async {
        loop {
            job.idle().await;
        }
    };
    tokio::select! {
        result = actix_web::rt::spawn(held.hold(cancelled)) => Ok(result?),
        never = idle => never,
    }
}

/// Keeps a bind registered in [`Binds`] until dropped.
struct HeldBind {
    core: Arc<Core>,
    bind: Arc<Bind>,
    holder: String,
}

impl HeldBind {
    async fn hold(self, cancelled: oneshot::Receiver<()>) {
        let record = || Document::<String>::new(&*self.core.store, &self.bind.settings.key);
        let acquire_and_run = async {
            let takeover_at = Instant::now() + TAKEOVER_DELAY;
            let claim = |holder: &mut String| {
                if holder.is_empty() || Instant::now() >= takeover_at {
                    holder.clone_from(&self.holder);
                }
                *holder == self.holder
            };
            while !record().update(claim).await.unwrap_or(false) {
                sleep(2 * POLL_INTERVAL).await;
            }
            self.bind.keep_bound(&self.core).await
        };
        let close = async {
            let _ = cancelled.await;
            self.bind.close().await;
        };
        tokio::select! {
            biased;
            () = close => {}
            never = Box::pin(acquire_and_run) => match never {},
        }
        self.bind.pacer.cool_down().await;
        let release = |holder: &mut String| {
            if *holder == self.holder {
                holder.clear();
            }
        };
        // If this fails, the next holder waits for the takeover.
        let _ = record().update(release).await;
    }
}

impl Drop for HeldBind {
    fn drop(&mut self) {
        self.core.state::<Binds>().0.lock().retain(|bind| !Arc::ptr_eq(bind, &self.bind));
    }
}
