//! Freezes and collects the training rows of a prediction.
//!
//! Stores scan in the order of id hashes, so the first customers are an unbiased sample. Neither step reads further, however large the base is.

use super::runs::PeriodResult;
use engine::measurement::predictions::{CutOff, row_tags};
use engine::state::Customer;
use engine::state::measurement::frozen_rows::{FrozenRow, ROWS_KEPT};
use engine::turn::{Command, Reply};
use futures_util::{StreamExt, TryStreamExt, stream};
use node_api::scan::ScanPage;
use node_runtime::jobs::JobResult;
use node_web::Core;
use node_web::scan::scan_page;
use playbook::arms::is_in_holdout;
use playbook::base::customer_id::CustomerId;
use playbook::experiments::Holdout;
use playbook::predictions::Prediction;
use playbook::{Name, Playbook, Timestamp};
use std::future::ready;
use std::sync::Arc;
use storage::ScanCursor;
use training::prediction::quality::Judge;
use training::prediction::{CUSTOMERS_MAX, Example, Period, TrainingSet, is_enough};

/// The tag values of a training's rows, about 250 MB.
const VALUES_MAX: usize = 8_000_000;
/// Bounds a scan in which few customers consent.
const SCANNED_MAX: usize = 5_000_000;
const PAGE_ROWS: usize = 10_000;
/// A smaller control group would lose more accuracy than the effects of campaigns cost.
const UNTREATED_MIN: usize = 5_000;
/// Kept low to leave write capacity for other work.
const CONCURRENCY: usize = 16;

/// The rows of the customers who still consent.
pub(super) struct StoredRows {
    /// By cut-off, oldest first.
    closed: Vec<(Timestamp, Vec<FrozenRow>)>,
    /// Those of the newest cut-off, open or not.
    newest: Vec<FrozenRow>,
}

/// A customer who has a row of the cut-off, or can get one.
#[derive(Clone)]
struct Candidate {
    id: CustomerId,
    has_row: bool,
    is_held_out: bool,
}

/// Returns the number of customers who have a row of this cut-off.
pub(super) async fn freeze(
    core: &Core,
    prediction: &Prediction,
    playbook: &Arc<Playbook>,
    cut_off: Timestamp,
) -> JobResult<usize> {
    let command = Command::FreezeInputs(CutOff { model: Name::clone(&prediction.id), at: cut_off });
    let freeze_one = async |customer: Candidate| {
        if customer.has_row {
            return Ok(true);
        }
        match core.router.call_scanned(&customer.id, command.clone()).await {
            Ok(response) => Ok(matches!(response.reply, Reply::InputsFrozen { has_row: true })),
            Err(error) if error.needs_operator() => Ok(false),
            Err(error) => Err(error),
        }
    };

    let turns = stream::iter(choose_sample(core, prediction, playbook, cut_off).await?).map(freeze_one);
    let count = |count, has_row| ready(Ok(count + usize::from(has_row)));
    Ok(turns.buffer_unordered(CONCURRENCY).try_fold(0, count).await?)
}

/// Prefers the universal control group. A win-back that works would otherwise teach that those who get it are not at risk.
async fn choose_sample(
    core: &Core,
    prediction: &Prediction,
    playbook: &Arc<Playbook>,
    cut_off: Timestamp,
) -> JobResult<Vec<Candidate>> {
    let now = (core.clock)();
    let select = move |mut customer: Customer, prediction: &Prediction, playbook: &Playbook| {
        let rows = customer.frozen_rows.all();
        let has_row = rows.iter().any(|row| row.model == prediction.id && row.cut_off == cut_off);
        customer.refresh_tags(playbook, now);
        let is_wanted = customer.may_learn(prediction, playbook, now)
            && customer.new_row(prediction, playbook, now).is_some();

        let id = customer.customer_id();
        let is_held_out = universal_holdouts(playbook).any(|holdout| is_in_holdout(holdout, id.as_str()));
        (has_row || is_wanted).then(|| Candidate { id: id.clone(), has_row, is_held_out })
    };

    let wanted = CUSTOMERS_MAX.min(VALUES_MAX / ROWS_KEPT / row_tags(prediction, playbook).len().max(1));
    let untreated_wanted = if universal_holdouts(playbook).next().is_some() { wanted } else { 0 };
    let (mut any, mut untreated) = (Vec::new(), Vec::new());
    let mut pages = Pages::new(core, prediction, playbook);
    while (any.len() < wanted || untreated.len() < untreated_wanted)
        && let Some(page) = pages.next(select).await?
    {
        let held_out = page.iter().filter(|customer| customer.is_held_out);
        untreated.extend(held_out.take(wanted - untreated.len()).cloned());
        any.extend(page.into_iter().take(wanted - any.len()));
    }
    Ok(if untreated.len() >= UNTREATED_MIN { untreated } else { any })
}

fn universal_holdouts(playbook: &Playbook) -> impl Iterator<Item = &Holdout> {
    playbook.holdouts.iter().filter(|holdout| holdout.matches.is_none())
}

pub(super) async fn collect(
    core: &Core,
    prediction: &Prediction,
    playbook: &Arc<Playbook>,
    cut_offs: &[Timestamp],
) -> JobResult<StoredRows> {
    let now = (core.clock)();
    let select = move |customer: Customer, prediction: &Prediction, playbook: &Playbook| {
        let rows = Vec::from_iter(
            customer.frozen_rows.all().iter().filter(|row| row.belongs_to(prediction)).cloned(),
        );
        (!rows.is_empty() && customer.may_learn(prediction, playbook, now)).then_some(rows)
    };

    let mut rows = Vec::new();
    let mut pages = Pages::new(core, prediction, playbook);
    while !cut_offs.is_empty()
        && let Some(page) = pages.next(select).await?.filter(|page| !page.is_empty())
    {
        rows.extend(page.into_iter().flatten());
    }

    let newest_at = rows.iter().map(|row| row.cut_off).max();
    let newest = rows.iter().filter(|row| Some(row.cut_off) == newest_at).cloned().collect();
    let of_cut_off = |at: &Timestamp| (*at, rows.extract_if(.., |row| row.cut_off == *at).collect());
    Ok(StoredRows { closed: cut_offs.iter().map(of_cut_off).collect(), newest })
}

impl StoredRows {
    /// For the periods in which enough customers had a score.
    pub fn results(&self, prediction: &Prediction) -> Vec<PeriodResult> {
        let measure = prediction.target.measure;
        let result = |(cut_off, rows): &(Timestamp, Vec<FrozenRow>)| {
            let scored = rows.iter().filter(|row| row.is_amount_score == prediction.predicts_amount());
            let (scores, labels): (Vec<f64>, Vec<f64>) =
                scored.filter_map(|row| row.score.zip(row.label(measure))).unzip();
            is_enough(&labels, measure).then(|| PeriodResult {
                cut_off: *cut_off,
                measure: measure.as_str().into(),
                scores: Judge::new(measure, &labels).quality(&scores),
            })
        };
        self.closed.iter().filter_map(result).collect()
    }

    pub fn into_training_set(self, prediction: &Prediction, playbook: &Playbook) -> TrainingSet {
        let example =
            |row: FrozenRow| Some(Example { label: row.label(prediction.target.measure)?, tags: row.tags });
        let period = |(cut_off, rows): (Timestamp, Vec<FrozenRow>)| Period {
            cut_off,
            examples: rows.into_iter().filter_map(example).collect(),
        };
        TrainingSet {
            periods: self.closed.into_iter().map(period).collect(),
            inputs: row_tags(prediction, playbook),
            present: self.newest.into_iter().map(|row| row.tags).collect(),
        }
    }
}

/// The first customers of the store.
struct Pages<'a> {
    core: &'a Core,
    model: Name,
    playbook: &'a Arc<Playbook>,
    cursor: Option<String>,
    rows_left: usize,
}

impl<'a> Pages<'a> {
    fn new(core: &'a Core, prediction: &Prediction, playbook: &'a Arc<Playbook>) -> Self {
        Pages { core, model: Name::clone(&prediction.id), playbook, cursor: None, rows_left: SCANNED_MAX }
    }

    async fn next<T: Send + 'static>(
        &mut self,
        select: impl Fn(Customer, &Prediction, &Playbook) -> Option<T> + Send + Sync + 'static,
    ) -> JobResult<Option<Vec<T>>> {
        if self.rows_left == 0 {
            return Ok(None);
        }
        let (model, playbook) = (Name::clone(&self.model), Arc::clone(self.playbook));
        let map = move |customer| select(customer, playbook.prediction(&model)?, &playbook);
        let page = ScanPage::full_range(self.cursor.take().map(ScanCursor::from), PAGE_ROWS);

        let selected;
        (selected, _, self.cursor) = scan_page(self.core, page, map).await?;
        self.rows_left = if self.cursor.is_some() { self.rows_left.saturating_sub(PAGE_ROWS) } else { 0 };
        Ok(Some(selected))
    }
}
