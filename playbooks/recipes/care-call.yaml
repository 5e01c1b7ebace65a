# Care call
# Puts first what fits the reason for a call: retention for a cancellation, more data for a slow line, and no sales during a complaint.
# Needs: decision requests for the channel desk with the context field reason, and the events of complaints and products.
offers:
  - id: loyalty-data
    title: 10 GB a month for free
    kind: retention
    group: retention
    channels: [desk]
    value: {clv: 100}
    rules: {applicable: "c.reason == 'cancel'"}
    lasts: 365d
    order: add-monthly-data
    content:
      desk: {script: "We would like you to stay. I can add 10 GB a month for a year, at no charge."}
    on_done: {channel: sms, content: {text: "Thank you for staying! You now have 10 GB more every month, free for a year."}}
    on_failed: {channel: sms, content: {text: order-failed}}
  - id: monthly-data
    title: 10 GB more a month
    channels: [desk]
    price: 5.99
    value: {clv: 24}
    lasts: forever
    order: add-monthly-data
    content:
      desk: {script: "With 10 GB more you stay at full speed for longer. It costs {{ price | money }} a month."}
    on_done: {channel: sms, content: {text: "You now have 10 GB more every month, for {{ order.price | money }} a month."}}
    on_failed: {channel: sms, content: {text: order-failed}}

orders:
  - {id: add-monthly-data, to: crm, data: {product: c.offer, price: c.price}, limit: {count: 1, window: {rolling: 30d}}}

# The buttons of the agent's page. The event starts the recipe save-desk, if you use that too.
call_reasons:
  - {id: cancel, title: Wants to cancel, event: cancellation.requested}
  - {id: slow-data, title: Data is slow}

context_weights:
  - {when: "c.reason == 'cancel'", group: retention, first: true}
  - {when: "c.reason == 'slow-data'", offer: monthly-data, first: true}

pauses:
  - {id: no-sales-in-complaint, when: "t.open_complaints > 0 && c.kind != 'retention'"}
