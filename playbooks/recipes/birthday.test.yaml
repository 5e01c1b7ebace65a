scenarios:
  - name: a gift once a year, also for 29 February
    start: 2027-02-27T09:00
    customers:
      ann: {tags: {phone: "+491705550100", first_name: Ann, born_on: "1990-03-02T00:00:00Z"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101", born_on: "1996-02-29T00:00:00Z"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline: []
    until: 380d
    expect:
      - {at: 1d1h, customer: bob, order: add-birthday-gift, data: {gb: 3}}
      - {at: 1d1h, customer: bob, message: sms, contains: "Happy birthday!"}
      - {at: 3d1h, customer: ann, order: add-birthday-gift}
      - {at: 3d1h, customer: ann, message: sms, contains: "Happy birthday, Ann!"}
      - {at: 367d1h, customer: bob, order: add-birthday-gift}
      - {at: 367d1h, customer: bob, message: sms}
      - {at: 369d1h, customer: ann, order: add-birthday-gift}
      - {at: 369d1h, customer: ann, message: sms}

  - name: nothing for a customer who has left
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100", born_on: "1990-03-02T00:00:00Z", has_left: true}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline: []
    until: 3d
    expect: []
