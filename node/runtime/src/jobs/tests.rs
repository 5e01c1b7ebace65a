//! Jobs on a paused clock.

use super::*;
use crate::routing::test_node;
use actors::serving::options::Clock;
use playbook::Timestamp;
use std::cell::Cell;
use storage::{Memory, Store};

const HOUR: Duration = Duration::from_secs(3_600);
const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
offers: [{id: data-xl, family: data, group: growth, value: {clv: "240"}, prior: {default: 0.03}}]
kpi: {active: clv}
"#;

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(10)
}

fn ready_node() -> Arc<NodeState> {
    let store: Arc<dyn Store> = Arc::new(Memory::default());
    let clock: Clock = Arc::new(|| Timestamp::from_ms(1_800_000_000_000));
    test_node::with_playbook(&store, &clock, PLAYBOOK)
}

/// A job that counts its passes.
fn counting() -> (Rc<Cell<u32>>, impl AsyncFn(&JobContext) -> JobResult + 'static) {
    let passes = Rc::new(Cell::new(0));
    (Rc::clone(&passes), async move |_: &JobContext| {
        passes.set(passes.get() + 1);
        Ok(())
    })
}

#[actix_web::test]
async fn a_job_that_panics_or_fails_is_reported_and_restarted() {
    tokio::time::pause();
    let jobs = Jobs::default();
    let runs = Cell::new(0);
    jobs.on_every_node(Job::periodic("flaky", HOUR), async move |_| match runs.replace(runs.get() + 1) {
        0 => panic!("out of range"),
        1 => Err("the store is down".into()),
        _ => Ok(()),
    });
    sleep(Duration::from_secs(1)).await;
    assert_eq!(jobs.health().failing, ["flaky"]);
    assert_eq!(jobs.statuses()[0].last_error.as_deref(), Some("panic: out of range"));
    assert_eq!(jobs.catch_up(soon()).await.unwrap_err(), "flaky: the store is down");

    sleep(RETRY_RANGE.1 * 2).await;
    let status = jobs.statuses().remove(0);
    assert_eq!((status.state, status.failure_count, status.lag_ms), (JobState::Idle, 2, Some(0)));
    assert!(jobs.health().healthy);
}

#[actix_web::test]
async fn a_job_is_woken_by_its_record_and_otherwise_by_its_interval() {
    tokio::time::pause();
    let jobs = Jobs::default();
    let (passes, run) = counting();
    jobs.on_every_node(Job::periodic("follow", HOUR).watching("tokens"), run);
    let passes_after = async |time: Duration| {
        sleep(time).await;
        passes.get()
    };
    assert_eq!(passes_after(POLL_INTERVAL).await, 1);
    assert!(!jobs.record_changed("holds"));
    assert_eq!(passes_after(POLL_INTERVAL).await, 1);
    assert!(jobs.record_changed("tokens"));
    assert_eq!(passes_after(POLL_INTERVAL).await, 2);
    assert_eq!(passes_after(HOUR).await, 3);
}

#[actix_web::test]
async fn a_watched_record_is_read_after_a_notification_or_a_failure_and_otherwise_once_a_minute() {
    tokio::time::pause();
    let jobs = Jobs::default();
    let reads = Rc::new(Cell::new(0));
    let second = Duration::from_secs(1);
    let counted = Rc::clone(&reads);
    jobs.on_every_node(Job::periodic("follow", second).watching("schedule"), async move |job| {
        let fails = job.record_may_have_changed() && counted.replace(counted.get() + 1) == 2;
        if fails { Err("the store is down".into()) } else { Ok(()) }
    });
    let reads_after = async |time: Duration| {
        sleep(time).await;
        reads.get()
    };
    assert_eq!(reads_after(second * 30).await, 1);
    jobs.record_changed("schedule");
    assert_eq!(reads_after(POLL_INTERVAL).await, 2);
    jobs.any_record_changed();
    assert_eq!(reads_after(second * 30).await, 4, "the third read failed");
    assert_eq!(reads_after(second * 60).await, 5);
}

#[actix_web::test]
async fn catching_up_waits_for_a_pass_that_began_after_the_call_and_has_a_deadline() {
    tokio::time::pause();
    let jobs = Jobs::default();
    let input = Rc::new(Cell::new(1));
    let output = Rc::new(Cell::new(0));
    let from = Rc::clone(&input);
    let to = Rc::clone(&output);
    jobs.on_every_node(Job::periodic("copy", HOUR), async move |_| {
        let read = from.get();
        sleep(Duration::from_secs(2)).await;
        to.set(read);
        Ok(())
    });
    sleep(Duration::from_secs(1)).await;
    input.set(2);
    jobs.catch_up(soon()).await.unwrap();
    assert_eq!(output.get(), 2);

    jobs.on_every_node(Job::periodic("stuck", HOUR), async |_| std::future::pending().await);
    assert_eq!(jobs.catch_up(soon()).await.unwrap_err(), "stuck: still busy");
    assert!(jobs.statuses()[1].lag_ms >= Some(9_000));
}

#[actix_web::test]
async fn a_singleton_runs_only_while_its_node_is_ready() {
    tokio::time::pause();
    let jobs = Jobs::default();
    let node = ready_node();
    let (passes, run) = counting();
    jobs.singleton(Job::periodic("purge", Duration::from_secs(1)), &node, run);
    jobs.catch_up(soon()).await.unwrap();
    assert!(passes.get() > 0);

    node.set_store_reachable(false);
    sleep(Duration::from_secs(1)).await;
    let before = passes.get();
    sleep(Duration::from_secs(5)).await;
    assert_eq!((passes.get(), jobs.statuses()[0].state), (before, JobState::Standby));

    node.set_store_reachable(true);
    jobs.catch_up(soon()).await.unwrap();
    assert!(passes.get() > before);
}

#[actix_web::test]
async fn instances_follow_their_keys_and_outlive_a_failing_list() {
    tokio::time::pause();
    let jobs = Jobs::default();
    let node = ready_node();
    let keys = Rc::new(RefCell::new(Some(vec![("a", 1), ("b", 2)])));
    let listed = Rc::clone(&keys);
    let started = Rc::new(RefCell::new(Vec::new()));
    let log = Rc::clone(&started);
    jobs.per_key(
        Job::periodic("feeds", HOUR),
        &node,
        async move || {
            let keys = listed.borrow().clone().ok_or("unreadable")?;
            Ok(keys.into_iter().map(|(key, settings)| (key.to_owned(), settings)).collect())
        },
        async move |job, settings: &u32| {
            log.borrow_mut().push(*settings);
            loop {
                job.idle().await;
            }
        },
    );
    let running = || jobs.statuses().into_iter().filter_map(|job| job.key).collect::<Vec<_>>();
    jobs.catch_up(soon()).await.unwrap();
    assert_eq!(running(), ["a", "b"]);

    *keys.borrow_mut() = None;
    assert_eq!(jobs.catch_up(soon()).await.unwrap_err(), "feeds: unreadable");
    assert_eq!(running(), ["a", "b"]);

    *keys.borrow_mut() = Some(vec![("b", 3)]);
    jobs.catch_up(soon()).await.unwrap();
    assert_eq!(running(), ["b"]);
    assert_eq!(*started.borrow(), [1, 2, 3]);
}

#[actix_web::test]
async fn a_draining_job_that_ends_its_pass_during_a_stop_waits_for_no_other() {
    tokio::time::pause();
    for result in [Ok(()), Err("the store is down")] {
        let jobs = Jobs::default();
        jobs.on_every_node(Job::periodic("save", HOUR).draining(), async move |job| {
            job.idle().await;
            Ok(result?)
        });
        sleep(POLL_INTERVAL).await;
        let began = Instant::now();
        jobs.stop(StopPhase::AfterHandover, soon()).await;
        assert!(began.elapsed() <= 2 * POLL_INTERVAL, "{:?}", began.elapsed());
    }
}

#[actix_web::test]
async fn a_stop_ends_its_phase_and_lets_draining_jobs_finish_until_the_deadline() {
    tokio::time::pause();
    let jobs = Jobs::default();
    let is_flushed = Rc::new(Cell::new(false));
    let flushed = Rc::clone(&is_flushed);
    jobs.on_every_node(Job::continuous("flush").draining(), async move |job| {
        job.stopping().await;
        sleep(Duration::from_secs(2)).await;
        flushed.set(true);
        Ok(())
    });
    jobs.on_every_node(Job::continuous("deaf").draining(), async |_| std::future::pending().await);
    jobs.on_every_node(Job::periodic("audit", HOUR).stops(StopPhase::AfterRequests), counting().1);
    sleep(POLL_INTERVAL).await;
    jobs.stop(StopPhase::AfterHandover, soon()).await;
    assert!(is_flushed.get());
    assert_eq!(jobs.statuses().into_iter().map(|job| job.name).collect::<Vec<_>>(), ["audit"]);
}
