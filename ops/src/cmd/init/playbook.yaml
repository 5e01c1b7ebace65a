edition: 3
# Quiet hours, caps and reports follow this time zone.
tenant: {zone: Europe/Berlin, currency: EUR}
# Offers are ranked by the probability of an acceptance times their `value` under this name: customer lifetime value.
kpi: {active: clv}

languages: {tag: language}

# Customer attributes. Rules read them as t.ID, if the customer consents to profiling.
# Placeholders and the choice of language read those with `personalises` without that consent.
tags:
ATTRIBUTES

# Messages and orders go to files in the node's data directory until you connect your gateways and systems.
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms.ndjson, to: t.phone, footer: "Reply STOP to opt out."}
  email: {kind: file, path: email.ndjson, to: t.email}
  charging: {kind: file, path: charging.ndjson}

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

# A customer who wants to leave gets a retention offer, whatever they were sent or have rejected before.
caps:
  - {id: marketing-week, match: "c.purpose == 'marketing' && c.kind != 'retention'", limit: 2, window: {rolling: 7d}}

quiet_hours:
  # Every purpose that needs consent, also a partner's own.
  - {match: "!(c.purpose in ['service', 'regulatory'])", local: ["21:00-08:00"]}

suppress:
  - {on: rejected, match: "c.kind != 'retention'", scope: offer, then: 90d}
