tenant: {zone: Europe/Berlin, currency: EUR, zone_tag: zone}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms.ndjson}
tags:
  - {id: last_top_up, type: time}
  - {id: born_on, type: time}
  - {id: joined_on, type: time}
  - {id: zone, type: string}
  - {id: target, type: int}
events:
  - {type: top_up, data: {amount: number}, updates: [{tag: target, set: "max(10, round(data.amount * 1.2 / 5) * 5)"}]}
  - {type: survey.answered, data: {text: string}}
offers: [{id: bundle, title: Bundle, value: {clv: 1}}]
journeys:
  - id: win-back
    group: gifts
    worth: "2"
    entry: {when: "days_since(t.last_top_up) >= 30", daily: "10:00", reentry: 2d}
    steps: [{id: text, message: {channel: sms, purpose: marketing, content: {text: We miss you.}}, then: end}]
  - id: birthday
    group: gifts
    worth: "1"
    entry: {when: "days_to_anniversary(t.born_on) == 0", daily: "10:00", reentry: 300d}
    steps: [{id: text, message: {channel: sms, purpose: marketing, content: {text: Happy birthday.}}, then: end}]
  - id: founders
    entry: {when: "t.joined_on == date('2026-01-01') && now() >= date('2027-03-02')", daily: "00:30"}
    steps: [{id: text, message: {channel: sms, purpose: marketing, content: {text: With us from day one.}}, then: end}]
  - id: detractor
    purpose: service
    entry: {on: survey.answered, when: "number(data.text) <= 6"}
    steps: [{id: text, message: {channel: sms, purpose: service, content: {text: We will call you.}}, then: end}]
