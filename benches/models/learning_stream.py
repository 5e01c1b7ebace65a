#!/usr/bin/env python3
"""The baseline of learning_stream.rs: scikit-learn's lasso on the same sampled rows, all in memory at once.

    benches/models/learning_stream.py DIR

One lasso is fitted to all rows, one to each family's residuals and one to each offer's. The penalty is two standard errors of a weight.
For `uplift-operator`, one lasso is fitted to the trials' effects, on logarithms with means for missing values.
"""

import pathlib
import sys

import numpy as np  # type: ignore[import-not-found, unused-ignore]
from sklearn.linear_model import Lasso  # type: ignore[import-not-found, import-untyped, unused-ignore]

TAGS = 600
TEST_CUSTOMERS = 4_000


def uplift(path: pathlib.Path) -> None:
    rows = np.fromfile(path, "<f4").reshape(-1, TAGS + 1)
    tags = np.nan_to_num(rows[:, :TAGS] - np.nanmean(rows[:, :TAGS], axis=0)).astype(float)
    tags /= tags.std(axis=0)
    effects, truth = np.split(rows[:, TAGS], [-TEST_CUSTOMERS])
    model = Lasso(alpha=2 * effects.std() / len(effects) ** 0.5, precompute=True).fit(tags[:-TEST_CUSTOMERS], effects)
    constant, reached = max(truth.sum(), 0), truth[model.predict(tags[-TEST_CUSTOMERS:]) > 0].sum()
    print(f"share {(reached - constant) / (truth.clip(0).sum() - constant):.2f}")


def main() -> None:
    if (profiles := pathlib.Path(sys.argv[1], "profiles")).exists():
        return uplift(profiles)
    train = np.memmap(f"{sys.argv[1]}/train", "<f4", "r").reshape(-1, TAGS + 4)
    offers, families, oversampling, residuals = np.array(train[:, TAGS:]).T
    test = np.fromfile(f"{sys.argv[1]}/test", "<f4").reshape(-1, TAGS + int(offers.max()) + 1)
    truth = test[:, TAGS:]
    scores = np.zeros_like(truth)
    for rate in np.unique(oversampling):
        residuals[oversampling == rate] -= residuals[oversampling == rate].mean()
    for pools in (np.zeros_like(offers), families, offers):
        for pool in np.unique(pools):
            own = np.flatnonzero(pools == pool)
            tags = train[own, :TAGS]
            model = Lasso(alpha=2 * residuals[own].std() / len(own) ** 0.5).fit(tags, residuals[own])
            residuals[own] -= model.predict(tags)
            scores[:, np.unique(offers[own]).astype(int)] += model.predict(test[:, :TAGS])[:, None]
    constant, reached = truth.mean(axis=0).max(), truth[np.arange(len(truth)), scores.argmax(axis=1)].mean()
    print(f"{len(train)} rows: share {(reached - constant) / (truth.max(axis=1).mean() - constant):.2f}")


if __name__ == "__main__":
    main()
