scenarios:
  - name: each bundle gets its offer three hours before its end
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.bought, data: {ends_at: "2027-03-01T18:00:00+01:00"}}
      - {at: 7h, event: bundle.bought, data: {ends_at: "2027-03-02T18:00:00+01:00"}}
    until: 2d
    expect:
      - {at: 6h, message: sms, offer: bundle}
      - {at: 30h, message: sms, offer: bundle}

  - name: a renewal moves the offer
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.bought, data: {ends_at: "2027-03-01T18:00:00+01:00"}}
      - {at: 1h, event: bundle.bought, data: {ends_at: "2027-03-02T18:00:00+01:00"}}
    until: 2d
    expect:
      - {at: 30h, message: sms, offer: bundle}

  - name: a short bundle gets its offer at once
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.bought, data: {ends_at: "2027-03-01T10:00:00+01:00"}}
    until: 1d
    expect:
      - {at: 0s, message: sms, offer: bundle}

  - name: a bundle that has ended gets none
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.bought, data: {ends_at: "2027-03-01T08:00:00+01:00"}}
    until: 1d
    expect:
      - {at: 0s, journey: expiry, state: ended}

  - name: quiet hours never delay the offer past the end
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bundle.bought, data: {ends_at: "2027-03-02T02:00:00+01:00"}}
    until: 2d
    expect:
      - {at: 17h, withheld: too_late}

  - name: quiet hours never delay a message past the date
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: booked}
    until: 2d
    expect:
      - {at: 23h, withheld: too_late}
      - {at: 23h, journey: sale, state: ended}

  - name: a top-up during the last bonus is a missed entry
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: top_up}
      - {at: 1m, event: top_up}
    until: 2m
    expect:
      - {at: 0s, order: credit}
      - {at: 1m, withheld: already_running}

  - name: a restart awaits the open order
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: fault}
      - {at: 1m, event: fault}
      - {at: 2m, order_result: done}
    until: 1h
    expect:
      - {at: 0s, order: credit}
      - {at: 2m, message: sms, contains: "Credited"}

  - name: a restart in the same batch replaces the message
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, batch: [{event: moved, data: {to: Rome}}, {event: moved, data: {to: Oslo}}]}
    until: 1h
    expect:
      - {at: 0s, message: sms, contains: "Oslo"}
