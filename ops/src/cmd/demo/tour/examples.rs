//! Finds the customers whom the tour shows. It only previews decisions, so it changes nothing.

use crate::client::{CallError, Client, pages};
use crate::clock::now;
use crate::cmd::demo::subscribers::README_CUSTOMER;
use crate::cmd::demo::world::World;
use node_api::decision::{DecisionAnswer, DecisionQuestion, DirectionWord};
use node_api::journey::{JourneyPositionsPage, JourneyPositionsQuery};
use node_api::plan::{LedgerPage, LedgerQuery};
use node_api::url::customer_path;
use playbook::base::limits::ITEMS_MAX;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The customers who are tried. Even the smallest demo has as many.
const CANDIDATES: u32 = 200;
/// The suitable customers of whom the best is taken.
const SHORTLIST_MAX: usize = 12;
/// The pages of a scan that are read, of up to 1,000 customers each.
const PAGES_MAX: usize = 20;
/// The channel of the console's customer page.
const DESK: &str = "desk";
const INBOUND: [&str; 3] = ["app", "web", DESK];
const OUTBOUND: [&str; 3] = ["sms", "email", "push"];
const PLAN_JOURNEY: &str = "personal-plan";

/// A customer with a full list of offers, which have as many different reasons as possible.
pub fn with_most_reasons(client: &Client) -> Result<Option<String>, CallError> {
    let mut found = Vec::new();

    for id in candidates() {
        let items = preview(client, &id, DESK, ITEMS_MAX)?.items;
        let main_reasons = items.iter().filter_map(|item| Some(&item.reasons.first()?.text));
        let variety = BTreeSet::from_iter(main_reasons).len();

        if items.len() == ITEMS_MAX && variety > 0 {
            found.push((Reverse(variety), id));
        }
        if found.len() == SHORTLIST_MAX {
            break;
        }
    }
    Ok(found.into_iter().min().map(|(_, id)| id))
}

/// A customer who was presented an offer that now leads in all inbound channels, and in as many outbound ones as possible.
pub fn with_one_offer_everywhere(client: &Client) -> Result<Option<String>, CallError> {
    let mut found = Vec::new();

    for id in candidates() {
        let decision = preview(client, &id, DESK, 1)?;
        let presented = decision.lineage.and_then(|lineage| lineage.told);
        let Some((presented, best)) = presented.zip(decision.items.first()) else { continue };

        let count_agreeing = |channels: &[&str]| -> Result<usize, CallError> {
            let mut count = 0;
            for channel in channels {
                let items = preview(client, &id, channel, 1)?.items;
                count += usize::from(items.first().is_some_and(|item| item.offer == best.offer));
            }
            Ok(count)
        };
        if count_agreeing(&INBOUND)? == INBOUND.len() {
            // A plan has a stop of its own.
            found.push((best.plan.is_none(), count_agreeing(&OUTBOUND)?, presented.at, id));
        }
        if found.len() == SHORTLIST_MAX {
            break;
        }
    }
    Ok(found.into_iter().max().map(|(.., id)| id))
}

/// A customer whose best offer is a personal plan, or else the one whose accepted plan lasts longest.
pub fn with_personal_plan(client: &Client) -> Result<Option<String>, CallError> {
    let positions = pages(|cursor| {
        let query = JourneyPositionsQuery { journey: PLAN_JOURNEY.to_owned(), limit: Some(1_000), cursor };
        client.query::<JourneyPositionsPage>("/v1/journeys", &query)
    });
    for page in positions.take(PAGES_MAX) {
        for position in page?.into_inner().standing {
            let items = preview(client, &position.customer, DESK, 1)?.items;
            if items.first().is_some_and(|item| item.plan.is_some()) {
                return Ok(Some(position.customer));
            }
        }
    }

    let mut issued = Vec::new();
    for page in
        pages(|cursor| client.query::<LedgerPage>("/v1/plans", &LedgerQuery { cursor })).take(PAGES_MAX)
    {
        issued.extend(page?.into_inner().entries.into_iter().filter_map(|entry| entry.plan));
    }
    let latest = issued.into_iter().max_by_key(|plan| plan.ends_at);
    Ok(latest.filter(|plan| plan.ends_at.0 > now()).map(|plan| plan.holder))
}

/// The README's customer comes first.
fn candidates() -> impl Iterator<Item = String> {
    (0..CANDIDATES).map(|offset| World::customer_id((README_CUSTOMER + offset) % CANDIDATES))
}

fn preview(client: &Client, id: &str, channel: &str, limit: usize) -> Result<DecisionAnswer, CallError> {
    let request = DecisionQuestion {
        channel: channel.into(),
        direction: OUTBOUND.contains(&channel).then_some(DirectionWord::Outbound),
        limit: i64::try_from(limit).ok(),
        look: Some(true),
        explore: Some(false),
        ..DecisionQuestion::default()
    };
    Ok(client.post::<DecisionAnswer>(&customer_path(id, "/decisions"), &request)?.into_inner())
}
