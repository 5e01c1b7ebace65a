"""Plays an AI agent with the official MCP client. Its argument is the client configuration of the manual."""

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client


async def work(session: ClientSession) -> None:
    async def call(tool: str, **arguments: Any) -> Any:
        result = await session.call_tool(tool, arguments)
        assert not result.is_error, (tool, result)
        return json.loads(result.content[0].text)

    await session.initialize()
    tools = [tool.name for tool in (await session.list_tools()).tools]
    for tool in ["showActivePlaybook", "showOverview", "listCampaigns", "listModels"]:
        await call(tool)
    count = await call("beginCount", segment="t.age >= 18")
    await call("showCount", id=count["job"]["id"])
    assert "ann" not in json.dumps((await call("listCustomers")).get("customers"))

    offer = (await call("getPlaybookItem", id="active", section="offers", item="data-s"))["item"]
    edits = [{"section": "offers", "id": "data-s", "action": "replace", "item": offer | {"title": "Data Starter"}}]
    await call("checkPlaybookEdit", edits=edits)
    await call("editDraft", id="titles", name="Better titles", edits=edits)
    await call("submitDraft", id="titles")
    await call("saveCampaignDraft", id="spring", run="spring", channel="sms", offers=["data-s"])
    await call("submitCampaignDraft", id="spring")

    for tool, arguments in [("publishDraft", {"id": "titles"}), ("holdSending", {"scope": "all", "reason": "a test"})]:
        assert (await session.call_tool(tool, arguments)).is_error, tool
    print(json.dumps(tools))


async def main() -> None:
    server = json.loads(sys.argv[1])["mcpServers"]["rapport"]
    server["env"]["PYTHONPATH"] = str(Path(__file__).parent)
    async with stdio_client(StdioServerParameters(**server)) as streams, ClientSession(*streams) as session:
        await work(session)


asyncio.run(asyncio.wait_for(main(), 300))
