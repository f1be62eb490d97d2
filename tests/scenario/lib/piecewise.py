"""An upload in pieces, request by request."""
import hashlib
import random

import lib

PIECE = 32 * lib.MIB


class Upload:
    """A client: it sends what is missing to whichever host answers."""

    def __init__(self, cluster, data, name="host1", **fields):
        self.cluster, self.data = cluster, data
        with lib.Client(cluster, name) as client:
            self.image = client.create("in pieces", **fields).json()["id"]
            reply = client.call("POST", "/v1/uploads", {"image": self.image, "size": len(data)})
        if reply.status != 201:
            raise lib.ClusterFailure(f"no upload: {reply!r}")
        self.id = reply.json()["id"]

    def up(self):
        return [n for n in self.cluster.names() if n not in self.cluster.expected_down]

    def call(self, name, method, more="", body=None, headers=None, **options):
        with lib.Client(self.cluster, name) as client:
            return client.call(method, f"/v1/uploads/{self.id}{more}", body, headers, **options)

    def show(self, name=None):
        return self.call(name or self.up()[0], "GET").json()

    def put(self, name, number, data=None, **headers):
        data = self.data[number * PIECE:(number + 1) * PIECE] if data is None else data
        return self.call(name, "PUT", "/pieces", data, {"X-Tessera-Piece": str(number), **headers}, timeout=60)

    def missing(self):
        return [n for first, last in self.show()["missing"] for n in range(first, last + 1)]

    def send(self, only=None, rounds=20):
        """All that is missing, or of that only some; how many pieces were sent."""
        sent = 0
        for _ in range(rounds):
            numbers = [n for n in self.missing() if only is None or n in only]
            if not numbers:
                return sent
            for number in numbers:
                try:
                    sent += self.put(random.choice(self.up()), number).status == 200
                except lib.NETWORK_ERRORS:
                    pass
        raise lib.ClusterFailure(f"upload {self.id}: pieces do not arrive")

    def settled(self, seconds=90):
        state = {}

        def over():
            state.update(self.show())
            return state["state"] in ("complete", "failed")  # a host without a leader may show an older state
        lib.wait_at_most(over, seconds, 0.2)
        return state

    def whole(self, results, what):
        state = self.settled()
        results.check(f"{what}: complete", state["state"] == "complete", f"{state['state']} {state['error']}")
        for name in self.up():
            with lib.Client(self.cluster, name) as client:
                status, digest, size, _ = client.download(self.image)
                results.check(f"{what}: {name} serves the bytes", status == 200 and size == len(self.data)
                              and digest == hashlib.sha256(self.data).hexdigest())
