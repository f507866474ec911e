"""Counters, credits and seats. It needs tandem.py and accounts.py beside it. For seats, prepare the cluster with:

    tandem index create attributes.seats --unique --each

The values are not private, so every token with the role write can change them.
"""
import random
from functools import partial

from accounts import NotSetUp, is_set_up, repeat_if_uncertain
from tandem import Json, Tandem, TandemError


def count_visit(tandem: Tandem, id: str) -> int | None:
    """Returns the new count, or None if there is no such user."""
    user = tandem.patch(id, {"increment": {"attributes.visits": 1}})
    return user["attributes"]["visits"] if user else None


def spend(tandem: Tandem, id: str, amount: int) -> bool:
    """Returns whether the user had the credits. After the error "uncertain", calling it again may charge twice."""
    if amount <= 0:  # or spending would add credits
        raise ValueError("the amount must be positive")
    try:
        user = tandem.patch(id, {"increment": {"attributes.credits": -amount}}, f"attributes.credits>={amount:d}")
    except TandemError as error:
        if error.code != "precondition_failed":
            raise
        return False
    return user is not None


class Seats:
    """Each seat is a unique value such as "acme#3", numbered from 1, so a team cannot have more members than seats."""

    def __init__(self, tandem: Tandem) -> None:
        if not is_set_up(tandem, set(), 'attributes.seats:"a"'):
            raise NotSetUp("the cluster is not set up for seats; run the command at the top of billing.py")
        self.tandem = tandem

    def join(self, id: str, team: str, seats: int) -> bool:
        """Returns whether the user now has a seat. Raises TandemError with "invalid_field" for a 17th team."""
        prefix = prefix_of(team)
        if not (user := self.tandem.get(id)):
            return False
        for number in random.sample(range(1, seats + 1), seats):  # in order, every join would try all taken seats
            # A condition in a filter would not do: under NOT, the gateway refuses a name that looks like a wildcard.
            def take(user: Json) -> Json | None:
                return None if seats_of(user, team) else {"add": {"attributes.seats": [f"{prefix}{number}"]}}

            try:
                return bool(repeat_if_uncertain(partial(self.tandem.update, user, take)))
            except TandemError as error:
                if error.code != "not_unique":
                    raise
        return bool(self.held(id, team))  # the team may have fewer seats than when the user joined

    def leave(self, id: str, team: str) -> None:
        if held := self.held(id, team):
            repeat_if_uncertain(lambda: self.tandem.patch(id, {"remove": {"attributes.seats": held}}))

    def held(self, id: str, team: str) -> list[str]:
        return seats_of(self.tandem.get(id) or {"attributes": {}}, team)


def seats_of(user: Json, team: str) -> list[str]:
    return [seat for seat in user["attributes"].get("seats") or [] if seat.startswith(prefix_of(team))]


def prefix_of(team: str) -> str:
    if "#" in team:  # the seats of "a#1" would pass for those of "a"
        raise ValueError("a team's name cannot contain #")
    return team + "#"
