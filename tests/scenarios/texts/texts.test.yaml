scenarios:
  - name: the roaming notice keeps the digits of its prices
    start: 2027-03-01T12:00
    customers:
      ann: {}
    timeline:
      - {at: 0s, event: roamed, data: {per_mb: 0.002, per_minute: 0.0149}}
    until: 1h
    expect:
      - {message: sms, contains: "€0.002 per MB, €0.0149 per minute."}

  - name: offers of journeys and campaigns have the footer in the language of their text
    start: 2027-03-01T12:00
    customers:
      ann: {consents: [marketing, profiling]}
      bob: {consents: [marketing, profiling], tags: {language: de-AT}}
    timeline:
      - {at: 0s, customer: bob, event: topped_up}
      - {at: 30d, campaign: spring, channel: sms, offers: [bundle], segment: "!has(t.language)"}
    until: 31d
    expect:
      - {at: 0s, customer: bob, message: sms, contains: "Kaufen Sie das Paket.\nAbmelden mit STOP."}
      - {at: 30d, customer: ann, message: sms, contains: "Buy the bundle.\nReply STOP to opt out."}

  - name: an untranslated message has the untranslated footer
    start: 2027-03-01T12:00
    customers:
      bob: {consents: [marketing, profiling], tags: {language: de}}
    timeline:
      - {at: 0s, event: joined}
    until: 1h
    expect:
      - {message: sms, contains: "Welcome.\nReply STOP to opt out."}

  - name: a message that falls back to another channel has only that channel's footer
    start: 2027-03-01T12:00
    gateways: {sms: refuse}
    customers:
      ann: {consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: joined}
    until: 1h
    expect:
      - {message: push, contains: "Welcome.\nTurn this off in Settings."}
