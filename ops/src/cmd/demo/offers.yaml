# The demo's offers for the app, the web, the help desk and campaigns. Those of its journeys are in the recipes.
#
# Prices are per month, except in the family `bundle`. The value `clv` is the margin of the first year: a third of the revenue.
offers:
  # Plans and options
  - id: plan-s
    title: "Plan S, 8 GB"
    family: data-plan
    group: plans
    price: 15
    value: {clv: 60, revenue_30d: 15}
    valid: {to: 2020-01-01}
    channels: [app, web, desk]
    content:
      default: {title: "Plan S, 8 GB"}

  - id: plan-m
    title: "Plan M, 20 GB"
    family: data-plan
    group: plans
    price: 20
    order: change-contract
    lasts: forever
    replaces: family
    value: {clv: 80, revenue_30d: 20}
    prior: {default: 0.04}
    affinity: [{tag: data_gb, weight: 0.5, center: 6, scale: 3}]
    rules: {eligible: "t.contract == 'postpaid' && t.data_gb >= 6"}
    channels: [app, web, desk]
    content:
      default: {title: "Room to breathe: 20 GB", body: "Move up to Plan M for {{ price | money }} a month, and stop counting megabytes."}
      desk: {script: "You often come close to your data limit. Plan M gives you 20 GB for {{ price | money }} a month."}

  - id: plan-l
    title: "Plan L, 40 GB"
    family: data-plan
    group: plans
    price: 28
    order: change-contract
    lasts: forever
    replaces: family
    value: {clv: 112, revenue_30d: 28}
    prior: {default: 0.04}
    affinity: [{tag: data_gb, weight: 0.5, center: 14, scale: 5}]
    rules: {eligible: "t.contract == 'postpaid' && t.data_gb >= 14"}
    channels: [app, web, desk]
    content:
      default: {title: "Twice the data: 40 GB", body: "Stream on the go with Plan L, for {{ price | money }} a month."}
      desk: {script: "Plan L doubles your data to 40 GB, for {{ price | money }} a month. It starts today."}

  - id: plan-xl
    title: "Plan XL, 80 GB"
    family: data-plan
    group: plans
    price: 38
    order: change-contract
    lasts: forever
    replaces: family
    value: {clv: 152, revenue_30d: 38}
    prior: {default: 0.03}
    affinity: [{tag: data_gb, weight: 0.5, center: 28, scale: 8}]
    rules: {eligible: "t.contract == 'postpaid' && t.data_gb >= 28"}
    channels: [app, web, desk]
    content:
      default: {title: "80 GB at full 5G speed", body: "Plan XL has room for every series and every video call, for {{ price | money }} a month."}
      desk: {script: "With Plan XL you get 80 GB at full 5G speed, for {{ price | money }} a month."}

  - id: family-line
    title: "Family line"
    family: extra-line
    group: family
    price: 9.99
    order: add-subscription
    value: {clv: 40, revenue_30d: 9.99}
    prior: {default: 0.04}
    affinity: [{tag: household_size, weight: 0.5, center: 2, scale: 1}]
    rules: {eligible: "t.contract == 'postpaid' && t.household_size >= 2", applicable: "!owns('family-line')"}
    channels: [app, web, desk]
    content:
      default: {title: "Add a line for someone you love", body: "10 GB with unlimited calls and texts, on your bill, for {{ price | money }} a month."}
      desk: {script: "Does anyone at home need a plan? I can add a line with 10 GB to your bill for {{ price | money }} a month."}

  - id: kids-line
    title: "First phone plan for children"
    family: extra-line
    group: family
    price: 5.99
    order: add-subscription
    value: {clv: 24, revenue_30d: 5.99}
    prior: {default: 0.04}
    affinity: [{tag: household_size, weight: 0.5, center: 2, scale: 1}]
    rules: {eligible: "t.household_size >= 3", applicable: "!owns('kids-line')"}
    channels: [app, web, desk]
    content:
      default: {title: "Their first phone, your rules", body: "3 GB, a content filter and no surprise costs, for {{ price | money }} a month."}
      desk: {script: "Our children's plan has 3 GB, a content filter and a fixed price of {{ price | money }} a month."}

  - id: watch-sim
    title: "Smartwatch eSIM"
    family: watch
    group: family
    price: 4.99
    order: add-subscription
    value: {clv: 20, revenue_30d: 4.99}
    prior: {default: 0.02}
    rules: {eligible: "t.contract == 'postpaid'", applicable: "!owns('watch-sim')"}
    channels: [app, web, desk]
    content:
      default: {title: "Leave your phone at home", body: "Take calls and stream music on your watch, with the same number, for {{ price | money }} a month."}
      desk: {script: "Do you wear a smartwatch? It can share your number and data for {{ price | money }} a month."}

  - id: world-calls
    title: "International calls"
    family: voice
    group: travel
    price: 6.99
    order: add-subscription
    value: {clv: 28, revenue_30d: 6.99}
    prior: {default: 0.02}
    affinity: [{tag: trips_per_year, weight: 0.5, center: 2, scale: 3}]
    rules: {applicable: "!owns('world-calls')"}
    channels: [app, web, desk]
    content:
      default: {title: "Call 50 countries for one price", body: "300 minutes to family and friends abroad, for {{ price | money }} a month."}
      desk: {script: "If you call abroad, 300 minutes to 50 countries cost {{ price | money }} a month."}

  - id: travel-plus
    title: "Travel Plus"
    family: roaming
    group: travel
    price: 9.99
    order: add-subscription
    value: {clv: 40, revenue_30d: 9.99}
    prior: {default: 0.04}
    affinity: [{tag: trips_per_year, weight: 0.5, center: 2, scale: 3}]
    rules: {eligible: "t.trips_per_year >= 3", applicable: "!owns('travel-plus')"}
    channels: [app, web, desk, sms]
    content:
      default: {title: "Land and connect", body: "10 GB in 90 countries, every month, for {{ price | money }}. No passes to remember.", image: /console/assets/demo-travel.svg}
      desk: {script: "Travel Plus gives you 10 GB in 90 countries for {{ price | money }} a month, so you are online as soon as you land."}
      sms: {text: "Travel Plus: 10 GB in 90 countries for {{ price | money }} a month. Be online as soon as you land. Reply YES to add it."}

  # Home and entertainment
  - id: home-fibre
    title: "Fibre 500"
    family: home-internet
    group: plans
    price: 34.99
    order: add-subscription
    value: {clv: 140, revenue_30d: 34.99}
    prior: {default: 0.01}
    affinity: [{tag: household_size, weight: 0.5, center: 2, scale: 1}]
    rules: {eligible: "t.fibre_available"}
    channels: [app, web, desk]
    content:
      default: {title: "Fibre has reached your street", body: "500 Mbit/s for the whole home, with free installation, for {{ price | money }} a month."}
      desk: {script: "Fibre is ready at your address: 500 Mbit/s for {{ price | money }} a month, and we install it for free."}

  - id: home-5g
    title: "5G home internet"
    family: home-internet
    group: plans
    price: 24.99
    order: add-subscription
    value: {clv: 100, revenue_30d: 24.99}
    prior: {default: 0.01}
    affinity: [{tag: household_size, weight: 0.5, center: 2, scale: 1}]
    rules: {eligible: "t.contract == 'postpaid' && !t.fibre_available"}
    channels: [app, web, desk]
    content:
      default: {title: "Home internet, without the engineer", body: "Plug in the router and go. Unlimited data for {{ price | money }} a month."}
      desk: {script: "Our 5G router needs only a power socket, and has unlimited data for {{ price | money }} a month."}

  - id: family-tv
    title: "Family TV"
    family: tv
    group: entertainment
    price: 12.99
    order: add-subscription
    value: {clv: 52, revenue_30d: 12.99}
    prior: {default: 0.04}
    affinity: [{tag: household_size, weight: 0.5, center: 2, scale: 1}]
    rules: {eligible: "in_audience('families')", applicable: "!owns('family-tv')"}
    channels: [app, web, desk, email]
    content:
      default: {title: "Film night, in every room", body: "Films, series and children's TV on four devices, for {{ price | money }} a month.", image: /console/assets/demo-tv.svg}
      desk: {script: "Family TV has films, series and children's channels on four devices at once, for {{ price | money }} a month."}
      email:
        layout: brand
        subject: "TV for the whole family"
        preheader: "Four screens, one price"
        blocks:
          - {image: /console/assets/demo-tv.svg, alt: "A film on three screens"}
          - {heading: "Film night, in every room"}
          - {text: "Hi {{ t.first_name | default: 'there' }}, watch films, series and children's TV on four devices, for {{ price | money }} a month."}
          - {button: "Start watching", link: "https://mobile.example/tv"}
    variants:
      - language: de
        title: Familien-TV
        content:
          default: {title: "Filmabend in jedem Zimmer", body: "Filme, Serien und Kinder-TV auf vier Geräten, für {{ price | money }} im Monat.", image: /console/assets/demo-tv.svg}
          desk: {script: "Mit Familien-TV sehen Sie Filme, Serien und Kinder-TV auf vier Geräten zugleich, für {{ price | money }} im Monat."}
          email:
            layout: brand
            subject: "Fernsehen für die ganze Familie"
            preheader: "Vier Bildschirme, ein Preis"
            blocks:
              - {image: /console/assets/demo-tv.svg, alt: "Ein Film auf drei Bildschirmen"}
              - {heading: "Filmabend in jedem Zimmer"}
              - {text: "Hallo {{ t.first_name | default: 'zusammen' }}, Filme, Serien und Kinder-TV gibt es jetzt auf vier Geräten, für {{ price | money }} im Monat."}
              - {button: "Jetzt ansehen", link: "https://mobile.example/tv"}

  - id: video-pass
    title: "Video pass"
    family: streaming
    group: entertainment
    price: 7.99
    order: add-subscription
    value: {clv: 32, revenue_30d: 7.99}
    prior: {default: 0.05}
    affinity: [{tag: top_app_category, equals: video, weight: 0.8}]
    rules: {eligible: "t.data_gb >= 10", applicable: "!owns('video-pass')"}
    channels: [app, web, desk, email]
    content:
      default: {title: "Your series, wherever you are", body: "A year-round pass to our film and series library, for {{ price | money }} a month."}
      desk: {script: "The video pass opens our whole film and series library on your phone, for {{ price | money }} a month."}
      email:
        layout: brand
        subject: "Your next series is waiting"
        blocks:
          - {heading: "Your series, wherever you are"}
          - {text: "Hi {{ t.first_name | default: 'there' }}, watch thousands of films and series on your phone, for {{ price | money }} a month."}
          - {button: "Get the video pass", link: "https://mobile.example/video"}

  - id: music
    title: "Music without ads"
    family: music
    group: entertainment
    price: 8.99
    order: add-subscription
    value: {clv: 36, revenue_30d: 8.99}
    prior: {default: 0.04}
    affinity: [{tag: top_app_category, equals: music, weight: 0.8}]
    rules: {applicable: "!owns('music')"}
    channels: [app, web, desk, email, push]
    content:
      default: {title: "Every song, no interruptions", body: "Listen offline and without ads, for {{ price | money }} a month on your phone bill."}
      desk: {script: "I can add ad-free music, also offline, to your bill for {{ price | money }} a month."}
      email:
        layout: brand
        subject: "Every song, no interruptions"
        blocks:
          - {heading: "Turn it up"}
          - {text: "Hi {{ t.first_name | default: 'there' }}, listen to all your music offline and without ads, for {{ price | money }} a month."}
          - {button: "Start listening", link: "https://mobile.example/music"}
      push: {title: "Every song, no interruptions", text: "Music without ads, for {{ price | money }} a month."}

  - id: cloud-gaming
    title: "Cloud gaming"
    family: gaming
    group: entertainment
    price: 6.99
    order: add-subscription
    value: {clv: 28, revenue_30d: 6.99}
    prior: {default: 0.03}
    affinity: [{tag: top_app_category, equals: games, weight: 0.8}]
    rules: {eligible: "t.age < 45", applicable: "!owns('cloud-gaming')"}
    channels: [app, web, desk, email]
    content:
      default: {title: "Console games on your phone", body: "Play 200 games over 5G, with nothing to install, for {{ price | money }} a month."}
      desk: {script: "Cloud gaming brings 200 console games to your phone, for {{ price | money }} a month."}
      email:
        layout: brand
        subject: "No console? No problem"
        blocks:
          - {heading: "Console games on your phone"}
          - {text: "Hi {{ t.first_name | default: 'there' }}, play 200 games over 5G, with nothing to install, for {{ price | money }} a month."}
          - {button: "Start playing", link: "https://mobile.example/games"}

  # Protection
  - id: screen-cover
    title: "Screen cover"
    family: insurance
    group: protection
    price: 3.99
    order: add-subscription
    value: {clv: 16, revenue_30d: 3.99}
    prior: {default: 0.03}
    affinity: [{tag: phone_age_months, weight: -0.4, center: 12, scale: 8}]
    rules: {eligible: "t.phone_age_months <= 24", applicable: "!owns('screen-cover')"}
    channels: [app, web, desk]
    content:
      default: {title: "A cracked screen, fixed in a day", body: "Two repairs a year in any of our shops, for {{ price | money }} a month."}
      desk: {script: "If your screen ever cracks, we repair it within a day. The cover costs {{ price | money }} a month."}

  - id: scam-shield
    title: "Scam shield"
    family: security
    group: protection
    price: 2.99
    order: add-subscription
    value: {clv: 12, revenue_30d: 2.99}
    prior: {default: 0.03}
    affinity: [{tag: tenure_months, weight: 0.2, center: 36, scale: 24}]
    rules: {applicable: "!owns('scam-shield')"}
    channels: [app, web, desk]
    content:
      default: {title: "Stop scam calls before they ring", body: "We block fraudulent calls, texts and websites, for {{ price | money }} a month."}
      desk: {script: "Scam shield blocks fraudulent calls and texts before they reach you, for {{ price | money }} a month."}

  - id: photo-backup
    title: "Photo backup, 500 GB"
    family: backup
    group: protection
    price: 2.99
    order: add-subscription
    value: {clv: 12, revenue_30d: 2.99}
    prior: {default: 0.03}
    affinity: [{tag: phone_age_months, weight: 0.4, center: 24, scale: 12}]
    rules: {applicable: "!owns('photo-backup')"}
    channels: [app, web, desk]
    content:
      default: {title: "Never lose a photo", body: "500 GB of automatic backup, for {{ price | money }} a month."}
      desk: {script: "Would you miss your photos if you lost your phone? Automatic backup costs {{ price | money }} a month."}

  # Phones
  - id: phone-everyday
    title: "Everyday 5G phone"
    family: phone
    group: devices
    price: 12
    order: ship-article
    value: {clv: 48, revenue_30d: 12}
    prior: {default: 0.01}
    affinity: [{tag: phone_age_months, weight: 0.4, center: 24, scale: 12}]
    rules: {eligible: "t.contract == 'postpaid' && t.phone_age_months >= 24", applicable: "!owns('phone-everyday')"}
    channels: [app, web, desk]
    content:
      default: {title: "A battery that lasts two days", body: "A new 5G phone for {{ price | money }} a month over 24 months, with nothing to pay today."}
      desk: {script: "You are due for an upgrade. Our most popular 5G phone is {{ price | money }} a month over 24 months."}

  - id: phone-pro
    title: "Pro camera phone"
    family: phone
    group: devices
    price: 29
    order: ship-article
    value: {clv: 116, revenue_30d: 29}
    prior: {default: 0.005}
    affinity: [{tag: phone_age_months, weight: 0.4, center: 24, scale: 12}]
    rules: {eligible: "t.contract == 'postpaid' && t.phone_age_months >= 18 && t.monthly_charges >= 50"}
    channels: [app, web, desk]
    content:
      default: {title: "Our best camera yet", body: "Trade in your phone, and get this year's flagship for {{ price | money }} a month over 24 months."}
      desk: {script: "If you trade in your phone, this year's flagship is {{ price | money }} a month over 24 months."}

  # After a survey
  - id: goodwill-data
    title: "10 GB as an apology"
    group: feedback
    order: grant-reward
    lasts: 365d
    value: {clv: 15, revenue_30d: 1}
    rules: {eligible: "t.nps <= 6"}
    channels: [app, web, desk]
    content:
      default: {title: "We can do better", body: "Here are 10 GB on us, while we put things right."}
      desk: {script: "I am sorry that we have let you down. May I add 10 GB, free of charge?"}

  - id: invite-a-friend
    title: "Invite a friend"
    group: feedback
    order: grant-reward
    lasts: 365d
    value: {clv: 30, revenue_30d: 5}
    rules: {eligible: "t.nps >= 7"}
    channels: [app, web, desk]
    content:
      default: {title: "Glad you like us", body: "Invite a friend, and you both get a month free."}
      desk: {script: "Thank you for your rating. If you invite a friend, you both get a month free."}

  # Prepaid
  - id: weekend-data
    title: "Unlimited weekend"
    family: bundle
    group: prepaid
    price: 2.99
    order: add-bundle
    value: {clv: 1, revenue_30d: 2.99}
    prior: {default: 0.08}
    affinity: [{tag: data_gb, weight: 0.5, center: 8, scale: 6}]
    rules: {eligible: "t.contract == 'prepaid'"}
    channels: [app, web, desk, push]
    content:
      default: {title: "Unlimited data this weekend", body: "From Friday evening to Monday morning, for {{ price | money }} from your balance."}
      desk: {script: "For {{ price | money }} you can have unlimited data from Friday evening to Monday morning."}
      push: {title: "Unlimited data this weekend", text: "Friday evening to Monday morning, for {{ price | money }}."}

  - id: auto-pack
    title: "Monthly pack, 15 GB"
    family: prepaid-pack
    group: prepaid
    price: 9.99
    order: add-subscription
    value: {clv: 40, revenue_30d: 9.99}
    prior: {default: 0.04}
    affinity: [{tag: data_gb, weight: 0.5, center: 8, scale: 6}]
    rules: {eligible: "t.contract == 'prepaid' && t.data_gb >= 5", applicable: "!owns('auto-pack')"}
    channels: [app, web, desk, push]
    content:
      default: {title: "15 GB every month, no contract", body: "It renews from your balance for {{ price | money }}, and you can stop at any time."}
      desk: {script: "The monthly pack has 15 GB for {{ price | money }}. It renews by itself, and there is no contract."}
      push: {title: "15 GB every month, no contract", text: "Renews from your balance for {{ price | money }}."}

  # Only campaigns send these.
  - id: unlimited-data
    title: Unlimited data
    group: promotion
    price: 15
    order: add-subscription
    value: {clv: 60, revenue_30d: 15}
    prior: {default: 0.1}
    rules: {eligible: "in_audience('heavy-users')", applicable: "!owns('unlimited-data')"}
    channels: [sms]
    content:
      sms: {text: "Hi {{ t.first_name | default: 'there' }}, you use a lot of data. Go unlimited for {{ price | money }} a month, and never check it again. Reply YES to switch."}

  - id: bonus-data
    title: "Bonus data, 5 GB"
    group: promotion
    price: 4.99
    order: add-subscription
    value: {clv: 20, revenue_30d: 4.99}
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

  - id: loyalty-earbuds
    title: Free wireless earbuds
    group: loyalty
    cost: 45
    order: ship-article
    value: {clv: 20, revenue_30d: 5}
    prior: {default: 0.3}
    rules: {eligible: "in_audience('loyal')"}
    channels: [sms]
    content:
      sms: {text: "Thank you for all these years with us! We would like to send you wireless earbuds, on us. Reply YES to get yours."}

  - id: loyalty-discount
    title: 15% off for 12 months
    kind: retention
    group: loyalty
    cost: 20
    order: change-contract
    value: {clv: 60, revenue_30d: 15}
    prior: {default: 0.05}
    rules: {eligible: "t.contract == 'postpaid'"}
    channels: [sms]
    content:
      sms: {text: "Stay with us for another year, and we will take 15% off your monthly price. Nothing else changes. Reply YES to save."}
