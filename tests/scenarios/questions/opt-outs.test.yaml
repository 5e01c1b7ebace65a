scenarios:
  - name: Cancel ends the trial, and is no opt-out
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: trial.ending}
      - {at: 1h, reply: Cancel}
      - {at: 2h, event: news}
    until: 3d
    expect:
      - {at: 0s, message: sms, contains: Reply CANCEL}
      - {at: 2h, message: sms, contains: has moved}
      - {journey: trial, goal: cancelled}
      - {tags: {replies: 1}}

  - name: so does a polite one
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: trial.ending}
      - {at: 1h, reply: "cancel, please!"}
      - {at: 2h, event: news}
    until: 3d
    expect:
      - {at: 0s, message: sms, contains: Reply CANCEL}
      - {at: 2h, message: sms, contains: has moved}
      - {journey: trial, goal: cancelled}

  - name: so does the word of another language, without its accent
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {language: de}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: trial.ending}
      - {at: 1h, reply: KUNDIGEN}
    until: 3d
    expect:
      - {at: 0s, message: sms, contains: Reply CANCEL}
      - {journey: trial, goal: cancelled}

  - name: after a later message, CANCEL does both
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: trial.ending}
      - {at: 1h, event: news}
      - {at: 2h, reply: CANCEL}
      - {at: 3h, event: news}
    until: 3d
    expect:
      - {at: 0s, message: sms, contains: Reply CANCEL}
      - {at: 1h, message: sms, contains: has moved}
      - {at: 3h, withheld: consent}
      - {journey: trial, goal: cancelled}

  - name: once the question is closed, CANCEL only opts out
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: trial.ending}
      - {at: 1d1h, reply: CANCEL}
      - {at: 1d2h, event: news}
    until: 3d
    expect:
      - {at: 0s, message: sms, contains: Reply CANCEL}
      - {at: 1d, order: charge-trial}
      - {at: 1d2h, withheld: consent}

  - name: QUIT opts out if the step does not ask for it
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: trial.ending}
      - {at: 1h, reply: quit}
      - {at: 2h, event: news}
    until: 3h
    expect:
      - {at: 0s, message: sms, contains: Reply CANCEL}
      - {at: 2h, withheld: consent}
      - {journey: trial, step: ask}

  - name: STOP opts out, is no wrong answer, and leaves the question open
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: ticket.closed}
      - {at: 1h, reply: Stop}
      - {at: 2h, event: news}
      - {at: 3h, reply: "3"}
    until: 4h
    expect:
      - {at: 0s, message: sms, contains: How did we do}
      - {at: 2h, withheld: consent}
      - {at: 3h, order: call-back, data: {score: 3}}
      - {tags: {replies: 2}}

  - name: STOP is no wrong answer after a wait for a reply either
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: visit.ended}
      - {at: 1h, reply: STOP}
      - {at: 2h, reply: great}
      - {at: 3h, reply: "9"}
    until: 4h
    expect:
      - {at: 0s, message: sms, contains: How was your visit}
      - {at: 2h, message: sms, contains: with a number}
      - {journey: shop-survey, goal: rated}
