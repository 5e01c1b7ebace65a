# Contract renewal
# Sends a notice 40 days before a contract ends, then a renewal offer, and lists those who do not respond for a call.
# Needs: the attribute contract_ends_at, and contract.renewed for renewals in any channel.
offers:
  - id: renewal
    title: Renew with double data
    kind: retention
    group: retention
    journey_only: true
    value: {clv: 240}
    order: change-contract
    content:
      default: {title: Double your data, text: "Renew for 24 months, and get double the data at your current price."}
      desk: {script: "If you renew for 24 months today, I can double your data at your current price."}
      sms: {text: "Thank you for being with us. Renew for 24 months and get double the data at your current price. Reply YES to renew."}
    on_done: {channel: sms, content: {text: "Your contract is renewed, with double the data. Thank you for staying with us!"}}
    on_failed: {channel: sms, content: {text: order-failed}}

journeys:
  - id: contract-renewal
    purpose: regulatory
    entry: {when: "days_since(t.contract_ends_at) >= -40 && days_since(t.contract_ends_at) < 0", daily: "10:00", reentry: 41d}
    exit_on: [{when: "days_since(t.contract_ends_at) < -40", goal: extended}, {when: t.has_left}]
    steps:
      - id: notice
        message:
          channel: sms
          purpose: regulatory
          content: {text: "Your minimum term ends on {{ t.contract_ends_at | date }}. Your plan then continues, and you can cancel monthly. Your options: https://example.com/plans"}
        then: after-notice
      - {id: after-notice, wait: {for: 5d}, then: offer}
      - {id: offer, offer: renewal, send: sms, on_accept: renew, on_ignore: {after: 10d, then: call-list}}
      - {id: renew, order: change-contract, then: renewed, else: call-list}
      - {id: renewed, goal: extended, then: end}
      - id: call-list
        message: {channel: calls, purpose: marketing, content: {text: "Contract ends on {{ t.contract_ends_at | date }}. Offer double data for a 24-month renewal."}}
        then: end
