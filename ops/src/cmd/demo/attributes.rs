//! The 600 attributes from the operator's data warehouse. They are correlated, and few of them say anything about a given offer.
//!
//! Activity in the operator's portal hints at a customer's interests, with noise: not everybody uses every feature, and everybody also reads
//! about something that they never buy. Monthly usage follows the profile.

use super::interests::INTERESTS;
use super::subscribers::{README_CUSTOMER, Subscriber};
use super::tastes::Tastes;
use super::world::{Stream, World};
use serde_json::{Map, Value};
use std::fmt::Write;

/// What a customer does about a topic: a part of the tag's id, and of its texts.
const ACTIVITIES: [(&str, &str); 5] = [
    ("articles", "read about"),
    ("videos", "watched videos on"),
    ("searches", "searched for"),
    ("browsing", "browsed our shop for"),
    ("newsletter", "opened our news on"),
];
const WINDOW_DAYS: [u32; 4] = [14, 30, 90, 180];
/// The typical share of days with an activity: for an interest, for a passing curiosity, and for any other topic.
const INTERESTED_RATE: f64 = 0.12;
const CURIOUS_RATE: f64 = 0.03;
const OTHER_RATE: f64 = 0.001;

const MONTHS: u32 = 6;

/// What a measure of usage grows with.
#[derive(Clone, Copy)]
enum Driver {
    Data,
    Charges,
    Trips,
}

/// Each with its name, and its value for a typical customer.
const MEASURES: [(&str, &str, Driver, f64); 20] = [
    ("video_mb", "video traffic (MB)", Driver::Data, 6_000.0),
    ("audio_mb", "audio traffic (MB)", Driver::Data, 1_200.0),
    ("social_mb", "social media traffic (MB)", Driver::Data, 3_000.0),
    ("web_mb", "web traffic (MB)", Driver::Data, 2_000.0),
    ("upload_mb", "uploads (MB)", Driver::Data, 1_100.0),
    ("night_mb", "night-time traffic (MB)", Driver::Data, 1_500.0),
    ("weekend_mb", "weekend traffic (MB)", Driver::Data, 4_500.0),
    ("hotspot_mb", "hotspot traffic (MB)", Driver::Data, 700.0),
    ("data_sessions", "data sessions", Driver::Data, 900.0),
    ("calls_made", "calls made", Driver::Charges, 60.0),
    ("calls_received", "calls received", Driver::Charges, 55.0),
    ("call_minutes", "call minutes", Driver::Charges, 210.0),
    ("office_minutes", "call minutes in office hours", Driver::Charges, 120.0),
    ("landline_minutes", "minutes to landlines", Driver::Charges, 35.0),
    ("texts_sent", "texts sent", Driver::Charges, 14.0),
    ("voicemails", "voicemails", Driver::Charges, 4.0),
    ("roaming_mb", "roaming traffic (MB)", Driver::Trips, 300.0),
    ("roaming_minutes", "roaming minutes", Driver::Trips, 12.0),
    ("foreign_minutes", "minutes to other countries", Driver::Trips, 9.0),
    ("foreign_texts", "texts to other countries", Driver::Trips, 1.0),
];

/// The playbook file that declares them.
pub fn declarations() -> String {
    let mut text = String::from("tags:\n");

    for topic in INTERESTS.iter().map(|interest| interest.topic) {
        for (activity, verb) in ACTIVITIES {
            for days in WINDOW_DAYS {
                let _ = writeln!(
                    text,
                    "  - {{id: {topic}_{activity}_{days}d, type: int, group: {topic}, text: \"{verb} {topic} (days of the last {days})\", \
                     reason: \"you {verb} {topic} on {{{{ value }}}} of the last {days} days\"}}"
                );
            }
        }
    }

    for (id, name, ..) in MEASURES {
        for month in 1..=MONTHS {
            let period = if month == 1 { "last month".to_owned() } else { format!("{month} months ago") };
            let _ = writeln!(
                text,
                "  - {{id: {id}_m{month}, type: int, group: usage, text: \"{name} {period}\"}}"
            );
        }
    }
    text
}

/// A customer's values.
pub fn of(world: &World, subscriber: &Subscriber) -> Map<String, Value> {
    let rng = &mut world.rng(subscriber.number, 0, Stream::Attributes);
    let interests = Tastes::new(world, subscriber).interests;
    let curiosity = rng.int_between(0, INTERESTS.len() as u32 - 1) as usize;
    let mut tags = Map::new();

    for (activity, _) in ACTIVITIES {
        let is_used = rng.random_bool(0.8) || subscriber.number == README_CUSTOMER;
        let habit = if is_used { rng.between(0.3, 1.7) } else { 0.0 };

        for (ix, interest) in INTERESTS.iter().enumerate() {
            let rate = if interests.contains(&ix) {
                INTERESTED_RATE
            } else if ix == curiosity {
                CURIOUS_RATE
            } else {
                OTHER_RATE
            };

            // A window includes the shorter ones.
            let mut active_days = 0;
            let mut counted_days = 0;
            for days in WINDOW_DAYS {
                let added_days = days - std::mem::replace(&mut counted_days, days);
                active_days += rng.poisson(rate * habit * f64::from(added_days)).min(added_days);
                tags.insert(format!("{}_{activity}_{days}d", interest.topic), active_days.into());
            }
        }
    }

    for (id, _, driver, typical) in MEASURES {
        let scale = match driver {
            Driver::Data => subscriber.month_mb / 17_000.0,
            Driver::Charges => subscriber.charges / 50.0,
            Driver::Trips => f64::from(subscriber.trips_per_year),
        };
        let usual = typical * scale * rng.between(0.4, 1.6);
        for month in 1..=MONTHS {
            tags.insert(format!("{id}_m{month}"), ((usual * rng.between(0.7, 1.3)).round() as u32).into());
        }
    }
    tags
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_customer_has_600_attributes_that_the_playbook_declares() {
        let world = World::example(7);
        let tags = of(&world, &Subscriber::new(&world, README_CUSTOMER));

        assert_eq!(tags.len(), 600);
        assert_eq!(tags.keys().find(|id| world.playbook.tag(id).is_none()), None);
        assert!(tags["camping_videos_180d"].as_u64() > tags["camping_videos_14d"].as_u64(), "{tags:?}");
    }
}
