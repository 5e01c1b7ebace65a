//! Certificate trust, expiry and rotation between two nodes on loopback.

use super::renewal::{CertificateReloader, Renewable};
use super::tests::{Echo, assert_not_sent, call, call_peer, call_peer_at, peers_with};
use super::tls::{TLS_ONLY_LOCAL, TLS_ONLY_REMOTE, Tls, TlsFiles};
use super::{PeerError, Peers};
use crate::peer::frame::CallOutcome;
use playbook::Timestamp;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, date_time_ymd};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A certificate authority.
struct Authority {
    pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::new(Vec::new()).expect("parameters");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("a key");
        let pem = params.self_signed(&key).expect("signed").pem();
        Authority { pem, issuer: Issuer::new(params, key) }
    }

    /// Issues a node certificate for `localhost` that expires at the end of `year`.
    fn sign(&self, dir: &Path, name: &str, year: i32) -> NodeFiles {
        let files = NodeFiles([dir.join("authority.pem"), dir.join(name), dir.join(format!("{name}.key"))]);
        let key = KeyPair::generate().expect("a key");
        let mut node = CertificateParams::new(vec!["localhost".to_owned()]).expect("parameters");
        node.not_after = date_time_ymd(year, 12, 31);
        let node = node.signed_by(&key, &self.issuer).expect("signed");
        files.write([&self.pem, &node.pem(), &key.serialize_pem()]);
        files
    }
}

/// The paths of a node's authority, certificate and key files.
struct NodeFiles([PathBuf; 3]);

impl NodeFiles {
    fn write(&self, texts: [&str; 3]) {
        for (path, text) in self.0.iter().zip(texts) {
            std::fs::write(path, text).expect("written");
        }
    }

    fn tls(&self) -> Tls {
        let [authority, certificate, key] = &self.0;
        Tls::from_files(TlsFiles { authority, certificate, key }).expect("usable")
    }
}

fn start_peer(name: &str, tls: Option<Tls>) -> Arc<Peers> {
    let peers = peers_with(name, 7, tls);
    peers.set_handler(Arc::new(Echo::default()));
    peers
}

async fn call_succeeds(from: &Peers, to: &Peers) -> bool {
    matches!(call_peer(from, to, "b", call("x")).await, Ok(CallOutcome::Succeeded(_)))
}

/// Waits until the connection error from one node to another contains `reason`.
async fn wait_until_unreachable(from: &Peers, to: &Peers, reason: &str) {
    let address = format!("localhost:{}", to.address().expect("TCP").port());
    let wait_for_error = async {
        while !from.connection_error(&address).is_some_and(|error| error.contains(reason)) {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, wait_for_error)
        .await
        .unwrap_or_else(|_| panic!("{reason}: {:?}", from.connection_error(&address)));
}

fn now() -> Timestamp {
    Timestamp::parse("2030-01-01T00:00:00Z").expect("a time")
}

#[tokio::test]
async fn tls_accepts_only_peers_of_the_same_authority() {
    let [ours, theirs] = [(); 2].map(|()| (tempfile::tempdir().expect("a directory"), Authority::new()));
    let tls = ours.1.sign(ours.0.path(), "node", 2090).tls();
    let b = start_peer("b", Some(tls.clone()));
    let a = start_peer("a", Some(tls));
    assert!(call_succeeds(&a, &b).await);
    let other_host = call_peer_at(&a, &b.address().expect("TCP").to_string(), "b", call("x")).await;
    assert_not_sent(&other_host, "secured");
    let untrusted = start_peer("s", Some(theirs.1.sign(theirs.0.path(), "node", 2090).tls()));
    assert_not_sent(&call_peer(&untrusted, &b, "b", call("x")).await, "secured");
    let error = Tls::from_files(TlsFiles {
        authority: Path::new("/nowhere.pem"),
        certificate: &ours.0.path().join("node"),
        key: &ours.0.path().join("node.key"),
    });
    assert!(error.err().expect("no such file").contains("/nowhere.pem"));
}

#[tokio::test]
async fn one_sided_tls_is_diagnosed_in_both_directions() {
    let dir = tempfile::tempdir().expect("a directory");
    let tls = Authority::new().sign(dir.path(), "node", 2090).tls();
    let with_tls = start_peer("a", Some(tls));
    let without_tls = start_peer("b", None);
    assert_not_sent(&call_peer(&with_tls, &without_tls, "b", call("x")).await, TLS_ONLY_LOCAL);
    assert_not_sent(&call_peer(&without_tls, &with_tls, "a", call("x")).await, TLS_ONLY_REMOTE);
    wait_until_unreachable(&with_tls, &without_tls, TLS_ONLY_LOCAL).await;
}

#[tokio::test]
async fn expired_certificate_is_reported_on_both_sides_and_renewed_without_a_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new();
    let expired = authority.sign(dir.path(), "b", 2001).tls();
    assert!(expired.verification_error(now()).is_some_and(|reason| reason.contains("refuse")));
    let b = start_peer("b", Some(expired.clone()));
    let a = start_peer("a", Some(authority.sign(dir.path(), "a", 2090).tls()));
    assert_not_sent(
        &call_peer(&a, &b, "b", call("x")).await,
        "the certificate of the other node has expired",
    );
    let refused = call_peer(&b, &a, "a", call("x")).await;
    assert!(matches!(refused, Err(PeerError::NotSent(_) | PeerError::OutcomeUnknown(_))), "{refused:?}");
    wait_until_unreachable(&b, &a, "refuses the certificate of this one").await;

    authority.sign(dir.path(), "b", 2090);
    let mut reloader = CertificateReloader::new(expired.clone());
    reloader.reload_if_changed(expired.read(), now());
    assert!(!call_succeeds(&a, &b).await, "changed files are used only once they are stable");
    reloader.reload_if_changed(expired.read(), now());
    assert_eq!(expired.expires_at(), Timestamp::parse("2090-12-31T00:00:00Z"));
    let wait_for_success = async {
        // A rejected link backs off before it reconnects.
        while !call_succeeds(&a, &b).await {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, wait_for_success).await.expect("the new certificate is accepted");
}

#[test]
fn invalid_new_files_leave_the_old_ones_in_use() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new();
    let files = authority.sign(dir.path(), "b", 2090);
    let tls = files.tls();
    let valid = [0, 1, 2].map(|ix| std::fs::read_to_string(&files.0[ix]).expect("readable"));
    let mut reloader = CertificateReloader::new(tls.clone());
    let mut check = |texts: [&str; 3], expected: &str| {
        files.write(texts);
        let error = tls.read().and_then(|files| tls.renew(files, now())).expect_err("the files are invalid");
        assert!(error.contains(expected), "{error}");
        for _ in 0..3 {
            reloader.reload_if_changed(tls.read(), now());
        }
        assert_eq!(tls.expires_at(), Timestamp::parse("2090-12-31T00:00:00Z"), "{expected}");
    };
    let other_key = KeyPair::generate().expect("a key").serialize_pem();
    check([&valid[0], "rubbish", &valid[2]], "holds no certificate");
    check([&valid[0], &valid[1], &other_key], "/b:");
    let other_authority = Authority::new().pem;
    check([&other_authority, &valid[1], &valid[2]], "other nodes refuse this certificate");
    authority.sign(dir.path(), "b", 2001);
    let expired = [0, 1, 2].map(|ix| std::fs::read_to_string(&files.0[ix]).expect("readable"));
    check([&expired[0], &expired[1], &expired[2]], "other nodes refuse this certificate");
}
