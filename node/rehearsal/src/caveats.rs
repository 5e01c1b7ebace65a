//! What a rehearsal does not know. Only what applies to this playbook and these files is listed.

use crate::Period;
use crate::report::Measure;
use crate::run::Run;
use node_console::standalone::{format_count, format_number};
use node_simulator::playback::Sample;
use playbook::addresses::AddressSource;
use playbook::base::day::Day;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::contact_rules::CapSubject;
use playbook::journeys::Action;
use playbook::orders::RESULT_EVENT;
use playbook::{Derived, Playbook, Tag};
use std::collections::BTreeSet;

pub const NOTICE: &str = "Nobody is persuaded: customers do what the files say, whatever they are sent, and nobody replies. \
    Rewards are what they would have earned anyway, and their past includes the effect of past campaigns.";

/// With fewer rewards in the sample, neither their cost nor the end of their budget is reliable.
const REWARDS_MIN: f64 = 30.0;
const LISTED_MAX: usize = 8;
/// An event type whose rows end this much earlier than the period may lack files.
const EARLY_END_DAYS: i32 = 2;

/// Why the figures may mislead, and what would help.
pub fn warnings(
    sample: &Sample,
    playbook: &Playbook,
    period: Period,
    run: &Run,
    other: Option<&Run>,
) -> Vec<String> {
    let zone = &playbook.tenant.zone;
    let mut warnings = Vec::new();
    let of_other = other.map(|other| (&other.rejected, "the other playbook's sample"));
    for (rejections, rows) in
        [(&sample.rejected, "the files"), (&run.rejected, "the sample")].into_iter().chain(of_other)
    {
        warnings.extend(rejections.iter().map(|(code, count, example)| {
            format!("Rows of {rows} rejected as {code}: {}, such as {example}", format_count(count))
        }));
    }

    let early_ends = sample.event_types.iter().filter_map(|(kind, span)| {
        let last = Day::from_timestamp(span.last, zone);
        (period.last.since(last) >= EARLY_END_DAYS).then(|| format!("{kind} on {last}"))
    });
    warnings.extend(with_list("Events end before the rehearsal does", early_ends));
    let unfilled = playbook.tags.values().filter(|tag| lacks_history(tag, sample, playbook, period.first));
    warnings.extend(with_list(
        "The files begin too late to fill these tags by the first day; add earlier files, or start later",
        unfilled.map(|tag| &tag.id),
    ));

    if sample.share < 1.0 {
        let is_rare = |count: f64| count > 0.0 && count < REWARDS_MIN;
        let programmes = BTreeSet::from_iter(run.tally.programmes());
        let rare = programmes.into_iter().filter(|id| is_rare(run.tally.sum(id, Measure::Rewards)));
        let advice = format!("The sample has fewer than {REWARDS_MIN} rewards of these; raise --sample");
        warnings.extend(with_list(&advice, rare));

        if !run.details.unreached.is_empty() {
            // The rule of three.
            let missed = format_count((3.0 / sample.share).ceil() as u64);
            warnings.push(format!(
                "A journey that reaches nobody in the sample may reach up to {missed} customers"
            ));
        }

        let caps = playbook.caps.iter().filter(|cap| cap.subject == CapSubject::OfferTotal);
        let small = caps.filter(|cap| is_rare(f64::from(cap.limit) * sample.share));
        let advice = format!("The sample's part of these total caps is under {REWARDS_MIN}; raise --sample");
        warnings.extend(with_list(&advice, small.map(|cap| &cap.id)));
    }
    warnings
}

pub fn assumed(sample: &Sample, playbook: &Playbook, period: Period) -> Vec<String> {
    let mut assumed = Vec::new();
    if !sample.has_consents {
        assumed.push("Everybody consents to everything; --consents reads the real consents".to_owned());
    }
    let has_made_up = |source| !matches!(source, AddressSource::Tag(_) if sample.has_tags);
    let channels = playbook.channels.iter().filter(|(_, channel)| channel.to.is_some_and(has_made_up));
    assumed.extend(with_list("Everybody has an address on these channels", channels.map(|(name, _)| name)));
    assumed.push(match period.delay_ms {
        0 => "Each event arrives at its own time; for nightly files, use --delay 1d".to_owned(),
        delay_ms => {
            format!("Each event arrives {} h after its time", format_number(delay_ms as f64 / HOUR_MS as f64))
        }
    });
    assumed.push("Gateways accept every text at once, and every order succeeds".to_owned());

    let filled = playbook.tags.values().filter(|tag| tag.coverage.is_some());
    assumed.extend(with_list(
        "These tags are filled from the files, whatever their `since`",
        filled.map(|tag| &tag.id),
    ));
    assumed
}

pub fn left_out(sample: &Sample, playbook: &Playbook) -> Vec<String> {
    let mut left_out = vec![
        "Campaign runs, decision requests and earlier contacts, with their use of caps and budgets"
            .to_owned(),
        "Learning: offers are ranked by their priors".to_owned(),
        "Imported purchases and aliases, pauses, and the gateways' rate limits".to_owned(),
    ];
    if !sample.has_tags {
        left_out.push("Imported tags; --customers reads them".to_owned());
    }

    let absent = playbook
        .events
        .keys()
        .filter(|kind| ***kind != *RESULT_EVENT && !sample.event_types.contains_key(&***kind));
    left_out.extend(with_list("Events that the files do not have", absent));

    let steps = playbook.journeys.iter().flat_map(|journey| &journey.steps);
    let sent = BTreeSet::from_iter(steps.filter_map(|step| match &step.action {
        Action::Offer(step) if step.send.is_some() => Some(&step.offer),
        _ => None,
    }));
    let unsent = playbook.offers.iter().map(|offer| &offer.id).filter(|id| !sent.contains(id));
    left_out.extend(with_list("Offers that no journey sends", unsent));
    left_out.extend(with_list(
        "Blocklists, which count as empty",
        playbook.blocklists.iter().map(|list| &list.id),
    ));
    let lists = playbook.audiences.iter().filter(|(_, audience)| audience.list_tag().is_some());
    left_out.extend(with_list("List audiences, which count as empty", lists.map(|(id, _)| id)));

    let shared =
        playbook.caps.iter().filter(|cap| matches!(cap.subject, CapSubject::Shared(_)) && sample.share < 1.0);
    left_out.extend(with_list("Those outside the sample who share these caps", shared.map(|cap| &cap.id)));
    left_out
}

/// Whether the tag's window begins before the events that it counts.
fn lacks_history(tag: &Tag, sample: &Sample, playbook: &Playbook, first_day: Day) -> bool {
    let window_ms = match &tag.derived {
        Some(Derived::Days(count)) => Some(i64::from(*count) * DAY_MS),
        derived => derived.as_ref().and_then(Derived::window_ms),
    };
    let spans = playbook.updates_of(tag.number).filter_map(|(kind, _)| sample.event_types.get(&**kind));
    let days =
        spans.map(|span| first_day.since(Day::from_timestamp(span.first, &playbook.tenant.zone))).max();
    window_ms.zip(days).is_some_and(|(window_ms, days)| i64::from(days) * DAY_MS < window_ms)
}

/// `None` without any items.
fn with_list(text: &str, items: impl Iterator<Item = impl ToString>) -> Option<String> {
    let items = BTreeSet::from_iter(items.map(|item| item.to_string()));
    let listed = Vec::from_iter(items.iter().take(LISTED_MAX).map(String::as_str)).join(", ");
    match items.len() {
        0 => None,
        1..=LISTED_MAX => Some(format!("{text}: {listed}")),
        count => Some(format!("{text}: {listed} and {} more", format_count((count - LISTED_MAX) as u64))),
    }
}
