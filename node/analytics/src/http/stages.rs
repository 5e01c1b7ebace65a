//! The report of the life cycle. Stocks come from the daily scans, and flows from the facts of moves.

use super::reports::parse_day_range;
use crate::results::rows::{Additive, read_activity};
use actix_web::{HttpRequest, web};
use node_api::stages::{StageFlow, StageMonth, StagesAnswer, StagesQuery};
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::stage_rounds::{StageStock, document, month_of};
use playbook::base::day::{Day, Period};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const DEFAULT_MONTHS: usize = 6;

/// By the stage left and the stage entered.
type Moves = BTreeMap<String, BTreeMap<String, i64>>;

/// `GET /v1/stages`
///
/// # Errors
/// 400 `bad_date`, 403 `forbidden` for a private stage, and store errors.
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<StagesQuery>,
) -> ApiResult<StagesAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let life_cycle = playbook.life_cycle.as_ref();
    let tag = life_cycle.and_then(|life_cycle| playbook.tags.get(&life_cycle.tag));
    if tag.is_some_and(|tag| TagMask::from_request(&request, &core).hides(tag)) {
        return Err(Problem::forbidden(
            "forbidden",
            "the stage is a private tag, which this token may not see",
        ));
    }

    let (mut from, to) = parse_day_range(&core, query.from.as_deref(), query.to.as_deref())?;
    if query.from.is_none() {
        from = (0..DEFAULT_MONTHS).fold(to.plus(1), |day, _| Period::containing(day.plus(-1))[0].first());
    }
    let mut days = Vec::new();
    for day in (0..=to.since(from)).map(|offset| from.plus(offset)) {
        let activity = read_activity(&*core.store, &day.to_string()).await?;
        days.extend(activity.map(|activity| (day, activity.stage_moves)));
    }
    let mut stocks = document(&core).peek_or_default().await?.stocks;
    stocks.retain(|month, _| (month_of(from)..=month_of(to)).contains(month));

    let stages =
        life_cycle.iter().flat_map(|life_cycle| &life_cycle.stages).map(|stage| stage.name.to_string());
    let report = build_report(stages.collect(), &stocks, &days);
    Ok(reply::json(&StagesAnswer { from: from.to_string(), to: to.to_string(), ..report }))
}

fn build_report(
    mut stages: Vec<String>,
    stocks: &BTreeMap<String, StageStock>,
    days: &[(Day, Moves)],
) -> StagesAnswer {
    let mut by_month = BTreeMap::from_iter(stocks.keys().map(|month| (month.clone(), Moves::new())));
    let mut total = Moves::new();
    for (day, moves) in days.iter().filter(|(_, moves)| !moves.is_empty()) {
        by_month.entry(month_of(*day)).or_default().add_all(moves);
        total.add_all(moves);
    }

    let flows = to_flows(&total);
    let counted = stocks.values().flat_map(|stock| stock.customers.keys());
    for stage in counted.chain(flows.iter().flat_map(|flow| [&flow.from, &flow.to])) {
        if !stages.contains(stage) {
            stages.push(stage.clone());
        }
    }

    let to_month = |(month, moves): (String, Moves)| {
        let stock = stocks.get(&month);
        let customers = |stock: &StageStock| {
            stages.iter().map(|stage| stock.customers.get(stage).copied().unwrap_or(0)).collect()
        };
        StageMonth {
            counted_on: stock.map(|stock| stock.day.clone()),
            customers: stock.map(customers).unwrap_or_default(),
            flows: to_flows(&moves),
            month,
        }
    };
    let months = by_month.into_iter().map(to_month).collect();
    StagesAnswer { stages, months, flows, ..StagesAnswer::default() }
}

fn to_flows(moves: &Moves) -> Vec<StageFlow> {
    let mut flows = Vec::new();
    for (from, targets) in moves {
        let made = targets.iter().filter(|(_, count)| **count > 0);
        flows.extend(made.map(|(to, count)| StageFlow {
            from: from.clone(),
            to: to.clone(),
            moves: count.unsigned_abs(),
        }));
    }
    flows.sort_by_key(|flow| Reverse(flow.moves));
    flows
}
