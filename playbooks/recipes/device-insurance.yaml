# Device insurance
# Offers a partner's insurance after a phone purchase, asks for an NPS score a week later, and orders a call-back after a low one.
# Needs: purchase.completed with the category phone.
partners:
  - {id: insurer}

offers:
  - id: phone-insurance
    title: Phone insurance
    owner: "partner:insurer"
    journey_only: true
    price: 6.99
    value: {clv: 25}
    order: insure-phone
    content:
      default: {title: Protect your new phone, text: "Cover for damage and theft, for {{ price | money }} a month."}
      desk: {script: "Our partner insures your new phone against damage and theft, for {{ price | money }} a month."}
      sms: {text: "Our partner insures your new phone against damage and theft, for {{ price | money }} a month. Cancel any time. Reply YES to insure it."}
    on_done: {channel: sms, content: {text: "Your phone is insured, for {{ order.price | money }} a month. Terms and how to cancel: https://example.com/insurance"}}
    on_failed: {channel: sms, content: {text: order-failed}}

orders:
  - {id: insure-phone, to: crm, data: {partner: c.owner, price: c.price}}
  - {id: low-score-call-back, to: crm, data: {score: "number(data.text)"}}

journeys:
  - id: device-insurance
    entry: {on: purchase.completed, when: "data.category == 'phone'", reentry: 30d}
    steps:
      - {id: after-purchase, wait: {for: 1h}, then: offer}
      - {id: offer, offer: phone-insurance, send: sms, on_accept: first-week, on_reject: first-week, on_ignore: {after: 3d, then: first-week}}
      - {id: first-week, wait: {for: 7d}, then: question}
      - id: question
        message: {channel: sms, purpose: marketing, content: {text: "How likely are you to recommend us to a friend? Please reply with a number from 0 (not at all) to 10 (very likely)."}}
        answers: [{range: [0, 6], tag: nps, then: call-back}, {range: [7, 10], tag: nps, then: thanks}]
        on_ignore: {after: 3d, then: end}
      - {id: call-back, order: low-score-call-back, then: call-notice, else: thanks}
      - {id: call-notice, message: {channel: sms, purpose: service, content: {text: "Thank you for being honest. We would like to put things right, and will call you shortly."}}, then: end}
      - {id: thanks, message: {channel: sms, purpose: service, content: {text: "Thank you for your feedback. It helps us to get better."}}, then: end}
