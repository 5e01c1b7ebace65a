#!/usr/bin/env python3
"""How well does a node recommend from a history of purchases, beside popularity and item-to-item?

    benches/models/purchases.py PURCHASES.csv[.gz] --cut-off 2011-09-01 [--visits 20000] [--accept 0.1] [--repeats]
    benches/models/purchases.py generated

The file has the columns `customer`, `product` and `at`. The purchases before the cut-off are imported, shifted so that the cut-off is
today. Each of their products is an offer of value 1 with the default prior and the rule `!owns(...)`. After `rapport learning history`,
each customer who bought both before and after the cut-off gets one list of 13, as a dry run. An offer is a hit if they bought it afterwards.

Half of these customers are then the templates of visitors. Each visit is by a new customer with a template's history, who requests a list
and accepts its hits. Once the visits have been learned from, the other half is judged again. Needs numpy and scipy.
"""

import argparse
import concurrent.futures
import csv
import datetime
import gzip
import json
import pathlib
import random
import sys
import tempfile
import time
from collections import defaultdict
from dataclasses import dataclass
from typing import Any

import numpy as np  # type: ignore[import-not-found, unused-ignore]
from scipy import sparse  # type: ignore[import-not-found, import-untyped, unused-ignore]

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from one_node import Node

# A customer, a product and a day.
Purchase = tuple[str, str, datetime.date]
# The recommended products of each customer, the best first.
Lists = dict[str, list[str]]

LIST_LENGTH = 13
CALLERS = 8
# The learner pauses for up to a minute between two reads of a large sample.
LEARNER_PAUSE_S = 75
LEARNING_TIMEOUT_S = 900


@dataclass
class Split:
    cut_off: datetime.date
    # The days on which each customer bought each product before the cut-off.
    history: dict[str, dict[str, set[datetime.date]]]
    # The later purchases of the customers who have a history.
    future: dict[str, set[str]]
    products: list[str]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("table", help="a CSV file, or `generated` for a small synthetic one")
    parser.add_argument("--cut-off", type=datetime.date.fromisoformat, metavar="DATE", help="default: after three quarters of the purchases")
    parser.add_argument("--visits", type=int, default=20_000, metavar="N")
    parser.add_argument("--accept", type=float, default=1, metavar="SHARE", help="the share of their hits that visitors accept")
    parser.add_argument("--prior", type=float, help="written for every offer")
    parser.add_argument("--repeats", action="store_true", help="products are bought repeatedly, so owned ones are offered too")
    parser.add_argument("--answer-within", type=int, default=10, metavar="SECONDS", help="the response window")
    parser.add_argument("--seed", type=int, default=0, metavar="N")
    parser.add_argument("--rapport", default="target/release/rapport", help="the program")
    parser.add_argument("--port", type=int, default=18_520)
    return parser.parse_args()


def generate(rng: random.Random) -> list[Purchase]:
    """A year of 600 customers, who mostly buy from one of three ranges of 20 products."""
    purchases = []
    for customer in range(600):
        for _ in range(10):
            taste = customer % 3 if rng.random() < 0.9 else rng.randrange(3)
            day = datetime.date(2025, 1, 1) + datetime.timedelta(rng.randrange(365))
            purchases.append((f"c{customer}", f"p{taste * 20 + rng.randrange(20)}", day))
    return purchases


def read(path: str) -> list[Purchase]:
    with gzip.open(path, "rt") if path.endswith(".gz") else open(path) as file:
        return [(row["customer"], row["product"], datetime.date.fromisoformat(row["at"][:10])) for row in csv.DictReader(file)]


def split_at(purchases: list[Purchase], cut_off: datetime.date) -> Split:
    history: dict[str, dict[str, set[datetime.date]]] = defaultdict(dict)
    future = defaultdict(set)
    for customer, product, day in purchases:
        if day < cut_off:
            history[customer].setdefault(product, set()).add(day)
        else:
            future[customer].add(product)

    products = sorted({product for bought in history.values() for product in bought})
    return Split(cut_off, dict(history), {customer: future[customer] for customer in sorted(history) if customer in future}, products)


def baselines(split: Split, repeats: bool) -> dict[str, Lists]:
    columns = {product: column for column, product in enumerate(split.products)}
    rows = {customer: row for row, customer in enumerate(split.history)}
    cells = [(len(days), rows[customer], columns[product]) for customer, bought in split.history.items() for product, days in bought.items()]
    values, row_numbers, column_numbers = zip(*cells)
    counts = sparse.csr_matrix((values, (row_numbers, column_numbers)), dtype=float)
    owned = counts.sign()
    buyers = np.asarray(owned.sum(axis=0)).ravel()
    normalised = owned @ sparse.diags(buyers**-0.5)

    lists: dict[str, Lists] = defaultdict(dict)
    for customer in split.future:
        own_counts = counts[rows[customer]].toarray().ravel()
        scores = {"most popular": buyers, "item-to-item": normalised.T @ (normalised @ np.sign(own_counts))}
        if repeats:
            scores["own most bought"] = own_counts + buyers / (buyers.max() + 1)
        for name, score in scores.items():
            ranking = np.argsort(-score, kind="stable")
            if not repeats:
                ranking = ranking[own_counts[ranking] == 0]
            lists[name][customer] = [split.products[column] for column in ranking[:LIST_LENGTH]]
    return lists


def playbook(split: Split, args: argparse.Namespace) -> dict[str, Any]:
    offers = []
    for product in split.products:
        rules = {} if args.repeats else {"rules": {"applicable": f"!owns('{product}')"}}
        prior = {"prior": {"default": args.prior}} if args.prior else {}
        offers.append({"id": product, "value": {"clv": 1}, "answer_within": f"{args.answer_within}s", **rules, **prior})
    return {"tags": [{"id": "unused", "type": "bool"}], "offers": offers}


def import_customers(node: Node, split: Split, templates: dict[str, str]) -> None:
    """Imports each customer with consents, and with the history of their template."""
    shift = datetime.datetime.now(datetime.UTC).date() - split.cut_off
    with open(f"{node.work}/consents.csv", "w") as consents, open(f"{node.work}/purchases.csv", "w") as purchases:
        print("customer,purpose,channel,state", file=consents)
        print("customer,product,at", file=purchases)
        for customer, template in templates.items():
            consents.writelines(f"{customer},{purpose},any,granted\n" for purpose in ("marketing", "profiling"))
            for product, days in split.history[template].items():
                purchases.writelines(f"{customer},{product},{day + shift}T00:00:00Z\n" for day in sorted(days))

    node.command("import", "consents", consents.name)
    node.command("import", "purchases", purchases.name)


def decide(node: Node, customer: str, look: bool) -> Any:
    return node.call("POST", f"/v1/customers/{customer}/decisions", {"channel": "app", "limit": LIST_LENGTH, "look": look})


def recommend(node: Node, split: Split, customers: list[str], repeats: bool) -> Lists:
    with concurrent.futures.ThreadPoolExecutor(CALLERS) as callers:
        decisions = callers.map(lambda customer: decide(node, customer, look=True), customers)
        lists = {customer: [item["offer"] for item in decision["items"]] for customer, decision in zip(customers, decisions)}

    owned = sum(offer in split.history[customer] for customer, offers in lists.items() for offer in offers)
    model = node.call("GET", "/v1/learning")["model"]
    print(f"{owned} owned products offered; `{model['decides']}` decides: {model['why']}")
    print(f"learned from {model['outcomes']} outcomes; fallback: {model['fallback']}; miscalibrated: {model.get('miscalibrated')}")
    if owned and not repeats:
        sys.exit("an owned product was offered")
    return lists


def visit(node: Node, visitor: str, wanted: set[str]) -> bool:
    """Returns whether the first place was accepted."""
    decision = decide(node, visitor, look=False)
    offers = [item["offer"] for item in decision["items"]]
    for offer in offers:
        if offer in wanted:
            node.call("POST", f"/v1/customers/{visitor}/responses", {"decision_id": decision["decision_id"], "offer": offer, "response": "accepted"})
    return not wanted.isdisjoint(offers[:1])


def play_visits(node: Node, split: Split, templates: list[str], args: argparse.Namespace, rng: random.Random) -> None:
    visitors = {f"visitor-{number}": rng.choice(templates) for number in range(args.visits)}
    wanted = [{product for product in sorted(split.future[template]) if rng.random() < args.accept} for template in visitors.values()]
    import_customers(node, split, visitors)

    started = time.monotonic()
    accepted = 0
    fallbacks = set()
    with concurrent.futures.ThreadPoolExecutor(CALLERS) as callers:
        for number, is_accepted in enumerate(callers.map(lambda visitor, products: visit(node, visitor, products), visitors, wanted)):
            accepted += is_accepted
            if number % 200 == 0:
                fallbacks.add(node.call("GET", "/v1/learning")["model"]["fallback"])
    print(f"\n{args.visits} visits in {time.monotonic() - started:.0f} s, {accepted / args.visits:.3f} of first places accepted")
    print(f"fallbacks meanwhile: {', '.join(sorted(fallbacks - {None})) or 'none'}", flush=True)


def await_learner(node: Node, args: argparse.Namespace) -> None:
    """Waits until the model covers nearly all visits, or no longer changes."""
    time.sleep(args.answer_within)
    started = changed_at = time.monotonic()
    table = None
    while time.monotonic() < min(changed_at + LEARNER_PAUSE_S, started + LEARNING_TIMEOUT_S):
        model = node.call("GET", "/v1/learning")["model"]
        if model["outcomes"] >= 0.98 * args.visits:
            return
        if model["table"] != table:
            table, changed_at = model["table"], time.monotonic()
        time.sleep(1)


def print_hit_rates(title: str, split: Split, customers: list[str], methods: dict[str, Lists]) -> None:
    print(f"\n{f'{title}, {len(customers)} customers':<36}{'first place':>12}{'all 13':>9}")
    for name, lists in methods.items():
        first = sum(offer in split.future[customer] for customer in customers for offer in lists[customer][:1])
        hits = sum(offer in split.future[customer] for customer in customers for offer in lists[customer])
        print(f"{name:<36}{first / len(customers):>12.3f}{hits / len(customers) / LIST_LENGTH:>9.3f}", flush=True)


def main() -> None:
    args = arguments()
    rng = random.Random(args.seed)
    purchases = generate(rng) if args.table == "generated" else read(args.table)
    split = split_at(purchases, args.cut_off or sorted(day for _, _, day in purchases)[len(purchases) * 3 // 4])
    customers = rng.sample(list(split.future), len(split.future))
    judged, templates = customers[::2], customers[1::2]
    methods = baselines(split, args.repeats)

    with tempfile.TemporaryDirectory(prefix="purchases.") as work:
        playbook_dir = pathlib.Path(work, "playbook")
        playbook_dir.mkdir()
        (playbook_dir / "all.json").write_text(json.dumps(playbook(split, args)))
        with Node(args.rapport, args.port, work, "--playbook", playbook_dir) as node:
            import_customers(node, split, {customer: customer for customer in split.history})
            started = time.monotonic()
            print(node.command("learning", "history").decode())
            print(f"{len(split.products)} offers; `learning history` took {time.monotonic() - started:.0f} s")
            methods["Rapport on its first day"] = recommend(node, split, customers, args.repeats)
            print_hit_rates("All", split, customers, methods)
            if not args.visits:
                return

            play_visits(node, split, templates, args, rng)
            await_learner(node, args)
            methods[f"Rapport after {args.visits} visits"] = recommend(node, split, judged, args.repeats)
            print_hit_rates("The judged half", split, judged, methods)


if __name__ == "__main__":
    main()
