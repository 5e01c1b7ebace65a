tenant: {zone: Europe/Berlin, currency: EUR, zone_tag: zone}
tags:
  - {id: zone, type: string}
  - {id: paid_today, type: number}
  - {id: payments_this_week, type: int}
  - {id: rewarded_today, type: number}
events:
  - type: paid
    data: {payment: int, amount: number}
    updates:
      - {tag: paid_today, sum: data.amount, per: day}
      - {tag: payments_this_week, count: true, per: week}
      - {tag: rewarded_today, sum: "min(t.paid_today, 1000) - min(t.paid_today - data.amount, 1000)", per: day}
channels:
  wallet: {kind: file, path: wallet.ndjson}
offers: [{id: news, kind: info, title: News, value: {clv: 1}}]
orders:
  - id: cashback
    to: wallet
    done_when: taken
    data: {amount: "0.1 * min(data.amount, 1000 - (t.paid_today - data.amount))"}
journeys:
  - id: cashback
    purpose: service
    entry: {on: paid, when: "t.paid_today - data.amount < 1000", within: 60d, reentry: per key, key: data.payment}
    steps:
      - {id: pay, order: cashback, then: end}
