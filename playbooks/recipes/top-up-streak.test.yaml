scenarios:
  - name: the third top-up of a month earns data, and the count restarts with the month
    start: 2027-04-27T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: topup.completed, data: {topup: t-1, amount: 10}}
      - {at: 1h, event: topup.completed, data: {topup: t-2, amount: 10}}
      - {at: 1d, event: topup.completed, id: e-3, data: {topup: t-3, amount: 10}}
      - {at: 1d1h, event: topup.completed, id: e-3, data: {topup: t-3, amount: 10}}
      - {at: 2d, event: topup.completed, data: {topup: t-4, amount: 10}}
      - {at: 5d, event: topup.completed, data: {topup: t-5, amount: 10}}
      - {at: 6d, event: topup.completed, data: {topup: t-6, amount: 10}}
      - {at: 7d, event: topup.completed, data: {topup: t-7, amount: 10}}
    until: 8d
    expect:
      - {at: 1d, order: add-streak-bonus, data: {gb: 1}}
      - {at: 1d, message: sms, contains: 1 GB}
      - {at: 1d1h, withheld: duplicate}
      - {at: 7d, order: add-streak-bonus}
      - {at: 7d, message: sms}

  - name: six top-ups in one batch pay twice
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - at: 0s
        batch:
          - {event: topup.completed, data: {topup: t-1, amount: 10}}
          - {event: topup.completed, data: {topup: t-2, amount: 10}}
          - {event: topup.completed, data: {topup: t-3, amount: 10}}
          - {event: topup.completed, data: {topup: t-4, amount: 10}}
          - {event: topup.completed, data: {topup: t-5, amount: 10}}
          - {event: topup.completed, data: {topup: t-6, amount: 10}}
    until: 1d
    expect:
      - {order: add-streak-bonus, count: 2}
      - {message: sms, count: 2}

  - name: a reversed top-up does not count, and repeating it earns no second reward
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: topup.completed, data: {topup: t-1, amount: 10}}
      - {at: 1h, event: topup.completed, data: {topup: t-2, amount: 10}}
      - {at: 2h, event: topup.reversed, data: {amount: 10}}
      - {at: 3h, event: topup.completed, data: {topup: t-3, amount: 10}}
      - {at: 4h, event: topup.completed, data: {topup: t-4, amount: 10}}
      - {at: 1d, event: topup.reversed, data: {amount: 10}}
      - {at: 2d, event: topup.completed, data: {topup: t-5, amount: 10}}
    until: 3d
    expect:
      - {at: 4h, order: add-streak-bonus}
      - {at: 4h, message: sms}
      - {at: 2d, withheld: entered_before}
