//! The running nodes of a [`Site`], with a client for each.

use crate::opt_outs::site::ok;
use crate::{PLAYBOOK, RawClient, json};
use cluster::placement::policy::Policy;
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use storage::Faulty;
use tests::harness::wait_until;

pub struct Setup {
    pub cluster: TestCluster,
    pub clients: Vec<RawClient>,
    pub site: Site,
}

/// Starts nodes with the common playbook.
pub fn start(count: usize) -> Setup {
    Setup::start(site(PLAYBOOK), count)
}

/// Like [`start`], with the leases of production.
pub fn start_with_failover(count: usize) -> Setup {
    Setup::start(site(PLAYBOOK).with_failover(), count)
}

pub fn site(playbook: &str) -> Site {
    empty_site(test_options()).with_playbook(playbook)
}

/// A site without a playbook, at noon of 10 March 2031.
pub fn empty_site(options: NodeOptions) -> Site {
    Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options)
}

impl Setup {
    /// Starts nodes. If they have a playbook, waits until all are ready and have their share of the shards.
    pub fn start(site: Site, count: usize) -> Setup {
        let cluster = site.start(count);
        let clients = cluster.nodes.iter().map(|node| RawClient(node.address())).collect();

        let setup = Setup { cluster, clients, site };
        if setup.site.options.playbook_dir.is_some() {
            setup.wait_for_shards();
        }
        setup
    }

    pub fn wait_for_shards(&self) {
        let band = Policy::default().band(self.site.options.shard_count as usize, self.clients.len());
        let has_share = |client: &RawClient| {
            let status = client.get("/v1/cluster").json();
            let owned = status["owned_shards"].as_u64().unwrap_or(0) as usize;
            (band.low..=band.high).contains(&owned) && status["agreed"]["handovers"] == json!([])
        };

        wait_until("all nodes are ready and have their shards", || {
            self.clients.iter().all(|client| client.get("/readyz").status == 200)
                && (self.clients.len() == 1 || self.clients.iter().all(has_share))
        });
    }

    /// The client of the first node.
    pub fn client(&self) -> &RawClient {
        &self.clients[0]
    }

    /// A node's own handle of the store, for faults that only it meets.
    pub fn store_of(&self, number: usize) -> &Faulty {
        self.cluster.handles[number].as_ref().expect("the node runs")
    }

    pub fn owned_shards(&self, number: usize) -> u64 {
        self.clients[number].get("/v1/cluster").json()["owned_shards"].as_u64().unwrap_or(0)
    }

    pub fn add_node(&mut self) {
        self.site.add(&mut self.cluster);
        self.clients.push(RawClient(self.cluster.nodes[self.clients.len()].address()));
    }

    pub fn publish(&self, text: &str) {
        let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
        ok(&self.client().json("POST", "/v1/playbooks", &upload));
    }

    pub fn restart(&mut self, number: usize) {
        self.site.restart(&mut self.cluster, number);
        self.clients[number] = RawClient(self.cluster.nodes[number].address());
    }
}
