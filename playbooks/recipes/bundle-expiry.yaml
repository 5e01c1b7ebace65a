# Bundle expiry
# Offers a renewal three hours before a bundle ends, and never after its end.
# Needs: bundle.activated with the end time, for every purchase and renewal in any channel.
offers:
  - id: weekly-bundle
    title: 5 GB for 7 days
    family: bundle
    journey_only: true
    price: 4.99
    value: {clv: 5}
    order: add-bundle
    content:
      sms: {text: "Your bundle is about to end. Stay online with another 5 GB for 7 days, for {{ price | money }}. Reply YES to renew."}

journeys:
  - id: bundle-expiry
    entry: {on: bundle.activated, restart: true}
    steps:
      - {id: until-expiry, wait: {until: t.bundle_ends_at, before: 3h}, then: offer}
      - {id: offer, offer: weekly-bundle, send: sms, on_accept: renew, on_ignore: {after: 1d, then: end}}
      - {id: renew, order: add-bundle, then: confirmation, else: apology}
      - id: confirmation
        message:
          channel: sms
          purpose: service
          content: {text: "Your bundle is renewed: 5 GB for another 7 days."}
        then: end
      - {id: apology, message: {channel: sms, purpose: service, content: {text: order-failed}}, then: end}
