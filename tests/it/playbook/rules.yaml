# A rolling window: a calendar one would reset during a test that runs at the end of a month.
caps:
  - {id: month4, match: "c.purpose == 'marketing'", subject: customer, limit: 4, window: {rolling: 30d}, counts: reserved}
suppress:
  - {on: rejected, count: 1, scope: offer, then: forever}
quiet_hours: []
holdouts: []
explore: {start: 0, steady: 0, ramp: 60d}
family_max: 3
learning: {enabled: false}
channels:
  sms: {kind: webhook, url: "http://127.0.0.1:9/sms"}
  app: {kind: inbound}
  desk: {kind: inbound}
