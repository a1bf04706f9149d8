"""Forwards the connections to Kafka's controller, except those of a broker that is cut off.

The arguments are this relay's port, the controller's port, and a folder. Broker N is cut off while
the file `cut-off-N` is in that folder. A broker's requests have its number in their client id.
"""

import asyncio
import contextlib
import sys
from pathlib import Path

PORT, CONTROLLER_PORT, FOLDER = sys.argv[1:]

# The client id follows the API, its version and the correlation id.
CLIENT_ID_POSITION = 8


def is_cut_off(request: bytes) -> bool:
    start = CLIENT_ID_POSITION + 2
    length = int.from_bytes(request[CLIENT_ID_POSITION:start], "big", signed=True)
    broker = request[start : start + length].decode().removeprefix("raft-client-")
    return Path(FOLDER, f"cut-off-{broker}").exists()


async def forward(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, has_requests: bool
) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.IncompleteReadError):
        while True:
            length = await reader.readexactly(4)
            frame = await reader.readexactly(int.from_bytes(length, "big"))
            if has_requests and is_cut_off(frame):
                return
            writer.write(length + frame)
            await writer.drain()


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):
        responses, requests = await asyncio.open_connection("127.0.0.1", int(CONTROLLER_PORT))
        await asyncio.gather(
            forward(reader, requests, has_requests=True),
            forward(responses, writer, has_requests=False),
        )


async def main() -> None:
    server = await asyncio.start_server(serve, "127.0.0.1", int(PORT))
    await server.serve_forever()


asyncio.run(main())
