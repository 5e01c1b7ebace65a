# Retention: keeping customers before, at and after the point where they think of leaving.
#
# The value of retention is what the customer pays, times the share kept, times the probability that the offer is the reason, less
# what the offer gives away. It is written into each formula, so nobody is 'saved' at a loss. gross_adds is 0 throughout:
# a retained customer is not a new one, so these offers are not shown while that KPI is active.
#
# No rule here excludes open complaints: they are often the reason for leaving. Customers who asked to port their number
# out get the desk's offers, not another text.
offers:

  # From month to month to a fixed term. The strongest lever we have: of the monthly customers in the table that
  # mappings/churn-table.yaml reads 43 in 100 left, of those with one year 11, of those with two years 3.
  - id: term-12-saver
    title: "One year, 10 % less"
    owner: own
    family: contract-term
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: renew-contract
    value: {clv: "t.monthly_charges * 12 * 0.3", cash_flow: "t.monthly_charges * 12 * 0.05", gross_adds: "0"}
    prior: {default: 0.075, sms: 0.052, app: 0.075, web: 0.068, desk: 0.15, email: 0.037}
    affinity:
      - {tag: tenure_months, weight: 0.25, center: 12, scale: 10}
      - {tag: payment_method, equals: bank_transfer, weight: 0.3}
      - {tag: payment_method, equals: credit_card, weight: 0.3}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: price_sensitivity, weight: 0.3, center: 0.5, scale: 0.2}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.contract_term == 'monthly' && t.monthly_charges >= 25"
      suitable: "t.tenure_months >= 3"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Stay a year and pay 10 % less from the next bill. Answer YES to accept."}
      app: {title: "One year, 10 % less", body: "Stay a year and pay 10 % less from the next bill."}
      web: {title: "One year, 10 % less", body: "Stay a year and pay 10 % less from the next bill."}
      desk: {script: "You pay EUR {{ t.monthly_charges }} month by month. With a year fixed it is 10 % less from the next bill on."}
      email: {subject: "One year, 10 % less", body: "Stay a year and pay 10 % less from the next bill. Answer YES to accept."}

  - id: term-12-speed
    title: "One year, twice the speed"
    owner: own
    family: contract-term
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: renew-contract
    value: {clv: "t.monthly_charges * 12 * 0.27", cash_flow: "t.monthly_charges * 12 * 0.08", gross_adds: "0"}
    prior: {default: 0.065, sms: 0.045, app: 0.065, web: 0.059, desk: 0.13, email: 0.033}
    affinity:
      - {tag: streaming_tv, equals: true, weight: 0.3}
      - {tag: streaming_movies, equals: true, weight: 0.3}
      - {tag: dependents, equals: true, weight: 0.2}
      - {tag: price_sensitivity, weight: -0.2, center: 0.5, scale: 0.2}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.contract_term == 'monthly' && t.internet_service in ['dsl', 'fiber'] && t.monthly_charges >= 40"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Stay a year and get the next higher speed at no extra cost. Answer YES to accept."}
      app: {title: "One year, twice the speed", body: "Stay a year and get the next higher speed at no extra cost."}
      web: {title: "One year, twice the speed", body: "Stay a year and get the next higher speed at no extra cost."}
      desk: {script: "As long as you stay a year, your {{ t.internet_service }} line gets the next speed for the EUR {{ t.monthly_charges }} you pay now."}
      email: {subject: "One year, twice the speed", body: "Stay a year and get the next higher speed at no extra cost. Answer YES to accept."}

  # For the first half year, when four in ten of those who leave do so.
  - id: term-12-welcome
    title: "One year, first month free"
    owner: own
    family: contract-term
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: renew-contract
    value: {clv: "t.monthly_charges * 11 * 0.3", cash_flow: "t.monthly_charges * 11 * 0.05", gross_adds: "0"}
    prior: {default: 0.08, sms: 0.056, app: 0.08, web: 0.072, desk: 0.16, email: 0.04}
    affinity:
      - {tag: tenure_months, weight: -0.2, center: 4, scale: 4}
      - {tag: payment_method, equals: electronic_check, weight: 0.2}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: senior, equals: true, weight: 0.1}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.contract_term == 'monthly' && t.tenure_months < 6 && t.monthly_charges > 0"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "New here? Fix a year now and the next month is free. Answer YES to accept."}
      app: {title: "One year, first month free", body: "New here? Fix a year now and the next month is free."}
      web: {title: "One year, first month free", body: "New here? Fix a year now and the next month is free."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months. Fix a year now and the next bill of EUR {{ t.monthly_charges }} is on us."}
      email: {subject: "One year, first month free", body: "New here? Fix a year now and the next month is free. Answer YES to accept."}

  - id: term-24-saver
    title: "Two years, 15 % less"
    owner: own
    family: contract-term
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: renew-contract
    value: {clv: "t.monthly_charges * 24 * 0.18", cash_flow: "t.monthly_charges * 12 * 0.03", gross_adds: "0"}
    prior: {default: 0.035, sms: 0.025, app: 0.035, web: 0.032, desk: 0.07, email: 0.018}
    affinity:
      - {tag: tenure_months, weight: 0.4, center: 30, scale: 15}
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: dependents, equals: true, weight: 0.3}
      - {tag: price_sensitivity, weight: 0.4, center: 0.5, scale: 0.2}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.contract_term == 'monthly' && t.tenure_months >= 12 && t.monthly_charges >= 40"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Two years fixed, 15 % less on every bill. Answer YES to accept."}
      app: {title: "Two years, 15 % less", body: "Two years fixed, 15 % less on every bill."}
      web: {title: "Two years, 15 % less", body: "Two years fixed, 15 % less on every bill."}
      desk: {script: "For two years you pay 15 % less than the EUR {{ t.monthly_charges }} of today."}
      email: {subject: "Two years, 15 % less", body: "Two years fixed, 15 % less on every bill. Answer YES to accept."}

  - id: term-12-to-24
    title: "From one year to two"
    owner: own
    family: contract-term
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: renew-contract
    value: {clv: "t.monthly_charges * 12 * 0.2", cash_flow: "t.monthly_charges * 12 * 0.04", gross_adds: "0"}
    prior: {default: 0.07, sms: 0.049, app: 0.07, web: 0.063, desk: 0.14, email: 0.035}
    affinity:
      - {tag: tenure_months, weight: 0.3, center: 40, scale: 15}
      - {tag: streaming_tv, equals: true, weight: 0.2}
      - {tag: dependents, equals: true, weight: 0.3}
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.contract_term == 'one_year' && t.monthly_charges >= 30"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Add a second year now and choose: 5 a month less or TV Start. Answer YES to accept."}
      app: {title: "From one year to two", body: "Add a second year now and choose: 5 a month less or TV Start."}
      web: {title: "From one year to two", body: "Add a second year now and choose: 5 a month less or TV Start."}
      desk: {script: "Your year can become two. You choose: EUR 5 less than your {{ t.monthly_charges }}, or TV Start included."}
      email: {subject: "From one year to two", body: "Add a second year now and choose: 5 a month less or TV Start. Answer YES to accept."}

  - id: term-early-renewal
    title: "Renew early, keep the price"
    owner: own
    family: contract-term
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: renew-contract
    value: {clv: "t.monthly_charges * 24 * 0.18", cash_flow: "t.monthly_charges * 12 * 0.1", gross_adds: "0"}
    prior: {default: 0.12, sms: 0.084, app: 0.12, web: 0.11, desk: 0.24, email: 0.06}
    affinity:
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: nps, weight: 0.2, center: 7, scale: 2}
      - {tag: tenure_months, weight: 0.2, center: 30, scale: 15}
      - {tag: views_plans_14d, weight: 0.2, center: 1, scale: 1}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.contract_term in ['one_year', 'two_year'] && t.monthly_charges > 0 && days_since(t.contract_end_at) > -120 && days_since(t.contract_end_at) < 0"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Renew now and keep your price for two years. Answer YES to accept."}
      app: {title: "Renew early, keep the price", body: "Renew now and keep your price for two years."}
      web: {title: "Renew early, keep the price", body: "Renew now and keep your price for two years."}
      desk: {script: "Your term ends soon. If you renew today, the EUR {{ t.monthly_charges }} stay fixed for two years."}
      email: {subject: "Renew early, keep the price", body: "Renew now and keep your price for two years. Answer YES to accept."}

  - id: term-phone-renewal
    title: "Renew with a phone"
    owner: own
    family: contract-term
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: renew-contract
    value: {clv: "t.monthly_charges * 24 * 0.2 - 150", cash_flow: "0 - 150", gross_adds: "0"}
    prior: {default: 0.09, sms: 0.063, app: 0.09, web: 0.081, desk: 0.18, email: 0.045}
    affinity:
      - {tag: device_age_months, weight: 0.5, center: 26, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
    rules:
      eligible: "!has(t.port_out_requested_at) && (!has(t.age) || t.age >= 18) && (!has(t.credit_class) || t.credit_class in ['a', 'b'])"
      applicable: "t.contract_term != 'monthly' && t.monthly_charges >= 35 && days_since(t.contract_end_at) > -120 && t.device_age_months >= 18 && has(t.device_brand)"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Renew and take 150 off any phone. Choose in the app."}
      app: {title: "Renew with a phone", body: "Renew and take 150 off any phone."}
      web: {title: "Renew with a phone", body: "Renew and take 150 off any phone."}
      desk: {script: "If you renew for two years, any phone is EUR 150 cheaper. Your {{ t.device_brand }} is {{ t.device_age_months }} months old."}
      email: {subject: "Renew with a phone", body: "Renew and take 150 off any phone. Choose in the app."}

  # Churn risk, before the customer has said anything
  - id: save-loyalty-data
    title: "Ten gigabytes as a thank-you"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    lasts: forever
    value: {clv: "t.monthly_charges * 12 * 0.12 - 6", cash_flow: "t.monthly_charges * 12 * 0.05", gross_adds: "0"}
    prior: {default: 0.22, sms: 0.15, app: 0.22, web: 0.2, desk: 0.44, email: 0.11}
    affinity:
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: usage_mb_30d, weight: 0.3, center: 9000, scale: 5000}
      - {tag: tenure_months, weight: 0.2, center: 30, scale: 15}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.tenure_months >= 12 && t.monthly_charges > 10 && !owns('unlimited') && !owns('unlimited-max') && !owns('save-loyalty-data')"
      suitable: "t.churn_risk >= 0.35"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "10 GB a month on top for half a year, as a thank-you. Accept in the app."}
      app: {title: "Ten gigabytes as a thank-you", body: "10 GB a month on top for half a year, as a thank-you."}
      web: {title: "Ten gigabytes as a thank-you", body: "10 GB a month on top for half a year, as a thank-you."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months. As a thank-you there are 10 GB a month on top for half a year."}
      email: {subject: "Ten gigabytes as a thank-you", body: "10 GB a month on top for half a year, as a thank-you. Accept in the app."}

  - id: save-5-off
    title: "Five euros less for a year"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    lasts: forever
    value: {clv: "t.monthly_charges * 12 * 0.22 - 60", cash_flow: "t.monthly_charges * 12 * 0.12 - 60", gross_adds: "0"}
    prior: {default: 0.18, app: 0.18, web: 0.16, desk: 0.36, email: 0.09}
    affinity:
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: price_sensitivity, weight: 0.5, center: 0.5, scale: 0.2}
      - {tag: views_cancel_30d, weight: 0.6, center: 1, scale: 1}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.monthly_charges >= 40 && !owns('save-5-off') && !owns('save-10-off')"
      suitable: "t.churn_risk >= 0.5"
    channels: [app, web, desk, email]
    content:
      app: {title: "Five euros less for a year", body: "5 less on every bill for a year."}
      web: {title: "Five euros less for a year", body: "5 less on every bill for a year."}
      desk: {script: "I can take EUR 5 off your bill of EUR {{ t.monthly_charges }} for a year."}
      email: {subject: "Five euros less for a year", body: "5 less on every bill for a year. Accept in the app."}

  # Desk and IVR only: an open discount would teach everybody to threaten.
  - id: save-10-off
    title: "Ten euros less for a year"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    lasts: forever
    value: {clv: "t.monthly_charges * 12 * 0.32 - 120", cash_flow: "t.monthly_charges * 12 * 0.2 - 120", gross_adds: "0"}
    prior: {default: 0.2, desk: 0.4, ivr: 0.09}
    affinity:
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: price_sensitivity, weight: 0.5, center: 0.6, scale: 0.2}
      - {tag: views_cancel_30d, weight: 0.6, center: 1, scale: 1}
      - {tag: care_calls_30d, weight: 0.2, center: 2, scale: 1}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.monthly_charges >= 70 && !owns('save-10-off')"
      suitable: "t.churn_risk >= 0.65"
    channels: [desk, ivr]
    content:
      desk: {script: "I can take EUR 10 off your bill of EUR {{ t.monthly_charges }} for a year, if that helps you stay."}
      ivr: {prompt: "10 less on every bill for a year. Press 1 to talk to us about it."}

  - id: save-right-size
    title: "The tariff that fits"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: change-plan
    value: {clv: "t.monthly_charges * 12 * 0.2 - 84", cash_flow: "0 - 84", gross_adds: "0"}
    prior: {default: 0.25, app: 0.25, web: 0.23, desk: 0.5, email: 0.12}
    affinity:
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: price_sensitivity, weight: 0.5, center: 0.5, scale: 0.2}
      - {tag: usage_mb_30d, weight: -0.4, center: 3000, scale: 2000}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.monthly_charges >= 45 && t.usage_mb_30d < 4000 && !owns('data-s')"
      suitable: "t.churn_risk >= 0.4"
    channels: [app, web, desk, email]
    content:
      app: {title: "The tariff that fits", body: "You use less than you pay for: a smaller tariff, same speed."}
      web: {title: "The tariff that fits", body: "You use less than you pay for: a smaller tariff, same speed."}
      desk: {script: "You pay EUR {{ t.monthly_charges }} but use only {{ t.usage_mb_30d }} MB. A smaller tariff saves you about EUR 7."}
      email: {subject: "The tariff that fits", body: "You use less than you pay for: a smaller tariff, same speed. See it in the app."}

  # The group that leaves most: fibre, monthly, no support, no security. Six in ten, in the churn table.
  - id: save-fiber-care
    title: "Fibre care month"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    lasts: forever
    value: {clv: "t.monthly_charges * 12 * 0.14 - 15", cash_flow: "t.monthly_charges * 12 * 0.05 - 15", gross_adds: "0"}
    prior: {default: 0.16, app: 0.16, web: 0.14, desk: 0.32, email: 0.08}
    affinity:
      - {tag: payment_method, equals: electronic_check, weight: 0.3}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: care_calls_30d, weight: 0.2, center: 2, scale: 1}
      - {tag: senior, equals: true, weight: 0.2}
      - {tag: tenure_months, weight: -0.2, center: 12, scale: 10}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.internet_service == 'fiber' && t.contract_term == 'monthly' && !t.tech_support && !t.online_security && t.monthly_charges >= 60 && !owns('save-fiber-care')"
    channels: [app, web, desk, email]
    content:
      app: {title: "Fibre care month", body: "Premium support and security free for six months."}
      web: {title: "Fibre care month", body: "Premium support and security free for six months."}
      desk: {script: "You have fibre without support or security. Both are free for six months, the bill stays at EUR {{ t.monthly_charges }}."}
      email: {subject: "Fibre care month", body: "Premium support and security free for six months. Start it in the app."}

  - id: save-autopay
    title: "Five euros for automatic payment"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    value: {clv: "t.monthly_charges * 0.5 - 5", cash_flow: "10", gross_adds: "0"}
    prior: {default: 0.1, sms: 0.07, app: 0.1, web: 0.09, desk: 0.2, email: 0.05}
    affinity:
      - {tag: tenure_months, weight: -0.1, center: 15, scale: 12}
      - {tag: paperless_billing, equals: true, weight: 0.3}
      - {tag: senior, equals: true, weight: -0.2}
    rules:
      applicable: "t.payment_method in ['electronic_check', 'mailed_check'] && t.monthly_charges >= 30"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Pay by direct debit and get 5 once, and never a reminder again. Change it in the app."}
      app: {title: "Five euros for automatic payment", body: "Pay by direct debit and get 5 once, and never a reminder again."}
      web: {title: "Five euros for automatic payment", body: "Pay by direct debit and get 5 once, and never a reminder again."}
      desk: {script: "You pay your EUR {{ t.monthly_charges }} by hand every month. With direct debit you get EUR 5 once and never a reminder again."}
      email: {subject: "Five euros for automatic payment", body: "Pay by direct debit and get 5 once, and never a reminder again. Change it in the app."}

  # Costs cash by design, so it is not shown while cash_flow is the active KPI.
  - id: save-anniversary
    title: "Happy anniversary"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    value: {clv: "18", cash_flow: "0 - 4", gross_adds: "0"}
    prior: {default: 0.3, app: 0.3, web: 0.27, desk: 0.6, email: 0.15}
    affinity:
      - {tag: nps, weight: 0.2, center: 8, scale: 2}
      - {tag: app_user, equals: true, weight: 0.3}
      - {tag: clv, weight: 0.2, center: 600, scale: 300}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.tenure_months in [12, 24, 36, 48, 60, 72, 84, 96, 108, 120]"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Happy anniversary", body: "Another year together: choose a gift in the app."}
      web: {title: "Happy anniversary", body: "Another year together: choose a gift in the app."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months. Choose: 20 GB, a film voucher or a tree in your name."}
      email: {subject: "Happy anniversary", body: "Another year together: choose a gift in the app. Choose in the app."}

  - id: save-price-lock
    title: "Price promise"
    owner: own
    family: save-offer
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    lasts: forever
    value: {clv: "t.monthly_charges * 12 * 0.06", cash_flow: "t.monthly_charges * 12 * 0.02", gross_adds: "0"}
    prior: {default: 0.15, app: 0.15, web: 0.14, desk: 0.3, email: 0.075}
    affinity:
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: price_sensitivity, weight: 0.4, center: 0.5, scale: 0.2}
      - {tag: senior, equals: true, weight: 0.2}
      - {tag: tenure_months, weight: 0.3, center: 48, scale: 15}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.contract_term == 'two_year' && t.tenure_months >= 36 && t.monthly_charges >= 50 && !owns('save-price-lock')"
    channels: [app, web, desk, email]
    content:
      app: {title: "Price promise", body: "No price increase for you until 2028."}
      web: {title: "Price promise", body: "No price increase for you until 2028."}
      desk: {script: "Your EUR {{ t.monthly_charges }} stay as they are until the end of 2028, promised in writing."}
      email: {subject: "Price promise", body: "No price increase for you until 2028. Accept in the app."}

  # After something went wrong
  - id: sorry-dropped-calls
    title: "Sorry for the dropped calls"
    owner: own
    family: apology
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    value: {clv: "28", cash_flow: "0 - 5", gross_adds: "0"}
    prior: {default: 0.5, sms: 0.35, app: 0.5, web: 0.45, desk: 0.95, email: 0.25}
    affinity:
      - {tag: dropped_calls_30d, weight: 0.4, center: 8, scale: 4}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: nps, weight: -0.2, center: 6, scale: 2}
    rules:
      applicable: "t.dropped_calls_30d >= 6"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Your calls broke off. Take 5 off the next bill in the app; we look into the cell."}
      app: {title: "Sorry for the dropped calls", body: "Your calls broke off. 5 off the next bill, and we look into the cell."}
      web: {title: "Sorry for the dropped calls", body: "Your calls broke off. 5 off the next bill, and we look into the cell."}
      desk: {script: "{{ t.dropped_calls_30d }} of your calls broke off in 30 days. I am sorry. EUR 5 come off the next bill, and engineers check the cell."}
      email: {subject: "Sorry for the dropped calls", body: "Your calls broke off. Take 5 off the next bill in the app; we look into the cell."}

  - id: sorry-outage
    title: "Sorry for the outage"
    owner: own
    family: apology
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    value: {clv: "22", cash_flow: "0 - 2", gross_adds: "0"}
    prior: {default: 0.5, sms: 0.35, app: 0.5, web: 0.45, desk: 0.95, email: 0.25}
    affinity:
      - {tag: outage_min_30d, weight: 0.4, center: 240, scale: 120}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: care_calls_30d, weight: 0.2, center: 2, scale: 1}
    rules:
      applicable: "t.outage_min_30d >= 90"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "You were without service. One day of data on us: take it in the app."}
      app: {title: "Sorry for the outage", body: "You were without service. One day of data on us."}
      web: {title: "Sorry for the outage", body: "You were without service. One day of data on us."}
      desk: {script: "You were without service for {{ t.outage_min_30d }} minutes. Unlimited data tomorrow is on us."}
      email: {subject: "Sorry for the outage", body: "You were without service. One day of data on us: take it in the app."}

  - id: sorry-complaint
    title: "A call from the manager"
    owner: own
    family: apology
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: open-case
    value: {clv: "45", cash_flow: "0 - 8", gross_adds: "0"}
    prior: {default: 0.3, app: 0.3, desk: 0.6, email: 0.15}
    affinity:
      - {tag: complaints_90d, weight: 0.4, center: 3, scale: 1}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: care_calls_30d, weight: 0.2, center: 2, scale: 1}
      - {tag: nps_lowest, weight: -0.3, center: 4, scale: 2}
    rules:
      applicable: "t.complaints_90d >= 2"
    channels: [app, desk, email]
    content:
      app: {title: "A call from the manager", body: "Your case took too long. May our team lead call you?"}
      desk: {script: "You wrote to us {{ t.complaints_90d }} times in 90 days. May our team lead call you today?"}
      email: {subject: "A call from the manager", body: "Your case took too long. May our team lead call you? Choose a time in the app."}

  - id: sorry-low-score
    title: "You were not happy with us"
    owner: own
    family: apology
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    value: {clv: "24", cash_flow: "0 - 1", gross_adds: "0"}
    prior: {default: 0.2, app: 0.2, web: 0.18, desk: 0.4, email: 0.1}
    affinity:
      - {tag: nps, weight: -0.4, center: 4, scale: 2}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: care_calls_30d, weight: 0.2, center: 1, scale: 1}
    rules:
      applicable: "t.nps <= 5 && has(t.nps_at) && days_since(t.nps_at) < 30"
    channels: [app, web, desk, email]
    content:
      app: {title: "You were not happy with us", body: "What would make it a 9? Tell us, and take 5 GB for your time."}
      web: {title: "You were not happy with us", body: "What would make it a 9? Tell us, and take 5 GB for your time."}
      desk: {script: "You gave us {{ t.nps }} out of 10. What would have made it a 9? 5 GB are yours for telling us."}
      email: {subject: "You were not happy with us", body: "What would make it a 9? Tell us, and take 5 GB for your time. Answer in the app."}

  # On the way out
  - id: out-counter-offer
    title: "Better than theirs"
    owner: own
    family: win-back
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: grant-benefit
    value: {clv: "t.monthly_charges * 12 * 0.4 - 60", cash_flow: "t.monthly_charges * 12 * 0.25 - 60", gross_adds: "0"}
    prior: {default: 0.2, desk: 0.4, ivr: 0.09}
    affinity:
      - {tag: price_sensitivity, weight: 0.4, center: 0.5, scale: 0.2}
      - {tag: tenure_months, weight: 0.3, center: 24, scale: 15}
      - {tag: nps, weight: 0.2, center: 6, scale: 2}
    rules:
      applicable: "has(t.port_out_requested_at) && t.monthly_charges > 20"
    channels: [desk, ivr]
    content:
      desk: {script: "You asked to take your number away. I can match what you were offered against your EUR {{ t.monthly_charges }}, and add 10 GB."}
      ivr: {prompt: "We match what they offer and add 10 GB. Press 1 to talk to us about it."}

  - id: out-pause
    title: "Pause instead of leaving"
    owner: own
    family: win-back
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: open-case
    value: {clv: "t.monthly_charges * 12 * 0.2", cash_flow: "0 - 30", gross_adds: "0"}
    prior: {default: 0.12, app: 0.12, web: 0.11, desk: 0.24}
    affinity:
      - {tag: views_cancel_30d, weight: 0.6, center: 1, scale: 1}
      - {tag: usage_mb_30d, weight: -0.4, center: 2000, scale: 1500}
      - {tag: roaming_trips_365d, weight: 0.2, center: 3, scale: 2}
    rules:
      applicable: "t.monthly_charges > 10 && ((has(t.port_out_requested_at) && days_since(t.port_out_requested_at) < 30) || (has(t.views_cancel_30d) && t.views_cancel_30d >= 2))"
    channels: [app, web, desk]
    content:
      app: {title: "Pause instead of leaving", body: "Pause the contract for up to three months."}
      web: {title: "Pause instead of leaving", body: "Pause the contract for up to three months."}
      desk: {script: "You could pause for three months instead: EUR 0 instead of {{ t.monthly_charges }}, the number stays yours."}

  - id: out-talk-first
    title: "Talk to us first"
    owner: own
    family: win-back
    group: retain
    kind: retention
    purpose: marketing
    price: 0
    order: open-case
    value: {clv: "32", cash_flow: "4", gross_adds: "0"}
    prior: {default: 0.14, app: 0.14, web: 0.13, desk: 0.28}
    affinity:
      - {tag: views_cancel_30d, weight: 0.6, center: 1, scale: 1}
      - {tag: churn_risk, weight: 0.4, center: 0.4, scale: 0.2}
      - {tag: care_calls_30d, weight: 0.2, center: 2, scale: 1}
      - {tag: preferred_channel, equals: desk, weight: 0.3}
    rules:
      eligible: "!has(t.port_out_requested_at)"
      applicable: "t.views_cancel_30d >= 1 && t.tenure_months >= 1"
    channels: [app, web, desk]
    content:
      app: {title: "Talk to us first", body: "Thinking of leaving? Ring back in ten minutes, no queue."}
      web: {title: "Talk to us first", body: "Thinking of leaving? Ring back in ten minutes, no queue."}
      desk: {script: "I see you looked at how to cancel. What went wrong? I have ten minutes and a free hand for you, after {{ t.tenure_months }} months with us."}
