//! The Helm chart: what it starts takes its flags and variables.

use super::{
    arguments_in_file, arguments_in_text, check_flags, check_join, check_variables, deploy, first_node,
    run_tool, text,
};
use node::NodeOptions;
use saphyr::{LoadableYamlNode, Yaml};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::process::Command;

const CHART: &str = "helm/rapport";
const ALL_VALUES: &str = "--values=../tests/servers/kubernetes/all-values.yaml";
/// Which one the chart is made for; a helm that was built by hand thinks of one from long ago.
const KUBERNETES: &str = "1.31.0";

/// The objects that the chart makes with these values.
pub(super) fn template(values: &[&str]) -> String {
    run_tool(
        "helm",
        &[&["template", "rapport", CHART, "--namespace", "care", "--kube-version", KUBERNETES], values]
            .concat(),
    )
}

pub(super) fn objects(text: &str) -> Vec<Json> {
    Yaml::load_from_str(text).unwrap().iter().map(to_json).collect()
}

fn to_json(node: &Yaml) -> Json {
    if let Some(map) = node.as_mapping() {
        Json::Object(
            map.iter().map(|(key, value)| (key.as_str().unwrap().to_owned(), to_json(value))).collect(),
        )
    } else if let Some(list) = node.as_sequence() {
        list.iter().map(to_json).collect()
    } else {
        let scalar = node.as_str().map(Json::from).or_else(|| node.as_integer().map(Json::from));
        scalar.or_else(|| node.as_bool().map(Json::from)).unwrap_or_default()
    }
}

#[test]
fn the_values_schema_lists_exactly_the_options_of_a_node() {
    let names = |object: &Json| BTreeSet::from_iter(object.as_object().unwrap().keys().cloned());
    let schema: Json = serde_json::from_str(&text("helm/rapport/values.schema.json")).unwrap();
    let listed = names(&schema["definitions"]["options"]["properties"]);
    let options = names(&serde_json::to_value(NodeOptions::default()).unwrap());
    let differences = Vec::from_iter(options.symmetric_difference(&listed));
    assert!(differences.is_empty(), "correct definitions.options in values.schema.json: {differences:?}");
}

#[test]
fn chart_and_image_have_the_version_of_the_program() {
    let version = env!("CARGO_PKG_VERSION");
    for key in ["version", "appVersion"] {
        assert_eq!(arguments_in_file("helm/rapport/Chart.yaml", key), [[version]]);
    }
    assert!(text("Dockerfile").contains(&format!("-t rapport:{version} ")), "it is built under that name");
}

#[test]
fn the_chart_migrates_the_schema_and_starts_nodes_that_find_each_other() {
    tests::needs!("helm");
    let objects = template(&[]);
    let lines = arguments_in_text(&objects, "args");
    assert_eq!(check_flags(&lines), 4, "{lines:?}");
    let image = format!("rapport:{}", env!("CARGO_PKG_VERSION"));
    assert_eq!(
        arguments_in_text(&objects, "image"),
        vec![vec![image]; 4],
        "nodes have the program that migrates"
    );
    let values = arguments_in_text(&objects, "value").concat();
    let address = values.iter().find(|value| value.contains("$(RAPPORT_NODE_ID)")).expect("each has its own");
    check_join("the chart", &first_node(&lines, address.replace("$(RAPPORT_NODE_ID)", "rapport-0")));
}

#[test]
fn values_reach_the_nodes_and_lint_finds_nothing() {
    tests::needs!("helm");
    let check = |values: &[&str], there: &[&str], gone: &[&str]| {
        let objects = template(values);
        check_variables(&objects);
        for part in there {
            assert!(objects.contains(part), "{values:?}: {part} is missing in {objects}");
        }
        for part in gone {
            assert!(!objects.contains(part), "{values:?}: {part} in {objects}");
        }
        run_tool("helm", &[&["lint", "--strict", CHART], values].concat());
    };
    check(&[], &["scheme: HTTP}", "/peers/tls.key", "preferredDuring"], &["monitoring.coreos.com", "/http/"]);
    check(
        &["--set", "secrets.http=front"],
        &["scheme: HTTPS}", "secretName: \"front\"", "--server=https://rapport.care.svc"],
        &["scheme: HTTP}"],
    );
    check(&["--set", "secrets.peers=,secrets.scylla="], &[], &["PEER_TLS", "SCYLLA_USER"]);
    template(&["--set", "options.server=https://localhost:8080,options.THREAD_COUNT=4"]);
    check(&["--set", "replicas=0"], &[], &["prepare-rollout"]);
    check(&["--values=helm/large.yaml"], &["FACTS_DAYS, value: \"35\"", "value: \"64000000000\""], &[]);
    check(
        &["--set", "options.auto_rejoin=false,options.zone=a"],
        &["REJOIN, value: \"false\""],
        &["$(POD_ZONE)"],
    );
    // As after `--reuse-values` from a release without these groups.
    let earlier = "journal=null,migration=null,rollout=null,serviceAccount=null,ingress=null,networkPolicy=null,podLabels=null,\
        service=null,maintenance=null,affinity=null,podSecurityContext=null,securityContext=null";
    check(
        &["--set", earlier],
        &[
            "serviceAccountName: default",
            "prepare-rollout",
            "port: 8080",
            "runAsNonRoot: true",
            "drop: [ALL]",
        ],
        &["kind: ServiceAccount"],
    );
    check(&["--set", "antiAffinity=required"], &["requiredDuring"], &["preferredDuring"]);
    check(
        &[
            "--set",
            "zoneSpread=required,nodeSelector.pool=crm,tolerations[0].key=crm,playbookVolume.configMap.name=mine",
        ],
        &[
            "DoNotSchedule",
            r#"nodeSelector: {"pool":"crm"}"#,
            r#"[{"key":"crm"}]"#,
            "--playbook=/playbook",
            r#"{"name":"mine"}"#,
        ],
        &["ScheduleAnyway"],
    );
    check(
        &["--set", "options.resident_bytes_max=2147483648,options.log=debug"],
        &["RAPPORT_RESIDENT_BYTES_MAX, value: \"2147483648\"", "RAPPORT_LOG, value: \"debug\""],
        &[],
    );
    check(
        &["--set", "monitoring.enabled=true,monitoring.runbookUrl=https://wiki.example/"],
        &[
            "kind: ServiceMonitor",
            "alert: RapportDown",
            "https://wiki.example/docs/how-to/",
            "Decision latency",
        ],
        &["runbook_url: docs/"],
    );
}

#[test]
fn a_node_accepts_every_option_and_reads_its_secrets_from_mounted_files() {
    tests::needs!("helm");
    // `--authority` reads its file even before `--help`.
    let objects = template(&[ALL_VALUES, "--set=secrets.httpAuthority="]);
    assert_eq!(check_flags(&arguments_in_text(&objects, "args")), 4);
    let nodes = template(&[ALL_VALUES, "--show-only=templates/nodes.yaml"]);
    check_variables(&nodes);
    let variables = nodes.lines().filter_map(|line| {
        let (name, value) =
            line.trim().strip_prefix("- {name: ")?.strip_suffix('}')?.split_once(", value: ")?;
        Some((name.to_owned(), serde_json::from_str::<String>(value).unwrap()))
    });
    let options = NodeOptions::default().with_environment(variables).unwrap();
    assert_eq!(options.allowed_hosts, "a.example,*.b.example");
    assert_eq!(options.allowed_paths, "/imports,/var/lib/rapport-journal");
    assert!(
        options.auto_rejoin
            && options.journal_key_file.is_some()
            && options.oidc_client_secret_file.is_some()
    );
    let mounts = arguments_in_text(&nodes, "mountPath").concat();
    for file in options.protected_paths() {
        assert!(mounts.iter().any(|mount| file.starts_with(mount)), "{} is not mounted", file.display());
    }
    assert_eq!(nodes.matches("RAPPORT_LOG").count(), 1, "extraEnv overrides an option");
}

#[test]
fn pod_settings_reach_all_pods_and_the_maintenance_job_has_the_secrets_of_the_nodes() {
    tests::needs!("helm");
    let stopped =
        objects(&template(&[ALL_VALUES, "--set=replicas=0,maintenance.command=store  recover --yes"]));
    let running = objects(&template(&[ALL_VALUES]));
    let pods = stopped.iter().chain(&running).filter_map(|object| object.pointer("/spec/template/spec"));
    let pods = Vec::from_iter(pods);
    assert_eq!(pods.len(), 7);
    for pod in &pods {
        let container = &pod["containers"][0];
        let context =
            json!({"runAsNonRoot": true, "runAsUser": 1001, "seccompProfile": {"type": "RuntimeDefault"}});
        assert_eq!((&pod["securityContext"], &pod["priorityClassName"]), (&context, &json!("crm")));
        assert!(
            pod["affinity"]["nodeAffinity"].is_object() && container["imagePullPolicy"] == "Always",
            "{pod}"
        );
        let context = &container["securityContext"];
        assert!(
            context["readOnlyRootFilesystem"] == true && context["allowPrivilegeEscalation"] == false,
            "{pod}"
        );
    }

    let find = |name: &str| *pods.iter().find(|pod| pod["containers"][0]["name"] == name).unwrap();
    let (node, job) = (find("rapport"), find("maintenance"));
    assert!(node["affinity"]["podAntiAffinity"].is_object(), "the default remains");
    let args = json!(["store", "recover", "--yes", "--scylla=db1:9042,db2:9042", "--keyspace=crm"]);
    assert_eq!(
        (&job["containers"][0]["args"], &job["serviceAccountName"]),
        (&args, &node["serviceAccountName"])
    );
    for list in ["/volumes", "/containers/0/env"] {
        let secrets = |pod: &Json| {
            let items = pod.pointer(list).unwrap().as_array().unwrap().iter().map(Json::to_string);
            Vec::from_iter(items.filter(|item| item.contains("secret") || item.contains("_FILE")))
        };
        assert!(secrets(node).len() > 4 && secrets(job) == secrets(node), "{list}: {job}");
    }

    let service = running.iter().find(|object| object["spec"]["type"] == "LoadBalancer").unwrap();
    assert_eq!(
        service["spec"]["ports"],
        json!([{"name": "http", "port": 443, "targetPort": "http", "nodePort": 30443}])
    );
    assert_eq!(service["metadata"]["annotations"], json!({"example.com/owner": "crm"}));
    let own = template(&["--set=service.port=80", r#"--set-json=affinity={"podAntiAffinity":{}}"#]);
    assert!(own.contains("cluster.local:80\"") && !own.contains("preferredDuring"), "{own}");
}

#[test]
fn no_secret_appears_in_the_rendered_chart() {
    tests::needs!("helm");
    let sample = NodeOptions::sample();
    let with_file = sample.lines().filter_map(|line| Some(line.strip_prefix('#')?.split_once("_file:")?.0));
    let secrets = Vec::from_iter(with_file.filter(|name| sample.contains(&format!("#{name}:"))));
    assert!(secrets.len() >= 4, "{secrets:?}");
    let objects = template(&[ALL_VALUES]);
    assert!(!objects.contains("kind: Secret"), "{objects}");
    // Earlier values files have secrets in `options`.
    let inline = Vec::from_iter(secrets.iter().map(|name| format!("options.{name}=hush-hush"))).join(",");
    let inline = template(&["--set", &inline]);
    assert!(inline.contains("kind: Secret") && !inline.contains("hush"), "{inline}");
    for name in secrets.iter().map(|name| name.to_uppercase()) {
        let reference = format!("RAPPORT_{name}, valueFrom: {{secretKeyRef");
        assert!(objects.contains(&reference) || objects.contains(&format!("RAPPORT_{name}_FILE,")), "{name}");
        assert!(
            inline.contains(&reference) && !objects.contains(&format!("RAPPORT_{name}, value:")),
            "{name}"
        );
    }
}

#[test]
fn only_a_rollback_or_the_override_skips_the_quorum_check() {
    tests::needs!("helm");
    for (force, expected) in [("rollout.force=false", [false, true]), ("rollout.force=true", [true, true])] {
        let hooks = template(&["--set", force, "--set=replicas=4", "--show-only=templates/rollout.yaml"]);
        assert_eq!(arguments_in_text(&hooks, "helm.sh/hook"), [["pre-upgrade"], ["pre-rollback"]]);
        let lines = Vec::from_iter(arguments_in_text(&hooks, "args").iter().map(|line| line.join(" ")));
        assert!(lines.iter().all(|line| line.contains("--prefix=rapport- --replicas=4")), "{lines:?}");
        assert_eq!(Vec::from_iter(lines.iter().map(|line| line.contains("--force"))), expected);
    }
}

#[test]
fn wrong_values_are_refused_by_name() {
    tests::needs!("helm");
    for (value, expected) in [
        ("replica=5", "replica"),
        ("options.stagin=true", "stagin"),
        ("options.allowedHosts=a.example", "allowedHosts"),
        ("migration.options.scylla_timeout=1", "scylla_timeout"),
        ("maintenance.command=cluster recover", "replicas=0"),
        ("image.pullPolicy=always", "pullPolicy"),
        ("zoneSpread=always", "zoneSpread"),
        ("migration.options.scylla_password=hush", "scylla_password"),
        ("journal.enabled=true", "secrets.journalKey"),
        ("ingress.enabled=true", "ingress.hosts"),
    ] {
        let flags = ["--kube-version", KUBERNETES, "--set", value];
        let output = Command::new("helm").arg("template").arg(deploy(CHART)).args(flags).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(expected), "{value}: {error}");
    }
}

#[test]
#[ignore = "long"]
fn an_api_server_accepts_every_option_under_restricted_pod_security() {
    tests::needs!("helm", "kube-apiserver", "kubectl", "etcd", "ip", "jq", "root");
    println!("{}", run_tool("bash", &["../tests/servers/kubernetes/run"]));
}
