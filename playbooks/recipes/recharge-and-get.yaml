# Recharge and get
# Sets a personal top-up target, 20 % above the usual amount, and rewards reaching it with bonus data.
# Needs: topup.completed, and topup.reversed for refunds and chargebacks.
offers:
  - id: recharge-bonus
    title: Top up and get 2 GB
    family: bundle
    journey_only: true
    value: {clv: 4}
    accepted_by:
      event: topup.completed
      sum: data.amount
      at_least: "ceil(t.topup_mean_90d * 1.2 / 5) * 5"
      within: 3d
      reversed_by: topup.reversed
      on_reversal: remove-recharge-bonus
    order: add-recharge-bonus
    content:
      sms: {text: "Just for you: top up {{ target | money }} in total within 3 days, and get 2 GB of data free."}

orders:
  - {id: add-recharge-bonus, to: charging, done_when: taken, data: {gb: 2}}
  - {id: remove-recharge-bonus, to: charging, done_when: taken, data: {gb: 2}}

journeys:
  - id: recharge-and-get
    entry: {when: "days_since(t.last_topup_at) >= 14 && days_since(t.last_topup_at) < 21", daily: "10:00", reentry: 60d}
    steps:
      - {id: offer, offer: recharge-bonus, send: sms, on_accept: add-bonus, on_ignore: {after: 3d, then: end}}
      - {id: add-bonus, order: add-recharge-bonus, then: confirmation, else: apology}
      - id: confirmation
        message:
          channel: sms
          purpose: service
          content: {text: "Thanks for topping up! Your free 2 GB are ready to use."}
        then: end
      - {id: apology, message: {channel: sms, purpose: service, content: {text: order-failed}}, then: end}
