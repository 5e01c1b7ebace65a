//! Paging through contacts and decisions.

use super::SharedStore;
use super::samples::{contact, customer, decision, plan, save};
use storage::decision_chain::ChainLink;
use storage::{ContactRow, DecisionRow, Page, PurgeProgress, RetentionCutoffs};

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };

/// Times repeat in threes, so that ids have to break ties.
fn thirty_contacts() -> Vec<ContactRow> {
    (0..30).map(|i| contact(&format!("c{i:02}"), i64::from(i / 3) * 10 - 50, &format!("body {i}"))).collect()
}

async fn with_thirty_contacts(store: &SharedStore) -> Vec<ContactRow> {
    let mut first = save(&customer(1), 1, 1);
    first.contacts = thirty_contacts();
    assert_eq!(store.save(first).await, Ok(()));
    let mut newest_first = thirty_contacts();
    newest_first.reverse();
    newest_first
}

pub(super) async fn a_page_is_newest_first_and_bounded(store: SharedStore) {
    let newest_first = with_thirty_contacts(&store).await;
    for rows_max in [0, 1, 7, 30, 99] {
        let page = store.contacts(&customer(1), Page { rows_max, ..ALL }).await;
        assert_eq!(page, Ok(newest_first.iter().take(rows_max).cloned().collect()));
    }
}

pub(super) async fn pages_follow_each_other_without_gap_or_repeat(store: SharedStore) {
    let newest_first = with_thirty_contacts(&store).await;
    for rows_max in [1, 4, 30] {
        let mut seen = Vec::new();
        let mut after = None;
        for _ in 0..=newest_first.len() {
            let page =
                store.contacts(&customer(1), Page { after, rows_max, ..ALL }).await.unwrap_or_default();
            after = page.last().map(|row| (row.at_ms, row.contact_id.clone()));
            seen.extend(page);
            if after.is_none() {
                break;
            }
        }
        assert_eq!(seen, newest_first);
    }
}

pub(super) async fn page_respects_its_time_range(store: SharedStore) {
    let newest_first = with_thirty_contacts(&store).await;
    for (from_ms, to_ms) in [(-50, 50), (0, 10), (0, 0), (10, 0), (-9, 11), (i64::MIN, 0)] {
        for after in
            [None, Some((0, "c16".to_owned())), Some((999, "z".to_owned())), Some((-999, String::new()))]
        {
            let follows = |row: &ContactRow| {
                after.as_ref().is_none_or(|(at_ms, id)| (row.at_ms, &row.contact_id) < (*at_ms, id))
            };
            let is_in_page = |row: &&ContactRow| row.at_ms >= from_ms && row.at_ms < to_ms && follows(row);
            let expected: Vec<_> = newest_first.iter().filter(is_in_page).cloned().collect();
            let page = Page { from_ms, to_ms, after: after.clone(), rows_max: 100 };
            assert_eq!(store.contacts(&customer(1), page.clone()).await, Ok(expected), "{page:?}");
        }
    }
}

pub(super) async fn a_contact_is_replaced_by_its_id(store: SharedStore) {
    let mut first = save(&customer(1), 1, 1);
    first.contacts = vec![contact("c1", 10, "reserved"), contact("c2", 20, "reserved")];
    assert_eq!(store.save(first).await, Ok(()));
    let mut second = save(&customer(1), 1, 2);
    second.contacts = vec![contact("c1", 10, "sent")];
    assert_eq!(store.save(second).await, Ok(()));
    let expected = vec![contact("c2", 20, "reserved"), contact("c1", 10, "sent")];
    assert_eq!(store.contacts(&customer(1), ALL).await, Ok(expected));
}

pub(super) async fn a_decision_is_found_by_its_id(store: SharedStore) {
    let mut first = save(&customer(1), 1, 1);
    first.decisions = (0..20).map(|i| decision(&format!("d{i}"), 100 - i)).collect();
    assert_eq!(store.save(first.clone()).await, Ok(()));
    assert_eq!(store.decisions(&customer(1), ALL).await, Ok(first.decisions.clone()));
    for row in first.decisions {
        assert_eq!(store.decision(&customer(1), &row.decision_id).await, Ok(Some(row.clone())));
    }
    assert_eq!(store.decision(&customer(1), "d20").await, Ok(None));
}

pub(super) async fn rows_belong_to_one_customer(store: SharedStore) {
    for n in 1..=3 {
        let mut first = save(&customer(n), 1, 1);
        first.contacts = vec![contact("same", 1, &format!("contact of {n}"))];
        first.decisions = vec![decision("same", i64::try_from(n).unwrap_or(0))];
        assert_eq!(store.save(first).await, Ok(()));
    }
    for n in 1..=3 {
        let expected = vec![contact("same", 1, &format!("contact of {n}"))];
        assert_eq!(store.contacts(&customer(n), ALL).await, Ok(expected));
        let found = store.decision(&customer(n), "same").await;
        assert_eq!(found.map(|row| row.map(|row| row.at_ms)), Ok(i64::try_from(n).ok()));
    }
}

pub(super) async fn a_ledger_is_read_newest_first_in_pages(store: SharedStore) {
    let rows: Vec<_> =
        (0..9).map(|n| plan(&format!("p{n}"), i64::from(n / 2), &format!("entry {n}"))).collect();
    for (revision, batch) in rows.chunks(4).enumerate() {
        let mut turn = save(&customer(1), 1, revision as u64 + 1);
        turn.plans = batch.to_vec();
        // A contact with the same time and id must not collide with the ledger entry.
        turn.contacts = vec![contact("p1", 0, "no plan")];
        assert_eq!(store.save(turn).await, Ok(()));
    }
    let mut newest_first = rows;
    newest_first.reverse();
    assert_eq!(store.plans(&customer(1), ALL).await, Ok(newest_first.clone()));
    let mut seen = Vec::new();
    let mut after = None;
    for _ in 0..9 {
        let page = store.plans(&customer(1), Page { after, rows_max: 4, ..ALL }).await.unwrap_or_default();
        after = page.last().map(|row| (row.at_ms, row.entry_id.clone()));
        seen.extend(page);
        if after.is_none() {
            break;
        }
    }
    assert_eq!(seen, newest_first);
    assert_eq!(store.plans(&customer(2), ALL).await, Ok(vec![]));
}

/// Saves three customers, each with rows of every kind at times 10, 20 and 30.
async fn seed_customers(store: &SharedStore) {
    for n in 1..=3 {
        let mut turn = save(&customer(n), 1, 1);
        for at_ms in [10, 20, 30] {
            turn.contacts.push(contact(&format!("c{at_ms}"), at_ms, "sent"));
            turn.decisions.push(decision(&format!("d{at_ms}"), at_ms));
            turn.plans.push(plan(&format!("p{at_ms}"), at_ms, "issued"));
        }
        assert_eq!(store.save(turn).await, Ok(()));
    }
}

/// Runs purge steps to completion, and returns the total counts.
async fn purge_all(store: &SharedStore, cutoffs: RetentionCutoffs) -> PurgeProgress {
    let mut sum = PurgeProgress::default();
    for _ in 0..1000 {
        let step = store.purge_expired(cutoffs).await.expect("purge step succeeds");
        sum.contacts += step.contacts;
        sum.decisions += step.decisions;
        sum.plans += step.plans;
        if !step.has_more {
            return sum;
        }
    }
    panic!("the purge did not finish");
}

/// Returns the timestamps of a customer's contacts, decisions and plans.
async fn row_times(store: &SharedStore, n: u64) -> [Vec<i64>; 3] {
    let contacts = store.contacts(&customer(n), ALL).await.unwrap_or_default();
    let decisions = store.decisions(&customer(n), ALL).await.unwrap_or_default();
    let plans = store.plans(&customer(n), ALL).await.unwrap_or_default();
    [
        contacts.iter().map(|row| row.at_ms).collect(),
        decisions.iter().map(|row| row.at_ms).collect(),
        plans.iter().map(|row| row.at_ms).collect(),
    ]
}

pub(super) async fn purge_removes_only_expired_rows(store: SharedStore) {
    seed_customers(&store).await;
    let cutoffs =
        RetentionCutoffs { contacts_ms: 20, decisions_ms: 21, plans_ms: 10, ..RetentionCutoffs::default() };
    purge_all(&store, cutoffs).await;
    for n in 1..=3 {
        assert_eq!(row_times(&store, n).await, [vec![30, 20], vec![30], vec![30, 20, 10]], "customer {n}");
        assert_eq!(store.decision(&customer(n), "d20").await, Ok(None));
        assert_eq!(store.decision(&customer(n), "d30").await, Ok(Some(decision("d30", 30))));
        let stored = store.load(&customer(n)).await.ok().flatten();
        assert_eq!(stored.map(|stored| stored.revision), Some(1), "the snapshot does not expire");
    }
    let page = Page { to_ms: 30, ..ALL };
    assert_eq!(store.contacts(&customer(1), page).await.map(|rows| rows.len()), Ok(1));
}

pub(super) async fn expired_rows_never_reappear(store: SharedStore) {
    seed_customers(&store).await;
    let cutoffs_at = |ms: i64| RetentionCutoffs {
        contacts_ms: ms,
        decisions_ms: ms,
        inputs_ms: 0,
        plans_ms: ms,
        facts_ms: ms,
        records_ms: 0,
    };
    purge_all(&store, cutoffs_at(25)).await;
    purge_all(&store, cutoffs_at(5)).await;
    let mut late = save(&customer(1), 1, 2);
    late.contacts = vec![contact("late", 24, "told late"), contact("new", 40, "sent")];
    assert_eq!(store.save(late).await, Ok(()));
    assert_eq!(row_times(&store, 1).await, [vec![40, 30], vec![30], vec![30]]);
    let erased = store.erase(&customer(2), storage::Fence(1), 1).await;
    assert_eq!(erased.map(|erased| erased.snapshots), Ok(1));
    assert_eq!(row_times(&store, 2).await, [const { Vec::<i64>::new() }; 3]);
}

pub(super) async fn a_decision_keeps_its_chain_when_earlier_ones_expire(store: SharedStore) {
    // Ids descend and two decisions share a millisecond, so row order differs from chain order.
    for (index, (id, at_ms)) in (0..).zip([("z", 10), ("y", 20), ("x", 20), ("w", 30)]) {
        let body = ChainLink { chain_ms: 10, serial: 0, index }.encode_body(at_ms, id.as_bytes(), id.len());
        let mut turn = save(&customer(1), 1, u64::from(index) + 1);
        turn.decisions = vec![DecisionRow { decision_id: id.into(), at_ms, body }];
        assert_eq!(store.save(turn).await, Ok(()));
    }
    purge_all(&store, RetentionCutoffs { decisions_ms: 15, ..RetentionCutoffs::default() }).await;
    let bodies = |rows: Vec<DecisionRow>| rows.iter().map(|row| row.body.to_vec()).collect::<Vec<_>>();
    let expected = [b"zyxw".to_vec(), b"zy".to_vec(), b"zyx".to_vec()];
    for rows_max in 1..=4 {
        let page = store.decisions(&customer(1), Page { rows_max, ..ALL }).await;
        assert_eq!(page.map(bodies), Ok(expected[..rows_max.min(3)].to_vec()));
    }
    assert_eq!(
        store.decision(&customer(1), "x").await.map(Vec::from_iter).map(bodies),
        Ok(vec![b"zyx".to_vec()])
    );
    assert_eq!(store.decision(&customer(1), "z").await, Ok(None));

    // The chain lacks its fifth row, and another chain its first.
    for (revision, id, serial, index) in [(5, "v", 0, 5), (6, "u", 1, 1)] {
        let mut turn = save(&customer(1), 1, revision);
        let body = ChainLink { chain_ms: 10, serial, index }.encode_body(40, b"x", 1);
        turn.decisions = vec![DecisionRow { decision_id: id.into(), at_ms: 40, body }];
        assert_eq!(store.save(turn).await, Ok(()));
    }
    let page = store.decisions(&customer(1), Page { rows_max: 3, ..ALL }).await;
    assert_eq!(page.map(bodies), Ok(vec![Vec::new(), Vec::new(), b"zyxw".to_vec()]));
}

pub(super) async fn the_inputs_of_a_decision_expire_before_its_result(store: SharedStore) {
    // Capitals are inputs. The chain begins with a frame of an earlier release.
    for (index, frame) in (0..).zip(["a", "bB", "cC"]) {
        let at_ms = 10 + i64::from(index);
        let body = ChainLink { chain_ms: 10, serial: 0, index }.encode_body(at_ms, frame.as_bytes(), 1);
        let mut turn = save(&customer(1), 1, u64::from(index) + 1);
        turn.decisions = vec![DecisionRow { decision_id: frame.into(), at_ms, body }];
        assert_eq!(store.save(turn).await, Ok(()));
    }
    for (inputs_ms, expected) in
        [(0, ["abBcC", "abB", "a"]), (12, ["abBcC", "ab\0", "a"]), (1 << 40, ["ab\0c\0", "ab\0", "a"])]
    {
        purge_all(&store, RetentionCutoffs { inputs_ms, ..RetentionCutoffs::default() }).await;
        let rows = store.decisions(&customer(1), ALL).await.expect("readable");
        assert_eq!(rows.iter().map(|row| &row.body[..]).collect::<Vec<_>>(), expected.map(str::as_bytes));
        assert_eq!(store.decision(&customer(1), "cC").await, Ok(rows.first().cloned()));
    }
}
