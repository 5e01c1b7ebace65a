# Data warning
# Warns at 80 and 100 % of the data allowance, then offers extra data, or a larger plan after three heavy months.
# Needs: data.used, and the attribute data_allowance_mb.
offers:
  - id: extra-data
    title: 3 GB extra
    family: bundle
    journey_only: true
    price: 5.99
    value: {clv: 6}
    order: add-bundle
    content:
      default: {title: Back to full speed, text: "3 GB extra for the rest of the month, for {{ price | money }}."}
      desk: {script: "Your data is used up. 3 GB extra for the rest of the month cost {{ price | money }}."}
      sms: {text: "Back to full speed? Get 3 GB extra for the rest of the month, for {{ price | money }}. Reply YES to add it."}
    on_done: {channel: sms, content: {text: "Your 3 GB are ready to use, at full speed."}}
    on_failed: {channel: sms, content: {text: order-failed}}
  - id: larger-plan
    title: Double your data
    journey_only: true
    price: 5
    value: {clv: 60}
    order: change-contract
    content:
      default: {title: Never run out again, text: "Double your data for {{ price | money }} more a month."}
      desk: {script: "You have run out of data for several months. I can double it for {{ price | money }} more a month."}
      sms: {text: "You keep running out of data. Double your allowance for just {{ price | money }} more a month. Reply YES to upgrade."}
    on_done: {channel: sms, content: {text: "Your data allowance is doubled, from today."}}
    on_failed: {channel: sms, content: {text: order-failed}}

journeys:
  - id: data-warning
    purpose: service
    entry: {when: "t.data_level >= 80", restart: true}
    steps:
      - {id: level, branch: [{when: "t.data_level >= 100", then: used-up}, {then: running-low}]}
      - {id: running-low, message: {channel: sms, purpose: service, content: {text: "You have used 80% of this month's data."}}, then: end}
      - id: used-up
        message: {channel: sms, purpose: service, content: {text: "You have used all of this month's data. You stay online at a lower speed, at no extra cost."}}
        then: end
  # A journey of its own, because choosing an offer by usage needs consent to profiling. A new month or a larger allowance ends it.
  - id: data-upsell
    entry: {when: "t.data_level >= 100", reentry: per month}
    exit_on: [{when: "!has(t.data_level) || t.data_level < 100"}]
    steps:
      - {id: after-warning, wait: {for: 10m}, then: usage}
      - id: usage
        branch:
          - {when: "min(t.usage_mb_month_1, t.usage_mb_month_2, t.usage_mb_month_3) >= t.data_allowance_mb", then: offer-plan}
          - {then: offer-data}
      - {id: offer-plan, offer: larger-plan, send: sms, on_ignore: {after: 3d, then: end}}
      - {id: offer-data, offer: extra-data, send: sms, on_ignore: {after: 3d, then: end}}
