//! The customers whom a run asks next: read from the store page by page, those of its segment picked out.
//!
//! A batch ends where a page ends, so that the next one can begin there. Leaves out the asking ([`super::asking`]).

use super::run::{CampaignRun, RunCounts, RunQuestion};
use actors::base::customer_id::CustomerId;
use actors::customer::Customer;
use actors::customer::dedupe::IdHash;
use actors::decision::segment::{is_hidden, is_in};
use actors::learning::active::Active;
use actors::playbook::Rule;
use actors::{Name, Timestamp};
use node_web::scan::{compile_segment, open_customer};
use std::sync::Arc;
use storage::{Store, StoreError, StoredCustomer, WalkPlace};

/// Customers read at once: as many as a page of `GET /v1/customers`.
const PAGE_ROWS: usize = 200;
/// Pages of a batch at most: a segment that hardly anybody is in still tells how far it is every second or so.
const PAGES_MAX: usize = 20;

/// A customer of the segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchMember {
    /// The id, and those of customers that were merged into this one: their rows stand under them.
    pub ids: Vec<CustomerId>,
}

/// Some customers, and where the next ones begin.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// Who is asked.
    pub members: Vec<BatchMember>,
    /// How many were looked at.
    pub counts: RunCounts,
    /// Where the next batch begins; `None`: this was the last.
    pub next: Option<String>,
}

/// Reads the next customers of a run, `members_max` at most unless a single page row has more.
///
/// # Errors
/// Those of the store.
pub async fn read_batch(
    store: &Arc<dyn Store>,
    run: &Arc<CampaignRun>,
    segment: Option<&Arc<Rule>>,
    active: &Active,
    members_max: usize,
    now: Timestamp,
) -> Result<Batch, StoreError> {
    let mut batch = Batch { next: run.cursor.clone(), ..Batch::default() };
    let mut rows = PAGE_ROWS;
    for _ in 0..PAGES_MAX {
        let after = batch.next.clone().map(WalkPlace::from);
        let page = store.walk(after, rows).await?;
        let next = page.next.as_ref().map(|place| place.as_str().to_owned());
        let look = Look { run: Arc::clone(run), segment: segment.cloned(), active: active.clone(), now };
        // Not on a thread that serves customers.
        let found = tokio::task::spawn_blocking(move || look.at_all(&page.customers)).await;
        let found =
            found.map_err(|error| StoreError::Unavailable(format!("a page could not be read: {error}")))?;
        if batch.members.len() + found.members.len() > members_max {
            if !batch.members.is_empty() {
                break;
            }
            if rows > 1 {
                rows = (rows / 4).max(1);
                continue;
            }
        }
        batch.members.extend(found.members);
        batch.counts.add(&found.counts);
        batch.next = next;
        if batch.next.is_none() || batch.members.len() >= members_max {
            break;
        }
    }
    Ok(batch)
}

/// What a page is looked at with.
struct Look {
    run: Arc<CampaignRun>,
    segment: Option<Arc<Rule>>,
    active: Active,
    now: Timestamp,
}

impl Look {
    fn at_all(&self, customers: &[(Arc<str>, StoredCustomer)]) -> Batch {
        let mut batch = Batch::default();
        for mut customer in customers.iter().filter_map(|(id, stored)| open_customer(id, stored)) {
            customer.refresh(&self.active.playbook, self.now);
            batch.counts.walked += 1;
            let (channel, playbook) = (&self.run.question.channel, &self.active.playbook);
            let belongs = |rule: &Arc<Rule>| is_in(rule, &customer, playbook, channel, self.now);
            let is_hidden = |rule: &Arc<Rule>| is_hidden(rule, &customer, playbook, channel, self.now);
            if self.segment.as_ref().is_none_or(belongs) {
                if !self.was_asked_as_another(&customer) {
                    batch.members.push(BatchMember { ids: customer.ids().collect() });
                }
            } else if self.segment.as_ref().is_some_and(is_hidden) {
                batch.counts.not_looked_at += 1;
            }
        }
        batch
    }

    /// Whether the run has asked this customer under an id that was a customer's own until a merge.
    fn was_asked_as_another(&self, customer: &Customer) -> bool {
        let mut others = customer.ids().skip(1);
        others.any(|id| customer.recent.answer(IdHash::request(&self.run.request_id(id.as_str()))).is_some())
    }
}

/// What a run may not ask, by the playbook in force: it would be refused by every customer.
///
/// # Errors
/// What to mend.
pub fn check_question(question: &RunQuestion, active: &Active) -> Result<Option<Arc<Rule>>, String> {
    let playbook = &active.playbook;
    let is_preferred = *question.channel == *actors::playbook::channels::PREFERRED;
    let can_send = match is_preferred {
        true => playbook.preferred_channel.order.iter().any(|channel| playbook.adapter(channel).is_some()),
        false => playbook.adapter(&question.channel).is_some(),
    };
    if !can_send {
        return Err(format!(
            "the playbook in force sends nothing by {}; name a channel that sends",
            question.channel
        ));
    }
    let request = question.request();
    let is_meant = |offer: &&actors::playbook::offer::Offer| {
        let use_case: Option<&Name> = offer.use_case().map(|it| &it.id);
        request.about.as_ref().is_none_or(|about| about.includes(&offer.id, use_case))
    };
    if !playbook.offers.iter().any(|offer| is_meant(&offer)) {
        return Err("the playbook in force has none of the offers that the run is for".to_owned());
    }
    question.segment.as_deref().map(|text| compile_segment(text, active).map(Arc::new)).transpose()
}
