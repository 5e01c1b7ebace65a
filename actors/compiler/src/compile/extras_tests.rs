//! Diagnostics for the optional parts of an offer.

use super::*;

const TAGS: &str = "tags:
  - {id: age, type: int}
  - {id: income, type: int, private: true}
  - {id: seen_at, type: time}
  - {id: usage, type: number}
  - {id: language, type: string}
";

pub(super) fn diagnostics_for(source: &str) -> Vec<String> {
    let files = [("tags.yaml".to_owned(), TAGS.to_owned()), ("offers.yaml".to_owned(), source.to_owned())];
    match compile(&files, &Dictionary::default()) {
        Ok(compiled) => compiled.warnings.iter().map(ToString::to_string).collect(),
        Err(diagnostics) => diagnostics.iter().map(ToString::to_string).collect(),
    }
}

/// Asserts that a diagnostic starts with `expected`, or that there are none if it is empty. The first offer is on line 2.
fn check(source: &str, expected: &str) {
    let diagnostics = diagnostics_for(source);
    match expected {
        "" => assert!(diagnostics.is_empty(), "{source}\n{diagnostics:#?}"),
        _ => assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.starts_with(expected)),
            "{source}\nnot {expected}\n{diagnostics:#?}"
        ),
    }
}

fn offers(lines: &[&str]) -> String {
    let line = |line: &&str| format!("  - {{kind: info, value: {{clv: 1}}, {line}}}\n");
    format!("offers:\n{}", lines.iter().map(line).collect::<String>())
}

#[test]
fn cyclic_and_contradictory_relations_are_rejected() {
    check(&offers(&["id: a, requires: [b]", "id: b, follows: [c]", "id: c, components: [d]", "id: d"]), "");
    check(
        &offers(&["id: a, requires: [b]", "id: b, follows: [c]", "id: c, components: [a]"]),
        "offers.yaml:4: offer c: relations form a cycle: a -> b -> c -> a; remove one of them",
    );
    check(&offers(&["id: a, requires: [a]"]), "offers.yaml:2: offer a: relations form a cycle: a -> a;");
    check(
        &offers(&["id: z, follows: [b]", "id: b, requires: [c]", "id: c, requires: [b]"]),
        "offers.yaml:4: offer c: relations form a cycle: b -> c -> b;",
    );
    check(
        &offers(&["id: a, requires: [b], excludes: [b]"]),
        "offers.yaml:2: offer a requires and excludes b;",
    );
    check(
        &offers(&["id: a, components: [b], excludes: [b]"]),
        "offers.yaml:2: offer a holds and excludes b;",
    );
    check(&offers(&["id: a, excludes: [a]"]), "offers.yaml:2: offer a excludes itself;");
    check(&offers(&["id: a, excludes: [b]", "id: b, excludes: [a]"]), "");
    check(
        &offers(&["id: insurance, follows: [phonee]", "id: phone"]),
        "offers.yaml:2: warning: offer insurance: no offer is named phonee; it counts as a product; did you mean phone?",
    );
    check(&offers(&["id: insurance, follows: [anything-else]"]), "");
}

#[test]
fn a_long_relation_chain_does_not_overflow_the_stack() {
    let chain: String = (0..3_000)
        .map(|n| format!("  - {{id: o{n}, kind: info, value: {{clv: 1}}, requires: [o{}]}}\n", n + 1))
        .collect();
    check(&format!("offers:\n{chain}  - {{id: o3000, kind: info, value: {{clv: 1}}}}\n"), "");
    let cycle_diagnostics =
        diagnostics_for(&format!("offers:\n{chain}  - {{id: o3000, value: {{clv: 1}}, requires: [o0]}}\n"));
    assert!(cycle_diagnostics[0].contains("relations form a cycle"), "{}", &cycle_diagnostics[0][..200]);
}

#[test]
fn places_hours_and_triggers_are_validated() {
    let shop = "id: a, place: {lat: 52.5, lon: 13.4, within_m: 500, zone: Europe/Berlin}";
    check(&offers(&[&format!("{shop}, hours: [{{days: [mon], local: [\"10:00-20:00\"]}}]")]), "");
    check(
        &offers(&["id: a, place: {lat: 95, lon: 13, within_m: 1}"]),
        "offers.yaml:2: lat of offer a is 95;",
    );
    check(&offers(&["id: a, place: {lat: 5, lon: 13}"]), "offers.yaml:2: place of offer a lacks within_m;");
    check(
        &offers(&["id: a, place: {lat: 5, lon: 13, within_m: 1, zone: Europe/Berlinn}"]),
        "offers.yaml:2: offer a: unknown time zone Europe/Berlinn;",
    );
    check(&offers(&["id: a, hours: [{days: [mon]}]"]), "offers.yaml:2: offer a, hours specify no time;");
    check(
        &offers(&["id: a, hours: [{days: [monday], local: [\"10-20\"]}]"]),
        "offers.yaml:2: offer a, hours: `10-20` is not a time of day;",
    );
    check(&offers(&["id: a, trigger: {at: t.seen_at, lives: 30m}"]), "");
    check(
        &offers(&["id: a, trigger: {at: t.age, lives: 30m}"]),
        "offers.yaml:2: offer a, trigger: tag age is int",
    );
    check(
        &offers(&["id: a, trigger: {at: t.seen, lives: 30m}"]),
        "offers.yaml:2: offer a, trigger: unknown tag seen;",
    );
    check(
        &offers(&["id: a, trigger: {at: soon, lives: 30m}"]),
        "offers.yaml:2: offer a, trigger: soon is neither a tag",
    );
    check(
        &offers(&["id: a, trigger: {at: c.x, lives: long}"]),
        "offers.yaml:2: offer a, trigger: long is not a dur",
    );
}

#[test]
fn volumes_need_a_satisfiable_rule() {
    let plan = offers(&["id: a, family: plans, volume: 4096"]);
    check(&format!("{plan}fit: [{{family: plans, usage: t.usage}}]\n"), "");
    check(
        &format!("{plan}fit: [{{family: planz, usage: t.usage}}]\n"),
        "offers.yaml:3: fit rule: no offer with a volume has the family planz; did you mean plans?",
    );
    check(
        &format!("{plan}fit: [{{usage: t.usag}}]\n"),
        "offers.yaml:3: fit rule, usage: unknown tag t.usag;",
    );
    check(
        &format!("{plan}fit: [{{usage: t.usage, min: 2}}]\n"),
        "offers.yaml:3: fit rule: min 2 is above max 1.5;",
    );
    check(&offers(&["id: a, volume: -1"]), "offers.yaml:2: volume of offer a is -1;");
}

#[test]
fn partner_offer_reads_only_permitted_tags() {
    let partners = "partners: [{id: cafe, tags: [age], audience_min: 500}]\n";
    let with_partners = |line: &str| format!("{}{partners}", offers(&[line]));
    let owned = "id: a, owner: \"partner:cafe\"";
    check(&with_partners(&format!("{owned}, rules: {{eligible: \"t.age > 3\"}}, partner_pays: 2")), "");
    let expected_error = |field: &str, tag: &str| {
        format!(
            "offers.yaml:2: offer a, {field}: partner cafe may not read tag {tag}; remove it, or add it to the tags of partner cafe"
        )
    };
    for (line, field, tag) in [
        ("rules: {eligible: \"t.income > 3\"}", "eligible", "income"),
        ("rules: {applicable: \"has(t.usage)\"}", "applicable", "usage"),
        ("rules: {suitable: \"t.age > 3 && t.usage > 3\"}", "suitable", "usage"),
        ("affinity: [{tag: usage, weight: 1, center: 1, scale: 1}]", "affinity", "usage"),
        ("content: {app: {texts: [\"{{ t.usage }} MB\"]}}", "content", "usage"),
        ("variants: [{language: de, content: {app: {t: \"{{ t.usage }} MB\"}}}]", "content", "usage"),
        ("trigger: {at: t.seen_at, lives: 1h}", "trigger", "seen_at"),
    ] {
        check(&with_partners(&format!("{owned}, {line}")), &expected_error(field, tag));
    }
    let other_kpi = "offers:\n  - {id: a, owner: \"partner:cafe\", value: {clv: 1, cash: t.usage}}\n";
    check(&format!("{other_kpi}{partners}"), &expected_error("value", "usage"));
    check(
        &with_partners("id: a, owner: \"partner:caffe\""),
        "offers.yaml:2: offer a: unknown partner caffe; did you mean cafe?",
    );
    check(
        &with_partners("id: a, partner_pays: 2"),
        "offers.yaml:2: offer a is not a partner offer, but has partner_pays;",
    );
    check(&offers(&["id: a, audience_min: -3"]), "offers.yaml:2: audience_min of offer a is -3;");
    // Without a `partners` section, partner offers may read any tag.
    check(&offers(&["id: a, owner: \"partner:cafe\", rules: {eligible: \"t.income > 3\"}"]), "");
}

#[test]
fn content_uses_no_private_tag_and_is_selected_by_text() {
    let valid_languages = "languages: {tag: language, words: {de: {why_this: \"Darum:\", yes: ja}}}\n";
    check(&format!("{}{valid_languages}", offers(&["id: a, variants: [{language: de, title: Daten}]"])), "");
    check(
        &offers(&["id: a, variants: [{language: de, content: {app: {t: \"{{ t.income }}\"}}}]"]),
        "offers.yaml:2: offer a, variant, content of app: tag income is private;",
    );
    check(&offers(&["id: a, variants: [{title: Daten}]"]), "offers.yaml:2: offer a: a variant names neither");
    check(
        &format!("{}languages: {{tag: age}}\n", offers(&["id: a"])),
        "offers.yaml:3: languages: tag age is int",
    );
    check(
        &format!("{}languages: {{words: {{de: {{jes: ja}}}}}}\n", offers(&["id: a"])),
        "offers.yaml:3: de in words of languages has an unknown key jes; did you mean yes?",
    );
    let tags =
        |reason: &str| format!("tags: [{{id: mb, type: int, reason: \"{reason}\"}}]\n{}", offers(&["id: a"]));
    check(&tags("you use {{ value }} MB"), "");
    check(
        &tags("you use {{ t.income }} MB"),
        "offers.yaml:1: the reason of tag mb must contain {{ value }} and no other placeholder;",
    );
    check(
        &tags("you use much"),
        "offers.yaml:1: the reason of tag mb must contain {{ value }} and no other placeholder;",
    );
}

#[test]
fn invalid_smpp_and_smtp_keys_are_reported() {
    let smpp = "kind: smpp, host: smsc.example, system_id: rapport, sender: 1234";
    let smtp = "kind: smtp, host: relay.example, from: \"Telco <news@telco.example>\"";
    let cases = [
        (format!("{smpp}, tls: true, binds: 2, tlvs: {{0x1400: 1101}}}}, mail: {{{smtp}, tls: implicit"), ""),
        ("kind: smpp, host: \"smsc:2775\"".to_owned(), "channel sms: host is \"smsc:2775\""),
        ("kind: smpp, host: smsc".to_owned(), "channel sms lacks system_id"),
        (smpp.replace("1234", "A name too long"), "channel sms: sender is"),
        (
            format!(
                "{smpp}, bind: separate, permanent_statuses: [0x410, '1041'], validity: none}}, mail: {{{smtp}"
            ),
            "",
        ),
        (format!("{smpp}, permanent_statuses: [barred]"), "give error statuses such as 0x410"),
        (format!("{smpp}, failover_port: 2776"), "channel sms lacks failover_host"),
        (format!("{smpp}, source_ton: 7"), "source_ton"),
        (
            "kind: http, url: 'https://a.example', replies: {address: all.0.from, text: all.0.text}"
                .to_owned(),
            "names only the first item of all",
        ),
        (format!("{smpp}, binds: 3, rate: 2"), "give a number from 1 to 2"),
        (format!("{smpp}, tlvs: {{entity: x}}"), "entity in tlvs is not a valid optional parameter"),
        (format!("{smpp}, from: a@b.example"), "channel sms of kind smpp has no from"),
        (format!("{smpp}}}, notices: {{{smpp}, binds: 2"), "channels notices and sms share an SMPP account"),
        (format!("{smtp}, tls: true"), "tls of channel sms"),
        (smtp.replace('@', " at "), "channel sms: from is"),
        ("kind: file, path: sms, host: smsc".to_owned(), "channel sms of kind file has no host"),
    ];
    let offer = offers(&["id: a, content: {sms: {text: A}, mail: {text: '{{ unsubscribe_url }}'}}"]);
    for (keys, expected) in cases {
        let diagnostics = diagnostics_for(&format!("{offer}channels: {{sms: {{{keys}}}}}")).join("\n");
        assert!(
            diagnostics.contains(expected) && diagnostics.is_empty() == expected.is_empty(),
            "{keys}\n{diagnostics}"
        );
    }
}

#[test]
fn a_url_needs_a_valid_host_and_port() {
    let is_reported = |url: &str| {
        let source = format!("channels: {{sms: {{kind: webhook, url: '{url}'}}}}");
        diagnostics_for(&source).iter().any(|diagnostic| diagnostic.contains("url is not valid"))
    };
    assert_eq!(
        ["https://", "https:///send", "http://a.example:99999/", "http://a b.example/"].map(is_reported),
        [true; 4]
    );
    assert_eq!(["https://a.example?b=c", "http://[::1]:8080/send"].map(is_reported), [false; 2]);
}

mod slow {
    use super::*;

    #[test]
    fn invalid_numbers_are_rejected_with_their_line() {
        let check = |line: &str, expected: &str| {
            let diagnostics =
                diagnostics_for(&format!("offers:\n  - {{id: a, value: {{clv: 1}}, {line}}}\n"));
            assert!(
                diagnostics.iter().any(|diagnostic| diagnostic.starts_with(expected)),
                "{line}: {diagnostics:#?}"
            );
        };
        check("lever: .nan", "offers.yaml:2: lever of offer a is out of range");
        check("lever: .inf", "offers.yaml:2: lever of offer a is out of range");
        check("price: 1e999", "offers.yaml:2: price of offer a is");
        check(
            "affinity: [{tag: age, weight: .nan, center: 1, scale: 1}]",
            "offers.yaml:2: weight of an affinity",
        );
        check(
            "affinity: [{tag: age, weight: 1, center: -.inf, scale: 1}]",
            "offers.yaml:2: center of an affinity",
        );
        check("prior: {default: .nan}", "offers.yaml:2: default of offer a is out of range");
        let formula = |formula: &str, expected: &str| {
            let text = format!("offers:\n  - id: a\n    value: {{clv: 1, cash: \"{formula}\"}}\n");
            let diagnostics = diagnostics_for(&text);
            assert!(
                diagnostics.iter().any(|diagnostic| diagnostic.starts_with(expected)),
                "{formula}: {diagnostics:#?}"
            );
        };
        formula("3 / 0", "offers.yaml:3: offer a, value in cash: a division by zero;");
        formula("3 / (2 - 2)", "offers.yaml:3: offer a, value in cash: a division by zero;");
        formula("t.age / (0 * 5)", "offers.yaml:3: offer a, value in cash: a division by zero;");
        formula("1e308 * 10", "offers.yaml:3: offer a, value in cash: a number is out of range;");
        formula(
            "-(1e200 * 1e200) + t.age",
            "offers.yaml:3: offer a, value in cash: a number is out of range;",
        );
        let long = format!(
            "offers:\n  - id: a\n    value: {{clv: 1}}\n    rules: {{eligible: \"{}\"}}\n",
            "t.age > 1 || ".repeat(900_000) + "true"
        );
        assert!(long.len() > 10 << 20);
        let diagnostics = diagnostics_for(&long);
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.starts_with("offers.yaml:4: offer a, eligible:")),
            "{:?}",
            diagnostics.len()
        );
        assert!(
            diagnostics.iter().all(|diagnostic| diagnostic.len() < 1_000),
            "a diagnostic does not echo megabytes of source"
        );
    }
}
