"""Mirrors the users into the SQLite file users.db, through the change feed.

Usage: python3 mirror.py [--follow]

It ends once it has caught up, except with --follow. It reads TANDEM_GATEWAY and TANDEM_TOKEN.
"""
import http.client
import json
import os
import sqlite3
import sys
import time
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import Request, urlopen

FEED = (os.environ.get("TANDEM_GATEWAY") or "http://127.0.0.1:8080").rstrip("/") + "/api/user/changes"
TOKEN = os.environ.get("TANDEM_TOKEN")
SCHEMA = """create table if not exists users (id primary key, shard, name, email, "group", attributes);
            create table if not exists feed (one primary key, token)"""


def apply(db: sqlite3.Connection, line: dict[str, Any]) -> None:
    match line["op"]:
        case "copy" | "create" | "update":
            row = line | line["user"] | {"attributes": json.dumps(line["user"].get("attributes", {}))}
            db.execute("replace into users values (:id, :shard, :name, :email, :group, :attributes)", row)
        case "delete":
            db.execute("delete from users where id = :id", line["user"])
        case "reset":
            db.execute("delete from users where shard = :shard", line)
        case "checkpoint":  # one commit for the token and the lines before it, so each write is applied exactly once
            db.execute("replace into feed values (1, :token)", line)
            db.commit()


def read(db: sqlite3.Connection, follow: bool) -> bool:
    """Applies the lines of one connection. Returns whether the work is done."""
    query = {"follow": json.dumps(follow), "on_gap": "copy"}
    for (token,) in db.execute("select token from feed"):
        query["since"] = token
    request = Request(f"{FEED}?{urlencode(query)}", headers={"Authorization": "Bearer " + TOKEN} if TOKEN else {})
    with urlopen(request, timeout=5) as response:
        for line in map(json.loads, response):
            apply(db, line)
            if line.get("caught_up") and not follow:
                return True
    return False


def main() -> None:
    if sys.argv[1:] not in ([], ["--follow"]):
        sys.exit(__doc__)
    db = sqlite3.connect("users.db")
    db.executescript(SCHEMA)
    while True:
        try:
            if read(db, follow="--follow" in sys.argv):
                break
        except (OSError, ValueError, http.client.HTTPException) as error:
            if isinstance(error, HTTPError) and error.code not in (429, 502, 503, 504):
                sys.exit(error.read().decode())
            print("reconnecting:", error, file=sys.stderr)
        db.rollback()  # the next connection repeats what followed the last checkpoint
        time.sleep(0.5)
    print(*db.execute("select count(*) from users").fetchone(), "users")


if __name__ == "__main__":
    main()
