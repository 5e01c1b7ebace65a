scenarios:
  - name: a cancellation gets retention first, and the offer that was read out before is still listed
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {crm: done}
    timeline:
      - {at: 0s, decision: desk, offers: [loyalty-data, monthly-data], context: {reason: slow-data}}
      - {at: 1m, response: seen}
      - {at: 2d, decision: desk, offers: [loyalty-data, monthly-data], context: {reason: cancel}}
      - {at: 2d1m, response: accepted}
    until: 3d
    expect:
      - {at: 0s, decision: desk, offers: [monthly-data]}
      - {at: 2d, decision: desk, offers: [loyalty-data, monthly-data]}
      - {at: 2d1m, order: add-monthly-data, data: {product: loyalty-data}}
      - {at: 2d1m, message: sms, contains: Thank you for staying}

  - name: an open complaint gets no sales, but retention
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: complaint.opened}
      - {at: 1h, decision: desk, offers: [loyalty-data, monthly-data], context: {reason: slow-data}}
      - {at: 1d, decision: desk, offers: [loyalty-data, monthly-data], context: {reason: cancel}}
      - {at: 2d, event: complaint.closed}
      - {at: 3d, decision: desk, offers: [loyalty-data, monthly-data], context: {reason: slow-data}}
    until: 4d
    expect:
      - {at: 1h, decision: desk, offers: []}
      - {at: 1d, decision: desk, offers: [loyalty-data]}
      - {at: 3d, decision: desk, offers: [monthly-data]}
