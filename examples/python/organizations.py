"""Roles in several organizations, for the accounts of accounts.py. Prepare the cluster with:

    tandem index create attributes.orgs

Each account holds its own roles, so nothing here can ensure that an organization keeps an owner.
The roles are not private, so every token with the role write can change them.
"""
from accounts import Accounts
from tandem import Json, quote


def set_role(accounts: Accounts, id: str, org: str, role: str | None) -> bool:
    """The role None ends the membership. Returns whether the account exists."""
    def decide(user: Json) -> Json:
        return {"attributes": {"orgs": user["attributes"].get("orgs", {}) | {org: role}}}

    return bool(accounts.update(accounts.tandem.get(id), decide))


def members(accounts: Accounts, org: str, role: str | None = None) -> list[Json]:
    """Returns the members by name: all, or those with one role."""
    filter = f"attributes.orgs:{quote(org)}"
    if role:
        filter += f" AND attributes.orgs.{quote(org)}={quote(role)}"
    users = accounts.tandem.find(filter, include="meta")  # without the private attributes
    # With order_by, every page would read the whole organization again.
    return sorted(users, key=lambda user: (user["name"], user["id"]))
