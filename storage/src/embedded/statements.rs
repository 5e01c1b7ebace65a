//! The writer's SQL statements.
//!
//! All checks precede the first change, so a rejected write needs no rollback within its shared transaction.

use super::changes::Changes;
use super::delete_expired::Purge;
use super::facts::FactStatements;
use super::latest::{LatestState, LatestStates};
use super::prepared::prepared;
use super::schema::{PROBE, slots};
use super::writer::{Write, WriteOutcome};
use crate::compare_and_set::{
    StoredVersion, validate_activation, validate_erase, validate_next_version, validate_restore,
    validate_save,
};
use crate::{
    Activation, CustomerKey, Erasure, Fence, PlaybookRow, QuotaLease, Save, StoreError, StoredDictionary,
    TimerRow, grantable,
};
use rusqlite::{OptionalExtension, Result, Statement, params};

/// Reads a key-value record.
pub(super) const RECORD: &str = "select value, expires_at_ms from records where key = ?1";

prepared! {
    /// Prepared once per connection.
    struct WriterStatements<'c>(conn, latest: &'c LatestStates, changes_bytes_max: usize) {
        pub changes: Changes<'c> = Changes::prepare(conn, latest, changes_bytes_max)?;
        facts: FactStatements<'c> = FactStatements::prepare(conn)?;
        purge: Purge<'c> = Purge::prepare(conn)?;
    }
    statements {
        find = "select key, id, fence, revision from customers where key between ?1 and ?2";
        find_tombstone = "select fence from tombstones where hash = ?1";
        insert = "insert into customers(key, id, fence, revision, snapshot) values(?1,?2,?3,?4,?5)";
        pub begin = "begin immediate";
        pub commit = "commit";
        put_contact = "insert or replace into contacts(customer, at_ms, id, body) values(?1,?2,?3,?4)";
        put_inputs = "insert or replace into decision_inputs values(?1,?2,?3,?4)";
        put_decision = "insert or replace into decisions(customer, at_ms, id, body) values(?1,?2,?3,?4)";
        put_plan = "insert or ignore into plans(customer, at_ms, id, body) values(?1,?2,?3,?4)";
        record = RECORD;
        put_record = "insert or replace into records(key, value, expires_at_ms) values(?1,?2,?3)";
        delete_record = "delete from records where key = ?1";
        delete = "delete from customers where key = ?1";
        delete_contacts = "delete from contacts where customer = ?1";
        delete_decisions = "delete from decisions where customer = ?1";
        delete_older_decisions = "delete from older_decisions where customer = ?1";
        delete_plans = "delete from plans where customer = ?1";
        put_tombstone = "insert or replace into tombstones(hash, fence, revision) values(?1,?2,?3)";
        put_playbook = "insert or ignore into playbooks(id, stored_at_ms, body) values(?1,?2,?3)";
        activate = "insert into activations(playbook_id, at_ms) select id, ?2 from playbooks where id = ?1";
        count_activations = "select count(*) from activations";
        find_dictionary = "select version from dictionary";
        put_dictionary = "insert or replace into dictionary(one, version, body) values(1,?1,?2)";
        put_plain_row =
            "insert into plain_rows(part, key, version, value, expires_at_ms) values(?1,?2,?3,?4,?5)
             on conflict do update set version = ?3, value = ?4, expires_at_ms = ?5 where version <= ?3";
        delete_plain_row = "delete from plain_rows where part = ?1 and key = ?2 and version <= ?3";
        delete_partition = "delete from plain_rows where part = ?1 and version <= ?2";
        select_granted_units = "select granted from totals where name = ?1";
        put_quota = "insert or replace into totals(name, granted) values(?1,?2)";
        release_quota = "update totals set granted = max(0, granted - ?2) where name = ?1";
        delete_legacy_shard_counts = "delete from evidence";
        put_timers = "insert or ignore into due(shard, at_ms, customer, key) values(?1,?2,?3,?4)";
        remove_timers = "delete from due where shard = ?1 and at_ms = ?2 and customer = ?3 and key = ?4";
        put_learned_table = "insert or ignore into evidence_tables(id, body) values(?1,?2)";
        delete_learned_table = "delete from evidence_tables where id = ?1";
        probe = PROBE;
        page_count = "pragma page_count";
    }
}

/// Checks a write's fence and revision against the stored version.
type VersionCheck = fn(StoredVersion, Fence, u64) -> std::result::Result<(), StoreError>;

/// A customer's existing row, or the free slot for a new one.
struct CustomerSlot {
    /// `None` if the customer is absent and all slots for its hash are taken.
    key: Option<i64>,
    stored: StoredVersion,
    /// Set if the row has uncompacted deltas.
    latest: Option<LatestState>,
}

impl CustomerSlot {
    fn from_latest(key: i64, state: LatestState) -> CustomerSlot {
        let stored = StoredVersion::Customer { fence: state.stored.fence, revision: state.stored.revision };
        CustomerSlot { key: Some(key), stored, latest: Some(state) }
    }
}

impl WriterStatements<'_> {
    /// The outer error is from SQLite and aborts the transaction. The inner error rejects only this write.
    pub(super) fn apply(&mut self, write: &Write) -> Result<Result<WriteOutcome, StoreError>> {
        match write {
            Write::Save(save) => self.save(save, validate_save),
            Write::Restore(save) => self.save(save, validate_restore),
            Write::Erase { customer, fence, revision } => self.erase(customer, *fence, *revision),
            Write::PutPlaybook(row) => self.put_playbook(row),
            Write::Activate { activation, expected_count } => self.activate(activation, *expected_count),
            Write::PutDictionary(dictionary) => self.put_dictionary(dictionary),
            Write::Rows(rows) => {
                for crate::Row { partition, key, version, value, expires_at_ms } in rows {
                    if value.is_empty() {
                        self.delete_plain_row.execute(params![partition, key, version])?
                    } else {
                        self.put_plain_row.execute(params![partition, key, version, value, expires_at_ms])?
                    };
                }
                Ok(Ok(WriteOutcome::Written))
            }
            Write::DeletePartition { partition, version } => {
                self.delete_partition.execute(params![partition, version])?;
                Ok(Ok(WriteOutcome::Written))
            }
            Write::LeaseQuota(lease) => self.lease_quota(lease),
            Write::ReleaseQuota { name, units } => {
                let units = i64::try_from(*units).unwrap_or(i64::MAX);
                self.release_quota.execute(params![name, units])?;
                Ok(Ok(WriteOutcome::Written))
            }
            Write::DeleteLegacyShardCounts => {
                self.delete_legacy_shard_counts.execute([])?;
                Ok(Ok(WriteOutcome::Written))
            }
            Write::Record { key, expected, record } => {
                let stored: Option<String> = self.record.query_row([key], |row| row.get(0)).optional()?;
                match record {
                    _ if stored != *expected => return Ok(Ok(WriteOutcome::Mismatch)),
                    Some(record) => {
                        self.put_record.execute(params![key, record.value, record.expires_at_ms])?
                    }
                    None => self.delete_record.execute([key])?,
                };
                Ok(Ok(WriteOutcome::Written))
            }
            Write::RestoreFacts(turns) => {
                self.facts.restore(turns)?;
                Ok(Ok(WriteOutcome::Written))
            }
            Write::PutTimers(rows) => execute_for_timers(&mut self.put_timers, rows),
            Write::RemoveTimers(rows) => execute_for_timers(&mut self.remove_timers, rows),
            Write::PutLearnedTable { id, body } => {
                self.put_learned_table.execute(params![id, &body[..]])?;
                Ok(Ok(WriteOutcome::Written))
            }
            Write::DeleteLearnedTable(id) => {
                self.delete_learned_table.execute([id])?;
                Ok(Ok(WriteOutcome::Written))
            }
            Write::Compact { rows_max } => {
                self.changes.compact(*rows_max).map(|()| Ok(WriteOutcome::Written))
            }
            Write::Probe => self.probe.execute([]).map(|_| Ok(WriteOutcome::Written)),
            Write::PurgeExpired(cutoffs) => Ok(Ok(WriteOutcome::Purged(self.purge.step(*cutoffs)?))),
            Write::Wipe(_) => Ok(Err(StoreError::Unavailable("pages are wiped outside any group".into()))),
        }
    }

    /// The database's page count, including pages that are only in the log.
    pub(super) fn page_count(&mut self) -> Result<u64> {
        self.page_count.query_row([], |row| row.get::<_, i64>(0)).map(|count| count.max(0) as u64)
    }

    fn save(&mut self, save: &Save, check_version: VersionCheck) -> Result<Result<WriteOutcome, StoreError>> {
        let slot = self.find(&save.customer)?;
        if let Err(error) = check_version(slot.stored, save.fence, save.revision) {
            return Ok(Err(error));
        }
        let Some(key) = slot.key else {
            return Ok(Err(StoreError::Unavailable("too many customers share one hash".into())));
        };

        let fence = save.fence.0 as i64;
        let revision = save.revision as i64;
        match slot.stored {
            StoredVersion::Customer { .. } => {
                self.changes.save(key, slot.latest, save)?;
            }
            StoredVersion::Absent | StoredVersion::Erased(_) => {
                self.insert.execute(params![key, &*save.customer.id, fence, revision, &save.snapshot[..]])?;
            }
        }

        for row in &save.contacts {
            self.put_contact.execute(params![key, row.at_ms, row.contact_id, &row.body[..]])?;
        }
        for row in &save.decisions {
            let (result, inputs) = row.split_inputs();
            self.put_decision.execute(params![key, row.at_ms, row.decision_id, result])?;
            if !inputs.is_empty() {
                self.put_inputs.execute(params![key, row.at_ms, row.decision_id, inputs])?;
            }
        }
        for row in &save.plans {
            self.put_plan.execute(params![key, row.at_ms, row.entry_id, &row.body[..]])?;
        }
        if let Some(facts) = &save.facts {
            self.facts.add(&save.customer.id, facts)?;
        }
        Ok(Ok(WriteOutcome::Written))
    }

    /// Writes a tombstone even for an absent customer, whose first save by a former owner may still be in flight.
    fn erase(
        &mut self,
        customer: &CustomerKey,
        fence: Fence,
        revision: u64,
    ) -> Result<Result<WriteOutcome, StoreError>> {
        let slot = self.find(customer)?;
        if let Err(error) = validate_erase(slot.stored, fence, revision) {
            return Ok(Err(error));
        }

        self.put_tombstone.execute(params![customer.hash as i64, fence.0 as i64, revision as i64])?;
        self.facts.anonymize(&customer.id)?;

        let (StoredVersion::Customer { .. }, Some(key)) = (slot.stored, slot.key) else {
            return Ok(Ok(WriteOutcome::Erased(Erasure::default())));
        };
        self.changes.erase(key)?;
        Ok(Ok(WriteOutcome::Erased(Erasure {
            contacts: self.delete_contacts.execute([key])? as u64,
            decisions: (self.delete_decisions.execute([key])? + self.delete_older_decisions.execute([key])?)
                as u64,
            plans: self.delete_plans.execute([key])? as u64,
            snapshots: self.delete.execute([key])? as u64,
        })))
    }

    /// A tombstone covers all absent customers with its hash. They share an owner, so their fences advance together.
    fn find(&mut self, customer: &CustomerKey) -> Result<CustomerSlot> {
        let (first, last) = slots(customer.hash);
        if let Some(state) = self.changes.latest(first).filter(|state| state.id == customer.id) {
            return Ok(CustomerSlot::from_latest(first, state));
        }

        let mut free = first;
        let mut rows = self.find.query([first, last])?;
        while let Some(row) = rows.next()? {
            let key: i64 = row.get(0)?;
            if row.get_ref(1)?.as_bytes()? == customer.id.as_bytes() {
                if let Some(state) = self.changes.latest(key) {
                    return Ok(CustomerSlot::from_latest(key, state));
                }
                let fence = Fence(row.get::<_, i64>(2)? as u64);
                let revision = row.get::<_, i64>(3)? as u64;
                return Ok(CustomerSlot {
                    key: Some(key),
                    stored: StoredVersion::Customer { fence, revision },
                    latest: None,
                });
            }
            free += i64::from(key == free);
        }
        drop(rows);

        let erased =
            self.find_tombstone.query_row([customer.hash as i64], |row| row.get::<_, i64>(0)).optional()?;
        let stored = erased.map_or(StoredVersion::Absent, |fence| StoredVersion::Erased(Fence(fence as u64)));
        Ok(CustomerSlot { key: (free <= last).then_some(free), stored, latest: None })
    }

    fn put_playbook(&mut self, row: &PlaybookRow) -> Result<Result<WriteOutcome, StoreError>> {
        self.put_playbook.execute(params![row.id, row.stored_at_ms, &row.body[..]])?;
        Ok(Ok(WriteOutcome::Written))
    }

    fn activate(
        &mut self,
        activation: &Activation,
        expected_count: u64,
    ) -> Result<Result<WriteOutcome, StoreError>> {
        let stored = self.count_activations.query_row([], |row| row.get::<_, i64>(0))?;
        if let Err(error) = validate_activation(stored as u64, expected_count) {
            return Ok(Err(error));
        }
        match self.activate.execute(params![activation.playbook_id, activation.at_ms])? {
            0 => Ok(Err(StoreError::Unavailable("only a stored playbook can become active".into()))),
            _ => Ok(Ok(WriteOutcome::Written)),
        }
    }

    fn put_dictionary(&mut self, dictionary: &StoredDictionary) -> Result<Result<WriteOutcome, StoreError>> {
        let stored = self.find_dictionary.query_row([], |row| row.get::<_, i64>(0)).optional()?;
        if let Err(error) =
            validate_next_version(stored.map_or(0, |version| version as u64), dictionary.version)
        {
            return Ok(Err(error));
        }
        self.put_dictionary.execute(params![dictionary.version as i64, &dictionary.body[..]])?;
        Ok(Ok(WriteOutcome::Written))
    }

    fn lease_quota(&mut self, lease: &QuotaLease) -> Result<Result<WriteOutcome, StoreError>> {
        let granted =
            self.select_granted_units.query_row([&lease.name], |row| row.get::<_, i64>(0)).optional()?;
        let granted = granted.map_or(0, |granted| granted as u64);
        // SQLite integers are signed, and no real quota gets this high.
        let lease = QuotaLease { limit: lease.limit.min(i64::MAX as u64), ..lease.clone() };
        let units = grantable(granted, &lease);
        if units > 0 {
            self.put_quota.execute(params![lease.name, (granted + units) as i64])?;
        }
        Ok(Ok(WriteOutcome::Leased(units)))
    }
}

/// Needs no fence check, since one process owns the file.
fn execute_for_timers(
    statement: &mut Statement<'_>,
    rows: &[TimerRow],
) -> Result<Result<WriteOutcome, StoreError>> {
    for row in rows {
        statement.execute(params![row.shard, row.at_ms, &*row.customer, row.key])?;
    }
    Ok(Ok(WriteOutcome::Written))
}
