"""The production path: year-old customers over CQL, a tenth of them resident, and each kind of work that they cause."""

import argparse
import http.server
import json
import multiprocessing
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import customer_days
from customer_days import (
    RELEASE,
    Gateway,
    attributes,
    decide,
    running,
    send_events,
    sign_up,
    usage_event,
    write_playbook,
)
from one_node import Node, run
from several_nodes import Cluster, Member, wait_until
from year_old import CAPPED, copy_states, play_year, read_states

CLIENTS = 32
PLAYED_CUSTOMERS = 6
TIMER_S = 60
# The machine and the gateway must keep up, or refused turns would count as the cost of a message.
CAMPAIGN_RATE = 100
AUDIENCE_AGE = 99
# Polling costs the nodes CPU too.
POLL_S = 1
SENT = 'node_messages_total{outcome="sent"}'
TAG_TURNS = 'actors_turns_total{command="patch_tags"'


class KeepAliveGateway(Gateway):
    protocol_version = "HTTP/1.1"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--playbook", help=f"a directory; by default the sample of {RELEASE}, from Git")
    parser.add_argument("--work", type=Path, help="keeps the played year for the rest of the day")
    parser.add_argument("--weeks", type=int, default=52, help="of the year")
    parser.add_argument("--customers", type=int, default=6_000, metavar="N")


def serve_gateway(port: int) -> None:
    http.server.ThreadingHTTPServer(("127.0.0.1", port), KeepAliveGateway).serve_forever()


def extend_playbook(playbook: Path, gateway_port: int) -> None:
    """Adds a campaign that no rule holds back, a journey that only waits, and the manual's journal."""
    channels = playbook / "channels.yaml"
    notice = {"kind": "webhook", "url": f"http://127.0.0.1:{gateway_port}/notice", "in_flight": 64}
    channels.write_text(channels.read_text().replace("\nchannels:\n", f"\nchannels:\n  notice: {json.dumps(notice)}\n"))

    additions = {
        "offers": [{"id": "notice", "purpose": "service", "value": {"clv": 1}, "channels": ["notice"], "content": {"notice": {"text": "News"}}}],
        "events": [{"type": "timer.set"}],
        "journeys": [{"id": "timer", "purpose": "service", "entry": {"on": "timer.set"}, "steps": [{"id": "wait", "wait": {"for": f"{TIMER_S}s"}, "then": "end"}]}],
        "feeds": [{"id": "journal", "kind": "file", "path": "journal.ndjson", "parallel": True,
                   "types": ["consent", "blocklist", "erasure", "revocation", "voucher"]}],
    }
    (playbook / "production.json").write_text(json.dumps(additions))


@contextmanager
def played_year(args: argparse.Namespace, program: str) -> Iterator[Node]:
    """A stopped node whose customers' year has ended at midnight, so that a cluster can go on by the real clock."""
    year_days, gateway_port = args.weeks * 7, args.port - 1
    customer_days.START = datetime.now(UTC).replace(hour=0, minute=0, second=0, microsecond=0) - timedelta(days=year_days)
    multiprocessing.Process(target=serve_gateway, args=(gateway_port,), daemon=True).start()

    with tempfile.TemporaryDirectory(prefix="year.") as temporary:
        work = Path(args.work or temporary, f"{customer_days.START:%F}")
        node = Node(str(Path(program).resolve()), args.port - 2, work, "--playbook", work / "playbook")
        if not (work / "played").exists():
            shutil.rmtree(work, ignore_errors=True)
            write_playbook(args.playbook, work / "playbook", gateway_port)
            extend_playbook(work / "playbook", gateway_port)
            rng, customers = random.Random(1), [f"c{number}" for number in range(PLAYED_CUSTOMERS)]
            with running(node, 0):
                for customer in [*customers, CAPPED]:
                    sign_up(node, customer, rng)
            play_year(node, customers, year_days, year_days, rng)
            (work / "played").touch()
        yield node


class Base:
    """Fills a cluster's keyspace with copies of the played customers, and gives its nodes work. Each method returns the units of work."""

    def __init__(self, cluster: Cluster, played: Node, node_count: int, dormant_count: int = 0) -> None:
        """Dormant customers are only scanned."""
        args = cluster.args
        self.cluster, self.day, self.rng = cluster, args.weeks * 7, random.Random(3)
        self.customers = [f"copy-{number}" for number in range(args.customers)]
        self.audience: list[str] = []

        store, copy = f"data-{played.port}", Node(args.rapport, played.port, cluster.work)
        shutil.copytree(Path(played.work, store), cluster.work / store)
        shutil.copytree(Path(played.work, "playbook"), cluster.playbook)
        states = read_states(copy)
        self.state_bytes = sum(len(state) for name, state in states.items() if name != CAPPED) // PLAYED_CUSTOMERS
        copy_states(copy, [*self.customers, *(f"dormant-{number}" for number in range(dormant_count))], self.day)
        run(args.rapport, "store", "export", "--scylla", args.cql, "--keyspace", cluster.keyspace, "--data-dir", cluster.work / store)

        cluster.options["resident_bytes_max"] = args.customers * self.state_bytes // 10 // node_count
        cluster.grow(node_count)

    def each(self, customers: list[str], call: Callable[[Member, str], object]) -> int:
        """Calls the nodes in turn, as a load balancer does."""
        nodes = self.cluster.nodes
        with ThreadPoolExecutor(CLIENTS) as pool:
            return len(list(pool.map(lambda number: call(nodes[number % len(nodes)], customers[number]), range(len(customers)))))

    def single_events(self, customers: list[str]) -> int:
        return self.each(customers, lambda node, customer: node.call("POST", "/v1/events", usage_event(customer, self.day, 0, self.rng)))

    def streamed_events(self, customers: list[str]) -> int:
        send_events(self.cluster.nodes[0], customers, self.day, 1, self.rng)
        return len(customers)

    def decisions(self, customers: list[str]) -> int:
        return self.each(customers, lambda node, customer: decide(node, customer, {"channel": "app"}, []))

    def imported_rows(self, customers: list[str]) -> int:
        self.cluster.nodes[0].command("import", "tags", self.write_table(customers))
        return len(customers)

    def add_folder(self) -> None:
        node = self.cluster.nodes[0]
        Path(node.work, node.name, "incoming").mkdir()
        source = {"id": "crm", "kind": "folder", "path": "incoming", "rows": "tags", "settle": "1s", "node": node.name}
        (self.cluster.playbook / "folder.json").write_text(json.dumps({"sources": [source]}))
        node.command("playbook", "apply", self.cluster.playbook, "--no-preflight")

    def folder_rows(self, customers: list[str]) -> int:
        node, before = self.cluster.nodes[0], self.counter(TAG_TURNS)
        self.write_table(customers).rename(Path(node.work, node.name, "incoming", f"{time.time_ns()}.csv"))
        self.wait_for(TAG_TURNS, before + len(customers))
        return len(customers)

    def write_table(self, customers: list[str]) -> Path:
        """With a new value for each of 600 tags."""
        table = self.cluster.work / "tags.csv"
        rows = (",".join([customer, *map(json.dumps, attributes(self.rng).values())]) for customer in customers)
        table.write_text("\n".join([",".join(["customer", *attributes(self.rng)]), *rows, ""]))
        return table

    def count(self) -> int:
        counted = self.cluster.nodes[0].command("customer", "count", "--segment", "t.age >= 18 && t.usage_mb_30d > 100", "--json")
        return int(json.loads(counted)["job"]["walked"])

    def choose_audience(self, customers: list[str]) -> None:
        self.audience = customers
        change = {"source": "crm", "set": {"age": AUDIENCE_AGE}}
        self.each(customers, lambda node, customer: node.call("PATCH", f"/v1/customers/{customer}/tags", change))

    def campaign(self, rate: int = CAMPAIGN_RATE) -> int:
        node, name = self.cluster.nodes[0], f"r{time.time_ns()}"
        body = {"run": name, "channel": "notice", "purpose": "service", "offers": ["notice"], "rate": rate}
        body["segment"] = f"t.age == {AUDIENCE_AGE}"
        sent_before = self.counter(SENT)
        node.call("POST", "/v1/campaigns", body)
        time.sleep(len(self.audience) / rate)
        wait_until("the campaign has ended", lambda: node.call("GET", f"/v1/campaigns/{name}")["state"] == "ended", POLL_S)
        count = int(node.call("GET", f"/v1/campaigns/{name}")["counts"]["delivered"])
        if count < len(self.audience) // 2:
            sys.exit(f"the campaign has reached too few: {node.call('GET', f'/v1/campaigns/{name}')}")
        self.wait_for(SENT, sent_before + count)
        return count

    def set_timers(self, customers: list[str]) -> None:
        """They fire after `TIMER_S`."""
        event = {"specversion": "1.0", "id": "timer", "source": "/", "type": "timer.set"}
        self.each(customers, lambda node, customer: node.call("POST", "/v1/events", event | {"subject": customer}))

    def wait_for(self, prefix: str, total: int) -> None:
        wait_until(f"{prefix} has reached {total}", lambda: self.counter(prefix) >= total, POLL_S)

    def counter(self, prefix: str) -> int:
        return sum(value for node in self.cluster.nodes for name, value in node.metrics().items() if name.startswith(prefix))
