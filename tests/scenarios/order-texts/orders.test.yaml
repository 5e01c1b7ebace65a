scenarios:
  - name: a CRM that answers after 2.5 days makes one contract
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, event: contract.ending}
      - {at: 1m, reply: "YES"}
      - {at: 2d12h, order_result: done}
    until: 20d
    expect:
      - {at: 0s, message: sms, offer: renewal}
      - {at: 1m, order: contract}
      - {at: 2d12h, message: sms, contains: "Renewed for 24 months at €20.00"}
      - {at: 2d1h, journey: renew, step: book}
      - {journey: renew, state: ended, reason: end}

  - name: a CRM that answers after 5 days makes one contract
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, event: contract.ending}
      - {at: 1m, reply: "YES"}
      - {at: 5d, order_result: done}
    until: 20d
    expect:
      - {at: 0s, message: sms, offer: renewal}
      - {at: 1m, order: contract}
      - {at: 5d, message: sms, contains: "Renewed for 24 months at €20.00"}
      - {at: 2d1h, journey: renew, step: book}
      - {journey: renew, state: ended, reason: end}

  - name: the goal's event before the result still gives the confirmation
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, event: contract.ending}
      - {at: 1m, reply: "YES"}
      - {at: 1h, event: contract.renewed}
      - {at: 2h, order_result: done}
      - {at: 3h, order_result: done}
    until: 3d
    expect:
      - {at: 0s, message: sms, offer: renewal}
      - {at: 1m, order: contract}
      - {at: 1h, journey: renew, state: ended, goal: renewed}
      - {at: 2h, message: sms, contains: "Renewed for 24 months at €20.00"}

  - name: a late failure apologises and takes else
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, event: contract.ending}
      - {at: 1m, reply: "YES"}
      - {at: 3d, order_result: failed}
    until: 3d1h
    expect:
      - {at: 0s, message: sms, offer: renewal}
      - {at: 1m, order: contract}
      - {at: 3d, message: sms, contains: Sorry}
      - {journey: renew, step: rest}

  - name: without any result nothing is sent and the journey ends
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, event: contract.ending}
      - {at: 1m, reply: "YES"}
    until: 40d
    expect:
      - {at: 0s, message: sms, offer: renewal}
      - {at: 1m, order: contract}
      - {at: 32d, journey: renew, step: book}
      - {journey: renew, state: ended, reason: order_in_doubt}

  - name: an order in doubt keeps its offer from being shown or bought
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, decision: app}
      - {at: 1m, response: accepted, offer: fibre}
      - {at: 1d23h, decision: app}
      - {at: 2d1h, response: accepted, offer: fibre}
      - {at: 2d2h, decision: app}
      - {at: 3d, order_result: failed}
      - {at: 3d1h, decision: app}
      - {at: 3d2h, response: accepted, offer: fibre}
    until: 4d
    expect:
      - {at: 1m, order: contract}
      - {at: 2d1h, withheld: order_in_doubt}
      - {at: 2d2h, decision: app, offers: [news]}
      - {at: 3d, message: sms, contains: Sorry}
      - {at: 3d2h, order: contract}

  - name: a text names the amount, in the language of a customer without consents
    start: 2027-03-01T09:00:00Z
    customers: {ann: {}, uwe: {tags: {language: de}}}
    timeline:
      - {at: 0s, customer: ann, event: topped_up, data: {amount: 15}}
      - {at: 0s, customer: uwe, event: topped_up, data: {amount: 80}}
      - {at: 1m, customer: ann, order_result: done}
      - {at: 1m, customer: uwe, order_result: done}
    until: 1h
    expect:
      - {customer: ann, order: bonus}
      - {customer: uwe, order: bonus}
      - {at: 1m, customer: ann, message: sms, contains: "We have added €1.50."}
      - {at: 1m, customer: uwe, message: sms, contains: "Wir haben 5,00"}

  - name: a text names the order's code
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, event: films}
    until: 1h
    expect:
      - {order: ticket}
      - {at: 0s, message: sms, contains: TEST-CODE}

  - name: a confirmation waits for the end of quiet hours
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, decision: app}
      - {at: 1m, response: accepted, offer: fibre}
      - {at: 14h, order_result: done}
    until: 2d
    expect:
      - {order: contract}
      - {at: 22h..23h, message: sms, contains: Your order is done}

  - name: a confirmation outlasts a long sending pause
    start: 2027-03-01T09:00:00Z
    customers: {ann: {consents: [marketing, profiling]}}
    timeline:
      - {at: 0s, decision: app}
      - {at: 1m, response: accepted, offer: fibre}
      - {at: 1h, pause: channel, id: sms}
      - {at: 2h, order_result: done}
      - {at: 3d, resume: channel, id: sms}
    until: 5d
    expect:
      - {order: contract}
      - {at: 3d..3d1h, message: sms, contains: Your order is done}
