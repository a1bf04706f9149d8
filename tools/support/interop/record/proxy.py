"""Copies frames between clients and a broker, and writes each to a file in the format of broker/tests/kafka/replay/transcript.rs.

Arguments: the port for clients, the broker's port, the file.
"""

import asyncio
import sys

client_port, broker_port, path = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
# The task of each connection. The event loop alone does not protect it from garbage collection.
connections = []


async def copy(source, target, mark, file):
    """Copies until the connection ends. A frame is written first, so that the file has the order of cause and effect."""
    try:
        while True:
            length = await source.readexactly(4)
            frame = await source.readexactly(int.from_bytes(length, "big"))
            print(mark, frame.hex(), file=file, flush=True)
            target.write(length + frame)
            await target.drain()
    except (asyncio.IncompleteReadError, ConnectionError):
        target.close()


async def serve(file):
    async def connect(reader, writer):
        connections.append(asyncio.current_task())
        number = len(connections)
        broker_reader, broker_writer = await asyncio.open_connection("127.0.0.1", broker_port)
        responses = asyncio.create_task(copy(broker_reader, writer, f"{number} <", file))
        await copy(reader, broker_writer, f"{number} >", file)
        print(number, "x", file=file, flush=True)
        await responses

    server = await asyncio.start_server(connect, "127.0.0.1", client_port)
    await server.serve_forever()


with open(path, "w") as file:
    asyncio.run(serve(file))
