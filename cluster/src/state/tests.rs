//! Refusals, and invariants under random commands.

use super::*;
use crate::command::OperatorRequest;
use crate::id::DiskId;
use proptest::prelude::*;

fn node(n: u64) -> NodeId {
    NodeId::new(&format!("n{n}")).expect("a name")
}

fn admission(n: u64) -> Admission {
    Admission {
        node: node(n),
        disk: DiskId(n),
        incarnation: Incarnation(1),
        address: format!("h{n}:1"),
        zone: String::new(),
        protocol: crate::command::PROTOCOL,
        release: Release::first(),
        cluster: None,
        store_cluster: ClusterId(7),
    }
}

/// Members n1 to n`count`, all active, shards on n1.
fn cluster(count: u64) -> State {
    let shards = ShardCount::new(16).expect("a power of two");
    let mut state = State::initial(ClusterId(7), shards, &admission(1));
    for n in 2..=count {
        state.apply(&Command::Admit(admission(n))).expect("let in");
        state.apply(&Command::Ready { node: node(n), incarnation: Incarnation(1) }).expect("ready");
    }
    state
}

fn ask(ask: OperatorRequest) -> Command {
    Command::Operator { request: ask, seen_version: None }
}

fn lost(n: u64) -> Command {
    Command::Lost { node: node(n), incarnation: Incarnation(1) }
}

fn restart(state: &mut State, n: u64, version: u16) -> Result<(), &'static str> {
    let incarnation = Incarnation(state.version);
    let release = Release { version, name: format!("r{version}") };
    state
        .apply(&Command::Admit(Admission { incarnation, release, ..admission(n) }))
        .map_err(|reason| reason.kind())
}

#[test]
fn the_cluster_version_rises_only_on_request_and_when_no_member_is_behind() {
    let mut state = cluster(3);
    let finalize = |state: &mut State| {
        state
            .apply(&ask(OperatorRequest::Finalize))
            .map(|()| state.finalized.version)
            .map_err(|reason| reason.kind())
    };
    assert_eq!(finalize(&mut state), Ok(1));
    assert_eq!(restart(&mut state, 1, 3), Err("release_too_new"));
    for (n, version) in [(1, 2), (2, 2), (2, 1), (2, 2)] {
        assert_eq!(restart(&mut state, n, version), Ok(()));
        assert_eq!(finalize(&mut state), Err("not_upgraded"));
    }
    state.apply(&lost(3)).expect("declared");
    assert_eq!(finalize(&mut state), Err("not_upgraded"));
    state.apply(&ask(OperatorRequest::Remove { node: node(3) })).expect("it owns nothing");
    assert_eq!(state.finalized.version, 1);
    assert_eq!([finalize(&mut state), finalize(&mut state)], [Ok(2); 2]);
    assert_eq!([restart(&mut state, 2, 1), restart(&mut state, 4, 1)], [Err("release_too_old"); 2]);
    assert_eq!([restart(&mut state, 1, 3), restart(&mut state, 2, 3)], [Ok(()); 2]);
    assert_eq!(finalize(&mut state), Ok(3));
}

#[test]
fn the_version_of_a_migrated_store_raises_the_cluster_version_and_never_lowers_it() {
    let mut state = cluster(3);
    for version in [3, 2] {
        let release = Release { version, name: format!("r{version}") };
        state.apply(&Command::StoreFinalized(release)).expect("never refused");
        assert_eq!(state.finalized.name, "r3");
    }
    assert_eq!(restart(&mut state, 1, 3), Ok(()));
    assert_eq!(restart(&mut state, 2, 2), Err("release_too_old"));
}

#[test]
fn invalid_join_requests_are_refused_with_a_reason() {
    let mut state = cluster(3);
    state.apply(&lost(3)).expect("declared");
    for shard in 0..3 {
        Arc::make_mut(&mut state.placement).assign(ShardId(shard), &node(1));
    }
    state.apply(&ask(OperatorRequest::Remove { node: node(2) })).expect("removed: it owns nothing");
    let check = |new: Admission, expected: &str| {
        let mut tried = state.clone();
        let refusal = tried.apply(&Command::Admit(new)).expect_err("refused");
        assert_eq!((refusal.kind(), &tried), (expected, &state), "{refusal}");
    };
    check(Admission { disk: DiskId(99), ..admission(1) }, "used_id");
    check(Admission { disk: DiskId(99), ..admission(3) }, "wiped_disk");
    check(admission(2), "removed");
    check(Admission { incarnation: Incarnation(0), ..admission(1) }, "old_start");
    check(Admission { cluster: Some(ClusterId(8)), ..admission(4) }, "wrong_cluster");
    check(Admission { store_cluster: ClusterId(8), ..admission(4) }, "other_cluster");
    check(Admission { store_cluster: ClusterId(8), ..admission(1) }, "other_cluster");
    check(Admission { cluster: Some(ClusterId(7)), ..admission(4) }, "removed");
    check(Admission { address: "h1:1".to_owned(), ..admission(4) }, "used_address");

    let mut let_in = state.clone();
    let_in
        .apply(&Command::Admit(Admission { disk: DiskId(77), ..admission(2) }))
        .expect("a new disk, a new member");
    let back = let_in.members.get(&node(2)).expect("a member");
    assert_eq!((back.peer, back.phase), (PeerId(4), Phase::Joining), "raft's numbers are never used twice");
}

#[test]
fn removed_members_free_their_entries_and_stay_removed() {
    let most = Membership::MAX as u64;
    let mut state = cluster(most);
    let refusal = state.clone().apply(&Command::Admit(admission(most + 1))).expect_err("all are members");
    assert_eq!(refusal.kind(), "too_many_members");
    for n in [5, 4, 3] {
        state.apply(&ask(OperatorRequest::Remove { node: node(n) })).expect("removed: it owns nothing");
    }
    state.set_voters([PeerId(1), PeerId(3)].into());
    let mut tried = state.clone();
    tried
        .apply(&Command::Admit(Admission { address: "h1:1".into(), ..admission(most + 1) }))
        .expect_err("used");
    assert_eq!(tried, state, "nobody is forgotten for one who is refused");
    state.apply(&Command::Admit(admission(most + 1))).expect("let in");
    let known = |n| state.members.get(&node(n)).is_some();
    assert!(known(3) && !known(4) && known(5), "n3 still votes, n4 was the first of the others");
    let back = Admission { cluster: Some(ClusterId(7)), incarnation: Incarnation(2), ..admission(4) };
    assert_eq!(
        state.clone().apply(&Command::Admit(back)).expect_err("its disk is known by its cluster").kind(),
        "removed"
    );
}

#[test]
fn invalid_operator_change_is_rejected_with_a_remedy() {
    let mut state = cluster(3);
    state
        .apply(&Command::Operator {
            request: OperatorRequest::Pause { shard: ShardId(5) },
            seen_version: Some(state.version),
        })
        .expect("paused");
    state.apply(&ask(OperatorRequest::Move { shard: ShardId(1), to: node(2) })).expect("begun");
    state.apply(&lost(3)).expect("declared");
    let check = |state: &State, wish: OperatorRequest, kind: &str, says: &str| {
        let mut tried = state.clone();
        let refusal = tried.apply(&ask(wish)).expect_err("refused");
        assert_eq!((refusal.kind(), &tried), (kind, state), "{refusal}");
        assert!(refusal.to_string().contains(says), "{refusal}");
    };
    check(&state, OperatorRequest::Remove { node: node(1) }, "last_voter", "--join");
    check(&state, OperatorRequest::Drain { node: node(9) }, "not_member", "rapport node list");
    check(&state, OperatorRequest::Drain { node: node(3) }, "not_up", "lost");
    check(&state, OperatorRequest::Move { shard: ShardId(99), to: node(1) }, "no_such_shard", "0 to 15");
    check(
        &state,
        OperatorRequest::Move { shard: ShardId(5), to: node(2) },
        "paused",
        "rapport shard unpause 5",
    );
    check(
        &state,
        OperatorRequest::Move { shard: ShardId(6), to: node(3) },
        "takes_none",
        "rapport node list",
    );
    check(
        &state,
        OperatorRequest::SetPlaybook { id: String::new() },
        "no_playbook_id",
        "rapport playbook list",
    );

    let mut draining = state.clone();
    draining.apply(&ask(OperatorRequest::Drain { node: node(1) })).expect("n2 takes them");
    check(&draining, OperatorRequest::Drain { node: node(2) }, "nobody_else", "--join");
    check(&draining, OperatorRequest::Move { shard: ShardId(6), to: node(1) }, "takes_none", "not active");

    let mut three = cluster(3);
    three.set_voters([PeerId(1), PeerId(2), PeerId(3)].into());
    check(&three, OperatorRequest::Remove { node: node(1) }, "owns_shards", "rapport node drain n1");
    three.apply(&ask(OperatorRequest::Freeze)).expect("frozen");
    check(&three, OperatorRequest::Drain { node: node(1) }, "frozen", "rapport cluster thaw");
    check(&three, OperatorRequest::Move { shard: ShardId(1), to: node(2) }, "frozen", "rapport cluster thaw");

    let late = Command::Operator { request: OperatorRequest::Thaw, seen_version: Some(three.version - 1) };
    let refusal = three.clone().apply(&late).expect_err("somebody was faster");
    assert_eq!(refusal, Refusal::Outdated { seen: three.version - 1, version: three.version });
}

#[test]
fn automatic_handover_does_not_invalidate_an_operators_state_version() {
    let mut state = cluster(3);
    let seen = Some(state.version);
    let owner = state.placement.owner(ShardId(0)).expect("owned");
    let to = (1..=3).map(node).find(|node| *node != owner.node).expect("another");
    state
        .apply(&Command::BeginHandovers(vec![Move { shard: ShardId(0), epoch: owner.epoch, to }]))
        .expect("begun");
    assert!(Some(state.version) > seen, "something changed");
    let mut drained = state.clone();
    drained
        .apply(&Command::Operator { request: OperatorRequest::Drain { node: node(3) }, seen_version: seen })
        .expect("still fits");
    let again = Command::Operator { request: OperatorRequest::Cordon { node: node(1) }, seen_version: seen };
    assert_eq!(drained.apply(&again).expect_err("a drain is news").kind(), "outdated");
    let from_elsewhere =
        Command::Operator { request: OperatorRequest::Freeze, seen_version: Some(state.version + 1) };
    assert_eq!(state.apply(&from_elsewhere).expect_err("not of this cluster").kind(), "outdated");
}

#[test]
fn returning_member_keeps_its_remaining_shards_under_new_epochs() {
    let mut state = cluster(2);
    state.apply(&ask(OperatorRequest::Move { shard: ShardId(0), to: node(2) })).expect("begun");
    let again = Admission { incarnation: Incarnation(2), cluster: Some(ClusterId(7)), ..admission(1) };
    state.apply(&Command::Admit(again.clone())).expect("let in");
    assert!(state.placement.owners().all(|(_, owner, epoch)| *owner == node(1) && epoch == Epoch(2)));
    assert!(state.placement.handovers().is_empty(), "whoever had to confirm is gone");
    let before = state.clone();
    state.apply(&Command::Admit(again)).expect("said twice");
    assert_eq!(state, before);
    state.apply(&Command::CompleteHandovers(vec![(ShardId(0), Epoch(1))])).expect("too late");
    assert_eq!(state, before);
}

#[test]
fn shards_of_a_lost_member_get_new_owners_and_nobody_elses_do() {
    let mut state = cluster(2);
    let to_n2 = |epoch| Command::Reassign(vec![Move { shard: ShardId(3), epoch: Epoch(epoch), to: node(2) }]);
    state.apply(&to_n2(1)).expect("passed over");
    assert_eq!(state.placement.owned_epoch(ShardId(3), &node(1)), Some(Epoch(1)), "n1 is up");
    state.apply(&lost(1)).expect("declared");
    state.apply(&to_n2(1)).expect("moved");
    assert_eq!(state.placement.owned_epoch(ShardId(3), &node(2)), Some(Epoch(2)));
    state.apply(&to_n2(1)).expect("passed over");
    assert_eq!(state.placement.epoch(ShardId(3)), Some(Epoch(2)), "the epoch it names is over");
}

fn any_command() -> impl Strategy<Value = Command> {
    let names = 1u64..5;
    let moves = || prop::collection::vec((0u32..16, 1u64..6, 1u64..5), 0..4);
    let to_moves = |list: Vec<(u32, u64, u64)>| {
        let to_move = |(shard, epoch, to)| Move { shard: ShardId(shard), epoch: Epoch(epoch), to: node(to) };
        list.into_iter().map(to_move).collect::<Vec<_>>()
    };
    let ends = || prop::collection::vec((0u32..16, 1u64..6), 0..4);
    let to_ends =
        |list: Vec<(u32, u64)>| list.into_iter().map(|(s, e)| (ShardId(s), Epoch(e))).collect::<Vec<_>>();
    prop_oneof![
        (names.clone(), 1u64..4, 1u64..3).prop_map(|(n, incarnation, disk)| Command::Admit(Admission {
            incarnation: Incarnation(incarnation),
            disk: DiskId(n * 10 + disk),
            ..admission(n)
        })),
        (names.clone(), 1u64..4)
            .prop_map(|(n, i)| Command::Ready { node: node(n), incarnation: Incarnation(i) }),
        (names.clone(), 1u64..4)
            .prop_map(|(n, i)| Command::Lost { node: node(n), incarnation: Incarnation(i) }),
        moves().prop_map(move |list| Command::Reassign(to_moves(list))),
        moves().prop_map(move |list| Command::BeginHandovers(to_moves(list))),
        ends().prop_map(move |list| Command::CompleteHandovers(to_ends(list))),
        ends().prop_map(move |list| Command::CancelHandovers(to_ends(list))),
        (0u32..16, names.clone())
            .prop_map(|(s, n)| ask(OperatorRequest::Move { shard: ShardId(s), to: node(n) })),
        names.clone().prop_map(|n| ask(OperatorRequest::Drain { node: node(n) })),
        names.prop_map(|n| ask(OperatorRequest::Remove { node: node(n) })),
    ]
}

proptest! {
    #[test]
    fn epochs_only_grow_owners_change_only_with_them_and_bytes_read_back(
        commands in prop::collection::vec(any_command(), 0..80),
    ) {
        let mut state = State::initial(ClusterId(7), ShardCount::new(16).expect("16"), &admission(1));
        for command in commands {
            let before = state.clone();
            let refused = state.apply(&command).is_err();
            prop_assert!(!refused || state == before, "a refusal has no effect");
            prop_assert_eq!(state.version == before.version, state == before, "{:?}", command);
            for (shard, owner, epoch) in state.placement.owners() {
                let was = before.placement.owner(shard).expect("a shard");
                prop_assert!(epoch == was.epoch && *owner == was.node || epoch.0 == was.epoch.0 + 1);
                prop_assert!(state.members.get(owner).is_some_and(|member| member.phase != Phase::Left));
            }
            let bytes = crate::command::encode(&state);
            prop_assert_eq!(crate::command::decode::<State>("a state", &bytes).expect("reads back"), state.clone());
        }
    }
}
