# App banner
# Shows the best of six add-ons as the app's banner, and the rest as a list. A banner rests after three impressions without a click.
# Needs: an app that requests decisions for the channel app and reports the responses, product.activated and product.ended.
offers:
  - id: video-option
    title: Films and series
    group: add-ons
    channels: [app, desk]
    price: 7.99
    value: {clv: 32}
    lasts: forever
    order: book-add-on
    content:
      app: {title: "Your series, wherever you are", text: "Our film and series library, for {{ price | money }} a month."}
      desk: {script: "Do you watch films on your phone? Our whole library costs {{ price | money }} a month."}
  - id: music-option
    title: Music without ads
    group: add-ons
    channels: [app, desk]
    price: 8.99
    value: {clv: 30}
    lasts: forever
    order: book-add-on
    content:
      app: {title: "Every song, no interruptions", text: "Listen offline and without ads, for {{ price | money }} a month."}
      desk: {script: "Do you listen to music on the go? Listening offline and without ads costs {{ price | money }} a month."}
  - id: calls-abroad
    title: Calls abroad
    group: add-ons
    channels: [app, desk]
    price: 6.99
    value: {clv: 28}
    lasts: forever
    order: book-add-on
    content:
      app: {title: "Call 50 countries for one price", text: "300 minutes to family and friends abroad, for {{ price | money }} a month."}
      desk: {script: "Do you call abroad? A pack of 300 minutes to 50 countries costs {{ price | money }} a month."}
  - id: second-sim
    title: Second SIM
    group: add-ons
    channels: [app, desk]
    price: 4.99
    value: {clv: 20}
    lasts: forever
    order: book-add-on
    content:
      app: {title: "Bring your tablet or watch", text: "Share your data with a second device, for {{ price | money }} a month."}
      desk: {script: "Do you have a tablet or a watch? Sharing your data with it costs {{ price | money }} a month."}
  - id: cloud-backup
    title: Cloud backup
    group: add-ons
    channels: [app, desk]
    price: 2.99
    value: {clv: 12}
    lasts: forever
    order: book-add-on
    content:
      app: {title: "Never lose a photo", text: "500 GB of automatic backup, for {{ price | money }} a month."}
      desk: {script: "Would you miss your photos if you lost your phone? Automatic backup costs {{ price | money }} a month."}
  - id: call-filter
    title: Call filter
    group: add-ons
    channels: [app, desk]
    price: 1.99
    value: {clv: 8}
    lasts: forever
    order: book-add-on
    content:
      app: {title: "Stop scam calls before they ring", text: "We block fraudulent calls and texts, for {{ price | money }} a month."}
      desk: {script: "Do you get scam calls? Blocking them costs {{ price | money }} a month."}

orders:
  - id: book-add-on
    to: crm
    data: {product: c.offer, price: c.price}
    on_done: {channel: sms, content: {text: "Your add-on is active, for {{ order.price | money }} a month. You can cancel it in our app."}}
    on_failed: {channel: sms, content: {text: order-failed}}

suppress:
  - {on: shown, count: 3, match: "c.group == 'add-ons'", scope: offer, channels: [app], then: 14d}
  # This covers the time until product.activated arrives.
  - {on: accepted, match: "c.group == 'add-ons'", scope: offer, then: 30d}
