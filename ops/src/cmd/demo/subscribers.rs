//! The profile of a simulated customer, as the operator's systems see it: addresses, tags and consents.
//!
//! All of it is a function of the seed and the customer's number.

use super::attributes;
use super::world::{Stream, World};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use serde_json::{Map, Value, json};

/// The README sends its readers to this customer, whose page should show personal offers with any seed.
pub const README_CUSTOMER: u32 = 23;
/// The days over which earlier usage is imported.
const USAGE_IMPORT_DAYS: u32 = 60;
/// The data allowances of the postpaid plans (MB).
const PLANS: [(&str, f64); 4] =
    [("plan-s", 8_000.0), ("plan-m", 20_000.0), ("plan-l", 40_000.0), ("plan-xl", 80_000.0)];

/// A type of customer, which determines both the tags and the hidden preferences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Persona {
    /// Young, much video on the phone.
    Streamer,
    /// Children, fibre at home, several lines.
    Family,
    /// Often abroad.
    Traveller,
    /// Uses voice more than data.
    Senior,
    /// Tops up when needed.
    Prepaid,
    /// Many calls, high bill.
    Professional,
}

/// The profile of a simulated customer.
#[derive(Clone, Debug)]
pub struct Subscriber {
    /// The zero-based index in the simulation.
    pub number: u32,
    /// The customer id.
    pub id: String,
    name: &'static str,
    /// The type of customer.
    pub persona: Persona,
    /// Data used in 30 days (MB).
    pub month_mb: f64,
    /// Monthly charges (EUR).
    pub charges: f64,
    /// The score from 0 to 1 that the operator knows. The real risk grows with it.
    pub churn_risk: f64,
    /// The day on which the line is activated; 0 for an existing customer.
    pub joins_on: u32,
    pub trips_per_year: u32,
    /// The usual top-up of a prepaid customer (EUR).
    pub top_up_amount: f64,
    /// The day from which a prepaid customer no longer tops up or uses data.
    dormant_from: u32,
    pub phone_age_months: u32,
    /// Months as a customer.
    pub tenure: u32,
    /// Whether the customer consents to profiling.
    pub profiling: bool,
    top_up_interval_days: u32,
    monthly_term: bool,
    marketing: MarketingConsent,
    age: u32,
}

/// The consent to marketing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MarketingConsent {
    AllChannels,
    NotBySms,
    Withdrawn,
    Denied,
    NeverAsked,
}

const NAMES: [&str; 24] = [
    "Maria", "Yusuf", "Anna", "Jonas", "Leyla", "Paul", "Olena", "Emil", "Sofia", "Karl", "Amira", "Felix",
    "Ewa", "Tom", "Nadia", "Lukas", "Greta", "Omar", "Ida", "Piotr", "Clara", "Mehmet", "Lena", "Viktor",
];

const PERSONAS: [(Persona, u32); 6] = [
    (Persona::Streamer, 22),
    (Persona::Family, 20),
    (Persona::Traveller, 12),
    (Persona::Senior, 14),
    (Persona::Prepaid, 18),
    (Persona::Professional, 14),
];

const MARKETING: [(MarketingConsent, u32); 5] = [
    (MarketingConsent::AllChannels, 88),
    (MarketingConsent::NotBySms, 8),
    (MarketingConsent::Withdrawn, 1),
    (MarketingConsent::Denied, 2),
    (MarketingConsent::NeverAsked, 1),
];

impl Subscriber {
    /// Generates subscriber `number` from the world's seed.
    pub fn new(world: &World, number: u32) -> Self {
        let mut rng = world.rng(number, 0, Stream::Profile);
        let is_typical = number != README_CUSTOMER;
        let persona = if is_typical { rng.pick_weighted(&PERSONAS) } else { Persona::Family };
        let (age_range, mb_range, charges_range) = match persona {
            Persona::Streamer => ((18, 34), (12_000.0, 60_000.0), (25.0, 60.0)),
            Persona::Family => ((30, 52), (5_000.0, 25_000.0), (45.0, 105.0)),
            Persona::Traveller => ((24, 60), (6_000.0, 30_000.0), (35.0, 80.0)),
            Persona::Senior => ((64, 86), (300.0, 4_000.0), (12.0, 60.0)),
            Persona::Prepaid => ((16, 60), (800.0, 22_000.0), (6.0, 18.0)),
            Persona::Professional => ((27, 62), (8_000.0, 40_000.0), (50.0, 110.0)),
        };
        let age = rng.int_between(age_range.0, age_range.1);
        let month_mb = rng.between(mb_range.0, mb_range.1);
        let charges = rng.between(charges_range.0, charges_range.1);
        let monthly_term = rng.random_bool(0.45);
        let risk = rng.between(0.02, 0.5) + if monthly_term { 0.25 } else { 0.0 };
        let joins_on =
            if is_typical && rng.random_bool(0.05) { rng.int_between(0, world.days - 1) } else { 0 };
        Subscriber {
            number,
            id: World::customer_id(number),
            name: rng.pick(&NAMES),
            persona,
            month_mb: month_mb.round(),
            charges: (charges * 10.0).round() / 10.0,
            joins_on,
            trips_per_year: if persona == Persona::Traveller {
                rng.int_between(3, 10)
            } else if is_typical {
                rng.pick(&[0, 0, 1])
            } else {
                2
            },
            top_up_amount: rng.pick(&[5.0, 10.0, 15.0, 20.0]),
            dormant_from: rng.int_between(0, 400),
            top_up_interval_days: rng.pick(&[9, 13, 13, 24]),
            tenure: if joins_on > 0 { 0 } else { rng.int_between(1, 96) },
            churn_risk: if is_typical { (risk * 100.0).round() / 100.0 } else { 0.02 },
            monthly_term,
            marketing: if is_typical { rng.pick_weighted(&MARKETING) } else { MarketingConsent::AllChannels },
            profiling: !is_typical || rng.random_bool(0.9),
            age,
            phone_age_months: if is_typical { rng.int_between(1, 48) } else { 33 },
        }
    }

    /// The phone number and the e-mail address.
    pub fn addresses(&self) -> [String; 2] {
        [format!("+49161{}", 1_000_000 + self.number), format!("{}@example.com", self.id)]
    }

    /// Whether the line is activated during the simulation.
    pub fn is_new(&self) -> bool {
        self.joins_on > 0
    }

    pub fn is_dormant(&self, day: u32) -> bool {
        self.persona == Persona::Prepaid && day >= self.dormant_from
    }

    /// The days since a prepaid customer's last regular top-up.
    pub fn days_since_top_up(&self, day: u32) -> u32 {
        (day + self.number) % self.top_up_interval_days
    }

    /// The postpaid plan at the start, and its data allowance. Some customers have outgrown it.
    pub fn plan(&self) -> Option<(&'static str, f64)> {
        let headroom = 0.7 + f64::from(self.number % 11) * 0.14;
        let plan = PLANS.into_iter().find(|(_, allowance)| *allowance >= self.month_mb * headroom);
        (self.persona != Persona::Prepaid).then(|| plan.unwrap_or(PLANS[3]))
    }

    /// The line of the first import of tags.
    pub fn tag_line(&self, world: &World) -> Value {
        let mut tags = attributes::of(world, self);
        tags.extend(self.profile(world));
        self.line(&tags.into())
    }

    /// The tags that the playbook's rules read.
    pub fn profile(&self, world: &World) -> Map<String, Value> {
        let rng = &mut world.rng(self.number, 0, Stream::Tags);
        let is_prepaid = self.persona == Persona::Prepaid;
        let born_on = world.date(0).plus(-((self.age * 365 + self.age / 4 + rng.int_between(1, 364)) as i32));
        let categories: &[&str] = match self.persona {
            Persona::Streamer => &["video", "video", "music", "games"],
            Persona::Senior | Persona::Professional => &["news", "news", "video"],
            _ => &["video", "music", "games", "news"],
        };
        let is_german = self.number != README_CUSTOMER && rng.random_bool(0.2);
        let mut tags = json!({
            "first_name": self.name,
            "phone": self.addresses()[0],
            "age": self.age,
            "born_on": format!("{born_on}T00:00:00Z"),
            "language": if is_german { "de" } else { "en" },
            "city": rng.pick(&["Berlin", "Hamburg", "Köln", "Leipzig", "München", "Essen"]),
            "household_size": if self.persona == Persona::Family { rng.int_between(3, 5) } else { rng.int_between(1, 2) },
            "fibre_available": rng.random_bool(0.4),
            "contract": if is_prepaid { "prepaid" } else { "postpaid" },
            "tenure_months": self.tenure,
            "monthly_charges": self.charges,
            "data_gb": (self.month_mb / 1_000.0).ceil() as u32,
            "trips_per_year": self.trips_per_year,
            "phone_age_months": self.phone_age_months,
            "top_app_category": rng.pick(categories),
            "churn_risk": self.churn_risk,
        });
        if let Some((_, allowance)) = self.plan() {
            tags["data_allowance_mb"] = allowance.into();
        }
        if !is_prepaid && !self.monthly_term {
            let days_left = if self.is_new() { self.joins_on + 730 } else { rng.int_between(20, 730) };
            tags["contract_ends_at"] = format!("{}T00:00:00Z", world.date(days_left)).into();
        }
        tags.as_object_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The line with three months of earlier usage, if it is imported on this day. A gradual import spreads the personal plans over time.
    pub fn usage_line(&self, world: &World, day: u32) -> Option<Value> {
        // One in fifty comes last, so that some plans are still on offer when the history ends.
        let is_late = self.number % 50 == 49;
        let import_day =
            if is_late { world.days.saturating_sub(2).max(1) } else { 1 + self.number % USAGE_IMPORT_DAYS };

        (!self.is_new() && day == import_day).then(|| {
            let mut rng = world.rng(self.number, day, Stream::Tags);
            let month = |month: u32| {
                (format!("usage_mb_month_{month}"), (self.month_mb * rng.between(0.85, 1.15)).round())
            };
            self.line(&(1..=3).map(month).collect())
        })
    }

    /// The line of the monthly import of scores, which expire.
    pub fn score_line(&self) -> Value {
        self.line(&json!({"churn_risk": self.churn_risk}))
    }

    /// The line that announces a higher price, which some long-standing customers of the smallest plan get.
    pub fn price_rise_line(&self, world: &World, day: u32) -> Option<Value> {
        let from = format!("{}T00:00:00Z", world.date(day + 42));
        (self.plan() == Some(PLANS[0]) && self.tenure >= 60)
            .then(|| self.line(&json!({"new_price": self.charges + 2.0, "new_price_from": from})))
    }

    fn line(&self, tags: &Value) -> Value {
        json!({"customer": self.id, "source": "crm", "set": tags})
    }

    /// The lines of an import of consents. There are none for a customer who was never asked.
    pub fn consents(&self, world: &World) -> Vec<Value> {
        let mut rng = world.rng(self.number, 0, Stream::Consents);
        let mut records = Vec::new();
        let mut record = |purpose: &str, channel: &str, state: &str, days_ago: u32| {
            records.push(json!({
                "customer": self.id, "purpose": purpose, "channel": channel, "state": state, "basis": "consent",
                "source": "contract", "at": days_before(world, days_ago).to_string(),
            }));
        };
        let consent_age_days = rng.int_between(40, 900);
        match self.marketing {
            MarketingConsent::NeverAsked => {}
            MarketingConsent::Denied => record("marketing", "any", "denied", consent_age_days),
            MarketingConsent::AllChannels => record("marketing", "any", "granted", consent_age_days),
            MarketingConsent::NotBySms => {
                record("marketing", "any", "granted", consent_age_days);
                record("marketing", "sms", "denied", consent_age_days - 30);
            }
            MarketingConsent::Withdrawn => {
                record("marketing", "any", "granted", consent_age_days);
                record("marketing", "any", "withdrawn", consent_age_days - 30);
            }
        }
        if self.profiling {
            record("profiling", "any", "granted", consent_age_days);
        } else if rng.random_bool(0.5) {
            record("profiling", "any", "denied", consent_age_days);
        }
        if self.profiling && rng.random_bool(0.4) {
            record("location", "any", "granted", consent_age_days);
        }
        records
    }
}

fn days_before(world: &World, days: u32) -> Timestamp {
    world.start().plus_ms(-i64::from(days) * DAY_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_determines_the_customers() {
        let lines = |seed| {
            let world = World::example(seed);
            (0..50).map(|number| Subscriber::new(&world, number).tag_line(&world)).collect::<Vec<_>>()
        };
        assert_eq!(lines(7), lines(7));
        assert_ne!(lines(7), lines(8));
    }
}
