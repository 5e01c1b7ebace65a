scenarios:
  - name: YES renews, and the next bundle gets its own offer
    start: 2027-03-01T12:00:00Z
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-08T15:00:00Z"}}
      - {at: 7d1h, reply: "yes"}
      - {at: 7d2h, event: bundle.activated, data: {ends_at: "2027-03-15T15:00:00Z"}}
    until: 16d
    expect:
      - {at: 7d, message: sms, offer: weekly-bundle}
      - {at: 7d1h, order: add-bundle, data: {bundle: weekly-bundle, price: 4.99}}
      - {at: 7d1h, message: sms, contains: renewed}
      - {at: 14d, message: sms, offer: weekly-bundle}

  - name: a renewal elsewhere moves the offer to the new end
    start: 2027-03-01T12:00:00Z
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-08T15:00:00Z"}}
      - {at: 6d, event: bundle.activated, data: {ends_at: "2027-03-15T15:00:00Z"}}
    until: 16d
    expect:
      - {at: 14d, message: sms, offer: weekly-bundle}

  - name: the offer is never sent after the end
    start: 2027-03-01T12:00:00Z
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.activated, data: {ends_at: "2027-03-02T15:00:00Z"}}
      - {at: 1h, pause: all}
      - {at: 1d4h, resume: all}
    until: 3d
    expect:
      - {at: 1d3h, withheld: too_late}
