scenarios:
  - name: three reminders count from the due date, also from last night's file and without any consent
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, event: bill.overdue, time: -12h, data: {bill: B-1001, amount: 39.9, due_at: "2027-02-28T18:00:00+01:00"}}
    until: 14d
    expect:
      - {at: 6h, message: sms, contains: [friendly reminder, B-1001, "39.90"]}
      - {at: 4d6h, message: sms, contains: not received}
      - {at: 9d6h, message: sms, contains: Final reminder}

  - name: bills that are reported late get their reminders days apart
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
      bob: {tags: {phone: "+491705550101"}}
    timeline:
      - {at: 0s, customer: ann, event: bill.overdue, time: -30h, data: {bill: B-1001, amount: 39.9, due_at: "2027-02-27T12:00:00+01:00"}}
      - {at: 0s, customer: bob, event: bill.overdue, data: {bill: B-1002, amount: 15, due_at: "2027-02-01T12:00:00+01:00"}}
    until: 14d
    expect:
      - {at: 0s, customer: ann, message: sms, contains: friendly reminder}
      - {at: 3d, customer: ann, message: sms, contains: not received}
      - {at: 8d, customer: ann, message: sms, contains: Final reminder}
      - {at: 0s, customer: bob, message: sms, contains: friendly reminder}
      - {at: 3d, customer: bob, message: sms, contains: Final reminder}

  - name: a payment stops the reminders of its bill, and marketing waits for the last one
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: bill.overdue, data: {bill: B-1001, amount: 39.9, due_at: "2027-03-01T12:00:00+01:00"}}
      - {at: 1h, event: bill.overdue, data: {bill: B-1002, amount: 15, due_at: "2027-03-01T13:00:00+01:00"}}
      - {at: 2d, event: bill.paid, data: {bill: B-1001, still_overdue: 15}}
      - {at: 7d, event: bill.paid, data: {bill: B-1002, still_overdue: 0}}
    until: 14d
    expect:
      - {at: 1d, message: sms, contains: B-1001}
      - {at: 1d1h, message: sms, contains: B-1002}
      - {at: 3d, tags: {settled_at: null}}
      - {at: 5d1h, message: sms, contains: B-1002}

  - name: a bill that is reported as overdue a second after its payment is not reminded, whichever event arrives first
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
      bob: {tags: {phone: "+491705550101"}}
    timeline:
      - {at: 0s, customer: ann, event: bill.paid, data: {bill: B-1001, still_overdue: 0}}
      - {at: 1s, customer: ann, event: bill.overdue, data: {bill: B-1001, amount: 39.9, due_at: "2027-03-01T09:00:00+01:00"}}
      - {at: 1s, customer: bob, event: bill.overdue, data: {bill: B-1002, amount: 15, due_at: "2027-03-01T09:00:00+01:00"}}
      - {at: 2s, customer: bob, event: bill.paid, time: -2s, data: {bill: B-1002, still_overdue: 0}}
    until: 14d
    expect:
      - {customer: ann, journey: dunning, state: not_entered}
      - {customer: bob, journey: dunning, goal: paid}

  - name: a payment at night cancels the reminder that waits for the morning
    start: 2027-03-01T00:30
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, event: bill.overdue, data: {bill: B-1001, amount: 39.9, due_at: "2027-03-01T00:30:00+01:00"}}
      - {at: 1d6h, event: bill.paid, data: {bill: B-1001, still_overdue: 0}}
    until: 14d
    expect:
      - {at: 1d, withheld: quiet_hours}
      - {journey: dunning, goal: paid}
