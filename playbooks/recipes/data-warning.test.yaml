scenarios:
  - name: each notice once per billing month, without any consent
    start: 2027-04-25T12:00
    customers:
      ann: {tags: {phone: "+491705550100", data_allowance_mb: 1000}}
    timeline:
      - {at: 0s, event: data.used, data: {mb: 850}}
      - {at: 1h, event: data.used, data: {mb: 50}}
      - {at: 1d, event: data.used, data: {mb: 200}}
      - {at: 2d, event: data.used, data: {mb: 200}}
      - {at: 10d, event: data.used, data: {mb: 800}}
      - {at: 40d, event: data.used, data: {mb: 800}}
    until: 41d
    expect:
      - {at: 0s, message: sms, contains: 80%}
      - {at: 1d, message: sms, contains: used all}
      - {at: 10d, message: sms, contains: 80%}
      - {at: 40d, message: sms, contains: 80%}

  - name: a jump past both gives one notice, and then an offer that fits
    start: 2027-03-10T12:00
    customers:
      ann: {tags: {phone: "+491705550100", data_allowance_mb: 1000}, consents: [marketing, profiling]}
      bob:
        tags: {phone: "+491705550101", data_allowance_mb: 1000, usage_mb_month_1: 1200, usage_mb_month_2: 1500, usage_mb_month_3: 1100}
        consents: [marketing, profiling]
    gateways: {charging: done}
    timeline:
      - {at: 0s, customer: ann, event: data.used, data: {mb: 1100}}
      - {at: 0s, customer: bob, event: data.used, data: {mb: 1100}}
      - {at: 1h, customer: ann, reply: "YES"}
    until: 7d
    expect:
      - {at: 0s, message: sms, contains: used all, count: 2}
      - {at: 10m, customer: ann, message: sms, offer: extra-data}
      - {at: 10m, customer: bob, message: sms, offer: larger-plan}
      - {at: 1h, customer: ann, order: add-bundle, data: {bundle: extra-data, price: 5.99}}
      - {at: 1h, customer: ann, message: sms, contains: ready to use}

  - name: last month's pack is not sold
    start: 2027-03-31T12:00
    customers:
      ann: {tags: {phone: "+491705550100", data_allowance_mb: 1000}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: data.used, data: {mb: 1100}}
      - {at: 1d, reply: "YES"}
    until: 7d
    expect:
      - {at: 0s, message: sms, contains: used all}
      - {at: 10m, message: sms, offer: extra-data}
      - {at: 1d, message: sms, contains: Sorry}
