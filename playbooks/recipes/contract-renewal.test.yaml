scenarios:
  - name: a notice, an offer and a call; without consent only the notice
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", contract_ends_at: "2027-06-11T00:00:00Z"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101", contract_ends_at: "2027-06-11T00:00:00Z"}}
    timeline: []
    until: 60d
    expect:
      - {at: 1d1h, message: sms, contains: minimum term, count: 2}
      - {at: 6d1h, customer: ann, message: sms, offer: renewal}
      - {at: 16d1h, customer: ann, message: calls}

  - name: a renewal in a shop ends it, and a changed date moves it
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", contract_ends_at: "2027-06-11T00:00:00Z"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101", contract_ends_at: "2027-06-11T00:00:00Z"}}
    timeline:
      - {at: 2h, customer: bob, tags: {contract_ends_at: "2027-06-21T00:00:00Z"}}
      - {at: 3d, customer: ann, event: contract.renewed, data: {ends_at: "2029-06-11T00:00:00Z"}}
    until: 60d
    expect:
      - {at: 1d1h, customer: ann, message: sms, contains: minimum term}
      - {at: 11d1h, customer: bob, message: sms, contains: minimum term}
      - {customer: ann, journey: contract-renewal, goal: extended}

  - name: YES renews the contract, and nobody calls
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", contract_ends_at: "2027-06-11T00:00:00Z"}, consents: [marketing, profiling]}
    timeline:
      - {at: 7d, reply: "YES"}
      - {at: 7d2h, order_result: done}
    until: 60d
    expect:
      - {at: 1d1h, message: sms, contains: minimum term}
      - {at: 6d1h, message: sms, offer: renewal}
      - {at: 7d, order: change-contract, data: {offer: renewal}}
      - {at: 7d2h, message: sms, contains: is renewed}
      - {journey: contract-renewal, goal: extended}

  - name: the renewal is confirmed although its event arrives before the order's result
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", contract_ends_at: "2027-06-11T00:00:00Z"}, consents: [marketing, profiling]}
    timeline:
      - {at: 7d, reply: "yes"}
      - {at: 7d1h, event: contract.renewed, data: {ends_at: "2029-06-11T00:00:00Z"}}
      - {at: 7d2h, order_result: done}
    until: 60d
    expect:
      - {at: 1d1h, message: sms, contains: minimum term}
      - {at: 6d1h, message: sms, offer: renewal}
      - {at: 7d, order: change-contract}
      - {at: 7d2h, message: sms, contains: is renewed}
      - {journey: contract-renewal, goal: extended}

  - name: nothing for a customer who has left
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", contract_ends_at: "2027-06-11T00:00:00Z", has_left: true}, consents: [marketing, profiling]}
    timeline: []
    until: 60d
    expect: []
