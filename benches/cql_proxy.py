"""A proxy before a CQL server, in a process of its own. It counts bytes."""

import asyncio
import multiprocessing
import time
from contextlib import suppress


class CqlProxy:
    def __init__(self, port: int, upstream: str) -> None:
        self.port, self.upstream = port, upstream
        self.address = f"127.0.0.1:{port}"
        self.bytes = multiprocessing.RawArray("q", 2)
        multiprocessing.Process(target=self.run, daemon=True).start()
        time.sleep(1)

    def request_bytes(self) -> int:
        return int(self.bytes[0])

    def response_bytes(self) -> int:
        return int(self.bytes[1])

    def run(self) -> None:
        async def serve() -> None:
            await (await asyncio.start_server(self.connect, "127.0.0.1", self.port)).serve_forever()

        asyncio.run(serve())

    async def connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        host, _, port = self.upstream.rpartition(":")
        responses, requests = await asyncio.open_connection(host, port)
        await asyncio.gather(self.forward(reader, requests, 0), self.forward(responses, writer, 1))

    async def forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, counter: int) -> None:
        with suppress(OSError):
            while data := await reader.read(1 << 20):
                self.bytes[counter] += len(data)
                writer.write(data)
        writer.close()
