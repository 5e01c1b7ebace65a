//! A run's dependencies on the playbook, and the problems that a playbook version would cause for its remaining rounds.

use crate::audience::{offers_of, validate_spec};
use crate::registry::INDEX_LEN_MAX;
use crate::rounds::registry;
use crate::run::{CampaignRun, RunState};
use engine::forecast::reach::may_be_capped;
use engine::policy::windows::calendar_window;
use futures_util::future::join_all;
use node_api::campaign::{CampaignWarning, audience_rule, part_cost};
use node_api::uses::{Breakage, ItemUser, UsedSection};
use node_runtime::blocking::spawn_blocking;
use node_runtime::store::partial;
use node_web::Core;
use node_web::dependents::{Dependent, Dependents, RecentRun};
use node_web::error::Problem;
use playbook::audiences::referenced_audiences;
use playbook::availability::OfferUse;
use playbook::base::decision_request::OfferFilter;
use playbook::contact_rules::{Cap, CapSubject, CapWindow, CountedContacts};
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};
use std::sync::Arc;

/// Rounds checked ahead, enough for more than three months of daily rounds.
const ROUNDS_MAX: usize = 100;
/// Maximum offers checked against a cap, since a run may choose from a whole catalogue.
const OFFERS_MAX: usize = 100;

/// The runs that are not over.
pub(crate) async fn open_runs(core: &Core) -> Result<Dependents, Problem> {
    let registry = registry(core);
    let names = registry.open_run_names().await?;
    let runs = partial::collect(join_all(names.iter().map(|name| registry.get(name))).await)?;
    Ok(runs.into_iter().map(|run| Box::new(run) as Box<dyn Dependent>).collect())
}

pub(crate) async fn recent_runs(core: &Core) -> Result<Vec<RecentRun>, Problem> {
    let (runs, _) = crate::listing::page(core, None, INDEX_LEN_MAX).await?;
    let summarize = |run: CampaignRun| RecentRun {
        is_open: run.state != RunState::Ended,
        offer: match &run.spec.offer_filter {
            Some(OfferFilter::Offers(offers)) if offers.len() == 1 => offers.first().cloned(),
            _ => None,
        },
        id: run.run,
    };
    Ok(runs.into_iter().filter(|run| !run.is_archived).map(summarize).collect())
}

/// A run's problems under the active playbook.
pub(crate) async fn warnings(
    run: &CampaignRun,
    playbook: &Arc<Playbook>,
    now: Timestamp,
) -> Vec<CampaignWarning> {
    if run.state == RunState::Ended {
        return Vec::new();
    }
    let run = run.clone();
    let playbook = Arc::clone(playbook);
    // This fails only while the node stops.
    let problems = spawn_blocking(move || run.problems(&playbook, now)).await.unwrap_or_default();
    problems.into_iter().map(|Breakage { code, text, .. }| CampaignWarning { code, text }).collect()
}

impl Dependent for CampaignRun {
    fn user(&self) -> ItemUser {
        ItemUser::new("campaign", &self.run, self.title.as_deref())
    }

    fn is_recurring(&self) -> bool {
        self.settings.interval().is_some()
    }

    fn references(&self, section: UsedSection, playbook: &Playbook) -> Vec<Name> {
        let spec = &self.spec;
        match section {
            UsedSection::Offers if spec.offer_filter.is_some() => {
                offers_of(spec, playbook).map(|offer| offer.id.clone()).collect()
            }
            UsedSection::Channels if spec.journey.is_none() => {
                playbook.sending_channels(&spec.channel).cloned().collect()
            }
            UsedSection::Journeys => Vec::from_iter(spec.journey.clone()),
            UsedSection::Audiences => {
                let rule = audience_rule(spec.audience.as_deref(), spec.segment.as_deref());
                Vec::from_iter(referenced_audiences(&rule.unwrap_or_default()))
            }
            UsedSection::Tags => {
                let rule = audience_rule(spec.audience.as_deref(), spec.segment.as_deref());
                let rule = rule.and_then(|text| playbook::Rule::compile(&text, &playbook.scope()).ok());
                let tags = rule.iter().flat_map(playbook::Rule::reads_tags);
                tags.filter_map(|tag| Some(playbook.tags.get(&tag)?.id.clone())).collect()
            }
            _ => Vec::new(),
        }
    }

    fn problems(&self, playbook: &Playbook, now: Timestamp) -> Vec<Breakage> {
        let rounds = Vec::from_iter(self.sending_times(now, &playbook.tenant.zone).take(ROUNDS_MAX));
        let Some(&first) = rounds.first().filter(|_| self.state != RunState::Ended) else {
            return Vec::new();
        };
        let offers = match sendable_offers(self, playbook, first) {
            Ok(offers) => offers,
            Err(reason) => return vec![self.user().breakage("cannot_send", reason)],
        };
        let mut problems = Vec::new();
        let unapproved = crate::approval::check_content(self, playbook).err();
        problems.extend(unapproved.map(|text| self.user().breakage("needs_approval", text)));
        let skipping = crate::notice::skipped_customers_warning(&self.spec, &offers, playbook);
        problems.extend(skipping.map(|text| self.user().breakage("skips_customers", text)));
        let price = part_cost(playbook, &self.spec.channel);
        if let Some(money) = self.settings.money.filter(|money| price > Some(money.part_cost)) {
            let text = format!(
                "its budget was converted at {} a part, so it may cost more at the new price; lower the budget",
                money.part_cost
            );
            problems.push(self.user().breakage("price_increase", text));
        }
        for id in named_offers(self) {
            let unavailable = rounds.iter().find_map(|at| {
                let reason = offer_use(self, *at).check_id(id, playbook).err()?;
                let day = at.to_jiff().to_zoned_datetime(playbook.tenant.zone.clone()).date();
                Some(format!("round of {day}: offer {id} {reason}"))
            });
            problems.extend(unavailable.map(|text| self.user().breakage("offer_unavailable", text)));
        }
        // The remainder of a late or running round does not reflect the interval.
        let planned = &rounds[usize::from(self.round_at < now && rounds.len() > 2)..];
        for cap in playbook.caps.iter().filter(|cap| !offers.is_empty() && exceeds(planned, cap, playbook)) {
            let is_capped = |offer: &&Offer| {
                playbook
                    .sending_channels(&self.spec.channel)
                    .all(|channel| may_be_capped(cap, offer, &self.run, channel, playbook, first))
            };
            if offers.iter().all(is_capped) {
                let text = format!(
                    "it has more rounds than cap {} allows in its window ({}), so customers miss some of them; shorten the window, \
                     raise the limit or repeat less often",
                    cap.id, cap.limit
                );
                problems.push(self.user().breakage("cap_collision", text));
            }
        }
        problems
    }
}

/// Up to [`OFFERS_MAX`] offers that a round at this time can send. Empty for a run that targets a journey.
///
/// # Errors
/// The reason why the round would reach nobody.
fn sendable_offers<'a>(
    run: &'a CampaignRun,
    playbook: &'a Playbook,
    at: Timestamp,
) -> Result<Vec<&'a Offer>, String> {
    let usage = offer_use(run, at);
    let available = offers_of(&run.spec, playbook).filter(|offer| usage.check(offer, playbook).is_ok());
    let offers = Vec::from_iter(available.take(OFFERS_MAX));
    if let Some(id) = named_offers(run).first().filter(|_| offers.is_empty()) {
        usage.check_id(id, playbook).map_err(|reason| format!("offer {id} {reason}"))?;
    }
    validate_spec(&run.spec, playbook)?;
    match run.spec.journey.as_ref().and_then(|id| playbook.journeys.get(id)) {
        Some(journey) if journey.is_archived => {
            Err(format!("journey {} is archived; restore it", journey.id))
        }
        Some(_) => Ok(Vec::new()),
        None if offers.is_empty() => {
            Err("no offer is available for its channel and purpose; add or restore one".to_owned())
        }
        None => Ok(offers),
    }
}

fn named_offers(run: &CampaignRun) -> &[Name] {
    match &run.spec.offer_filter {
        Some(OfferFilter::Offers(ids)) => ids,
        Some(OfferFilter::UseCase(_)) | None => &[],
    }
}

fn offer_use(run: &CampaignRun, at: Timestamp) -> OfferUse<'_> {
    OfferUse { channel: Some(&run.spec.channel), purpose: Some(&run.spec.purpose), at }
}

/// Whether one message to a customer in each round is more than a cap allows.
fn exceeds(rounds: &[Timestamp], cap: &Cap, playbook: &Playbook) -> bool {
    let limit = cap.limit as usize;
    let share_window = |rounds: &[Timestamp]| match cap.window {
        // A message is sent after its round starts, so it is still in the window exactly one window length later.
        CapWindow::Rolling { length_ms } => rounds[limit].since_ms(rounds[0]) <= length_ms,
        CapWindow::Calendar(unit) => {
            rounds[limit] < calendar_window(unit, rounds[0], &playbook.tenant.zone).1
        }
        CapWindow::Lifetime => false,
    };
    cap.subject != CapSubject::OfferTotal
        && cap.counts != CountedContacts::Accepted
        && rounds.windows(limit + 1).any(share_window)
}
