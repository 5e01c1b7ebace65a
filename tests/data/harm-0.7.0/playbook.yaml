# `make.py` fills in the zone and the address of the charging system, and adds the recipe `dunning`.
edition: 3
tenant: {zone: ZONE, currency: EUR}
kpi: {active: clv}
purposes: {marketing: {default_basis: legitimate_interest}}
replies: {en: {"yes": ["yes"]}}

tags:
  - {id: phone, type: string}

events:
  - {type: topup.completed, data: {amount: number}}
  - {type: plan.changed, data: {old: "string?", new: string}, updates: [{own: data.new}, {disown: data.old, when: has(data.old)}]}

outcomes:
  - {id: purchase, from: purchases, amount: data.amount, worth: data.amount}
  - {id: refund, from: refunds, amount: data.amount, worth: "-data.amount"}

channels:
  sms: {kind: file, path: sms.ndjson, to: t.phone, question_gap: 0s}
  crm: {kind: file, path: crm.ndjson}
  charging: {kind: http, url: "CHARGING"}

orders:
  - {id: add-credit, to: crm, done_when: taken, cost: "5", limit: {count: 1}, budget: {amount: 10}}
  - {id: change-plan, to: crm, data: {plan: c.offer}}
  - {id: add-bundle, to: crm, done_when: taken, data: {price: c.price}}
  - {id: add-pass, to: charging, done_when: taken}

offers:
  - {id: news, value: {clv: 1}, content: {sms: {text: Our news}}}
  - id: bonus
    value: {clv: 5}
    accepted_by: {event: topup.completed, sum: data.amount, at_least: "20", within: 3d}
    order: add-credit
    content: {sms: {text: Top up 20 and get 5}}
  - {id: plan-s, family: mobile, replaces: family, price: 10, value: {clv: 10}, order: change-plan, content: {sms: {text: Plan S}}}
  - {id: plan-m, family: mobile, replaces: family, price: 20, value: {clv: 20}, order: change-plan, content: {sms: {text: Plan M}}}
  - {id: plan-l, family: mobile, replaces: family, price: 30, value: {clv: 30}, order: change-plan, content: {sms: {text: Plan L}}}
  - {id: data-xl, price: 49, value: {clv: 49}, order: add-bundle, content: {sms: {text: Data XL for 4.90}}}
  - {id: pass, price: 3, value: {clv: 3}, order: add-pass, content: {sms: {text: A day pass}}}
