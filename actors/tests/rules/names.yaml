# See names.rs.
explore: {start: 0, steady: 0, ramp: 1d}
tags:
  - {id: one, type: number}
  - {id: ready, type: bool}
  - {id: seen_at, type: time}
  - {id: stage, type: enum, values: [new, active]}
  - {id: was_set, type: number}
  - {id: total, type: number}
  - {id: counted, type: number}
  - {id: computed, type: number, formula: "<<tags.formula|true>> ? 1 : 2"}
audiences:
  - {id: all, match: "t.one == 1"}
  - {id: some, match: "<<audiences.match|true>>"}
events:
  - {type: joined, updates: [{own: "'router'"}, {tag: seen_at, set: event.time}]}
  - {type: started, data: {amount: number, ends_at: time}}
  - type: recharge
    data: {amount: number, ends_at: time}
    updates:
      - {tag: was_set, set: "<<events.updates.set|true>> ? 1 : 2"}
      - {tag: total, sum: "<<events.updates.sum|true>> ? 1 : 2"}
      - {tag: counted, add: 1, when: "<<events.updates.when|true>>"}
lifecycle:
  tag: stage
  stages: [new, active]
  moves: [{from: any, to: active, on: recharge, when: "<<lifecycle.moves.when|true>>"}]
channels:
  app: {kind: inbound}
  sms: {kind: file, path: s}
  ocs: {kind: file, path: o}
price_plans:
  - id: own
    unit: GB
    lasts: 30d
    volume: {formula: "<<price_plans.volume.formula|true>> ? 1 : 2", step: 1}
    price: {formula: "<<price_plans.price.formula|true>> ? 1 : 2"}
fit: [{family: planned, usage: "<<fit.usage|true>> ? 2 : 0"}]
offers:
  - {id: old, title: Old, value: {clv: 1}, rules: {applicable: "!responded('rejected', 'old', 30)"}}
  - {id: plain, title: Plain, family: plain, value: {clv: 1}, rules: {eligible: "in_audience('some')"}}
  - {id: sibling, title: Sibling, family: plain, value: {clv: 1}}
  - id: fixed
    price: 5
    volume: 3
    specs: {mb: 500}
    value: {clv: 1}
    rules:
      eligible: "<<offers.rules.eligible|true>>"
      applicable: "<<offers.rules.applicable|true>>"
      suitable: "<<offers.rules.suitable|true>>"
    content: {default: {text: "{{ target }} {{ reward }} {{ t.computed }} {% if <<offers.content|true>> %}yes{% else %}no{% endif %}"}}
    order: bonus
    accepted_by:
      event: recharge
      within: 3d
      when: "<<offers.accepted_by.when|true>>"
      sum: "<<offers.accepted_by.sum|true>> ? 50 : 1"
      at_least: "<<offers.accepted_by.at_least|true>> ? 10 : 20"
      reward: "<<offers.accepted_by.reward|true>> ? 1 : 2"
  - {id: valued, title: Valued, price: 5, volume: 3, specs: {mb: 500}, value: {clv: "<<offers.value|true>> ? 1 : 2"}}
  - id: planned
    price_plan: own
    value: {clv: "<<offers.value#plan|true>> ? 1 : 2"}
    rules: {suitable: "<<offers.rules.suitable#plan|true>>"}
    content: {default: {text: "{% if <<offers.content#plan|true>> %}yes{% else %}no{% endif %}"}}
orders:
  - id: bonus
    to: ocs
    done_when: taken
    data: {field: "<<orders.data|true>> ? 1 : 2"}
    cost: "<<orders.cost|true>> ? 1 : 2"
    budget: {amount: 100}
    on_done: {channel: sms, content: {text: "{% if <<orders.on_done|true>> %}yes{% else %}no{% endif %}"}}
  - {id: gift, to: ocs, done_when: taken}
# A journey's message has no request, and so no context.
caps: [{id: none, match: "c.kind != 'message' && <<caps.match|false>>", limit: 0, window: {rolling: 1d}}]
suppress: [{on: rejected, scope: family, then: 7d, match: "<<suppress.match|false>>"}]
quiet_hours: [{match: "c.kind != 'message' && <<quiet_hours.match|false>>", local: ["13:00-20:00"]}]
best_hour: {match: "<<best_hour.match|false>>", otherwise: 9}
calendar: [{id: closed, from: 2026-11-01, to: 2026-12-01, exclusive: true, segment: "has(t.ready) && c.kind != 'message' && <<calendar.segment|false>>"}]
off_limits: {match: "<<off_limits.match|false>>", for: 1d}
pauses: [{id: calm, when: "has(t.ready) && c.kind != 'message' && <<pauses.when|false>>"}]
context_weights: [{when: "<<context_weights.when|true>>", weight: 50}]
holdouts: [{id: control, share: 0.5, salt: names, match: "<<holdouts.match|false>>"}]
experiments: [{id: test, segment: "has(t.ready) && <<experiments.segment|true>>", salt: names, arms: [{id: a, share: 0.5}, {id: b, share: 0.5}]}]
segments: [{id: part, match: "<<segments.match|true>>"}]
outcomes:
  - id: paid
    on: recharge
    when: "<<outcomes.when|true>>"
    amount: "<<outcomes.amount|true>> ? 1 : 2"
    worth: "<<outcomes.worth|true>> ? 1 : 2"
journeys:
  - id: by-event
    entry: {on: started, when: "<<journeys.entry.when|true>>", key: "<<journeys.entry.key|true>> ? 'a' : 'b'", reentry: per key}
    exit_on: [{on: recharge, when: "<<journeys.exit_on.when|false>>"}, {when: "<<journeys.exit_on.when#tags|false>>"}]
    steps:
      - {id: fork, branch: [{when: "<<journeys.steps.branch.when|true>>", then: gift}, {then: end}]}
      - {id: gift, order: gift, then: until}
      - {id: until, wait: {until: "t.one == 1 && <<journeys.steps.wait.until|true>>", timeout: 9d}, then: text, else: end}
      - id: text
        then: event
        message:
          channel: sms
          purpose: marketing
          while: "<<journeys.steps.message.while|true>>"
          content: {text: "{% if <<journeys.steps.message.content|true>> %}yes{% else %}no{% endif %}"}
      - {id: event, wait: {event: recharge, when: "<<journeys.steps.wait.when|true>>", timeout: 9d}, then: end, else: end}
  - id: by-tag
    entry: {when: "t.counted >= 1 && <<journeys.entry.when#tags|true>>"}
    steps: [{id: rest, wait: {for: 9d}, then: end}]
  - {id: rival-a, group: rivals, worth: "<<journeys.worth|true>> ? 9 : 0", entry: {on: started}, steps: [{id: rest, wait: {for: 9d}, then: end}]}
  - {id: rival-b, group: rivals, worth: "5", entry: {on: started}, steps: [{id: rest, wait: {for: 9d}, then: end}]}
