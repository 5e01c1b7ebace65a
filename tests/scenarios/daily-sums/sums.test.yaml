scenarios:
  - name: 10 % on at most 1,000 a day
    start: 2027-03-01T09:00
    customers:
      ann: {}
    timeline:
      - {at: 0s, event: paid, data: {payment: 1, amount: 600}}
      - {at: 1h, event: paid, id: second, data: {payment: 2, amount: 550.5}}
      - {at: 2h, event: paid, id: second, data: {payment: 2, amount: 550.5}}
      - {at: 3h, event: paid, data: {payment: 3, amount: 80}}
      - {at: 15h, event: paid, data: {payment: 4, amount: 5000}}
    until: 8d
    expect:
      - {at: 0s, order: cashback, data: {amount: 60}}
      - {at: 1h, order: cashback, data: {amount: 40}}
      - {at: 2h, withheld: duplicate}
      - {at: 14h, tags: {paid_today: 1230.5, rewarded_today: 1000, payments_this_week: 3}}
      - {at: 15h, order: cashback, data: {amount: 100}}
      - {at: 2d, tags: {paid_today: 0, payments_this_week: 4}}
      - {at: 7d, tags: {payments_this_week: 0}}

  - name: a late payment meets the limit of its own day, and leaves today's alone
    start: 2027-03-01T09:00
    customers:
      ann: {}
    timeline:
      - {at: 0s, event: paid, data: {payment: 1, amount: 700}}
      - {at: 1d, event: paid, data: {payment: 2, amount: 100}}
      - {at: 1d1h, event: paid, time: 1h, data: {payment: 3, amount: 500}}
      - {at: 1d2h, event: paid, time: 2h, data: {payment: 4, amount: 500}}
      - {at: 1d3h, event: paid, data: {payment: 5, amount: 2000}}
      - {at: 1d4h, event: paid, time: -1d, data: {payment: 6, amount: 250}}
      - {at: 30d, event: paid, time: -1d, data: {payment: 7, amount: 800}}
    until: 31d
    expect:
      - {at: 0s, order: cashback, data: {amount: 70}}
      - {at: 1d, order: cashback, data: {amount: 10}}
      - {at: 1d1h, order: cashback, data: {amount: 30}}
      - {at: 1d2h, tags: {paid_today: 100, rewarded_today: 100}}
      - {at: 1d3h, order: cashback, data: {amount: 90}}
      - {at: 1d4h, order: cashback, data: {amount: 25}}
      - {at: 30d, order: cashback, data: {amount: 75}}

  - name: a payment of a day whose sum is no longer kept earns nothing
    start: 2027-03-01T09:00
    customers:
      ann: {}
    timeline:
      - {at: 0s, event: paid, data: {payment: 1, amount: 1000}}
      - {at: 40d, event: paid, time: 1h, data: {payment: 2, amount: 500}}
    until: 41d
    expect:
      - {at: 0s, order: cashback, data: {amount: 100}}

  - name: the day is the customer's, also in a batch
    start: 2027-03-02T08:00:00Z
    customers:
      ann: {}
      bob: {tags: {zone: America/New_York}}
    timeline:
      # Midnight is at 23:00 UTC in Berlin, and at 05:00 in New York.
      - at: 0s
        customer: ann
        batch:
          - {event: paid, time: 2027-03-01T22:59:59Z, data: {payment: 1, amount: 900}}
          - {event: paid, time: 2027-03-01T23:00:00Z, data: {payment: 2, amount: 800}}
          - {event: paid, time: 2027-03-02T05:00:00Z, data: {payment: 3, amount: 700}}
      - at: 0s
        customer: bob
        batch:
          - {event: paid, time: 2027-03-01T22:59:59Z, data: {payment: 1, amount: 900}}
          - {event: paid, time: 2027-03-01T23:00:00Z, data: {payment: 2, amount: 800}}
          - {event: paid, time: 2027-03-02T05:00:00Z, data: {payment: 3, amount: 700}}
    until: 1h
    expect:
      - {customer: ann, order: cashback, data: {amount: 90}}
      - {customer: ann, order: cashback, data: {amount: 80}}
      - {customer: ann, order: cashback, data: {amount: 20}}
      - {customer: ann, tags: {paid_today: 1500}}
      - {customer: bob, order: cashback, data: {amount: 90}}
      - {customer: bob, order: cashback, data: {amount: 10}}
      - {customer: bob, order: cashback, data: {amount: 70}}
      - {customer: bob, tags: {paid_today: 700}}
