//! All model tiers, trained on synthetic outcomes. Their scores are noise, but cost as much to compute as real ones.

use crate::catalogue::Catalogue;
use engine::decision::DecisionEnv;
use engine::turn::examples::training_tags;
use learning::central::{OutboundDecision, PolicyOption};
use learning::challenger::ChallengerResult;
use learning::drift::Drift;
use learning::priors::LearnedTiers;
use learning::supplement::TableSupplement;
use learning::tiers::Scorer;
use learning::{PriorTable, TrainingExample};
use std::sync::Arc;
use training::central::TRANSITIONS_MIN;

/// Returns a copy of the catalogue's `DecisionEnv` for each scorer, with the central policy as the top tier.
pub fn moments<const N: usize>(catalogue: &Catalogue, scorers: [Scorer; N], quick: bool) -> [DecisionEnv; N] {
    let playbook = &catalogue.playbook;
    let now = catalogue.moment.now;
    let customers = catalogue.customers();
    let example = |n: usize| {
        let offer = &playbook.offers[n % 397];
        TrainingExample {
            customer: n as u64,
            offer: offer.id.clone(),
            family: offer.family.clone(),
            channel: catalogue.request.channel.clone(),
            tags: training_tags(&customers[n % customers.len()], playbook, now),
            accepted: n * n % 101 < 30,
            ..TrainingExample::default()
        }
    };
    let training_examples: Vec<TrainingExample> =
        (0..if quick { 20 } else { 5 * TRANSITIONS_MIN }).map(example).collect();
    let occasion = |example: &TrainingExample| {
        let sent = PolicyOption {
            offer: example.offer.clone(),
            family: example.family.clone(),
            expected: 1.0,
            priority: 1.0,
        };
        let channel = example.channel.clone();
        let tags = example.tags.clone();
        let reward = f64::from(example.accepted);
        OutboundDecision {
            at: now,
            channel,
            inputs: tags,
            options: vec![sent.clone()],
            sent: Some(sent),
            probability: 1.0,
            reward,
        }
    };
    let occasions: Vec<OutboundDecision> = training_examples.iter().map(occasion).collect();
    let mut central =
        training::central::train(occasions.windows(2).map(|pair| (&pair[0], Some(&pair[1]))).collect(), now);
    central.iter_mut().for_each(|policy| policy.passes_check = true);
    let training_examples: Vec<&TrainingExample> = training_examples.iter().collect();
    let supplement = TableSupplement {
        central,
        forest: Some(training::forest::train(&training_examples, &[], &Drift::default())),
        ..TableSupplement::default()
    };
    let table = Arc::new(training::interactions::train(
        &training_examples,
        training_examples.len() as u64,
        now,
        ChallengerResult::default(),
        supplement,
    ));
    scorers.map(|scorer| {
        let priors = PriorTable::from_playbook(playbook)
            .with_learned_tiers(LearnedTiers::new(playbook, &table, scorer));
        DecisionEnv { priors: Arc::new(priors), ..catalogue.moment.clone() }
    })
}
