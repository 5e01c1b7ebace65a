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
      default: {title: Top up and get 2 GB, text: "Top up {{ target | money }} in total within 3 days, and get 2 GB free."}
      desk: {script: "If you top up {{ target | money }} in total within 3 days, you get 2 GB free."}
      sms: {text: "Just for you: top up {{ target | money }} in total within 3 days, and get 2 GB of data free."}
    on_done: {channel: sms, content: {text: "Thanks for topping up! Your free 2 GB are ready to use."}}
    on_failed: {channel: sms, content: {text: order-failed}}

orders:
  - {id: add-recharge-bonus, to: charging, data: {gb: 2}}
  - {id: remove-recharge-bonus, to: charging, done_when: taken, data: {gb: 2}}

journeys:
  - id: recharge-and-get
    entry: {when: "days_since(t.last_topup_at) >= 14 && days_since(t.last_topup_at) < 21", daily: "10:00", reentry: 60d}
    exit_on: [{when: "t.has_left || t.contract == 'postpaid'"}]
    steps:
      - {id: offer, offer: recharge-bonus, send: sms, on_ignore: {after: 3d, then: end}}
