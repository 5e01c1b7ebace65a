//! The day on which a contract's holder gives up the plan. Exports also have the ends of trials, minimum terms and billing periods, and
//! under such an end a subscriber would hold nothing, and be offered their own plan.

use crate::recipes::setup::Inputs;
use crate::recipes::setup::questions::{CHOICES_MAX, Choice, NO_COLUMN, Question, SetupError, Topic};
use node_tables::export::{Export, Role};
use node_tables::proposal::{ProposedMapping, SKIP, holds_times};

const END: &str = "ended_at";

/// Maps the column that the user has named, if any.
pub(crate) fn apply_answer(
    inputs: &Inputs,
    export: &Export,
    mapping: &mut ProposedMapping,
) -> Result<(), SetupError> {
    if !inputs.answers.has(Topic::EndColumn) {
        return Ok(());
    }
    let answered = inputs
        .answers
        .columns(Topic::EndColumn, export.columns())
        .map_err(SetupError::of(Role::Purchases))?;

    mapping.column_of(END).into_iter().for_each(|index| mapping.rules[index] = serde_json::Value::Null);
    mapping.settings.retain(|(key, _)| *key != "ends");
    if let Some(index) = answered.last() {
        mapping.assign(*index, END);
        mapping.settings.push(("ends", "complete".into()));
    }
    mapping.mark_excel_days(export);
    Ok(())
}

/// Asks if the ends contradict the statuses, or leave most buyers without a plan. `counts` are the sampled buyers without one, and all.
pub(crate) fn check(
    inputs: &Inputs,
    (export, mapping): (&Export, &ProposedMapping),
    [lapsed_count, buyer_count]: [usize; 2],
) -> Result<(), SetupError> {
    let names = export.columns();
    let Some(end) = mapping.column_of(END) else { return Ok(()) };
    let is_confirmed =
        inputs.answers.about(Topic::EndColumn).any(|name| name.to_lowercase() == names[end].to_lowercase());
    let is_doubtful =
        2 * lapsed_count > buyer_count || mapping.warn_of_passed_ends(export, inputs.now).is_some();
    if is_confirmed || !is_doubtful {
        return Ok(());
    }
    if inputs.answers.has(Topic::EndColumn) {
        let problem = format!(
            "column {} is mapped as the end, unlike in your answer; change one of the two",
            names[end]
        );
        return Err(SetupError::new(Role::Purchases, problem));
    }

    let others =
        (0..names.len()).filter(|index| mapping.choice(*index) == SKIP && holds_times(export, *index));
    let columns = [end].into_iter().chain(others).take(CHOICES_MAX);
    let mut choices =
        Vec::from_iter(columns.map(|index| Choice::new(&names[index], Topic::EndColumn, &names[index])));
    choices.push(Choice::new(
        "none: a customer keeps a plan until they start another",
        Topic::EndColumn,
        NO_COLUMN,
    ));
    Err(SetupError::Open(Question {
        role: Role::Purchases,
        text: format!(
            "by column {}, {lapsed_count} of {buyer_count} sampled subscribers hold no plan today, and would be offered their last one. \
            Which column has the day on which a customer gives up the plan?",
            names[end]
        ),
        choices,
        allows_several: false,
    }))
}
