tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
languages: {tag: language}
tags: [{id: language, type: string}]
events:
  - {type: roamed, data: {per_mb: number, per_minute: number}}
  - {type: joined}
  - {type: topped_up}
channels:
  sms: {kind: file, path: sms.ndjson, footer: {default: "Reply STOP to opt out.", de: "Abmelden mit STOP."}}
  push: {kind: file, path: push.ndjson, footer: "Turn this off in Settings."}
preferred_channel: {order: [sms, push]}
offers:
  - id: bundle
    kind: info
    value: {clv: 1}
    content: {default: {text: "Buy the bundle."}}
    variants: [{language: de, content: {default: {text: "Kaufen Sie das Paket."}}}]
journeys:
  - id: roaming
    purpose: regulatory
    entry: {on: roamed}
    steps:
      - id: notice
        message:
          channel: sms
          purpose: regulatory
          content: {text: "{{ event.per_mb | money }} per MB, {{ event.per_minute | money }} per minute."}
        then: end
  - id: welcome
    entry: {on: joined}
    steps:
      - {id: greet, message: {channel: preferred, purpose: marketing, content: {text: "Welcome."}}, then: end}
  - id: upsell
    entry: {on: topped_up}
    steps:
      - {id: sell, offer: bundle, send: sms, on_ignore: {after: 1d, then: end}}
