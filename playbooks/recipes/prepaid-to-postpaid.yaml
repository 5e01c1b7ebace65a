# Prepaid to postpaid
# Offers a monthly plan to customers who top up often and generously. After a failed order it apologises and offers it again.
# Needs: topup.completed.
offers:
  - id: postpaid-plan
    title: 25 GB monthly plan
    journey_only: true
    price: 24.99
    value: {clv: 150}
    order: change-contract
    content:
      default: {title: Never top up again, text: "25 GB with unlimited calls and texts, for {{ price | money }} a month."}
      desk: {script: "You top up often. A monthly plan with 25 GB and unlimited calls and texts costs {{ price | money }}."}
      sms: {text: "Never top up again: 25 GB with unlimited calls and texts for {{ price | money }} a month, on your number. Reply YES to switch."}
    on_done: {channel: sms, content: {text: "Welcome to your monthly plan! It is active now, and your remaining credit goes towards your first bill."}}
    on_failed: {channel: sms, content: {text: "Sorry, we could not complete your switch to the monthly plan. You can keep using your prepaid credit as usual."}}

journeys:
  - id: prepaid-to-postpaid
    entry: {when: "t.topups_90d >= 5 && t.topup_mean_90d >= 15", reentry: 180d}
    exit_on: [{when: "t.contract == 'postpaid'", goal: switched}]
    steps:
      - {id: offer, offer: postpaid-plan, send: sms, on_accept: switch-plan, on_ignore: {after: 7d, then: end}}
      - {id: switch-plan, order: change-contract, then: leave-prepaid, else: before-retry}
      - {id: leave-prepaid, set_tag: {contract: postpaid}, then: end}
      - {id: before-retry, wait: {for: 1d}, then: offer}
