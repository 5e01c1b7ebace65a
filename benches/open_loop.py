"""Decision requests that arrive on a schedule, whether or not earlier ones have been answered."""

import json
import random
import select
import socket
import time
from collections import deque
from collections.abc import Callable
from typing import NamedTuple, Self

# A request without a response after this long ends the measurement, seconds.
TIMEOUT_S = 60
# Every fiftieth request is the care desk's.
DESK_EVERY = 50


class Response(NamedTuple):
    """Times are seconds from the start. Latency counts from when the request was due."""

    due: float
    latency: float
    status: int
    is_desk: bool


class Clients:
    """Keeps connections to the nodes open while a `with` lasts. A request that finds none free waits for one."""

    def __init__(self, ports: list[int], count: int, customers: list[str], limit: int = 3, has_desk: bool = True) -> None:
        self.ports, self.count, self.customers, self.limit, self.random = ports, count, customers, limit, random.Random(1)
        self.has_desk = has_desk
        self.sockets: dict[int, socket.socket] = {}
        self.poller = select.epoll()

    def __enter__(self) -> Self:
        for number in range(self.count):
            connection = socket.create_connection(("127.0.0.1", self.ports[number % len(self.ports)]), TIMEOUT_S)
            # A node closes a connection whose first request is late.
            connection.sendall(b"GET /healthz HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n")
            received = b""
            while not is_complete(received):
                received += receive(connection)
            connection.settimeout(None)
            self.sockets[connection.fileno()] = connection
            self.poller.register(connection, select.EPOLLIN)
        return self

    def __exit__(self, *_: object) -> None:
        for connection in self.sockets.values():
            connection.close()
        self.poller.close()

    def run(self, rate: float | None, goes_on: Callable[[float], bool]) -> list[Response]:
        """Sends Poisson arrivals while `goes_on(seconds)`. Without a rate, keeps every connection busy."""
        free, backlog = deque(self.sockets), deque[float]()
        pending: dict[int, tuple[float, bool, bytes]] = {}
        responses: list[Response] = []
        began, next_due, sent_count, is_sending = time.monotonic(), 0.0, 0, True
        while is_sending or pending or backlog:
            now = time.monotonic() - began
            is_sending = is_sending and goes_on(now)
            if is_sending and rate is None:
                backlog.extend([now] * len(free))
            while is_sending and rate and next_due <= now:
                backlog.append(next_due)
                next_due += self.random.expovariate(rate)
            while backlog and free:
                descriptor, sent_count = free.popleft(), sent_count + 1
                pending[descriptor] = (backlog.popleft(), self.has_desk and sent_count % DESK_EVERY == 0, b"")
                self.sockets[descriptor].sendall(self.request(is_desk=pending[descriptor][1]))
            # `select` waits for fractions of a millisecond, which `epoll` rounds up.
            timeout = max(0, next_due - now) if is_sending and rate else TIMEOUT_S if pending else 0
            if not select.select([self.poller], [], [], timeout)[0] and timeout == TIMEOUT_S:
                raise TimeoutError(f"{len(pending)} requests have no response")
            for descriptor, _ in self.poller.poll(0):
                due, is_desk, received = pending[descriptor]
                received += receive(self.sockets[descriptor])
                pending[descriptor] = (due, is_desk, received)
                if is_complete(received):
                    responses.append(Response(due, time.monotonic() - began - due, int(received[9:12]), is_desk))
                    del pending[descriptor]
                    free.append(descriptor)
        return responses

    def request(self, is_desk: bool) -> bytes:
        body = json.dumps({"channel": "desk" if is_desk else "app", "limit": self.limit})
        path = f"/v1/customers/{self.random.choice(self.customers)}/decisions"
        return f"POST {path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\ncontent-length: {len(body)}\r\n\r\n{body}".encode()


def receive(connection: socket.socket) -> bytes:
    if received := connection.recv(1 << 16):
        return received
    raise ConnectionError("the node closed a connection")


def is_complete(response: bytes) -> bool:
    head, separator, body = response.partition(b"\r\n\r\n")
    return bool(separator) and len(body) >= int(head.lower().split(b"content-length:")[1].split()[0])
