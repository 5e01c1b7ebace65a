edition: 3
tenant: {zone: UTC}
tags: [{id: stage, type: enum, values: [active, dormant]}, {id: last_at, type: time}]
events: [{type: recharge, updates: [{tag: last_at, last: event.time}]}]
lifecycle:
  tag: stage
  stages: [active, dormant]
  moves:
    - {from: active, to: dormant, when: "days_since(t.last_at) >= 30"}
    - {from: dormant, to: active, when: "days_since(t.last_at) < 30"}
offers: [{id: bonus, value: {clv: 1}}]
journeys:
  - {id: win-back, entry: {when: "t.stage == 'dormant'"}, steps: [{id: done, exit: done}]}
