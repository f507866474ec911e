"""Sign-in through providers such as Google, for the accounts of accounts.py. Prepare the cluster with:

    tandem private add logins
    tandem index create attributes.logins --unique --each

Tandem verifies no ID tokens, so pass only the subject of one that you have verified.
"""
from accounts import Accounts, NotSetUp, is_blocked, is_email, is_set_up, new_token
from tandem import Json, quote


class Providers:
    def __init__(self, accounts: Accounts) -> None:
        if not is_set_up(accounts.tandem, {"logins"}, 'attributes.logins:"a"'):
            raise NotSetUp("the cluster is not set up for providers; run the commands at the top of providers.py")
        self.accounts = accounts

    def sign_in(self, provider: str, subject: str, name: str = "", email: str = "") -> str | None:
        """Returns a session token, and creates the account if need be.

        Returns None if another account has the email, because a matching email does not prove ownership.
        """
        login = login_of(provider, subject)
        email = email.strip()
        if not (found := self.find(login)):
            self.accounts.create(email if is_email(email) else "", name, {"logins": [login]})
            found = self.find(login)  # a concurrent sign-in may have won
        if not found:
            return None
        token = new_token(found)

        def decide(user: Json) -> Json | None:
            if self.accounts.holds(user, "sessions", token):  # an earlier attempt succeeded
                return None
            if login not in logins(user) or is_blocked(user):
                return None
            return {"attributes": {"sessions": self.accounts.sessions_with(user, token)}}

        return token if self.accounts.holds(self.accounts.update(found, decide), "sessions", token) else None

    def link(self, session: str, provider: str, subject: str) -> bool:
        """Raises TandemError with "not_unique" if another account has the login, and "invalid_field" for a 17th."""
        login = login_of(provider, subject)
        return bool(self.accounts.update_in_session(session, lambda user: with_logins(logins(user) | {login})))

    def unlink(self, session: str, provider: str, subject: str) -> bool:
        """Removes even the account's last login."""
        login = login_of(provider, subject)
        return bool(self.accounts.update_in_session(session, lambda user: with_logins(logins(user) - {login})))

    def find(self, login: str) -> Json | None:
        return next(self.accounts.tandem.find("attributes.logins:" + quote(login)), None)


def login_of(provider: str, subject: str) -> str:
    if not subject:  # everybody without one would share an account
        raise ValueError("the subject is empty")
    return f"{provider}:{subject}"


def logins(user: Json) -> set[str]:
    stored = user["attributes"].get("logins") or []
    return {stored} if isinstance(stored, str) else set(stored)  # an import may have stored a plain string


def with_logins(all_logins: set[str]) -> Json:
    return {"attributes": {"logins": sorted(all_logins)}}
