# Low balance
# Offers an emergency pack by SMS when the balance falls below 1, at most once a day. YES orders it.
# Needs: balance.changed after every charge and top-up.
offers:
  - id: emergency-pack
    title: Emergency pack
    family: bundle
    journey_only: true
    price: 1.49
    value: {clv: 1.5}
    order: add-bundle
    content:
      sms: {text: "Your balance is running low. Reply YES to get 20 minutes and 500 MB now, and pay {{ price | money }} with your next top-up."}

journeys:
  - id: low-balance
    entry: {when: "t.balance < 1", reentry: 1d}
    exit_on: [{when: "t.balance >= 1", goal: topped-up}]
    steps:
      - {id: offer, offer: emergency-pack, send: sms, on_accept: add-pack, on_ignore: {after: 12h, then: end}}
      - {id: add-pack, order: add-bundle, then: confirmation, else: apology}
      - id: confirmation
        message:
          channel: sms
          purpose: service
          content: {text: "Your 20 minutes and 500 MB are ready to use."}
        then: end
      - {id: apology, message: {channel: sms, purpose: service, content: {text: order-failed}}, then: end}
