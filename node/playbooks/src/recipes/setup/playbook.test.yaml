# `rapport playbook test` runs these scenarios. They are no part of the playbook.
scenarios:
  - name: the app offers the weekend pass only with consent, and an acceptance orders it
    start: 2027-03-05T10:00:00+01:00
    customers:
      ann: {consents: [marketing]}
      ben: {}
    timeline:
      - {at: 0s, customer: ann, decision: app, offers: [weekend-pass]}
      - {at: 0s, customer: ben, decision: app}
      - {at: 1m, customer: ann, response: accepted}
    until: 1d
    expect:
      - {customer: ann, decision: app, offers: [weekend-pass]}
      - {customer: ben, decision: app, offers: []}
      - {customer: ann, order: add-weekend-pass, data: {price: 2.99}}
