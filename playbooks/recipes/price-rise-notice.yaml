# Price rise notice
# Informs everybody on a list of their own new price, once, including control groups and customers without consent.
# Needs: an import of new_price and new_price_from, and then of the list price-rise. Notices are sent at the next 10:00.
audiences:
  - {id: price-rise, title: Affected by the price rise, list: true}

journeys:
  - id: price-rise-notice
    purpose: regulatory
    entry: {when: "in_audience('price-rise') && has(t.new_price) && has(t.new_price_from)", daily: "10:00", reentry: per key, key: t.new_price_from}
    exit_on: [{when: t.has_left}]
    steps:
      - id: notice
        message:
          channel: sms
          purpose: regulatory
          content: {text: "From {{ t.new_price_from | date }}, your plan costs {{ t.new_price | money }} a month. You may cancel free of charge until then. Details: https://example.com/prices"}
        then: end
