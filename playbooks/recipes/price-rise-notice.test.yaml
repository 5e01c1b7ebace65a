scenarios:
  - name: everybody on the list gets their own price once, without any consent
    start: 2027-03-01T09:00
    customers:
      ann: {tags: {phone: "+491705550100", new_price: 21.99, new_price_from: "2027-05-01T00:00:00Z"}, lists: [price-rise]}
      bob: {tags: {phone: "+491705550101", new_price: 34.99, new_price_from: "2027-05-01T00:00:00Z"}, lists: [price-rise]}
      cem: {tags: {phone: "+491705550102", new_price: 19.99, new_price_from: "2027-05-01T00:00:00Z"}}
    timeline:
      - {at: 5d, customer: ann, lists: [price-rise]}
    until: 70d
    expect:
      - {at: 1h, customer: ann, message: sms, contains: "21.99"}
      - {at: 1h, customer: bob, message: sms, contains: "34.99"}

  - name: nothing for a customer who has left
    start: 2027-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100", new_price: 21.99, new_price_from: "2027-05-01T00:00:00Z", has_left: true}, lists: [price-rise]}
    timeline: []
    until: 3d
    expect: []
