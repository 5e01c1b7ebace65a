# Prepaid to postpaid
# Offers a monthly plan to customers who top up often and generously. After a failed order it apologises and offers it again.
# Needs: topup.completed, and the result of each order from your CRM.
offers:
  - id: postpaid-plan
    title: 25 GB monthly plan
    journey_only: true
    price: 24.99
    value: {clv: 150}
    order: change-contract
    content:
      sms: {text: "Never top up again: 25 GB with unlimited calls and texts for {{ price | money }} a month, and you keep your number. Reply YES to switch."}

journeys:
  - id: prepaid-to-postpaid
    entry: {when: "t.topups_90d >= 5 && t.topup_mean_90d >= 15", reentry: 180d}
    steps:
      - {id: offer, offer: postpaid-plan, send: sms, on_accept: switch-plan, on_ignore: {after: 7d, then: end}}
      - {id: switch-plan, order: change-contract, then: leave-prepaid, else: apology}
      # Without a last top-up, the recipes for prepaid customers no longer start.
      - {id: leave-prepaid, set_tag: {last_topup_at: null}, then: confirmation}
      - id: confirmation
        message: {channel: sms, purpose: service, content: {text: "Welcome to your monthly plan! It is active now, and your remaining credit goes towards your first bill."}}
        then: switched
      - {id: switched, goal: switched, then: end}
      - id: apology
        message: {channel: sms, purpose: service, content: {text: "Sorry, we could not complete your switch to the monthly plan. You can keep using your prepaid credit as usual."}}
        then: before-retry
      - {id: before-retry, wait: {for: 1d}, then: offer}
