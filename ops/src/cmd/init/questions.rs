//! Asks on a terminal what the files leave open. A script gets an error with the flags for each answer.

use super::{InitArgs, shell_argument};
use crate::error::Failure;
use crate::output::{Show, print_status, shell_quote};
use clap::Args;
use node_playbooks::recipes::setup::Inputs;
use node_playbooks::recipes::setup::questions::{Answer, Choice, Question, Topic};
use std::io::{IsTerminal, stderr, stdin};

/// How often an answer may be mistyped.
const ATTEMPTS_MAX: usize = 3;

#[derive(Debug, Args)]
#[command(next_help_heading = "What the files may leave open")]
pub struct AnswerArgs {
    /// The products are no plans: they are held together or bought again, as bundles are
    #[arg(long)]
    no_plans: bool,
    /// The products of this category are plans. Repeat it for further ones
    #[arg(long, value_name = "NAME")]
    plan_category: Vec<String>,
    /// The customers' column with the plan that each holds, or `none`
    #[arg(long, value_name = "COLUMN")]
    plan_column: Vec<String>,
    /// The plans' column with their price
    #[arg(long, value_name = "COLUMN")]
    price_column: Option<String>,
    /// What the plans' prices pay for: day, week, month, year or 28d. ID=PERIOD says it of one plan [default: month]
    #[arg(long, value_name = "PERIOD")]
    period: Vec<String>,
    /// The plans' column that says what each price pays for
    #[arg(long, value_name = "COLUMN")]
    period_column: Option<String>,
    /// The purchases' column with the day on which a customer gives up a plan, or `none`
    #[arg(long, value_name = "COLUMN")]
    end_column: Option<String>,
    /// This column of the purchases refers to another file, although its numbers could match by chance
    #[arg(long, value_name = "COLUMN")]
    link: Vec<String>,
}

impl AnswerArgs {
    pub fn to_answers(&self) -> Vec<Answer> {
        let with_values = [
            (Topic::PlanCategory, &self.plan_category[..]),
            (Topic::PlanColumn, &self.plan_column),
            (Topic::PriceColumn, self.price_column.as_slice()),
            (Topic::Period, &self.period),
            (Topic::PeriodColumn, self.period_column.as_slice()),
            (Topic::EndColumn, self.end_column.as_slice()),
            (Topic::Link, &self.link),
        ];
        let answers = with_values
            .into_iter()
            .flat_map(|(topic, values)| values.iter().map(move |value| (topic, value.clone())));
        answers.chain(self.no_plans.then(|| (Topic::NoPlans, String::new()))).collect()
    }
}

pub fn is_interactive() -> bool {
    stdin().is_terminal() && stderr().is_terminal()
}

/// Such as ` --period month`.
pub fn to_flag((topic, value): &Answer) -> String {
    let separator = if value.starts_with('-') { "=" } else { " " };
    match value.as_str() {
        "" => format!(" --{}", topic.as_str()),
        value => format!(" --{}{separator}{}", topic.as_str(), shell_quote(value)),
    }
}

pub fn ask(args: &InitArgs, inputs: &Inputs, question: &Question) -> Result<Vec<Answer>, Failure> {
    let file = args.path_of(question.role).unwrap_or(&args.dir);
    let text = format!("{}: {}", file.display(), question.text.show());
    if !is_interactive() {
        let amount = if question.allows_several { "one or more" } else { "one" };
        let lines = question
            .choices
            .iter()
            .map(|choice| format!("\n\n  {}\n   {}", choice.label.show(), flags(args, inputs, choice)));
        return Err(Failure::Usage(format!(
            "{text} Add {amount} of these to the command:{}",
            String::from_iter(lines)
        )));
    }

    print_status(&text);
    for (choice, number) in question.choices.iter().zip(1..) {
        print_status(&format_args!("  {number}. {}", choice.label.show()));
    }
    for _ in 0..ATTEMPTS_MAX {
        print_status(&if question.allows_several {
            "Enter one number or several:"
        } else {
            "Enter a number:"
        });
        let line = stdin().lines().next().and_then(Result::ok).unwrap_or_default();
        let numbers = line.split([' ', ',']).filter(|number| !number.is_empty());
        let chosen: Option<Vec<&Choice>> = numbers
            .map(|number| question.choices.get(number.parse::<usize>().ok()?.checked_sub(1)?))
            .collect();

        if let Some(chosen) =
            chosen.filter(|chosen| chosen.len() == 1 || question.allows_several && !chosen.is_empty())
        {
            return Ok(chosen.into_iter().flat_map(|choice| choice.answers.clone()).collect());
        }
    }
    Err(Failure::Failed("nothing was written, because the question has no answer".to_owned()))
}

fn flags(args: &InitArgs, inputs: &Inputs, choice: &Choice) -> String {
    let flag = |answer: &Answer| match (answer.0, &args.products, &inputs.products) {
        (Topic::Plans, Some(path), Some(export)) => {
            let sheet = export
                .text
                .sheet
                .as_ref()
                .map(|sheet| format!(" --sheet {}", shell_quote(&format!("plans={sheet}"))));
            format!(" --plans {}{}", shell_argument(path), sheet.unwrap_or_default())
        }
        _ => to_flag(answer),
    };
    String::from_iter(choice.answers.iter().map(flag)).show()
}
