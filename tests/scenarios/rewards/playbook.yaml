tenant: {zone: UTC, currency: EUR}
tags: [{id: unpaid, type: bool}]
events:
  - {type: dropped, data: {call: int}}
  - {type: rapport.order_result, data: {order_id: string, state: string}}
channels:
  charging: {kind: webhook, url: "http://127.0.0.1:9/charging", give_up_after: 1h}
orders:
  - id: credit
    to: charging
    cost: "0.1"
    limit: {count: 3, window: {calendar: day}}
    budget: {amount: 0.5, window: {calendar: month}}
  - {id: call-back, to: charging}
offers: [{id: news, kind: info, title: News, value: {clv: 1}}]
journeys:
  - id: dropped-call
    purpose: service
    entry: {on: dropped, within: 3d, reentry: per key, key: data.call}
    steps:
      - {id: pay, order: credit, then: end, else: unpaid}
      - {id: unpaid, set_tag: {unpaid: true}, then: end}
  - id: escalation
    purpose: service
    entry: {on: rapport.order_result, when: "data.state == 'failed'", reentry: per key, key: data.order_id}
    steps:
      - {id: call, order: call-back, then: end}
