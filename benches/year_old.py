"""Year-old customers: a few live through a year, and their states are copied."""

import itertools
import random

from customer_days import RECENT_DAYS, database, decide, running, send_events
from one_node import Node

# One chain of logged decisions, so that their mean includes one that is stored in full.
DAILY_DAYS = 15
CAPPED = "capped"


def play_day(node: Node, customers: list[str], day: int, web_visits: int, rng: random.Random) -> None:
    def responses() -> list[str]:
        return rng.choices([[], ["clicked"], ["rejected"], ["accepted"]], [95, 4, 0.5, 0.5])[0]

    send_events(node, [*customers, CAPPED], day, 10, rng)
    for customer in customers:
        decide(node, customer, {"channel": "desk" if rng.random() < 0.1 else "app"}, responses())
        if day % 7 == 0:
            request: dict[str, object] = {"channel": "sms", "direction": "outbound", "limit": 1, "request_id": f"campaign:week-{day // 7}:{customer}"}
            decide(node, customer, request, ["delivered", *responses()])
    for _ in range(web_visits):
        decide(node, CAPPED, {"channel": "web"}, [])


def play_year(node: Node, customers: list[str], last_day: int, year_days: int, rng: random.Random) -> None:
    played = last_day - year_days
    days_left = [*range(DAILY_DAYS), *range(DAILY_DAYS, RECENT_DAYS, 7), *range(RECENT_DAYS, year_days, 14)]
    for today in sorted(last_day - left for left in days_left if left < year_days):
        with running(node, today):
            for day in range(played + 1, today + 1):
                play_day(node, customers, day, 3 if 0 <= year_days - day < RECENT_DAYS else 0, rng)
        played = today


def read_states(node: Node) -> dict[str, bytes]:
    with database(node) as store:
        assert store.execute("select count(*) from changes").fetchone() == (0,), "the node did not merge its deltas when it stopped"
        return dict(store.execute("select id, snapshot from customers"))


def copy_states(node: Node, copies: list[str], day: int) -> None:
    """Creates these customers, and replaces their states with the played ones."""
    states = read_states(node)
    del states[CAPPED]
    with running(node, day):
        send_events(node, copies, day, 1, random.Random(2))
    with database(node) as store:
        # No index starts with the id, so an update by id would read the whole table.
        keys = dict(store.execute("select id, key from customers"))
        store.execute("begin")
        store.executemany("update customers set snapshot = ? where key = ?", zip(itertools.cycle(states.values()), (keys[copy] for copy in copies)))
        store.execute("commit")
