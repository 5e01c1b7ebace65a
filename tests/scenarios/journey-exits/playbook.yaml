tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
channels:
  sms: {kind: file, path: sms.ndjson}
tags:
  - {id: has_app, type: bool}
events:
  - {type: bill.overdue, data: {bill: string}}
  - {type: bill.paid, data: {bill: string}}
  - {type: cart.left, data: {cart: string}}
  - {type: cart.bought, data: {cart: string}}
  - {type: joined}
offers:
  - {id: bundle, title: Bundle, value: {clv: "1"}, prior: {default: 0.1}, content: {default: {text: "Buy the bundle."}}}
quiet_hours:
  - {match: "c.purpose == 'marketing'", local: ["21:00-08:00"], expire: 3d}
journeys:
  - id: dunning
    entry: {on: bill.overdue, reentry: per key, key: data.bill}
    purpose: service
    exit_on: [{on: bill.paid, goal: paid}]
    steps:
      - {id: grace, wait: {for: 1d}, then: remind}
      - {id: remind, message: {channel: sms, purpose: service, content: {text: "Please pay {{ event.bill }}."}}, then: end}
  - id: cart
    entry: {on: cart.left, reentry: per key, key: data.cart}
    exit_on: [{on: cart.bought, goal: bought}]
    steps:
      - {id: remind, message: {channel: sms, purpose: marketing, content: {text: "Cart {{ event.cart }} waits."}}, then: end}
  - id: app
    entry: {on: joined}
    exit_on: [{when: t.has_app}]
    steps:
      - {id: sell, offer: bundle, send: sms, on_ignore: {after: 1d, then: end}}
