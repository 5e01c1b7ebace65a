mod corrections;
mod exports;
mod plans;
mod sheets;
mod warnings;

use super::*;
use crate::files::edits::find_item;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::input::{FileFormat, Input, Text, opener};
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use serde_json::Value as Json;

const CUSTOMERS: &str =
    "Customer ID,Mobile,Marketing opt-in,Do not contact,Marketing e-mail opened,Terms consent
ann,491705550001,yes,no,yes,yes
ben,491705550002,,no,yes,yes
cat,491705550003,no,x,yes,yes
";
const PRODUCTS: &str = "ID,SKU,Name,Category,Price\n1,tv,TV,Devices,$300\n2,day,Day pass,Passes,$2\n3,week,Week pass,Passes,$9\n";
const PURCHASES: &str = "Order no,Line,Ref,Ordered on,Financial status
1001,491705550001,tv,46095,paid
1002,491705550001,tv,46096,Refunded
1003,491705550002,day,46097,paid
1004,491705550002,day,46098,
";

fn open(text: &str, kind: RowKind) -> Export {
    let input = Input::new(FileFormat::Delimited, Text::plain(opener(text.as_bytes().to_vec())), 1);
    Export::open(&input, &Mapping::default(), &TableSchema::plain(kind)).unwrap()
}

fn set_up() -> Setup {
    Setup::new(&inputs()).unwrap()
}

fn inputs() -> Inputs {
    Inputs {
        customers: Some(open(CUSTOMERS, RowKind::Tags)),
        customer_id: None,
        plans: None,
        products: Some(open(PRODUCTS, RowKind::Products)),
        purchases: Some(open(PURCHASES, RowKind::Purchases)),
        file_names: FileNames::default(),
        answers: Answers::default(),
        table_files: ["plans.csv", "products.csv"].map(str::to_owned),
        zone: "UTC".to_owned(),
        country: None,
        currency: None,
        decimal: None,
        basis: None,
        now: Timestamp::parse("2027-01-04T12:00:00Z").unwrap(),
    }
}

/// The values of each row that an import would send.
fn rows(text: &str, kind: RowKind, mapping: &str, fields: [&str; 3]) -> Vec<String> {
    let export = open(text, kind);
    let table = export.table(&Mapping::parse(mapping).unwrap(), &TableSchema::plain(kind)).unwrap();
    let rows = table.rows(export.reader().unwrap()).map(|row| {
        let Ok(Row::Ready(row)) = row else { panic!("{row:?}") };
        let json: Json = serde_json::from_slice(&row.json).unwrap();
        fields.map(|field| json[field].as_str().unwrap_or("-")).join(" ")
    });
    rows.collect()
}

#[test]
fn the_exports_are_linked_by_their_cells_and_refunds_are_undone() {
    let setup = set_up();
    assert_eq!(
        rows(
            PURCHASES,
            RowKind::Purchases,
            &setup.mappings.purchases.unwrap().to_string(),
            ["customer", "at", "state"]
        ),
        [
            "491705550001 2026-03-14T00:00:00Z done",
            "491705550001 2026-03-15T00:00:00Z undone",
            "491705550002 2026-03-16T00:00:00Z done",
            "491705550002 2026-03-17T00:00:00Z -"
        ]
    );
    assert_eq!((&*setup.currency, setup.example_customer.as_deref()), ("USD", Some("491705550001")));

    let lasts = ["tv", "day", "week"]
        .map(|id| find_item(&setup.files, "offers", id).unwrap().1["lasts"] == "forever");
    assert_eq!(lasts, [false; 3], "four days show no repeats");

    let longer = open(&format!("{PURCHASES}1005,491705550003,tv,46200,paid\n"), RowKind::Purchases);
    let files = Setup::new(&Inputs { purchases: Some(longer), ..inputs() }).unwrap().files;
    let lasts =
        ["tv", "day", "week"].map(|id| find_item(&files, "offers", id).unwrap().1["lasts"] == "forever");
    assert_eq!(lasts, [true, false, false]);
}

#[test]
fn no_consent_is_invented() {
    let setup = set_up();
    let consents = setup.mappings.consents.iter().flat_map(|mapping| {
        rows(CUSTOMERS, RowKind::Consents, &mapping.to_string(), ["customer", "purpose", "state"])
    });
    assert_eq!(
        Vec::from_iter(consents),
        [
            "491705550003 marketing withdrawn",
            "491705550001 marketing granted",
            "491705550003 marketing withdrawn"
        ]
    );
    assert!(setup.warnings.concat().contains("no column records consent to profiling"));
}

#[test]
fn the_mappings_record_the_formats_that_their_files_settled() {
    let customers =
        "Customer ID;Bill;Joined;Marketing opt-in;Consent date\nann;1,5;31/01/2026;yes;01/31/2026\n";
    let inputs = Inputs {
        customers: Some(open(customers, RowKind::Tags)),
        products: Some(open("SKU;Name;Price\ntv;TV;299,95\n", RowKind::Products)),
        purchases: Some(open("Customer ID,SKU,Date\nann,tv,01/31/2026\n", RowKind::Purchases)),
        ..inputs()
    };
    let setup = Setup::new(&inputs).unwrap();

    let customers = setup.mappings.customers.unwrap().to_string();
    assert!(customers.contains("decimal: \",\"\ndates: \"DD/MM/YYYY\""), "{customers}");
    assert!(setup.mappings.products.unwrap().to_string().contains("decimal: \",\""));
    assert!(setup.mappings.consents[0].to_string().contains("dates: \"MM/DD/YYYY\""));

    let next_week = "Customer ID,SKU,Date\nann,tv,02/07/2026\n";
    assert_eq!(
        rows(
            next_week,
            RowKind::Purchases,
            &setup.mappings.purchases.unwrap().to_string(),
            ["customer", "product", "at"]
        ),
        ["ann tv 2026-02-07T00:00:00Z"]
    );
}
