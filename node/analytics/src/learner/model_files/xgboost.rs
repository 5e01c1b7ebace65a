//! Parses the JSON format of XGBoost's `save_model`. Its floats are 32 bits wide.

use super::trees::{DAMAGED, NODES_MAX, Node, Split, Test, too_large};
use super::{Categories, FEATURES_MAX, Library, ReadOptions, TrainedModel, too_many_features};
use playbook::models::LEVELS_MAX;
use serde::Deserialize;
use serde::de::{Deserializer, Error, IgnoredAny, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;

/// Maximum total size of one feature's category names.
const NAMES_BYTES_MAX: usize = 2 << 20;

type PerNode<T> = Bounded<T, NODES_MAX>;

#[derive(Deserialize)]
struct SavedModel {
    learner: Learner,
    #[serde(default)]
    version: [u32; 3],
}

#[derive(Deserialize)]
struct Learner {
    #[serde(default)]
    attributes: Attributes,
    #[serde(default)]
    feature_names: Bounded<String, FEATURES_MAX>,
    gradient_booster: Booster,
    learner_model_param: Parameters,
    objective: Objective,
}

#[derive(Default, Deserialize)]
struct Attributes {
    best_iteration: Option<String>,
    scikit_learn: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct Parameters {
    base_score: String,
    num_feature: String,
    num_target: Option<String>,
}

#[derive(Deserialize)]
struct Objective {
    name: String,
}

/// The booster `dart` wraps a `gbtree` and has the weights of its trees. Later versions keep those with the trees.
#[derive(Deserialize)]
struct Booster {
    model: Option<Forest>,
    gbtree: Option<Box<Booster>>,
    weight_drop: Option<Bounded<f32, LEVELS_MAX>>,
}

#[derive(Deserialize)]
struct Forest {
    trees: Option<Bounded<SavedTree, LEVELS_MAX>>,
    weight_drop: Option<Bounded<f32, LEVELS_MAX>>,
    /// The first tree of each iteration.
    iteration_indptr: Option<PerNode<u32>>,
    gbtree_model_param: Option<ForestParameters>,
    cats: Option<SavedCategories>,
}

#[derive(Deserialize)]
struct ForestParameters {
    num_parallel_tree: Option<String>,
}

#[derive(Deserialize)]
struct SavedCategories {
    enc: Bounded<CategoryNames, FEATURES_MAX>,
}

/// `values` holds numbers, or the bytes of strings if `offsets` is present.
#[derive(Deserialize)]
struct CategoryNames {
    offsets: Option<Bounded<usize, FEATURES_MAX>>,
    values: Bounded<i64, NAMES_BYTES_MAX>,
}

#[derive(Deserialize)]
struct SavedTree {
    left_children: PerNode<i32>,
    right_children: PerNode<i32>,
    split_indices: PerNode<u32>,
    /// The threshold of a split, or the value of a leaf.
    split_conditions: PerNode<Number>,
    default_left: PerNode<Flag>,
    /// The nodes that split by categories, and the part of `categories` that leads right in each.
    #[serde(default)]
    categories_nodes: PerNode<u32>,
    #[serde(default)]
    categories_segments: PerNode<u32>,
    #[serde(default)]
    categories_sizes: PerNode<u32>,
    #[serde(default)]
    categories: PerNode<u32>,
}

/// NaN where the file has null.
#[derive(Deserialize)]
#[serde(from = "Option<f32>")]
struct Number(f32);

impl From<Option<f32>> for Number {
    fn from(number: Option<f32>) -> Self {
        Number(number.unwrap_or(f32::NAN))
    }
}

/// Written as 1 and 0, or by older versions as true and false.
struct Flag(bool);

impl<'de> Deserialize<'de> for Flag {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Flag(matches!(<&RawValue>::deserialize(deserializer)?.get(), "1" | "true")))
    }
}

pub fn read(text: &str, options: ReadOptions) -> Result<TrainedModel, String> {
    // Some versions write NaN as the threshold of a categorical split, which JSON does not have.
    let repaired = text.contains("NaN").then(|| text.replace(",NaN", ",null").replace("[NaN", "[null"));
    let SavedModel { learner, version } = serde_json::from_str(repaired.as_deref().unwrap_or(text))
        .map_err(|error| format!("{:.200}; use save_model of XGBoost", error.to_string()))?;
    let is_logistic = match &*learner.objective.name {
        "binary:logistic" | "reg:logistic" => true,
        "reg:squarederror" | "reg:absoluteerror" | "reg:pseudohubererror" => false,
        other => {
            return Err(format!(
                "it has the objective {other:.60}; train it as binary:logistic or reg:squarederror"
            ));
        }
    };
    let Parameters { base_score, num_feature, num_target } = learner.learner_model_param;
    let base = base_score.trim_matches(['[', ']']).parse::<f32>().ok();
    let base = base.filter(|_| num_target.is_none_or(|targets| targets == "1"));
    let base = base.ok_or("it does not return a single number; train a model for each target")?;
    let count =
        num_feature.parse().ok().filter(|count| *count <= FEATURES_MAX).ok_or_else(too_many_features)?;
    let features = match learner.feature_names.0 {
        names if names.is_empty() => (0..count).map(|index: usize| format!("f{index}")).collect(),
        names => names,
    };
    let Booster { model, gbtree, weight_drop } = learner.gradient_booster;
    let no_trees = "it has no trees; train it with the booster gbtree or dart";
    let forest = model.or_else(|| gbtree?.model).ok_or(no_trees)?;
    let saved = &forest.trees.as_ref().ok_or(no_trees)?.0;
    let weights = weight_drop.as_ref().or(forest.weight_drop.as_ref()).map_or(&[][..], |weights| &weights.0);
    if !weights.is_empty() && weights.len() != saved.len() {
        return Err(DAMAGED.to_owned());
    }
    let (used, note) = trees_used(&forest, saved.len(), &learner.attributes, options.best_iteration);
    let size = |tree: &SavedTree| {
        tree.left_children.0.len() + tree.categories_sizes.0.iter().map(|size| *size as usize).sum::<usize>()
    };
    if saved[..used].iter().map(size).sum::<usize>() > NODES_MAX {
        return Err(too_large());
    }
    let trees = saved[..used].iter().enumerate().map(|(index, saved)| {
        convert_tree(saved, weights.get(index).copied().unwrap_or(1.0), options.zero_is_missing)
            .ok_or(DAMAGED)
    });
    Ok(TrainedModel {
        library: Library::XgBoost,
        features,
        base: f64::from(if is_logistic { -(1.0 / base - 1.0).ln() } else { base }),
        sigmoid: is_logistic.then_some(1.0),
        trees: trees.collect::<Result<_, _>>()?,
        categories: categories(forest.cats.as_ref(), version),
        notes: note.into_iter().collect(),
    })
}

/// The number of trees used for prediction. After early stopping, the scikit-learn interface stops at the best iteration, while `Booster`
/// uses all trees.
fn trees_used(
    forest: &Forest,
    total: usize,
    attributes: &Attributes,
    use_best: Option<bool>,
) -> (usize, Option<String>) {
    let Some(best) = attributes.best_iteration.as_ref().and_then(|best| best.parse::<u32>().ok()) else {
        return (total, None);
    };
    let rounds = best as usize + 1;
    let parallel =
        forest.gbtree_model_param.as_ref().and_then(|params| params.num_parallel_tree.as_ref()?.parse().ok());
    let recorded_offset = forest.iteration_indptr.as_ref().and_then(|starts| starts.0.get(rounds));
    let until_best =
        recorded_offset.map_or(rounds.saturating_mul(parallel.unwrap_or(1)), |first| *first as usize);
    if until_best >= total {
        return (total, None);
    }
    let (used, hint) = if use_best.unwrap_or(attributes.scikit_learn.is_some()) {
        (until_best, "--best-iteration=false uses all, as Booster.predict does".to_owned())
    } else {
        (total, format!("--best-iteration uses {until_best}, as the scikit-learn interface does"))
    };
    (used, Some(format!("it stopped early, and {used} of its {total} trees are used; {hint}")))
}

/// Versions before 3.1 don't store categories. Those before 3.4 may store wrong offsets for non-ASCII names.
fn categories(saved: Option<&SavedCategories>, version: [u32; 3]) -> Categories {
    let names = |saved: &CategoryNames| {
        let Some(offsets) = &saved.offsets else {
            return Some(saved.values.0.iter().take(FEATURES_MAX).map(i64::to_string).collect());
        };
        let bytes: Vec<u8> = saved.values.0.iter().map(|byte| *byte as u8).collect();
        let text = String::from_utf8(bytes).ok().filter(|text| text.is_ascii() || version >= [3, 4, 0])?;
        offsets.0.windows(2).map(|ends| Some(text.get(ends[0]..ends[1])?.to_owned())).collect()
    };
    saved.map_or(Categories::Unknown, |saved| Categories::ByFeature(saved.enc.0.iter().map(names).collect()))
}

fn convert_tree(saved: &SavedTree, weight: f32, zero_missing: bool) -> Option<Vec<Node>> {
    let node = |node_index: usize| {
        let left = saved.left_children.0[node_index];
        let right = *saved.right_children.0.get(node_index)?;
        let number = saved.split_conditions.0.get(node_index)?.0;
        if left == -1 {
            return Some(Node::Leaf(f64::from(number * weight)));
        }
        let feature = *saved.split_indices.0.get(node_index)?;
        let children = [left as u32, right as u32];
        let missing_left = saved.default_left.0.get(node_index)?.0;
        let Ok(index) = saved.categories_nodes.0.binary_search(&(node_index as u32)) else {
            // XGBoost tests `<`, not `<=`.
            let test =
                Test::AtMost(f64::from(Some(number).filter(|threshold| !threshold.is_nan())?.next_down()));
            return Some(Node::Split(Split { feature, test, missing_left, zero_missing }, children));
        };
        let from = *saved.categories_segments.0.get(index)?;
        let count = *saved.categories_sizes.0.get(index)?;
        let mut codes = saved.categories.0.get(from as usize..)?.get(..count as usize)?.to_vec();
        codes.sort_unstable();
        let split =
            Split { feature, test: Test::InSet(codes.into()), missing_left: !missing_left, zero_missing };
        Some(Node::Split(split, [children[1], children[0]]))
    };
    (0..saved.left_children.0.len()).map(node).collect()
}

/// A list that is refused as soon as it has more than `MAX` items.
struct Bounded<T, const MAX: usize>(Vec<T>);

impl<T, const MAX: usize> Default for Bounded<T, MAX> {
    fn default() -> Self {
        Bounded(Vec::new())
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for Bounded<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Bounded::default())
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for Bounded<T, MAX> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while let Some(item) = items.next_element()? {
            if self.0.len() == MAX {
                return Err(A::Error::custom(format_args!(
                    "it is too large: a list of trees, nodes or features has more than {MAX} items"
                )));
            }
            self.0.push(item);
        }
        self.0.shrink_to_fit();
        Ok(self)
    }
}
