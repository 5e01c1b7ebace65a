tenant: {zone: UTC, currency: EUR}
tags: [{id: age, type: int}]
events: [{type: dropped, data: {call: int}}]
channels:
  charging: {kind: webhook, url: "http://127.0.0.1:9/charging"}
orders: [{id: credit, to: charging, cost: "1", budget: {amount: 1}}]
offers: [{id: news, kind: info, title: News, value: {clv: 1}}]
journeys:
  - id: dropped-call
    purpose: service
    entry: {on: dropped, reentry: per key, key: data.call}
    steps:
      - {id: pay, order: credit, then: end, else: end}
