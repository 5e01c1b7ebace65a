# A small playbook to start from: three example offers and a cautious contact policy.
# The console publishes it on an empty node, with your company's details.
tenant: {zone: UTC, currency: EUR, phone_tag: phone, email_tag: email}
languages: {default: en, tag: language}

# The frame of e-mails, with an unsubscribe link. Give it to an SMTP channel as `layout: brand`.
layouts:
  - {id: brand}

# Offers are ranked by the probability of an acceptance times their value under this KPI.
kpi: {active: clv}

# Customer attributes. Rules read them as t.ID.
tags:
  - {id: contract, type: enum, values: [prepaid, postpaid]}
  - {id: age, type: int, range: [0, 130]}
  - {id: usage_mb_30d, type: number, text: data used in 30 days (MB)}
  - {id: phone, type: string, text: phone number, learn: false}
  - {id: email, type: string, text: e-mail address, learn: false}
  # Texts use these two without consent to profiling. Rules never do.
  - {id: first_name, type: string, learn: false, personalises: true}
  - {id: language, type: string, personalises: true}

events:
  - {type: purchase, data: {amount: number}}

outcomes:
  - {id: purchase, on: purchase, amount: data.amount, worth: data.amount, within: 30d}

offers:
  - id: more-data
    title: 10 GB extra
    price: 9.9
    value: {clv: "60"}
    prior: {default: 0.05}
    rules: {applicable: "t.usage_mb_30d >= 10000"}
    content:
      default: {title: 10 GB extra, text: "Running low on data? Get 10 GB extra for {{ price | money }} a month."}
  - id: monthly-plan
    title: Monthly plan
    price: 14.9
    value: {clv: "90"}
    prior: {default: 0.02}
    rules: {eligible: "t.age >= 18", applicable: "t.contract == 'prepaid'"}
    content:
      default: {title: No more top-ups, text: "Switch to a monthly plan for {{ price | money }} and keep your number."}
  # It has no rule, so it also reaches customers who have not consented to profiling.
  - id: weekend-pass
    title: Weekend pass
    price: 2.9
    value: {clv: "5"}
    prior: {default: 0.05}
    content:
      default: {title: Weekend pass, text: "Unlimited data from Friday to Sunday for {{ price | money }}."}

# The console's customer page uses the help desk channel.
channels:
  desk: {kind: inbound}

caps:
  - {id: marketing-week, match: "c.purpose == 'marketing'", limit: 2, window: {rolling: 7d}}

quiet_hours:
  # Every purpose that needs consent, also a partner's own.
  - {match: "!(c.purpose in ['service', 'regulatory'])", local: ["21:00-08:00"]}

suppress:
  - {on: rejected, scope: offer, then: 90d}
  - {on: accepted, scope: offer, then: 90d}
