# The demo's tenant, data, policy and measurement. Its programmes are the recipes, and its other offers are in offers.yaml.
tenant: {name: Demo Mobile, country: DE, phone_tag: phone, zone: Europe/Berlin, currency: EUR}
# Offers are valued by their margin in the first year (clv), and by their revenue in the first 30 days (revenue_30d).
kpi: {active: clv}

aliases:
  - {kind: phone, country: DE}
  - {kind: email}

languages:
  tag: language
  words:
    default: {why_this: I suggest it because, because_bought: "you bought the {{ product }}", and: and}
    de: {why_this: "Warum:", because_bought: "Sie haben {{ product }} gekauft", and: und, told_before: "Schon angeboten:", "yes": ja, "no": nein}

# Nothing leaves this machine: messages and orders are appended to files in the data directory.
channels:
  sms: {kind: file, path: "sent-sms.ndjson", to: t.phone, cost: 0.04, footer: "Reply STOP to opt out."}
  email: {kind: file, path: "sent-email.ndjson", to: {alias: email}, cost: 0.002}
  push: {kind: file, path: "sent-push.ndjson"}
  calls: {kind: file, path: "sent-calls.ndjson", to: t.phone, sms: false, cost: 2.5}
  crm: {kind: file, path: "sent-crm.ndjson"}
  charging: {kind: file, path: "sent-charging.ndjson"}
  shop: {kind: file, path: "sent-shop.ndjson"}
  app: {kind: inbound}
  web: {kind: inbound}
  desk: {kind: inbound}

tags:
  - {id: age, type: int, range: [0, 130], reason: "it is popular with people around {{ value }}"}
  - {id: language, type: string}
  - {id: city, type: string}
  - {id: tenure_months, type: int, text: months as a customer, reason: "you have been with us for {{ value }} months"}
  - {id: data_gb, type: int, text: typical monthly data (GB), reason: "you use about {{ value }} GB a month"}
  - {id: household_size, type: int, text: people in the household, reason: "there are {{ value }} of you at home"}
  - {id: trips_per_year, type: int, text: trips abroad per year, reason: "you travel abroad {{ value }} times a year"}
  - {id: phone_age_months, type: int, text: age of the phone (months), reason: "your phone is {{ value }} months old"}
  - {id: top_app_category, type: enum, values: [video, music, games, news], text: most used apps, reason: "you mostly use your data for {{ value }}"}
  - {id: fibre_available, type: bool, text: fibre at the address}
  - {id: churn_risk, type: number, private: true, max_age: 45d}

events:
  - {type: commission.earned, data: {amount: number}}
  - {type: survey.answered, data: {score: int}}
  - {type: contract.ended, updates: [{tag: has_left, set: "true"}]}

orders:
  - {id: add-subscription, to: crm, data: {product: c.offer, price: c.price}}
  - {id: grant-reward, to: charging, done_when: taken, data: {reward: c.offer}}
  - {id: ship-article, to: shop, done_when: taken, data: {article: c.offer, price: c.price}}
  - {id: refer-to-partner, to: shop, done_when: taken, data: {partner: c.owner, article: c.offer}}

caps:
  - {id: marketing-week, match: "c.purpose == 'marketing' && c.kind != 'retention' && !(c.offer in ['device-insurance', 'phone-insurance'])", limit: 3, window: {rolling: 7d}}

# There are no quiet hours, so that a campaign sends whenever a visitor launches it. The history plays only by day.

suppress:
  - {on: rejected, match: "c.kind != 'retention'", scope: offer, then: 90d}
  - {on: accepted, scope: family, match: "c.group in ['plans', 'devices', 'loyalty'] || c.owner != 'own'", then: 365d}

family_max: 2

# What the customer is looking at comes first, and on the home screen whatever follows from their last step.
context_weights:
  - {when: "c.section == 'phones'", group: devices, first: true}
  - {when: "c.section == 'entertainment'", group: entertainment, first: true}
  - {when: "c.section == 'travel'", group: travel, first: true}
  - {when: "!has(c.section)", offer: phone-insurance, first: true}
  - {when: "!has(c.section)", offer: extra-data, first: true}
  - {when: "!has(c.section)", offer: travel-pass, first: true}
  - {when: "!has(c.section)", group: feedback, first: true}

# The event starts the recipe save-desk.
call_reasons:
  - {id: cancel, title: Wants to cancel, event: cancellation.requested}

pauses:
  - {id: open-complaint, when: "t.open_complaints > 0 && c.kind != 'retention'"}

# A few thousand customers need a large control group. With millions, 2 % are enough.
holdouts:
  - {id: universal, share: 0.2, salt: u-2026, adjust_by: monthly_charges}

outcomes:
  # The amount is the revenue of the first year, of which a third is margin.
  - {id: purchase, on: purchase.completed, amount: data.amount, worth: data.amount / 3}
  - {id: partner-sale, on: commission.earned, amount: data.amount, worth: data.amount}
  - {id: top-up, on: topup.completed, amount: data.amount, within: 7d}
  - {id: churn, on: contract.ended, better: less, worth: "-200"}
  - {id: complaint, on: complaint.opened, better: less}
  - {id: nps, on: survey.answered, amount: data.score, score: nps, within: 90d}

# A new tenant explores more at first, and trusts its priors little.
explore: {start: 0.25, steady: 0.1, ramp: 60d}
learning: {enabled: true, strength: 30}

audiences:
  - {id: young, title: Under 30, match: "t.age < 30"}
  - {id: families, title: Families, match: "t.household_size >= 3"}
  - {id: travellers, title: Frequent travellers, match: "t.trips_per_year >= 3"}
  - {id: heavy-users, title: Heavy data users, match: "t.contract == 'postpaid' && t.data_gb >= 12"}
  - {id: loyal, title: Customers for three years, match: "t.tenure_months >= 36"}
  - {id: prepaid, title: Prepaid, match: "t.contract == 'prepaid'"}
  - {id: at-risk, title: At risk of churn, match: "t.churn_risk >= 0.55"}

segments:
  - {id: young, match: "in_audience('young')"}
  - {id: families, match: "in_audience('families')"}
  - {id: travellers, match: "in_audience('travellers')"}
  - {id: prepaid, match: "in_audience('prepaid')"}
  - {id: first-two-years, match: "t.tenure_months < 24"}
  - {id: long-standing, match: "t.tenure_months >= 24"}

# The demo works offline, so the console serves its images. Real messages need full URLs.
layouts:
  - {id: brand, logo: /console/assets/demo-logo.svg, footer: "Demo Mobile, 1 Example Street, Berlin"}

experiments:
  - id: call-to-action
    salt: cta-1
    hypothesis: "A text that asks for a reply sells more bonus data than one that points to the app"
    # Customers who get a translation never see an arm's text.
    segment: "t.language == 'en'"
    kpi: accepted
    guardrails: [churn]
    stop: decided
    until: FIRST_TEST_ENDS
    arms:
      - {id: find-it-in-the-app, share: 0.5}
      - {id: reply-yes, share: 0.5, content: {bonus-data: {sms: {text: "Get 5 GB of bonus data every month, for {{ price | money }} a month. Reply YES and it is yours."}}}}
  - id: insurance-first
    salt: ins-1
    share: 0.5
    hypothesis: "Customers buy more when insurance ranks higher"
    kpi: purchase
    adjust_by: monthly_charges
    guardrails: [complaint]
    until: SECOND_TEST_ENDS
    arms:
      - {id: current-ranking, share: 0.5}
      - {id: insurance-boosted, share: 0.5, levers: [{group: protection, lever: 50}]}
