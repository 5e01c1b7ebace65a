# Abandoned cart
# Reminds a customer of their cart two hours after its last change, unless they have bought it.
# Needs: cart.updated and purchase.completed from your shop, both with the cart's id.
journeys:
  - id: abandoned-cart
    entry: {on: cart.updated, reentry: per key, key: data.cart, restart: true}
    exit_on: [{on: purchase.completed, goal: purchased}]
    steps:
      - {id: two-hours, wait: {for: 2h}, then: reminder}
      - id: reminder
        message:
          channel: sms
          purpose: marketing
          content: {text: "Still thinking it over? Your {{ event.product }} is waiting in your cart: https://example.com/cart"}
        then: until-purchase
      # A purchase in these days counts towards the goal.
      - {id: until-purchase, wait: {for: 3d}, then: end}
