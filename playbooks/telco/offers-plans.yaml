# Plans: mobile data, voice, prepaid packs, family, internet at home, TV and the extras of the home.
#
# Prices are EUR a month unless the title says otherwise. `clv` is the margin expected over 24 months, `cash_flow` what
# arrives in twelve, `gross_adds` new contracts that count in the report (an upgrade adds none, a new line adds one).
# A formula reads a tag only where a rule of the same offer requires that tag, so it always has a value.
offers:

  # Mobile data. `fit` in rules.yaml matches sizes to usage for all of them: an upgrade that nobody needs comes
  # back as a complaint about the bill.
  - id: data-s
    title: "Data S, 8 GB"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 14.9
    volume: 8192
    order: change-plan
    lasts: forever
    value: {clv: "90", cash_flow: "14.9 * 12", gross_adds: "0"}
    prior: {default: 0.035, sms: 0.025, app: 0.035, web: 0.032, desk: 0.07, push: 0.028}
    affinity:
      - {tag: usage_mb_30d, weight: 0.6, center: 4000, scale: 1500}
      - {tag: views_plans_14d, weight: 0.35, center: 1, scale: 2}
      - {tag: device_5g, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "!owns('data-s') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Data S: 8 GB with 5G for 14.90 a month, calls and texts included. Book it in the app."}
      app: {title: "Data S, 8 GB", body: "8 GB with 5G for 14.90 a month, calls and texts included."}
      web: {title: "Data S, 8 GB", body: "8 GB with 5G for 14.90 a month, calls and texts included."}
      desk: {script: "You used {{ t.usage_mb_30d }} MB in the last 30 days. Data S gives you room for EUR 14.90 a month."}
      push: {title: "Data S", text: "8 GB with 5G for 14.90 a month, calls and texts included."}

  - id: data-m
    title: "Data M, 18 GB"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 19.9
    volume: 18432
    order: change-plan
    lasts: forever
    value: {clv: "140", cash_flow: "19.9 * 12", gross_adds: "0"}
    prior: {default: 0.032, sms: 0.022, app: 0.032, web: 0.029, desk: 0.064, push: 0.026}
    affinity:
      - {tag: usage_mb_30d, weight: 0.6, center: 9000, scale: 3000}
      - {tag: views_plans_14d, weight: 0.35, center: 1, scale: 2}
      - {tag: device_5g, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "!owns('data-m') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Data M: 18 GB with 5G for 19.90 a month, unused data moves to the next month. Book it in the app."}
      app: {title: "Data M, 18 GB", body: "18 GB with 5G for 19.90 a month, unused data moves to the next month."}
      web: {title: "Data M, 18 GB", body: "18 GB with 5G for 19.90 a month, unused data moves to the next month."}
      desk: {script: "You used {{ t.usage_mb_30d }} MB in the last 30 days. Data M gives you room for EUR 19.90 a month."}
      push: {title: "Data M", text: "18 GB with 5G for 19.90 a month, unused data moves to the next month."}
    # German texts for every channel: an offer and its reasons always use one language.
    variants:
      - language: de
        title: "Data M, 18 GB"
        content:
          sms: {text: "Data M: 18 GB mit 5G für 19,90 im Monat, ungenutzte Daten gelten im nächsten Monat. In der App buchen."}
          app: {title: "Data M, 18 GB", body: "18 GB mit 5G für 19,90 im Monat, ungenutzte Daten gelten im nächsten Monat."}
          web: {title: "Data M, 18 GB", body: "18 GB mit 5G für 19,90 im Monat, ungenutzte Daten gelten im nächsten Monat."}
          desk: {script: "Sie haben in den letzten 30 Tagen {{ t.usage_mb_30d }} MB verbraucht. Data M passt dazu, für 19,90 EUR im Monat."}
          push: {title: "Data M", text: "18 GB mit 5G für 19,90 im Monat, ungenutzte Daten gelten im nächsten Monat."}

  - id: data-l
    title: "Data L, 30 GB"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 24.9
    volume: 30720
    order: change-plan
    lasts: forever
    value: {clv: "185", cash_flow: "24.9 * 12", gross_adds: "0"}
    prior: {default: 0.03, sms: 0.021, app: 0.03, web: 0.027, desk: 0.06, push: 0.024}
    affinity:
      - {tag: usage_mb_30d, weight: 0.6, center: 16000, scale: 5000}
      - {tag: views_plans_14d, weight: 0.35, center: 1, scale: 2}
      - {tag: device_5g, equals: true, weight: 0.2}
      - {tag: tethering_mb_30d, weight: 0.2, center: 1000, scale: 1500}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "!owns('data-l') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Data L: 30 GB with 5G for 24.90 a month, unused data moves to the next month. Book it in the app."}
      app: {title: "Data L, 30 GB", body: "30 GB with 5G for 24.90 a month, unused data moves to the next month."}
      web: {title: "Data L, 30 GB", body: "30 GB with 5G for 24.90 a month, unused data moves to the next month."}
      desk: {script: "You used {{ t.usage_mb_30d }} MB in the last 30 days. Data L gives you room for EUR 24.90 a month."}
      push: {title: "Data L", text: "30 GB with 5G for 24.90 a month, unused data moves to the next month."}

  - id: data-xl
    title: "Data XL, 50 GB"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 29.9
    volume: 51200
    order: change-plan
    lasts: forever
    value: {clv: "240", cash_flow: "29.9 * 12", gross_adds: "0"}
    prior: {default: 0.028, sms: 0.02, app: 0.028, web: 0.025, desk: 0.056, push: 0.022}
    affinity:
      - {tag: usage_mb_30d, weight: 0.6, center: 28000, scale: 8000}
      - {tag: views_plans_14d, weight: 0.35, center: 1, scale: 2}
      - {tag: device_5g, equals: true, weight: 0.2}
      - {tag: tethering_mb_30d, weight: 0.3, center: 2000, scale: 2000}
      - {tag: price_sensitivity, weight: -0.3, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "!owns('data-xl') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Data XL: 50 GB with 5G for 29.90 a month and hotspot without extra charge. Book it in the app."}
      app: {title: "Data XL, 50 GB", body: "50 GB with 5G for 29.90 a month and hotspot without extra charge."}
      web: {title: "Data XL, 50 GB", body: "50 GB with 5G for 29.90 a month and hotspot without extra charge."}
      desk: {script: "You used {{ t.usage_mb_30d }} MB in the last 30 days. Data XL gives you room for EUR 29.90 a month."}
      push: {title: "Data XL", text: "50 GB with 5G for 29.90 a month and hotspot without extra charge."}

  - id: data-xxl
    title: "Data XXL, 100 GB"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 39.9
    volume: 102400
    order: change-plan
    lasts: forever
    value: {clv: "300", cash_flow: "39.9 * 12", gross_adds: "0"}
    prior: {default: 0.022, sms: 0.015, app: 0.022, web: 0.02, desk: 0.044, push: 0.018}
    affinity:
      - {tag: usage_mb_30d, weight: 0.6, center: 55000, scale: 15000}
      - {tag: views_plans_14d, weight: 0.35, center: 1, scale: 2}
      - {tag: device_5g, equals: true, weight: 0.2}
      - {tag: price_sensitivity, weight: -0.4, center: 0.5, scale: 0.2}
      - {tag: roaming_zone, equals: eu, weight: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "!owns('data-xxl') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Data XXL: 100 GB with 5G for 39.90 a month, 20 GB of them in the EU. Book it in the app."}
      app: {title: "Data XXL, 100 GB", body: "100 GB with 5G for 39.90 a month, 20 GB of them in the EU."}
      web: {title: "Data XXL, 100 GB", body: "100 GB with 5G for 39.90 a month, 20 GB of them in the EU."}
      desk: {script: "You used {{ t.usage_mb_30d }} MB in the last 30 days. Data XXL gives you room for EUR 39.90 a month."}
      push: {title: "Data XXL", text: "100 GB with 5G for 39.90 a month, 20 GB of them in the EU."}

  # Other rules check owns('unlimited') and owns('unlimited-max'): their owners get no data offers and no usage warnings.
  - id: unlimited
    title: "Unlimited"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 49.9
    order: change-plan
    lasts: forever
    value: {clv: "380", cash_flow: "49.9 * 12", gross_adds: "0"}
    prior: {default: 0.018, sms: 0.013, app: 0.018, web: 0.016, desk: 0.036, push: 0.014}
    affinity:
      - {tag: usage_mb_30d, weight: 0.6, center: 80000, scale: 30000}
      - {tag: views_plans_14d, weight: 0.35, center: 1, scale: 2}
      - {tag: device_5g, equals: true, weight: 0.2}
      - {tag: video_mb_30d, weight: 0.3, center: 20000, scale: 12000}
      - {tag: price_sensitivity, weight: -0.5, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "!owns('unlimited') && !owns('unlimited-max')"
      suitable: "t.usage_mb_30d >= 45000 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Unlimited: No more counting: unlimited 5G data for 49.90 a month. Book it in the app."}
      app: {title: "Unlimited", body: "No more counting: unlimited 5G data for 49.90 a month."}
      web: {title: "Unlimited", body: "No more counting: unlimited 5G data for 49.90 a month."}
      desk: {script: "You used {{ t.usage_mb_30d }} MB in the last 30 days. Unlimited gives you room for EUR 49.90 a month."}
      push: {title: "Unlimited", text: "No more counting: unlimited 5G data for 49.90 a month."}

  - id: unlimited-max
    title: "Unlimited Max with TV"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 59.9
    order: change-plan
    lasts: forever
    value: {clv: "450", cash_flow: "59.9 * 12", gross_adds: "0"}
    prior: {default: 0.012, sms: 0.008, app: 0.012, web: 0.011, desk: 0.024, push: 0.01}
    affinity:
      - {tag: video_mb_30d, weight: 0.5, center: 30000, scale: 15000}
      - {tag: streaming_tv, equals: true, weight: 0.3}
      - {tag: price_sensitivity, weight: -0.5, center: 0.5, scale: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "!owns('unlimited-max')"
      suitable: "t.video_mb_30d > 15000 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Unlimited Max with TV: Unlimited 5G and 60 TV channels on the phone for 59.90 a month. Book it in the app."}
      app: {title: "Unlimited Max with TV", body: "Unlimited 5G and 60 TV channels on the phone for 59.90 a month."}
      web: {title: "Unlimited Max with TV", body: "Unlimited 5G and 60 TV channels on the phone for 59.90 a month."}
      desk: {script: "You stream about {{ t.video_mb_30d }} MB of video in 30 days. Unlimited Max adds 60 TV channels to unlimited data for EUR 59.90."}
      push: {title: "Unlimited Max with TV", text: "Unlimited 5G and 60 TV channels on the phone for 59.90 a month."}

  - id: data-5g-option
    title: "5G option"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 2.99
    order: change-plan
    lasts: forever
    value: {clv: "45", cash_flow: "2.99 * 12", gross_adds: "0"}
    prior: {default: 0.05, sms: 0.035, app: 0.05, web: 0.045, desk: 0.1, push: 0.04}
    affinity:
      - {tag: device_5g, equals: true, weight: 0.6}
      - {tag: usage_mb_30d, weight: 0.3, center: 6000, scale: 4000}
      - {tag: coverage_5g_home, equals: true, weight: 0.3}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      applicable: "t.device_5g && has(t.device_model) && !owns('data-5g-option') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "5G option: Your phone can do 5G, your tariff now too: 2.99 a month. Book it in the app."}
      app: {title: "5G option", body: "Your phone can do 5G, your tariff now too: 2.99 a month."}
      web: {title: "5G option", body: "Your phone can do 5G, your tariff now too: 2.99 a month."}
      desk: {script: "Your {{ t.device_model }} can use 5G. The option costs EUR 2.99 a month and ends whenever you like."}
      push: {title: "5G option", text: "Your phone can do 5G, your tariff now too: 2.99 a month."}

  - id: data-video-pass
    title: "Video pass"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 6.99
    order: change-plan
    lasts: forever
    value: {clv: "80", cash_flow: "6.99 * 12", gross_adds: "0"}
    prior: {default: 0.04, sms: 0.028, app: 0.04, web: 0.036, desk: 0.08, push: 0.032}
    affinity:
      - {tag: video_mb_30d, weight: 0.6, center: 6000, scale: 4000}
      - {tag: streaming_movies, equals: true, weight: 0.2}
      - {tag: age, weight: -0.2, center: 40, scale: 15}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      applicable: "!owns('data-video-pass') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "t.video_mb_30d > 3000 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Video pass: Films and series without touching your data: 6.99 a month. Book it in the app."}
      app: {title: "Video pass", body: "Films and series without touching your data: 6.99 a month."}
      web: {title: "Video pass", body: "Films and series without touching your data: 6.99 a month."}
      desk: {script: "{{ t.video_mb_30d }} MB of your data in 30 days was video. With the pass it no longer counts, for EUR 6.99."}
      push: {title: "Video pass", text: "Films and series without touching your data: 6.99 a month."}

  - id: data-music-pass
    title: "Music pass"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 3.99
    order: change-plan
    lasts: forever
    value: {clv: "50", cash_flow: "3.99 * 12", gross_adds: "0"}
    prior: {default: 0.04, sms: 0.028, app: 0.04, web: 0.036, desk: 0.08, push: 0.032}
    affinity:
      - {tag: music_mb_30d, weight: 0.6, center: 1500, scale: 1000}
      - {tag: age, weight: -0.3, center: 35, scale: 12}
      - {tag: preferred_channel, equals: app, weight: 0.1}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      applicable: "!owns('data-music-pass') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "t.music_mb_30d > 700 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Music pass: Music and podcasts without touching your data: 3.99 a month. Book it in the app."}
      app: {title: "Music pass", body: "Music and podcasts without touching your data: 3.99 a month."}
      web: {title: "Music pass", body: "Music and podcasts without touching your data: 3.99 a month."}
      desk: {script: "You stream music often. With the pass those {{ t.music_mb_30d }} MB in 30 days stay free, for EUR 3.99."}
      push: {title: "Music pass", text: "Music and podcasts without touching your data: 3.99 a month."}

  - id: data-gaming-pass
    title: "Gaming pass"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 5.99
    order: change-plan
    lasts: forever
    value: {clv: "65", cash_flow: "5.99 * 12", gross_adds: "0"}
    prior: {default: 0.03, sms: 0.021, app: 0.03, web: 0.027, desk: 0.06, push: 0.024}
    affinity:
      - {tag: gaming_mb_30d, weight: 0.6, center: 2000, scale: 1500}
      - {tag: age, weight: -0.4, center: 30, scale: 10}
      - {tag: device_5g, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      applicable: "!owns('data-gaming-pass') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "t.gaming_mb_30d > 800 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Gaming pass: Low latency and free game downloads: 5.99 a month. Book it in the app."}
      app: {title: "Gaming pass", body: "Low latency and free game downloads: 5.99 a month."}
      web: {title: "Gaming pass", body: "Low latency and free game downloads: 5.99 a month."}
      desk: {script: "You played {{ t.gaming_mb_30d }} MB worth of online games in 30 days. The pass gives games priority for EUR 5.99."}
      push: {title: "Gaming pass", text: "Low latency and free game downloads: 5.99 a month."}

  - id: data-social-pass
    title: "Social pass"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 2.99
    order: change-plan
    lasts: forever
    value: {clv: "38", cash_flow: "2.99 * 12", gross_adds: "0"}
    prior: {default: 0.05, sms: 0.035, app: 0.05, web: 0.045, desk: 0.1, push: 0.04}
    affinity:
      - {tag: social_mb_30d, weight: 0.5, center: 3000, scale: 2000}
      - {tag: age, weight: -0.4, center: 32, scale: 12}
    rules:
      applicable: "!owns('data-social-pass') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "t.social_mb_30d > 1500 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Social pass: Chats, reels and stories without counting: 2.99 a month. Book it in the app."}
      app: {title: "Social pass", body: "Chats, reels and stories without counting: 2.99 a month."}
      web: {title: "Social pass", body: "Chats, reels and stories without counting: 2.99 a month."}
      desk: {script: "Social networks took {{ t.social_mb_30d }} MB in 30 days. With the pass they no longer count, for EUR 2.99."}
      push: {title: "Social pass", text: "Chats, reels and stories without counting: 2.99 a month."}

  - id: data-multi-sim
    title: "MultiSIM"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 4.99
    order: change-plan
    lasts: forever
    value: {clv: "70", cash_flow: "4.99 * 12", gross_adds: "1"}
    prior: {default: 0.02, sms: 0.014, app: 0.02, web: 0.018, desk: 0.04, push: 0.016}
    affinity:
      - {tag: usage_mb_30d, weight: 0.3, center: 10000, scale: 6000}
      - {tag: device_brand, equals: apple, weight: 0.3}
      - {tag: device_esim, equals: true, weight: 0.4}
      - {tag: monthly_charges, weight: 0.2, center: 50, scale: 20}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && t.tenure_months >= 6"
      applicable: "!owns('data-multi-sim')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "MultiSIM: One tariff in the phone, the watch and the tablet: 4.99 a month. Book it in the app."}
      app: {title: "MultiSIM", body: "One tariff in the phone, the watch and the tablet: 4.99 a month."}
      web: {title: "MultiSIM", body: "One tariff in the phone, the watch and the tablet: 4.99 a month."}
      desk: {script: "With MultiSIM your tablet or watch uses the same tariff. It is EUR 4.99 a month, after {{ t.tenure_months }} months with us without a set-up fee."}
      push: {title: "MultiSIM", text: "One tariff in the phone, the watch and the tablet: 4.99 a month."}

  # No tag rule: useful to anybody with metered data, even without consent to profiling.
  - id: data-boost-1gb
    title: "Data boost, 1 GB"
    owner: own
    family: data-boost
    group: growth
    kind: offer
    purpose: marketing
    price: 2.99
    order: add-data
    value: {clv: "2", cash_flow: "2.99", gross_adds: "0"}
    prior: {default: 0.03, sms: 0.04, app: 0.03, web: 0.027, desk: 0.06, email: 0.015, push: 0.024, ivr: 0.02}
    affinity:
      - {tag: allowance_used_percent, weight: 0.8, center: 85, scale: 8}
      - {tag: usage_mb_7d, weight: 0.3, center: 3000, scale: 2000}
    rules: {applicable: "!owns('unlimited') && !owns('unlimited-max')"}
    channels: [sms, app, web, desk, email, push, ivr]
    content:
      sms: {text: "Data boost: 1 GB more, at once, for 2.99. Book it in the app."}
      app: {title: "Data boost, 1 GB", body: "1 GB more, at once, for 2.99."}
      web: {title: "Data boost, 1 GB", body: "1 GB more, at once, for 2.99."}
      desk: {script: "I can add 1 GB to your tariff right now for EUR 2.99. It lasts until the end of the month."}
      email: {subject: "Data boost, 1 GB", body: "1 GB more, at once, for 2.99. Book it in the app."}
      push: {title: "Data boost", text: "1 GB more, at once, for 2.99."}
      ivr: {prompt: "1 GB more, at once, for 2.99. Press 1 to hear more."}

  - id: data-boost-5gb
    title: "Data boost, 5 GB"
    owner: own
    family: data-boost
    group: growth
    kind: offer
    purpose: marketing
    price: 7.99
    order: add-data
    value: {clv: "6", cash_flow: "7.99", gross_adds: "0"}
    prior: {default: 0.08, sms: 0.056, app: 0.08, web: 0.072, desk: 0.16, push: 0.064}
    affinity:
      - {tag: allowance_used_percent, weight: 0.8, center: 90, scale: 6}
      - {tag: usage_mb_7d, weight: 0.3, center: 4000, scale: 2500}
      - {tag: price_sensitivity, weight: -0.2, center: 0.5, scale: 0.2}
    rules:
      applicable: "!owns('unlimited') && !owns('unlimited-max')"
      suitable: "t.allowance_used_percent >= 80"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Data boost: 5 GB more until the end of the month for 7.99. Book it in the app."}
      app: {title: "Data boost, 5 GB", body: "5 GB more until the end of the month for 7.99."}
      web: {title: "Data boost, 5 GB", body: "5 GB more until the end of the month for 7.99."}
      desk: {script: "You have used {{ t.allowance_used_percent }} % of your data. I can add 5 GB now for EUR 7.99."}
      push: {title: "Data boost", text: "5 GB more until the end of the month for 7.99."}

  - id: data-boost-weekend
    title: "Weekend without limits"
    owner: own
    family: data-boost
    group: growth
    kind: offer
    purpose: marketing
    price: 4.99
    order: add-data
    value: {clv: "4", cash_flow: "4.99", gross_adds: "0"}
    prior: {default: 0.025, sms: 0.017, app: 0.025, web: 0.023, desk: 0.05, push: 0.02}
    affinity:
      - {tag: video_mb_30d, weight: 0.4, center: 4000, scale: 3000}
      - {tag: gaming_mb_30d, weight: 0.3, center: 1500, scale: 1500}
      - {tag: age, weight: -0.3, center: 30, scale: 12}
    rules:
      applicable: "!owns('unlimited') && !owns('unlimited-max')"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Weekend without limits: Unlimited data from Friday evening to Sunday night for 4.99. Book it in the app."}
      app: {title: "Weekend without limits", body: "Unlimited data from Friday evening to Sunday night for 4.99."}
      web: {title: "Weekend without limits", body: "Unlimited data from Friday evening to Sunday night for 4.99."}
      desk: {script: "For EUR 4.99 your data is unlimited for the whole weekend."}
      push: {title: "Weekend without limits", text: "Unlimited data from Friday evening to Sunday night for 4.99."}

  # Young and senior tariffs. Here the age is the product, so a rule may demand it.
  - id: young-m
    title: "Young M, 25 GB"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 14.9
    volume: 25600
    order: change-plan
    lasts: forever
    value: {clv: "130", cash_flow: "14.9 * 12", gross_adds: "0"}
    prior: {default: 0.05, sms: 0.035, app: 0.05, web: 0.045, desk: 0.1, push: 0.04}
    affinity:
      - {tag: age, weight: -0.4, center: 22, scale: 3}
      - {tag: social_mb_30d, weight: 0.3, center: 4000, scale: 3000}
      - {tag: usage_mb_30d, weight: 0.3, center: 9000, scale: 5000}
    rules:
      eligible: "t.age >= 18 && t.age < 26 && (!has(t.contract) || t.contract != 'prepaid')"
      applicable: "!owns('young-m') && !owns('young-l') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Young M: Under 26: 25 GB for 14.90 a month. Book it in the app."}
      app: {title: "Young M, 25 GB", body: "Under 26: 25 GB for 14.90 a month."}
      web: {title: "Young M, 25 GB", body: "Under 26: 25 GB for 14.90 a month."}
      desk: {script: "At {{ t.age }} you get Young M: 25 GB for EUR 14.90, until your 28th birthday."}
      push: {title: "Young M", text: "Under 26: 25 GB for 14.90 a month."}

  - id: young-l
    title: "Young L, 60 GB"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 22.9
    volume: 61440
    order: change-plan
    lasts: forever
    value: {clv: "190", cash_flow: "22.9 * 12", gross_adds: "0"}
    prior: {default: 0.035, sms: 0.025, app: 0.035, web: 0.032, desk: 0.07, push: 0.028}
    affinity:
      - {tag: usage_mb_30d, weight: 0.5, center: 20000, scale: 9000}
      - {tag: music_mb_30d, weight: 0.3, center: 1500, scale: 1000}
      - {tag: student, equals: true, weight: 0.3}
    rules:
      eligible: "t.age >= 18 && t.age < 26 && (!has(t.contract) || t.contract != 'prepaid')"
      applicable: "!owns('young-l') && !owns('unlimited') && !owns('unlimited-max')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Young L: Under 26: 60 GB and the music pass for 22.90 a month. Book it in the app."}
      app: {title: "Young L, 60 GB", body: "Under 26: 60 GB and the music pass for 22.90 a month."}
      web: {title: "Young L, 60 GB", body: "Under 26: 60 GB and the music pass for 22.90 a month."}
      desk: {script: "At {{ t.age }} you get Young L: 60 GB with the music pass for EUR 22.90."}
      push: {title: "Young L", text: "Under 26: 60 GB and the music pass for 22.90 a month."}

  - id: student-bonus
    title: "Student bonus"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 0
    order: change-plan
    lasts: forever
    value: {clv: "40", cash_flow: "0", gross_adds: "0"}
    prior: {default: 0.15, sms: 0.1, app: 0.15, web: 0.14, desk: 0.3, push: 0.12}
    affinity:
      - {tag: student, equals: true, weight: 0.5}
      - {tag: usage_mb_30d, weight: 0.3, center: 9000, scale: 5000}
      - {tag: churn_risk, weight: 0.2, center: 0.3, scale: 0.15}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && t.student"
      applicable: "!owns('student-bonus') && !owns('unlimited') && !owns('unlimited-max')"
    channels: [sms, app, web, desk, push]
    content:
      sms: {text: "Student bonus: Students get 10 GB more every month, free for a year. Book it in the app."}
      app: {title: "Student bonus", body: "Students get 10 GB more every month, free for a year."}
      web: {title: "Student bonus", body: "Students get 10 GB more every month, free for a year."}
      desk: {script: "With your student card the extra 10 GB a month are free for a year."}
      push: {title: "Student bonus", text: "Students get 10 GB more every month, free for a year."}

  - id: senior-talk
    title: "Talk 60plus"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 9.9
    order: change-plan
    lasts: forever
    value: {clv: "95", cash_flow: "9.9 * 12", gross_adds: "0"}
    prior: {default: 0.05, sms: 0.035, web: 0.045, desk: 0.1, email: 0.025, ivr: 0.023}
    affinity:
      - {tag: voice_min_30d, weight: 0.5, center: 200, scale: 120}
      - {tag: age, weight: 0.3, center: 67, scale: 6}
      - {tag: senior, equals: true, weight: 0.4}
      - {tag: care_calls_30d, weight: 0.2, center: 1, scale: 1}
    rules:
      eligible: "!has(t.age) || t.age >= 60"
      applicable: "!owns('senior-talk')"
      suitable: "t.voice_min_30d > 60 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, web, desk, email, ivr]
    content:
      sms: {text: "Talk 60plus: Unlimited calls to all networks and a real person on the line: 9.90 a month. Book it in the app."}
      web: {title: "Talk 60plus", body: "Unlimited calls to all networks and a real person on the line: 9.90 a month."}
      desk: {script: "You called {{ t.voice_min_30d }} minutes in 30 days. Talk 60plus makes all calls free for EUR 9.90, with a hotline without menus."}
      email: {subject: "Talk 60plus", body: "Unlimited calls to all networks and a real person on the line: 9.90 a month. Book it in the app."}
      ivr: {prompt: "Unlimited calls to all networks and a real person on the line: 9.90 a month. Press 1 to hear more."}

  - id: senior-home-call
    title: "Home call button"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 12.9
    order: change-plan
    lasts: forever
    value: {clv: "120", cash_flow: "12.9 * 12", gross_adds: "1"}
    prior: {default: 0.02, sms: 0.014, web: 0.018, desk: 0.04, email: 0.01, ivr: 0.009}
    affinity:
      - {tag: partner, equals: false, weight: 0.3}
      - {tag: tenure_months, weight: 0.2, center: 40, scale: 20}
      - {tag: household_size, weight: -0.3, center: 2, scale: 1}
    rules:
      eligible: "t.senior"
      applicable: "!owns('senior-home-call')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, web, desk, email, ivr]
    content:
      sms: {text: "Home call button: A button for the wrist that calls family or the emergency line: 12.90 a month. Book it in the app."}
      web: {title: "Home call button", body: "A button for the wrist that calls family or the emergency line: 12.90 a month."}
      desk: {script: "The home call button reaches your family with one press, also when the phone lies in another room. EUR 12.90 a month."}
      email: {subject: "Home call button", body: "A button for the wrist that calls family or the emergency line: 12.90 a month. Book it in the app."}
      ivr: {prompt: "A button for the wrist that calls family or the emergency line: 12.90 a month. Press 1 to hear more."}

  # Voice
  - id: voice-flat
    title: "All-net flat"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 7.9
    order: change-plan
    lasts: forever
    value: {clv: "75", cash_flow: "7.9 * 12", gross_adds: "0"}
    prior: {default: 0.04, sms: 0.028, web: 0.036, desk: 0.08, email: 0.02, ivr: 0.018}
    affinity:
      - {tag: voice_min_30d, weight: 0.5, center: 180, scale: 100}
      - {tag: age, weight: 0.2, center: 45, scale: 15}
      - {tag: phone_service, equals: true, weight: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid')"
      applicable: "!owns('voice-flat')"
      suitable: "t.voice_min_30d > 90 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, web, desk, email, ivr]
    content:
      sms: {text: "All-net flat: Call all German networks as long as you like: 7.90 a month. Book it in the app."}
      web: {title: "All-net flat", body: "Call all German networks as long as you like: 7.90 a month."}
      desk: {script: "You called {{ t.voice_min_30d }} minutes in 30 days. The flat makes them all free for EUR 7.90."}
      email: {subject: "All-net flat", body: "Call all German networks as long as you like: 7.90 a month. Book it in the app."}
      ivr: {prompt: "Call all German networks as long as you like: 7.90 a month. Press 1 to hear more."}

  - id: voice-eu-flat
    title: "Calls to the EU"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 4.9
    order: change-plan
    lasts: forever
    value: {clv: "55", cash_flow: "4.9 * 12", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.042, web: 0.054, desk: 0.12, email: 0.03, ivr: 0.027}
    affinity:
      - {tag: voice_abroad_min_30d, weight: 0.6, center: 30, scale: 25}
      - {tag: language, equals: pl, weight: 0.3}
      - {tag: roaming_trips_365d, weight: 0.2, center: 2, scale: 2}
    rules:
      applicable: "!owns('voice-eu-flat') && !owns('voice-world-flat')"
      suitable: "t.voice_abroad_min_30d > 10 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, web, desk, email, ivr]
    content:
      sms: {text: "Calls to the EU: Calls from home to 27 EU countries: 4.90 a month. Book it in the app."}
      web: {title: "Calls to the EU", body: "Calls from home to 27 EU countries: 4.90 a month."}
      desk: {script: "You called abroad for {{ t.voice_abroad_min_30d }} minutes in 30 days. Calls to all EU countries are included for EUR 4.90."}
      email: {subject: "Calls to the EU", body: "Calls from home to 27 EU countries: 4.90 a month. Book it in the app."}
      ivr: {prompt: "Calls from home to 27 EU countries: 4.90 a month. Press 1 to hear more."}

  - id: voice-world-flat
    title: "Calls to 60 countries"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 9.9
    order: change-plan
    lasts: forever
    value: {clv: "90", cash_flow: "9.9 * 12", gross_adds: "0"}
    prior: {default: 0.04, sms: 0.028, web: 0.036, desk: 0.08, email: 0.02, ivr: 0.018}
    affinity:
      - {tag: voice_abroad_min_30d, weight: 0.6, center: 60, scale: 40}
      - {tag: language, equals: tr, weight: 0.4}
      - {tag: language, equals: ar, weight: 0.4}
    rules:
      applicable: "!owns('voice-world-flat')"
      suitable: "t.voice_abroad_min_30d > 30 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, web, desk, email, ivr]
    content:
      sms: {text: "Calls to 60 countries: 500 minutes to 60 countries: 9.90 a month. Book it in the app."}
      web: {title: "Calls to 60 countries", body: "500 minutes to 60 countries: 9.90 a month."}
      desk: {script: "You called abroad for {{ t.voice_abroad_min_30d }} minutes in 30 days. 500 minutes to 60 countries cost EUR 9.90."}
      email: {subject: "Calls to 60 countries", body: "500 minutes to 60 countries: 9.90 a month. Book it in the app."}
      ivr: {prompt: "500 minutes to 60 countries: 9.90 a month. Press 1 to hear more."}

  - id: voice-second-line
    title: "Second phone line"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 5
    order: change-plan
    lasts: forever
    value: {clv: "85", cash_flow: "5 * 12", gross_adds: "1"}
    prior: {default: 0.03, sms: 0.021, app: 0.03, web: 0.027, desk: 0.06, email: 0.015}
    affinity:
      - {tag: partner, equals: true, weight: 0.4}
      - {tag: dependents, equals: true, weight: 0.4}
      - {tag: tenure_months, weight: 0.2, center: 30, scale: 20}
      - {tag: household_size, weight: 0.3, center: 3, scale: 1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && t.phone_service"
      applicable: "t.phone_lines == 'one' && t.monthly_charges > 0 && !owns('voice-second-line')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, web, desk, email]
    content:
      sms: {text: "Second phone line: A second number in your home for 5.00 a month, without a new contract. Book it in the app."}
      app: {title: "Second phone line", body: "A second number in your home for 5.00 a month, without a new contract."}
      web: {title: "Second phone line", body: "A second number in your home for 5.00 a month, without a new contract."}
      desk: {script: "Your household has one phone line at EUR {{ t.monthly_charges }} a month. A second number adds EUR 5.00, without a new contract."}
      email: {subject: "Second phone line", body: "A second number in your home for 5.00 a month, without a new contract. Book it in the app."}

  - id: voice-home-phone
    title: "Phone for your internet line"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 4.9
    order: change-plan
    lasts: forever
    value: {clv: "70", cash_flow: "4.9 * 12", gross_adds: "1"}
    prior: {default: 0.035, sms: 0.025, web: 0.032, desk: 0.07, email: 0.018, ivr: 0.016}
    affinity:
      - {tag: senior, equals: true, weight: 0.4}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: tenure_months, weight: 0.2, center: 20, scale: 20}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "!t.phone_service && t.internet_service != 'none' && t.tenure_months >= 1 && !owns('voice-home-phone')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, web, desk, email, ivr]
    content:
      sms: {text: "Phone for your internet line: Add calls to your internet line: 4.90 a month, your old number included. Book it in the app."}
      web: {title: "Phone for your internet line", body: "Add calls to your internet line: 4.90 a month, your old number included."}
      desk: {script: "Your line carries internet only. Calls cost EUR 4.90 a month, and you can bring your old number. You have been with us for {{ t.tenure_months }} months, so set-up is free."}
      email: {subject: "Phone for your internet line", body: "Add calls to your internet line: 4.90 a month, your old number included. Book it in the app."}
      ivr: {prompt: "Add calls to your internet line: 4.90 a month, your old number included. Press 1 to hear more."}

  - id: voice-mailbox-plus
    title: "Mailbox that writes"
    owner: own
    family: voice-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 1.99
    order: change-plan
    lasts: forever
    value: {clv: "25", cash_flow: "1.99 * 12", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06}
    affinity:
      - {tag: voice_min_30d, weight: 0.3, center: 200, scale: 150}
      - {tag: app_opens_30d, weight: 0.2, center: 8, scale: 6}
    rules:
      applicable: "!owns('voice-mailbox-plus')"
      suitable: "!has(t.voice_min_30d) || t.voice_min_30d > 30"
    channels: [app, web, desk]
    content:
      app: {title: "Mailbox that writes", body: "Your voicemails as text: 1.99 a month."}
      web: {title: "Mailbox that writes", body: "Your voicemails as text: 1.99 a month."}
      desk: {script: "Instead of listening you read what was said to your mailbox, for EUR 1.99 a month."}

  # Prepaid packs. Bought from the balance, so what is on it matters more than anything else.
  - id: prepaid-day
    title: "Day pack, 1 GB"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 0.99
    order: add-data
    value: {clv: "3", cash_flow: "0.99", gross_adds: "0"}
    prior: {default: 0.08, sms: 0.056, app: 0.08, ivr: 0.036, push: 0.064, desk: 0.16}
    affinity:
      - {tag: usage_mb_7d, weight: 0.4, center: 800, scale: 600}
      - {tag: balance, weight: 0.2, center: 5, scale: 4}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "t.balance >= 0.99"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Day pack: 1 GB for today: 0.99. Book it in the app."}
      app: {title: "Day pack, 1 GB", body: "1 GB for today: 0.99."}
      ivr: {prompt: "1 GB for today: 0.99. Press 1 to hear more."}
      push: {title: "Day pack", text: "1 GB for today: 0.99."}
      desk: {script: "Your balance is EUR {{ t.balance }}. Day pack costs EUR 0.99 and starts at once."}

  - id: prepaid-week
    title: "Week pack, 3 GB"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 3.99
    order: add-data
    value: {clv: "9", cash_flow: "3.99", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.042, app: 0.06, ivr: 0.027, push: 0.048, desk: 0.12}
    affinity:
      - {tag: usage_mb_7d, weight: 0.4, center: 1500, scale: 900}
      - {tag: topups_90d, weight: 0.3, center: 3, scale: 2}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "t.balance >= 3.99"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Week pack: 3 GB and 50 minutes for a week: 3.99. Book it in the app."}
      app: {title: "Week pack, 3 GB", body: "3 GB and 50 minutes for a week: 3.99."}
      ivr: {prompt: "3 GB and 50 minutes for a week: 3.99. Press 1 to hear more."}
      push: {title: "Week pack", text: "3 GB and 50 minutes for a week: 3.99."}
      desk: {script: "Your balance is EUR {{ t.balance }}. Week pack costs EUR 3.99 and starts at once."}

  - id: prepaid-month-s
    title: "Month pack S, 6 GB"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 8.99
    volume: 6144
    order: add-data
    value: {clv: "30", cash_flow: "8.99", gross_adds: "0"}
    prior: {default: 0.05, sms: 0.035, app: 0.05, ivr: 0.023, push: 0.04, desk: 0.1}
    affinity:
      - {tag: usage_mb_30d, weight: 0.4, center: 4000, scale: 2000}
      - {tag: topup_eur_30d, weight: 0.3, center: 12, scale: 6}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "t.balance >= 8.99"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Month pack S: 6 GB and calls for four weeks: 8.99. Book it in the app."}
      app: {title: "Month pack S, 6 GB", body: "6 GB and calls for four weeks: 8.99."}
      ivr: {prompt: "6 GB and calls for four weeks: 8.99. Press 1 to hear more."}
      push: {title: "Month pack S", text: "6 GB and calls for four weeks: 8.99."}
      desk: {script: "Your balance is EUR {{ t.balance }}. Month pack S costs EUR 8.99 and starts at once."}

  - id: prepaid-month-m
    title: "Month pack M, 12 GB"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 12.99
    volume: 12288
    order: add-data
    value: {clv: "42", cash_flow: "12.99", gross_adds: "0"}
    prior: {default: 0.045, sms: 0.032, app: 0.045, ivr: 0.02, push: 0.036, desk: 0.09}
    affinity:
      - {tag: usage_mb_30d, weight: 0.5, center: 8000, scale: 3000}
      - {tag: topup_eur_30d, weight: 0.3, center: 18, scale: 8}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "t.balance >= 12.99"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Month pack M: 12 GB and calls for four weeks: 12.99. Book it in the app."}
      app: {title: "Month pack M, 12 GB", body: "12 GB and calls for four weeks: 12.99."}
      ivr: {prompt: "12 GB and calls for four weeks: 12.99. Press 1 to hear more."}
      push: {title: "Month pack M", text: "12 GB and calls for four weeks: 12.99."}
      desk: {script: "Your balance is EUR {{ t.balance }}. Month pack M costs EUR 12.99 and starts at once."}

  - id: prepaid-month-l
    title: "Month pack L, 25 GB"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 19.99
    volume: 25600
    order: add-data
    value: {clv: "58", cash_flow: "19.99", gross_adds: "0"}
    prior: {default: 0.03, sms: 0.021, app: 0.03, ivr: 0.013, push: 0.024, desk: 0.06}
    affinity:
      - {tag: usage_mb_30d, weight: 0.5, center: 15000, scale: 5000}
      - {tag: topup_eur_30d, weight: 0.4, center: 24, scale: 8}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "t.balance >= 19.99"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Month pack L: 25 GB and calls for four weeks: 19.99. Book it in the app."}
      app: {title: "Month pack L, 25 GB", body: "25 GB and calls for four weeks: 19.99."}
      ivr: {prompt: "25 GB and calls for four weeks: 19.99. Press 1 to hear more."}
      push: {title: "Month pack L", text: "25 GB and calls for four weeks: 19.99."}
      desk: {script: "Your balance is EUR {{ t.balance }}. Month pack L costs EUR 19.99 and starts at once."}

  # Paid once, so the cash arrives on the first day: watch this one when the active KPI is cash_flow.
  - id: prepaid-year
    title: "Year pack, 100 GB"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 59.99
    # A month's share of it.
    volume: 8533
    order: add-data
    value: {clv: "75", cash_flow: "59.99", gross_adds: "0"}
    prior: {default: 0.012, sms: 0.008, app: 0.012, ivr: 0.005, push: 0.01, desk: 0.024}
    affinity:
      - {tag: topups_90d, weight: 0.3, center: 4, scale: 2}
      - {tag: tenure_months, weight: 0.3, center: 18, scale: 12}
      - {tag: balance, weight: 0.4, center: 50, scale: 25}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "t.balance >= 59.99"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Year pack: 100 GB for twelve months, paid once: 59.99. Book it in the app."}
      app: {title: "Year pack, 100 GB", body: "100 GB for twelve months, paid once: 59.99."}
      ivr: {prompt: "100 GB for twelve months, paid once: 59.99. Press 1 to hear more."}
      push: {title: "Year pack", text: "100 GB for twelve months, paid once: 59.99."}
      desk: {script: "Your balance is EUR {{ t.balance }}. Year pack costs EUR 59.99 and starts at once."}

  - id: prepaid-topup-bonus
    title: "Top up 15, get 18"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 15
    accepted_by: {event: telco.topup.completed, sum: data.amount, at_least: 15, within: 3d}
    order: add-credit
    value: {clv: "12", cash_flow: "12", gross_adds: "0"}
    prior: {default: 0.07, sms: 0.049, app: 0.07, ivr: 0.032, push: 0.056, desk: 0.14}
    affinity:
      - {tag: balance, weight: -0.5, center: 3, scale: 2}
      - {tag: topups_90d, weight: 0.3, center: 3, scale: 2}
      - {tag: topup_eur_30d, weight: 0.2, center: 15, scale: 8}
    rules:
      eligible: "t.contract == 'prepaid'"
      suitable: "!has(t.balance) || t.balance < 10"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Top up 15 within three days and we add 3."}
      app: {title: "Top up 15, get 18", body: "Top up 15 within three days and we add 3."}
      ivr: {prompt: "Top up 15 within three days and we add 3. Press 1 to hear more."}
      push: {title: "Top up 15", text: "Top up 15 within three days and we add 3."}
      desk: {script: "When you top up EUR 15 today, EUR 18 arrive on the balance."}

  - id: prepaid-auto-topup
    title: "Automatic top-up"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    price: 0
    order: add-data
    lasts: forever
    value: {clv: "60", cash_flow: "30", gross_adds: "0"}
    prior: {default: 0.04, sms: 0.028, app: 0.04, ivr: 0.018, push: 0.032, desk: 0.08}
    affinity:
      - {tag: topups_90d, weight: 0.5, center: 4, scale: 2}
      - {tag: app_user, equals: true, weight: 0.3}
      - {tag: payment_method, equals: credit_card, weight: 0.3}
    rules:
      eligible: "t.contract == 'prepaid'"
      applicable: "!owns('prepaid-auto-topup')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Automatic top-up: Never out of balance: 10 when it falls below 2, and 1 GB a month for it. Book it in the app."}
      app: {title: "Automatic top-up", body: "Never out of balance: 10 when it falls below 2, and 1 GB a month for it."}
      ivr: {prompt: "Never out of balance: 10 when it falls below 2, and 1 GB a month for it. Press 1 to hear more."}
      push: {title: "Automatic top-up", text: "Never out of balance: 10 when it falls below 2, and 1 GB a month for it."}
      desk: {script: "With automatic top-up you get 1 GB a month on top, and you can switch it off in the app."}

  - id: prepaid-to-postpaid
    title: "From prepaid to Data M"
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 19.9
    volume: 18432
    order: change-plan
    value: {clv: "210", cash_flow: "19.9 * 12", gross_adds: "1"}
    prior: {default: 0.02, sms: 0.014, app: 0.02, desk: 0.04, push: 0.016, ivr: 0.009}
    affinity:
      - {tag: topup_eur_30d, weight: 0.6, center: 18, scale: 6}
      - {tag: tenure_months, weight: 0.2, center: 12, scale: 10}
      - {tag: usage_mb_30d, weight: 0.3, center: 7000, scale: 4000}
      - {tag: payment_method, equals: direct_debit, weight: 0.3}
    lever: 5
    rules:
      eligible: "t.contract == 'prepaid' && (!has(t.age) || t.age >= 18) && (!has(t.credit_class) || t.credit_class in ['a', 'b'])"
      applicable: "!owns('data-m')"
      suitable: "t.topup_eur_30d >= 12 && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [sms, app, desk, push, ivr]
    content:
      sms: {text: "From prepaid to Data M: Same number, 18 GB, 19.90 a month and your balance paid out. Book it in the app."}
      app: {title: "From prepaid to Data M", body: "Same number, 18 GB, 19.90 a month and your balance paid out."}
      desk: {script: "You top up about EUR {{ t.topup_eur_30d }} a month. With Data M you get 18 GB for EUR 19.90 and keep your number."}
      push: {title: "From prepaid to Data M", text: "Same number, 18 GB, 19.90 a month and your balance paid out."}
      ivr: {prompt: "Same number, 18 GB, 19.90 a month and your balance paid out. Press 1 to hear more."}

  # The only offers prepaid customers see in Christmas week, see calendar in rules.yaml.
  - id: xmas-data-gift
    title: "Christmas data gift"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    campaign: xmas
    valid: {from: 2026-12-20, to: 2026-12-28}
    price: 5.99
    order: add-data
    value: {clv: "10", cash_flow: "5.99", gross_adds: "0"}
    prior: {default: 0.09, sms: 0.063, app: 0.09, ivr: 0.041, push: 0.072, desk: 0.18}
    affinity:
      - {tag: usage_mb_30d, weight: 0.3, center: 5000, scale: 3000}
      - {tag: topups_90d, weight: 0.3, center: 3, scale: 2}
      - {tag: age, weight: -0.2, center: 35, scale: 15}
    rules:
      eligible: "t.contract == 'prepaid'"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Christmas data gift: 20 GB for Christmas, for you and one friend: 5.99. Book it in the app."}
      app: {title: "Christmas data gift", body: "20 GB for Christmas, for you and one friend: 5.99."}
      ivr: {prompt: "20 GB for Christmas, for you and one friend: 5.99. Press 1 to hear more."}
      push: {title: "Christmas data gift", text: "20 GB for Christmas, for you and one friend: 5.99."}
      desk: {script: "For EUR 5.99 you and a friend get 20 GB each until the end of the year."}

  - id: xmas-calls-home
    title: "Christmas calls home"
    owner: own
    family: prepaid-pack
    group: growth
    kind: offer
    purpose: marketing
    campaign: xmas
    valid: {from: 2026-12-20, to: 2026-12-28}
    price: 4.99
    order: add-data
    value: {clv: "8", cash_flow: "4.99", gross_adds: "0"}
    prior: {default: 0.06, sms: 0.042, app: 0.06, ivr: 0.027, push: 0.048, desk: 0.12}
    affinity:
      - {tag: voice_abroad_min_30d, weight: 0.7, center: 15, scale: 15}
      - {tag: language, equals: tr, weight: 0.2}
      - {tag: language, equals: uk, weight: 0.4}
      - {tag: language, equals: pl, weight: 0.4}
    rules:
      eligible: "t.contract == 'prepaid'"
    channels: [sms, app, ivr, push, desk]
    content:
      sms: {text: "Christmas calls home: 300 minutes to family in 60 countries: 4.99. Book it in the app."}
      app: {title: "Christmas calls home", body: "300 minutes to family in 60 countries: 4.99."}
      ivr: {prompt: "300 minutes to family in 60 countries: 4.99. Press 1 to hear more."}
      push: {title: "Christmas calls home", text: "300 minutes to family in 60 countries: 4.99."}
      desk: {script: "300 minutes to 60 countries, to be used until 6 January, for EUR 4.99."}

  # Family
  - id: family-card
    title: "FamilyCard, second SIM"
    owner: own
    family: family-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 9.9
    order: change-plan
    lasts: forever
    value: {clv: "170", cash_flow: "9.9 * 12", gross_adds: "1"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, email: 0.018}
    affinity:
      - {tag: partner, equals: true, weight: 0.6}
      - {tag: household_size, weight: 0.3, center: 2, scale: 1}
      - {tag: tenure_months, weight: 0.2, center: 24, scale: 18}
      - {tag: phone_lines, equals: several, weight: 0.2}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18) && (!has(t.credit_class) || t.credit_class in ['a', 'b'])"
      applicable: "t.monthly_charges >= 20 && !owns('family-card') && (!has(t.mobile_lines) || t.mobile_lines < 4)"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "FamilyCard, second SIM", body: "A second line with 10 GB for 9.90 on the same bill."}
      web: {title: "FamilyCard, second SIM", body: "A second line with 10 GB for 9.90 on the same bill."}
      desk: {script: "Your bill is EUR {{ t.monthly_charges }} a month. A second line with 10 GB adds EUR 9.90, on the same bill."}
      email: {subject: "FamilyCard, second SIM", body: "A second line with 10 GB for 9.90 on the same bill. Book it in the app."}

  - id: family-kids
    title: "KidsCard with parental control"
    owner: own
    family: family-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 6.9
    order: change-plan
    lasts: forever
    value: {clv: "130", cash_flow: "6.9 * 12", gross_adds: "1"}
    prior: {default: 0.04, app: 0.04, web: 0.036, desk: 0.08, email: 0.02}
    affinity:
      - {tag: dependents, equals: true, weight: 0.9}
      - {tag: household_size, weight: 0.4, center: 3, scale: 1}
      - {tag: age, weight: 0.1, center: 38, scale: 8}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "t.dependents && t.tenure_months >= 1 && !owns('family-kids')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "KidsCard with parental control", body: "A SIM for the child: 3 GB, quiet at night, 6.90 a month."}
      web: {title: "KidsCard with parental control", body: "A SIM for the child: 3 GB, quiet at night, 6.90 a month."}
      desk: {script: "KidsCard has 3 GB, no hidden costs, and sleeps at night. As a customer of {{ t.tenure_months }} months you pay EUR 6.90."}
      email: {subject: "KidsCard with parental control", body: "A SIM for the child: 3 GB, quiet at night, 6.90 a month. Book it in the app."}

  - id: family-share
    title: "Data for the whole family"
    owner: own
    family: family-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 44.9
    order: change-plan
    lasts: forever
    value: {clv: "310", cash_flow: "44.9 * 12", gross_adds: "1"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006}
    affinity:
      - {tag: dependents, equals: true, weight: 0.5}
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: mobile_lines, weight: 0.5, center: 3, scale: 1}
      - {tag: monthly_charges, weight: 0.3, center: 70, scale: 20}
    rules:
      eligible: "(!has(t.contract) || t.contract != 'prepaid') && (!has(t.age) || t.age >= 18)"
      applicable: "t.monthly_charges >= 55 && !owns('family-share')"
      suitable: "(!has(t.household_size) || t.household_size >= 3) && (!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Data for the whole family", body: "100 GB shared by up to five lines: 44.90 a month."}
      web: {title: "Data for the whole family", body: "100 GB shared by up to five lines: 44.90 a month."}
      desk: {script: "One pot of 100 GB for up to five lines costs EUR 44.90. You now pay EUR {{ t.monthly_charges }}."}
      email: {subject: "Data for the whole family", body: "100 GB shared by up to five lines: 44.90 a month. Book it in the app."}

  - id: family-together
    title: "Mobile and home together"
    owner: own
    family: family-plan
    group: growth
    kind: offer
    purpose: marketing
    price: 19.9
    order: change-plan
    lasts: forever
    value: {clv: "220", cash_flow: "9.9 * 12", gross_adds: "1"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015}
    affinity:
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: contract_term, equals: two_year, weight: 0.3}
      - {tag: contract_term, equals: one_year, weight: 0.2}
      - {tag: monthly_charges, weight: 0.3, center: 80, scale: 20}
      - {tag: paperless_billing, equals: true, weight: 0.1}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.credit_class) || t.credit_class in ['a', 'b'])"
      applicable: "t.internet_service in ['dsl', 'fiber'] && t.monthly_charges >= 40 && !owns('family-together')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Mobile and home together", body: "Home and mobile from us: 10 a month less on every bill."}
      web: {title: "Mobile and home together", body: "Home and mobile from us: 10 a month less on every bill."}
      desk: {script: "You already pay EUR {{ t.monthly_charges }} for your home. Bring your mobile line and every bill shrinks by EUR 10."}
      email: {subject: "Mobile and home together", body: "Home and mobile from us: 10 a month less on every bill. Book it in the app."}

  # Internet at home. The churn tables know these customers best: service, term and charges, but often no age.
  - id: home-fiber-250
    title: "Fibre 250"
    owner: own
    family: home-internet
    group: growth
    kind: offer
    purpose: marketing
    price: 39.9
    order: add-product
    lasts: forever
    value: {clv: "230", cash_flow: "39.9 * 12 - 120", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015, ivr: 0.013}
    affinity:
      - {tag: streaming_tv, equals: true, weight: 0.3}
      - {tag: streaming_movies, equals: true, weight: 0.3}
      - {tag: contract_term, equals: two_year, weight: 0.3}
      - {tag: fiber_available, equals: true, weight: 0.7}
      - {tag: interest_home, weight: 0.3, center: 60, scale: 60}
      - {tag: monthly_charges, weight: 0.2, center: 55, scale: 15}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.fiber_available) || t.fiber_available)"
      applicable: "t.internet_service == 'dsl' && t.monthly_charges > 0 && !owns('home-fiber-250')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Fibre 250", body: "From DSL to fibre: 250 Mbit/s for 39.90, installed for free."}
      web: {title: "Fibre 250", body: "From DSL to fibre: 250 Mbit/s for 39.90, installed for free."}
      desk: {script: "You are on DSL and pay EUR {{ t.monthly_charges }}. Fibre 250 is about five times as fast for EUR 39.90, and the technician is free."}
      email: {subject: "Fibre 250", body: "From DSL to fibre: 250 Mbit/s for 39.90, installed for free. Book it in the app."}
      ivr: {prompt: "From DSL to fibre: 250 Mbit/s for 39.90, installed for free. Press 1 to hear more."}

  - id: home-fiber-500
    title: "Fibre 500"
    owner: own
    family: home-internet
    group: growth
    kind: offer
    purpose: marketing
    price: 49.9
    order: add-product
    lasts: forever
    value: {clv: "270", cash_flow: "49.9 * 12 - 120", gross_adds: "0"}
    prior: {default: 0.018, app: 0.018, web: 0.016, desk: 0.036, email: 0.009, ivr: 0.008}
    affinity:
      - {tag: dependents, equals: true, weight: 0.4}
      - {tag: streaming_tv, equals: true, weight: 0.3}
      - {tag: streaming_movies, equals: true, weight: 0.3}
      - {tag: household_size, weight: 0.4, center: 3, scale: 1}
      - {tag: fiber_available, equals: true, weight: 0.5}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.fiber_available) || t.fiber_available)"
      applicable: "t.internet_service == 'dsl' && t.monthly_charges >= 45 && !owns('home-fiber-500')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Fibre 500", body: "500 Mbit/s for 49.90: everybody streams at once."}
      web: {title: "Fibre 500", body: "500 Mbit/s for 49.90: everybody streams at once."}
      desk: {script: "With several people streaming, Fibre 500 keeps up. It is EUR 49.90; you now pay EUR {{ t.monthly_charges }}."}
      email: {subject: "Fibre 500", body: "500 Mbit/s for 49.90: everybody streams at once. Book it in the app."}
      ivr: {prompt: "500 Mbit/s for 49.90: everybody streams at once. Press 1 to hear more."}

  - id: home-fiber-1000
    title: "Fibre 1000"
    owner: own
    family: home-internet
    group: growth
    kind: offer
    purpose: marketing
    price: 10
    order: add-product
    lasts: forever
    value: {clv: "150", cash_flow: "10 * 12", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015, ivr: 0.013}
    affinity:
      - {tag: streaming_movies, equals: true, weight: 0.3}
      - {tag: streaming_tv, equals: true, weight: 0.2}
      - {tag: monthly_charges, weight: 0.3, center: 90, scale: 15}
      - {tag: price_sensitivity, weight: -0.4, center: 0.5, scale: 0.2}
      - {tag: gaming_mb_30d, weight: 0.2, center: 1500, scale: 1500}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.internet_service == 'fiber' && t.monthly_charges >= 70 && t.tenure_months >= 12 && !owns('home-fiber-1000')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Fibre 1000", body: "A gigabit for 10 more a month."}
      web: {title: "Fibre 1000", body: "A gigabit for 10 more a month."}
      desk: {script: "You have fibre already. The full gigabit is EUR 10 more than the EUR {{ t.monthly_charges }} you pay."}
      email: {subject: "Fibre 1000", body: "A gigabit for 10 more a month. Book it in the app."}
      ivr: {prompt: "A gigabit for 10 more a month. Press 1 to hear more."}

  - id: home-dsl-start
    title: "Internet at home, DSL 50"
    owner: own
    family: home-internet
    group: growth
    kind: offer
    purpose: marketing
    price: 24.9
    order: add-product
    lasts: forever
    value: {clv: "260", cash_flow: "24.9 * 10 - 60", gross_adds: "1"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, email: 0.018, ivr: 0.016}
    affinity:
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: contract_term, equals: two_year, weight: 0.2}
      - {tag: age, weight: -0.2, center: 50, scale: 15}
      - {tag: tethering_mb_30d, weight: 0.5, center: 2000, scale: 2000}
      - {tag: interest_home, weight: 0.4, center: 60, scale: 60}
    rules:
      eligible: "(!has(t.age) || t.age >= 18)"
      applicable: "t.internet_service == 'none' && t.tenure_months >= 2 && !owns('home-dsl-start') && !owns('home-5g-box')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Internet at home, DSL 50", body: "Internet at home from 24.90, router included."}
      web: {title: "Internet at home, DSL 50", body: "Internet at home from 24.90, router included."}
      desk: {script: "You have no internet at home with us. DSL 50 with router is EUR 24.90. After {{ t.tenure_months }} months with us the first two are free."}
      email: {subject: "Internet at home, DSL 50", body: "Internet at home from 24.90, router included. Book it in the app."}
      ivr: {prompt: "Internet at home from 24.90, router included. Press 1 to hear more."}

  - id: home-5g-box
    title: "5G box for the home"
    owner: own
    family: home-internet
    group: growth
    kind: offer
    purpose: marketing
    price: 34.9
    order: add-product
    lasts: forever
    value: {clv: "240", cash_flow: "34.9 * 12 - 180", gross_adds: "1"}
    prior: {default: 0.022, app: 0.022, web: 0.02, desk: 0.044, email: 0.011, ivr: 0.01}
    affinity:
      - {tag: coverage_5g_home, equals: true, weight: 0.6}
      - {tag: tethering_mb_30d, weight: 0.5, center: 3000, scale: 2500}
      - {tag: contract_term, equals: monthly, weight: 0.2}
      - {tag: age, weight: -0.2, center: 40, scale: 15}
    rules:
      eligible: "(!has(t.age) || t.age >= 18) && (!has(t.coverage_5g_home) || t.coverage_5g_home)"
      applicable: "t.internet_service == 'none' && t.tenure_months >= 1 && !owns('home-5g-box')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "5G box for the home", body: "Plug in, done: internet at home over 5G for 34.90."}
      web: {title: "5G box for the home", body: "Plug in, done: internet at home over 5G for 34.90."}
      desk: {script: "The 5G box needs no technician. EUR 34.90 a month, and after {{ t.tenure_months }} months with us no set-up fee."}
      email: {subject: "5G box for the home", body: "Plug in, done: internet at home over 5G for 34.90. Book it in the app."}
      ivr: {prompt: "Plug in, done: internet at home over 5G for 34.90. Press 1 to hear more."}

  - id: home-wifi-plus
    title: "Wi-Fi in every room"
    owner: own
    family: home-internet
    group: growth
    kind: offer
    purpose: marketing
    price: 4.9
    order: add-product
    lasts: forever
    value: {clv: "65", cash_flow: "4.9 * 12 - 40", gross_adds: "0"}
    prior: {default: 0.045, app: 0.045, web: 0.041, desk: 0.09, email: 0.022, ivr: 0.02}
    affinity:
      - {tag: internet_service, equals: fiber, weight: 0.3}
      - {tag: household_size, weight: 0.3, center: 3, scale: 1}
      - {tag: dependents, equals: true, weight: 0.2}
      - {tag: nps, weight: -0.2, center: 7, scale: 2}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !owns('home-wifi-plus')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Wi-Fi in every room", body: "Two mesh boxes and a check of your rooms: 4.90 a month."}
      web: {title: "Wi-Fi in every room", body: "Two mesh boxes and a check of your rooms: 4.90 a month."}
      desk: {script: "Wi-Fi Plus brings two mesh boxes for EUR 4.90 a month. It works with your {{ t.internet_service }} line as it is."}
      email: {subject: "Wi-Fi in every room", body: "Two mesh boxes and a check of your rooms: 4.90 a month. Book it in the app."}
      ivr: {prompt: "Two mesh boxes and a check of your rooms: 4.90 a month. Press 1 to hear more."}

  - id: home-upload-boost
    title: "Upload boost"
    owner: own
    family: home-internet
    group: growth
    kind: offer
    purpose: marketing
    price: 3.9
    order: add-product
    lasts: forever
    value: {clv: "55", cash_flow: "3.9 * 12", gross_adds: "0"}
    prior: {default: 0.03, app: 0.03, web: 0.027, desk: 0.06, email: 0.015, ivr: 0.013}
    affinity:
      - {tag: online_backup, equals: true, weight: 0.5}
      - {tag: monthly_charges, weight: 0.2, center: 80, scale: 15}
      - {tag: age, weight: -0.1, center: 45, scale: 15}
    rules:
      applicable: "t.internet_service == 'fiber' && t.monthly_charges > 60 && !owns('home-upload-boost')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Upload boost", body: "Twice the upload for home office and gaming: 3.90 a month."}
      web: {title: "Upload boost", body: "Twice the upload for home office and gaming: 3.90 a month."}
      desk: {script: "The upload boost doubles what you can send, for EUR 3.90 a month on top of EUR {{ t.monthly_charges }}."}
      email: {subject: "Upload boost", body: "Twice the upload for home office and gaming: 3.90 a month. Book it in the app."}
      ivr: {prompt: "Twice the upload for home office and gaming: 3.90 a month. Press 1 to hear more."}

  # Extras of the home
  # In the churn table those who hold it leave a third as often as those who do not: most of the clv comes from that.
  - id: extra-security
    title: "Online security"
    owner: own
    family: home-extras
    group: growth
    kind: offer
    purpose: marketing
    price: 4.99
    order: add-product
    lasts: forever
    value: {clv: "85", cash_flow: "4.99 * 12", gross_adds: "0"}
    prior: {default: 0.045, app: 0.045, web: 0.041, desk: 0.09, email: 0.022, ivr: 0.02}
    affinity:
      - {tag: contract_term, equals: two_year, weight: 0.4}
      - {tag: contract_term, equals: one_year, weight: 0.3}
      - {tag: dependents, equals: true, weight: 0.3}
      - {tag: payment_method, equals: credit_card, weight: 0.2}
      - {tag: online_backup, equals: true, weight: 0.3}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.online_security && t.monthly_charges > 0 && !owns('extra-security')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Online security", body: "Virus and phishing protection for ten devices: 4.99 a month."}
      web: {title: "Online security", body: "Virus and phishing protection for ten devices: 4.99 a month."}
      desk: {script: "Security covers ten devices for EUR 4.99 a month, on your bill of EUR {{ t.monthly_charges }}."}
      email: {subject: "Online security", body: "Virus and phishing protection for ten devices: 4.99 a month. Book it in the app."}
      ivr: {prompt: "Virus and phishing protection for ten devices: 4.99 a month. Press 1 to hear more."}

  - id: extra-backup
    title: "Online backup, 1 TB"
    owner: own
    family: home-extras
    group: growth
    kind: offer
    purpose: marketing
    price: 3.99
    order: add-product
    lasts: forever
    value: {clv: "65", cash_flow: "3.99 * 9", gross_adds: "0"}
    prior: {default: 0.04, app: 0.04, web: 0.036, desk: 0.08, email: 0.02, ivr: 0.018}
    affinity:
      - {tag: online_security, equals: true, weight: 0.4}
      - {tag: dependents, equals: true, weight: 0.3}
      - {tag: contract_term, equals: one_year, weight: 0.3}
      - {tag: contract_term, equals: two_year, weight: 0.3}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.online_backup && t.tenure_months >= 1 && !owns('extra-backup')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Online backup, 1 TB", body: "1 TB for photos and files, kept in Frankfurt: 3.99 a month."}
      web: {title: "Online backup, 1 TB", body: "1 TB for photos and files, kept in Frankfurt: 3.99 a month."}
      desk: {script: "Your photos are safe in a data centre in Frankfurt for EUR 3.99 a month. After {{ t.tenure_months }} months with us, three months are free."}
      email: {subject: "Online backup, 1 TB", body: "1 TB for photos and files, kept in Frankfurt: 3.99 a month. Book it in the app."}
      ivr: {prompt: "1 TB for photos and files, kept in Frankfurt: 3.99 a month. Press 1 to hear more."}

  - id: extra-tech-support
    title: "Premium tech support"
    owner: own
    family: home-extras
    group: growth
    kind: offer
    purpose: marketing
    price: 5.99
    order: add-product
    lasts: forever
    value: {clv: "95", cash_flow: "5.99 * 12", gross_adds: "0"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, email: 0.018, ivr: 0.016}
    affinity:
      - {tag: senior, equals: true, weight: 0.4}
      - {tag: care_calls_30d, weight: 0.4, center: 1, scale: 1}
      - {tag: internet_service, equals: fiber, weight: 0.3}
      - {tag: contract_term, equals: two_year, weight: 0.2}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.tech_support && !owns('extra-tech-support')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Premium tech support", body: "A technician on the phone within two minutes, every day: 5.99 a month."}
      web: {title: "Premium tech support", body: "A technician on the phone within two minutes, every day: 5.99 a month."}
      desk: {script: "With premium support you reach a technician in two minutes, for EUR 5.99. Your internet at home is {{ t.internet_service }}."}
      email: {subject: "Premium tech support", body: "A technician on the phone within two minutes, every day: 5.99 a month. Book it in the app."}
      ivr: {prompt: "A technician on the phone within two minutes, every day: 5.99 a month. Press 1 to hear more."}

  - id: extra-parental
    title: "Parental control"
    owner: own
    family: home-extras
    group: growth
    kind: offer
    purpose: marketing
    price: 2.99
    order: add-product
    lasts: forever
    value: {clv: "40", cash_flow: "2.99 * 12", gross_adds: "0"}
    prior: {default: 0.05, app: 0.05, web: 0.045, desk: 0.1, email: 0.025, ivr: 0.023}
    affinity:
      - {tag: dependents, equals: true, weight: 0.8}
      - {tag: partner, equals: true, weight: 0.2}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && t.dependents && t.monthly_charges > 0 && !owns('extra-parental')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Parental control", body: "Screen time and filters for all devices at home: 2.99 a month."}
      web: {title: "Parental control", body: "Screen time and filters for all devices at home: 2.99 a month."}
      desk: {script: "Filters and screen time for every device at home, for EUR 2.99 a month on top of EUR {{ t.monthly_charges }}."}
      email: {subject: "Parental control", body: "Screen time and filters for all devices at home: 2.99 a month. Book it in the app."}
      ivr: {prompt: "Screen time and filters for all devices at home: 2.99 a month. Press 1 to hear more."}

  - id: extra-safe-bundle
    title: "Safe home bundle"
    owner: own
    family: home-extras
    group: growth
    kind: offer
    purpose: marketing
    price: 9.99
    order: add-product
    lasts: forever
    value: {clv: "150", cash_flow: "9.99 * 12", gross_adds: "0"}
    prior: {default: 0.025, app: 0.025, web: 0.023, desk: 0.05, email: 0.013, ivr: 0.011}
    affinity:
      - {tag: internet_service, equals: fiber, weight: 0.3}
      - {tag: dependents, equals: true, weight: 0.3}
      - {tag: tenure_months, weight: 0.2, center: 24, scale: 18}
      - {tag: price_sensitivity, weight: -0.2, center: 0.5, scale: 0.2}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.online_security && !t.online_backup && !t.tech_support && t.monthly_charges > 30 && !owns('extra-safe-bundle')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Safe home bundle", body: "Security, backup and support together: 9.99 instead of 14.97."}
      web: {title: "Safe home bundle", body: "Security, backup and support together: 9.99 instead of 14.97."}
      desk: {script: "Security, backup and support cost EUR 9.99 together. You have none of them on your EUR {{ t.monthly_charges }} bill yet."}
      email: {subject: "Safe home bundle", body: "Security, backup and support together: 9.99 instead of 14.97. Book it in the app."}
      ivr: {prompt: "Security, backup and support together: 9.99 instead of 14.97. Press 1 to hear more."}

  - id: extra-fixed-ip
    title: "Fixed address and domain"
    owner: own
    family: home-extras
    group: growth
    kind: offer
    purpose: marketing
    price: 4.9
    order: add-product
    lasts: forever
    value: {clv: "50", cash_flow: "4.9 * 12", gross_adds: "0"}
    prior: {default: 0.012, app: 0.012, web: 0.011, desk: 0.024, email: 0.006, ivr: 0.005}
    affinity:
      - {tag: online_backup, equals: true, weight: 0.3}
      - {tag: gaming_mb_30d, weight: 0.3, center: 2000, scale: 2000}
      - {tag: age, weight: -0.1, center: 45, scale: 15}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !owns('extra-fixed-ip')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email, ivr]
    content:
      app: {title: "Fixed address and domain", body: "A fixed address for server, camera or office: 4.90 a month."}
      web: {title: "Fixed address and domain", body: "A fixed address for server, camera or office: 4.90 a month."}
      desk: {script: "With a fixed address you reach your home from anywhere. EUR 4.90 a month for {{ t.internet_service }} lines."}
      email: {subject: "Fixed address and domain", body: "A fixed address for server, camera or office: 4.90 a month. Book it in the app."}
      ivr: {prompt: "A fixed address for server, camera or office: 4.90 a month. Press 1 to hear more."}

  # TV
  - id: tv-start
    title: "TV Start"
    owner: own
    family: tv
    group: growth
    kind: offer
    purpose: marketing
    price: 7.9
    order: add-product
    lasts: forever
    value: {clv: "105", cash_flow: "7.9 * 12", gross_adds: "0"}
    prior: {default: 0.04, app: 0.04, web: 0.036, desk: 0.08, email: 0.02}
    affinity:
      - {tag: streaming_movies, equals: true, weight: 0.4}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: dependents, equals: true, weight: 0.2}
      - {tag: age, weight: 0.1, center: 45, scale: 15}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.streaming_tv && !owns('tv-start') && !owns('tv-cinema')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "TV Start", body: "110 channels and 50 hours of recording: 7.90 a month."}
      web: {title: "TV Start", body: "110 channels and 50 hours of recording: 7.90 a month."}
      desk: {script: "TV Start has 110 channels and recording for EUR 7.90, on the {{ t.internet_service }} line you have."}
      email: {subject: "TV Start", body: "110 channels and 50 hours of recording: 7.90 a month. Book it in the app."}

  - id: tv-cinema
    title: "Films and series"
    owner: own
    family: tv
    group: growth
    kind: offer
    purpose: marketing
    price: 11.9
    order: add-product
    lasts: forever
    value: {clv: "125", cash_flow: "11.9 * 12", gross_adds: "0"}
    prior: {default: 0.035, app: 0.035, web: 0.032, desk: 0.07, email: 0.018}
    affinity:
      - {tag: streaming_tv, equals: true, weight: 0.5}
      - {tag: internet_service, equals: fiber, weight: 0.3}
      - {tag: partner, equals: true, weight: 0.2}
      - {tag: monthly_charges, weight: 0.2, center: 80, scale: 20}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.streaming_movies && t.tenure_months >= 1 && !owns('tv-cinema')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Films and series", body: "Two film services in one for 11.90 a month."}
      web: {title: "Films and series", body: "Two film services in one for 11.90 a month."}
      desk: {script: "Two film services for EUR 11.90 together. As a customer of {{ t.tenure_months }} months you try both free for 30 days."}
      email: {subject: "Films and series", body: "Two film services in one for 11.90 a month. Book it in the app."}

  - id: tv-sport
    title: "Sport live"
    owner: own
    family: tv
    group: growth
    kind: offer
    purpose: marketing
    price: 14.9
    order: add-product
    lasts: forever
    value: {clv: "115", cash_flow: "14.9 * 12", gross_adds: "0"}
    prior: {default: 0.02, app: 0.02, web: 0.018, desk: 0.04, email: 0.01}
    affinity:
      - {tag: sports_clips_30d, weight: 0.7, center: 8, scale: 6}
      - {tag: sports_user, equals: true, weight: 0.6}
      - {tag: streaming_tv, equals: true, weight: 0.3}
      - {tag: age, weight: -0.1, center: 40, scale: 15}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !owns('tv-sport')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "Sport live", body: "League, cup and Formula races: 14.90 a month, to be cancelled monthly."}
      web: {title: "Sport live", body: "League, cup and Formula races: 14.90 a month, to be cancelled monthly."}
      desk: {script: "Sport live shows league and cup for EUR 14.90, month by month. Your {{ t.internet_service }} line carries it in UHD."}
      email: {subject: "Sport live", body: "League, cup and Formula races: 14.90 a month, to be cancelled monthly. Book it in the app."}

  - id: tv-all
    title: "TV and films complete"
    owner: own
    family: tv
    group: growth
    kind: offer
    purpose: marketing
    price: 19.9
    order: add-product
    lasts: forever
    value: {clv: "190", cash_flow: "19.9 * 12", gross_adds: "0"}
    prior: {default: 0.015, app: 0.015, web: 0.013, desk: 0.03, email: 0.007}
    affinity:
      - {tag: internet_service, equals: fiber, weight: 0.5}
      - {tag: partner, equals: true, weight: 0.3}
      - {tag: dependents, equals: true, weight: 0.3}
      - {tag: price_sensitivity, weight: -0.4, center: 0.5, scale: 0.2}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && !t.streaming_tv && !t.streaming_movies && t.monthly_charges > 35 && !owns('tv-all')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    # Owners of a part are not offered the bundle: they would pay for the part twice.
    components: [tv-start, tv-cinema]
    channels: [app, web, desk, email]
    content:
      app: {title: "TV and films complete", body: "All channels, films and recording: 19.90 instead of 27.70."}
      web: {title: "TV and films complete", body: "All channels, films and recording: 19.90 instead of 27.70."}
      desk: {script: "Everything together is EUR 19.90. You pay EUR {{ t.monthly_charges }} now and stream neither TV nor films with us."}
      email: {subject: "TV and films complete", body: "All channels, films and recording: 19.90 instead of 27.70. Book it in the app."}

  - id: tv-kids
    title: "TV for kids"
    owner: own
    family: tv
    group: growth
    kind: offer
    purpose: marketing
    price: 3.9
    order: add-product
    lasts: forever
    value: {clv: "45", cash_flow: "3.9 * 12", gross_adds: "0"}
    prior: {default: 0.04, app: 0.04, web: 0.036, desk: 0.08, email: 0.02}
    affinity:
      - {tag: dependents, equals: true, weight: 0.9}
      - {tag: streaming_tv, equals: true, weight: 0.3}
    rules:
      applicable: "t.internet_service in ['dsl', 'fiber'] && t.dependents && t.monthly_charges > 0 && !owns('tv-kids')"
      suitable: "(!has(t.open_complaints) || t.open_complaints == 0)"
    channels: [app, web, desk, email]
    content:
      app: {title: "TV for kids", body: "Series without advertising, with a timer: 3.90 a month."}
      web: {title: "TV for kids", body: "Series without advertising, with a timer: 3.90 a month."}
      desk: {script: "TV for kids has no advertising and a timer, for EUR 3.90 on top of EUR {{ t.monthly_charges }}."}
      email: {subject: "TV for kids", body: "Series without advertising, with a timer: 3.90 a month. Book it in the app."}
