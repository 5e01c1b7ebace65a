# Low balance
# Lends a prepaid customer an emergency pack when the balance falls below 1, and no other until they have topped up.
# Needs: balance.changed after every charge and top-up, with any loan deducted.
offers:
  - id: emergency-pack
    title: Emergency pack
    family: bundle
    journey_only: true
    price: 1.49
    value: {clv: 1.5}
    order: add-bundle
    content:
      default: {title: Out of credit?, text: "Get 20 minutes and 500 MB now, and pay {{ price | money }} with your next top-up."}
      desk: {script: "I can give you 20 minutes and 500 MB now, and you pay {{ price | money }} with your next top-up."}
      sms: {text: "Your balance is running low. Reply YES to get 20 minutes and 500 MB now, and pay {{ price | money }} with your next top-up."}
    on_done: {channel: sms, content: {text: "Your 20 minutes and 500 MB are ready to use."}}
    on_failed: {channel: sms, content: {text: order-failed}}

journeys:
  - id: low-balance
    entry: {when: "t.balance < 1", reentry: 1d}
    exit_on: [{when: "t.balance >= 1", goal: topped-up}, {when: "t.contract == 'postpaid'"}]
    steps:
      - {id: offer, offer: emergency-pack, send: sms, on_accept: lend, on_ignore: {after: 12h, then: end}}
      - {id: lend, order: add-bundle, then: until-repaid}
      - {id: until-repaid, wait: {until: "t.balance >= 1", timeout: 365d}, then: end, else: end}
