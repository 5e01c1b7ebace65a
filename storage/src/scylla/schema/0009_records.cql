-- Key-value records that all nodes share. Written by LWT only. Replaces the table `notes` and the row 'holds' of `dictionary`,
-- which the migration moves here.
--
-- part        the key itself, or for a key /collection/name one of the collection's buckets
-- expires_at  milliseconds since 1970 by the writer's clock. The cells of such a record have a TTL too
CREATE TABLE IF NOT EXISTS records (
    part text,
    key text,
    value text,
    expires_at bigint,
    PRIMARY KEY ((part), key)
);
