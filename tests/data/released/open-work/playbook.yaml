# The playbook that requests.txt edits, and the offers that the models are trained on.
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
purposes:
  marketing: {default_basis: legitimate_interest}
  profiling: {default_basis: legitimate_interest}
tags: [{id: age, type: int}, {id: mobile, type: string}]
events: [{type: shop.bought}]
outcomes: [{id: purchase, on: shop.bought, worth: "10", within: 1d}]
offers:
  - {id: music, value: {clv: 10}, prior: {default: 0.3}, channels: [app], answer_within: 1h}
explore: {start: 0.3, steady: 0.3, ramp: 1d}
learning: {objective: incremental}
channels:
  app: {kind: inbound}
  kiosk: {kind: inbound}
  courier: {kind: file, path: courier.ndjson, to: t.mobile}
  fulfilment: {kind: file, path: fulfilment.ndjson}
