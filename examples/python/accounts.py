"""Accounts with passwords, sessions, lock-out and password resets. It needs tandem.py beside it.

Usage: python3 accounts.py COMMAND

  setup                once for each cluster: makes the secrets private, and replaces the index on email with a
                       unique constraint
  sign-up EMAIL NAME   reads a password, and prints the account's id
  log-in EMAIL         reads the password, and prints a session token
  check TOKEN          prints the session's user
  log-out TOKEN        ends the session
  begin-reset EMAIL    prints a reset token, which an application would mail
  finish-reset TOKEN   reads a new password, and ends all sessions
  delete TOKEN         erases the session's account, which cannot be undone

Environment:

  TANDEM_GATEWAY       one or more URLs, with commas; by default http://127.0.0.1:8080
  TANDEM_TOKEN         if the gateway requires one: write+private+erase, or admin for setup
  TANDEM_TOKEN_FILE    a file with that token
  SSL_CERT_FILE        your own CA, for HTTPS
  SESSION_ERA          any text; give it a new value before you restore accounts, which would revive ended sessions
"""
# A write is atomic only within one user. So all that decides a login lives in the account, and each change has
# If-Match: it takes effect only if the account is still as it was when the decision was made.
import base64
import getpass
import hashlib
import json
import os
import re
import secrets
import sys
import time
import uuid
from collections.abc import Callable
from datetime import datetime, timezone
from urllib.parse import urlencode

from tandem import USERS, Json, Tandem, TandemError, quote

# A session or reset token is stored as [digest, expiry, credentials], in an array. A patch replaces an array, whereas
# it merges objects: {"sessions": {}} would end nothing.
Entry = list[str | int]

PRIVATE = {"password", "sessions", "reset", "failures", "login_blocked"}
ROUNDS = 600_000
MIN_PASSWORD = 8  # characters
MAX_SESSIONS = 20  # a further login ends the oldest
MAX_FAILURES = 5  # one digit; see no_failures
MAX_PROFILE = 14 * 1024  # bytes; logins and resets need the rest of a user's 16 KiB
SESSION_SECONDS = 14 * 86400
RESET_SECONDS = 3600
RESET_PAUSE = 300  # seconds between two reset tokens, so an account has at most 12
LOCK_SECONDS = 900


class NotSetUp(Exception):
    """The cluster would expose secrets, accept two accounts with one email, or confuse look-alike emails."""


class Accounts:
    """Share one among all threads. Methods return None or False for a refusal, and raise ValueError for bad input."""

    def __init__(self, tandem: Tandem, era: str) -> None:
        """The client must have private=True. Tokens of another era are invalid."""
        if not tandem.private:
            raise ValueError("accounts need a client with private=True")
        if not is_set_up(tandem, PRIVATE, 'email="a"') or confuses_look_alikes(tandem):
            raise NotSetUp("the cluster is not set up for accounts; run: python3 accounts.py setup")
        self.tandem, self.era = tandem, era
        self.hidden = private_keys(tandem)  # an import may have added more than ours

    def sign_up(self, email: str, name: str, password: str) -> str | None:
        """Returns the new account's id, or None if the email is taken."""
        if not is_email(email.strip()):
            raise ValueError("that is not an email address")
        return self.create(email.strip(), name, {"password": hash_new_password(password)})

    def log_in(self, email: str, password: str) -> str | None:
        """Returns a session token. A wrong password, an unknown email and a locked account look the same."""
        found = self.find(email)
        stored = found["attributes"].get("password") if found else None
        is_right = verify_password(password, stored)  # slow, so it runs once, outside decide
        if not found:
            return None
        token, checked = new_token(found), credentials(found)

        def decide(user: Json) -> Json | None:
            if self.holds(user, "sessions", token):  # an earlier attempt succeeded
                return None
            if credentials(user) != checked:  # a reset or an operator came between
                return None
            failures = count_failures(user)  # only now, or simultaneous guesses would all see the same count
            if failures >= MAX_FAILURES or is_blocked(user):
                return None
            if not is_right:
                return {"attributes": {"failures": [failures + 1, int(time.time()) + LOCK_SECONDS]}}
            return {"attributes": {"sessions": self.sessions_with(user, token), "failures": no_failures()}}

        return token if self.holds(self.update(found, decide), "sessions", token) else None

    def check_session(self, token: str) -> Json | None:
        """Returns the session's user, without the attributes that were private at the start. It costs one read."""
        user = self.owner(token, "sessions")
        return without(user, self.hidden) if user and not is_blocked(user) else None

    def log_out(self, token: str, everywhere: bool = False) -> bool:
        """Returns whether the session was valid."""
        def decide(user: Json) -> Json | None:
            if not self.holds(user, "sessions", token):
                return None
            others = [entry for entry in valid_entries(user, "sessions") if entry[0] != self.digest(token)]
            return {"attributes": {"sessions": [] if everywhere else others}}

        return self.update(self.owner(token, "sessions"), decide) is not None

    def rename(self, token: str, shown: str, name: str) -> bool:
        """Saves a form, unless the name has changed since the form showed it.

        It compares values because any login, even someone else's failed one, changes the ETag.
        """
        user = self.update_in_session(token, lambda user: {"name": name} if user["name"] == shown else None)
        return user is not None and user["name"] == name

    def begin_reset(self, email: str) -> tuple[str, str] | None:
        """Returns the stored address, and a token to mail there, not to the address that was typed.

        Returns None for an unknown email, a blocked account, and one that has just got a token. A public form must
        reveal none of these.
        """
        if not (found := self.find(email)):
            return None
        token = new_token(found)

        def decide(user: Json) -> Json | None:
            earlier = valid_entries(user, "reset")  # they stay, or a stranger could cancel each by asking for another
            entry = self.entry(user, token, RESET_SECONDS)
            is_too_soon = any(abs(int(entry[1]) - int(other[1])) < RESET_PAUSE for other in earlier)
            return None if is_too_soon or is_blocked(user) else {"attributes": {"reset": earlier + [entry]}}

        user = self.update(found, decide)
        return (user["email"], token) if user and self.holds(user, "reset", token) and not is_blocked(user) else None

    def finish_reset(self, token: str, password: str) -> bool:
        """In one write, sets the password, uses the token up, and ends every other way into the account."""
        if not (found := self.owner(token, "reset")):
            return False
        hashed = hash_new_password(password)
        fresh = {"password": hashed, "reset": None, "sessions": None, "logins": None, "failures": no_failures()}

        def decide(user: Json) -> Json | None:
            if not self.holds(user, "reset", token):
                return None
            return {"attributes": {"reset": None} if is_blocked(user) else fresh}  # or it could be tried until it works

        user = self.update(found, decide)
        return user is not None and user["attributes"].get("password") == hashed

    def delete_account(self, token: str) -> bool:
        """Erases the session's account, and returns whether the session was valid.

        A blocked account has none, so it cannot free its email and sign up again.
        """
        if user := self.check_session(token):
            self.tandem.erase(user["id"])
        return user is not None

    # The flows above, and your own, are built from these steps. Their users include the secrets.

    def find(self, email: str) -> Json | None:
        email = email.strip()
        return next(self.tandem.find("email=" + quote(email)), None) if is_searchable(email) else None

    def owner(self, token: str, kind: str) -> Json | None:
        user = self.tandem.get(token.partition(":")[0])  # get refuses anything but an id
        return user if self.holds(user, kind, token) else None

    def create(self, email: str, name: str, attributes: Json) -> str | None:
        id = str(uuid.uuid4())
        user = {"id": id, "name": name, "email": email, "group": 0, "attributes": attributes}
        if profile_size(user) > MAX_PROFILE:
            raise ValueError("the profile is too large")
        try:
            repeat_if_uncertain(lambda: self.tandem.create(merged(user, {"attributes": {"failures": no_failures()}})))
        except TandemError as error:
            if error.code == "not_unique":
                return None
            if error.code != "exists":  # the id is random, so only our earlier attempt can have taken it
                raise
        return id

    def update(self, user: Json | None, decide: Callable[[Json], Json | None]) -> Json | None:
        """Like Tandem.update, but decide may also run again after its own patch."""
        def decide_within_limit(user: Json) -> Json | None:
            patch = decide(user)
            if patch and profile_size(merged(user, patch)) > max(MAX_PROFILE, profile_size(user)):
                raise ValueError("the profile is too large")
            return patch

        return repeat_if_uncertain(lambda: user and self.tandem.update(user, decide_within_limit))

    def update_in_session(self, token: str, decide: Callable[[Json], Json | None]) -> Json | None:
        """Writes only while the session is valid, and otherwise returns None."""
        def is_valid(user: Json) -> bool:
            return self.holds(user, "sessions", token) and not is_blocked(user)

        user = self.update(self.owner(token, "sessions"), lambda user: decide(user) if is_valid(user) else None)
        return user if user and is_valid(user) else None

    def sessions_with(self, user: Json, token: str) -> list[Entry]:
        return (valid_entries(user, "sessions") + [self.entry(user, token, SESSION_SECONDS)])[-MAX_SESSIONS:]

    def entry(self, user: Json, token: str, seconds: int) -> Entry:
        return [self.digest(token), int(time.time()) + seconds, credentials(user)]

    def holds(self, user: Json | None, kind: str, token: str) -> bool:
        return user is not None and self.digest(token) in [entry[0] for entry in valid_entries(user, kind)]

    def digest(self, token: str) -> str:
        """Only this is stored, so that a leaked backup logs nobody in."""
        return sha256(f"{self.era}:{token}")[:22]


def new_token(user: Json) -> str:
    return f"{user['id']}:{secrets.token_urlsafe()}"  # with the id, a token needs no index


def credentials(user: Json) -> str:
    """A token ends when this changes, whoever has changed the email or the password."""
    return sha256(f"{user['email']}\n{user['attributes'].get('password') or ''}")[:12]


def valid_entries(user: Json, kind: str) -> list[Entry]:
    entries, current = user["attributes"].get(kind) or [], credentials(user)
    return [entry for entry in entries if entry[1] > time.time() and entry[2:] == [current]]


def sha256(text: str) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(text.encode(errors="surrogatepass")).digest()).decode()


def no_failures() -> list[int]:
    """[count, expiry] is always stored, and always equally long, so that even a full account can count."""
    return [0, int(time.time())]


def count_failures(user: Json) -> int:
    count, expiry = user["attributes"].get("failures") or no_failures()
    return int(count) if time.time() < expiry else 0


def is_blocked(user: Json) -> bool:
    blocked = user["attributes"].get("login_blocked")  # true, or until when
    try:
        return datetime.fromisoformat(str(blocked).replace("Z", "+00:00")) > datetime.now(timezone.utc)
    except (TypeError, ValueError):
        return bool(blocked)


def is_email(text: str) -> bool:
    """Accepts one bare address. A mailer would send to joan@example.org for "Joan <joan@example.org>" too."""
    return is_searchable(text) and bool(re.fullmatch(r"[^@\s<>(),;:]+@[^@\s<>(),;:]+", text))


def is_searchable(email: str) -> bool:
    """This is less strict than is_email, so that imported accounts can log in."""
    return "@" in email and email.isprintable() and len(email.encode()) <= 254


def without(user: Json, keys: set[str]) -> Json:
    attributes = {key: value for key, value in user["attributes"].items() if key not in keys}
    return {key: user[key] for key in ("id", "name", "email", "group")} | {"attributes": attributes}


def profile_size(user: Json) -> int:
    return len(json.dumps(without(user, PRIVATE), ensure_ascii=False).encode())


def merged(user: Json, patch: Json) -> Json:
    """Merges only top-level attributes, so a patch must repeat the whole of an object that it changes."""
    return user | patch | {"attributes": user["attributes"] | patch.get("attributes", {})}


def repeat_if_uncertain(write: Callable[[], Json | None]) -> Json | None:
    try:
        return write()
    except TandemError as error:
        if error.code != "uncertain":
            raise
    return write()


def hash_password(password: str, rounds: int, salt: str) -> str:
    """The format is Django's, so its imported accounts can log in."""
    key = hashlib.pbkdf2_hmac("sha256", password.encode(errors="surrogatepass"), salt.encode(), rounds)
    return f"pbkdf2_sha256${rounds}${salt}${base64.b64encode(key).decode()}"


def hash_new_password(password: str) -> str:
    if len(password) < MIN_PASSWORD:
        raise ValueError(f"a password needs at least {MIN_PASSWORD} characters")
    return hash_password(password, ROUNDS, secrets.token_hex(16))


def verify_password(password: str, stored: str | None) -> bool:
    if not (parts := re.fullmatch(r"pbkdf2_sha256\$([1-9][0-9]{0,7})\$([^$]+)\$.+", stored or "")):
        hash_password(password, ROUNDS, "none")  # a quick refusal would show who has an account
        return False
    return secrets.compare_digest(hash_password(password, int(parts[1]), parts[2]).encode(), parts[0].encode())


def private_keys(tandem: Tandem) -> set[str]:
    return set(tandem.request("GET", "/admin/private").json()["keys"])


def is_set_up(tandem: Tandem, private: set[str], lookup: str) -> bool:
    """Reports whether the attributes are private, and a verified unique constraint serves the filter `lookup`."""
    if not private <= private_keys(tandem):
        return False
    try:
        response = tandem.request("GET", f"{USERS}?{urlencode({'filter': lookup, 'scan': 'false'})}")
    except TandemError as error:
        if error.code == "scan_refused":
            return False
        raise
    return bool(response.headers["Tandem-Source"] == "unique")


def confuses_look_alikes(tandem: Tandem) -> bool:
    """With this option, whoever signs up as ſam@ (U+017F) takes sam@, and gets the reset links that Sam asks for."""
    return "email+ignore-case" in tandem.request("GET", USERS + "/count").headers["Tandem-Unique"].split(",")


def set_up(tandem: Tandem) -> None:
    for key in sorted(PRIVATE | {"logins"}):  # or any writer could plant a login before providers.py is set up
        tandem.request("PUT", "/admin/private/" + key)
    force = "?force=true" if confuses_look_alikes(tandem) else ""  # removes the option
    revision = tandem.request("PUT", "/admin/unique/email" + force).json()["revision"]
    while not is_set_up(tandem, PRIVATE, 'email="a"') or confuses_look_alikes(tandem):
        time.sleep(0.5)  # the nodes are checking the existing users
        report = tandem.request("GET", "/admin/indexes").json()
        states = {constraint["field"]: constraint["state"] for constraint in report["unique"]}
        if report["uniqueRevision"] >= revision and states.get("email") == "conflicts":
            raise NotSetUp("some users share an email; to list them: tandem index create email --unique")
    tandem.request("DELETE", "/admin/indexes/email")  # the constraint serves its queries now


def read_password() -> str:
    return getpass.getpass() if sys.stdin.isatty() else sys.stdin.readline().rstrip("\n")


def run(tandem: Tandem, arguments: list[str]) -> str:
    def accounts() -> Accounts:
        return Accounts(tandem, os.environ.get("SESSION_ERA", ""))

    match arguments:
        case ["setup"]:
            set_up(tandem)
            return "the cluster is set up"
        case ["sign-up", email, name]:
            return accounts().sign_up(email, name, read_password()) or sys.exit("that email is taken")
        case ["log-in", email]:
            return accounts().log_in(email, read_password()) or sys.exit("wrong email or password, or a locked account")
        case ["check", token]:
            return json.dumps(accounts().check_session(token) or sys.exit("the session is not valid"))
        case ["log-out", token]:
            return "logged out" if accounts().log_out(token) else sys.exit("the session is not valid")
        case ["begin-reset", email]:
            return (accounts().begin_reset(email) or sys.exit("no such account, a blocked one, or too soon"))[1]
        case ["finish-reset", token]:
            if not accounts().finish_reset(token, read_password()):
                sys.exit("the reset token is not valid")
            return "the password is changed, and all sessions have ended"
        case ["delete", token]:
            return "the account is erased" if accounts().delete_account(token) else sys.exit("the session is not valid")
    sys.exit(__doc__)


if __name__ == "__main__":
    try:
        with Tandem(private=True) as client:
            print(run(client, sys.argv[1:]))
    except (NotSetUp, OSError, TandemError, ValueError) as failure:
        sys.exit(str(failure))
