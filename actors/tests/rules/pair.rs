//! Two customers who can be merged and unmerged, step by step as a node does it.

use crate::fixture::{Subject, playbook_of};
use engine::state::Customer;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::{EntryUpdate, StoredEntry};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use playbook::Timestamp;
use playbook::base::identity::{AliasRoute, IdentityReply, IdentityStep};

pub const ANN: usize = 0;
pub const BOB: usize = 1;

pub struct Pair {
    pub people: [Subject; 2],
    /// The survivor and the link number, while they are merged.
    pub merge: Option<(usize, u64)>,
    merge_count: usize,
}

impl Pair {
    pub fn new(playbook: &str) -> Pair {
        let playbook = playbook_of(playbook);
        let people = ["ann", "bob"].map(|name| Subject::named(name, playbook.clone()));
        Pair { people, merge: None, merge_count: 0 }
    }

    pub fn now(&self) -> Timestamp {
        self.people[ANN].now
    }

    pub fn set_time(&mut self, now: Timestamp) {
        self.people.iter_mut().for_each(|subject| subject.now = now);
    }

    /// Whose state a call to this person's id reaches.
    pub fn holder(&self, person: usize) -> usize {
        self.merge.map_or(person, |(survivor, _)| survivor)
    }

    pub fn customer(&self, person: usize) -> Customer {
        self.people[self.holder(person)].customer()
    }

    pub fn call(&mut self, person: usize, command: &Command) -> Outcome {
        let alias = self.people[person].id.clone();
        let via = self.merge.filter(|(survivor, _)| *survivor != person);
        let via = via.map(|(_, link_number)| AliasRoute { alias, link_number });
        self.apply(self.holder(person), command, via.as_ref())
    }

    pub fn merge_into(&mut self, survivor: usize) {
        let other = 1 - survivor;
        self.merge_count += 1;
        let merge_id = format!("m{}", self.merge_count).into();
        let open = IdentityStep::OpenMerge { merge_id, from: self.people[other].id.clone() };
        let IdentityReply::Merge(merge, _) = self.step(survivor, open) else { panic!("not opened") };
        let link_number = merge.link_number;

        let IdentityReply::Frozen(state) = self.step(other, IdentityStep::Freeze(merge)) else {
            panic!("not frozen")
        };
        self.step(survivor, IdentityStep::Absorb { link_number, state });
        self.step(other, IdentityStep::Join { link_number });
        self.step(survivor, IdentityStep::SealMerge { link_number });
        self.merge = Some((survivor, link_number));
    }

    /// The release is repeated, as after a crash.
    pub fn unmerge(&mut self) {
        let (survivor, link_number) = self.merge.take().expect("a merge");
        self.step(survivor, IdentityStep::Release { link_number });
        let IdentityReply::Released(released) = self.step(survivor, IdentityStep::Release { link_number })
        else {
            panic!("not released")
        };
        self.step(1 - survivor, IdentityStep::Restore { link_number, released });
        self.step(survivor, IdentityStep::CloseMerge { link_number });
    }

    fn step(&mut self, entry: usize, step: IdentityStep) -> IdentityReply {
        match self.apply(entry, &Command::Identity(Box::new(step)), None).reply {
            Reply::Identity(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    fn apply(&mut self, entry: usize, command: &Command, via: Option<&AliasRoute>) -> Outcome {
        let subject = &mut self.people[entry];
        let snapshot = Snapshot::check_entry(subject.snapshot.as_slice().into()).expect("readable");
        let (outcome, update) =
            StoredEntry::open(&subject.id, &snapshot).apply(&subject.id, command, via, subject.turn());
        if let EntryUpdate::Save(snapshot) = update {
            subject.snapshot = snapshot.bytes().to_vec();
        }
        outcome
    }
}
