tenant: {zone: UTC, currency: EUR}
tags: [{id: age, type: int}]
events:
  - {type: arrived}
  - {type: repaired}
  - {type: rapport.reply, data: {means: string}}
  - {type: rapport.order_result, data: {order: string, order_id: string, state: string, doubtful: bool}}
channels:
  desk: {kind: inbound}
  sms: {kind: file, path: sms.ndjson}
  charging: {kind: webhook, url: "http://127.0.0.1:9/charging"}
replies: {en: {"yes": ["yes"], refused: This offer is no longer available.}}
suppress: [{on: accepted, scope: offer, then: 90d}]
caps: [{id: stock, match: "c.offer == 'phone'", subject: offer_total, limit: 1, counts: accepted}]
orders:
  - {id: book, to: charging, data: {offer: c.offer, price: c.price}, limit: {count: 2}}
  - {id: ship, to: charging, report_within: 1h}
offers:
  - {id: pass, journey_only: true, price: 4.9, value: {clv: 9}, content: {sms: {text: A roaming pass?}}}
  - id: save-10
    value: {clv: 2}
    order: book
    excludes: [save-20]
    valid: {to: "2027-03-13T00:00:00Z"}
    rules: {eligible: t.age < 28}
    content: {sms: {text: Save 10 %?}}
  - {id: save-20, title: Save 20 %, channels: [desk], value: {clv: 1}, order: book}
  - {id: phone, title: A phone, channels: [desk], value: {clv: 1}, order: ship}
journeys:
  - id: roaming
    entry: {on: arrived}
    steps:
      - {id: offer, offer: pass, send: sms, on_accept: book, on_reject: end, on_ignore: {after: 1h, then: end}}
      - {id: book, order: book, then: confirm}
      - {id: confirm, message: {channel: sms, purpose: service, content: {text: Your pass is active.}}, then: end}
  - id: repair
    purpose: service
    entry: {on: repaired}
    steps:
      - {id: ask, message: {channel: sms, purpose: service, content: {text: Does it work again?}}, then: wait}
      - {id: wait, wait: {event: rapport.reply, when: "data.means == 'yes'", timeout: 1d}, then: thank, else: end}
      - {id: thank, message: {channel: sms, purpose: service, content: {text: Good to hear.}}, then: end}
  - id: apology
    purpose: service
    entry: {on: rapport.order_result, when: "data.state == 'failed' && !data.doubtful", reentry: per key, key: data.order_id}
    steps:
      - {id: sorry, message: {channel: sms, purpose: service, content: {text: Sorry.}}, then: end}
