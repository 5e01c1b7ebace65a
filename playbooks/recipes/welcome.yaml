# Welcome
# Sends new customers three messages in their first two weeks, and skips the app reminder after a sign-in.
# Needs: customer.activated when a line goes live, and app.signed_in.
journeys:
  - id: welcome
    purpose: service
    entry: {on: customer.activated}
    exit_on: [{when: t.has_left}]
    steps:
      - id: greeting
        message:
          channel: sms
          purpose: service
          content: {text: "Hi {{ t.first_name | default: 'there' }}, welcome aboard! Your number is active and ready for calls, texts and data."}
        then: first-days
      - {id: first-days, wait: {for: 3d}, then: app-reminder}
      - id: app-reminder
        message:
          channel: sms
          purpose: service
          while: "!has(t.app_seen_at)"
          content: {text: "See your balance, data and bills at a glance. Sign in to our app with your phone number: https://example.com/app"}
        then: second-week
      - {id: second-week, wait: {for: 10d}, then: check-in}
      - id: check-in
        message:
          channel: sms
          purpose: service
          content: {text: "Is everything working as it should? If not, we are here to help, every day: https://example.com/help"}
        then: end

quiet_hours:
  - {match: "c.offer == 'welcome'", local: ["21:00-08:00"]}
