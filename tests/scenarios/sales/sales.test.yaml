scenarios:
  - name: on_accept orders at the price of the offer
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: arrived}
      - {at: 10m, reply: "YES"}
      - {at: 20m, reply: "YES"}
    until: 1h
    expect:
      - {at: 0s, message: sms, offer: pass}
      - {at: 10m, order: book, data: {offer: pass, price: 4.9}}
      - {at: 10m, message: sms, contains: is active}

  - name: a YES after on_ignore is refused, with one text
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, event: arrived}
      - {at: 2h, reply: "YES"}
      - {at: 3h, reply: "YES"}
    until: 4h
    expect:
      - {at: 0s, message: sms, offer: pass}
      - {at: 2h, withheld: step_left}
      - {at: 2h, message: sms, contains: no longer available}

  - name: a discount at the desk excludes that of yesterday's text
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, decision: sms, direction: outbound, deliver: true, offers: [save-10]}
      - {at: 1d, decision: desk, offers: [save-20]}
      - {at: 1d1m, response: accepted, offer: save-20}
      - {at: 1d1h, reply: "YES"}
    until: 1d2h
    expect:
      - {at: 0s, message: sms, offer: save-10}
      - {at: 1d1m, order: book, offer: save-20}
      - {at: 1d1h, withheld: excluded}
      - {at: 1d1h, message: sms, contains: no longer available}

  - name: an offer that has ended is refused
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, decision: sms, direction: outbound, deliver: true, offers: [save-10]}
      - {at: 13d, reply: "YES"}
    until: 13d1h
    expect:
      - {at: 0s, message: sms, offer: save-10}
      - {at: 13d, withheld: offer_ended}
      - {at: 13d, message: sms, contains: no longer available}

  - name: a false eligible refuses, and an unknown one does not
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, decision: sms, direction: outbound, deliver: true, offers: [save-10]}
      - {at: 1h, tags: {age: 28}}
      - {at: 2h, reply: "YES"}
      - {at: 3h, tags: {age: null}}
      - {at: 4h, reply: "YES"}
    until: 5h
    expect:
      - {at: 0s, message: sms, offer: save-10}
      - {at: 2h, withheld: not_eligible}
      - {at: 2h, message: sms, contains: no longer available}
      - {at: 4h, order: book}

  - name: a YES to a service question buys nothing
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 0s, decision: sms, direction: outbound, deliver: true, offers: [save-10]}
      - {at: 11d, event: repaired}
      - {at: 11d1h, reply: "YES"}
    until: 11d2h
    expect:
      - {at: 0s, message: sms, offer: save-10}
      - {at: 11d, message: sms, contains: work again}
      - {at: 11d1h, message: sms, contains: Good to hear}

  - name: a failed order frees the stock and the offer, until it is done after all
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, decision: desk, offers: [phone]}
      - {at: 1m, response: accepted}
      - {at: 2m, decision: desk, offers: [phone]}
      - {at: 3m, order_result: failed}
      - {at: 4m, decision: desk, offers: [phone]}
      - {at: 5m, order_result: done}
      - {at: 6m, decision: desk, offers: [phone]}
    until: 7m
    expect:
      - {at: 1m, order: ship, state: done}
      - {at: 2m, decision: desk, offers: []}
      - {at: 3m, message: sms, contains: Sorry}
      - {at: 4m, decision: desk, offers: [phone]}
      - {at: 6m, decision: desk, offers: []}

  - name: a timeout releases nothing
    start: 2027-03-01T09:00:00Z
    customers:
      ann: {tags: {age: 27}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, decision: desk, offers: [phone]}
      - {at: 1m, response: accepted}
      - {at: 2h, decision: desk, offers: [phone]}
    until: 3h
    expect:
      - {at: 1m, order: ship, state: failed}
      - {at: 2h, decision: desk, offers: []}
