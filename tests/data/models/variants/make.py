"""Trains small models on made-up customers in the ways that people do, and records what the libraries predict.

Writes customers.csv, and for each model its file and NAME.csv: the features of these customers with the library's score. The committed
files are from LightGBM 4.7 and XGBoost 3.4. XGBoost 3.2 stores dart differently; with it installed, only that model is written.
Needs lightgbm, xgboost, pandas and scikit-learn.
"""

from pathlib import Path
from typing import Any

import lightgbm
import numpy
import pandas
import scipy.sparse
import xgboost

TRAINED, ASKED = 1500, 40
random = numpy.random.default_rng(7)


def column(values: list[Any], missing: float) -> pandas.Series:
    drawn = pandas.Series(random.choice(values, TRAINED + ASKED))
    return drawn.mask(random.random(len(drawn)) < missing)


tags = pandas.DataFrame(
    {
        "age": random.integers(18, 70, TRAINED + ASKED),
        "spend": column([0.0, 0.0, 4.5, 9.9, 19.9, 35.0], 0.1),
        "plan": column(["prepaid", "postpaid", "hybrid"], 0.15),
        "city": column(["Köln", "Ulm", "Bad Ems", "Kiel", "Hof", "Jena"], 0.1),
        "region": column([10, 20, 30, 40], 0.0),
    }
)
# Values that no model has seen.
tags.loc[[TRAINED, TRAINED + 1], "city"] = "Bonn"
odds = (
    (40 - tags.age) / 25
    + 1.5 * (tags.spend == 0)
    - 1.2 * (tags.plan == "postpaid")
    + 1.5 * tags.plan.isna()
    + 1.4 * tags.city.isin(["Köln", "Hof"])
    - 1.1 * tags.region.isin([10, 30])
)
label = (random.random(len(tags)) < 1 / (1 + numpy.exp(-odds)))[:TRAINED].astype(int)

numbers = tags[["age", "spend"]]
one_hot = pandas.get_dummies(tags[["age", "spend", "plan"]])
with_nan = pandas.get_dummies(tags[["age", "plan"]], dummy_na=True)
categories = tags.assign(city=tags.city.replace("Bonn", None)).astype(dict.fromkeys(["plan", "city", "region"], "category"))
ordered = categories[["age", "plan"]].assign(plan=categories.plan.cat.as_ordered())
SMALL = {"max_depth": 3, "n_jobs": 1}
LIGHT = {"objective": "binary", "num_leaves": 6, "min_data_per_group": 5, "learning_rate": 0.4, "verbose": -1, "num_threads": 1}


def record(file: str, model: Any, features: pandas.DataFrame, scores: Any) -> None:
    model.save_model(file)
    features[TRAINED:].assign(score=numpy.asarray(scores, float)).to_csv(Path(file).with_suffix(".csv"), index=False)


def classifier(file: str, features: pandas.DataFrame, **options: Any) -> None:
    model = xgboost.XGBClassifier(**{"n_estimators": 6, **SMALL, **options})
    model.fit(features[:1200], label[:1200], eval_set=[(features[1200:TRAINED], label[1200:])], verbose=False)
    record(file, model, features, model.predict_proba(features[TRAINED:])[:, 1])


def booster(file: str, features: pandas.DataFrame, rounds: int = 6, stop: int | None = None, **options: Any) -> None:
    def matrix(rows: slice, labelled: bool) -> xgboost.DMatrix:
        return xgboost.DMatrix(features[rows], label[rows] if labelled else None, enable_categorical=True)

    model = xgboost.train(
        {"objective": "binary:logistic", **SMALL, **options},
        matrix(slice(1200), True),
        rounds,
        evals=[(matrix(slice(1200, TRAINED), True), "test")],
        early_stopping_rounds=stop,
        verbose_eval=False,
    )
    record(file, model, features, model.predict(matrix(slice(TRAINED, None), False)))


def sparse(file: str, features: pandas.DataFrame) -> None:
    matrix = scipy.sparse.csr_matrix(features.astype(float).to_numpy())
    train, asked = (
        xgboost.DMatrix(rows, labels, feature_names=list(features))
        for rows, labels in [(matrix[:TRAINED], label), (matrix[TRAINED:], None)]
    )
    model = xgboost.train({"objective": "binary:logistic", **SMALL}, train, 6)
    record(file, model, features, model.predict(asked))


def light(file: str, features: pandas.DataFrame, categorical: Any = "auto", rounds: int = 5, **options: Any) -> None:
    train = lightgbm.Dataset(features[:1200], label[:1200], categorical_feature=categorical)
    test = train.create_valid(features[1200:TRAINED], label[1200:])
    model = lightgbm.train({**LIGHT, **options}, train, rounds, valid_sets=[test])
    record(file, model, features, model.predict(features[TRAINED:]))


if xgboost.__version__.startswith("3.2."):
    classifier("xgboost-dart-3_2.json", numbers, booster="dart", rate_drop=0.4)
else:
    tags[TRAINED:].rename_axis("customer").to_csv("customers.csv")
    classifier("xgboost-dart.json", numbers, booster="dart", rate_drop=0.4)
    booster("xgboost-rate-drop.ubj", numbers, rate_drop=0.4, objective="reg:squarederror")
    classifier("xgboost-early-stopping.json", numbers, n_estimators=50, learning_rate=1, early_stopping_rounds=3, num_parallel_tree=2)
    booster("xgboost-early-stopping-booster.json", numbers, rounds=50, stop=3, eta=1)
    classifier("xgboost-one-hot.json", one_hot)
    classifier("xgboost-one-hot-nan.json", with_nan)
    sparse("xgboost-sparse.json", one_hot)
    classifier("xgboost-categories.ubj", categories, enable_categorical=True)
    booster("xgboost-categories-partitioned.json", categories, max_cat_to_onehot=1)
    light("lightgbm-dart.txt", numbers, boosting="dart", drop_rate=0.5, skip_drop=0)
    light("lightgbm-early-stopping.txt", numbers, rounds=50, early_stopping_round=3, learning_rate=1)
    light("lightgbm-one-hot.txt", one_hot)
    light("lightgbm-zero-as-missing.txt", one_hot, zero_as_missing=True)
    light("lightgbm-categories.txt", categories)
    light("lightgbm-categories-ordered.txt", ordered)
    light("lightgbm-categories-numbers.txt", tags[["age", "region"]], categorical=["region"])
