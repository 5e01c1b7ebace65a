//! What no built-in word explains is named by its shape.

use super::exports::{of_goods as of, on_sale, refusal};
use super::*;

const PEOPLE: &str = "Customer ID,Mobile,Marketing consent,Profiling consent\n\
    ann,+491705550001,yes,yes\nben,+491705550002,yes,yes\ncat,+491705550003,no,yes\n";
const PLANS: &str = "SKU,Name,Price\nfibre,Fibre,45\ncable,Cable,28\n";

fn warnings(inputs: &Inputs) -> String {
    Setup::new(inputs).unwrap().warnings.join("\n")
}

/// A table with a row for each of three customers, which ends with one of the `cells`.
fn table(header: &str, middle: &str, cells: [&str; 3]) -> String {
    let rows =
        ["ann", "ben", "cat"].into_iter().zip(cells).map(|(id, cell)| format!("{id},{middle},{cell}\n"));
    format!("Customer ID,{header}\n{}", String::from_iter(rows))
}

fn orders(header: &str, cells: [&str; 3]) -> String {
    table(&format!("SKU,Start,{header}"), "fibre,2025-02-01", cells)
}

#[test]
fn a_skipped_column_of_orders_is_named_with_its_values_in_any_language() {
    let check = |header, cells, expected: &str| {
        let found = warnings(&of(PEOPLE, PLANS, &orders(header, cells)));
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{found}");
    };
    check("Zwrot", ["nie", "tak", "nie"], "Zwrot (nie, tak)");
    check("Palautettu", ["", "x", ""], "Palautettu (x, empty)");
    check("Shop", ["web"; 3], "");
    check("Quantity", ["1", "2", "1"], "");

    check(
        "End,Status",
        ["2026-02-01,Aktywna", "2028-02-01,Aktywna", ",Aktywna"],
        "End has passed in 1 rows that are Aktywna",
    );
    check("End", ["2026-02-01"; 3], "End has passed in all rows");
    check("End,Status", ["2026-02-01,ended", "2028-02-01,active", ",active"], "");
}

#[test]
fn a_wide_file_lists_the_likeliest_columns_and_counts_the_rest() {
    let header = Vec::from_iter((0..600).map(|number| format!("f{number}"))).join(",");
    let [common, rare] = ["p", "q"].map(|cell| [cell; 600].join(","));
    let found = warnings(&of(PEOPLE, PLANS, &orders(&header, [&common, &common, &rare])));
    assert!(found.ends_with("f19 (p, q); and 580 more") && found.len() < 500, "{found}");
}

#[test]
fn other_prices_and_weak_links_are_named() {
    let fees =
        || of("", "SKU,Name,Setup fee,Monthly fee,Opłata\nfibre,Fibre,60,45,7\ncable,Cable,50,28,9\n", "");
    assert_eq!(on_sale(&fees()), "Cable 28, Fibre 45");
    assert!(warnings(&fees()).contains("Setup fee (50, 60); Opłata (7, 9)"), "{}", warnings(&fees()));

    let strangers = orders("Shop", ["web"; 3]).replace("cat", "dan");
    assert!(warnings(&of(PEOPLE, PLANS, &strangers)).contains("in 33 % of the rows, Customer ID is not in"));
    let without_id = PEOPLE.replace("ben,", ",");
    assert!(warnings(&of(&without_id, PLANS, "")).contains("1 of 3 rows have no id in Customer ID"));

    let numbered = "ID,Name,Price\n1,Fibre,45\n2,Cable,28\n";
    let bills =
        "Customer ID,Item ID,Date\nann,1,2026-01-31\nann,2,2026-01-31\nben,1,2026-01-31\nben,2,2026-01-31\n";
    assert!(refusal(&of(PEOPLE, numbered, bills)).contains("which may be chance"));
}

#[test]
fn a_status_of_customers_is_named_and_with_another_basis_every_possible_objection() {
    let customers = table("Age,Konto,Zgoda SMS", "40", ["otwarte,no", "otwarte,no", "zamknięte,no"]);
    let found = warnings(&of(&customers, PLANS, ""));
    assert!(found.contains("say: Konto (otwarte, zamknięte).") && !found.contains("Zgoda"), "{found}");

    let found = warnings(&Inputs { basis: Some(BASES[0].to_owned()), ..of(&customers, PLANS, "") });
    assert!(found.contains("overridden: Zgoda SMS (no); Konto (otwarte, zamknięte)."), "{found}");
}

#[test]
fn a_cancelled_contract_runs_until_its_end_and_a_later_guess_is_named() {
    let running = orders("End,Status", ["2027-06-30,active"; 3]);
    let with_notice = running.replacen("active", "cancelled", 1);
    let mapping_of = |orders: &str| {
        Setup::new(&of(PEOPLE, PLANS, orders)).unwrap().mappings.purchases.unwrap().to_string()
    };
    assert!(mapping_of(&with_notice).contains(r#""cancelled":"done""#));

    let summary = |mapping: &str| {
        let schema = TableSchema::plain(RowKind::Purchases);
        let export = open(&with_notice, RowKind::Purchases);
        export.table(&Mapping::parse(mapping).unwrap(), &schema).unwrap().to_string()
    };
    assert!(!summary(&mapping_of(&with_notice)).contains("guessed"));
    let later = summary(&mapping_of(&running));
    assert!(
        later.contains("guessed: cancelled is undone; warning: rows that are cancelled remove"),
        "{later}"
    );
}
