//! One process at a time holds the shards, each under an epoch of its own.

use crate::server::{connect, keyspace, server, session};
use std::time::Duration;
use storage::scylla::Claimant;
use storage::{ScyllaOptions, StoreError};
use tests::harness::cql_proxy::CqlProxy;
use tokio::time::{Instant, sleep};

fn claimant(node: &str, lease_ms: u64) -> Claimant {
    Claimant {
        node: node.into(),
        holder: format!("directory of {node}"),
        shard_count: 64,
        lease_ms,
        drift_margin_ms: 50,
        at_ms: 1_000,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_claim_is_a_new_epoch_and_the_first_shard_count_stays() {
    tests::needs!("cql");
    let server = server();
    let store = connect(&keyspace(&server).await).await;
    for epoch in 1..=3 {
        let mut ours = claimant("n1", 60_000);
        ours.shard_count = 64 * epoch as u32;
        let claim = store.claim(&ours).await.unwrap();
        assert_eq!(
            (claim.epoch, claim.shard_count),
            (epoch, 64),
            "a restart of one directory waits for nobody"
        );
    }
    let history = store.ownership_history().await.unwrap();
    assert_eq!(history.iter().map(|(epoch, ..)| *epoch).collect::<Vec<_>>(), [3, 2, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn live_holder_keeps_the_shards_and_a_silent_one_loses_them() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let first = connect(&options).await;
    let second = connect(&options).await;
    let mut claim = first.claim(&claimant("n1", 1_500)).await.unwrap();

    let other = claimant("n2", 1_500);
    let contender = second.claim(&other);
    tokio::pin!(contender);
    let refused = loop {
        tokio::select! {
            refused = &mut contender => break refused,
            renewed = first.renew(&mut claim) => assert_eq!(renewed, Ok(true)),
        }
    };
    let Err(StoreError::Unavailable(text)) = refused else { panic!("two at once: {refused:?}") };
    assert!(text.contains("n1") && text.contains("stop it"), "{text}");

    // A sign of life that was sent while the claim was refused may still arrive: then it is refused once more.
    let mut taken = second.claim(&claimant("n2", 300)).await;
    if taken.is_err() {
        taken = second.claim(&claimant("n2", 300)).await;
    }
    let taken = taken.unwrap();
    assert_eq!(taken.epoch, claim.epoch + 1);
    assert_eq!(first.renew(&mut claim).await, Ok(false), "for good");
}

/// Otherwise a claimant sees the holder stand still, though it goes by the lease that it has just renewed.
#[tokio::test(flavor = "multi_thread")]
async fn heartbeat_succeeds_after_an_unacknowledged_one() {
    tests::needs!("cql");
    let server = server();
    let direct = keyspace(&server).await;
    let proxy = CqlProxy::start(&server);
    let store = connect(&ScyllaOptions {
        hosts: vec![proxy.address.clone()],
        request_timeout_ms: 1500,
        ..direct.clone()
    })
    .await;
    let mut claim = store.claim(&claimant("n1", 60_000)).await.unwrap();
    let session = session(&direct).await;
    let beat = async || {
        let text = format!("SELECT beat FROM {}.ownership", direct.keyspace);
        let rows = session.query_unpaged(text, ()).await.unwrap().into_rows_result().unwrap();
        rows.first_row::<(i64,)>().unwrap().0
    };
    proxy.drop_responses(true);
    assert!(store.renew(&mut claim).await.is_err());
    proxy.drop_responses(false);
    let until = Instant::now() + Duration::from_secs(60);
    while beat().await == 0 {
        assert!(Instant::now() < until, "the sign never arrived");
        sleep(Duration::from_millis(50)).await;
    }
    let taken = beat().await;
    while store.renew(&mut claim).await != Ok(true) {
        assert!(Instant::now() < until, "the store does not come back");
    }
    assert!(beat().await > taken, "{taken} again");
}

#[tokio::test(flavor = "multi_thread")]
async fn released_shards_can_be_claimed_immediately() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let first = connect(&options).await;
    let second = connect(&options).await;
    let claim = first.claim(&claimant("n1", 3_600_000)).await.unwrap();
    first.release(&claim).await.unwrap();
    assert_eq!(second.claim(&claimant("n2", 3_600_000)).await.map(|claim| claim.epoch), Ok(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_claimants_never_share_an_epoch() {
    tests::needs!("cql");
    let server = server();
    let store = std::sync::Arc::new(connect(&keyspace(&server).await).await);
    let mut claims = tokio::task::JoinSet::new();
    for n in 0..6 {
        let store = store.clone();
        claims.spawn(async move { store.claim(&claimant(&format!("n{n}"), 1)).await });
    }
    let mut epochs: Vec<_> =
        claims.join_all().await.into_iter().filter_map(Result::ok).map(|claim| claim.epoch).collect();
    assert!(!epochs.is_empty());
    epochs.sort_unstable();
    let count = epochs.len();
    epochs.dedup();
    assert_eq!(epochs.len(), count, "an epoch was given twice: {epochs:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_cannot_claim_a_clusters_keyspace() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let store = connect(&options).await;
    let alone = store.claim(&claimant("n1", 60_000)).await.unwrap();
    assert_eq!(store.cluster().await.unwrap(), None);
    store.release(&alone).await.unwrap();
    let founder = claimant("n2", 300).for_cluster();
    let founded = store.claim(&founder).await.unwrap();
    assert_eq!(founded.epoch, 2, "above all epochs before");
    assert_eq!(store.cluster().await.unwrap().as_ref(), Some(&founder.holder));
    assert_eq!(store.claim(&founder).await.unwrap().epoch, 3, "whose founder died before it was founded");
    for stranger in [claimant("n1", 300), claimant("n3", 300).for_cluster()] {
        let refused = store.claim(&stranger).await;
        let Err(StoreError::Unavailable(text)) = refused else { panic!("{refused:?}") };
        assert!(text.contains("--join"), "{text}");
    }
    store.record_bootstrapped().await.unwrap();
    store.record_bootstrapped().await.unwrap();
    let refused = store.claim(&founder).await;
    let Err(StoreError::Unavailable(text)) = refused else { panic!("{refused:?}") };
    assert!(
        text.contains("rapport node remove"),
        "a founder that lost its disk founds no second one: {text}"
    );
    assert_eq!(store.cluster().await.unwrap(), Some(founder.holder), "still the same cluster's");
}
