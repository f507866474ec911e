"""Mirrors the users into the SQLite file users.db, through the change feed.

Usage: python3 mirror.py [--follow]

It ends once it has caught up, and fails after 15 s without progress. With --follow it does neither.
It reads TANDEM_GATEWAY, and TANDEM_TOKEN or else TANDEM_TOKEN_FILE. For HTTPS with your own CA, set SSL_CERT_FILE.
"""
import http.client
import json
import os
import sqlite3
import sys
import time
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import ProxyHandler, Request, build_opener

GATEWAYS = (os.environ.get("TANDEM_GATEWAY") or "http://127.0.0.1:8080").replace(",", " ").split()
RETRY_FOR = 15  # seconds
SCHEMA = """create table if not exists users (id primary key, shard, name, email, "group", attributes);
            create table if not exists feed (one primary key, token)"""


def apply(db: sqlite3.Connection, line: dict[str, Any]) -> None:
    match line["op"]:
        case "copy" | "create" | "update":
            row = line | line["user"] | {"attributes": json.dumps(line["user"].get("attributes", {}))}
            db.execute("replace into users values (:id, :shard, :name, :email, :group, :attributes)", row)
        case "delete":  # also an erasure, which can name a user that is not here
            db.execute("delete from users where id = :id", line["user"])
        case "reset":
            db.execute("delete from users where shard = :shard", line)
        case "checkpoint":  # one commit for the token and the lines before it, so each write is applied exactly once
            db.execute("replace into feed values (1, :token)", line)
            db.commit()


def position(db: sqlite3.Connection) -> dict[str, str]:
    return {"since": token for (token,) in db.execute("select token from feed")}


def api_token() -> str:
    """The file is read for each connection, because it may have been rotated."""
    token, file = os.environ.get("TANDEM_TOKEN", "").strip(), os.environ.get("TANDEM_TOKEN_FILE")
    return token or (Path(file).read_text().strip() if file else "")


def read(db: sqlite3.Connection, gateway: str, follow: bool) -> bool:
    """Applies the lines of one connection. Returns whether the work is done."""
    query = {"follow": json.dumps(follow), "on_gap": "copy"} | position(db)
    request = Request(f"{gateway.rstrip('/')}/api/user/changes?{urlencode(query)}")
    if token := api_token():
        request.add_unredirected_header("Authorization", "Bearer " + token)  # a redirect may lead to another server
    try:
        with build_opener(ProxyHandler({})).open(request, timeout=5) as response:  # a proxy would see the token
            for line in map(json.loads, response):
                apply(db, line)
                if line.get("caught_up") and not follow:
                    return True
    except (OSError, ValueError, http.client.HTTPException) as error:
        if isinstance(error, HTTPError):
            with error:  # it holds the connection
                if error.code not in (429, 502, 503, 504):
                    sys.exit(f"{gateway}: {error}: {error.read().decode(errors='replace')}")
        print(f"{gateway}: {error}", file=sys.stderr)
    db.rollback()  # the next connection repeats what followed the last checkpoint
    return False


def mirror(db: sqlite3.Connection, follow: bool) -> None:
    db.execute("pragma secure_delete = on")  # or an erased user's values would stay in the file's free space
    db.executescript(SCHEMA)

    reached, deadline = position(db), time.monotonic() + RETRY_FOR
    while not any(read(db, gateway, follow) for gateway in GATEWAYS):
        if position(db) != reached:
            reached, deadline = position(db), time.monotonic() + RETRY_FOR
        if not follow and time.monotonic() > deadline:
            sys.exit(f"no progress for {RETRY_FOR} s; the next run continues from here")
        time.sleep(1)  # as a gateway's Retry-After asks
    print(*db.execute("select count(*) from users").fetchone(), "users")


def main() -> None:
    if sys.argv[1:] not in ([], ["--follow"]):
        sys.exit(__doc__)
    if not GATEWAYS or not all(url.lower().startswith(("http://", "https://")) for url in GATEWAYS):
        sys.exit("each gateway's URL must begin with http:// or https://")
    os.umask(0o077)  # the file has personal data; SQLite gives its journal the same mode
    with closing(sqlite3.connect("users.db")) as db:
        mirror(db, "--follow" in sys.argv)


if __name__ == "__main__":
    main()
