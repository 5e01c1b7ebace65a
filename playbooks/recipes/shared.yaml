# The declarations that recipes share. `rapport recipe add` copies those that a recipe uses and your playbook lacks.
tags:
  - {id: phone, type: string, text: phone number, learn: false}
  - {id: email, type: string, text: e-mail address, learn: false}
  - {id: first_name, type: string, learn: false, personalises: true}
  # Recipes also reach customers without a value for these two.
  - {id: contract, type: enum, values: [prepaid, postpaid], reason: "your line is {{ value }}"}
  - {id: has_left, type: bool, text: is no longer a customer}
  - {id: favourite_channel, type: string, text: preferred channel}
  - {id: born_on, type: time, text: date of birth, learn: false}
  - {id: app_seen_at, type: time, text: last sign-in to the app}
  - {id: balance, type: number, money: true, text: prepaid balance, reason: "your balance is {{ value }}"}
  - {id: last_topup_at, type: time, text: last top-up}
  - {id: topup_mean_90d, type: number, money: true, text: usual top-up, reason: "you usually top up {{ value }}"}
  - {id: topups_90d, type: int, text: top-ups in 90 days}
  - {id: topups_month, type: int, text: top-ups this month}
  - {id: usual_topup, type: number, money: true, text: median top-up, reason: "you usually top up {{ value }}"}
  - {id: usual_topup_gap, type: number, text: usual days between top-ups}
  - {id: topups_30d, type: int, text: top-ups in 30 days}
  - {id: topped_up_30d, type: number, money: true, text: amount topped up in 30 days}
  - {id: last_used_at, type: time, text: last usage}
  - {id: bundle_ends_at, type: time, text: end of the bundle}
  - {id: monthly_charges, type: number, money: true, reason: "you spend {{ value }} a month"}
  - {id: data_allowance_mb, type: number, text: monthly data allowance (MB)}
  - {id: data_level, type: int, text: data warning level (%)}
  - {id: usage_mb_month_1, type: number, text: data used last month (MB), reason: "you used {{ value }} MB last month"}
  - {id: usage_mb_month_2, type: number, text: data used two months ago (MB), reason: "you used {{ value }} MB two months ago"}
  - {id: usage_mb_month_3, type: number, text: data used three months ago (MB), reason: "you used {{ value }} MB three months ago"}
  - {id: nps, type: int, text: likelihood to recommend us (0 to 10)}
  - {id: contract_ends_at, type: time, text: end of the contract}
  - {id: new_price, type: number, money: true, text: new monthly price}
  - {id: new_price_from, type: time, text: start of the new price}
  - {id: overdue_at, type: time, private: true, text: last time a bill was due and unpaid}
  - {id: settled_at, type: time, private: true, text: last time nothing was overdue}
  - {id: open_complaints, type: int}
  - {id: near_shop_since, type: time, text: near a shop since, basis: consent, consent: location}

events:
  - type: customer.activated
    updates: [{tag: has_left, set: "false"}]
  - type: app.signed_in
    updates: [{tag: app_seen_at, set: event.time}]
  - type: balance.changed
    data: {balance: number}
    updates: [{tag: balance, set: data.balance}]
  - type: topup.completed
    data: {topup: string, amount: number}
    updates:
      - {tag: last_topup_at, set: event.time}
      - {tag: topup_mean_90d, avg: data.amount, window: 90d}
      - {tag: topups_90d, count: true, window: 90d}
      - {tag: topups_month, count: true, month: 0}
      - {tag: usual_topup, median: data.amount, window: 90d}
      - {tag: usual_topup_gap, gap: true, window: 90d}
      - {tag: topups_30d, count: true, days: 30}
      - {tag: topped_up_30d, sum: data.amount, days: 30}
  - type: topup.reversed
    data: {amount: number}
    updates: [{tag: topups_month, sum: "-1", month: 0, when: "t.topups_month > 0"}]
  - type: bundle.activated
    data: {ends_at: time}
    updates: [{tag: bundle_ends_at, set: data.ends_at}]
  - type: data.used
    data: {mb: number}
    updates:
      - {tag: data_level, crosses: data.mb, at: [80, 100], per: month, of: t.data_allowance_mb}
      - {tag: usage_mb_month_1, sum: data.mb, month: 1}
      - {tag: usage_mb_month_2, sum: data.mb, month: 2}
      - {tag: usage_mb_month_3, sum: data.mb, month: 3}
      - {tag: last_used_at, set: event.time}
  - {type: roaming.started, data: {trip: string, country: string, price_per_minute: number, price_per_mb: number}}
  - {type: roaming.ended}
  - type: contract.renewed
    data: {ends_at: time}
    updates: [{tag: contract_ends_at, set: data.ends_at}]
  - type: bill.overdue
    data: {bill: string, amount: number, due_at: time}
    updates: [{tag: overdue_at, set: data.due_at, when: "!has(t.overdue_at) || data.due_at > t.overdue_at"}]
  - type: bill.paid
    data: {bill: string, still_overdue: number}
    updates:
      - {tag: overdue_at, set: event.time, when: "data.still_overdue > 0"}
      - {tag: settled_at, set: event.time, when: "data.still_overdue <= 0"}
  - {type: cancellation.requested}
  - {type: port_out.requested}
  - {type: port_out.cancelled}
  - type: port_out.completed
    updates: [{tag: has_left, set: "true"}]
  - {type: call.dropped, data: {call: string}}
  - {type: cart.updated, data: {cart: string, product: string}}
  - {type: purchase.completed, data: {product: string, category: string, amount: number, cart: "string?"}}
  - type: location.seen
    data: {lat: number, lon: number}
    updates: [{tag: near_shop_since, dwell: 3m, lat: data.lat, lon: data.lon, fences: shops}]
  - {type: product.activated, data: {product: string}, updates: [{own: data.product}]}
  - {type: product.ended, data: {product: string}, updates: [{disown: data.product}]}
  - {type: complaint.opened, data: {topic: "string?"}, updates: [{tag: open_complaints, add: 1}]}
  - {type: complaint.closed, updates: [{tag: open_complaints, take: 1}]}
  - {type: rapport.reply, data: {text: string}}

# Every recipe adds this pause.
pauses:
  - {id: former-customer, when: t.has_left}

# Messages and orders go to files until you connect your gateways and systems.
channels:
  app: {kind: inbound}
  desk: {kind: inbound}
  sms: {kind: file, path: sms.ndjson, to: t.phone, footer: "Reply STOP to opt out.", question_gap: 30m}
  email: {kind: file, path: email.ndjson, to: t.email}
  calls: {kind: file, path: calls.csv, to: t.phone, columns: [to, content.text]}
  charging: {kind: file, path: charging.ndjson}
  crm: {kind: file, path: crm.ndjson}

replies:
  en: {"yes": ["yes"], "no": ["no"], refused: "Sorry, this offer is no longer available."}

orders:
  - {id: add-bundle, to: charging, data: {bundle: c.offer, price: c.price}}
  - {id: change-contract, to: crm, report_within: 2d, data: {offer: c.offer, price: c.price}}
  # Its limit lets a customer have one discount at a time.
  - {id: apply-discount, to: crm, data: {discount: c.offer}, limit: {count: 1, window: {rolling: 365d}}}

texts:
  - id: order-failed
    sms: "Sorry, something went wrong and we could not complete this for you. Please get in touch, and we will put it right."
