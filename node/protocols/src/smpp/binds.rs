//! The binds of all accounts, each held by one node of the cluster.
//!
//! A bind is a job, so it follows the owner of its key. A record in the store names its holder: the next one connects only when the last
//! has unbound, or has had the time to, so that the SMSC never sees a bind too many.

use super::bind::{Bind, BindSettings, State};
use crate::metrics;
use node_runtime::jobs::{Job, JobContext, JobResult};
use node_runtime::random::random;
use node_runtime::store::kv::Document;
use node_web::Core;
use parking_lot::{Mutex, MutexGuard};
use playbook::base::customer_id::CustomerId;
use playbook::protocols::SmppAccount;
use playbook::{Destination, Playbook};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

/// How often the binds are compared with the active playbook. This reads only memory.
const LIST_EVERY: Duration = Duration::from_millis(500);
/// A holder that lives has noticed the move, unbound and cooled down by then.
const TAKEOVER: Duration = Duration::from_secs(4);
/// How often a node that waits for a bind looks at it.
pub const POLL_EVERY: Duration = Duration::from_millis(50);

/// The binds that this node holds, those that are ending among them.
#[derive(Default)]
pub struct Binds(Mutex<Vec<Arc<Bind>>>);

impl Binds {
    /// Those of an account.
    pub fn of(&self, account: &SmppAccount) -> Vec<Arc<Bind>> {
        self.all()
            .iter()
            .filter(|bind| bind.settings.account == *account && !bind.is_closing())
            .cloned()
            .collect()
    }

    fn all(&self) -> MutexGuard<'_, Vec<Arc<Bind>>> {
        self.0.lock()
    }
}

/// The keys of the jobs that hold an account's binds.
pub fn keys(account: &SmppAccount) -> impl Iterator<Item = String> {
    let id = CustomerId::hash_of(&account.id());
    (0..account.binds).map(move |number| format!("smpp/{id:016x}/{number}"))
}

pub fn start_jobs(core: &Arc<Core>) {
    let list = async |core: &Core| {
        let wanted = core.node.playbook().map(|active| wanted(&active.playbook)).unwrap_or_default();
        let held = core.state::<Binds>().all().clone();
        metrics::set_smpp_binds(
            held.iter()
                .filter(|bind| {
                    matches!(*bind.state.borrow(), State::Bound(_)) && bind.receiver_failure().is_none()
                })
                .count(),
        );
        Ok(wanted)
    };
    let shared = Arc::clone(core);
    let run =
        async move |_: &Core, job: &JobContext, settings: &BindSettings| run(&shared, job, settings).await;
    core.per_key(Job::periodic("smpp_binds", LIST_EVERY), list, run);
    core.on_every_node(Job::continuous("smpp_unbind").draining(), async |core, job| {
        job.stopping().await;
        while !core.state::<Binds>().all().is_empty() {
            sleep(POLL_EVERY).await;
        }
        Ok(())
    });
}

fn wanted(playbook: &Playbook) -> BTreeMap<String, BindSettings> {
    let mut wanted = BTreeMap::new();
    for (channel, adapter) in playbook.adapters() {
        let Some(Destination::Smpp(smpp)) = &adapter.destination else { continue };
        for (key, number) in keys(&smpp.account).zip(0..) {
            wanted.entry(key).or_insert_with_key(|key| BindSettings {
                key: key.clone(),
                channel: channel.into(),
                account: smpp.account.clone(),
                window: adapter.in_flight_max,
                rate: adapter.rate.map(|rate| (rate + number) / smpp.account.binds),
                timeout: Duration::from_millis(adapter.timeout_ms.unsigned_abs()),
            });
        }
    }
    wanted
}

/// A job is cancelled when it moves. The bind is a task of its own, which then ends in order.
async fn run(core: &Arc<Core>, job: &JobContext, settings: &BindSettings) -> JobResult {
    let (_running, cancelled) = oneshot::channel::<()>();
    let holder = format!("{} {}", core.options.node_id, hex::encode(random::<8>()?));
    let held = HeldBind { core: Arc::clone(core), bind: Arc::new(Bind::new(settings.clone())), holder };
    core.state::<Binds>().all().push(Arc::clone(&held.bind));
    let idle = async {
        loop {
            job.idle().await;
        }
    };
    tokio::select! {
        ended = actix_web::rt::spawn(held.hold(cancelled)) => Ok(ended?),
        never = idle => never,
    }
}

/// A bind in [`Binds`], until dropped.
struct HeldBind {
    core: Arc<Core>,
    bind: Arc<Bind>,
    holder: String,
}

impl HeldBind {
    async fn hold(self, cancelled: oneshot::Receiver<()>) {
        let record = || Document::<String>::new(&*self.core.store, &self.bind.settings.key);
        let keep = async {
            let takeover_at = Instant::now() + TAKEOVER;
            let claim = |holder: &mut String| {
                if holder.is_empty() || Instant::now() >= takeover_at {
                    holder.clone_from(&self.holder);
                }
                *holder == self.holder
            };
            while !record().update(claim).await.unwrap_or(false) {
                sleep(2 * POLL_EVERY).await;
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
            never = Box::pin(keep) => match never {},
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
        self.core.state::<Binds>().all().retain(|bind| !Arc::ptr_eq(bind, &self.bind));
    }
}
