scenarios:
  - name: YES keeps the customer
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: port_out.requested}
      - {at: 1h, event: port_out.requested}
      - {at: 2h, reply: "YES"}
      - {at: 3h, order_result: done}
    until: 7d
    expect:
      - {at: 0s, message: sms, offer: stay-with-us}
      - {at: 2h, order: apply-discount, data: {discount: stay-with-us}}
      - {at: 3h, message: sms, contains: glad}

  - name: after the port there is a survey, and no offer
    start: 2027-03-01T23:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: port_out.requested}
      - {at: 6h, event: port_out.completed}
    until: 7d
    expect:
      - {at: 1d10h..1d11h, message: sms, contains: done better}
      - {tags: {has_left: true}}

  - name: the number's next holder inherits nothing
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
      bob: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, customer: ann, event: port_out.completed}
      - {at: 1h, customer: ann, retire_alias: "+491705550100"}
      - {at: 2h, customer: bob, tags: {phone: "+491705550100"}}
    until: 7d
    expect:
      - {at: 1d, customer: ann, withheld: no_address}
      - {customer: bob, tags: {has_left: null}}

  - name: the discount is confirmed although the transfer is cancelled before the order's result
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: port_out.requested}
      - {at: 2h, reply: "yes"}
      - {at: 3h, event: port_out.cancelled}
      - {at: 4h, order_result: done}
    until: 7d
    expect:
      - {at: 0s, message: sms, offer: stay-with-us}
      - {at: 2h, offer: stay-with-us, order: apply-discount}
      - {at: 4h, message: sms, contains: glad}
      - {journey: port-out, goal: stayed}

  - name: a request two months later gets the offer again
    start: 2027-04-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: port_out.requested}
      - {at: 1h, reply: "No"}
      - {at: 2d, event: port_out.cancelled}
      - {at: 60d, event: port_out.requested}
    until: 61d
    expect:
      - {at: 0s, message: sms, offer: stay-with-us}
      - {at: 60d, message: sms, offer: stay-with-us}
