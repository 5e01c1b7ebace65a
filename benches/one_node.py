"""A node for the time of one measurement, and the calls that the benchmark scripts make to it."""

import http.client
import json
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any, NoReturn, Self

# The exit status of a complete measurement that missed its budget.
OVER_BUDGET = 10
IDLE_CPU_SHARE = 0.05
IDLE_WAIT_MAX_S = 60


class Node:
    """Runs on loopback while a `with` lasts. Its files and its log are in `work`."""

    def __init__(self, rapport: str, port: int, work: str | Path, *flags: str | Path) -> None:
        self.rapport, self.port, self.work, self.flags = rapport, port, work, flags
        self.server, self.own = f"http://127.0.0.1:{port}", threading.local()

    def __enter__(self) -> Self:
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", self.port))
            except OSError:
                sys.exit(f"port {self.port} is in use: choose another with --port")
        log = open(f"{self.work}/log-{self.port}", "a")
        words = ["node", "--http", f"127.0.0.1:{self.port}", "--data-dir", f"{self.work}/data-{self.port}", *self.flags]
        self.process = subprocess.Popen([self.rapport, *words], stdout=log, stderr=log)
        for _ in range(1_200):
            try:
                if self.send("GET", "/readyz")[0] == 200:
                    return self
            except OSError:
                pass
            if self.process.poll() is not None:
                break
            time.sleep(0.1)
        self.__exit__()
        sys.exit(f"the node does not get ready:\n{open(log.name).read()[-2_000:]}")

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        self.process.wait()

    def send(self, method: str, path: str, body: object = None) -> tuple[int, bytes]:
        """Status and bytes of the answer. A thread keeps its connection while it is busy."""
        if time.monotonic() - getattr(self.own, "used", -1) > 1:
            self.own.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        self.own.used = -1
        self.own.connection.request(method, path, None if body is None else json.dumps(body), {"content-type": "application/json"})
        answer = self.own.connection.getresponse()
        text = answer.read()
        self.own.used, self.own.headers = time.monotonic(), answer.headers
        return answer.status, text

    def call(self, method: str, path: str, body: object = None) -> Any:
        status, text = self.send(method, path, body)
        if status >= 300:
            raise RuntimeError(f"{method} {path}: {status} {text[:300]!r}")
        return json.loads(text)

    def cpu_seconds(self) -> float:
        """Of its process so far, in ticks of 10 ms. Linux only."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / 100

    def resident_bytes(self) -> int:
        """The memory of its process. Linux only."""
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split("VmRSS:")[1].split()[0]) * 1024

    def settled_bytes(self) -> int:
        """The same, once it has returned its freed memory, which it does every ten seconds."""
        time.sleep(12)
        return self.resident_bytes()

    def command(self, *words: object) -> bytes:
        return run(self.rapport, *words, "--server", self.server)

    def load(self, *words: object) -> dict[str, Any]:
        """What `rapport bench run` measures of 70 % events and 30 % decisions, by operation."""
        report = json.loads(self.command("bench", "run", "--json", "--mix", "event=70,inbound=30", *words))
        return {row["operation"]: row for row in report["operations"]}


def await_idle(nodes: list[Node]) -> None:
    """After its start, a node spends seconds on a large playbook in the background."""
    for _ in range(IDLE_WAIT_MAX_S):
        before = [node.cpu_seconds() for node in nodes]
        time.sleep(1)
        if all(node.cpu_seconds() - seconds < IDLE_CPU_SHARE for node, seconds in zip(nodes, before)):
            return
    print("the nodes did not become idle, so their background work counts too", flush=True)


def customer_ids(count: int) -> list[str]:
    """Those that `rapport bench fill` creates."""
    return [f"bench-{number:09}" for number in range(count)]


def run(*words: object) -> bytes:
    return subprocess.run(list(map(str, words)), check=True, stdout=subprocess.PIPE).stdout


def percentile(values: list[float], share: float) -> float:
    return sorted(values)[min(len(values) - 1, int(len(values) * share))]


def exit_over_budget(message: str) -> NoReturn:
    print(message, file=sys.stderr)
    sys.exit(OVER_BUDGET)
