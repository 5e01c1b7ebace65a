# A life cycle, its win-back and a prediction. No recipe reads these events.
tags:
  - {id: recharged_at, type: time}
  - {id: recharged_total, type: number}
  - {id: recharges_7d, type: int}
  - {id: silent_days, type: number, formula: "days_since(t.recharged_at)"}
  - {id: stage, type: enum, values: [active, dormant]}
  - {id: lapse_risk, type: number}
events:
  - type: recharge
    data: {amount: number}
    updates:
      - {tag: recharged_at, max: event.time}
      - {tag: recharged_total, add: data.amount}
      - {tag: recharges_7d, count: true, days: 7}
lifecycle:
  tag: stage
  stages: [active, dormant]
  daily: "10:00"
  moves:
    - {from: active, to: dormant, when: "t.silent_days >= 10"}
    - {from: dormant, to: active, when: "t.silent_days < 10"}
outcomes:
  - {id: lapsed, on_stage: dormant, within: 10d, better: less}
models:
  - {id: lapse_risk, predicts: lapsed, inputs: [silent_days, recharges_7d]}
