scenarios:
  - name: a refused order that is done after all stays within the budget
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {}
    gateways: {charging: refuse}
    timeline:
      - {at: 0s, event: dropped, data: {call: 1}}
      - {at: 1m, order_result: done}
      - {at: 2m, event: dropped, data: {call: 2}}
    until: 3m
    expect:
      - {at: 0s, order: credit, state: done}
      - {at: 2m, withheld: order_budget}
