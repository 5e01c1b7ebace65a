//! Compiles a small valid playbook, and variants of it with each kind of error.

use super::*;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::contact_rules::{CapWindow, CountedContacts, SuppressScope};
use playbook::{
    Affinity, Derived, EventChange, Learning, ModelChoice, TagKind, TagValue, ValueRange, WindowFold,
};

pub(super) const TAGS: &str = "tenant: {zone: Europe/Berlin, currency: EUR, zone_tag: home_zone}
kpi: {active: clv}
tags:
  - {id: age, type: int, max_age: 40d}
  - {id: contract, type: enum, values: [prepaid, postpaid]}
  - {id: usage_mb_30d, type: number, text: \"megabytes in 30 days\"}
  - {id: recent_mb, type: number}
  - {id: home_zone, type: string}
  - {id: income, type: int, private: true}
  - {id: last_roaming_at, type: time}
";

pub(super) const EVENTS: &str = "events:
  - type: telco.usage.data
    data: {mb: number, roaming: bool, product: string?}
    updates:
      - {tag: usage_mb_30d, sum: data.mb, window: 30d}
      - {tag: recent_mb, ewma: data.mb, half_life: 7d}
      - {tag: last_roaming_at, set: event.time, when: data.roaming}
      - {tag: contract, set: \"'prepaid'\"}
      - {own: data.product, when: has(data.product)}
";

pub(super) const OFFERS: &str = "offers:
  - id: data-xl
    owner: partner:ACME
    family: data-plan
    group: growth
    valid: {from: 2026-01-01, to: 2026-12-31}
    price: 29.9
    value: {clv: 240, cash_flow: \"29.9 * 12\"}
    prior: {default: 0.03, sms: 0.02}
    affinity:
      - {tag: usage_mb_30d, weight: 0.8, center: 8000, scale: 4000, mean: 0.5}
      - {tag: contract, equals: prepaid, weight: -0.6}
    rules: {eligible: \"t.age >= 18\", suitable: \"t.income > 100\"}
    channels: [sms]
    content: {sms: {text: \"You use {{ t.usage_mb_30d | 'many' }} MB\"}}
  - {id: bare, title: Bare}
channels: {sms: {kind: webhook, url: \"http://127.0.0.1:9090/sms\"}, app: {kind: inbound}}
caps: [{id: month4, match: \"c.purpose == 'marketing'\", subject: customer, limit: 4, window: {calendar: month}, counts: reserved}]
suppress: [{on: rejected, count: 2, within: 60d, scope: family, then: forever}, {on: ignored, scope: offer, then: 30d}]
quiet_hours: [{match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], days: [sat, sun], on_hit: drop, expire: 24h}]
calendar: [{id: xmas, segment: \"t.contract == 'prepaid'\", from: 2026-12-20, to: 2026-12-27, exclusive: true}]
holdouts: [{id: universal, share: 0.02, salt: u-2026}]
explore: {start: 0.5, steady: 0.1, ramp: 60d}
context_weights: [{when: \"c.place == 'shop'\", group: growth, weight: 30}]
family_max: 2
";

fn files(texts: &[(&str, &str)]) -> Vec<(String, String)> {
    texts.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

pub(super) fn valid_playbook() -> CompiledPlaybook {
    let files = files(&[("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", OFFERS)]);
    compile(&files, &Dictionary::default()).unwrap_or_else(|diagnostics| panic!("{diagnostics:#?}"))
}

/// Diagnostics as `file:line what; fix`.
fn mistakes(texts: &[(&str, &str)]) -> Vec<String> {
    match compile(&files(texts), &Dictionary::default()) {
        Ok(compiled) => compiled.warnings.iter().map(ToString::to_string).collect(),
        Err(diagnostics) => diagnostics.iter().map(ToString::to_string).collect(),
    }
}

#[test]
fn valid_playbook_is_compiled_as_written() {
    let CompiledPlaybook { playbook, warnings, .. } = valid_playbook();
    let warnings: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    let lacks = "offers.yaml:16: warning: offer bare has no value in the active KPI clv; it counts as worth 0: add the value";
    let dead_ends = warnings
        .iter()
        .filter(|warning| warning.contains("can be accepted, but acceptance triggers nothing"));
    assert_eq!(dead_ends.count(), 2);
    assert_eq!((warnings.len(), &*warnings[1]), (3, lacks));
    let number = |id: &str| playbook.tag(id).unwrap().number;
    assert_eq!(playbook.tenant.zone_tag, Some(number("home_zone")));
    let usage = playbook.tag("usage_mb_30d").unwrap();
    assert_eq!(usage.derived, Some(Derived::Window { window_ms: 30 * DAY_MS, fold: WindowFold::Sum }));
    assert_eq!(&*usage.text, "megabytes in 30 days");
    assert_eq!(playbook.tag("recent_mb").unwrap().derived, Some(Derived::Ewma { half_life_ms: 7 * DAY_MS }));
    assert_eq!(&*playbook.tag("recent_mb").unwrap().text, "recent mb");
    assert_eq!(playbook.tag("age").unwrap().age_max_ms, Some(40 * DAY_MS));
    let updates = &playbook.events["telco.usage.data"].updates;
    assert!(matches!(updates[0].change, EventChange::Amount(tag, _) if tag == usage.number));
    assert!(matches!(updates[1].change, EventChange::Amount(..)));
    assert!(matches!(updates[2].change, EventChange::Set(..)) && updates[2].when.is_some());
    assert!(matches!(updates[4].change, EventChange::Own(_)));
    let offer = playbook.offer("data-xl").unwrap();
    assert_eq!(offer.valid.from(), Timestamp::parse("2026-01-01T00:00:00+01:00"));
    assert_eq!(offer.valid.to(), Timestamp::parse("2027-01-01T00:00:00+01:00"), "the last day counts");
    assert_eq!(offer.value.as_ref().unwrap().text(), "240");
    assert_eq!((offer.prior_default, offer.prior_in("sms")), (0.03, 0.02));
    let contract = playbook.tag("contract").unwrap();
    assert_eq!(contract.kind, TagKind::Enum);
    let place = playbook.offer_ix("data-xl").unwrap() as u32;
    let affinities: Vec<Affinity> = playbook.index.affinity.offer_affinities(place).collect();
    assert!(matches!(&affinities[1], Affinity::Equals { value: TagValue::Enum(0), .. }));
    let bare = playbook.offer("bare").unwrap();
    assert_eq!(
        (&*bare.owner, &*bare.family, &*bare.purpose, bare.prior_default),
        ("own", "bare", "marketing", 0.01)
    );
    assert_eq!((playbook.caps[0].limit, playbook.caps[0].counts), (4, CountedContacts::Reserved));
    assert!(matches!(playbook.caps[0].window, CapWindow::Calendar(_)));
    assert_eq!((playbook.suppress[0].scope, playbook.suppress[0].duration_ms), (SuppressScope::Family, None));
    assert_eq!((playbook.suppress[1].count, playbook.suppress[1].duration_ms), (1, Some(30 * DAY_MS)));
    assert_eq!(
        (&playbook.quiet_hours[0].local[..], &playbook.quiet_hours[0].days[..]),
        (&[(1260, 480)][..], &[5, 6][..])
    );
    assert_eq!((playbook.holdouts[0].buckets, playbook.family_max), (200, 2));
    let mut read: Vec<&str> = playbook.read_tags.iter().map(|tag| &*playbook.tags[tag].id).collect();
    read.sort_unstable();
    assert_eq!(read, ["age", "contract", "home_zone", "income", "usage_mb_30d"]);
}

#[test]
fn the_canonical_form_gives_the_same_playbook() {
    let CompiledPlaybook { playbook: first, canonical, .. } = valid_playbook();
    let again = from_canonical(&canonical, &Dictionary::default()).unwrap();
    assert_eq!((&again.id, &again.dictionary), (&first.id, &first.dictionary));
    assert_eq!(first.id.len(), 64);
    assert_eq!(format!("{:?}", again.offers), format!("{:?}", first.offers));
    assert_eq!(format!("{:?}", again.caps), format!("{:?}", first.caps));
    for end in 0..canonical.len().min(300) {
        assert!(from_canonical(&canonical[..end], &Dictionary::default()).is_err(), "cut at {end}");
    }
}

#[test]
fn files_comments_and_order_play_no_part_in_the_id() {
    let bare = "  - {id: bare, title: Bare}\n";
    let moved = OFFERS.replace(bare, "").replace("offers:\n", &format!("# first\noffers:\n{bare}"));
    let single_file = format!("{EVENTS}{moved}");
    let other =
        compile(&files(&[("all.yaml", &single_file), ("tags.yaml", TAGS)]), &Dictionary::default()).unwrap();
    assert_eq!(other.playbook.id, valid_playbook().playbook.id);
    let changed = OFFERS.replace("limit: 4", "limit: 5");
    let texts = files(&[("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", &changed)]);
    assert_ne!(compile(&texts, &Dictionary::default()).unwrap().playbook.id, valid_playbook().playbook.id);
}

/// Nodes, logs and journeys know a playbook by its id.
#[test]
fn a_playbook_keeps_its_id_when_there_are_new_keys_that_it_does_not_use() {
    let files = files(&[("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", OFFERS)]);
    assert_eq!(
        &*id(&crate::edition::stored_form(&files, crate::edition::Edition::FIRST)),
        "2f485b80387b43af1e2d27449b9d1c356a921a6466f83bd1343120e11e7fdd9e"
    );
}

#[test]
fn tag_governance_is_validated_and_kept_in_the_canonical_form() {
    let check = |tag: &str, use_case: &str, expected: &[&str]| {
        let text = format!(
            "tags: [{{id: age, type: int, {tag}}}, {{id: seen_at, type: time}}, {{id: calls, type: int}}]
use_cases: [{{id: sports, stage: pilot, {use_case}}}]
offers: [{{id: a, kind: info, use_case: sports, value: {{clv: t.age}}, affinity: [{{tag: calls, weight: 1, center: 0, scale: 2}}]}}]
"
        );
        assert_eq!(mistakes(&[("p.yaml", &text)]), expected, "{tag} {use_case}");
        text
    };
    let text = check("range: [0, 130.5], group: person, owner_team: crm", "tags: [calls, age]", &[]);
    let compiled = compile(&files(&[("p.yaml", &text)]), &Dictionary::default()).unwrap();
    let again = from_canonical(&compiled.canonical, &Dictionary::default()).unwrap();
    assert_eq!(again.id, compiled.playbook.id);
    let age = again.tag("age").unwrap();
    assert_eq!(age.range(), Some(ValueRange { from: 0.0, to: 130.5 }));
    assert_eq!(age.governance.as_ref().unwrap().owner_team.as_deref(), Some("crm"));
    assert_eq!(again.use_cases[0].tags[..], ["calls", "age"].map(|id| again.tag(id).unwrap().number));

    let range =
        "p.yaml:1: range of tag age is a list; give its smallest and its largest value, such as [0, 130]";
    for wrong in ["[130, 0]", "[0]", "[0, 1, 2]", "[]", "[0, many]"] {
        check(&format!("range: {wrong}"), "share: 0.1", &[range]);
    }
    check("group: a", "tags: [agee]", &["p.yaml:2: use case sports: unknown tag agee; did you mean age?"]);
    let unnamed = "p.yaml:2: warning: use case sports does not name tags that its offers read: age, calls; add them to its tags";
    check("group: a", "tags: [seen_at]", &[unnamed]);
    let kind = "tags: [{id: seen_at, type: time, range: [0, 1]}]\noffers: [{id: a, value: {clv: 1}}]\n";
    let expected = "p.yaml:1: tag seen_at has a range, and is of type time; write type: int or number, or leave the range out";
    assert_eq!(mistakes(&[("p.yaml", kind)]), [expected]);
}

#[test]
fn kinds_of_aliases_are_declared_once_and_change_no_id_of_a_playbook_without_them() {
    let check = |aliases: &str, expected: &[&str]| {
        let found = mistakes(&[
            ("tags.yaml", TAGS),
            ("events.yaml", EVENTS),
            ("offers.yaml", OFFERS),
            ("a.yaml", aliases),
        ]);
        let found: Vec<&String> = found.iter().filter(|line| line.starts_with("a.yaml")).collect();
        assert_eq!(found, expected, "{aliases}");
    };
    let both = "aliases: [{kind: phone, country: NO}, {kind: email}]";
    check(both, &[]);
    check(
        "aliases: [{kind: phone}]",
        &[
            "a.yaml:1: aliases: phone has no country; set the country of numbers without a calling code, such as country: DE",
        ],
    );
    check(
        "aliases: [{kind: phone, country: Germany}]",
        &[
            "a.yaml:1: aliases: country Germany is not known; give its two capital letters (ISO 3166), such as DE",
        ],
    );
    check(
        "aliases: [{kind: email, country: DE}]",
        &["a.yaml:1: aliases: e-mail addresses have no country; remove country"],
    );
    check("aliases: [{kind: emial}]", &["a.yaml:1: aliases: emial is not known; did you mean email?"]);
    check(
        "aliases: [{kind: email}, {kind: email}]",
        &["a.yaml:1: alias kind email is defined twice; rename or remove one of them"],
    );

    let compiled = |aliases: &str| {
        let texts =
            [("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", OFFERS), ("a.yaml", aliases)];
        compile(&files(&texts), &Dictionary::default()).unwrap()
    };
    let CompiledPlaybook { playbook, canonical, .. } = compiled(both);
    assert_eq!(playbook.normalize_id("912 34 567").as_deref(), Some("+4791234567"));
    assert_eq!(playbook.normalize_id("Ann@Example.com").as_deref(), Some("ann@example.com"));
    assert_eq!(from_canonical(&canonical, &Dictionary::default()).unwrap().aliases, playbook.aliases);
    let without = compiled("aliases: []");
    assert!(!String::from_utf8_lossy(&without.canonical).contains("aliases"));
    assert_eq!(without.playbook.normalize_id("Ann@Example.com"), None);
}

#[test]
fn tag_numbers_are_stable_across_playbooks() {
    let first = valid_playbook().playbook;
    let tags = TAGS
        .replace("{id: age,", "{id: aaa, type: bool}\n  - {id: age,")
        .replace("[prepaid,", "[hybrid, prepaid,");
    let texts = files(&[("tags.yaml", &tags), ("events.yaml", EVENTS), ("offers.yaml", OFFERS)]);
    let second = compile(&texts, &first.dictionary).unwrap().playbook;
    for tag in first.tags.values() {
        assert_eq!(second.tag(&tag.id).unwrap().number, tag.number, "{}", tag.id);
    }
    let contract = second.tag("contract").unwrap().number;
    assert_eq!(second.dictionary.enum_value(contract, "prepaid"), Some(0));
    assert_eq!(second.dictionary.enum_value(contract, "hybrid"), Some(2));
}

#[test]
fn an_unreachable_suppression_count_is_reported() {
    let check = |count: u32, expected: &str| {
        let rules = format!("suppress: [{{on: ignored, count: {count}, scope: offer, then: 30d}}]\n");
        let offers = "offers: [{id: a, value: {clv: \"1\"}}]\nkpi: {active: clv}\n";
        let diagnostic_text =
            mistakes(&[("tags.yaml", "tags: [{id: t, type: int}]"), ("o.yaml", offers), ("r.yaml", &rules)]);
        let about: Vec<&String> =
            diagnostic_text.iter().filter(|line| line.contains("suppression")).collect();
        match expected {
            "" => assert_eq!(about, [""; 0]),
            _ => assert!(about.len() == 1 && about[0].contains(expected), "{diagnostic_text:?}"),
        }
    };
    check(256, "");
    check(257, "r.yaml:1: suppression: 257 responses are never reached; 256 are stored");
    check(0, "count is 0; give a number from 1 to 256");
    check(1001, "count is 1001");
}

#[test]
fn every_error_in_three_files_is_found_in_one_run() {
    let tags = "tenant: {zone: Europe/Berlinn}
kpi: {active: clvv}
tags:
  - {id: age, type: integer}
  - {id: contract, type: enum, values: [prepaid, prepaid], money: true}
  - {id: income, type: int, private: true}
  - {id: income, type: int}
  - {id: usage, type: number, max_age: 40}
  - {type: int}
";
    let offers = "offers:
  - id: a
    value: {clv: \"t.usagee * 2\"}
    prior: {default: 1.5}
    rulez: {eligible: \"true\"}
    affinity: [{tag: usage, weight: 1, center: 3, scale: 0}]
    rules:
      eligible: \"t.contract == 'prepayd'\"
    channels: [smss]
    content: {sms: {text: \"{{ t.income }}\"}}
  - {id: a, kind: ofer, purpose: marketting, owner: me}
  - {id: b, valid: {from: 2026-02-01, to: 2026-01-01}, price: cheap}
channels: {sms: {kind: webhook}}
";
    let rules = "caps:
  - {id: c, match: \"c.purpose == 3\", limit: -1, window: {calendar: fortnight}, subject: offer_totl}
  - {id: roll, match: \"true\", limit: 1, window: {rolling: 7d}, subject: offer_total}
  - {id: bare, match: \"true\", limit: 1, subject: line}
suppress: [{on: refused, scope: offer, then: never}]
quiet_hours: [{match: \"true\", local: [\"21-8\"]}]
kpi: {active: clv}
events:
  - type: e
    data: {mb: numbr}
    updates:
      - {tag: usage, sum: \"1\", add: \"2\"}
      - {tag: usage, sum: \"1\", window: 30d}
      - {tag: usage, set: \"3\"}
holdouts: [{id: u, share: 2, salt: s}]
";
    let found = mistakes(&[("tags.yaml", tags), ("offers.yaml", offers), ("rules.yaml", rules)]);
    let expected = [
        "tags.yaml:1: unknown time zone Europe/Berlinn",
        "tags.yaml:2: no offer has a value in the active KPI clvv; did you mean clv?",
        "tags.yaml:4: tag age: unknown type integer",
        "tags.yaml:5: tag contract lists prepaid twice",
        "tags.yaml:5: tag contract is money, and of type enum",
        "tags.yaml:7: tag income is defined twice",
        "tags.yaml:8: max_age of tag usage is a whole number",
        "tags.yaml:9: tag lacks id",
        "offers.yaml:3: offer a, value in clv: unknown tag t.usagee; did you mean t.usage?",
        "offers.yaml:4: prior default of offer a is 1.5",
        "offers.yaml:5: offer a has an unknown key rulez; did you mean rules?",
        "offers.yaml:6: offer a, affinity usage: scale is 0",
        "offers.yaml:8: offer a, eligible: 'prepayd' is not a value of t.contract; did you mean 'prepaid'?",
        "offers.yaml:9: offer a: unknown channel smss; did you mean sms?",
        "offers.yaml:10: offer a, content of sms: tag income is private",
        "offers.yaml:11: offer a is defined twice",
        "offers.yaml:11: offer a: ofer is not known; did you mean offer?",
        "offers.yaml:11: offer a: marketting is not a known purpose; did you mean marketing?",
        "offers.yaml:11: offer a: unknown owner me",
        "offers.yaml:12: offer b is valid to 2026-01-01, which is before its start",
        "offers.yaml:12: price of offer b is text",
        "offers.yaml:13: channel sms lacks url",
        "rules.yaml:2: cap c: offer_totl is not known; did you mean offer_total?",
        "rules.yaml:3: cap roll is a total, and totals can't have a rolling window",
        "rules.yaml:4: cap bare needs exactly one window",
        "rules.yaml:2: cap c: c.purpose is a string and 3 is a number",
        "rules.yaml:2: cap c: the limit is -1",
        "rules.yaml:2: cap c: fortnight is not known",
        "rules.yaml:5: suppression: refused is not known",
        "rules.yaml:5: suppression: never is not a duration",
        "rules.yaml:6: quiet hours: `21-8` is not a time of day",
        "rules.yaml:7: kpi is defined twice, also in tags.yaml:",
        "rules.yaml:10: event e: data field mb has the unknown type numbr",
        "rules.yaml:12: event e: an update has 2 changes",
        "rules.yaml:14: event e: tag usage is changed in two ways",
        "rules.yaml:15: share of holdout u is 2",
    ];
    for line in expected {
        assert!(
            found.iter().any(|diagnostic| diagnostic.starts_with(line)),
            "not found: {line}\nfound: {found:#?}"
        );
    }
    assert_eq!(
        found.iter().filter(|diagnostic| !diagnostic.contains("warning: ")).count(),
        expected.len(),
        "{found:#?}"
    );
}

#[test]
fn kafka_channel_needs_broker_ports_and_a_valid_topic() {
    let check = |way: &str, expected: &str| {
        let text = format!("channels: {{sms: {{kind: kafka, {way}}}}}\n");
        let mut found = mistakes(&[("ways.yaml", &text)]);
        found.retain(|diagnostic| diagnostic.contains("channel sms"));
        let expected = format!("ways.yaml:1: channel sms{expected}");
        assert!(found.len() == 1 && found[0].starts_with(&expected), "{expected}: {found:?}");
    };
    check("topic: sms", " lacks brokers");
    check("brokers: \"k1:9092\"", " lacks topic");
    for (brokers, wrong) in [("k1:9092, k2", "k2"), (":9092", ":9092"), ("k1:0", "k1:0"), ("k1:9092,", "")] {
        check(
            &format!("brokers: \"{brokers}\", topic: sms"),
            &format!(": {wrong:?} is not a broker address"),
        );
    }
    for topic in ["", "..", "sms out", "süß"] {
        check(
            &format!("brokers: \"k1:9092,k2:9092\", topic: \"{topic}\""),
            &format!(": {topic:?} is not a valid topic name"),
        );
    }
}

#[test]
fn a_feed_has_the_keys_of_a_channel_of_its_kind_and_only_known_kinds_of_facts() {
    let check = |feed: &str, expected: &str| {
        let text = format!("feeds:\n  - {{id: dwh, {feed}}}\n");
        let mut found = mistakes(&[("feeds.yaml", &text)]);
        found.retain(|diagnostic| diagnostic.contains("feed"));
        let found: Vec<&str> =
            found.iter().filter_map(|diagnostic| diagnostic.strip_prefix("feeds.yaml:2: ")).collect();
        assert!(found.len() == 1 && found[0].contains(expected), "{expected}: {found:?}");
    };
    check("kind: webhook", "feed dwh lacks url; add url");
    check("kind: webhook, url: dwh.example", "dwh.example is not a URL");
    check("kind: kafka, brokers: \"k1\", topic: facts", "\"k1\" is not a broker address");
    check("kind: inbound", "inbound is not known; use webhook, file, kafka");
    check("kind: file, path: f, types: [decisoin]", "did you mean decision?");
    check("kind: file, path: f, in_flight: 3", "in_flight");
    check("kind: file, path: f, retry_most: 2h", "at most 1h");
    check("kind: file, path: f, retry_first: 2m, retry_most: 1m", "retry_most is shorter");
    check("kind: file", "feed dwh lacks path; add path");
    check("kind: parquet", "feed dwh lacks path; add path");
    check("kind: parquet, path: lake, every: 1h", "at most 10m");
    check("kind: file, path: f, every: 1m", "only with kind parquet");
    check("kind: kafka, brokers: \"k1:1\", topic: facts, tls: maybe", "maybe is not known");
    check("kind: kafka, brokers: \"k1:1\", topic: facts, mechanism: PLAIN", "add user");
    check("kind: kafka, brokers: \"k1:1\", topic: facts, auth: {kind: bearer}", "auth only for OAuth");
    check("kind: file, path: f, auth: {kind: bearer}", "has auth, which belongs to kind kafka");
}

#[test]
fn a_url_is_no_path() {
    for item in [
        "feeds: [{id: dwh, kind: parquet, path: \"s3://lake/facts\"}]",
        "channels: {sms: {kind: file, path: \"gs://out/sms\"}}",
        "sources: [{id: usage, kind: folder, path: \"s3://in/usage\"}]",
    ] {
        let found = mistakes(&[("p.yaml", &format!("offers: [{{id: a, value: {{clv: 1}}}}]\n{item}"))]);
        let diagnostic = found.iter().find(|diagnostic| diagnostic.contains("rclone")).expect(item);
        assert!(!diagnostic.contains("warning"), "{diagnostic}");
    }
}

#[test]
fn feeds_are_sorted_and_a_playbook_without_them_keeps_its_id() {
    let compiled = |feeds: &str| {
        let text = format!("tags: [{{id: age, type: int}}]\noffers: [{{id: a, value: {{clv: 1}}}}]\n{feeds}");
        let compiled = compile(&files(&[("p.yaml", &text)]), &Dictionary::default()).expect("sound");
        let again = from_canonical(&compiled.canonical, &Dictionary::default()).expect("sound");
        assert_eq!(again.feeds, compiled.playbook.feeds);
        compiled.playbook
    };
    let plain = compiled("");
    assert_eq!(compiled("feeds: []").id, plain.id);
    let with_feeds =
        compiled("feeds: [{id: b, kind: file, path: b, types: [plan]}, {id: a, kind: file, path: a}]");
    let feeds: Vec<(&str, usize)> =
        with_feeds.feeds.iter().map(|feed| (&*feed.id, feed.types.len())).collect();
    assert_eq!(feeds, [("a", 0), ("b", 1)]);
    assert_ne!(with_feeds.id, plain.id);
}

#[test]
fn a_malformed_file_hides_no_error_in_another() {
    let found = mistakes(&[
        ("broken.yaml", "offers: [{id: a}\n"),
        ("tags.yaml", "tags: [{id: age, type: itn}]\n"),
        ("twice.yaml", "offers:\n  - {id: a, id: b, prior: {default: 7}}\n"),
        ("copy.yaml", "tags: [{id: age, type: int}]\n"),
        ("empty.yaml", ""),
    ]);
    for begin in [
        "broken.yaml:",
        "tags.yaml:1: tag age: unknown type itn; did you mean int?",
        "copy.yaml:1: tag age is defined twice, also in tags.yaml:1",
        "twice.yaml:2: the key id is given twice",
        "twice.yaml:2: prior default of offer a is 7",
    ] {
        assert!(found.iter().any(|diagnostic| diagnostic.starts_with(begin)), "{begin}: {found:#?}");
    }
}

#[test]
fn a_thousand_warnings_hide_no_error_and_no_rule() {
    let worthless: String = (0..1100).map(|n| format!("  - {{id: o{n}}}\n")).collect();
    let playbook = |cap: &str| {
        let text = format!(
            "tags: [{{id: age, type: int}}]\noffers:\n  - {{id: a, value: {{clv: 1}}}}\n{worthless}\
             caps: [{{id: few, match: \"{cap}\", limit: 1, window: {{calendar: day}}}}]\n"
        );
        compile(&files(&[("p.yaml", &text)]), &Dictionary::default())
    };
    assert_eq!(playbook("t.age > 18").expect("sound").playbook.caps.len(), 1);
    let found = playbook("t.agee > 18").expect_err("an unknown tag");
    assert!(found.iter().any(|diagnostic| diagnostic.message.contains("agee")));
}

#[test]
fn tags_and_offers_are_required() {
    let found = mistakes(&[]);
    assert_eq!(found.len(), 2, "{found:?}");
}

#[test]
fn json_is_read_as_well() {
    let json = "{\"tags\": [{\"id\": \"age\", \"type\": \"int\"}], \"offers\": [{\"id\": \"a\", \"kind\": \"info\", \"value\": {\"clv\": \"t.age\"}}]}";
    let compiled = compile(&files(&[("all.json", json)]), &Dictionary::default()).unwrap();
    assert_eq!(compiled.warnings, []);
}

#[test]
fn all_errors_in_a_journey_are_found_at_once() {
    let journeys = |steps: &str| {
        format!(
            "journeys:\n  - id: j\n    entry: {{when: \"t.age > 10\", reentry: never}}\n    steps:\n{steps}"
        )
    };
    let base = [("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", OFFERS)];
    let good = journeys(
        "      - {id: s1, offer: bare, on_accept: s2, on_ignore: {after: 14d, then: s1, max: 2}}\n      - {id: s2, wait: {event: telco.usage.data, timeout: 7d}, then: end, else: s1}\n      - {id: s3, branch: [{when: \"t.age < 26\", then: s1}, {then: end}]}\n",
    );
    let found = mistakes(&[base[0], base[1], base[2], ("j.yaml", &good)]);
    assert!(
        found.iter().any(|line| line.starts_with("j.yaml:7: warning: journey j: step s3 is unreachable")),
        "{found:#?}"
    );
    let bad = journeys(
        "      - {id: s1, offer: baree, on_accept: s9}\n      - {id: s1, wait: {event: x, timeout: soon}, then: end}\n      - {id: s2, set_tag: {agee: 1}}\n",
    );
    let found = mistakes(&[base[0], base[1], base[2], ("j.yaml", &bad)]);
    for line in [
        "j.yaml:5: journey j, step s1: unknown offer baree; did you mean bare?",
        "j.yaml:5: journey j: unknown step s9",
        "j.yaml:6: journey j: step s1 is defined twice",
        "j.yaml:6: journey j: unknown event x",
        "j.yaml:6: journey j, step s1: soon is not a duration",
        "j.yaml:6: journey j, step s1 has no next step after its timeout",
        "j.yaml:7: journey j, step s2: unknown tag agee; did you mean age?",
        "j.yaml:7: journey j, step s2 has no next step",
    ] {
        assert!(found.iter().any(|diagnostic| diagnostic.starts_with(line)), "{line}: {found:#?}");
    }
}

#[test]
fn references_in_journey_texts_must_exist() {
    let check = |text: &str, expected: &str| {
        let journey = format!(
            "journeys:\n  - id: j\n    entry: {{on: telco.usage.data}}\n    steps:\n      \
             - {{id: s, message: {{channel: sms, purpose: service, content: {{text: \"{text}\"}}}}, then: end}}\n"
        );
        let files =
            [("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", OFFERS), ("j.yaml", &journey)];
        let found: Vec<String> = match compile(&self::files(&files), &Dictionary::default()) {
            Ok(_) => Vec::new(),
            Err(found) => {
                found.iter().map(ToString::to_string).filter(|line| line.contains("step s")).collect()
            }
        };
        match expected {
            "" => assert_eq!(found, [""; 0], "{text}"),
            _ => assert_eq!(found, [format!("j.yaml:5: journey j, step s: {expected}")], "{text}"),
        }
        let stored = compile_stored(&self::files(&files), &Dictionary::default());
        assert!(stored.is_ok(), "a playbook that is stored opens: {stored:?}");
    };
    check("{{ t.age | 'any' }} {{ event.mb }}", "");
    check("{{ t.agee }}", "unknown tag agee; did you mean age?");
    check("{{ event.mbb }}", "no event that leads here has a field mbb; did you mean mb?");
    check(
        "{{ t.age | any }}",
        "any is not a valid filter for t.age; use default: 'words', date, date: '%d.%m.%Y', money, round: 1, digits, upcase, downcase or capitalize",
    );
    check("{{ t.age", "{{ is not closed; close it with }}");
}

#[test]
fn the_incremental_objective_needs_outcomes_with_a_worth() {
    let check = |outcome: &str, learning: &str, expected: Result<Option<i64>, &str>| {
        let text = format!(
            "tags: [{{id: age, type: int}}]\nevents: [{{type: e}}]\n\
             offers: [{{id: o, value: {{clv: 1}}}}]\nlearning: {{{learning}}}\n\
             outcomes: [{{id: a, on: e, {outcome}}}, {{id: b, on: e, within: 200d}}]"
        );
        match (compile(&files(&[("p.yaml", &text)]), &Dictionary::default()), expected) {
            (Ok(compiled), Ok(window_ms)) => assert_eq!(compiled.playbook.objective.window_ms(), window_ms),
            (Err(found), Err(words)) => {
                assert!(found.iter().any(|diagnostic| diagnostic.to_string().contains(words)), "{found:?}");
            }
            (found, _) => panic!("{text}: {:?}", found.err()),
        }
    };
    check("worth: '1'", "objective: acceptance", Ok(None));
    check("worth: '1', within: 1h", "objective: incremental", Ok(Some(3_600_000)));
    check("within: 1h", "objective: incremental", Err("no outcome has a worth"));
    check("worth: '1', within: 91d", "objective: incremental", Err("at most 90d"));
    check("worth: '1'", "objective: incremental, enabled: false", Err("learning is not enabled"));
    check("worth: '1'", "objective: uplift", Err("incremental"));
}

#[test]
fn learning_is_on_unless_it_is_switched_off() {
    let smoothed = |strength| Learning::Smoothed { strength, model: ModelChoice::Auto };
    for (text, expected) in [
        ("", smoothed(200.0)),
        ("learning: {enabled: true}", smoothed(200.0)),
        ("learning: {enabled: true, strength: 50}", smoothed(50.0)),
        ("learning: {enabled: false, strength: 50}", Learning::Frozen),
        ("learning: {model: bayes}", Learning::Smoothed { strength: 200.0, model: ModelChoice::Bayes }),
    ] {
        let files = [("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", OFFERS), ("l.yaml", text)];
        let compiled = compile(&self::files(&files), &Dictionary::default()).expect("sound");
        assert_eq!(compiled.playbook.learning, expected, "{text}");
    }
    let found = mistakes(&[
        ("tags.yaml", TAGS),
        ("events.yaml", EVENTS),
        ("offers.yaml", OFFERS),
        ("l.yaml", "learning: {strength: 0.5}"),
    ]);
    let expected = "l.yaml:1: strength of learning is 0.5; give a number from 1 to 1000000000";
    assert_eq!(found.last().map(String::as_str), Some(expected));
}

#[test]
fn invalid_derived_tags_are_reported_with_a_fix() {
    let check = |update: &str, expected: &str| {
        let events = format!(
            "events:\n  - type: e\n    data: {{mb: number, cell: string}}\n    updates:\n      - {update}\n  - type: f\n    data: {{mb: number}}\n"
        );
        let found = mistakes(&[("tags.yaml", TAGS), ("events.yaml", &events), ("offers.yaml", OFFERS)]);
        let line = format!("events.yaml:5: event e{expected}");
        assert!(found.iter().any(|diagnostic| diagnostic.starts_with(&line)), "{update}\n{line}\n{found:#?}");
    };
    check("{tag: recent_mb, avg: data.mb}", ": avg lacks window; add window: 30d");
    check("{tag: recent_mb, ewma: data.mb}", ": ewma lacks half_life; add half_life: 7d");
    check("{tag: recent_mb, set: data.mb, window: 3d}", ": set has no window; use sum, count, avg");
    check("{tag: recent_mb, sum: data.mb, half_life: 3d}", ": sum has no half_life; use ewma");
    check("{tag: recent_mb, max: data.mb, per: month}", ": max has no per; use sum, count or crosses");
    check("{tag: recent_mb, sum: data.mb, window: 3d, per: day}", ": sum has window and per; keep one");
    check("{tag: recent_mb, sum: data.mb, at: [1]}", ": sum has no at; use crosses");
    check("{tag: recent_mb, max: data.mb, on: data.cell}", ": max has no on; use near");
    check("{own: data.cell, window: 3d}", ": own has no window");
    check("{tag: recent_mb, sum: data.mb, window: 3d, month: 1}", ": sum has window and month; keep one");
    check("{tag: recent_mb, sum: data.mb, month: 1, months: 3}", ": sum has month and months; keep one");
    check(
        "{tag: recent_mb, sum: data.mb, month: 25}",
        ": 25 is not a valid number of months; give a whole number from 0 to 24",
    );
    check(
        "{tag: recent_mb, sum: data.mb, months: 0}",
        ": 0 is not a valid number of months; give a whole number from 1 to 24",
    );
    check("{tag: recent_mb, sum: data.mb, months: x}", ": x is not a valid number of months");
    check("{tag: recent_mb, crosses: data.mb, at: [80]}", ": crosses lacks per; add per: month");
    check("{tag: recent_mb, crosses: data.mb, per: month}", ": crosses has 0 thresholds; give 1 to 32");
    check("{tag: recent_mb, crosses: data.mb, at: [100, 80], per: month}", ": threshold 80 is out of order");
    check("{tag: recent_mb, crosses: data.mb, at: [0], per: month}", ": threshold 0 is out of order");
    check("{tag: recent_mb, crosses: data.mb, at: [x], per: month}", ": threshold x is out of order");
    check("{tag: recent_mb, crosses: data.mb, at: [1], per: moon}", ": moon is not known");
    check("{tag: recent_mb, crosses: data.mb, at: [1], per: day, of: t.agee}", ": unknown tag t.agee");
    check("{tag: recent_mb, near: f, within: 1h}", ": near lacks window; add window: 30d");
    check("{tag: recent_mb, near: f, within: soon, window: 3d}", ": soon is not a duration");
    check("{tag: recent_mb, near: g, within: 1h, window: 3d}", ": unknown event g");
    check(
        "{tag: recent_mb, near: f, within: 1h, window: 3d, on: data.cell}",
        " near f: the event has no field data.cell",
    );
    check("{tag: home_zone, distinct: data.cell}", ": tag home_zone is string, and sums are numbers");
    check("{tag: home_zone, take: \"1\"}", ": take of tag home_zone, which is string");
    check("{tag: recent_mb, distinct: data.sell}", ": the event has no field data.sell");
}

#[test]
fn number_that_is_set_and_incremented_is_replayed_in_order() {
    let how = |updates: &str| {
        let events = format!("events:\n  - type: e\n    data: {{mb: number}}\n    updates: [{updates}]\n");
        let texts = files(&[("tags.yaml", TAGS), ("events.yaml", &events), ("offers.yaml", OFFERS)]);
        let playbook = compile(&texts, &Dictionary::default()).expect("sound").playbook;
        let tag = playbook.tag("recent_mb").expect("declared");
        (tag.derived == Some(Derived::Ledger), tag.is_accumulated)
    };
    let add = "{tag: recent_mb, add: data.mb}";
    let set = "{tag: recent_mb, set: data.mb}";
    assert_eq!(how(add), (false, true));
    assert_eq!(how(set), (false, false));
    assert_eq!(how("{tag: recent_mb, max: data.mb}"), (false, true));
    for other in [set, "{tag: recent_mb, max: data.mb}", "{tag: recent_mb, unset: true}"] {
        assert_eq!(how(&format!("{add}, {other}")), (true, false), "{other}");
    }
    assert_eq!(how("{tag: recent_mb, take: data.mb}"), (true, false));
}

#[test]
fn experiments_must_be_complete_with_valid_references() {
    let check = |text: &str, expected: &[&str]| {
        let text = format!("experiments: [{{id: x, salt: s, {text}}}]");
        let files =
            [("tags.yaml", TAGS), ("events.yaml", EVENTS), ("offers.yaml", OFFERS), ("x.yaml", &text)];
        let found: Vec<String> =
            mistakes(&files).into_iter().filter(|line| line.starts_with("x.yaml")).collect();
        assert_eq!(found, expected, "{text}");
    };
    check("arms: [{id: a, share: 0.5}, {id: b, share: 0.5, list: [data-xl], explore: 0.3}]", &[]);
    check("ramp: 5, enabled: false, arms: [{id: a, share: 1}]", &[]);
    check(
        "arms: [{id: a, share: 0.5}, {id: b, share: 0.4}]",
        &[
            "x.yaml:1: experiment x: the shares of its arms add up to 0.9; let them add up to 1; keep customers out with ramp",
        ],
    );
    check(
        "arms: [{id: a, share: 1, list: [data-xxl]}]",
        &["x.yaml:1: experiment x, arm a: unknown offer data-xxl; did you mean data-xl?"],
    );
    check(
        "ramp: 101, arms: [{id: a, share: 1}]",
        &["x.yaml:1: experiment x: ramp is 101; give a number from 0 to 100"],
    );
    check(
        "arms: [{id: a, share: 0.5}, {id: a, share: 0.5}]",
        &["x.yaml:1: experiment x: arm a is defined twice; rename or remove one of them"],
    );
}

#[test]
fn holdout_may_not_have_the_name_of_a_group_in_reports() {
    let check = |id: &str| {
        let text = format!("holdouts: [{{id: {id}, share: 0.1, salt: s}}]");
        let found = mistakes(&[("h.yaml", &text)]);
        found.into_iter().find(|line| line.contains("has the name of a group in reports"))
    };

    assert_eq!(check("universal"), None);
    for id in ["test", "optimised", "listed", "follow_up", "campaign_control"] {
        assert!(check(id).unwrap().starts_with(&format!("h.yaml:1: holdout {id} ")));
    }
}
