scenarios:
  - name: a bundle that ends at midnight gets its offer by day, and so does the next one
    start: 2027-03-01T11:00:00Z
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-08T23:00:00Z"}}
      - {at: 7d1h, reply: "yes"}
      - {at: 7d2h, event: bundle.activated, data: {ends_at: "2027-03-15T23:00:00Z"}}
    until: 16d
    expect:
      - {at: 7d, message: sms, offer: weekly-bundle}
      - {at: 7d1h, order: add-bundle, data: {bundle: weekly-bundle, price: 4.99}}
      - {at: 7d1h, message: sms, contains: renewed}
      - {at: 14d, message: sms, offer: weekly-bundle}

  - name: a renewal elsewhere moves the offer to the new end
    start: 2027-03-01T11:00:00Z
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-08T23:00:00Z"}}
      - {at: 6d, event: bundle.activated, data: {ends_at: "2027-03-15T23:00:00Z"}}
    until: 16d
    expect:
      - {at: 14d, message: sms, offer: weekly-bundle}

  - name: the offer is never sent after the end
    start: 2027-03-01T11:00:00Z
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-02T23:00:00Z"}}
      - {at: 1h, pause: all}
      - {at: 1d13h, resume: all}
    until: 3d
    expect:
      - {at: 1d12h, withheld: too_late}

  - name: a bundle that ends in the early morning gets its offer the evening before
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-08T07:00:00+01:00"}}
    until: 8d
    expect:
      - {at: 6d7h, message: sms, offer: weekly-bundle}

  - name: YES twice makes one order, and a failed charge is never confirmed
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-03T00:00:00+01:00"}}
      - {at: 1d1h, reply: "Yes"}
      - {at: 1d1h1m, reply: "YES"}
      - {at: 1d2h, order_result: failed, reason: no credit}
    until: 3d
    expect:
      - {at: 1d, message: sms, offer: weekly-bundle}
      - {at: 1d1h, order: add-bundle, state: failed}
      - {at: 1d2h, message: sms, contains: something went wrong}
