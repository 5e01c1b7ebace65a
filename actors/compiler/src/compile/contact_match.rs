//! Compiles the `match` of caps and quiet hours, which from edition 3 can read a contact's journey and campaign run.

use super::context::CompileContext;
use super::rule_names::{ContactOrigin, compared_texts};
use crate::edition::Edition;
use crate::source::Text;
use crate::text::{FilePosition, typo_correction};
use playbook::base::case_folding::is_same_name;
use playbook::fields::{ORIGIN_FIELDS, ORIGIN_JOURNEY};
use playbook::rules::expr::Expr;
use playbook::vocabulary::NameSet;
use playbook::{Rule, RuleInputs, Scalar, Timestamp};

/// Names from other parts of the playbook that no contact has.
const FOREIGN_FIELDS: [&str; 7] = ["price", "volume", "unit", "valid_to", "step", "run", "use_case"];

/// The section that a rule belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Protection {
    Cap,
    QuietHours,
}

pub fn contact_match(
    text: &Text,
    protection: Protection,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Rule> {
    if Edition::from_source(cx.source) < Edition::THIRD {
        let rule = cx.rule(text, label)?;
        warn_of_unknown_origin(&rule, protection, text.at, label, cx);
        check_fields(&rule, text.at, label, cx);
        return Some(rule);
    }

    let compiled = Rule::compile(&text.value, &cx.scope().clone().with_origin());
    let rule = cx.ok_or_report(compiled, text, label)?;
    cx.check_names(&rule, ContactOrigin::Internal, text.at, label);
    check_fields(&rule, text.at, label, cx);
    if let Some(expr) = rule.rest() {
        check_origin_tests(expr, text.at, label, cx);
    }
    Some(rule)
}

fn warn_of_unknown_origin(
    rule: &Rule,
    protection: Protection,
    at: FilePosition,
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    // Caps never count regulatory messages.
    let may_hold_regulatory = protection == Protection::QuietHours
        && rule.rest().is_some_and(|expr| expr.holds(&RegulatoryMessage) != Some(false));
    let consequence = if may_hold_regulatory { ", even regulatory messages" } else { "" };

    for (name, _) in ORIGIN_FIELDS {
        if rule.reads_context().iter().any(|path| is_same_name(path, name)) {
            let message = format!(
                "{label}: before edition 3, c.{name} is only a field of the request's context, so the rule can \
                 withhold the messages of every journey{consequence}"
            );
            cx.warning(
                "origin_needs_edition",
                at,
                message,
                "set edition: 3, or select the messages by c.offer",
            );
        }
    }
}

/// Reports fields that would be looked up in the request's context, but are hardly meant to be.
fn check_fields(rule: &Rule, at: FilePosition, label: &str, cx: &mut CompileContext<'_>) {
    for path in rule.reads_context() {
        if ORIGIN_FIELDS.iter().any(|(name, origin_path)| is_same_name(path, name) || **path == **origin_path)
        {
            continue;
        }

        let hint = match typo_correction(path, ORIGIN_FIELDS.map(|(name, _)| name)) {
            Some(name) => format!("did you mean c.{name}?"),
            None if FOREIGN_FIELDS.contains(&&**path) => "match by c.offer, c.journey or c.campaign.".into(),
            None => continue,
        };
        let fix = format!("{hint} A field of your own context needs another name, such as c.session.{path}");
        cx.error_since(
            Edition::THIRD,
            "unknown_field",
            at,
            format!("{label}: a contact has no c.{path}"),
            fix,
        );
    }
}

/// Reports tests whose result is the same for every contact. Runs are not declared, so their names can't be checked.
fn check_origin_tests(expr: &Expr, at: FilePosition, label: &str, cx: &mut CompileContext<'_>) {
    let journeys = NameSet::from_names(cx.source.journeys.iter().map(|journey| journey.id.value.as_str()));
    for id in compared_texts(expr, ORIGIN_JOURNEY) {
        if !id.is_empty() && journeys.find(&id).is_none() {
            cx.report_unknown_name(
                at,
                format!("{label}: there is no journey {id}"),
                journeys.suggestion(&id),
            );
        }
    }

    for (name, path) in ORIGIN_FIELDS {
        if expr.any_node(|node| matches!(node, Expr::HasContext(tested) if **tested == *path)) {
            let message = format!("{label}: has(c.{name}) is always true");
            cx.report_unknown_name(at, message, format!("write c.{name} != ''"));
        }
    }
}

/// A contact of which only the purpose is known.
struct RegulatoryMessage;

impl RuleInputs for RegulatoryMessage {
    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        (path == "purpose").then_some(Scalar::Name("regulatory"))
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_ms(0)
    }
}

#[cfg(test)]
mod tests {
    use crate::compile::{compile, edition_changes};
    use crate::edition::Edition;
    use playbook::Dictionary;

    const BASE: &str = "
tags: [{id: age, type: int}]
events: [{type: called}]
offers: [{id: tips, kind: info, value: {clv: 1}}]
journeys: [{id: survey, entry: {on: called}, steps: [{id: done, exit: done}]}]
";

    fn files(edition: u8, policy: &str) -> [(String, String); 2] {
        [("base.yaml".into(), format!("edition: {edition}{BASE}")), ("policy.yaml".into(), policy.into())]
    }

    fn cap(rule: &str) -> String {
        format!("caps: [{{id: few, match: \"{rule}\", limit: 1, window: {{rolling: 7d}}}}]")
    }

    fn quiet_hours(rule: &str) -> String {
        format!("quiet_hours: [{{match: \"{rule}\", local: ['20:00-09:00']}}]")
    }

    /// Whether the playbook is valid, and the diagnostics of its policy.
    fn validate(edition: u8, policy: &str) -> (bool, String) {
        let compiled = compile(&files(edition, policy), &Dictionary::default());
        let is_valid = compiled.is_ok();
        let diagnostics = compiled.map_or_else(|errors| errors, |compiled| compiled.warnings);
        let of_policy = diagnostics.iter().filter(|diagnostic| diagnostic.file == "policy.yaml");
        (is_valid, of_policy.map(ToString::to_string).collect())
    }

    #[test]
    fn a_name_that_a_contact_never_has_is_an_error_from_edition_3() {
        for (rule, expected) in [
            ("c.journey == 'survay'", "there is no journey survay; did you mean survey?"),
            ("c.journy == 'survey'", "a contact has no c.journy; did you mean c.journey?"),
            ("c.campain == 'spring'", "a contact has no c.campain; did you mean c.campaign?"),
            ("c.step == 'done'", "a contact has no c.step"),
            ("c.price > 5", "a contact has no c.price"),
            ("has(c.campaign)", "has(c.campaign) is always true; write c.campaign != ''"),
        ] {
            for policy in [cap(rule), quiet_hours(rule)] {
                let (is_valid, text) = validate(3, &policy);
                assert!(!is_valid && text.contains(expected), "{policy}: {text}");

                let (is_valid, text) = validate(2, &policy);
                assert!(is_valid && text.contains("warning"), "{policy}: {text}");
            }
        }

        let stock =
            "caps: [{id: s, match: \"c.journey != ''\", subject: offer_total, limit: 1, counts: accepted}]";
        assert!(validate(3, stock).1.contains("an acceptance has no c.journey;"));

        for rule in ["c.Journey in ['Survey', '']", "c.campaign == 'any'", "c.campaign.source == c.place"] {
            assert_eq!(validate(3, &cap(rule)), (true, String::new()), "{rule}");
        }
    }

    #[test]
    fn an_earlier_edition_is_warned_also_of_held_regulatory_messages() {
        for (policy, holds_regulatory) in [
            (quiet_hours("c.journey == 'survey'"), true),
            (quiet_hours("c.campaign == 'spring' && t.age > 17"), true),
            (quiet_hours("c.journey == 'survey' && c.purpose == 'service'"), false),
            (cap("c.journey == 'survey'"), false),
        ] {
            let (is_valid, text) = validate(2, &policy);
            assert!(is_valid && text.contains("before edition 3"), "{policy}: {text}");
            assert_eq!(text.contains("regulatory"), holds_regulatory, "{policy}: {text}");

            let changes = edition_changes(&files(2, &policy), Edition::THIRD);
            assert!(
                matches!(&changes[..], [change] if change.file == "policy.yaml"),
                "{policy}: {changes:?}"
            );
        }
    }

    #[test]
    fn ordering_a_quoted_version_or_number_is_warned_of_in_any_rule() {
        for (rule, is_warned) in [
            ("c.app_version >= '5.9'", true),
            ("'v5.9.1-beta' < c.app_version", true),
            ("c.channel == 'app' && c.basket > '10'", true),
            ("c.app_version == '5.9' && t.age > 17", false),
            ("number(c.basket) > number('10')", false),
            ("c.day >= '2026-01-31' && c.time < '08:00' && c.name < 'v'", false),
        ] {
            let offer = format!(
                "offers: [{{id: a, kind: info, value: {{clv: 1}}, rules: {{eligible: \"{rule}\"}}}}]"
            );
            let content = format!("{{app: {{text: \"Hello{{% if {rule} %}}!{{% endif %}}\"}}}}");
            let condition = format!("offers: [{{id: a, kind: info, value: {{clv: 1}}, content: {content}}}]");

            for policy in [cap(rule), offer, condition] {
                let (is_valid, text) = validate(3, &policy);
                assert!(is_valid, "{policy}: {text}");
                assert_eq!(text.contains("is ordered as a text"), is_warned, "{policy}: {text}");
            }
        }
    }
}
