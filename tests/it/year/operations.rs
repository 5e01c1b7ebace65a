//! Outages, sending pauses, restarts, and files from other systems.

use super::campaigns::{self, CHANNELS};
use super::customers::{COHORTS, choose};
use super::site::count;
use super::world::{DAY, World, time};
use crate::harness::until;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value as Json, json};
use std::fs::{self, File};
use std::io::Write;

pub fn throttle_gateway(world: &mut World) {
    throttle(world, 30, 2 * DAY);
}

/// Some outages outlast the messages.
pub fn break_gateway(world: &mut World) {
    let hours = world.pick(&[1, 1, 12, 30]).unwrap();
    throttle(world, 100, hours);
}

pub fn pause_sending(world: &mut World) {
    let channel = world.pick(&CHANNELS).unwrap();
    let hours = world.pick(&[1, 1, 12, 30]).unwrap();
    pause_channel(world, channel, hours);
}

pub fn pause_channel(world: &mut World, channel: &'static str, hours: u64) {
    if !world.books.paused_channels.insert(channel) {
        return;
    }
    world.log(format_args!("{channel} is paused for {hours} h"));
    world.site.post(
        "/v1/holds",
        &json!({"scope": "channel", "id": channel, "reason": "wrong price", "orders": true}),
    );
    world.site.catch_up();
    world.after(hours, move |world| {
        world.site.call("DELETE", &format!("/v1/holds/channel:{channel}"), &Json::Null);
        world.books.paused_channels.remove(channel);
        world.site.catch_up();
        campaigns::finish_rounds(world);
    });
}

pub fn restart_node(world: &mut World) {
    let number = world.rng.below(world.site.clients.len() as u64) as usize;
    world.log(format_args!("node {number} restarts"));
    world.site.restart(number);
}

/// The register comes in national format. A file of customer numbers must not replace it.
pub fn replace_register(world: &mut World) {
    let listed = choose(world, "are the register", 15, |person| person.phone.is_some());
    world.books.register =
        listed.iter().filter_map(|person_ix| world.books.people[*person_ix].phone.clone()).collect();
    let rows = world.books.register.iter().map(|phone| phone.replace("+49", "0"));
    let command = ["blocklist", "dnd", "--replace"];
    world.site.import(&command, &table("address", rows)).assert_success();
    let wrong =
        world.site.import(&command, &table("address", (100_200..100_215).map(|id: u32| id.to_string())));
    world
        .discrepancies
        .require(wrong.exit_code != 0, format_args!("a register of customer numbers: {wrong:?}"));
    world.site.catch_up();
}

pub fn replace_list(world: &mut World) {
    let members = choose(world, "are the list", 40, |_| true);
    let rows = members.iter().map(|number| format!("card-{number},gold"));
    world.site.import(&["audience", "vip", "--replace"], &table("customer,tier", rows)).assert_success();
    for (number, person) in world.books.people.iter_mut().enumerate() {
        person.is_on_list = members.contains(&number);
    }
    let counted = until("the size of the list", || {
        world.site.catch_up();
        Some(world.site.get("/v1/audiences/vip/size")).filter(|size| size["counting"] != true)
    });
    world.discrepancies.compare("the size of the list", &count(&counted["size"]), &(members.len() as u64));
}

/// A file moves customers to another audience. An older file arrives after it, and changes nothing.
pub fn import_cohorts(world: &mut World) {
    let moved = choose(world, "change cohort", 10, |_| true);
    let cohort = world.rng.below(COHORTS);
    for (cohort, hour) in [(cohort, world.hour), ((cohort + 1) % COHORTS, world.hour - 1)] {
        let rows = moved.iter().map(|number| format!("card-{number};{cohort}"));
        world
            .site
            .import(&["tags", "--as-of", &time(hour).to_string()], &table("customer;cohort", rows))
            .assert_success();
    }
    moved.into_iter().for_each(|number| world.books.people[number].cohort = cohort);
}

/// The rows have neither ids nor times, and one card is unknown. Days later the file is compressed in place.
pub fn drop_purchase_file(world: &mut World) {
    let buyers = choose(world, "buy in the shop", 8, |_| true);
    let rows = buyers.iter().map(|number| format!("card-{number},10"));
    let content = table("subject,amount", rows) + "card-unknown,10\n";
    let file = world.site.folder().join(format!("{}.csv", world.hour));
    fs::write(&file, &content).unwrap();
    // The source notices the file now, and reads it once the clock has moved.
    world.site.catch_up();
    world.after(1, move |world| {
        world.site.catch_up();
        for buyer in buyers {
            if !world.books.is_erased(buyer) {
                world.books.record_purchase(buyer, world.hour);
            }
        }
    });
    world.after(3 * DAY, move |_| {
        let mut archive =
            GzEncoder::new(File::create(file.with_extension("csv.gz")).unwrap(), Compression::fast());
        archive.write_all(content.as_bytes()).unwrap();
        archive.finish().unwrap();
        fs::remove_file(file).unwrap();
    });
}

pub fn throttle(world: &mut World, percent: u64, hours: u64) {
    world.log(format_args!("the gateway throttles {percent} % for {hours} h"));
    world.carrier.throttle(percent, world.hour);
    world.after(hours, |world| world.carrier.throttle(0, world.hour));
}

fn table(header: &str, rows: impl Iterator<Item = String>) -> String {
    rows.fold(format!("{header}\n"), |table, row| table + &row + "\n")
}
