-- Blocklist entries, and the customer last sent to, by address. Plain writes: an entry's version is its timestamp.
--
-- key   the keyed hash of a phone number or e-mail address
CREATE TABLE IF NOT EXISTS addresses (
    key blob,
    name text,
    value text,
    PRIMARY KEY ((key), name)
);
