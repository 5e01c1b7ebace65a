tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
tags: [{id: balance, type: number}]
explore: {start: 0, steady: 0, ramp: 1d}
channels:
  sms: {kind: file, path: sms.ndjson}
events:
  - {type: low}
  - {type: empty}
  - {type: trip}
offers:
  - {id: bundle, title: Bundle, value: {clv: "1"}, prior: {default: 0.1}, content: {default: {text: "Buy the bundle."}}}
  - {id: phone, title: Phone, value: {clv: "99"}, prior: {default: 0.1}, content: {default: {text: "Buy the phone."}}}
quiet_hours:
  - {match: "c.purpose == 'marketing'", local: ["21:00-08:00"], expire: 3d}
suppress:
  - {on: rejected, scope: offer, then: 30d}
journeys:
  - id: compete
    entry: {on: low}
    steps:
      - {id: sell, offer: bundle, send: sms, arbitrate: true, on_ignore: {after: 2h, from: step, then: end}}
  - id: direct
    entry: {on: empty, reentry: 1h}
    steps:
      - {id: sell, offer: bundle, send: sms, on_reject: tip, on_ignore: {after: 2h, from: step, then: end}}
      - {id: tip, message: {channel: sms, purpose: marketing, content: {text: "Use Wi-Fi."}}, then: end}
  - id: trip
    entry: {on: trip}
    steps:
      - {id: hello, message: {channel: sms, purpose: marketing, content: {text: "Welcome."}}, then: sell}
      - {id: sell, offer: bundle, send: sms, on_ignore: {after: 2h, from: step, then: end}}
