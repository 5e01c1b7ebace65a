"""Plays the days of customers with the sample playbook, on a node whose clock libfaketime sets."""

import contextlib
import glob
import http.server
import io
import itertools
import json
import os
import random
import sqlite3
import sys
import tarfile
import threading
import urllib.request
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

from one_node import Node, run

RELEASE = "9163b055"
START = datetime(2027, 1, 4, 11, tzinfo=UTC)
# Contacts are kept for up to 101 days.
RECENT_DAYS = 112


class Gateway(http.server.BaseHTTPRequestHandler):
    """Accepts the messages and orders of journeys."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        with contextlib.suppress(ConnectionError):
            self.send_response(204)
            self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def read_playbook(directory: str | None) -> dict[str, str]:
    """The texts of its files, by name."""
    if directory:
        return {file.name: file.read_text() for file in Path(directory).glob("*.yaml")}
    with tarfile.open(fileobj=io.BytesIO(run("git", "archive", f"{RELEASE}:playbooks/telco"))) as archive:
        files = {name: archive.extractfile(name) for name in archive.getnames() if name.endswith(".yaml") and "/" not in name}
        return {name: file.read().decode() for name, file in files.items() if file}


def write_playbook(source: str | None, playbook: Path, gateway_port: int) -> None:
    playbook.mkdir(parents=True, exist_ok=True)
    for name, text in read_playbook(source).items():
        (playbook / name).write_text(text.replace("127.0.0.1:9090", f"127.0.0.1:{gateway_port}"))
    tags = [{"id": f"t{number}", "type": "bool" if number % 5 == 4 else "number"} for number in range(600)]
    cap = {"id": "web-day", "match": "c.channel == 'web'", "limit": 1_000, "window": {"rolling": "1d"}, "counts": "shown"}
    (playbook / "aged.json").write_text(json.dumps({"tags": tags, "caps": [cap]}))


@contextlib.contextmanager
def running(node: Node, day: int) -> Iterator[None]:
    library = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
    if not library:
        sys.exit("libfaketime is missing: install the package of that name")
    now = START + timedelta(days=day)
    os.environ.update(LD_PRELOAD=library[0], FAKETIME=f"@{now:%F %T}", FAKETIME_DONT_FAKE_MONOTONIC="1", TZ="UTC", RAPPORT_SHARD_COUNT="16")
    node.own = threading.local()
    with node:
        del os.environ["LD_PRELOAD"]
        yield
        # An open connection would delay the stop.
        node.own.connection.close()


def usage(rng: random.Random) -> tuple[str, dict[str, object]]:
    """One event's type and data."""
    megabytes = round(rng.expovariate(1 / 80), 1)
    kinds: list[tuple[float, str, dict[str, object]]] = [
        (36, "usage.data", {"mb": megabytes, "roaming": rng.random() < 0.04}),
        (16, "usage.app", {"category": rng.choice(["video", "music", "gaming", "social"]), "mb": megabytes}),
        (16, "usage.voice", {"minutes": round(rng.expovariate(1 / 4), 1), "abroad": rng.random() < 0.05}),
        (8, "usage.sms", {"abroad": False}),
        (10, "app.opened", {}),
        (6, "app.page_viewed", {"page": rng.choice(["plans", "devices", "roaming", "insurance", "home"]), "seconds": rng.randrange(5, 90)}),
        (4, "network.signal_measured", {"dbm": -rng.randrange(60, 115)}),
        (2, "charge.rated", {"amount": rng.randrange(10, 300) / 100, "roaming": False}),
        (1, "network.call_dropped", {"cell": f"cell-{rng.randrange(20)}"}),
        (1, "topup.completed", {"amount": rng.choice([10, 15, 20]), "balance": rng.randrange(1_000, 4_000) / 100}),
    ]
    _, kind, data = rng.choices(kinds, [weight for weight, _, _ in kinds])[0]
    return f"telco.{kind}", data


def usage_event(customer: str, day: int, ago_ms: int, rng: random.Random) -> dict[str, object]:
    kind, data = usage(rng)
    at = (START + timedelta(days=day, milliseconds=-ago_ms)).isoformat(timespec="milliseconds")
    return {"specversion": "1.0", "id": f"{rng.getrandbits(64):x}", "source": "/", "type": kind, "subject": customer, "time": at, "data": data}


def send_events(node: Node, customers: list[str], day: int, count: int, rng: random.Random, days: int = 1) -> None:
    """So many for each customer, in so many days before the day's decision."""
    lines = [json.dumps(usage_event(customer, day, ago_ms, rng))
             for customer in customers for ago_ms in sorted((rng.randrange(days * 86_400_000) for _ in range(count)), reverse=True)]
    request = urllib.request.Request(f"{node.server}/v1/events", "\n".join(lines).encode(), {"content-type": "application/x-ndjson"})
    with urllib.request.urlopen(request, timeout=300) as response:
        result = json.load(response)
    assert result["rejected_count"] == 0, result


def decide(node: Node, customer: str, request: dict[str, object], kinds: list[str]) -> None:
    """Requests a decision, and reports these responses to its top recommendation."""
    decision = node.call("POST", f"/v1/customers/{customer}/decisions", request)
    for item, kind in itertools.product(decision["items"][:1], kinds):
        node.call("POST", f"/v1/customers/{customer}/responses", {"decision_id": decision["decision_id"], "offer": item["offer"], "response": kind})


def attributes(rng: random.Random) -> dict[str, object]:
    """Values for the 600 added tags."""
    return {f"t{number}": rng.random() < 0.5 if number % 5 == 4 else rng.randrange(100_000) / 100 for number in range(600)}


def sign_up(node: Node, customer: str, rng: random.Random) -> dict[str, object]:
    """Returns the customer's tags."""
    consents = [{"purpose": purpose, "channel": "any", "state": "granted"} for purpose in ("marketing", "profiling")]
    node.call("PUT", f"/v1/customers/{customer}/consents", consents)
    tags = attributes(rng)
    tags |= {"age": rng.randrange(18, 80), "contract": rng.choice(["prepaid", "postpaid"]), "tenure_months": rng.randrange(100), "monthly_charges": 30}
    node.call("PATCH", f"/v1/customers/{customer}/tags", {"source": "crm", "set": tags})
    return tags


def database(node: Node) -> contextlib.closing[sqlite3.Connection]:
    """The store of the stopped node."""
    return contextlib.closing(sqlite3.connect(Path(node.work, f"data-{node.port}", "store.db"), isolation_level=None))
