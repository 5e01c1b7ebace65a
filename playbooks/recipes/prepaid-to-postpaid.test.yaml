scenarios:
  - name: a failed order brings an apology, and can be tried again
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - at: 0s
        batch:
          - {event: topup.completed, time: -34d, data: {topup: t-1, amount: 20}}
          - {event: topup.completed, time: -24d, data: {topup: t-2, amount: 20}}
          - {event: topup.completed, time: -16d, data: {topup: t-3, amount: 20}}
          - {event: topup.completed, time: -8d, data: {topup: t-4, amount: 20}}
      - {at: 1h, event: topup.completed, data: {topup: t-5, amount: 20}}
      - {at: 2h, reply: "YES"}
      - {at: 3h, order_result: failed, reason: credit check unavailable}
      - {at: 1d4h, reply: "YES"}
      - {at: 1d5h, order_result: done}
    until: 10d
    expect:
      - {at: 1h, message: sms, offer: postpaid-plan}
      - {at: 2h, order: change-contract, state: failed}
      - {at: 3h, message: sms, contains: Sorry}
      - {at: 1d3h, message: sms, offer: postpaid-plan}
      - {at: 1d4h, order: change-contract, data: {offer: postpaid-plan, price: 24.99}, state: done}
      - {at: 1d5h, message: sms, contains: Welcome to your monthly plan}
      - {journey: prepaid-to-postpaid, goal: switched}

  - name: a CRM that answers after two and a half days makes one contract, and no apology
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - at: 0s
        batch:
          - {event: topup.completed, time: -34d, data: {topup: t-1, amount: 20}}
          - {event: topup.completed, time: -24d, data: {topup: t-2, amount: 20}}
          - {event: topup.completed, time: -16d, data: {topup: t-3, amount: 20}}
          - {event: topup.completed, time: -8d, data: {topup: t-4, amount: 20}}
      - {at: 1h, event: topup.completed, data: {topup: t-5, amount: 20}}
      - {at: 2h, reply: "Yes"}
      - {at: 2d14h, order_result: done}
    until: 14d
    expect:
      - {at: 1h, message: sms, offer: postpaid-plan}
      - {at: 2h, order: change-contract, state: done}
      - {at: 2d14h, message: sms, contains: Welcome to your monthly plan}

  - name: a CRM that answers after five days makes one contract, and no apology
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - at: 0s
        batch:
          - {event: topup.completed, time: -34d, data: {topup: t-1, amount: 20}}
          - {event: topup.completed, time: -24d, data: {topup: t-2, amount: 20}}
          - {event: topup.completed, time: -16d, data: {topup: t-3, amount: 20}}
          - {event: topup.completed, time: -8d, data: {topup: t-4, amount: 20}}
      - {at: 1h, event: topup.completed, data: {topup: t-5, amount: 20}}
      - {at: 2h, reply: "Yes"}
      - {at: 5d2h, order_result: done}
    until: 14d
    expect:
      - {at: 1h, message: sms, offer: postpaid-plan}
      - {at: 2h, order: change-contract, state: done}
      - {at: 5d2h, message: sms, contains: Welcome to your monthly plan}
