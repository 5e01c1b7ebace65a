//! The profile of a simulated customer, as the operator's systems see it: addresses, tags and consents.
//!
//! All of it is a function of the seed and the customer's number.

use super::world::{Stream, World};
use crate::rng::Rng;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use serde_json::{Map, Value, json};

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
    tenure: u32,
    monthly_term: bool,
    marketing: MarketingConsent,
    profiling: bool,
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
    (MarketingConsent::AllChannels, 72),
    (MarketingConsent::NotBySms, 8),
    (MarketingConsent::Withdrawn, 4),
    (MarketingConsent::Denied, 9),
    (MarketingConsent::NeverAsked, 7),
];

impl Subscriber {
    /// Generates subscriber `number` from the world's seed.
    pub fn new(world: &World, number: u32) -> Self {
        let mut rng = world.rng(number, 0, Stream::Profile);
        let persona = rng.pick_weighted(&PERSONAS);
        let (age, month_mb, charges) = match persona {
            Persona::Streamer => {
                (rng.int_between(18, 34), rng.between(12_000.0, 60_000.0), rng.between(25.0, 60.0))
            }
            Persona::Family => {
                (rng.int_between(30, 52), rng.between(5_000.0, 25_000.0), rng.between(45.0, 105.0))
            }
            Persona::Traveller => {
                (rng.int_between(24, 60), rng.between(6_000.0, 30_000.0), rng.between(35.0, 80.0))
            }
            Persona::Senior => {
                (rng.int_between(64, 86), rng.between(300.0, 4_000.0), rng.between(12.0, 60.0))
            }
            Persona::Prepaid => {
                (rng.int_between(16, 60), rng.between(800.0, 22_000.0), rng.between(6.0, 18.0))
            }
            Persona::Professional => {
                (rng.int_between(27, 62), rng.between(8_000.0, 40_000.0), rng.between(50.0, 110.0))
            }
        };
        let monthly_term = rng.random_bool(0.45);
        let risk = rng.between(0.02, 0.5) + if monthly_term { 0.25 } else { 0.0 };
        Subscriber {
            number,
            id: World::customer_id(number),
            name: rng.pick(&NAMES),
            persona,
            month_mb: month_mb.round(),
            charges: (charges * 10.0).round() / 10.0,
            tenure: rng.int_between(0, 96),
            churn_risk: (risk * 100.0).round() / 100.0,
            monthly_term,
            marketing: rng.pick_weighted(&MARKETING),
            profiling: rng.random_bool(0.9),
            age,
        }
    }

    /// The phone number and the e-mail address.
    pub fn addresses(&self) -> [String; 2] {
        [format!("+49161{}", 1_000_000 + self.number), format!("{}@example.com", self.id)]
    }

    /// The postpaid plan that the customer owns at the start. Many have outgrown it, and some seniors pay for too much.
    pub fn plan(&self) -> Option<&'static str> {
        let plans = [(45_000.0, "data-xl"), (27_000.0, "data-l"), (16_000.0, "data-m"), (0.0, "data-s")];
        let (_, plan) = plans.into_iter().find(|(from_mb, _)| self.month_mb >= *from_mb)?;
        let is_oversized = self.persona == Persona::Senior && self.charges >= 55.0;
        (self.persona != Persona::Prepaid).then_some(if is_oversized { "data-m" } else { plan })
    }

    /// The line of the first import of tags.
    pub fn tag_line(&self, world: &World) -> Value {
        let mut rng = world.rng(self.number, 0, Stream::Tags);
        let mut tags = self.personal_tags(&mut rng);
        tags.extend(self.contract_tags(world, &mut rng));
        tags.extend(self.device_tags(&mut rng));
        tags.extend(self.history_tags(world, &mut rng));
        self.line(tags)
    }

    /// The line of the monthly import of tags that expire.
    pub fn score_line(&self, world: &World, day: u32) -> Value {
        let mut rng = world.rng(self.number, 0, Stream::Scores);
        self.line(vec![
            ("churn_risk", self.churn_risk.into()),
            ("clv", (self.charges * rng.between(12.0, 40.0)).round().into()),
            ("price_sensitivity", ((rng.between(0.1, 0.9) * 100.0).round() / 100.0).into()),
            ("device_age_months", (rng.int_between(1, 54) + day / 30).into()),
        ])
    }

    fn line(&self, tags: Vec<(&'static str, Value)>) -> Value {
        let set: Map<String, Value> = tags.into_iter().map(|(tag, value)| (tag.to_owned(), value)).collect();
        json!({"customer": self.id, "source": "crm", "set": set})
    }

    fn personal_tags(&self, rng: &mut Rng) -> Vec<(&'static str, Value)> {
        let family = self.persona == Persona::Family;
        vec![
            ("first_name", self.name.into()),
            ("age", self.age.into()),
            ("senior", (self.age >= 65).into()),
            ("student", (self.age < 27 && rng.random_bool(0.3)).into()),
            ("partner", (family && rng.random_bool(0.8) || rng.random_bool(0.3)).into()),
            ("dependents", (family || rng.random_bool(0.1)).into()),
            ("household_size", if family { rng.int_between(3, 5) } else { rng.int_between(1, 2) }.into()),
            ("language", rng.pick_weighted(&[("de", 40), ("en", 60)]).into()),
            (
                "preferred_channel",
                rng.pick_weighted(&[("app", 40), ("sms", 25), ("email", 20), ("push", 15)]).into(),
            ),
            ("home_city", rng.pick(&["Berlin", "Hamburg", "Köln", "Leipzig", "München", "Essen"]).into()),
            ("fiber_available", rng.random_bool(0.4).into()),
            ("coverage_5g_home", rng.random_bool(0.7).into()),
        ]
    }

    fn contract_tags(&self, world: &World, rng: &mut Rng) -> Vec<(&'static str, Value)> {
        let mut tags = vec![
            ("contract", if self.persona == Persona::Prepaid { "prepaid" } else { "postpaid" }.into()),
            ("tenure_months", self.tenure.into()),
            ("monthly_charges", self.charges.into()),
            ("total_charges", (self.charges * f64::from(self.tenure)).round().into()),
            ("phone_service", true.into()),
            ("phone_lines", if rng.random_bool(0.4) { "several" } else { "one" }.into()),
            ("mobile_lines", if self.persona == Persona::Family { rng.int_between(2, 4) } else { 1 }.into()),
            ("credit_class", rng.pick_weighted(&[("a", 50), ("b", 30), ("c", 15), ("d", 5)]).into()),
        ];
        if self.persona == Persona::Prepaid {
            return tags;
        }
        let term = if self.monthly_term { "monthly" } else { rng.pick(&["one_year", "two_year"]) };
        let payment_methods = [
            ("direct_debit", 50),
            ("bank_transfer", 15),
            ("credit_card", 15),
            ("paypal", 10),
            ("electronic_check", 10),
        ];
        let internet = match self.persona {
            Persona::Family => "fiber",
            _ => rng.pick_weighted(&[("none", 50), ("dsl", 35), ("fiber", 15)]),
        };
        tags.extend([
            ("contract_term", term.into()),
            ("payment_method", rng.pick_weighted(&payment_methods).into()),
            ("paperless_billing", rng.random_bool(0.7).into()),
            ("data_allowance_mb", (self.month_mb * rng.between(1.2, 2.1)).round().into()),
            ("internet_service", internet.into()),
            ("streaming_tv", (internet != "none" && rng.random_bool(0.5)).into()),
            ("streaming_movies", (internet != "none" && rng.random_bool(0.5)).into()),
            ("tech_support", rng.random_bool(0.3).into()),
            ("online_security", rng.random_bool(0.3).into()),
        ]);
        if !self.monthly_term {
            let ends_at = world.end.plus_ms(i64::from(rng.int_between(10, 600)) * DAY_MS);
            tags.push(("contract_end_at", ends_at.to_string().into()));
        }
        tags
    }

    fn device_tags(&self, rng: &mut Rng) -> Vec<(&'static str, Value)> {
        let (brand, model, os) = rng.pick_weighted(&[
            (("samsung", "Galaxy S22", "android"), 35),
            (("apple", "iPhone 13", "ios"), 35),
            (("google", "Pixel 7", "android"), 10),
            (("xiaomi", "12T", "android"), 12),
            (("nokia", "2660", "other"), if self.persona == Persona::Senior { 40 } else { 1 }),
        ]);
        vec![
            ("device_brand", brand.into()),
            ("device_model", model.into()),
            ("device_os", os.into()),
            ("device_5g", (os != "other").into()),
        ]
    }

    /// Tags that describe the months before the demo. Windowed counts expire, so [`super::events`] has to renew them.
    fn history_tags(&self, world: &World, rng: &mut Rng) -> Vec<(&'static str, Value)> {
        let days_ago = |days: u32| Value::from(days_before(world, days).to_string());
        let mut month = || (self.month_mb * rng.between(0.7, 1.2)).round();
        let mut tags = vec![
            ("usage_mb_month_1", month().into()),
            ("usage_mb_month_2", month().into()),
            ("usage_mb_month_3", month().into()),
        ];
        match self.persona {
            Persona::Prepaid => tags.push(("balance", rng.pick(&[0.5, 4.0, 12.0, 25.0, 65.0]).into())),
            Persona::Traveller => {
                let zones = ["eu", "europe", "north_america", "gulf", "asia", "world"];
                tags.extend([
                    ("roaming_trips_365d", rng.int_between(2, 12).into()),
                    ("stay_days", rng.pick(&[1, 6, 15]).into()),
                    ("roaming_zone", rng.pick(&zones).into()),
                    ("roaming_mb_30d", rng.int_between(200, 4_000).into()),
                ]);
            }
            Persona::Streamer => tags.push(("sports_clips_30d", rng.int_between(0, 30).into())),
            _ => {}
        }
        if self.persona != Persona::Prepaid {
            tags.push(("online_backup", rng.random_bool(0.3).into()));
            tags.push(("device_protection", rng.random_bool(0.3).into()));
            tags.push(("phone_service", (!rng.random_bool(0.1)).into()));
        }
        let rare = [
            (0.05, vec![("complaints_90d", rng.int_between(1, 4).into())]),
            (0.10, vec![("dropped_calls_30d", rng.int_between(1, 12).into())]),
            (0.05, vec![("outage_min_30d", rng.int_between(30, 300).into())]),
            (0.20, vec![("shop_visits_90d", rng.int_between(1, 3).into())]),
            (0.05, vec![("basket_offer", "data-l".into()), ("basket_left_at", days_ago(4))]),
            (
                0.05,
                vec![
                    ("bill_open", true.into()),
                    ("bill_due_at", days_ago(7)),
                    ("last_bill_amount", self.charges.into()),
                ],
            ),
        ];
        tags.extend(
            rare.into_iter()
                .filter(|(share, _)| rng.random_bool(*share))
                .flat_map(|(_, rare_tags)| rare_tags),
        );
        tags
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
