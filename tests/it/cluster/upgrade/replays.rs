//! The decisions that the drill replays at its end. Its traffic takes thousands, and each explanation covers the whole catalogue.

use super::check_in_parallel;
use crate::harness::Client;
use crate::released_store::assert_replays;
use playbook::Timestamp;
use std::collections::BTreeMap;

/// How many decisions to replay of those that one customer got in one phase with one playbook.
#[derive(Clone, Copy)]
pub enum Replays {
    All,
    FirstMiddleAndLast,
}

impl Replays {
    /// Checks that each customer has decisions, and that the selected ones replay. A phase has one mix of releases and one cluster version.
    pub fn check<'a>(
        self,
        client: &Client,
        customers: impl Iterator<Item = &'a str>,
        phase_starts_ms: &[i64],
    ) {
        let mut groups = BTreeMap::<_, Vec<String>>::new();
        for customer in customers {
            let decisions = client.decisions(customer);
            assert!(!decisions.is_empty(), "{customer}");
            for decision in decisions {
                let text = |field: &str| decision[field].as_str().expect(field).to_owned();
                let at_ms = Timestamp::parse(&text("at")).expect("a time").ms();
                let phase = phase_starts_ms.partition_point(|start_ms| *start_ms <= at_ms);
                groups.entry((phase, text("playbook"), customer)).or_default().push(text("decision_id"));
            }
        }

        let mut selected = Vec::new();
        for ((_, _, customer), ids) in &groups {
            selected.extend(self.select(ids).into_iter().map(|id| (*customer, id)));
        }
        check_in_parallel(&selected, |(customer, id)| assert_replays(client, customer, id));
        println!("{} of {} decisions replay", selected.len(), groups.values().map(Vec::len).sum::<usize>());
    }

    fn select(self, ids: &[String]) -> Vec<&String> {
        match (self, ids) {
            (Replays::FirstMiddleAndLast, [first, _, .., last]) => vec![first, &ids[ids.len() / 2], last],
            _ => ids.iter().collect(),
        }
    }
}
