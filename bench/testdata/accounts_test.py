"""Tests the account service in examples/python. TestPythonAccounts provides a new cluster, and the variables TEST_*."""
import itertools
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import uuid
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from typing import Any, TypeVar
from unittest import mock

import accounts
import billing
import organizations
import providers
import tandem
from accounts import Accounts, NotSetUp
from tandem import Json, Tandem, TandemError

T = TypeVar("T")
OLD, NEW = "old password", "new password"

client = Tandem(private=True, retry_for=120)


def must(value: T | None) -> T:
    assert value, f"got {value!r}"
    return value


def command(*arguments: str) -> None:
    done = subprocess.run([os.environ["TEST_COMMAND"], *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done


def program(*arguments: str, password: str = "", code: int = 0) -> str:
    """Runs accounts.py in a directory that has only it and the client."""
    with tempfile.TemporaryDirectory() as directory:
        for module in accounts, tandem:
            shutil.copy(must(module.__file__), directory)
        done = subprocess.run([sys.executable, "-E", "-W", "error", "accounts.py", *arguments], cwd=directory,
                              input=password + "\n", capture_output=True, text=True)
    assert done.returncode == code and "ResourceWarning" not in done.stderr, done
    return (done.stderr if code else done.stdout).strip()


def set_up() -> tuple[Accounts, providers.Providers]:
    """Sets the cluster up as the examples say. Until then, they must refuse to run."""
    expect = unittest.TestCase()
    expect.assertIn("accounts.py setup", program("sign-up", "ada@example.org", "Ada", password=OLD, code=1))

    for id in "twin-1", "twin-2":
        client.create({"id": id, "name": "", "email": "twin@example.org", "group": 0})
    expect.assertIn("share an email", program("setup", code=1))
    expect.assertRaises(NotSetUp, Accounts, client, "1")
    client.delete("twin-2")
    program("setup")

    command("index", "create", "email", "--unique", "--ignore-case")
    expect.assertRaises(NotSetUp, Accounts, client, "1")
    program("setup")

    command("private", "remove", "sessions")
    expect.assertRaises(NotSetUp, Accounts, client, "1")
    program("setup")
    expect.assertRaises(ValueError, Accounts, Tandem(), "1")

    expect.assertIn("logins", accounts.private_keys(client))
    expect.assertRaises(NotSetUp, providers.Providers, Accounts(client, "1"))
    expect.assertRaises(NotSetUp, billing.Seats, client)
    for line in f"{providers.__doc__}{organizations.__doc__}{billing.__doc__}".splitlines():
        if line.startswith("    tandem "):
            command(*shlex.split(line)[1:])
    service = Accounts(client, "1")
    return service, providers.Providers(service)


service, social = set_up()
seats = billing.Seats(client)
accounts.ROUNDS = 1


def unique() -> str:
    return uuid.uuid4().hex


def new_account() -> tuple[str, str]:
    email = unique() + "@example.org"
    return must(service.sign_up(email, "Ada", OLD)), email


def reset_token(email: str) -> str:
    return must(service.begin_reset(email))[1]


def owner(session: str | None) -> str | None:
    user = service.check_session(session or "")
    return user["id"] if user else None


def stored(id: str) -> Json:
    return must(client.get(id))


def overwrite(id: str, **attributes: Any) -> None:
    client.update(stored(id), lambda _: {"attributes": attributes})


def together(jobs: Sequence[Callable[[], T]]) -> list[T]:
    start = threading.Barrier(len(jobs))

    def run(job: Callable[[], T]) -> T:
        start.wait()
        return job()

    with ThreadPoolExecutor(len(jobs)) as pool:
        return list(pool.map(run, jobs))


@contextmanager
def at_next_write(before: Callable[[], object] = lambda: None, lose_response: bool = False) -> Iterator[None]:
    """Lets another caller act between the decision and the write, or leaves the outcome of the write unknown."""
    real, pending = client.request, [before]

    def request(method: str, *arguments: Any) -> tandem.Response:
        if method == "GET" or not pending:
            return real(method, *arguments)
        pending.pop()()
        response = real(method, *arguments)
        if lose_response:
            raise TandemError(503, "uncertain", "")
        return response

    with mock.patch.object(client, "request", request):
        yield
    assert not pending, "nothing was written"


def later(seconds: int) -> Any:
    return mock.patch("time.time", return_value=time.time() + seconds)


class Flows(unittest.TestCase):
    def test_program(self) -> None:
        id = program("sign-up", "ada@example.org", "Ada", password=OLD)
        first = program("log-in", "ada@example.org", password=OLD)
        self.assertEqual(json.loads(program("check", first)),
                         {"id": id, "name": "Ada", "email": "ada@example.org", "group": 0, "attributes": {}})
        program("finish-reset", program("begin-reset", "ada@example.org"), password=NEW)
        program("check", first, code=1)
        second = program("log-in", "ada@example.org", password=NEW)
        program("log-out", second)
        program("check", second, code=1)

    def test_login(self) -> None:
        odd = 'zoë"*"\\+&😀@example.org'
        self.assertEqual(tandem.quote("%a*"), '"%a*"')
        id = must(service.sign_up(odd, "Zoë", OLD))
        self.assertEqual(owner(service.log_in(f" {odd.replace('zo', 'ZO')} ", OLD)), id)
        self.assertIsNone(service.log_in(odd, "\ud800"))
        for typed in ['@" OR id="' + id, "*@example.org", "", "\0@", "\ud800@", '"' * 253 + "@", "@" * 5000]:
            self.assertIsNone(service.log_in(typed, OLD))
        for invalid in ("", "@", "Joan <joan@example.org>", "a@example.org,b@example.org"):
            self.assertRaises(ValueError, service.sign_up, invalid, "Nobody", OLD)
        self.assertRaises(ValueError, service.sign_up, "short@example.org", "Short", "")

        self.assertEqual(must(Tandem(retry_for=120).get(id))["attributes"], {})
        for imported in "$2b$10$é", "pbkdf2_sha256$many$salt$key", None:
            overwrite(id, password=imported, failures=None)
            self.assertIsNone(service.log_in(odd, OLD))

    def test_sessions(self) -> None:
        id, email = new_account()
        sessions = [must(service.log_in(email, OLD)) for _ in range(accounts.MAX_SESSIONS + 1)]
        self.assertEqual([owner(session) for session in sessions], [None] + [id] * accounts.MAX_SESSIONS)
        with later(accounts.SESSION_SECONDS):
            self.assertIsNone(owner(sessions[1]))
        self.assertTrue(service.log_out(sessions[1]))
        self.assertFalse(service.log_out(sessions[1]))
        self.assertEqual([owner(session) for session in sessions[1:3]], [None, id])
        service.log_out(sessions[2], everywhere=True)
        self.assertIsNone(owner(sessions[3]))

        session = service.log_in(email, OLD)
        client.delete(id)
        self.assertIsNone(owner(session))

    def test_made_up_tokens(self) -> None:
        id, email = new_account()
        secret = must(service.log_in(email, OLD)).partition(":")[2]
        before = stored(id)
        for token in ["", "count:x", "changes:x", "..:x", "?limit=1:x", id, id + ":\ud800", f"twin-1:{secret}"]:
            self.assertIsNone(service.check_session(token))
            self.assertFalse(service.finish_reset(token, NEW))
            self.assertFalse(service.rename(token, "Ada", "Eve"))
            service.log_out(token, everywhere=True)
        self.assertEqual(stored(id), before)

    def test_reset(self) -> None:
        id, email = new_account()
        self.assertIsNone(service.begin_reset("unknown@example.org"))
        session = must(service.log_in(email, OLD))
        social.link(session, "github", id)
        self.assertEqual(must(service.check_session(session))["attributes"], {})
        address, token = must(service.begin_reset(email.upper()))
        self.assertEqual(address, email)
        self.assertIsNone(owner(token))
        self.assertFalse(service.finish_reset(session, NEW))
        with later(accounts.RESET_SECONDS):
            self.assertFalse(service.finish_reset(token, NEW))

        with at_next_write(lambda: must(service.finish_reset(token, NEW))):
            self.assertFalse(service.finish_reset(token, "the second use"))
        self.assertIsNone(owner(session))
        self.assertIsNone(social.sign_in("github", id, email=email))
        self.assertEqual(owner(service.log_in(email, NEW)), id)

    def test_a_stranger_asks_for_resets(self) -> None:
        _, email = new_account()
        tokens = []
        for pauses in range(accounts.RESET_SECONDS // accounts.RESET_PAUSE):
            with mock.patch("time.time", return_value=2e9 + pauses * accounts.RESET_PAUSE):
                tokens.append(reset_token(email))
                self.assertIsNone(service.begin_reset(email))
        with mock.patch("time.time", return_value=2e9 + accounts.RESET_SECONDS - 1):
            self.assertEqual([service.finish_reset(token, NEW) for token in tokens], [True] + [False] * 11)

    def test_a_look_alike_takes_no_address(self) -> None:
        must(service.sign_up("\u017fam@example.org", "Stranger", OLD))
        self.assertIsNone(service.begin_reset("sam@example.org"))
        must(service.sign_up("sam@example.org", "Sam", OLD))
        self.assertEqual(must(service.begin_reset("SAM@example.org"))[0], "sam@example.org")

    def test_tokens_end_with_the_credentials(self) -> None:
        rehashed = accounts.hash_new_password(OLD)
        changes: list[Callable[[Json], Json]] = [
            lambda user: {"email": "new." + user["email"]},
            lambda user: {"email": user["email"].upper()},
            lambda user: {"attributes": {"password": rehashed}},
            lambda user: {"attributes": {"password": None if "password" in user["attributes"] else rehashed}},
        ]
        for change, has_password in itertools.product(changes, [True, False]):
            email = unique() + "@example.org"
            if has_password:
                service.sign_up(email, "Ada", OLD)
            session = must(service.log_in(email, OLD) if has_password else social.sign_in("google", email, "", email))
            id, token = must(owner(session)), reset_token(email)
            organizations.set_role(service, id, "initech", "admin")
            self.assertTrue(social.link(session, "github", id))

            email = must(client.update(stored(id), change))["email"]
            self.assertIsNone(owner(session))
            self.assertFalse(social.link(session, "apple", id))
            self.assertFalse(service.finish_reset(token, NEW))
            self.assertEqual(owner(social.sign_in("github", id)), id)
            self.assertTrue(service.finish_reset(reset_token(email), NEW), "the ended token must not delay a new one")

    def test_a_new_email_overtakes_a_request(self) -> None:
        id, email = new_account()

        def move() -> None:
            client.update(stored(id), lambda user: {"email": "new." + user["email"]})

        with at_next_write(move):
            self.assertIsNone(service.log_in(email, OLD))
        with at_next_write(move):
            address, token = must(service.begin_reset("new." + email))
        self.assertEqual(address, "new.new." + email)
        self.assertTrue(service.finish_reset(token, NEW))

    def test_reset_overtakes_a_login(self) -> None:
        id, email = new_account()
        with at_next_write(partial(service.finish_reset, reset_token(email), NEW)):
            self.assertIsNone(service.log_in(email, OLD))
        self.assertNotIn("sessions", stored(id)["attributes"])

    def test_a_retry_does_not_hash_again(self) -> None:
        id, email = new_account()
        with mock.patch("accounts.hash_password", wraps=accounts.hash_password) as hashing:
            with at_next_write(lambda: overwrite(id, plan="pro")):
                self.assertEqual(owner(service.log_in(email, OLD)), id)
            service.log_in("unknown@example.org", OLD)
        self.assertEqual(hashing.call_count, 2)

    def test_lock_out(self) -> None:
        id, email = new_account()
        session = service.log_in(email, OLD)
        with at_next_write(lambda: [service.log_in(email, "wrong") for _ in range(accounts.MAX_FAILURES)]):
            self.assertIsNone(service.log_in(email, OLD))
        self.assertEqual(owner(session), id)
        with later(accounts.LOCK_SECONDS):
            self.assertEqual(owner(service.log_in(email, OLD)), id)

    def test_full_account(self) -> None:
        id, email = new_account()
        sessions = [must(service.log_in(email, OLD)) for _ in range(accounts.MAX_SESSIONS)]
        self.assertRaises(ValueError, service.rename, sessions[0], "Ada", "x" * accounts.MAX_PROFILE)
        self.assertRaises(ValueError, service.sign_up, "big@example.org", "x" * accounts.MAX_PROFILE, OLD)
        self.assertTrue(service.rename(sessions[0], "Ada", "x" * (accounts.MAX_PROFILE - 200)))
        for pauses in range(accounts.RESET_SECONDS // accounts.RESET_PAUSE):
            with later(pauses * accounts.RESET_PAUSE):
                reset_token(email)

        overwrite(id, filler="")  # another writer fills the account to its last byte
        user = stored(id)
        used = len(user["name"] + user["email"] + json.dumps(user["attributes"], separators=(",", ":")))
        overwrite(id, filler="x" * (16384 - used))
        self.assertRaises(TandemError, overwrite, id, one=1)
        for _ in range(accounts.MAX_FAILURES):
            service.log_in(email, "wrong")
        self.assertIsNone(service.log_in(email, OLD))

    def test_form(self) -> None:
        id, email = new_account()
        session = must(service.log_in(email, OLD))
        with at_next_write(lambda: service.log_in(email, "wrong")):
            self.assertTrue(service.rename(session, "Ada", "Ada King"))
        self.assertFalse(service.rename(session, "Ada", "Ada Byron"))
        with at_next_write(lambda: service.log_out(session)):
            self.assertFalse(service.rename(session, "Ada King", "Eve"))
        self.assertEqual(stored(id)["name"], "Ada King")

    def test_lost_responses(self) -> None:
        with at_next_write(lose_response=True):
            id, email = new_account()
        with at_next_write(lose_response=True):
            self.assertEqual(owner(service.log_in(email, OLD)), id)
        self.assertEqual(len(stored(id)["attributes"]["sessions"]), 1)
        with at_next_write(lose_response=True):
            token = reset_token(email)
        with at_next_write(lose_response=True):
            self.assertTrue(service.finish_reset(token, NEW))

    def test_blocked(self) -> None:
        id, email = new_account()
        session = must(service.log_in(email, OLD))
        social.link(session, "google", id)
        blocks = [True, "true", "TRUE", "1801010100000", "2999-01-01T00:00:00.000Z"]
        for blocked in blocks + [False, None, "2020-01-01T00:00:00Z"]:
            overwrite(id, login_blocked=blocked)
            results = [owner(session), service.log_in(email, OLD), social.sign_in("google", id)]
            self.assertEqual([bool(result) for result in results], [blocked not in blocks] * 3, blocked)

    def test_blocked_reset(self) -> None:
        for blocked in (True, "2999-01-01T00:00:00.000Z"):
            id, email = new_account()
            earlier = reset_token(email)
            overwrite(id, login_blocked=blocked)
            self.assertFalse(service.finish_reset(earlier, NEW))
            self.assertIsNone(service.begin_reset(email))

            overwrite(id, login_blocked=None)
            self.assertFalse(service.finish_reset(earlier, NEW))
            self.assertIsNone(service.log_in(email, NEW))
            self.assertTrue(service.finish_reset(reset_token(email), NEW))

    def test_delete_account(self) -> None:
        id, email = new_account()
        session = must(service.log_in(email, OLD))
        self.assertFalse(service.delete_account(id + ":made-up"))
        client.patch(id, {"attributes": {"login_blocked": True}})
        self.assertFalse(service.delete_account(session))
        client.patch(id, {"attributes": {"login_blocked": None}})

        def feed(since: str) -> list[Json]:
            return list(map(json.loads, client.request("GET", "/api/user/changes?since=" + since).body.splitlines()))

        before = feed("now")[-1]["token"]
        self.assertTrue(service.delete_account(session))
        self.assertIn(id, [line["user"]["id"] for line in feed(before) if line.get("erased")])
        self.assertFalse(service.delete_account(session))
        self.assertTrue(service.sign_up(email, "Ada", NEW))

    def test_undo(self) -> None:
        id, email = new_account()
        session, token = must(service.log_in(email, OLD)), reset_token(email)
        with tempfile.TemporaryDirectory() as backup:
            command("backup", backup)
            service.finish_reset(token, NEW)
            command("restore", backup, "--overwrite", "--id", id)
            self.assertEqual([owner(session), service.log_in(email, OLD)], [None, None])
            command("restore", backup, "--overwrite", "--id", id, "--private")
        self.assertEqual(owner(session), id, "without a new era, --private revives the session")

        renewed = Accounts(client, "2")
        self.assertIsNone(renewed.check_session(session))
        self.assertFalse(renewed.finish_reset(token, NEW))
        self.assertTrue(renewed.check_session(must(renewed.log_in(email, OLD))))

    def test_providers(self) -> None:
        id = must(owner(social.sign_in("google", "1", "Mo", "mo@example.org")))
        self.assertEqual(owner(social.sign_in("google", "1", "Mo", "changed@example.org")), id)
        self.assertIsNone(social.sign_in("google", "2", "Another", "mo@example.org"))
        self.assertIsNone(service.log_in("mo@example.org", ""))
        self.assertRaises(ValueError, social.sign_in, "google", "")
        self.assertNotEqual(must(owner(social.sign_in("apple", "1"))), must(owner(social.sign_in("apple", "2"))))

    def test_linking(self) -> None:
        (ed, email), (flo, other_email) = new_account(), new_account()
        eds, flos = must(service.log_in(email, OLD)), must(service.log_in(other_email, OLD))

        def linked(subject: str) -> str | None:
            user = social.find("github:" + subject)
            return user["id"] if user else None

        subjects = [str(n) for n in range(100, 116)]
        self.assertTrue(all(together([partial(social.link, eds, "github", subject) for subject in subjects])))
        self.assertEqual([linked(subject) for subject in subjects + ["10", "*"]], [ed] * 16 + [None] * 2)
        self.assertRaisesRegex(TandemError, "^invalid_field", social.link, eds, "github", "116")
        self.assertRaisesRegex(TandemError, "^not_unique", social.link, flos, "github", "100")
        self.assertFalse(social.link(flo + ":guessed", "github", "116"))

        social.unlink(flos, "github", "101")
        with at_next_write(lambda: social.unlink(eds, "github", "100")):
            self.assertIsNone(social.sign_in("github", "100"))
        overwrite(flo, logins="github:99")  # as a spreadsheet would set it
        social.link(flos, "github", "100")
        self.assertEqual([linked(subject) for subject in ("99", "100", "101")], [flo, flo, ed])

    def test_organizations(self) -> None:
        odd = 'A+B "&" example.org'
        for name in "Kim", "Jo":
            id = must(service.sign_up(name + "@example.org", name, OLD))
            organizations.set_role(service, id, "acme", "member")
            organizations.set_role(service, id, odd, name + "'s role")
        organizations.set_role(service, id, "acme", None)
        self.assertFalse(organizations.set_role(service, "", "acme", "admin"))

        with mock.patch.object(client, "find", partial(client.find, scan="false", strict="true", limit="1")):
            found = [organizations.members(service, org, role)
                     for org, role in [("acme", None), (odd, None), (odd, "Kim's role"), ("other", None)]]
        self.assertEqual([[user["name"] for user in users] for users in found], [["Kim"], ["Jo", "Kim"], ["Kim"], []])
        self.assertEqual(list(found[0][0]["attributes"]), ["orgs"])

    def test_counter(self) -> None:
        id, _ = new_account()
        self.assertCountEqual(together([partial(billing.count_visit, client, id)] * 16), range(1, 17))
        self.assertIsNone(billing.count_visit(client, "nobody"))

    def test_credits(self) -> None:
        id, _ = new_account()
        self.assertFalse(billing.spend(client, id, 1))
        overwrite(id, credits=50)
        self.assertEqual(together([partial(billing.spend, client, id, 7)] * 16).count(True), 7)
        self.assertEqual([billing.spend(client, id, 1) for _ in range(2)], [True, False])
        self.assertRaises(ValueError, billing.spend, client, id, -1)
        self.assertFalse(billing.spend(client, "nobody", 1))
        self.assertEqual(stored(id)["attributes"]["credits"], 0)

    def test_seats(self) -> None:
        ids, team = [new_account()[0] for _ in range(16)], 'A+B "&" 100%*'
        joined = together([partial(seats.join, id, team, 5) for id in ids])
        self.assertEqual([len(seats.held(id, team)) for id in ids], joined)
        self.assertEqual(joined.count(True), 5)

        member, other = ids[joined.index(True)], ids[joined.index(False)]
        self.assertTrue(seats.join(member, team, 0), "a member stays when the team shrinks")
        self.assertTrue(seats.join(member, team.lower(), 1))
        seats.leave(member, team)
        self.assertEqual(stored(member)["attributes"]["seats"], [team.lower() + "#1"])
        self.assertEqual([seats.join(id, team, 5) for id in (other, member, "nobody")], [True, False, False])
        self.assertRaises(ValueError, seats.join, member, "a#1", 5)

    def test_a_member_holds_one_seat(self) -> None:
        id, team = new_account()
        self.assertEqual(together([partial(seats.join, id, team, 5)] * 16), [True] * 16)
        self.assertEqual(len(seats.held(id, team)), 1)
        self.assertEqual([seats.join(new_account()[0], team, 5) for _ in range(5)], [True] * 4 + [False])

        for n in range(15):
            with at_next_write(lose_response=True):
                self.assertTrue(seats.join(id, f"{team}.{n}", 5))
        self.assertRaisesRegex(TandemError, "^invalid_field", seats.join, id, "a 17th", 5)

    def test_a_fork_has_its_own_connections(self) -> None:
        id, _ = new_account()
        if not (child := os.fork()):
            try:
                with mock.patch("socket.create_connection", side_effect=lambda *_: os._exit(0)):
                    client.get(id)
            finally:
                os._exit(1)
        self.assertEqual(os.waitpid(child, 0)[1], 0)


class Races(unittest.TestCase):
    """This runs after Flows, because the node stays dead."""

    def sign_up(self) -> None:
        email = unique() + "@example.org"
        ids = together([partial(service.sign_up, spelling, "Ada", OLD) for spelling in [email, email.upper()] * 2])
        self.assertEqual([id for id in ids if id], [must(service.find(email))["id"]])

    def sign_in(self) -> None:
        sessions = together([partial(social.sign_in, "google", unique())] * 4)
        self.assertEqual(len({must(owner(session)) for session in sessions}), 1)

    def log_in_and_out(self) -> None:
        id, email = new_account()
        ended = must(service.log_in(email, OLD))

        def log_out() -> str | None:
            self.assertTrue(service.log_out(ended))
            return None

        def log_in() -> str | None:
            return service.log_in(email, OLD)

        _, *sessions = together([log_out] + [log_in] * 4)
        self.assertEqual([owner(session) for session in [ended] + sessions], [None] + [id] * 4)

    def lock_out(self) -> None:
        _, email = new_account()
        together([partial(service.log_in, email, "wrong")] * accounts.MAX_FAILURES)
        self.assertIsNone(service.log_in(email, OLD), "a failure was not counted")

    def reset(self) -> None:
        id, email = new_account()
        token, passwords = reset_token(email), [NEW + str(n) for n in range(3)]
        resets: list[Callable[[], Any]] = [partial(service.finish_reset, token, password) for password in passwords]
        results = together(resets + [partial(service.log_in, email, OLD)] * 3)
        self.assertEqual(results[:3].count(True), 1, "the token must work once")
        self.assertEqual([owner(session) for session in results[3:]], [None] * 3, "a session outlived the reset")
        self.assertEqual(owner(service.log_in(email, passwords[results.index(True)])), id)

    def count(self) -> None:
        id, _ = new_account()

        def visit() -> int | None:
            try:
                return billing.count_visit(client, id)
            except TandemError as error:
                self.assertEqual(error.code, "uncertain")
                return None

        counts = [count for count in together([visit] * 4) if count]
        self.assertEqual(len(set(counts)), len(counts), "a visit was lost")
        self.assertIn(stored(id)["attributes"].get("visits", 0), range(len(counts), 5))

    def test_while_a_node_dies(self) -> None:
        flows = [self.sign_up, self.sign_in, self.log_in_and_out, self.lock_out, self.reset, self.count]
        rounds, killed = 10, threading.Event()
        warm = threading.Semaphore(0)

        def repeat(flow: Callable[[], None]) -> None:
            try:
                for _ in range(rounds):
                    flow()
            finally:
                warm.release()
            while not killed.is_set():
                flow()
            for _ in range(rounds):
                flow()

        with ThreadPoolExecutor(len(flows)) as pool:
            running = [pool.submit(repeat, flow) for flow in flows]
            try:
                for _ in flows:
                    warm.acquire()
                os.kill(int(os.environ["TEST_VICTIM"]), signal.SIGKILL)
            finally:
                killed.set()
        for flow, future in zip(flows, running):
            with self.subTest(flow.__name__):
                future.result()


unittest.main(warnings="ignore")  # the clients' connections stay open
