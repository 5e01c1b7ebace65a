scenarios:
  - name: a notice reaches the whole list
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {new_price: 21, language: de}, lists: [affected]}
      bob: {tags: {new_price: 34}, lists: [affected], consents: [profiling], control_groups: [universal]}
      cem: {tags: {new_price: 55}}
    timeline:
      - {at: 0s, campaign: price-rise-0s, channel: sms, offers: [price-rise], purpose: regulatory, audience: affected, notice: true}
    until: 1h
    expect:
      - {at: 0s, message: sms, contains: "Preis ist 21", customer: ann}
      - {at: 0s, message: sms, contains: "price is 34", customer: bob}

  - name: a notice to a segment keeps its price over night
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {new_price: 21, language: de}, lists: [affected]}
      bob: {tags: {new_price: 34}, lists: [affected], consents: [profiling], control_groups: [universal]}
      cem: {tags: {new_price: 55}}
    timeline:
      - {at: 13h, campaign: price-rise-13h, channel: sms, offers: [price-rise], purpose: regulatory, segment: "t.new_price > 50", notice: true}
    until: 2d
    expect:
      - {at: 23h..24h, message: sms, contains: "price is 55", customer: cem}

  - name: another campaign still needs consent to profiling
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {new_price: 21, language: de}, lists: [affected]}
      bob: {tags: {new_price: 34}, lists: [affected], consents: [profiling], control_groups: [universal]}
      cem: {tags: {new_price: 55}}
    timeline:
      - {at: 0s, campaign: price-rise-0s, channel: sms, offers: [price-rise], purpose: regulatory}
    until: 1h
    expect:
      - {at: 0s, message: sms, contains: "price is 34", customer: bob}
