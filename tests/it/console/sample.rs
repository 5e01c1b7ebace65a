//! A small node for tests of pages: the sample playbook, a few dozen customers, and a gateway that accepts everything.

use crate::harness::client::grants;
use crate::harness::{Client, Gateway, Home, Node};
use serde_json::json;
use std::fs;
use std::path::Path;

/// `c-1` to `c-40`.
const CUSTOMERS: i64 = 40;

pub struct Sample {
    pub node: Node,
    pub client: Client,
    /// Every webhook channel posts here.
    pub gateway: Gateway,
}

impl Sample {
    pub fn start() -> Sample {
        Sample::with(&[])
    }

    /// The same with `RAPPORT_` variables.
    pub fn with(settings: &[(&'static str, &str)]) -> Sample {
        let home = Home::with(settings);
        let gateway = Gateway::new();
        let playbook = home.path().join("playbook");
        fs::create_dir(&playbook).expect("a directory");
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../playbooks/telco");
        for file in fs::read_dir(source).expect("the sample playbook").map(|file| file.expect("a file")) {
            let text = fs::read_to_string(file.path()).expect("text");
            let text = text.replace("http://127.0.0.1:9090/", &gateway.url(""));
            fs::write(playbook.join(file.file_name()), text).expect("a copy");
        }
        let node = home.with_playbook(playbook).start();
        let client = Client::new(node.server());
        // They live where it is noon, so that quiet hours never apply. The signs of these zones are inverted.
        let hour: i64 = client.get("/healthz").header("date")[17..19].parse().expect("an HTTP date");
        let zone = format!("Etc/GMT{:+}", hour - 12);
        for n in 1..=CUSTOMERS {
            client.json("PUT", &format!("/v1/customers/c-{n}/consents"), &grants()).ok();
            let tags = json!({
                "age": 18 + n, "contract": if n % 2 == 1 { "prepaid" } else { "postpaid" },
                "language": if n % 4 == 0 { "de" } else { "en" }, "tenure_months": n, "monthly_charges": 10 + n,
                "usage_mb_30d": 1_000 * n, "life_stage": "active", "zone": zone,
            });
            client.tag(&format!("c-{n}"), &tags).ok();
        }
        Sample { node, client, gateway }
    }
}
