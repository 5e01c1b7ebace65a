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
      sms: {text: "Protect your new phone against damage and theft with our insurance partner, for {{ price | money }} a month. Cancel any time. Reply YES to insure it."}

orders:
  - {id: insure-phone, to: crm, done_when: taken, data: {partner: c.owner, price: c.price}}
  - {id: low-score-call-back, to: crm, done_when: taken, data: {score: "number(data.text)"}}

journeys:
  - id: device-insurance
    entry: {on: purchase.completed, when: "data.category == 'phone'", reentry: 30d}
    steps:
      - {id: after-purchase, wait: {for: 1h}, then: offer}
      - {id: offer, offer: phone-insurance, send: sms, on_accept: first-week, on_reject: first-week, on_ignore: {after: 3d, then: first-week}}
      - {id: first-week, wait: {for: 7d}, then: question}
      - id: question
        message: {channel: sms, purpose: marketing, content: {text: "How likely are you to recommend us to a friend? Please reply with a number from 0 (not at all) to 10 (very likely)."}}
        then: answer
        else: end
      - {id: answer, wait: {event: rapport.reply, when: "number(data.text) >= 0 && number(data.text) <= 10", timeout: 3d}, then: score, else: end}
      - {id: score, branch: [{when: "number(data.text) <= 6", then: call-back}, {then: thanks}]}
      - {id: call-back, order: low-score-call-back, then: call-notice, else: thanks}
      - {id: call-notice, message: {channel: sms, purpose: service, content: {text: "Thank you for being honest. We would like to put things right, and will call you shortly."}}, then: end}
      - {id: thanks, message: {channel: sms, purpose: service, content: {text: "Thank you for your feedback. It helps us to get better."}}, then: end}
