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
      sms: {text: "Hi {{ t.first_name | default: 'there' }}, we miss you! Top up any amount within 7 days, and we will add 5 GB of data for free."}

orders:
  - {id: add-comeback-bonus, to: charging, done_when: taken, data: {gb: 5}}

journeys:
  - id: win-back
    entry: {when: "days_since(t.last_topup_at) >= 30 && days_since(t.last_topup_at) < 365", daily: "10:00", reentry: 90d}
    steps:
      - {id: offer, offer: comeback-bonus, send: sms, on_accept: add-bonus, on_ignore: {after: 7d, then: end}}
      - {id: add-bonus, order: add-comeback-bonus, then: confirmation, else: apology}
      - id: confirmation
        message: {channel: sms, purpose: service, content: {text: "Welcome back! Your free 5 GB are ready to use."}}
        then: won-back
      - {id: won-back, goal: won-back, then: end}
      - {id: apology, message: {channel: sms, purpose: service, content: {text: order-failed}}, then: end}
