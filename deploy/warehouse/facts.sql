-- DuckDB views over the files of a Parquet feed. See docs/how-to/query-with-sql.md.
-- They read the directory `lake`, or the one named by: SET VARIABLE lake = 's3://bucket/lake';

-- The files as they are, with the names of erased customers. Analysts use `facts`.
CREATE OR REPLACE VIEW fact_files AS
FROM read_parquet(coalesce(getvariable('lake'), 'lake') || '/date=*/*.parquet', hive_partitioning = true, union_by_name = true);

-- An erasure is recorded just before it begins, so it also covers the next minute. Later facts belong to a new customer.
CREATE OR REPLACE VIEW erasures AS
SELECT subject_hash, max(recorded_at) + INTERVAL 1 MINUTE AS erased_until
FROM (
    SELECT unnest(json_extract_string(data, '$.subject_hashes[*]')) AS subject_hash, recorded_at
    FROM fact_files WHERE type = 'rapport.erasure'
)
GROUP BY subject_hash;

-- Each fact once, also after `rapport feed replay`. Facts of erased customers still count, without anything personal.
CREATE OR REPLACE VIEW facts AS
SELECT f.* REPLACE (
    if(e.subject_hash IS NULL, f.subject, NULL) AS subject,
    if(e.subject_hash IS NULL, f.subject_hash, NULL) AS subject_hash,
    if(e.subject_hash IS NULL, f.revision, NULL) AS revision,
    if(e.subject_hash IS NULL, f.data, NULL)::JSON AS data
)
FROM fact_files f LEFT JOIN erasures e ON f.subject_hash = e.subject_hash AND f.recorded_at <= e.erased_until
QUALIFY row_number() OVER (PARTITION BY f.date, f.id ORDER BY f.subject NULLS LAST) = 1;

-- `offer` is the first of the list, and NULL if nothing was offered.
CREATE OR REPLACE VIEW decisions AS
SELECT id, data ->> 'decision_id' AS decision_id, subject, time, day, date, channel, purpose, offer, withheld, segments,
    experiment, experiment_arm, data
FROM facts WHERE type = 'rapport.decision';

-- One row for each offer of a decision.
CREATE OR REPLACE VIEW decision_offers AS
SELECT * EXCLUDE (item), item ->> 'offer' AS offer, (item ->> 'propensity')::DOUBLE AS propensity,
    (item ->> 'shown_probability')::DOUBLE AS shown_probability, (item ->> 'price')::DOUBLE AS price
FROM (
    SELECT id, decision_id, subject, time, day, date, channel,
        generate_subscripts(data -> '$.offers[*]', 1) AS rank, unnest(data -> '$.offers[*]') AS item
    FROM decisions
);

CREATE OR REPLACE VIEW responses AS
SELECT id, data ->> 'decision_id' AS decision_id, subject, time, day, date, channel, offer, response, cost, data
FROM facts WHERE type = 'rapport.response' AND applied IS NOT FALSE;

-- What each fact adds to `rapport report kpis`. `day` is that of the tenant's time zone.
CREATE OR REPLACE VIEW activity AS
SELECT subject, time, day, date, offer, coalesce(data ->> 'sale_channel', channel) AS channel,
    experiment || '/' || experiment_arm AS arm, segments,
    (type = 'rapport.decision')::INT AS decisions,
    (type = 'rapport.decision' AND offer IS NOT NULL AND state IS DISTINCT FROM 'repeated')::INT AS offered,
    -- Facts of earlier releases have no `reached`.
    coalesce(list_contains(reached, 'sent'), said = 'sent', false)::INT AS sent,
    coalesce(list_contains(reached, 'delivered'), false)::INT AS delivered,
    coalesce(list_contains(reached, 'opened'), false)::INT AS opened,
    coalesce(said = 'clicked', false)::INT AS clicked,
    coalesce(said = 'accepted', false)::INT AS accepted,
    coalesce(said = 'rejected', false)::INT AS rejected,
    coalesce(cost, 0) AS cost
FROM (
    SELECT *, if(applied IS NOT FALSE, coalesce(response, state), NULL) AS said
    FROM facts WHERE type IN ('rapport.decision', 'rapport.contact', 'rapport.response') OR (type = 'rapport.order' AND cost IS NOT NULL)
);

-- The rows of the report in which a fact counts.
CREATE OR REPLACE MACRO kpi_rows(day, offer, channel, arm, segments) AS list_concat(
    [
        {dimension: 'day', id: day::VARCHAR}, {dimension: 'offer', id: coalesce(offer, 'none')},
        {dimension: 'channel', id: coalesce(channel, 'none')}, {dimension: 'arm', id: coalesce(arm, 'none')}
    ],
    [{dimension: 'segment', id: segment} FOR segment IN coalesce(segments, [])]
);

-- `rapport report kpis --by DIMENSION`, for each day.
CREATE OR REPLACE VIEW kpis AS
SELECT dimension, id, day, sum(COLUMNS('^(decisions|offered|sent|delivered|opened|clicked|accepted|rejected)$'))::BIGINT, sum(cost) AS cost
FROM (SELECT *, unnest(kpi_rows(day, offer, channel, arm, segments), recursive := true) FROM activity)
GROUP BY dimension, id, day;

-- Its outcomes. They have neither an offer nor a channel there.
CREATE OR REPLACE VIEW kpi_outcomes AS
SELECT dimension, id, day, outcome, count(*) AS events, sum(coalesce(amount, 0)) AS amount
FROM (
    SELECT day, outcome, amount, unnest(kpi_rows(day, NULL, NULL, experiment || '/' || experiment_arm, segments), recursive := true)
    FROM facts WHERE type = 'rapport.outcome'
)
GROUP BY dimension, id, day, outcome;

-- Its `withheld`. Silence counts only where nothing was offered.
CREATE OR REPLACE VIEW kpi_withheld AS
SELECT day, reason, count(*) AS decisions
FROM (SELECT day, offer, unnest(withheld) AS reason FROM decisions)
WHERE offer IS NULL OR reason <> 'silence'
GROUP BY day, reason;
