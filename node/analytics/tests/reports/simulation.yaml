# `purchase`, `leaving` and `nps` happen whatever a customer is shown. The simulation plants an effect in each `after-*`.
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
events:
  - {type: purchase, data: {x: number}}
  - {type: leaving, data: {x: number}}
  - {type: nps, data: {x: number}}
  - {type: recharge, data: {x: number}}
  - {type: activated, data: {x: string}, updates: [{own: data.x}]}
  - {type: after-offer, data: {x: number}}
  - {type: after-text, data: {x: number}}
  - {type: after-journey, data: {x: number}}
  - {type: after-run, data: {x: number}}
outcomes:
  - {id: purchase, on: purchase, amount: data.x, worth: data.x, within: 20d}
  - {id: leaving, on: leaving, better: less, worth: "-100", within: 20d}
  - {id: nps, on: nps, amount: data.x, score: nps, within: 20d}
  - {id: after-offer, on: after-offer, within: 20d}
  - {id: after-text, on: after-text, within: 20d}
  - {id: after-journey, on: after-journey, within: 20d}
  - {id: after-run, on: after-run, within: 20d}
segments: [{id: young, match: t.age < 40}, {id: adult, match: t.age >= 30}]
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms, cost: 0.01}
  email: {kind: file, path: email, cost: 0.002}
use_cases: [{id: growth, stage: scale}]
offers:
  - {id: alpha, use_case: growth, channels: [app], cost: 0.02, value: {clv: "100", cash: "50"}, rules: {applicable: "!owns('alpha')"}, content: {app: {text: Plain}}}
  - {id: beta, use_case: growth, channels: [app], value: {clv: "50", cash: "100"}, rules: {applicable: "!owns('beta')"}}
  - {id: gamma, channels: [app], value: {clv: "10", cash: "10"}}
  - {id: promo, channels: [sms], value: {clv: "10", cash: "10"}, rules: {applicable: "!owns('promo')"}, content: {sms: {text: Promo}}}
caps: [{id: two, match: "c.channel == 'sms'", subject: customer, limit: 2, window: {rolling: 30d}, counts: reserved}]
suppress: [{on: rejected, count: 1, scope: offer, then: forever}]
explore: {start: 0.2, steady: 0.2, ramp: 1d}
learning: {enabled: false}
holdouts:
  - {id: universal, share: 0.35, salt: u}
  - {id: no-gamma, share: 0.3, salt: g, match: "c.offer == 'gamma'"}
experiments:
  - {id: wording, salt: w, arms: [{id: plain, share: 0.5}, {id: warm, share: 0.5, content: {alpha: {app: {text: Warm}}}}]}
journeys:
  - id: thanks
    entry: {on: recharge, reentry: never}
    steps: [{id: tell, message: {channel: email, purpose: marketing, content: {text: Thanks}}, then: end}]
