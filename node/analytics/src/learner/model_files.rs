//! Models as data scientists hand them over, turned into a file of the playbook.
//!
//! What can't be answered exactly as its own program does is refused. Leaves out whether the model may read its tags: the playbook's
//! compiler says so.

mod lightgbm;
mod xgboost;

use actors::Timestamp;
use actors::playbook::models::TreePoint;
use actors::playbook::{Playbook, TagKind};
use serde_json::Value as Json;
use std::collections::BTreeMap;

const CATEGORIES: &str =
    "it splits by categories; train it with one column for each value, such as plan__prepaid";

/// A model as its file tells it.
#[derive(Debug)]
pub struct TrainedModel {
    features: Vec<String>,
    base: f64,
    sigmoid: Option<f64>,
    bits: u8,
    /// As a playbook writes them.
    trees: Vec<String>,
}

/// Where a model goes in a playbook.
#[derive(Clone, Copy, Debug)]
pub struct ModelPlace<'a> {
    /// The tag that has its answer.
    pub tag: &'a str,
    /// What that is in plain words, where the model's file has to declare it.
    pub declared_as: Option<&'a str>,
    /// The offer whose propensity it is.
    pub offer: Option<&'a str>,
    /// `tag` or `tag=value` for each feature.
    pub inputs: &'a [String],
}

impl TrainedModel {
    /// Reads LightGBM's text or XGBoost's JSON.
    ///
    /// # Errors
    /// What is wrong, and what to do.
    pub fn read(text: &str) -> Result<TrainedModel, String> {
        match text.trim_start_matches('\u{feff}').trim_start() {
            text if text.starts_with('{') => xgboost::read(text),
            text if text.starts_with("tree") => lightgbm::read(text),
            _ => Err("it is of no known form; use save_model of LightGBM, or of XGBoost with a name that ends in .json".to_owned()),
        }
    }

    /// What each feature reads: as `given` says, else the tag of its name, or the value in a name such as `plan__prepaid`.
    ///
    /// # Errors
    /// Features that are no tag, and given ones that are no feature.
    pub fn inputs(
        &self,
        playbook: &Playbook,
        given: &BTreeMap<String, String>,
    ) -> Result<Vec<String>, String> {
        if let Some(stray) = given.keys().find(|name| !self.features.contains(name)) {
            return Err(format!("it has no feature {stray}; map one of {:.1000}", self.features.join(", ")));
        }
        let is_no_tag = |input: &str| input.split('=').next().and_then(|id| playbook.tag(id)).is_none();
        if let Some((name, _)) = given.iter().find(|(_, input)| is_no_tag(input)) {
            return Err(format!("map.{name} names no tag of the playbook; write TAG or TAG=VALUE"));
        }
        let input = |name: &String| given.get(name).cloned().or_else(|| input_named(name, playbook));
        let unknown: Vec<&str> =
            self.features.iter().filter(|name| input(name).is_none()).map(|it| &**it).collect();
        match unknown.is_empty() {
            true => Ok(self.features.iter().filter_map(input).collect()),
            false => Err(format!(
                "no tag is named like the features {:.1000}; declare them, or map each to TAG or TAG=VALUE",
                unknown.join(", ")
            )),
        }
    }

    /// The file of the playbook.
    #[must_use]
    pub fn yaml(&self, place: ModelPlace<'_>, since: Timestamp) -> String {
        let tag = Json::from(place.tag);
        let mut lines = vec!["# Written by `rapport learning import`.".to_owned()];
        lines.extend(
            place
                .declared_as
                .map(|text| format!("tags: [{{id: {tag}, type: number, text: {}}}]", Json::from(text))),
        );
        lines.push(format!("models:\n  - id: {tag}\n    since: \"{since}\""));
        lines.extend(place.offer.map(|offer| format!("    for: {}", Json::from(offer))));
        lines.extend(self.sigmoid.map(|slope| format!("    sigmoid: {slope}")));
        lines.push(format!("    bits: {}\n    base: {}", self.bits, self.base));
        for (key, items) in [("inputs", place.inputs), ("trees", &self.trees)] {
            lines.push(format!("    {key}:"));
            lines.extend(items.iter().map(|item| format!("      - {}", Json::from(&**item))));
        }
        lines.join("\n") + "\n"
    }
}

fn input_named(feature: &str, playbook: &Playbook) -> Option<String> {
    if playbook.tag(feature).is_some() {
        return Some(feature.to_owned());
    }
    feature.rmatch_indices(['_', '=']).take(16).find_map(|(at, _)| {
        let (tag, rest) = (playbook.tag(&feature[..at])?, &feature[at..]);
        let marked = rest.strip_prefix("__").or_else(|| rest.strip_prefix('='));
        // One underscore may as well be part of another name.
        let is_listed = |value: &&str| {
            tag.kind == TagKind::Enum && playbook.dictionary.enum_value_meant(tag.number, value).is_some()
        };
        Some(format!("{}={}", tag.id, marked.or_else(|| Some(&rest[1..]).filter(is_listed))?))
    })
}

/// A tree of at most so many points, as a playbook writes it. `point` tells a point, and of a split the two below it.
fn write_tree(
    root: i64,
    points_max: usize,
    point: impl Fn(i64) -> Option<(TreePoint, [i64; 2])>,
) -> Result<String, String> {
    let (mut words, mut next) = (Vec::new(), vec![root]);
    while let Some(at) = next.pop() {
        let found = point(at).filter(|_| words.len() < points_max);
        let (point, [left, right]) = found.ok_or("one of its trees is damaged; save the model again")?;
        if matches!(point, TreePoint::Split { .. }) {
            next.extend([right, left]);
        }
        words.push(point.to_string());
    }
    Ok(words.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors::playbook::compile::compile;
    use actors::playbook::{Dictionary, TagValue};

    const LIGHTGBM: &str = include_str!("../../../../tests/data/models/lightgbm.txt");
    const XGBOOST: &str = include_str!("../../../../tests/data/models/xgboost.json");
    const ANSWERS: &str = include_str!("../../../../tests/data/models/answers.csv");
    const PLAYBOOK: &str = "tags: [{id: age, type: int}, {id: spend, type: number}, {id: plan, type: enum, values: [prepaid, postpaid]}]
offers: [{id: a, value: {clv: 1}}]";

    fn imported(text: &str) -> Result<Playbook, String> {
        let compiled = |more: String| {
            let files = [("p.yaml".to_owned(), PLAYBOOK.to_owned()), ("m.yaml".to_owned(), more)];
            compile(&files, &Dictionary::default()).unwrap().playbook
        };
        let model = TrainedModel::read(text)?;
        let inputs = model.inputs(&compiled(String::new()), &BTreeMap::new())?;
        let place =
            ModelPlace { tag: "risk", declared_as: Some("a \"risk\": #1"), offer: None, inputs: &inputs };
        Ok(compiled(model.yaml(place, Timestamp::from_ms(0))))
    }

    #[test]
    fn models_answer_as_the_programs_that_trained_them() {
        let from_windows = format!("\u{feff}{}", LIGHTGBM.replace('\n', "\r\n"));
        for (text, column) in [(LIGHTGBM, 3), (&from_windows, 3), (XGBOOST, 4)] {
            let playbook = imported(text).unwrap();
            for line in ANSWERS.lines().skip(1) {
                let cells: Vec<Option<f64>> = line.split(',').map(|cell| cell.parse().ok()).collect();
                let tags = BTreeMap::from([
                    ("age", cells[0].map(|age| TagValue::Int(age as i64))),
                    ("spend", cells[1].map(TagValue::Number)),
                    ("plan", cells[2].map(|prepaid| TagValue::Enum(1 - prepaid as u16))),
                ]);
                let answer =
                    playbook.models[0].answer(|tag| tags[&*playbook.tags[&tag].id].as_ref()).unwrap();
                assert!((answer - cells[column].unwrap()).abs() < 1e-9, "{line}: {answer}");
            }
        }
    }

    #[test]
    fn what_would_answer_otherwise_is_refused() {
        let check = |text: &str, expected: &str| {
            let said = imported(text).map(drop).unwrap_err();
            assert!(said.contains(expected), "{said}");
        };
        check("age,spend", "no known form");
        check(&LIGHTGBM[..LIGHTGBM.find("Tree=3").unwrap()], "cut off");
        check(&LIGHTGBM.replace("binary sigmoid:1", "poisson"), "objective poisson");
        check(&LIGHTGBM.replace("num_cat=0", "num_cat=1"), "categories");
        check(&LIGHTGBM.replace("left_child=", "left_child=0 "), "damaged");
        check(&LIGHTGBM.replace("spend", "age_group"), "features age_group;");
        check(&XGBOOST[..500], "save_model");
        check(&XGBOOST.replace("binary:logistic", "multi:softprob"), "objective multi:softprob");
    }
}
