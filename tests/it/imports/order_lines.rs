//! Three overlapping weekly exports of a shop, against a recount of its books, through every way in.

use super::ways::post_upload;
use super::write_file;
use crate::harness::{Client, rapport, until};
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use node_api::url::encode;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;
use tests::rng::Rng;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
tags: [{id: age, type: int}]
outcomes:
  - {id: purchase, from: purchases, amount: data.amount, worth: data.amount}
  - {id: refund, from: refunds, amount: data.amount, worth: "-data.amount"}
holdouts: [{id: universal, share: 0.3, salt: u}]
offers: [{id: p0, value: {clv: 1}}]
"#;
const START: &str = "2031-03-01T12:00:00Z";
const CUSTOMERS: u64 = 8;
const WAYS: [&str; 4] = ["command", "folder", "console", "api"];
/// More rows than a node or the command takes at a time, so that the rows of one line are far apart.
const FILLER_ROWS: usize = 2_100;

/// What an order has of one product. Money is in cents.
struct Sale {
    customer: u64,
    product: u64,
    day: i64,
    /// The quantity and the price of each of its rows.
    items: Vec<(i64, i64)>,
    sequel: Sequel,
    changed_in_week: i64,
}

#[derive(Clone, Copy, PartialEq)]
enum Sequel {
    None,
    Discount(i64),
    /// So many of the first row's items come back, on a credit note.
    Return(i64),
    /// The status of the first row changes.
    Cancelled,
    /// A row of a later day refunds everything.
    Refund,
}

impl Sale {
    /// The quantity that the customer still has, and what it has paid.
    fn recount(&self) -> (i64, i64) {
        let (quantity, amount) = self
            .items
            .iter()
            .fold((0, 0), |sum, (quantity, price)| (sum.0 + quantity, sum.1 + quantity * price));
        let (first_quantity, first_price) = self.items[0];
        match self.sequel {
            Sequel::None => (quantity, amount),
            Sequel::Discount(cents) => (quantity, amount - cents),
            Sequel::Return(count) => (quantity - count, amount - count * first_price),
            Sequel::Cancelled => (quantity - first_quantity, amount - first_quantity * first_price),
            Sequel::Refund => (0, 0),
        }
    }

    fn rows(&self, number: usize) -> Vec<String> {
        let row = |order: &str, line: &str, days_later: i64, (quantity, cents): (i64, i64), status: &str| {
            let date =
                &Timestamp::parse(START).unwrap().plus_ms((self.day + days_later) * DAY_MS).to_string()[..10];
            let total = cents as f64 / 100.0;
            format!(
                "@{},{order}{number},{number}{line},p{},{date},{quantity},{total:.2},{status}\n",
                self.customer, self.product
            )
        };

        let mut rows = Vec::new();
        for (ix, (quantity, price)) in self.items.iter().enumerate() {
            let status =
                if ix == 0 && self.sequel == Sequel::Cancelled { "\"Cancelled, no refund\"" } else { "paid" };
            rows.push(row("A", ["a", "b"][ix], 0, (*quantity, quantity * price), status));
        }
        let (quantities, amounts): (Vec<i64>, Vec<i64>) =
            self.items.iter().map(|(quantity, price)| (*quantity, quantity * price)).unzip();
        rows.extend(match self.sequel {
            Sequel::Discount(cents) => Some(row("A", "d", 0, (1, -cents), "paid")),
            Sequel::Return(count) => Some(row("C", "c", 1, (-count, -count * self.items[0].1), "paid")),
            Sequel::Refund => {
                Some(row("A", "r", 1, (quantities.iter().sum(), amounts.iter().sum()), "Return/Refund"))
            }
            Sequel::None | Sequel::Cancelled => None,
        });
        rows
    }
}

/// A week's sales, and its changes to them and to earlier ones. Only a line with an id can get another product.
fn trade(books: &mut Vec<Sale>, week: i64, has_line_ids: bool, rng: &mut Rng) {
    for _ in 0..30 {
        let items = (0..rng.within(1, 2) as i64)
            .map(|ix| (rng.within(1, 3) as i64, 5_000 * ix + rng.within(500, 1_200) as i64));
        let items = items.collect();
        let (customer, day) = (rng.below(CUSTOMERS), 7 * week + rng.within(1, 5) as i64);
        books.push(Sale {
            customer,
            product: books.len() as u64,
            day,
            items,
            sequel: Sequel::None,
            changed_in_week: week,
        });
    }

    for _ in 0..25 {
        let number = rng.below(books.len() as u64) as usize;
        let sale = &mut books[number];
        sale.changed_in_week = week;
        match rng.below(7) {
            0 => sale.items[0].1 = rng.within(500, 1_200) as i64,
            1 if has_line_ids => sale.product += 1_000,
            _ if sale.sequel != Sequel::None => {}
            2 => sale.sequel = Sequel::Discount(rng.within(1, 499) as i64),
            3 => sale.sequel = Sequel::Cancelled,
            4 => sale.sequel = Sequel::Refund,
            _ => sale.sequel = Sequel::Return(rng.within(1, sale.items[0].0 as u64) as i64),
        }
    }
}

/// The last two weeks, and what has changed.
fn export(books: &[Sale], week: i64, rng: &mut Rng) -> String {
    let listed = books
        .iter()
        .enumerate()
        .filter(|(_, sale)| sale.changed_in_week == week || sale.day >= 7 * (week - 1));
    let mut rows = Vec::from_iter(listed.flat_map(|(number, sale)| sale.rows(number)));
    if week == 1 {
        rows.extend(
            (0..FILLER_ROWS)
                .map(|number| format!("@old{},F{number},f{number},p0,2020-01-01,1,1.00,paid\n", number % 20)),
        );
    }
    (1..rows.len()).for_each(|ix| rows.swap(ix, rng.below(ix as u64 + 1) as usize));
    format!("Buyer,Invoice,Position,Article,Booked,Pieces,Sum,Status\n{}", rows.concat())
}

struct Shop {
    site: Site,
    _cluster: TestCluster,
    client: Client,
    mapping: Json,
}

impl Shop {
    fn start(mapping: Json) -> Shop {
        let mut site =
            Site::new(Timestamp::parse(START).unwrap(), NodeOptions { shard_count: 4, ..test_options() });
        let folder = site.dir.path().join("incoming");
        fs::create_dir(&folder).unwrap();
        site.options.allowed_paths = folder.to_str().unwrap().to_owned();

        let source = json!({"id": "orders", "kind": "folder", "path": folder, "pattern": "*.csv", "settle": "1s", "rows": "purchases", "mapping": mapping});
        let site = site.with_playbook(&format!("{PLAYBOOK}sources: [{source}]"));
        let cluster = site.start(1);
        let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
        until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));
        Shop { site, _cluster: cluster, client, mapping }
    }

    fn run_command(&self, table: &str, flags: &[&str]) -> String {
        let file = write_file(self.site.dir.path(), "orders.csv", table.as_bytes());
        let mapping = write_file(self.site.dir.path(), "mapping.yaml", self.mapping.to_string().as_bytes());
        let arguments =
            ["import", "purchases", &file, "--mapping", &mapping, "--server", self.client.server()];
        rapport(&[&arguments, flags].concat()).assert_success().stderr
    }

    /// A folder's file is applied later.
    fn import(&self, way: &str, name: &str, table: &str) {
        match way {
            "command" => drop(self.run_command(table, &[])),
            "folder" => drop(write_file(
                &self.site.dir.path().join("incoming"),
                &format!("{name}.csv"),
                table.as_bytes(),
            )),
            "console" => {
                let choice = |column: &str| match &self.mapping["columns"][column] {
                    Json::Null => "customer",
                    rule => rule["field"].as_str().unwrap_or("-"),
                };
                let choices = Vec::from_iter(table.lines().next().unwrap().split(',').map(choice));
                let page = post_upload(&self.client, "review", "purchases", &choices, table.as_bytes());
                assert!(page.contains(" 0 rejected"), "{page}");
            }
            _ => {
                let path = format!("/v1/imports/purchases?mapping={}", encode(&self.mapping.to_string()));
                let answer =
                    self.client.send("POST", &path, &[("content-type", "text/csv")], table.as_bytes()).ok();
                assert_eq!([&answer["rejected"], &answer["waiting"]], [&json!([]), &Json::Null]);
            }
        }
    }

    /// Waits until the customers with this prefix own these products, and the report has this net revenue.
    fn expect(&self, prefix: &str, products: &[BTreeSet<String>], cents: i64) {
        let mut last = None;
        until(&format!("{prefix}: {cents} cents and {products:?}"), || {
            self.site.clock.advance(Duration::from_secs(2));
            let outcomes = self.client.get("/v1/overview").ok()["current"]["activity"]["outcomes"].take();
            let [sold, refunded] =
                ["purchase", "refund"].map(|id| outcomes[id]["amount"].as_f64().unwrap_or(0.0));
            let owned = (0..products.len())
                .map(|number| self.client.view(&format!("{prefix}{number}"))["products"].take());

            let found = (Json::from_iter(owned), ((sold - refunded) * 100.0).round() as i64);
            if last.replace(found.clone()).as_ref() != Some(&found) {
                println!("{found:?}");
            }
            (found == (json!(products), cents)).then_some(())
        });
    }
}

fn mapping(fields: &[(&str, &str)]) -> Json {
    let rule = |field: &str| if field.is_empty() { json!("skip") } else { json!({"field": field}) };
    json!({"columns": Json::from_iter(fields.iter().map(|(column, field)| (*column, rule(field))))})
}

fn check_three_weeks(has_line_ids: bool, mut rng: Rng) {
    let line = if has_line_ids { "line" } else { "" };
    let mut mapping = mapping(&[
        ("Invoice", "order"),
        ("Position", line),
        ("Article", "product"),
        ("Booked", "at"),
        ("Pieces", "quantity"),
        ("Sum", "amount"),
        ("Status", "state"),
    ]);
    mapping["customer"] = "Buyer".into();
    let shop = Shop::start(mapping);
    // The report counts a customer from its first day.
    WAYS.iter()
        .for_each(|way| (0..CUSTOMERS).for_each(|number| shop.client.grant(&format!("{way}{number}"))));

    let mut books = Vec::new();
    let mut earlier_cents = 0;
    for week in 0..3 {
        shop.site.clock.advance(Duration::from_millis(7 * DAY_MS as u64));
        trade(&mut books, week, has_line_ids, &mut rng);

        let cents: i64 = books.iter().map(|sale| sale.recount().1).sum();
        let products = Vec::from_iter((0..CUSTOMERS).map(|customer| {
            let held = books.iter().filter(|sale| sale.customer == customer && sale.recount().0 > 0);
            held.map(|sale| format!("p{}", sale.product)).collect()
        }));
        for (way, done_count) in WAYS.into_iter().zip(1..) {
            shop.import(way, &format!("week-{week}"), &export(&books, week, &mut rng).replace('@', way));
            shop.expect(
                way,
                &products,
                done_count * cents + (WAYS.len() as i64 - done_count) * earlier_cents,
            );
        }
        earlier_cents = cents;
    }
}

#[test]
fn weekly_files_with_line_ids_equal_a_recount() {
    check_three_weeks(true, Rng::for_test("weekly_files_with_line_ids"));
}

#[test]
fn weekly_files_without_line_ids_equal_a_recount() {
    check_three_weeks(false, Rng::for_test("weekly_files_without_line_ids"));
}

#[test]
fn a_file_of_returns_needs_only_their_orders() {
    let shop = Shop::start(mapping(&[("Sale", "returns"), ("Reason", "")]));
    let sale = |way: &str, number: u32, product: &str| {
        json!({"customer": format!("{way}0"), "order": format!("{way}-{number}"), "product": product, "at": START, "amount": 5}).to_string() + "\n"
    };

    for (way, done_count) in WAYS.into_iter().zip(1..) {
        // The two lines of the lamp are added up.
        let sales = [sale(way, 1, "desk"), sale(way, 1, "chair"), sale(way, 2, "lamp"), sale(way, 2, "lamp")]
            .concat();
        shop.client
            .send(
                "POST",
                "/v1/imports/purchases",
                &[("content-type", "application/x-ndjson")],
                sales.as_bytes(),
            )
            .ok();
        shop.import(way, "returns", &format!("Sale,Reason\n{way}-1,broken\n"));
        shop.expect(way, &[["lamp".to_owned()].into()], done_count * 1_000);
    }
    let report = shop.run_command("Sale,Reason\napi-1,broken\nnone,broken\n", &[]);
    assert!(report.contains("unknown_sale"), "{report}");
}

#[test]
fn what_is_unknown_is_counted_or_named() {
    let mut mapping = mapping(&[("Article", "product"), ("Booked", "at"), ("Pieces", "quantity")]);
    mapping["customer"] = "Buyer".into();
    let shop = Shop::start(mapping);
    shop.client.grant("ann");
    let table = "Buyer,Article,Booked,Pieces\nann,p0,2031-02-01,1\nbob,sofa,2031-02-01,1\nbob,desk,2031-02-02,-1\ncy,sofa,2031-02-01,1\n";

    let report = shop.run_command(table, &["--dry-run"]);
    assert!(
        report.contains("unknown customers: 2 of 3") && report.contains("unknown products: 2"),
        "{report}"
    );
    let page = post_upload(
        &shop.client,
        "preview",
        "purchases",
        &["customer", "product", "at", "quantity"],
        table.as_bytes(),
    );
    assert!(page.contains("Unknown customers: 2") && page.contains("Unknown products: 2 of 3"), "{page}");
    assert_eq!(shop.client.view("bob")["revision"], 0);

    let report = shop.run_command(table, &[]);
    assert!(report.contains("wait for it: 1") && report.contains(r#""product":"desk""#), "{report}");
    assert_eq!(shop.client.view("bob")["products"], json!(["sofa"]));
}
