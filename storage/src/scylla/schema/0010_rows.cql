-- Plain rows of all features. No LWTs: a row's version is its write timestamp.
--
-- expires_at  milliseconds since 1970 by the writer's clock. The cells of such a row have a TTL too
CREATE TABLE IF NOT EXISTS plain_rows (
    part text,
    key text,
    value blob,
    expires_at bigint,
    PRIMARY KEY ((part), key)
);
