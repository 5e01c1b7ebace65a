//! Months of an operator's life, played through the public API on nodes with a test clock.
//!
//! [`customers`], [`marketers`], [`campaigns`], [`service`], [`operations`] and [`protocols`] act on one [`World`]. The [`gateway`] and the
//! [`charging`] system enter what they receive in the [`books`], which use no product code, and [`predictions`] reports what never arrives.
//! After every day the [`audit`] compares the books with each place that shows a figure.
//!
//! A seed fixes the actions, but not the order in which nodes work, so no check depends on who gets the last unit of a stock.
//! To add a feature, add its action to [`ACTIONS`] or [`WEEKLY_ACTIONS`], its effect to the books, and its figures to the audit.

mod world;
mod site;
mod books;
mod predictions;
mod control_groups;
mod gateway;
mod charging;
mod customers;
mod marketers;
mod campaigns;
mod service;
mod operations;
mod protocols;
mod purchases;
mod holdings;
mod returns;
mod plans;
mod top_ups;
mod rewards;
mod nightly;
mod audit;
mod learner;
mod faults;

use faults::Fault;
use std::collections::BTreeMap;
use world::{DAY, World};

type Action = fn(&mut World);

/// One is drawn at each of [`HOURS`], without replacement, so that every seed plays all of them every 20 days.
const ACTIONS: &[Action] = &[
    campaigns::launch_once,
    campaigns::launch_once,
    campaigns::launch_with_budget,
    campaigns::launch_draft_and_raise_budget,
    campaigns::launch_recurring,
    campaigns::launch_into_outage,
    campaigns::launch_to_changed_list,
    campaigns::launch_and_replace_list_overnight,
    campaigns::launch_and_pause_overnight,
    campaigns::pause,
    campaigns::cancel,
    campaigns::reuse_name,
    marketers::edit_offer_together,
    marketers::archive_offer,
    marketers::publish_and_roll_back,
    marketers::edit_audience,
    marketers::edit_journey,
    marketers::restart_experiment,
    marketers::change_roaming_terms,
    marketers::edit_control_group,
    charging::buy_passes,
    charging::drop_calls,
    charging::drop_calls,
    charging::pause_orders,
    charging::kill_node_with_open_orders,
    service::send_bills,
    service::send_bills_into_outage,
    service::remind_debtors,
    service::sign_contracts,
    service::send_notice,
    service::recycle_number,
    operations::throttle_gateway,
    operations::break_gateway,
    operations::pause_sending,
    operations::restart_node,
    operations::replace_register,
    operations::replace_list,
    operations::import_cohorts,
    operations::drop_purchase_file,
    purchases::import_and_learn,
    holdings::visit_shops,
    protocols::text_bills,
    protocols::mail_bills,
    protocols::reply_stop_in_ucs2,
    customers::sign_up,
    customers::sign_up,
    customers::renew,
    customers::renew,
    customers::renew,
    customers::visit_app,
    customers::visit_app,
    customers::accept_first_offers,
    customers::reply_stop,
    customers::withdraw_consent,
    customers::withdraw_sms_consent,
    customers::unsubscribe,
    customers::merge,
    customers::merge,
    customers::request_erasure,
    customers::erase,
];

/// One for each day of the week, after the action of the afternoon.
const WEEKLY_ACTIONS: [Action; 7] = [
    rewards::promise_bonuses,
    returns::sell_and_take_back,
    top_ups::delay_files,
    rewards::promise_bonuses,
    plans::change_plans,
    top_ups::repeat_old_file,
    rewards::promise_bonuses,
];

/// The hours (UTC) at which the clock stops. Only the last is in the tenant's quiet hours, in summer and in winter.
const HOURS: [u64; 3] = [8, 14, QUIET_HOUR];
const QUIET_HOUR: u64 = 21;
const CUSTOMERS: usize = 300;
/// After the last action, all results have arrived and all response windows have closed within this time.
const WIND_DOWN_DAYS: u64 = 28;
/// A wrong total stays wrong, so only this many discrepancies of each kind are printed.
const EXAMPLES_MAX: u64 = 3;

#[derive(Clone, Copy)]
struct Parameters {
    seed: u64,
    days: u64,
    nodes: u64,
    is_on_sqlite: bool,
    /// With 4,000 declared tags, the learner accumulates its examples in sums from the thousandth on.
    unused_tags: u64,
    fault: Option<Fault>,
}

impl Parameters {
    fn from_env(days: u64) -> Parameters {
        Parameters {
            seed: setting("SEED", 1),
            days: setting("DAYS", days),
            nodes: setting("NODES", 1),
            is_on_sqlite: setting("SQLITE", 0) == 1,
            unused_tags: setting("TAGS", 0),
            fault: None,
        }
    }
}

#[test]
fn twenty_days_agree_with_the_books() {
    tests::needs!("npm", "pip3");
    play(&Parameters::from_env(20));
}

#[test]
#[ignore = "long"]
fn a_year_on_sqlite_agrees_with_the_books() {
    tests::needs!("npm", "pip3");
    play(&Parameters { seed: setting("SEED", 4), is_on_sqlite: true, ..Parameters::from_env(365) });
}

#[test]
#[ignore = "long"]
fn an_accumulating_learner_agrees_with_the_books() {
    tests::needs!("npm", "pip3");
    play(&Parameters { seed: setting("SEED", 5), unused_tags: 4_000, ..Parameters::from_env(120) });
}

#[test]
#[ignore = "long"]
fn a_year_on_three_nodes_agrees_with_the_books() {
    tests::needs!("npm", "pip3");
    play(&Parameters { nodes: 3, ..Parameters::from_env(365) });
}

fn play(parameters: &Parameters) {
    let Parameters { seed, days, nodes, is_on_sqlite, unused_tags, .. } = *parameters;
    let settings = [
        ("SEED", seed),
        ("DAYS", days),
        ("NODES", nodes),
        ("SQLITE", u64::from(is_on_sqlite)),
        ("TAGS", unused_tags),
    ];
    let variables = settings.map(|(name, value)| format!("RAPPORT_YEAR_{name}={value}")).join(" ");
    let replay = format!("{variables} ./tests/run --test it year::twenty");
    println!("{replay}");
    let found = simulate(parameters);
    assert!(
        found.is_empty(),
        "the output lists the actions and {} discrepancies. Replay: {replay}",
        found.len()
    );
}

/// Returns all discrepancies, or those until a planted fault is detected.
fn simulate(parameters: &Parameters) -> Vec<String> {
    let mut world = World::start(parameters);
    marketers::publish_first(&mut world, parameters);
    customers::register(&mut world, CUSTOMERS);
    operations::replace_list(&mut world);
    top_ups::begin(&mut world);
    let mut remaining = Vec::new();
    let mut audit = audit::Audit::default();
    let mut found = Vec::<String>::new();
    let mut counts_by_kind = BTreeMap::<String, u64>::new();
    for day in 0..=parameters.days {
        if day < parameters.days {
            play_day(&mut world, day, &mut remaining);
        } else {
            wind_down(&mut world, day);
        }
        predictions::close_day(&mut world);
        audit.close_day(&world);
        if day == parameters.days {
            learner::check(&world);
            purchases::check(&world);
            nightly::check(&world);
            audit::summarise(&world, parameters.days);
        }
        for discrepancy in world.discrepancies.take() {
            let label = discrepancy.split(": ").next().unwrap_or_default();
            let count = counts_by_kind.entry(label.replace(char::is_numeric, "")).or_default();
            *count += 1;
            if *count <= EXAMPLES_MAX {
                world.log(format_args!("DISCREPANCY {discrepancy}"));
            }
            found.push(discrepancy);
        }
        if parameters
            .fault
            .is_some_and(|fault| found.iter().any(|discrepancy| discrepancy.contains(fault.symptom())))
        {
            break;
        }
    }
    println!("discrepancies: {counts_by_kind:#?}");
    world.site.stop();
    found
}

fn play_day(world: &mut World, day: u64, remaining: &mut Vec<Action>) {
    for hour in HOURS {
        world.advance_to(day * DAY + hour);
        if remaining.is_empty() {
            remaining.extend_from_slice(ACTIONS);
        }
        let action = remaining.swap_remove(world.rng.below(remaining.len() as u64) as usize);
        world.perform(action);
        if hour == HOURS[1] {
            world.perform(WEEKLY_ACTIONS[day as usize % WEEKLY_ACTIONS.len()]);
        }
    }
    nightly::export(world);
}

fn wind_down(world: &mut World, first_day: u64) {
    world.perform(campaigns::cancel_all);
    for day in first_day..first_day + WIND_DOWN_DAYS {
        HOURS.into_iter().for_each(|hour| world.advance_to(day * DAY + hour));
        if day.is_multiple_of(3) {
            world.site.catch_up();
        }
    }
    world.site.catch_up();
}

fn setting(name: &str, default: u64) -> u64 {
    let name = format!("RAPPORT_YEAR_{name}");
    let parse = |text: String| text.parse().unwrap_or_else(|_| panic!("{name} must be a whole number"));
    std::env::var(&name).map_or(default, parse)
}
