//! Compares what the node reports with what only the simulation knows. For the recommendations, see [`super::learning`].

use super::behaviour::Outcomes;
use super::history::GroundTruth;
use super::learning::{Learning, Segment};
use super::world::World;
use crate::client::{CallError, Client};
use crate::error::Failure;
use node_api::campaign::{CampaignAnswer, CampaignsAnswer};
use node_api::report::{GroupAnswer, ResultsAnswer};
use playbook::offer::{Offer, OfferKind};

/// Any part may be empty in a small demo.
pub struct Findings {
    /// The effects of all marketing, against the universal holdout.
    pub programme: Vec<Effect>,
    pub campaigns: Vec<CampaignEffect>,
    pub learning: Learning,
    pub segment: Option<Segment>,
}

/// A measured effect with its 95 % confidence interval, and the true one.
pub struct Effect {
    pub measure: Measure,
    pub measured: f64,
    pub low: f64,
    pub high: f64,
    pub truth: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    Buyers,
    Leavers,
    NetValue,
}

/// A campaign whose offer nothing else sells. Its true value is that of these sales less its costs, without the effect on other offers.
pub struct CampaignEffect {
    pub run: String,
    pub title: String,
    pub net_value: Effect,
}

impl Findings {
    pub fn measure(client: &Client, world: &World, truth: &GroundTruth<'_>) -> Result<Findings, Failure> {
        let mut campaigns = Vec::new();
        let runs = client.get::<CampaignsAnswer>("/v1/campaigns")?.into_inner().campaigns;
        // A visitor's run may sell the same offer.
        let is_only_seller =
            |run: &&CampaignAnswer| runs.iter().filter(|other| other.offers == run.offers).count() == 1;
        for run in runs.iter().rev().filter(is_only_seller) {
            campaigns.extend(campaign_effect(client, world, truth, run)?);
        }

        Ok(Findings {
            programme: programme_effects(client, truth)?,
            campaigns,
            learning: Learning::evaluate(client, world, truth.customers)?,
            segment: Segment::discover(client, world, truth.customers)?,
        })
    }
}

impl Measure {
    pub fn label(self) -> &'static str {
        match self {
            Measure::Buyers => "Customers who bought (percentage points)",
            Measure::Leavers => "Customers who left (percentage points)",
            Measure::NetValue => "Net incremental value (EUR)",
        }
    }

    /// The decimal places to show.
    pub fn digits(self) -> usize {
        usize::from(self != Measure::NetValue)
    }
}

fn programme_effects(client: &Client, truth: &GroundTruth<'_>) -> Result<Vec<Effect>, Failure> {
    let Some(treated) = treated_group(client, "experiment/universal")? else { return Ok(Vec::new()) };
    let true_effect = |figure: fn(&Outcomes) -> f64| -> f64 {
        truth.customers.iter().map(|customer| figure(&customer.actual) - figure(&customer.untreated)).sum()
    };

    let lift = |measure, outcome: &str, extra_customers: f64| {
        let result = treated.outcomes.get(outcome)?;
        let [low, high] = result.interval()?;
        let shares = [result.lift?, low, high, extra_customers / treated.customers as f64];
        let [measured, low, high, truth] = shares.map(|share| share * 100.0);
        Some(Effect { measure, measured, low, high, truth })
    };
    let effects = [
        lift(Measure::Buyers, "purchase", true_effect(|outcomes| outcomes.purchases.min(1).into())),
        lift(Measure::Leavers, "churn", true_effect(|outcomes| u8::from(outcomes.has_left).into())),
        net_value(&treated, true_effect(|outcomes| outcomes.worth)),
    ];
    Ok(effects.into_iter().flatten().collect())
}

fn campaign_effect(
    client: &Client,
    world: &World,
    truth: &GroundTruth<'_>,
    run: &CampaignAnswer,
) -> Result<Option<CampaignEffect>, Failure> {
    // What a retention offer prevents may lie beyond the report's window.
    let is_attributable =
        |offer: &&Offer| offer.kind != OfferKind::Retention && *offer.channels == [run.channel.clone()];
    let Some([id]) = run.offers.as_deref() else { return Ok(None) };
    let Some(offer) = world.playbook.offer(id).filter(is_attributable) else { return Ok(None) };
    let Some(treated) = treated_group(client, &format!("campaign/{}", run.run))? else { return Ok(None) };

    let sales = truth.customers.iter().flat_map(|customer| &customer.sales);
    let worth = sales.filter(|sale| sale.offer == offer.id).map(|sale| sale.worth).sum();
    let title = run.title.clone().unwrap_or_else(|| run.run.clone());
    Ok(net_value(&treated, worth).map(|net_value| CampaignEffect { run: run.run.clone(), title, net_value }))
}

/// The costs are known exactly, so only the `worth` of the outcomes has to come from the simulation.
fn net_value(treated: &GroupAnswer, worth: f64) -> Option<Effect> {
    let net = treated.net_value.as_ref()?;
    let truth = worth - net.costs;
    let [low, high] = net.interval();
    Some(Effect { measure: Measure::NetValue, measured: net.total, low, high, truth })
}

fn treated_group(client: &Client, report: &str) -> Result<Option<GroupAnswer>, Failure> {
    let ResultsAnswer { groups, against, .. } =
        match client.get::<ResultsAnswer>(&format!("/v1/reports/{report}")) {
            // A visitor has paused or removed its subject.
            Err(CallError::Refused(problem)) if problem.status == 404 => return Ok(None),
            result => result?.into_inner(),
        };
    Ok(groups.into_iter().find(|group| Some(&group.id) != against.as_ref()))
}
