# Accepted events and the tags that they update. Updates apply in the order written; `when` may read data.*, t.* and
# event.time. A field that is missing or of the wrong type rejects the event, so keep `data` to what every sender has.
events:
  # Usage
  - type: telco.usage.data
    data: {mb: number, roaming: bool}
    updates:
      - {tag: usage_mb_30d, sum: data.mb, window: 30d}
      - {tag: usage_mb_7d, sum: data.mb, window: 7d}
      - {tag: usage_mb_recent, ewma: data.mb, half_life: 7d}
      - {tag: usage_mb_peak, max: data.mb}
      - {tag: usage_mb_month, sum: data.mb, month: 0}          # this billing month so far
      - {tag: usage_mb_month_1, sum: data.mb, month: 1}        # the last complete one, and those before it
      - {tag: usage_mb_month_2, sum: data.mb, month: 2}
      - {tag: usage_mb_month_3, sum: data.mb, month: 3}
      - {tag: usage_mb_mean_3m, sum: data.mb, months: 3}       # mean of the last three complete ones
      # 80, then 100, once each per billing month; resets to 0 in the next. Roaming in the EU uses the domestic allowance.
      - tag: data_level
        crosses: data.mb
        at: [80, 100]
        per: month
        of: t.data_allowance_mb
        when: "!data.roaming || (has(t.roaming_zone) && t.roaming_zone == 'eu')"
      - {tag: roaming_mb_30d, sum: data.mb, window: 30d, when: "data.roaming"}
      - {tag: roaming_mb_365d, sum: data.mb, window: 365d, when: "data.roaming"}
      - {tag: last_roaming_at, set: event.time, when: "data.roaming"}
  - type: telco.usage.app                             # from traffic classes, only where the customer agreed to it
    data: {category: string, mb: number}
    updates:
      - {tag: video_mb_30d, sum: data.mb, window: 30d, when: "data.category == 'video'"}
      - {tag: music_mb_30d, sum: data.mb, window: 30d, when: "data.category == 'music'"}
      - {tag: gaming_mb_30d, sum: data.mb, window: 30d, when: "data.category == 'gaming'"}
      - {tag: social_mb_30d, sum: data.mb, window: 30d, when: "data.category == 'social'"}
      - {tag: tethering_mb_30d, sum: data.mb, window: 30d, when: "data.category == 'tethering'"}
  - type: telco.usage.voice
    data: {minutes: number, abroad: bool}
    updates:
      - {tag: voice_min_30d, sum: data.minutes, window: 30d}
      - {tag: voice_abroad_min_30d, sum: data.minutes, window: 30d, when: "data.abroad"}
  - type: telco.usage.sms
    data: {abroad: bool}
    updates:
      - {tag: sms_30d, count: true, window: 30d}
  - type: telco.usage.allowance_reached               # sent at 80 % and at 100 %
    data: {percent: number}
    updates:
      - {tag: allowance_used_percent, last: data.percent}
  - type: telco.usage.allowance_renewed
    data: {mb: number}
    updates:
      - {tag: data_allowance_mb, last: data.mb}
      - {tag: allowance_used_percent, unset: true}

  # Money
  - type: telco.charge.rated                          # what the tariff does not include
    data: {amount: number, roaming: bool}
    updates:
      - {tag: extra_eur_month, sum: data.amount, month: 0}
      - {tag: extra_eur_mean_3m, sum: data.amount, months: 3}
      - {tag: bill_shock_level, crosses: data.amount, at: [20, 50, 100], per: month}
      - {tag: roaming_cost_level, crosses: data.amount, at: [30, 60], per: month, when: "data.roaming"}
  - type: telco.topup.completed
    data: {amount: number, balance: number}
    updates:
      - {tag: topup_eur_30d, sum: data.amount, window: 30d}
      - {tag: topup_mean_90d, avg: data.amount, window: 90d}
      - {tag: topups_90d, count: true, window: 90d}
      - {tag: balance, last: data.balance}
      - {tag: last_topup_at, set: event.time}
  - type: telco.bill.issued
    data: {amount: number, due_at: time}
    updates:
      - {tag: last_bill_amount, last: data.amount}
      - {tag: highest_bill_amount, max: data.amount}
      - {tag: total_charges, add: data.amount}
      - {tag: bill_due_at, set: data.due_at}
      - {tag: bill_open, set: "true"}
  - type: telco.bill.paid
    data: {amount: number}
    updates:
      - {tag: bill_open, set: "false"}
      - {tag: bill_due_at, unset: true}
  - type: telco.payment.failed
    data: {amount: number}
    updates:
      - {tag: payment_failed_180d, count: true, window: 180d}
      - {tag: last_payment_failed_at, set: event.time}
      - {tag: bill_open, set: "true"}

  # Products
  - type: telco.purchase.completed
    data: {offer: string, amount: number}
    updates:
      - {own: data.offer}
      # All passes count as one product: offers check owns('roaming-pass').
      - own: "'roaming-pass'"
        when: >-
          data.offer in ['roam-europe-day', 'roam-europe-week', 'roam-europe-month', 'roam-north-america-day',
            'roam-north-america-week', 'roam-north-america-month', 'roam-gulf-day', 'roam-gulf-week', 'roam-gulf-month',
            'roam-asia-day', 'roam-asia-week', 'roam-asia-month', 'roam-world-day', 'roam-world-week', 'roam-eu-day',
            'roam-holiday', 'roam-frequent', 'roam-business', 'welcome-pass-small', 'welcome-pass-large',
            'welcome-pass-month']
      - {tag: purchase_eur_90d, sum: data.amount, window: 90d}
      - {tag: last_purchase_at, set: event.time}
      - {tag: basket_offer, unset: true}
      - {tag: basket_left_at, unset: true}
  - type: telco.product.cancelled                     # also sent when a pass has run out
    data: {offer: string}
    updates:
      - {disown: data.offer}
      - disown: "'roaming-pass'"
        when: >-
          data.offer in ['roam-europe-day', 'roam-europe-week', 'roam-europe-month', 'roam-north-america-day',
            'roam-north-america-week', 'roam-north-america-month', 'roam-gulf-day', 'roam-gulf-week', 'roam-gulf-month',
            'roam-asia-day', 'roam-asia-week', 'roam-asia-month', 'roam-world-day', 'roam-world-week', 'roam-eu-day',
            'roam-holiday', 'roam-frequent', 'roam-business', 'welcome-pass-small', 'welcome-pass-large',
            'welcome-pass-month']
  # Product updates from an inventory, through TMF637.
  - type: tmf637.product
    data: {offer: string, status: string, price: "number?", ends_at: "time?"}
    updates:
      - {own: data.offer, when: "data.status in ['active', 'suspended', 'pendingTerminate']"}
      - {disown: data.offer, when: "data.status in ['terminated', 'cancelled', 'aborted']"}
  - type: telco.basket.left
    data: {offer: string}
    updates:
      - {tag: basket_offer, last: data.offer}
      - {tag: basket_left_at, set: event.time}
  - type: telco.contract.renewed
    data: {term: string, ends_at: time, monthly_charges: number}
    updates:
      - {tag: contract_term, set: "'monthly'", when: "data.term == 'monthly'"}
      - {tag: contract_term, set: "'one_year'", when: "data.term == 'one_year'"}
      - {tag: contract_term, set: "'two_year'", when: "data.term == 'two_year'"}
      - {tag: contract_end_at, set: data.ends_at}
      - {tag: contract_renewed_at, set: event.time}
      - {tag: monthly_charges, last: data.monthly_charges}
      - {tag: port_out_requested_at, unset: true}     # a customer who renews no longer wants to leave
      - {tag: views_cancel_30d, unset: true}
  - type: telco.contract.ended
    data: {}
  - type: telco.portout.requested
    data: {to_operator: string}
    updates:
      - {tag: port_out_requested_at, set: event.time}
      - {tag: port_out_to, last: data.to_operator}
  - type: telco.portout.withdrawn
    data: {}
    updates:
      - {tag: port_out_requested_at, unset: true}
      - {tag: port_out_to, unset: true}

  # Travel
  - type: telco.roaming.started
    data: {country: string, zone: string}             # zones: eu, europe, north_america, gulf, asia, world
    updates:
      - {tag: roaming_now, set: "true"}
      - {tag: roaming_zone, last: data.zone}
      - {tag: roaming_country, last: data.country}
      - {tag: roaming_trips_365d, count: true, window: 365d}
      - {tag: roaming_countries_365d, distinct: data.country, window: 365d}
      - {tag: last_roaming_at, set: event.time}
      - {tag: roaming_since, set: event.time}
  - type: telco.roaming.ended
    data: {country: string}
    updates:
      - {tag: roaming_now, set: "false"}
      # Which pass fits: one for a day, a week or a month.
      - {tag: stay_days, avg: "days_since(t.roaming_since) - days_since(event.time)", window: 365d}

  # Network and device
  - type: telco.network.call_dropped
    data: {cell: string}
    updates:
      - {tag: dropped_calls_7d, count: true, window: 7d}
      - {tag: dropped_calls_30d, count: true, window: 30d}
      - {tag: dropped_cells_30d, distinct: data.cell, window: 30d}
      # Drops caused by our own fault: within half an hour of a fault of the same cell, whichever event arrives first.
      - {tag: dropped_near_fault_7d, near: telco.network.cell_fault, within: 30m, on: data.cell, window: 7d}
  - type: telco.network.cell_fault                    # sent to the customers who were in the cell
    data: {cell: string}
  - type: telco.network.first_4g                      # the first time that one of the customer's phones uses the fast network
    data: {}
    updates:
      - {tag: first_4g_at, set: event.time}
  - type: telco.network.signal_measured
    data: {dbm: number}
    updates:
      - {tag: signal_dbm, last: data.dbm}
      - {tag: worst_signal_dbm, min: data.dbm}
      - {tag: worst_signal_dbm_7d, min: data.dbm, window: 7d}
  - type: telco.network.outage_ended
    data: {minutes: number}
    updates:
      - {tag: outage_min_30d, sum: data.minutes, window: 30d}
  - type: telco.device.changed
    data: {brand: string, model: string, supports_5g: bool}
    updates:
      - {tag: device_brand, last: data.brand}
      - {tag: device_model, last: data.model}
      - {tag: device_5g, set: data.supports_5g}
      - {tag: device_age_months, set: "0"}            # incremented by the nightly tag file
      - {tag: device_changed_at, set: event.time}
      - {tag: device_changes_730d, count: true, window: 730d}

  # Care
  - type: telco.complaint.opened
    data: {topic: string}
    updates:
      - {tag: open_complaints, add: "1"}
      - {tag: complaints_90d, count: true, window: 90d}
      - {tag: complaint_topic, last: data.topic}
  - type: telco.complaint.closed
    data: {solved: bool}
    updates:
      - {tag: open_complaints, take: "1"}             # not below zero, in the order of the events
      - {tag: complaint_solved, set: data.solved}
      - {tag: complaint_closed_at, set: event.time}
  - type: telco.care.called
    data: {topic: string, minutes: number}
    updates:
      - {tag: care_calls_30d, count: true, window: 30d}
  - type: telco.care.case_opened
    data: {topic: string}
    updates:
      - {tag: care_cases, add: "1"}
  - type: telco.care.case_closed
    data: {}
    updates:
      - {tag: care_cases, take: "1"}
  - type: telco.nps.answered
    data: {score: int}
    updates:
      - {tag: nps, last: data.score}
      - {tag: nps_lowest, min: data.score}
      - {tag: nps_at, set: event.time}
  - type: telco.survey.answered                       # surveys with a text answer: exit
    data: {survey: string, answer: string}
    updates:
      - {tag: exit_reason, last: data.answer, when: "data.survey == 'exit'"}
  - type: rapport.reply                               # every text a customer writes back; means: stop, start, yes, no, answer, unknown
    data: {channel: string, text: string, means: string, offer: string}
    updates:
      - {tag: last_reply, last: data.text}
      - {tag: last_reply_at, set: event.time}
      - {tag: replies_unread_30d, count: true, window: 30d, when: "data.means == 'unknown'"}
  - type: telco.shop.visited
    data: {shop: string}
    updates:
      - {tag: shop_visits_90d, count: true, window: 90d}

  # Locations from the app; nothing is stored without consent to `location`
  - type: telco.location.seen
    data: {lat: number, lon: number}
    updates:
      - {tag: in_shop, dwell: 3m, lat: data.lat, lon: data.lon, fences: shops}
      - {tag: in_shop_since, dwell: 3m, lat: data.lat, lon: data.lon, fences: shops}
      - {tag: near_coffee, dwell: 3m, lat: data.lat, lon: data.lon, fences: coffee}
      - {tag: near_coffee_since, dwell: 3m, lat: data.lat, lon: data.lon, fences: coffee}
      - {tag: at_airport_minutes, dwell: 15m, lat: data.lat, lon: data.lon, fences: airports}

  # App and web. Pages are named alike in both: plans, devices, roaming, insurance, cancel, home.
  - type: telco.app.opened
    data: {}
    updates:
      - {tag: app_user, set: "true"}
      - {tag: app_opens_30d, count: true, window: 30d}
      - {tag: app_last_seen_at, set: event.time}
  - type: telco.app.first_use
    data: {app: string}
    updates:
      - {tag: sports_user, set: "true", when: "data.app == 'sports'"}
  - type: telco.app.page_viewed
    data: {page: string, seconds: number}
    updates:
      - {tag: app_last_seen_at, set: event.time}
      - {tag: views_plans_14d, count: true, window: 14d, when: "data.page == 'plans'"}
      - {tag: views_devices_14d, count: true, window: 14d, when: "data.page == 'devices'"}
      - {tag: views_roaming_14d, count: true, window: 14d, when: "data.page == 'roaming'"}
      - {tag: views_insurance_14d, count: true, window: 14d, when: "data.page == 'insurance'"}
      - {tag: views_cancel_30d, count: true, window: 30d, when: "data.page == 'cancel'"}
      - {tag: interest_home, ewma: data.seconds, half_life: 7d, when: "data.page == 'home'"}
  - type: telco.web.page_viewed
    data: {page: string, seconds: number}
    updates:
      - {tag: views_plans_14d, count: true, window: 14d, when: "data.page == 'plans'"}
      - {tag: views_devices_14d, count: true, window: 14d, when: "data.page == 'devices'"}
      - {tag: views_roaming_14d, count: true, window: 14d, when: "data.page == 'roaming'"}
      - {tag: views_insurance_14d, count: true, window: 14d, when: "data.page == 'insurance'"}
      - {tag: views_cancel_30d, count: true, window: 30d, when: "data.page == 'cancel'"}
      - {tag: interest_home, ewma: data.seconds, half_life: 7d, when: "data.page == 'home'"}
  - type: telco.content.clip_watched
    data: {topic: string}
    updates:
      - {tag: sports_clips_30d, count: true, window: 30d, when: "data.topic == 'sports'"}

  # Scores from the nightly model run
  - type: telco.score.updated
    data: {churn_risk: number, clv: number}
    updates:
      - {tag: churn_risk, last: data.churn_risk}
      - {tag: clv, last: data.clv}
