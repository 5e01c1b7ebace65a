scenarios:
  - name: three messages in two weeks, without any consent
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100", first_name: Ann}}
    timeline:
      - {at: 0s, event: customer.activated, id: e-1}
      - {at: 1h, event: customer.activated, id: e-1}
    until: 20d
    expect:
      - {at: 0s, message: sms, contains: "Hi Ann, welcome"}
      - {at: 1h, withheld: duplicate}
      - {at: 3d, message: sms, contains: our app}
      - {at: 13d, message: sms, contains: here to help}

  - name: a sign-in skips the app reminder
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, event: customer.activated}
      - {at: 1d, event: app.signed_in}
    until: 20d
    expect:
      - {at: 0s, message: sms, contains: Hi there}
      - {at: 13d, message: sms, contains: here to help}

  - name: order and spacing survive a sending pause
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, pause: all}
      - {at: 0s, event: customer.activated}
      - {at: 4d, resume: all}
    until: 20d
    expect:
      - {at: 4d..4d1h, message: sms, contains: welcome}
      - {at: 7d..7d1h, message: sms, contains: our app}
      - {at: 17d..17d1h, message: sms, contains: here to help}
