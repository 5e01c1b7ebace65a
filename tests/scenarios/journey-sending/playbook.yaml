tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
tags: [{id: balance, type: number}]
explore: {start: 0, steady: 0, ramp: 1d}
channels:
  sms: {kind: file, path: sms.ndjson}
  push: {kind: file, path: push.ndjson}
events:
  - {type: asked}
  - {type: answered}
  - {type: low}
  - {type: joined}
  - {type: won}
  - {type: outage}
offers:
  - {id: bundle, title: Bundle, value: {clv: "1"}, prior: {default: 0.1}, content: {default: {text: "Buy the bundle."}}}
  - {id: phone, title: Phone, value: {clv: "99"}, prior: {default: 0.1}, content: {default: {text: "Buy the phone."}}}
quiet_hours:
  - {match: "c.purpose == 'marketing'", local: ["21:00-08:00"], expire: 3d}
  - {match: "c.purpose == 'marketing'", local: ["08:00-21:00"], days: [sun], expire: 3d}
  - {match: "c.purpose == 'service'", local: ["21:00-08:00"], expire: 2h}
caps:
  - {id: pushes, match: "c.channel == 'push'", subject: offer_total, limit: 1}
journeys:
  - id: ask
    entry: {on: asked}
    steps:
      - {id: question, message: {channel: sms, purpose: marketing, content: {text: "Interested?"}}, then: listen}
      - {id: listen, wait: {event: answered, timeout: 4h}, then: thanks, else: last}
      - {id: thanks, message: {channel: sms, purpose: marketing, content: {text: "Thanks."}}, then: end}
      - {id: last, message: {channel: sms, purpose: marketing, content: {text: "Last call."}}, then: end}
  - id: sell
    entry: {on: low}
    steps:
      - {id: sell, offer: bundle, send: sms, on_ignore: {after: 4h, then: last}}
      - {id: last, message: {channel: sms, purpose: marketing, content: {text: "Last call."}}, then: end}
  - id: welcome
    entry: {on: joined}
    steps:
      - {id: first, message: {channel: sms, purpose: marketing, content: {text: "One."}}, then: gap-1}
      - {id: gap-1, wait: {for: 1h}, then: second}
      - {id: second, message: {channel: sms, purpose: marketing, content: {text: "Two."}}, then: gap-2}
      - {id: gap-2, wait: {for: 1h}, then: third}
      - {id: third, message: {channel: sms, purpose: marketing, content: {text: "Three."}}, then: end}
  - id: prize
    entry: {on: won}
    steps:
      - {id: tell, message: {channel: push, purpose: marketing, content: {text: "You have won."}}, then: end}
  - id: outage
    entry: {on: outage}
    steps:
      - {id: tell, message: {channel: sms, purpose: service, content: {text: "We are on it."}}, then: end}
