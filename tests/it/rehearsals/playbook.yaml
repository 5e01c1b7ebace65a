tenant: {zone: Africa/Nairobi, import_zone: Africa/Nairobi, currency: KES, country: KE}
tags:
  - {id: phone, type: string, learn: false}
  - {id: last_at, type: time}
  - {id: usual, type: number, money: true}
  - {id: recency, type: number, formula: "days_since(t.last_at)"}
  - {id: stage, type: enum, values: [active, dormant]}
events:
  - type: recharge
    data: {amount: number}
    updates:
      - {tag: last_at, last: event.time}
      - {tag: usual, median: data.amount, window: 20d}
lifecycle:
  tag: stage
  stages: [active, dormant]
  moves:
    - {from: active, to: dormant, when: "t.recency >= 6"}
    - {from: dormant, to: active, when: "t.recency < 6"}
channels:
  sms: {kind: file, path: sms.ndjson, to: t.phone, cost: 0.5}
  charging: {kind: file, path: charging.ndjson}
caps:
  - {id: weekly, match: "c.purpose == 'marketing'", limit: 2, window: {rolling: 7d}}
quiet_hours:
  - {match: "c.purpose == 'marketing'", local: ["21:00-08:00"]}
holdouts:
  - {id: universal, share: 0.1, salt: rehearsals}
offers:
  - id: stretch
    title: Recharge and get
    journey_only: true
    value: {clv: 4}
    accepted_by: {event: recharge, sum: data.amount, at_least: "t.usual * 1.2", within: 3d}
    order: bonus
    content: {sms: {text: "Recharge {{ target }} within 3 days, and get a bonus."}}
orders:
  - {id: bonus, to: charging, done_when: taken, cost: "20", on_done: {channel: sms, content: {text: Here is your bonus.}}}
  - {id: gift, to: charging, done_when: taken, cost: "5", budget: {amount: 100}}
journeys:
  - id: stretch
    entry: {when: "t.stage == 'active' && t.recency >= 1", daily: "10:00", reentry: 4d}
    steps:
      - {id: offer, offer: stretch, send: sms, on_ignore: {after: 3d, then: end}}
  - id: win-back
    entry: {when: "t.stage == 'dormant'", reentry: 1d}
    steps:
      - {id: text, message: {channel: sms, purpose: marketing, content: {text: We miss you.}}, then: end}
  - id: thanks
    entry: {on: recharge, when: "data.amount >= 200", within: 2d, reentry: 3d}
    steps:
      - {id: gift, order: gift, then: end, else: end}
