"""What a server sends: a customer, what they bought, and their household."""

import json
import os
import sys
import urllib.request

from segment.analytics.client import Client

server = sys.argv[1]
failures = []
key = os.environ["WRITE_KEY"]
client = Client(key, host=server + "/segment", on_error=lambda error, items: failures.append(error), gzip=True)
client.identify("bob", {"plan": "basic"})
client.track("bob", "Order Completed", {"total": 5.5})
client.group("bob", "household-7")
client.alias("bobs-old-id", "bob")
client.shutdown()
assert not failures, failures

headers = {"authorization": "Bearer " + os.environ["ADMIN_TOKEN"]}
with urllib.request.urlopen(urllib.request.Request(server + "/v1/customers/bobs-old-id", headers=headers)) as answer:
    view = json.load(answer)
assert view["customer"] == "bob", view["customer"]
told = {tag: known["value"] for tag, known in view["tags"].items()}
assert told == {"plan": "basic", "spent": 5.5, "group_id": "household-7"}, told
