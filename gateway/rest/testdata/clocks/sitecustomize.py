"""Gives the Python examples the virtual time that examples_test.go describes. Python imports it at its start."""
import http.client
import time

now = 0.0
end_headers = http.client.HTTPConnection.endheaders
get_response = http.client.HTTPConnection.getresponse


def sleep(seconds: float) -> None:
    global now
    now += seconds
    if now > 600:  # or endless retries would hang the test
        raise SystemExit("still running after ten minutes")


def end_headers_with_clock(self: http.client.HTTPConnection, body: bytes | None, encode_chunked: bool) -> None:
    self.putheader("Test-Clock", str(now))
    end_headers(self, body, encode_chunked=encode_chunked)


def get_response_in_virtual_time(self: http.client.HTTPConnection) -> http.client.HTTPResponse:
    timeout = self.sock.gettimeout() or float("inf")
    self.sock.settimeout(None)  # a busy machine must cause no timeout
    response = get_response(self)
    took = float(response.headers.get("Test-Took", 0))
    sleep(min(took, timeout))
    if took > timeout:
        raise TimeoutError("timed out")
    return response


setattr(time, "sleep", sleep)
setattr(time, "monotonic", lambda: now)
setattr(http.client.HTTPConnection, "endheaders", end_headers_with_clock)
setattr(http.client.HTTPConnection, "getresponse", get_response_in_virtual_time)
