scenarios:
  - name: YES orders the pack, which is offered at most once a day
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: balance.changed, data: {balance: 0.8}}
      - {at: 5m, reply: "YES"}
      - {at: 1h, event: balance.changed, data: {balance: 3.8}}
      - {at: 4h, event: balance.changed, data: {balance: 0.5}}
      - {at: 1d1h, event: balance.changed, data: {balance: 0.2}}
    until: 3d
    expect:
      - {at: 0s, message: sms, offer: emergency-pack}
      - {at: 5m, order: add-bundle, data: {bundle: emergency-pack, price: 1.49}}
      - {at: 5m, message: sms, contains: ready to use}
      - {at: 1d1h, message: sms, offer: emergency-pack}

  - name: nothing in the morning after a top-up overnight, or without consent
    start: 2027-03-01T23:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101"}, consents: [marketing, profiling]}
      cem: {tags: {phone: "+491705550102"}, consents: [profiling]}
    timeline:
      - {at: 0s, customer: ann, event: balance.changed, data: {balance: 0.4}}
      - {at: 0s, customer: bob, event: balance.changed, data: {balance: 0.4}}
      - {at: 0s, customer: cem, event: balance.changed, data: {balance: 0.4}}
      - {at: 2h, customer: ann, event: balance.changed, data: {balance: 15.4}}
    until: 2d
    expect:
      - {at: 9h..10h, customer: bob, message: sms, offer: emergency-pack}
      - {customer: ann, journey: low-balance, goal: topped-up}

  - name: no second loan until the first is repaid
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: balance.changed, data: {balance: 0.8}}
      - {at: 5m, reply: "Yes"}
      - {at: 2d, event: balance.changed, data: {balance: 0.5}}
      - {at: 100d, event: balance.changed, data: {balance: 0.2}}
      - {at: 101d, event: balance.changed, data: {balance: 8.7}}
      - {at: 105d, event: balance.changed, data: {balance: 0.6}}
    until: 106d
    expect:
      - {at: 0s, message: sms, offer: emergency-pack}
      - {at: 5m, order: add-bundle}
      - {at: 5m, message: sms, contains: ready to use}
      - {at: 105d, message: sms, offer: emergency-pack}

  - name: only for prepaid customers who have not left
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100", contract: prepaid}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101", contract: postpaid}, consents: [marketing, profiling]}
      cem: {tags: {phone: "+491705550102", has_left: true}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, customer: ann, event: balance.changed, data: {balance: 0.4}}
      - {at: 0s, customer: bob, event: balance.changed, data: {balance: 0.4}}
      - {at: 0s, customer: cem, event: balance.changed, data: {balance: 0.4}}
    until: 2d
    expect:
      - {at: 0s, customer: ann, message: sms, offer: emergency-pack}

  - name: the desk sees the pack only while it can be bought
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: balance.changed, data: {balance: 0.4}}
      - {at: 1h, decision: desk, offers: [emergency-pack]}
      - {at: 5d, decision: desk, offers: [emergency-pack]}
    until: 6d
    expect:
      - {at: 0s, message: sms, offer: emergency-pack}
      - {at: 1h, decision: desk, offers: [emergency-pack]}
      - {at: 5d, decision: desk, offers: []}
