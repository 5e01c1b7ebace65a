//! How many customers a rule selects and how many of them a message would reach: counted in a small base, else sampled.

use crate::campaigns::plan::channels;
use crate::formatting::{grouped, many, percent, sentence};
use crate::own_api::ApiRefusal;
use crate::sample::{Looked, scan};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::audience::AudienceSizeAnswer;
use node_api::campaign::{ReachBody, ReachPage, audience_rule};
use node_api::code_labels::reason;
use node_api::estimate::{bounds, extrapolate};
use node_api::scan::{SegmentPage, SegmentQuery};
use node_api::url::encode;
use node_web::page_session::CONSOLE_PREFIX;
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
    /// The exact size of the audience, if it is a list and the sample is partial.
    list_size: Option<u64>,
}

impl Sample {
    /// Whether every customer was evaluated.
    pub fn is_all(&self) -> bool {
        self.looked.is_all()
    }

    /// Whether its counts can be extrapolated: the sampled share is known, and it has not missed a whole list.
    pub fn is_scalable(&self) -> bool {
        self.share().is_some() && (self.found.customers > 0 || self.list_size.is_none_or(|size| size == 0))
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

    /// The [`figure`](Self::figure) of the audience itself.
    pub fn audience(&self) -> String {
        self.list_size.map_or_else(|| self.figure(self.found.customers), grouped)
    }

    /// The sampled share of the audience. No estimate exceeds the size of a list.
    fn share(&self) -> Option<f64> {
        let least = self.list_size.map_or(0.0, |size| self.found.customers as f64 / size.max(1) as f64);
        self.looked.share.filter(|share| *share > 0.0).map(|share| share.max(least))
    }

    fn count(&self, seen: u64) -> String {
        match self.share() {
            _ if self.is_all() => grouped(seen),
            Some(share) => format!("about {}", grouped(extrapolate(seen, share))),
            None => format!("{} of all", percent(Share { count: seen, total: self.looked.walked }.rate())),
        }
    }

    fn bounds(&self, seen: u64) -> Option<String> {
        let share = self.looked.share.filter(|share| *share > 0.0 && !self.is_all())?;
        let (low, high) = bounds(seen, share, self.list_size);
        Some(format!("{} to {}", grouped(low), grouped(high)))
    }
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
    let list_size =
        match question.audience.as_deref().filter(|_| question.segment.is_none() && !looked.is_all()) {
            Some(id) => {
                size_of_list(visit, id).await?.filter(|list| !list.counting).and_then(|list| list.size)
            }
            None => None,
        };
    Ok(Sample {
        found,
        list_size,
        looked,
        rule: audience_rule(question.audience.as_deref(), question.segment.as_deref()),
    })
}

/// `None` for an audience that is defined by a rule.
async fn size_of_list(visit: &Visit, id: &str) -> Result<Option<AudienceSizeAnswer>, ApiRefusal> {
    match visit.formatter.playbook().and_then(|playbook| playbook.audiences.get(id)?.list_tag()) {
        Some(_) => visit.api.get(&format!("/v1/audiences/{}/size", encode(id))).await.map(Some),
        None => Ok(None),
    }
}

/// The size of an audience, without evaluating offers for its members.
pub(super) async fn size(visit: &Visit, id: &str) -> Result<String, ApiRefusal> {
    if let Some(list) = size_of_list(visit, id).await? {
        return Ok(match list.size.map(grouped) {
            Some(size) if list.counting => format!("{size}, being recounted"),
            size => size.unwrap_or_else(|| "Being counted".to_owned()),
        });
    }
    let mut count = 0;
    let (looked, _) = scan(SIZE_PATIENCE, None, async |cursor| {
        let query = SegmentQuery {
            segment: audience_rule(Some(id), None),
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
    let Sample { found, looked, rule, list_size } = sample;
    let figure = |label: &str, seen: u64, all: u64, of: &str| {
        let share =
            (all > 0).then(|| format!("{} of {of}", percent(Share { count: seen, total: all }.rate())));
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
                @if list_size.is_some() { (ui::figure("Customers on the list", sample.audience(), "")) }
                @else { (figure("Matching customers", found.customers, looked.walked, "all")) }
                (figure("Reachable now", found.gets_now, found.customers, "those matching"))
            }
            @if !reasons.is_empty() { div { p { strong { "Why the others get no message now" } } (ui::bars(&reasons)) } }
            p.quiet.small {
                @if sample.is_all() { "From the whole base of " (many(looked.walked, "customer")) "." }
                @else { "From a sample of " (many(looked.walked, "customer")) ", with 95 % confidence intervals." }
                @if found.rounded { " The counts depend on a private attribute, so they are rounded, and small ones show as 0." }
                @if found.not_looked_at > 0 {
                    " " (percent(found.not_looked_at as f64 / looked.walked as f64))
                    " have not consented to profiling and can't match."
                }
            }
            @if let Some(rule) = rule.as_ref().filter(|_| !sample.is_all()) {
                div data-count { a.button.small href={ (CONSOLE_PREFIX) "/audiences/count?rule=" (encode(rule)) } { "Count exactly" } }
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
        // The intervals are 830.5 to 1,204.0, and 0 to 34.6.
        assert_eq!(sample(Some(0.1)).figure(100), "about 1,000 (830 to 1,300)");
        assert_eq!(sample(Some(0.1)).figure(0), "about 0 (0 to 35)");
        assert_eq!(sample(Some(1.0)).figure(987), "987");
        assert_eq!(sample(None).figure(500), "50\u{a0}% of all");
    }

    #[test]
    fn the_bounds_allow_for_the_unknown_size_of_the_base() {
        let sample = Sample { looked: Looked { walked: 1_000, share: Some(0.316) }, ..Sample::default() };
        assert_eq!(sample.figure(1_000), "about 3,200 (3,000 to 3,400)");
    }

    #[test]
    fn a_list_shows_its_exact_size_and_no_estimate_exceeds_it() {
        let (found, looked) =
            (ReachPage { customers: 2, ..ReachPage::default() }, Looked { walked: 300, share: Some(0.1) });
        let sample = Sample { found, looked, rule: None, list_size: Some(4) };
        assert_eq!([sample.audience(), sample.figure(1)], ["4", "about 2 (1 to 4)"]);
    }
}
