//! Months of an operator's life, played through the public API on nodes with a test clock.
//!
//! [`customers`], [`marketers`], [`campaigns`], [`operations`] and [`protocols`] act on one [`World`]. The [`gateway`] enters what it receives in the
//! [`books`], which use no product code. After every day the [`audit`] compares them with each place that shows a figure.
//!
//! A seed fixes the actions, but not the order in which nodes work, so no check depends on who gets the last unit of a stock.
//! To add a feature, add its action to [`ACTIONS`], its effect to the books, and its figures to the audit.

mod world;
mod site;
mod books;
mod gateway;
mod customers;
mod marketers;
mod campaigns;
mod operations;
mod protocols;
mod audit;

use world::{DAY, World};

type Action = fn(&mut World);

/// One is drawn at each of [`HOURS`], without replacement, so that every seed plays all of them every two weeks or sooner.
const ACTIONS: &[Action] = &[
    campaigns::launch_once,
    campaigns::launch_once,
    campaigns::launch_with_budget,
    campaigns::launch_draft_and_raise_budget,
    campaigns::launch_recurring,
    campaigns::launch_into_outage,
    campaigns::pause,
    campaigns::cancel,
    campaigns::reuse_name,
    marketers::edit_offer_together,
    marketers::archive_offer,
    marketers::publish_and_roll_back,
    marketers::edit_audience,
    marketers::edit_journey,
    marketers::restart_experiment,
    operations::throttle_gateway,
    operations::break_gateway,
    operations::pause_sending,
    operations::restart_node,
    operations::replace_register,
    operations::replace_list,
    operations::import_cohorts,
    operations::drop_purchase_file,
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
    customers::get_bills,
    customers::reply_stop,
    customers::withdraw_consent,
    customers::unsubscribe,
    customers::merge,
    customers::merge,
    customers::request_erasure,
    customers::erase,
];

/// The hours (UTC) at which the clock stops. Only the last is in the tenant's quiet hours, in summer and in winter.
const HOURS: [u64; 3] = [8, 14, QUIET_HOUR];
const QUIET_HOUR: u64 = 21;
const CUSTOMERS: usize = 300;

#[test]
#[ignore = "needs npm, pip3"]
fn sixty_days_agree_with_the_books() {
    play(setting("SEED", 1), setting("DAYS", 60), setting("NODES", 1));
}

#[test]
#[ignore = "needs npm, pip3, --long"]
fn four_years_on_one_node_agree_with_the_books() {
    (1..=4).for_each(|offset| play(setting("SEED", 1) + offset, setting("DAYS", 365), 1));
}

#[test]
#[ignore = "needs npm, pip3, --long"]
fn a_year_on_three_nodes_agrees_with_the_books() {
    play(setting("SEED", 1), setting("DAYS", 365), 3);
}

fn play(seed: u64, days: u64, nodes: u64) {
    let replay = format!(
        "RAPPORT_YEAR_SEED={seed} RAPPORT_YEAR_DAYS={days} RAPPORT_YEAR_NODES={nodes} ./tests/run --test it year::sixty"
    );
    println!("{replay}");
    let mut world = World::start(seed, nodes as usize);
    marketers::publish_first(&mut world);
    customers::register(&mut world, CUSTOMERS);
    operations::replace_list(&mut world);
    let mut remaining = Vec::new();
    let mut audit = audit::Audit::default();
    let mut failed_days = 0;
    for day in 0..days {
        for hour in HOURS {
            world.advance_to(day * DAY + hour);
            if remaining.is_empty() {
                remaining = ACTIONS.to_vec();
            }
            let action = remaining.swap_remove(world.rng.below(remaining.len() as u64) as usize);
            world.perform(action);
        }
        audit.close_day(&world);
        let found = world.discrepancies.take();
        found.iter().for_each(|discrepancy| world.log(format_args!("DISCREPANCY {discrepancy}")));
        failed_days += u64::from(!found.is_empty());
        if failed_days >= setting("FAILED_DAYS", 1) {
            break;
        }
    }
    assert!(failed_days == 0, "the output lists the actions and discrepancies. Replay: {replay}");
    audit::summarise(&world);
    world.site.stop();
}

fn setting(name: &str, default: u64) -> u64 {
    let name = format!("RAPPORT_YEAR_{name}");
    let parse = |text: String| text.parse().unwrap_or_else(|_| panic!("{name} must be a whole number"));
    std::env::var(&name).map_or(default, parse)
}
