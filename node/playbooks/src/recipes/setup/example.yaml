offers:
  # To target it, add a rule such as `rules: {eligible: "has(t.phone)"}`.
  - id: weekend-pass
    title: Weekend pass
    price: 2.99
    value: {clv: 3}
    order: add-weekend-pass
    channels: [app]
    content:
      app: {title: Unlimited weekend, text: "Unlimited data from Friday to Sunday, for {{ price | money }}."}

orders:
  - {id: add-weekend-pass, to: charging, done_when: taken, data: {price: c.price}}
