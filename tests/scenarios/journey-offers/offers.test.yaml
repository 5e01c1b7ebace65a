scenarios:
  - name: a step that arbitrates waits until its offer is the best
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: low}
    until: 3h
    expect:
      - {at: 0s, withheld: outranked}

  - name: an offer without arbitration is sent beside a better one
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: empty}
    until: 3h
    expect:
      - {at: 0s, message: sms, offer: bundle}

  - name: an offer without arbitration needs consent
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 1m, consents: {marketing: withdrawn}}
      - {at: 2m, event: empty}
    until: 3h
    expect:
      - {at: 2m, withheld: consent}

  - name: an earlier rejection leads to on_reject while it suppresses
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: empty}
      - {at: 1m, response: rejected}
      - {at: 1d, event: empty}
      - {at: 31d, event: empty}
    until: 32d
    expect:
      - {at: 0s, message: sms, offer: bundle}
      - {at: 1m, message: sms, contains: "Wi-Fi"}
      - {at: 1d, message: sms, contains: "Wi-Fi"}
      - {at: 1d, withheld: suppressed}
      - {at: 31d, message: sms, offer: bundle}

  - name: on_ignore can count from the step
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: empty}
    until: 12h
    expect:
      - {at: 2h, journey: direct, state: ended}

  - name: a timeout before the first attempt is counted
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: trip}
    until: 12h
    expect:
      - {at: 2h, withheld: timed_out}
      - {at: 10h, message: sms, contains: "Welcome"}
