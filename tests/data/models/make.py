"""Trains two small models on made-up customers, and writes down what their own programs answer. Needs numpy, lightgbm and xgboost."""

import lightgbm
import numpy
import xgboost

chance = numpy.random.default_rng(1)
names = ["age", "spend", "plan__prepaid"]
x = numpy.column_stack([chance.integers(18, 40, 2000), chance.integers(0, 12, 2000) * 3.3, chance.integers(0, 2, 2000)])
y = chance.random(2000) < 1 / (1 + numpy.exp((x[:, 0] - 25) / 6 + x[:, 1] / 20 - 1.5 * x[:, 2]))
x[::7, 1] = numpy.nan
light = lightgbm.train({"objective": "binary", "num_leaves": 6, "learning_rate": 0.4, "verbose": -1}, lightgbm.Dataset(x, y, feature_name=names), 5)
boost = xgboost.train({"objective": "binary:logistic", "max_depth": 3}, xgboost.DMatrix(x, y, feature_names=names), 5)
light.save_model("lightgbm.txt")
boost.save_model("xgboost.json")
asked = x[:60]
# No age was missing in training.
asked[3::9, 0] = numpy.nan
rows = numpy.column_stack([asked, light.predict(asked), boost.predict(xgboost.DMatrix(asked, feature_names=names))])
with open("answers.csv", "w") as out:
    for row in [[*names, "lightgbm", "xgboost"], *rows.tolist()]:
        print(",".join(map(str, row)).replace("nan", ""), file=out)
