//! How many they are and how many a message would reach, from a sample that is looked through within a second.

use super::rule::Wish;
use super::{question, start};
use crate::formatting::{grouped, many, percent, sentence};
use crate::layout::refusal;
use crate::own_api::ApiRefusal;
use crate::sample::scan;
use crate::visit::Visit;
use node_api::campaign::{ReachBody, ReachPage, SegmentExample};
use node_api::plain_words::reason;
use node_api::url::encode;
use node_web::page_session::PAGES;

use actors::statistics::shares::Share;
use maud::{Markup, html};

use std::time::Duration;

/// How long the sample may take.
const LOOK_MAX: Duration = Duration::from_millis(600);
/// Customers looked at between two looks at the clock.
const STEP: i64 = 100;
/// Examples that are shown.
const EXAMPLES_MAX: usize = 10;

/// What was found in the sample.
#[derive(Default)]
struct Sample {
    walked: u64,
    /// The sum of all pages.
    found: ReachPage,
    /// The part of everybody that was looked at; `None`: the store can't tell.
    share: Option<f64>,
}

impl Sample {
    fn is_all(&self) -> bool {
        self.share == Some(1.0)
    }

    /// About how many there are of something that was seen so often: the middle, and the range that holds 95 of 100.
    fn estimate(&self, seen: u64) -> Option<(u64, u64, u64)> {
        let everybody = self.walked as f64 / self.share.filter(|share| *share > 0.0)?;
        let share = Share { count: seen, all: self.walked };
        let range = share.interval();
        let of = |share: f64| (share * everybody).round() as u64;
        Some((of(share.rate()), of(range.low), of(range.high)))
    }
}

async fn look(visit: &Visit, question: &ReachBody) -> Result<Sample, ApiRefusal> {
    let mut found = ReachPage::default();
    let (looked, _) = scan(LOOK_MAX, None, async |cursor| {
        let body = ReachBody { limit: Some(STEP), cursor, ..question.clone() };
        let page: ReachPage = visit.api.post("/v1/reach", &body).await?;
        found.add(&page, EXAMPLES_MAX);
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    Ok(Sample { walked: looked.walked, found, share: looked.share })
}

/// The answer to a rule.
pub(super) async fn section(visit: &Visit, wish: &Wish, rule: &str) -> Markup {
    let question = question(wish, rule);
    let sample = match look(visit, &question).await {
        Ok(sample) => sample,
        Err(why) => return html! { section.card { h2 { "Whom it means" } (refusal("That", &why)) } },
    };
    let exact = format!("{PAGES}/audience/exact?rule={}", encode(rule));
    html! {
        section.card aria-labelledby="how-many" {
            h2 #how-many { "How many they are" }
            div.figures {
                (about(&sample, sample.found.customers, "customers"))
                (about(&sample, sample.found.gets_now, "would get a message now"))
            }
            p.quiet {
                @if sample.is_all() { "All " (many(sample.walked, "customer")) " were looked at." }
                @else { "From a sample of " (many(sample.walked, "customer")) ": the truth lies within the range 95 of 100 times." }
                @if sample.found.rounded { " The numbers depend on a private tag, so they are rounded, and small ones count as 0." }
                @if sample.found.not_looked_at > 0 { " " (percent(sample.found.not_looked_at as f64 / sample.walked as f64)) " have not agreed to profiling, so nobody looks at what is known of them." }
            }
            @if !sample.is_all() { div data-then=(exact) { p { a.button href=(exact) { "Count them exactly" } } } }
            p.quiet { "The rule: " code dir="ltr" { (rule) } }
            p { a.button href={ (PAGES) "/audience/alike?" (wish.query(rule)) } { "Find people like these" } }
        }
        div.columns {
            section.card {
                h2 { "Why the others get nothing now" }
                @if sample.found.out.is_empty() { p.quiet { "Nobody is left out." } } @else { (left_out(&sample)) }
            }
            section.card {
                h2 { "Some of them" }
                @if sample.found.examples.is_empty() { p.quiet { @if sample.found.rounded { "None is shown for a rule over a private tag." } @else { "None was found in the sample." } } }
                ul.plain { @for one in &sample.found.examples { li { (example(visit, one)) } } }
                p.quiet { "Names are hidden: each customer has a pseudonym." }
            }
        }
        (start::form(visit, wish, rule))
    }
}

fn about(sample: &Sample, seen: u64, what: &str) -> Markup {
    html! {
        div {
            @match sample.estimate(seen) {
                _ if sample.is_all() => { strong { (grouped(seen)) } span { (what) } }
                Some((middle, low, high)) => { strong { "about " (grouped(rounded(middle))) } span { (what) br; (grouped(rounded(low))) " to " (grouped(rounded(high))) } }
                None => { strong { (percent(seen as f64 / sample.walked.max(1) as f64)) } span { "of all customers " (what) } }
            }
        }
    }
}

/// Two digits that count: more would claim what nobody knows.
fn rounded(number: u64) -> u64 {
    let step = 10_u64.pow(number.checked_ilog10().unwrap_or_default().saturating_sub(1));
    (number + step / 2) / step * step
}

fn left_out(sample: &Sample) -> Markup {
    let mut out: Vec<(&String, &u64)> = sample.found.out.iter().collect();
    out.sort_by_key(|(_, number)| std::cmp::Reverse(**number));
    html! {
        ul.plain.bars {
            @for (code, number) in out {
                @let share = *number as f64 / sample.found.customers.max(1) as f64;
                li { span { (sentence(&reason(code))) } meter min="0" max="1" value=(share) aria-label={ (percent(share)) " of them" } {} span { (percent(share)) } }
            }
        }
    }
}

fn example(visit: &Visit, one: &SegmentExample) -> Markup {
    html! {
        code { (one.pseudonym) }
        @for (tag, value) in &one.tags { " · " bdi { (visit.teller.tag(tag)) } ": " (visit.teller.value(value)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_estimate_claims_no_more_than_the_sample_knows() {
        let sample = Sample { walked: 1_000, share: Some(0.1), ..Sample::default() };
        let (middle, low, high) = sample.estimate(100).expect("a share");
        assert_eq!(middle, 1_000);
        assert!((800..850).contains(&low) && (1_180..1_220).contains(&high), "{low} {high}");
        assert_eq!(
            [rounded(0), rounded(7), rounded(94), rounded(1_234), rounded(98_765)],
            [0, 7, 94, 1_200, 99_000]
        );
        assert!(Sample::default().estimate(0).is_none());
    }
}
