//! Seeded generators of small playbooks, customers and decision requests, rich in edge cases for differential tests.

use crate::fixture::{Subject, request, response};
use compiler::compile::compile_stored;
use engine::inputs::UnitsLeft;
use engine::profile::tags::TagPatch;
use engine::state::policy::overrides::{Override, OverrideAction};
use engine::turn::Command;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::decision_request::{DecisionRequest, Direction, OfferFilter};
use playbook::base::hold::{Hold, HoldCause, HoldScope, Holds};
use playbook::base::response::ResponseKind;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, Timestamp};
use playbook::base::value::Value;
use playbook::{Dictionary, Name, Playbook};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

/// A stream of draws.
#[derive(Clone)]
pub struct SeededRng(SplitMix64);

impl SeededRng {
    pub fn seeded(seed: u64) -> Self {
        SeededRng(SplitMix64::new(seed))
    }

    pub fn below(&mut self, end: u64) -> u64 {
        self.0.below(end)
    }

    pub fn happens_percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub fn pick<'a, T: ?Sized>(&mut self, from: &[&'a T]) -> &'a T {
        from[self.below(from.len() as u64) as usize]
    }
}

const PURPOSES: [&str; 6] = ["marketing", "marketing", "marketing", "telesales", "service", "regulatory"];
const CHANNELS: [&str; 4] = ["app", "sms", "desk", "web"];

pub fn playbook_text(rng: &mut SeededRng, offers: u64) -> String {
    let mut text = String::from(
        "tenant: {zone: Europe/Berlin, currency: EUR}\nkpi: {active: clv}\ntags:\n  \
         - {id: a0, type: int, basis: contract}\n  - {id: a1, type: int, max_age: 20d}\n  - {id: a2, type: int, private: true}\n  \
         - {id: n0, type: number}\n  - {id: n1, type: number, max_age: 2d}\n  - {id: n2, type: number, basis: consent, consent: enrichment}\n  \
         - {id: e0, type: enum, values: [x, y, z]}\n  - {id: e1, type: enum, values: [u, v], basis: consent, consent: enrichment}\n  \
         - {id: b0, type: bool}\n  - {id: b1, type: bool, private: true}\n  \
         - {id: s0, type: string}\n  - {id: d0, type: time}\n  - {id: d1, type: time}\n\
         events:\n  - type: bought\n    data: {what: string}\n    updates:\n      - {own: data.what}\n",
    );
    text.push_str(
        "audiences:\n  - {id: vip, list: true}\n  - {id: low, match: \"t.a0 < 4 && has(t.n0)\"}\n  \
         - {id: either, match: \"in_audience('low') || !in_audience('vip')\"}\n",
    );
    text.push_str("offers:\n");
    for n in 0..offers {
        offer(rng, n, offers, &mut text);
    }
    policy(rng, offers, &mut text);
    treatments(rng, offers, &mut text);
    text
}

pub fn compiled(text: &str) -> Playbook {
    // Its rules may name a family that no offer was dealt.
    match compile_stored(&[("random.yaml".to_owned(), text.to_owned())], &Dictionary::default()) {
        Ok(compiled) => compiled.playbook,
        Err(diagnostics) => {
            panic!("{}\n{text}", diagnostics.iter().map(|m| format!("{m}\n")).collect::<String>())
        }
    }
}

fn offer(rng: &mut SeededRng, n: u64, offers: u64, text: &mut String) {
    write!(text, "  - {{id: o{n}").expect("text");
    if rng.happens_percent(70) {
        write!(text, ", family: f{}", rng.below(offers.div_ceil(4).min(9))).expect("text");
    }
    if rng.happens_percent(70) {
        write!(text, ", group: g{}", rng.below(3)).expect("text");
    }
    write!(text, ", owner: {}", rng.pick(&["own", "own", "partner:cafe", "partner:taxi"])).expect("text");
    let kinds: &[&str] = if rng.happens_percent(1) {
        &["nothing"]
    } else {
        &["offer", "offer", "service", "info", "survey", "retention"]
    };
    write!(text, ", kind: {}", rng.pick(kinds)).expect("text");
    write!(text, ", purpose: {}", rng.pick(&PURPOSES)).expect("text");
    if rng.happens_percent(20) {
        text.push_str(rng.pick(&[
            ", valid: {from: 2026-11-11}",
            ", valid: {to: 2026-11-09}",
            ", valid: {from: 2026-01-01, to: 2027-01-01}",
            ", valid: {from: 2026-11-01, to: 2026-11-15}",
        ]));
    }
    if rng.happens_percent(20) {
        text.push_str(", campaign: xmas");
    }
    if rng.happens_percent(30) {
        write!(text, ", channels: [{}, {}]", rng.pick(&CHANNELS), rng.pick(&["app", "ivr"])).expect("text");
    }
    let value = rng.pick(&[
        "10",
        "10",
        "25",
        "25",
        "240",
        "29.9 * 12",
        "0",
        "-3",
        "1 / t.a0",
        "1e200",
        "1e308",
        "1e-200",
        "t.n0 * 2",
        "t.n0 * 2",
        "t.a0 - 3",
        "t.missing_or_not",
        "days_since(t.d0)",
        "1e300 * t.n0",
        "5 + t.n1 / t.a1",
        "c.price * 2 + c.volume",
    ]);
    write!(text, ", value: {{clv: \"{}\"}}", value.replace("missing_or_not", "n1 + 1")).expect("text");
    write!(text, ", prior: {{default: {}", rng.pick(&["0.01", "0.03", "0.03", "0.5", "0.97", "0.000001"]))
        .expect("text");
    text.push_str(rng.pick(&["}", "}", ", app: 0.2}", ", sms: 0.001, desk: 0.6}"]));
    if rng.happens_percent(25) {
        write!(text, ", lever: {}", rng.pick(&["-100", "-50", "20", "900", "0"])).expect("text");
    }
    let terms: Vec<String> = (0..rng.below(6)).map(|_| affinity(rng)).collect();
    write!(text, ", affinity: [{}]", terms.join(", ")).expect("text");
    let mut rules = Vec::new();
    for layer in ["eligible", "applicable", "suitable"] {
        if rng.happens_percent(40) {
            rules.push(format!("{layer}: \"{}\"", rule(rng, offers)));
        }
    }
    if rng.happens_percent(33) {
        extras(rng, n, text);
    }
    // Draws of its own: those that follow stay as they are.
    let mut apart = SeededRng::seeded(rng.clone().below(1 << 32));
    if apart.happens_percent(15) {
        text.push_str(apart.pick(&[
            ", content: {app: {t: \"{{ t.n1 }}\"}, sms: {t: \"Hi. {{ t.b0 }}\"}}",
            ", content: {default: {t: \"{{ t.a0 }}\", u: \"{{ t.s0 }}\"}, sms: {t: \"{{ t.a0 | 'x' }}\"}}",
        ]));
    }
    if text[text.rfind("{id:").unwrap_or(0)..].contains("family") && apart.happens_percent(35) {
        text.push_str(", replaces: family");
    }
    if !rules.is_empty() {
        write!(text, ", rules: {{{}}}", rules.join(", ")).expect("text");
    }
    text.push_str("}\n");
}

/// What few offers declare: relations, places, triggers, volumes. Components come before their bundles.
fn extras(rng: &mut SeededRng, n: u64, text: &mut String) {
    match rng.below(12) {
        0 => text.push_str(", requires: [p1]"),
        1 => text.push_str(", excludes: [p2]"),
        2 if n > 0 => write!(text, ", excludes: [o{}]", rng.below(n)).expect("text"),
        3 if n > 0 => write!(text, ", follows: [o{}, p1]", rng.below(n)).expect("text"),
        4 if n > 0 => write!(text, ", components: [o{}]", rng.below(n)).expect("text"),
        5 => text.push_str(", place: {lat: 52.5, lon: 13.4, within_m: 2000}"),
        6 => write!(text, ", trigger: {{at: t.d0, lives: {}}}", rng.pick(&["5d", "60d"])).expect("text"),
        7..=9 => text.push_str(", price_plan: own"),
        10 => text.push_str(if n.is_multiple_of(4) { ", campaign_only: true" } else { ", use_case: wave" }),
        _ => text.push_str(rng.pick(&[", volume: 4", ", hours: [{days: [tue], local: [\"10:00-18:00\"]}]"])),
    }
}

fn affinity(rng: &mut SeededRng) -> String {
    let weight = rng.pick(&["0.5", "-0.5", "1.25", "2", "-3", "0", "0.1", "40", "-40", "1000", "-1000"]);
    if rng.happens_percent(40) {
        let equals = rng.pick(&[
            "tag: e0, equals: x",
            "tag: e0, equals: y",
            "tag: e1, equals: v",
            "tag: b0, equals: true",
            "tag: b1, equals: false",
            "tag: s0, equals: red",
            "tag: s0, equals: blue",
            "tag: a0, equals: 3",
            "tag: n0, equals: 2.5",
            "tag: d0, equals: \"2026-11-01T00:00:00Z\"",
        ]);
        return format!("{{{equals}, weight: {weight}}}");
    }
    let tag = rng.pick(&["a0", "a1", "a2", "n0", "n1", "n2"]);
    let curve = rng.pick(&[
        "center: 3, scale: 2",
        "center: 3, scale: 2",
        "center: 0, scale: 1",
        "center: 1, scale: -2",
        "center: 3, scale: 0.01",
        "center: 2, scale: 3, mean: 0.2",
        "center: -1e6, scale: 1e-3",
    ]);
    format!("{{tag: {tag}, weight: {weight}, {curve}}}")
}

fn rule(rng: &mut SeededRng, offers: u64) -> String {
    let parts: Vec<String> = (0..1 + rng.below(3)).map(|_| condition(rng, offers)).collect();
    // Draws of its own: those that follow stay as they are.
    let mut apart = SeededRng::seeded(rng.clone().below(1 << 32));
    let audiences = [
        "in_audience('vip')",
        "!in_audience('vip')",
        "in_audience('low')",
        "!in_audience('low')",
        "in_audience('either')",
    ];
    let audience = apart.happens_percent(12).then(|| apart.pick(&audiences).to_owned());
    parts.into_iter().chain(audience).collect::<Vec<_>>().join(" && ")
}

fn condition(rng: &mut SeededRng, offers: u64) -> String {
    let sign = rng.pick(&["<", "<=", ">", ">=", "==", "!="]);
    match rng.below(12) {
        0..=2 => format!("t.{} {sign} {}", rng.pick(&["a0", "a1", "a2"]), rng.below(6)),
        3..=4 => format!("t.{} {sign} {}.5", rng.pick(&["n0", "n1", "a0"]), rng.below(6)),
        5 => format!("{} {sign} t.{}", rng.below(6), rng.pick(&["n2", "a1"])),
        6 => format!("c.offer != 'o{}'", rng.below(offers)),
        _ => rng
            .pick(&[
                "t.e0 == 'x'",
                "t.e0 != 'x'",
                "t.e0 in ['x', 'y']",
                "!(t.e1 in ['u'])",
                "t.b0",
                "!t.b0",
                "!t.b1",
                "has(t.a1)",
                "has(t.n1)",
                "!has(t.a2) || t.a2 < 3",
                "t.n1 > 2 || !has(t.n1)",
                "!has(t.a1)",
                "!owns('p1')",
                "!owns('p2')",
                "owns('p1')",
                "owns('p2') || t.b0",
                "days_since(t.d0) > 5",
                "t.s0 == 'red'",
                "t.s0 in ['red', 'green']",
                "c.channel == 'app'",
                "c.place == 'shop'",
                "has(c.place)",
                "c.family == 'f1'",
                "c.group != 'g1'",
                "t.a0 < t.a1",
                "t.a0 + t.a1 > 5",
                "t.b0 || t.b1",
                "!(t.a0 > 3 && t.b1)",
                "t.d0 < now()",
                "t.d0 < t.d1",
                "c.direction == 'inbound'",
                "t.a0 >= 9007199254740993",
                "t.n0 < 9007199254740992.0",
                "c.purpose == 'marketing'",
                "true",
            ])
            .to_owned(),
    }
}

fn policy(rng: &mut SeededRng, offers: u64, text: &mut String) {
    text.push_str("context_weights:\n  - {when: \"c.place == 'shop'\", weight: 10}\n");
    for _ in 0..rng.below(4) {
        let when = rng.pick(&["c.place == 'shop'", "t.b0", "t.a0 > 2", "c.channel == 'sms'", "true"]);
        let weight = rng.pick(&["-100", "-100", "-60", "30", "1000"]);
        let scope = match rng.below(4) {
            0 => format!(", offer: o{}", rng.below(offers)),
            1 if text.contains("group: g1") => ", group: g1".to_owned(),
            2 if text.contains("family: f0") => ", family: f0".to_owned(),
            _ => String::new(),
        };
        writeln!(text, "  - {{when: \"{when}\"{scope}, weight: {weight}}}").expect("text");
    }
    text.push_str("caps:\n  - {id: never, match: \"false\", limit: 1, window: {calendar: day}}\n");
    for n in 0..rng.below(4) {
        let matches = rng.pick(&[
            "c.purpose == 'marketing'",
            "c.purpose != 'service'",
            "c.family == 'f1'",
            "c.family in ['f0', 'f2']",
            "c.group == 'g1' && t.a0 > 2",
            "c.owner != 'own'",
            "c.offer == 'o1'",
            "true",
            "c.kind == 'offer'",
            "c.channel == 'sms'",
            "t.b0",
            "c.offer < 'o3'",
            "c.family == c.group",
        ]);
        let window = rng.pick(&["calendar: month", "calendar: day", "rolling: 7d", "rolling: 36h"]);
        let counts = rng.pick(&["reserved", "shown"]);
        let limit = rng.below(5);
        let reserve = rng.pick(&["", "", ", reserve: 3", ", reserve: 100"]);
        writeln!(
            text,
            "  - {{id: cap{n}, match: \"{matches}\", limit: {limit}, window: {{{window}}}, counts: {counts}{reserve}}}"
        )
        .expect("text");
    }
    if rng.happens_percent(40) {
        let matches = rng.pick(&["c.group == 'g1'", "true", "c.offer == 'o2'"]);
        let counts = rng.pick(&["reserved", "shown"]);
        let reserve = rng.pick(&["", ", reserve: 3"]);
        writeln!(
            text,
            "  - {{id: total, match: \"{matches}\", subject: offer_total, limit: 1000, counts: {counts}{reserve}}}"
        )
        .expect("text");
    }
    text.push_str("suppress:\n  - {on: rejected, count: 1, scope: offer, then: forever}\n");
    for _ in 0..rng.below(3) {
        let on = rng.pick(&["rejected", "ignored", "clicked", "accepted"]);
        let scope = rng.pick(&["offer", "family", "group", "partner", "all"]);
        let then = rng.pick(&["forever", "suppress for 3d", "suppress for 30d"]);
        let channels = rng.pick(&["", ", channels: [app]", ", channels: [sms, desk]"]);
        writeln!(text, "  - {{on: {on}, count: 1, scope: {scope}, then: {then}{channels}}}").expect("text");
    }
    if rng.happens_percent(40) {
        let matches = rng.pick(&["c.purpose == 'marketing'", "c.family == 'f1'", "t.a1 > 2", "true"]);
        writeln!(text, "quiet_hours: [{{match: \"{matches}\", local: [\"00:00-14:00\"], on_hit: defer}}]")
            .expect("text");
    }
    let exclusive = rng.happens_percent(40);
    let offers = rng.clone().pick(&["", "", " && c.group != 'g1'"]);
    writeln!(
        text,
        "calendar: [{{id: xmas, segment: \"t.a0 > 1{offers}\", from: 2026-11-01, to: 2026-11-20, exclusive: {exclusive}}}]"
    )
    .expect("text");
    // Draws of its own: those that follow stay as they are.
    let mut apart = SeededRng::seeded(rng.clone().below(1 << 32));
    if apart.below(4) == 0 {
        let channel = apart.pick(&CHANNELS);
        writeln!(text, "off_limits: {{match: \"c.channel == '{channel}'\", for: 1h}}").expect("text");
    }
    writeln!(text, "explore: {{start: {0}, steady: {0}, ramp: 1d}}", rng.pick(&["0", "0.5"])).expect("text");
    writeln!(text, "family_max: {}", 1 + rng.below(4)).expect("text");
    text.push_str("fit: [{usage: t.n0, min: 0.5, max: 2}]\n");
}

/// Who is treated otherwise: control groups, experiments, pauses, a total, a plan of one's own.
fn treatments(rng: &mut SeededRng, offers: u64, text: &mut String) {
    let share = rng.pick(&["0", "0", "0.3", "1"]);
    let held_out = rng.pick(&[
        "c.group == 'g1'",
        "c.offer in ['o1', 'o2']",
        "c.purpose == 'telesales'",
        "c.kind != 'info'",
    ]);
    let share_of_some = rng.pick(&["0", "0", "0.4", "1"]);
    writeln!(
        text,
        "holdouts: [{{id: all, share: {share}, salt: s}}, {{id: some, share: {share_of_some}, salt: t, match: \"{held_out}\"}}]"
    )
    .expect("text");
    if rng.happens_percent(50) {
        let explore = rng.pick(&["", ", explore: 1", ", explore: 0"]);
        let list = if rng.happens_percent(50) {
            format!(", list: [o{}, o{}]", rng.below(offers), rng.below(offers))
        } else {
            String::new()
        };
        let percent = rng.pick(&["-100", "-50", "30", "5000"]);
        let levers = match rng.below(4) {
            0 => format!(", levers: [{{lever: {percent}}}]"),
            1 => format!(", levers: [{{offer: o{}, lever: {percent}}}, {{lever: -20}}]", rng.below(offers)),
            2 if text.contains("group: g1") => format!(", levers: [{{group: g1, lever: {percent}}}]"),
            _ => String::new(),
        };
        writeln!(
            text,
            "experiments: [{{id: x, salt: x, ramp: 80, arms: [{{id: a, share: 0.5}}, {{id: b, share: 0.5{explore}{list}{levers}}}]}}]"
        )
        .expect("text");
    }
    if rng.happens_percent(40) {
        let when = rng.pick(&["t.b0", "t.a0 > 3", "owns('p1')", "t.n1 < 1"]);
        let offers = rng.clone().pick(&["", " && c.family == 'f1'", " || c.offer == 'o2'"]);
        writeln!(
            text,
            "pauses: [{{id: rest, when: \"{when}{offers}\", purposes: [{}]}}]",
            rng.pick(&["marketing", "telesales", "service"])
        )
        .expect("text");
    }
    writeln!(
        text,
        "use_cases: [{{id: wave, {}}}]",
        rng.pick(&["stage: draft", "stage: pilot, share: 0.2", "stage: scale, share: 0.6"])
    )
    .expect("text");
    let volume = rng.pick(&["t.n0", "(t.n0 + t.n1) / 2", "t.a0 / t.a1", "7 - t.n2"]);
    let price = rng.pick(&["3 + 2 * c.volume", "t.n2 * c.volume", "9.99", "c.volume / (t.a0 - 3)"]);
    let outside = rng.pick(&["refuse", "clamp"]);
    writeln!(
        text,
        "price_plans: [{{id: own, unit: GB, lasts: 30d, volume: {{formula: \"{volume}\", step: 0.5, min: 1.5, max: 3, outside: {outside}}}, price: {{formula: \"{price}\", min: 4.99}}}}]"
    )
    .expect("text");
}

/// The remaining units of the global cap `total` passed to a turn: a few, or no entry.
pub fn units_left(rng: &mut SeededRng) -> Vec<UnitsLeft> {
    if rng.happens_percent(40) {
        vec![UnitsLeft { name: "total@".into(), units: rng.below(3) as u32 }]
    } else {
        Vec::new()
    }
}

/// Somebody decides something by hand.
fn override_something(rng: &mut SeededRng, subject: &mut Subject, offer: Name) {
    let action = if rng.happens_percent(60) { OverrideAction::Pin } else { OverrideAction::Block };
    let expires_at = subject.now.plus_ms((1 + rng.below(72) as i64) * HOUR_MS);
    let reason = "because".into();
    let by = "desk".into();
    subject.apply(&Command::PutOverride(Override { offer, action, reason, by, at: subject.now, expires_at }));
}

/// The consent that some tags rest on ends, and they are still there.
fn let_a_basis_run_out(subject: &mut Subject) {
    subject.wait(1);
    subject.apply(&Command::PutConsents(vec![ConsentRecord {
        purpose: "enrichment".into(),
        channel: "any".into(),
        state: ConsentState::Granted,
        basis: None,
        source: None,
        text_version: None,
        at: subject.now,
        expires_at: Some(subject.now.plus_ms(1)),
        zone_shift_ms: 0,
        dating: Dating::Stated,
    }]));
    subject.wait(1);
}

/// A customer with a past.
pub fn customer(rng: &mut SeededRng, name: u64, playbook: &Arc<Playbook>) -> Subject {
    let mut subject = Subject::named(&format!("customer {name}"), Arc::clone(playbook));
    for purpose in ["marketing", "telesales", "profiling"] {
        if rng.happens_percent(80) {
            subject.consent(purpose, rng.pick(&["any", "any", "any", "app"]), ConsentState::Granted);
        }
    }
    for product in ["p1", "p2"] {
        if rng.happens_percent(40) {
            subject.event("bought", &[("what", Value::Text(product.into()))]);
        }
    }
    let mut apart = SeededRng::seeded(rng.clone().below(1 << 32));
    for _ in 0..apart.below(4) {
        let owned = &playbook.offers[apart.below(playbook.offers.len() as u64) as usize];
        subject.event("bought", &[("what", Value::Text(owned.id.to_string()))]);
    }
    subject.consent("enrichment", "any", ConsentState::Granted);
    for _ in 0..3 {
        let set = tags(rng);
        let as_of = Some(subject.now.plus_ms(-(rng.below(40) as i64) * DAY_MS));
        subject.apply(&Command::PatchTags(TagPatch { source: "test".into(), as_of, set, unset: vec![] }));
    }
    if rng.happens_percent(30) {
        let_a_basis_run_out(&mut subject);
    }
    if rng.happens_percent(25) {
        let offer = rng.below(playbook.offers.len() as u64) as usize;
        override_something(rng, &mut subject, playbook.offers[offer].id.clone());
    }
    // Draws of its own: those that follow stay as they are.
    let mut apart = SeededRng::seeded(rng.clone().below(1 << 32));
    if apart.happens_percent(25) {
        subject.active.holds = Arc::new(holds(&mut apart, playbook));
    }
    if apart.happens_percent(50) {
        subject.apply(&crate::audiences::join("vip", 1));
    }
    subject.left = units_left(rng);
    subject
}

/// Some sending is stopped by hand.
fn holds(rng: &mut SeededRng, playbook: &Playbook) -> Holds {
    let offer = &playbook.offers[rng.below(playbook.offers.len() as u64) as usize].id;
    let (scope, subject) = match rng.below(5) {
        0 => (HoldScope::All, "".into()),
        1 => (HoldScope::Channel, rng.pick(&CHANNELS).into()),
        2 => (HoldScope::Campaign, "xmas".into()),
        _ => (HoldScope::Offer, Name::clone(offer)),
    };
    let of_marketing = scope == HoldScope::All && rng.happens_percent(50);
    Holds::new(vec![
        Hold::new(scope, &subject, "ops", "because", Timestamp::from_ms(0)).with_cause(if of_marketing {
            HoldCause::ConsentImport
        } else {
            HoldCause::Operator
        }),
    ])
}

fn tags(rng: &mut SeededRng) -> Vec<(String, Value)> {
    let mut set = Vec::new();
    let mut put = |draw: &mut SeededRng, tag: &str, value: Value| {
        if draw.happens_percent(45) {
            set.push((tag.to_owned(), value));
        }
    };
    for tag in ["a0", "a1", "a2"] {
        let value = if rng.happens_percent(3) { i64::MAX } else { rng.below(7) as i64 };
        put(rng, tag, Value::Int(value));
    }
    for tag in ["n0", "n1", "n2"] {
        let value = if rng.happens_percent(3) { 1.5e308 } else { rng.below(14) as f64 / 2.0 - 0.5 };
        put(rng, tag, Value::Number(value));
    }
    let text = |text: &str| Value::Text(text.to_owned());
    let e0 = rng.pick(&["x", "y", "z"]);
    let e1 = rng.pick(&["u", "v"]);
    let s0 = rng.pick(&["red", "blue", "pink"]);
    put(rng, "e0", text(e0));
    put(rng, "e1", text(e1));
    put(rng, "s0", text(s0));
    let b0 = rng.happens_percent(50);
    let b1 = rng.happens_percent(50);
    put(rng, "b0", Value::Bool(b0));
    put(rng, "b1", Value::Bool(b1));
    let d0 = rng.pick(&["2026-11-01T00:00:00Z", "2026-10-01T00:00:00Z", "2027-01-01T00:00:00Z"]);
    put(rng, "d0", text(d0));
    put(rng, "d1", text("2026-10-20T00:00:00Z"));
    set
}

pub fn random_request(rng: &mut SeededRng) -> DecisionRequest {
    let direction = if rng.happens_percent(50) { Direction::Inbound } else { Direction::Outbound };
    let mut context = BTreeMap::new();
    if rng.happens_percent(40) {
        let degrees = |lat, lon| {
            let fields = [("lat", lat), ("lon", lon)];
            Value::Map(fields.map(|(name, value)| (name.to_owned(), Value::Number(value))).into())
        };
        let place = match rng.below(4) {
            0 => degrees(52.5, 13.41),
            1 => degrees(48.1, 11.5),
            _ => Value::Text(rng.pick(&["shop", "home"]).to_owned()),
        };
        context.insert("place".to_owned(), place);
    }
    // Draws of its own: those that follow stay as they are.
    let mut apart = SeededRng::seeded(rng.clone().below(1 << 32));
    let some = |draw: &mut SeededRng| (0..5).map(|_| format!("o{}", draw.below(40)).into()).collect();
    let about = apart.happens_percent(12).then(|| {
        if apart.happens_percent(70) {
            OfferFilter::Offers(some(&mut apart))
        } else {
            OfferFilter::UseCase("wave".into())
        }
    });
    DecisionRequest {
        offer_filter: about,
        purpose: rng.happens_percent(15).then(|| rng.pick(&PURPOSES).into()),
        context: Value::Map(context.into()),
        limit: 1 + rng.below(13) as usize,
        ..request(rng.pick(&CHANNELS), direction)
    }
}

/// Asks, lets time pass, and answers something.
pub fn advance_history(rng: &mut SeededRng, subject: &mut Subject, request: DecisionRequest) {
    let decision = subject.decide_with(request);
    if let Some(item) = decision.items.get(rng.below(3) as usize)
        && rng.happens_percent(60)
    {
        let kind =
            [ResponseKind::Rejected, ResponseKind::Ignored, ResponseKind::Clicked, ResponseKind::Accepted]
                [rng.below(4) as usize];
        subject.respond(engine::inputs::response::Response {
            decision_id: Some(decision.decision_id.clone()),
            offer: Some(item.offer.to_string()),
            at: Some(subject.now),
            ..response(kind)
        });
    }
    if rng.happens_percent(20) {
        let set = tags(rng);
        subject.apply(&Command::PatchTags(TagPatch {
            source: "test".into(),
            as_of: Some(subject.now),
            set,
            unset: vec![],
        }));
    }
    if let Some(item) = decision.items.get(rng.below(6) as usize)
        && rng.happens_percent(25)
    {
        override_something(rng, subject, item.offer.clone());
    }
    if let Some(item) = decision.items.first()
        && rng.happens_percent(40)
    {
        let kind = [ResponseKind::Sent, ResponseKind::Seen][rng.below(2) as usize];
        subject.respond(engine::inputs::response::Response {
            decision_id: Some(decision.decision_id.clone()),
            offer: Some(item.offer.to_string()),
            at: Some(subject.now),
            ..response(kind)
        });
    }
    subject.left = units_left(rng);
    subject.wait([HOUR_MS / 7, 5 * HOUR_MS, DAY_MS][rng.below(3) as usize]);
}
