tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms.ndjson}
tags:
  - {id: new_price, type: int}
  - {id: language, type: string}
languages: {tag: language}
audiences: [{id: affected, list: true}]
holdouts: [{id: universal, share: 0.1, salt: u}]
offers:
  - id: price-rise
    kind: info
    purpose: regulatory
    value: {clv: 1}
    rules: {eligible: "t.new_price > 0"}
    content: {default: {text: "Your new price is {{ t.new_price }}."}}
    variants: [{language: de, content: {default: {text: "Ihr neuer Preis ist {{ t.new_price }}."}}}]
quiet_hours: [{match: "true", local: ["21:00-08:00"], on_hit: defer}]
