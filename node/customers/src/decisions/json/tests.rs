use super::*;
use engine::decision::{Arm, Basis, Decision, PlanTerms, ReasonText};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::{Dictionary, Timestamp, Value};
use proptest::prelude::*;
use proptest::{collection, option};
use std::sync::LazyLock;

static PLAYBOOK: LazyLock<Playbook> = LazyLock::new(|| {
    let text =
        r#"{tags: [{id: age, type: int}], offers: [{id: known, title: 'A "known" one', value: {clv: 1}}]}"#;
    let compiled = compiler::compile::compile(&[("p.yaml".into(), text.into())], &Dictionary::default());
    compiled.expect("a valid playbook").playbook
});

fn texts() -> impl Strategy<Value = String> {
    prop_oneof![any::<String>(), "[\\x00-\\x22\\\\é]{0,9}", Just(NO_ITEMS.to_owned())]
}

fn numbers() -> impl Strategy<Value = f64> {
    prop_oneof![prop::num::f64::ANY, (-9..9).prop_map(f64::from)]
}

fn values() -> impl Strategy<Value = Value> {
    let leaves = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::Bool),
        any::<i64>().prop_map(Value::Int),
        numbers().prop_map(Value::Number),
        texts().prop_map(Value::Text),
    ];
    leaves.prop_recursive(2, 8, 4, |inner| {
        prop_oneof![
            collection::vec(inner.clone(), 0..4).prop_map(Value::List),
            collection::vec((texts(), inner), 0..4)
                .prop_map(|fields| Value::Map(fields.into_iter().collect())),
        ]
    })
}

fn plan(text: String, volume: f64) -> PlanTerms {
    let at = Timestamp::from_ms(1_800_000_000_000);
    PlanTerms {
        instance: text.into(),
        plan: "own".into(),
        offer: "known".into(),
        unit: "MB".into(),
        volume,
        price_minor: 499,
        price_decimals: 2,
        currency: "EUR".into(),
        line: None,
        playbook: "p".into(),
        valid_from: at,
        valid_to: at,
        accept_until: at,
    }
}

prop_compose! {
    fn items()(
        offer in prop_oneof![Just("known".to_owned()), texts()],
        [kind, action, script] in [texts(), texts(), texts()],
        [propensity, context_weight, value, lever, priority, shown_probability] in prop::array::uniform(numbers()),
        [price, partner_pays, effect] in prop::array::uniform(option::of(numbers())),
        (rank, contact_id, content) in (1..14usize, option::of(texts()), values()),
        reasons in collection::vec((texts(), option::of(texts()), numbers()), 0..4),
        terms in option::of((texts(), numbers())),
    ) -> Item {
        let reason = |(text, tag, contribution): (_, Option<String>, _)| ReasonText { text, tag: tag.map(Into::into), contribution };
        // Lists every field, so that a new one fails to compile until it is generated here.
        Item {
            rank, offer: offer.into(), kind: kind.into(), action: action.into(), contact_id,
            propensity, context_weight, value, lever, priority, shown_probability,
            price, content, reference: None, script, partner_pays, effect,
            reasons: reasons.into_iter().map(reason).collect(),
            plan: terms.map(|(text, volume)| plan(text, volume)),
        }
    }
}

proptest! {
    #[test]
    fn the_bytes_are_those_of_serde(items in collection::vec(items(), 0..3), channel in texts()) {
        let decision = Decision {
            decision_id: "d-1".into(),
            at: Timestamp::from_ms(0),
            expires_at: Timestamp::from_ms(1),
            playbook: "p".into(),
            channel: channel.into(),
            direction: Direction::Inbound,
            arm: Arm::Optimised,
            basis: Basis::Full,
            items,
            withheld: Vec::new(),
            next_free_at: None,
            lineage: None,
            counterfactual: None,
            line: None,
            experiment: None,
            overlapping: Vec::new(),
            pinned: None,
            holds: Vec::new(),
        };
        let customer = CustomerId::new("c-1").expect("a valid id");

        let frame = DecisionAnswer::without_items(&customer, &decision);
        let direct = String::from_utf8(to_json(&frame, &decision.items, Some(&PLAYBOOK))?)?;
        let by_serde = serde_json::to_string(&DecisionAnswer::new(&customer, &decision).with_titles(&PLAYBOOK))?;
        prop_assert_eq!(direct, by_serde);
    }
}
