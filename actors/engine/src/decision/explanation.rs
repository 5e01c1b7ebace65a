//! Replays a logged decision to explain the result for every offer.

use crate::customer::Customer;
use crate::decision::arbitration::{ScoredOffer, value};
use crate::decision::full_scan::{rank, screen_all};
use crate::decision::localiser::Voice;
use crate::decision::offer_checks::Case;
use crate::decision::propensity::{PropensityModel, Term, logit};
use crate::decision::reason::ExclusionReason;
use crate::decision::script::check_text;
use crate::decision::talking_points::why;
use crate::decision::withheld::Withholding;
use crate::decision::{
    CapUse, Decision, DecisionEnv, LeadingOffer, Selection, best_hour, central, choose, incremental,
    price_plan, recommendation_key,
};
use playbook::base::decision_request::{DecisionRequest, OfferChoice};
use playbook::base::limits::ITEMS_MAX;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::offer::Offer;
use playbook::rules::explain::PRIVATE_IS_OTHERWISE;
use playbook::{Playbook, Tag, Verdict};

/// A logged decision, replayed with the fate of each offer.
#[derive(Clone, Debug, PartialEq)]
pub struct Explanation {
    /// The decision as logged.
    pub decision: Decision,
    /// The models that gave probabilities, and the evidence their priors were moved by: `affinity-1`,
    /// `evidence:<id>`.
    pub models: Vec<String>,
    /// Whether the replay agrees with the log in arm, offers, ranks, priorities, probabilities and prices. False is an alarm.
    pub replay_matches: bool,
    /// Tags that offers read and that name a lawful basis, by id: which, and whether they could be used.
    pub grounds: Vec<TagGround>,
    /// The model tier that was skipped, and its fault; `None`: no fallback.
    pub fallback: Option<Name>,
    /// Every offer of the playbook, sorted by rank, then by how far it came, then by id.
    pub fates: Vec<Fate>,
}

/// The lawful basis of a tag in one decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TagGround {
    /// The tag; `private` for a private one.
    pub tag: Name,
    /// Its basis, such as `consent to enrichment`.
    pub basis: String,
    /// Whether the basis applied. If not, the tag counted as missing.
    pub in_force: bool,
}

/// What became of one offer.
#[derive(Clone, Debug, PartialEq)]
pub struct Fate {
    pub offer: Name,
    /// Its title, in the customer's language.
    pub title: Name,
    /// What speaks for it, in plain words, the strongest first; only where it was shown.
    pub why: Vec<String>,
    /// The stage at which it left, or `shown`.
    pub stage: DecisionStage,
    /// The reason's code; `shown` when it was.
    pub code: &'static str,
    /// The failing predicate as its author wrote it.
    pub needed: Option<String>,
    /// What was found instead.
    pub actual: Option<String>,
    /// The cap that held it back.
    pub cap: Option<CapUse>,
    /// Every cap that is about it, and how far each is used.
    pub caps: Vec<CapUse>,
    /// When it becomes possible by itself.
    pub next_free_at: Option<Timestamp>,
    /// Its score, when it came that far.
    pub score: Option<Score>,
    /// Its place in the list.
    pub rank: Option<usize>,
}

/// P x C x V x L, and what P is made of.
#[derive(Clone, Debug, PartialEq)]
pub struct Score {
    /// P.
    pub propensity: f64,
    /// C.
    pub context_weight: f64,
    /// V.
    pub value: f64,
    /// L.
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

playbook::word_enum! {
    /// The stages of a decision, in their order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum DecisionStage {
        /// Dates, channel, direction and purpose.
        Validity = "validity",
        /// Consent for purpose and channel.
        Consent = "consent",
        /// The campaign calendar.
        Calendar = "calendar",
        /// May have it.
        Eligible = "eligible",
        /// Makes sense now.
        Applicable = "applicable",
        /// Right for them.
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
        /// At most so many of a family.
        Diversity = "diversity",
        /// The best of the rest.
        Top = "top",
        /// In the list.
        Shown = "shown",
    }
}

/// A larger gap between the contributions and the log-odds is not a rounding error.
const BOUND_SEEN: f64 = 1e-7;

/// Explains the result for every offer of a replayed decision.
pub(crate) fn explain(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    moment: &DecisionEnv,
    decision: Decision,
    replay_matches: bool,
) -> Explanation {
    let case = Case::new(customer, playbook, request, moment);
    let screened = screen_all(&case);
    let leading = LeadingOffer::new(&case, &recommendation_key(&case));
    let ranking = rank(&case, &screened.survivors, ITEMS_MAX, leading.lead);
    let ghost = decision.counterfactual.as_ref().and_then(|id| playbook.offer_ix(id));
    let selection = Selection {
        lead: ranking.lead,
        list: ranking.list.clone(),
        withheld: Withholding::default(),
        counterfactual: ghost,
        candidate_count: ranking.candidate_count,
        sampled_ix: ranking.sampled_ix,
    };
    let choice = choose(&case, &leading, &selection, ghost, moment);
    let waits_until = decision.withheld.iter().find(|one| &*one.code == best_hour::CODE);
    let waits_until = waits_until.and_then(|one| one.next_free_at);
    let silence =
        central::silence_reason(&decision).filter(|reason| *reason != ExclusionReason::NegativeEffect);
    let why_not_shown = |one: &ScoredOffer| match waits_until {
        Some(until) if choice.list.iter().any(|it| it.scored.ix == one.ix) => {
            ExclusionReason::BestHour(until)
        }
        _ if silence.is_none() && incremental::is_harmful(&case, one) => ExclusionReason::NegativeEffect,
        _ => silence.unwrap_or(ExclusionReason::Outranked),
    };
    let leads = |ix: usize| leading.presented.is_some() && ranking.lead.is_some_and(|lead| lead.ix == ix);
    let place = |ix: usize| decision.items.iter().find(|item| item.offer == playbook.offers[ix].id);
    let mut fates: Vec<Fate> = Vec::with_capacity(playbook.offers.len());
    for (ix, reason) in screened.dropped.iter().chain(&ranking.unscored).filter(|(ix, _)| !leads(*ix)) {
        fates.push(dropped(&case, *ix, *reason));
    }
    let scored = ranking.lead.iter().chain(&ranking.list).map(|one| (one, why_not_shown(one)));
    for (one, reason) in scored.chain(ranking.unlisted.iter().map(|(one, reason)| (one, *reason))) {
        let fate = dropped(&case, one.ix, reason);
        let score = Some(score(&case, one));
        fates.push(match place(one.ix) {
            Some(item) => Fate {
                stage: DecisionStage::Shown,
                code: "shown",
                rank: Some(item.rank),
                score,
                why: why(&case, &playbook.offers[one.ix], item),
                ..fate
            },
            None => Fate { score, ..fate },
        });
    }
    fates.shared_sort_by(|a, b| {
        let key = |fate: &Fate| (fate.rank.unwrap_or(usize::MAX), std::cmp::Reverse(fate.stage));
        key(a).cmp(&key(b)).then_with(|| a.offer.cmp(&b.offer))
    });
    let models = models(&case, moment);
    Explanation { decision, models, replay_matches, grounds: grounds(&case), fallback: None, fates }
}

fn models(case: &Case<'_>, moment: &DecisionEnv) -> Vec<String> {
    let evidence = moment.priors.evidence().map(|id| format!("evidence:{id}"));
    let learned = moment.priors.learned_name().map(|name| format!("interactions:{name}"));
    let policy = moment.priors.central().filter(|_| central::applies(case)).map(|_| "central-1".to_owned());
    let effects = moment.priors.effects().map(|_| "incremental-1".to_owned());
    std::iter::once(case.model().id()).chain(evidence).chain(learned).chain(effects).chain(policy).collect()
}

fn grounds(case: &Case<'_>) -> Vec<TagGround> {
    let playbook = case.facts.playbook;
    let read = playbook.tags.values().filter(|tag| playbook.read_tags.contains(&tag.number));
    let ground = |tag: &Tag| {
        let tag_id = if tag.private { "private".into() } else { Name::clone(&tag.id) };
        let basis = tag.basis.as_ref()?.to_string();
        Some(TagGround { tag: tag_id, basis, in_force: !case.is_barred(tag.number) })
    };
    let mut grounds: Vec<TagGround> = read.filter_map(ground).collect();
    grounds.shared_sort_by(|a, b| (&a.tag, &a.basis).cmp(&(&b.tag, &b.basis)));
    grounds
}

fn dropped(case: &Case<'_>, ix: usize, reason: ExclusionReason) -> Fate {
    let offer = &case.facts.playbook.offers[ix];
    let (stage, code) = reason.code();
    let (needed, actual) = words(case, offer, reason);
    let cap = match reason {
        ExclusionReason::Cap(ix) | ExclusionReason::ReservePrice(ix) => Some(case.full_cap(ix).clone()),
        _ => None,
    };
    let next_free_at = match reason {
        ExclusionReason::Suppressed(until)
        | ExclusionReason::Blocked(until)
        | ExclusionReason::OffLimits(until)
        | ExclusionReason::BestHour(until) => Some(until),
        ExclusionReason::Cap(_) | ExclusionReason::QuietHours(_) => case.free_at(offer),
        ExclusionReason::NotYetValid => offer.valid.from(),
        ExclusionReason::Calendar => case.campaign_against(offer).map(|campaign| campaign.to),
        ExclusionReason::Closed { opens_at } => opens_at,
        _ => cap.as_ref().and_then(|cap| cap.next_free_at),
    };
    Fate {
        offer: Name::clone(&offer.id),
        title: Name::clone(Voice::of(&case.facts).title(offer).0),
        why: Vec::new(),
        stage,
        code,
        needed,
        actual,
        cap,
        caps: case.caps_about(offer).cloned().collect(),
        next_free_at,
        score: None,
        rank: None,
    }
}

/// What was needed and what was found, for people.
fn words(case: &Case<'_>, offer: &Offer, reason: ExclusionReason) -> (Option<String>, Option<String>) {
    let said = |needed: String, actual: String| (Some(needed), Some(actual));
    let request = case.facts.request;
    match reason {
        ExclusionReason::NotAskedFor => match &request.about {
            Some(OfferChoice::Offers(ids)) => {
                said(format!("one of {}", ids.join(", ")), offer.id.to_string())
            }
            Some(OfferChoice::UseCase(id)) => {
                let its_own = offer.use_case().map_or("none", |it| &it.id);
                said(format!("an offer of use case {id}"), format!("its use case is {its_own}"))
            }
            None => (None, None),
        },
        ExclusionReason::Rule(layer) | ExclusionReason::MissingTag(layer) => {
            let facts = case.facts.with(offer);
            match layer.rule(offer).map(|rule| rule.check(&facts, &case.facts.playbook.dictionary)) {
                Some(Verdict::Fail { needed, actual }) => said(needed, actual),
                Some(Verdict::Missing { name }) => {
                    let barred = case.barred_in(layer.rule(offer));
                    let actual = match barred {
                        Some(basis) => format!("{name} may not be used without {basis}"),
                        None => format!("{name} is not known"),
                    };
                    said(name, actual)
                }
                Some(Verdict::Pass) | None => (None, None),
            }
        }
        ExclusionReason::NoText => {
            let untold = check_text(case, offer, &Voice::of(&case.facts)).err();
            said(format!("a text for {}", request.channel), untold.map_or_else(String::new, |it| it.detail()))
        }
        ExclusionReason::Channel => {
            said(format!("one of {}", offer.channels.join(", ")), request.channel.to_string())
        }
        ExclusionReason::NoConsent => said(
            format!("consent to {} by {}", offer.purpose, request.channel),
            "no consent in force".to_owned(),
        ),
        ExclusionReason::Address(obstacle) => said(
            format!("an address on {} that is on no blocklist", request.channel),
            obstacle.detail(case.facts.playbook),
        ),
        ExclusionReason::NotYetValid => said(
            format!("from {}", offer.valid.from().map_or_else(String::new, |from| from.to_string())),
            case.facts.now.to_string(),
        ),
        ExclusionReason::NoLongerValid => said(
            format!("before {}", offer.valid.to().map_or_else(String::new, |to| to.to_string())),
            case.facts.now.to_string(),
        ),
        ExclusionReason::Calendar => case.campaign_against(offer).map_or((None, None), |campaign| {
            said("no exclusive campaign for the customer".into(), format!("{} has it", campaign.id))
        }),
        ExclusionReason::BestHour(until) => said(
            "the customer's best send time".to_owned(),
            format!("it begins at {until}; then it is decided again"),
        ),
        ExclusionReason::Paused => match case.pause_of(offer) {
            Some(pause) => {
                said(format!("not {}", pause.when.public_text()), format!("paused by {}", pause.id))
            }
            None => (None, None),
        },
        ExclusionReason::Holdout => said(
            "not in a control group".to_owned(),
            case.holdout_of(offer)
                .map(|holdout| format!("in control group {}", holdout.id))
                .or_else(|| case.withholding_run.map(|run| format!("in the control group of campaign {run}")))
                .unwrap_or_default(),
        ),
        ExclusionReason::Blocked(until) => case.block_of(offer).map_or((None, None), |block| {
            said(
                "not kept away by hand".to_owned(),
                format!("blocked until {until} by {}: {}", block.by, block.reason),
            )
        }),
        ExclusionReason::Held => {
            let told = case.hold_of(offer).map_or_else(String::new, |hold| hold.description());
            said("not on hold".to_owned(), told)
        }
        ExclusionReason::NotFinite => said(
            format!("a finite number for {}", case.facts.playbook.kpi),
            format!(
                "{} divides by zero or overflows",
                offer.value.as_ref().map_or("the priority", |it| it.public_text())
            ),
        ),
        ExclusionReason::NoValue => said(
            format!("a value above 0 for {}", case.facts.playbook.kpi),
            match (&offer.value, value(case, offer)) {
                (None, _) => "no value formula".to_owned(),
                (Some(_), Err(_)) => "a tag of the formula is missing".to_owned(),
                (Some(formula), Ok(_)) if formula.reads_private() => PRIVATE_IS_OTHERWISE.to_owned(),
                (Some(_), Ok(value)) => value.to_string(),
            },
        ),
        _ => extras_words(case, offer, reason),
    }
}

/// The same for what few offers declare.
fn extras_words(case: &Case<'_>, offer: &Offer, reason: ExclusionReason) -> (Option<String>, Option<String>) {
    let Some(extras) = offer.extras.as_deref() else { return priority_words(case, reason) };
    let said = |needed: String, actual: String| (Some(needed), Some(actual));
    let relations = &extras.relations;
    let named =
        |ids: &[Name], place: u16| ids.get(usize::from(place)).map_or_else(String::new, |id| id.to_string());
    match reason {
        ExclusionReason::NotInJourney => said("a journey offers it".into(), "none does now".into()),
        ExclusionReason::NotRolledOut => match &extras.use_case {
            Some(it) => said(
                format!("in the rollout of use case {}", it.id),
                format!("it is at stage {} and includes {} of 10000", it.wave.word(), it.upto_bucket),
            ),
            None => (None, None),
        },
        ExclusionReason::NoTrigger => said("its trigger has occurred".into(), "it has not".into()),
        ExclusionReason::Expired(ended) => said(format!("before {ended}"), case.facts.now.to_string()),
        ExclusionReason::Requires(place) => {
            let id = named(&relations.requires, place);
            said(format!("owns {id}"), format!("{id} is not owned"))
        }
        ExclusionReason::Follows => {
            let ids = relations.follows.join(", ");
            said(format!("took one of {ids}"), "none of them was taken".into())
        }
        ExclusionReason::Excluded(place) => {
            let id = named(&relations.excludes, place);
            said(format!("does not own {id}"), format!("{id} is owned"))
        }
        ExclusionReason::ComponentOwned(place) => {
            let id = named(&relations.components, place);
            said(format!("does not own the component {id}"), format!("{id} is owned"))
        }
        ExclusionReason::InOwnedBundle(place) => {
            let id = named(&relations.bundles, place);
            said(format!("does not own a bundle that holds it, such as {id}"), format!("{id} is owned"))
        }
        ExclusionReason::PlaceUnknown => {
            said("context.place with lat and lon".into(), "the request has no location".into())
        }
        ExclusionReason::OutOfReach { far_m } => {
            let within_m = extras.place.map_or(0.0, |place| place.within_m);
            said(format!("within {within_m} m"), format!("{far_m} m away"))
        }
        ExclusionReason::Closed { opens_at } => {
            let opens = opens_at.map_or_else(String::new, |at| format!(", opens {at}"));
            said("open now".into(), format!("closed{opens}"))
        }
        ExclusionReason::UsageUnknown | ExclusionReason::Oversized | ExclusionReason::Undersized => {
            let Some(fit) = &extras.fit else { return (None, None) };
            let facts = case.facts.with(offer);
            let usage = fit.usage.value(&price_plan::UsageFacts { facts: &facts, volume: None });
            let about = fit.usage.public_text();
            let plan = extras.price_plan.as_ref().and_then(|plan| price_plan::quote(plan, &facts).ok());
            let volume = plan.map(|quote| quote.volume).or(fit.volume).unwrap_or(0.0);
            said(
                format!("{volume} from {} to {} times {about}", fit.times_min, fit.times_max),
                match usage {
                    None => format!("{about} is not known"),
                    Some(_) if fit.usage.reads_private() => PRIVATE_IS_OTHERWISE.to_owned(),
                    Some(usage) => format!("{about} is {usage}"),
                },
            )
        }
        ExclusionReason::PlanUnknown
        | ExclusionReason::PlanNotFinite
        | ExclusionReason::PlanVolume
        | ExclusionReason::PlanPrice => extras.price_plan.as_ref().map_or((None, None), |plan| {
            let (needed, actual) = price_plan::refusal_words(plan, reason, &case.facts.with(offer));
            said(needed, actual)
        }),
        _ => priority_words(case, reason),
    }
}

/// The same for what is decided among offers.
fn priority_words(case: &Case<'_>, reason: ExclusionReason) -> (Option<String>, Option<String>) {
    let said = |needed: String, actual: String| (Some(needed), Some(actual));
    match reason {
        ExclusionReason::Rival(other) => {
            let id = case.facts.playbook.offers.get(other).map_or("", |offer| &*offer.id);
            said(format!("not in one list with {id}"), format!("{id} is in the list"))
        }
        ExclusionReason::ReservePrice(cap) => {
            let (cap, used) = &case.caps[cap];
            said(
                format!("a priority of {} for the last place in {}", cap.reserve.unwrap_or(0.0), cap.id),
                format!("{} of {} are used", used.used, used.limit),
            )
        }
        _ => (None, None),
    }
}

fn score(case: &Case<'_>, scored: &ScoredOffer) -> Score {
    let playbook = case.facts.playbook;
    let offer = &playbook.offers[scored.ix];
    let mut contributions = Vec::new();
    let facts = case.facts.with(offer);
    let (model, seen) = (case.model(), case.seen(scored.ix, &facts));
    model.contributions(&seen, |term, contribution| {
        let name = match term {
            Term::Tag(tag) => match playbook.tags.get(&tag).filter(|tag| !tag.private) {
                Some(tag) => Name::clone(&tag.id),
                None => "private".into(),
            },
            Term::Named(name) => name.into(),
        };
        contributions.push((name, contribution));
    });
    let prior_logit = model.prior_logit(&seen);
    // Where the probability would be beyond its bounds, they are a part of it as well: the parts add up to it.
    let beyond =
        logit(scored.propensity) - prior_logit - contributions.iter().map(|(_, part)| part).sum::<f64>();
    if beyond.abs() > BOUND_SEEN {
        contributions.push(("bounds".into(), beyond));
    }
    Score {
        propensity: scored.propensity,
        context_weight: scored.context_weight,
        value: scored.value,
        lever: scored.lever,
        priority: scored.priority,
        effect: incremental::effect(case, scored),
        prior_logit,
        contributions,
    }
}
