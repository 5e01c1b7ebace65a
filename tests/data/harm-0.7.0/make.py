"""make.py PROGRAM PORT: has release 0.7.0 harm customers, and saves what the change log's commands export.

`sample` also gets the files that the change log asks of an operator. An id says what a query must do with it:
BAD00302-… is the second case that step 3 must list, and no step may list an ACE… id.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
import uuid
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
SAMPLE = HERE / "sample"
PROGRAM = Path(sys.argv[1]).resolve()
ADDRESS = f"127.0.0.1:{sys.argv[2]}"
charged: list[str] = []


def harmed(step: int, case: int = 1) -> str:
    return f"BAD{step:03}{case:02}-0000-4000-8000-000000000000"


def unharmed(step: int, case: int = 1) -> str:
    return harmed(step, case).replace("BAD", "ACE")


def now(**shift: int) -> str:
    return (datetime.now(UTC) + timedelta(**shift)).isoformat(timespec="milliseconds")


def rapport(*args: str | Path) -> None:
    subprocess.run([PROGRAM, *args, "--server", f"http://{ADDRESS}"], check=True, timeout=120)


def post(path: str, body: Any, content_type: str = "application/json") -> Any:
    request = urllib.request.Request(f"http://{ADDRESS}/v1/{path}", json.dumps(body).encode(), {"content-type": content_type})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        return json.load(response)


def until(condition: Callable[[], Any]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.2)


def table(path: str | Path, header: str, *rows: str) -> Path:
    Path(path).write_text("".join(f"{row}\n" for row in (header, *rows)))
    return Path(path)


def add(*customers: str) -> None:
    rows = [f"{customer},+49170{int(customer[:8], 16) % 10**7:07}" for customer in customers]
    rapport("import", "tags", table("customers.csv", "customer,phone", *rows))


def event(customer: str, kind: str, at: str, **data: Any) -> None:
    body = {"specversion": "1.0", "id": str(uuid.uuid4()), "source": "/billing", "type": kind, "subject": customer, "time": at, "data": data}
    post("events", body, "application/cloudevents+json")


def texts(customer: str) -> int:
    sent = Path("data/sms.ndjson")
    return sent.read_text().count(customer) if sent.exists() else 0


def text(customer: str, offer: str) -> str:
    """Sends the offer, and returns the id of its contact."""
    before = texts(customer)
    request = {"channel": "sms", "direction": "outbound", "offers": [offer], "deliver": True}
    decision = post(f"customers/{customer}/decisions", request)
    assert decision["items"], decision
    until(lambda: texts(customer) > before)
    time.sleep(0.5)
    return decision["items"][0]["contact_id"]


def accept(customer: str, contact: str) -> None:
    reply = post(f"customers/{customer}/replies", {"reply_id": contact, "channel": "sms", "text": "YES", "contact_id": contact})
    assert reply["applied"], reply


def lose_opt_outs() -> None:
    after_grant, unknown_word, opted_out, content = harmed(1), harmed(1, 2), unharmed(1), unharmed(1, 2)
    add(after_grant, unknown_word, opted_out, content)
    header = "customer,purpose,channel,state"
    rapport("import", "consents", table("old.csv", f"{header},at", f"{opted_out},marketing,any,granted,{now(days=-9)}"))
    states = [(after_grant, "granted"), (after_grant, "withdrawn"), (unknown_word, "widerrufen"), (opted_out, "withdrawn"), (content, "granted")]
    rapport("import", "consents", table("consents.csv", header, *(f"{customer},marketing,any,{state}" for customer, state in states)))
    text(after_grant, "news")
    text(unknown_word, "news")
    table(SAMPLE / "opt-outs.csv", "customer", after_grant, unknown_word, opted_out, unharmed(2))


def revive_the_erased() -> None:
    back, gone = harmed(2), unharmed(2)
    add(back, gone)
    rapport("import", "consents", table("objections.csv", "customer", back, gone))
    for customer in (back, gone):
        rapport("customer", "erase", customer, "--yes")
    add(back)
    text(back, "news")
    table(SAMPLE / "erased.csv", "customer", back, gone)


def withhold_rewards() -> None:
    """The budget pays two rewards, and the limit one for each customer."""
    over_budget, over_limit, paid, below_target = harmed(3), harmed(3, 2), unharmed(3), unharmed(3, 2)
    add(over_budget, over_limit, paid, below_target)
    for customer, amount in [(over_limit, 20), (over_limit, 20), (paid, 20), (over_budget, 20), (below_target, 10)]:
        text(customer, "bonus")
        event(customer, "topup.completed", now(), amount=amount)


def sell_wrong_plans() -> None:
    overtaken, twice, upgraded, two_steps = harmed(4), harmed(4, 2), unharmed(4), unharmed(4, 2)
    changes = []

    def bill(customer: str, at: str, **plans: str) -> None:
        event(customer, "plan.changed", at, **plans)
        changes.append(f"{customer},{plans['new']},{at}")

    add(overtaken, twice, upgraded, two_steps)
    for customer in (overtaken, twice, upgraded, two_steps):
        bill(customer, now(days=-9), new="plan-s")
    contact = text(overtaken, "plan-m")
    bill(overtaken, now(), old="plan-s", new="plan-l")
    accept(overtaken, contact)
    for customer, plan in [(twice, "plan-m"), (twice, "plan-m"), (upgraded, "plan-m"), (two_steps, "plan-m"), (two_steps, "plan-l")]:
        accept(customer, text(customer, plan))
    bill(upgraded, now(), old="plan-s", new="plan-m")
    table(SAMPLE / "plans.csv", "customer,plan,since", *changes)
    table(SAMPLE / "prices.csv", "plan,price", "plan-s,10", "plan-m,20", "plan-l,30")


def sell_at_a_wrong_price(published_at: str) -> None:
    misled, informed, silent = harmed(5), unharmed(5), unharmed(5, 2)
    add(misled, informed, silent)
    contact = text(misled, "data-xl")
    text(silent, "data-xl")
    rapport("message", "pause", "--offer", "data-xl", "--stop", "--reason", "4.90 instead of 49")
    playbook = Path("playbook/playbook.yaml")
    playbook.write_text(playbook.read_text().replace("for 4.90", "for 49"))
    rapport("playbook", "apply", "playbook")
    table(SAMPLE / "wrong-prices.csv", "offer,published_at,corrected_at", f"data-xl,{published_at},{now()}")
    rapport("message", "resume", "stop:data-xl")
    time.sleep(2)
    accept(misled, contact)
    accept(informed, text(informed, "data-xl"))


class Charging(BaseHTTPRequestHandler):
    """Carries out every order, but answers the first one too late."""

    def do_POST(self) -> None:
        charged.append(json.loads(self.rfile.read(int(self.headers["content-length"])))["customer"])
        if len(charged) == 1:
            time.sleep(11)
            return
        self.send_response(204)
        self.end_headers()


def charge_twice() -> None:
    twice, once = harmed(6), unharmed(6)
    add(twice, once)
    accept(twice, text(twice, "pass"))
    until(lambda: charged == [twice, twice])
    accept(once, text(once, "pass"))
    until(lambda: charged == [twice, twice, once])


def remind_of_paid_bills() -> None:
    paid_first, paid_later, unpaid = harmed(7), unharmed(7), unharmed(7, 2)
    add(paid_first, paid_later, unpaid)
    first_at = now(seconds=-2)
    event(paid_first, "bill.paid", first_at, bill="0071", still_overdue=0)
    for customer, bill in [(paid_first, "0071"), (paid_later, "0072"), (unpaid, "0073")]:
        event(customer, "bill.overdue", now(seconds=-1), bill=bill, amount=20, due_at=now(days=-2))
        until(lambda: texts(customer))
    # A payment is usually reported some time after it was made.
    later_at = now(hours=-1)
    event(paid_later, "bill.paid", later_at, bill="0072", still_overdue=0)
    rows = [f"{paid_first},0071,{first_at}", f"{paid_later},0072,{later_at}", f"{unpaid},0070,{now(days=-30)}"]
    table(SAMPLE / "payments.csv", "customer,bill,paid_at", *rows)


def count_refunds() -> None:
    two_words, own_date, returned, refunded, kept = harmed(8), harmed(8, 2), harmed(8, 3), unharmed(8), unharmed(8, 2)
    customers = [two_words, own_date, returned, refunded, kept]
    add(*customers)
    sold_on, back_on = now(days=-5)[:10], now(days=-2)[:10]
    header = "customer,product,at,Order,Status,Price,Quantity"
    columns = "{Order: {field: order}, Status: {field: state}, Price: {field: amount, times: Quantity}, Quantity: skip}"
    mapping = table("purchases.mapping.yaml", f"columns: {columns}")
    sales = [f"{customer},router,{sold_on},A-{number},paid,60,1" for number, customer in enumerate(customers)]
    refunds = [
        f"{two_words},router,{sold_on},A-0,Return/Refund,60,1",
        f"{own_date},router,{back_on},A-1,refunded,60,1",
        f"{returned},router,{back_on},A-2,paid,60,-1",
        f"{refunded},router,{sold_on},A-3,refunded,60,1",
    ]
    for rows in (sales, refunds):
        rapport("import", "purchases", table("orders.csv", header, *rows), "--mapping", mapping)
    table(SAMPLE / "refunds.csv", "customer,product", *(f"{customer},router" for customer in customers if customer != kept))


def export() -> None:
    release = next(part for part in (HERE / "../../../CHANGELOG.md").read_text().split("\n## ") if part.startswith("0.8.0"))
    for command in re.findall(r"^    rapport (export .*) (\S+)$", release, re.MULTILINE):
        rapport(*command[0].split(), SAMPLE / command[1])


def write_playbook(charging: HTTPServer) -> None:
    # It is noon there, so that no reminder waits for the end of quiet hours.
    zone = f"Etc/GMT{datetime.now(UTC).hour - 12:+}"
    source = (HERE / "playbook.yaml").read_text()
    Path("playbook").mkdir()
    Path("playbook/playbook.yaml").write_text(source.replace("ZONE", zone).replace("CHARGING", f"http://127.0.0.1:{charging.server_port}/"))
    subprocess.run([PROGRAM, "recipe", "add", "dunning", "playbook"], check=True)


def main() -> None:
    shutil.rmtree(SAMPLE, ignore_errors=True)
    SAMPLE.mkdir()
    charging = HTTPServer(("127.0.0.1", 0), Charging)
    threading.Thread(target=charging.serve_forever, daemon=True).start()
    write_playbook(charging)
    published_at = now()
    node = subprocess.Popen([PROGRAM, "node", "--playbook", "playbook", "--http", ADDRESS])
    try:
        retries = ["--retry", "30", "--retry-delay", "1", "--retry-all-errors"]
        subprocess.run(["curl", "--fail", "--silent", "--noproxy", "*", *retries, f"http://{ADDRESS}/readyz"], check=True)
        lose_opt_outs()
        revive_the_erased()
        withhold_rewards()
        sell_wrong_plans()
        sell_at_a_wrong_price(published_at)
        charge_twice()
        remind_of_paid_bills()
        count_refunds()
        time.sleep(3)
        export()
    finally:
        node.terminate()
        node.wait(60)


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    main()
