"""A mail relay on loopback, made of aiosmtpd. Prints each mail as a line of JSON, as Python's own parser reads it.

Arguments: the port, `none`, `starttls` or `implicit`, and for TLS a directory with `node.pem` and `node.key`. With TLS it wants the
password `s3cret` and a client certificate. The local part of a recipient chooses its behaviour.
"""

import asyncio
import email
import email.policy
import json
import ssl
import sys
from typing import Any

from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword

REFUSALS = {
    "gone": "550 No such user",
    "full": "552 5.2.2 Mailbox full",
    "invalid": "501 Syntax error in parameters or arguments",
    "later": "451 4.3.0 Try again later",
    "typo": "550 5.1.1 <bounces@telco.example> User unknown",
    "denied": "550 5.7.1 Relay access denied",
}


class Relay:
    async def handle_RCPT(self, _server: SMTP, _session: Any, envelope: Envelope, address: str, _options: Any) -> str:
        if refusal := REFUSALS.get(address.split("@")[0]):
            return refusal
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server: SMTP, _session: Any, envelope: Envelope) -> str:
        if envelope.rcpt_tos[0].startswith("unverified@"):
            return "554 Message rejected: Email address is not verified"
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        read = {
            "envelope": [envelope.mail_from, *envelope.rcpt_tos],
            "raw": envelope.content.decode("ascii"),
            "headers": {name.lower(): str(value) for name, value in mail.items()},
            "parts": {part.get_content_type(): part.get_content() for part in mail.walk() if not part.is_multipart()},
            "defects": [str(defect) for part in mail.walk() for defect in part.defects],
        }
        print(json.dumps(read), flush=True)
        if envelope.rcpt_tos[0].startswith("silent@"):
            await asyncio.sleep(600)
        if envelope.rcpt_tos[0].startswith("slow@"):
            await asyncio.sleep(3.5)
        if envelope.rcpt_tos[0].startswith("closing@"):
            server.loop.call_soon(server.transport.close)
        return "250 OK"


def authenticate(_server: SMTP, _session: Any, _envelope: Envelope, _mechanism: str, login: LoginPassword) -> AuthResult:
    return AuthResult(success=login == LoginPassword(b"news@telco.example", b"s3cret"), handled=False)


async def main(port: str, tls: str, certificates: str = "") -> None:
    context = None
    if tls != "none":
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(f"{certificates}/node.pem", f"{certificates}/node.key")
        context.load_verify_locations(f"{certificates}/authority.pem")
        context.verify_mode = ssl.CERT_REQUIRED
    options: dict[str, Any] = {"hostname": "relay", "authenticator": authenticate, "auth_required": tls != "none"}
    if tls == "starttls":
        options |= {"tls_context": context, "require_starttls": True}
    else:
        options |= {"auth_require_tls": False, "auth_exclude_mechanism": ["PLAIN"]}
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(Relay(), **options), "127.0.0.1", int(port), ssl=context if tls == "implicit" else None
    )
    await server.serve_forever()


asyncio.run(main(*sys.argv[1:]))
