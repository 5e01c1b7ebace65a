# Personal plan
# Offers a plan whose volume and price are computed from the customer's last three months of usage, unless they already pay less.
# Needs: data.used for three months, or an import of usage_mb_month_1, usage_mb_month_2 and usage_mb_month_3. It compares with the attribute monthly_charges.
price_plans:
  - id: made-to-measure
    unit: GB
    volume: {formula: "(t.usage_mb_month_1 + t.usage_mb_month_2 + t.usage_mb_month_3) / 3000", step: 1, round: up, max: 60}
    price: {formula: "4.99 + 0.75 * c.volume"}
    lasts: 30d

offers:
  - id: made-to-measure
    title: A plan made for you
    journey_only: true
    price_plan: made-to-measure
    value: {clv: "c.price * 3"}
    order: add-personal-plan
    content:
      default: {title: A plan made for you, text: "{{ plan.volume }} {{ plan.unit }} for {{ plan.price | money }}, sized to the way you use your phone."}
      desk: {script: "Going by your last three months, {{ plan.volume }} {{ plan.unit }} for {{ plan.price | money }} would suit you."}
      sms: {text: "A plan sized to the way you use your phone: {{ plan.volume }} {{ plan.unit }} for {{ plan.price | money }}, valid until {{ plan.valid_to | date }}. Reply YES to get it."}
    on_done: {channel: sms, content: {text: "Your personal plan with {{ order.gb }} GB is active. You can follow your usage in our app."}}
    on_failed: {channel: sms, content: {text: order-failed}}

orders:
  - {id: add-personal-plan, to: charging, data: {gb: c.volume, price: c.price}}

journeys:
  - id: personal-plan
    entry:
      # The last line is the plan's price, with its volume rounded up.
      when: >-
        min(t.usage_mb_month_1, t.usage_mb_month_2, t.usage_mb_month_3) >= 2000
        && (!has(t.monthly_charges) || t.monthly_charges
        > 4.99 + 0.75 * (1 + (t.usage_mb_month_1 + t.usage_mb_month_2 + t.usage_mb_month_3) / 3000))
      daily: "10:00"
      reentry: 90d
    steps:
      - {id: offer, offer: made-to-measure, send: sms, on_ignore: {after: 7d, then: end}}
