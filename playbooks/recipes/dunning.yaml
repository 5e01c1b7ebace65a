# Payment reminders
# Reminds of an unpaid bill 1, 5 and 10 days after it was due, and suspends marketing until it is paid.
# Needs: bill.overdue with the due date, and bill.paid with the amount that is still overdue on other bills.
journeys:
  - id: dunning
    purpose: service
    entry: {on: bill.overdue, within: 3d, reentry: per key, key: data.bill}
    exit_on: [{on: bill.paid, goal: paid}]
    steps:
      - {id: until-day-1, wait: {until: data.due_at, after: 1d}, then: first-reminder}
      - id: first-reminder
        message:
          channel: sms
          purpose: service
          content: {text: "A friendly reminder: your bill {{ event.bill }} for {{ event.amount | money }} is still open. Pay in a minute at https://example.com/pay"}
        then: until-day-5
      # After a late start or a sending pause, the reminders do not come all at once.
      - {id: until-day-5, wait: {until: data.due_at, after: 5d}, then: second-reminder, else: until-day-10}
      - id: second-reminder
        message:
          channel: sms
          purpose: service
          content: {text: "We have not received {{ event.amount | money }} for bill {{ event.bill }}. Please pay, or ask us for more time: https://example.com/pay"}
        then: until-day-10
      - {id: until-day-10, wait: {until: data.due_at, after: 10d}, then: final-reminder, else: time-to-pay}
      - {id: time-to-pay, wait: {for: 3d}, then: final-reminder}
      - id: final-reminder
        message:
          channel: sms
          purpose: service
          content: {text: "Final reminder: please pay {{ event.amount | money }} for bill {{ event.bill }} now to avoid restrictions on your line: https://example.com/pay"}
        then: end

pauses:
  # By the due date, because billing may report a bill as overdue just after its payment.
  - {id: overdue-bill, when: "has(t.overdue_at) && (!has(t.settled_at) || t.overdue_at > t.settled_at)"}

quiet_hours:
  - {match: "c.offer == 'dunning'", local: ["20:00-09:00"]}
