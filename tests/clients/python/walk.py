"""A walk of a client that openapi-python-client makes: from consent to erasure, errors included."""

import sys
import time
from typing import Any

import httpx
from rapport import Client
from rapport.api.customers import (
    decide,
    erase_customer,
    explain_decision,
    patch_tags,
    post_response,
    put_consents,
)
from rapport.api.events import post_events
from rapport.api.imports import import_tags
from rapport.api.playbooks import post_playbook
from rapport.models import (
    CloudEvent,
    ConsentNote,
    ConsentWord,
    DecisionQuestion,
    DirectionWord,
    ErrorCode,
    PlaybookFile,
    PlaybookUpload,
    ProblemAnswer,
    ResponseReport,
    ResponseWord,
    StageWord,
    TagsPatch,
    TagsPatchSet,
)
from rapport.types import File

ANN = "ann-python"


class Retrying(httpx.HTTPTransport):
    def handle_request(self, request: httpx.Request) -> httpx.Response:
        for attempt in range(4):
            delay = 0.2 * 2**attempt
            try:
                response = super().handle_request(request)
                response.read()
                if response.status_code not in (429, 503):
                    return response
                delay = float(response.headers.get("retry-after", delay))
            except httpx.TransportError:
                pass
            time.sleep(delay)
        return super().handle_request(request)


client = Client(base_url=sys.argv[1], timeout=httpx.Timeout(10), httpx_args={"transport": Retrying()})


def done(answer: Any) -> Any:
    assert not isinstance(answer, ProblemAnswer), f"{answer.code}: {answer.detail}"
    return answer


def refused(answer: Any, code: ErrorCode) -> Any:
    assert isinstance(answer, ProblemAnswer) and answer.code == code, f"{code} was expected, not {answer}"
    return answer


consents = [ConsentNote(purpose=it, channel="any", state=ConsentWord.GRANTED) for it in ("marketing", "profiling")]
assert done(put_consents.sync(ANN, client=client, body=consents)).noted == 2
tags = TagsPatch(source="crm", set_=TagsPatchSet.from_dict({"age": 31}))
assert done(patch_tags.sync(ANN, client=client, body=tags)).changed == 1
line = b'{"customer": "ann-python", "source": "dwh", "set": {"plan": "prepaid"}}\n'
assert done(import_tags.sync(client=client, body=File(payload=line))).applied == 1

event = CloudEvent(specversion="1.0", id="1", source="/test", type_="test.usage", subject=ANN, data={"mb": 12000})
counts = done(post_events.sync(client=client, body=event))

question = DecisionQuestion(channel="desk", request_id="call-1")
decision = done(decide.sync(ANN, client=client, body=question))

offer = decision.items[0].offer
response = ResponseReport(decision_id=decision.decision_id, offer=offer, response=ResponseWord.REJECTED, response_id="answer-1")
result = done(post_response.sync(ANN, client=client, body=response))

# The node had applied the attempts whose responses were lost.
assert (counts.accepted, counts.duplicate) == (0, 1), counts
assert result.code == "repeated", result
assert decision.direction == DirectionWord.INBOUND and offer == "data-xl", decision
explained = done(explain_decision.sync(ANN, decision.decision_id, client=client, offer="senior"))
assert explained.candidates[0].stage == StageWord.ELIGIBLE, explained

refused(decide.sync(ANN, client=client, body=DecisionQuestion(channel="dsk")), ErrorCode.UNKNOWN_CHANNEL)
playbook = PlaybookUpload(files=[PlaybookFile(name="all.yaml", text="offerz: []")])
mistakes = refused(post_playbook.sync(client=client, body=playbook), ErrorCode.INVALID_PLAYBOOK).mistakes
assert mistakes[0].line == 1, mistakes

assert done(erase_customer.sync(ANN, client=client)).removed.decisions == 1
