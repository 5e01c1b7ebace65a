-- The state of each fact log (storage/src/shared_log.rs), in one partition, so that one request reads all. Replaces `fact_logs`.
--
-- A row is written under its term and sequence as timestamp, and `highest` under its own value: no clock plays a part.
-- stage     0 open, 1 idle, 2 being recovered, 3 free
-- highest   the highest watermark of any log so far
CREATE TABLE IF NOT EXISTS fact_heads (
    one text,
    log int,
    highest bigint static,
    term int,
    sequence int,
    stage tinyint,
    writer text,
    first_place bigint,
    last_place bigint,
    watermark bigint,
    idle_until bigint,
    segment bigint,
    segment_count int,
    PRIMARY KEY ((one), log)
) WITH compaction = {'class': 'LeveledCompactionStrategy'};

-- The terms for which a log has been claimed. Written by LWT only, once for each start of a node.
CREATE TABLE IF NOT EXISTS fact_claims (
    log int,
    term int,
    PRIMARY KEY ((log), term)
);

-- From this version on, `hour` in `facts` and `fact_hours` holds the number of a segment, which is bounded in size, and rows are
-- written under the term of their writer.
--
-- Leveled compaction: time windows never bring an erasure's tombstones together with the older rows that they cover.
-- The migration also sets the compression, whose syntax differs between servers.
ALTER TABLE facts WITH compaction = {'class': 'LeveledCompactionStrategy'}
  AND gc_grace_seconds = 864000
  AND default_time_to_live = 34560000;
