//! Diagnostics for price plans.

use super::extras_tests::diagnostics_for;

const VALID_SOURCE: &str = "price_plans:
  - id: own-size
    unit: GB
    volume: {formula: \"t.usage\", step: 0.1, min: 0.5, max: 50}
    price: {formula: \"2.5 * c.volume\", step: 0.1, round: up, min: 4.99}
    lasts: 30d
    accept_within: 7d
offers:
  - {id: a, value: {clv: 1}, price_plan: own-size}
fit: [{usage: t.usage}]
";

/// Replaces `from` with `to`, and asserts that a diagnostic starts with `expected`, or that there are none if it is empty.
fn check(from: &str, to: &str, expected: &str) {
    assert!(VALID_SOURCE.contains(from), "there is no {from}");
    let diagnostics = diagnostics_for(&VALID_SOURCE.replace(from, to));
    match expected {
        "" => assert!(diagnostics.is_empty(), "{to}\n{diagnostics:#?}"),
        _ => assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.starts_with(expected)),
            "{to}\nnot {expected}\n{diagnostics:#?}"
        ),
    }
}

#[test]
fn valid_plan_compiles_with_defaults() {
    check("unit: GB", "unit: GB", "");
    check(", step: 0.1, round: up, min: 4.99", "", "");
    check("    accept_within: 7d\n", "", "");
    check(", min: 0.5, max: 50", "", "");
    check("round: up", "round: half_up, outside: clamp", "");
}

#[test]
fn non_numeric_and_context_dependent_formulas_are_rejected() {
    check("\"t.usage\", step", "\"t.usage / 0\", step", "offers.yaml:4: price plan own-size, volume:");
    check("2.5 * c.volume", "1e308 * 1e308", "offers.yaml:5: price plan own-size, price:");
    check("2.5 * c.volume", "t.usge", "offers.yaml:5: price plan own-size, price: unknown tag t.usge; did");
    check("2.5 * c.volume", "t.language", "offers.yaml:5: price plan own-size, price:");
    check("2.5 * c.volume", "c.channel == 'app'", "offers.yaml:5: price plan own-size, price:");
    check(
        "2.5 * c.volume",
        "c.discount",
        "offers.yaml:5: price plan own-size, price reads c.discount; read tags and",
    );
    check(
        "\"t.usage\", step",
        "\"c.volume\", step",
        "offers.yaml:4: price plan own-size, volume reads c.volume; read",
    );
}

#[test]
fn invalid_steps_bounds_and_rounding_are_rejected() {
    check(
        "step: 0.1, min: 0.5",
        "step: 0, min: 0.5",
        "offers.yaml:4: price plan own-size, volume: the step is 0;",
    );
    check("step: 0.1, min: 0.5", "step: 1e-9", "offers.yaml:4: price plan own-size, volume: the step is");
    check("step: 0.1, min: 0.5", "min: 0.5", "offers.yaml:4: price plan own-size, volume lacks step; add");
    check(
        "min: 4.99",
        "min: 4.995",
        "offers.yaml:5: price plan own-size, price: min is 4.995; give a number with at most 2",
    );
    check("step: 0.1, round: up", "step: 0.001", "offers.yaml:5: price plan own-size, price: step is 0.001;");
    check("step: 0.1, round: up", "step: -1", "offers.yaml:5: price plan own-size, price: the step is -1;");
    check(
        "min: 0.5, max: 50",
        "min: 5, max: 4",
        "offers.yaml:4: price plan own-size, volume: min is above max;",
    );
    check("min: 4.99", "min: -1", "offers.yaml:5: price plan own-size, price: a bound is -1;");
    check(
        "round: up",
        "round: upp",
        "offers.yaml:5: price plan own-size, price: upp is not known; did you mean up?",
    );
    check(
        "round: up",
        "outside: drop",
        "offers.yaml:5: price plan own-size, price: drop is not known; use refuse, clamp",
    );
}

#[test]
fn inconsistent_durations_names_and_offers_are_rejected() {
    check(
        "accept_within: 7d",
        "accept_within: 60d",
        "offers.yaml:7: price plan own-size can be accepted for 60d and lasts 30d;",
    );
    check("lasts: 30d", "lasts: soon", "offers.yaml:6: price plan own-size: soon is not a duration;");
    check("unit: GB", "unit: \"\"", "offers.yaml:3: price plan own-size has an unusable unit;");
    check(
        "price_plan: own-size",
        "price_plan: own-sise",
        "offers.yaml:9: offer a: unknown price plan own-sise; did you mean",
    );
    check(
        "price_plan: own-size",
        "price_plan: own-size, price: 3",
        "offers.yaml:9: offer a has a price and a price plan;",
    );
    check(
        "price_plan: own-size",
        "price_plan: own-size, volume: 3",
        "offers.yaml:9: offer a has a volume and a price plan;",
    );
    check(
        ", price_plan: own-size",
        ", volume: 3",
        "offers.yaml:2: warning: no offer names price plan own-size;",
    );
    check(
        "price_plan: own-size",
        "price_plan: own-size, content: {app: {title: \"{{ plan.cost }}\"}}",
        "offers.yaml:9: offer a, content of app: a plan has no cost; write plan. and one of volume",
    );
    check(
        ", price_plan: own-size",
        ", volume: 3, content: {app: {title: \"{{ plan.price }}\"}}",
        "offers.yaml:9: offer a, content of app: {{ plan.price }} is not a tag;",
    );
}
