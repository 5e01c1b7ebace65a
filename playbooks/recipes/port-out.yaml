# Port-out
# Makes one offer to a customer who asks to move their number. After the move it sends a survey and stops all marketing.
# Needs: port_out.requested, port_out.cancelled and port_out.completed. Send rapport.alias.retired before a number is reassigned.
offers:
  - id: stay-with-us
    title: Half price for 6 months
    kind: retention
    group: retention
    journey_only: true
    value: {clv: 200}
    order: apply-discount
    content:
      default: {title: Before you go, text: "Stay with us, and pay half price for the next 6 months."}
      desk: {script: "If you stay, I can halve your price for the next 6 months, and cancel the transfer of your number."}
      sms: {text: "Before you go: stay with us and pay half price for the next 6 months. Reply YES, and we will cancel the transfer of your number."}
    on_done: {channel: sms, content: {text: "We are glad you are staying! Your discount starts with your next bill."}}
    on_failed: {channel: sms, content: {text: "Sorry, we could not stop the transfer of your number. Please get in touch: https://example.com/help"}}

journeys:
  - id: port-out
    entry: {on: port_out.requested, reentry: 1d}
    exit_on: [{on: port_out.completed}, {on: port_out.cancelled, goal: stayed}]
    steps:
      - {id: offer, offer: stay-with-us, send: sms, on_accept: until-cancelled, on_ignore: {after: 3d, then: end}}
      - {id: until-cancelled, wait: {for: 7d}, then: end}
  - id: exit-survey
    purpose: service
    entry: {on: port_out.completed, reentry: 180d}
    steps:
      - {id: after-transfer, wait: {for: 1d}, then: survey}
      - id: survey
        message: {channel: sms, purpose: service, content: {text: "Your number has moved. Thank you for your time with us. What could we have done better? https://example.com/feedback"}}
        then: end

quiet_hours:
  - {match: "c.offer == 'exit-survey'", local: ["20:00-09:00"]}
