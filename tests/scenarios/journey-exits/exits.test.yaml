scenarios:
  - name: a payment during a delay stops only its own reminder
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bill.overdue, data: {bill: b1}}
      - {at: 1h, event: bill.overdue, data: {bill: b2}}
      - {at: 2h, event: bill.paid, data: {bill: b1}}
    until: 2d
    expect:
      - {at: 25h, message: sms, contains: "b2"}

  - name: a payment that is reported late still counts
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bill.overdue, data: {bill: b1}}
      - {at: 1h, event: bill.paid, data: {bill: b1}, time: -2d}
    until: 2d
    expect:
      - {at: 1h, journey: dunning, state: ended, reason: exit_on, goal: paid}

  - name: a purchase cancels the last message in quiet hours
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: cart.left, data: {cart: c1}}
      - {at: 0s, event: cart.left, data: {cart: c2}}
      - {at: 1h, event: cart.bought, data: {cart: c1}}
    until: 12h
    expect:
      - {at: 1h, withheld: journey_exited}
      - {at: 10h, message: sms, contains: "c2"}
      - {at: 11h, journey: cart, state: ended}

  - name: a rule cancels an offer that waits for its gateway
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, gateways: {sms: unavailable}}
      - {at: 0s, event: joined}
      - {at: 1m, tags: {has_app: true}}
      - {at: 2m, gateways: {sms: accept}}
    until: 2h
    expect:
      - {at: 1m, withheld: journey_exited}
      - {at: 1m, journey: app, state: ended, reason: exit_on}

  - name: nobody enters whose exit rule holds
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, tags: {has_app: true}}
      - {at: 1m, event: joined}
    until: 1h
    expect:
      - {at: 1m, withheld: exit_condition}

  - name: a removal cancels the queued message
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: cart.left, data: {cart: c1}}
      - {at: 1h, remove_from: cart}
    until: 12h
    expect:
      - {at: 1h, journey: cart, state: ended, reason: removed}

  - name: a late invoice is a missed entry
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bill.overdue, data: {bill: b1}, time: -30h}
    until: 2d
    expect:
      - {at: 0s, withheld: too_old}

  - name: one journey leaves room for the others
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bill.overdue, data: {bill: b1}}
      - {at: 0s, event: bill.overdue, data: {bill: b2}}
      - {at: 0s, event: bill.overdue, data: {bill: b3}}
      - {at: 0s, event: bill.overdue, data: {bill: b4}}
      - {at: 0s, event: bill.overdue, data: {bill: b5}}
      - {at: 0s, event: bill.overdue, data: {bill: b6}}
      - {at: 0s, event: bill.overdue, data: {bill: b7}}
      - {at: 0s, event: bill.overdue, data: {bill: b8}}
      - {at: 0s, event: bill.overdue, data: {bill: b9}}
      - {at: 0s, event: bill.overdue, data: {bill: b10}}
      - {at: 0s, event: bill.overdue, data: {bill: b11}}
      - {at: 0s, event: bill.overdue, data: {bill: b12}}
      - {at: 0s, event: bill.overdue, data: {bill: b13}}
      - {at: 0s, event: bill.overdue, data: {bill: b14}}
      - {at: 0s, event: bill.overdue, data: {bill: b15}}
      - {at: 0s, event: bill.overdue, data: {bill: b16}}
      - {at: 0s, event: bill.overdue, data: {bill: b17}}
      - {at: 1m, event: joined}
    until: 1h
    expect:
      - {at: 0s, withheld: too_many_journeys}
      - {at: 1m, message: sms, offer: bundle}

  - name: a cart that arrives after its purchase enters no journey, whatever its date, unlike another cart or a much later one
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: cart.bought, data: {cart: c1}}
      - {at: 1m, event: cart.left, data: {cart: c1}, time: -5m}
      - {at: 2m, event: cart.left, data: {cart: c2}, time: -5m}
      - {at: 3m, event: cart.left, data: {cart: c1}}
      - {at: 25h, event: cart.left, data: {cart: c1}}
    until: 2d
    expect:
      - {at: 1m, withheld: exit_condition}
      - {at: 2m, message: sms, contains: c2}
      - {at: 3m, withheld: exit_condition}
      - {at: 25h, message: sms, contains: c1}
