# Fulfilment orders. An offer names its order (`order: add-data`). On acceptance the order is sent to the channel
# under `to`, and retried until that system accepts it. The price and the offer are in `data`.
#
# The journeys in journeys.yaml that tell customers what was done wait for the result first: `done_when: reported` means that the
# system confirms it, in its response or later. For all others it is enough that the order was accepted.
#
# `recheck` refuses an acceptance that comes too late, such as after its journey has moved on.
orders:
  # Charging and policy control: what is on the account within seconds.
  - {id: add-data, to: charging, recheck: true, done_when: taken, data: {pack: c.offer, price: c.price}}
  - {id: add-credit, to: charging, done_when: taken, data: {amount: "3", topped_up: c.sum}}
  - {id: add-roaming-pass, to: charging, recheck: true, done_when: taken, data: {pass: c.offer, price: c.price}}

  # CRM: contracts, discounts, and what people do.
  - {id: change-plan, to: crm, recheck: true, done_when: taken, data: {plan: c.offer, price: c.price}}
  - {id: add-product, to: crm, done_when: taken, data: {product: c.offer, price: c.price}}
  - {id: renew-contract, to: crm, done_when: taken, data: {terms: c.offer}}
  - {id: grant-benefit, to: crm, done_when: taken, data: {benefit: c.offer}}
  - {id: open-case, to: crm, done_when: taken, data: {about: c.offer}}
  - {id: call-back, to: crm, done_when: taken, data: {because: "'low score for a new phone'"}}
  - {id: call-about-number, to: crm, done_when: taken, data: {because: "'the transfer of the number was not stopped'", transfer_to: t.port_out_to}}
  - {id: keep-number, to: crm, recheck: true, done_when: reported, report_within: 2d, data: {discount_percent: 50, months: 6, transfer_to: t.port_out_to}}

  # The shop sends it, the partner books it.
  - {id: send-device, to: shop, done_when: taken, data: {article: c.offer, price: c.price}}
  - {id: insure, to: partners, recheck: true, done_when: taken, data: {policy: c.offer, price: c.price}}
  - {id: book-partner-offer, to: partners, recheck: true, done_when: taken, data: {partner: c.owner, offer: c.offer}}
