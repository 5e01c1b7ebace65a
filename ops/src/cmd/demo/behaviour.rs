//! The simulation's hidden state: how a customer responds, and behaves without marketing.
//!
//! Every customer buys and leaves on their own, in the control group too. Marketing has two effects: a fulfilled order with a price,
//! like a recovered cart, is an additional purchase, and a fulfilled retention offer prevents churn. Each customer records their
//! outcomes with and without these effects, so the difference is the true effect that the node's reports estimate.

use super::events::{self, Event};
use super::purchases::EarlierPurchases;
use super::subscribers::{Persona, Subscriber};
use super::tastes::{Tastes, repeat_factor};
use super::world::{Stream, World};
use crate::rng::Rng;
use node_api::response::ResponseWord;
use playbook::Name;
use playbook::offer::{Offer, OfferKind};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The `worth` of the outcomes in `playbook.yaml`: of a purchase per euro of its amount, and of churn.
const PURCHASE_WORTH: f64 = 1.0 / 3.0;
const CHURN_WORTH: f64 = -200.0;
/// The daily probability of a purchase without marketing.
const PURCHASE_PROBABILITY: f64 = 0.003;
/// The daily probability of churn at a churn risk of 1.
const CHURN_PROBABILITY: f64 = 0.005;
/// The days between a customer's notice and the end of the contract.
const NOTICE_DAYS: u32 = 6;

/// A product, its category, and its revenue in the first year.
type Product<'a> = (&'a str, &'a str, f64);

const ACCESSORY: Product<'static> = ("accessory", "accessory", 29.0);
/// What customers buy without marketing.
const PRODUCTS: [Product<'static>; 6] = [
    ACCESSORY,
    ("photo-backup", "protection", 35.88),
    ("watch-sim", "family", 59.88),
    ("world-calls", "travel", 83.88),
    ("music", "entertainment", 107.88),
    ("phone-everyday", "phone", 144.0),
];

/// A simulated customer.
pub struct Customer {
    /// The profile that is visible to the operator.
    pub subscriber: Subscriber,
    pub tastes: Tastes,
    /// The offers that the customer has paid for.
    pub sales: Vec<Sale>,
    /// The observed outcomes.
    pub actual: Outcomes,
    /// The counterfactual outcomes without marketing.
    pub untreated: Outcomes,
    /// Whether a visitor has erased the customer, who then makes no more calls.
    pub is_erased: bool,
    /// The partners' families of which the customer has a product.
    owned_families: Vec<usize>,
    /// The postpaid plan that the customer has changed to.
    new_plan: Option<Name>,
    /// A factor on all probabilities of acceptance.
    openness: f64,
    /// The day on which the contract ends without marketing, mostly far beyond the simulation.
    leaves_on: u32,
    /// Whether the customer leaves by moving the number to another operator, rather than by cancelling.
    ports_out: bool,
    has_given_notice: bool,
    is_retained: bool,
}

/// The part of a customer's state that outlasts a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Contract {
    Running,
    UnderNotice,
    Retained,
    Ended,
    Erased,
}

/// A fulfilled order, and what it adds to [`Outcomes::worth`].
pub struct Sale {
    pub offer: Name,
    pub worth: f64,
}

/// A customer's outcomes so far.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Outcomes {
    /// The number of purchases.
    pub purchases: u32,
    /// Whether the contract has ended.
    pub has_left: bool,
    /// The combined value of the purchases, the commissions and the churn.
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
    /// All customers before the first day.
    pub fn all(world: &World) -> Vec<Customer> {
        let earlier = EarlierPurchases::new(world);
        let family = |product| Some(world.catalogue.position(world.playbook.offer(product)?)?.family);

        let mut customers = Vec::from_iter((0..world.customers).map(|number| Customer::new(world, number)));
        for customer in &mut customers {
            customer.owned_families =
                earlier.of(&customer.subscriber).into_keys().filter_map(family).collect();
        }
        customers
    }

    fn new(world: &World, number: u32) -> Self {
        let subscriber = Subscriber::new(world, number);
        let mut rng = world.rng(number, 0, Stream::Preferences);
        let hazard = CHURN_PROBABILITY * subscriber.churn_risk.powi(2);
        Customer {
            tastes: Tastes::new(world, &subscriber),
            sales: Vec::new(),
            actual: Outcomes::default(),
            untreated: Outcomes::default(),
            is_erased: false,
            owned_families: Vec::new(),
            new_plan: None,
            openness: rng.between(0.4, 1.6),
            leaves_on: subscriber.joins_on.saturating_add((-(1.0 - rng.unit()).ln() / hazard) as u32),
            ports_out: subscriber.persona == Persona::Prepaid || rng.random_bool(0.5),
            has_given_notice: false,
            is_retained: false,
            subscriber,
        }
    }

    pub fn contract(&self) -> Contract {
        if self.is_erased {
            Contract::Erased
        } else if self.actual.has_left {
            Contract::Ended
        } else if self.is_retained {
            Contract::Retained
        } else if self.has_given_notice {
            Contract::UnderNotice
        } else {
            Contract::Running
        }
    }

    /// Puts the contract into this state.
    pub fn restore(&mut self, contract: Contract) {
        match contract {
            Contract::Running => {}
            Contract::UnderNotice => self.has_given_notice = true,
            Contract::Retained => self.is_retained = true,
            Contract::Ended => {
                self.actual.leave();
                self.untreated.leave();
            }
            Contract::Erased => self.is_erased = true,
        }
    }

    /// Simulates a day's organic purchases and churn. Call it at most once for each day since the customer joined, in order.
    pub fn act(&mut self, world: &World, day: u32) -> Vec<Event> {
        let mut events = Vec::new();
        if day == self.notice_day() && !self.is_retained {
            self.has_given_notice = true;
            events.push((
                if self.ports_out { "port_out.requested" } else { "cancellation.requested" },
                json!({}),
            ));
        }
        if day >= self.leaves_on && !self.untreated.has_left {
            self.untreated.leave();
            if !self.is_retained {
                self.actual.leave();
                events.extend(self.ports_out.then(|| ("port_out.completed", json!({}))));
                events.push(("contract.ended", json!({})));
            }
        }
        let mut rng = world.rng(self.subscriber.number, day, Stream::Purchase);
        if rng.random_bool(PURCHASE_PROBABILITY) {
            let product = rng.pick(&PRODUCTS);
            self.untreated.buy(product.2);
            events.extend(self.buy(product));
        }
        events
    }

    /// Whether the customer calls the help desk on this day, to confirm a cancellation.
    pub fn calls_to_cancel(&self, day: u32) -> bool {
        self.has_given_notice && !self.ports_out && day == self.notice_day() + 1
    }

    /// The response to an offer that the customer has seen.
    pub fn respond(
        &self,
        world: &World,
        offer: &Offer,
        channel: &str,
        text: &str,
        rng: &mut Rng,
    ) -> ResponseWord {
        let persuasion = match channel {
            "desk" => 1.6,
            // The true effect behind the first experiment: few customers make a detour through the app.
            "sms" if !text.contains("YES") && offer.accepted_by().is_none() => 0.15,
            _ => 1.0,
        };
        let interest = self.acceptance(world, offer, rng) * persuasion;
        if rng.random_bool(interest) {
            ResponseWord::Accepted
        } else if channel == "desk" {
            ResponseWord::Rejected
        } else if channel != "sms" && rng.random_bool(0.04 + interest) {
            ResponseWord::Clicked
        } else if rng.random_bool(0.05) {
            ResponseWord::Rejected
        } else {
            ResponseWord::Ignored
        }
    }

    /// Applies a fulfilled order for an offer, and returns the events that it causes.
    pub fn receive(&mut self, world: &World, day: u32, offer: &Offer, price: Option<f64>) -> Vec<Event> {
        let mut events = Vec::new();
        if self.actual.has_left || offer.accepted_by().is_some() {
            return events;
        }
        if offer.kind == OfferKind::Retention {
            self.is_retained = true;
            if std::mem::take(&mut self.has_given_notice) && self.ports_out {
                events.push(("port_out.cancelled", json!({})));
            }
            if &*offer.id == "renewal" {
                events.push(("contract.renewed", json!({"ends_at": world.time(day + 730, 0).to_string()})));
            }
        } else if let Some(commission) = offer.extras.as_ref().and_then(|extras| extras.partner_pays) {
            self.owned_families.extend(world.catalogue.position(offer).map(|position| position.family));
            self.actual.worth += commission;
            self.sales.push(Sale { offer: offer.id.clone(), worth: commission });
            events.push(("commission.earned", json!({"amount": commission})));
            events.push(("product.activated", json!({"product": offer.id})));
        } else if let Some(mut price) = price.or(offer.price) {
            if offer.replaces_family() {
                let old_plan = self.new_plan.replace(offer.id.clone());
                let old_plan = old_plan.as_deref().or(self.subscriber.plan().map(|(plan, _)| plan));
                price -=
                    old_plan.and_then(|plan| world.playbook.offer(plan)?.price).unwrap_or(0.0).min(price);
            }
            let payments =
                if &*offer.family == "bundle" || offer.price_plan().is_some() { 1.0 } else { 12.0 };
            let category = if &*offer.family == "phone" { "phone" } else { &*offer.group };
            let amount = (price * payments * 100.0).round() / 100.0;
            self.sales.push(Sale { offer: offer.id.clone(), worth: amount * PURCHASE_WORTH });
            events.extend(self.buy((&*offer.id, category, amount)));
            events.extend((&*offer.id == "weekly-bundle").then(|| events::bundle(world.bundle_end(day))));
        }
        events
    }

    /// The customer has read the reminder of a cart, which some of them then buy.
    pub fn reconsider_cart(&mut self, rng: &mut Rng) -> Vec<Event> {
        if rng.random_bool(0.3 * self.openness) { self.buy(ACCESSORY) } else { Vec::new() }
    }

    /// The customer's true probability of accepting an offer in the app. It differs from the playbook's priors, so the models have
    /// something to learn.
    pub fn acceptance(&self, world: &World, offer: &Offer, rng: &mut Rng) -> f64 {
        let interest = match (offer.kind, &*offer.id) {
            _ if self.actual.has_left => 0.0,
            // A present is popular, and changes nothing.
            (_, "loyalty-earbuds") => 0.6,
            (_, "unlimited-data" | "bonus-data") => 0.45,
            (_, "accessories-coupon" | "larger-plan" | "phone-insurance") => 0.3,
            _ if &*offer.family == "bundle" || offer.accepted_by().is_some() => 0.3,
            (OfferKind::Retention, _) if self.has_given_notice => 0.35,
            (OfferKind::Retention, _) => 0.4 * self.subscriber.churn_risk,
            _ => self.tastes.for_choice(world, rng).acceptance(world, offer),
        };
        let family = world.catalogue.position(offer).map(|position| position.family);
        let need = family.filter(|family| self.owned_families.contains(family)).map_or(1.0, repeat_factor);
        (interest * need * self.openness).min(1.0)
    }

    fn notice_day(&self) -> u32 {
        self.leaves_on.saturating_sub(NOTICE_DAYS).max(self.subscriber.joins_on)
    }

    fn buy(&mut self, (product, category, amount): Product<'_>) -> Vec<Event> {
        if self.actual.has_left {
            return Vec::new();
        }
        self.actual.buy(amount);
        let purchase = json!({"product": product, "category": category, "amount": amount});
        vec![("purchase.completed", purchase), ("product.activated", json!({"product": product}))]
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
                for id in accepted {
                    customer.receive(&world, 0, world.playbook.offer(id).unwrap(), None);
                }
                (customer.subscriber.joins_on..world.days).for_each(|day| drop(customer.act(&world, day)));
                customer
            };
            (0..world.customers).map(simulate).collect()
        };
        let control = simulate_all(&[]);
        assert!(control.iter().all(|customer| customer.actual == customer.untreated));
        assert!(control.iter().any(|customer| customer.actual.has_left));
        assert!(control.iter().any(|customer| customer.actual.purchases > 0));
        for (treated, control) in simulate_all(&["plan-m", "loyalty-discount"]).iter().zip(&control) {
            assert_eq!(treated.untreated, control.actual);
            assert!(treated.actual.purchases > control.actual.purchases && !treated.actual.has_left);
        }
    }
}
