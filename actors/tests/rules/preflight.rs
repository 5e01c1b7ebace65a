//! A preflight reports failures only where its counts make them certain.

use crate::fixture::{Subject, playbook_of};
use engine::decision::Revision;
use engine::forecast::coverage::{Group, TagGroups};
use engine::forecast::impact::Impact;
use engine::forecast::preflight::{Extent, FindingSeverity, Preflight, PreflightLimits, Report};
use playbook::base::consent::ConsentState;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Playbook};
use std::sync::Arc;

/// One offer for somebody rare (when it begins changes nothing about that), one of a partner's for few, and a formula that divides by zero for some.
const PLAYBOOK: &str = "
tags: [{id: age, type: int}]
offers:
  - {id: rare, value: {clv: 1}, valid: {from: 2031-01-01}, rules: {eligible: \"t.age > 99\"}}
  - {id: few, owner: \"partner:cafe\", value: {clv: 1}, rules: {eligible: \"t.age == 20\"}}
  - {id: by-zero, value: {clv: \"100 / (t.age - 21)\"}}
partners: [{id: cafe, tags: [age], audience_min: 50}]
";

/// Looks at so many customers of 20 to 29 years.
fn run_preflight(playbook: &str, customers: i64, extent: Extent) -> Report {
    let mut subject = Subject::consenting(playbook_of(playbook));
    let mut preflight =
        Preflight::new(subject.active.clone(), Revision::for_version(ClusterVersion::active()));
    for n in 0..customers {
        subject.tag("age", Value::Int(20 + n % 10));
        let customer = subject.customer();
        preflight.count_rules(&customer, subject.now);
        preflight.decide(&customer, subject.now);
    }
    preflight.report(extent)
}

fn findings_with(report: &Report, severity: FindingSeverity) -> Vec<(&str, &str)> {
    let of = report.findings.iter().filter(|finding| finding.severity == severity);
    of.map(|finding| (finding.code, finding.offer.as_deref().unwrap_or("-"))).collect()
}

#[test]
fn only_a_rule_that_somebody_wrote_is_too_wide() {
    let playbook = r#"
tags: [{id: age, type: int}]
events: [{type: recharge}]
offers:
  - {id: lasting, value: {clv: 1}, lasts: 7d}
  - {id: target, value: {clv: 1}, accepted_by: {event: recharge, within: 3d, at_least: t.age}}
  - {id: written, value: {clv: 1}, accepted_by: {event: recharge, within: 3d, at_least: t.age}, rules: {suitable: "t.age > 0"}}
"#;
    let report = run_preflight(playbook, 100, Extent::All);
    let mut findings = findings_with(&report, FindingSeverity::Warn);
    findings.retain(|(code, _)| *code == "wide_rule");
    assert_eq!(findings, [("wide_rule", "written")]);
}

#[test]
fn offer_that_fits_nobody_in_a_sample_may_fit_others() {
    let doubts = [("audience_below_min", "few"), ("unreachable", "rare")];
    let all = run_preflight(PLAYBOOK, 200, Extent::All);
    assert_eq!(findings_with(&all, FindingSeverity::Fail), doubts);
    assert!(!all.passed());
    for (customers, extent, rests_on) in [
        (200, Extent::Sample, "of 200 customers evaluated, not all"),
        (5, Extent::All, "only 5 customers yet"),
    ] {
        let report = run_preflight(PLAYBOOK, customers, extent);
        assert!(report.passed(), "{:?}", report.findings);
        let warned = findings_with(&report, FindingSeverity::Warn);
        assert!(doubts.iter().all(|doubt| warned.contains(doubt)), "{warned:?}");
        let unreachable = report.findings.iter().find(|finding| finding.code == "unreachable");
        assert!(unreachable.is_some_and(|it| it.text.contains(rests_on)), "{unreachable:?}");
    }
}

#[test]
fn an_offer_that_awaits_a_new_attribute_may_be_published() {
    let mut subject = Subject::consenting(playbook_of(
        "
tags: [{id: age, type: int}, {id: score, type: int}]
price_plans: [{id: sized, unit: GB, volume: {formula: t.score, step: 1}, price: {formula: c.volume}, lasts: 30d}]
offers:
  - {id: new, value: {clv: 1}, rules: {eligible: \"t.age > 18 && t.score > 5\"}}
  - {id: sized, value: {clv: 1}, price_plan: sized}
  - {id: wrong, value: {clv: 1}, rules: {eligible: \"t.age > 200\", applicable: \"t.score > 5\"}}
",
    ));
    let mut preflight =
        Preflight::new(subject.active.clone(), Revision::for_version(ClusterVersion::active()));
    subject.tag("age", Value::Int(30));
    (0..100).for_each(|_| preflight.count_rules(&subject.customer(), subject.now));
    let report = preflight.report(Extent::All);
    assert_eq!(findings_with(&report, FindingSeverity::Warn), [("no_data", "new"), ("no_data", "sized")]);
    assert_eq!(findings_with(&report, FindingSeverity::Fail), [("unreachable", "wrong")]);

    subject.tag("score", Value::Int(1));
    preflight.count_rules(&subject.customer(), subject.now);
    let report = preflight.report(Extent::All);
    assert!(findings_with(&report, FindingSeverity::Fail).contains(&("unreachable", "new")), "{report:?}");
}

#[test]
fn a_score_that_is_not_a_number_is_counted_and_reported() {
    let report = run_preflight(PLAYBOOK, 200, Extent::Sample);
    let by_zero = report.offers.iter().find(|(offer, _)| &**offer == "by-zero").expect("counted").1;
    assert_eq!((by_zero.eligible, by_zero.not_finite), (200, 20));
    assert!(findings_with(&report, FindingSeverity::Warn).contains(&("not_finite", "by-zero")));
}

/// Two entries have some customers to themselves, a third excludes nobody, and a fourth is over.
const CALENDAR: &str = "
tags: [{id: age, type: int}]
offers:
  - {id: usual, value: {clv: 1}, rules: {eligible: \"t.age < 28\"}, content: {sms: {text: Hi}}}
  - {id: gift, campaign: xmas, value: {clv: 1}, content: {sms: {text: Hi}}}
  - {id: rare, value: {clv: 1}, rules: {eligible: \"t.age == 20\"}, content: {sms: {text: Hi}}}
calendar:
  - {id: xmas, segment: \"t.age < 25\", from: 2026-12-20, to: 2026-12-27, exclusive: true}
  - {id: tv, segment: \"t.age >= 24\", from: 2026-12-26, to: 2026-12-31, exclusive: true}
  - {id: fair, from: 2026-12-01, to: 2027-01-31}
  - {id: past, from: 2026-01-01, to: 2026-01-31, exclusive: true}
channels: {sms: {kind: file, path: s}}
";

#[test]
fn calendar_suppressions_are_counted_by_customer() {
    let mut subject = Subject::consenting(playbook_of(CALENDAR));
    let limits = PreflightLimits { reach_min: Some(50), starved_max: Some(0) };
    let mut preflight =
        Preflight::new(subject.active.clone(), Revision::for_version(ClusterVersion::active()))
            .with_limits(limits);
    for n in 0..200 {
        subject.tag("age", Value::Int(20 + n % 10));
        let customer = subject.customer();
        preflight.count_rules(&customer, subject.now);
        preflight.count_reach(&customer, subject.now);
        preflight.decide(&customer, subject.now);
    }
    let report = preflight.report(Extent::All);
    let calendar = &subject.active.playbook.calendar;
    let overlaps: Vec<(&str, &str, u64)> = report
        .calendar_overlaps
        .iter()
        .map(|overlap| {
            let other = overlap.other.map_or("business as usual", |other| &*calendar[other].id);
            (&*calendar[overlap.entry].id, other, overlap.customers)
        })
        .collect();
    let expected = [
        ("tv", "business as usual", 80),
        ("xmas", "business as usual", 100),
        ("tv", "fair", 120),
        ("tv", "xmas", 20),
        ("xmas", "fair", 100),
    ];
    assert_eq!(overlaps, expected);
    let reach =
        |id: &str| report.offers.iter().find(|(offer, _)| &**offer == id).expect("counted").1.gets_now;
    assert_eq!((reach("usual"), reach("gift"), reach("rare")), (160, 200, 20));
    let failed = findings_with(&report, FindingSeverity::Fail);
    assert!(failed.contains(&("reach_below_min", "rare")), "{failed:?}");
}

#[test]
fn a_changed_rule_gains_some_customers_and_loses_others() {
    let before = playbook_of(PLAYBOOK);
    let after =
        playbook_of(&PLAYBOOK.replace("t.age == 20", "t.age >= 20 && t.age < 23").replace("> 99", "> 98"));
    let mut subject = Subject::consenting(Arc::clone(&after));
    let offers = ["few", "rare", "unheard-of"].map(Name::from).to_vec();
    let count = |subject: &mut Subject, playbooks: [&Arc<Playbook>; 2]| {
        let mut impact = Impact::new(playbooks.map(Arc::clone), offers.clone(), Vec::new());
        for age in 20..30 {
            subject.tag("age", Value::Int(age));
            impact.count(&subject.customer(), subject.now);
        }
        assert_eq!(impact.customers, 10);
        impact.offers.iter().map(|offer| (offer.gains, offer.losses)).collect::<Vec<_>>()
    };
    assert_eq!(count(&mut subject, [&before, &after]), [(2, 0), (0, 0), (0, 0)]);
    assert_eq!(count(&mut subject, [&after, &before]), [(0, 2), (0, 0), (0, 0)]);
}

/// No rule reads `woman` or `age`, but only men have the device that the phone needs.
const UNEVEN: &str = "
tags:
  - {id: age, type: int, learn: false}
  - {id: woman, type: bool, learn: false}
  - {id: msisdn, type: string, learn: false}
  - {id: device, type: int}
  - {id: debt, type: bool}
offers:
  - {id: phone, value: {clv: 9}, rules: {eligible: '!t.debt', applicable: 't.device == 1'}}
  - {id: data, value: {clv: 1}, rules: {eligible: 't.debt == false'}}
  - {id: help, kind: service, purpose: service, value: {clv: 0.1}}
";

#[test]
fn the_underserved_are_counted_by_rule_and_offer_rates_by_group() {
    let playbook = playbook_of(UNEVEN);
    let mut subject = Subject::consenting(Arc::clone(&playbook));
    let mut preflight =
        Preflight::new(subject.active.clone(), Revision::for_version(ClusterVersion::active()));
    for n in 0..400 {
        subject.tag("age", Value::Int(20 + n / 8));
        subject.tag("woman", Value::Bool(n % 2 == 0));
        subject.tag("msisdn", Value::Text(format!("+49170{n}")));
        subject.tag("device", Value::Int(n % 2));
        subject.tag("debt", Value::Bool(n % 8 < 2));
        let decisions = preflight.decide(&subject.customer(), subject.now);
        preflight.count_coverage(&subject.customer(), &decisions, subject.now);
    }
    let mut unprofiled = Subject::new(playbook);
    unprofiled.consent("marketing", "any", ConsentState::Granted);
    unprofiled.tag("woman", Value::Bool(true));
    let decisions = preflight.decide(&unprofiled.customer(), subject.now);
    preflight.count_coverage(&unprofiled.customer(), &decisions, subject.now);
    let report = preflight.report(Extent::All).coverage;

    assert_eq!(report.reasons, [("not_eligible".to_owned(), 100), ("profiling".to_owned(), 1)]);
    let rules: Vec<_> =
        report.rules.iter().take(2).map(|it| (&*it.offer, it.rule.as_deref(), it.customers)).collect();
    assert_eq!(rules, [("data", Some("t.debt == false"), 100), ("phone", Some("!t.debt"), 100)]);
    let [age, msisdn, woman] = &report.tags[..] else { panic!("{:?}", report.tags) };
    let sizes = |tag: &TagGroups| -> Vec<String> {
        let size = |(name, it): &(Option<String>, Group)| {
            format!("{}: {}", name.as_deref().unwrap_or("-"), it.customers)
        };
        tag.groups.iter().map(size).collect()
    };
    assert_eq!(sizes(age)[3..], ["50 to under 60: 80", "60 or more: 80", "-: 1"]);
    assert_eq!(sizes(msisdn), ["(other): 400", "-: 1"], "no group is one person");
    assert_eq!(sizes(woman), ["false: 200", "true: 200", "-: 1"]);
    assert_eq!(age.disparities, []);
    let uneven: Vec<_> =
        woman.disparities.iter().map(|it| (&*it.offer, it.measure, &*it.lowest.0, it.highest.1)).collect();
    assert_eq!(uneven, [("data", "first", "false", 0.75), ("phone", "shown", "true", 0.75)]);
}
