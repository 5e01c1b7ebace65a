//! Warns of lists that a campaign excludes, and that exclude nobody because they were never loaded.

use crate::audience::offers_of;
use crate::dry_run::DryRun;
use crate::run::RunSpec;
use engine::state::Customer;
use node_api::campaign_check::LaunchFinding;
use node_api::scan::{ListFilter, ScanPage};
use node_web::Core;
use node_web::error::Problem;
use node_web::scan::lists::committed_load;
use node_web::scan::scan_page;
use playbook::rules::expr::Expr;
use playbook::{Playbook, Rule, TagNumber};
use std::collections::BTreeSet;

/// Maximum offers whose rules are read, since a run may choose from a whole catalogue.
const OFFERS_MAX: usize = 100;
/// Customers read in search of one member. With the list's index, the first usually is one.
const CUSTOMERS_MAX: usize = 200;

pub async fn never_loaded(
    core: &Core,
    spec: &RunSpec,
    dry_run: &DryRun,
) -> Result<Vec<LaunchFinding>, Problem> {
    let playbook = &dry_run.active.playbook;
    let excluded = excluded_by_run(spec, dry_run.segment.as_ref(), playbook);

    let mut findings = Vec::new();
    for (id, audience) in &playbook.audiences {
        let Some(list) = audience.list_tag().filter(|list| excluded.contains(list)) else { continue };
        if committed_load(core, id).get().await?.is_some() {
            continue;
        }

        let filter = ListFilter { lists: vec![list], since_ms: dry_run.now.ms() };
        let page = ScanPage { filter, ..ScanPage::full_range(None, CUSTOMERS_MAX) };
        let member = move |customer: Customer| (customer.list_load(list) > Some(0)).then_some(());
        let (members, ..) = scan_page(core, page, member).await?;
        if members.is_empty() {
            let text =
                format!("the list {id} was never loaded, so it excludes nobody; import its members first");
            findings.push(super::faults::finding("list_not_loaded", text, false));
        }
    }
    Ok(findings)
}

/// The lists whose members the audience, the journey's entry or the offers' rules leave out.
fn excluded_by_run(spec: &RunSpec, segment: Option<&Rule>, playbook: &Playbook) -> BTreeSet<TagNumber> {
    let mut rules = Vec::from_iter(segment);
    if let Some(id) = &spec.journey {
        rules.extend(playbook.journeys.get(id).and_then(|journey| journey.entry.when.as_ref()));
    } else {
        for offer in offers_of(spec, playbook).take(OFFERS_MAX) {
            rules.extend(offer.rules());
        }
    }

    let mut excluded = BTreeSet::new();
    let mut conditions =
        Vec::from_iter(rules.into_iter().filter_map(Rule::rest).map(|condition| (condition, false)));
    while let Some((condition, is_negated)) = conditions.pop() {
        match condition {
            Expr::InListAudience(list) if is_negated => _ = excluded.insert(*list),
            Expr::Not(inner) => conditions.push((&**inner, !is_negated)),
            Expr::All(parts) | Expr::Any(parts) => {
                conditions.extend(parts.iter().map(|part| (part, is_negated)));
            }
            _ => {}
        }
    }
    excluded
}
