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
      - {at: 2h, order: change-contract, data: {offer: stay-with-us}}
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
      - {tags: {ported_out: true}}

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
      - {customer: bob, tags: {ported_out: null}}
