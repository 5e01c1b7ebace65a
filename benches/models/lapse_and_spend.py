#!/usr/bin/env python3
"""How well does `rapport learning predict` foresee lapse and spend, beside BG/NBD and LightGBM?

    benches/models/lapse_and_spend.py LOG --days 60 [--customer COLUMN] [--time COLUMN] [--amount EXPRESSION] [--cut-offs 3] [--silent]
    benches/models/lapse_and_spend.py generated --days 30

LOG is a table of purchases: CSV, Parquet, or text with blanks between its columns. A customer's rows of one day are one purchase.
A customer lapses after DAYS days without one. At each cut-off, every method sees only the earlier purchases, and predicts for the next DAYS
days which active customers will lapse, and what each customer will spend. The last cut-off is DAYS before the log's end, and the
others precede it by a third of that each. The figures are means over the cut-offs. With --silent, any customer lapses who buys
nothing in those days. That needs no life cycle, and so no daily rounds.

* Rapport gets the purchases as a file of events, a playbook with five indicators, and no settings.
* BG/NBD (Fader, Hardie and Lee 2005), with Gamma-Gamma for amounts, is fitted by maximum likelihood.
* LightGBM gets 47 features of the raw log at up to twelve earlier cut-offs, and stops early on a fifth of the customers.

Exits with 10 if Rapport's AUC or rank correlation is over 0.01 below either, or its calibration error is over two points above LightGBM's.
Needs lightgbm, pandas and scipy.
"""

import argparse
import pathlib
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from typing import Any

import lightgbm  # type: ignore[import-not-found, unused-ignore]
import numpy as np  # type: ignore[import-not-found, unused-ignore]
import pandas as pd  # type: ignore[import-not-found, import-untyped, unused-ignore]
from scipy import optimize, special, stats  # type: ignore[import-not-found, import-untyped, unused-ignore]

# A pandas table or column. A log has the columns `customer`, `day` and `amount`, and is sorted by day.
type Table = Any

OVER_BUDGET = 10
ACCURACY_GAP_MAX = 0.01
CALIBRATION_GAP_MAX = 0.02
TRAINING_CUT_OFFS_MAX = 12
FIRST_DAY = "2020-01-01"

PLAYBOOK = """
tenant: {{zone: UTC, currency: USD}}
tags:
  - {{id: stage, type: enum, values: [active, lapsed]}}
  - {{id: last_at, type: time}}
  - {{id: recency, type: number, formula: "days_since(t.last_at)"}}
  - {{id: count_long, type: number}}
  - {{id: sum_long, type: number}}
  - {{id: count_short, type: number}}
  - {{id: sum_short, type: number}}
  - {{id: lapse, type: number}}
  - {{id: spend, type: number}}
events:
  - type: purchase
    data: {{amount: number}}
    updates:
      - {{tag: last_at, last: event.time}}
      - {{tag: count_long, ewma: 1, half_life: {long}d}}
      - {{tag: sum_long, ewma: data.amount, half_life: {long}d}}
      - {{tag: count_short, ewma: 1, half_life: {short}d}}
      - {{tag: sum_short, ewma: data.amount, half_life: {short}d}}
offers: [{{id: any, value: {{clv: 1}}}}]
"""
BY_SILENCE = """
outcomes: [{{id: bought, on: purchase, amount: data.amount, within: {days}d}}]
models: [{{id: lapse, predicts: bought}}, {{id: spend, predicts: bought, measure: amount}}]
"""
BY_STAGE = """
lifecycle:
  tag: stage
  stages: [active, lapsed]
  daily: "06:00"
  moves:
    - {{from: active, to: lapsed, when: "t.recency >= {days}"}}
    - {{from: lapsed, to: active, when: "t.recency < {days}"}}
outcomes:
  - {{id: lapsed, on_stage: lapsed, within: {days}d, better: less}}
  - {{id: bought, on: purchase, amount: data.amount, within: {days}d}}
models:
  - {{id: lapse, predicts: lapsed}}
  - {{id: spend, predicts: bought, measure: amount}}
"""


@dataclass
class Horizon:
    days: int
    is_silent: bool


@dataclass
class Forecast:
    """By customer."""

    lapse: Table
    spend: Table


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("log")
    parser.add_argument("--days", type=int, required=True)
    parser.add_argument("--customer", default="customer")
    parser.add_argument("--time", default="time")
    parser.add_argument("--amount", default="amount", help="a column, or a product such as Quantity*UnitPrice")
    parser.add_argument("--cut-offs", type=int, default=3)
    parser.add_argument("--silent", action="store_true")
    parser.add_argument("--customers-max", type=int, help="use a random sample of the customers")
    parser.add_argument("--rapport", default="target/release/rapport")
    args = parser.parse_args()

    log = generated_log() if args.log == "generated" else read_log(args.log, args.customer, args.time, args.amount)
    if args.customers_max:
        kept = log.customer.drop_duplicates().sample(frac=1, random_state=1).head(args.customers_max)
        log = log[log.customer.isin(kept)]
    print(f"{len(log):,} purchases by {log.customer.nunique():,} customers in {log.day.max() + 1} days")

    horizon = Horizon(args.days, args.silent)
    rows = []
    for step in range(args.cut_offs):
        cut_off = log.day.max() + 1 - args.days - step * (args.days // 3)
        past = log[log.day < cut_off]
        forecasts = {
            "Rapport": by_rapport(past, horizon, args.rapport),
            "BG/NBD": by_bg_nbd(past, cut_off, horizon),
            "LightGBM": by_lightgbm(past, cut_off, horizon),
        }
        truth = outcomes(log, cut_off, horizon)
        rows += [{"method": method, **judge(forecast, truth)} for method, forecast in forecasts.items()]

    results = pd.DataFrame(rows).groupby("method", sort=False).mean()
    print(results.round(3).to_string())
    ranks = results[["auc", "rank correlation"]]
    calibration = results["calibration error"]
    is_accurate = (ranks.loc["Rapport"] >= ranks.max() - ACCURACY_GAP_MAX).all()
    if not is_accurate or calibration["Rapport"] > calibration["LightGBM"] + CALIBRATION_GAP_MAX:
        sys.exit(OVER_BUDGET)


def read_log(path: str, customer: str, time: str, amount: str) -> Table:
    if path.endswith(".parquet"):
        table = pd.read_parquet(path)
    else:
        table = pd.read_csv(path, sep=r"\s+" if path.endswith(".txt") else ",", encoding_errors="replace")
    table = table.dropna(subset=[customer])
    dates = pd.to_datetime(table[time].astype(str)).dt.normalize()
    log = pd.DataFrame({"customer": pd.factorize(table[customer])[0], "day": (dates - dates.min()).dt.days, "amount": table.eval(amount)})
    return log[log.amount > 0].groupby(["day", "customer"], as_index=False).amount.sum()


def generated_log() -> Table:
    """Customers who buy at a rate of their own until they stop."""
    random = np.random.default_rng(1)
    rows = []
    for customer in range(600):
        rate, level, lifetime = random.gamma(2, 0.04), random.lognormal(3, 0.6), random.exponential(300)
        days = np.flatnonzero(random.random(200) < rate * (np.arange(200) < lifetime))
        rows += [(day, customer, level * random.lognormal(0, 0.3)) for day in days]
    return pd.DataFrame(sorted(rows), columns=["day", "customer", "amount"])


def outcomes(log: Table, cut_off: int, horizon: Horizon) -> Forecast:
    """A purchase is made at noon, so the round that is DAYS + 1 days after its date finds the customer lapsed."""
    days = horizon.days
    last = log[log.day < cut_off].groupby("customer").day.max()
    ahead = log[log.day.between(cut_off, cut_off + days - 1)].groupby("customer")
    following = ahead.day.min().reindex(last.index, fill_value=cut_off + days)
    lapse = following == cut_off + days if horizon.is_silent else (following > last + days)[last + days >= cut_off]
    return Forecast(lapse.astype(float), ahead.amount.sum().reindex(last.index, fill_value=0.0))


def judge(forecast: Forecast, truth: Forecast) -> dict[str, float]:
    """A customer without a score gets the mean of the others."""
    risk, spend = (
        scores.reindex(actual.index).fillna(scores.mean()).fillna(0.0)
        for scores, actual in ((forecast.lapse, truth.lapse), (forecast.spend, truth.spend))
    )
    lapsed = truth.lapse == 1
    by_risk = pd.DataFrame({"risk": risk, "lapse": truth.lapse}).groupby(deciles(risk)).mean()
    return {
        "auc": stats.mannwhitneyu(risk[lapsed], risk[~lapsed]).statistic / lapsed.sum() / (~lapsed).sum(),
        "lift": by_risk.lapse.iloc[-1] / truth.lapse.mean(),
        "calibration error": (by_risk.risk - by_risk.lapse).abs().mean(),
        "rank correlation": np.nan_to_num(stats.spearmanr(spend, truth.spend).statistic),
        "spend lift": truth.spend.groupby(deciles(spend)).mean().iloc[-1] / truth.spend.mean(),
    }


def deciles(scores: Table) -> Table:
    return pd.qcut(scores.rank(method="first"), 10, labels=False)


def by_rapport(past: Table, horizon: Horizon, program: str) -> Forecast:
    days = horizon.days
    playbook = PLAYBOOK + (BY_SILENCE if horizon.is_silent else BY_STAGE)
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "playbook").mkdir()
        (folder / "playbook/playbook.yaml").write_text(playbook.format(days=days, long=2 * days, short=days // 2))
        times = pd.Timestamp(FIRST_DAY) + pd.to_timedelta(past.day + 0.5, unit="D")
        events = {"id": past.index, "type": "purchase", "subject": past.customer, "time": times.dt.strftime("%FT%TZ"), "amount": past.amount}
        pd.DataFrame(events).to_csv(folder / "events.csv", index=False)

        command = [program, "learning", "predict", f"{name}/playbook", "--events", f"{name}/events.csv", "--scores", f"{name}/scores.csv"]
        run = subprocess.run(command, capture_output=True, text=True, check=False)
        if run.returncode != 0:
            print(run.stdout, run.stderr, sep="\n", file=sys.stderr)
        scores = pd.read_csv(folder / "scores.csv", index_col="customer")
    return Forecast(1 - scores.lapse if horizon.is_silent else scores.lapse, scores.spend)


def by_bg_nbd(past: Table, cut_off: int, horizon: Horizon) -> Forecast:
    days = horizon.days
    customers = past.groupby("customer")
    first, last = customers.day.min(), customers.day.max()
    # The paper's names: the repeat purchases, the time of the last one, and the time observed.
    x, t_x, age = customers.size() - 1, last - first, cut_off - first - 0.5

    def log_terms(r: float, alpha: float, a: float, b: float) -> tuple[Table, Table, Table]:
        shared = special.gammaln(r + x) - special.gammaln(r) + r * np.log(alpha) + special.betaln(a, b + x) - special.betaln(a, b)
        gone = np.log(a / (b + np.maximum(x, 1) - 1)) - (r + x) * np.log(alpha + t_x)
        return shared, -(r + x) * np.log(alpha + age), gone.where(x > 0, -np.inf)

    def misfit(logarithms: Any) -> float:
        shared, alive, gone = log_terms(*np.exp(logarithms))
        return float(-(shared + np.logaddexp(alive, gone)).mean())

    r, alpha, a, b = np.exp(optimize.minimize(misfit, [0, 3, 0, 1], bounds=[(-7, 7)] * 4).x)
    _, alive, gone = log_terms(r, alpha, a, b)
    is_alive = special.expit(alive - gone)
    days_left = days if horizon.is_silent else (last + days + 1 - cut_off).clip(lower=0)
    lapse = 1 - is_alive + is_alive * ((alpha + age) / (alpha + age + days_left)) ** (r + x)

    # The sum over n of the chance of an nth purchase. Unlike the closed form, it does not overflow for frequent buyers.
    purchases, survival = 0.0, 1.0
    for n in range(4 * days):
        purchases += survival * stats.nbinom.sf(n, r + x, (alpha + age) / (alpha + age + days))
        survival *= (b + x + n) / (a + b + x + n)
    return Forecast(lapse, is_alive * purchases * gamma_gamma(customers.size(), customers.amount.mean()))


def gamma_gamma(count: Table, mean: Table) -> Table:
    """Each customer's expected amount."""

    def misfit(logarithms: Any) -> float:
        p, q, v = np.exp(logarithms)
        shape = p * count
        powers = q * np.log(v) + (shape - 1) * np.log(mean) + shape * np.log(count) - (shape + q) * np.log(v + mean * count)
        return float(-(powers - special.betaln(shape, q)).mean())

    p, q, v = np.exp(optimize.minimize(misfit, [1, 1, np.log(mean.mean())], bounds=[(-5, 7), (0.01, 7), (-5, 15)]).x)
    return p * (v + count * mean) / (p * count + q - 1)


def by_lightgbm(past: Table, cut_off: int, horizon: Horizon) -> Forecast:
    days = horizon.days
    earlier = range(cut_off - days, days - 1, -(days // 3))[:TRAINING_CUT_OFFS_MAX]
    examples = [(features(past, day, days), outcomes(past, day, horizon)) for day in earlier]
    present = features(past, cut_off, days)

    def predict(objective: str, labels: list[Table]) -> Table:
        inputs = pd.concat(table.loc[label.index] for (table, _), label in zip(examples, labels, strict=True))
        label = pd.concat(labels)
        is_held_out = inputs.index % 5 == 0
        training, held_out = (lightgbm.Dataset(inputs[rows], label[rows]) for rows in (~is_held_out, is_held_out))
        settings = {"objective": objective, "learning_rate": 0.03, "num_leaves": 15, "min_data_in_leaf": 50, "feature_fraction": 0.7}
        settings |= {"verbose": -1, "seed": 1, "num_threads": 1}
        model = lightgbm.train(settings, training, 1000, [held_out], callbacks=[lightgbm.early_stopping(50, verbose=False)])
        return pd.Series(model.predict(present), present.index)

    return Forecast(predict("binary", [truth.lapse for _, truth in examples]), predict("tweedie", [truth.spend for _, truth in examples]))


def features(log: Table, cut_off: int, days: int) -> Table:
    past = log[log.day < cut_off].assign(ago=lambda table: cut_off - table.day)
    past["gap"] = past.groupby("customer").day.diff()
    customers = past.groupby("customer")
    columns = {"recency": customers.ago.min(), "age": customers.ago.max(), "count": customers.size(), "sum": customers.amount.sum()}
    for column in ("amount", "gap"):
        columns |= {f"{column}_{name}": customers[column].agg(name) for name in ("mean", "median", "std", "min", "max", "first", "last")}

    for span in (days // 4, days // 2, days, 2 * days, 4 * days):
        for name, weight in (("window", past.ago <= span), ("decayed", 0.5 ** (past.ago / span))):
            columns[f"count_{name}_{span}"] = weight.groupby(past.customer).sum()
            columns[f"sum_{name}_{span}"] = (weight * past.amount).groupby(past.customer).sum()

    for name in ("count", "sum"):
        columns[f"{name}_per_day"] = columns[name] / columns["age"]
        columns[f"{name}_before"] = columns[f"{name}_window_{2 * days}"] - columns[f"{name}_window_{days}"]
        columns[f"{name}_trend"] = columns[f"{name}_decayed_{days // 2}"] / columns[f"{name}_decayed_{2 * days}"]
    columns["overdue"] = columns["recency"] / columns["gap_median"]
    columns["regularity"] = columns["gap_std"] / columns["gap_mean"]
    columns["silent_share"] = columns["recency"] / columns["age"]
    return pd.DataFrame(columns)


if __name__ == "__main__":
    main()
