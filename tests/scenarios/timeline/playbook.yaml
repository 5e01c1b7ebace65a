tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
tags:
  - {id: phone, type: string, learn: false}
  - {id: balance, type: number}
events:
  - {type: bill.overdue, data: {bill: string}}
  - {type: bill.paid, data: {bill: string}}
  - {type: call.dropped, data: {call: string}}
audiences:
  - {id: vip, list: true}
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms.ndjson, to: t.phone}
  charging: {kind: file, path: orders.ndjson}
replies:
  en: {yes: ["yes"], no: ["no"]}
orders:
  - {id: book, to: charging, done_when: reported, data: {price: c.price}}
  - {id: credit, to: charging, done_when: reported, data: {amount: "1"}}
offers:
  - {id: bundle, title: Bundle, price: 3, value: {clv: "9"}, prior: {default: 0.1}, order: book, content: {default: {text: "1 GB for {{ price }}."}}}
  - {id: ticket, title: Ticket, price: 5, value: {clv: "1"}, prior: {default: 0.1}, order: book, content: {default: {text: The last ticket.}}}
caps:
  - {id: tickets, match: "c.offer == 'ticket' && c.channel == 'sms'", subject: offer_total, limit: 1, window: {calendar: day}}
quiet_hours:
  - {match: "c.purpose == 'marketing'", local: ["21:00-08:00"], on_hit: defer}
holdouts:
  - {id: universal, share: 0.5, salt: u}
journeys:
  - id: dunning
    purpose: service
    entry: {on: bill.overdue, reentry: per key, key: data.bill}
    steps:
      - {id: remind, message: {channel: sms, purpose: service, content: {text: Your bill is overdue.}}, then: wait}
      - {id: wait, wait: {event: bill.paid, timeout: 5d}, then: end, else: last}
      - {id: last, message: {channel: sms, purpose: service, content: {text: Last reminder.}}, then: end}
  - id: apology
    purpose: service
    entry: {on: call.dropped, reentry: per key, key: data.call}
    steps:
      - {id: credit, order: credit, then: confirm, else: end}
      - {id: confirm, message: {channel: sms, purpose: service, content: {text: We have credited 1 EUR.}}, then: end}
  - id: low-balance
    entry: {when: "t.balance < 1", reentry: 1d}
    steps:
      - {id: warn, message: {channel: sms, purpose: marketing, content: {text: Time to top up.}}, then: end}
