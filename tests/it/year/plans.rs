//! The CRM names each subscriber's plan. Nobody is offered or sold the same or a cheaper one.

use super::books::Message;
use super::customers::{choose, path};
use super::site::{items, text};
use super::world::World;
use serde_json::{Value as Json, json};

/// The cheapest first.
pub const PLANS: [&str; 3] = ["plan-s", "plan-m", "plan-l"];
const CHANNEL: &str = "store";

/// The fields that make an offer the plan at this position.
pub fn offer(position: usize) -> Json {
    let price = 10 * (position + 1);
    json!({"family": "plans", "replaces": "family", "price": price, "period": "month",
           "value": {"clv": "c.monthly_price"}, "channels": [CHANNEL], "order": "sale"})
}

/// Plans change in either direction, after the store has made its offers.
pub fn change_plans(world: &mut World) {
    for person in choose(world, "change their plan", 8, |person| person.is_prepaid) {
        let decision = visit_store(world, person);
        let plan = world.rng.below(PLANS.len() as u64) as usize;
        world.site.client().tag(&format!("c{person}"), &json!({"plan": PLANS[plan]})).ok();
        world.books.people[person].plan = Some(plan);

        for offer in offers(&decision).into_iter().filter(|offer| PLANS[..=plan].contains(offer)) {
            let click =
                json!({"decision_id": decision["decision_id"], "offer": offer, "response": "accepted"});
            let reply = world.site.post(&path(person, "/responses"), &click);
            world.discrepancies.require(
                reply["applied"] == false,
                format_args!("a downgrade was sold: {offer} to c{person}, who has {}", PLANS[plan]),
            );
        }
        visit_store(world, person);
    }
}

fn visit_store(world: &mut World, person: usize) -> Json {
    let decision = world.site.post(&path(person, "/decisions"), &json!({"channel": CHANNEL}));
    let mut shown = offers(&decision);
    if let Some(first) = shown.first() {
        world.books.app_impressions.push(Message::new(person, "inbound", CHANNEL, first, world.hour));
    }

    let is_barred = !world.books.barriers(&Message::new(person, "inbound", "app", "", world.hour)).is_empty();
    let dearer = &PLANS[world.books.people[person].plan.map_or(0, |plan| plan + 1)..];
    let expected = if is_barred { Vec::new() } else { dearer.to_vec() };
    shown.sort_by_key(|offer| PLANS.iter().position(|plan| plan == offer));
    world.discrepancies.compare(format_args!("the plans on offer: to c{person}"), &shown, &expected);
    decision
}

fn offers(decision: &Json) -> Vec<&str> {
    items(&decision["items"]).iter().map(|item| text(&item["offer"])).collect()
}
