//! What the customers who used to get an offer first get now.
//!
//! Many of them lose it in any period, because they buy it or reach a cap. So they are compared with those of the period before.

use super::replays::most_frequent;
use super::samples::{Sample, SampledDecision, key_of};
use super::{Days, Diagnosis, FirstPlaces, Loss, SAMPLE_MIN};
use engine::decision::Arm;
use engine::effects::logged_decision::LoggedDecision;
use engine::forecast::placing::{Exclusion, ExclusionSource, Placing};
use learning::active::PlaybookState;
use node_api::code_labels::reason;
use node_api::diagnosis::{CauseAnswer, CauseKind};
use node_playbooks::Playbooks;
use node_web::error::Problem;
use playbook::Name;
use playbook::statistics::shares::{Share, difference_interval};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use storage::Page;

/// A customer's latest decisions, among which one of the same channel is looked for.
const DECISIONS_PER_CUSTOMER: usize = 8;
/// Of a period's playbooks, those with the most decisions are compiled.
const PLAYBOOKS_MAX: usize = 4;
/// With at least this share withheld by their own history, a lack of new customers explains the rest.
const USED_UP_SHARE_MIN: f64 = 0.5;

impl Diagnosis<'_> {
    pub(super) async fn examine_customers(
        &mut self,
        sample: &Sample,
        still_leading: &[bool],
        mut places: FirstPlaces,
    ) -> Result<(), Problem> {
        let before = self.after.previous();
        let customers = Vec::from_iter(
            sample.led.iter().zip(still_leading).filter(|(_, leads)| **leads).map(|(sampled, _)| sampled),
        );
        let now = self.latest_placings(&customers, self.after).await?;
        if now.len() < SAMPLE_MIN {
            self.note("Too few of the customers who used to get it have come back to say what they get now.");
            return Ok(());
        }

        let earlier = self.sample(before.previous()).await?;
        let mut usual = self.latest_placings(&Vec::from_iter(earlier.led.iter()), before).await?;
        if usual.len() < SAMPLE_MIN {
            self.note("There is no earlier period to show how many customers usually stop getting it, so none are assumed to.");
            usual = vec![Placing::First; now.len()];
        }

        let share = |placings: &[Placing], like: &Placing| {
            self.share(placings.iter().filter(|placing| is_alike(placing, like)).count(), placings.len())
        };
        let mut excesses = Vec::<(Placing, [Share; 2])>::new();
        for placing in now.iter().filter(|placing| **placing != Placing::First) {
            let shares = [share(&now, placing), share(&usual, placing)];
            if difference_interval(shares[0], shares[1]).low > 0.0
                && !excesses.iter().any(|(other, _)| is_alike(other, placing))
            {
                let alike = Vec::from_iter(now.iter().filter(|other| is_alike(other, placing)).cloned());
                excesses.push((most_frequent(&alike), shares));
            }
        }

        // An excess takes from those who would have got the offer again.
        let excess = |[now, usual]: [Share; 2]| now.rate() - usual.rate();
        let returning = share(&usual, &Placing::First)
            .rate()
            .max(excesses.iter().map(|(_, shares)| excess(*shares)).sum());
        let scale = places.expected * customers.len() as f64 / sample.led.len() as f64 / returning;
        let is_history = |placing: &&Placing| source_of(placing) == Some(ExclusionSource::History);
        let history = Vec::from_iter(now.iter().filter(is_history).cloned());

        excesses.sort_by(|(_, a), (_, b)| excess(*b).total_cmp(&excess(*a)));
        for (placing, shares) in excesses {
            let loss = Loss::with_interval(excess(shares), difference_interval(shares[0], shares[1]))
                .times(scale)
                .at_most(places.lost);
            places.lost -= loss.count;
            self.add_excess(&placing, shares, loss, places.rate, &customers);
        }

        let share = self.share(history.len(), now.len());
        if share.rate() >= USED_UP_SHARE_MIN {
            let placing = most_frequent(&history);
            let text = format!(
                "Its audience is used up: {:.0} % of those who got it can't get it again, and too few others fit. For most, {}.",
                100.0 * share.rate(),
                self.describe_placing(&placing)
            );
            let loss = Loss::with_variance(places.lost, 2.0 * places.expected - places.lost);
            self.add_placing(CauseKind::AudienceUsedUp, text, &placing, loss, places.rate);
        }
        Ok(())
    }

    fn add_excess(
        &mut self,
        placing: &Placing,
        shares: [Share; 2],
        loss: Loss,
        rate: f64,
        customers: &[&SampledDecision],
    ) {
        let channels = BTreeSet::from_iter(customers.iter().map(|sampled| &*sampled.logged.decision.channel));
        let kind = match (placing, source_of(placing)) {
            (_, Some(ExclusionSource::Hold)) if self.add_pause(&channels, loss, rate) => return,
            (_, Some(ExclusionSource::Hold)) => CauseKind::Pause,
            (_, Some(ExclusionSource::Quota)) => CauseKind::Exhausted,
            (_, Some(ExclusionSource::History)) => CauseKind::AudienceUsedUp,
            (Placing::Outranked(_), _) => CauseKind::Outranked,
            _ => CauseKind::Withheld,
        };

        let [now, usual] = shares.map(|share| 100.0 * share.rate());
        let text = format!(
            "For {now:.0} % of the customers who used to get it, against the usual {usual:.0} %, {}.",
            self.describe_placing(placing)
        );
        self.add_placing(kind, text, placing, loss, rate);
    }

    pub(super) fn add_placing(
        &mut self,
        kind: CauseKind,
        text: String,
        placing: &Placing,
        loss: Loss,
        rate: f64,
    ) -> &mut CauseAnswer {
        let cause = self.add(kind, text, loss, rate);
        match placing {
            Placing::Outranked(winner) => cause.winner.clone_from(winner),
            Placing::Withheld(exclusion) => {
                cause.stage = Some(exclusion.stage.as_str().to_owned());
                cause.code = Some(exclusion.code.to_owned());
                cause.rule.clone_from(&exclusion.rule);
            }
            Placing::First | Placing::Removed => {}
        }
        cause
    }

    pub(super) fn describe_placing(&self, placing: &Placing) -> String {
        match placing {
            Placing::First => "it comes first".to_owned(),
            Placing::Outranked(Some(winner)) => format!("{} comes first instead", self.title_of(winner)),
            Placing::Outranked(None) => "nothing is offered instead".to_owned(),
            Placing::Removed => "it is not in the playbook".to_owned(),
            Placing::Withheld(Exclusion { stage, code, rule, source }) => {
                let label = if *source == ExclusionSource::Quota {
                    "its stock or budget is used up".to_owned()
                } else {
                    reason(code)
                };
                let rule = rule.as_ref().map(|rule| format!(": `{rule}`")).unwrap_or_default();
                format!("the stage “{}” withholds it ({label}{rule})", stage.as_str())
            }
        }
    }

    /// The offer's placing in each customer's last request of a period, in the channel in which they had got it.
    async fn latest_placings(
        &self,
        customers: &[&SampledDecision],
        days: Days,
    ) -> Result<Vec<Placing>, Problem> {
        let [start, end] = self.span(days);
        let mut by_playbook = BTreeMap::<Name, Vec<SampledDecision>>::new();
        let mut seen = BTreeSet::new();

        for earlier in customers.iter().filter(|earlier| seen.insert(earlier.customer.as_str())) {
            let page =
                Page { from_ms: start.ms(), to_ms: end.ms(), after: None, rows_max: DECISIONS_PER_CUSTOMER };
            let rows = self.core.store.decisions(&key_of(&earlier.customer), page).await?;
            let is_comparable = |logged: &LoggedDecision| {
                let [request, other] = [&logged.request, &earlier.logged.request];
                (&request.channel, request.origin()) == (&other.channel, other.origin())
                    && logged.decision.arm != Arm::Test
            };
            if let Some(logged) =
                rows.iter().filter_map(|row| LoggedDecision::decode(&row.body).ok()).find(is_comparable)
            {
                let decisions = by_playbook.entry(Name::clone(&logged.decision.playbook)).or_default();
                decisions.push(SampledDecision { customer: earlier.customer.clone(), logged });
            }
        }

        let mut by_playbook = Vec::from_iter(by_playbook);
        by_playbook.sort_by_key(|(_, decisions)| Reverse(decisions.len()));
        let mut placings = Vec::new();
        for (id, decisions) in by_playbook.into_iter().take(PLAYBOOKS_MAX) {
            let Ok(playbook) = self.core.state::<Playbooks>().by_id(&id).await else { continue };
            let offer = self.offer.id.clone();
            let place = move || {
                let state = PlaybookState::new(playbook, start);
                Vec::from_iter(
                    decisions
                        .iter()
                        .filter_map(|sampled| sampled.logged.placing(&sampled.customer, &offer, &state).ok()),
                )
            };
            placings.extend(self.core.blocking_pool.run(place).await?);
        }
        Ok(placings)
    }
}

/// Being outranked is one case, whoever wins.
fn is_alike(placing: &Placing, other: &Placing) -> bool {
    matches!((placing, other), (Placing::Outranked(_), Placing::Outranked(_))) || placing == other
}

fn source_of(placing: &Placing) -> Option<ExclusionSource> {
    if let Placing::Withheld(exclusion) = placing { Some(exclusion.source) } else { None }
}
