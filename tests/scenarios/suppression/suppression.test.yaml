scenarios:
  - name: own is no partner, and scope all stops only marketing
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, campaign: handset-0s, channel: sms, offers: [handset]}
      - {at: 1m, response: rejected, offer: handset}
      - {at: 2m, campaign: day-pass-2m, channel: sms, offers: [day-pass]}
      - {at: 3m, response: rejected, offer: day-pass}
      - {at: 4m, event: roaming.started}
      - {at: 5m, campaign: usage-tip-5m, channel: sms, offers: [usage-tip], purpose: service}
    until: 1h
    expect:
      - {at: 0s, message: sms, offer: handset}
      - {at: 2m, message: sms, offer: day-pass}
      - {at: 4m, message: sms, contains: "Roaming prices"}
      - {at: 4m, message: sms, contains: "Set a limit"}
      - {at: 5m, message: sms, offer: usage-tip}

  - name: a rejected service offer stays away, a regulatory one does not, and neither counts for match
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, campaign: usage-tip-0s, channel: sms, offers: [usage-tip], purpose: service}
      - {at: 1m, response: rejected, offer: usage-tip}
      - {at: 2m, campaign: terms-2m, channel: sms, offers: [terms], purpose: regulatory}
      - {at: 3m, response: rejected, offer: terms}
      - {at: 4m, campaign: usage-tip-4m, channel: sms, offers: [usage-tip], purpose: service}
      - {at: 5m, campaign: terms-5m, channel: sms, offers: [terms], purpose: regulatory}
      - {at: 6m, campaign: handset-6m, channel: sms, offers: [handset]}
      - {at: 7m, response: rejected, offer: handset}
      - {at: 8m, campaign: day-pass-8m, channel: sms, offers: [day-pass]}
    until: 1h
    expect:
      - {at: 0s, message: sms, offer: usage-tip}
      - {at: 2m, message: sms, offer: terms}
      - {at: 5m, message: sms, offer: terms}
      - {at: 6m, message: sms, offer: handset}
      - {at: 8m, message: sms, offer: day-pass}

  - name: a journey with the id of its offer confirms the acceptance
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: contract.ending}
      - {at: 5m, response: accepted, offer: renewal}
    until: 1h
    expect:
      - {at: 0s, message: sms, contains: "Stay with us"}
      - {at: 5m, message: sms, contains: "Thank you"}

  - name: only a bundle can be bought again
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, campaign: day-pass-0s, channel: sms, offers: [day-pass]}
      - {at: 1m, response: accepted, offer: day-pass}
      - {at: 2m, campaign: handset-2m, channel: sms, offers: [handset]}
      - {at: 3m, response: accepted, offer: handset}
      - {at: 1d, campaign: day-pass-1d, channel: sms, offers: [day-pass]}
      - {at: 25h, campaign: handset-25h, channel: sms, offers: [handset]}
    until: 2d
    expect:
      - {at: 0s, message: sms, offer: day-pass}
      - {at: 2m, message: sms, offer: handset}
      - {at: 1d, message: sms, offer: day-pass}
