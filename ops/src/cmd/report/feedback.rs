//! `rapport report feedback`: which recommendations agents followed or dismissed.

use super::PrintArgs;
use crate::error::Failure;
use crate::output::{Show, Table, format_count, format_percent};
use clap::Args;
use node_api::report::{KpisAnswer, KpisQuery};
use serde_json::json;

/// `rapport report feedback`.
#[derive(Debug, Args)]
pub struct FeedbackArgs {
    /// The first day [default: 29 days before the last]
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// The last day [default: today]
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    #[command(flatten)]
    print: PrintArgs,
}

impl FeedbackArgs {
    /// Shows the feedback by offer and reason.
    pub fn run(&self) -> Result<(), Failure> {
        let query = KpisQuery { from: self.from.clone(), to: self.to.clone(), by: None, of: None };
        let kpis = self.print.call.client().query::<KpisAnswer>("/v1/kpis", &query)?;
        let mut table = Table::new(&["offer", "followed>", "dismissed>", "share followed>", "reasons"]);
        let mut csv = vec![json!(["offer", "action", "reason", "count"])];
        for (offer, feedback) in &kpis.feedback {
            let reasons =
                feedback.reasons.iter().map(|(reason, count)| format!("{reason} {}", format_count(*count)));
            let followed = format_count(feedback.followed);
            let dismissed = format_count(feedback.dismissed);
            table.row([
                offer.show(),
                followed,
                dismissed,
                format_percent(feedback.follow_rate.rate),
                Vec::from_iter(reasons).join(", "),
            ]);
            csv.push(json!([offer, "followed", null, feedback.followed]));
            csv.extend(
                feedback.reasons.iter().map(|(reason, count)| json!([offer, "dismissed", reason, count])),
            );
        }
        let body = table.or_if_empty("No agent gave feedback.");
        let json = json!({"from": kpis.from, "to": kpis.to, "feedback": kpis.feedback});
        self.print.print(&json, &format!("{} to {}\n\n{body}", kpis.from, kpis.to), &csv);
        Ok(())
    }
}
