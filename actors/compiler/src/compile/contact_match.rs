//! Compiles the `match` of caps and quiet hours, which can read a contact's journey and campaign run.

use super::context::CompileContext;
use super::rule_names::{ContactOrigin, compared_texts};
use super::sites::Site;
use crate::edition::Edition;
use crate::source::Text;
use crate::text::{FilePosition, typo_correction};
use playbook::Rule;
use playbook::base::case_folding::is_same_name;
use playbook::fields::{ORIGIN_FIELDS, ORIGIN_JOURNEY, is_offer_term};
use playbook::rules::expr::Expr;
use playbook::vocabulary::NameSet;

/// Names from other parts of the playbook that no contact has.
const FOREIGN_FIELDS: [&str; 5] = ["unit", "valid_to", "step", "run", "use_case"];

pub fn contact_match(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<Rule> {
    // In a stored playbook of an earlier edition, `c.journey` and `c.campaign` are fields of the request's context.
    if Edition::from_source(cx.source) < Edition::CURRENT {
        return cx.rule(text, Site::Contact, label);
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

/// Reports fields that would be looked up in the request's context, but are hardly meant to be.
fn check_fields(rule: &Rule, at: FilePosition, label: &str, cx: &mut CompileContext<'_>) {
    for path in rule.reads_context() {
        if ORIGIN_FIELDS.iter().any(|(name, origin_path)| is_same_name(path, name) || **path == **origin_path)
        {
            continue;
        }

        let hint = match typo_correction(path, ORIGIN_FIELDS.map(|(name, _)| name)) {
            Some(name) => format!("did you mean c.{name}?"),
            None if FOREIGN_FIELDS.contains(&&**path) || is_offer_term(path) => {
                "match by c.offer, c.journey or c.campaign.".into()
            }
            None => continue,
        };
        let fix = format!("{hint} A field of your own context needs another name, such as c.session.{path}");
        cx.error_unless_stored("unknown_field", at, format!("{label}: a contact has no c.{path}"), fix);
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

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    const BASE: &str = "
tags: [{id: age, type: int}]
events: [{type: called}]
offers: [{id: tips, kind: info, value: {clv: 1}}]
journeys: [{id: survey, entry: {on: called}, steps: [{id: done, exit: done}]}]
";

    fn files(policy: &str) -> [(String, String); 2] {
        [("base.yaml".into(), BASE.into()), ("policy.yaml".into(), policy.into())]
    }

    fn cap(rule: &str) -> String {
        format!("caps: [{{id: few, match: \"{rule}\", limit: 1, window: {{rolling: 7d}}}}]")
    }

    fn quiet_hours(rule: &str) -> String {
        format!("quiet_hours: [{{match: \"{rule}\", local: ['20:00-09:00']}}]")
    }

    /// Whether the playbook is valid, and the diagnostics of its policy.
    fn validate(policy: &str) -> (bool, String) {
        let compiled = compile(&files(policy), &Dictionary::default());
        let is_valid = compiled.is_ok();
        let diagnostics = compiled.map_or_else(|errors| errors, |compiled| compiled.warnings);
        let of_policy = diagnostics.iter().filter(|diagnostic| diagnostic.file == "policy.yaml");
        (is_valid, of_policy.map(ToString::to_string).collect())
    }

    #[test]
    fn a_name_that_a_contact_never_has_is_an_error() {
        for (rule, expected) in [
            ("c.journey == 'survay'", "there is no journey survay; did you mean survey?"),
            ("c.journy == 'survey'", "a contact has no c.journy; did you mean c.journey?"),
            ("c.campain == 'spring'", "a contact has no c.campain; did you mean c.campaign?"),
            ("c.step == 'done'", "a contact has no c.step"),
            ("c.price > 5", "a contact has no c.price"),
            ("has(c.campaign)", "has(c.campaign) is always true; write c.campaign != ''"),
        ] {
            for policy in [cap(rule), quiet_hours(rule)] {
                let (is_valid, text) = validate(&policy);
                assert!(!is_valid && text.contains(expected), "{policy}: {text}");
            }
        }

        let stock =
            "caps: [{id: s, match: \"c.journey != ''\", subject: offer_total, limit: 1, counts: accepted}]";
        assert!(validate(stock).1.contains("an acceptance has no c.journey;"));

        for rule in ["c.Journey in ['Survey', '']", "c.campaign == 'any'", "c.campaign.source == c.place"] {
            assert_eq!(validate(&cap(rule)), (true, String::new()), "{rule}");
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
                let (is_valid, text) = validate(&policy);
                assert!(is_valid, "{policy}: {text}");
                assert_eq!(text.contains("is ordered as a text"), is_warned, "{policy}: {text}");
            }
        }
    }
}
