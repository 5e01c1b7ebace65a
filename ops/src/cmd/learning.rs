//! `rapport learning`: inspects, imports and trains models.

mod cards;
mod history;
mod import;
pub mod predict;
mod ubjson;
mod train;

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, format_percent, print, print_json};
use clap::Subcommand;
use node_api::learning::{LearnedModelAnswer, LearnedPriorAnswer, LearningAnswer, LearningQuery};
use node_api::prediction::PredictionsAnswer;

/// `rapport learning`.
#[derive(Debug, Subcommand)]
pub enum LearningCommand {
    /// Show the models, and for each offer and channel the configured prior, the responses and the current
    /// prior
    Show {
        /// Only this offer
        #[arg(long, value_name = "ID")]
        offer: Option<String>,
        /// Maximum number of offer and channel pairs
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=10_000))]
        limit: u16,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Learn from past purchases and imported responses, now and every week
    History(history::HistoryArgs),
    /// Train the models that predict an outcome, such as lapse or spend: from history files, or from the node's stored rows
    #[command(after_help = predict::PREDICT_HELP)]
    Predict(predict::PredictArgs),
    /// Import a LightGBM or XGBoost model into the active playbook, as a tag or as an offer's propensity
    Import(import::ImportModelArgs),
    /// Train a policy offline from a log of steps (reinforcement learning), as the central policy does; needs
    /// no node
    #[command(name = "train-policy", after_help = train::TRAIN_HELP)]
    Train(train::TrainArgs),
}

pub fn run(command: &LearningCommand) -> Result<(), Failure> {
    match command {
        LearningCommand::Show { offer, limit, call } => show(offer.as_deref(), *limit, call),
        LearningCommand::History(args) => history::run(args),
        LearningCommand::Predict(args) => predict::run(args),
        LearningCommand::Import(args) => import::run(args),
        LearningCommand::Train(args) => train::run(args),
    }
}

fn show(offer: Option<&str>, limit: u16, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let query = LearningQuery { offer: offer.map(str::to_owned), channel: None, limit: Some(limit.into()) };
    let learned = client.query::<LearningAnswer>("/v1/learning", &query)?;
    match format {
        OutputFormat::Json => print_json(&learned.json()),
        OutputFormat::Text => {
            print(&render(&learned));
            print(&cards::render(&*client.get("/v1/learning/models")?));
            let predictions = client.get::<PredictionsAnswer>(predict::PATH)?;
            if !predictions.predictions.is_empty() {
                print(&predict::render(&predictions));
            }
        }
    }
    Ok(())
}

fn render(learned: &LearningAnswer) -> String {
    let header = if learned.enabled {
        format!("priors are updated from responses, strength {}", learned.strength.show())
    } else {
        "priors are fixed as configured".to_owned()
    };
    let mut table =
        Table::new(&["offer", "channel", "shown>", "clicked>", "accepted>", "prior>", "learned>"]);
    for LearnedPriorAnswer { offer, channel, prior, shown, clicked, accepted, learned } in &learned.items {
        let [prior, learned] = [*prior, *learned].map(format_percent);
        table.push(&[offer, channel, shown, clicked, accepted, &prior, &learned]);
    }
    let more = if learned.truncated { "\n\nThere are more; raise --limit." } else { "" };
    let mut model = describe_model(&learned.model);
    model.extend(learned.history.iter().map(history::render));
    format!(
        "{header}; {} impressions counted, {} of them accepted; {} updates not used yet\n{model}\n{table}{more}",
        learned.impressions, learned.accepted, learned.waiting,
    )
}

fn describe_model(model: &LearnedModelAnswer) -> String {
    let scorer = match &*model.decides {
        "interactions" => "The learned model decides".to_owned(),
        "bayes" => "Priors and affinities decide".to_owned(),
        tier => format!("The learned model `{tier}` decides"),
    };
    let mut text = format!("{scorer}: {}\n", model.why);
    if model.table.is_some() {
        let reads = &model.reads;
        text += &format!(
            "It was trained on {} outcomes at {}, and reads {}\n",
            model.learned_from,
            model.learned_at.map(|at| at.0.to_string()).show(),
            if reads.is_empty() { "no tags".to_owned() } else { reads.join(", ") },
        );
    }
    if let Some(offer) = &model.best_for_all {
        text += &format!(
            "A top recommendation yields {:.3} on average; {offer} for everybody would yield {:.3}\n",
            model.reward,
            model.best_for_all_reward.unwrap_or_default(),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::json;

    #[test]
    fn priors_are_shown_with_their_response_counts() {
        let learned = json!({
            "enabled": true, "strength": 200.0, "evidence": "ab", "impressions": 100, "accepted": 10, "waiting": 3, "truncated": false,
            "model": {"decides": "interactions", "why": "the playbook says so", "table": "cd",
                      "learned_at": "2026-01-01T00:00:00Z", "learned_from": 120, "reads": ["age", "plan"],
                      "reward": 0.25, "best_for_all": "data-xl", "best_for_all_reward": 0.2},
            "items": [{"offer": "data-xl", "channel": "app", "prior": 0.03, "shown": 100, "clicked": 20,
                       "accepted": 10, "learned": 0.0533333}],
        });
        let expected = "priors are updated from responses, strength 200; 100 impressions counted, 10 of them accepted; 3 updates not used yet\n\
            The learned model decides: the playbook says so\n\
            It was trained on 120 outcomes at 2026-01-01T00:00:00Z, and reads age, plan\n\
            A top recommendation yields 0.250 on average; data-xl for everybody would yield 0.200\n\n\
            offer    channel  shown  clicked  accepted   prior  learned\n\
            data-xl  app        100       20        10  3.00 %   5.33 %";
        assert_eq!(render(&fixture(learned)), expected);
    }
}
