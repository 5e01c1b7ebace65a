"""An OTLP/HTTP receiver on loopback, at the port in its argument. Prints each span as a line of JSON."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import (
    ExportTraceServiceRequest,
)


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        if (self.path, self.headers["content-type"]) != ("/v1/traces", "application/x-protobuf"):
            self.send_error(400)
            return
        request = ExportTraceServiceRequest.FromString(self.rfile.read(int(self.headers["content-length"])))
        for group in request.resource_spans:
            for span in (span for scope in group.scope_spans for span in scope.spans):
                attributes = [*group.resource.attributes, *span.attributes]
                line = {one.key: getattr(one.value, one.value.WhichOneof("value")) for one in attributes}
                line |= {"name": span.name, "kind": span.kind, "status": span.status.code, "whole": str(span)}
                line |= {"trace": span.trace_id.hex(), "id": span.span_id.hex(), "parent": span.parent_span_id.hex()}
                print(json.dumps(line), flush=True)
        self.send_response(200)
        self.send_header("content-length", "0")
        self.end_headers()


HTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver).serve_forever()
