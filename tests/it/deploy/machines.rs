//! The Debian package, and the way from three empty machines to a decision as `deploy/README.md` has it.

use super::{deploy, text};
use crate::harness::DEADLINE_MS;
use crate::harness::binary::path;
use crate::scylla::no_keyspace_yet;
use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

const COMMANDS_MAX: usize = 10;

/// An upgrade keeps what the operator wrote and lets the node run; a removal keeps that and the customers.
const UPGRADE: &str = r#"
if ssh root@n1 command -v systemd-analyze; then ssh root@n1 systemd-analyze verify rapport.service; fi
[ "$(ssh root@n1 stat -c %U:%G:%a /var/lib/rapport)" = rapport:rapport:700 ]
[ "$(ssh root@n1 stat -c %U:%G:%a /var/lib/rapport-journal)" = rapport:rapport:700 ]
ssh root@n1 "echo '# ours' >> /etc/rapport/rapport.yaml"
dpkg-deb --raw-extract rapport_*.deb next
sed -i 's/^Version: .*/Version: 99.0/' next/DEBIAN/control
echo '# theirs' >> next/usr/share/rapport/rapport.yaml
dpkg-deb --build next next.deb
scp next.deb root@n1:/tmp/
ssh root@n1 dpkg --install /tmp/next.deb
[ "$(ssh root@n1 tail -n 1 /etc/rapport/rapport.yaml)" = '# ours' ]
# A slow store makes it unready for a moment. A refused connection is not tried again.
curl --silent --fail --retry 60 --retry-delay 1 http://n1:8080/readyz
ssh root@n1 dpkg --remove rapport
ssh root@n1 test -f /etc/rapport/rapport.yaml -a -d /var/lib/rapport/cluster -a -d /var/lib/rapport-journal -a ! -e /usr/bin/rapport
"#;

#[test]
#[ignore = "long"]
fn three_empty_machines_decide_after_ten_commands_and_keep_their_options_when_upgraded() {
    tests::needs!("cql", "root");
    let readme = text("README.md");
    let (_, rest) = readme.split_once("## Install a cluster in ten commands").expect("the heading");
    let commands = rest.split("```").nth(1).expect("the commands").trim_start_matches("sh\n");
    let count = commands.replace("\\\n", "").lines().filter(|line| !line.is_empty()).count();
    assert!((5..=COMMANDS_MAX).contains(&count), "{commands}");

    let (server, keyspace) = no_keyspace_yet();
    let dir = tempfile::tempdir().unwrap();
    let program = dir.path().join("target/dist/rapport");
    fs::create_dir_all(program.parent().unwrap()).unwrap();
    // What helps to debug is most of a debug build.
    let stripped = Command::new("strip").arg("-o").arg(&program).arg(path()).status();
    assert!(stripped.expect("strip is there, as linkers are").success());
    symlink(deploy(".").canonicalize().unwrap(), dir.path().join("deploy")).unwrap();
    assert!(commands.contains(" db1:9042 "));
    let file = dir.path().join("commands");
    fs::write(&file, commands.replace("db1:9042", &server) + UPGRADE).unwrap();

    let ran = Command::new(deploy("../tests/servers/machines/run"))
        .arg(dir.path())
        .arg(&file)
        .env("RAPPORT_KEYSPACE", keyspace)
        .env("RAPPORT_SHARD_COUNT", "16")
        .env("RAPPORT_DEADLINE_MS", DEADLINE_MS)
        .env("DPKG_DEB_COMPRESSOR_TYPE", "none")
        .output()
        .unwrap();
    let output = [&ran.stdout, &ran.stderr].map(|bytes| String::from_utf8_lossy(bytes)).concat();
    assert!(ran.status.success(), "{output}");
    assert!(output.contains(r#""decision_id":"#) && output.contains(r#""rank":1"#), "{output}");
}
