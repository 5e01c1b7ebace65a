# Top-up streak
# Rewards every third top-up in a month with free data, up to four times.
# Needs: topup.completed, and topup.reversed for refunds and chargebacks.
orders:
  - id: add-streak-bonus
    to: charging
    data: {gb: 1}
    limit: {count: 4, window: {calendar: month}}
    on_done: {channel: sms, content: {text: "Three top-ups, one reward: we have added {{ order.gb }} GB of free data to your account. Enjoy!"}}

journeys:
  - id: top-up-streak
    # Each count pays once a month, even if a reversal lets the customer reach it again.
    entry: {on: topup.completed, when: "t.topups_month in [3, 6, 9, 12]", reentry: per month, key: t.topups_month}
    exit_on: [{when: "t.has_left || t.contract == 'postpaid'"}]
    steps:
      - {id: add-bonus, order: add-streak-bonus, then: end, else: end}
