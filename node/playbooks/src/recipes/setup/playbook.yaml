# Quiet hours, caps and reports follow this time zone.
tenant: {zone: ZONE, currency: CURRENCY, phone_tag: phone, email_tag: email}
# Offers are ranked by the probability of an acceptance times their `value` under this name: customer lifetime value.
kpi: {active: clv}

languages: {tag: language}

# Customer attributes. Rules read them as t.ID, if the customer consents to profiling.
# Placeholders and the choice of language read those with `personalises` without that consent.
# Models learn from those with `explain: false`, but no reason or script names them. To allow that, replace the key by a `reason`.
tags:
ATTRIBUTES

# Messages and orders go to files in the node's data directory until you connect your gateways and systems.
channels:
  app: {kind: inbound}
  sms: {kind: file, path: sms.ndjson, to: t.phone, footer: "Reply STOP to opt out."}
  email: {kind: file, path: email.ndjson, to: t.email}
  charging: {kind: file, path: charging.ndjson}

OFFERS
# A customer who wants to leave gets a retention offer, whatever they were sent or have rejected before.
caps:
  - {id: marketing-week, match: "c.purpose == 'marketing' && c.kind != 'retention'", limit: 2, window: {rolling: 7d}}

quiet_hours:
  # Every purpose that needs consent, also a partner's own.
  - {match: "!(c.purpose in ['service', 'regulatory'])", local: ["21:00-08:00"]}

suppress:
  - {on: rejected, match: "c.kind != 'retention'", scope: offer, then: 90d}
