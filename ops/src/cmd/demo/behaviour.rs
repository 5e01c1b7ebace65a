//! The simulation's hidden state: a customer's preferences, and its behaviour without marketing.
//!
//! Every customer buys and leaves on its own, in the control group too. Marketing has two effects: an accepted offer with a price is
//! an additional purchase, and an accepted retention offer prevents churn. Each customer records its outcomes with and without
//! these effects, so their difference is the true effect that the node's reports estimate.

use super::events::Event;
use super::subscribers::{Persona, Subscriber};
use super::world::{Stream, World};
use crate::rng::Rng;
use node_api::response::ResponseWord;
use playbook::offer::{Offer, OfferKind};
use serde_json::json;

/// The `worth` of the outcomes in `playbook.yaml`: of a purchase per euro of its amount, and of churn.
const PURCHASE_WORTH: f64 = 4.0;
const CHURN_WORTH: f64 = -200.0;
/// The daily probability of a purchase without marketing.
const PURCHASE_PROBABILITY: f64 = 0.003;
/// The daily probability of churn at a churn risk of 1.
const CHURN_PROBABILITY: f64 = 0.005;
/// The days between a request to port the number and the end of the contract.
const NOTICE_DAYS: u32 = 6;
/// Number of monthly instalments for a device.
const INSTALMENTS: f64 = 24.0;

/// Products that customers buy without marketing, with their monthly prices.
const PRODUCTS: [(&str, f64); 6] = [
    ("data-5g-option", 2.99),
    ("family-card", 9.9),
    ("ins-key", 1.99),
    ("tv-box", 3.71),
    ("data-l", 24.9),
    ("phone-pixel-10a", 20.79),
];

/// A simulated customer.
pub struct Customer {
    /// The profile that is visible to the operator.
    pub subscriber: Subscriber,
    /// The observed outcomes.
    pub actual: Outcomes,
    /// The counterfactual outcomes without marketing.
    pub untreated: Outcomes,
    /// A factor on all probabilities of acceptance.
    openness: f64,
    /// The day on which the contract ends without marketing, mostly far beyond the simulation.
    leaves_on: u32,
    has_given_notice: bool,
    is_retained: bool,
}

/// A customer's outcomes so far.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Outcomes {
    /// The number of purchases.
    pub purchases: u32,
    /// Whether the contract has ended.
    pub has_left: bool,
    /// The combined value of the purchases and the churn.
    pub worth: f64,
}

impl Outcomes {
    fn buy(&mut self, amount: f64) {
        if !self.has_left {
            self.purchases += 1;
            self.worth += amount * PURCHASE_WORTH;
        }
    }

    fn leave(&mut self) {
        self.has_left = true;
        self.worth += CHURN_WORTH;
    }
}

impl Customer {
    /// Customer `number` before the first day.
    pub fn new(world: &World, number: u32) -> Self {
        let subscriber = Subscriber::new(world, number);
        let mut rng = world.rng(number, 0, Stream::Preferences);
        let hazard = CHURN_PROBABILITY * subscriber.churn_risk.powi(2);
        Customer {
            subscriber,
            actual: Outcomes::default(),
            untreated: Outcomes::default(),
            openness: rng.between(0.4, 1.6),
            leaves_on: (-(1.0 - rng.unit()).ln() / hazard) as u32,
            has_given_notice: false,
            is_retained: false,
        }
    }

    /// Simulates a day's organic purchases and churn. Call it once for each day, in order.
    pub fn act(&mut self, world: &World, day: u32) -> Vec<Event> {
        let mut events = Vec::new();
        if day == self.leaves_on.saturating_sub(NOTICE_DAYS) && !self.is_retained {
            self.has_given_notice = true;
            events.push(("telco.portout.requested", json!({"to_operator": "Nachbarfunk"})));
        }
        if day == self.leaves_on {
            self.untreated.leave();
            if !self.is_retained {
                self.actual.leave();
                events.push(("telco.contract.ended", json!({})));
            }
        }
        let mut rng = world.rng(self.subscriber.number, day, Stream::Purchase);
        if !self.actual.has_left && rng.random_bool(PURCHASE_PROBABILITY) {
            let (product, amount) = rng.pick(&PRODUCTS);
            self.untreated.buy(amount);
            events.push(self.buy(product, amount));
        }
        events
    }

    /// The response to an offer that the customer has seen.
    pub fn respond(&self, offer: &Offer, channel: &str, text: &str, rng: &mut Rng) -> ResponseWord {
        let persuasion = match channel {
            "desk" => 1.6,
            // The true effect behind the first experiment.
            "sms" if text.contains("YES") => 2.5,
            _ => 1.0,
        };
        let interest = self.interest(offer) * self.openness * persuasion;
        let can_reject = matches!(offer.kind, OfferKind::Offer | OfferKind::Retention);
        if rng.random_bool(interest) {
            ResponseWord::Accepted
        } else if rng.random_bool(0.04 + interest) {
            ResponseWord::Clicked
        } else if can_reject && rng.random_bool(if channel == "desk" { 0.7 } else { 0.1 }) {
            ResponseWord::Rejected
        } else {
            ResponseWord::Ignored
        }
    }

    /// Applies an acceptance, and returns the event that it causes.
    pub fn accept(&mut self, offer: &Offer) -> Option<Event> {
        if offer.kind == OfferKind::Retention {
            self.is_retained = true;
            return std::mem::take(&mut self.has_given_notice)
                .then(|| ("telco.portout.withdrawn", json!({})));
        }
        let price = offer.price.filter(|price| *price > 0.0)?;
        let amount = if &*offer.group == "devices" { (price / INSTALMENTS).ceil() } else { price };
        Some(self.buy(&offer.id, amount))
    }

    /// The customer's true probability of accepting an offer in the app. It differs from the playbook's priors, so the models have
    /// something to learn.
    fn interest(&self, offer: &Offer) -> f64 {
        let favourites: &[&str] = match self.subscriber.persona {
            Persona::Streamer => &["home-internet", "data-boost", "tv"],
            Persona::Family => &["family-plan", "tv", "home-extras"],
            Persona::Traveller => &["roaming-option", "roaming-pass", "insurance"],
            Persona::Senior => &["voice-plan", "insurance", "home-extras"],
            Persona::Prepaid => &["prepaid-pack", "data-boost"],
            Persona::Professional => &["home-internet", "voice-plan", "insurance"],
        };
        match (offer.kind, &*offer.group) {
            (OfferKind::Retention, _) if self.has_given_notice => 0.5,
            (OfferKind::Retention, _) => 0.06 * self.subscriber.churn_risk,
            (OfferKind::Offer, _) if favourites.contains(&&*offer.family) => 0.25,
            (OfferKind::Offer, "promotion") => 0.08,
            (OfferKind::Offer, "devices") => 0.003,
            (OfferKind::Offer, _) => 0.01,
            _ => 0.0,
        }
    }

    fn buy(&mut self, product: &str, amount: f64) -> Event {
        self.actual.buy(amount);
        ("telco.purchase.completed", json!({"offer": product, "amount": amount}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_accepted_offers_separate_the_actual_outcomes_from_the_untreated_ones() {
        let world = World::example(7);
        let simulate_all = |accepted: &[&str]| -> Vec<Customer> {
            let simulate = |number| {
                let mut customer = Customer::new(&world, number);
                accepted.iter().for_each(|id| drop(customer.accept(world.playbook.offer(id).unwrap())));
                (0..world.days).for_each(|day| drop(customer.act(&world, day)));
                customer
            };
            (0..world.customers).map(simulate).collect()
        };
        let control = simulate_all(&[]);
        assert!(control.iter().all(|customer| customer.actual == customer.untreated));
        assert!(control.iter().any(|customer| customer.actual.has_left));
        assert!(control.iter().any(|customer| customer.actual.purchases > 0));
        for (treated, control) in simulate_all(&["data-m", "term-12-saver"]).iter().zip(&control) {
            assert_eq!(treated.untreated, control.actual);
            assert!(treated.actual.purchases > control.actual.purchases && !treated.actual.has_left);
        }
    }
}
