# Weekly best offer
# Sends everybody their best offer each week in their preferred channel, if it is worth the message and was not ignored last time.
# Needs: a campaign, from `rapport campaign run --run weekly --channel preferred --every week --offer data-10-gb --offer minutes-300 --offer no-message`.
preferred_channel: {tag: favourite_channel, order: [sms, email]}

# Give your own offers this group and an `answer_within` of less than a week, and name them in the campaign.
offers:
  - id: data-10-gb
    title: 10 GB for 30 days
    family: bundle
    group: weekly
    campaign_only: true
    channels: [sms, email]
    price: 7.99
    value: {clv: 4}
    prior: {default: 0.04}
    answer_within: 6d
    order: add-bundle
    content:
      sms: {text: "This week for you: 10 GB for 30 days, for {{ price | money }}. Reply YES to get them."}
      email: {subject: 10 GB for 30 days, text: "Get 10 GB for {{ price | money }}: https://example.com/offers"}
    on_done: {channel: sms, content: {text: "Your 10 GB are ready to use."}}
    on_failed: {channel: sms, content: {text: order-failed}}
  - id: minutes-300
    title: 300 minutes for 30 days
    family: bundle
    group: weekly
    campaign_only: true
    channels: [sms, email]
    price: 4.99
    value: {clv: 3}
    prior: {default: 0.03}
    answer_within: 6d
    order: add-bundle
    content:
      sms: {text: "This week for you: 300 minutes for 30 days, for {{ price | money }}. Reply YES to get them."}
      email: {subject: 300 minutes for 30 days, text: "Get 300 minutes for {{ price | money }}: https://example.com/offers"}
    on_done: {channel: sms, content: {text: "Your 300 minutes are ready to use."}}
    on_failed: {channel: sms, content: {text: order-failed}}
  # An offer is sent only if its propensity times its value beats this one's, so its value is the cost of a message.
  - {id: no-message, title: No message, kind: nothing, campaign_only: true, value: {clv: 0.05}, prior: {default: 0.99}}

suppress:
  - {on: ignored, match: "c.group == 'weekly'", scope: offer, then: 21d}
