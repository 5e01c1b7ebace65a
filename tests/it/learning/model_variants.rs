//! Imported models against their libraries' own predictions, for each way of training in `data/models/variants/make.py`.

use super::home_of;
use crate::harness::{CommandOutput, Node, rapport};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::Path;

const VARIANTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/models/variants");
const PLAYBOOK: &str = "
tags:
  - {id: age, type: int}
  - {id: spend, type: number}
  - {id: plan, type: enum, values: [prepaid, postpaid, hybrid]}
  - {id: city, type: string}
  - {id: region, type: int}
offers: [{id: top-up, value: {clv: 1}}]
";

fn import(node: &Node, model: &str, more: &[&str]) -> CommandOutput {
    let file = Path::new(VARIANTS).join(model);
    rapport(
        &[&["learning", "import", file.to_str().unwrap(), "--tag", "risk", "--server", node.server()], more]
            .concat(),
    )
}

fn rows_of(model: &str) -> String {
    Path::new(VARIANTS).join(model).with_extension("csv").to_str().unwrap().to_owned()
}

#[test]
fn customers_get_the_scores_that_the_libraries_predict() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    let table = format!("{VARIANTS}/customers.csv");
    rapport(&["import", "tags", &table, "--server", node.server()]).assert_success();
    let table = fs::read_to_string(table).unwrap();
    let customers: Vec<&str> = table.lines().skip(1).filter_map(|line| line.split(',').next()).collect();
    let names =
        fs::read_dir(VARIANTS).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let models: Vec<String> =
        names.filter(|name| !name.ends_with(".csv") && !name.ends_with(".py")).collect();
    assert_eq!((models.len(), customers.len()), (17, 40));
    for model in models {
        let rows = rows_of(&model);
        let words = ["--check", &rows, "--zero-is-missing"];
        let output =
            import(&node, &model, &words[..if model.contains("sparse") { 3 } else { 2 }]).assert_success();
        assert!(output.stderr.contains("40 rows were reproduced"), "{model}: {output:?}");
        for (customer, row) in customers.iter().zip(fs::read_to_string(rows).unwrap().lines().skip(1)) {
            let expected: f64 = row.rsplit(',').next().unwrap().parse().unwrap();
            let score = node.client().value(customer, "risk").as_f64().unwrap();
            assert!((score - expected).abs() < 1e-6, "{model}: {score} for {customer}, {row}");
        }
    }
}

#[test]
fn a_model_that_does_not_reproduce_its_scores_is_refused() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    let before = node.client().get("/v1/playbooks").ok();
    for (model, more) in [
        ("xgboost-sparse.json", "--json"),
        ("xgboost-early-stopping.json", "--best-iteration=false"),
        ("xgboost-early-stopping-booster.json", "--best-iteration"),
        ("xgboost-categories.ubj", "--categories=plan=prepaid,hybrid,postpaid"),
    ] {
        let output = import(&node, model, &["--check", &rows_of(model), more]);
        assert!(output.exit_code == 1 && output.stderr.contains("does not reproduce"), "{model}: {output:?}");
    }
    assert_eq!(node.client().get("/v1/playbooks").ok(), before);
}

#[test]
fn a_model_that_is_damaged_unsupported_or_too_large_is_refused_with_the_reason() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    let check = |model: &str, expected: &str| {
        let reply =
            node.client().json("POST", "/v1/learning/models", &json!({"model": model, "tag": "risk"}));
        assert!(
            reply.status == 422 && reply.json()["detail"].as_str().unwrap().contains(expected),
            "{expected}: {reply}"
        );
    };
    let read = |name: &str| fs::read_to_string(format!("{VARIANTS}/{name}")).unwrap();
    let light = read("lightgbm-dart.txt");
    let boost = read("xgboost-categories-partitioned.json");
    check("age,spend", "format is unknown");
    check(&light[..light.find("Tree=3").unwrap()], "truncated");
    check(&light.replace("binary sigmoid:1", "poisson"), "objective poisson");
    check(&light.replace("left_child=", "left_child=0 "), "damaged");
    check(&light.replace("spend", "age_group"), "features age_group;");
    check(&boost[..500], "save_model");
    check(&boost.replace("binary:logistic", "multi:softprob"), "objective multi:softprob");
    check(&boost.replace("\"cats\"", "\"unread\""), "--categories plan=");

    let lightgbm =
        |trees: &str| format!("tree\nobjective=regression\nfeature_names=age{trees}\nend of trees");
    let chain = |splits: i32| {
        let list =
            |item: &dyn Fn(i32) -> i32| (0..splits).map(|at| format!("{} ", item(at))).collect::<String>();
        let zeros = list(&|_| 0);
        let left = list(&|at| !at);
        let right = list(&|at| if at + 1 < splits { at + 1 } else { !splits });
        format!(
            "\nTree=0\nsplit_feature={zeros}\nthreshold={zeros}\ndecision_type={zeros}\nleft_child={left}\nright_child={right}\nleaf_value={zeros}0"
        )
    };
    check(&lightgbm(&chain(50_000)), "depths of its trees");
    check(&lightgbm(&"\nTree=0\nleaf_value=1".repeat(50_001)), "depths of its trees");
    check(&lightgbm(&format!("\nTree=0\nleaf_value={}", "0 ".repeat(500_001))), "more than 1000000 splits");
    let mut circular: Json = serde_json::from_str(&boost).unwrap();
    circular["learner"]["gradient_booster"]["model"]["trees"][0]["left_children"][0] = json!(0);
    check(&circular.to_string(), "damaged");

    let whole = fs::read(format!("{VARIANTS}/xgboost-categories.ubj")).unwrap();
    let cut = home.path().join("cut.ubj");
    fs::write(&cut, &whole[..whole.len() / 2]).unwrap();
    let output = import(&node, cut.to_str().unwrap(), &[]);
    assert!(output.exit_code == 2 && output.stderr.contains("truncated"), "{output:?}");
}
