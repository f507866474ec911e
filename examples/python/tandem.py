"""A client for Tandem's REST API, for Python 3.10 or later. Copy this file into your program.

Share one Tandem among all threads. It keeps its connections, and retries each write so that it executes at most once.
It reads TANDEM_GATEWAY, and TANDEM_TOKEN or else TANDEM_TOKEN_FILE. For HTTPS with your own CA, set SSL_CERT_FILE.
"""
import http.client
import json
import os
import random
import re
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from email.message import Message
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urljoin, urlsplit

Json = dict[str, Any]

USERS = "/api/user"
STAMP_REUSE = 2  # seconds; a stamp lasts 8, which leaves 6 for retries
SOCKET_TIMEOUT = 10  # seconds; the gateway responds within 9
SCAN_TIMEOUT = 32  # but a list or a count may scan for 30
MAY_YET_HOLD = "the condition does not hold, but may do so when a delayed attempt at the write arrives"


class TandemError(Exception):
    """Branch on `code`. After "uncertain", the write may have been executed, so read the user to find out."""

    def __init__(self, status: int, code: str, detail: str, errors: list[Json] | None = None) -> None:
        super().__init__(status, code, detail)
        self.status, self.code, self.detail = status, code, detail
        self.errors = errors or []  # a "field" and a "detail" for each invalid field or parameter

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}" + "".join(f"; {e.get('field')}: {e.get('detail')}" for e in self.errors)


def quote(text: str) -> str:
    """Returns text as a value or key for a filter. Untrusted text must get there in no other way."""
    return json.dumps(text, ensure_ascii=False)


def is_id(text: str) -> bool:
    """In a path, anything else could select another route."""
    return bool(re.fullmatch(r"[A-Za-z0-9._~-]{1,128}", text)) and text not in ("count", "changes", ".", "..")


@dataclass
class Response:
    status: int
    headers: Message
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


@dataclass
class _Call:
    """What all attempts at one request share."""
    key: str
    stamp: str
    deadline: float
    gateway: int
    failovers: int = 0
    may_have_run: bool = False


class Tandem:
    def __init__(self, url: str = "", token: str = "", *, private: bool = False, retry_for: float = 15) -> None:
        """`url` may list several gateways, with commas. With `private`, users include their private attributes.

        A call tries each gateway once, and then retries for `retry_for` seconds.
        """
        listed = url or os.environ.get("TANDEM_GATEWAY") or "http://127.0.0.1:8080"
        self._urls = [urlsplit(one.rstrip("/")) for one in listed.replace(",", " ").split()]
        if not self._urls or any(one.scheme not in ("http", "https") for one in self._urls):
            raise ValueError("each gateway's URL must begin with http:// or https://")
        self._gateway = 0  # where the next call begins
        self._token = (token or os.environ.get("TANDEM_TOKEN", "")).strip()
        self._token_file = None if self._token else os.environ.get("TANDEM_TOKEN_FILE")
        self.private = private
        self._include = "meta,private" if private else "meta"
        self._retry_for = retry_for
        self._stamp = ("new", 0.0)  # the latest one, and until when to use it
        # By process and gateway, because a fork must not share connections.
        self._idle: dict[tuple[int, int], list[http.client.HTTPConnection]] = {}

    def __enter__(self) -> "Tandem":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def get(self, id: str) -> Json | None:
        """Returns the user, if there is one. The id may be untrusted."""
        try:
            return _user(self.request("GET", self._path(id)).json())
        except TandemError as error:
            if error.code == "user_not_found":
                return None
            raise

    def find(self, filter: str | None = None, **parameters: str) -> Iterator[Json]:
        """Yields all users that match, page by page. Build the filter with quote."""
        path = USERS + _query({"after": "", "include": self._include, "filter": filter, **parameters})
        while path:
            page = self.request("GET", path)
            yield from map(_user, page.json())
            link = re.search(r'<([^>]*)>; rel="next"', page.headers.get("Link", ""))
            path = urljoin(path, link[1]) if link else ""

    def create(self, user: Json) -> Json:
        return _user(self.request("POST", f"{USERS}?include={self._include}", user).json())

    def patch(self, id: str, patch: Json, condition: str | None = None) -> Json | None:
        """Applies a patch, which may have "increment", "add" and "remove". Returns the user, if there is one.

        The condition is a filter, so build it with quote. Unless it holds, the error is "precondition_failed".
        """
        try:
            return _user(self.request("PATCH", self._path(id, condition), patch).json())
        except TandemError as error:
            if error.code == "user_not_found":
                return None
            raise

    def update(self, user: Json, decide: Callable[[Json], Json | None]) -> Json | None:
        """Applies the patch that decide(user) returns, if any, to a user that this client has read.

        If the user has changed meanwhile, it is read again, and decide runs again.
        Returns the user as the patch left it, or as decide last saw it. Returns None if it was deleted.
        """
        began = time.monotonic()
        while patch := decide(user):
            try:
                condition = {"If-Match": user["meta"]["etag"]}
                return _user(self.request("PATCH", self._path(user["id"]), patch, condition).json())
            except TandemError as error:
                waited = time.monotonic() - began
                if error.code != "precondition_failed" or waited > self._retry_for:
                    raise
            time.sleep(random.uniform(0, min(waited, 1)))  # spreads competing writers out
            if not (current := self.get(user["id"])):
                return None
            user = current
        return user

    def delete(self, id: str, condition: str | None = None) -> bool:
        """Returns whether there was such a user. The id may be untrusted. The condition is as for patch."""
        try:
            self.request("DELETE", _user_path(id) + _query({"if": condition}))
            return True
        except TandemError as error:
            if error.code == "user_not_found":
                return False
            raise

    def erase(self, id: str) -> None:
        """Deletes a user for good, even one that was deleted earlier. After an error, repeat it."""
        self.request("PUT", _user_path(id, "/admin/erasures"))

    def batch(self, writes: list[Json]) -> list[Json]:
        """Runs up to 1,000 writes, each for another id, and returns their results. Check the status of each."""
        call, pending = self._begin(), writes
        results: dict[str, Json] = {}
        while pending:
            ids = [write["user"]["id"] for write in pending]
            body = "\n".join(map(json.dumps, pending)).encode()
            try:
                if results and time.monotonic() > call.deadline:
                    raise TandemError(503, "uncertain", "the write has failed until the end of its retries")
                response = self._retry(call, "POST", USERS + "/batch", body, {"Content-Type": "application/x-ndjson"})
            except TandemError as error:
                if not results:
                    raise
                results |= _uncertain(ids, error.detail)
                break
            results |= zip(ids, map(json.loads, response.body.splitlines()), strict=True)
            refused = [id for id, write in zip(ids, pending) if results[id]["status"] == 412 and "if" in write]
            pending = [write for id, write in zip(ids, pending) if results[id]["status"] == 503]
            if call.may_have_run:
                results |= _uncertain(refused, MAY_YET_HOLD)
            if pending:
                call.may_have_run = True  # so the stamp stays
                time.sleep(1)
        return [results[write["user"]["id"]] for write in writes]

    def request(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Response:
        """Calls any route, and raises TandemError unless it succeeds. Put no untrusted text into the path."""
        data = None if body is None else json.dumps(body).encode()
        return self._retry(self._begin(), method, path, data, {"Content-Type": "application/json"} | (headers or {}))

    def close(self) -> None:
        """Closes the idle connections, as the end of a `with` block does. The client stays usable."""
        for gateway in range(len(self._urls)):
            for connection in self._idle.pop((os.getpid(), gateway), []):
                connection.close()

    def _path(self, id: str, condition: str | None = None) -> str:
        return _user_path(id) + _query({"include": self._include, "if": condition})

    def _begin(self) -> _Call:
        (stamp, until), now = self._stamp, time.monotonic()
        if self._token_file:  # it may have been rotated, and is empty while it is being written
            self._token = Path(self._token_file).read_text().strip() or self._token
        return _Call(str(uuid.uuid4()), stamp if now < until else "new", now + self._retry_for, self._gateway)

    def _retry(self, call: _Call, method: str, path: str, body: bytes | None, headers: dict[str, str]) -> Response:
        is_write = method not in ("GET", "HEAD")
        # Without no-cache, an aggregator could serve a read, and miss the latest writes.
        headers = headers | ({"Idempotency-Key": call.key} if is_write else {"Cache-Control": "no-cache"})
        if self._token:
            headers["Authorization"] = "Bearer " + self._token
        while True:
            # Reads send a stamp too, because their responses then bring a fresh one for the next write.
            response = self._send(call.gateway, method, path, body, headers | {"Tandem-Stamp": call.stamp})
            if response.status < 300:
                return response
            error = _error(response)
            if call.may_have_run and error.status == 412 and "If-Match" not in headers:  # an ETag never returns
                raise TandemError(503, "uncertain", MAY_YET_HOLD)
            if error.status not in (428, 429, 502, 503, 504):
                raise error

            was_refused = error.status in (428, 429) or error.code in ("unavailable", "overloaded")
            if is_write and call.stamp != "new" and not was_refused:
                call.may_have_run = True
            if error.status >= 500:
                self._gateway = call.gateway = (call.gateway + 1) % len(self._urls)
                call.failovers += 1
                if call.failovers < len(self._urls):  # a silent gateway must not use up the next one's time
                    call.deadline = time.monotonic() + self._retry_for
                    continue

            asked = response.headers.get("Retry-After", "")
            pause = max(0.1, float(asked) if asked.isdecimal() else 0)
            is_stale, is_late = error.status == 428, time.monotonic() + pause > call.deadline
            if call.may_have_run and (is_stale or is_late):  # with a new stamp, the write could execute twice
                raise TandemError(503, "uncertain", f"the write may have been executed; last error: {error}")
            if is_late:
                raise error

            if is_stale and "Tandem-Stamp" in response.headers:
                call.stamp = response.headers["Tandem-Stamp"]
            else:
                time.sleep(pause)

    def _send(self, gateway: int, method: str, path: str, body: bytes | None, headers: dict[str, str]) -> Response:
        """Makes one attempt. A failure of the network becomes a 502, as if a proxy had reported it."""
        url, pool = self._urls[gateway], (os.getpid(), gateway)
        try:
            connection = self._idle[pool].pop()  # atomic, so no other thread gets this connection
        except LookupError:
            connect = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
            connection = connect(url.netloc, timeout=SOCKET_TIMEOUT)

        may_scan = method == "GET" and path.partition("?")[0] in (USERS, USERS + "/count")
        sent = time.monotonic()
        try:
            connection.request(method, url.path + path, body, headers)
            connection.sock.settimeout(SCAN_TIMEOUT if may_scan else SOCKET_TIMEOUT)
            received = connection.getresponse()
            response = Response(received.status, received.headers, received.read())
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            self.close()  # the idle ones are probably broken too
            code = "unavailable" if isinstance(error, ConnectionRefusedError) else "no_response"
            problem = {"code": code, "detail": f"{url.netloc}: {error}"}
            return Response(502, Message(), json.dumps(problem).encode())

        self._idle.setdefault(pool, []).append(connection)
        if stamp := response.headers.get("Tandem-Stamp"):
            self._stamp = (stamp, sent + STAMP_REUSE)
        return response


def _user_path(id: str, parent: str = USERS) -> str:
    if not is_id(id):
        raise TandemError(404, "user_not_found", "no user can have this id")
    return f"{parent}/{id}"


def _query(parameters: dict[str, str | None]) -> str:
    query = urlencode({name: value for name, value in parameters.items() if value is not None})
    return query and "?" + query.replace("+", "%20")  # some parameters read a + as a plus


def _user(user: Json) -> Json:
    return {"attributes": {}, **user}  # the gateway omits empty attributes


def _uncertain(ids: list[str], detail: str) -> dict[str, Json]:
    return {id: {"status": 503, "id": id, "problem": {"code": "uncertain", "detail": detail}} for id in ids}


def _error(response: Response) -> TandemError:
    try:
        problem = response.json()
        return TandemError(response.status, problem["code"], problem["detail"], problem.get("errors"))
    except (ValueError, LookupError, TypeError):  # a proxy's error page
        return TandemError(response.status, "unknown", f"the status is {response.status}")
