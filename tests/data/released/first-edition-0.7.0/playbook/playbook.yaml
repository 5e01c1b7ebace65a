# Without the key `edition`, release 0.7.0 read this with the defaults of edition 1.
tenant: {zone: America/New_York, currency: USD}
kpi: {active: clv}
purposes:
  marketing: {default_basis: legitimate_interest}
tags: [{id: mobile, type: string}]
events: [{type: joined}, {type: ready}]
channels:
  sms: {kind: file, path: sms.ndjson, to: t.mobile}
  billing: {kind: file, path: billing.ndjson}
orders: [{id: book, to: billing}]
offers:
  - {id: cinema, title: Cinema, price: 9, lasts: forever, value: {clv: 1}, order: book, content: {sms: {text: Films.}}}
  - {id: music, title: Music, price: 5, value: {clv: c.price}, content: {sms: {text: Songs.}}}
caps:
  - {id: few, match: "c.purpose == 'marketing' && c.journey == 'welcome'", limit: 5, window: {rolling: 7d}}
journeys:
  - id: welcome
    purpose: service
    entry: {on: joined}
    steps:
      - {id: wait, wait: {event: ready}, then: greet}
      - {id: greet, message: {channel: sms, purpose: service, content: {text: Welcome.}}, then: sell}
      - {id: sell, offer: cinema, send: sms, on_ignore: {after: 2h, then: end}}
