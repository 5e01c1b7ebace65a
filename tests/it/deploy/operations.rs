//! The chart's procedures in `deploy/README.md`, on real processes: recovery, a corrective upgrade, and rollbacks.

use super::release::Release;
use crate::harness::{CommandOutput, event, until};
use serde_json::Value as Json;

const ALL: [usize; 3] = [0, 1, 2];
const THREE: &str = "replicas=3";

/// Argo CD runs the hooks of an upgrade before the first sync too.
fn install(ordinals: &[usize], values: &str) -> Release {
    let mut release = Release::new();
    let first_sync = release.run_hook("pre-upgrade", values).assert_success();
    assert!(first_sync.stderr.contains("no node serves the keyspace"), "{first_sync:?}");
    release.start(ordinals, values);
    release
}

fn maintain(release: &Release, command: &str) -> CommandOutput {
    let values = format!("replicas=0,maintenance.command={command}");
    release.run_hook("pre-upgrade", &values).assert_success();
    release.run_hook("post-upgrade", &values)
}

fn assert_refused(output: &CommandOutput, reason: &str) {
    assert!(output.exit_code == 1 && output.stderr.contains(reason), "{output:?}");
}

/// Sends an event that is new and one that the cluster must still know.
fn assert_serves(release: &Release, earlier: &str, new: &str) {
    let send = |id| release.call("POST", "/v1/events", &event(id, "ann", 1));
    assert_eq!(send(earlier)["duplicate"], 1);
    assert_eq!(send(new)["accepted"], 1);
}

fn wait_until_down(release: &Release, name: &str) {
    until("the member to be down", || {
        release.members().iter().any(|member| member["node"] == name && member["down"] == true).then_some(())
    });
}

#[test]
#[ignore = "long"]
fn one_procedure_recovers_a_release_with_or_without_its_volumes() {
    tests::needs!("cql", "helm");
    let mut release = install(&ALL, THREE);
    release.call("POST", "/v1/events", &event("first", "ann", 1));
    assert_refused(&maintain(&release, "cluster recover --yes"), "is running");

    // A reinstallation without volumes.
    release.kill_all();
    release.delete_volumes();
    release.spawn(&ALL, THREE);
    for ordinal in ALL {
        until("the pod to name the remedy", || {
            release.log(ordinal).contains("run `rapport cluster recover`").then_some(())
        });
    }
    release.take(0).kill();
    maintain(&release, "cluster recover --yes").assert_success();
    for ordinal in [1, 2] {
        let (code, log) = release.take(ordinal).wait_for_exit();
        assert!(
            code == Some(1) && log.contains("it was abandoned"),
            "a waiting pod restarts by itself: {log}"
        );
    }
    release.start(&ALL, THREE);
    assert_serves(&release, "first", "second");

    // With their volumes, and another release's keyspace: nothing is discarded.
    release.kill_all();
    let other = Release::new();
    other.run_hook("pre-install", THREE).assert_success();
    release.spawn(&[0], &format!("scylla.keyspace={}", other.keyspace));
    assert!(release.take(0).wait_for_exit().1.contains("belongs to no cluster"));

    // The recovery of a restored keyspace. The last pod starts after the new cluster exists.
    let recovered = maintain(&release, "store recover --yes").assert_success();
    assert!(recovered.stdout.contains("recovered, with sending paused"), "{recovered:?}");
    release.run_hook("pre-upgrade", THREE).assert_success();
    release.spawn(&[1], THREE);
    release.spawn(&[0], THREE);
    until("the new cluster", || release.log(0).contains(r#""message":"started""#).then_some(()));
    release.spawn(&[2], THREE);
    release.wait_until_ready(&ALL);
    assert!(ALL.iter().all(|ordinal| release.log(*ordinal).contains("state of an abandoned cluster")));
    assert_eq!(release.call("GET", "/v1/holds", &Json::Null)["holds"][0]["by"], "recovery");
    assert_serves(&release, "second", "third");
}

#[test]
#[ignore = "long"]
fn an_upgrade_corrects_a_bad_rollout_but_never_stops_a_second_voter() {
    tests::needs!("cql", "helm");
    let mut release = install(&ALL, THREE);
    let unreachable = format!("rollout.server=http://{}", release.closed_address);
    assert_refused(
        &release.run_hook("pre-upgrade", &unreachable),
        "is running, but the quorum could not be checked",
    );

    let bad = "options.deadline_ms=0";
    release.run_hook("pre-upgrade", bad).assert_success();
    assert!(release.take(2).terminate().success());
    release.spawn(&[2], bad);
    assert!(release.take(2).wait_for_exit().1.contains("deadline_ms must be at least 1"));
    wait_until_down(&release, "rapport-2");
    release.run_hook("pre-upgrade", THREE).assert_success();
    release.start(&[2], THREE);

    // Here the rollout would begin with a running pod.
    release.take(1).kill();
    wait_until_down(&release, "rapport-1");
    assert_refused(&release.run_hook("pre-upgrade", THREE), "Start or replace rapport-1");
    release.run_hook("pre-upgrade", "rollout.force=true").assert_success();
    release.run_hook("pre-rollback", THREE).assert_success();

    release.kill_all();
    release.run_hook("pre-upgrade", THREE).assert_success();
}

#[test]
#[ignore = "long"]
fn a_rollback_is_refused_only_below_the_cluster_version() {
    tests::needs!("cql", "helm");
    let old = "replicas=1";
    let mut release = install(&[0], old);
    let switch =
        |list| format!("{list}[0].name=RAPPORT_TEST_NEXT_RELEASE,{list}[0].value={}", release.keyspace);
    let next = format!("{old},{},{}", switch("extraEnv"), switch("migration.extraEnv"));
    release.run_hook("pre-upgrade", &next).assert_success();
    assert!(release.take(0).terminate().success());
    release.start(&[0], &next);
    release.run_hook("pre-rollback", old).assert_success();
    release
        .run_hook(
            "pre-rollback",
            &format!("{old},scylla.servers={0},rollout.server=http://{0}", release.closed_address),
        )
        .assert_success();

    release.call("POST", "/v1/cluster/finalize", &serde_json::json!({}));
    until("the store to record the version", || {
        (release.log(0).matches("activated the cluster version").count() > 1).then_some(())
    });
    assert_refused(&release.run_hook("pre-rollback", old), "+next has been finalised");
    release.kill_all();
    assert_refused(&release.run_hook("pre-rollback", old), "+next has been finalised");
    // Under Argo CD, a revert is an upgrade.
    assert_refused(&release.run_hook("pre-upgrade", old), "+next has been finalised");
}
