# Insurance and protection. We act as agent of an insurer, so scripts state price and deductible, and nothing is sold to
# minors. The law wants a need to be documented: `suitable` is that need, in one line.
#
# clv is the commission over the usual 20 months a policy is kept; it counts no contract in gross_adds.
offers:

  # The phone
  - id: ins-phone-basic
    title: "Phone insurance Basic"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 4.99
    order: insure
    lasts: forever
    value: {clv: "38", cash_flow: "4.99 * 12 * 0.35", gross_adds: "0"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, email: 0.018}
    affinity:
      - {tag: device_age_months, weight: -0.6, center: 3, scale: 4}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
      - {tag: monthly_charges, weight: 0.2, center: 70, scale: 20}
      - {tag: price_sensitivity, weight: -0.1, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.device_age_months <= 12 && has(t.device_brand) && !owns('ins-phone-basic') && !owns('ins-phone-plus')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Phone insurance Basic", body: "Drop and water damage: 4.99 a month, 49 deductible."}
      web: {title: "Phone insurance Basic", body: "Drop and water damage: 4.99 a month, 49 deductible."}
      desk: {script: "Your {{ t.device_brand }} is {{ t.device_age_months }} months old, so it can still be insured. Phone insurance Basic is EUR 4.99 a month, deductible EUR 49."}
      email: {subject: "Phone insurance Basic", body: "Drop and water damage: 4.99 a month, 49 deductible. Terms and cancellation in the app."}

  - id: ins-phone-plus
    title: "Phone insurance Plus"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 8.99
    order: insure
    lasts: forever
    value: {clv: "66", cash_flow: "8.99 * 12 * 0.35", gross_adds: "0"}
    prior: {default: 0.028, app: 0.028, web: 0.025, desk: 0.056, email: 0.014}
    affinity:
      - {tag: device_age_months, weight: -0.6, center: 3, scale: 4}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
      - {tag: monthly_charges, weight: 0.2, center: 70, scale: 20}
      - {tag: price_sensitivity, weight: -0.1, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.device_age_months <= 12 && has(t.device_brand) && !owns('ins-phone-plus')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Phone insurance Plus", body: "Drop, water and theft: 8.99 a month, 49 deductible."}
      web: {title: "Phone insurance Plus", body: "Drop, water and theft: 8.99 a month, 49 deductible."}
      desk: {script: "Your {{ t.device_brand }} is {{ t.device_age_months }} months old, so it can still be insured. Phone insurance Plus is EUR 8.99 a month, deductible EUR 49."}
      email: {subject: "Phone insurance Plus", body: "Drop, water and theft: 8.99 a month, 49 deductible. Terms and cancellation in the app."}

  - id: ins-phone-premium
    title: "Phone insurance Premium"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 12.99
    order: insure
    lasts: forever
    value: {clv: "92", cash_flow: "12.99 * 12 * 0.35", gross_adds: "0"}
    prior: {default: 0.014, app: 0.014, web: 0.013, desk: 0.028, email: 0.007}
    affinity:
      - {tag: device_age_months, weight: -0.6, center: 3, scale: 4}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
      - {tag: monthly_charges, weight: 0.2, center: 70, scale: 20}
      - {tag: device_brand, equals: apple, weight: 0.5}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.device_age_months <= 12 && has(t.device_brand) && !owns('ins-phone-premium')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Phone insurance Premium", body: "Everything, a replacement within a day: 12.99 a month, no deductible."}
      web: {title: "Phone insurance Premium", body: "Everything, a replacement within a day: 12.99 a month, no deductible."}
      desk: {script: "Your {{ t.device_brand }} is {{ t.device_age_months }} months old, so it can still be insured. Phone insurance Premium is EUR 12.99 a month, deductible EUR 0."}
      email: {subject: "Phone insurance Premium", body: "Everything, a replacement within a day: 12.99 a month, no deductible. Terms and cancellation in the app."}

  - id: ins-screen
    title: "Screen insurance"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 2.99
    order: insure
    lasts: forever
    value: {clv: "24", cash_flow: "2.99 * 12 * 0.35", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015}
    affinity:
      - {tag: device_age_months, weight: -0.3, center: 10, scale: 6}
      - {tag: age, weight: -0.3, center: 30, scale: 12}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && t.tenure_months >= 1"
      applicable: "!owns('ins-screen') && !owns('ins-phone-basic') && !owns('ins-phone-plus') && (!has(t.device_age_months) || t.device_age_months <= 24)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Screen insurance", body: "Cracked glass replaced, one claim a year: 2.99 a month."}
      web: {title: "Screen insurance", body: "Cracked glass replaced, one claim a year: 2.99 a month."}
      desk: {script: "Screen insurance is EUR 2.99 a month, deductible EUR 29, for phones up to two years. After {{ t.tenure_months }} months with us the first month is free."}
      email: {subject: "Screen insurance", body: "Cracked glass replaced, one claim a year: 2.99 a month. Terms and cancellation in the app."}

  - id: ins-warranty
    title: "Third year of guarantee"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 1.99
    order: insure
    lasts: forever
    value: {clv: "20", cash_flow: "1.99 * 12 * 0.4", gross_adds: "0"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, email: 0.018}
    affinity:
      - {tag: device_age_months, weight: 0.3, center: 18, scale: 4}
      - {tag: contract_term, equals: two_year, weight: 0.3}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.device_age_months >= 12 && t.device_age_months < 24 && !owns('ins-warranty')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Third year of guarantee", body: "The guarantee runs on for a year: 1.99 a month."}
      web: {title: "Third year of guarantee", body: "The guarantee runs on for a year: 1.99 a month."}
      desk: {script: "Your phone is {{ t.device_age_months }} months old: the guarantee can be extended until month 24. EUR 1.99 a month."}
      email: {subject: "Third year of guarantee", body: "The guarantee runs on for a year: 1.99 a month. Terms and cancellation in the app."}

  - id: ins-battery
    title: "Battery promise"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 1.49
    order: insure
    lasts: forever
    value: {clv: "18", cash_flow: "1.49 * 12 * 0.5", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015}
    affinity:
      - {tag: usage_mb_30d, weight: 0.2, center: 15000, scale: 8000}
      - {tag: gaming_mb_30d, weight: 0.2, center: 1500, scale: 1500}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.device_age_months <= 18 && !owns('ins-battery')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Battery promise", body: "Below 80 %, a new battery for free: 1.49 a month."}
      web: {title: "Battery promise", body: "Below 80 %, a new battery for free: 1.49 a month."}
      desk: {script: "When the battery falls below 80 %, we replace it. EUR 1.49 a month for phones up to 18 months; yours is {{ t.device_age_months }} months old."}
      email: {subject: "Battery promise", body: "Below 80 %, a new battery for free: 1.49 a month. Terms and cancellation in the app."}

  - id: ins-all-devices
    title: "All devices at home"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 14.99
    order: insure
    lasts: forever
    value: {clv: "120", cash_flow: "14.99 * 12 * 0.35", gross_adds: "0"}
    prior: {default: 0.018, app: 0.018, web: 0.016, desk: 0.036, email: 0.009}
    affinity:
      - {tag: contract_term, equals: two_year, weight: 0.7}
      - {tag: contract_term, equals: one_year, weight: 0.3}
      - {tag: dependents, equals: true, weight: 0.4}
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: tenure_months, weight: 0.2, center: 36, scale: 18}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.device_protection && t.monthly_charges >= 45 && !owns('ins-all-devices')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "All devices at home", body: "Phones, tablets, laptop and TV: 14.99 a month, 49 deductible."}
      web: {title: "All devices at home", body: "Phones, tablets, laptop and TV: 14.99 a month, 49 deductible."}
      desk: {script: "You hold {{ t.internet_service }} and pay EUR {{ t.monthly_charges }}. For EUR 14.99 every device at home is insured, deductible EUR 49."}
      email: {subject: "All devices at home", body: "Phones, tablets, laptop and TV: 14.99 a month, 49 deductible. Terms and cancellation in the app."}

  - id: ins-device-protection
    title: "Device protection at home"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 3.99
    order: insure
    lasts: forever
    value: {clv: "52", cash_flow: "3.99 * 12 * 0.6", gross_adds: "0"}
    prior: {default: 0.045, app: 0.045, web: 0.041, desk: 0.09, email: 0.022}
    affinity:
      - {tag: contract_term, equals: two_year, weight: 0.6}
      - {tag: contract_term, equals: one_year, weight: 0.4}
      - {tag: streaming_tv, equals: true, weight: 0.3}
      - {tag: online_backup, equals: true, weight: 0.2}
      - {tag: tenure_months, weight: 0.2, center: 30, scale: 18}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.device_protection && !owns('ins-device-protection')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Device protection at home", body: "Router, TV box and repeater against surge and fall: 3.99 a month."}
      web: {title: "Device protection at home", body: "Router, TV box and repeater against surge and fall: 3.99 a month."}
      desk: {script: "Router and TV box are insured against surge and fall for EUR 3.99, without deductible. Your line is {{ t.internet_service }}."}
      email: {subject: "Device protection at home", body: "Router, TV box and repeater against surge and fall: 3.99 a month. Terms and cancellation in the app."}

  # The person
  - id: ins-cyber
    title: "Cyber insurance"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 5.99
    order: insure
    lasts: forever
    value: {clv: "58", cash_flow: "5.99 * 12 * 0.35", gross_adds: "0"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, email: 0.01}
    affinity:
      - {tag: paperless_billing, equals: true, weight: 0.3}
      - {tag: payment_method, equals: electronic_check, weight: 0.2}
      - {tag: dependents, equals: true, weight: 0.2}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.online_security && !owns('ins-cyber')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Cyber insurance", body: "Fraud, identity theft and legal advice: 5.99 a month."}
      web: {title: "Cyber insurance", body: "Fraud, identity theft and legal advice: 5.99 a month."}
      desk: {script: "Cyber insurance pays up to EUR 10,000 for online fraud. EUR 5.99 a month; you shop and bank on a {{ t.internet_service }} line without protection software."}
      email: {subject: "Cyber insurance", body: "Fraud, identity theft and legal advice: 5.99 a month. Terms and cancellation in the app."}

  - id: ins-cyber-family
    title: "Cyber insurance for families"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 8.99
    order: insure
    lasts: forever
    value: {clv: "80", cash_flow: "8.99 * 12 * 0.35", gross_adds: "0"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, email: 0.01}
    affinity:
      - {tag: dependents, equals: true, weight: 0.5}
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: paperless_billing, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.dependents && t.internet_service in ['dsl', 'fiber'] && t.monthly_charges > 0 && !owns('ins-cyber-family')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Cyber insurance for families", body: "Cyber bullying, fraud and data rescue for all: 8.99 a month."}
      web: {title: "Cyber insurance for families", body: "Cyber bullying, fraud and data rescue for all: 8.99 a month."}
      desk: {script: "For families the cyber insurance also helps with bullying at school. EUR 8.99 a month on top of EUR {{ t.monthly_charges }}."}
      email: {subject: "Cyber insurance for families", body: "Cyber bullying, fraud and data rescue for all: 8.99 a month. Terms and cancellation in the app."}

  # Weighs against customers who are abroad already: the policy must begin before the journey.
  - id: ins-travel-health
    title: "Travel health insurance"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 14.9
    order: insure
    lasts: forever
    value: {clv: "22", cash_flow: "5", gross_adds: "0"}
    prior: {default: 0.05, app: 0.05, web: 0.045, desk: 0.1, email: 0.025}
    affinity:
      - {tag: roaming_trips_365d, weight: 0.5, center: 3, scale: 2}
      - {tag: roaming_zone, equals: north_america, weight: 0.5}
      - {tag: roaming_now, equals: true, weight: -0.6}
      - {tag: views_insurance_14d, weight: 0.7, center: 1, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.roaming_trips_365d >= 1 && !owns('ins-travel-health')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Travel health insurance", body: "Doctor and flight home, journeys up to 56 days: 14.90 a year."}
      web: {title: "Travel health insurance", body: "Doctor and flight home, journeys up to 56 days: 14.90 a year."}
      desk: {script: "You travelled {{ t.roaming_trips_365d }} times in a year. Travel health insurance is EUR 14.90 for the whole year."}
      email: {subject: "Travel health insurance", body: "Doctor and flight home, journeys up to 56 days: 14.90 a year. Terms and cancellation in the app."}

  - id: ins-luggage
    title: "Luggage insurance"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 2.9
    order: insure
    value: {clv: "6", cash_flow: "2", gross_adds: "0"}
    prior: {default: 0.025, app: 0.025, web: 0.023, desk: 0.05, email: 0.013}
    affinity:
      - {tag: roaming_trips_365d, weight: 0.4, center: 3, scale: 2}
      - {tag: views_roaming_14d, weight: 0.5, center: 1, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.roaming_trips_365d >= 2"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Luggage insurance", body: "Lost or late luggage: 2.90 a journey."}
      web: {title: "Luggage insurance", body: "Lost or late luggage: 2.90 a journey."}
      desk: {script: "For EUR 2.90 a journey lost or late luggage is paid up to EUR 2,000. You travelled {{ t.roaming_trips_365d }} times."}
      email: {subject: "Luggage insurance", body: "Lost or late luggage: 2.90 a journey. Terms and cancellation in the app."}

  - id: ins-cancel
    title: "Ticket insurance"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 3.9
    order: insure
    lasts: forever
    value: {clv: "24", cash_flow: "3.9 * 12 * 0.3", gross_adds: "0"}
    prior: {default: 0.008, app: 0.008, web: 0.007, desk: 0.016, email: 0.004}
    affinity:
      - {tag: sports_clips_30d, weight: 0.4, center: 8, scale: 6}
      - {tag: age, weight: -0.2, center: 32, scale: 10}
      - {tag: purchase_eur_90d, weight: 0.2, center: 30, scale: 20}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.tenure_months >= 6 && !owns('ins-cancel')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Ticket insurance", body: "Ill before concert or match? Ticket price back: 3.90 a month."}
      web: {title: "Ticket insurance", body: "Ill before concert or match? Ticket price back: 3.90 a month."}
      desk: {script: "If you fall ill, the ticket insurance pays the ticket back. EUR 3.90 a month, deductible 10 %."}
      email: {subject: "Ticket insurance", body: "Ill before concert or match? Ticket price back: 3.90 a month. Terms and cancellation in the app."}

  # Not for pensioners: they cannot lose a job, so the need cannot exist.
  - id: ins-bill
    title: "Bill protection"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 2.49
    order: insure
    lasts: forever
    value: {clv: "34", cash_flow: "2.49 * 12 * 0.4", gross_adds: "0"}
    prior: {default: 0.015, app: 0.015, web: 0.013, desk: 0.03, email: 0.007}
    affinity:
      - {tag: contract_term, equals: one_year, weight: 0.4}
      - {tag: contract_term, equals: two_year, weight: 0.4}
      - {tag: monthly_charges, weight: 0.4, center: 85, scale: 15}
      - {tag: dependents, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.age) || (t.age >= 18 && t.age < 63)) && (!has(t.senior) || !t.senior)"
      applicable: "t.contract_term in ['one_year', 'two_year'] && t.monthly_charges >= 60 && !owns('ins-bill')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Bill protection", body: "Out of work? Your bill is paid for six months: 2.49 a month."}
      web: {title: "Bill protection", body: "Out of work? Your bill is paid for six months: 2.49 a month."}
      desk: {script: "If you lose your job, your bill of EUR {{ t.monthly_charges }} is paid for up to six months. EUR 2.49 a month."}
      email: {subject: "Bill protection", body: "Out of work? Your bill is paid for six months: 2.49 a month. Terms and cancellation in the app."}

  - id: ins-bike
    title: "E-bike insurance with tracker"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    valid: {from: 2026-03-01, to: 2027-12-31}
    price: 9.9
    order: insure
    lasts: forever
    value: {clv: "70", cash_flow: "9.9 * 12 * 0.3 - 25", gross_adds: "1"}
    prior: {default: 0.008, app: 0.008, web: 0.007, desk: 0.016, email: 0.004}
    affinity:
      - {tag: age, weight: 0.1, center: 45, scale: 12}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: monthly_charges, weight: 0.2, center: 75, scale: 20}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && t.tenure_months >= 6"
      applicable: "!owns('ins-bike')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "E-bike insurance with tracker", body: "Theft and repair, found by GPS: 9.90 a month."}
      web: {title: "E-bike insurance with tracker", body: "Theft and repair, found by GPS: 9.90 a month."}
      desk: {script: "The tracker finds the bike, the insurance replaces it. EUR 9.90 a month, deductible EUR 50, no deposit after {{ t.tenure_months }} months with us."}
      email: {subject: "E-bike insurance with tracker", body: "Theft and repair, found by GPS: 9.90 a month. Terms and cancellation in the app."}

  - id: ins-pet
    title: "Pet tracker with vet call"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 6.9
    order: insure
    lasts: forever
    value: {clv: "55", cash_flow: "6.9 * 12 * 0.5 - 30", gross_adds: "1"}
    prior: {default: 0.008, app: 0.008, web: 0.007, desk: 0.016, email: 0.004}
    affinity:
      - {tag: dependents, equals: true, weight: 0.3}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: age, weight: 0.1, center: 42, scale: 12}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && t.tenure_months >= 3"
      applicable: "!owns('ins-pet')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Pet tracker with vet call", body: "Find the cat, ask a vet by video: 6.90 a month."}
      web: {title: "Pet tracker with vet call", body: "Find the cat, ask a vet by video: 6.90 a month."}
      desk: {script: "The tracker finds cat or dog, a vet answers by video. EUR 6.90 a month, the tracker is free after {{ t.tenure_months }} months with us."}
      email: {subject: "Pet tracker with vet call", body: "Find the cat, ask a vet by video: 6.90 a month. Terms and cancellation in the app."}

  - id: ins-key
    title: "Key service"
    owner: own
    family: insurance
    group: protect
    kind: offer
    purpose: marketing
    price: 1.99
    order: insure
    lasts: forever
    value: {clv: "22", cash_flow: "1.99 * 12 * 0.4", gross_adds: "0"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006}
    affinity:
      - {tag: partner, equals: false, weight: 0.4}
      - {tag: senior, equals: true, weight: 0.3}
      - {tag: age, weight: 0.1, center: 50, scale: 15}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.tenure_months >= 3 && !owns('ins-key')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Key service", body: "Locked out? Someone comes within an hour: 1.99 a month."}
      web: {title: "Key service", body: "Locked out? Someone comes within an hour: 1.99 a month."}
      desk: {script: "The key service sends somebody within an hour, day and night. EUR 1.99 a month, up to EUR 300 a case."}
      email: {subject: "Key service", body: "Locked out? Someone comes within an hour: 1.99 a month. Terms and cancellation in the app."}
