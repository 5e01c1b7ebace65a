//! Blocklists as an operator loads them: from files, into a real node, and across a kill.

use crate::harness::{Home, rapport};
use serde_json::json;
use std::fs;

const PLAYBOOK: &str = "
tags: [{id: msisdn, type: string}]
offers: [{id: sale, value: {clv: 1}, content: {sms: {text: Sale}}}]
purposes: {marketing: {default_basis: legitimate_interest}}
channels: {sms: {kind: file, path: sms.ndjson, to: t.msisdn}}
blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms]}]
";

#[test]
fn a_blocklist_is_loaded_changed_and_replaced_from_files() {
    let home = Home::new();
    let dir = home.path().join("playbook");
    let file = home.path().join("list.csv");
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("all.yaml"), PLAYBOOK).unwrap();
    let home = home.with_playbook(dir);
    let mut node = home.start();
    let customers = [("ann", "+491701111111"), ("bob", "+491702222222"), ("cyd", "+491703333333")];
    for (customer, number) in customers {
        node.client().tag(customer, &json!({"msisdn": number})).ok();
    }
    let register = (10..40).map(|n| format!("+4917033333{n}\n")).collect::<Vec<_>>().concat();
    let cases: [(&str, &[&str], i32, &str, &str); 12] = [
        ("0170 1111111\n0170 2222222\n", &[], 0, "2 addresses added", "ann bob"),
        ("since;address\n2031-01-01;491702222222\n", &["--remove"], 0, "1 addresses removed", "ann"),
        (
            "MSISDN\n'+491702222222\nask at the desk\n+491703333333\n",
            &["--replace"],
            1,
            "line 3: not a phone number",
            "bob cyd",
        ),
        ("address\nann\nbob\n+491701111111\n", &["--replace"], 1, "2 of 3 rows are invalid", "ann bob cyd"),
        ("address\n", &["--replace"], 1, "the file has no rows", "ann bob cyd"),
        ("id,number\n1,+491701111111\n", &["--replace"], 2, "no column is called address", "ann bob cyd"),
        ("+491701111111\n", &["--replace"], 0, "new content of blocklist dnd", "ann"),
        ("Account\n200341\n200342\n", &["--replace", "--force"], 1, "2 of 2 rows are invalid", "ann"),
        ("area,address\n0170,2222222\n", &[], 1, "write it in one column", "ann"),
        (&register, &["--replace"], 0, "30 addresses", "cyd"),
        ("+491701111111\n", &["--replace"], 1, "the previous one had 30", "ann cyd"),
        ("+491701111111\n", &["--replace", "--force"], 0, "new content", "ann"),
    ];
    for (number, (text, flags, exit_code, says, blocked)) in cases.into_iter().enumerate() {
        fs::write(&file, text).unwrap();
        let import = ["import", "blocklist", "dnd", file.to_str().unwrap(), "--server", node.server()];
        let output = rapport(&[&import, flags].concat());
        assert!(
            output.exit_code == exit_code && format!("{}{}", output.stdout, output.stderr).contains(says),
            "{text}: {output:?}"
        );
        if number == 3 {
            node.kill();
            node = home.start();
        }
        let decision_request = json!({"channel": "sms", "direction": "outbound"});
        let is_blocked = |customer: &&str| {
            node.client().decide(customer, &decision_request).ok()["withheld"][0]["code"] == "blocklisted"
        };
        let found: Vec<&str> = customers.iter().map(|(customer, _)| *customer).filter(is_blocked).collect();
        assert_eq!(found.join(" "), blocked, "{text}");
    }

    fs::write(&file, "customer\nann\n+491702222222\n").unwrap();
    let output =
        rapport(&["import", "consents", file.to_str().unwrap(), "--json", "--server", node.server()])
            .assert_success();
    assert!(output.json()["unmatched"] == 1 && output.stderr.contains("import blocklist"), "{output:?}");
}
