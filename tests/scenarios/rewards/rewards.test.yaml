scenarios:
  - name: late records count for their own day
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: dropped, data: {call: 1}}
      - {at: 1h, event: dropped, data: {call: 2}}
      - {at: 16h, event: dropped, data: {call: 3}, time: 2h}
      - {at: 17h, event: dropped, data: {call: 4}, time: 3h}
      - {at: 18h, event: dropped, data: {call: 5}}
    until: 19h
    expect:
      - {at: 0s, order: credit}
      - {at: 1h, order: credit}
      - {at: 16h, order: credit}
      - {at: 17h, withheld: order_limit}
      - {at: 17h, tags: {unpaid: true}}
      - {at: 18h, order: credit}

  - name: the budget is shared, and renews with the month
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {}
      bob: {}
    gateways: {charging: done}
    timeline:
      - {at: 1m, event: dropped, data: {call: 1}, customer: ann}
      - {at: 2m, event: dropped, data: {call: 2}, customer: ann}
      - {at: 3m, event: dropped, data: {call: 3}, customer: ann}
      - {at: 4m, event: dropped, data: {call: 4}, customer: bob}
      - {at: 5m, event: dropped, data: {call: 5}, customer: bob}
      - {at: 6m, event: dropped, data: {call: 6}, customer: bob}
      - {at: 31d, event: dropped, data: {call: 7}, customer: bob}
    until: 31d1h
    expect:
      - {at: 1m..3m, order: credit, customer: ann, count: 3}
      - {at: 4m..5m, order: credit, customer: bob, count: 2}
      - {at: 6m, withheld: order_budget, customer: bob}
      - {at: 31d, order: credit, customer: bob}

  - name: a paused order waits beyond give_up_after
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {}
    gateways: {charging: done}
    timeline:
      - {at: 0s, pause: journey, id: dropped-call, orders: true}
      - {at: 30m, event: dropped, data: {call: 1}}
      - {at: 95m, resume: journey, id: dropped-call}
    until: 2h
    expect:
      - {at: 95m..102m, order: credit, state: done}

  - name: a result triggers a journey, whose own failure triggers none
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {}
    gateways: {charging: fail}
    timeline:
      - {at: 0s, event: dropped, data: {call: 1}}
    until: 1h
    expect:
      - {at: 0s, order: credit, state: failed}
      - {at: 0s, order: call-back, state: failed}
