# Every kind of timeline entry and expectation.
scenarios:
  - name: events, timers, pauses and removal
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, event: bill.overdue, id: e-1, time: -1m, data: {bill: b-1}}
      - {at: 1h, event: bill.overdue, id: e-1, time: -1m, data: {bill: b-1}}
      - {at: 4d23h50m, pause: journey, id: dunning}
      - {at: 5d10m, resume: journey, id: dunning}
      - {at: 6d, event: bill.overdue, data: {bill: b-2}}
      - {at: 7d, remove_from: dunning}
    until: 14d
    expect:
      - {at: 0s, message: sms, journey: dunning, to: "+491705550100", contains: [bill, overdue]}
      - {at: 1h, withheld: duplicate}
      - {at: 1d, journey: dunning, state: running, step: wait}
      - {at: 5d10m..5d17m, message: sms, contains: Last}
      - {at: 6d, message: sms}
      - {journey: dunning, state: ended, reason: removed}
      - {journey: apology, state: not_entered}

  - name: batches, order results and failing gateways
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, batch: [{event: call.dropped, data: {call: a}}, {event: call.dropped, data: {call: b}}]}
      - {at: 1m, order_result: failed, number: 2, reason: barred}
      - {at: 2m, order_result: done, order: credit}
      - {at: 1h, gateways: {charging: done, sms: unavailable}}
      - {at: 1h, event: call.dropped, data: {call: c}}
      - {at: 1h2m, gateways: {charging: refuse, sms: accept}}
      - {at: 2h, event: call.dropped, data: {call: d}}
    until: 1d
    expect:
      - {at: 0s, order: credit, data: {amount: 1}, count: 2}
      - {at: 2m, message: sms, contains: credited}
      - {at: 1h, order: credit, journey: apology, state: done}
      - {at: 1h2m..1h10m, message: sms, contains: credited}
      - {at: 2h, order: credit, state: failed}

  - name: a recurring campaign follows lists, consents and control groups
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling], lists: [vip]}
      bob: {tags: {phone: "+491705550101"}, consents: [marketing, profiling]}
      cem: {tags: {phone: "+491705550102"}, consents: [marketing, profiling], lists: [vip], control_groups: [universal]}
      dan: {tags: {phone: "+491705550103"}, consents: [marketing, profiling], lists: [vip], control_groups: [spring]}
    timeline:
      - {at: 1h, campaign: spring, channel: sms, audience: vip, offers: [bundle], every: week, control_share: 0.5, end: 15d}
      - {at: 90m, customer: ann, reply: Maybe}
      - {at: 2h, customer: ann, reply: "YES"}
      - {at: 1d, customer: ann, lists: {vip: false}}
      - {at: 1d, customer: bob, lists: [vip]}
      - {at: 8d, customer: bob, consents: {marketing: withdrawn}, channel: sms}
    until: 30d
    expect:
      - {at: 1h, customer: ann, message: sms, offer: bundle}
      - {at: 1h, withheld: holdout, count: 2}
      - {at: 90m, withheld: no_keyword}
      - {at: 2h, customer: ann, order: book, offer: bundle, data: {price: 3}}
      - {at: 7d1h, customer: bob, message: sms}
      - {at: 14d1h, customer: bob, withheld: consent}

  - name: decisions, responses and a shared quota
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, customer: ann, decision: app}
      - {at: 1m, customer: ann, response: accepted, offer: ticket}
      - {at: 1h, customer: ann, decision: sms, direction: outbound, deliver: true, offers: [ticket]}
      - {at: 2h, customer: bob, decision: sms, direction: outbound, deliver: true, offers: [ticket]}
      - {at: 1d, customer: bob, decision: sms, direction: outbound, deliver: true, offers: [ticket]}
      - {at: 1d1h, customer: bob, response: accepted}
    until: 2d
    expect:
      - {at: 0s, decision: app, offers: [bundle, ticket]}
      - {at: 1m, customer: ann, order: book, data: {price: 5}}
      - {at: 1h, customer: ann, message: sms}
      - {at: 2h, customer: bob, withheld: cap}
      - {at: 1d, customer: bob, message: sms}
      - {at: 1d1h, customer: bob, order: book}

  - name: tags, quiet hours and a retired alias
    start: 2027-03-01T22:00:00+01:00
    customers:
      ann: {tags: {phone: "+491705550100", balance: 5}, consents: [marketing, profiling], aliases: [sim-1]}
      bob: {tags: {phone: "+491705550101", balance: 5}, consents: [marketing, profiling]}
    timeline:
      - {at: 1m, customer: sim-1, tags: {balance: 0.5}}
      - {at: 1h, customer: ann, retire_alias: sim-1}
      - {at: 2h, customer: bob, add_alias: sim-1}
      - {at: 3h, customer: sim-1, tags: {balance: 0}}
      - {at: 1d, customer: ann, retire_alias: "+491705550100"}
      - {at: 1d1h, customer: ann, event: bill.overdue, data: {bill: b-1}}
    until: 2d
    expect:
      - {at: 1m, customer: ann, withheld: quiet_hours}
      - {at: 1h, customer: ann, withheld: id_retired}
      - {at: 1d1h, customer: ann, withheld: no_address}
      - {customer: ann, tags: {balance: 0.5}}
      - {at: 10h..11h, customer: bob, message: sms}
