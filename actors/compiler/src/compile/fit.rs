//! Compiles `fit`, and finds the rules that apply to an offer.

use super::context::CompileContext;
use super::offer_terms::has_term;
use super::sites::Site;
use crate::source::{Located, Offer as RawOffer, Source, Text};
use playbook::base::nearest::suggest;
use playbook::extras::VolumeFit;
use playbook::fields::{SPEC_PREFIX, VOLUME};
use playbook::{Formula, Name};
use std::collections::{BTreeMap, BTreeSet};

/// Default upper limit on the ratio of offered volume to usage.
const FIT_MAX_DEFAULT: f64 = 1.5;

/// A volume-to-usage rule for the offers of a family or group.
pub struct FitRule {
    family: Option<Name>,
    group: Option<Name>,
    /// `None` for `volume`.
    spec: Option<Name>,
    usage: Formula,
    times_min: f64,
    times_max: f64,
}

/// The fit rules, in the order of the files.
pub fn fit_rules(source: &Source, cx: &mut CompileContext<'_>) -> Vec<FitRule> {
    let label = "fit rule";
    let mut rules = Vec::new();
    for rule in &source.fit {
        let term =
            rule.spec.as_ref().map_or(VOLUME.to_owned(), |name| format!("{SPEC_PREFIX}{}", name.value));
        let with_volume = Vec::from_iter(source.offers.iter().filter(|offer| has_term(offer, &term)));
        if let Some(name) = rule.spec.as_ref().filter(|_| with_volume.is_empty()) {
            let message = format!("{label}: no offer has the spec {}", name.value);
            cx.error(name.at, message, "add it to the offers' specs, or leave the rule out");
            continue;
        }

        let families: BTreeSet<&str> = with_volume.iter().map(|offer| family(offer)).collect();
        let groups: BTreeSet<&str> = with_volume
            .iter()
            .filter_map(|offer| offer.group.as_ref())
            .map(|text| text.value.as_str())
            .collect();
        for (name, declared, field) in [(&rule.family, &families, "family"), (&rule.group, &groups, "group")]
        {
            name.iter().for_each(|name| cx.refer(field, &name.value));
            if let Some(name) = name
                && !declared.contains(name.value.as_str())
            {
                let fix = suggest(
                    &name.value,
                    declared.iter().copied(),
                    "give offers of it a volume, or leave the rule out",
                );
                let message = format!("{label}: no offer with a volume has the {field} {}", name.value);
                cx.error(name.at, message, fix);
            }
        }
        let usage = cx.number_formula(&rule.usage, Site::Contact, format_args!("{label}, usage"));
        let mut ratio_or = |number: &Option<Located<f64>>, default: f64, field: &str| match number {
            Some(number) => {
                cx.check_range(number, 0.0, 1e6, format_args!("{label}: {field}")).unwrap_or(default)
            }
            None => default,
        };
        let times_min = ratio_or(&rule.min, 0.0, "min");
        let times_max = ratio_or(&rule.max, FIT_MAX_DEFAULT, "max");
        if times_min > times_max {
            let message = format!("{label}: min {times_min} is above max {times_max}");
            cx.error(rule.usage.at, message, "give a min that is not above max (1.5 when left out)");
        }
        if let Some(usage) = usage {
            let to_name = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
            let family = to_name(&rule.family);
            let group = to_name(&rule.group);
            rules.push(FitRule { family, group, spec: to_name(&rule.spec), usage, times_min, times_max });
        }
    }
    rules
}

/// For the offer's volume and for each of its specs, the first rule that applies.
pub fn fits(
    offer: &RawOffer,
    volume: Option<f64>,
    specs: &BTreeMap<Name, f64>,
    rules: &[FitRule],
) -> Vec<VolumeFit> {
    let applies = |rule: &FitRule| {
        rule.family.as_ref().is_none_or(|required| **required == *family(offer))
            && rule
                .group
                .as_ref()
                .is_none_or(|required| offer.group.as_ref().is_some_and(|group| **required == *group.value))
    };
    let fit = |(spec, volume): (Option<&Name>, Option<f64>)| {
        let rule = rules.iter().find(|rule| rule.spec.as_ref() == spec && applies(rule))?;
        Some(VolumeFit {
            volume,
            usage: rule.usage.clone(),
            times_min: rule.times_min,
            times_max: rule.times_max,
        })
    };

    let own = has_term(offer, VOLUME).then_some((None, volume));
    own.into_iter()
        .chain(specs.iter().map(|(name, number)| (Some(name), Some(*number))))
        .filter_map(fit)
        .collect()
}

fn family(offer: &RawOffer) -> &str {
    offer.family.as_ref().unwrap_or(&offer.id).value.as_str()
}
