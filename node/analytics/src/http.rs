//! The routes of this crate, and their handlers.

mod attention;
pub mod backtest;
mod diagnoses;
mod journey_messages;
pub mod learning;
pub mod reports;
mod stages;
pub mod what_if;

use node_web::limits::Limits;
use node_web::route;
use node_web::routes::Route;

pub(crate) const ROUTES: &[Route] = &[
    route!(Get, "/v1/learning", "showLearning", Report, learning::show)
        .summary(
            "Show what was learned from responses: configured priors, outcome counts and effective priors.",
        )
        .errors(&[400, 404, 422]),
    route!(Get, "/v1/learning/models", "listModels", Report, learning::cards::list)
        .summary("List model cards: each model's features, age, quality and whether it is in use.")
        .errors(&[503]),
    route!(Post, "/v1/learning/models", "importModel", Draft, learning::import::import)
        .summary(
            "Import a LightGBM or XGBoost model into the active playbook, as a tag or as an offer's \
             propensity. Requires the right to publish, except for a dry run.",
        )
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Get, "/v1/learning/models/{id}", "getModel", Report, learning::cards::show)
        .summary("Get one model card.")
        .errors(&[400, 404, 503]),
    route!(Post, "/v1/learning/history", "learnFromHistory", Publish, learning::history::start)
        .summary(
            "Start learning from past purchases and imported responses, now and weekly. Returns immediately.",
        )
        .errors(&[400, 409, 413, 422, 503]),
    route!(Delete, "/v1/learning/history", "clearHistoryModel", Publish, learning::history::clear)
        .summary("Remove the model that was learned from history, and stop learning it weekly.")
        .errors(&[409, 503]),
    route!(Get, "/v1/learning/history", "showHistoryRun", Report, learning::history::show)
        .summary("Get the progress and report of the latest run that learns from history.")
        .errors(&[404, 503]),
    route!(Get, "/v1/learning/predictions", "listPredictions", Report, learning::predictions::list)
        .summary("List the models that predict an outcome: their checks, their inputs and how their scores came true.")
        .errors(&[503]),
    route!(Post, "/v1/learning/predictions", "trainPredictions", Publish, learning::predictions::train)
        .summary("Start training those models from the stored rows, and publish better trees. Returns immediately.")
        .errors(&[400, 404, 413, 503]),
    route!(Get, "/v1/learning/showings", "listShowings", Facts, learning::impressions::list)
        .summary("List impressions (top recommendations) with their features at decision time. Paginated.")
        .errors(&[400, 410, 503]),
    route!(Post, "/v1/learning/alike", "findAlike", Count, learning::lookalikes::find)
        .summary(
            "Find a lookalike audience for a segment or a list: a rule, its size and the overlap. Samples \
             for one second.",
        )
        .errors(&[400, 413, 422, 503]),
    route!(Post, "/v1/audiences/discoveries", "discoverAudiences", Count, learning::discoveries::discover)
        .unless(learning::discoveries::is_path_taken)
        .summary(
            "Find up to eight micro-segments in which an offer's buyers or underserved customers are \
             frequent: their rules, sizes and lifts. Samples for up to ten seconds.",
        )
        .errors(&[400, 404, 413, 422, 429, 503]),
    route!(Get, "/v1/reports/{kind}/{id}", "reportResults", Report, reports::report)
        .summary(
            "Get the results of a use_case, offer, campaign, journey or experiment, against its control \
             group or between its arms.",
        )
        .errors(&[400, 404]),
    route!(Get, "/v1/journeys/{journey}/messages", "showJourneyMessages", Report, journey_messages::show)
        .summary("Get the messages of each step of a journey: withheld, waiting, sent and not sent.")
        .errors(&[400, 404, 503]),
    route!(Get, "/v1/kpis", "showKpis", Report, reports::kpis)
        .summary("Get KPIs over time: decisions, clicks, acceptances, outcomes and exclusion reasons.")
        .errors(&[400, 403]),
    route!(Get, "/v1/overview", "showOverview", Report, reports::overview)
        .summary(
            "The whole programme in a calendar period and the one before: net incremental value, churn \
             avoided, acceptance, cost and opt-outs.",
        )
        .errors(&[400]),
    route!(Get, "/v1/proposals/{partner}/leads", "showPartnerLeads", SeeProposals, reports::partner_leads)
        .summary("A partner's leads of the last 30 days by offer, rounded so that they identify nobody.")
        .errors(&[400, 403]),
    route!(Get, "/v1/attention", "showAttention", Report, attention::list)
        .partial()
        .summary("List falls and losses, programmes that send almost nothing, and failing orders.")
        .errors(&[503]),
    route!(Post, "/v1/attention/dismissals", "dismissAttention", Draft, attention::dismiss)
        .partial()
        .summary("Dismiss an item that needs attention, with a reason, if it is still listed. Returns the list.")
        .errors(&[400, 409, 413, 503]),
    route!(Post, "/v1/diagnoses", "beginDiagnosis", Report, diagnoses::start)
        .summary("Start finding out why an offer's impressions or sales fell. Returns immediately.")
        .errors(&[400, 404, 409, 413, 503]),
    route!(Get, "/v1/diagnoses/{id}", "showDiagnosis", Report, diagnoses::show)
        .summary("Get a diagnosis: what moved, and its causes with what each has cost.")
        .errors(&[400, 404]),
    route!(Get, "/v1/stages", "showStages", Report, stages::show)
        .summary("Get the size of each stage of the life cycle by month, and the moves between stages.")
        .errors(&[400, 403, 503]),
    route!(Get, "/v1/leads", "showLeads", Report, reports::leads)
        .summary("Get the amounts that partners owe for accepted offers, by day, partner and offer.")
        .errors(&[400]),
    route!(Post, "/v1/backtests", "beginBacktest", Draft, backtest::start)
        .limits(Limits::PLAYBOOK_FILES)
        .summary(
            "Start a backtest, which replays logged decisions under another playbook. Returns immediately.",
        )
        .errors(&[400, 409, 413, 422, 503]),
    route!(Get, "/v1/backtests/{id}", "showBacktest", Report, backtest::show)
        .summary("Get a backtest's progress and results.")
        .errors(&[400, 404]),
    route!(Post, "/v1/what-ifs", "beginWhatIf", Draft, what_if::create)
        .summary(
            "Compare edits with the active playbook on customers and logged decisions, in the background.",
        )
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Get, "/v1/what-ifs/{id}", "showWhatIf", Draft, what_if::show)
        .summary("Get the progress and results of a what-if that the caller started.")
        .errors(&[400, 404]),
    route!(Delete, "/v1/what-ifs/{id}", "stopWhatIf", Draft, what_if::stop)
        .summary("Cancel a what-if.")
        .errors(&[400, 404]),
];
