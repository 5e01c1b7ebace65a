//! Cell conversion and mapping errors.

use super::*;

const MAPPING: &str = "
customer: id
source: churn-table
columns:
  tenure: {tag: tenure_months}
  contract: {tag: contract_term, values: {Month-to-month: monthly, 1: one_year, '': none}}
  postcode: {tag: postcode, as: text, empty: unset}
  churn: skip
";

fn header(names: &str) -> Vec<String> {
    names.split(',').map(str::to_owned).collect()
}

fn subject(kind: RowKind) -> TableSchema {
    let tags = [
        ("tenure_months", FieldKind::Int),
        ("contract_term", FieldKind::Text),
        ("postcode", FieldKind::Text),
        ("vip", FieldKind::Bool),
        ("mb", FieldKind::Number),
        ("t", FieldKind::Text),
    ];
    let free_fields = tags.map(|(name, kind)| (name.to_owned(), kind)).into_iter().collect();
    TableSchema { declared_fields: free_fields, ..TableSchema::plain(kind) }
}

fn plan(kind: RowKind, mapping: &str, names: &str) -> Result<ColumnPlan, String> {
    let mapping = if mapping.is_empty() { Mapping::default() } else { Mapping::parse(mapping).unwrap() };
    ColumnPlan::new(&header(names), &mapping, &subject(kind))
}

fn row(plan: &ColumnPlan, record: &str) -> String {
    match plan.row(2, &Cells::split(record, ',').unwrap(), record.to_owned()) {
        Row::Ready(row) => String::from_utf8(row.json).unwrap(),
        Row::Rejected(reject) => {
            assert_eq!(reject.raw, record);
            reject.code
        }
    }
}

#[test]
fn cells_become_tags_as_the_mapping_says() {
    let plan = plan(RowKind::Tags, MAPPING, "ID,tenure,Contract,postcode,churn").unwrap();
    let check = |cells: &str, expected: &str| assert_eq!(row(&plan, cells), expected, "{cells}");
    check(
        "c1, 12,Month-to-month,01234,x",
        r#"{"customer":"c1","set":{"tenure_months":12,"contract_term":"monthly","postcode":"01234"}}"#,
    );
    check("c1,,1,,x", r#"{"customer":"c1","set":{"contract_term":"one_year"},"unset":["postcode"]}"#);
    check("c1,,,NULL,x", r#"{"customer":"c1","set":{"contract_term":"none","postcode":"NULL"}}"#);
    check("c1,1,Three year,9,x", "unmapped_value");
    check("c1,old,1,9,x", "bad_tag_value");
    check(",1,1,9,x", "bad_customer");
    check("NULL,1,1,9,x", "bad_customer");
    check("\"4,91703E+11\",1,1,9,x", "id_lost_digits");
}

#[test]
fn without_a_mapping_every_column_is_a_tag_of_its_name_in_any_spelling() {
    let plan = plan(RowKind::Tags, "", "VIP,customer,as_of,Post Code").unwrap();
    let check = |cells: &str, expected: &str| assert_eq!(row(&plan, cells), expected, "{cells}");
    check(
        "ja,c1,2026-03-01T10:00:00+01:00,=\"0123\"",
        r#"{"customer":"c1","as_of":"2026-03-01T09:00:00Z","set":{"vip":true,"postcode":"0123"}}"#,
    );
    check("#N/A,c1,,(null)", r#"{"customer":"c1"}"#);
    check("n/a,c1,,n/a", r#"{"customer":"c1","set":{"postcode":"n/a"}}"#);
    check("1,c1,yesterday,1", "bad_time");
    check(",Total,,7", "bad_customer");
}

#[test]
fn the_id_column_sets_a_tag_if_the_mapping_lists_it() {
    let check = |rule: &str, expected: &str| {
        let mapping = format!("customer: nr\ncolumns: {{nr: {rule}, v: {{tag: vip}}}}");
        assert_eq!(row(&plan(RowKind::Tags, &mapping, "nr,v").unwrap(), "0170,no"), expected, "{rule}");
    };
    check("{tag: t}", r#"{"customer":"0170","set":{"t":"0170","vip":false}}"#);
    check("skip", r#"{"customer":"0170","set":{"vip":false}}"#);
    check("{field: customer}", r#"{"customer":"0170","set":{"vip":false}}"#);
}

#[test]
fn decimal_zeros_reject_a_customer_but_neither_an_address_nor_an_event_id() {
    assert_eq!(row(&plan(RowKind::Tags, "", "customer,t").unwrap(), "70011.000000000,x"), "id_lost_digits");
    let addresses = plan(RowKind::Addresses, "", "address").unwrap();
    assert_eq!(row(&addresses, "491705550100.00"), r#"{"address":"491705550100"}"#);
    let events = plan(RowKind::Events, "", "subject,id").unwrap();
    assert_eq!(row(&events, "c1,1790000000.000"), r#"{"subject":"c1","id":"1790000000.000"}"#);
}

#[test]
fn a_cell_is_read_as_the_mapping_says() {
    let mapping = "customer: id\ncolumns: {n: {tag: tenure_months, as: int}, x: {tag: mb, as: number}, b: {tag: t, as: bool}}";
    let plan = plan(RowKind::Tags, mapping, "id,n,x,b").unwrap();
    assert_eq!(
        row(&plan, "c1,12,-3.50,TRUE"),
        r#"{"customer":"c1","set":{"tenure_months":12,"mb":-3.5,"t":true}}"#
    );
    for cells in ["c1,1.5,1,true", "c1,1,inf,true", "c1,1,1,perhaps"] {
        assert_eq!(row(&plan, cells), "bad_value", "{cells}");
    }
}

#[test]
fn contact_and_event_fields_match_the_api_layout() {
    let contacts = plan(RowKind::Contacts, "", "Customer,Channel,id,at").unwrap();
    assert_eq!(
        row(&contacts, "c1,SMS,7,2026-03-01 10:00"),
        r#"{"customer":"c1","channel":"SMS","id":"7","at":"2026-03-01T10:00:00Z"}"#
    );
    assert_eq!(row(&contacts, "c1,SMS,7.0,2026-03-01"), "id_lost_digits");
    let events = plan(RowKind::Events, "", "subject,id,type,data.mb,vip").unwrap();
    assert_eq!(
        row(&events, "c1,7,telco.usage,12.5,no"),
        r#"{"subject":"c1","id":"7","type":"telco.usage","data":{"mb":12.5,"vip":false}}"#
    );
}

#[test]
fn list_of_customers_is_read_as_opt_outs() {
    let defaults = ["purpose", "channel", "state", "at"].map(|field| (field, field.to_uppercase())).to_vec();
    let subject = TableSchema { defaults, ..subject(RowKind::Consents) };
    let plan = |names: &str| ColumnPlan::new(&header(names), &Mapping::default(), &subject).unwrap();
    assert_eq!(
        row(&plan("msisdn"), "c1"),
        r#"{"customer":"c1","purpose":"PURPOSE","channel":"CHANNEL","state":"STATE","at":"AT"}"#
    );
    let with_states = plan("customer,channel,state");
    let check = |cells: &str, expected: &str| assert_eq!(row(&with_states, cells), expected, "{cells}");
    check(
        "c1,sms,N",
        r#"{"customer":"c1","channel":"sms","state":"withdrawn","purpose":"PURPOSE","at":"AT"}"#,
    );
    // Without a time of its own it undoes no withdrawal.
    check("c1,,opt-in", r#"{"customer":"c1","state":"granted","purpose":"PURPOSE","channel":"CHANNEL"}"#);
    check("c1,,", r#"{"customer":"c1","purpose":"PURPOSE","channel":"CHANNEL","at":"AT"}"#);
}

#[test]
fn errors_are_reported_before_the_first_row() {
    let check = |mapping: &str, names: &str, expected: &str| {
        let error = plan(RowKind::Tags, mapping, names).unwrap_err();
        assert!(error.contains(expected), "{names}: {error}");
    };
    let mapping = "customer: id\ncolumns: {a: {tag: t}, b: {tag: t}}";
    check(mapping, "id,a", "names column b, which the file does not have; it has id, a");
    check(mapping, "id,a,b,c", "column c is not in the mapping");
    check(mapping, "id,a,b", "another column sets tag t already");
    check("", "customer,postcod", "has no tag postcod; did you mean postcode?");
    check("", "postcode,vip", "no column is called customer");
    check("", "+4917012345,vip", "begins with a data row");
    check("", "customer", "no column sets a tag");
}
