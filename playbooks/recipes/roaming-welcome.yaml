# Roaming welcome
# Sends the local prices on arrival abroad, once per country and trip, and then offers a travel pass.
# Needs: roaming.started with the trip's id, the country's name and its prices, and roaming.ended on the return home.
offers:
  - id: travel-pass
    title: Travel pass
    family: bundle
    journey_only: true
    price: 9.99
    value: {clv: 10}
    order: add-bundle
    content:
      sms: {text: "Travel without counting megabytes: 3 GB and 60 minutes abroad for 7 days, for {{ price | money }}. Reply YES to get your travel pass."}

journeys:
  - id: roaming-welcome
    entry: {on: roaming.started, within: 6h, reentry: per key, key: "[data.trip, data.country]"}
    exit_on: [{on: roaming.ended}]
    steps:
      - id: prices
        message:
          channel: sms
          purpose: regulatory
          content: {text: "Welcome to {{ event.country }}! Calls cost {{ event.price_per_minute | money }} a minute and data {{ event.price_per_mb | money }} per MB. Emergency calls to 112 are free."}
        then: after-arrival
      - {id: after-arrival, wait: {for: 15m}, then: offer}
      - {id: offer, offer: travel-pass, send: sms, on_accept: activate, on_ignore: {after: 2d, then: end}}
      - {id: activate, order: add-bundle, then: confirmation, else: apology}
      - id: confirmation
        message: {channel: sms, purpose: service, content: {text: "Your travel pass is active for 7 days. Have a great trip!"}}
        then: end
      - {id: apology, message: {channel: sms, purpose: service, content: {text: order-failed}}, then: end}
