//! Differential tests against the `cel` crate's interpreter, with random expressions over tags that have values.

use super::inputs_map::InputsMap;
use super::*;
use crate::dictionary::Declaration;
use proptest::prelude::*;

const NUMBERS: [&str; 3] = ["a", "b", "c"];
const FLAGS: [&str; 2] = ["p", "q"];
const TEXTS: [&str; 2] = ["u", "v"];

fn number() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        prop::sample::select(&NUMBERS[..]).prop_map(|tag| format!("t.{tag}")),
        (-40i32..40).prop_map(|number| format!("{:?}", f64::from(number) / 4.0)),
    ];
    leaf.prop_recursive(3, 8, 2, |inner| {
        prop_oneof![
            (inner.clone(), prop::sample::select(&["+", "-", "*"][..]), inner.clone())
                .prop_map(|(left, operator, right)| format!("({left} {operator} {right})")),
            (inner.clone(), 1i32..40)
                .prop_map(|(operand, divisor)| format!("({operand} / {:?})", f64::from(divisor) / 4.0)),
            inner.prop_map(|operand| format!("-({operand})")),
        ]
    })
}

fn condition() -> impl Strategy<Value = String> {
    let operator = prop::sample::select(&["==", "!=", "<", "<=", ">", ">="][..]);
    let text = prop::sample::select(&["'x'", "'y'", "'zz'"][..]);
    let leaf = prop_oneof![
        (number(), operator.clone(), number())
            .prop_map(|(left, operator, right)| format!("{left} {operator} {right}")),
        prop::sample::select(&FLAGS[..]).prop_map(|tag| format!("t.{tag}")),
        (prop::sample::select(&TEXTS[..]), operator, text.clone())
            .prop_map(|(tag, operator, text)| format!("t.{tag} {operator} {text}")),
        (prop::sample::select(&TEXTS[..]), prop::collection::vec(text, 1..3))
            .prop_map(|(tag, list)| format!("t.{tag} in [{}]", list.join(", "))),
        prop::sample::select(&["has(t.a)", "has(t.u)", "true", "false"][..]).prop_map(str::to_owned),
    ];
    leaf.prop_recursive(4, 16, 2, |inner| {
        prop_oneof![
            (inner.clone(), inner.clone()).prop_map(|(left, right)| format!("({left}) && ({right})")),
            (inner.clone(), inner.clone()).prop_map(|(left, right)| format!("({left}) || ({right})")),
            inner.prop_map(|operand| format!("!({operand})")),
        ]
    })
}

/// Evaluates a rule with the `cel` interpreter.
fn evaluate_with_cel(text: &str, numbers: [f64; 3], flags: [bool; 2], texts: [&str; 2]) -> bool {
    let program = cel::Program::compile(text).unwrap();
    let mut context = cel::Context::default();
    let mut tags: HashMap<String, cel::Value> = HashMap::new();
    tags.extend(NUMBERS.iter().zip(numbers).map(|(id, value)| ((*id).to_owned(), cel::Value::Float(value))));
    tags.extend(FLAGS.iter().zip(flags).map(|(id, value)| ((*id).to_owned(), cel::Value::Bool(value))));
    tags.extend(TEXTS.iter().zip(texts).map(|(id, value)| ((*id).to_owned(), value.into())));
    context.add_variable_from_value("t", tags);
    match program.execute(&context) {
        Ok(cel::Value::Bool(result)) => result,
        other => panic!("{text}: {other:?}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]
    #[test]
    fn evaluator_agrees_with_the_cel_interpreter(
        text in condition(),
        numbers in prop::array::uniform3(-8i32..8),
        flags in prop::array::uniform2(any::<bool>()),
        texts in prop::array::uniform2(prop::sample::select(&["x", "y", "zz", "w"][..])),
    ) {
        let kinds = NUMBERS.map(|id| (id, TagKind::Number)).into_iter()
            .chain(FLAGS.map(|id| (id, TagKind::Bool))).chain(TEXTS.map(|id| (id, TagKind::Text)));
        let declared = kinds.clone().map(|(id, kind)| Declaration { id, kind, values: &[] });
        let dictionary = Dictionary::default().extended_by(declared).unwrap();
        let scope = kinds.fold(Scope::new(&dictionary), |scope, (id, kind)| scope.with_tag(id, kind));
        let numbers = numbers.map(|number| f64::from(number) / 2.0);
        let mut inputs = InputsMap::new(Timestamp::from_ms(0));
        for (id, value) in NUMBERS.iter().zip(numbers) {
            inputs = inputs.with_tag(&dictionary, id, TagValue::Number(value));
        }
        for (id, value) in FLAGS.iter().zip(flags) {
            inputs = inputs.with_tag(&dictionary, id, TagValue::Bool(value));
        }
        for (id, value) in TEXTS.iter().zip(texts) {
            inputs = inputs.with_tag(&dictionary, id, TagValue::Text(value.into()));
        }
        let rule = Rule::compile(&text, &scope).map_err(|errors| TestCaseError::fail(format!("{text}: {errors:?}")))?;
        prop_assert_eq!(rule.holds(&inputs), Some(evaluate_with_cel(&text, numbers, flags, texts)), "{}", text);
    }

    #[test]
    fn rule_never_holds_without_a_required_tag(text in condition(), flag in any::<bool>(), missing_ix in 0usize..7) {
        let values = NUMBERS.map(|id| (id, TagKind::Number, TagValue::Number(1.0))).into_iter()
            .chain(FLAGS.map(|id| (id, TagKind::Bool, TagValue::Bool(flag))))
            .chain(TEXTS.map(|id| (id, TagKind::Text, TagValue::Text("x".into()))));
        let declared = values.clone().map(|(id, kind, _)| Declaration { id, kind, values: &[] });
        let dictionary = Dictionary::default().extended_by(declared).unwrap();
        let scope = values.clone().fold(Scope::new(&dictionary), |scope, (id, kind, _)| scope.with_tag(id, kind));
        let remaining = values.clone().enumerate().filter(|(ix, _)| *ix != missing_ix);
        let inputs = remaining.fold(InputsMap::new(Timestamp::from_ms(0)), |inputs, (_, (id, _, value))| {
            inputs.with_tag(&dictionary, id, value)
        });
        let (id, kind, _) = values.clone().nth(missing_ix).unwrap();
        let tag = dictionary.number(id, kind).unwrap();
        let rule = Rule::compile(&text, &scope).map_err(|errors| TestCaseError::fail(format!("{text}: {errors:?}")))?;
        prop_assert!(!rule.requires_tag(tag) || rule.holds(&inputs) != Some(true), "{} without {}", text, id);
    }

    #[test]
    fn arbitrary_text_never_panics(text in "\\PC{0,80}") {
        let dictionary = Dictionary::default();
        let _ = Rule::compile(&text, &Scope::new(&dictionary));
    }

    #[test]
    fn arbitrary_tokens_never_panic(text in "[tc.()\\[\\]&|!<>=+*/'\" a1-]{0,60}") {
        let dictionary = Dictionary::default();
        let _ = Rule::compile(&text, &Scope::new(&dictionary));
    }
}
