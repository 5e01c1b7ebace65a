"""A cluster on loopback, in a keyspace of its own, for the time of one measurement."""

import argparse
import http.client
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Self

from one_node import Node, run

# A cluster that takes longer to start or to settle has failed, seconds.
PATIENCE_S = 600


def arguments(description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description.splitlines()[0])
    parser.add_argument("cql", metavar="HOST:PORT", help="a CQL server (ScyllaDB or Cassandra)")
    parser.add_argument("--rapport", default="target/release/rapport", help="the program")
    parser.add_argument("--shards", type=int, default=16_384, metavar="N")
    parser.add_argument("--port", type=int, default=18_400, help="the first port; each node takes two")
    return parser


def wait_until(what: str, holds: Callable[[], object], pause_s: float = 0.1) -> float:
    """The seconds until it holds. A node that does not answer counts as not yet."""
    began = time.monotonic()
    while time.monotonic() - began < PATIENCE_S:
        try:
            if holds():
                return time.monotonic() - began
        except (http.client.HTTPException, OSError, RuntimeError):
            pass
        time.sleep(pause_s)
    sys.exit(f"timed out waiting until {what}")


class Member(Node):
    """One node of a cluster."""

    def __init__(self, cluster: "Cluster", number: int) -> None:
        super().__init__(cluster.args.rapport, cluster.args.port + 2 * number, cluster.work)
        self.cluster, self.name, self.peer = cluster, f"n{number}", f"127.0.0.1:{self.port + 1}"

    def start(self, join: str) -> None:
        cluster, args = self.cluster, self.cluster.args
        words = ["node", "--node-id", self.name, "--data-dir", f"{self.work}/{self.name}", "--http", f"127.0.0.1:{self.port}",
                 "--store", "scylla", "--scylla", args.cql, "--keyspace", cluster.keyspace, "--peer", self.peer, "--join", join,
                 "--playbook", str(cluster.playbook)]
        options = {f"RAPPORT_{name.upper()}": str(value) for name, value in cluster.options.items()}
        with open(f"{self.work}/{self.name}.log", "ab") as log:
            self.process = subprocess.Popen([self.rapport, *words], stderr=log, env=os.environ | options)

    def metrics(self) -> Counter[str]:
        """Its counters, by name with labels."""
        text = self.send("GET", "/metrics")[1].decode()
        return Counter({name: int(value) for name, value in re.findall(r"^(\w\S*) (\d+)$", text, re.M)})

    def is_settled(self, count: int) -> bool:
        if self.process.poll() is not None:
            sys.exit(f"{self.name} has ended:\n{Path(f'{self.work}/{self.name}.log').read_text()[-1_000:]}")
        agreed, plan = self.call("GET", "/v1/cluster")["agreed"], self.call("GET", "/v1/cluster/plan")
        owning = [member for member in agreed["members"] if member["phase"] == "active" and member["owned_count"] > 0]
        return self.send("GET", "/readyz")[0] == 200 and not agreed["handovers"] and not plan["moves"] and len(owning) == count


class Cluster:
    """Has no nodes at first. The caller writes a playbook into `playbook`, then lets it grow."""

    def __init__(self, args: argparse.Namespace) -> None:
        self.args, self.keyspace, self.directory = args, f"bench_{time.time_ns()}", tempfile.TemporaryDirectory(prefix="cluster.")
        self.work = Path(self.directory.name)
        self.playbook = self.work / "playbook"
        self.options: dict[str, object] = {"shard_count": args.shards}
        self.nodes: list[Member] = []
        self.started: list[Member] = []

    def __enter__(self) -> Self:
        run(self.args.rapport, "store", "migrate", "--scylla", self.args.cql, "--keyspace", self.keyspace, "--replicas", 1)
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.started:
            node.process.kill()
            node.process.wait()
        self.directory.cleanup()

    def grow(self, count: int) -> float:
        """Adds nodes until there are so many; the seconds until each owns its share."""
        began = time.monotonic()
        while len(self.nodes) < count:
            node = Member(self, len(self.started))
            node.start(self.nodes[0].peer if self.nodes else "")
            self.nodes.append(node)
            self.started.append(node)
            # The first one founds the cluster that the others join.
            if len(self.nodes) in (1, count):
                self.settle()
        return time.monotonic() - began

    def settle(self) -> float:
        return wait_until("the cluster has settled", lambda: all(node.is_settled(len(self.nodes)) for node in self.nodes))

    def write_playbook(self, playbook: object) -> None:
        self.playbook.mkdir(exist_ok=True)
        (self.playbook / "playbook.yaml").write_text(json.dumps(playbook, indent=1))
