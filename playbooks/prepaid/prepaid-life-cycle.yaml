# Prepaid life cycle
# Follows who is active, late or dormant. Asks regulars for a larger top-up and wins back the dormant, each for a personal bonus from a budget.
# Needs: topup.completed, and 90 days of its history; topup.reversed for refunds and chargebacks. data.used improves the predictions.
tags:
  - {id: prepaid_stage, type: enum, values: [not_prepaid, active, late, dormant], text: prepaid stage}
  - {id: days_since_topup, type: number, text: days since the last top-up, formula: "days_since(t.last_topup_at)"}
  # Twice the customer's own rhythm, so that a monthly payer is not late after a fortnight.
  - {id: topup_is_late, type: bool, text: top-up is late, formula: "t.days_since_topup >= (has(t.usual_topup_gap) ? max(7, 2 * t.usual_topup_gap) : 14)"}
  - {id: is_prepaid, type: bool, text: is on prepaid, formula: "!has(t.contract) || t.contract != 'postpaid'"}
  - {id: tops_up, type: bool, text: is on prepaid and has topped up, formula: "t.is_prepaid && has(t.last_topup_at)"}
  - {id: days_since_usage, type: number, text: days since the last usage, formula: "days_since(t.last_used_at)"}
  - {id: dormancy_risk, type: number, text: risk of falling dormant}
  - {id: dormancy_decile, type: int, text: decile of the risk of falling dormant}
  - {id: expected_topups, type: number, money: true, text: expected top-ups in 30 days}

lifecycle:
  tag: prepaid_stage
  stages: [not_prepaid, active, late, dormant]
  # The journeys below share the scan of this round.
  daily: "10:00"
  moves:
    # A switch to a monthly plan is no churn.
    - {from: [active, late, dormant], to: not_prepaid, when: "!t.is_prepaid"}
    - {from: [not_prepaid, active, late], to: dormant, when: "t.is_prepaid && t.days_since_topup >= 30"}
    - {from: [not_prepaid, active, dormant], to: late, when: "t.is_prepaid && t.days_since_topup < 30 && t.topup_is_late"}
    - {from: [not_prepaid, late, dormant], to: active, when: "t.is_prepaid && t.days_since_topup < 30 && !t.topup_is_late"}

outcomes:
  - {id: went-dormant, on_stage: dormant, better: less, within: 30d}
  - {id: topped-up, on: topup.completed, amount: data.amount, within: 30d}

# `rapport learning predict` trains these from history files, and the node then does so every month.
models:
  - id: dormancy_risk
    predicts: went-dormant
    decile: dormancy_decile
    among: tops_up
    inputs: [days_since_topup, usual_topup_gap, topups_30d, topped_up_30d, days_since_usage]
  - id: expected_topups
    predicts: topped-up
    measure: amount
    among: tops_up
    inputs: [days_since_topup, usual_topup_gap, topups_30d, topped_up_30d, usual_topup, days_since_usage]

audiences:
  - {id: highest-dormancy-risk, title: The tenth at the highest risk of falling dormant, match: "t.dormancy_decile == 10"}

offers:
  - id: stretch-bonus
    title: Top up more and get a bonus
    family: bundle
    journey_only: true
    outcome: topped-up
    value: {clv: 4}
    accepted_by:
      event: topup.completed
      sum: data.amount
      at_least: "ceil(t.usual_topup * 1.2)"
      reward: "max(1, round(c.target * 0.1))"
      within: 3d
      reversed_by: topup.reversed
      on_reversal: remove-bonus-credit
    order: add-stretch-credit
    content:
      default: {title: Top up and get more, text: "Top up {{ target | money }} in total within 3 days, and we add {{ reward | money }}."}
      desk: {script: "If you top up {{ target | money }} in total within 3 days, we add {{ reward | money }}."}
      sms: {text: "Just for you: top up {{ target | money }} in total within 3 days, and we add {{ reward | money }}."}
    on_done: {channel: sms, content: {text: "Thanks for topping up! We have added {{ order.credit | money }} to your balance."}}
    on_failed: {channel: sms, content: {text: order-failed}}
  - id: return-bonus
    title: A bonus with your next top-up
    kind: retention
    journey_only: true
    outcome: topped-up
    value: {clv: 30}
    accepted_by:
      event: topup.completed
      sum: data.amount
      at_least: "has(t.usual_topup) ? ceil(t.usual_topup) : 10"
      reward: "max(1, round(c.target * 0.5))"
      within: 7d
      reversed_by: topup.reversed
      on_reversal: remove-bonus-credit
    order: add-return-credit
    content:
      default: {title: We miss you, text: "Top up {{ target | money }} within 7 days, and we add {{ reward | money }}."}
      desk: {script: "If you top up {{ target | money }} within 7 days, we add {{ reward | money }}."}
      sms: {text: "We miss you! Top up {{ target | money }} within 7 days, and we add {{ reward | money }}."}
    on_done: {channel: sms, content: {text: "Welcome back! We have added {{ order.credit | money }} to your balance."}}
    on_failed: {channel: sms, content: {text: order-failed}}

# Each bonus is reserved when it is offered. An offer is withheld once its month's budget is promised.
orders:
  - {id: add-stretch-credit, to: charging, data: {credit: c.reward}, cost: c.reward, budget: {amount: 5000, window: {calendar: month}}}
  - {id: add-return-credit, to: charging, data: {credit: c.reward}, cost: c.reward, budget: {amount: 5000, window: {calendar: month}}}
  - {id: remove-bonus-credit, to: charging, done_when: taken, data: {credit: c.reward}}

journeys:
  # The stretch offer, on the eve of a regular's next top-up. Its goal is that fewer fall dormant.
  - id: prepaid-life-cycle
    outcome: went-dormant
    entry:
      when: "t.prepaid_stage == 'active' && t.topups_30d >= 2 && t.topped_up_30d > 0 && t.days_since_topup >= t.usual_topup_gap - 1"
      daily: "10:00"
      reentry: 30d
    exit_on: [{when: "t.has_left || t.contract == 'postpaid'"}]
    steps:
      - {id: offer, offer: stretch-bonus, send: sms, on_ignore: {after: 3d, then: end}}
  - id: prepaid-win-back
    entry: {when: "t.prepaid_stage == 'dormant' && t.days_since_topup < 365", daily: "10:00", reentry: 90d}
    exit_on: [{when: "t.has_left || t.contract == 'postpaid'"}]
    steps:
      - {id: offer, offer: return-bonus, send: sms, on_accept: won-back, on_ignore: {after: 7d, then: end}}
      - {id: won-back, goal: won-back, then: end}
