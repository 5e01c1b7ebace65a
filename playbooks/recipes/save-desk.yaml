# Save desk
# Shows the agent a 10 % discount for a customer who wants to cancel, and 20 % only after that is rejected.
# Needs: cancellation.requested, which a call reason can send as in care-call, and an agent desktop that requests decisions for the channel desk and reports the responses.
offers:
  - id: save-10
    title: 10% off for 12 months
    kind: retention
    family: save-desk
    journey_only: true
    channels: [desk]
    value: {clv: 270}
    prior: {default: 0.3}
    order: apply-discount
    content:
      desk: {script: "We would be sorry to lose you. If you stay, I can take 10% off your monthly price for the next 12 months."}
    on_done: {channel: sms, content: {text: "Thank you for staying! Your 10% discount starts with your next bill."}}
    on_failed: {channel: sms, content: {text: order-failed}}
  - id: save-20
    title: 20% off for 12 months
    kind: retention
    family: save-desk
    journey_only: true
    channels: [desk]
    value: {clv: 240}
    prior: {default: 0.3}
    order: apply-discount
    content:
      desk: {script: "I understand. The best I can do is 20% off your monthly price for 12 months. Shall I set that up for you?"}
    on_done: {channel: sms, content: {text: "Thank you for staying! Your 20% discount starts with your next bill."}}
    on_failed: {channel: sms, content: {text: order-failed}}

context_weights:
  - {when: "c.channel == 'desk'", family: save-desk, first: true}

journeys:
  - id: save-desk
    entry: {on: cancellation.requested, reentry: 1d}
    steps:
      - {id: first-offer, offer: save-10, on_accept: saved, on_reject: final-offer, on_ignore: {after: 30d, then: end}}
      - {id: final-offer, offer: save-20, on_accept: saved, on_ignore: {after: 30d, then: end}}
      - {id: saved, goal: saved, then: end}
