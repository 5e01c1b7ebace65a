# Orders, and the journeys that nobody edits. The text of each message is the id of its step.
orders:
  - id: sale
    to: charging
    report_within: 2d
    cost: "0.3"
    data: {reference: c.offer, price: c.price}
    on_done: {channel: shortcode, content: {text: on_done}}
  - id: credit
    to: charging
    report_within: 2d
    cost: "1.1"
    limit: {count: 2, window: {calendar: day}}
    budget: {amount: 16.5, window: {calendar: month}}
    data: {reference: data.call}
  - id: reward
    to: charging
    report_within: 2d
    cost: c.reward
    budget: {amount: 25, window: {calendar: month}}
    data: {reference: c.offer, price: c.reward}
journeys:
  - id: dropped-call
    entry: {on: call_dropped, within: 3d, reentry: per key, key: data.call}
    steps:
      - {id: pay, order: credit, then: end, else: end}
  - id: dunning
    purpose: service
    entry: {on: overdue, reentry: per key, key: data.bill}
    exit_on: [{on: paid, goal: paid}]
    steps:
      - {id: first, message: {channel: shortcode, purpose: service, content: {text: first}}, then: rest}
      - {id: rest, wait: {for: 2d}, then: second}
      - {id: second, message: {channel: shortcode, purpose: service, content: {text: second}}, then: end}
  - id: welcome
    purpose: service
    entry: {when: "days_since(t.signed_at) >= 3 && days_since(t.signed_at) < 4", daily: "08:00", reentry: 1d}
    steps:
      - {id: hello, message: {channel: shortcode, purpose: service, content: {text: hello}}, then: end}
