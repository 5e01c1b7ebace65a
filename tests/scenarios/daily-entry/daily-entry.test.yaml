scenarios:
  - name: win-back starts by time alone, and repeats by calendar days across a clock change
    start: 2027-03-26T09:00:00+01:00
    customers:
      ann: {tags: {last_top_up: "2027-02-24T12:00:00Z"}, consents: [marketing, profiling]}
    timeline: []
    until: 3d2h
    expect:
      - {at: 2027-03-27T10:00:00+01:00, message: sms, contains: "We miss you"}
      - {at: 2027-03-29T10:00:00+02:00, message: sms, contains: "We miss you"}

  - name: a birthday follows the customer's zone, and 29 February is the 28th
    start: 2027-02-27T09:00:00+01:00
    customers:
      ann: {tags: {born_on: "2000-02-29T00:00:00Z"}, consents: [marketing, profiling]}
      bob: {tags: {born_on: "1990-02-28T00:00:00Z", zone: Pacific/Honolulu}, consents: [marketing, profiling]}
    timeline: []
    until: 2d2h
    expect:
      - {at: 25h, message: sms, contains: "Happy birthday", customer: ann}
      - {at: 49h, message: sms, contains: "Happy birthday", customer: bob}

  - name: the best journey of a group enters, at its time and not when a tag is set
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {born_on: "2000-03-01T00:00:00Z", last_top_up: "2027-01-01T12:00:00Z"}, consents: [marketing, profiling]}
    timeline: []
    until: 2h
    expect:
      - {at: 1h, message: sms, contains: "We miss you"}

  - name: a date begins in the tenant's zone, and equals an imported date
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {joined_on: "2026-01-01T00:00:00Z"}, consents: [marketing, profiling]}
    timeline: []
    until: 1d
    expect:
      - {at: 15h30m, message: sms, contains: "day one"}

  - name: a target is rounded, and a score is read from a text
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: top_up, data: {amount: 19}}
      - {at: 1m, event: survey.answered, data: {text: three}}
      - {at: 2m, event: survey.answered, data: {text: "3."}}
    until: 5m
    expect:
      - {at: 2m, message: sms, contains: "We will call"}
      - {tags: {target: 25}}
