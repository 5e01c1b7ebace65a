scenarios:
  - name: a journey's cap counts its own messages and spares the others
    start: 2027-03-01T12:00:00Z
    customers: {ann: {}}
    timeline:
      - {at: 0s, event: paid}
      - {at: 1h, event: call.ended}
      - {at: 2h, event: call.ended}
      - {at: 3h, event: paid}
    until: 4h
    expect:
      - {at: 0s, message: sms, journey: receipt}
      - {at: 1h, message: sms, journey: survey}
      - {at: 2h, withheld: cap}
      - {at: 3h, message: sms, journey: receipt}

  - name: a journey's quiet hours do not hold a regulatory notice
    start: 2027-03-01T22:00:00Z
    customers: {ann: {}}
    timeline:
      - {at: 0s, event: call.ended}
      - {at: 1m, event: terms.changed}
    until: 1d
    expect:
      - {at: 1m, message: sms, journey: notice}
      - {at: 11h..12h, message: sms, journey: survey}

  - name: an offer counts for the journey that sends it
    start: 2027-03-01T12:00:00Z
    customers: {ann: {consents: [marketing]}}
    timeline:
      - {at: 0s, event: data.low}
      - {at: 1d, event: data.low}
      - {at: 2d, campaign: summer, channel: sms, offers: [extra-data]}
    until: 3d
    expect:
      - {at: 0s, message: sms, offer: extra-data, journey: low-data}
      - {at: 1d, withheld: cap}
      - {at: 2d, message: sms, offer: extra-data}

  - name: an impression counts for the journey that offers it
    start: 2027-03-01T12:00:00Z
    customers: {ann: {consents: [marketing]}}
    timeline:
      - {at: 0s, event: landed}
      - {at: 1m, decision: app}
      - {at: 2m, decision: app}
      - {at: 2d, decision: app}
    until: 3d
    expect:
      - {at: 1m, decision: app, offers: [pass, tv]}
      - {at: 2m, decision: app, offers: [tv]}
      - {at: 2d, decision: app, offers: [pass, tv]}

  - name: a run's cap counts all its rounds, and no other run
    start: 2027-03-01T12:00:00Z
    customers: {ann: {consents: [marketing]}}
    timeline:
      - {at: 0s, campaign: spring, channel: sms, offers: [extra-data], every: 7d, end: 10d}
      - {at: 8d, campaign: summer, channel: sms, offers: [gift]}
    until: 10d
    expect:
      - {at: 0s, message: sms, offer: extra-data}
      - {at: 7d, withheld: cap}
      - {at: 8d, message: sms, offer: gift}

  - name: a run's quiet hours also hold the journey that it starts
    start: 2027-03-01T22:00:00Z
    customers: {ann: {consents: [marketing]}}
    timeline:
      - {at: 0s, campaign: late, journey: receipt}
      - {at: 1m, campaign: summer, channel: sms, offers: [gift]}
    until: 1d
    expect:
      - {at: 1m, message: sms, offer: gift}
      - {at: 12h..13h, message: sms, journey: receipt}

  - name: both names are empty for a caller's own request
    start: 2027-03-01T12:00:00Z
    customers: {ann: {consents: [marketing]}}
    timeline:
      - {at: 0s, decision: sms, direction: outbound, deliver: true, offers: [gift]}
      - {at: 1d, decision: sms, direction: outbound, deliver: true, offers: [extra-data]}
      - {at: 2d, event: paid}
    until: 3d
    expect:
      - {at: 0s, message: sms, offer: gift}
      - {at: 1d, withheld: cap}
      - {at: 2d, message: sms, journey: receipt}
