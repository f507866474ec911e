"""Tests the account recipes of docs/recipes.md. TestAccountRecipes provides their modules and a cluster."""
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import accounts
from recipe import API, call, update


def sign_up(id: str, username: str) -> None:
    attributes = {"username": username, "password": accounts.hash_password(id + "'s password", rounds="1")}
    call("POST", API, {"id": id, "name": "", "email": id + "@example.org", "group": 1, "attributes": attributes})


class Recipes(unittest.TestCase):
    def test_login(self) -> None:
        odd = 'Zoë "*" \\ + & 😀'
        sign_up("ada", odd)
        sign_up("twin", "ada@example.org")
        sign_up("nameless", "")

        for name, id in [(" ADA@example.org ", "ada"), (odd.upper(), "ada"), ("ada@example.org", "twin")]:
            self.assertEqual(accounts.log_in(name, id + "'s password"), id)
        self.assertIsNone(accounts.log_in(odd, "twin's password"))
        self.assertIsNone(accounts.log_in(" ", "nameless's password"))
        for typed in ['x" OR id="ada', "*", "\0", "x" * 898, "é" * 149, "x" * 5000]:
            self.assertEqual(accounts.find(typed, "email=", "attributes.username="), [])

    def test_other_algorithm(self) -> None:
        sign_up("di", "di")
        call("PATCH", API + "/di", {"attributes": {"password": "$2b$10$é"}})
        self.assertIsNone(accounts.log_in("di", "di's password"))

    def test_provider(self) -> None:
        with ThreadPoolExecutor(4) as pool:
            ids = set(pool.map(lambda _: accounts.sign_in("google", "1", "Mo", "mo@example.org"), range(4)))
        self.assertNotIn(None, ids)
        self.assertEqual(ids, {accounts.sign_in("google", "1", "Mo", "changed@example.org")})

        self.assertIsNone(accounts.sign_in("google", "2", "Another", "mo@example.org"))
        self.assertIsNone(accounts.sign_in("google", "", "Nobody", "nobody@example.org"))
        self.assertIsNone(accounts.log_in("mo@example.org", ""))

    def test_provider_without_email(self) -> None:
        ids = {accounts.sign_in("apple", subject, None, None) for subject in ("1", "2")}
        self.assertEqual(len(ids - {None}), 2)

    def test_linking(self) -> None:
        def owner(provider: str, subject: str) -> str | None:
            return accounts.sign_in(provider, subject, "", "ed@example.org")  # the taken email prevents a sign-up

        sign_up("ed", "ed")
        call("POST", API, {"id": "flo", "name": "", "email": "", "group": 1})
        subjects = [str(n) for n in range(100, 116)]
        with ThreadPoolExecutor(32) as pool:
            self.assertTrue(all(pool.map(lambda subject: accounts.link("ed", "github", subject), 2 * subjects)))
        self.assertEqual({owner("github", subject) for subject in subjects}, {"ed"})
        self.assertEqual({owner("google", "100"), owner("github", "10"), owner("github", "*")}, {None})

        self.assertRaisesRegex(RuntimeError, r"^\(422", accounts.link, "ed", "github", "116")
        self.assertRaisesRegex(RuntimeError, r"^\(409", accounts.link, "flo", "github", "100")
        self.assertFalse(accounts.link("nobody", "github", "116"))
        self.assertFalse(accounts.link("flo", "github", ""))

        accounts.unlink("flo", "github", "101")
        accounts.unlink("ed", "github", "100")
        self.assertIsNone(owner("github", "100"))
        call("PATCH", API + "/flo", {"attributes": {"logins": "github:99"}})  # as a spreadsheet would set it
        accounts.link("flo", "github", "100")
        self.assertEqual([owner("github", subject) for subject in ("99", "100", "101")], ["flo", "flo", "ed"])

    def test_concurrent_updates(self) -> None:
        sign_up("gil", "gil")
        with ThreadPoolExecutor(32) as pool:
            users = pool.map(lambda _: update("gil", lambda user: {"group": user["group"] + 1}), range(32))
        self.assertEqual(sorted(user["group"] for user in users), list(range(2, 34)))

    def test_blocked(self) -> None:
        sign_up("cy", "cy")
        blocks = [True, "true", "TRUE", "1801010100000", "2999-01-01T00:00:00.000Z"]
        for blocked in blocks + [False, None, "2020-01-01T00:00:00Z"]:
            id = None if blocked in blocks else "cy"
            call("PATCH", API + "/cy", {"attributes": {"logins": ["google:3"], "login_blocked": blocked}})
            self.assertEqual(accounts.log_in("cy", "cy's password"), id)
            self.assertEqual(accounts.sign_in("google", "3", "Cy", "cy@example.org"), id)

    def test_reset(self) -> None:
        sign_up("bo", "bo")
        self.assertIsNone(accounts.begin_reset("unknown@example.org"))
        address, token = accounts.begin_reset("BO@example.org")
        self.assertEqual(address, "bo@example.org")
        self.assertEqual(call("GET", API + "/bo")[2]["attributes"], {"username": "bo"})

        self.assertFalse(accounts.finish_reset("not a token", "guessed"))
        with mock.patch("time.time", return_value=time.time() + 7200):
            self.assertFalse(accounts.finish_reset(token, "expired"))
            self.assertFalse(accounts.finish_reset("9" + token, "prolonged"))

        # The second use has found the user before the first clears the token.
        found = accounts.find(accounts.digest(token), "attributes.reset=")
        self.assertTrue(accounts.finish_reset(token, "first"))
        cleared = accounts.find(accounts.digest(token), "attributes.reset=")
        with mock.patch("accounts.find", side_effect=[found, found, cleared]):
            self.assertFalse(accounts.finish_reset(token, "second"))
        self.assertEqual(accounts.log_in("bo", "first"), "bo")

    def test_sessions(self) -> None:
        sign_up("hal", "hal")
        call("POST", API, {"id": "ivy", "name": "", "email": "", "group": 1})
        tokens, other = [accounts.begin_session("hal") for _ in range(20)], accounts.begin_session("ivy")
        self.assertEqual({accounts.check_session(token) for token in tokens}, {"hal"})
        self.assertIsNone(accounts.check_session("guessed"))

        expired = accounts.begin_session("hal", seconds=0)
        self.assertIsNone(accounts.check_session(expired))
        call("PATCH", API + "/hal", {"attributes": {"session_of": "hal", "session_ends": 1}})
        with self.without_scan():
            accounts.prune()
        self.assertEqual(call("GET", f"{API}/session.{accounts.digest(expired)}", allow=404)[0], 404)

        accounts.log_out(tokens[0])
        self.assertEqual([accounts.check_session(token) for token in tokens[:2]], [None, "hal"])
        with self.without_scan():
            accounts.end_sessions("hal")
        self.assertEqual({accounts.check_session(token) for token in tokens}, {None})
        self.assertEqual(accounts.log_in("hal", "hal's password"), "hal")

        self.assertEqual(accounts.check_session(other), "ivy")
        call("PATCH", API + "/ivy", {"attributes": {"login_blocked": True}})
        self.assertIsNone(accounts.check_session(other))
        call("DELETE", API + "/ivy")
        self.assertIsNone(accounts.check_session(other))

    def test_tenants(self) -> None:
        odd = 'A+B "&" Co.'
        for id in ("jo", "kim"):
            call("POST", API, {"id": id, "name": id, "email": "", "group": 1})
            accounts.set_role(id, "acme", "member")
            accounts.set_role(id, odd, "admin")
        accounts.set_role("jo", "acme", None)
        with self.without_scan():
            found = [[user["id"] for user in accounts.members(org)] for org in ("acme", odd, "other")]
        self.assertEqual(found, [["kim"], ["jo", "kim"], []])

    def without_scan(self):
        def checked(*args):
            response = call(*args)
            self.assertEqual(response[1]["Tandem-Source"], "index")
            return response

        return mock.patch("recipe.call", checked)  # as walk sees it


unittest.main()
