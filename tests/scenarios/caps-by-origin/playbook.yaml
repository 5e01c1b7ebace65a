tenant: {zone: UTC}
explore: {start: 0, steady: 0, ramp: 1d}
tags: [{id: age, type: int}]
events: [{type: call.ended}, {type: paid}, {type: terms.changed}, {type: data.low}, {type: landed}]
channels:
  sms: {kind: webhook, url: "http://127.0.0.1:9/sms"}
  app: {kind: inbound}
offers:
  - {id: extra-data, channels: [sms], value: {clv: 5}, content: {sms: {text: More data?}}}
  - {id: gift, channels: [sms], value: {clv: 1}, content: {sms: {text: A gift.}}}
  - {id: pass, channels: [app], value: {clv: 2}}
  - {id: tv, channels: [app], value: {clv: 1}}
caps:
  - {id: survey, match: "c.journey == 'survey'", limit: 1, window: {rolling: 30d}}
  - {id: low-data, match: "c.journey == 'low-data'", limit: 1, window: {rolling: 30d}}
  - {id: roaming, match: "c.journey == 'roaming'", limit: 1, window: {rolling: 30d}, counts: shown}
  - {id: spring, match: "c.campaign == 'spring'", limit: 1, window: {rolling: 30d}}
  - {id: others, match: "c.journey == '' && c.campaign == ''", limit: 1, window: {rolling: 30d}}
quiet_hours:
  - {match: "c.journey == 'survey'", local: ["20:00-09:00"]}
  - {match: "c.campaign == 'late'", local: ["20:00-10:00"]}
journeys:
  - id: survey
    entry: {on: call.ended, reentry: 1m}
    steps: [{id: ask, message: {channel: sms, purpose: service, content: {text: How did we do?}}, then: end}]
  - id: receipt
    entry: {on: paid, reentry: 1m}
    steps: [{id: send, message: {channel: sms, purpose: service, content: {text: Thank you.}}, then: end}]
  - id: notice
    entry: {on: terms.changed}
    steps: [{id: send, message: {channel: sms, purpose: regulatory, content: {text: New terms.}}, then: end}]
  - id: low-data
    entry: {on: data.low, reentry: 1m}
    steps: [{id: offer, offer: extra-data, send: sms, on_ignore: {after: 1h, then: end}}]
  - id: roaming
    entry: {on: landed}
    steps: [{id: show, offer: pass, on_ignore: {after: 1d, then: end}}]
