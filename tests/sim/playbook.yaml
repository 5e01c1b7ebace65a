# The playbook of the simulation: one kind of event, a journey with a timer, one contact that everybody may have until the cap is met, and arms.
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags:
  - {id: heard, type: int}
  - {id: home, type: string}
events:
  - type: sim.op
    data: {home: string}
    updates:
      - {tag: heard, count: true}
      - {tag: home, set: data.home}
offers:
  - id: hello
    kind: service
    purpose: service
    value: {clv: "10"}
    prior: {default: 0.5}
    content: {sms: {text: "hello"}, push: {text: "hello"}}
caps:
  - {id: few, match: "c.purpose == 'service'", subject: customer, limit: 3, window: {calendar: month}, counts: reserved}
  # Never reached. It gives each customer a quota of their own, whose units can be counted exactly.
  - {id: homes, match: "true", subject: {tag: t.home}, limit: 400, window: {calendar: month}}
journeys:
  - id: follow-up
    purpose: service
    entry: {on: sim.op, reentry: 1s}
    steps:
      - {id: pause, wait: {for: 1s}, then: end}
quiet_hours: []
holdouts:
  - {id: universal, share: 0.3, salt: sim}
explore: {start: 0, steady: 0, ramp: 60d}
learning: {enabled: false}
channels:
  sms: {kind: webhook, url: "http://127.0.0.1:9/sms"}
  push: {kind: webhook, url: "http://127.0.0.1:9/push"}
