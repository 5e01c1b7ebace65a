scenarios:
  - name: the insurance is confirmed with its price, and a high score is thanked
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    gateways: {crm: done}
    timeline:
      - {at: 0s, event: purchase.completed, data: {product: Nova 12, category: phone, amount: 599}}
      - {at: 2h, reply: "YES"}
      - {at: 7d3h, reply: "10"}
    until: 20d
    expect:
      - {at: 1h, message: sms, offer: phone-insurance}
      - {at: 2h, order: insure-phone, data: {price: 6.99}}
      - {at: 2h, message: sms, contains: [is insured, "6.99"]}
      - {at: 7d2h, message: sms, contains: recommend}
      - {at: 7d3h, message: sms, contains: your feedback}

  - name: a low score orders a call-back, and a reply to the question buys nothing
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
      bob: {tags: {phone: "+491705550101"}, consents: [marketing]}
    gateways: {crm: done}
    timeline:
      - {at: 0s, customer: ann, event: purchase.completed, data: {product: Nova 12, category: phone, amount: 599}}
      - {at: 0s, customer: bob, event: purchase.completed, data: {product: Nova 12, category: phone, amount: 599}}
      - {at: 10d2h, customer: ann, reply: "YES"}
      - {at: 10d3h, customer: ann, reply: "3 "}
      - {at: 10d3h, customer: bob, reply: "3."}
    until: 20d
    expect:
      - {at: 1h, message: sms, offer: phone-insurance, count: 2}
      - {at: 10d1h, message: sms, contains: recommend, count: 2}
      - {at: 10d2h, customer: ann, message: sms, contains: no longer available}
      - {at: 10d3h, order: low-score-call-back, data: {score: 3}, count: 2}
      - {at: 10d3h, message: sms, contains: will call you, count: 2}

  - name: STOP during the survey opts out, and is no answer
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: purchase.completed, data: {product: Nova 12, category: phone, amount: 599}}
      - {at: 10d2h, reply: "Stop"}
      - {at: 40d, event: purchase.completed, data: {product: Nova 13, category: phone, amount: 699}}
    until: 60d
    expect:
      - {at: 1h, message: sms, offer: phone-insurance}
      - {at: 10d1h, message: sms, contains: recommend}
