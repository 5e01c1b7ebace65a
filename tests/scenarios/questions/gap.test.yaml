scenarios:
  - name: two offers leave half an hour apart after quiet hours, and a YES buys the latest
    start: 2027-03-01T22:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1h, event: arrived}
      - {at: 10h10m, reply: "YES"}
    until: 11h
    expect:
      - {at: 10h, message: sms, offer: extra-data}
      - {at: 10h, withheld: question_gap}
      - {at: 10h10m, order: book, data: {offer: extra-data, price: 5}}
      - {at: 10h30m, message: sms, offer: pass}

  - name: service messages, service questions and messages that ask nothing do not wait
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1m, event: arrived}
      - {at: 2m, event: bill.ready}
      - {at: 3m, event: trial.ending}
      - {at: 4m, event: news}
      - {at: 5m, event: went.silent}
    until: 1h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 2m, message: sms, contains: bill}
      - {at: 3m, message: sms, contains: Reply CANCEL}
      - {at: 4m, message: sms, contains: has moved}
      - {at: 5m, message: sms, offer: comeback}
      - {at: 30m, message: sms, offer: pass}

  - name: three questions keep two gaps, and the wait for an answer counts from sending
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1m, event: arrived}
      - {at: 2m, event: ticket.closed}
    until: 2d2h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 30m, message: sms, offer: pass}
      - {at: 1h, message: sms, contains: How did we do}
      - {at: 2d59m, journey: survey, step: ask}
      - {at: 2d1h, journey: survey, state: ended}

  - name: a STOP cancels the question that waits
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1m, event: arrived}
      - {at: 10m, reply: STOP}
    until: 1h
    expect:
      - {at: 0s, message: sms, offer: extra-data}

  - name: a journey's next question follows its answer at once
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: ticket.closed}
      - {at: 1m, reply: "9."}
      - {at: 2m, reply: The quick help}
    until: 1h
    expect:
      - {at: 0s, message: sms, contains: How did we do}
      - {at: 1m, message: sms, contains: What earned us the 9?}
      - {at: 2m, message: sms, contains: Thank you}
