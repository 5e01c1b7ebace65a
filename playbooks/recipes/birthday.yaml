# Birthday
# Gives free data on the customer's birthday, once a year. Those born on 29 February get it on the 28th in other years.
# Needs: the attribute born_on.
orders:
  - {id: add-birthday-gift, to: charging, data: {gb: 3}}

journeys:
  - id: birthday
    entry: {when: "days_to_anniversary(t.born_on) == 0", daily: "10:00", reentry: 360d}
    exit_on: [{when: t.has_left}]
    steps:
      - {id: add-gift, order: add-birthday-gift, then: greeting, else: end}
      - id: greeting
        message:
          channel: sms
          purpose: marketing
          content: {text: "Happy birthday{% if t.first_name %}, {{ t.first_name }}{% endif %}! Our gift to you is 3 GB of free data, ready to use. Have a wonderful day."}
        then: end
