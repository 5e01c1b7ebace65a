//! Replays a logged decision to explain the result for every offer.

use crate::decision::context::DecisionContext;
use crate::decision::objectives::{best_hour, central, incremental};
use crate::decision::ranking::arbitration::{ScoredOffer, value};
use crate::decision::ranking::full_scan::{FullScan, rank, screen_all};
use crate::decision::ranking::propensity::{PropensityModel, Term, logit};
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::reasons::talking_points::talking_points;
use crate::decision::reasons::withheld::WithheldCounts;
use crate::decision::script::check_text;
use crate::decision::stages::fit;
use crate::decision::stages::replacement;
use crate::decision::{DecisionEnv, LeadingOffer, Selection, choose, price_plan, recommendation_key};
use crate::effects::{Basis, CapUse, Decision};
use crate::profile::context::quote::{UsageInputs, quote};
use crate::rendering::localiser::Localiser;
use crate::rendering::template::RenderError;
use crate::state::Customer;
use crate::state::OrderBound;
use playbook::base::decision_request::{DecisionRequest, OfferFilter};
use playbook::base::limits::ITEMS_MAX;
use playbook::base::sort::SharedSort;
use playbook::offer::Offer;
use playbook::rules::explain::REDACTED_VALUE;
use playbook::{Name, Playbook, Tag, Timestamp, Verdict};

const NEEDS_PROFILING: &str = "may not be used without consent to profiling";

/// A logged decision, replayed to give the result for each offer.
#[derive(Clone, Debug, PartialEq)]
pub struct Explanation {
    /// The decision as logged.
    pub decision: Decision,
    /// The models that produced the probabilities, and the evidence that updated their priors: `affinity-1`, `evidence:<id>`.
    pub models: Vec<String>,
    /// Whether the replay agrees with the log in arm, offers, ranks, priorities, probabilities and prices. A mismatch needs investigating.
    pub replay_matches: bool,
    /// The lawful basis of each tag that offers read and that declares one, sorted by tag id.
    pub lawful_bases: Vec<TagBasisStatus>,
    /// The model tier that was skipped, and its fault; `None`: no fallback.
    pub fallback: Option<Name>,
    /// Every offer of the playbook, sorted by rank, then by the stage that it reached, then by id.
    pub offer_results: Vec<OfferExplanation>,
}

/// The lawful basis of a tag in one decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TagBasisStatus {
    /// The tag; `private` for a private one.
    pub tag: Name,
    /// Its basis, such as `consent to enrichment`.
    pub basis: String,
    /// Whether the basis applied. If not, the tag counted as missing.
    pub applies: bool,
}

/// The result of a decision for one offer.
#[derive(Clone, Debug, PartialEq)]
pub struct OfferExplanation {
    pub offer: Name,
    /// The offer's title, in the customer's language.
    pub title: Name,
    /// Readable reasons for the offer, strongest first. Empty unless it was shown.
    pub reasons: Vec<String>,
    /// The stage that excluded the offer, or `shown`.
    pub stage: DecisionStage,
    /// The code of the exclusion reason, or `shown`.
    pub code: &'static str,
    /// The failing predicate as its author wrote it.
    pub needed: Option<String>,
    /// The value found instead.
    pub actual: Option<String>,
    /// The cap that excluded the offer.
    pub cap: Option<CapUse>,
    /// The usage of every cap that matches the offer.
    pub caps: Vec<CapUse>,
    /// When the exclusion expires, if it does.
    pub next_free_at: Option<Timestamp>,
    /// `None` if the offer was excluded before scoring.
    pub score: Option<Score>,
    /// The offer's rank, if it was shown.
    pub rank: Option<usize>,
}

/// The factors of an offer's priority (P x C x V x L), and the breakdown of its propensity.
#[derive(Clone, Debug, PartialEq)]
pub struct Score {
    pub propensity: f64,
    pub context_weight: f64,
    pub value: f64,
    pub lever: f64,
    /// P x C x V x L, or effect x C x L.
    pub priority: f64,
    /// The expected incremental value less the cost of the contact, where the offer was ranked by that.
    pub effect: Option<f64>,
    /// Log-odds of the prior.
    pub prior_logit: f64,
    /// Each tag's share of the log-odds; with `prior_logit` they add up to logit P. Private tags are named
    /// `private`.
    pub contributions: Vec<(Name, f64)>,
}

playbook::string_enum! {
    /// The stages of a decision, in their order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum DecisionStage {
        /// Dates, channel, direction and purpose.
        Validity = "validity",
        /// Consent for purpose and channel.
        Consent = "consent",
        /// The campaign calendar.
        Calendar = "calendar",
        /// Whether the customer may have the offer.
        Eligible = "eligible",
        /// Whether the offer is relevant now.
        Applicable = "applicable",
        /// Whether the offer is in the customer's interest.
        Suitable = "suitable",
        /// Refusals and suppression.
        Refusal = "refusal",
        /// Frequency caps.
        Caps = "caps",
        QuietHours = "quiet_hours",
        /// Control groups.
        Holdout = "holdout",
        /// Value and priority.
        Score = "score",
        /// The limit on offers per family.
        Diversity = "diversity",
        /// Selection of the best remaining offers.
        Top = "top",
        /// In the list.
        Shown = "shown",
    }
}

/// A larger gap between the contributions and the log-odds is not a rounding error.
const ROUNDING_TOLERANCE: f64 = 1e-7;

/// Explains the result for every offer of a replayed decision.
pub(crate) fn explain(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    env: &DecisionEnv,
    decision: Decision,
    replay_matches: bool,
) -> Explanation {
    let cx = DecisionContext::new(customer, playbook, request, env);
    let screened = screen_all(&cx);
    let leading = LeadingOffer::new(&cx, &recommendation_key(&cx), &mut FullScan);
    let ranking = rank(&cx, &screened.survivors, ITEMS_MAX, leading.lead);

    let counterfactual = decision.counterfactual.as_ref().and_then(|id| playbook.offer_ix(id));
    let selection = Selection {
        lead: ranking.lead,
        list: ranking.list.clone(),
        withheld: WithheldCounts::default(),
        counterfactual,
        pool: ranking.pool,
    };
    let choice = choose(&cx, &leading, &selection, counterfactual, env);

    let deferral = decision.withheld.iter().find(|withheld| &*withheld.code == best_hour::CODE);
    let deferred_until = deferral.and_then(|withheld| withheld.next_free_at);
    let silence =
        central::silence_reason(&decision).filter(|reason| *reason != ExclusionReason::NegativeEffect);
    let exclusion_reason = |candidate: &ScoredOffer| match deferred_until {
        Some(until) if choice.list.iter().any(|listed| listed.scored.ix == candidate.ix) => {
            ExclusionReason::BestHour(until)
        }
        _ if silence.is_none() && incremental::is_harmful(&cx, candidate) => ExclusionReason::NegativeEffect,
        _ => silence.unwrap_or(ExclusionReason::Outranked),
    };

    // A presented offer is listed even if a stage excluded it.
    let is_ranked = |ix: usize| ranking.lead.iter().chain(&ranking.list).any(|scored| scored.ix == ix);
    let listed_item = |ix: usize| decision.items.iter().find(|item| item.offer == playbook.offers[ix].id);
    let mut offer_results: Vec<OfferExplanation> = Vec::with_capacity(playbook.offers.len());
    for (ix, reason) in screened.dropped.iter().chain(&ranking.unscored).filter(|(ix, _)| !is_ranked(*ix)) {
        offer_results.push(explain_exclusion(&cx, *ix, *reason));
    }

    let scored =
        ranking.lead.iter().chain(&ranking.list).map(|candidate| (candidate, exclusion_reason(candidate)));
    for (candidate, reason) in
        scored.chain(ranking.unlisted.iter().map(|(candidate, reason)| (candidate, *reason)))
    {
        let result = explain_exclusion(&cx, candidate.ix, reason);
        let score = Some(score(&cx, candidate));
        offer_results.push(match listed_item(candidate.ix) {
            Some(item) => OfferExplanation {
                stage: DecisionStage::Shown,
                code: "shown",
                rank: Some(item.rank),
                score,
                reasons: talking_points(&cx, &playbook.offers[candidate.ix], item),
                ..result
            },
            None => OfferExplanation { score, ..result },
        });
    }

    offer_results.shared_sort_by(|a, b| {
        let key =
            |result: &OfferExplanation| (result.rank.unwrap_or(usize::MAX), std::cmp::Reverse(result.stage));
        key(a).cmp(&key(b)).then_with(|| a.offer.cmp(&b.offer))
    });

    let models = models(&cx, env);
    Explanation {
        decision,
        models,
        replay_matches,
        lawful_bases: lawful_bases(&cx),
        fallback: None,
        offer_results,
    }
}

fn models(cx: &DecisionContext<'_>, env: &DecisionEnv) -> Vec<String> {
    let evidence = env.priors.counts_table_id().map(|id| format!("evidence:{id}"));
    let learned = env.priors.learned_name().map(|name| format!("interactions:{name}"));
    let policy = env.priors.central().filter(|_| central::applies(cx)).map(|_| "central-1".to_owned());
    let effects = env.priors.effects().map(|_| "incremental-1".to_owned());
    std::iter::once(cx.model().id()).chain(evidence).chain(learned).chain(effects).chain(policy).collect()
}

fn lawful_bases(cx: &DecisionContext<'_>) -> Vec<TagBasisStatus> {
    let playbook = cx.inputs.playbook;
    let read_tags = playbook.tags.values().filter(|tag| playbook.read_tags.contains(&tag.number));
    let status = |tag: &Tag| {
        let tag_id = if tag.private { "private".into() } else { Name::clone(&tag.id) };
        let basis = tag.basis.as_ref()?.to_string();
        Some(TagBasisStatus { tag: tag_id, basis, applies: !cx.lacks_lawful_basis(tag.number) })
    };
    let mut statuses: Vec<TagBasisStatus> = read_tags.filter_map(status).collect();
    statuses.shared_sort_by(|a, b| (&a.tag, &a.basis).cmp(&(&b.tag, &b.basis)));
    statuses
}

fn explain_exclusion(cx: &DecisionContext<'_>, ix: usize, reason: ExclusionReason) -> OfferExplanation {
    let offer = &cx.inputs.playbook.offers[ix];
    let (stage, code) = reason.code();
    let (needed, actual) = describe_exclusion(cx, offer, reason);
    let cap = match reason {
        ExclusionReason::Cap(ix) | ExclusionReason::ReservePrice(ix) => Some(cx.full_cap(ix).clone()),
        _ => None,
    };
    let next_free_at = match reason {
        ExclusionReason::Suppressed(until)
        | ExclusionReason::Blocked(until)
        | ExclusionReason::OffLimits(until)
        | ExclusionReason::BestHour(until) => Some(until),
        ExclusionReason::Cap(_) | ExclusionReason::QuietHours(_) => cx.policy.free_at(&cx.candidate(offer)),
        ExclusionReason::NotYetValid => offer.valid.from(),
        ExclusionReason::Calendar => {
            cx.policy.exclusive_campaign(&cx.candidate(offer)).map(|campaign| campaign.to)
        }
        ExclusionReason::Closed { opens_at } => opens_at,
        _ => cap.as_ref().and_then(|cap| cap.next_free_at),
    };
    OfferExplanation {
        offer: Name::clone(&offer.id),
        title: Name::clone(Localiser::new(&cx.inputs, cx.revision).title(offer).0),
        reasons: Vec::new(),
        stage,
        code,
        needed,
        actual,
        cap,
        caps: cx.matching_caps(offer).cloned().collect(),
        next_free_at,
        score: None,
        rank: None,
    }
}

/// Describes an exclusion as readable `(needed, actual)` texts.
fn describe_exclusion(
    cx: &DecisionContext<'_>,
    offer: &Offer,
    reason: ExclusionReason,
) -> (Option<String>, Option<String>) {
    let mismatch = |needed: String, actual: String| (Some(needed), Some(actual));
    let request = cx.inputs.request;

    match reason {
        ExclusionReason::NotRequested => match &request.offer_filter {
            Some(OfferFilter::Offers(ids)) => {
                mismatch(format!("one of {}", ids.join(", ")), offer.id.to_string())
            }
            Some(OfferFilter::UseCase(id)) => {
                let actual_id = cx.use_case_of(offer).map_or("none", |id| &**id);
                mismatch(format!("an offer of use case {id}"), format!("its use case is {actual_id}"))
            }
            None => (None, None),
        },
        ExclusionReason::Rule(layer) | ExclusionReason::MissingTag(layer) => {
            let inputs = cx.inputs.with_offer(offer).for_rules_and_texts();
            match layer.rule(offer).map(|rule| rule.check(&inputs, &cx.inputs.playbook.dictionary)) {
                Some(Verdict::Fail { needed, actual }) => mismatch(needed, actual),
                Some(Verdict::Missing { name }) => {
                    let unmet_basis = cx.unmet_basis(layer.rule(offer));
                    let actual = match unmet_basis {
                        Some(basis) => format!("{name} may not be used without {basis}"),
                        None if inputs.basis == Basis::ContextOnly && name.starts_with("t.") => {
                            format!("{name} {NEEDS_PROFILING}")
                        }
                        None => format!("{name} is not known"),
                    };
                    mismatch(name, actual)
                }
                Some(Verdict::Pass) | None => (None, None),
            }
        }
        ExclusionReason::NoText => {
            let actual = match check_text(cx, offer, &Localiser::new(&cx.inputs, cx.revision)) {
                Err(RenderError::Unknown(name))
                    if cx.inputs.for_rules_and_texts().hides_placeholder(&name) =>
                {
                    format!("{name} {NEEDS_PROFILING}")
                }
                Err(error) => error.detail(),
                Ok(()) => String::new(),
            };
            mismatch(format!("a text for {}", request.channel), actual)
        }
        ExclusionReason::Channel => {
            mismatch(format!("one of {}", offer.channels.join(", ")), request.channel.to_string())
        }
        ExclusionReason::NoConsent => mismatch(
            format!("consent to {} by {}", offer.purpose, request.channel),
            "no consent in force".to_owned(),
        ),
        ExclusionReason::Address(exclusion) => mismatch(
            format!("an address on {} that is on no blocklist", request.channel),
            exclusion.detail(cx.inputs.playbook),
        ),
        ExclusionReason::NotYetValid => mismatch(
            format!("from {}", offer.valid.from().map_or_else(String::new, |from| from.to_string())),
            cx.inputs.now.to_string(),
        ),
        ExclusionReason::NoLongerValid => mismatch(
            format!("before {}", offer.valid.to().map_or_else(String::new, |to| to.to_string())),
            cx.inputs.now.to_string(),
        ),
        ExclusionReason::Calendar => {
            cx.policy.exclusive_campaign(&cx.candidate(offer)).map_or((None, None), |campaign| {
                mismatch("no exclusive campaign for the customer".into(), format!("{} has it", campaign.id))
            })
        }
        ExclusionReason::BestHour(until) => mismatch(
            "the customer's best send time".to_owned(),
            format!("it begins at {until}; then it is decided again"),
        ),
        ExclusionReason::Paused => match cx.policy.pause(&cx.candidate(offer)) {
            Some(pause) => {
                mismatch(format!("not {}", pause.when.public_text()), format!("paused by {}", pause.id))
            }
            None => (None, None),
        },
        ExclusionReason::Holdout => mismatch(
            "not in a control group".to_owned(),
            cx.policy
                .holdout(&cx.candidate(offer))
                .map(|holdout| format!("in control group {}", holdout.id))
                .or_else(|| cx.withholding_run.map(|run| format!("in the control group of campaign {run}")))
                .unwrap_or_default(),
        ),
        ExclusionReason::Blocked(until) => {
            cx.policy.block(&cx.candidate(offer)).map_or((None, None), |block| {
                mismatch(
                    "not kept away by hand".to_owned(),
                    format!("blocked until {until} by {}: {}", block.by, block.reason),
                )
            })
        }
        ExclusionReason::NotPurchasable => {
            let refused = cx.find_refused_purchase(offer);
            let actual = refused.map(|refused| format!("it would be refused with {}", refused.code));
            (Some("an acceptance that succeeds".to_owned()), actual)
        }
        ExclusionReason::OrderBudget => {
            mismatch("a budget for its reward".to_owned(), OrderBound::Budget.detail().to_owned())
        }
        ExclusionReason::Held => {
            let description = cx.sending_pause_for(offer).map_or_else(String::new, |hold| hold.description());
            mismatch("not on hold".to_owned(), description)
        }
        ExclusionReason::Stopped => {
            let description = cx.stop_of(offer).map_or_else(String::new, |hold| hold.description());
            mismatch("not stopped".to_owned(), description)
        }
        ExclusionReason::NotFinite => mismatch(
            format!("a finite number for {}", cx.inputs.playbook.kpi),
            format!(
                "{} divides by zero or overflows",
                offer.value.as_ref().map_or("the priority", |formula| formula.public_text())
            ),
        ),
        ExclusionReason::NoValue => mismatch(
            format!("a value above 0 for {}", cx.inputs.playbook.kpi),
            match (&offer.value, value(cx, offer)) {
                (None, _) => "no value formula".to_owned(),
                (Some(_), Err(_)) => "a tag of the formula is missing".to_owned(),
                (Some(formula), Ok(_)) if formula.reads_private() => REDACTED_VALUE.to_owned(),
                (Some(_), Ok(value)) => value.to_string(),
            },
        ),
        _ => match replacement::describe(reason, &cx.inputs) {
            Some((needed, actual)) => mismatch(needed, actual),
            None => describe_extras_exclusion(cx, offer, reason),
        },
    }
}

/// Describes an exclusion caused by an offer's optional constraints.
fn describe_extras_exclusion(
    cx: &DecisionContext<'_>,
    offer: &Offer,
    reason: ExclusionReason,
) -> (Option<String>, Option<String>) {
    let Some(extras) = offer.extras.as_deref() else { return describe_ranking_exclusion(cx, reason) };
    let mismatch = |needed: String, actual: String| (Some(needed), Some(actual));
    let relations = &extras.relations;
    let id_at =
        |ids: &[Name], ix: u16| ids.get(usize::from(ix)).map_or_else(String::new, |id| id.to_string());

    match reason {
        ExclusionReason::NotInJourney => mismatch("a journey offers it".into(), "none does now".into()),
        ExclusionReason::NotInCampaign => {
            mismatch("a campaign that names it".into(), "another request".into())
        }
        ExclusionReason::NotRolledOut => match &extras.use_case {
            Some(use_case) => mismatch(
                format!("in the rollout of use case {}", use_case.id),
                format!(
                    "it is at stage {} and includes {} of 10000",
                    use_case.stage.as_str(),
                    use_case.upto_bucket
                ),
            ),
            None => (None, None),
        },
        ExclusionReason::NoTrigger => mismatch("its trigger has occurred".into(), "it has not".into()),
        ExclusionReason::Expired(ended) => mismatch(format!("before {ended}"), cx.inputs.now.to_string()),
        ExclusionReason::Requires(ix) => {
            let id = id_at(&relations.requires, ix);
            mismatch(format!("owns {id}"), format!("{id} is not owned"))
        }
        ExclusionReason::Follows => {
            let ids = relations.follows.join(", ");
            mismatch(format!("took one of {ids}"), "none of them was taken".into())
        }
        ExclusionReason::Excluded(ix) => {
            let id = id_at(&relations.excludes, ix);
            mismatch(format!("does not own {id}"), format!("{id} is owned"))
        }
        ExclusionReason::ComponentOwned(ix) => {
            let id = id_at(&relations.components, ix);
            mismatch(format!("does not own the component {id}"), format!("{id} is owned"))
        }
        ExclusionReason::InOwnedBundle(ix) => {
            let id = id_at(&relations.bundles, ix);
            mismatch(format!("does not own a bundle that holds it, such as {id}"), format!("{id} is owned"))
        }
        ExclusionReason::PlaceUnknown => {
            mismatch("context.place with lat and lon".into(), "the request has no location".into())
        }
        ExclusionReason::OutOfReach { distance_m } => {
            let within_m = extras.location.map_or(0.0, |place| place.within_m);
            mismatch(format!("within {within_m} m"), format!("{distance_m} m away"))
        }
        ExclusionReason::Closed { opens_at } => {
            let opens = opens_at.map_or_else(String::new, |at| format!(", opens {at}"));
            mismatch("open now".into(), format!("closed{opens}"))
        }
        ExclusionReason::UsageUnknown | ExclusionReason::Oversized | ExclusionReason::Undersized => {
            let inputs = cx.inputs.with_offer(offer);
            let plan = extras.price_plan.as_ref().and_then(|plan| quote(plan, &inputs).ok());
            let plan_volume = plan.map(|quote| quote.volume);
            let Some(fit) =
                extras.volume_fits.iter().find(|fit| fit::check(fit, plan_volume, &inputs).is_err())
            else {
                return (None, None);
            };
            let usage = fit.usage.value(&UsageInputs { inputs: &inputs, volume: None });
            let formula = fit.usage.public_text();
            let volume = fit.volume.or(plan_volume).unwrap_or(0.0);
            mismatch(
                format!("{volume} from {} to {} times {formula}", fit.times_min, fit.times_max),
                match usage {
                    None => format!("{formula} is not known"),
                    Some(_) if fit.usage.reads_private() => REDACTED_VALUE.to_owned(),
                    Some(usage) => format!("{formula} is {usage}"),
                },
            )
        }
        ExclusionReason::PlanUnknown
        | ExclusionReason::PlanNotFinite
        | ExclusionReason::PlanVolume
        | ExclusionReason::PlanPrice => extras.price_plan.as_ref().map_or((None, None), |plan| {
            let (needed, actual) = price_plan::describe_failure(plan, reason, &cx.inputs.with_offer(offer));
            mismatch(needed, actual)
        }),
        _ => describe_ranking_exclusion(cx, reason),
    }
}

/// Describes an exclusion caused by competition between offers.
fn describe_ranking_exclusion(
    cx: &DecisionContext<'_>,
    reason: ExclusionReason,
) -> (Option<String>, Option<String>) {
    let mismatch = |needed: String, actual: String| (Some(needed), Some(actual));
    match reason {
        ExclusionReason::Rival(other) => {
            let id = cx.inputs.playbook.offers.get(other).map_or("", |offer| &*offer.id);
            mismatch(format!("not in one list with {id}"), format!("{id} is in the list"))
        }
        ExclusionReason::ReservePrice(cap) => {
            let (cap, usage) = &cx.policy.caps[cap];
            mismatch(
                format!("a priority of {} for the last place in {}", cap.reserve.unwrap_or(0.0), cap.id),
                format!("{} of {} are used", usage.used, usage.limit),
            )
        }
        _ => (None, None),
    }
}

fn score(cx: &DecisionContext<'_>, scored: &ScoredOffer) -> Score {
    let playbook = cx.inputs.playbook;
    let offer = &playbook.offers[scored.ix];
    let mut contributions = Vec::new();
    let inputs = cx.inputs.with_offer(offer);
    let model = cx.model();
    let input = cx.model_input(scored.ix, &inputs);
    model.contributions(&input, |term, contribution| {
        let name = match term {
            Term::Tag(tag) => match playbook.tags.get(&tag).filter(|tag| !tag.private) {
                Some(tag) => Name::clone(&tag.id),
                None => "private".into(),
            },
            Term::Purchase(product) => format!("bought:{product}").into(),
            Term::Named(name) => name.into(),
        };
        contributions.push((name, contribution));
    });
    let prior_logit = model.prior_logit(&input);
    // If the probability was clamped, report the difference as a contribution, so that the contributions add up.
    let residual = logit(scored.propensity)
        - prior_logit
        - contributions.iter().map(|(_, contribution)| contribution).sum::<f64>();
    if residual.abs() > ROUNDING_TOLERANCE {
        contributions.push(("bounds".into(), residual));
    }
    Score {
        propensity: scored.propensity,
        context_weight: scored.context_weight,
        value: scored.value,
        lever: scored.lever,
        priority: scored.priority,
        effect: incremental::effect(cx, scored),
        prior_logit,
        contributions,
    }
}
