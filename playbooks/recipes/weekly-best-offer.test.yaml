scenarios:
  - name: the best offer goes out in the preferred channel, and YES orders it
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101", email: bob@example.com, favourite_channel: email}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, campaign: weekly, offers: [data-10-gb, minutes-300, no-message], channel: preferred, every: week}
      - {at: 1h, customer: ann, reply: "yes"}
    until: 2d
    expect:
      - {at: 0s, customer: ann, message: sms, offer: data-10-gb}
      - {at: 0s, customer: bob, message: email, offer: data-10-gb}
      - {at: 1h, customer: ann, order: add-bundle, data: {bundle: data-10-gb, price: 7.99}}
      - {at: 1h, customer: ann, message: sms, contains: ready to use}

  - name: an ignored offer is not repeated, and without another one nothing is sent
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, campaign: weekly, offers: [data-10-gb, minutes-300, no-message], channel: preferred, every: week}
    until: 20d
    expect:
      - {at: 0s, message: sms, offer: data-10-gb}
      - {at: 7d, message: sms, offer: minutes-300}
