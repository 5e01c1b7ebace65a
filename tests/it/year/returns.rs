//! A shop's invoices have two lines of one product. Its exports overlap, correct an amount, and return some or all of the items.

use super::customers::{choose, path};
use super::site::{cents, count, items};
use super::world::{DAY, World, time};
use serde_json::Value as Json;
use std::fmt::Write;

const UNIT_EUROS: i64 = 5;
/// The items on the two lines of an invoice.
const QUANTITIES: [i64; 2] = [2, 1];
const INVOICE_ITEMS: i64 = QUANTITIES[0] + QUANTITIES[1];
/// What the later export takes off the second line.
const DISCOUNT_EUROS: i64 = 1;
const HEADER: &str = "customer,product,at,order,line,quantity,amount,returns\n";

/// The totals of the outcomes `imported` and `refund`.
#[derive(Default)]
pub struct Invoices {
    pub lines: u64,
    sold_euros: i64,
    pub refunded_lines: u64,
    refunded_euros: i64,
}

/// The buyers return none, one, two and all three of their items.
pub fn sell_and_take_back(world: &mut World) {
    let buyers = choose(world, "buy cables", INVOICE_ITEMS as usize + 1, |_| true);
    let sold_at = world.hour;
    let mut table = HEADER.to_owned();
    for buyer in &buyers {
        table += &invoice(*buyer, sold_at, 0);
        world.books.invoices.lines += QUANTITIES.len() as u64;
        world.books.invoices.sold_euros += INVOICE_ITEMS * UNIT_EUROS;
    }
    world.site.import(&["purchases"], &table).assert_success();

    world.after(3 * DAY, move |world| {
        let mut remaining = Vec::from_iter(buyers.into_iter().zip(0..));
        remaining.retain(|(buyer, _)| !world.books.is_erased(*buyer));
        take_back(world, &remaining, sold_at);
    });
}

pub fn check_totals(world: &World, outcomes: &Json) {
    let Invoices { sold_euros, refunded_lines, refunded_euros, .. } = world.books.invoices;
    let refund = &outcomes["refund"];
    world.discrepancies.compare(
        "invoices (cents sold, lines refunded, cents refunded)",
        &(cents(&outcomes["imported"]["amount"]), count(&refund["events"]), cents(&refund["amount"])),
        &(100 * sold_euros, refunded_lines, 100 * refunded_euros),
    );
}

/// `buyers` has the number of items that each returns. The export arrives twice.
fn take_back(world: &mut World, buyers: &[(usize, i64)], sold_at: u64) {
    let mut table = HEADER.to_owned();
    for &(buyer, returned) in buyers {
        table += &invoice(buyer, sold_at, DISCOUNT_EUROS);
        world.books.invoices.sold_euros -= DISCOUNT_EUROS;

        let id = product(buyer, sold_at);
        let of_first = returned.min(QUANTITIES[0]);
        for (line, quantity, discount) in [(0, of_first, 0), (1, returned - of_first, DISCOUNT_EUROS)] {
            if quantity > 0 {
                writeln!(
                    table,
                    "c{buyer},{id},{},,back-{id}-{line},-{quantity},,{id}-{line}",
                    time(world.hour)
                )
                .unwrap();
                world.books.invoices.refunded_lines += 1;
                world.books.invoices.refunded_euros += quantity * UNIT_EUROS - discount;
            }
        }
    }
    for _ in 0..2 {
        world.site.import(&["purchases"], &table).assert_success();
    }

    for &(buyer, returned) in buyers {
        let view = world.site.get(&path(buyer, ""));
        let is_held =
            |holding: &Json| holding["product"] == product(buyer, sold_at) && holding["end"].is_null();
        world.discrepancies.compare(
            format_args!("a cable is left: after {returned} returns of c{buyer}"),
            &items(&view["holdings"]).iter().any(is_held),
            &(returned < INVOICE_ITEMS),
        );
    }
}

fn invoice(buyer: usize, sold_at: u64, discount_euros: i64) -> String {
    let id = product(buyer, sold_at);
    let row = |line: usize, discount: i64| {
        let quantity = QUANTITIES[line];
        let amount = quantity * UNIT_EUROS - discount;
        format!("c{buyer},{id},{},{id},{id}-{line},{quantity},{amount},\n", time(sold_at))
    };
    row(0, 0) + &row(1, discount_euros)
}

/// Also the id of its order. Every invoice has a product of its own, so that a merge changes no holding.
fn product(buyer: usize, sold_at: u64) -> String {
    format!("cable-{buyer}-{sold_at}")
}
