//! `rapport learning history`: has the cluster learn from past purchases and responses, waits for the model and prints its report.

use crate::clock::Stopwatch;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Show, Table, format_count, format_percent};
use clap::Args;
use indicatif::ProgressBar;
use node_api::learning_history::ServedAnswer;
use node_api::learning_history::{
    ClearedHistoryAnswer, HistoryModelAnswer, HistoryRunAnswer, HistoryRunRequest, HistoryRunState,
    LeakingTagAnswer,
};
use playbook::base::day::TimeZone;
use std::thread::sleep;
use std::time::Duration;

const PATH: &str = "/v1/learning/history";
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A run that is slower continues without the command.
const WAIT_MAX: Duration = Duration::from_secs(3_600);
const CLEAR_WAIT_MAX: Duration = Duration::from_secs(120);

/// `rapport learning history`.
#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// Only report; change neither the model nor the weekly repetition
    #[arg(long)]
    dry_run: bool,
    /// Learn from this attribute although it seems to follow from a response or a purchase; may be repeated
    #[arg(long, value_name = "TAG")]
    keep_tag: Vec<String>,
    /// Remove the model, and stop learning it weekly; the purchases stay
    #[arg(long, conflicts_with_all = ["dry_run", "keep_tag"])]
    clear: bool,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: &HistoryArgs) -> Result<(), Failure> {
    if args.clear {
        return clear(&args.call);
    }

    let (client, format) = args.call.client_and_format();
    let request = HistoryRunRequest { dry_run: Some(args.dry_run), keep_tags: Some(args.keep_tag.clone()) };
    let started = client.post::<HistoryRunAnswer>(PATH, &request)?;

    let stopwatch = Stopwatch::start();
    let bar = ProgressBar::new_spinner();
    let finished = loop {
        let response = client.get::<HistoryRunAnswer>(PATH)?;
        if response.run != started.run {
            return Err(Failure::Failed(
                "another run has replaced this one; see `rapport learning show`".into(),
            ));
        }
        if matches!(response.state, HistoryRunState::Done | HistoryRunState::Failed) {
            break response;
        }
        if stopwatch.elapsed() >= WAIT_MAX {
            let detail = "the run has not ended after an hour, and continues; check the jobs `learning_history` and \
                `learner` with `rapport job list`";
            return Err(Failure::Failed(detail.into()));
        }
        bar.set_message(format!("learning; {} customers read", format_count(response.scanned)));
        bar.tick();
        sleep(POLL_INTERVAL);
    };
    bar.finish_and_clear();

    let Some(report) = &finished.report else {
        return Err(Failure::Failed(format!("no model was learned: {}", finished.detail.show())));
    };
    let result = if finished.dry_run {
        "Dry run: nothing was changed.".to_owned()
    } else {
        format!("The model is in use. It is learned again every week, next at {}.", finished.next_at.show())
    };
    finished.print(format, &format!("{}\n{result}", render(report)));
    Ok(())
}

fn clear(call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let stopwatch = Stopwatch::start();
    while stopwatch.elapsed() < CLEAR_WAIT_MAX {
        let response = client.delete::<ClearedHistoryAnswer>(PATH)?;
        if !response.in_use {
            response.print(
                format,
                &"No model from history is in use. `rapport learning history` learns a new one.",
            );
            return Ok(());
        }
        sleep(POLL_INTERVAL);
    }
    Err(Failure::Failed(
        "the model will be removed, but is still in use; check the job `learner` with `rapport job list`"
            .into(),
    ))
}

fn render_served(served: &ServedAnswer) -> String {
    let mut table =
        Table::new(&["served by", "first place>", "its revenue>", "all 13>", "their revenue>"]).indented(2);
    for (method, list) in [("the model", served.model), ("best sellers", served.best_sellers)] {
        let [first, all] = [list.first_revenue, list.all_revenue].map(|revenue| format!("{revenue:.2}"));
        table.row([
            method.to_owned(),
            format_percent(list.hits.first),
            first,
            format_percent(list.hits.all),
            all,
        ]);
    }
    let heading = "What those customers would have got, with the playbook's values, `replaces` and `family_max`. Revenue is per customer:";
    [vec![format!("{heading}\n{table}")], served.remarks()].concat().join("\n")
}

pub fn render(report: &HistoryModelAnswer) -> String {
    let [customers, purchases, responses, offers] =
        [report.customers, report.purchases, report.responses, report.offers].map(format_count);
    let mut lines = vec![format!(
        "Learned from the history of {customers} customers at {}: {purchases} purchases and {responses} imported \
         responses.\n{offers} offers have a history, and {} have weights of their own.",
        report.learned_at.show(),
        format_count(report.offers_with_weights),
    )];

    if let Some(at) = report.newest_purchase_at {
        lines.push(format!("The newest reported purchase was made on {}.", at.0.local_date(&TimeZone::UTC)));
    }

    if let Some(held_out) = &report.held_out {
        let mut table = Table::new(&["recommended by", "first place>", "all 13>"]).indented(2);
        for (method, hits) in [("the model", held_out.model), ("recent popularity", held_out.popularity)] {
            table.row([method.to_owned(), format_percent(hits.first), format_percent(hits.all)]);
        }
        lines.push(format!(
            "Recommendations that were then bought, by {} customers in the latest {} days, which were held out:\n{table}",
            format_count(held_out.customers),
            held_out.days,
        ));
        lines.extend(held_out.served.as_ref().map(render_served));
    }
    if report.uses_popularity {
        lines.push("Recent popularity is used, because it predicted purchases better than the model.".into());
    }
    if let Some(lead) = report.lost_lead {
        lines.push(format!(
            "The previous model led popularity by {} of first places, and this one has lost over half of that.",
            format_percent(lead),
        ));
    }
    if let Some(auc) = report.response_auc {
        lines.push(format!("Held-out responses are predicted with an AUC of {auc:.3}; 0.5 is chance."));
    }
    for LeakingTagAnswer { tag, auc } in &report.left_out {
        lines.push(format!(
            "Left out: {tag} alone reaches an AUC of {auc:.3}, so it probably records the response. If it was known \
             beforehand, add --keep-tag {tag}.",
            tag = tag.show(),
        ));
    }
    for found in &report.ownership_tags {
        lines.push(format!(
            "Left out: {tag} follows from owning {product}. If it was known before the purchase, add --keep-tag {tag}.",
            product = found.product.show(),
            tag = found.tag.show(),
        ));
    }
    for found in &report.purchase_age_tags {
        lines.push(format!(
            "Left out for {} of the offers, such as {}: {tag} follows the time since their purchase. If a purchase does not \
             change it, add --keep-tag {tag}.",
            format_count(found.offers),
            found.product.show(),
            tag = found.tag.show(),
        ));
    }

    if !report.first_places.is_empty() {
        let mut table = Table::new(&["offer", "now>", "with this model>"]).indented(2);
        for shift in &report.first_places {
            table.row([shift.offer.show(), format_percent(shift.before), format_percent(shift.after)]);
        }
        lines.push(format!("The offers that would gain or lose the most first places:\n{table}"));
    }
    lines.join("\n") + "\n"
}
