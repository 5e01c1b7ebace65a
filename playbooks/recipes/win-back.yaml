# Win-back
# Offers bonus data for the next top-up after 30 days without one, at most once in 90 days.
# Needs: topup.completed, or an import of last_topup_at.
offers:
  - id: comeback-bonus
    title: 5 GB with your next top-up
    kind: retention
    journey_only: true
    value: {clv: 30}
    accepted_by: {event: topup.completed, within: 7d}
    order: add-comeback-bonus
    content:
      default: {title: We miss you, text: "Top up any amount within 7 days, and get 5 GB free."}
      desk: {script: "If you top up any amount within 7 days, we add 5 GB for free."}
      sms: {text: "Hi {{ t.first_name | default: 'there' }}, we miss you! Top up any amount within 7 days, and we will add 5 GB of data for free."}
    on_done: {channel: sms, content: {text: "Welcome back! Your free 5 GB are ready to use."}}
    on_failed: {channel: sms, content: {text: order-failed}}

orders:
  - {id: add-comeback-bonus, to: charging, data: {gb: 5}}

journeys:
  - id: win-back
    entry: {when: "days_since(t.last_topup_at) >= 30 && days_since(t.last_topup_at) < 365", daily: "10:00", reentry: 90d}
    exit_on: [{when: "t.has_left || t.contract == 'postpaid'"}]
    steps:
      - {id: offer, offer: comeback-bonus, send: sms, on_accept: won-back, on_ignore: {after: 7d, then: end}}
      - {id: won-back, goal: won-back, then: end}
