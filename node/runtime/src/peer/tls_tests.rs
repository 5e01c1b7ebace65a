//! Certificate trust, expiry and rotation between two nodes on loopback.

use super::renewal::CertificateReloader;
use super::tests::{Echo, ask, ask_at, call, not_sent, peers_with};
use super::tls::{TLS_ONLY_LOCAL, TLS_ONLY_REMOTE, Tls, TlsFiles};
use super::{PeerError, Peers};
use crate::peer::frame::CallOutcome;
use playbook::Timestamp;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, date_time_ymd};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const PATIENCE: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(20);

/// Who signs certificates.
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

    /// Signs a node's certificate for `localhost` until the end of a year.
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

/// Authority, certificate and key of a node.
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

fn listening(name: &str, tls: Option<Tls>) -> Arc<Peers> {
    let peers = peers_with(name, 7, tls);
    peers.set_handler(Arc::new(Echo::default()));
    peers
}

async fn is_answered(from: &Peers, to: &Peers) -> bool {
    matches!(ask(from, to, "b", call("x")).await, Ok(CallOutcome::Succeeded(_)))
}

/// Waits until a node gives this reason for having no connection to another.
async fn until_unreached(from: &Peers, to: &Peers, why: &str) {
    let address = format!("localhost:{}", to.address().expect("TCP").port());
    let said = async {
        while !from.connection_error(&address).is_some_and(|said| said.contains(why)) {
            sleep(PAUSE).await;
        }
    };
    timeout(PATIENCE, said).await.unwrap_or_else(|_| panic!("{why}: {:?}", from.connection_error(&address)));
}

fn now() -> Timestamp {
    Timestamp::parse("2030-01-01T00:00:00Z").expect("a time")
}

#[tokio::test]
async fn tls_accepts_only_peers_of_the_same_authority() {
    let [ours, theirs] = [(); 2].map(|()| (tempfile::tempdir().expect("a directory"), Authority::new()));
    let tls = ours.1.sign(ours.0.path(), "node", 2090).tls();
    let b = listening("b", Some(tls.clone()));
    let a = listening("a", Some(tls));
    assert!(is_answered(&a, &b).await);
    let other_host = ask_at(&a, &b.address().expect("TCP").to_string(), "b", call("x")).await;
    not_sent(&other_host, "secured");
    let stranger = listening("s", Some(theirs.1.sign(theirs.0.path(), "node", 2090).tls()));
    not_sent(&ask(&stranger, &b, "b", call("x")).await, "secured");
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
    let (with, without) = (listening("a", Some(tls)), listening("b", None));
    not_sent(&ask(&with, &without, "b", call("x")).await, TLS_ONLY_LOCAL);
    not_sent(&ask(&without, &with, "a", call("x")).await, TLS_ONLY_REMOTE);
    until_unreached(&with, &without, TLS_ONLY_LOCAL).await;
}

#[tokio::test]
async fn a_certificate_that_has_ended_is_named_on_both_sides_and_a_new_one_is_used_without_a_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new();
    let expired = authority.sign(dir.path(), "b", 2001).tls();
    assert!(expired.verification_error(now()).is_some_and(|why| why.contains("refuse")));
    let b = listening("b", Some(expired.clone()));
    let a = listening("a", Some(authority.sign(dir.path(), "a", 2090).tls()));
    not_sent(&ask(&a, &b, "b", call("x")).await, "the certificate of the other node has expired");
    let refused = ask(&b, &a, "a", call("x")).await;
    assert!(matches!(refused, Err(PeerError::NotSent(_) | PeerError::OutcomeUnknown(_))), "{refused:?}");
    until_unreached(&b, &a, "refuses the certificate of this one").await;

    authority.sign(dir.path(), "b", 2090);
    let mut follower = CertificateReloader::new(expired.clone());
    follower.reload_if_changed(expired.read(), now());
    assert!(!is_answered(&a, &b).await, "files that change are not read half");
    follower.reload_if_changed(expired.read(), now());
    assert_eq!(expired.expires_at(), Timestamp::parse("2090-12-31T00:00:00Z"));
    let answered = async {
        // A refused link rests a moment before it connects again.
        while !is_answered(&a, &b).await {
            sleep(PAUSE).await;
        }
    };
    timeout(PATIENCE, answered).await.expect("the new certificate is good");
}

#[test]
fn new_files_that_are_of_no_use_leave_the_old_ones_in_use() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new();
    let files = authority.sign(dir.path(), "b", 2090);
    let tls = files.tls();
    let good = [0, 1, 2].map(|ix| std::fs::read_to_string(&files.0[ix]).expect("readable"));
    let mut follower = CertificateReloader::new(tls.clone());
    let mut check = |texts: [&str; 3], why: &str| {
        files.write(texts);
        let error = tls.read().and_then(|files| tls.renew(files, now())).expect_err("of no use");
        assert!(error.contains(why), "{error}");
        for _ in 0..3 {
            follower.reload_if_changed(tls.read(), now());
        }
        assert_eq!(tls.expires_at(), Timestamp::parse("2090-12-31T00:00:00Z"), "{why}");
    };
    let other = KeyPair::generate().expect("a key").serialize_pem();
    check([&good[0], "rubbish", &good[2]], "holds no certificate");
    check([&good[0], &good[1], &other], "/b:");
    let stranger = Authority::new().pem;
    check([&stranger, &good[1], &good[2]], "other nodes refuse this certificate");
    authority.sign(dir.path(), "b", 2001);
    let expired = [0, 1, 2].map(|ix| std::fs::read_to_string(&files.0[ix]).expect("readable"));
    check([&expired[0], &expired[1], &expired[2]], "other nodes refuse this certificate");
}
