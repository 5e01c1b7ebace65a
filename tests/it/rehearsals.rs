//! `rapport playbook rehearse`, on the files of a small prepaid operator.

mod cost;
mod real_node;

use crate::harness::binary::run;
use crate::harness::{CommandOutput, command};
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;
use tests::rng::Rng;

const PLAYBOOK: &str = include_str!("rehearsals/playbook.yaml");
const HISTORY_DAYS: i64 = 20;
const LIVE_DAYS: i64 = 9;
const FIRST_DAY: &str = "2031-03-01";
const LAST_DAY: &str = "2031-03-09";

struct Operator {
    dir: TempDir,
    /// The time, the customer and the amount, in the order of time.
    recharges: Vec<(Timestamp, String, u64)>,
}

fn time(day: i64, hour: i64) -> Timestamp {
    Timestamp::parse("2031-03-01T00:00:00+03:00").expect("a time").plus_ms(day * DAY_MS + hour * HOUR_MS)
}

impl Operator {
    /// A third of the customers stop on some day. One in ten has no phone number, and one in seven no consent.
    fn new(customer_count: u64) -> Operator {
        let mut rng = Rng::from_seed(1);
        let mut recharges = Vec::new();
        let mut customers = "customer,phone\n".to_owned();
        let mut consents = "customer,purpose,channel,state,at\n".to_owned();
        for number in 0..customer_count {
            let id = format!("c{number}");
            let phone =
                if number % 10 == 3 { String::new() } else { format!("+2547{:08}", 10_000_000 + number) };
            customers += &format!("{id},{phone}\n");
            for purpose in ["marketing", "profiling"].iter().filter(|_| number % 7 != 0) {
                consents += &format!("{id},{purpose},any,granted,{}\n", time(-100, 0));
            }

            let stops_on = if number % 3 == 0 { rng.below(20) as i64 - 12 } else { LIVE_DAYS };
            for day in -HISTORY_DAYS..stops_on {
                if rng.percent(40) {
                    let hour = [7, 12, 22][rng.below(3) as usize];
                    recharges.push((time(day, hour), id.clone(), 50 * rng.within(1, 5)));
                }
            }
        }
        recharges.sort();

        let operator = Operator { dir: tempfile::tempdir().expect("a directory"), recharges };
        operator.write("customers.csv", &customers);
        operator.write("consents.csv", &consents);
        operator.write("history.csv", &operator.table(|at| at < time(0, 0)));
        operator.write("live.csv", &operator.table(|at| at >= time(0, 0)));
        operator.write("playbook/playbook.yaml", PLAYBOOK);
        operator
    }

    fn table(&self, is_wanted: impl Fn(Timestamp) -> bool) -> String {
        let wanted = self.recharges.iter().filter(|(at, ..)| is_wanted(*at));
        let rows = wanted.map(|(at, id, amount)| format!("{id}-{},{id},{at},{amount},recharge\n", at.ms()));
        "id,subject,time,amount,type\n".to_owned() + &String::from_iter(rows)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).with_file_name("")).expect("a folder");
        fs::write(self.path(name), text).expect("written");
    }

    fn run(&self, args: &str) -> CommandOutput {
        run(command().current_dir(&self.dir).args(args.split(' ')))
    }

    fn rehearse(&self, args: &str) -> Json {
        let line = format!(
            "playbook rehearse playbook --from {FIRST_DAY} --json --events live.csv history.csv {args}"
        );
        self.run(line.trim_end()).assert_success().json()
    }
}

/// A programme's figure, or null if it has none.
fn figure<'a>(report: &'a Json, programme: &str, measure: &str) -> &'a Json {
    let mut programmes = report["programmes"].as_array().into_iter().flatten();
    programmes.find(|candidate| candidate["id"] == programme).map_or(&Json::Null, |found| &found[measure])
}

fn number(json: &Json) -> f64 {
    json.as_f64().unwrap_or_else(|| panic!("{json} is no number"))
}

#[test]
fn a_sample_is_scaled_to_the_base_and_gets_its_part_of_a_budget() {
    let operator = Operator::new(400);
    operator.write("playbook/playbook.yaml", &PLAYBOOK.replace("amount: 100}", "amount: 1000}"));
    let [whole, sampled] = ["", "--sample 160"].map(|args| operator.rehearse(args));
    assert_eq!((&whole["sample"]["share"], &sampled["sample"]["customers"]), (&json!(1.0), &json!(160)));

    for measure in ["entries", "missed_entries", "texts", "withheld_texts", "rewards", "cost"] {
        let estimate = &sampled["total"][measure];
        let [low, high, exact] =
            [&estimate["low"], &estimate["high"], &whole["total"][measure]["value"]].map(number);
        assert!(low < exact && exact < high && high < 2.0 * low, "{measure}: {exact} and {estimate}");
    }

    let [exact, scaled] = [&whole, &sampled].map(|report| &report["budgets"][0]);
    assert_eq!(
        (&exact["id"], &exact["used"], &scaled["limit"]),
        (&json!("order:gift"), &json!(1000.0), &json!(1000.0))
    );
    assert!((980.0..1_002.0).contains(&number(&scaled["used"])), "{scaled}");
    let day = |budget: &Json| budget["ends_on"].as_str().unwrap()[8..].parse::<i32>().unwrap();
    assert!((day(exact) - day(scaled)).abs() <= 1, "{exact} and {scaled}");
}

#[test]
fn the_order_and_the_format_of_the_files_change_nothing() {
    let operator = Operator::new(80);
    let mut rows = Vec::from_iter(operator.recharges.iter().map(|(at, id, amount)| {
        let local = at.plus_ms(3 * HOUR_MS).to_jiff().strftime("%d.%m.%Y %H:%M");
        format!("{id};{local};{amount},00;{id}-{}\r\n", at.ms())
    }));
    rows.sort_by(|left, right| right.cmp(left));
    operator.write("aufladungen.csv", &format!("\u{feff}Kunde;Zeit;Betrag;Beleg\r\n{}", rows.concat()));
    let mapping = "customer: Kunde\nconstants: {type: recharge}\ncolumns: {Zeit: {field: time}, Betrag: {field: amount}, Beleg: {field: id}}";
    operator.write("mapping.yaml", mapping);

    // Some rows are in two files.
    let files = "--events aufladungen.csv live.csv --mapping auf*=mapping.yaml";
    let other =
        operator.run(&format!("playbook rehearse playbook --from {FIRST_DAY} --json --sample 30 {files}"));
    assert_eq!(other.assert_success().json(), operator.rehearse("--sample 30"));
}

#[test]
fn a_folder_source_lends_its_mapping_and_frame_to_files_without_ids() {
    let operator = Operator::new(30);
    let plain = operator.rehearse("");
    let rows = operator.recharges.iter().map(|(at, id, amount)| format!("{id}|{at}|{amount}\n"));
    // Its first and last lines look like rows, but are none.
    let frame = |id: &str| format!("{id}|{}|{}\n", time(1, 12), operator.recharges.len());
    let cut_off = frame("HDR") + &String::from_iter(rows);
    operator.write("cdr_2.txt", &cut_off);
    operator.write("cdr_1.txt", &(cut_off + &frame("TRL")));
    let mapping = "{header: false, names: [who, when, amount], customer: who, constants: {type: recharge}, columns: {when: {field: time}, amount: {field: amount}}}";
    operator.write(
        "playbook/sources.yaml",
        &format!("sources: [{{id: cdr, kind: folder, path: inbox, pattern: 'cdr_*', skip_lines: 1, trailer: 'TRL|*|{{count}}', mapping: {mapping}}}]"),
    );

    let rehearse =
        |file| operator.run(&format!("playbook rehearse playbook --from {FIRST_DAY} --json --events {file}"));
    let refused = rehearse("cdr_2.txt");
    assert!(refused.exit_code == 2 && refused.stderr.contains("is not a trailer"), "{refused:?}");
    let report = rehearse("cdr_1.txt").assert_success().json();
    assert_eq!(report["sample"]["customers"], plain["sample"]["customers"]);
    assert_eq!(report["programmes"], plain["programmes"]);
}

#[test]
fn promised_rewards_end_a_budget_before_it_is_spent() {
    let operator = Operator::new(60);
    let budgeted = PLAYBOOK.replace("cost: \"20\"", "cost: c.reward, budget: {amount: 400}");
    operator.write("playbook/playbook.yaml", &budgeted.replace("within: 3d}", "within: 3d, reward: '20'}"));
    let report = operator.rehearse("");

    let value = |measure| number(&figure(&report, "journey:stretch", measure)["value"]);
    let budget = &report["budgets"][0];
    assert_eq!((&budget["id"], &budget["ends_on"]), (&json!("order:bonus"), &json!(FIRST_DAY)));
    assert_eq!(number(&budget["used"]), value("reward_cost") + value("reserved"));
    assert_eq!(
        [value("reward_cost"), value("rewards"), value("refused_rewards")],
        [20.0 * value("targets_met"), value("targets_met"), 0.0]
    );
    assert!(
        value("reserved") > 0.0 && value("rewards") > 0.0 && number(&budget["used"]) <= 400.0,
        "{report}"
    );
    assert!(value("texts") > 20.0, "released reservations pay for later texts: {report}");
    assert!(
        number(&figure(&report, "journey:stretch", "withheld_texts")["by"]["order_budget"]["value"]) > 0.0
    );
    let withheld =
        Vec::from_iter(report["days"].as_array().unwrap().iter().map(|day| number(&day["withheld_texts"])));
    assert!(withheld.iter().all(|count| *count >= 0.0), "{withheld:?}");
}

#[test]
fn another_playbook_is_compared_customer_by_customer() {
    let operator = Operator::new(120);
    operator.write("before/playbook.yaml", &PLAYBOOK.replace("cost: \"20\"", "cost: \"10\""));
    operator.write("playbook/region.yaml", "tags: [{id: region, type: string}]");
    let customers = fs::read_to_string(operator.path("customers.csv")).unwrap();
    operator.write("customers.csv", &customers.replace('\n', ",north\n").replacen("north", "region", 1));
    let report =
        operator.rehearse("--against before --customers customers.csv --sample 60 --out report.html");

    let same = json!({"value": 0.0, "low": 0.0, "high": 0.0, "in_sample": 0.0});
    assert_eq!(figure(&report, "journey:stretch", "texts")["difference"], same);
    let cost = figure(&report, "journey:stretch", "reward_cost");
    let rewards = number(&figure(&report, "journey:stretch", "rewards")["in_sample"]);
    let amounts = [&cost["in_sample"], &cost["against"]["in_sample"], &cost["difference"]["in_sample"]];
    assert_eq!(amounts.map(number), [20.0, 10.0, 10.0].map(|cost| cost * rewards));
    assert!(number(&cost["difference"]["low"]) > 0.0, "{cost}");

    let page = fs::read_to_string(operator.path("report.html")).unwrap();
    assert!(page.contains("Nobody is persuaded") && page.contains("The other playbook: "), "{page}");
    assert_eq!(page.matches("<figure class=\"chart\"").count(), 8);
    assert!(!page.contains("<script") && !page.contains("<link"), "it loads nothing");
}

#[test]
fn a_programme_that_reaches_nobody_is_named_with_what_stopped_it() {
    let text = "steps: [{id: text, message: {channel: sms, purpose: marketing, content: {text: Hello.}}, then: end}]";
    let cases = [
        (
            r#"{when: "t.stage == 'active' && t.usual > 900", daily: "10:00"}"#,
            text,
            "`t.usual > 900` never held; for example, t.usual is ",
        ),
        (
            r#"{when: "t.stage == 'dormant' && t.recency < 1", daily: "06:00"}"#,
            text,
            "its conditions never held together",
        ),
        (r#"{when: "t.age > 17", daily: "10:00"}"#, text, "`t.age > 17` never held; t.age is missing"),
        (
            r#"{on: recharge, within: 2d, when: "data.amount > 900"}"#,
            text,
            "`data.amount > 900` never held; for example, data.amount is ",
        ),
        ("{on: recharge, within: 1h}", text, "every entry was missed, most as too_old"),
        ("{on: ported}", text, "it starts on the event ported, which the files do not have"),
        (
            "{on: recharge, within: 2d}",
            "steps: [{id: offer, offer: rich, send: sms}]",
            "offer rich needs `t.usual > 900`",
        ),
        (
            "{on: recharge, within: 2d}",
            "steps: [{id: offer, offer: stretch}]",
            "its step offer waits for a decision request",
        ),
        (
            "{on: recharge, within: 2d}",
            "steps: [{id: pause, wait: {for: 30d}, then: gift}, {id: gift, order: gift, then: end}]",
            "nobody got beyond its step pause",
        ),
    ];
    let journeys = cases
        .iter()
        .enumerate()
        .map(|(ix, (entry, steps, _))| format!("  - {{id: case-{ix}, entry: {entry}, {steps}}}\n"));
    let declarations = r#"tags: [{id: age, type: int}]
events: [{type: ported}]
offers: [{id: rich, title: Rich, value: {clv: 1}, rules: {eligible: "t.usual > 900"}, content: {sms: {text: For you.}}}]"#;

    let operator = Operator::new(30);
    operator
        .write("playbook/cases.yaml", &format!("{declarations}\njourneys:\n{}", String::from_iter(journeys)));
    let report = operator.rehearse("--delay 1d --consents consents.csv");
    let unreached = report["unreached"].as_array().unwrap();
    assert_eq!(unreached.len(), cases.len(), "{unreached:?}");
    for (journey, (entry, _, expected)) in unreached.iter().zip(cases) {
        assert!(journey["reason"].as_str().unwrap().contains(expected), "{entry}: {journey}");
    }
    assert!(
        report["left_out"].as_array().unwrap().contains(&json!("Events that the files do not have: ported"))
    );
}

#[test]
fn the_text_begins_with_its_limits_and_names_what_the_files_lack() {
    let operator = Operator::new(40);
    let stray = "a,c1,2099-01-01T00:00:00Z,50,recharge\nb,c1,2031-03-02T00:00:00Z,much,recharge\n";
    operator.write("short.csv", &(operator.table(|at| at >= time(-5, 0)) + stray));
    let output = operator
        .run(&format!("playbook rehearse playbook --events short.csv --from {FIRST_DAY}"))
        .assert_success();

    assert!(output.stdout.starts_with("Nobody is persuaded"), "{output:?}");
    let period = format!("{FIRST_DAY} to {LAST_DAY}, for all ");
    for expected in [
        &period,
        "Journey stretch",
        "short.csv:",
        "or start later: usual",
        "Everybody consents",
        "Campaign runs",
    ] {
        assert!(output.stdout.contains(expected), "{expected}: {}", output.stdout);
    }
}

#[test]
fn an_indicator_with_a_later_since_is_filled_from_the_files() {
    let operator = Operator::new(40);
    let plain = operator.rehearse("");
    operator
        .write("playbook/playbook.yaml", &PLAYBOOK.replace("money: true", "money: true, since: 2031-06-01"));
    assert_eq!(operator.rehearse("")["programmes"], plain["programmes"]);
}

#[test]
fn a_mistake_in_the_command_is_explained() {
    let operator = Operator::new(10);
    operator.write("empty.csv", "id,subject,time,amount,type\n");
    operator.write("undated.csv", "id,subject,amount,type\na,c1,50,recharge\n");
    operator.write("other.csv", &operator.table(|_| true).replace(",recharge", ",topup"));
    let cases = [
        ("--from 2031-03-01", "--events <FILE>"),
        ("--events none.csv", "none.csv: no such file"),
        ("--events empty.csv", "the files have no events"),
        ("--events undated.csv", "undated.csv:2: the row has no time"),
        ("--events live.csv other.csv", "does not declare the event type topup"),
        ("--events live.csv --from 2032-01-01", "the files cover 2031-03-01 to "),
        ("--events live.csv --from 2021-01-01", "more than three years"),
        ("--events live.csv --from March", "write a date"),
        ("--events live.csv --delay 1", "write a duration"),
        ("--events live.csv --sample 0", "--sample"),
        ("--events live.csv --out history.csv", "ends in .html"),
        ("--events live.csv --mapping usage*=usage.yaml", "no file's name matches usage*"),
        ("--events live.csv --against nowhere", "nowhere: not a directory"),
    ];
    for (args, expected) in cases {
        let output = operator.run(&format!("playbook rehearse playbook {args}"));
        assert!(output.exit_code == 2 && output.stderr.contains(expected), "{args}: {output:?}");
    }
}
