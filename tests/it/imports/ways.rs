//! The same rows give the same customers and rejections through the command, the API, a folder and the console.

use super::formats::{TABLE_FORMATS, gzip};
use super::{import, peak_mib, write_file};
use crate::harness::workbook::{archive, workbook};
use crate::harness::{Client, Home, Node, until};
use node_api::url::encode;
use playbook::Timestamp;
use playbook::base::timestamp::HOUR_MS;
use serde_json::{Value as Json, json};
use std::fs;
use tests::rng::Rng;

const PLAYBOOK: &str = "
tags: [{id: age, type: int, range: [0, 130]}, {id: bill, type: number}, {id: vip, type: bool}, {id: city, type: string}, {id: paid, type: number}]
events: [{type: recharge, data: {amount: number}, updates: [{tag: paid, add: data.amount}]}]
offers: [{id: tv, value: {clv: 1}}]
sources:
";
const CUSTOMERS: u64 = 5;
const ROWS: usize = 24;
/// The console's, which it does not let the user choose.
const SOURCE: &str = "console";

/// A table, and how to read it. In its cells, `@` stands for the prefix of one import's ids.
struct Case {
    kind: &'static str,
    mapping: Json,
    /// Each column's name, and the cells to draw from. `TIME` and `LOCAL` stand for a time with and without an offset.
    columns: &'static [(&'static str, &'static [&'static str])],
    /// The choice for each column on the console's page, if that can express the mapping.
    console: &'static [&'static str],
}

fn cases() -> [Case; 7] {
    let with_options = |mut mapping: Json| {
        let options = json!({"customer": "Nr", "when": "data.use != 'no'", "zone": "Asia/Tokyo", "dates": "MM/DD/YYYY", "decimal": "."});
        mapping.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
        mapping["columns"]["use"] = "skip".into();
        mapping
    };
    const USE: (&str, &[&str]) = ("use", &["yes", "yes", "no"]);
    [
        Case {
            kind: "tags",
            mapping: json!({"customer": "Nr", "columns": {"Years": {"tag": "age"}, "city": "skip", "Day": {"tag": "as_of"}}}),
            columns: &[("Years", &["7", "41", "", "340", "old"]), ("city", &["Köln"]), ("Day", &["TIME"])],
            console: &["customer", "age", "-", "as_of"],
        },
        Case {
            kind: "tags",
            mapping: with_options(json!({"yes": ["x"], "constants": {"city": "Ulm"}, "columns": {
                "Bill": {"tag": "bill", "empty": "unset"}, "Star": {"tag": "vip"},
                "Band": {"tag": "age", "values": {"young": 20, "old": 70}}, "Day": {"tag": "as_of"},
            }})),
            columns: &[
                ("Bill", &["1.250", "3", ""]),
                ("Star", &["x", "no"]),
                ("Band", &["young", "old", "old", "ageless"]),
                ("Day", &["LOCAL"]),
                USE,
            ],
            console: &[],
        },
        Case {
            kind: "consents",
            mapping: json!({"customer": "Nr", "columns": {
                "purpose": {"field": "purpose"}, "channel": {"field": "channel"}, "state": {"field": "state"}, "Day": {"field": "at", "local": false},
            }}),
            columns: &[
                ("purpose", &["marketing", "profiling"]),
                ("channel", &["any"]),
                ("state", &["yes", "no", "opt-out", "perhaps"]),
                ("Day", &["TIME"]),
            ],
            // The console asks what each word means, so it rejects none.
            console: &[],
        },
        Case {
            kind: "consents",
            mapping: with_options(
                json!({"constants": {"purpose": "marketing", "channel": "any"}, "columns": {
                    "No adverts": {"field": "state", "values": {"Y": "withdrawn", "N": "granted"}}, "Day": {"field": "at"},
                }}),
            ),
            columns: &[("No adverts", &["Y", "N", "?"]), ("Day", &["LOCAL"]), USE],
            console: &[],
        },
        Case {
            kind: "purchases",
            mapping: with_options(json!({"columns": {"SKU": {"field": "product"}, "Day": {"field": "at"}}})),
            columns: &[("SKU", &["tv", "radio"]), ("Day", &["LOCAL", "TIME", "soon"]), USE],
            console: &[],
        },
        Case {
            kind: "events",
            mapping: json!({"customer": "Nr", "columns": {
                "id": {"field": "id"}, "type": {"field": "type"}, "amount": {"field": "amount"}, "time": {"field": "time"},
            }}),
            columns: &[
                ("id", &["eROW"]),
                ("type", &["recharge"]),
                ("amount", &["5", "20", "much"]),
                ("time", &["TIME"]),
            ],
            console: &[],
        },
        Case {
            kind: "events",
            mapping: with_options(json!({"constants": {"type": "recharge"}, "columns": {
                "Ref": {"field": "id"}, "Sum": {"field": "amount"}, "Day": {"field": "time"},
            }})),
            columns: &[("Ref", &["eROW"]), ("Sum", &["1.250", "4", "much"]), ("Day", &["LOCAL"]), USE],
            console: &[],
        },
    ]
}

impl Case {
    /// Every cell occurs, and no two rows have the same time.
    fn generate(&self, rng: &mut Rng, now: Timestamp) -> String {
        let mut table =
            Vec::from_iter(["Nr"].into_iter().chain(self.columns.iter().map(|column| column.0))).join(",");
        for row in 0..ROWS {
            let time = now.plus_ms(-HOUR_MS * rng.within(12, 36) as i64 - 1_000 * row as i64).to_string();
            let local = format!("{}/{}/{} {}", &time[5..7], &time[8..10], &time[..4], &time[11..19]);
            table += &format!("\n@{}", rng.below(CUSTOMERS));
            for (name, cells) in self.columns {
                let pick = if row >= ROWS / 2 {
                    rng.below(cells.len() as u64) as usize
                } else if *name == "use" {
                    0
                } else {
                    row % cells.len()
                };
                table += &format!(
                    ",{}",
                    cells[pick]
                        .replace("TIME", &time)
                        .replace("LOCAL", &local)
                        .replace("ROW", &row.to_string())
                );
            }
        }
        table + "\n"
    }
}

/// A blank line stands for the header.
fn json_lines(table: &str) -> String {
    let mut lines = table.lines().map(|line| line.split(','));
    let header = lines.next().unwrap();
    lines.fold("\n".to_owned(), |text, cells| {
        format!("{text}{}\n", header.clone().zip(cells).collect::<Json>())
    })
}

pub(super) struct Site {
    pub home: Home,
    pub node: Node,
}

impl Site {
    pub fn start(playbook: &str) -> Site {
        let home = Home::new();
        let dir = home.path().join("playbook");
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("all.yaml"), playbook).unwrap();
        let home = home.with_playbook(dir);
        Site { node: home.start(), home }
    }

    pub fn post(&self, path: &str, body: &[u8]) -> crate::harness::Reply {
        self.node.client().send("POST", &format!("/v1/imports/{path}"), &[], body)
    }

    /// How many files the folders have applied.
    pub fn applied_files(&self) -> usize {
        let metrics = String::from_utf8(self.node.client().get("/metrics").body).unwrap();
        let applied = metrics
            .lines()
            .filter(|line| line.starts_with("node_source_files_total") && line.contains("applied"));
        applied.filter_map(|line| line.rsplit(' ').next()?.parse::<usize>().ok()).sum()
    }

    /// What is stored about the customers with this prefix.
    fn customers(&self, prefix: &str) -> Json {
        let views = (0..CUSTOMERS).map(|number| self.node.client().view(&format!("{prefix}{number}")));
        let stored = views.map(|mut view| {
            // A derived value is as old as its event's arrival.
            let paid = view["tags"]
                .as_object_mut()
                .and_then(|tags| tags.remove("paid"))
                .map(|mut tag| tag["value"].take());
            json!([view["tags"], paid, view["consents"], view["products"], view["purchases"]])
        });
        stored.collect()
    }

    /// Like the next two, it returns the line and the code of each rejected row.
    fn by_command(&self, case: &Case, prefix: &str, file: &[u8]) -> Vec<(u64, String)> {
        let mut mapping = case.mapping.clone();
        mapping["source"] = SOURCE.into();
        let mapping = write_file(self.home.path(), "mapping.yaml", mapping.to_string().as_bytes());
        let rejects = write_file(self.home.path(), "rejects.ndjson", b"");
        let file = write_file(self.home.path(), prefix, file);
        import(&self.node, &[case.kind, &file, "--mapping", &mapping, "--rejects", &rejects])
            .assert_success();
        read_rejects(&fs::read_to_string(rejects).unwrap())
    }

    fn by_api(&self, case: &Case, file: &[u8]) -> Vec<(u64, String)> {
        let response = self
            .post(
                &format!("{}?source={SOURCE}&mapping={}", case.kind, encode(&case.mapping.to_string())),
                file,
            )
            .ok();
        let rejected = response["rejected"].as_array().unwrap().iter();
        rejected
            .map(|row| (row["index"].as_u64().unwrap() + 1, row["code"].as_str().unwrap().to_owned()))
            .collect()
    }

    fn by_folder(&self, prefix: &str) -> Vec<(u64, String)> {
        let mut files =
            fs::read_dir(self.home.path().join("data/incoming/rejects")).unwrap().map(|file| file.unwrap());
        let file = files.find(|file| file.file_name().to_string_lossy().starts_with(prefix)).expect(prefix);
        read_rejects(&fs::read_to_string(file.path()).unwrap())
    }

    /// Imports in the console, with a choice for each column, and returns the page with the result.
    pub fn submit(&self, kind: &str, choices: &[&str], file: &[u8]) -> String {
        post_upload(self.node.client(), "review", kind, choices, file)
    }
}

/// Presses the button `action` on the console's page for an upload.
pub(super) fn post_upload(
    client: &Client,
    action: &str,
    kind: &str,
    choices: &[&str],
    file: &[u8],
) -> String {
    let mut fields = vec![("form".to_owned(), "f"), ("do".to_owned(), action), ("kind".to_owned(), kind)];
    fields.extend(choices.iter().enumerate().map(|(index, choice)| (format!("column-{index}"), *choice)));
    let mut packed = Vec::new();
    std::io::copy(&mut flate2::read::ZlibEncoder::new(file, flate2::Compression::fast()), &mut packed)
        .unwrap();
    let contents = base64::Engine::encode(&base64::prelude::BASE64_URL_SAFE_NO_PAD, packed);
    fields.push(("contents".to_owned(), &contents));

    let body = Vec::from_iter(fields.iter().map(|(name, value)| format!("{name}={value}"))).join("&");
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];
    let mut reply = client.send("POST", "/console/import", &headers, body.as_bytes());
    if reply.status == 303 {
        reply = client.send("GET", reply.header("location"), &headers, b"");
    }
    String::from_utf8(reply.body).unwrap()
}

fn read_rejects(text: &str) -> Vec<(u64, String)> {
    let rows = text.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
    let mut rejected = Vec::from_iter(
        rows.map(|row| (row["line"].as_u64().unwrap(), row["code"].as_str().unwrap().to_owned())),
    );
    rejected.sort();
    rejected
}

#[test]
fn every_way_in_stores_and_rejects_the_same_rows_in_every_format() {
    let mut rng = Rng::for_test("every_way_in_stores_and_rejects");
    let cases = cases();
    let mut playbook = PLAYBOOK.to_owned();
    for (number, case) in cases.iter().enumerate() {
        let mut mapping = case.mapping.clone();
        mapping["source"] = SOURCE.into();
        let mut source = json!({"id": format!("s{number}"), "kind": "folder", "path": "incoming", "pattern": format!("{number}-*"), "settle": "1s", "rows": case.kind});
        if let Some(rule) = mapping.as_object_mut().unwrap().remove("when") {
            source["when"] = rule;
        }
        source["mapping"] = mapping;
        playbook += &format!("  - {source}\n");
    }
    let site = Site::start(&playbook);

    let now = Timestamp::from_ms(node_runtime::clock::wall()().ms() / 1_000 * 1_000);
    let tables = cases.each_ref().map(|case| case.generate(&mut rng, now));
    let formats = Vec::from_iter(TABLE_FORMATS.into_iter().chain([
        ("json", (|table| json_lines(table).into()) as fn(&str) -> Vec<u8>),
        ("jsongz", |table| gzip(&json_lines(table))),
    ]));

    let folder = site.home.path().join("data/incoming");
    fs::create_dir(&folder).unwrap();
    for (number, table) in tables.iter().enumerate() {
        for (format, write) in &formats {
            let prefix = format!("{number}-{format}-folder");
            fs::write(folder.join(&prefix), write(&table.replace('@', &prefix))).unwrap();
        }
    }
    until("all files are applied", || (site.applied_files() == cases.len() * formats.len()).then_some(()));

    for (number, (case, table)) in cases.iter().zip(&tables).enumerate() {
        let mut first = None;
        for (format, write) in &formats {
            for way in ["command", "api", "folder", "console"] {
                let prefix = format!("{number}-{format}-{way}");
                let file = write(&table.replace('@', &prefix));
                let rejected = match (way, &first) {
                    ("command", _) => site.by_command(case, &prefix, &file),
                    ("api", _) => site.by_api(case, &file),
                    ("folder", _) => site.by_folder(&prefix),
                    (_, Some((_, rejected))) if !case.console.is_empty() && !format.starts_with("json") => {
                        let page = site.submit(case.kind, case.console, &file);
                        assert!(
                            page.contains(&format!(" unchanged, {} rejected", Vec::len(rejected))),
                            "{prefix}: {page}"
                        );
                        rejected.clone()
                    }
                    _ => continue,
                };

                let outcome = (site.customers(&prefix), rejected);
                assert!(
                    !outcome.1.is_empty() && outcome.0 != site.customers("nobody"),
                    "{prefix}: {outcome:?}"
                );
                assert_eq!(&outcome, first.get_or_insert_with(|| outcome.clone()), "{prefix}:\n{table}");
            }
        }
    }
}

#[test]
fn lines_of_json_get_the_options_of_their_request_and_the_response_names_the_others() {
    let site = Site::start(&PLAYBOOK.replace("sources:", ""));
    let client = site.node.client();
    let days_ago = |days: i64| node_runtime::clock::wall()().plus_ms(-24 * days * HOUR_MS);
    let by_name = r#"{"customer":"@","source":"crm","set":{"age":30,"city":"Ulm","bill":5}}"#;
    let by_position =
        "{\"columns\":[\"age\",\"city\",\"bill\"],\"source\":\"crm\"}\n[\"@\",null,30,\"Ulm\",5]";

    for (customer, lines) in [("ann", by_name), ("bob", by_position)] {
        site.post(&format!("tags?as_of={}", days_ago(1)), format!("customer,age\n{customer},31").as_bytes())
            .ok();
        let path = format!(
            "tags?as_of={}&mapping={}",
            days_ago(150),
            encode("{separator: ';', columns: {city: skip}}")
        );
        let response = site.post(&path, lines.replace('@', customer).as_bytes()).ok();

        assert_eq!(json!([response["older_than_stored"], response["ignored"]]), json!([1, ["separator"]]));
        assert_eq!(
            ["age", "city", "bill"].map(|tag| client.value(customer, tag).as_f64()),
            [Some(31.0), None, Some(5.0)]
        );
        assert_eq!(client.view(customer)["tags"]["city"], Json::Null);
    }

    let path = format!("purchases?source=shop&as_of={}&mapping=sheet:%20May", days_ago(1));
    let response = site.post(&path, b"customer,product,at\nann,tv,2020-01-31").ok();
    assert_eq!(json!([response["applied"], response["ignored"]]), json!([1, ["source", "as_of", "sheet"]]));
}

#[test]
fn a_workbook_that_would_take_much_memory_is_refused_by_a_node() {
    tests::needs!("/proc");
    let site = Site::start(&PLAYBOOK.replace("sources:", ""));
    site.post("tags", &workbook("customer,age\nann,1")).ok();
    let before_mib = peak_mib(site.node.pid());

    let strings = "xl/sharedStrings.xml";
    for (part, text, cause) in [
        (strings, format!("<si><t>{}</t></si>", "x".repeat(30_000)).repeat(1_200), "more than 32 MiB"),
        (strings, "<si/>".repeat(500_001), "more than 500000 different texts"),
        (
            "xl/styles.xml",
            format!("<numFmt formatCode=\"{}\"/>", "0".repeat(2_000)),
            "a cell format has more",
        ),
        ("xl/styles.xml", "<xf/>".repeat(130_000), "formats or merged ranges"),
    ] {
        let reply = site.post("tags", &archive(&[(part, text)]));
        assert!(reply.status == 400 && reply.to_string().contains(cause), "{cause}: {reply}");
    }
    let reply = site.post("tags", include_bytes!("../../data/tables/far-cell.xlsx"));
    assert!(reply.to_string().contains("cell XFD1048576"), "{reply}");
    assert!(peak_mib(site.node.pid()) < before_mib + 32);
}
