// An SMSC on loopback, made of the npm package `smpp`, which a test steers over HTTP. Arguments: the SMPP port, the HTTP port, and for
// TLS the files of a key and a certificate.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import smpp from 'smpp'

const [port, controlPort, key, cert] = process.argv.slice(2)
const settings = {
  password: '', // none is checked if empty
  binds: 64, // that the account allows
  receipts: 'none', // or sent by itself: 'after' or 'before' the response
  ids: 'same', // or: 'decimal' (hexadecimal in the response), 'padded', 'tlv', 'uuid'
  rate: 0, // parts in a second before ESME_RTHROTTLED
  delay_ms: 0, // before the response
  status: {}, // by number; 'silent' for no response
  kinds: ['bind_transceiver'], // of binds that the account allows
  mute: false, // responds to nothing
}
const counts = { binds: 0, binds_max: 0, binds_ever: 0, binds_refused: 0, unbinds: 0, enquire_links: 0, throttled: 0, window_max: 0 }
const bound = new Set()
const parts = []
// What the account has not acknowledged. It is delivered again, on whichever bind there is.
const outbox = new Set()
let turn = 0

const deliver = (fields, done) => {
  const delivery = { fields, done, session: null, statuses: [] }
  outbox.add(delivery)
  attempt(delivery)
}

const attempt = (delivery) => {
  const receivers = [...bound].filter((session) => session.kind !== 'bind_transmitter')
  const session = (delivery.session = receivers[turn++ % receivers.length])
  session?.deliver_sm({ ...delivery.fields }, ({ command_status }) => {
    delivery.session = null
    delivery.statuses.push(command_status)
    if (command_status !== 0) return
    outbox.delete(delivery)
    delivery.done?.(delivery.statuses)
  })
}
setInterval(() => outbox.forEach((delivery) => bound.has(delivery.session) || attempt(delivery)), 100)

const receipt = (part, stat, done) => {
  const forms = { decimal: String(part.serial), padded: part.id.toUpperCase().padStart(10, '0'), tlv: 'none' }
  const text = `id:${forms[settings.ids] ?? part.id} sub:001 dlvrd:001 submit date:2601010000 done date:2601010000 stat:${stat} err:000 text:`
  const tlv = settings.ids === 'tlv' ? { receipted_message_id: part.id } : {}
  deliver({ source_addr_ton: 1, source_addr: part.to, destination_addr: part.from, esm_class: 4, short_message: text, ...tlv }, done)
}

const submit = (session, pdu) => {
  const at_ms = performance.now()
  const status = settings.status[pdu.destination_addr]
  if (typeof status === 'number') return session.send(pdu.response({ command_status: status }))
  if (settings.rate && at_ms - (parts.at(-settings.rate)?.at_ms ?? -Infinity) < 1000) {
    counts.throttled++
    return session.send(pdu.response({ command_status: smpp.ESME_RTHROTTLED }))
  }
  const serial = parts.length + 1
  const sar = [0, 0, pdu.sar_msg_ref_num, pdu.sar_total_segments, pdu.sar_segment_seqnum]
  const [, , reference, count = 1, number = 1] = pdu.short_message.udh?.[0] ?? sar
  const part = {
    serial,
    id: settings.ids === 'uuid' ? crypto.randomUUID() : serial.toString(16),
    to: pdu.destination_addr,
    from: pdu.source_addr,
    from_type: pdu.source_addr_ton,
    addressing: [pdu.service_type, pdu.source_addr_ton, pdu.source_addr_npi, pdu.dest_addr_ton, pdu.dest_addr_npi],
    esm_class: pdu.esm_class,
    text: (pdu.message_payload ?? pdu.short_message).message,
    data_coding: pdu.data_coding,
    valid_until: pdu.validity_period,
    tlvs: [0x1400, 0x1401].map((tag) => pdu[tag]?.toString() ?? null),
    reference,
    count,
    number,
    at_ms,
  }
  parts.push(part)
  if (status === 'silent') return
  counts.window_max = Math.max(counts.window_max, ++session.window)
  if (settings.receipts === 'before' && pdu.registered_delivery) receipt(part, 'DELIVRD')
  const respond = () => {
    session.window--
    session.send(pdu.response({ message_id: part.id }))
    if (settings.receipts === 'after' && pdu.registered_delivery) receipt(part, 'DELIVRD')
  }
  return settings.delay_ms ? setTimeout(respond, settings.delay_ms) : respond()
}

const bind = (session, pdu) => {
  const isWrong = settings.password && pdu.password !== settings.password
  if (isWrong || bound.size >= settings.binds) {
    counts.binds_refused++
    session.send(pdu.response({ command_status: isWrong ? smpp.ESME_RINVPASWD : smpp.ESME_RALYBND }))
    return session.close()
  }
  session.send(pdu.response({ system_id: 'smsc' }))
  session.kind = pdu.command
  bound.add(session)
  counts.binds_ever++
  counts.binds_max = Math.max(counts.binds_max, bound.size)
}

const server = smpp.createServer(key ? { key: readFileSync(key), cert: readFileSync(cert) } : {}, (session) => {
  session.window = 0
  session.socket.setNoDelay(true)
  session.on('error', () => session.destroy())
  session.on('close', () => bound.delete(session))
  session.on('pdu', (pdu) => {
    if (settings.mute || pdu.isResponse()) return
    if (settings.kinds.includes(pdu.command) && pdu.interface_version === 0x34) return bind(session, pdu)
    if (!bound.has(session)) return session.send(pdu.response({ command_status: smpp.ESME_RINVBNDSTS }))
    if (pdu.command === 'submit_sm' && session.kind !== 'bind_receiver') return submit(session, pdu)
    if (pdu.command === 'enquire_link') counts.enquire_links++
    if (pdu.command === 'unbind' && bound.delete(session)) counts.unbinds++
    session.send(pdu.response())
  })
})

const commands = {
  '/settings': (changes) => Object.assign(settings, changes),
  '/counts': () => ({ ...counts, binds: bound.size, parts: parts.length, unacknowledged: outbox.size }),
  '/parts': () => parts,
  '/receipt': ({ id, stat }) => new Promise((done) => receipt(parts.find((part) => part.id === id), stat, done)),
  '/reply': ({ from, to, text, part }) => {
    const short_message = part ? { udh: Buffer.from([5, 0, 3, ...part]), message: text } : text
    return new Promise((done) => deliver({ source_addr_ton: 1, source_addr: from, destination_addr: to, short_message }, done))
  },
  '/write': ({ bytes }) => [...bound].map((session) => session.socket.write(Buffer.from(bytes))),
  '/disconnect': () => [...bound].map((session) => bound.delete(session) && !session.destroy()),
}

server.listen(Number(port), '127.0.0.1', () =>
  createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    response.end(JSON.stringify(await commands[request.url](await json(request))))
  }).listen(Number(controlPort), '127.0.0.1'),
)
