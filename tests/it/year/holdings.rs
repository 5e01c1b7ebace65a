//! Regulars buy lasting products whenever they can, while the charging system is slow and the feed of ownership a day late.

use super::books::Message;
use super::charging;
use super::customers::{accept_shown, path};
use super::site::{items, text};
use super::world::{DAY, World, date};
use serde_json::{Value as Json, json};

pub const COVER: &str = "cover";
pub const WEEK_PASS: &str = "week-pass";
pub const CHANNELS: [&str; 2] = ["shop", "kiosk"];
const REGULARS: usize = 5;

/// They return while their orders are open, before a pass ends, and as it does.
pub fn visit_shops(world: &mut World) {
    for days in [0, 2, 5, 7] {
        world.after(days * DAY, |world| {
            world.log("the regulars go shopping");
            for number in world.books.customers(|_| true).into_iter().take(REGULARS) {
                shop(world, number);
            }
        });
    }
}

/// The feed has only the day of the sale, and no end. Each file arrives twice.
pub fn report_tomorrow(world: &mut World, person: usize, product: String, sold_at: u64) {
    if [COVER, WEEK_PASS].contains(&product.as_str()) {
        world.after(DAY, move |world| {
            if !world.books.is_erased(person) {
                let row = format!("{product},{}", date(sold_at));
                let table = format!("customer,product,at\nc{person},{row}\n");
                for _ in 0..2 {
                    world.site.import(&["purchases"], &table).assert_success();
                }
                world.books.record_reported_sale(person, row);
            }
        });
    }
}

/// Clicks each offer twice in one channel, and once in the other. The charging system reports any second order.
fn shop(world: &mut World, number: usize) {
    let decisions = CHANNELS.map(|channel| browse(world, number, channel));
    for offer in items(&decisions[1]["items"]).iter().map(|item| text(&item["offer"])) {
        accept_shown(world, number, &decisions[1], offer);
        for decision in &decisions {
            let click =
                json!({"decision_id": decision["decision_id"], "offer": offer, "response": "accepted"});
            let reply = world.site.post(&path(number, "/responses"), &click);
            world
                .discrepancies
                .require(reply["applied"] == false, format_args!("sold twice: c{number}, {offer}"));
        }
    }
}

fn browse(world: &mut World, number: usize, channel: &str) -> Json {
    let decision = world.site.post(&path(number, "/decisions"), &json!({"channel": channel}));
    let shown = Vec::from_iter(items(&decision["items"]).iter().map(|item| text(&item["offer"])));

    for (offer, since) in [(COVER, None), (WEEK_PASS, world.hour.checked_sub(7 * DAY))] {
        let impression = Message::new(number, "inbound", channel, offer, world.hour);
        // The shops have the barriers of the app, such as the control group.
        let in_app = Message::new(number, "inbound", "app", offer, world.hour);
        let may_buy = world.books.barriers(&in_app).is_empty()
            && !charging::has_or_awaits(&world.books, number, offer, since);
        world.discrepancies.compare(
            format_args!("{offer} is on offer: to c{number}"),
            &shown.contains(&offer),
            &may_buy,
        );
        if shown.first() == Some(&offer) {
            world.books.app_impressions.push(impression);
        }
    }
    decision
}
