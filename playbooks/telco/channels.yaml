# Channels. `inbound` channels request decisions and display them; `webhook` channels receive messages and deliver them, as do those of
# kind `kafka`: {kind: kafka, brokers: "k1:9092", topic: texts}, for nodes that were built with it.
# The URLs point to a gateway on the same machine, for testing.
channels:
  sms: {kind: webhook, url: "http://127.0.0.1:9090/sms"}
  email: {kind: webhook, url: "http://127.0.0.1:9090/email"}
  push: {kind: webhook, url: "http://127.0.0.1:9090/push"}
  # Systems that fulfil orders (orders.yaml). They do not reach customers.
  crm: {kind: webhook, url: "http://127.0.0.1:9090/crm"}
  charging: {kind: webhook, url: "http://127.0.0.1:9090/charging"}
  shop: {kind: webhook, url: "http://127.0.0.1:9090/shop"}
  partners: {kind: webhook, url: "http://127.0.0.1:9090/partners"}
  app: {kind: inbound}
  web: {kind: inbound}
  desk: {kind: inbound}
  ivr: {kind: inbound}

# The customer's preferred channel. If there is none, or it is inbound, the first of the fallback channels.
preferred_channel: {tag: preferred_channel, order: [sms, push, email]}

# Reply keywords by language; case, accents and surrounding punctuation are ignored. STOP withdraws consent to the message's
# purpose on that channel, and START restores it; the usual keywords for both are built in. YES and NO
# answer the last offer sent on that channel. Any other reply is an event (`rapport.reply` in events.yaml), for a journey or a
# person to read.
replies:
  de: {stop: [stop, stopp, abmelden, keine Werbung], yes: [ja, ok, ja bitte], no: [nein, nein danke], refused: "Dieses Angebot ist leider nicht mehr verfügbar."}
  en: {stop: [stop, stop all, unsubscribe, quit], yes: ["yes", "y", ok, "yes please"], no: ["no", "n", no thanks], refused: "This offer is no longer available."}
  tr: {stop: [dur, iptal], yes: [evet], no: [hayır], refused: "Bu teklif artık geçerli değil."}
  pl: {stop: [stop, rezygnuję], yes: [tak], no: [nie], refused: "Ta oferta nie jest już dostępna."}
  uk: {stop: [стоп], yes: [так], no: [ні], refused: "Ця пропозиція більше недоступна."}
  ar: {stop: [توقف, إلغاء], yes: [نعم], no: [لا], refused: "هذا العرض لم يعد متاحًا."}
