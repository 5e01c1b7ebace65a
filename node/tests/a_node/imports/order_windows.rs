//! Nightly windows of a changing order table must leave the same holdings as its last full export.

use crate::fixture::{Setup, empty_site};
use crate::{Json, json};
use node::harness::test_options;
use node_api::url::encode;
use playbook::Timestamp;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::DAY_MS;
use std::time::Duration;

const PLAYBOOK: &str = "tags: [{id: age, type: int}]\noffers: [{id: p0, value: {clv: 1}, lasts: forever}]";
const MAPPING: &str = "customer: Buyer
ends: complete
columns:
  Order: {field: order}
  Item: {field: product}
  From: {field: at}
  Until: {field: ended_at}
  Status: {field: state, values: {paid: done}}
";
const CUSTOMERS: u64 = 12;
const NIGHTS: i64 = 14;

/// Days count from the first night. Only its first line has its status.
#[derive(Clone)]
struct Order {
    customer: u64,
    products: [u64; 2],
    start: i64,
    end: Option<i64>,
    status: &'static str,
    changed: i64,
}

fn date(day: i64) -> String {
    Timestamp::parse("2031-03-10T00:00:00Z").unwrap().plus_ms(day * DAY_MS).to_string()[..10].to_owned()
}

fn import<'a>(nodes: &Setup, prefix: &str, orders: impl Iterator<Item = (usize, &'a Order)>) {
    let lines = orders.flat_map(|(number, order)| {
        let [start, end] = [Some(order.start), order.end].map(|day| day.map(date).unwrap_or_default());
        let lines = order.products.into_iter().zip([order.status, ""]);
        lines.map(move |(product, status)| {
            format!("{number},{prefix}-{},p{product},{start},{end},{status}\n", order.customer)
        })
    });
    let table =
        String::from_iter(["Order,Buyer,Item,From,Until,Status\n".to_owned()].into_iter().chain(lines));

    let path = format!("/v1/imports/purchases?mapping={}", encode(MAPPING));
    let answer = nodes.client().send("POST", &path, &[("content-type", "text/csv")], table.as_bytes()).json();
    assert_eq!(answer["rejected"], json!([]), "{answer}");
}

/// One customer's business of one day.
fn change(orders: &mut Vec<Order>, customer: u64, night: i64, rng: &mut SplitMix64) {
    let own = Vec::from_iter(
        (0..orders.len()).filter(|ix| orders[*ix].customer == customer && orders[*ix].status == "paid"),
    );
    let Some(&ix) = own.get(rng.below(own.len() as u64 + 1) as usize) else {
        let first = rng.below(3);
        let start = night + rng.below(4) as i64 - 1;
        if orders.iter().all(|other| (other.customer, other.start) != (customer, start)) {
            orders.push(Order {
                customer,
                products: [first, first + 1],
                start,
                end: None,
                status: "paid",
                changed: night,
            });
        }
        return;
    };

    orders[ix].changed = night;
    let order = orders[ix].clone();
    match rng.below(5) {
        0 => orders[ix].status = "Refunded",
        1 => orders[ix].end = None,
        // Cancelled, and ordered again at once.
        2 => {
            orders[ix].status = "cancelled";
            orders.push(order);
        }
        _ => orders[ix].end = Some(order.start.max(night) + rng.below(3) as i64),
    }
}

fn holdings(nodes: &Setup, customer: &str) -> [Json; 3] {
    let view = nodes.client().get(&format!("/v1/customers/{customer}")).json();
    ["products", "holdings", "purchases"].map(|key| view[key].as_array().cloned().unwrap_or_default().into())
}

#[test]
fn overlapping_windows_leave_the_holdings_of_the_last_full_export() {
    let nodes = Setup::start(empty_site(test_options()), 1);
    nodes.publish(PLAYBOOK);
    let mut rng = SplitMix64::new(7);
    let mut orders = Vec::new();

    for night in 0..NIGHTS {
        (0..CUSTOMERS).for_each(|customer| change(&mut orders, customer, night, &mut rng));
        let oldest = night - rng.below(3) as i64;
        import(&nodes, "windows", orders.iter().enumerate().filter(|(_, order)| order.changed >= oldest));
        import(&nodes, &format!("full{night}"), orders.iter().enumerate());

        for customer in 0..CUSTOMERS {
            let [windows, full] = ["windows", &format!("full{night}")]
                .map(|prefix| holdings(&nodes, &format!("{prefix}-{customer}")));
            assert_eq!(windows, full, "customer {customer} in night {night}");

            let current = orders.iter().filter(|order| {
                order.customer == customer
                    && order.status == "paid"
                    && (order.start..=order.end.unwrap_or(night)).contains(&night)
            });
            let owned = std::collections::BTreeSet::from_iter(
                current.flat_map(|order| order.products).map(|product| format!("p{product}")),
            );
            assert_eq!(windows[0], json!(owned), "customer {customer} in night {night}");
        }
        nodes.site.clock.advance(Duration::from_millis(DAY_MS as u64));
        nodes.cluster.settle().unwrap();
    }
}

#[test]
fn of_two_contracts_that_start_together_the_longer_counts_in_any_order() {
    let nodes = Setup::start(empty_site(test_options()).with_playbook(PLAYBOOK), 1);
    let import = |mapping: &str, rows: &[String]| {
        let path = format!("/v1/imports/purchases?mapping={}", encode(mapping));
        let table = format!("customer,product,at,ended_at\n{}", rows.concat());
        nodes.client().send("POST", &path, &[("content-type", "text/csv")], table.as_bytes()).ok()
    };
    let owns = |customer: &str| {
        nodes.client().get(&format!("/v1/customers/{customer}")).ok()["products"] == json!(["p0"])
    };

    let ends = [[Some(-5), None], [None, Some(-5)], [Some(-5), Some(9)], [Some(9), Some(-5)]];
    for (prefix, mapping) in [
        ("complete", "ends: complete"),
        ("partial", "{encoding: utf-8, separator: ',', decimal: '.', dates: YYYY-MM-DD}"),
    ] {
        let row = |number: usize, end: Option<i64>| {
            format!("{prefix}{number},p0,{},{}\n", date(-30), end.map(date).unwrap_or_default())
        };
        let rows = ends.iter().enumerate().flat_map(|(number, ends)| ends.map(|end| row(number, end)));
        let found = import(mapping, &Vec::from_iter(rows))["found"].to_string();
        assert!(found.contains("rows added to another of the same line: 4"), "{found}");
        assert!((0..ends.len()).all(|number| owns(&format!("{prefix}{number}"))), "{prefix}");

        import(mapping, &[row(0, Some(-5))]);
        assert!(!owns(&format!("{prefix}0")), "a later file still ends it");
    }
    nodes.cluster.stop().unwrap();
}
