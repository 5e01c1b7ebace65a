//! The rows of a table compile into ordinary offers.

use super::{CompiledPlaybook, compile, from_canonical};
use crate::table::ROWS_MAX;
use playbook::{Dictionary, Formula};

const PLAYBOOK: &str = "tags: [{id: age, type: int}]
texts: [{id: roaming, default: Roam}]
channels: {crm: {kind: file, path: orders.ndjson}}
orders: [{id: book, to: crm, done_when: taken}]
catalogues:
  - id: shop
    file: shop.csv
    defaults: {order: book, lasts: forever, value: {clv: c.price * 0.5}, content: {default: {title: '{{ title }}'}}}
";

fn compile_table(playbook: &str, table: &str) -> Result<CompiledPlaybook, Vec<String>> {
    let files = [("all.yaml".to_owned(), playbook.to_owned()), ("shop.csv".to_owned(), table.to_owned())];
    compile(&files, &Dictionary::default()).map_err(|errors| errors.iter().map(ToString::to_string).collect())
}

#[test]
fn a_cell_overrides_its_default_and_an_empty_one_takes_it() {
    let table = "id,price,value.clv,lasts,content.default.text\n007,10,,,Wi-Fi\npass,4,3,0s,\n";
    let compiled = compile_table(PLAYBOOK, table).unwrap();
    assert_eq!(compiled.warnings, []);

    for playbook in [from_canonical(&compiled.canonical, &Dictionary::default()).unwrap(), compiled.playbook]
    {
        let terms = ["007", "pass"].map(|id| {
            let offer = playbook.offer(id).unwrap();
            (offer.value.as_ref().and_then(Formula::constant), offer.excludes_owners())
        });
        assert_eq!(terms, [(Some(5.0), true), (Some(3.0), false)]);
    }
}

#[test]
fn a_retention_offer_inherits_no_replaces() {
    let playbook = PLAYBOOK.replace("lasts: forever", "replaces: family");
    let table =
        "id,price,kind,replaces\nplan,9,,\nadd-on,3,,nothing\nstay,7,retention,\nswap,7,retention,family\n";
    let compiled = compile_table(&playbook, table).unwrap();

    for playbook in [from_canonical(&compiled.canonical, &Dictionary::default()).unwrap(), compiled.playbook]
    {
        let replaces =
            ["plan", "add-on", "stay", "swap"].map(|id| playbook.offer(id).unwrap().replaces_family());
        assert_eq!(replaces, [true, false, false, true]);
    }
}

#[test]
fn an_error_names_its_row_and_column() {
    for (table, expected) in [
        ("id,price\r\n\r\na,1\r\nb,cheap\r\n", "shop.csv:4: column price: `cheap` is not a number"),
        ("id,title,price\na,\"two\nlines\",1\nb,,-1\n", "shop.csv:4: column price: price of offer b is -1"),
        ("id,value.clv\na,t.age * 2\n", "shop.csv:2: column value.clv: `t.age * 2` is not a number"),
        ("id,valid.to\na,May\n", "shop.csv:2: column valid.to: offer a: May is not a date"),
        (
            "id,content.sms.text\na,roaming\n",
            "shop.csv:2: column content.sms.text: roaming is the id of a shared text",
        ),
        ("id,purpose\na,service\n", "shop.csv:1: column purpose: a table can't set this key"),
        ("id,rules.eligible\na,true\n", "shop.csv:1: column rules.eligible: a table can't"),
        ("id,order\na,gift\n", "shop.csv:1: column order: a table can't"),
        ("id,prise\na,1\n", "shop.csv:1: column prise: an offer has no key prise; did you mean price?"),
        ("id;price\na;1\n", "shop.csv:1: the table has no column id"),
        ("id,price\na,1\na,2\n", "shop.csv:3: offer a is defined twice"),
        ("id,price\n,1\n", "shop.csv:2: offer has an unusable id"),
        ("id,price\na\n", "shop.csv:2: the row has 1 cells"),
        ("id,title\na,\"open\nb,lost\n", "shop.csv:2: a quote is not closed"),
        (&format!("id\n{}", "a\n".repeat(ROWS_MAX + 1)), "shop.csv:200002: the table has more than"),
    ] {
        let errors = compile_table(PLAYBOOK, table).unwrap_err();
        assert!(errors.iter().any(|error| error.starts_with(expected)), "{expected}: {errors:?}");
    }
}

fn long_table() -> String {
    (1..=50).fold("id,title,price\n".to_owned(), |table, n| table + &format!("p{n},Product {n},{n}\n"))
}

#[test]
fn a_mistake_in_the_defaults_is_not_repeated_for_every_row() {
    let errors = compile_table(&PLAYBOOK.replace("forever", "long"), &long_table()).unwrap_err();
    assert!(errors.len() == 3 && errors[0].starts_with("all.yaml:8:"), "{errors:?}");
}

#[test]
fn a_decision_checks_the_placeholders_of_the_defaults_once() {
    let index = compile_table(PLAYBOOK, &long_table()).unwrap().playbook.index;
    assert_eq!((index.templates.iter().count(), index.shared_templates.len()), (0, 1));
}

#[test]
fn the_defaults_of_a_connected_catalogue_are_checked_without_an_offering() {
    let connected = format!("{PLAYBOOK}  - {{id: bss, from: tmf620, defaults: {{order: missing}}}}");
    let errors = compile_table(&connected, "id\n").unwrap_err();
    assert!(errors[0].starts_with("all.yaml:9: offer of catalogue bss"), "{errors:?}");
}
