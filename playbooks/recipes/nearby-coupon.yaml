# Nearby coupon
# Offers a voucher to a customer who is near one of your shops, within half an hour or not at all.
# Needs: location.seen from your app, consent to location, your shops as fences, and codes from `rapport voucher add shop-coupons FILE`.
fences:
  - {id: flagship-store, lat: 52.5219, lon: 13.4132, radius_m: 150, group: shops}

vouchers:
  - {id: shop-coupons}

offers:
  - id: accessories-coupon
    title: 20% off accessories
    journey_only: true
    value: {clv: 6}
    trigger: {at: t.near_shop_since, lives: 30m}
    order: shop-coupon-code
    content:
      default: {title: 20% off accessories, text: "Get your code for cases, chargers and headphones in our shop."}
      desk: {script: "I can text you a code for 20% off accessories in our shop."}
      sms: {text: "You are just around the corner! Drop in today for 20% off cases, chargers and headphones. Reply YES for your code."}
    on_done: {channel: sms, content: {text: "Your code is {{ order.code }}. Show it at the till for 20% off accessories."}}
    on_failed: {channel: sms, content: {text: order-failed}}

orders:
  - {id: shop-coupon-code, voucher: shop-coupons}

# A cap instead of a delay in `reentry`, so that a visit without a message, as at night, does not count.
caps:
  - {id: coupon-month, match: "c.offer == 'accessories-coupon'", limit: 1, window: {rolling: 30d}}

journeys:
  - id: nearby-coupon
    entry: {when: "has(t.near_shop_since)", restart: true}
    steps:
      - {id: offer, offer: accessories-coupon, send: sms, on_ignore: {after: 4h, then: end}}
