scenarios:
  - name: prices once per country and trip, without any consent
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, event: roaming.started, data: {trip: t-1, country: Serbia, price_per_minute: 1.49, price_per_mb: 0.24}}
      - {at: 1h, event: roaming.started, data: {trip: t-1, country: Albania, price_per_minute: 1.99, price_per_mb: 0.49}}
      - {at: 2h, event: roaming.started, data: {trip: t-1, country: Serbia, price_per_minute: 1.49, price_per_mb: 0.24}}
      - {at: 5d, event: roaming.ended}
      - {at: 9d, event: roaming.started, data: {trip: t-2, country: Serbia, price_per_minute: 1.49, price_per_mb: 0.24}}
    until: 14d
    expect:
      - {at: 0s, message: sms, contains: [Serbia, "1.49", "0.24"]}
      - {at: 1h, message: sms, contains: [Albania, "1.99"]}
      - {at: 9d, message: sms, contains: Serbia}

  - name: the pass follows the prices, unless the trip is over
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing]}
      bob: {tags: {phone: "+491705550101"}, consents: [marketing]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, customer: ann, event: roaming.started, data: {trip: t-1, country: Serbia, price_per_minute: 1.49, price_per_mb: 0.24}}
      - {at: 0s, customer: bob, event: roaming.started, data: {trip: t-2, country: Serbia, price_per_minute: 1.49, price_per_mb: 0.24}}
      - {at: 5m, customer: bob, event: roaming.ended}
      - {at: 1h, customer: ann, reply: "YES"}
    until: 3d
    expect:
      - {at: 0s, message: sms, contains: Serbia, count: 2}
      - {at: 15m, customer: ann, message: sms, offer: travel-pass}
      - {at: 1h, customer: ann, order: add-bundle, data: {bundle: travel-pass, price: 9.99}}
      - {at: 1h, customer: ann, message: sms, contains: is active}

  - name: a small price keeps its digits
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, event: roaming.started, data: {trip: t-1, country: France, price_per_minute: 1.49, price_per_mb: 0.002}}
    until: 1d
    expect:
      - {at: 0s, message: sms, contains: "0.002"}

  - name: no second pass in the next country while the first is valid
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: roaming.started, data: {trip: t-1, country: Serbia, price_per_minute: 1.49, price_per_mb: 0.24}}
      - {at: 1h, reply: "yes"}
      - {at: 1d, event: roaming.started, data: {trip: t-1, country: Albania, price_per_minute: 1.49, price_per_mb: 0.49}}
      - {at: 8d, event: roaming.started, data: {trip: t-1, country: Turkey, price_per_minute: 1.49, price_per_mb: 0.19}}
    until: 9d
    expect:
      - {at: 0s, message: sms, contains: Serbia}
      - {at: 15m, message: sms, offer: travel-pass}
      - {at: 1h, order: add-bundle}
      - {at: 1h, message: sms, contains: is active}
      - {at: 1d, message: sms, contains: Albania}
      - {at: 8d, message: sms, contains: Turkey}
      - {at: 8d15m, message: sms, offer: travel-pass}
