scenarios:
  - name: imported history sizes the plan, and the order has the price that was shown
    start: 2027-03-10T09:00
    customers:
      ann:
        tags: {phone: "+491705550100", usage_mb_month_1: 7000, usage_mb_month_2: 8000, usage_mb_month_3: 8400}
        consents: [marketing, profiling]
      bob: {tags: {phone: "+491705550101", usage_mb_month_1: 7000}, consents: [marketing, profiling]}
    gateways: {charging: done}
    timeline:
      - {at: 2h, customer: ann, tags: {usage_mb_month_1: 30000}}
      - {at: 1d, customer: ann, reply: "YES"}
    until: 10d
    expect:
      - {at: 1h, customer: ann, message: sms, contains: [8 GB, "10.99"]}
      - {at: 1d, customer: ann, order: add-personal-plan, data: {gb: 8, price: 10.99}}
      - {at: 1d, customer: ann, message: sms, contains: 8 GB is active}

  - name: only a customer who would save gets the offer
    start: 2027-03-10T09:00
    customers:
      ann:
        tags: {phone: "+491705550100", monthly_charges: 26.7, usage_mb_month_1: 30000, usage_mb_month_2: 30000, usage_mb_month_3: 30000}
        consents: [marketing, profiling]
      bob:
        tags: {phone: "+491705550101", monthly_charges: 35, usage_mb_month_1: 30000, usage_mb_month_2: 30000, usage_mb_month_3: 30000}
        consents: [marketing, profiling]
    until: 2d
    expect:
      - {at: 1h, customer: bob, message: sms, contains: [30 GB, "27.49"]}
