"""Shows the main calls of tandem.py. It leaves one user behind."""
import uuid

from tandem import Tandem, quote

id = str(uuid.uuid4())

with Tandem() as tandem:
    ada = tandem.create({"id": id, "name": "Ada", "email": f"{id}@example.org", "group": 7})
    tandem.update(ada, lambda user: {"name": user["name"] + " King"})
    tandem.patch(id, {"increment": {"attributes.credits": 10}, "add": {"attributes.roles": ["trial"]}})
    tandem.patch(id, {"remove": {"attributes.roles": ["trial"]}}, "attributes.credits>=5")
    print(tandem.get(id))

    guests = [{"id": f"{id}.{n}", "name": "Guest", "email": "", "group": 7} for n in range(3)]
    results = tandem.batch([{"op": "create", "user": guest} for guest in guests])
    print([result["status"] for result in results])

    for user in tandem.find(f"starts_with(id, {quote(id + '.')})"):
        tandem.delete(user["id"])
    print(sum(1 for user in tandem.find()), "users")
