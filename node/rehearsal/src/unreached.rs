//! Finds the journeys that have reached nobody, and the first thing that has stopped each.

use crate::report::{ConditionShare, Measure, Unreached};
use crate::tables::reason_label;
use crate::tally::{Tally, journey_programme};
use engine::forecast::entry_conditions::{ConditionCount, EntryConditions};
use node_api::code_labels;
use node_simulator::playback::{Playback, Sample};
use playbook::journeys::Action;
use playbook::rules::Verdict;
use playbook::{Journey, Playbook};

pub fn find(playbook: &Playbook, sample: &Sample, playback: &Playback<'_>, tally: &Tally) -> Vec<Unreached> {
    let unreached = |journey: &Journey| {
        let entry = playback.entry_conditions(&journey.id);
        let reason = match entry {
            Some(entry) => why_nobody_entered(journey, entry, playbook, sample, tally),
            None => why_nothing_was_sent(journey, playbook, tally)?,
        };

        let evaluated = entry.into_iter().filter(|entry| entry.evaluations > 0);
        let conditions = evaluated.flat_map(|entry| {
            entry.conditions.iter().map(|count| ConditionShare {
                condition: count.condition.text.clone(),
                met: count.met as f64 / entry.evaluations as f64,
            })
        });
        Some(Unreached { journey: journey.id.clone(), reason, conditions: conditions.collect() })
    };
    playbook
        .journeys
        .iter()
        .filter(|journey| !journey.is_archived)
        .filter_map(|journey| unreached(journey))
        .collect()
}

/// The rule comes first: customers whose tags it may not read are refused even if nobody could meet it.
fn why_nobody_entered(
    journey: &Journey,
    entry: &EntryConditions,
    playbook: &Playbook,
    sample: &Sample,
    tally: &Tally,
) -> String {
    let rarest = entry.conditions.iter().min_by_key(|count| count.met);
    if let Some(rarest) = rarest.filter(|_| entry.evaluations > 0 && entry.held == 0) {
        return match rarest.met {
            0 => never_met(rarest),
            _ => format!("its conditions never held together; the rarest is `{}`", rarest.condition.text),
        };
    }
    if let Some(reason) = main_reason(journey, Measure::MissedEntries, playbook, tally) {
        return format!("every entry was missed, most as {reason}");
    }
    if let Some((code, _)) = entry.refusals.iter().max_by_key(|(_, count)| **count) {
        return format!("every entry was refused, most as {code} ({})", code_labels::missed_entry(code));
    }

    match &journey.entry.on {
        Some(kind) if !sample.event_types.contains_key(&**kind) => {
            format!("it starts on the event {kind}, which the files do not have")
        }
        _ if journey.use_case.is_some() && entry.held > 0 => {
            "the rollout of its use case has nobody who could enter".to_owned()
        }
        Some(kind) => format!("it starts on the event {kind}, which nobody had in these days"),
        None if journey.entry.daily_minute.is_some() => {
            "a journey of its group always took precedence".to_owned()
        }
        None if journey.entry.when.is_none() => "only a campaign starts it".to_owned(),
        None => "it starts when a change of a tag makes its rule true, and none did in these days".to_owned(),
    }
}

fn never_met(count: &ConditionCount) -> String {
    let example = match &count.example {
        Some(Verdict::Fail { actual, .. }) if !actual.is_empty() => format!("; for example, {actual}"),
        Some(Verdict::Missing { name }) => format!("; {name} is missing"),
        _ => String::new(),
    };
    format!("`{}` never held{example}", count.condition.text)
}

/// `None` for a journey that has sent something, or has nothing to send.
fn why_nothing_was_sent(journey: &Journey, playbook: &Playbook, tally: &Tally) -> Option<String> {
    let is_outbound =
        |action: &Action| matches!(action, Action::Offer(_) | Action::Message(_) | Action::Order(_));
    let has_any = |measure| tally.sum(&journey_programme(&journey.id), measure) > 0.0;
    if has_any(Measure::Texts)
        || has_any(Measure::Rewards)
        || !journey.steps.iter().any(|step| is_outbound(&step.action))
    {
        return None;
    }

    for measure in [Measure::WithheldTexts, Measure::AbandonedTexts, Measure::RefusedRewards] {
        if let Some(reason) = main_reason(journey, measure, playbook, tally) {
            return Some(format!("it has only {}, most as {reason}", measure.label().to_lowercase()));
        }
    }
    let last = journey.steps.iter().rfind(|step| tally.has_visited(journey, step))?;
    Some(match &last.action {
        Action::Offer(step) if step.send.is_none() => {
            format!("its step {} waits for a decision request, and a rehearsal has none", last.id)
        }
        _ => format!("nobody got beyond its step {}", last.id),
    })
}

/// The most frequent reason code with its label, and the offers' rules that it stands for.
fn main_reason(journey: &Journey, measure: Measure, playbook: &Playbook, tally: &Tally) -> Option<String> {
    let programme = journey_programme(&journey.id);
    let counts =
        tally.parts(Some(&programme), measure).map(|(code, amounts)| (code, amounts.values().sum::<f64>()));
    let (code, _) =
        counts.filter(|(_, count)| *count > 0.0).max_by(|left, right| left.1.total_cmp(&right.1))?;

    let mut reason = format!("{code} ({})", reason_label(measure, code));
    for step in journey.steps.iter().filter(|step| tally.has_visited(journey, step)) {
        let Action::Offer(step) = &step.action else { continue };
        let Some(offer) = playbook.offer(&step.offer) else { continue };
        let rules = [
            ("not_eligible", &offer.eligible),
            ("not_applicable", &offer.applicable),
            ("not_suitable", &offer.suitable),
        ];
        let failed =
            rules.into_iter().filter(|(rule_code, _)| [*rule_code, "missing_tag"].contains(&&**code));
        for rule in failed.filter_map(|(_, rule)| rule.as_ref()) {
            reason += &format!("; offer {} needs `{}`", offer.id, rule.text());
        }
    }
    Some(reason)
}
