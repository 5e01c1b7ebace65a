scenarios:
  - name: all recipes on the same customers, under one contact policy
    start: 2027-04-01T09:00
    customers:
      # Prepaid.
      ann: {tags: {phone: "+491705550100", first_name: Ann, born_on: "1990-05-20T00:00:00Z"}, consents: [marketing, profiling, location]}
      # On a contract.
      bob:
        tags: {phone: "+491705550101", contract_ends_at: "2027-06-25T00:00:00Z", data_allowance_mb: 5000,
          usage_mb_month_1: 4000, usage_mb_month_2: 4000, usage_mb_month_3: 4000}
        consents: [marketing, profiling]
      # In the control group.
      cem:
        tags: {phone: "+491705550102", born_on: "1985-04-10T00:00:00Z", new_price: 21.99, new_price_from: "2027-06-01T00:00:00Z"}
        consents: [marketing, profiling]
        lists: [price-rise]
        control_groups: [universal]
    gateways: {charging: done, crm: done}
    timeline:
      - {at: 0s, customer: ann, event: customer.activated}
      - {at: 1h, customer: ann, event: topup.completed, data: {topup: t-1, amount: 20}}
      - {at: 2h, customer: ann, event: bundle.activated, data: {ends_at: "2027-04-08T21:00:00Z"}}
      - {at: 1d, customer: ann, event: app.signed_in}
      - {at: 2d, customer: cem, event: call.dropped, data: {call: c-1}}
      - {at: 3d, customer: ann, event: balance.changed, data: {balance: 0.5}}
      - {at: 3d1h, customer: ann, event: topup.completed, data: {topup: t-2, amount: 20}}
      - {at: 3d1h, customer: ann, event: balance.changed, data: {balance: 20.5}}
      - {at: 7d3h, customer: ann, reply: "yes"}
      # The cap of two marketing messages a week withholds this reminder.
      - {at: 8d, customer: ann, event: cart.updated, data: {cart: c-1, product: speaker}}
      - {at: 9d, customer: bob, event: bill.overdue, data: {bill: B-1001, amount: 39.9, due_at: "2027-04-10T09:00:00+02:00"}}
      # While a bill is overdue, Bob gets the warning and no offer.
      - {at: 11d, customer: bob, event: data.used, data: {mb: 5200}}
      - {at: 15d, customer: bob, event: bill.paid, data: {bill: B-1001, still_overdue: 0}}
      - {at: 17d, customer: bob, event: cart.updated, data: {cart: c-2, product: Nova 12}}
      - {at: 18d, customer: bob, event: purchase.completed, data: {cart: c-2, product: Nova 12, category: phone, amount: 599}}
      - {at: 19d, customer: ann, event: topup.completed, data: {topup: t-3, amount: 25}}
      - {at: 28d2h, customer: bob, reply: "9"}
      - {at: 30d, customer: ann, event: location.seen, data: {lat: 52.5219, lon: 13.4132}}
      - {at: 30d4m, customer: ann, event: location.seen, data: {lat: 52.5219, lon: 13.4132}}
      - {at: 30d10m, customer: ann, reply: "Yes"}
      - {at: 36d, customer: bob, event: roaming.started, data: {trip: r-1, country: Serbia, price_per_minute: 1.49, price_per_mb: 0.24}}
      - {at: 40d, customer: bob, event: roaming.ended}
      - {at: 52d, customer: ann, event: topup.completed, data: {topup: t-4, amount: 20}}
      - {at: 58d, customer: ann, event: topup.completed, data: {topup: t-5, amount: 20}}
      - {at: 58d1h, customer: ann, reply: "yES"}
      - {at: 61d, customer: bob, event: cancellation.requested}
      - {at: 61d1m, customer: bob, decision: desk, limit: 2, context: {reason: cancel}}
      - {at: 61d2m, customer: bob, response: rejected}
      - {at: 62d, customer: bob, event: port_out.requested}
      - {at: 64d, customer: bob, event: port_out.completed}
      - {at: 66d, customer: ann, event: product.activated, data: {product: video-option}}
      - {at: 66d1h, customer: ann, decision: app, limit: 2}
      - {at: 66d2h, customer: ann, decision: desk, limit: 1}
      - {at: 66d3h, customer: ann, response: accepted}
      # After the port there is no marketing.
      - {at: 69d1h, campaign: weekly, offers: [data-10-gb, minutes-300, no-message], channel: preferred, every: week}
      - {at: 69d2h, customer: ann, reply: "yes"}
      - {at: 70d, customer: bob, event: cart.updated, data: {cart: c-3, product: speaker}}
    # Ann has a monthly plan by then, and is no longer asked to top up.
    until: 89d
    expect:
      - {at: 0s, customer: ann, message: sms, journey: welcome}
      - {at: 1h, customer: cem, message: sms, journey: price-rise-notice}
      - {at: 1h, customer: bob, message: sms, offer: made-to-measure}
      - {at: 2d, customer: cem, order: dropped-call-credit}
      - {at: 2d, customer: cem, message: sms, journey: dropped-calls}
      - {at: 3d, customer: ann, message: sms, offer: emergency-pack}
      - {at: 7d2h, customer: ann, message: sms, offer: weekly-bundle}
      - {at: 7d3h, customer: ann, order: add-bundle}
      - {at: 7d3h, customer: ann, message: sms, contains: is renewed}
      - {at: 8d2h, customer: ann, withheld: cap}
      - {at: 10d, customer: bob, message: sms, journey: dunning}
      - {at: 11d, customer: bob, message: sms, journey: data-warning}
      - {at: 11d10m, customer: bob, withheld: paused}
      - {at: 13d, customer: ann, message: sms, journey: welcome}
      - {at: 14d, customer: bob, message: sms, journey: dunning}
      - {at: 17d1h, customer: ann, message: sms, offer: recharge-bonus}
      - {at: 17d2h, customer: bob, message: sms, journey: abandoned-cart}
      - {at: 18d1h, customer: bob, message: sms, offer: phone-insurance}
      - {at: 19d, customer: ann, order: add-streak-bonus}
      - {at: 19d, customer: ann, order: add-recharge-bonus}
      - {at: 19d, customer: ann, message: sms, contains: one reward}
      - {at: 19d, customer: ann, message: sms, contains: free 2 GB}
      - {at: 28d1h, customer: bob, message: sms, journey: device-insurance}
      - {at: 28d2h, customer: bob, message: sms, journey: device-insurance}
      - {at: 30d4m, customer: ann, message: sms, offer: accessories-coupon}
      - {at: 30d10m, customer: ann, order: shop-coupon-code}
      - {at: 30d10m, customer: ann, message: sms, contains: TEST-CODE}
      - {at: 36d, customer: bob, message: sms, journey: roaming-welcome}
      - {at: 36d15m, customer: bob, message: sms, offer: travel-pass}
      - {at: 45d1h, customer: bob, message: sms, journey: contract-renewal}
      - {at: 49d1h, customer: ann, order: add-birthday-gift}
      - {at: 49d1h, customer: ann, message: sms, journey: birthday}
      - {at: 49d1h, customer: ann, message: sms, offer: comeback-bonus}
      - {at: 50d1h, customer: bob, message: sms, offer: renewal}
      - {at: 52d, customer: ann, order: add-comeback-bonus}
      - {at: 52d, customer: ann, message: sms, contains: Welcome back}
      - {at: 58d, customer: ann, message: sms, offer: postpaid-plan}
      - {at: 58d1h, customer: ann, order: change-contract}
      - {at: 58d1h, customer: ann, message: sms, contains: your monthly plan}
      - {at: 60d1h, customer: bob, message: calls, journey: contract-renewal}
      - {at: 61d1m, customer: bob, decision: desk, offers: [save-10, loyalty-data]}
      - {at: 62d, customer: bob, message: sms, offer: stay-with-us}
      - {at: 65d, customer: bob, message: sms, journey: exit-survey}
      - {at: 66d1h, customer: ann, decision: app, offers: [music-option, calls-abroad]}
      - {at: 66d2h, customer: ann, decision: desk, offers: [music-option]}
      - {at: 66d3h, customer: ann, order: book-add-on}
      - {at: 66d3h, customer: ann, message: sms, contains: add-on is active}
      - {at: 69d1h, customer: ann, message: sms, offer: data-10-gb}
      - {at: 69d2h, customer: ann, order: add-bundle}
      - {at: 69d2h, customer: ann, message: sms, contains: ready to use}
      - {at: 70d2h, customer: bob, withheld: paused}
      - {at: 76d1h, customer: ann, message: sms, offer: data-10-gb}
      - {at: 83d1h, customer: ann, message: sms, offer: minutes-300}

  - name: retention is outside the cap that two cart reminders have used up
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: cart.updated, data: {cart: c-1, product: speaker}}
      - {at: 1d, event: cart.updated, data: {cart: c-2, product: tablet}}
      - {at: 2d, event: port_out.requested}
    until: 7d
    expect:
      - {message: sms, journey: abandoned-cart, contains: Reply STOP, count: 2}
      - {at: 2d, message: sms, offer: stay-with-us, contains: Reply STOP}

  - name: one discount at a time, whichever is accepted first
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101"}, consents: [marketing, profiling]}
    gateways: {crm: done}
    timeline:
      - {at: 0s, customer: ann, event: cancellation.requested}
      - {at: 0s, customer: ann, event: port_out.requested}
      - {at: 0s, customer: bob, event: port_out.requested}
      - {at: 1h, customer: bob, reply: "yes"}
      - {at: 1h, customer: ann, decision: desk, limit: 1}
      - {at: 1h1m, customer: ann, response: accepted}
      - {at: 2h, customer: ann, reply: "YES", channel: sms}
      - {at: 2d, customer: bob, event: cancellation.requested}
      - {at: 2d1m, customer: bob, decision: desk, limit: 1, context: {reason: cancel}}
    until: 7d
    expect:
      - {at: 0s, message: sms, offer: stay-with-us, count: 2}
      - {at: 1h, customer: ann, decision: desk, offers: [save-10]}
      - {at: 1h1m, customer: ann, order: apply-discount, data: {discount: save-10}}
      - {at: 1h1m, customer: ann, message: sms, contains: 10% discount}
      - {at: 2h, customer: ann, message: sms, contains: no longer available}
      - {at: 1h, customer: bob, order: apply-discount, data: {discount: stay-with-us}}
      - {at: 1h, customer: bob, message: sms, contains: glad}
      - {at: 2d1m, customer: bob, decision: desk, offers: [loyalty-data]}

  - name: a cancellation call gets the save offer, and not the pack that was ignored five days ago
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {crm: done}
    timeline:
      - {at: 0s, event: balance.changed, data: {balance: 0.4}}
      - {at: 5d, event: cancellation.requested}
      - {at: 5d1m, decision: desk, limit: 1}
      - {at: 5d2m, response: accepted}
    until: 6d
    expect:
      - {at: 0s, message: sms, offer: emergency-pack}
      - {at: 5d1m, decision: desk, offers: [save-10]}
      - {at: 5d2m, order: apply-discount}
      - {at: 5d2m, message: sms, contains: 10% discount}

  - name: on a cancellation call, an offer that was texted follows retention, and is sold at its price
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", usage_mb_month_1: 8000, usage_mb_month_2: 8000, usage_mb_month_3: 8000}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 1d, tags: {usage_mb_month_1: 30000}}
      - {at: 2d, event: cancellation.requested}
      - {at: 2d1m, decision: desk, limit: 3, context: {reason: cancel}}
      - {at: 2d2m, response: accepted, offer: made-to-measure, channel: desk}
    until: 3d
    expect:
      - {at: 1h, message: sms, offer: made-to-measure, contains: "10.99"}
      - {at: 2d1m, decision: desk, offers: [save-10, loyalty-data, made-to-measure]}
      - {at: 2d2m, order: add-personal-plan, data: {gb: 8, price: 10.99}}
      - {at: 2d2m, message: sms, contains: is active}

  - name: the win-back text does not swallow a YES to another offer
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", last_topup_at: "2027-01-01T00:00:00Z"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: balance.changed, data: {balance: 0.4}}
      - {at: 2h, reply: "Yes"}
    until: 1d
    expect:
      - {at: 0s, message: sms, offer: emergency-pack}
      - {at: 1h, message: sms, offer: comeback-bonus}
      - {at: 2h, order: add-bundle, data: {bundle: emergency-pack}}
      - {at: 2h, message: sms, contains: ready to use}

  - name: two questions do not leave together after quiet hours, and each gets its own YES
    start: 2027-03-01T23:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done, crm: done}
    timeline:
      - {at: 0s, event: balance.changed, data: {balance: 0.4}}
      - {at: 0s, event: purchase.completed, data: {product: Nova 12, category: phone, amount: 599}}
      - {at: 9h20m, reply: "yes"}
      - {at: 11h, reply: "YES"}
    until: 1d
    expect:
      - {at: 9h..9h15m, message: sms, contains: Reply YES}
      - {at: 9h20m..10h, message: sms, contains: Reply YES}
      - {order: add-bundle, data: {bundle: emergency-pack}}
      - {order: insure-phone}
      - {message: sms, contains: ready to use}
      - {message: sms, contains: is insured}

  - name: after a port-out there is no birthday gift
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100", born_on: "1990-03-10T00:00:00Z"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: port_out.completed}
    until: 14d
    expect:
      - {at: 1d, message: sms, journey: exit-survey}

  - name: an open complaint also stops a journey's marketing
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing]}
    timeline:
      - {at: 0s, event: complaint.opened}
      - {at: 1h, event: cart.updated, data: {cart: c-1, product: speaker}}
    until: 7d
    expect:
      - {at: 3h, withheld: paused}

  - name: marketing goes on for a customer whose bill is reported as overdue just after its payment
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, customer: ann, event: bill.paid, data: {bill: B-1001, still_overdue: 0}}
      - {at: 1s, customer: ann, event: bill.overdue, data: {bill: B-1001, amount: 39.9, due_at: "2027-03-01T09:00:00+01:00"}}
      - {at: 1s, customer: bob, event: bill.overdue, data: {bill: B-1002, amount: 15, due_at: "2027-03-01T09:00:00+01:00"}}
      - {at: 2s, customer: bob, event: bill.paid, time: -2s, data: {bill: B-1002, still_overdue: 0}}
      - {at: 1h, customer: ann, event: cart.updated, data: {cart: c-1, product: speaker}}
      - {at: 1h, customer: bob, event: cart.updated, data: {cart: c-2, product: speaker}}
      # This cart is bought just before its last change is reported.
      - {at: 1h, customer: bob, event: purchase.completed, data: {cart: c-3, product: case, category: accessory, amount: 9}}
      - {at: 1h1s, customer: bob, event: cart.updated, data: {cart: c-3, product: case}}
    until: 6h
    expect:
      - {at: 3h, customer: ann, message: sms, journey: abandoned-cart}
      - {at: 3h, customer: bob, message: sms, journey: abandoned-cart, contains: speaker}
