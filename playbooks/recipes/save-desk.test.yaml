scenarios:
  - name: a second call continues with 20 %, and only one discount is ordered
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {crm: done}
    timeline:
      - {at: 0s, event: cancellation.requested}
      - {at: 1m, decision: desk, offers: [save-10, save-20]}
      - {at: 2m, response: rejected}
      - {at: 2d, event: cancellation.requested}
      - {at: 2d1m, decision: desk, offers: [save-10, save-20]}
      - {at: 2d2m, response: accepted}
      - {at: 9d, event: cancellation.requested}
      - {at: 9d1m, decision: desk, offers: [save-10, save-20]}
    until: 10d
    expect:
      - {at: 1m, decision: desk, offers: [save-10]}
      - {at: 2d1m, decision: desk, offers: [save-20]}
      - {at: 2d2m, order: apply-discount, data: {discount: save-20}}
      - {at: 2d2m, message: sms, contains: 20% discount}
      - {at: 3d, journey: save-desk, goal: saved}
      - {at: 9d1m, decision: desk, offers: []}

  - name: a call two months after both were rejected starts again
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: cancellation.requested}
      - {at: 1m, decision: desk, offers: [save-10, save-20]}
      - {at: 2m, response: rejected}
      - {at: 3m, decision: desk, offers: [save-10, save-20]}
      - {at: 4m, response: rejected}
      - {at: 60d, event: cancellation.requested}
      - {at: 60d1m, decision: desk, offers: [save-10, save-20]}
    until: 61d
    expect:
      - {at: 1m, decision: desk, offers: [save-10]}
      - {at: 3m, decision: desk, offers: [save-20]}
      - {at: 60d1m, decision: desk, offers: [save-10]}
