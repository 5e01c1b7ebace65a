#!/usr/bin/env python3
"""Does `learning history` find the truth in simulated worlds: the revenue, the reasons, and the reaction to a purchase or a page view?

    benches/models/telecom_worlds.py [operator] [upgrades] [unsold] [zeros] [usage] [browsing] [tasteless] [recipes] [--seed N] [--scale 0.1]

Each world is loaded through the CLI into a node of its own, and judged through the API, on decisions that do not explore. `zeros` needs libfaketime.
"""

import argparse
import csv
import datetime
import glob
import json
import math
import os
import random
import shutil
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from statistics import mean
from typing import Any
from unittest.mock import patch

sys.path.append(str(Path(__file__).resolve().parents[1]))
from one_node import Node

JUDGED = 1_000


@dataclass
class Customer:
    name: str
    tags: list[float]
    # The age in days of each product's purchase.
    purchases: dict[int, int] = field(default_factory=dict)


def probability(log_odds: float) -> float:
    return 1 / (1 + math.exp(-log_odds))


def days_ago(days: float) -> str:
    return (datetime.datetime.now(datetime.UTC) - datetime.timedelta(days)).isoformat()


def product(number: int, value: float = 1, prior: float | None = None) -> dict[str, Any]:
    offer = {"id": f"p{number}", "title": f"Product {number}", "value": {"clv": value}, "rules": {"applicable": f"!owns('p{number}')"}}
    return offer | ({"prior": {"default": prior}} if prior else {})


def load(node: Node, kind: str, header: list[str], rows: Iterable[Iterable[Any]]) -> None:
    path = Path(node.work, f"{kind}.csv")
    with path.open("w") as file:
        csv.writer(file).writerows([header, *rows])
    node.command("import", kind, path)


def grant_consents(node: Node, customers: list[Customer]) -> None:
    grants = ((customer.name, purpose, "granted") for customer in customers for purpose in ("marketing", "profiling"))
    load(node, "consents", ["customer", "purpose", "state"], grants)


def load_purchases(node: Node, customers: list[Customer]) -> None:
    rows = [(customer.name, f"p{number}", days_ago(age)) for customer in customers for number, age in customer.purchases.items()]
    if rows:
        load(node, "purchases", ["customer", "product", "at"], rows)


def load_tags(node: Node, customers: list[Customer]) -> None:
    header = ["customer", *(f"t{n}" for n in range(len(customers[0].tags)))]
    load(node, "tags", header, ([customer.name, *(f"{value:.4f}" for value in customer.tags)] for customer in customers))


def write_playbook(work: str | Path, offers: list[dict[str, Any]], tag_count: int) -> Path:
    folder = Path(work, "playbook")
    folder.mkdir(exist_ok=True)
    tags = [{"id": f"t{n}", "type": "number"} for n in range(tag_count)]
    (folder / "all.json").write_text(json.dumps({"tags": tags, "offers": offers, "explore": {"start": 0, "steady": 0, "ramp": "1d"}}))
    return folder


@contextmanager
def serve(offers: list[dict[str, Any]], customers: list[Customer], args: argparse.Namespace) -> Iterator[Node]:
    with (
        tempfile.TemporaryDirectory() as work,
        Node(args.rapport, args.port, work, "--playbook", write_playbook(work, offers, len(customers[0].tags))) as node,
    ):
        grant_consents(node, customers)
        load_tags(node, customers)
        load_purchases(node, customers)
        yield node


def first_place(node: Node, customer: Customer, look: bool = True) -> tuple[int, list[dict[str, Any]]]:
    """The product and its reasons."""
    item = node.call("POST", f"/v1/customers/{customer.name}/decisions", {"channel": "app", "limit": 1, "look": look})["items"][0]
    return int(item["offer"][1:]), item["reasons"]


class Operator:
    """Twelve products are worth 3 to 300, and the dearer ones sell less. Each depends on three of 20 tags, and a phone sells its insurance."""

    PHONE, INSURANCE = 11, 5

    def __init__(self, rng: random.Random, size: int) -> None:
        self.values: list[float] = [3 * 100 ** (n / 11) for n in range(12)]
        self.levels = [math.log(0.03) + 0.8 * math.log(3 / value) + rng.gauss(0, 0.3) for value in self.values]
        self.weights = [{tag: rng.choice([-0.6, 0.6]) for tag in rng.sample(range(20), 3)} for _ in self.values]
        self.customers = [Customer(f"c{n}", [rng.gauss(0, 1) for _ in range(20)]) for n in range(size)]
        for customer in self.customers:
            for month in range(17, -1, -1):
                for number, log_odds in self.log_odds(customer, month).items():
                    if rng.random() < probability(log_odds):
                        customer.purchases[number] = 30 * month + rng.randrange(30)

    def causes(self, customer: Customer, number: int, month: int = -1) -> dict[str, float]:
        """Months count backwards, so -1 is the next one."""
        causes = {f"t{tag}": weight * customer.tags[tag] for tag, weight in self.weights[number].items()}
        if number == self.INSURANCE and customer.purchases.get(self.PHONE, -1) // 30 == month + 1:
            causes[f"Because you bought Product {self.PHONE}"] = 4.5
        return causes

    def log_odds(self, customer: Customer, month: int) -> dict[int, float]:
        return {n: level + sum(self.causes(customer, n, month).values()) for n, level in enumerate(self.levels) if n not in customer.purchases}

    def acceptance(self, customer: Customer) -> dict[int, float]:
        """A banner triples the odds."""
        return {number: probability(log_odds + math.log(3)) for number, log_odds in self.log_odds(customer, -1).items()}

    def judge(self, node: Node) -> str:
        earned, possible, is_false, is_named = [], [], [], []
        for customer in self.customers[:JUDGED]:
            number, reasons = first_place(node, customer)
            revenues = {n: rate * self.values[n] for n, rate in self.acceptance(customer).items()}
            earned.append(revenues[number])
            possible.append(max(revenues.values()))

            causes, named = self.causes(customer, number), [reason.get("tag") or reason["text"] for reason in reasons]
            is_false += [causes.get(name, 0) <= 0 for name in named]
            is_named.append(max(causes, key=causes.__getitem__) in named)
        return f"revenue {sum(earned) / sum(possible):.3f}, false reasons {mean(is_false or [0]):.3f}, main cause named {mean(is_named):.3f}"


def operator(rng: random.Random, args: argparse.Namespace) -> None:
    world = Operator(rng, int(12_000 * args.scale))
    rates = [world.acceptance(customer) for customer in world.customers]
    priors = [mean(rate[n] for rate in rates if n in rate) for n in range(12)]

    with serve([product(n) for n in range(12)], world.customers, args) as node:
        for count in (0, 6, 12):
            written = rng.sample(range(12), count)
            offers = [product(n, value, priors[n] if n in written else None) for n, value in enumerate(world.values)]
            node.command("playbook", "apply", write_playbook(node.work, offers, 20))
            node.command("learning", "history")
            print(f"operator, {count} true priors: {world.judge(node)}")

        prospects = [customer for customer in world.customers if not {world.PHONE, world.INSURANCE} & set(customer.purchases)]
        buyers = [Customer(customer.name, [], {world.PHONE: 0}) for customer in prospects[:100]]
        load_purchases(node, buyers)
        print(f"operator: insurance leads for {mean(first_place(node, buyer)[0] == world.INSURANCE for buyer in buyers):.2f} of phone buyers")


class Upgrades(Operator):
    """The three dearest products are phones. The older a customer's phone, the likelier a purchase, which resets its age in the last tag."""

    PHONES, AGE_TAG = (9, 10, 11), "t20"

    def __init__(self, rng: random.Random, size: int) -> None:
        self.first_ages = {f"c{n}": rng.randrange(24) for n in range(size)}
        super().__init__(rng, size)
        for customer in self.customers:
            customer.tags.append(self.phone_age(customer, -1))

    def phone_age(self, customer: Customer, month: int) -> int:
        months = [customer.purchases[number] // 30 for number in self.PHONES if number in customer.purchases]
        return min(months, default=18 + self.first_ages[customer.name]) - month - 1

    def causes(self, customer: Customer, number: int, month: int = -1) -> dict[str, float]:
        of_age = {self.AGE_TAG: 0.05 * (self.phone_age(customer, month) - 20)} if number in self.PHONES else {}
        return super().causes(customer, number, month) | of_age


def upgrades(rng: random.Random, args: argparse.Namespace) -> None:
    world = Upgrades(rng, int(12_000 * args.scale))
    with serve([product(n, value) for n, value in enumerate(world.values)], world.customers, args) as node:
        for flags in (["--keep-tag", world.AGE_TAG], []):
            found = json.loads(node.command("learning", "history", "--json", *flags))["report"]["purchase_age_tags"]
            left_out = ", ".join(f"{tag['tag']} for {tag['offers']} offers" for tag in found) or "nothing"
            print(f"upgrades, leaving out {left_out}: {world.judge(node)}")


def unsold(rng: random.Random, args: argparse.Namespace) -> None:
    """Nobody has bought 20 products at thrice the price of the 100 others, nor three that went on sale a week ago, today, or after the training."""
    popularity = [1 / (n + 3) for n in range(100)]
    customers = [Customer(f"c{n}", [rng.random()]) for n in range(int(3_000 * args.scale))]
    for customer in customers:
        customer.purchases = {number: rng.randrange(365) for number in rng.choices(range(100), popularity, k=2)}
    offers = [product(n, 1 if n < 100 else 3) for n in range(120)]

    with serve(offers, customers, args) as node:

        def listed(customer: Customer) -> dict[int, float]:
            items = node.call("POST", f"/v1/customers/{customer.name}/decisions", {"channel": "app", "look": True})["items"]
            return {int(item["offer"][1:]): item["propensity"] for item in items}

        node.command("learning", "history")
        print(f"unsold: they take {mean(sum(n >= 100 for n in listed(customer)) for customer in customers[:JUDGED]):.2f} of 13 places")

        offers += [product(120, 1_000) | {"valid": {"from": days_ago(7)}}, product(121, 1_000)]
        node.command("playbook", "apply", write_playbook(node.work, offers, 1))
        node.command("learning", "history")
        node.command("playbook", "apply", write_playbook(node.work, [*offers, product(122, 1_000)], 1))
        week_old, new, family_mean = map(listed(customers[0]).__getitem__, (120, 121, 122))
        print(f"unsold: of the family's mean, a week-old offer keeps {week_old / family_mean:.2f}, and a new one {new / family_mean:.2f}")


def weekly_training(node: Node, week: int) -> str:
    """Restarts the node in that week, and waits for the state in which its training ends."""
    earlier = node.call("GET", "/v1/learning/history")["run"]
    library = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")[0]
    node.__exit__()
    with patch.dict(os.environ, LD_PRELOAD=library, FAKETIME=f"+{169 * week}h", FAKETIME_DONT_FAKE_MONOTONIC="1"):
        node.__enter__()

    for _ in range(600):
        run = node.call("GET", "/v1/learning/history")
        if run["run"] != earlier and run["state"] in ("done", "failed"):
            return str(run["state"])
        time.sleep(1)
    sys.exit("the weekly training does not end")


def zeros(rng: random.Random, args: argparse.Namespace) -> None:
    """The first weekly training falls on a night whose export of tags has only zeros. They are repaired before each measurement."""
    world = Operator(rng, int(12_000 * args.scale))
    broken = [Customer(customer.name, [0] * len(customer.tags)) for customer in world.customers]
    with serve([product(n, value) for n, value in enumerate(world.values)], world.customers, args) as node:
        node.command("learning", "history")
        print(f"zeros, before: {world.judge(node)}")

        load_tags(node, broken)
        state = weekly_training(node, 1)
        load_tags(node, world.customers)
        print(f"zeros, after the weekly training ({state}): {world.judge(node)}")
        print(f"zeros, after the next one ({weekly_training(node, 2)}): {world.judge(node)}")

        load_tags(node, broken)
        node.command("learning", "history")
        load_tags(node, world.customers)
        print(f"zeros, after a training on request: {world.judge(node)}")


def usage(rng: random.Random, args: argparse.Namespace) -> None:
    """Thirteen add-ons depend on three of 93 tags and on a hidden appetite. Four more tags show the spend on an add-on, or nothing."""
    tastes = [(rng.gauss(-1, 0.5), rng.sample(range(93), 3)) for _ in range(13)]
    customers, later = [], {}
    for n in range(int(5_000 * args.scale)):
        tags, appetite = [rng.gauss(0, 1) for _ in range(93)], rng.gauss(0, 1)
        chances = [probability(level + appetite + 0.5 * sum(tags[tag] for tag in read)) for level, read in tastes]
        ages = {number: rng.randrange(-180, 550) for number, chance in enumerate(chances) if rng.random() < chance}
        customers.append(Customer(f"c{n}", tags + [0.0] * 4, {number: age for number, age in ages.items() if age >= 0}))
        later[f"c{n}"] = {number for number, age in ages.items() if age < 0}

    judged = [customer for customer in customers if later[customer.name]][:JUDGED]
    with serve([product(n) for n in range(13)], customers, args) as node:
        for share in (0, 0.8):
            for customer in customers:
                customer.tags[93:] = [rng.uniform(1, 50) * (n in customer.purchases and rng.random() < share) for n in range(4)]
            load_tags(node, customers)
            node.command("learning", "history")
            hits = mean(first_place(node, customer)[0] in later[customer.name] for customer in judged)
            print(f"usage, with a spend for {share:.0%} of owners: hits {hits:.3f}")


def browsing(rng: random.Random, args: argparse.Namespace) -> None:
    """A tag holds the page that was viewed last. Its offer was accepted ten times as often as the others."""
    customers = [Customer(f"c{n}", [rng.randrange(3)]) for n in range(60 + int(3_000 * args.scale))]
    visitors, responses = customers[:60], []
    for customer in customers[60:]:
        number = rng.randrange(3)
        is_accepted = rng.random() < (0.4 if [number] == customer.tags else 0.04)
        responses.append((customer.name, f"p{number}", "accepted" if is_accepted else "ignored", days_ago(9)))

    with serve([product(n) for n in range(3)], customers, args) as node:
        load(node, "responses", ["customer", "offer", "response", "at"], responses)
        node.command("learning", "history")
        for visitor in visitors:
            visitor.tags = [(first_place(node, visitor, look=False)[0] + 1) % 3]
        load_tags(node, visitors)
        print(f"browsing: the viewed offer leads for {mean([first_place(node, visitor, look=False)[0]] == visitor.tags for visitor in visitors):.2f}")


def tasteless(rng: random.Random, args: argparse.Namespace) -> None:
    """Customers differ only in how much they buy."""
    popularity = [1 / (n + 5) for n in range(500)]
    customers = [Customer(f"c{n}", [rng.random() for _ in range(20)]) for n in range(int(3_000 * args.scale))]
    for customer in customers:
        customer.purchases = {number: rng.randrange(365) for number in rng.choices(range(500), popularity, k=round(rng.lognormvariate(2, 1)))}

    with serve([product(n) for n in range(500)], customers, args) as node:
        node.command("learning", "history")
        print(f"tasteless: a personal reason for {mean(bool(first_place(node, customer)[1]) for customer in customers[:JUDGED]):.3f}")


def write_recipes_with_catalogue(work: str) -> Path:
    folder = Path(work, "playbook")
    shutil.copytree(Path(__file__).resolve().parents[2] / "playbooks/recipes", folder)
    (folder / "shop.csv").write_text("id,title,family\n" + "".join(f"p{n},Product {n},f{n % 10}\n" for n in range(500)))

    shop = {"id": "shop", "file": "shop.csv", "defaults": {"value": {"clv": 10}, "lasts": "forever"}}
    card = {"id": "card", "value": {"clv": 10}, "prior": {"default": 0.07}}
    notice = {"id": "notice", "kind": "service", "purpose": "service", "value": {"clv": 10}, "prior": {"default": 0.05}}
    (folder / "shop.json").write_text(json.dumps({"catalogues": [shop], "offers": [card, notice]}))
    return folder


def list_other_offers(node: Node, customers: list[Customer], title: str) -> list[str]:
    """Prints how often each offer outside the catalogue is listed, and its mean propensity."""
    propensities = defaultdict(list)
    for customer in customers:
        for channel, reason in [("app", ""), ("desk", "cancel"), ("desk", "slow")]:
            request = {"channel": channel, "context": {"reason": reason}, "look": True, "explore": False}
            for item in node.call("POST", f"/v1/customers/{customer.name}/decisions", request)["items"]:
                if not item["offer"][1:].isdigit():
                    propensities[item["offer"]].append(item["propensity"])

    print(f"recipes, {title}:", ", ".join(f"{offer} {len(found)} at {mean(found):.4f}" for offer, found in sorted(propensities.items())))
    return sorted(propensities)


def recipes(rng: random.Random, args: argparse.Namespace) -> None:
    """All recipes, a partner's card and a notice stand beside a catalogue with ten tastes. Then they make their first sales."""
    customers = [Customer(f"c{n}", []) for n in range(60 + int(3_000 * args.scale))]
    for number, customer in enumerate(customers):
        customer.purchases = {int(50 ** rng.random()) * 10 + number % 10: rng.randrange(365) for _ in range(6)}

    with tempfile.TemporaryDirectory() as work, Node(args.rapport, args.port, work, "--playbook", write_recipes_with_catalogue(work)) as node:
        grant_consents(node, customers)
        load_purchases(node, customers)
        judged = customers[:200]
        for customer in judged[:20]:
            node.call("POST", "/v1/events", {"specversion": "1.0", "id": "1", "source": "/desk", "type": "cancellation.requested", "subject": customer.name})

        offers = list_other_offers(node, judged, "without a history")
        node.command("learning", "history")
        list_other_offers(node, judged, "beside the learned catalogue")

        sales = [(buyer.name, offer, days_ago(rng.randrange(7))) for offer in offers for buyer in rng.sample(customers, rng.choice([0, 1, 5, 30]))]
        load(node, "purchases", ["customer", "product", "at"], sales)
        node.command("learning", "history")
        list_other_offers(node, judged, "after their first sales")


def main() -> None:
    worlds = {world.__name__: world for world in (operator, upgrades, unsold, zeros, usage, browsing, tasteless, recipes)}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("worlds", nargs="*", metavar="WORLD", help=f"of {', '.join(worlds)}; default: all")
    parser.add_argument("--seed", type=int, default=0, metavar="N")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of customers")
    parser.add_argument("--rapport", default="target/release/rapport", help="the program")
    parser.add_argument("--port", type=int, default=18_540)
    args = parser.parse_args()
    for name in args.worlds or worlds:
        if name not in worlds:
            parser.error(f"no world is named {name}")
        worlds[name](random.Random(args.seed), args)


if __name__ == "__main__":
    main()
