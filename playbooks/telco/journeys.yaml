# Multi-step customer journeys. Copy one, change its texts, and validate it: `rapport playbook validate DIR`.
#
# `entry` defines who enters, the first step is the start, `then` names the next step, and `end` ends the journey. An offer
# step makes its offer a candidate in every channel, and `send` also sends it. With `arbitrate: false` it need not outrank
# the other offers first; its rules, quiet hours, caps and consents still apply. A rejected offer is skipped
# rather than repeated. The offers that only journeys make are in offers-journeys.yaml.
journeys:

  # Bill shock. The data runs out before the month does. Was this month an exception, or is it the rule? Three months of usage
  # decide: customers who needed more in each of them are offered a larger plan, everybody else a one-off top-up.
  # `purpose: service`: the warning goes to everybody. What is sold in it still needs consent to marketing.
  # The warning is sent at 80 %, and the journey data-used-up reports when all is used. Unlimited data never runs out.
  - id: bill-shock
    purpose: service
    entry: {when: "has(t.data_level) && t.data_level >= 80 && !owns('unlimited') && !owns('unlimited-max')", reentry: per month}
    steps:
      # A customer who passes both thresholds at once gets only the more urgent message.
      - id: how-much
        branch:
          - {when: "t.data_level >= 100", then: rule-or-exception}
          - {then: warn}
      - id: warn
        message:
          channel: preferred
          purpose: service
          content: {title: "80 % of your data is used", text: "You have used 80 % of this month's data. Nothing is charged without asking you first."}
        then: rule-or-exception
        else: rule-or-exception
      - id: rule-or-exception
        branch:
          - {when: "t.usage_mb_month_1 >= t.data_allowance_mb && t.usage_mb_month_2 >= t.data_allowance_mb && t.usage_mb_month_3 >= t.data_allowance_mb", then: next-size}
          - {then: top-up}
      - {id: next-size, offer: shock-next-size, send: sms, arbitrate: false, on_accept: helped, on_reject: top-up, on_ignore: {after: 3d, then: top-up}, on_capped: {after: 1d, then: top-up}}
      - {id: top-up, offer: shock-top-up, send: sms, arbitrate: false, on_accept: helped, on_reject: end, on_ignore: {after: 5d, then: end}}
      - {id: helped, goal: no-bill-shock, then: end}

  - id: data-used-up
    purpose: service
    entry: {when: "has(t.data_level) && t.data_level >= 100 && !owns('unlimited') && !owns('unlimited-max')", reentry: per month}
    steps:
      - {id: tell, message: {channel: preferred, purpose: service, content: {text: data-used-up}}, then: end}

  # Roaming welcome. The offer on arrival depends on earlier trips: the pass matches their usual length, and first-time
  # travellers get the prices first. Nothing is sold in the EU (domestic prices) or to customers who have a pass.
  - id: roaming-welcome
    purpose: service
    entry: {on: telco.roaming.started, reentry: 1d}
    # Nobody who is home again gets a welcome or a pass, even one that has waited overnight.
    exit_on: [{on: telco.roaming.ended}]
    steps:
      - id: prices
        message:
          channel: sms
          purpose: service
          content: {text: "Welcome abroad. What calls, texts and data cost where you are is in the app, and it works offline."}
        then: who
        else: who
      - id: who
        branch:
          - {when: "t.roaming_zone == 'eu' || owns('roaming-pass')", then: end}
          - {when: "has(t.stay_days) && t.stay_days > 10", then: month-pass}
          - {when: "has(t.stay_days) && t.stay_days > 2", then: large-pass}
          - {when: "has(t.stay_days)", then: small-pass}
          - {then: first-timer}
      - {id: month-pass, offer: welcome-pass-month, send: sms, arbitrate: false, on_accept: covered, on_reject: end, on_ignore: {after: 2d, then: end}}
      - {id: large-pass, offer: welcome-pass-large, send: sms, arbitrate: false, on_accept: covered, on_reject: end, on_ignore: {after: 2d, then: end}}
      - {id: small-pass, offer: welcome-pass-small, send: sms, arbitrate: false, on_accept: covered, on_reject: end, on_ignore: {after: 2d, then: end}}
      # Nobody buys a pass before they have used data once.
      - {id: first-timer, wait: {event: telco.usage.data, when: "data.roaming && data.mb >= 20", timeout: 3d}, then: small-pass, else: end}
      - {id: covered, goal: pass-bought, then: home}
      # No second welcome until they are home again.
      - {id: home, wait: {for: 30d}, then: end}

  # Proximity coupon. Somebody who agreed to `location` stays near a coffee bar of our partner for a while: the place is in
  # life.yaml (`fences`), the opening hours are on the offer. The partner cap allows two a month.
  # When the bar is closed nothing is sent, and the journey ends two hours later.
  - id: coffee-nearby
    entry: {when: "has(t.near_coffee)", reentry: 1d}
    steps:
      - {id: treat, offer: near-coffee, send: push, arbitrate: false, on_accept: enjoyed, on_reject: end, on_ignore: {after: 2h, then: end}}
      - {id: enjoyed, goal: coupon-used, then: end}

  # Dropped calls. Three calls in a week broke because of our own fault: we say so before the customer calls, and sell
  # nothing for a week (`pauses` in life.yaml). A complaint in that time pauses sales for as long as it is open.
  - id: dropped-calls
    purpose: service
    entry: {when: "has(t.dropped_near_fault_7d) && t.dropped_near_fault_7d >= 3", reentry: 30d}
    steps:
      - {id: no-sales, set_tag: {network_trouble: true}, then: sorry}
      - id: sorry
        message:
          channel: preferred
          purpose: service
          content: {title: "That was our fault", text: "Your calls broke off because of a fault in our network. It is being repaired. You need not call us."}
        then: week
        else: week
      - {id: week, wait: {event: telco.complaint.opened, timeout: 7d}, then: complained, else: sales-again}
      - {id: complained, set_tag: {network_trouble: false}, then: unhappy}
      - {id: unhappy, exit: complained}
      - {id: sales-again, set_tag: {network_trouble: false}, then: kept}
      - {id: kept, goal: no-complaint, then: end}

  # A new phone. First let them enjoy it, then offer to insure it, then ask what they think of us, then remember the answer.
  - id: new-phone
    entry:
      on: telco.purchase.completed
      when: "data.offer in ['phone-iphone-17-pro', 'phone-iphone-17', 'phone-galaxy-s26', 'phone-pixel-10a', 'phone-fairphone-6']"
      reentry: 180d
    steps:
      - {id: enjoy, wait: {for: 2d}, then: insure}
      - {id: insure, offer: new-phone-insurance, send: email, arbitrate: false, on_accept: insured, on_reject: settle, on_ignore: {after: 12d, then: settle}}
      - {id: insured, goal: insured, then: settle}
      - {id: settle, wait: {for: 10d}, then: ask}
      # Surveys have their own cap: one a quarter, across all journeys and offers.
      - {id: ask, offer: new-phone-survey, send: email, arbitrate: false, on_accept: listen, on_reject: end, on_ignore: {after: 14d, then: listen}, on_capped: {after: 1d, then: end}}
      - {id: listen, wait: {until: "has(t.nps_at) && days_since(t.nps_at) < 30", timeout: 7d}, then: judge, else: end}
      - id: judge
        branch:
          - {when: "t.nps >= 9", then: fan}
          - {when: "t.nps <= 6", then: call-back}
          - {then: end}
      - {id: fan, set_tag: {new_phone_fan: true}, then: end}
      # The call is promised only after the order for it has succeeded.
      - {id: call-back, order: call-back, then: we-call, else: write-to-us}
      - id: we-call
        message:
          channel: preferred
          purpose: service
          content: {title: "We would like to hear more", text: "Thank you for your honest answer. We call you back, or tell us in the app what went wrong."}
        then: end
      - id: write-to-us
        message:
          channel: preferred
          purpose: service
          content: {title: "We would like to hear more", text: "Thank you for your honest answer. Tell us in the app what went wrong."}
        then: end

  # From the first time in the fast network to a heavy user, goal by goal. Each wait ends as soon as the goal is reached,
  # so nobody is prompted to do what they already do.
  - id: first-4g
    entry: {on: telco.network.first_4g, reentry: never}
    steps:
      - id: hello
        message:
          channel: preferred
          purpose: service
          content: {title: "You are in the fast network", text: "Films without waiting, calls in better sound: how to switch it all on is in the app."}
        then: tries
        else: tries
      - {id: tries, wait: {until: "has(t.usage_mb_30d) && t.usage_mb_30d >= 500", timeout: 21d}, then: adopter, else: free-weekend}
      # Customers who don't try it themselves get one weekend of free data.
      - {id: free-weekend, offer: fast-free-weekend, send: push, arbitrate: false, on_accept: tries-again, on_reject: end, on_ignore: {after: 14d, then: tries-again}}
      - {id: tries-again, wait: {until: "has(t.usage_mb_30d) && t.usage_mb_30d >= 500", timeout: 60d}, then: adopter, else: stays-light}
      - {id: stays-light, exit: stays-light}
      - {id: adopter, goal: adopter, then: discovers}
      - {id: discovers, offer: fast-video-month, send: push, arbitrate: false, on_accept: grows, on_reject: grows, on_ignore: {after: 14d, then: grows}}
      - {id: grows, wait: {until: "has(t.usage_mb_30d) && t.usage_mb_30d >= 8000", timeout: 180d}, then: heavy, else: regular}
      - {id: regular, exit: regular-user}
      - {id: heavy, goal: heavy-user, then: remember}
      - {id: remember, set_tag: {heavy_user: true}, then: end}

  # Retention of a customer who wants to leave, within a monthly budget (`retention-budget` in rules.yaml).
  # Customers who decline, or who come after the budget is spent, get an exit survey: the answer is worth more than another discount.
  - id: port-out
    purpose: service
    entry: {on: telco.portout.requested, reentry: 90d}
    # A customer who stays without the discount is not asked why they leave.
    exit_on: [{on: telco.portout.withdrawn, when: "!responded('accepted', 'port-out-half-price', 30)"}]
    steps:
      - id: worth-it
        branch:
          - {when: "t.monthly_charges >= 20 && (!has(t.open_complaints) || t.open_complaints == 0)", then: keep}
          - {then: why}
      - {id: keep, offer: port-out-half-price, send: preferred, arbitrate: false, on_accept: stop-transfer, on_reject: why, on_ignore: {after: 3d, then: why}, on_capped: {after: 1h, then: why}}
      # The order was sent on acceptance. The customer is notified only after the CRM confirms; if it is too late, an agent calls.
      - {id: stop-transfer, order: keep-number, then: stays, else: too-late}
      - {id: too-late, order: call-about-number, then: we-call, else: call-us}
      - id: we-call
        message:
          channel: preferred
          purpose: service
          content: {title: "About your number", text: "Good that you want to stay. The transfer of your number is not stopped yet: one of us calls you about it."}
        then: end
      - id: call-us
        message:
          channel: preferred
          purpose: service
          content: {title: "About your number", text: "Good that you want to stay. The transfer of your number is not stopped yet: please call us about it."}
        then: end
      - {id: stays, goal: stays, then: back}
      # The customer stays, so the desk offers no second discount.
      - {id: back, set_tag: {life_stage: active, port_out_requested_at: null, port_out_to: null}, then: thanks}
      - id: thanks
        message:
          channel: preferred
          purpose: service
          content: {title: "Good that you stay", text: "{{ t.first_name | 'Hello' }}, your discount is booked. We have stopped the transfer of your number."}
        then: end
      - id: why
        message:
          channel: preferred
          purpose: service
          content: {title: "Why do you leave?", text: "Would you tell us why? One question, and it helps those who stay.", survey: exit}
        then: answer
        else: end
      - {id: answer, wait: {event: telco.survey.answered, when: "data.survey == 'exit'", timeout: 30d}, then: told, else: end}
      - {id: told, goal: told-us-why, then: end}

  # A plan that fits. The bill shows a plan twice as large as what was used in each of three months: we say so before somebody
  # else does, and make a plan of the right size (plans.yaml), such as 2.3 GB.
  - id: plan-that-fits
    entry:
      on: telco.bill.issued
      when: "t.usage_mb_month_1 * 2 <= t.data_allowance_mb && t.usage_mb_month_2 * 2 <= t.data_allowance_mb && t.usage_mb_month_3 * 2 <= t.data_allowance_mb && t.usage_mb_month_1 > 0"
      reentry: 180d
    steps:
      - {id: own-size, offer: fits-own-size, send: preferred, arbitrate: false, on_accept: fits, on_reject: end, on_ignore: {after: 14d, then: end}, on_capped: {after: 7d, then: own-size}}
      - {id: fits, goal: right-size, then: confirm}
      - id: confirm
        message:
          channel: preferred
          purpose: service
          content: {title: "Your new plan", text: "Your plan is now as large as what you use. Should that change, we tell you."}
        then: end
