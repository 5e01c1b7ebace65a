scenarios:
  - name: the banner is the best offer that the customer does not own, and the desk names the same
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {crm: done}
    timeline:
      - {at: 0s, event: product.activated, data: {product: video-option}}
      - {at: 1m, decision: app, offers: [video-option, music-option, calls-abroad, second-sim, cloud-backup, call-filter]}
      - {at: 1h, decision: desk, offers: [video-option, music-option, calls-abroad, second-sim, cloud-backup, call-filter], limit: 1}
      - {at: 1h1m, response: accepted}
      - {at: 2h, decision: app, offers: [video-option, music-option, calls-abroad, second-sim, cloud-backup, call-filter], limit: 1}
    until: 1d
    expect:
      - {at: 1m, decision: app, offers: [music-option, calls-abroad, second-sim, cloud-backup, call-filter]}
      - {at: 1h, decision: desk, offers: [music-option]}
      - {at: 1h1m, order: book-add-on, data: {product: music-option, price: 8.99}}
      - {at: 1h1m, message: sms, contains: [is active, "8.99"]}
      - {at: 2h, decision: app, offers: [calls-abroad]}

  - name: a banner rests for two weeks after three impressions
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, decision: app, offers: [video-option]}
      - {at: 1d, decision: app, offers: [video-option]}
      - {at: 2d, decision: app, offers: [video-option]}
      - {at: 3d, decision: app, offers: [video-option]}
      - {at: 17d, decision: app, offers: [video-option]}
    until: 18d
    expect:
      - {at: 0s..2d, decision: app, offers: [video-option], count: 3}
      - {at: 3d, decision: app, offers: []}
      - {at: 17d, decision: app, offers: [video-option]}
