# Bundle expiry
# Offers a renewal twelve hours before a bundle ends, and never after its end.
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
      default: {title: Stay online, text: "Another 5 GB for 7 days, for {{ price | money }}."}
      desk: {script: "Your bundle ends soon. Shall I add another 5 GB for 7 days, for {{ price | money }}?"}
      sms: {text: "Your bundle ends soon. Stay online with another 5 GB for 7 days, for {{ price | money }}. Reply YES to renew."}
    on_done: {channel: sms, content: {text: "Your bundle is renewed: 5 GB for another 7 days."}}
    on_failed: {channel: sms, content: {text: order-failed}}

journeys:
  - id: bundle-expiry
    entry: {on: bundle.activated, restart: true}
    steps:
      # Keep this longer than your quiet hours, or a bundle that ends at night gets no offer.
      - {id: until-expiry, wait: {until: t.bundle_ends_at, before: 12h}, then: offer}
      - {id: offer, offer: weekly-bundle, send: sms, on_ignore: {after: 1d, then: end}}
