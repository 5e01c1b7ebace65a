tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
channels:
  sms: {kind: file, path: sms.ndjson}
  charging: {kind: file, path: orders.ndjson}
tags:
  - {id: ends_at, type: time}
events:
  - {type: bundle.bought, data: {ends_at: time}, updates: [{tag: ends_at, set: data.ends_at}]}
  - {type: booked}
  - {type: top_up}
  - {type: fault}
  - {type: moved, data: {to: string}}
offers:
  - {id: bundle, title: Bundle, value: {clv: "1"}, prior: {default: 0.1}, content: {default: {text: "Buy the bundle."}}}
quiet_hours:
  - {match: "c.purpose == 'marketing'", local: ["21:00-08:00"], expire: 3d}
orders:
  - {id: credit, to: charging, done_when: reported, data: {amount: "1"}}
journeys:
  - id: expiry
    entry: {on: bundle.bought, restart: true}
    steps:
      - {id: wait, wait: {until: t.ends_at, before: 3h}, then: renew}
      - {id: renew, offer: bundle, send: sms, on_ignore: {after: 3h, then: end}}
  - id: sale
    entry: {on: booked}
    steps:
      - {id: wait, wait: {until: "2027-03-02T02:00:00+01:00", before: 3h}, then: tell}
      - {id: tell, message: {channel: sms, purpose: marketing, content: {text: "Three hours left."}}, then: end}
  - id: bonus
    entry: {on: top_up, reentry: 1s}
    steps:
      - {id: pay, order: credit, then: end, else: end}
  - id: apology
    entry: {on: fault, restart: true}
    steps:
      - {id: pay, order: credit, then: tell, else: end}
      - {id: tell, message: {channel: sms, purpose: service, content: {text: "Credited."}}, then: end}
  - id: visit
    entry: {on: moved, restart: true}
    steps:
      - {id: tell, message: {channel: sms, purpose: marketing, content: {text: "Welcome to {{ event.to }}."}}, then: end}
