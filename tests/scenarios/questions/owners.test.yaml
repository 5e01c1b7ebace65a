scenarios:
  - name: a win-back text does not swallow the YES to an offer
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1h, event: went.silent}
      - {at: 2h, reply: "Yes"}
    until: 3h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 1h, message: sms, offer: comeback}
      - {at: 2h, order: book, data: {offer: extra-data, price: 5}}

  - name: each reply goes to the question that understands it
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1h, event: ticket.closed}
      - {at: 2h, reply: "yes"}
      - {at: 3h, reply: " 4! "}
    until: 4h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 1h, message: sms, contains: How did we do}
      - {at: 2h, order: book, offer: extra-data}
      - {at: 3h, order: call-back, data: {score: 4}}

  - name: YES twice to a step makes one order, and buys no older offer
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1h, event: repair.due, data: {ticket: t-1}}
      - {at: 2h, reply: "YES"}
      - {at: 2h1m, reply: ok}
    until: 3h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 1h, message: sms, contains: technician}
      - {at: 2h, order: send-technician}
      - {at: 2h1m, withheld: repeated}
      - {tags: {replies: 2}}

  - name: YES twice to an offer makes one order, and buys no older offer
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1h, event: arrived}
      - {at: 2h, reply: "YES"}
      - {at: 2h1m, reply: "YES"}
    until: 3h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 1h, message: sms, offer: pass}
      - {at: 2h, order: book, offer: pass}
      - {at: 2h1m, withheld: repeated}

  - name: a question that has timed out refuses a YES
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1h, event: repair.due, data: {ticket: t-1}}
      - {at: 10h, reply: "YES"}
    until: 11h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 1h, message: sms, contains: technician}
      - {at: 5h, message: sms, contains: technician}
      - {journey: repair, reason: ignored}
      - {at: 10h, withheld: expired}

  - name: a NO to a question that lists YES rejects no older offer
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used}
      - {at: 1h, event: repair.due, data: {ticket: t-1}}
      - {at: 2h, reply: "no"}
    until: 3h
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 1h, message: sms, contains: technician}
      - {journey: extra-data, step: offer}
      - {journey: repair, step: ask}

  - name: of two instances, the later one takes the answer
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 1h, event: repair.due, data: {ticket: t-1}}
      - {at: 2h, event: repair.due, data: {ticket: t-2}}
      - {at: 3h, reply: OK}
    until: 4h
    expect:
      - {at: 1h, message: sms, contains: technician}
      - {at: 2h, message: sms, contains: t-2}
      - {at: 3h, order: send-technician, data: {ticket: t-2}}

  - name: a reply in another channel answers nothing
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 1h, event: repair.due, data: {ticket: t-1}}
      - {at: 2h, reply: "YES", channel: email}
    until: 3h
    expect:
      - {at: 1h, message: sms, contains: technician}
      - {at: 2h, withheld: no_offer}

  - name: a wrong answer takes the answer without words
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: ticket.closed}
      - {at: 1h, reply: "-3"}
      - {at: 2h, reply: "11"}
      - {at: 3h, reply: "6"}
    until: 4h
    expect:
      - {at: 0s, message: sms, contains: How did we do}
      - {at: 1h, message: sms, contains: with a number}
      - {at: 3h, order: call-back, data: {score: 6}}

  - name: an out-of-office reply does not
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: ticket.closed}
      - {at: 1h, reply: I am out of office until Monday}
    until: 2h
    expect:
      - {at: 0s, message: sms, contains: How did we do}
      - {journey: survey, step: ask}

  - name: nor does a text after a later message
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: ticket.closed}
      - {at: 1h, event: bill.ready}
      - {at: 2h, reply: why so much?}
    until: 3h
    expect:
      - {at: 0s, message: sms, contains: How did we do}
      - {at: 1h, message: sms, contains: bill}
      - {journey: survey, step: ask}

  - name: an answer does not also end the wait that it leads to
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: call.ended}
      - {at: 1h, reply: "1"}
    until: 1h30m
    expect:
      - {at: 0s, message: sms, contains: Reply 1}
      - {journey: call-survey, step: comment}

  - name: a question that moves to another channel is answered there
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    gateways: {sms: refuse}
    timeline:
      - {at: 0s, event: trial.ending}
      - {at: 1h, reply: cancel}
    until: 3d
    expect:
      - {at: 0s, message: email, contains: Reply CANCEL}
      - {journey: trial, goal: cancelled}

  - name: a question that is never sent takes else
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    gateways: {sms: refuse, email: refuse}
    timeline:
      - {at: 0s, event: trial.ending}
    until: 3d
    expect:
      - {journey: trial, reason: unreachable}
