# Dropped calls
# Apologises for a dropped call with a small credit, up to three times a day and within a monthly budget.
# Needs: call.dropped with the call's id, up to three days late.
orders:
  - id: dropped-call-credit
    to: charging
    data: {amount: 0.5}
    cost: 0.5
    limit: {count: 3, window: {calendar: day}}
    budget: {amount: 5000, window: {calendar: month}}

journeys:
  - id: dropped-calls
    purpose: service
    entry: {on: call.dropped, within: 3d, reentry: per key, key: data.call}
    exit_on: [{when: t.has_left}]
    steps:
      - {id: add-credit, order: dropped-call-credit, then: apology, else: end}
      - id: apology
        message:
          channel: sms
          purpose: service
          content: {text: "We are sorry that your call was cut off. We have added a credit to your account to make up for it."}
        then: end

quiet_hours:
  - {match: "c.offer == 'dropped-calls'", local: ["22:00-07:00"]}
