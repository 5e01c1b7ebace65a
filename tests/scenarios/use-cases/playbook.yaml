tenant: {zone: UTC}
tags: [{id: age, type: int}]
channels:
  sms: {kind: webhook, url: "http://127.0.0.1:9/sms"}
use_cases: [{id: loyalty, stage: scale}]
offers:
  - {id: extra-data, value: {clv: 5}, content: {sms: {text: More data?}}}
  - {id: gift, use_case: loyalty, value: {clv: 1}, content: {sms: {text: A gift.}}}
