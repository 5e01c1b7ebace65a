scenarios:
  - name: a weekly customer is asked for a fifth more on the eve of the next top-up, and gets the bonus that the text named
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: topup.completed, data: {topup: t-1, amount: 20}}
      - {at: 7d, event: topup.completed, data: {topup: t-2, amount: 20}}
      - {at: 14d, event: topup.completed, data: {topup: t-3, amount: 25}}
    until: 18d
    expect:
      - {at: 13d1h, message: sms, offer: stretch-bonus, contains: "24.00 in total within 3 days, and we add €2.00"}
      - {at: 14d, order: add-stretch-credit, data: {credit: 2}}
      - {at: 14d, message: sms, contains: "We have added €2.00"}

  - name: silence makes a customer late and then dormant, and a top-up wins them back
    start: 2027-05-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: topup.completed, data: {topup: t-1, amount: 20}}
      - {at: 33d, event: topup.completed, data: {topup: t-2, amount: 20}}
    until: 36d
    expect:
      - {at: 31d1h, message: sms, offer: return-bonus, contains: "we add €10.00"}
      - {at: 33d, order: add-return-credit, data: {credit: 10}}
      - {at: 33d, message: sms, contains: Welcome back}
      - {journey: prepaid-win-back, goal: won-back}

  - name: nothing for a customer who has left, or has a monthly plan now
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100", last_topup_at: "2027-01-01T00:00:00Z", has_left: true}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101", last_topup_at: "2027-01-01T00:00:00Z", contract: postpaid}, consents: [marketing, profiling]}
    timeline: []
    until: 3d
    expect: []
