tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms.ndjson}
tags: [{id: age, type: int}]
events: [{type: roaming.started}, {type: contract.ending}]
offers:
  - {id: day-pass, family: bundle, value: {clv: 1}, content: {default: {text: A day of data.}}}
  - {id: handset, value: {clv: 1}, content: {default: {text: A new phone.}}}
  - {id: renewal, value: {clv: 100}, journey_only: true, content: {default: {text: Stay with us.}}}
  - {id: usage-tip, kind: service, purpose: service, value: {clv: 1}, content: {default: {text: Check your usage.}}}
  - {id: terms, kind: info, purpose: regulatory, value: {clv: 1}, content: {default: {text: Our terms change.}}}
suppress:
  - {on: rejected, scope: offer, then: forever}
  - {on: rejected, scope: partner, then: 180d}
  - {on: rejected, count: 2, scope: all, match: "c.purpose == 'marketing'", then: 30d}
  - {on: accepted, scope: offer, match: "c.family != 'bundle'", then: 90d}
journeys:
  - id: roaming
    purpose: regulatory
    entry: {on: roaming.started}
    steps:
      - {id: prices, message: {channel: sms, purpose: regulatory, content: {text: Roaming prices.}}, then: limit}
      - {id: limit, message: {channel: sms, purpose: service, content: {text: Set a limit.}}, then: pass}
      - {id: pass, message: {channel: sms, purpose: marketing, content: {text: Buy a pass.}}, then: end}
  - id: renewal
    entry: {on: contract.ending}
    steps:
      - {id: offer, offer: renewal, send: sms, on_accept: thanks, on_ignore: {after: 3d, then: end}}
      - {id: thanks, message: {channel: sms, purpose: marketing, content: {text: Thank you.}}, then: end}
