//! `rapport init`: the commands that it prints lead from an ordinary export to a first decision.

mod advice;

use crate::harness::manual::{serve, shell_with};
use crate::harness::node::free_port;
use crate::harness::{Client, Home, binary, rapport};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::Path;

/// Exported by pandas, with flags as numbers, a blank amount, and a `balance` that is not the recipes' amount.
const ENGLISH: &[u8] = b"customer_id,partner,tenure,extra_lines,contract,balance,total_charges,null
e-1,1.0,12,No phone service,Month-to-month,low,240.5,a
e-2,0.0,0,Yes,Two year,high, ,b
";
/// Windows-1252, with semicolons, decimal commas and dates with dots.
const GERMAN: &[u8] =
    b"Vorname;Kundennummer;Rufnummer;E-Mail;Geburtsdatum;PLZ;Grundgeb\xfchr (\x80);5G;Notiz: \"intern\"\r
J\xfcrgen;K-1;+491705550100;j@example.com;24.12.1980;01067;1.029,90;ja;x\r
Anna;K-2;+491705550101;a@example.com;03.02.1991;10115;9,99;nein;\r
";

#[test]
fn the_printed_commands_lead_from_an_english_export_to_an_offer() {
    let expected = json!({
        "partner": 1.0, "tenure": 12.0, "extra_lines": "No phone service", "contract": "Month-to-month",
        "balance_2": "low", "total_charges": 240.5, "null": "a",
    });
    follow_printed_commands(ENGLISH, "shop", "e-1", &expected);
}

#[test]
fn the_printed_commands_lead_from_a_german_export_to_an_offer() {
    let expected = json!({
        "first_name": "Jürgen", "phone": "+491705550100", "email": "j@example.com", "born_on": "1980-12-23T23:00:00Z",
        "plz": "01067", "grundgebuehr": 1029.9, "attribute_5g": true, "notiz_intern": "x",
    });
    follow_printed_commands(GERMAN, ".", "K-1", &expected);
}

#[test]
fn the_id_is_found_in_any_column_and_the_next_file_fits_the_types() {
    let home = Home::new();
    let [table, dir] =
        ["table.csv", "playbook"].map(|name| home.path().join(name).to_str().unwrap().to_owned());
    let header = "Shop,MSISDN,Fee,Faults,Credit,Joined\n";
    let rows = "east,491705550111,10,0,open,11/30/19\neast,491705550112,25,1,3.50,01/02/20\nwest,491705550113,5,0,1,01/03/20,x\n";
    fs::write(&table, format!("{header}{rows}")).unwrap();
    let output = rapport(&["init", &dir, "--from", &table]).assert_success();
    for choice in [
        "column MSISDN: the customer's id",
        "column MSISDN: attribute phone",
        "attribute credit of type string, because `open` in line 2",
        "attribute joined of type string, because its years have two digits",
        "will reject 1 of 3 rows, the first in line 4",
    ] {
        assert!(output.stderr.contains(choice), "{choice}: {output:?}");
    }

    let home = home.with_playbook(Path::new(&dir).to_owned());
    let node = home.start();
    fs::write(&table, format!("{header}east,491705550111,12.49,3,0,11/30/19\n")).unwrap();
    let mapping = format!("{dir}/customers.mapping.yaml");
    rapport(&["import", "tags", &table, "--mapping", &mapping, "--server", node.server()]).assert_success();
    let values = ["fee", "faults", "phone"].map(|tag| node.client().value("491705550111", tag));
    assert_eq!(values, [json!(12.49), json!(3.0), json!("491705550111")]);
}

#[test]
fn a_named_id_is_taken_even_if_it_counts_the_rows() {
    let home = tempfile::tempdir().unwrap();
    let [table, dir] =
        ["table.csv", "playbook"].map(|name| home.path().join(name).to_str().unwrap().to_owned());
    fs::write(&table, "shop,Line\neast,1\neast,2\n").unwrap();
    let unknown = rapport(&["init", &dir, "--from", &table, "--id", "lane"]);
    assert!(unknown.exit_code == 2 && unknown.stderr.contains("the file has shop, Line"), "{unknown:?}");
    let output = rapport(&["init", &dir, "--from", &table, "--id", "line"]).assert_success();
    assert!(output.stderr.contains("warning: column Line, the customer's id, only counts"), "{output:?}");
    let mapping = fs::read_to_string(Path::new(&dir).join("customers.mapping.yaml")).unwrap();
    assert!(mapping.contains("customer: \"Line\""), "{mapping}");
}

#[test]
fn a_new_playbook_accepts_every_recipe() {
    let home = tempfile::tempdir().unwrap();
    let table = home.path().join("customers.csv");
    fs::write(&table, GERMAN).unwrap();
    let dir = home.path().join("playbook");
    let dir = dir.to_str().unwrap();
    rapport(&["init", dir, "--from", table.to_str().unwrap()]).assert_success();
    assert_eq!(
        rapport(&["playbook", "validate", dir, "--json"]).assert_success().json()["findings"],
        json!([])
    );
    let playbook = fs::read_to_string(Path::new(dir).join("playbook.yaml")).unwrap();
    let personalising = playbook.lines().filter(|line| line.contains("personalises: true"));
    let ids = Vec::from_iter(personalising.filter_map(|line| line.split([':', ',']).nth(1)));
    assert_eq!(ids, [" first_name", " language"]);
    let listed = rapport(&["recipe", "list", "--json"]).assert_success().json();
    let recipes = listed["recipes"].as_array().unwrap();
    assert!(recipes.len() >= 20, "{listed}");
    // It can't join the two recipes that it replaces.
    for recipe in recipes.iter().filter(|recipe| recipe["name"] != "prepaid-life-cycle") {
        rapport(&["recipe", "add", recipe["name"].as_str().unwrap(), dir]).assert_success();
    }
    rapport(&["playbook", "test", dir, "weekend pass"]).assert_success();
}

#[test]
fn the_quiet_hours_of_a_new_playbook_cover_every_purpose_that_needs_consent() {
    let journeys = "
events: [{type: visited}]
journeys:
  - id: cafe
    entry: {on: visited}
    steps: [{id: invite, message: {channel: sms, purpose: cafe-offers, content: {text: Coffee?}}, then: end}]
  - id: receipt
    entry: {on: visited}
    steps: [{id: thank, message: {channel: sms, purpose: service, content: {text: Thanks.}}, then: end}]
";
    let scenario = "
scenarios:
  - name: at night
    start: 2027-03-01T23:00:00+01:00
    customers: {ann: {tags: {phone: '+491705550100'}, consents: [cafe-offers]}}
    timeline: [{at: 0s, event: visited}]
    until: 1d
    expect: [{at: 0s, message: sms, journey: receipt}, {at: 9h..10h, message: sms, journey: cafe}]
";
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().to_str().unwrap();
    rapport(&["init", dir]).assert_success();
    fs::write(home.path().join("cafe.yaml"), journeys).unwrap();
    fs::write(home.path().join("cafe.test.yaml"), scenario).unwrap();

    rapport(&["playbook", "test", dir, "at night"]).assert_success();
}

#[test]
fn nothing_is_written_for_an_unusable_table_or_over_a_playbook() {
    let home = tempfile::tempdir().unwrap();
    let [table, dir] =
        ["table.csv", "playbook"].map(|name| home.path().join(name).to_str().unwrap().to_owned());
    for (text, expected) in [
        ("", "table.csv"),
        ("customer\nc-1\n", "expected a table"),
        ("{\"customer\": \"c-1\", \"set\": {}}\n", "expected a table"),
        ("c-1,34\nc-2,52\n", "begins with a data row"),
        ("customer,age,age\nc-1,1,2\n", "two columns are called age"),
        ("shop,age\neast,30\nwest,40\neast,50\n", "column shop has only 2 different values in 3 rows"),
        ("id,age\n1,30\n2,40\n", "column id only counts the rows"),
        ("customer,age\n", "no row has a customer's id"),
    ] {
        fs::write(&table, text).unwrap();
        let output = rapport(&["init", &dir, "--from", &table]);
        assert!(output.exit_code == 2 && output.stderr.contains(expected), "{text}: {output:?}");
        assert!(!Path::new(&dir).exists());
    }
    fs::write(&table, "customer,paid_on\nc-1,03/02/2026\n").unwrap();
    let ambiguous = rapport(&["init", &dir, "--from", &table]).assert_success();
    assert!(ambiguous.stderr.contains("dates: DD/MM/YYYY"), "{ambiguous:?}");
    let playbook = || fs::read(Path::new(&dir).join("playbook.yaml")).unwrap();
    let before = playbook();
    assert_eq!(rapport(&["init", &dir]).exit_code, 2);
    assert_eq!(playbook(), before);
}

#[test]
fn the_printed_command_follows_an_edited_mapping_and_loses_no_edit() {
    let home = tempfile::tempdir().unwrap();
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap();
    let edit = |name: &str, from: &str, to: &str| {
        fs::write(home.path().join(name), read(name).replace(from, to)).unwrap();
    };
    let run = |script: &str| {
        let output = shell_with(&binary::path(), home.path(), script).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };

    fs::write(home.path().join("Ann's plans.csv"), "SKU,Name,Price,Abo\ns,Small,20,5\n").unwrap();
    let printed = run("rapport init shop --products \"Ann's plans.csv\"");
    edit("shop/products.mapping.yaml", r#""Price": {field: "price"}"#, "Price: skip");
    edit("shop/products.mapping.yaml", r#""Abo": skip"#, "Abo: {field: price}");
    edit("shop/playbook.yaml", "Europe/Berlin", "Asia/Tokyo");
    edit("shop/playbook.yaml", "limit: 2", "limit: 5");

    run(printed.split('`').find(|part| part.contains("--update")).expect("a command"));
    assert!(
        read("shop/products.csv").contains("s,Small,5") && read("shop/playbook.yaml").contains("Asia/Tokyo")
    );
    assert!(read("shop/.replaced/1-playbook.yaml").contains("limit: 5"));
    run("rapport playbook test shop");
}

/// Runs the commands as a shell would, with a copy of the program outside the checkout.
fn follow_printed_commands(table: &[u8], dir: &str, customer: &str, expected_tags: &Json) {
    let [installed, home] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let program = installed.path().join("rapport");
    fs::hard_link(binary::path(), &program)
        .or_else(|_| fs::copy(binary::path(), &program).map(drop))
        .unwrap();
    fs::write(home.path().join("Ann's export.csv"), table).unwrap();
    let address = format!("127.0.0.1:{}", free_port());
    let run = |script: &str| {
        let mut shell = shell_with(&program, home.path(), script);
        let output = shell.env("RAPPORT_SERVER", format!("http://{address}")).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let printed = run(&format!("rapport init {dir} --from \"Ann's export.csv\""));
    let mut _node = None;
    let mut last_output = String::new();
    for command in printed.lines().filter_map(|line| line.strip_prefix("    ")) {
        if command.starts_with("rapport node ") {
            _node = Some(serve(&program, home.path(), command, &address));
        } else {
            last_output = run(command);
        }
    }
    assert!(last_output.contains("weekend-pass"), "{last_output}");

    let client = Client::new(&format!("http://{address}"));
    let view = client.view(customer);
    let tags = view["tags"].as_object().unwrap().iter();
    assert_eq!(&Json::from_iter(tags.map(|(id, tag)| (id.clone(), tag["value"].clone()))), expected_tags);
    let decision = client.decide(customer, &json!({"channel": "app"})).ok();
    assert_eq!((&decision["items"], &decision["withheld"][0]["code"]), (&json!([]), &json!("consent")));
}
