# Roaming: passes by zone and length, options for frequent travellers, calls and texts abroad.
#
# The zone is that of the last trip (event telco.roaming.started): abroad it is the current zone, at home it is
# the last one visited. A pass sold before the trip prevents bill shock, so suitability requires
# a trip in progress, a visit to the roaming pages, or frequent travel.
#
# Customers with a pass are offered no other (`owns('roaming-pass')`, see events.yaml), and the pass matches the usual
# length of their trips (`t.stay_days`).
offers:

  # Europe outside the EU
  # Texts work best on arrival, hence priors for sms above the rest.
  - id: roam-europe-day
    title: "Europe pass, a day"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 3.9
    order: add-roaming-pass
    value: {clv: "4", cash_flow: "3.9", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.084, app: 0.06, web: 0.054, desk: 0.12, push: 0.048}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: europe, weight: 0.9}
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
      - {tag: age, weight: 0.1, center: 45, scale: 15}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'europe' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || t.stay_days <= 2) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Europe pass: 500 MB for a day in Switzerland, Norway, the Balkans: 3.90. Starts on first use."}
      app: {title: "Europe pass, a day", body: "500 MB for a day in Switzerland, Norway, the Balkans: 3.90."}
      web: {title: "Europe pass, a day", body: "500 MB for a day in Switzerland, Norway, the Balkans: 3.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Switzerland, Norway, the Balkans gives you 500 MB for a day at EUR 3.90; without one, data there is charged by the MB."}
      push: {title: "Europe pass", text: "500 MB for a day in Switzerland, Norway, the Balkans: 3.90."}

  - id: roam-europe-week
    title: "Europe pass, a week"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 12.9
    order: add-roaming-pass
    value: {clv: "11", cash_flow: "12.9", gross_adds: "0"}
    prior: {default: 0.045, sms: 0.063, app: 0.045, web: 0.041, desk: 0.09, push: 0.036}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: europe, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
      - {tag: age, weight: 0.1, center: 45, scale: 15}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'europe' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || (t.stay_days > 2 && t.stay_days <= 10)) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Europe pass: 3 GB for a week in Switzerland, Norway, the Balkans: 12.90. Starts on first use."}
      app: {title: "Europe pass, a week", body: "3 GB for a week in Switzerland, Norway, the Balkans: 12.90."}
      web: {title: "Europe pass, a week", body: "3 GB for a week in Switzerland, Norway, the Balkans: 12.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Switzerland, Norway, the Balkans gives you 3 GB for a week at EUR 12.90; without one, data there is charged by the MB."}
      push: {title: "Europe pass", text: "3 GB for a week in Switzerland, Norway, the Balkans: 12.90."}

  - id: roam-europe-month
    title: "Europe pass, 30 days"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 29.9
    order: add-roaming-pass
    value: {clv: "20", cash_flow: "29.9", gross_adds: "0"}
    prior: {default: 0.018, sms: 0.025, app: 0.018, web: 0.016, desk: 0.036, push: 0.014}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: europe, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
      - {tag: age, weight: 0.1, center: 45, scale: 15}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'europe' && !owns('roaming-pass')"
      suitable: "has(t.stay_days) && t.stay_days > 10 && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Europe pass: 10 GB for 30 days in Switzerland, Norway, the Balkans: 29.90. Starts on first use."}
      app: {title: "Europe pass, 30 days", body: "10 GB for 30 days in Switzerland, Norway, the Balkans: 29.90."}
      web: {title: "Europe pass, 30 days", body: "10 GB for 30 days in Switzerland, Norway, the Balkans: 29.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Switzerland, Norway, the Balkans gives you 10 GB for 30 days at EUR 29.90; without one, data there is charged by the MB."}
      push: {title: "Europe pass", text: "10 GB for 30 days in Switzerland, Norway, the Balkans: 29.90."}

  # USA and Canada
  - id: roam-north-america-day
    title: "USA pass, a day"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 6.9
    order: add-roaming-pass
    value: {clv: "5", cash_flow: "6.9", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.084, app: 0.06, web: 0.054, desk: 0.12, push: 0.048}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: north_america, weight: 0.9}
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'north_america' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || t.stay_days <= 2) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "USA pass: 500 MB for a day in USA and Canada: 6.90. Starts on first use."}
      app: {title: "USA pass, a day", body: "500 MB for a day in USA and Canada: 6.90."}
      web: {title: "USA pass, a day", body: "500 MB for a day in USA and Canada: 6.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for USA and Canada gives you 500 MB for a day at EUR 6.90; without one, data there is charged by the MB."}
      push: {title: "USA pass", text: "500 MB for a day in USA and Canada: 6.90."}

  - id: roam-north-america-week
    title: "USA pass, a week"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 24.9
    order: add-roaming-pass
    value: {clv: "17", cash_flow: "24.9", gross_adds: "0"}
    prior: {default: 0.045, sms: 0.063, app: 0.045, web: 0.041, desk: 0.09, push: 0.036}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: north_america, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'north_america' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || (t.stay_days > 2 && t.stay_days <= 10)) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "USA pass: 5 GB for a week in USA and Canada: 24.90. Starts on first use."}
      app: {title: "USA pass, a week", body: "5 GB for a week in USA and Canada: 24.90."}
      web: {title: "USA pass, a week", body: "5 GB for a week in USA and Canada: 24.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for USA and Canada gives you 5 GB for a week at EUR 24.90; without one, data there is charged by the MB."}
      push: {title: "USA pass", text: "5 GB for a week in USA and Canada: 24.90."}

  - id: roam-north-america-month
    title: "USA pass, 30 days"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 49.9
    order: add-roaming-pass
    value: {clv: "30", cash_flow: "49.9", gross_adds: "0"}
    prior: {default: 0.018, sms: 0.025, app: 0.018, web: 0.016, desk: 0.036, push: 0.014}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: north_america, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'north_america' && !owns('roaming-pass')"
      suitable: "has(t.stay_days) && t.stay_days > 10 && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "USA pass: 15 GB for 30 days in USA and Canada: 49.90. Starts on first use."}
      app: {title: "USA pass, 30 days", body: "15 GB for 30 days in USA and Canada: 49.90."}
      web: {title: "USA pass, 30 days", body: "15 GB for 30 days in USA and Canada: 49.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for USA and Canada gives you 15 GB for 30 days at EUR 49.90; without one, data there is charged by the MB."}
      push: {title: "USA pass", text: "15 GB for 30 days in USA and Canada: 49.90."}

  # Turkey and the Gulf
  - id: roam-gulf-day
    title: "Gulf pass, a day"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 5.9
    order: add-roaming-pass
    value: {clv: "5", cash_flow: "5.9", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.084, app: 0.06, web: 0.054, desk: 0.12, push: 0.048}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: gulf, weight: 0.9}
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
      - {tag: language, equals: tr, weight: 0.4}
      - {tag: language, equals: ar, weight: 0.3}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'gulf' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || t.stay_days <= 2) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Gulf pass: 500 MB for a day in Turkey, the Emirates, Egypt: 5.90. Starts on first use."}
      app: {title: "Gulf pass, a day", body: "500 MB for a day in Turkey, the Emirates, Egypt: 5.90."}
      web: {title: "Gulf pass, a day", body: "500 MB for a day in Turkey, the Emirates, Egypt: 5.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Turkey, the Emirates, Egypt gives you 500 MB for a day at EUR 5.90; without one, data there is charged by the MB."}
      push: {title: "Gulf pass", text: "500 MB for a day in Turkey, the Emirates, Egypt: 5.90."}

  - id: roam-gulf-week
    title: "Gulf pass, a week"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 19.9
    order: add-roaming-pass
    value: {clv: "14", cash_flow: "19.9", gross_adds: "0"}
    prior: {default: 0.045, sms: 0.063, app: 0.045, web: 0.041, desk: 0.09, push: 0.036}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: gulf, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
      - {tag: language, equals: tr, weight: 0.4}
      - {tag: language, equals: ar, weight: 0.3}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'gulf' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || (t.stay_days > 2 && t.stay_days <= 10)) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Gulf pass: 3 GB for a week in Turkey, the Emirates, Egypt: 19.90. Starts on first use."}
      app: {title: "Gulf pass, a week", body: "3 GB for a week in Turkey, the Emirates, Egypt: 19.90."}
      web: {title: "Gulf pass, a week", body: "3 GB for a week in Turkey, the Emirates, Egypt: 19.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Turkey, the Emirates, Egypt gives you 3 GB for a week at EUR 19.90; without one, data there is charged by the MB."}
      push: {title: "Gulf pass", text: "3 GB for a week in Turkey, the Emirates, Egypt: 19.90."}

  - id: roam-gulf-month
    title: "Gulf pass, 30 days"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 44.9
    order: add-roaming-pass
    value: {clv: "27", cash_flow: "44.9", gross_adds: "0"}
    prior: {default: 0.018, sms: 0.025, app: 0.018, web: 0.016, desk: 0.036, push: 0.014}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: gulf, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
      - {tag: language, equals: tr, weight: 0.4}
      - {tag: language, equals: ar, weight: 0.3}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'gulf' && !owns('roaming-pass')"
      suitable: "has(t.stay_days) && t.stay_days > 10 && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Gulf pass: 8 GB for 30 days in Turkey, the Emirates, Egypt: 44.90. Starts on first use."}
      app: {title: "Gulf pass, 30 days", body: "8 GB for 30 days in Turkey, the Emirates, Egypt: 44.90."}
      web: {title: "Gulf pass, 30 days", body: "8 GB for 30 days in Turkey, the Emirates, Egypt: 44.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Turkey, the Emirates, Egypt gives you 8 GB for 30 days at EUR 44.90; without one, data there is charged by the MB."}
      push: {title: "Gulf pass", text: "8 GB for 30 days in Turkey, the Emirates, Egypt: 44.90."}

  # Asia and Pacific
  - id: roam-asia-day
    title: "Asia pass, a day"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 6.9
    order: add-roaming-pass
    value: {clv: "5", cash_flow: "6.9", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.084, app: 0.06, web: 0.054, desk: 0.12, push: 0.048}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: asia, weight: 0.9}
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'asia' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || t.stay_days <= 2) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Asia pass: 500 MB for a day in Japan, Thailand, Australia: 6.90. Starts on first use."}
      app: {title: "Asia pass, a day", body: "500 MB for a day in Japan, Thailand, Australia: 6.90."}
      web: {title: "Asia pass, a day", body: "500 MB for a day in Japan, Thailand, Australia: 6.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Japan, Thailand, Australia gives you 500 MB for a day at EUR 6.90; without one, data there is charged by the MB."}
      push: {title: "Asia pass", text: "500 MB for a day in Japan, Thailand, Australia: 6.90."}

  - id: roam-asia-week
    title: "Asia pass, a week"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 24.9
    order: add-roaming-pass
    value: {clv: "16", cash_flow: "24.9", gross_adds: "0"}
    prior: {default: 0.045, sms: 0.063, app: 0.045, web: 0.041, desk: 0.09, push: 0.036}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: asia, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'asia' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || (t.stay_days > 2 && t.stay_days <= 10)) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Asia pass: 4 GB for a week in Japan, Thailand, Australia: 24.90. Starts on first use."}
      app: {title: "Asia pass, a week", body: "4 GB for a week in Japan, Thailand, Australia: 24.90."}
      web: {title: "Asia pass, a week", body: "4 GB for a week in Japan, Thailand, Australia: 24.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Japan, Thailand, Australia gives you 4 GB for a week at EUR 24.90; without one, data there is charged by the MB."}
      push: {title: "Asia pass", text: "4 GB for a week in Japan, Thailand, Australia: 24.90."}

  - id: roam-asia-month
    title: "Asia pass, 30 days"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 54.9
    order: add-roaming-pass
    value: {clv: "31", cash_flow: "54.9", gross_adds: "0"}
    prior: {default: 0.018, sms: 0.025, app: 0.018, web: 0.016, desk: 0.036, push: 0.014}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: asia, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'asia' && !owns('roaming-pass')"
      suitable: "has(t.stay_days) && t.stay_days > 10 && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Asia pass: 12 GB for 30 days in Japan, Thailand, Australia: 54.90. Starts on first use."}
      app: {title: "Asia pass, 30 days", body: "12 GB for 30 days in Japan, Thailand, Australia: 54.90."}
      web: {title: "Asia pass, 30 days", body: "12 GB for 30 days in Japan, Thailand, Australia: 54.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for Japan, Thailand, Australia gives you 12 GB for 30 days at EUR 54.90; without one, data there is charged by the MB."}
      push: {title: "Asia pass", text: "12 GB for 30 days in Japan, Thailand, Australia: 54.90."}

  # Rest of the world
  # No 30 day pass here: partners abroad bill us by the megabyte, and a month would cost more than it earns.
  - id: roam-world-day
    title: "World pass, a day"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 9.9
    order: add-roaming-pass
    value: {clv: "6", cash_flow: "9.9", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.084, app: 0.06, web: 0.054, desk: 0.12, push: 0.048}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: world, weight: 0.9}
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'world' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || t.stay_days <= 2) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "World pass: 300 MB for a day in 90 more countries: 9.90. Starts on first use."}
      app: {title: "World pass, a day", body: "300 MB for a day in 90 more countries: 9.90."}
      web: {title: "World pass, a day", body: "300 MB for a day in 90 more countries: 9.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for 90 more countries gives you 300 MB for a day at EUR 9.90; without one, data there is charged by the MB."}
      push: {title: "World pass", text: "300 MB for a day in 90 more countries: 9.90."}

  - id: roam-world-week
    title: "World pass, a week"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 34.9
    order: add-roaming-pass
    value: {clv: "18", cash_flow: "34.9", gross_adds: "0"}
    prior: {default: 0.045, sms: 0.063, app: 0.045, web: 0.041, desk: 0.09, push: 0.036}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: world, weight: 0.9}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
    rules:
      applicable: "t.roaming_trips_365d >= 1 && t.roaming_zone == 'world' && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || t.stay_days > 2) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "World pass: 2 GB for a week in 90 more countries: 34.90. Starts on first use."}
      app: {title: "World pass, a week", body: "2 GB for a week in 90 more countries: 34.90."}
      web: {title: "World pass, a week", body: "2 GB for a week in 90 more countries: 34.90."}
      desk: {script: "You have travelled {{ t.roaming_trips_365d }} times in a year. The pass for 90 more countries gives you 2 GB for a week at EUR 34.90; without one, data there is charged by the MB."}
      push: {title: "World pass", text: "2 GB for a week in 90 more countries: 34.90."}

  # The EU is included by law; what is sold here is more of it.
  - id: roam-eu-boost
    title: "More data for the EU, 5 GB"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 9.9
    order: add-roaming-pass
    value: {clv: "8", cash_flow: "9.9", gross_adds: "0"}
    prior: {default: 0.05, sms: 0.035, app: 0.05, web: 0.045, desk: 0.1, push: 0.04}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: roaming_mb_30d, weight: 0.6, center: 4000, scale: 2500}
      - {tag: roaming_zone, equals: eu, weight: 0.4}
    rules:
      applicable: "t.roaming_mb_30d > 1500 && !owns('unlimited') && !owns('unlimited-max')"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "More data for the EU: 5 GB on top for EU journeys: 9.90. Book it in the app."}
      app: {title: "More data for the EU, 5 GB", body: "5 GB on top for EU journeys: 9.90."}
      web: {title: "More data for the EU, 5 GB", body: "5 GB on top for EU journeys: 9.90."}
      desk: {script: "You used {{ t.roaming_mb_30d }} MB abroad in 30 days. 5 GB more for the EU cost EUR 9.90."}
      push: {title: "More data for the EU", text: "5 GB on top for EU journeys: 9.90."}

  # No tag rule: a first trip has no history, and at the airport the context is enough.
  - id: roam-eu-day
    title: "EU day, unlimited data"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    price: 2.9
    order: add-roaming-pass
    value: {clv: "2.5", cash_flow: "2.9", gross_adds: "0"}
    prior: {default: 0.015, sms: 0.01, app: 0.015, web: 0.013, desk: 0.03, push: 0.012}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: eu, weight: 0.6}
    rules: {applicable: "!owns('roaming-pass') && !owns('unlimited') && !owns('unlimited-max')"}
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "EU day: Unlimited data for one day in the EU: 2.90. Book it in the app."}
      app: {title: "EU day, unlimited data", body: "Unlimited data for one day in the EU: 2.90."}
      web: {title: "EU day, unlimited data", body: "Unlimited data for one day in the EU: 2.90."}
      desk: {script: "For EUR 2.90 your data is unlimited for a day anywhere in the EU."}
      push: {title: "EU day", text: "Unlimited data for one day in the EU: 2.90."}

  - id: roam-holiday
    title: "Holiday pass for the family"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    valid: {from: 2026-03-01, to: 2027-10-31}
    price: 39.9
    order: add-roaming-pass
    value: {clv: "22", cash_flow: "39.9", gross_adds: "0"}
    prior: {default: 0.015, sms: 0.01, app: 0.015, web: 0.013, desk: 0.03, push: 0.012}
    affinity:
      - {tag: dependents, equals: true, weight: 0.8}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
      - {tag: mobile_lines, weight: 0.4, center: 3, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.dependents && t.monthly_charges > 0 && !owns('roaming-pass')"
      suitable: "(!has(t.stay_days) || t.stay_days > 5) && ((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Holiday pass for the family: All lines of the family, two weeks in 45 countries: 39.90. Book it in the app."}
      app: {title: "Holiday pass for the family", body: "All lines of the family, two weeks in 45 countries: 39.90."}
      web: {title: "Holiday pass for the family", body: "All lines of the family, two weeks in 45 countries: 39.90."}
      desk: {script: "The family pass covers every line on your bill of EUR {{ t.monthly_charges }} for two weeks in 45 countries, EUR 39.90."}
      push: {title: "Holiday pass for the family", text: "All lines of the family, two weeks in 45 countries: 39.90."}

  - id: roam-winter-alps
    title: "Alps pass"
    owner: own
    family: roaming-pass
    group: roaming
    kind: offer
    purpose: marketing
    valid: {from: 2026-11-01, to: 2027-04-15}
    price: 7.9
    order: add-roaming-pass
    lasts: forever
    value: {clv: "16", cash_flow: "7.9 * 4", gross_adds: "0"}
    prior: {default: 0.02, sms: 0.014, app: 0.02, web: 0.018, desk: 0.04, push: 0.016}
    affinity:
      - {tag: roaming_zone, equals: europe, weight: 0.6}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
    rules:
      applicable: "!owns('roam-winter-alps') && !owns('roaming-pass')"
      suitable: "((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Alps pass: Switzerland and Austria all winter: 3 GB a month for 7.90. Book it in the app."}
      app: {title: "Alps pass", body: "Switzerland and Austria all winter: 3 GB a month for 7.90."}
      web: {title: "Alps pass", body: "Switzerland and Austria all winter: 3 GB a month for 7.90."}
      desk: {script: "The Alps pass gives you 3 GB a month in Switzerland until April, EUR 7.90 a month, ends by itself."}
      push: {title: "Alps pass", text: "Switzerland and Austria all winter: 3 GB a month for 7.90."}

  # For those who travel often
  - id: roam-frequent
    title: "Frequent traveller"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 19.9
    order: add-roaming-pass
    lasts: forever
    value: {clv: "150", cash_flow: "19.9 * 12", gross_adds: "0"}
    prior: {default: 0.02, sms: 0.014, app: 0.02, web: 0.018, desk: 0.04, email: 0.01}
    affinity:
      - {tag: roaming_trips_365d, weight: 0.6, center: 6, scale: 3}
      - {tag: roaming_mb_30d, weight: 0.4, center: 800, scale: 600}
      - {tag: purchase_eur_90d, weight: 0.3, center: 30, scale: 20}
      - {tag: price_sensitivity, weight: -0.3, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      applicable: "t.roaming_trips_365d >= 4 && !owns('roam-frequent')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Frequent traveller: 1 GB a day in 80 countries: 19.90 a month. Book it in the app."}
      app: {title: "Frequent traveller", body: "1 GB a day in 80 countries: 19.90 a month."}
      web: {title: "Frequent traveller", body: "1 GB a day in 80 countries: 19.90 a month."}
      desk: {script: "You went abroad {{ t.roaming_trips_365d }} times in a year. The option gives you 1 GB a day in 80 countries for EUR 19.90 a month."}
      email: {subject: "Frequent traveller", body: "1 GB a day in 80 countries: 19.90 a month. Book it in the app."}

  - id: roam-commuter-ch
    title: "Cross-border commuter Switzerland"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 9.9
    order: add-roaming-pass
    lasts: forever
    value: {clv: "110", cash_flow: "9.9 * 12", gross_adds: "0"}
    prior: {default: 0.02, sms: 0.014, app: 0.02, web: 0.018, desk: 0.04, email: 0.01}
    affinity:
      - {tag: roaming_trips_365d, weight: 0.7, center: 12, scale: 6}
      - {tag: roaming_zone, equals: europe, weight: 0.8}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      applicable: "t.roaming_trips_365d >= 8 && t.roaming_zone == 'europe' && !owns('roam-commuter-ch')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Cross-border commuter Switzerland: As at home in Switzerland: 9.90 a month. Book it in the app."}
      app: {title: "Cross-border commuter Switzerland", body: "As at home in Switzerland: 9.90 a month."}
      web: {title: "Cross-border commuter Switzerland", body: "As at home in Switzerland: 9.90 a month."}
      desk: {script: "You crossed the border {{ t.roaming_trips_365d }} times in a year. For EUR 9.90 a month your tariff works in Switzerland as at home."}
      email: {subject: "Cross-border commuter Switzerland", body: "As at home in Switzerland: 9.90 a month. Book it in the app."}

  - id: roam-business
    title: "Business world"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 39.9
    order: add-roaming-pass
    lasts: forever
    value: {clv: "210", cash_flow: "39.9 * 12", gross_adds: "0"}
    prior: {default: 0.008, sms: 0.006, app: 0.008, web: 0.007, desk: 0.016, email: 0.004}
    affinity:
      - {tag: roaming_trips_365d, weight: 0.6, center: 8, scale: 3}
      - {tag: roaming_zone, equals: north_america, weight: 0.3}
      - {tag: roaming_zone, equals: asia, weight: 0.3}
      - {tag: monthly_charges, weight: 0.3, center: 80, scale: 20}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.credit_class) || t.credit_class in ['a', 'b'])"
      applicable: "t.roaming_trips_365d >= 6 && !owns('roam-business')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Business world: 5 GB and 200 minutes in 120 countries: 39.90 a month. Book it in the app."}
      app: {title: "Business world", body: "5 GB and 200 minutes in 120 countries: 39.90 a month."}
      web: {title: "Business world", body: "5 GB and 200 minutes in 120 countries: 39.90 a month."}
      desk: {script: "With {{ t.roaming_trips_365d }} journeys a year, one flat price of EUR 39.90 a month for 120 countries is cheaper than passes."}
      email: {subject: "Business world", body: "5 GB and 200 minutes in 120 countries: 39.90 a month. Book it in the app."}

  - id: roam-calls-eu-world
    title: "Calls abroad, 100 minutes"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 9.9
    order: add-roaming-pass
    value: {clv: "7", cash_flow: "9.9", gross_adds: "0"}
    prior: {default: 0.04, sms: 0.028, app: 0.04, web: 0.036, desk: 0.08, email: 0.02}
    affinity:
      - {tag: roaming_now, equals: true, weight: 1.4}
      - {tag: voice_abroad_min_30d, weight: 0.6, center: 25, scale: 20}
      - {tag: age, weight: 0.2, center: 45, scale: 15}
    rules:
      applicable: "t.voice_abroad_min_30d > 5"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Calls abroad: 100 minutes from anywhere to home: 9.90 for 30 days. Book it in the app."}
      app: {title: "Calls abroad, 100 minutes", body: "100 minutes from anywhere to home: 9.90 for 30 days."}
      web: {title: "Calls abroad, 100 minutes", body: "100 minutes from anywhere to home: 9.90 for 30 days."}
      desk: {script: "You called {{ t.voice_abroad_min_30d }} minutes abroad in 30 days. 100 minutes cost EUR 9.90."}
      email: {subject: "Calls abroad, 100 minutes", body: "100 minutes from anywhere to home: 9.90 for 30 days. Book it in the app."}

  - id: roam-flight
    title: "Data on the plane"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 9.9
    order: add-roaming-pass
    value: {clv: "5", cash_flow: "6", gross_adds: "0"}
    prior: {default: 0.012, sms: 0.008, app: 0.012, web: 0.011, desk: 0.024, email: 0.006}
    affinity:
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: roaming_zone, equals: north_america, weight: 0.4}
      - {tag: roaming_zone, equals: asia, weight: 0.4}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      suitable: "((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Data on the plane: Data on board of 22 airlines: 9.90 a flight. Book it in the app."}
      app: {title: "Data on the plane", body: "Data on board of 22 airlines: 9.90 a flight."}
      web: {title: "Data on the plane", body: "Data on board of 22 airlines: 9.90 a flight."}
      desk: {script: "Your data works on board of 22 airlines for EUR 9.90 a flight."}
      email: {subject: "Data on the plane", body: "Data on board of 22 airlines: 9.90 a flight. Book it in the app."}

  - id: roam-ship
    title: "Data at sea"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 14.9
    order: add-roaming-pass
    value: {clv: "8", cash_flow: "9", gross_adds: "0"}
    prior: {default: 0.01, sms: 0.007, app: 0.01, web: 0.009, desk: 0.02, email: 0.005}
    affinity:
      - {tag: roaming_trips_365d, weight: 0.3, center: 3, scale: 2}
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: senior, equals: true, weight: 0.4}
      - {tag: age, weight: 0.2, center: 55, scale: 12}
    rules:
      suitable: "((has(t.roaming_now) && t.roaming_now) || (has(t.views_roaming_14d) && t.views_roaming_14d > 0) || (has(t.roaming_trips_365d) && t.roaming_trips_365d >= 3))"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Data at sea: 1 GB on ferries and cruise ships: 14.90. Book it in the app."}
      app: {title: "Data at sea", body: "1 GB on ferries and cruise ships: 14.90."}
      web: {title: "Data at sea", body: "1 GB on ferries and cruise ships: 14.90."}
      desk: {script: "On ferries and cruise ships data goes by satellite. 1 GB for EUR 14.90 saves you a nasty bill."}
      email: {subject: "Data at sea", body: "1 GB on ferries and cruise ships: 14.90. Book it in the app."}

  - id: roam-esim-tourist
    title: "eSIM for your guests"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 14.9
    order: add-roaming-pass
    value: {clv: "9", cash_flow: "14.9", gross_adds: "1"}
    prior: {default: 0.008, sms: 0.006, app: 0.008, web: 0.007, desk: 0.016, email: 0.004}
    affinity:
      - {tag: voice_abroad_min_30d, weight: 0.4, center: 30, scale: 25}
      - {tag: language, equals: en, weight: 0.3}
      - {tag: language, equals: uk, weight: 0.3}
    rules:
      applicable: "t.voice_abroad_min_30d > 0"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "eSIM for your guests: Visitors from abroad: 20 GB for 30 days, 14.90. Book it in the app."}
      app: {title: "eSIM for your guests", body: "Visitors from abroad: 20 GB for 30 days, 14.90."}
      web: {title: "eSIM for your guests", body: "Visitors from abroad: 20 GB for 30 days, 14.90."}
      desk: {script: "Guests from abroad? Send them an eSIM with 20 GB for EUR 14.90, no contract."}
      email: {subject: "eSIM for your guests", body: "Visitors from abroad: 20 GB for 30 days, 14.90. Book it in the app."}

  - id: roam-semester
    title: "Semester abroad"
    owner: own
    family: roaming-option
    group: roaming
    kind: offer
    purpose: marketing
    price: 24.9
    order: add-roaming-pass
    lasts: forever
    value: {clv: "95", cash_flow: "24.9 * 6", gross_adds: "0"}
    prior: {default: 0.02, sms: 0.014, app: 0.02, web: 0.018, desk: 0.04, email: 0.01}
    affinity:
      - {tag: views_roaming_14d, weight: 0.6, center: 1, scale: 1}
      - {tag: age, weight: -0.4, center: 23, scale: 3}
      - {tag: usage_mb_30d, weight: 0.2, center: 12000, scale: 6000}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && t.student"
      applicable: "!owns('roam-semester')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Semester abroad: Six months in the USA or Asia: 10 GB a month for 24.90. Book it in the app."}
      app: {title: "Semester abroad", body: "Six months in the USA or Asia: 10 GB a month for 24.90."}
      web: {title: "Semester abroad", body: "Six months in the USA or Asia: 10 GB a month for 24.90."}
      desk: {script: "The semester option gives you 10 GB a month abroad for six months, and your German number stays alive."}
      email: {subject: "Semester abroad", body: "Six months in the USA or Asia: 10 GB a month for 24.90. Book it in the app."}
