# What never changes. marketers.rs adds offers, audiences, journeys and experiments.
# The nodes are in staging: their `endpoints` replace every address, through all edits, rollbacks and restarts.
tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
tags:
  - {id: cohort, type: int}
  - {id: household, type: string, personalises: true}
  - {id: phone, type: string}
  - {id: neighbour, type: string}   # another customer's number, for a planted fault
  - {id: signed_at, type: time}
  - {id: email, type: string}
  - {id: billing_email, type: string}
  - {id: plan, type: string, owns: true}
  - {id: topped_up_at, type: time}
  - {id: topped_up_7d, type: number, since: 2031-03-10}
  - {id: silent_days, type: number, formula: "days_since(t.topped_up_at)"}
  - {id: stage, type: enum, values: [active, dormant]}
lifecycle:
  tag: stage
  stages: [active, dormant]
  daily: "08:00"
  moves:
    - {from: active, to: dormant, when: "t.silent_days >= 6"}
    - {from: dormant, to: active, when: "t.silent_days < 6"}
events:
  - type: topped_up
    data: {amount: number}
    updates: [{tag: topped_up_at, max: event.time}, {tag: topped_up_7d, sum: data.amount, days: 7}]
  - {type: renewed}
  - {type: bought, data: {amount: number}}
  - {type: call_dropped, data: {call: string}}
  - {type: overdue, data: {bill: string}}
  - {type: paid, data: {bill: string}}
outcomes:
  - {id: purchase, on: bought, amount: data.amount, worth: data.amount}
  - {id: imported, from: purchases, amount: data.amount}
  - {id: refund, from: refunds, amount: data.amount}
  - {id: lapsed, on_stage: dormant, better: less}
sources:
  - {id: shop, kind: folder, path: /nonexistent/shop, unknown_subjects: reject, mapping: {constants: {type: bought}}}
channels:
  app: {kind: inbound}
  desk: {kind: inbound}
  shop: {kind: inbound}
  kiosk: {kind: inbound}
  store: {kind: inbound}
  ussd: {kind: inbound}
  # No SMS channel has the word "sms" in its name. Marketing leaves by the first two, and replies arrive at the others.
  brand: {kind: webhook, url: "https://gateway.invalid/send", to: t.phone, sms: true, cost: 0.04, timeout: 60s, retry_first: 5m}
  promo: {kind: webhook, url: "https://gateway.invalid/send", to: t.phone, sms: true, cost: 0.04, timeout: 60s, retry_first: 5m}
  shortcode:
    kind: http
    url: "https://gateway.invalid/send"
    to: t.phone
    sms: true
    cost: 0.04
    timeout: 60s
    retry_first: 5m
    replies: {each: results, address: from, text: text, id: id}
  jasmin: {kind: http, url: "https://gateway.invalid/send", to: t.phone, sms: true, replies: {address: from, text: content, response: ACK/Jasmin}}
  smsc: {kind: smpp, host: smsc.invalid, port: 2775, system_id: rapport, sender: "1234", to: t.phone, cost: 0.04,
    timeout: 60s, retry_first: 5m, give_up_after: 1h}
  relay: {kind: smtp, host: relay.invalid, port: 25, tls: none, from: bounces@telco.example, to: t.billing_email, cost: 0.01,
    timeout: 60s, retry_first: 5m, give_up_after: 1h}
  email: {kind: webhook, url: "https://gateway.invalid/send", to: t.email, cost: 0.01, timeout: 60s, retry_first: 5m}
  charging: {kind: webhook, url: "https://charging.invalid/orders", timeout: 60s, retry_first: 5m}
replies:
  en: {yes: ["yes"]}
suppress:
  - {on: rejected, scope: all, then: 10d}
layouts:
  - {id: brand, html: '<html><body>{{ content }}<a href="{{ unsubscribe_url }}">Unsubscribe</a></body></html>'}
blocklists:
  - {id: dnd, kind: phone, country: DE, channels: [brand, promo]}
quiet_hours:
  - {match: "c.purpose == 'marketing'", local: ["21:00-08:00"]}
caps:
  - {id: week, match: "c.purpose == 'marketing'", limit: 2, window: {rolling: 7d}}
  - {id: samples, match: "c.offer == 'sample'", subject: offer_total, limit: 60, window: {calendar: month}}
  - {id: one-router, match: "c.offer == 'router'", subject: {tag: t.household}, limit: 1, counts: accepted}
holdouts:
  - {id: universal, share: 0.05, salt: u}
  # Its offer has expired, so it must keep nobody out of an experiment.
  - {id: last-year, share: 0.4, salt: l, match: "c.offer == 'expired'"}
