//! The offers of a response, with as much detail as the service's duties ask for.

use crate::Duties;
use crate::catalogue::{Catalogue, Cause, Customer, RankedOffer};
use serde::Serialize;

#[derive(Serialize)]
pub struct Item<'a> {
    pub offer: &'a str,
    pub priority: f32,
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    price: Option<f32>,
    #[serde(skip_serializing_if = "String::is_empty")]
    script: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reasons: Vec<Reason<'a>>,
}

#[derive(Serialize)]
struct Reason<'a> {
    text: String,
    tag: &'a str,
    contribution: f32,
}

pub fn items<'a>(catalogue: &'a Catalogue, customer: &Customer, duties: Duties) -> Vec<Item<'a>> {
    let ranking = catalogue.rank(customer);

    let item = |&RankedOffer { offer, priority }: &RankedOffer<'a>| {
        let shown = (duties >= Duties::Recording).then_some(offer);
        let mut item = Item {
            offer: &offer.id,
            priority,
            title: shown.map(|offer| offer.title.as_str()),
            price: shown.map(|offer| offer.price),
            script: String::new(),
            reasons: Vec::new(),
        };

        if duties == Duties::Explaining {
            item.reasons = catalogue.causes(offer, &ranking).map(reason).collect();
            item.script = script(&offer.title, &item.reasons);
        }
        item
    };
    ranking.best.iter().map(item).collect()
}

fn reason(Cause { tag, value, contribution }: Cause<'_>) -> Reason<'_> {
    Reason { text: format!("{tag}: {value}"), tag, contribution }
}

fn script(title: &str, reasons: &[Reason<'_>]) -> String {
    let mut script = String::with_capacity(128);
    script.push_str(title);
    for (position, reason) in reasons.iter().enumerate() {
        script.extend([if position == 0 { ". Why: " } else { "; " }, &reason.text]);
    }
    script.push('.');
    script
}
