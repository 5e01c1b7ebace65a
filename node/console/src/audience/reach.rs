//! How many customers a rule selects and how many of them a message would reach, from a sample that takes under a second.

use crate::campaigns::plan::channels;
use crate::formatting::{grouped, many, percent, sentence};
use crate::own_api::ApiRefusal;
use crate::sample::{Looked, scan};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::campaign::{ReachBody, ReachPage, audience_rule};
use node_api::plain_words::reason;
use node_api::scan::{SegmentPage, SegmentQuery};
use node_api::url::encode;
use node_web::page_session::PAGES;
use playbook::channels::PREFERRED;
use playbook::statistics::shares::Share;
use std::time::Duration;

/// How long a sample of reach may take.
const REACH_PATIENCE: Duration = Duration::from_millis(600);
/// The same for a size alone: a list asks for a page of them at once.
const SIZE_PATIENCE: Duration = Duration::from_millis(150);
/// Customers evaluated between two checks of the time.
const STEP: i64 = 100;
const EXAMPLES_MAX: usize = 10;

/// What a sample of customers gave.
#[derive(Default)]
pub struct Sample {
    /// The sum of all pages.
    pub found: ReachPage,
    looked: Looked,
    rule: Option<String>,
}

impl Sample {
    /// Whether every customer was evaluated.
    pub fn is_all(&self) -> bool {
        self.looked.is_all()
    }

    /// The estimate for all customers of what the sample has so often.
    pub fn scaled(&self, seen: u64) -> u64 {
        self.share().map_or(seen, |share| (seen as f64 / share).round() as u64)
    }

    /// `412`, or `about 12,000 (11,000 to 14,000)`.
    pub fn figure(&self, seen: u64) -> String {
        let bounds = self.bounds(seen).map(|bounds| format!(" ({bounds})"));
        self.count(seen) + &bounds.unwrap_or_default()
    }

    fn share(&self) -> Option<f64> {
        self.looked.share.filter(|share| *share > 0.0)
    }

    fn count(&self, seen: u64) -> String {
        match self.share() {
            _ if self.is_all() => grouped(seen),
            Some(_) => format!("about {}", two_digits(self.scaled(seen) as f64, f64::round)),
            None => format!("{} of all", percent(Share { count: seen, all: self.looked.walked }.rate())),
        }
    }

    /// The 95 % confidence interval, rounded outwards so that it loses no coverage.
    fn bounds(&self, seen: u64) -> Option<String> {
        let everybody = self.looked.walked as f64 / self.share().filter(|_| !self.is_all())?;
        let interval = Share { count: seen, all: self.looked.walked }.interval();
        let (low, high) = (interval.low * everybody, interval.high * everybody);
        Some(format!("{} to {}", two_digits(low, f64::floor), two_digits(high, f64::ceil)))
    }
}

/// Two significant digits: more would claim a precision that a sample lacks.
fn two_digits(number: f64, round: fn(f64) -> f64) -> String {
    let step = 10_u64.pow((number as u64).checked_ilog10().unwrap_or_default().saturating_sub(1));
    grouped(round(number / step as f64) as u64 * step)
}

/// The reach of the best offer among all customers, by the preferred channel if there is one.
pub fn question(visit: &Visit) -> ReachBody {
    let channel = visit.formatter.playbook().and_then(|playbook| channels(playbook).pop());
    ReachBody { channel: channel.unwrap_or(PREFERRED).into(), ..ReachBody::default() }
}

/// Samples `/v1/reach`.
pub async fn estimate(visit: &Visit, question: &ReachBody) -> Result<Sample, ApiRefusal> {
    let mut found = ReachPage::default();
    let (looked, _) = scan(REACH_PATIENCE, None, async |cursor| {
        let body = ReachBody { limit: Some(STEP), cursor, ..question.clone() };
        let page: ReachPage = visit.api.post("/v1/reach", &body).await?;
        found.add(&page, EXAMPLES_MAX);
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    Ok(Sample {
        found,
        looked,
        rule: audience_rule(question.audience.as_deref(), question.segment.as_deref()),
    })
}

/// How many customers a rule selects, without evaluating offers for them.
pub(super) async fn size(visit: &Visit, rule: &str) -> Result<String, ApiRefusal> {
    let mut count = 0;
    let (looked, _) = scan(SIZE_PATIENCE, None, async |cursor| {
        let query = SegmentQuery {
            segment: Some(rule.to_owned()),
            limit: Some(1_000),
            cursor,
            ..SegmentQuery::default()
        };
        let page: SegmentPage = visit.api.query("/v1/customers", &query).await?;
        count += page.count as u64;
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    Ok(Sample { looked, ..Sample::default() }.count(count))
}

/// The [`panel`] of a new sample, or why there is none.
pub async fn section(visit: &Visit, question: &ReachBody) -> Markup {
    match estimate(visit, question).await {
        Ok(sample) => panel(visit, &sample),
        Err(why) => ui::notice(Tone::Warn, format!("Reach can't be estimated: {}.", why.detail())),
    }
}

/// Who matches, who is reachable now, and why the others are not.
pub fn panel(visit: &Visit, sample: &Sample) -> Markup {
    let Sample { found, looked, rule } = sample;
    let figure = |label: &str, seen: u64, all: u64, of: &str| {
        let share = (all > 0).then(|| format!("{} of {of}", percent(Share { count: seen, all }.rate())));
        let note: Vec<String> = sample.bounds(seen).into_iter().chain(share).collect();
        ui::figure(label, sample.count(seen), note.join(" · "))
    };
    let mut reasons: Vec<(&String, &u64)> = found.out.iter().collect();
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let bar = |(code, count): (&String, &u64)| (sentence(&reason(code)), *count as f64, sample.count(*count));
    let reasons: Vec<_> = reasons.into_iter().map(bar).collect();
    html! {
        div.reach {
            div.figures {
                (figure("Matching customers", found.customers, looked.walked, "all"))
                (figure("Reachable now", found.gets_now, found.customers, "those matching"))
            }
            @if !reasons.is_empty() { div { p { strong { "Why the others get no message now" } } (ui::bars(&reasons)) } }
            p.quiet.small {
                @if sample.is_all() { "All " (many(looked.walked, "customer")) " were checked." }
                @else { "From a sample of " (many(looked.walked, "customer")) ", with 95 % confidence intervals." }
                @if found.rounded { " The counts depend on a private attribute, so they are rounded, and small ones show as 0." }
                @if found.not_looked_at > 0 {
                    " " (percent(found.not_looked_at as f64 / looked.walked as f64))
                    " have not consented to profiling and can't match."
                }
            }
            @if let Some(rule) = rule.as_ref().filter(|_| !sample.is_all()) {
                div data-count { a.button.small href={ (PAGES) "/audiences/count?rule=" (encode(rule)) } { "Count exactly" } }
            }
            @if found.examples.iter().any(|example| !example.tags.is_empty()) {
                details {
                    summary.quiet.small { "Examples, by pseudonym" }
                    ul.plain.small {
                        @for example in &found.examples {
                            li {
                                code { (example.pseudonym) }
                                @for (tag, value) in &example.tags { " · " bdi { (visit.formatter.tag(tag)) } ": " (visit.formatter.value(value)) }
                            }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bounds_of_an_estimate_are_rounded_outwards() {
        let sample = |share| Sample { looked: Looked { walked: 1_000, share }, ..Sample::default() };
        // Wilson's intervals are 829.1 to 1,201.5, and 0 to 38.3.
        assert_eq!(sample(Some(0.1)).figure(100), "about 1,000 (820 to 1,300)");
        assert_eq!(sample(Some(0.1)).figure(0), "about 0 (0 to 39)");
        assert_eq!(sample(Some(1.0)).figure(987), "987");
        assert_eq!(sample(None).figure(500), "50\u{a0}% of all");
    }
}
