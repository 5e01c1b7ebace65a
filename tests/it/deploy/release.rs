//! Runs the containers of the rendered chart as processes, with their arguments, variables and secrets.
//!
//! Only paths and addresses are replaced. The chart is rendered without an API server, as Argo CD does. The tests take the part of the
//! controllers: they decide when a pod starts or stops.

use super::chart::{objects, template};
use super::make_certificates;
use crate::harness::DEADLINE_MS;
use crate::harness::binary::run;
use crate::harness::node::free_port;
use crate::harness::{Client, CommandOutput, Home, Node, command, playbook_dir, until};
use crate::scylla::no_keyspace_yet;
use serde_json::Value as Json;
use std::fs;
use std::process::Command;
use tempfile::TempDir;

const NAMES: [&str; 3] = ["rapport-0", "rapport-1", "rapport-2"];
const SERVICE: &str = "rapport.care.svc.cluster.local:8080";
const TOKEN: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// A release of the chart, on a keyspace of its own.
pub struct Release {
    pub keyspace: String,
    base_values: String,
    /// One directory per Secret.
    secrets: TempDir,
    pods: [Pod; 3],
    /// Where the Service leads while no pod is ready.
    pub closed_address: String,
}

struct Pod {
    home: Home,
    peer: String,
    node: Option<Node>,
    /// Whether the process has been ready, so that its address is known.
    has_started: bool,
}

impl Release {
    pub fn new() -> Release {
        let (server, keyspace) = no_keyspace_yet();
        let keyspace = format!("upgrade_drill_{keyspace}");
        let base_values = format!(
            "scylla.servers={server},scylla.keyspace={keyspace},scylla.copies=1,secrets.journalKey=journal,playbook={},\
             options.shard_count=16,options.deadline_ms={DEADLINE_MS},options.scylla_timeout_ms=15000,\
             migration.options.scylla_timeout_ms=15000",
            playbook_dir().display()
        );
        let secrets = tempfile::tempdir().unwrap();
        let certificates = secrets.path().join("certificates");
        assert!(make_certificates(&certificates, &["rapport=127.0.0.1"]).0);
        let certificate = |file| fs::read_to_string(certificates.join(file)).unwrap();
        for (file, text) in [
            ("rapport-admin/token", TOKEN),
            ("rapport-scylla/user", "cassandra"),
            ("rapport-scylla/password", "cassandra"),
            ("rapport-peers/ca.crt", certificate("authority.pem").as_str()),
            ("rapport-peers/tls.crt", certificate("rapport.pem").as_str()),
            ("rapport-peers/tls.key", certificate("rapport.key").as_str()),
            ("journal/key", "a key that is in no store"),
        ] {
            let path = secrets.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let address = || format!("127.0.0.1:{}", free_port());
        let pods = NAMES.map(|name| Pod {
            home: Home::named(name, &[]),
            peer: address(),
            node: None,
            has_started: false,
        });
        Release { keyspace, base_values, secrets, pods, closed_address: address() }
    }

    /// Runs the jobs of a hook, in the order of their weights, until one has used up its retries. Returns the last output.
    pub fn run_hook(&self, hook: &str, values: &str) -> CommandOutput {
        let annotation = |job: &Json, name: &str| {
            job["metadata"]["annotations"][name].as_str().unwrap_or_default().to_owned()
        };
        let mut jobs = self.render(values);
        jobs.retain(|job| annotation(job, "helm.sh/hook").split(',').any(|name| name == hook));
        jobs.sort_by_key(|job| annotation(job, "helm.sh/hook-weight"));
        let mut output = None;
        for job in jobs {
            for _ in 0..=job["spec"]["backoffLimit"].as_u64().unwrap() {
                if output.insert(run(&mut self.container(&job, "job"))).exit_code == 0 {
                    break;
                }
            }
            if output.as_ref().is_some_and(|output| output.exit_code != 0) {
                break;
            }
        }
        output.expect("a job with that hook")
    }

    /// Starts pods on their volumes, without waiting for them.
    pub fn spawn(&mut self, ordinals: &[usize], values: &str) {
        let objects = self.render(values);
        let nodes = objects.iter().find(|object| object["kind"] == "StatefulSet").unwrap();
        for &ordinal in ordinals {
            let mut container = self.container(nodes, NAMES[ordinal]);
            let pod = &mut self.pods[ordinal];
            // The image sets these, apart from the address that all pods have in their own network.
            container
                .env("RAPPORT_DATA_DIR", pod.home.path().join("data"))
                .env("RAPPORT_HTTP", "127.0.0.1:0")
                .env("RAPPORT_PEER", &pod.peer);
            pod.node = Some(pod.home.spawn_command(&mut container));
            pod.has_started = false;
        }
    }

    pub fn start(&mut self, ordinals: &[usize], values: &str) {
        self.spawn(ordinals, values);
        self.wait_until_ready(ordinals);
    }

    /// Waits for these pods, and until all running ones are voters with shards.
    pub fn wait_until_ready(&mut self, ordinals: &[usize]) {
        for &ordinal in ordinals {
            self.pods[ordinal].node = Some(self.take(ordinal).until_ready());
            self.pods[ordinal].has_started = true;
        }
        let running = self.pods.iter().filter(|pod| pod.node.is_some()).count();
        until("all pods to vote and own shards", || {
            let members = self.members();
            let serves = |member: &&Json| member["votes"] == true && member["owned_count"].as_u64() > Some(0);
            (members.iter().filter(serves).count() == running).then_some(())
        });
    }

    /// Takes a pod's process out, to end it.
    pub fn take(&mut self, ordinal: usize) -> Node {
        self.pods[ordinal].node.take().expect("it runs")
    }

    pub fn log(&self, ordinal: usize) -> String {
        self.pods[ordinal].node.as_ref().expect("it runs").log()
    }

    pub fn kill_all(&mut self) {
        self.pods.iter_mut().for_each(|pod| pod.node = None);
    }

    pub fn delete_volumes(&self) {
        self.pods.iter().for_each(|pod| fs::remove_dir_all(pod.home.path().join("data")).unwrap());
    }

    pub fn members(&self) -> Vec<Json> {
        self.call("GET", "/v1/cluster", &Json::Null)["agreed"]["members"].as_array().unwrap().clone()
    }

    /// Calls the Service as the admin.
    pub fn call(&self, method: &str, path: &str, body: &Json) -> Json {
        let bearer = format!("Bearer {TOKEN}");
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let client = until("a ready pod", || self.ready_pod());
        client.send(method, path, &headers, body.as_bytes()).ok()
    }

    fn ready_pod(&self) -> Option<&Client> {
        let mut clients = self
            .pods
            .iter()
            .filter(|pod| pod.has_started)
            .filter_map(|pod| pod.node.as_ref())
            .map(Node::client);
        clients.find(|client| client.try_get("/readyz").is_ok_and(|reply| reply.status == 200))
    }

    fn render(&self, values: &str) -> Vec<Json> {
        objects(&template(&["--set", &self.base_values, "--set", values]))
    }

    /// The command of the first container of a Job or StatefulSet.
    fn container(&self, owner: &Json, pod_name: &str) -> Command {
        let list = |value: &Json| value.as_array().cloned().unwrap_or_default();
        let text = |value: &Json| value.as_str().unwrap_or_default().to_owned();
        let secret = |name: &Json| self.secrets.path().join(text(name));
        let pod = &owner["spec"]["template"]["spec"];
        let container = &pod["containers"][0];

        let service = self.ready_pod().map_or(self.closed_address.as_str(), Client::address);
        let mut hosts = vec![(SERVICE.to_owned(), service.to_owned())];
        for (name, pod) in NAMES.iter().zip(&self.pods) {
            hosts.push((format!("{name}.rapport-nodes.care.svc.cluster.local:7080"), pod.peer.clone()));
        }
        let mut mounts = Vec::new();
        for volume in list(&pod["volumes"]) {
            let mount =
                list(&container["volumeMounts"]).into_iter().find(|mount| mount["name"] == volume["name"]);
            mounts
                .push((text(&mount.expect("a mount")["mountPath"]), secret(&volume["secret"]["secretName"])));
        }
        let localize = |value: String| {
            let value = value.replace("$(RAPPORT_NODE_ID)", pod_name);
            let value = hosts.iter().fold(value, |value, (host, address)| value.replace(host, address));
            let file = mounts
                .iter()
                .find_map(|(mount, dir)| Some(dir.join(value.strip_prefix(&format!("{mount}/"))?)));
            file.map_or(value, |file| file.display().to_string())
        };

        let mut command = command();
        command.args(list(&container["args"]).iter().map(|arg| localize(text(arg))));
        for variable in list(&container["env"]) {
            let source = &variable["valueFrom"];
            let value = if let Some(reference) = source.get("secretKeyRef") {
                fs::read_to_string(secret(&reference["name"]).join(text(&reference["key"]))).unwrap()
            } else if source["fieldRef"]["fieldPath"] == "metadata.name" {
                pod_name.to_owned()
            } else {
                localize(text(&variable["value"]))
            };
            command.env(text(&variable["name"]), value);
        }
        command
    }
}
