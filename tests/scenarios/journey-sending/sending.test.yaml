scenarios:
  - name: a timeout starts when the message has left
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: asked}
    until: 1d
    expect:
      - {at: 10h, message: sms, contains: "Interested"}
      - {at: 14h, message: sms, contains: "Last call"}

  - name: a wait listens while its message is queued
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: asked}
      - {at: 1h, event: answered}
    until: 1d
    expect:
      - {at: 10h, message: sms, contains: "Interested"}
      - {at: 10h, message: sms, contains: "Thanks"}

  - name: a timeout waits for the gateway
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, gateways: {sms: unavailable}}
      - {at: 0s, event: asked}
      - {at: 10m, gateways: {sms: accept}}
    until: 6h
    expect:
      - {at: 10m..1h, message: sms, contains: "Interested"}
      - {at: 4h10m..5h, message: sms, contains: "Last call"}

  - name: on_ignore counts from sending
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: low}
    until: 1d
    expect:
      - {at: 10h, message: sms, offer: bundle}
      - {at: 14h, message: sms, contains: "Last call"}

  - name: order and spacing survive a pause that outlasts a message
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: joined}
      - {at: 1m, pause: all}
      - {at: 26h, resume: all}
    until: 30h
    expect:
      - {at: 0s, message: sms, contains: "One"}
      - {at: 26h..26h7m, message: sms, contains: "Two"}
      - {at: 27h..27h7m, message: sms, contains: "Three"}

  - name: a wait listens during a pause
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, pause: all}
      - {at: 0s, event: asked}
      - {at: 10s, event: answered}
      - {at: 20s, resume: all}
    until: 6h
    expect:
      - {at: 20s..1m, message: sms, contains: "Interested"}
      - {at: 20s..1m, message: sms, contains: "Thanks"}

  - name: a message waits out a quiet Sunday
    start: 2027-03-06T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: asked}
    until: 35h
    expect:
      - {at: 34h, message: sms, contains: "Interested"}

  - name: a message that would outwait expire is reported
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: outage}
    until: 1d
    expect:
      - {at: 0s, withheld: expired}

  - name: a quota counts messages
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
      bob: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, customer: ann, event: won}
      - {at: 1m, customer: bob, event: won}
    until: 1h
    expect:
      - {at: 0s, customer: ann, message: push}
      - {at: 1m, customer: bob, withheld: cap}
