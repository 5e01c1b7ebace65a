//! The campaigns of the simulated marketing team.

use super::world::World;
use serde_json::{Value, json};

/// The requests that start a day's campaign runs. A shorter history has the same runs, closer together.
pub fn starting_on(world: &World, day: u32) -> Vec<Value> {
    let bonus = ["bonus-data"];
    let family_tv = ["family-tv"];
    let budget = world.customers / 12;
    // The first field is the start day, as a percentage of the simulated period.
    let runs = [
        (4, "Travel Plus launch", "sms", json!({"audience": "travellers", "offers": ["travel-plus"]})),
        (10, "Newsletter under 30", "email", json!({"audience": "young", "every": "month"})),
        (16, "Family TV launch", "email", json!({"audience": "families", "offers": family_tv})),
        (25, "Bonus data launch", "sms", json!({"offers": bonus})),
        (40, "Prepaid bonus data", "sms", json!({"audience": "prepaid", "offers": bonus})),
        (52, "Contract renewal", "sms", json!({"audience": "at-risk", "offers": ["term-12-saver"]})),
        (70, "Best offer for travellers", "push", json!({"audience": "travellers"})),
        (77, "Prepaid packs", "sms", json!({"audience": "prepaid", "budget": budget})),
        (84, "Family TV by text", "sms", json!({"audience": "families", "offers": family_tv})),
        (95, "VIP upgrade", "sms", json!({"audience": "vip"})),
    ];
    let due = runs.into_iter().filter(|(percent, ..)| world.day_at(*percent) == day);
    due.map(|(_, title, channel, fields)| request(title, channel, fields)).collect()
}

/// The requests that schedule runs for the next two weeks.
pub fn planned(world: &World) -> [Value; 2] {
    let start = |days: u32| format!("{}T10:00", world.date(world.days + days));
    let travellers = json!({"audience": "travellers", "offers": ["travel-plus"], "start": start(3)});
    [
        request("Travel Plus for the holidays", "sms", travellers),
        request("Best offer for families", "email", json!({"audience": "families", "start": start(10)})),
    ]
}

fn request(title: &str, channel: &str, mut fields: Value) -> Value {
    fields["run"] = title.to_lowercase().replace(' ', "-").into();
    fields["title"] = title.into();
    fields["channel"] = channel.into();
    fields["control_share"] = 0.2.into();
    fields["rate"] = 10_000.into();
    fields
}
