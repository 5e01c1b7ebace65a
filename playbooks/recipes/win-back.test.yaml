scenarios:
  - name: time alone starts it, and a top-up earns the bonus once
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", last_topup_at: "2027-04-03T00:00:00Z"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 4d, event: topup.completed, data: {topup: t-1, amount: 10}}
      - {at: 5d, event: topup.completed, data: {topup: t-2, amount: 10}}
    until: 14d
    expect:
      - {at: 2d1h, message: sms, offer: comeback-bonus}
      - {at: 4d, order: add-comeback-bonus, data: {gb: 5}}
      - {at: 4d, message: sms, contains: Welcome back}
      - {journey: win-back, goal: won-back}

  - name: once in 90 days
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", last_topup_at: "2027-03-01T00:00:00Z"}, consents: [marketing, profiling]}
    timeline: []
    until: 100d
    expect:
      - {at: 1h, message: sms, offer: comeback-bonus}
      - {at: 90d1h, message: sms, offer: comeback-bonus}

  - name: nothing for a customer who has left, or has a monthly plan now
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100", last_topup_at: "2027-01-01T00:00:00Z", has_left: true}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101", last_topup_at: "2027-01-01T00:00:00Z", contract: postpaid}, consents: [marketing, profiling]}
    timeline: []
    until: 3d
    expect: []
