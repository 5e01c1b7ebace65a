//! Exports in the layouts of real shops and billing systems are understood, or refused with advice.

use super::*;
use crate::files::product_tables::refresh::Refresh;
use compiler::compile::compile;
use node_tables::products::{Product, ProductFile};
use playbook::Dictionary;
use std::fmt::Write;

const BUYERS: &str = "Customer ID,Email\nann,ann@home.example\nben,ben@home.example\n";
const LAMPS: &str = "SKU,Name,Price\nlamp,Lamp,20\n";

/// An empty text stands for no file.
pub(super) fn of(customers: &str, products: &str, purchases: &str) -> Inputs {
    let open = |text: &str, kind| (!text.is_empty()).then(|| open(text, kind));
    Inputs {
        customers: open(customers, RowKind::Tags),
        products: open(products, RowKind::Products),
        purchases: open(purchases, RowKind::Purchases),
        ..inputs()
    }
}

/// With the answer that the products are no plans.
pub(super) fn of_goods(customers: &str, products: &str, purchases: &str) -> Inputs {
    Inputs { answers: Answers(vec![(Topic::NoPlans, String::new())]), ..of(customers, products, purchases) }
}

pub(super) fn refusal(inputs: &Inputs) -> String {
    describe(Setup::new(inputs).unwrap_err())
}

pub(super) fn describe(error: SetupError) -> String {
    match error {
        SetupError::Unusable(role, error) => format!("{}: {error}", role.as_str()),
        SetupError::Open(question) => question.text,
    }
}

/// The title and the price of each offer that is on sale.
pub(super) fn on_sale(inputs: &Inputs) -> String {
    let files = Setup::new(inputs).unwrap().files;
    let playbook = compile(&files, &Dictionary::default()).unwrap().playbook;
    let offers = playbook.offers.iter().filter(|offer| offer.valid.to().is_none_or(|end| end > inputs.now));
    let items = offers.map(|offer| find_item(&files, "offers", &offer.id).unwrap().1);
    Vec::from_iter(
        items.map(|item| format!("{} {}", item["title"].as_str().unwrap(), item["price"].as_f64().unwrap())),
    )
    .join(", ")
}

#[test]
fn keys_are_found_by_their_values_and_small_numbers_need_a_name_too() {
    let customers = |key: &str| {
        format!("Row,{key},Email\n1,31,a@home.example\n2,32,b@home.example\n3,33,c@home.example\n")
    };
    let products = "Shelf,Ware,Name,Price\n31,W-a,Lamp,20\n32,W-b,Desk,90\n";
    let orders = "Slip,Sold,Pieces,Thing,PatronKey\n1,2026-01-05,1,W-b,31\n2,2026-01-06,2,W-a,32\n";

    let setup = Setup::new(&of(&customers("patron_id"), products, orders)).unwrap();
    assert_eq!(
        rows(
            orders,
            RowKind::Purchases,
            &setup.mappings.purchases.unwrap().to_string(),
            ["customer", "product", "at"]
        ),
        ["31 W-b 2026-01-05T00:00:00Z", "32 W-a 2026-01-06T00:00:00Z"]
    );
    assert!(setup.mappings.customers.unwrap().to_string().starts_with("customer: \"patron_id\""));
    assert!(setup.mappings.products.unwrap().to_string().starts_with("id: \"Ware\""));

    let compact = Setup::new(&of(BUYERS, LAMPS, "Customer,SKU,sold_dt\nann,lamp,20260105\n")).unwrap();
    assert!(compact.notes.concat().contains("sold_dt is at"));

    assert!(refusal(&of(&customers("Card"), products, orders)).contains("which may be chance"));
    let lines = refusal(&of(BUYERS, LAMPS, "Order no,SKU,Quantity\nA1,lamp,1\n"));
    assert!(lines.contains("no column has the customer or the date") && lines.contains("join"), "{lines}");
}

#[test]
fn only_what_is_for_sale_is_offered_at_its_current_price() {
    let check = |products: &str, expected: &str| {
        assert_eq!(on_sale(&of_goods("", products, "")), expected, "{products}");
    };
    check("SKU,Name,Price,Discontinued\na,A,1,1\nb,B,2,0\nc,C,3,\n", "B 2, C 3");
    check(
        "SKU,Name,Price,Status,Units in stock\na,A,1,archived,5\nb,B,2,active,0\nc,C,3,active,\nd,D,4,,7\n",
        "C 3, D 4",
    );
    check("SKU,Name,Price,Stock\na,A,1,0\nb,B,2,0\n", "A 1, B 2");
    check("SKU,Name,Price,Availability\na,A,1,Out of stock\nb,B,2,In stock\n", "B 2");
    check("SKU,Name,Price,SMS qty,Qty\na,A,1,0,5\nb,B,2,100,0\n", "A 1");
    check("SKU,Description,Plan name,Price\na,It is good,A,9\n", "A 9");
    check("SKU,Towar,Price\na,Mała lampa,9\nb,Duża lampa,19\n", "Mała lampa 9, Duża lampa 19");
    check("SKU,Caption label,Monthly fee\na,A,9\n", "A 9");
    check("SKU,Name,Price\na,A,\"$1,299\"\n", "A 1299");
    check(
        "SKU,Name,Sale price,Sale ends,Base price\na,A,35,,45\nb,B,0,,45\nc,C,50,,45\nd,D,35,2027-01-03,45\ne,E,35,2027-01-04,45\n",
        "A 35, B 45, C 45, D 45, E 35",
    );

    let ambiguous = || of("", "SKU,Name,Price\na,A,1.299 €\n", "");
    assert!(refusal(&ambiguous()).contains("is 1.299 with a decimal point, or 1299"));
    assert_eq!(on_sale(&Inputs { decimal: Some(Decimal::Comma), ..ambiguous() }), "A 1299");

    let warnings = Setup::new(&of("", "SKU,Status\na,X7\n", "")).unwrap().warnings.concat();
    assert!(
        ["their title", "their price", "or date: Status"].iter().all(|part| warnings.contains(part)),
        "{warnings}"
    );
}

#[test]
fn a_family_decides_whether_owners_are_offered_a_product_again() {
    let products = "SKU,Name,Category,Price\npc,PC,Computers,900\nnew,New PC,Computers,950\ncable,Cable,Computers,5\n\
        tea,Tea,Food,3\nplan,Plan,Tariffs,20\n";
    let mut orders =
        "Customer,SKU,Start,Contract end\nc0,pc,2026-02-01,\nc0,tea,2026-01-01,\nc0,tea,2026-02-01,\n"
            .to_owned();
    for number in 0..200 {
        writeln!(
            orders,
            "c{number},pc,2026-01-01,\nc{number},plan,2025-01-01,2025-12-31\nc{number},plan,2026-01-01,"
        )
        .unwrap();
    }
    for number in 0..6 {
        writeln!(orders, "c{number},cable,2026-01-01,\nc{number},cable,2026-03-01,").unwrap();
    }

    let mut with_plan = of("", products, &orders);
    with_plan.add_answer((Topic::PlanCategory, "Tariffs".to_owned()));
    let setup = Setup::new(&with_plan).unwrap();
    let lasts = ["pc", "new", "cable", "tea", "plan"]
        .map(|id| find_item(&setup.files, "offers", id).unwrap().1["lasts"] == "forever");
    assert_eq!(lasts, [true, true, false, false, true]);

    let renewal = "Customer,SKU,Start,Contract end\nc0,plan,2026-01-01,2026-12-31\n";
    assert_eq!(
        rows(
            renewal,
            RowKind::Purchases,
            &setup.mappings.purchases.unwrap().to_string(),
            ["product", "ended_at", "ends"]
        ),
        ["plan 2026-12-31T23:59:59.999Z complete"]
    );
}

#[test]
fn states_are_judged_at_every_import_and_lines_inherit_them() {
    let header = "Order no,Customer,SKU,Date,State,Order status\n";
    let setup = Setup::new(&of("", LAMPS, &format!("{header}1,ann,lamp,2026-01-01,Ohio,paid\n"))).unwrap();

    let later = "2,ann,desk,2026-01-02,Ohio,cancelled\n2,ann,rug,2026-01-02,Ohio,\n3,ann,rug,2026-01-03,Ohio,voided\n\
        4,ann,rug,2026-01-03,Ohio,paid\n5,ann,vase,2026-01-04,Ohio,packing\n";
    assert_eq!(
        rows(
            &format!("{header}{later}"),
            RowKind::Purchases,
            &setup.mappings.purchases.unwrap().to_string(),
            ["product", "state", "order"]
        ),
        ["desk undone 2", "rug undone 2", "rug undone 3", "rug done 4", "vase done 5"]
    );

    let contracts = "Customer,SKU,Start,End,Status\nann,lamp,2026-01-01,2026-05-01,cancelled\nben,lamp,2026-01-01,,active\n";
    let mapping = Setup::new(&of("", LAMPS, contracts)).unwrap().mappings.purchases.unwrap().to_string();
    assert!(mapping.contains(r#""cancelled":"done""#), "{mapping}");
}

#[test]
fn nothing_personal_is_said_and_special_categories_are_skipped() {
    let customers = "Customer ID,Mobile,AnnualIncome,Monthly charges,Religion,health_status\nann,+491705550001,\"$80,000\",30,x,y\n";
    let setup = Setup::new(&of(customers, LAMPS, "")).unwrap();
    let playbook = compile(&setup.files, &Dictionary::default()).unwrap().playbook;

    let mut explained =
        Vec::from_iter(playbook.tags.values().filter(|tag| tag.is_explained).map(|tag| &*tag.id));
    explained.sort_unstable();
    assert_eq!(explained, ["email", "first_name", "language"]);
    assert!(playbook.tags.values().any(|tag| &*tag.id == "annualincome" && tag.learn));
    assert!(!setup.warnings.concat().contains("before you import"));
    assert!(setup.warnings.concat().contains("explicit consent: Religion, health_status"));
    assert!(setup.mappings.customers.unwrap().to_string().contains("\"Religion\": skip"));
    assert_eq!(
        find_item(&setup.files, "offers", "lamp").unwrap().1["channels"],
        serde_json::json!(["app", "desk", "sms"])
    );
}

#[test]
fn another_basis_needs_every_objection_to_be_understood() {
    let with_basis =
        |customers: &str| Inputs { basis: Some(BASES[0].to_owned()), ..of(customers, LAMPS, "") };
    for unclear in
        ["GDPR flag\nann,1", "Do not mail\nann,yes", "Marketing consent\nann,yes\nben,revoked by phone"]
    {
        assert!(
            refusal(&with_basis(&format!("Customer ID,{unclear}\n"))).contains("would override"),
            "{unclear}"
        );
    }

    let setup = Setup::new(&with_basis("Customer ID,Do not contact,Age\nann,no,30\n")).unwrap();
    assert!(setup.files[0].1.contains("profiling: {default_basis: legitimate_interest}"));
    assert_eq!(setup.example_customer.as_deref(), Some("ann"));
    let next_week = "Customer ID,Do not contact,Age\nann,yes,30\n";
    assert_eq!(
        rows(
            next_week,
            RowKind::Consents,
            &setup.mappings.consents[0].to_string(),
            ["customer", "purpose", "state"]
        ),
        ["ann marketing withdrawn"]
    );
    assert!(Setup::new(&of(BUYERS, LAMPS, "")).unwrap().mappings.consents.is_empty());
}

#[test]
fn the_amount_is_that_of_a_line_and_never_costs_a_purchase() {
    let amount_of = |columns: &str, first: &str, second: &str| {
        let orders = format!(
            "Customer;SKU;Date;{columns}\nann;lamp;2026-01-01;{first}\nann;desk;2026-01-01;{second}\n"
        );
        let setup = Setup::new(&of("", LAMPS, &orders)).unwrap();
        assert!(
            setup.files[0].1.contains("from: purchases")
                && !setup.warnings.concat().contains("before you import")
        );
        let mapping = Mapping::parse(&setup.mappings.purchases.unwrap().to_string()).unwrap();
        mapping.listed_columns().find(|name| mapping.target(name) == Some("amount")).cloned()
    };
    assert_eq!(amount_of("Total;Price", "110;20,50 €", "110;89,50 €").as_deref(), Some("Price"));
    assert_eq!(amount_of("Total;Qty;Price", "40;2;20", "90;1;90").as_deref(), Some("Total"));
    assert_eq!(amount_of("Total;Qty;Price", "130;2;20", ";1;90").as_deref(), Some("Price"));
    assert_eq!(amount_of("Amount", "20 USD", "90"), None);
    assert_eq!(amount_of("Amount", "1.200", "90"), None);
}

#[test]
fn a_family_that_is_sold_out_does_not_shorten_the_list() {
    let rows = (0..40).map(|number| format!("p{number},P,F{0},9,{0}\n", number % 5));
    let products = format!("SKU,Name,Category,Price,Stock\n{}", String::from_iter(rows));
    assert!(Setup::new(&of("", &products, "")).unwrap().files[0].1.contains("family_max: 4"));
}

#[test]
fn a_misspelled_id_is_blamed_on_the_customers_and_not_on_their_orders() {
    let exports = of(BUYERS, LAMPS, "Customer,SKU,Date\nann,lamp,2026-01-05\n");
    assert_eq!(
        refusal(&Inputs { customer_id: Some("Custmer".to_owned()), ..exports }),
        "customers: no column is called Custmer; the file has Customer ID, Email"
    );
}

#[test]
fn orders_are_linked_by_the_column_that_most_of_them_fill() {
    let orders = "Customer ID,Email,SKU,Date\nann,ann@home.example,lamp,2026-01-05\n,ben@home.example,lamp,2026-01-06\n";
    let mappings = Setup::new(&of(BUYERS, LAMPS, orders)).unwrap().mappings;
    assert_eq!([mappings.customers.unwrap().id, mappings.purchases.unwrap().id], [Some(1); 2]);

    let with_guest = "Customer ID,SKU,Date\nann,lamp,2026-01-05\n,lamp,2026-01-06\n";
    let mapping = Setup::new(&of(BUYERS, LAMPS, with_guest)).unwrap().mappings.purchases.unwrap().to_string();
    assert_eq!(
        rows(with_guest, RowKind::Purchases, &mapping, ["customer", "product", "state"]),
        ["ann lamp -"]
    );
}

#[test]
fn what_an_import_would_mostly_reject_or_not_find_stops_the_setup() {
    let check = |customers, purchases, expected: &str| {
        let error = refusal(&of(customers, LAMPS, purchases));
        assert!(error.starts_with(expected), "{error}");
    };
    check("Customer ID,Age\n12001.0,30\n12002.0,40\n", "", "customers: an import will reject 2 of 2 rows");
    check("Customer ID,Marketing consent\n12001.0,yes\n", "", "customers: an import will reject 1 of 1 rows");
    check(
        "",
        "Customer ID,SKU,Date\n12001.0,lamp,2026-01-05\n",
        "purchases: an import will reject 1 of 1 rows",
    );
    check(
        BUYERS,
        "Customer ID,SKU,Date\nann,lamp,2026-01-05\nann,desk,2026-01-05\nben,rug,2026-01-05\n",
        "purchases: in 66 % of the rows, SKU is not in",
    );
}

#[test]
fn the_channel_of_an_opt_out_is_declared_so_that_it_bars_no_other() {
    let has_push =
        |customers| Setup::new(&of(customers, LAMPS, "")).unwrap().files[0].1.contains("  push: {");
    assert_eq!([has_push("Customer ID,push_opt_in\nann,no\n"), has_push(BUYERS)], [true, false]);
}

#[test]
fn variants_take_the_title_and_the_status_of_their_product() {
    let check =
        |products: &str, expected: &str| assert_eq!(on_sale(&of("", products, "")), expected, "{products}");
    check(
        "Handle,Title,Variant SKU,Variant Price,Status\ncap,Cap,c1,5,active\ncap,,c2,6,\nhat,Hat,h1,7,archived\nhat,,h2,8,\n",
        "Cap 5, Cap 6",
    );
    check("SKU,Name,Price,Belongs to\nc,Cap,5,\nh,Hat,7,\nc2,,6,c\n", "Cap 5, Cap 6, Hat 7");
}

#[test]
fn a_new_tariff_replaces_like_its_family() {
    let files = vec![
        (
            "all.yaml".to_owned(),
            "catalogues: [{id: shop, file: shop.csv, defaults: {value: {clv: 1}}}]".to_owned(),
        ),
        ("shop.csv".to_owned(), "id,family,replaces\ns,mobile,family\nmusic,extras,\n".to_owned()),
    ];
    let products =
        [("s", "mobile"), ("music", "extras"), ("xl", "mobile"), ("cloud", "extras")].map(|(id, family)| {
            Product { line: 1, id: id.to_owned(), cells: vec![family.to_owned()], is_available: true }
        });
    let file = ProductFile {
        columns: vec!["family".to_owned()],
        products: products.into(),
        ..ProductFile::default()
    };

    let refresh = Refresh::new(&files, "shop", file, inputs().now).unwrap();
    assert!(refresh.files[1].1.ends_with("xl,mobile,family\ncloud,extras,\n"), "{}", refresh.files[1].1);
}
