//! Filters, conditions, languages and layouts in texts, and how large contents are stored.

use crate::fixture::{Subject, playbook_of, request, stored_playbook};
use compiler::compile::{compile, compile_stored};
use engine::effects::logged_decision::LoggedDecision;
use engine::rendering::large_content::expand;
use engine::rendering::plain_text::with_plain_text;
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::{Dictionary, Value};
use std::sync::Arc;

const BASE: &str = "
tenant: {zone: Europe/Berlin, currency: EUR, zone_tag: zone}
languages: {tag: language}
tags: [{id: zone, type: string}, {id: language, type: string}, {id: name, type: string}, {id: end, type: time},
       {id: gb, type: number}, {id: debt, type: bool, private: true}]
channels: {email: {kind: file, path: email.ndjson}}
";

fn source(content: &str, keys: &str) -> String {
    format!(
        "{BASE}offers: [{{id: a, title: A, price: 1234.5, value: {{clv: 1}}, content: {{email: {content}}}{keys}}}]\n"
    )
}

fn text(template: &str) -> String {
    format!("{{text: {template:?}}}")
}

fn customer(source: &str, tags: &[(&str, &str)]) -> Subject {
    with_tags(Subject::consenting(playbook_of(source)), tags)
}

fn with_tags(mut subject: Subject, tags: &[(&str, &str)]) -> Subject {
    for (tag, value) in tags {
        subject.tag(tag, value.parse().map_or_else(|_| Value::Text((*value).to_owned()), Value::Number));
    }
    subject
}

/// Empty if nothing is sent.
fn sent(mut subject: Subject, field: &str) -> String {
    let content = subject.decide("email", Direction::Outbound).items.pop().map(|item| item.content);
    with_plain_text(content.unwrap_or_default())
        .at(field)
        .and_then(Value::as_text)
        .unwrap_or_default()
        .to_owned()
}

#[test]
fn times_are_local_and_dates_name_their_day_in_every_zone() {
    let source = source(&text("{{ t.end }} {{ t.end | date: '%-d' }} {{ t.end | date: '%H:%M' }}"), "");
    let local = |zone: &str, at: &str| sent(customer(&source, &[("zone", zone), ("end", at)]), "text");
    let cases = [
        ("Europe/Berlin", "2027-01-30T22:59:59Z", "2027-01-30 30 23:59"),
        ("Europe/Berlin", "2027-01-30T23:00:01Z", "2027-01-31 31 00:00"),
        ("Europe/Berlin", "2027-03-28T00:59:00Z", "2027-03-28 28 01:59"),
        ("Europe/Berlin", "2027-03-28T01:00:00Z", "2027-03-28 28 03:00"),
        ("America/New_York", "2027-11-07T03:59:00Z", "2027-11-06 6 23:59"),
        ("America/New_York", "2027-11-07T05:30:00Z", "2027-11-07 7 01:30"),
        ("America/New_York", "2027-11-07T06:30:00Z", "2027-11-07 7 01:30"),
        ("America/Santiago", "2025-09-07T03:59:00Z", "2025-09-06 6 23:59"),
        ("America/Santiago", "2025-09-07T04:00:00Z", "2025-09-07 7 01:00"),
        ("Asia/Kolkata", "2026-12-31T18:29:00Z", "2026-12-31 31 23:59"),
        ("Asia/Kolkata", "2026-12-31T18:30:00Z", "2027-01-01 1 00:00"),
        ("Pacific/Auckland", "2027-04-03T11:00:00Z", "2027-04-04 4 00:00"),
        ("Pacific/Auckland", "2027-04-04T11:00:00Z", "2027-04-04 4 23:00"),
        ("unknown", "2027-07-30T22:30:00Z", "2027-07-31 31 00:30"),
    ];
    for (zone, at, expected) in cases {
        assert_eq!(local(zone, at), expected, "{at} in {zone}");
        for date in ["2027-01-31T00:00:00Z", "2027-01-31T00:00:00+01:00"] {
            assert_eq!(&local(zone, date)[..13], "2027-01-31 31", "{date} in {zone}");
        }
    }
}

#[test]
fn filters_format_for_the_language_of_the_text() {
    let content =
        text("{{ price | money }}; {{ t.gb | round: 1 }}; {{ t.end | date }}; {{ t.end | date: '%B' }}");
    let check = |spoken: &str, currency: &str, languages: &str, expected: &str| {
        let variants = ["de", "fr", "es", "pt", "pl", "tr", "ja", "nl", "xx"]
            .map(|language| format!("{{language: {language}, content: {{email: {content}}}}}"));
        let source = source(&content, &format!(", variants: [{}]", variants.join(", ")));
        let source = source.replace("EUR", currency).replace("{tag:", &format!("{{{languages} tag:"));
        let tags = [("language", spoken), ("gb", "1234567.26"), ("end", "2027-01-31T12:00:00Z")];
        assert_eq!(sent(customer(&source, &tags), "text"), expected, "{spoken}");
    };
    check("en-US", "USD", "", "$1,234.50; 1,234,567.3; 01/31/2027; January");
    check("en_gb", "KWD", "", "KWD 1,234.500; 1,234,567.3; 31/01/2027; January");
    check("en-IN", "INR", "", "₹1,234.50; 12,34,567.3; 31/01/2027; January");
    check("de_DE", "EUR", "", "1.234,50 €; 1.234.567,3; 31.01.2027; Januar");
    check("de-CH", "CHF", "", "CHF 1'234.50; 1'234'567.3; 31.01.2027; Januar");
    check("FR", "EUR", "", "1 234,50 €; 1 234 567,3; 31/01/2027; janvier");
    check("es", "EUR", "", "1234,50 €; 1.234.567,3; 31/01/2027; enero");
    check("pt-BR", "BRL", "", "R$ 1.234,50; 1.234.567,3; 31/01/2027; janeiro");
    check("pl", "PLN", "", "1234,50 zł; 1 234 567,3; 31.01.2027; stycznia");
    check("tr", "TRY", "", "₺1.234,50; 1.234.567,3; 31.01.2027; Ocak");
    check("ja", "JPY", "", "￥1,235; 1,234,567.3; 2027/01/31; 1月");
    check("nl", "EUR", "", "€ 1.234,50; 1.234.567,3; 31-01-2027; januari");
    check("xx", "EUR", "", "€1,234.50; 1,234,567.3; 2027-01-31; January");
    // There is no Italian text.
    check("it", "EUR", "", "€1,234.50; 1,234,567.3; Jan 31, 2027; January");
    check("it", "EUR", "default: de,", "1.234,50 €; 1.234.567,3; 31.01.2027; Januar");
    let words = "words: {de: {thousands: _, money: '# Euro', date: '%a %-d.'}},";
    check("DE", "EUR", words, "1_234,50 Euro; 1_234_567,3; So 31.; Januar");
}

#[test]
fn filters_and_conditions_render_as_in_liquid() {
    let check = |template: &str, expected: &str| {
        let tags = [
            ("name", "ÄNN & co"),
            ("gb", "2.5"),
            ("zone", " "),
            ("language", engine::rendering::links::UNSIGNED_LINK),
        ];
        assert_eq!(sent(customer(&source(&text(template), ""), &tags), "text"), expected, "{template}");
    };
    check("{{ price }} {{ t.gb }} {{ t.gb | round }} {{ t.gb | round | money }}", "1,234.50 2.5 3 €3.00");
    check(
        "{{ t.name | upcase }}/{{ t.name | downcase }}/{{ t.name | capitalize }}",
        "ÄNN & CO/änn & co/Änn & co",
    );
    check("{{ t.zone | default: \"it's\" | upcase }} {{ t.zone | upcase | default: 'x' }}", "IT'S x");
    check("{{ t.end | date | default: 'soon' }} {{ t.end | default: 'soon' | date }}", "soon soon");
    check("Hi {{ t.zone }}", "");
    // A tag can't place the unsubscribe link.
    check("See {{ t.language }}", "");
    check("{% if has(t.end) %}{{ t.end }}{% elsif t.gb < 3 %}few{% else %}many{% endif %}", "few");
    check("{% if t.gb > 3 %}many{% endif %}", "");
    check(
        "<a href='{% if t.gb > 1 %}/{{ t.name }}'>{{ t.name }}{% endif %}</a>",
        "<a href='/%C3%84NN%20%26%20co'>ÄNN &amp; co</a>",
    );
}

#[test]
fn liquid_blocks_and_operators_are_rendered() {
    for (template, expected) in [
        ("{% unless t.gb > 2 %}a{% else %}b{% endunless %}", "b"),
        ("{% unless t.language == 'de' %}a{% endunless %}", "a"),
        ("a{% comment %}{{ t.end }}{% if t.gb %}b{% endif %}{% endcomment %}", "a"),
        ("{% if t.end %}a{% elsif t.name %}b{% endif %}", "b"),
        ("{% if t.end or t.name == 'this and that' %}a{% endif %}", "a"),
        ("{% if t.gb > 9 and t.end or t.name %}a{% else %}b{% endif %}", "b"),
        (
            "{% if t.language == blank and t.name != blank and t.gb != blank and t.end == nil %}a{% endif %}",
            "a",
        ),
    ] {
        let ann = customer(&source(&text(template), ""), &[("name", "this and that"), ("gb", "2.5")]);
        assert_eq!(sent(ann, "text"), expected, "{template}");
    }
    let mail =
        r#"{layout: builtin, subject: S, blocks: [{text: "a{% unless t.name == 'Ann' %}b{% endunless %}"}]}"#;
    assert_eq!(sent(customer(&source(mail, ", purpose: service"), &[("name", "Ann")]), "text"), "a");
    let empty = source(&text("{% if t.name == blank %}a{% endif %}"), "");
    assert_eq!(sent(customer(&empty, &[("name", "")]), "text"), "a");
}

#[test]
fn numbers_are_plain_in_links_and_local_elsewhere() {
    let content = text(
        "N MB, https://a.example/?account=N a.example/N *123*N# {{ t.gb | digits }} {{ price | digits }}"
            .replace('N', "{{ t.gb }}")
            .as_str(),
    );
    let source = source(&content, &format!(", variants: [{{language: de, content: {{email: {content}}}}}]"));
    for (key, language, volume) in
        [("separators: english, ", "de", "1,500"), ("", "de", "1.500"), ("", "fr", "1,500")]
    {
        let source = source.replace("languages: {", &format!("languages: {{{key}"));
        let ann = customer(&source, &[("language", language), ("gb", "1500")]);
        assert_eq!(
            sent(ann, "text"),
            format!("{volume} MB, https://a.example/?account=1500 a.example/1500 *123*1500# 1500 1234.50")
        );
    }
}

#[test]
fn money_follows_the_region_and_the_currency() {
    for (language, currency, amount, expected) in [
        ("en", "IQD", "25000", "IQD 25,000"),
        ("en-PK", "PKR", "2.39", "Rs 2.39"),
        ("es-PE", "PEN", "25000.5", "S/ 25,000.50"),
        ("de-AT", "EUR", "25000.5", "€ 25.000,50"),
        ("id", "IDR", "25000", "Rp 25.000"),
        ("lt", "EUR", "25000.5", "25 000,50 €"),
    ] {
        let source = source(&text("{{ t.gb | money }}"), "")
            .replace("EUR", currency)
            .replace("{tag:", &format!("{{default: {language}, tag:"));
        assert_eq!(sent(customer(&source, &[("gb", amount)]), "text"), expected);
    }
}

#[test]
fn small_amounts_keep_their_digits_and_computed_ones_are_rounded() {
    for (currency, amount, expected) in [
        ("EUR", 0.002, "€0.002 0.002"),
        ("EUR", -0.0149, "-€0.0149 -0.0149"),
        ("EUR", 0.000_002, "€0.000002 0.000002"),
        ("EUR", 0.05, "€0.05 0.05"),
        ("EUR", 0.228, "€0.228 0.228"),
        ("EUR", 0.0, "€0.00 0"),
        ("EUR", 19.99 * 0.85, "€16.99 16.99"),
        ("EUR", 0.99 * 0.85, "€0.84 0.84"),
        ("EUR", 0.015 * 1.19, "€0.01785 0.01785"),
        ("EUR", 1.0 / 30.0, "€0.03333 0.03333"),
        ("EUR", 0.099_999_9, "€0.10 0.1"),
        ("EUR", 0.1 + 0.2, "€0.30 0.3"),
        ("EUR", 0.3 - 0.1 - 0.2, "€0.00 0"),
        ("JPY", 0.5, "¥0.5 0.5"),
        ("JPY", 999.0 * 0.85, "¥849 849.15"),
    ] {
        let source = source(&text("{{ t.gb | money }} {{ t.gb }}"), "").replace("EUR", currency);
        assert_eq!(sent(customer(&source, &[("gb", &amount.to_string())]), "text"), expected, "{amount}");
    }
}

#[test]
fn a_small_price_of_revision_2_replays_rounded() {
    let mut ann =
        customer(&source(&text("{{ price }} {{ price | money }}"), "").replace("1234.5", "0.002"), &[]);
    ann.decide("email", Direction::Outbound);
    let mut logged = ann.logged.remove(0);
    for (revision, expected) in [(2, "0.00 €0.00"), (3, "0.002 €0.002")] {
        logged.revision = revision;
        let replayed = logged.replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("replayed");
        assert_eq!(replayed.items[0].content.at("text").and_then(Value::as_text), Some(expected));
    }
}

#[test]
fn a_text_of_revision_1_replays_unchanged() {
    let template = "https://a.example/{{ t.gb }} {{ t.gb | money }} {% unless t.gb > 1 %}x{% endunless %}.";
    let mut ann = customer(&source(&text(template), "").replace("EUR", "IQD"), &[("gb", "1500")]);
    ann.decide("email", Direction::Outbound);
    let mut logged = ann.logged.remove(0);
    for (revision, expected) in [
        (1, "https://a.example/1%2C500 IQD 1,500.000 {% unless t.gb > 1 %}x{% endunless %}."),
        (2, "https://a.example/1500 IQD 1,500 ."),
    ] {
        logged.revision = revision;
        let replayed = logged.replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("replayed");
        assert_eq!(replayed.items[0].content.at("text").and_then(Value::as_text), Some(expected));
    }
}

#[test]
fn tags_that_would_be_sent_as_source_are_refused_unless_stored() {
    for template in [
        "{% assign a = 1 %}",
        "{% unless c.channel == 'emial' %}a{% endunless %}",
        "{% unless user.vip %}a{% endunless %}",
        "{% comment %}a",
        "{% if t.gb }",
    ] {
        let source = source(&text(template), "");
        stored_playbook(&source, 1);
        assert!(compile(&[("p.yaml".to_owned(), source)], &Dictionary::default()).is_err(), "{template}");
    }
}

#[test]
fn unless_on_a_restricted_tag_stays_literal_in_edition_1() {
    let template = "a{% unless t.gb > 1 %}b{% endunless %}";
    let by_purpose = source(&text(template), "")
        .replace("type: number", "type: number, basis: contract, purposes: [service]");
    let by_partner =
        source(&text(template), ", owner: 'partner:cafe'") + "partners: [{id: cafe, tags: [name]}]\n";
    for (restricted, permitted) in [
        (&by_purpose, by_purpose.replace("[service]", "[marketing]")),
        (&by_partner, by_partner.replace("[name]", "[gb]")),
    ] {
        for volume in ["0.5", "2.5"] {
            let ann = with_tags(Subject::consenting(stored_playbook(restricted, 1)), &[("gb", volume)]);
            assert_eq!(sent(ann, "text"), template);
        }
        assert_eq!(sent(customer(&permitted, &[("gb", "2.5")]), "text"), "a");
        let files = |text: String| [("p.yaml".to_owned(), text)];
        assert!(compile_stored(&files(restricted.to_owned()), &Dictionary::default()).is_ok());
        for refused in [restricted.clone(), restricted.replace("unless", "if")] {
            assert!(compile(&files(refused), &Dictionary::default()).is_err());
        }
    }
}

#[test]
fn a_condition_reads_no_tag_without_consent_to_profiling() {
    let mut ann =
        customer(&source(&text("{% if t.gb > 1 %}heavy{% else %}any{% endif %}"), ""), &[("gb", "2")]);
    ann.wait(1_000);
    ann.consent("profiling", "any", ConsentState::Withdrawn);
    assert_eq!(sent(ann, "text"), "any");
}

#[test]
fn invalid_templates_and_mails_are_reported() {
    let check = |source: String, expected: &str| {
        let compiled = compile(&[("p.yaml".to_owned(), source)], &Dictionary::default());
        let found = compiled.map_or_else(|errors| errors, |compiled| compiled.warnings);
        assert!(
            found.iter().any(|diagnostic| diagnostic.message.contains(expected)),
            "{expected}: {found:?}"
        );
    };
    for (template, expected) in [
        ("{% if t.debt %}a{% endif %}", "tag debt is private"),
        ("{% if t.gb > 1 %}a{% else %}b{% else %}c{% endif %}", "not balanced"),
        ("{% for a in b %}", "unknown {% %} tag"),
        ("{% if t.gb > 9 %}a{% elsif {{ t.gb }} > 1 %}b{% endif %}", "{% elsif %} tag with {{ }} inside"),
        ("{{ t.gb | date }}", "does not fit"),
        ("Leave: *|UNSUB|*", "*|UNSUB|* looks like"),
        ("Hi %%FirstName%%", "merge tag"),
        ("{% if t.name != 'Gold' %}a{% endif %}", "where t.name is missing"),
        ("{{ t.end | date: '%999d' }}", "not a valid filter"),
    ] {
        check(source(&text(template), ""), expected);
    }
    let of_partner = source(&text("{% if t.gb > 1 %}a{% endif %}"), ", owner: 'partner:p'");
    check(of_partner + "partners: [{id: p, tags: [name]}]", "gb");
    check(source("{subject: S, html: Hi}", ""), "no unsubscribe link");
    check(source("{text: a}", ", variants: [{language: german, title: B}]"), "language german is not known");
    check(source("{$template: [a]}", ""), "reserved");
    check(source("{layout: builtin, subject: S, blocks: [{text: a}, {button: b}]}", ""), "block 2");
    check(
        source("{layout: brnd, subject: S, html: a}", "") + "layouts: [{id: brand}]",
        "unknown layout brnd",
    );
    check(source("{text: a}", "") + "layouts: [{id: brand, html: a}]", "no place for the content");
    check(source("{text: a}", "") + "layouts: [{id: brand, color: '#0a5;'}]", "is not a color");
    check(by_smtp("{email: {title: T, text: a}}", ""), "no unsubscribe link");
    check(by_smtp("{default: {title: T, text: a}}", ""), "no unsubscribe link");
    check(by_smtp("{}", ""), "sends only its title");
    check(by_smtp("{}", ", layout: brnd"), "unknown layout brnd");
    let translated = source("{text: a}", ", variants: [{language: de, title: B}]");
    check(translated.replace("languages: {tag: language}", ""), "no tag holds a customer's language");
    for (key, expected) in [
        ("country: Germany", "country Germany is not known"),
        ("links_url: go.example", "not an address"),
        ("phone_tag: end", "can't hold an address"),
    ] {
        check(source("{text: a}", "").replace("zone_tag: zone", key), expected);
    }
}

/// An offer with these contents, and an SMTP channel with these further keys.
fn by_smtp(contents: &str, channel_keys: &str) -> String {
    let channel = format!("kind: smtp, host: relay.example, from: a@b.example{channel_keys}");
    source("CONTENT", "")
        .replace("{email: CONTENT}", contents)
        .replace("kind: file, path: email.ndjson", &channel)
}

#[test]
fn a_channels_layout_frames_default_contents_in_each_language() {
    let contents = "{default: {title: Hello, text: a < b}}, kind: info, variants: [{language: de, title: Hallo, content: {default: {text: c}}}]";
    let framed = by_smtp(contents, ", layout: brand") + "layouts: [{id: brand, footer: Telco Ltd}]";
    assert_eq!(
        compile(&[("p.yaml".to_owned(), framed.clone())], &Dictionary::default()).unwrap().warnings,
        []
    );
    for (language, subject, body, label) in
        [("en", "Hello", "a &lt; b", "Unsubscribe"), ("de", "Hallo", ">c<", "Abmelden")]
    {
        let field = |name: &str| sent(customer(&framed, &[("language", language)]), name);
        assert_eq!(field("subject"), subject);
        assert!(
            [body, label, "Telco Ltd"].iter().all(|part| field("html").contains(part)),
            "{}",
            field("html")
        );
    }
    assert_eq!(
        sent(customer(&by_smtp(contents, ""), &[]), "html"),
        "",
        "a channel without a layout sends what it did"
    );
}

#[test]
fn blocks_have_bold_text_links_and_the_layouts_color() {
    let html = |block: &str, layout_keys: &str| {
        let source = source(&format!("{{layout: brand, subject: S, blocks: [{block}]}}"), "");
        sent(
            customer(
                &format!("{source}layouts: [{{id: brand{layout_keys}}}]"),
                &[("name", "**[a](https://b.example)**")],
            ),
            "html",
        )
    };
    for (text, expected) in [
        ("a **b** <c> **d", "a <strong>b</strong> &lt;c&gt; **d"),
        (
            "[1] [**go**](https://a.example/?b&c).",
            r#"[1] <a href="https://a.example/?b&amp;c"><strong>go</strong></a>."#,
        ),
        ("[out]({{ unsubscribe_url }})", r#"<a href="https://example.invalid/unsubscribe">out</a>"#),
        ("[a](javascript:b) [c](https://d e) [f](", "[a](javascript:b) [c](https://d e) [f]("),
        ("**{{ t.name | default: '**' }}**", "<strong>**[a](https://b.example)**</strong>"),
    ] {
        let html = html(&format!("{{rich_text: {text:?}}}"), "");
        assert!(html.contains(&format!(">{expected}</p>")), "{text}: {html}");
    }
    assert!(html("{text: '**a**'}", "").contains(">**a**</p>"));
    for (keys, background, label) in [
        ("", "1d4ed8", "ffffff"),
        (", color: '#0a5'", "00aa55", "ffffff"),
        (", color: '#FFDD00'", "ffdd00", "000000"),
    ] {
        let html = html("{button: Go, link: 'https://a.example'}", keys);
        assert!(
            html.contains(&format!("bgcolor=\"#{background}\" style=\"border"))
                && html.contains(&format!("color:#{label};")),
            "{html}"
        );
    }
}

#[test]
fn a_stored_text_with_invalid_conditions_stays_literal() {
    for template in ["5{% off", "{% if user.vip %}a{% endif %}", "{% if t.debt %}a{% endif %}", "{% endif %}"]
    {
        let files = [("p.yaml".to_owned(), source(&text(template), ""))];
        let playbook = compile_stored(&files, &Dictionary::default()).expect("it loads").playbook;
        assert_eq!(sent(Subject::consenting(Arc::new(playbook)), "text"), template);
    }
}

#[test]
fn a_mail_of_blocks_has_a_frame_and_a_plain_text_part() {
    let mail = r#"{layout: brand, subject: S, preheader: Hidden, blocks: [{heading: "Hi {{ t.name | default: 'you' }}"},
        {image: "https://a.example/i.png", alt: Phone}, {text: "1 < 2\n{% if t.gb < 3 %}few{% endif %}"},
        {button: Go, link: "https://a.example/?a=1&n={{ t.name }}"}]}"#;
    let part = |keys: &str, field: &str| {
        let source = source(mail, keys) + "layouts: [{id: brand, footer: Acme & Co}]";
        sent(customer(&source, &[("name", "<b>"), ("gb", "2")]), field)
    };
    let body = "Hi <b>\n\nPhone\n\n1 < 2\nfew\n\nGo ( https://a.example/?a=1&n=%3Cb%3E )\n\nAcme & Co";
    assert_eq!(part("", "text"), format!("{body}\n\nUnsubscribe ( https://example.invalid/unsubscribe )"));
    assert_eq!(part(", purpose: service", "text"), body);
    let html = part("", "html");
    assert!(html.contains("Hi &lt;b&gt;</h1>") && html.contains(">Hidden</div>"), "{html}");
}

#[test]
fn a_60_kb_mail_stores_less_than_1_kb_more_per_recipient() {
    let stored_bytes = |rows: usize| {
        let row = |number| {
            format!("<p>{number} for {{{{ t.name }}}}{{% if t.gb > 1 %}} {}{{% endif %}}</p>", "x".repeat(90))
        };
        let html = String::from_iter((0..rows).map(row));
        let mut ann = customer(
            &source(&format!("{{subject: S, html: {html:?}}}"), ""),
            &[("name", "Ann"), ("gb", "2")],
        );
        let request = DecisionRequest { delivery: Delivery::Outbox, ..request("email", Direction::Outbound) };
        let outcome = ann.apply(&Command::Decide(Box::new(request)));
        let Reply::Decision(decision) = &outcome.reply else { panic!("{:?}", outcome.reply) };
        let full = &decision.items[0].content;
        assert!(full.at("html").and_then(Value::as_text).is_some_and(|html| html.len() > rows * 100));

        let frame = ann.customer().log_decisions(&outcome.effects.decisions).remove(0);
        let logged = LoggedDecision::decode(&frame.bytes).expect("readable");
        for stored in [&logged.decision.items[0].content, &outcome.effects.dispatches[0].content] {
            assert!(expand(stored, &ann.active.playbook).as_deref() == Some(full));
        }
        let replayed = logged.replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("replayed");
        assert!(replayed == **decision);
        ann.snapshot.len()
            + frame.bytes.len()
            + format!("{:?}", (&outcome.effects.facts, &outcome.effects.contacts)).len()
    };
    let short = stored_bytes(1);
    let long = stored_bytes(600);
    assert!(long < short + 500, "{short} and {long} bytes");
}

/// Queued messages and logged decisions find their template by this key.
#[test]
fn the_key_of_a_laid_out_mail_never_changes() {
    let mail = "{layout: builtin, subject: S, preheader: P, logo: l, footer: f,
        blocks: [{heading: h}, {text: t}, {image: i}, {image: i, link: l}, {button: b, link: l}]}";
    assert_eq!(
        Vec::from_iter(playbook_of(&source(mail, "")).large_contents.keys()),
        [&0x343e_1766_014e_0af2]
    );
}
