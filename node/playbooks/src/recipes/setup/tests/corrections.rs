//! The playbook follows the mappings, whether they were guessed, edited or chosen.

use super::exports::{describe, of, on_sale, refusal};
use super::*;
use node_tables::proposal::{QUANTITY, SKIP, UNIT_PRICE};

const PEOPLE: &str = "Kunde,Handy,Allow SMS\nann,+491705550001,no\nben,+491705550002,yes\n";
const PLANS: &str = "SKU,Name,Price,Abo\ns,Small,20,5\nm,Medium,20,9\n";
const ORDERS: &str =
    "Kunde,SKU,Datum,Menge,Preis,Retoure\nann,s,2026-01-05,3,0.1,Nein\nben,m,2026-01-06,1,9,Ja\n";

/// Derives the playbook again from the files of the mappings, after replacing texts in them.
pub(super) fn edited(inputs: &Inputs, edits: &[(&str, &str)]) -> Result<Setup, String> {
    let files = Setup::new(inputs).unwrap().mappings.files();
    assert!(edits.iter().all(|(from, _)| files.iter().any(|(_, text)| text.contains(from))), "{files:?}");

    let text_of = |name: &str| {
        let (_, text) = files.iter().find(|(other, _)| other == name)?;
        Some(edits.iter().fold(text.clone(), |text, (from, to)| text.replace(from, to)))
    };
    Setup::from_mappings(inputs, Mappings::parse(inputs, &text_of)?).map_err(describe)
}

fn purchases(mapping: &ProposedMapping, orders: &str) -> Vec<String> {
    let export = open(orders, RowKind::Purchases);
    let mapping = Mapping::parse(&mapping.to_string()).unwrap();
    let table = export.table(&mapping, &TableSchema::plain(RowKind::Purchases)).unwrap();

    let describe = |row| {
        let Ok(Row::Ready(row)) = row else { panic!("{row:?}") };
        let json: Json = serde_json::from_slice(&row.json).unwrap();
        format!("{} {}", json["state"].as_str().unwrap_or("-"), json["amount"])
    };
    table.rows(export.reader().unwrap()).map(describe).collect()
}

#[test]
fn mappings_that_were_not_edited_give_the_same_playbook() {
    for inputs in [inputs(), of(PEOPLE, PLANS, ORDERS), of(PEOPLE, "", "")] {
        let (first, again) = (Setup::new(&inputs).unwrap(), edited(&inputs, &[]).unwrap());
        assert_eq!((first.files, first.scenarios), (again.files, again.scenarios));
    }
}

#[test]
fn an_edited_mapping_changes_the_playbook() {
    let inputs = of(PEOPLE, PLANS, ORDERS);
    assert_eq!(on_sale(&inputs), "Medium 20, Small 20");

    let setup = edited(
        &inputs,
        &[
            (r#""Price": {field: "price"}"#, "Price: skip"),
            (r#""Abo": skip"#, "Abo: {field: price}"),
            (r#"{empty: "unset", tag: "allow_sms"}"#, "{tag: sms_ok, as: text}"),
        ],
    );
    let files = String::from_iter(setup.unwrap().files.into_iter().map(|(_, text)| text));
    assert!(files.contains("m,Medium,9") && files.contains(r#"{id: "sms_ok", type: string"#), "{files}");

    let error = edited(&inputs, &[(r#""Abo": skip"#, "Abbo: {field: stock}")]).unwrap_err();
    assert_eq!(error, "products.mapping.yaml: the file has no column Abbo");
}

#[test]
fn a_return_flag_is_the_state_and_a_price_is_multiplied() {
    let setup = Setup::new(&of(PEOPLE, PLANS, ORDERS)).unwrap();
    assert!(
        setup.files[0]
            .1
            .contains(r#"{id: refund, from: refunds, amount: data.amount, worth: "-data.amount""#)
    );
    assert_eq!(purchases(&setup.mappings.purchases.unwrap(), ORDERS), ["done 0.3", "undone 9"]);

    let without_returns = Setup::new(&of(PEOPLE, PLANS, &ORDERS.replace("Ja", "Nein"))).unwrap();
    assert_eq!(purchases(&without_returns.mappings.purchases.unwrap(), ORDERS), ["done 0.3", "undone 9"]);
}

#[test]
fn what_reports_will_lack_is_remarks() {
    let setup =
        Setup::new(&of(PEOPLE, PLANS, "Kunde,SKU,Datum\nann,s,2026-01-05\nann,s,2026-01-09\n")).unwrap();
    assert!(
        setup.files[0].1.contains("{id: purchase, from: purchases}\n")
            && !setup.files[0].1.contains("refunds")
    );

    let remarks = [setup.notes, setup.warnings].concat().concat();
    for expected in ["reports show no revenue", "reports deduct none"] {
        assert!(remarks.contains(expected), "{expected}: {remarks}");
    }

    let with_quantities =
        Setup::new(&of(PEOPLE, PLANS, "Kunde,SKU,Datum,Menge\nann,s,2026-01-05,1\n")).unwrap();
    assert!(with_quantities.files[0].1.contains("from: refunds"), "a later file may have returns");
}

#[test]
fn a_choice_keeps_the_options_of_the_other_columns() {
    let orders = "Kunde,SKU,Datum,N,EP,Lage\nann,s,46095,2,4,ok\nben,m,46096,1,9,weg\n";
    let export = open(orders, RowKind::Purchases);
    let mut mapping = Setup::new(&of(PEOPLE, PLANS, orders)).unwrap().mappings.purchases.unwrap();
    let mut choose = |quantity, status| {
        let choices = ["customer", "product", "at", quantity, UNIT_PRICE, status];
        mapping.choose(&export, &Vec::from_iter(choices.into_iter().enumerate())).map_err(|(index, _)| index)
    };

    assert_eq!(
        [choose(QUANTITY, "at"), choose(SKIP, SKIP), choose(QUANTITY, "state")],
        [Err(5), Err(4), Ok(())]
    );
    assert_eq!(
        mapping.meanings(&export, 5),
        [("ok", "done"), ("weg", "done")].map(|(a, b)| (a.into(), b.into()))
    );
    mapping.set_meanings(5, &[("ok", "done"), ("weg", "undone")]);
    assert_eq!(purchases(&mapping, orders), ["done 8", "undone 9"]);
}

#[test]
fn a_column_that_is_mapped_as_a_consent_is_no_longer_overridden() {
    let inputs = Inputs { basis: Some(BASES[0].to_owned()), ..of(PEOPLE, PLANS, "") };
    let guessed = Setup::new(&inputs).unwrap();
    assert_eq!(guessed.overridden_columns.as_deref(), Some("Allow SMS (no, yes)"));

    let text = "customer: Kunde\nconstants: {channel: sms}\ncolumns: {Allow SMS: {field: state, values: {'no': withdrawn, 'yes': granted}}}";
    let consents =
        ProposedMapping::parse_all(text, inputs.customers.as_ref().unwrap(), RowKind::Consents).unwrap();
    let corrected = Setup::from_mappings(&inputs, Mappings { consents, ..guessed.mappings }).unwrap();
    assert_eq!(corrected.overridden_columns, None);
}

#[test]
fn an_e_mail_has_a_text_and_an_unsubscribe_link() {
    let setup = Setup::new(&of("Kunde,Email\nann,ann@home.example\n", PLANS, "")).unwrap();
    let playbook = compiler::compile::compile(&setup.files, &Default::default()).unwrap().playbook;

    let email = playbook.offers[0].content.get("email").unwrap();
    assert!(
        email.text_at("subject").is_some()
            && email.text_at("text").unwrap().ends_with("{{ unsubscribe_url }}")
    );
}

#[test]
fn orders_that_need_a_join_get_its_command() {
    let neighbours = [("notes.csv", "a,b"), ("Ann's heads.csv", "Order ID,Kunde,Datum")];
    let file_names = FileNames {
        purchases: "lines.csv".to_owned(),
        neighbours: neighbours.map(|(name, line)| (name.to_owned(), line.to_owned())).into(),
    };

    let error = refusal(&Inputs { file_names, ..of(PEOPLE, PLANS, "SKU,Order ID\ns,007\n") });
    let command = r#"duckdb -c 'COPY (SELECT * FROM read_csv($$lines.csv$$, all_varchar = true) AS given JOIN read_csv($$Ann'\''s heads.csv$$, all_varchar = true) AS other USING ("Order ID")) TO $$orders-joined.csv$$'"#;
    assert!(error.contains(command), "{error}");
}
