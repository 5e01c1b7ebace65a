tenant: {zone: UTC, currency: EUR}
languages: {tag: language}
tags:
  - {id: language, type: string}
  - {id: replies, type: int}
events:
  - {type: trial.ending}
  - {type: ticket.closed}
  - {type: visit.ended}
  - {type: call.ended}
  - {type: data.used}
  - {type: arrived}
  - {type: went.silent}
  - {type: topped.up}
  - {type: bill.ready}
  - {type: news}
  - {type: repair.due, data: {ticket: string}}
  - {type: rapport.reply, data: {text: string, means: string}, updates: [{tag: replies, count: true}]}
channels:
  sms: {kind: webhook, url: "http://127.0.0.1:9/sms"}
  email: {kind: webhook, url: "http://127.0.0.1:9/email"}
  charging: {kind: webhook, url: "http://127.0.0.1:9/charging"}
preferred_channel: {order: [sms, email]}
replies:
  en: {"yes": ["yes", ok], "no": ["no"], refused: This offer is no longer available.}
quiet_hours: [{match: "c.purpose == 'marketing'", local: ["21:00-08:00"]}]
orders:
  - {id: book, to: charging, done_when: taken, data: {offer: c.offer, price: c.price}}
  - {id: charge-trial, to: charging, done_when: taken}
  - {id: call-back, to: charging, done_when: taken, data: {score: "number(data.text)"}}
  - {id: send-technician, to: charging, done_when: taken, data: {ticket: data.ticket}}
offers:
  - {id: extra-data, journey_only: true, channels: [sms], price: 5, value: {clv: 5}, order: book, content: {sms: {text: 3 GB for 5? Reply YES.}}}
  - {id: pass, journey_only: true, channels: [sms], price: 9, value: {clv: 9}, order: book, content: {sms: {text: A pass for 9? Reply YES.}}}
  - id: comeback
    journey_only: true
    channels: [sms]
    value: {clv: 3}
    order: book
    accepted_by: {event: topped.up, within: 7d}
    content: {sms: {text: We miss you. Top up for a bonus.}}
journeys:
  - id: extra-data
    entry: {on: data.used}
    steps: [{id: offer, offer: extra-data, send: sms, on_ignore: {after: 3d, then: end}}]
  - id: roaming
    entry: {on: arrived}
    steps: [{id: offer, offer: pass, send: sms, on_ignore: {after: 3d, then: end}}]
  - id: win-back
    entry: {on: went.silent}
    steps: [{id: offer, offer: comeback, send: sms, on_ignore: {after: 7d, then: end}}]
  - id: bill
    purpose: service
    entry: {on: bill.ready}
    steps: [{id: notice, message: {channel: sms, purpose: service, content: {text: Your bill is ready.}}, then: end}]
  - id: news
    entry: {on: news, reentry: 1m}
    steps: [{id: news, message: {channel: sms, purpose: marketing, content: {text: Our shop has moved.}}, then: end}]
  - id: trial
    purpose: service
    entry: {on: trial.ending}
    steps:
      - id: ask
        message: {channel: preferred, purpose: service, content: {text: Your trial ends tomorrow. Reply CANCEL to end it.}}
        answers: [{words: {en: [cancel], de: [kündigen]}, then: cancelled}]
        on_ignore: {after: 1d, then: charge}
        else: unreachable
      - {id: cancelled, goal: cancelled, then: end}
      - {id: charge, order: charge-trial, then: end, else: end}
      - {id: unreachable, exit: unreachable}
  - id: survey
    entry: {on: ticket.closed}
    steps:
      - id: ask
        message: {channel: sms, purpose: marketing, content: {text: How did we do from 0 to 10?}}
        answers: [{range: [0, 6], then: call-back}, {range: [7, 10], then: reason}, {then: ask-again}]
        on_ignore: {after: 2d, then: end}
      - id: ask-again
        message: {channel: sms, purpose: service, content: {text: Please answer with a number.}}
        answers: [{range: [0, 6], then: call-back}, {range: [7, 10], then: reason}]
        on_ignore: {after: 1d, then: end}
      - {id: call-back, order: call-back, then: end, else: end}
      - id: reason
        message: {channel: sms, purpose: marketing, content: {text: "What earned us the {{ event.text }}?"}}
        answers: [{then: thanks}]
        on_ignore: {after: 1d, then: end}
      - {id: thanks, message: {channel: sms, purpose: service, content: {text: Thank you.}}, then: end}
  - id: repair
    purpose: service
    entry: {on: repair.due, reentry: per key, key: data.ticket}
    steps:
      - id: ask
        message: {channel: sms, purpose: service, content: {text: "Send a technician for {{ event.ticket }}? Reply YES."}}
        answers: [{words: ["yes"], then: send}]
        on_ignore: {after: 4h, then: ask, max: 1}
      - {id: send, order: send-technician, then: end, else: end}
  # The same as a survey was written before `answers`.
  - id: shop-survey
    purpose: service
    entry: {on: visit.ended}
    steps:
      - {id: ask, message: {channel: sms, purpose: service, content: {text: How was your visit from 0 to 10?}}, then: wait}
      - {id: wait, wait: {event: rapport.reply, timeout: 1d}, then: check, else: end}
      - {id: check, branch: [{when: "number(data.text) <= 10", then: rated}, {then: ask-again}]}
      - {id: ask-again, message: {channel: sms, purpose: service, content: {text: Please answer with a number.}}, then: wait}
      - {id: rated, goal: rated, then: end}
  - id: call-survey
    purpose: service
    entry: {on: call.ended}
    steps:
      - id: ask
        message: {channel: sms, purpose: service, content: {text: Reply 1 if we could help.}}
        answers: [{words: [1], then: comment}]
        on_ignore: {after: 1d, then: end}
      - {id: comment, wait: {event: rapport.reply, timeout: 1h}, then: commented, else: end}
      - {id: commented, goal: commented, then: end}
