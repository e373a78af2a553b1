"""A handler of wasi:http/proxy for componentize-py. It sends the request on to the URL in its header X-Target, and returns the answer."""
import urllib.parse

from componentize_py_types import Err, Ok
from wit.exports.wasi.http_v0_2 import IncomingHandler, incoming_handler
from wit.imports.wasi.http_v0_2 import outgoing_handler, types
from wit.imports.wasi.io_v0_2.streams import StreamError_Closed


def read(body):
    data = bytearray()
    with body.stream() as stream:
        try:
            while True:
                data += stream.blocking_read(65536)
        except Err as error:
            if not isinstance(error.value, StreamError_Closed):
                raise Err(types.http_error_code(error.value.value)) from None
    return bytes(data)


def write(body, data):
    with body.write() as stream:
        for at in range(0, len(data), 4096):
            stream.blocking_write_and_flush(data[at:at + 4096])
    types.OutgoingBody.finish(body, None)


def send(method, target, data, patience):
    url = urllib.parse.urlsplit(target)
    request = types.OutgoingRequest(types.Fields.from_list([("x-from", b"python")]))
    request.set_method(method)
    request.set_scheme({"http": types.Scheme_Http(), "https": types.Scheme_Https()}.get(url.scheme, types.Scheme_Other(url.scheme)))
    request.set_authority(url.netloc)
    request.set_path_with_query(url.path)
    options = types.RequestOptions()
    options.set_first_byte_timeout(patience)
    body = request.body()
    future = outgoing_handler.handle(request, options)
    write(body, data)
    with future.subscribe() as ready:
        ready.block()
    result = future.get().value
    if isinstance(result, Err):
        raise result
    response = result.value
    return response.status(), [("x-seen", value) for value in response.headers().get("x-seen")], read(response.consume())


@incoming_handler.guest
class Relay(IncomingHandler):
    def handle(self, request, response_out):
        fields = {name: value.decode() for name, value in request.headers().entries()}
        status, headers, data = 200, [], b"Hello from python\n"
        try:
            if "x-target" in fields:
                patience = int(fields["x-patience-ms"]) * 1000000 if "x-patience-ms" in fields else None
                status, headers, data = send(request.method(), fields["x-target"], read(request.consume()), patience)
        except Err as error:
            status, data = 502, type(error.value).__name__.encode()
        response = types.OutgoingResponse(types.Fields.from_list(headers))
        response.set_status_code(status)
        body = response.body()
        types.ResponseOutparam.set(response_out, Ok(response))
        write(body, data)
