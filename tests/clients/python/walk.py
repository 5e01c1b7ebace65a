"""A walk of a client that openapi-python-client makes: from consent to erasure, errors included."""

import sys
from typing import Any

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
client = Client(base_url=sys.argv[1])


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
event = CloudEvent(
    specversion="1.0", id="1", source="/test", type_="test.usage", subject=ANN, data={"mb": 12000}
)
assert done(post_events.sync(client=client, body=event)).accepted == 1
line = b'{"customer": "ann-python", "source": "dwh", "set": {"plan": "prepaid"}}\n'
assert done(import_tags.sync(client=client, body=File(payload=line))).applied == 1

decision = done(decide.sync(ANN, client=client, body=DecisionQuestion(channel="desk")))
assert decision.direction == DirectionWord.INBOUND and decision.items[0].offer == "data-xl", decision
response = ResponseReport(decision_id=decision.decision_id, offer="data-xl", response=ResponseWord.REJECTED)
assert done(post_response.sync(ANN, client=client, body=response)).applied
explained = done(explain_decision.sync(ANN, decision.decision_id, client=client, offer="senior"))
assert explained.candidates[0].stage == StageWord.ELIGIBLE, explained

refused(decide.sync(ANN, client=client, body=DecisionQuestion(channel="dsk")), ErrorCode.UNKNOWN_CHANNEL)
playbook = PlaybookUpload(files=[PlaybookFile(name="all.yaml", text="offerz: []")])
mistakes = refused(post_playbook.sync(client=client, body=playbook), ErrorCode.INVALID_PLAYBOOK).mistakes
assert mistakes[0].line == 1, mistakes

assert done(erase_customer.sync(ANN, client=client)).removed.decisions == 1
