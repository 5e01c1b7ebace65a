scenarios:
  - name: one reminder, two hours after the last change
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing]}
      bob: {tags: {phone: "+491705550101"}}
    timeline:
      - {at: 0s, customer: ann, event: cart.updated, data: {cart: c-1, product: tablet}}
      - {at: 0s, customer: bob, event: cart.updated, data: {cart: c-2, product: tablet}}
      - {at: 1h, customer: ann, event: cart.updated, data: {cart: c-1, product: smartwatch}}
      - {at: 1d, customer: ann, event: purchase.completed, data: {cart: c-1, product: smartwatch, category: accessory, amount: 199}}
    until: 7d
    expect:
      - {at: 3h, customer: ann, message: sms, contains: smartwatch}
      - {customer: ann, journey: abandoned-cart, goal: purchased}

  - name: a purchase cancels the reminder that waits in quiet hours
    start: 2027-03-01T20:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing]}
    timeline:
      - {at: 0s, event: cart.updated, data: {cart: c-1, product: smartwatch}}
      - {at: 3h, event: purchase.completed, data: {cart: c-1, product: smartwatch, category: accessory, amount: 199}}
    until: 7d
    expect:
      - {at: 2h, withheld: quiet_hours}
      - {journey: abandoned-cart, goal: purchased}
