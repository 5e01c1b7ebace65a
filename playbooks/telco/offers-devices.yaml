# Devices: phones by price class, tablets, watches, things for the home, accessories and trade-in.
#
# `price` is the full price; scripts speak of the instalment. A phone on instalments costs us cash in the first year (we
# pay the maker at once), so cash_flow is instalments of twelve months less the purchase price and often negative: when
# the active KPI is cash_flow these offers drop out with `no_value`, as intended. clv includes the margin and the two
# years the customer stays.
offers:

  # Phones above EUR 800: a year of tenure is required, because we carry the risk of two years of instalments.
  - id: phone-iphone-17-pro
    title: "iPhone 17 Pro, 256 GB"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 1299
    order: send-device
    lasts: forever
    value: {clv: "170", cash_flow: "49.9 * 12 - 1120", gross_adds: "0"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006, push: 0.01}
    affinity:
      - {tag: device_brand, equals: apple, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
      - {tag: contract_term, equals: two_year, weight: 0.5}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-iphone-17-pro') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "iPhone 17 Pro, 256 GB", body: "From 49.90 a month, old phone taken in for up to 450."}
      web: {title: "iPhone 17 Pro, 256 GB", body: "From 49.90 a month, old phone taken in for up to 450."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the iPhone 17 Pro is yours for EUR 49.90 a month over 24 months, without a deposit."}
      email: {subject: "iPhone 17 Pro, 256 GB", body: "From 49.90 a month, old phone taken in for up to 450. Order it in the app."}
      push: {title: "iPhone 17 Pro", text: "From 49.90 a month, old phone taken in for up to 450."}

  - id: phone-iphone-17
    title: "iPhone 17, 256 GB"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 949
    order: send-device
    lasts: forever
    value: {clv: "140", cash_flow: "36.9 * 12 - 820", gross_adds: "0"}
    prior: {default: 0.018, app: 0.018, web: 0.016, desk: 0.036, email: 0.009, push: 0.014}
    affinity:
      - {tag: device_brand, equals: apple, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
      - {tag: contract_term, equals: two_year, weight: 0.5}
      - {tag: contract_term, equals: one_year, weight: 0.3}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-iphone-17') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "iPhone 17, 256 GB", body: "From 36.90 a month with any tariff from 20."}
      web: {title: "iPhone 17, 256 GB", body: "From 36.90 a month with any tariff from 20."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the iPhone 17 is yours for EUR 36.90 a month over 24 months, without a deposit."}
      email: {subject: "iPhone 17, 256 GB", body: "From 36.90 a month with any tariff from 20. Order it in the app."}
      push: {title: "iPhone 17", text: "From 36.90 a month with any tariff from 20."}

  - id: phone-iphone-air
    title: "iPhone Air, 256 GB"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 1199
    order: send-device
    lasts: forever
    value: {clv: "150", cash_flow: "45.9 * 12 - 1030", gross_adds: "0"}
    prior: {default: 0.007, app: 0.007, web: 0.006, desk: 0.014, email: 0.004, push: 0.006}
    affinity:
      - {tag: device_brand, equals: apple, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: age, weight: -0.2, center: 35, scale: 12}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-iphone-air') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "iPhone Air, 256 GB", body: "The thin one: from 45.90 a month."}
      web: {title: "iPhone Air, 256 GB", body: "The thin one: from 45.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the iPhone Air is yours for EUR 45.90 a month over 24 months, without a deposit."}
      email: {subject: "iPhone Air, 256 GB", body: "The thin one: from 45.90 a month. Order it in the app."}
      push: {title: "iPhone Air", text: "The thin one: from 45.90 a month."}

  - id: phone-galaxy-s26-ultra
    title: "Galaxy S26 Ultra, 512 GB"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 1449
    order: send-device
    lasts: forever
    value: {clv: "175", cash_flow: "52.9 * 12 - 1230", gross_adds: "0"}
    prior: {default: 0.009, app: 0.009, web: 0.008, desk: 0.018, email: 0.004, push: 0.007}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
      - {tag: contract_term, equals: two_year, weight: 0.5}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-galaxy-s26-ultra') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Galaxy S26 Ultra, 512 GB", body: "From 52.90 a month, watch included until stocks end."}
      web: {title: "Galaxy S26 Ultra, 512 GB", body: "From 52.90 a month, watch included until stocks end."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Galaxy S26 Ultra is yours for EUR 52.90 a month over 24 months, without a deposit."}
      email: {subject: "Galaxy S26 Ultra, 512 GB", body: "From 52.90 a month, watch included until stocks end. Order it in the app."}
      push: {title: "Galaxy S26 Ultra", text: "From 52.90 a month, watch included until stocks end."}

  - id: phone-galaxy-s26
    title: "Galaxy S26, 256 GB"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 949
    order: send-device
    lasts: forever
    value: {clv: "140", cash_flow: "35.9 * 12 - 800", gross_adds: "0"}
    prior: {default: 0.016, app: 0.016, web: 0.014, desk: 0.032, email: 0.008, push: 0.013}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
      - {tag: contract_term, equals: two_year, weight: 0.5}
      - {tag: contract_term, equals: one_year, weight: 0.3}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-galaxy-s26') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Galaxy S26, 256 GB", body: "From 35.90 a month, seven years of updates."}
      web: {title: "Galaxy S26, 256 GB", body: "From 35.90 a month, seven years of updates."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Galaxy S26 is yours for EUR 35.90 a month over 24 months, without a deposit."}
      email: {subject: "Galaxy S26, 256 GB", body: "From 35.90 a month, seven years of updates. Order it in the app."}
      push: {title: "Galaxy S26", text: "From 35.90 a month, seven years of updates."}

  - id: phone-galaxy-fold
    title: "Galaxy Z Fold7"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 1899
    order: send-device
    lasts: forever
    value: {clv: "190", cash_flow: "69.9 * 12 - 1620", gross_adds: "0"}
    prior: {default: 0.003, app: 0.003, web: 0.003, desk: 0.006, email: 0.002, push: 0.002}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: monthly_charges, weight: 0.5, center: 95, scale: 15}
      - {tag: price_sensitivity, weight: -0.5, center: 0.4, scale: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-galaxy-fold') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Galaxy Z Fold7", body: "Phone and tablet in one: from 69.90 a month."}
      web: {title: "Galaxy Z Fold7", body: "Phone and tablet in one: from 69.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Galaxy Z Fold7 is yours for EUR 69.90 a month over 24 months, without a deposit."}
      email: {subject: "Galaxy Z Fold7", body: "Phone and tablet in one: from 69.90 a month. Order it in the app."}
      push: {title: "Galaxy Z Fold7", text: "Phone and tablet in one: from 69.90 a month."}

  - id: phone-galaxy-flip
    title: "Galaxy Z Flip7"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 1149
    order: send-device
    lasts: forever
    value: {clv: "145", cash_flow: "42.9 * 12 - 980", gross_adds: "0"}
    prior: {default: 0.007, app: 0.007, web: 0.006, desk: 0.014, email: 0.004, push: 0.006}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: age, weight: -0.2, center: 35, scale: 12}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-galaxy-flip') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Galaxy Z Flip7", body: "Folds into every pocket: from 42.90 a month."}
      web: {title: "Galaxy Z Flip7", body: "Folds into every pocket: from 42.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Galaxy Z Flip7 is yours for EUR 42.90 a month over 24 months, without a deposit."}
      email: {subject: "Galaxy Z Flip7", body: "Folds into every pocket: from 42.90 a month. Order it in the app."}
      push: {title: "Galaxy Z Flip7", text: "Folds into every pocket: from 42.90 a month."}

  - id: phone-pixel-10-pro
    title: "Pixel 10 Pro, 256 GB"
    owner: own
    family: phone-premium
    group: devices
    kind: offer
    purpose: marketing
    price: 1099
    order: send-device
    lasts: forever
    value: {clv: "150", cash_flow: "41.9 * 12 - 930", gross_adds: "0"}
    prior: {default: 0.008, app: 0.008, web: 0.007, desk: 0.016, email: 0.004, push: 0.006}
    affinity:
      - {tag: device_brand, equals: google, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: device_os, equals: android, weight: 0.3}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('phone-pixel-10-pro') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Pixel 10 Pro, 256 GB", body: "From 41.90 a month, the best camera in our test."}
      web: {title: "Pixel 10 Pro, 256 GB", body: "From 41.90 a month, the best camera in our test."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Pixel 10 Pro is yours for EUR 41.90 a month over 24 months, without a deposit."}
      email: {subject: "Pixel 10 Pro, 256 GB", body: "From 41.90 a month, the best camera in our test. Order it in the app."}
      push: {title: "Pixel 10 Pro", text: "From 41.90 a month, the best camera in our test."}

  # Phones from EUR 350 to 800
  - id: phone-iphone-17e
    title: "iPhone 17e, 128 GB"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 699
    order: send-device
    lasts: forever
    value: {clv: "110", cash_flow: "26.9 * 12 - 610", gross_adds: "0"}
    prior: {default: 0.016, app: 0.016, web: 0.014, desk: 0.032, email: 0.008, push: 0.013}
    affinity:
      - {tag: device_brand, equals: apple, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: price_sensitivity, weight: 0.2, center: 0.5, scale: 0.2}
      - {tag: contract_term, equals: one_year, weight: 0.3}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-iphone-17e') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "iPhone 17e, 128 GB", body: "The affordable iPhone: from 26.90 a month."}
      web: {title: "iPhone 17e, 128 GB", body: "The affordable iPhone: from 26.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the iPhone 17e is yours for EUR 26.90 a month over 24 months, without a deposit."}
      email: {subject: "iPhone 17e, 128 GB", body: "The affordable iPhone: from 26.90 a month. Order it in the app."}
      push: {title: "iPhone 17e", text: "The affordable iPhone: from 26.90 a month."}

  - id: phone-iphone-16-renewed
    title: "iPhone 16, renewed"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 579
    order: send-device
    lasts: forever
    value: {clv: "120", cash_flow: "22.9 * 12 - 440", gross_adds: "0"}
    prior: {default: 0.014, app: 0.014, web: 0.013, desk: 0.028, email: 0.007, push: 0.011}
    affinity:
      - {tag: device_brand, equals: apple, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: price_sensitivity, weight: 0.4, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-iphone-16-renewed') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "iPhone 16, renewed", body: "Checked, new battery, two years of guarantee: from 22.90 a month."}
      web: {title: "iPhone 16, renewed", body: "Checked, new battery, two years of guarantee: from 22.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the iPhone 16 is yours for EUR 22.90 a month over 24 months, without a deposit."}
      email: {subject: "iPhone 16, renewed", body: "Checked, new battery, two years of guarantee: from 22.90 a month. Order it in the app."}
      push: {title: "iPhone 16", text: "Checked, new battery, two years of guarantee: from 22.90 a month."}

  - id: phone-galaxy-s26-fe
    title: "Galaxy S26 FE"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 649
    order: send-device
    lasts: forever
    value: {clv: "108", cash_flow: "24.9 * 12 - 540", gross_adds: "0"}
    prior: {default: 0.014, app: 0.014, web: 0.013, desk: 0.028, email: 0.007, push: 0.011}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
      - {tag: contract_term, equals: one_year, weight: 0.3}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-galaxy-s26-fe') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Galaxy S26 FE", body: "Flagship camera, half the price: from 24.90 a month."}
      web: {title: "Galaxy S26 FE", body: "Flagship camera, half the price: from 24.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Galaxy S26 FE is yours for EUR 24.90 a month over 24 months, without a deposit."}
      email: {subject: "Galaxy S26 FE", body: "Flagship camera, half the price: from 24.90 a month. Order it in the app."}
      push: {title: "Galaxy S26 FE", text: "Flagship camera, half the price: from 24.90 a month."}

  - id: phone-galaxy-a56
    title: "Galaxy A56 5G"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 449
    order: send-device
    lasts: forever
    value: {clv: "95", cash_flow: "17.9 * 12 - 370", gross_adds: "0"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, email: 0.01, push: 0.016}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: device_5g, equals: false, weight: 0.5}
      - {tag: age, weight: 0.1, center: 45, scale: 15}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-galaxy-a56') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Galaxy A56 5G", body: "Six years of updates: from 17.90 a month."}
      web: {title: "Galaxy A56 5G", body: "Six years of updates: from 17.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Galaxy A56 5G is yours for EUR 17.90 a month over 24 months, without a deposit."}
      email: {subject: "Galaxy A56 5G", body: "Six years of updates: from 17.90 a month. Order it in the app."}
      push: {title: "Galaxy A56 5G", text: "Six years of updates: from 17.90 a month."}

  - id: phone-pixel-10a
    title: "Pixel 10a"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 499
    order: send-device
    lasts: forever
    value: {clv: "98", cash_flow: "19.9 * 12 - 410", gross_adds: "0"}
    prior: {default: 0.011, app: 0.011, web: 0.01, desk: 0.022, email: 0.005, push: 0.009}
    affinity:
      - {tag: device_brand, equals: google, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: device_os, equals: android, weight: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-pixel-10a') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Pixel 10a", body: "Clean Android with a great camera: from 19.90 a month."}
      web: {title: "Pixel 10a", body: "Clean Android with a great camera: from 19.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Pixel 10a is yours for EUR 19.90 a month over 24 months, without a deposit."}
      email: {subject: "Pixel 10a", body: "Clean Android with a great camera: from 19.90 a month. Order it in the app."}
      push: {title: "Pixel 10a", text: "Clean Android with a great camera: from 19.90 a month."}

  - id: phone-xiaomi-15t
    title: "Xiaomi 15T"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 549
    order: send-device
    lasts: forever
    value: {clv: "96", cash_flow: "21.9 * 12 - 450", gross_adds: "0"}
    prior: {default: 0.009, app: 0.009, web: 0.008, desk: 0.018, email: 0.004, push: 0.007}
    affinity:
      - {tag: device_brand, equals: xiaomi, weight: 0.9}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: gaming_mb_30d, weight: 0.3, center: 1500, scale: 1500}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-xiaomi-15t') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Xiaomi 15T", body: "Charged in half an hour: from 21.90 a month."}
      web: {title: "Xiaomi 15T", body: "Charged in half an hour: from 21.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Xiaomi 15T is yours for EUR 21.90 a month over 24 months, without a deposit."}
      email: {subject: "Xiaomi 15T", body: "Charged in half an hour: from 21.90 a month. Order it in the app."}
      push: {title: "Xiaomi 15T", text: "Charged in half an hour: from 21.90 a month."}

  - id: phone-nothing-4a
    title: "Nothing Phone (4a)"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 399
    order: send-device
    lasts: forever
    value: {clv: "85", cash_flow: "16.9 * 12 - 330", gross_adds: "0"}
    prior: {default: 0.006, app: 0.006, web: 0.005, desk: 0.012, email: 0.003, push: 0.005}
    affinity:
      - {tag: age, weight: -0.4, center: 30, scale: 10}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-nothing-4a') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Nothing Phone (4a)", body: "The one with the lights: from 16.90 a month."}
      web: {title: "Nothing Phone (4a)", body: "The one with the lights: from 16.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Nothing Phone (4a) is yours for EUR 16.90 a month over 24 months, without a deposit."}
      email: {subject: "Nothing Phone (4a)", body: "The one with the lights: from 16.90 a month. Order it in the app."}
      push: {title: "Nothing Phone (4a)", text: "The one with the lights: from 16.90 a month."}

  - id: phone-fairphone-6
    title: "Fairphone 6"
    owner: own
    family: phone-mid
    group: devices
    kind: offer
    purpose: marketing
    price: 599
    order: send-device
    lasts: forever
    value: {clv: "125", cash_flow: "23.9 * 12 - 500", gross_adds: "0"}
    prior: {default: 0.007, app: 0.007, web: 0.006, desk: 0.014, email: 0.004, push: 0.006}
    affinity:
      - {tag: device_age_months, weight: 0.5, center: 40, scale: 10}
      - {tag: device_changes_730d, weight: -0.5, center: 1, scale: 1}
      - {tag: age, weight: -0.1, center: 40, scale: 15}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('phone-fairphone-6') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Fairphone 6", body: "Repair it yourself, updates until 2033: from 23.90 a month."}
      web: {title: "Fairphone 6", body: "Repair it yourself, updates until 2033: from 23.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Fairphone 6 is yours for EUR 23.90 a month over 24 months, without a deposit."}
      email: {subject: "Fairphone 6", body: "Repair it yourself, updates until 2033: from 23.90 a month. Order it in the app."}
      push: {title: "Fairphone 6", text: "Repair it yourself, updates until 2033: from 23.90 a month."}

  # Phones up to EUR 350
  - id: phone-galaxy-a17
    title: "Galaxy A17 5G"
    owner: own
    family: phone-entry
    group: devices
    kind: offer
    purpose: marketing
    price: 229
    order: send-device
    lasts: forever
    value: {clv: "62", cash_flow: "8.9 * 12 - 180", gross_adds: "0"}
    prior: {default: 0.025, app: 0.025, web: 0.023, desk: 0.05, email: 0.013, push: 0.02}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: device_5g, equals: false, weight: 0.5}
      - {tag: monthly_charges, weight: -0.3, center: 50, scale: 20}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 3"
      applicable: "!owns('phone-galaxy-a17') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Galaxy A17 5G", body: "5G for 8.90 a month, no deposit."}
      web: {title: "Galaxy A17 5G", body: "5G for 8.90 a month, no deposit."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Galaxy A17 5G is yours for EUR 8.90 a month over 24 months, without a deposit."}
      email: {subject: "Galaxy A17 5G", body: "5G for 8.90 a month, no deposit. Order it in the app."}
      push: {title: "Galaxy A17 5G", text: "5G for 8.90 a month, no deposit."}

  - id: phone-redmi-15
    title: "Redmi 15"
    owner: own
    family: phone-entry
    group: devices
    kind: offer
    purpose: marketing
    price: 179
    order: send-device
    lasts: forever
    value: {clv: "55", cash_flow: "6.9 * 12 - 140", gross_adds: "0"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, email: 0.01, push: 0.016}
    affinity:
      - {tag: device_brand, equals: xiaomi, weight: 0.8}
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: monthly_charges, weight: -0.3, center: 45, scale: 20}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 3"
      applicable: "!owns('phone-redmi-15') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Redmi 15", body: "Battery for two days: 6.90 a month."}
      web: {title: "Redmi 15", body: "Battery for two days: 6.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Redmi 15 is yours for EUR 6.90 a month over 24 months, without a deposit."}
      email: {subject: "Redmi 15", body: "Battery for two days: 6.90 a month. Order it in the app."}
      push: {title: "Redmi 15", text: "Battery for two days: 6.90 a month."}

  - id: phone-moto-g86
    title: "Moto G86"
    owner: own
    family: phone-entry
    group: devices
    kind: offer
    purpose: marketing
    price: 279
    order: send-device
    lasts: forever
    value: {clv: "64", cash_flow: "10.9 * 12 - 225", gross_adds: "0"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006, push: 0.01}
    affinity:
      - {tag: device_age_months, weight: 0.5, center: 28, scale: 8}
      - {tag: device_os, equals: android, weight: 0.2}
      - {tag: price_sensitivity, weight: 0.3, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 3"
      applicable: "!owns('phone-moto-g86') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Moto G86", body: "256 GB and a bright screen: 10.90 a month."}
      web: {title: "Moto G86", body: "256 GB and a bright screen: 10.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the Moto G86 is yours for EUR 10.90 a month over 24 months, without a deposit."}
      email: {subject: "Moto G86", body: "256 GB and a bright screen: 10.90 a month. Order it in the app."}
      push: {title: "Moto G86", text: "256 GB and a bright screen: 10.90 a month."}

  - id: phone-hmd-kids
    title: "HMD Fusion Kids"
    owner: own
    family: phone-entry
    group: devices
    kind: offer
    purpose: marketing
    price: 249
    order: send-device
    lasts: forever
    value: {clv: "70", cash_flow: "9.9 * 12 - 200", gross_adds: "0"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006, push: 0.01}
    affinity:
      - {tag: dependents, equals: true, weight: 1.0}
      - {tag: partner, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 3"
      applicable: "!owns('phone-hmd-kids') && (!has(t.device_age_months) || t.device_age_months >= 18)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "HMD Fusion Kids", body: "A first phone parents can trust: 9.90 a month."}
      web: {title: "HMD Fusion Kids", body: "A first phone parents can trust: 9.90 a month."}
      desk: {script: "You have been with us for {{ t.tenure_months }} months, so the HMD Fusion Kids is yours for EUR 9.90 a month over 24 months, without a deposit."}
      email: {subject: "HMD Fusion Kids", body: "A first phone parents can trust: 9.90 a month. Order it in the app."}
      push: {title: "HMD Fusion Kids", text: "A first phone parents can trust: 9.90 a month."}

  - id: phone-doro-senior
    title: "Doro with big keys"
    owner: own
    family: phone-entry
    group: devices
    kind: offer
    purpose: marketing
    price: 119
    order: send-device
    lasts: forever
    value: {clv: "60", cash_flow: "4.9 * 12 - 88", gross_adds: "0"}
    prior: {default: 0.03, web: 0.027, desk: 0.06, email: 0.015, ivr: 0.013}
    affinity:
      - {tag: senior, equals: true, weight: 0.8}
      - {tag: age, weight: 0.4, center: 72, scale: 6}
      - {tag: partner, equals: false, weight: 0.2}
      - {tag: device_age_months, weight: 0.3, center: 40, scale: 12}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && t.senior"
      applicable: "!owns('phone-doro-senior')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [web, desk, email, ivr]
    content:
      web: {title: "Doro with big keys", body: "Big keys, loud ring, emergency button: 119 or 4.90 a month."}
      desk: {script: "The Doro is loud, simple and has an emergency button. EUR 4.90 a month, set up for you in the shop."}
      email: {subject: "Doro with big keys", body: "Big keys, loud ring, emergency button: 119 or 4.90 a month. Book it in the app."}
      ivr: {prompt: "Big keys, loud ring, emergency button: 119 or 4.90 a month. Press 1 to hear more."}

  - id: phone-xmas-a17
    title: "Galaxy A17 for prepaid, Christmas price"
    owner: own
    family: phone-entry
    group: devices
    kind: offer
    purpose: marketing
    campaign: xmas
    valid: {from: 2026-12-20, to: 2026-12-28}
    price: 149
    order: send-device
    value: {clv: "28", cash_flow: "12", gross_adds: "0"}
    prior: {default: 0.015, sms: 0.01, app: 0.015, desk: 0.03, push: 0.012}
    affinity:
      - {tag: device_5g, equals: false, weight: 0.6}
      - {tag: device_age_months, weight: 0.5, center: 30, scale: 10}
      - {tag: balance, weight: 0.3, center: 30, scale: 20}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "(!has(t.device_age_months) || t.device_age_months >= 12)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, desk, push]
    content:
      sms: {text: "Galaxy A17 for prepaid: Galaxy A17 5G with 25 GB start balance: 149. Book it in the app."}
      app: {title: "Galaxy A17 for prepaid, Christmas price", body: "Galaxy A17 5G with 25 GB start balance: 149."}
      desk: {script: "The Galaxy A17 costs EUR 149 this week, with 25 GB on your prepaid card."}
      push: {title: "Galaxy A17 for prepaid", text: "Galaxy A17 5G with 25 GB start balance: 149."}

  # Tablets, laptops and watches
  - id: tablet-ipad-11
    title: "iPad 11 inch with SIM"
    owner: own
    family: tablet
    group: devices
    kind: offer
    purpose: marketing
    price: 529
    order: send-device
    lasts: forever
    value: {clv: "125", cash_flow: "21.9 * 12 - 440", gross_adds: "1"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006}
    affinity:
      - {tag: device_brand, equals: apple, weight: 0.9}
      - {tag: streaming_movies, equals: true, weight: 0.3}
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
      - {tag: contract_term, equals: two_year, weight: 0.5}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6 && t.monthly_charges >= 40"
      applicable: "!owns('tablet-ipad-11')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "iPad 11 inch with SIM", body: "From 21.90 a month with 10 GB of its own."}
      web: {title: "iPad 11 inch with SIM", body: "From 21.90 a month with 10 GB of its own."}
      desk: {script: "The iPad has 10 GB of its own for EUR 21.90 a month. Together with your EUR {{ t.monthly_charges }} it stays on one bill."}
      email: {subject: "iPad 11 inch with SIM", body: "From 21.90 a month with 10 GB of its own. Book it in the app."}

  - id: tablet-galaxy-s10
    title: "Galaxy Tab S10 FE with SIM"
    owner: own
    family: tablet
    group: devices
    kind: offer
    purpose: marketing
    price: 479
    order: send-device
    lasts: forever
    value: {clv: "115", cash_flow: "19.9 * 12 - 400", gross_adds: "1"}
    prior: {default: 0.01, app: 0.01, web: 0.009, desk: 0.02, email: 0.005}
    affinity:
      - {tag: device_brand, equals: samsung, weight: 0.8}
      - {tag: streaming_tv, equals: true, weight: 0.3}
      - {tag: dependents, equals: true, weight: 0.2}
      - {tag: contract_term, equals: two_year, weight: 0.5}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6"
      applicable: "!owns('tablet-galaxy-s10')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Galaxy Tab S10 FE with SIM", body: "With pen and 10 GB for 19.90 a month."}
      web: {title: "Galaxy Tab S10 FE with SIM", body: "With pen and 10 GB for 19.90 a month."}
      desk: {script: "The Galaxy Tab comes with pen and 10 GB for EUR 19.90 a month. You have been with us for {{ t.tenure_months }} months: no deposit."}
      email: {subject: "Galaxy Tab S10 FE with SIM", body: "With pen and 10 GB for 19.90 a month. Book it in the app."}

  - id: tablet-kids
    title: "Tablet for kids"
    owner: own
    family: tablet
    group: devices
    kind: offer
    purpose: marketing
    price: 199
    order: send-device
    lasts: forever
    value: {clv: "60", cash_flow: "8.9 * 12 - 155", gross_adds: "0"}
    prior: {default: 0.025, app: 0.025, web: 0.023, desk: 0.05, email: 0.013}
    affinity:
      - {tag: dependents, equals: true, weight: 0.9}
      - {tag: household_size, weight: 0.3, center: 3, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && t.tenure_months >= 3"
      applicable: "t.dependents && !owns('tablet-kids')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Tablet for kids", body: "With rubber cover and timer: 8.90 a month."}
      web: {title: "Tablet for kids", body: "With rubber cover and timer: 8.90 a month."}
      desk: {script: "The kids tablet bounces, and has a timer. EUR 8.90 a month for customers of {{ t.tenure_months }} months."}
      email: {subject: "Tablet for kids", body: "With rubber cover and timer: 8.90 a month. Book it in the app."}

  - id: laptop-5g
    title: "Laptop with 5G"
    owner: own
    family: tablet
    group: devices
    kind: offer
    purpose: marketing
    price: 899
    order: send-device
    lasts: forever
    value: {clv: "160", cash_flow: "39.9 * 12 - 770", gross_adds: "1"}
    prior: {default: 0.005, app: 0.005, web: 0.005, desk: 0.01, email: 0.003}
    affinity:
      - {tag: tethering_mb_30d, weight: 0.6, center: 3000, scale: 2500}
      - {tag: student, equals: true, weight: 0.4}
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 12"
      applicable: "!owns('laptop-5g')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Laptop with 5G", body: "14 inch, 5G and 30 GB for 39.90 a month."}
      web: {title: "Laptop with 5G", body: "14 inch, 5G and 30 GB for 39.90 a month."}
      desk: {script: "The laptop is online everywhere: 30 GB for EUR 39.90 a month, without deposit after {{ t.tenure_months }} months with us."}
      email: {subject: "Laptop with 5G", body: "14 inch, 5G and 30 GB for 39.90 a month. Book it in the app."}

  - id: watch-apple
    title: "Apple Watch Series 11 with eSIM"
    owner: own
    family: wearable
    group: devices
    kind: offer
    purpose: marketing
    price: 529
    order: send-device
    lasts: forever
    value: {clv: "110", cash_flow: "18.9 * 12 - 430", gross_adds: "1"}
    prior: {default: 0.025, app: 0.025, web: 0.023, desk: 0.05, push: 0.02}
    affinity:
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
      - {tag: device_age_months, weight: -0.2, center: 12, scale: 8}
      - {tag: app_user, equals: true, weight: 0.2}
      - {tag: age, weight: -0.1, center: 40, scale: 12}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6 && t.device_brand == 'apple'"
      applicable: "!owns('watch-apple')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, push]
    content:
      app: {title: "Apple Watch Series 11 with eSIM", body: "Calls without the phone: from 18.90 a month."}
      web: {title: "Apple Watch Series 11 with eSIM", body: "Calls without the phone: from 18.90 a month."}
      desk: {script: "The watch calls without the phone over MultiSIM, EUR 18.90 a month. It fits your {{ t.device_brand }}."}
      push: {title: "Apple Watch Series 11 with eSIM", text: "Calls without the phone: from 18.90 a month."}

  - id: watch-galaxy
    title: "Galaxy Watch8 LTE"
    owner: own
    family: wearable
    group: devices
    kind: offer
    purpose: marketing
    price: 379
    order: send-device
    lasts: forever
    value: {clv: "90", cash_flow: "13.9 * 12 - 310", gross_adds: "1"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, push: 0.016}
    affinity:
      - {tag: monthly_charges, weight: 0.4, center: 80, scale: 20}
      - {tag: device_age_months, weight: -0.2, center: 12, scale: 8}
      - {tag: age, weight: -0.1, center: 40, scale: 12}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b']) && t.tenure_months >= 6 && t.device_brand == 'samsung'"
      applicable: "!owns('watch-galaxy')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, push]
    content:
      app: {title: "Galaxy Watch8 LTE", body: "Sleep, heart and calls: from 13.90 a month."}
      web: {title: "Galaxy Watch8 LTE", body: "Sleep, heart and calls: from 13.90 a month."}
      desk: {script: "The Galaxy Watch8 calls without the phone, EUR 13.90 a month. It fits your {{ t.device_brand }}."}
      push: {title: "Galaxy Watch8 LTE", text: "Sleep, heart and calls: from 13.90 a month."}

  - id: watch-kids
    title: "Watch for kids"
    owner: own
    family: wearable
    group: devices
    kind: offer
    purpose: marketing
    price: 1
    order: send-device
    lasts: forever
    value: {clv: "95", cash_flow: "7.9 * 12 - 85", gross_adds: "1"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, push: 0.016}
    affinity:
      - {tag: dependents, equals: true, weight: 0.9}
      - {tag: partner, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.contract) || t.contract != 'prepaid') && t.tenure_months >= 3"
      applicable: "t.dependents && !owns('watch-kids')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, push]
    content:
      app: {title: "Watch for kids", body: "Call and find the child, no internet: 7.90 a month."}
      web: {title: "Watch for kids", body: "Call and find the child, no internet: 7.90 a month."}
      desk: {script: "The kids watch calls five numbers and shows where the child is. EUR 7.90 a month, after {{ t.tenure_months }} months with us the watch costs 1 euro."}
      push: {title: "Watch for kids", text: "Call and find the child, no internet: 7.90 a month."}

  # For the home
  - id: router-wifi7
    title: "Wi-Fi 7 router"
    owner: own
    family: home-device
    group: devices
    kind: offer
    purpose: marketing
    price: 199
    order: send-device
    lasts: forever
    value: {clv: "60", cash_flow: "5.9 * 12 - 140", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015}
    affinity:
      - {tag: internet_service, equals: fiber, weight: 0.5}
      - {tag: gaming_mb_30d, weight: 0.2, center: 1500, scale: 1500}
      - {tag: streaming_movies, equals: true, weight: 0.2}
      - {tag: tenure_months, weight: 0.3, center: 36, scale: 18}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !owns('router-wifi7')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Wi-Fi 7 router", body: "Our fastest router: 5.90 a month or 199."}
      web: {title: "Wi-Fi 7 router", body: "Our fastest router: 5.90 a month or 199."}
      desk: {script: "The Wi-Fi 7 router makes the most of {{ t.internet_service }}. EUR 5.90 a month, swapped for the next one after two years."}
      email: {subject: "Wi-Fi 7 router", body: "Our fastest router: 5.90 a month or 199. Book it in the app."}

  - id: mesh-repeater
    title: "Mesh repeater"
    owner: own
    family: home-device
    group: devices
    kind: offer
    purpose: marketing
    price: 69
    order: send-device
    lasts: forever
    value: {clv: "22", cash_flow: "20", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015}
    affinity:
      - {tag: household_size, weight: 0.3, center: 3, scale: 1}
      - {tag: dependents, equals: true, weight: 0.2}
      - {tag: complaints_90d, weight: 0.2, center: 1, scale: 1}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !owns('mesh-repeater') && !owns('home-wifi-plus')"
    channels: [app, web, desk, email]
    content:
      app: {title: "Mesh repeater", body: "Reach the attic: 69 once."}
      web: {title: "Mesh repeater", body: "Reach the attic: 69 once."}
      desk: {script: "One repeater closes the gap in most homes with {{ t.internet_service }}. EUR 69, return it within 30 days if it does not help."}
      email: {subject: "Mesh repeater", body: "Reach the attic: 69 once. Book it in the app."}

  - id: tv-box
    title: "TV box"
    owner: own
    family: home-device
    group: devices
    kind: offer
    purpose: marketing
    price: 89
    order: send-device
    lasts: forever
    value: {clv: "48", cash_flow: "3.9 * 12 - 60", gross_adds: "0"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, email: 0.018}
    affinity:
      - {tag: streaming_tv, equals: true, weight: 0.4}
      - {tag: streaming_movies, equals: true, weight: 0.3}
      - {tag: senior, equals: true, weight: -0.2}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && (t.streaming_tv || t.streaming_movies) && !owns('tv-box')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "TV box", body: "All services on one remote: 3.90 a month."}
      web: {title: "TV box", body: "All services on one remote: 3.90 a month."}
      desk: {script: "The box puts your channels and films on one remote, EUR 3.90 a month on your {{ t.internet_service }} line."}
      email: {subject: "TV box", body: "All services on one remote: 3.90 a month. Book it in the app."}

  - id: smart-camera
    title: "Door camera"
    owner: own
    family: home-device
    group: devices
    kind: offer
    purpose: marketing
    price: 129
    order: send-device
    lasts: forever
    value: {clv: "42", cash_flow: "30", gross_adds: "0"}
    prior: {default: 0.015, app: 0.015, web: 0.013, desk: 0.03, email: 0.007}
    affinity:
      - {tag: online_security, equals: true, weight: 0.4}
      - {tag: online_backup, equals: true, weight: 0.3}
      - {tag: partner, equals: true, weight: 0.1}
      - {tag: tenure_months, weight: 0.2, center: 30, scale: 20}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.internet_service in ['dsl', 'fiber'] && !owns('smart-camera')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Door camera", body: "See who rings: 129 with 30 days of recording."}
      web: {title: "Door camera", body: "See who rings: 129 with 30 days of recording."}
      desk: {script: "The door camera stores 30 days of recording. EUR 129, with your backup already included in the price."}
      email: {subject: "Door camera", body: "See who rings: 129 with 30 days of recording. Book it in the app."}

  - id: smart-heating
    title: "Smart thermostats, set of 3"
    owner: own
    family: home-device
    group: devices
    kind: offer
    purpose: marketing
    valid: {from: 2026-09-01, to: 2027-04-01}
    price: 179
    order: send-device
    lasts: forever
    value: {clv: "45", cash_flow: "35", gross_adds: "0"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006}
    affinity:
      - {tag: price_sensitivity, weight: 0.2, center: 0.5, scale: 0.2}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: tenure_months, weight: 0.3, center: 36, scale: 18}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.internet_service in ['dsl', 'fiber'] && !owns('smart-heating')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Smart thermostats, set of 3", body: "Save up to a fifth on heating: 179."}
      web: {title: "Smart thermostats, set of 3", body: "Save up to a fifth on heating: 179."}
      desk: {script: "Three thermostats cost EUR 179 and usually earn that back in two winters. They run on your {{ t.internet_service }} line."}
      email: {subject: "Smart thermostats, set of 3", body: "Save up to a fifth on heating: 179. Book it in the app."}

  # Accessories and trade-in
  # No tag rule: everybody is eligible, even without consent to profiling.
  - id: acc-charger
    title: "Fast charger, 65 W"
    owner: own
    family: accessory
    group: devices
    kind: offer
    purpose: marketing
    price: 34.9
    order: send-device
    lasts: forever
    value: {clv: "12", cash_flow: "12", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, push: 0.024}
    affinity:
      - {tag: device_age_months, weight: -0.3, center: 4, scale: 4}
      - {tag: device_os, equals: ios, weight: 0.2}
    rules:
      applicable: "!owns('acc-charger')"
    channels: [app, web, desk, push]
    content:
      app: {title: "Fast charger, 65 W", body: "Phone and laptop from one plug: 34.90."}
      web: {title: "Fast charger, 65 W", body: "Phone and laptop from one plug: 34.90."}
      desk: {script: "The 65 W charger does phone and laptop, EUR 34.90."}
      push: {title: "Fast charger", text: "Phone and laptop from one plug: 34.90."}

  # No tag rule, see acc-charger.
  - id: acc-case
    title: "Case and glass"
    owner: own
    family: accessory
    group: devices
    kind: offer
    purpose: marketing
    price: 29.9
    order: send-device
    value: {clv: "13", cash_flow: "13", gross_adds: "0"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, push: 0.028}
    affinity:
      - {tag: device_age_months, weight: -0.6, center: 3, scale: 3}
      - {tag: shop_visits_90d, weight: 0.3, center: 1, scale: 1}
    channels: [app, web, desk, push]
    content:
      app: {title: "Case and glass", body: "Case and screen glass for 29.90, fitted in the shop."}
      web: {title: "Case and glass", body: "Case and screen glass for 29.90, fitted in the shop."}
      desk: {script: "Case and glass cost EUR 29.90 together. We fit the glass while you wait."}
      push: {title: "Case and glass", text: "Case and screen glass for 29.90, fitted in the shop."}

  - id: acc-earbuds
    title: "Earbuds with noise cancelling"
    owner: own
    family: accessory
    group: devices
    kind: offer
    purpose: marketing
    price: 89
    order: send-device
    lasts: forever
    value: {clv: "24", cash_flow: "24", gross_adds: "0"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, push: 0.016}
    affinity:
      - {tag: music_mb_30d, weight: 0.5, center: 1500, scale: 1000}
      - {tag: age, weight: -0.2, center: 35, scale: 12}
      - {tag: device_age_months, weight: -0.2, center: 6, scale: 6}
    rules:
      applicable: "!owns('acc-earbuds')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, push]
    content:
      app: {title: "Earbuds with noise cancelling", body: "Quiet on the train: 89."}
      web: {title: "Earbuds with noise cancelling", body: "Quiet on the train: 89."}
      desk: {script: "These earbuds are EUR 89 and can be paid with the bill."}
      push: {title: "Earbuds with noise cancelling", text: "Quiet on the train: 89."}

  - id: acc-powerbank
    title: "Power bank, 10,000 mAh"
    owner: own
    family: accessory
    group: devices
    kind: offer
    purpose: marketing
    price: 24.9
    order: send-device
    lasts: forever
    value: {clv: "9", cash_flow: "9", gross_adds: "0"}
    prior: {default: 0.025, app: 0.025, web: 0.023, desk: 0.05, push: 0.02}
    affinity:
      - {tag: device_age_months, weight: 0.4, center: 30, scale: 10}
      - {tag: roaming_trips_365d, weight: 0.3, center: 2, scale: 2}
      - {tag: gaming_mb_30d, weight: 0.2, center: 1500, scale: 1500}
    rules:
      applicable: "!owns('acc-powerbank')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, push]
    content:
      app: {title: "Power bank, 10,000 mAh", body: "Two more charges on the road: 24.90."}
      web: {title: "Power bank, 10,000 mAh", body: "Two more charges on the road: 24.90."}
      desk: {script: "The power bank gives you two more charges, EUR 24.90."}
      push: {title: "Power bank", text: "Two more charges on the road: 24.90."}

  - id: trade-in
    title: "Money for the old phone"
    owner: own
    family: trade-in
    group: devices
    kind: offer
    purpose: marketing
    price: 0
    order: send-device
    value: {clv: "70", cash_flow: "15", gross_adds: "0"}
    prior: {default: 0.05, app: 0.05, web: 0.045, desk: 0.1, email: 0.025, push: 0.04}
    affinity:
      - {tag: device_age_months, weight: 0.5, center: 26, scale: 8}
      - {tag: device_brand, equals: apple, weight: 0.9}
      - {tag: views_devices_14d, weight: 0.5, center: 2, scale: 2}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.device_age_months >= 12 && has(t.device_brand)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "Money for the old phone", body: "Up to 450 for your old phone, paid in three days."}
      web: {title: "Money for the old phone", body: "Up to 450 for your old phone, paid in three days."}
      desk: {script: "Your {{ t.device_brand }} is {{ t.device_age_months }} months old. I can tell you in a minute what we pay for it."}
      email: {subject: "Money for the old phone", body: "Up to 450 for your old phone, paid in three days. Book it in the app."}
      push: {title: "Money for the old phone", text: "Up to 450 for your old phone, paid in three days."}

  # Earns less than a phone, but customers who would not buy one anyway stay two years longer.
  - id: battery-swap
    title: "New battery instead of a new phone"
    owner: own
    family: trade-in
    group: devices
    kind: offer
    purpose: marketing
    price: 59
    order: send-device
    value: {clv: "35", cash_flow: "24", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015, push: 0.024}
    affinity:
      - {tag: device_age_months, weight: 0.6, center: 32, scale: 8}
      - {tag: price_sensitivity, weight: 0.3, center: 0.5, scale: 0.2}
      - {tag: views_devices_14d, weight: -0.3, center: 2, scale: 2}
    rules:
      applicable: "t.device_age_months >= 24"
    channels: [app, web, desk, email, push]
    content:
      app: {title: "New battery instead of a new phone", body: "Battery replaced in an hour: 59."}
      web: {title: "New battery instead of a new phone", body: "Battery replaced in an hour: 59."}
      desk: {script: "Your phone is {{ t.device_age_months }} months old. A new battery for EUR 59 gives it two more years."}
      email: {subject: "New battery instead of a new phone", body: "Battery replaced in an hour: 59. Book it in the app."}
      push: {title: "New battery instead of a new phone", text: "Battery replaced in an hour: 59."}

  - id: recycle
    title: "Old phones for a good cause"
    owner: own
    family: trade-in
    group: devices
    kind: offer
    purpose: marketing
    price: 0
    order: send-device
    value: {clv: "3", cash_flow: "1", gross_adds: "0"}
    prior: {default: 0.04, app: 0.04, web: 0.036, desk: 0.08}
    affinity:
      - {tag: device_changes_730d, weight: 0.4, center: 1, scale: 1}
      - {tag: age, weight: -0.1, center: 40, scale: 15}
    channels: [app, web, desk]
    content:
      app: {title: "Old phones for a good cause", body: "Bring old phones to the shop, we plant a tree for each."}
      web: {title: "Old phones for a good cause", body: "Bring old phones to the shop, we plant a tree for each."}
      desk: {script: "Old phones in a drawer? Bring them along; we recycle them and plant a tree for each."}
