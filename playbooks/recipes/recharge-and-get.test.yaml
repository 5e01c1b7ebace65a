scenarios:
  - name: the target is frozen, and earns one reward and one confirmation
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: topup.completed, time: -14d, data: {topup: t-1, amount: 20}}
      - {at: 2h, event: topup.completed, data: {topup: t-2, amount: 15}}
      - {at: 1d, event: topup.completed, id: e-3, data: {topup: t-3, amount: 10}}
      - {at: 1d1h, event: topup.completed, id: e-3, data: {topup: t-3, amount: 10}}
    until: 7d
    expect:
      - {at: 1h, message: sms, offer: recharge-bonus, contains: "25"}
      - {at: 1d, order: add-recharge-bonus, data: {gb: 2}}
      - {at: 1d, message: sms, contains: ready to use}
      - {at: 1d1h, withheld: duplicate}

  - name: a reversed top-up does not count
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: topup.completed, time: -14d, data: {topup: t-1, amount: 20}}
      - {at: 2h, event: topup.completed, data: {topup: t-2, amount: 15}}
      - {at: 3h, event: topup.reversed, data: {amount: 15}}
      - {at: 4h, event: topup.completed, data: {topup: t-3, amount: 20}}
    until: 7d
    expect:
      - {at: 1h, message: sms, offer: recharge-bonus}

  - name: a reversal after the reward takes it back
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: topup.completed, time: -14d, data: {topup: t-1, amount: 20}}
      - {at: 2h, event: topup.completed, data: {topup: t-2, amount: 25}}
      - {at: 1d, event: topup.reversed, data: {amount: 25}}
    until: 7d
    expect:
      - {at: 1h, message: sms, offer: recharge-bonus}
      - {at: 2h, order: add-recharge-bonus}
      - {at: 2h, message: sms, contains: ready to use}
      - {at: 1d, order: remove-recharge-bonus}
