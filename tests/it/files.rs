//! Files as spreadsheets, Windows and people write them: each gives the result of a clean one, or a message that names the cause.

use crate::harness::{CommandOutput, Home, Node, rapport};
use serde_json::{Value as Json, json};
use std::fs;
use std::io::Write;

const TABLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/tables");
const PLAYBOOK: &str = "tenant: {zone: Europe/Berlin, currency: EUR}
tags:
  - {id: city, type: string}
  - {id: used_mb, type: number}
  - {id: seen_at, type: time}
  - {id: plan, type: enum, values: [prepaid, postpaid]}
offers:
  - id: more
    title: \"More data\"
    value: {clv: 1}
    rules: {eligible: \"!has(t.plan) || t.plan == 'prepaid'\"}
vouchers: [{id: cinema}]
";

/// A node, and a directory for files.
struct ImportSetup {
    home: Home,
    node: Node,
}

impl ImportSetup {
    fn new(playbook: &str) -> ImportSetup {
        let home = Home::new();
        let dir = home.path().join("playbook");
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("ALL.YAML"), playbook).unwrap();
        let home = home.with_playbook(dir);
        ImportSetup { node: home.start(), home }
    }

    fn file(&self, name: &str, bytes: impl AsRef<[u8]>) -> String {
        let path = self.home.path().join(name);
        fs::write(&path, bytes).unwrap();
        path.to_str().unwrap().to_owned()
    }

    fn run(&self, args: &[&str]) -> CommandOutput {
        rapport(&[args, &["--server", self.node.server()]].concat())
    }

    fn import_consents(&self, text: &str, mapping: &str) -> CommandOutput {
        let file = self.file("consents.csv", text);
        let mapping_file = self.file("mapping.yaml", utf16(mapping));
        let words = ["import", "consents", &file, "--mapping", &mapping_file];
        self.run(&words[..if mapping.is_empty() { 3 } else { 5 }])
    }

    fn consent(&self, customer: &str) -> Json {
        self.node.client().view(customer)["consents"][0].take()
    }

    fn put_consent(&self, customer: &str, state: &str, at: &str) {
        let body = json!([{"purpose": "marketing", "channel": "any", "state": state, "at": at}]);
        self.node.client().json("PUT", &format!("/v1/customers/{customer}/consents"), &body).ok();
    }

    fn gets_marketing(&self, customer: &str) -> bool {
        self.node.client().decide(customer, &json!({"channel": "app"})).ok()["items"] != json!([])
    }
}

/// As Notepad and PowerShell save "Unicode".
fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[track_caller]
fn assert_output(result: &CommandOutput, exit_code: i32, expected: &[&str]) {
    let output = format!("{}{}", result.stdout, result.stderr);
    assert!(
        result.exit_code == exit_code && expected.iter().all(|word| output.contains(word)),
        "{expected:?}: {result:?}"
    );
}

#[test]
fn every_row_of_an_opt_out_list_reaches_its_customer() {
    let desk = ImportSetup::new(PLAYBOOK);
    let no_header = "header: false\nnames: [Nr, Stand]\ncustomer: Nr\ncolumns: {Stand: {field: state}}";
    for (text, mapping, customers) in [
        ("A-1\nA-2\n", "", &["A-1", "A-2"][..]),
        ("\u{feff}B-1;\r\nB-2;\r\n", "", &["B-1", "B-2"]),
        ("Opt-outs of week 9\n\nKundennummer\nC-1\nKundennummer\nC-2\n", "", &["C-1", "C-2"]),
        (
            "'0171\n\"=\"\"0172\"\"\"\n`0173\n\"\t0174\"\n'D-5'\n\u{202a}0176\u{202c}\n",
            "",
            &["0171", "0172", "0173", "0174", "D-5", "0176"],
        ),
        ("ida\nrobert\n", "header: false", &["ida", "robert"]),
        ("Spring\nE-1\n", "header: true", &["E-1"]),
        ("F-1;opt-out\nF-2;no\n", no_header, &["F-1", "F-2"]),
        (
            "{\"customer\":\"'G-1\",\"purpose\":\"marketing\",\"channel\":\"any\",\"state\":\"withdrawn\",\"at\":\"never\"}\n",
            "",
            &["G-1"],
        ),
        (
            "customer,at,expires_at\nH-1,last week,\nH-2,0001-01-01,\nH-3,03/04/2026,soon\n",
            "",
            &["H-1", "H-2", "H-3"],
        ),
    ] {
        let count = customers.len();
        assert_output(&desk.import_consents(text, mapping), 0, &[&format!("{count} in = {count} applied")]);
        for customer in customers {
            assert_eq!(desk.consent(customer)["state"], "withdrawn", "{customer} of {text}");
        }
    }
    for (text, cause) in [
        ("uma\nrobert\n", "line 1: `uma` could be a row"),
        ("J-1\ncustomer\nJ-2\n", "line 1: `J-1` could be a row"),
        ("J-1,no\nJ-2,no\n", "`header: false` and `names: [..]`"),
    ] {
        assert_output(&desk.import_consents(text, ""), 2, &[cause]);
    }
    let post =
        |body: &str| desk.node.client().send("POST", "/v1/imports/consents", &[], body.as_bytes()).ok();
    assert_eq!(post("'K-1\nK-2\n")["applied"], 2);
    let line = json!({"customer": "K-3", "purpose": "marketing", "channel": "any", "state": "withdrawn", "at": "2026-03-02 10:30"});
    assert_eq!(post(&line.to_string())["applied"], 1);
    assert_eq!(
        (&desk.consent("K-1")["state"], &desk.consent("K-3")["at"]),
        (&json!("withdrawn"), &json!("2026-03-02T09:30:00Z"))
    );
}

#[test]
fn a_grant_without_an_offset_undoes_a_withdrawal_only_if_it_is_later_in_both_zones() {
    // The withdrawal is at 10:00 UTC.
    for (zone, grants) in [
        ("Europe/Berlin", [("09:30", false), ("10:30", false), ("11:30", true), ("10:30Z", true)]),
        ("America/New_York", [("04:30", false), ("09:30", false), ("10:30", true), ("09:30-01:00", true)]),
    ] {
        let desk = ImportSetup::new(&PLAYBOOK.replace("Europe/Berlin", &format!("{zone}, import_zone: UTC")));
        let mut table = "customer;state;at\n".to_owned();
        for (number, (time, _)) in grants.iter().enumerate() {
            desk.put_consent(&format!("before{number}"), "withdrawn", "2026-03-02T10:00:00Z");
            table += &format!("before{number};yes;02.03.2026 {time}\nafter{number};yes;02.03.2026 {time}\n");
        }
        assert_output(&desk.import_consents(&table, ""), 0, &["8 applied", "UTC is assumed"]);
        assert_eq!(desk.consent("after1")["at"], format!("2026-03-02T{}:00Z", grants[1].0));
        for (number, (time, undoes)) in grants.into_iter().enumerate() {
            desk.put_consent(&format!("after{number}"), "withdrawn", "2026-03-02T10:00:00Z");
            for customer in [format!("before{number}"), format!("after{number}")] {
                assert_eq!(desk.gets_marketing(&customer), undoes, "{customer}, {time} in {zone}");
                assert_eq!(desk.consent(&customer)["state"] == "granted", undoes);
            }
        }
        // 08:00 in New York is after this grant, and 08:00 in Berlin or UTC before it.
        desk.put_consent("ida", "granted", "2026-03-02T10:00:00Z");
        desk.import_consents("customer,at\nida,2026-03-02 08:00\n", "").assert_success();
        assert_eq!(desk.gets_marketing("ida"), zone == "Europe/Berlin");

        let zoned = desk
            .import_consents("customer;state;at\numa;yes;02.03.2026 10:30\n", "zone: Asia/Tokyo")
            .assert_success();
        assert!(!zoned.stderr.contains("UTC"), "{zoned:?}");
        assert_eq!(desk.consent("uma")["at"], "2026-03-02T01:30:00Z");
    }
}

#[test]
fn a_header_or_a_title_never_becomes_a_voucher_code() {
    let desk = ImportSetup::new(PLAYBOOK);
    let add = |bytes: &[u8]| desk.run(&["voucher", "add", "cinema", &desk.file("codes.csv", bytes)]);
    assert_output(&add(b"XK-71\nXK-72\n"), 0, &["2 codes added"]);
    for bytes in [
        &b"Promotion Code\r\nXK-71\r\nXK-72\r\n"[..],
        b"Cinema tickets 2031\n\"\"\ncode\n\"XK-71\"\n=\"XK-72\"\n",
        b"Sent in May\n\nGutscheincode;\n'XK-71;\nXK-72;\n",
        &utf16("Voucher\nXK-71\nXK-72\n"),
    ] {
        assert_output(&add(bytes), 0, &["0 codes added", "2 were duplicates"]);
    }
    for (text, cause) in [
        ("code,shop\nXK-73,Ulm\n", "several columns"),
        ("Spring\nXK-73\n", "line 1: `Spring` could be a row"),
        ("XK-73\nXK-74\n2 rows exported\n", "line 3"),
        ("4.91703E+11\n", "converted to a number"),
        ("code\n", "no code in it"),
    ] {
        assert_output(&add(text.as_bytes()), 2, &[cause]);
    }
    let book = format!("{TABLES}/two-lists.xlsx");
    assert_output(&desk.run(&["voucher", "add", "cinema", &book]), 2, &["March, April", "--sheet"]);
    assert_output(
        &desk.run(&["voucher", "add", "cinema", &book, "--sheet", "april"]),
        0,
        &["2 codes added", "4 are available"],
    );
}

#[test]
fn a_workbook_is_imported_as_a_person_sees_it_and_every_difference_is_named() {
    let desk = ImportSetup::new(PLAYBOOK);
    let import = |mapping: &str| {
        let mapping = desk.file("mapping.yaml", mapping);
        desk.run(&["import", "tags", &format!("{TABLES}/customers.xlsx"), "--mapping", &mapping])
    };
    let refusal = "column plan: the formula in cell F5 was never calculated";
    assert_output(&import("zone: Europe/Berlin"), 2, &[refusal]);

    let columns = "city: {tag: city}, used_mb: {tag: used_mb}, seen_at: {tag: seen_at}, plan: skip";
    let output = import(&format!("{{zone: Europe/Berlin, columns: {{{columns}}}}}"));
    let notes = [
        "hidden sheets are not read: Old",
        "sheet Read me is not read",
        "C3: a merged cell",
        "D3: percentages",
        "D4: errors",
        "hidden or filtered rows",
    ];
    assert_output(&output, 0, &[&["3 in = 3 applied", "the sheet Customers"][..], &notes].concat());
    let values = |customer: &str| {
        json!(["city", "used_mb", "seen_at"].map(|tag| desk.node.client().value(customer, tag)))
    };
    assert_eq!(values("00042"), json!(["Jena", 0.15, "2026-03-02T09:30:00Z"]));
    assert_eq!(values("c2"), json!(["Jena", null, "2026-03-01T23:00:00Z"]));
    assert_eq!(values("c3"), json!(["01067", null, null]));

    desk.run(&["import", "tags", &desk.file("plans.csv", "customer,plan\nc2,POSTPAID\n")]).assert_success();
    assert_eq!(desk.node.client().value("c2", "plan"), "postpaid");
}

#[test]
fn a_warehouse_parquet_file_reaches_its_customers() {
    let desk = ImportSetup::new(PLAYBOOK);
    let file = desk.file("warehouse.parquet", fs::read(format!("{TABLES}/warehouse.parquet")).unwrap());
    let import = |kind: &str, id: &str, columns: &str| {
        let mapping = desk.file("mapping.yaml", format!("customer: {id}\ncolumns: {{{columns}}}"));
        desk.run(&["import", kind, &file, "--mapping", &mapping])
    };
    let skip_all = "whole: skip, scaled: skip, short: skip, uuid: skip, mb: skip, sims: skip";
    for (id, customer) in
        [("whole", "70011"), ("scaled", "70012"), ("uuid", "00010203-0405-0607-0809-0a0b0c0d0e0f")]
    {
        assert_output(&import("consents", id, skip_all), 0, &["1 in = 1 applied"]);
        assert_eq!(desk.consent(customer)["state"], "withdrawn", "{id}");
    }
    assert_output(&import("consents", "short", skip_all), 1, &["1 rejected", "converted to a number"]);

    import("tags", "whole", &skip_all.replace("mb: skip", "mb: {tag: used_mb}")).assert_success();
    assert_eq!(desk.node.client().value("70011", "used_mb"), 2.125);
    let with_list = import("tags", "whole", &skip_all.replace("sims: skip", "sims: {tag: city}"));
    assert_output(&with_list, 2, &["column sims holds a list"]);
}

#[test]
fn a_small_workbook_that_unpacks_to_too_much_is_refused() {
    let desk = ImportSetup::new(PLAYBOOK);
    assert_output(
        &desk.run(&["import", "tags", &format!("{TABLES}/far-cell.xlsx")]),
        2,
        &["cell XFD1048576"],
    );
    let runs = "<r><t>x</t></r>".repeat(100_000);
    for (part, text, cause) in [
        (
            "xl/sharedStrings.xml",
            format!("<sst><si><t>{}</t></si></sst>", "x".repeat(2 << 20)),
            "a cell holds more than 1 MiB",
        ),
        (
            "xl/worksheets/sheet1.xml",
            format!("<row><c r=\"A1\"><is>{runs}</is></c></row>"),
            "a cell holds more than 1 MiB",
        ),
        ("xl/_rels/workbook.xml.rels", " ".repeat(33 << 20), "unpacks to more than 32 MiB"),
    ] {
        let mut archive = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
        archive
            .start_file(part, zip::write::SimpleFileOptions::default().compression_level(Some(1)))
            .unwrap();
        archive.write_all(text.as_bytes()).unwrap();
        let file = desk.file("large.xlsx", archive.finish().unwrap().into_inner());
        assert_output(&desk.run(&["import", "tags", &file]), 2, &[cause]);
    }
}

#[test]
fn the_last_day_of_an_imported_offer_counts_in_full() {
    let dir = tempfile::tempdir().unwrap();
    let check = |file: &str, expected: &str| {
        let out = tempfile::tempdir().unwrap();
        rapport(&["import", "offers", file, "--out", out.path().to_str().unwrap()]).assert_success();
        let written = fs::read_to_string(out.path().join("offers-imported.yaml")).unwrap();
        assert!(written.contains(&format!("to: \"{expected}\"")), "{written}");
    };
    check(&format!("{TABLES}/offers.xlsx"), "2031-03-31");
    for (cell, expected) in [
        ("31.03.2031", "2031-03-31"),
        ("2031-03-31 00:00:00", "2031-03-31"),
        ("2031-03-31 18:00+02:00", "2031-03-31T16:00:00Z"),
    ] {
        let file = dir.path().join("offers.csv");
        fs::write(&file, format!("id,to\nspring,{cell}\n")).unwrap();
        check(file.to_str().unwrap(), expected);
    }
}

#[test]
fn every_file_of_a_playbook_is_read_or_named() {
    let validate = |files: &[(&str, &[u8])]| {
        let dir = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, bytes)| fs::write(dir.path().join(name), bytes).unwrap());
        rapport(&["playbook", "validate", dir.path().to_str().unwrap(), "--json"])
    };
    let all = ("all.yaml", PLAYBOOK.as_bytes());
    let caps = "caps: [{id: one, match: \"true\", limit: 1, window: {rolling: 7d}}]\n";
    let clean = validate(&[all, ("caps.yaml", caps.as_bytes())]).assert_success().json()["id"].take();
    let marked = format!("\u{feff}{}", caps.replace('\n', "\r\n"));
    for file in [("CAPS.YAML", caps.as_bytes()), ("Caps.Yml", marked.as_bytes()), ("caps.yaml", &utf16(caps))]
    {
        assert_eq!(validate(&[all, file]).assert_success().json()["id"], clean, "{}", file.0);
    }
    let output = validate(&[all, ("caps.yaml.txt", caps.as_bytes()), (".caps.yaml", caps.as_bytes())]);
    assert_output(&output, 0, &["not read: .caps.yaml, caps.yaml.txt"]);
    assert_output(
        &validate(&[all, ("caps.yaml", b"\n# K\xf6ln\n")]),
        2,
        &["caps.yaml: line 2 is not text in UTF-8"],
    );
    for (from, to, line, cause) in [
        ("\"More data\"", "“More data”", 9, "typographic quote"),
        ("data\"", "data”", 9, "typographic quote"),
        ("'prepaid'", "‘prepaid’", 11, "typographic quote"),
        ("    value", "\u{a0}\u{a0}\u{a0}\u{a0}value", 10, "no-break"),
        ("    value", "\tvalue", 10, "tab"),
        ("- id: more", "– id: more", 8, "dash"),
        ("id: cinema", "id: cinema\u{200b}", 12, "invisible"),
        ("tenant:", "ten\u{200d}ant:", 1, "ten<U+200D>ant"),
        ("tenant:", r#""ten\u200bant":"#, 1, "ten<U+200B>ant"),
        ("tenant:", "```yaml\ntenant:", 1, "code fence"),
    ] {
        let found = validate(&[("all.yaml", PLAYBOOK.replace(from, to).as_bytes())]).json();
        let first = &found["findings"][0];
        assert!(
            found["valid"] == false
                && first["line"] == line
                && first["what"].as_str().unwrap().contains(cause),
            "{to}: {found}"
        );
    }
}
