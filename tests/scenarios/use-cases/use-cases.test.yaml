scenarios:
  - name: a run for a use case at scale sends its offer
    start: 2027-03-01T12:00:00Z
    customers: {ann: {consents: [marketing]}}
    timeline:
      - {at: 0s, campaign: thanks, channel: sms, use_case: loyalty}
    until: 1d
    expect:
      - {at: 0s, message: sms, offer: gift}
