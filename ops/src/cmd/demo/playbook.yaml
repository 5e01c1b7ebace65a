# The demo adds this file to the sample playbook. Its channels, holdouts, outcomes, explore and learning replace those of the sample.

aliases:
  - {kind: phone, country: DE}
  - {kind: email}

# Nothing leaves this machine: messages and orders are appended to files in the data directory.
channels:
  sms: {kind: file, path: "sent-sms.ndjson", to: {alias: phone}, cost: 0.04}
  email: {kind: file, path: "sent-email.ndjson", to: {alias: email}, cost: 0.002}
  push: {kind: file, path: "sent-push.ndjson"}
  crm: {kind: file, path: "sent-crm.ndjson"}
  charging: {kind: file, path: "sent-charging.ndjson"}
  shop: {kind: file, path: "sent-shop.ndjson"}
  partners: {kind: file, path: "sent-partners.ndjson"}
  app: {kind: inbound}
  web: {kind: inbound}
  desk: {kind: inbound}
  ivr: {kind: inbound}

# A few thousand customers need a large control group. With millions, 2 % are enough.
holdouts:
  - {id: universal, share: 0.2, salt: u-2026}

outcomes:
  # The amount is a monthly price. Its worth is the margin of one year: a third of twelve payments.
  - {id: purchase, on: telco.purchase.completed, amount: data.amount, worth: data.amount * 4}
  - {id: churn, on: telco.contract.ended, better: less, worth: "-200"}
  - {id: complaint, on: telco.complaint.opened, better: less}
  - {id: nps, on: telco.nps.answered, amount: data.score, score: nps, within: 90d}

# A new tenant explores much at first, and trusts its priors little.
explore: {start: 0.6, steady: 0.1, ramp: 60d}
learning: {enabled: true, strength: 30}

audiences:
  - {id: young, title: "Under 30", match: "t.age < 30"}
  - {id: families, title: "Families", match: "t.household_size >= 3"}
  - {id: travellers, title: "Frequent travellers", match: "t.roaming_trips_365d >= 2"}
  - {id: prepaid, title: "Prepaid", match: "t.contract == 'prepaid'"}
  - {id: at-risk, title: "At risk of churn", match: "t.churn_risk >= 0.55"}
  - {id: vip, title: "VIP customers", list: true}

segments:
  - {id: young, match: "in_audience('young')"}
  - {id: families, match: "in_audience('families')"}
  - {id: travellers, match: "in_audience('travellers')"}
  - {id: prepaid, match: "in_audience('prepaid')"}
  - {id: at-risk, match: "in_audience('at-risk')"}
  - {id: vip, match: "in_audience('vip')"}
  - {id: first-two-years, match: "t.tenure_months < 24"}
  - {id: long-standing, match: "t.tenure_months >= 24"}

# The demo works offline, so the console serves its images. Real messages need full URLs.
layouts:
  - {id: brand, logo: /console/assets/demo-logo.svg, footer: "Demo Mobile, 1 Example Street, Berlin"}

offers:
  - id: bonus-data
    title: "Bonus data, 5 GB"
    family: data-boost
    group: promotion
    price: 4.99
    order: add-data
    value: {clv: "20", cash_flow: "60", gross_adds: "0"}
    prior: {default: 0.05}
    rules: {applicable: "!owns('bonus-data')"}
    channels: [sms]
    content:
      sms: {text: "5 GB of bonus data is now available for {{ price | money }} a month. You can find it in the app."}
    variants:
      - language: de
        title: "Bonusdaten, 5 GB"
        content:
          sms: {text: "5 GB Bonusdaten gibt es jetzt für {{ price | money }} im Monat. Sie finden das Angebot in der App."}

  - id: family-tv
    title: "Family TV"
    family: tv
    group: promotion
    price: 12.99
    order: add-product
    value: {clv: "52", cash_flow: "156", gross_adds: "0"}
    prior: {default: 0.04}
    rules: {eligible: "in_audience('families')", applicable: "!owns('family-tv')"}
    channels: [email, sms, app]
    content:
      email:
        layout: brand
        subject: "TV for the whole family"
        preheader: "Four screens, one price"
        blocks:
          - {image: /console/assets/demo-tv.svg, alt: "A film on three screens"}
          - {heading: "Film night, in every room"}
          - {text: "Hi {{ t.first_name | default: 'there' }}, watch films, series and children's TV on four devices, for {{ price | money }} a month."}
          - {button: "Start watching", link: "https://mobile.example/tv"}
      sms: {text: "Family TV: films, series and children's TV on four devices, for {{ price | money }} a month. Book it in the app."}
      app:
        title: "Family TV"
        body: "Films, series and children's TV on four devices, for {{ price | money }} a month."
        image: /console/assets/demo-tv.svg
        button: "Add to my plan"
    variants:
      - language: de
        title: "Familien-TV"
        content:
          email:
            layout: brand
            subject: "Fernsehen für die ganze Familie"
            preheader: "Vier Bildschirme, ein Preis"
            blocks:
              - {image: /console/assets/demo-tv.svg, alt: "Ein Film auf drei Bildschirmen"}
              - {heading: "Filmabend in jedem Zimmer"}
              - {text: "Hallo {{ t.first_name | default: 'zusammen' }}, Filme, Serien und Kinder-TV gibt es jetzt auf vier Geräten, für {{ price | money }} im Monat."}
              - {button: "Jetzt ansehen", link: "https://mobile.example/tv"}
          sms: {text: "Familien-TV: Filme, Serien und Kinder-TV auf vier Geräten, für {{ price | money }} im Monat. In der App buchen."}
          app:
            title: "Familien-TV"
            body: "Filme, Serien und Kinder-TV auf vier Geräten, für {{ price | money }} im Monat."
            image: /console/assets/demo-tv.svg
            button: "Jetzt buchen"

  - id: travel-plus
    title: "Travel Plus"
    family: roaming-option
    group: promotion
    price: 9.99
    order: add-product
    value: {clv: "40", cash_flow: "120", gross_adds: "0"}
    prior: {default: 0.04}
    rules: {eligible: "in_audience('travellers')", applicable: "!owns('travel-plus')"}
    channels: [sms, app]
    content:
      sms: {text: "Travel Plus: 10 GB in 90 countries for {{ price | money }} a month. Book it in the app."}
      app:
        title: "Travel Plus"
        body: "10 GB in 90 countries for {{ price | money }} a month."
        image: /console/assets/demo-travel.svg
        button: "Add to my plan"
    variants:
      - language: de
        title: "Reise Plus"
        content:
          sms: {text: "Reise Plus: 10 GB in 90 Ländern für {{ price | money }} im Monat. In der App buchen."}
          app:
            title: "Reise Plus"
            body: "10 GB in 90 Ländern für {{ price | money }} im Monat."
            image: /console/assets/demo-travel.svg
            button: "Jetzt buchen"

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
      - {id: reply-yes, share: 0.5, content: {bonus-data: {sms: {text: "Get 5 GB of bonus data for {{ price | money }} a month. Reply YES and it is yours."}}}}
  - id: insurance-first
    salt: ins-1
    share: 0.5
    hypothesis: "Customers buy more when insurance ranks higher"
    kpi: purchase
    guardrails: [complaint]
    until: SECOND_TEST_ENDS
    arms:
      - {id: current-ranking, share: 0.5}
      - {id: insurance-boosted, share: 0.5, levers: [{group: protect, lever: 50}]}
