# Roaming welcome
# Sends the local prices on arrival abroad, once per country and trip, and then offers a travel pass unless one is valid.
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
      default: {title: Travel pass, text: "3 GB and 60 minutes abroad for 7 days, for {{ price | money }}."}
      desk: {script: "While you are abroad, a pass with 3 GB and 60 minutes costs {{ price | money }} for 7 days."}
      sms: {text: "Travel without counting megabytes: 3 GB and 60 minutes abroad for 7 days, for {{ price | money }}. Reply YES to get your pass."}
    on_done: {channel: sms, content: {text: "Your travel pass is active for 7 days. Have a great trip!"}}
    on_failed: {channel: sms, content: {text: order-failed}}

suppress:
  - {on: accepted, match: "c.offer == 'travel-pass'", scope: offer, then: 7d}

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
      - {id: offer, offer: travel-pass, send: sms, on_ignore: {after: 2d, then: end}}
