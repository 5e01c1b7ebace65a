//! `replaces: family`: an offer is worth what it adds to the customer's product of the same family.
//!
//! ```text
//! owns plan-m (30)     plan-s (20)   plan-l (35)   add-on (10)
//! without the key          20            35            10
//! with it               withheld          5            10
//! ```

use crate::decision::ranking::arbitration::own_value;
use crate::decision::reasons::reason::ExclusionReason;
use crate::profile::context::DecisionInputs;
use playbook::TagNumber;
use playbook::base::arithmetic::Arithmetic;
use playbook::offer::Offer;

/// What a customer owns of one family. Each product is given by its index in the playbook.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OwnedPlans {
    most_valuable: Option<(usize, f64)>,
    /// By its price for a month.
    dearest: Option<(usize, f64)>,
    /// One whose value can't be computed.
    unvalued: Option<usize>,
    /// A tag with `owns` that names no offer, and so may name a plan of any family.
    unknown: Option<TagNumber>,
}

impl OwnedPlans {
    pub fn in_family(family: &str, inputs: &DecisionInputs<'_>) -> OwnedPlans {
        let offers = &inputs.playbook.offers;
        OwnedPlans::from_offers(owned_offers(inputs).filter(|ix| *offers[*ix].family == *family), inputs)
    }

    pub fn from_offers(owned: impl Iterator<Item = usize>, inputs: &DecisionInputs<'_>) -> OwnedPlans {
        let keep_larger = |largest: &mut Option<(usize, f64)>, ix, amount: f64| {
            if largest.is_none_or(|(_, other)| amount > other) {
                *largest = Some((ix, amount));
            }
        };

        let mut plans = OwnedPlans {
            unknown: inputs.customer.unknown_plan_tag(inputs.playbook),
            ..OwnedPlans::default()
        };
        for ix in owned {
            let product = &inputs.playbook.offers[ix];
            match own_value(&inputs.with_offer(product), product) {
                Ok(value) if product.value.is_some() => keep_larger(&mut plans.most_valuable, ix, value),
                _ => plans.unvalued = plans.unvalued.or(Some(ix)),
            }
            if let Some(price) = product.monthly_price() {
                keep_larger(&mut plans.dearest, ix, price);
            }
        }
        plans
    }

    pub fn is_empty(&self) -> bool {
        self.most_valuable.is_none() && self.unvalued.is_none()
    }

    /// What an offer of the family adds, if its own value is `value`.
    ///
    /// # Errors
    /// It is no upgrade, or that is unknown.
    pub fn added_value(&self, offer: &Offer, value: f64) -> Result<f64, ExclusionReason> {
        if let Some(tag) = self.unknown {
            return Err(ExclusionReason::UnknownPlan(tag));
        }
        // A cheaper plan can have the higher margin, but the customer would take it for a price cut.
        if let Some((ix, price)) = self.dearest
            && offer.monthly_price().is_some_and(|own| own <= price)
        {
            return Err(ExclusionReason::NotDearer(ix));
        }
        if let Some(ix) = self.unvalued {
            return Err(ExclusionReason::ReplacedValueUnknown(ix));
        }

        let Some((ix, replaced)) = self.most_valuable else { return Ok(value) };
        let added = Arithmetic::Decimal.sum(value, -replaced);
        if added > 0.0 { Ok(added) } else { Err(ExclusionReason::NothingAdded(ix)) }
    }
}

/// The indices of the offers whose products the customer owns, whether or not they are still sold.
pub(crate) fn owned_offers<'a>(inputs: &DecisionInputs<'a>) -> impl Iterator<Item = usize> + use<'a> {
    let playbook = inputs.playbook;
    inputs.customer.owned_products(playbook, inputs.now).filter_map(move |product| playbook.offer_ix(product))
}

/// What an explanation says was needed, and what was found. It names the owned product, and no amount that a private tag could set.
pub(crate) fn describe(reason: ExclusionReason, inputs: &DecisionInputs<'_>) -> Option<(String, String)> {
    let kpi = &inputs.playbook.kpi;
    let (ix, needed, actual) = match reason {
        ExclusionReason::UnknownPlan(tag) => {
            let mut tagged = inputs.customer.tagged_products(inputs.playbook);
            let product = tagged.find(|tagged| tagged.tag == tag)?.product;
            let actual = format!(
                "t.{} is '{product}', which is not in the playbook",
                inputs.playbook.tags.get(&tag)?.id
            );
            return Some(("a present plan to compare it with".to_owned(), actual));
        }
        ExclusionReason::NotDearer(ix) if inputs.playbook.offers[ix].period().is_some() => {
            (ix, "a higher price for a month than".to_owned(), "it costs as much or more")
        }
        ExclusionReason::NotDearer(ix) => (ix, "a higher price than".to_owned(), "it costs as much or more"),
        ExclusionReason::NothingAdded(ix) => {
            (ix, format!("a higher {kpi} than"), "it is worth as much or more")
        }
        ExclusionReason::ReplacedValueUnknown(ix) => {
            (ix, format!("a known {kpi} of"), "its value is unknown")
        }
        _ => return None,
    };
    let owned = &inputs.playbook.offers[ix].id;
    Some((format!("{needed} the product that it replaces"), format!("{owned} is owned, and {actual}")))
}
