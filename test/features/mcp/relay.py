"""Makes the calls on standard input with the official client of MCP.

Usage: relay.py MODE PROGRAM [ARGUMENT...]. Each line is one JSON document.
"""

import asyncio
import json
import os
import sys
from typing import Any

from mcp import Client, MCPError, StdioServerParameters
from mcp.types import Implementation


async def answer(client: Client, asked: dict[str, Any]) -> dict[str, Any]:
    try:
        if asked["tool"] is None:
            result = await client.list_tools()
        else:
            result = await client.call_tool(asked["tool"], asked["arguments"])
    except MCPError as error:
        return {"isError": True, "content": [{"text": str(error)}]}
    return result.model_dump(mode="json", by_alias=True, exclude_none=True)


async def main(mode: str, program: str, *arguments: str) -> None:
    env = dict(os.environ)
    server = StdioServerParameters(command=program, args=list(arguments), env=env)
    name = Implementation(name="Test Agent", version="1")
    async with Client(server, mode=mode, client_info=name) as client:
        while line := await asyncio.to_thread(sys.stdin.readline):
            print(json.dumps(await answer(client, json.loads(line))), flush=True)


asyncio.run(main(*sys.argv[1:]))
