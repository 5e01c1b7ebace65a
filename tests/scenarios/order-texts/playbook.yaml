tenant: {zone: UTC, currency: EUR}
explore: {start: 0, steady: 0, ramp: 1d}
languages: {tag: language}
tags: [{id: language, type: string}]
events:
  - {type: contract.ending}
  - {type: contract.renewed}
  - {type: topped_up, data: {amount: number}}
  - {type: films}
channels:
  app: {kind: inbound}
  sms: {kind: webhook, url: "http://127.0.0.1:9/sms"}
  crm: {kind: webhook, url: "http://127.0.0.1:9/crm"}
quiet_hours: [{match: "true", local: ["22:00-07:00"]}]
replies: {en: {yes: ["yes"]}}
texts: [{id: order-failed, default: "Sorry, that did not work."}]
vouchers: [{id: cinema}]
orders:
  - id: contract
    to: crm
    report_within: 2d
    data: {months: "24", price: c.price}
    on_done: {channel: sms, content: {text: "Your order is done."}}
    on_failed: {channel: sms, content: {text: order-failed}}
  - id: bonus
    to: crm
    data: {amount: "min(data.amount * 0.1, 5)"}
    on_done:
      channel: sms
      content: {text: "We have added {{ order.amount | money }}."}
      variants: [{language: de, content: {text: "Wir haben {{ order.amount | money }} gutgeschrieben."}}]
  - {id: ticket, voucher: cinema, on_done: {channel: sms, content: {text: "Your code is {{ order.code }}."}}}
offers:
  - id: renewal
    title: Renewal
    price: 20
    value: {clv: 9}
    journey_only: true
    content: {sms: {text: "Reply YES to renew."}}
    on_done: {channel: sms, content: {text: "Renewed for {{ order.months }} months at {{ order.price | money }}."}}
  - {id: fibre, title: Fibre, channels: [app], price: 30, value: {clv: 5}, order: contract}
  - {id: news, kind: info, title: News, channels: [app], value: {clv: 1}}
journeys:
  - id: renew
    entry: {on: contract.ending}
    exit_on: [{on: contract.renewed, goal: renewed}]
    steps:
      - {id: offer, offer: renewal, send: sms, on_accept: book, on_ignore: {after: 7d, then: end}}
      - {id: book, order: contract, then: end, else: rest}
      - {id: rest, wait: {for: 1d}, then: offer}
  - id: bonus
    purpose: service
    entry: {on: topped_up}
    steps: [{id: pay, order: bonus, then: end, else: end}]
  - id: cinema
    purpose: service
    entry: {on: films}
    steps: [{id: code, order: ticket, then: end, else: end}]
