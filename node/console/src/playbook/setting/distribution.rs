//! How the values of indicators and formulas are distributed over a sample of the customers.
//!
//! Events are not stored, so an indicator has a distribution only once events or a fill have reached it.

use crate::api_client::ApiError;
use crate::chart::{self, Point};
use crate::formatting::{format_count, format_number, percent};
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use engine::decision::Basis;
use engine::profile::context::DecisionInputs;
use engine::state::Customer;
use maud::{Html, html};
use node_web::access::rights::Right;
use node_web::masks::TagMask;
use node_web::sample;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::DAY_MS;
use playbook::{Formula, Playbook, Scalar, Tag, TagKind, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most columns of a chart.
const COLUMNS_MAX: usize = 12;
/// With fewer values, a column would describe single customers.
const VALUES_MIN: usize = 20;
/// The share of the values at each end that do not stretch the scale.
const OUTLIER_SHARE: f64 = 0.02;

/// A formula, and its values so far.
struct Series {
    title: String,
    formula: Formula,
    numbers: Vec<f64>,
    choices: BTreeMap<String, usize>,
    is_time: bool,
}

struct Sample {
    playbook: Arc<Playbook>,
    customers: usize,
    series: Vec<Series>,
}

/// A card for each title and formula.
pub(super) async fn cards(context: &PageContext, formulas: Vec<(String, String)>) -> Result<Html, ApiError> {
    context.require(Right::Report)?;
    let active = context.core.node.playbook().map(|active| active.playbook);
    let Some(playbook) = &active else { return Ok(html! {}) };
    let mask = TagMask::from_request(&context.request, &context.core);

    let mut series = Vec::new();
    let mut notices = Vec::new();
    for (title, text) in formulas {
        match compile(&text, playbook, &mask) {
            Ok(formula) => {
                series.push(Series {
                    title,
                    formula,
                    numbers: Vec::new(),
                    choices: BTreeMap::new(),
                    is_time: false,
                });
            }
            Err(problem) => {
                notices.push(ui::notice(Tone::Warn, format!("{title} has no preview: {problem}.")));
            }
        }
    }

    let empty = Sample { playbook: Arc::clone(playbook), customers: 0, series };
    let (sample, _) = sample::fold(&context.core, playbook, empty, Sample::add).await?;
    Ok(html! {
        @for notice in notices { (notice) }
        @for series in sample.series { (series.card(sample.customers)) }
    })
}

fn compile(text: &str, playbook: &Playbook, mask: &TagMask) -> Result<Formula, String> {
    let formula = Formula::any_type(text, &playbook.scope())
        .map_err(|errors| String::from_iter(errors.into_iter().take(1).map(|error| error.message)))?;
    let is_secret = |tag: &&Tag| tag.private || tag.kind == TagKind::Text || mask.hides(tag);
    let secret = formula.reads_tags().filter_map(|number| playbook.tags.get(&number)).find(is_secret);
    match secret {
        Some(tag) => Err(format!("{} is private, or may identify a person", tag.id)),
        None => Ok(formula),
    }
}

impl Sample {
    fn add(&mut self, customer: &Customer, now: Timestamp) {
        let request = DecisionRequest::new("", Direction::Inbound);
        let inputs = DecisionInputs::new(customer, &self.playbook, &request, Basis::Full, now);
        self.customers += 1;
        for Series { formula, numbers, choices, is_time, .. } in &mut self.series {
            let mut count = |choice: &str| *choices.entry(choice.to_owned()).or_default() += 1;
            match formula.scalar(&inputs) {
                Some(Scalar::Int(number)) => numbers.push(number as f64),
                Some(Scalar::Number(number)) => numbers.push(number),
                Some(Scalar::Time(at)) => {
                    numbers.push((now.since_ms(at) / DAY_MS) as f64);
                    *is_time = true;
                }
                Some(Scalar::Bool(is_true)) => count(if is_true { "Yes" } else { "No" }),
                Some(Scalar::Text(choice) | Scalar::Name(choice)) => count(choice),
                None => {}
            }
        }
    }
}

impl Series {
    fn card(mut self, customers: usize) -> Html {
        let valued = self.numbers.len() + self.choices.values().sum::<usize>();
        let coverage = format!(
            "{} of {} sampled customers have a value.",
            format_count(valued as u64),
            format_count(customers as u64)
        );
        if valued < VALUES_MIN {
            return ui::card(
                &self.title,
                html! { p { (coverage) " A new indicator gets its values from events, or from a fill." } },
            );
        }

        self.numbers.sort_unstable_by(f64::total_cmp);
        let mut choices = Vec::from_iter(self.choices);
        choices.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let columns = histogram(&self.numbers).into_iter().chain(choices).take(COLUMNS_MAX + 1);
        let points = Vec::from_iter(columns.map(|(label, count)| Point {
            label,
            value: count as f64 / valued as f64,
            interval: None,
        }));
        let median = self.numbers.get(self.numbers.len() / 2);
        ui::card(
            &self.title,
            html! {
                p {
                    (coverage)
                    @if let Some(median) = median { " The median is " (format_number(*median)) @if self.is_time { " days ago" } "." }
                }
                (chart::columns(&self.title, &points, &percent))
            },
        )
    }
}

/// The counts of sorted numbers in ranges of a round width, each labelled by its start. The outermost ranges take the outliers.
fn histogram(sorted: &[f64]) -> Vec<(String, usize)> {
    let outliers = (sorted.len() as f64 * OUTLIER_SHARE) as usize;
    let [low, .., high] = sorted[outliers..sorted.len() - outliers] else { return Vec::new() };

    let are_whole = sorted.iter().all(|number| number.fract() == 0.0);
    let least = ((high - low) / COLUMNS_MAX as f64).max(if are_whole { 1.0 } else { 0.01 });
    let magnitude = 10_f64.powf(least.log10().floor());
    let width = [1.0, 2.0, 5.0]
        .map(|step| step * magnitude)
        .into_iter()
        .find(|width| *width >= least)
        .unwrap_or(10.0 * magnitude);

    let [first, last] = [low, high].map(|number| (number / width).floor() as i64);
    let mut counts = vec![0; (last - first + 1) as usize];
    for number in sorted {
        counts[(((number / width).floor() as i64).clamp(first, last) - first) as usize] += 1;
    }
    (first..).map(|ix| format_number(ix as f64 * width)).zip(counts).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_round_and_outliers_do_not_stretch_them() {
        let columns = |numbers: Vec<f64>| {
            String::from_iter(histogram(&numbers).iter().map(|(start, count)| format!("{start}:{count} ")))
        };
        assert_eq!(
            columns((0..99).map(f64::from).chain([1e9]).collect()),
            "0:10 10:10 20:10 30:10 40:10 50:10 60:10 70:10 80:10 90:10 "
        );
        assert_eq!(columns([[1.0; 20], [3.0; 20]].concat()), "1:20 2:0 3:20 ");
        assert_eq!(columns(vec![7.0; 30]), "7:30 ");
        assert_eq!(columns(Vec::new()), "");
    }
}
