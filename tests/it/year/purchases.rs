//! Imports of past purchases, and the history that is learned from them. Neither may send, order or count anything.

use super::customers::{choose, path};
use super::site::{items, text};
use super::world::World;
use std::collections::BTreeSet;
use std::fmt::Write;

/// Everybody in the file still has a modem, which is no offer, and once had a pass. The file arrives twice.
pub fn import_and_learn(world: &mut World) {
    let mut table = "customer,product,at,ended_at\n".to_owned();
    for number in choose(world, "bought a modem and a pass", 30, |_| true) {
        let day = format!("2020-01-{:02}", 1 + world.rng.below(28));
        writeln!(table, "card-{number},modem,{day}T12:00:00Z,\ncard-{number},pass,2020-02-01,2020-02-08")
            .unwrap();
        world.books.modems.push((number, day));
    }
    for _ in 0..2 {
        world.site.import(&["purchases"], &table).assert_success();
    }

    world.site.cli(&["learning", "history"]).assert_success();
    check(world);
}

/// A survivor also has the purchases of its duplicates.
pub fn check(world: &World) {
    let books = &world.books;
    let buyers = BTreeSet::from_iter(books.modems.iter().map(|(number, _)| books.survivor(*number)));
    for buyer in buyers.into_iter().filter(|buyer| !books.is_erased(*buyer)) {
        let own = books.modems.iter().filter(|(number, _)| books.survivor(*number) == buyer);
        let expected = BTreeSet::from_iter(own.map(|(_, day)| day.as_str()));

        let export = world.site.get(&path(buyer, "/export"));
        let modems =
            items(&export["view"]["purchases"]).iter().filter(|purchase| purchase["product"] == "modem");
        let days = BTreeSet::from_iter(modems.flat_map(|purchase| items(&purchase["days"])).map(text));
        world.discrepancies.compare(format_args!("imported purchases: of c{buyer}"), &days, &expected);
    }
}
