//! The campaigns of the simulated marketing team.

use super::world::World;
use node_api::campaign::CampaignBody;

/// The requests that start a day's campaign runs. A shorter history has the same runs, closer together.
pub fn starting_on(world: &World, day: u32) -> Vec<CampaignBody> {
    let every = Some("month".to_owned());
    let budget = Some(u64::from(world.customers / 12));
    let discount = request("Loyalty discount", "sms", Some("at-risk"), Some("loyalty-discount"));
    // The first field is the start day, as a percentage of the simulated period.
    let runs = [
        (8, request("Travel Plus for travellers", "sms", Some("travellers"), Some("travel-plus"))),
        (12, CampaignBody { every, ..request("Newsletter under 30", "email", Some("young"), None) }),
        (16, request("Family TV for families", "email", Some("families"), Some("family-tv"))),
        (25, request("Bonus data launch", "sms", None, Some("bonus-data"))),
        (40, CampaignBody { outcome: Some("churn".into()), ..discount }),
        (60, request("Earbuds for loyal customers", "sms", Some("loyal"), Some("loyalty-earbuds"))),
        (75, request("Unlimited for heavy users", "sms", Some("heavy-users"), Some("unlimited-data"))),
        (88, CampaignBody { budget, ..request("Best offer for prepaid", "push", Some("prepaid"), None) }),
    ];
    runs.into_iter().filter(|(percent, _)| world.day_at(*percent) == day).map(|(_, run)| run).collect()
}

/// The requests that schedule runs for the next two weeks.
pub fn planned(world: &World) -> [CampaignBody; 2] {
    let start = |days: u32| Some(format!("{}T10:00", world.date(world.days + days)));
    let travellers = request("Travel Plus for the holidays", "sms", Some("travellers"), Some("travel-plus"));
    let families = request("Best offer for families", "email", Some("families"), None);
    [CampaignBody { start: start(3), ..travellers }, CampaignBody { start: start(10), ..families }]
}

fn request(title: &str, channel: &str, audience: Option<&str>, offer: Option<&str>) -> CampaignBody {
    CampaignBody {
        run: title.to_lowercase().replace(' ', "-"),
        title: Some(title.to_owned()),
        channel: Some(channel.into()),
        audience: audience.map(Into::into),
        offers: offer.map(|offer| vec![offer.into()]),
        // An audience of a few hundred needs a large control group.
        control_share: Some(0.4),
        outcome: Some("purchase".into()),
        rate: Some(10_000),
        ..CampaignBody::default()
    }
}
