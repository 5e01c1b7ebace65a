//! Messages that wait and why, and the campaigns that send them.

use crate::formatting::{channel, grouped, many, percent, plain, sentence};
use crate::layout;
use crate::layout::refusal;
use crate::own_api::ApiRefusal;
use crate::sample::scan;
use crate::visit::Visit;
use actix_web::HttpResponse;
use actors::Name;
use maud::{Markup, html};
use node_api::campaign::CampaignsAnswer;
use node_api::plain_words::waiting;
use node_api::url::encode;
use node_api::waiting::{WaitingDispatch, WaitingPage, WaitingQuery};
use node_api::words::Word;
use node_web::page_session::PAGES;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long the customers are looked through for one view.
const LOOK_MAX: Duration = Duration::from_millis(1_500);
/// Customers looked through at once.
const PAGE_ROWS: i64 = 1_000;
/// Messages named for each reason.
const NAMED_MAX: usize = 3;

/// Messages that wait, by their reason and channel.
struct Waiting {
    reasons: BTreeMap<(Word, Name), Vec<WaitingDispatch>>,
    walked: u64,
    is_all: bool,
}

/// `GET /console/tonight/messages`
pub(super) async fn show(visit: Visit) -> HttpResponse {
    let text = match look(&visit).await {
        Ok(found) => found_messages(&visit, &found),
        Err(why) => refusal("Messages that wait", &why),
    };
    layout::response(&text)
}

async fn look(visit: &Visit) -> Result<Waiting, ApiRefusal> {
    let mut reasons: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let (looked, rest) = scan(LOOK_MAX, None, async |cursor| {
        let query = WaitingQuery { channel: None, limit: Some(PAGE_ROWS), cursor };
        let page: WaitingPage = visit.api.query("/v1/messages/waiting", &query).await?;
        for one in page.waiting {
            reasons.entry((one.reason.clone(), one.channel.clone())).or_default().push(one);
        }
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    Ok(Waiting { reasons, walked: looked.walked, is_all: rest.is_none() })
}

fn found_messages(visit: &Visit, found: &Waiting) -> Markup {
    html! {
        @if found.reasons.is_empty() { p { "None" @if !found.is_all { " among the customers looked at" } "." } }
        ul.plain {
            @for ((reason, by), all) in &found.reasons {
                li {
                    strong { (many(all.len() as u64, "message")) " by " (channel(by)) } ": " (waiting(reason))
                    div.quiet {
                        "Next: "
                        @for (at, one) in all.iter().take(NAMED_MAX).enumerate() {
                            @if at > 0 { ", " }
                            a href={ (PAGES) "/customers/" (encode(&one.customer)) } { bdi { (one.customer) } }
                            " " (visit.teller.moment(one.next_at))
                        }
                    }
                }
            }
        }
        p.quiet {
            @if found.is_all { "All " (many(found.walked, "customer")) " were looked at." }
            @else { (many(found.walked, "customer")) " were looked at; “rapport message waiting” looks at all." }
        }
    }
}

/// Campaigns that run by themselves.
pub(super) fn campaigns(visit: &Visit, campaigns: &CampaignsAnswer) -> Markup {
    let all = campaigns.campaigns.iter().filter(|one| one.state != "ended").collect::<Vec<_>>();
    html! {
        section.card {
            h2 { "Campaigns" }
            @if all.is_empty() { p.quiet { "None is running." } }
            ul.plain {
                @for one in all {
                    li {
                        strong { bdi { (one.run) } } ": " (plain(&one.state)) " by " (channel(&one.channel))
                        @if let Some(part) = one.progress {
                            progress max="1" value=(part) aria-label={ (percent(part)) " done" } {}
                        }
                        div.quiet {
                            (grouped(one.counts.asked)) " asked, " (grouped(one.counts.delivered)) " messages on their way"
                            @if one.end.is_some() { ", ends " (visit.teller.moment(one.end)) }
                        }
                        @if let Some(trouble) = &one.trouble { div.bad { (sentence(&trouble.why)) } }
                    }
                }
            }
        }
    }
}
