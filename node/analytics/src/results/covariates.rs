//! The sums that adjust a group's results by a covariate. For the statistics, see [`playbook::statistics::adjustment`].

use crate::results::counts::CountEntry;
use playbook::statistics::adjustment::Sample;
use playbook::statistics::means::AmountStats;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Sums over those customers of a group who have a value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CovariateSums {
    /// Their number, the sum of their values, and the sum of the squares.
    #[serde(rename = "v")]
    pub values: [f64; 3],
    /// By metric.
    #[serde(rename = "t")]
    pub results: BTreeMap<String, JointSums>,
}

/// Each field has the sum of a result, and that of its products with the covariate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct JointSums {
    /// 1 for a customer with at least one event.
    #[serde(rename = "n")]
    pub occurred: [f64; 2],
    #[serde(rename = "s")]
    pub amount: [f64; 2],
    #[serde(rename = "w")]
    pub worth: [f64; 2],
}

/// One number per customer.
#[derive(Clone, Copy)]
pub(super) enum Series<'a> {
    /// Whether the metric occurred.
    Rate(&'a str),
    Amount(&'a str),
    /// The worth of the selected metrics.
    Worth(&'a dyn Fn(&str) -> bool),
}

impl CovariateSums {
    /// The increment of an entry whose customer has this value.
    pub(super) fn from_entry(entry: &CountEntry, value: f64) -> Self {
        if entry.metric == "customers" {
            return CovariateSums { values: [1.0, value, value * value], results: BTreeMap::new() };
        }

        let [occurred, amount, worth] = [f64::from(entry.first), entry.amount.unwrap_or(0.0), entry.worth]
            .map(|result| [result, result * value]);
        let results = [(entry.metric.clone(), JointSums { occurred, amount, worth })].into();
        CovariateSums { values: [0.0; 3], results }
    }

    pub(super) fn add_signed(&mut self, other: &CovariateSums, sign: f64) {
        add_to(&mut self.values, other.values, sign);
        for (metric, added) in &other.results {
            let sums = self.results.entry(metric.clone()).or_default();
            add_to(&mut sums.occurred, added.occurred, sign);
            add_to(&mut sums.amount, added.amount, sign);
            add_to(&mut sums.worth, added.worth, sign);
        }
    }

    /// Joins these sums with the whole group's `results` in a series.
    pub(super) fn sample(&self, series: Series<'_>, results: AmountStats) -> Sample {
        let mut joint = [0.0; 2];
        for (metric, sums) in &self.results {
            match series {
                Series::Rate(name) if name == metric => joint = sums.occurred,
                Series::Amount(name) if name == metric => joint = sums.amount,
                Series::Worth(is_selected) if is_selected(metric) => add_to(&mut joint, sums.worth, 1.0),
                _ => {}
            }
        }

        let [customers, sum, squares] = self.values;
        let [known_sum, products] = joint;
        Sample {
            results,
            covariate: AmountStats { customers: customers as u64, sum, squares },
            known_sum,
            products,
        }
    }
}

fn add_to<const N: usize>(totals: &mut [f64; N], added: [f64; N], sign: f64) {
    totals.iter_mut().zip(added).for_each(|(total, added)| *total += sign * added);
}
