# `rapport playbook test` runs these scenarios. They are no part of the playbook.
scenarios:
  - name: the app offers products only with consent, and an acceptance orders the best one
    start: START
    customers:
      ann: {consents: [marketing]}
      ben: {}
    timeline:
      - {at: 0s, customer: ann, decision: app, limit: 1}
      - {at: 0s, customer: ben, decision: app}
      - {at: 1m, customer: ann, response: accepted}
    until: 1d
    expect:
      - {customer: ben, decision: app, offers: []}
      - {customer: ann, order: order-product}
