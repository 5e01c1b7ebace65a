scenarios:
  - name: three credits a day, and late records pay for their own day
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: call.dropped, data: {call: c-1}}
      - {at: 5m, event: call.dropped, data: {call: c-1}}
      - {at: 1h, event: call.dropped, data: {call: c-2}}
      - {at: 1d, event: call.dropped, time: 2h, data: {call: c-3}}
      - {at: 1d1h, event: call.dropped, time: 3h, data: {call: c-4}}
      - {at: 1d2h, event: call.dropped, data: {call: c-5}}
    until: 2d
    expect:
      - {at: 0s..1h, order: dropped-call-credit, data: {amount: 0.5}, count: 2}
      - {at: 1d, order: dropped-call-credit}
      - {at: 1d1h, withheld: order_limit}
      - {at: 1d2h, order: dropped-call-credit}
      - {message: sms, contains: sorry, count: 4}
