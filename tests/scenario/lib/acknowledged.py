"""A model of what a cluster has acknowledged, and the check that it has kept all of it."""
import random
import threading
import time

import lib


class Model:
    """What the clients were told, by image id.

    An entry is sure of what was acknowledged; a change whose reply never came may or may not have happened, so its
    outcome is added as another possibility and settled by looking, later."""

    def __init__(self):
        self.lock = threading.Lock()
        self.images = {}
        self.downloads = 0
        self.interrupted = []

    def created(self, image_id, name, surely=True):
        """A new image, busy: in the hands of its creator."""
        with self.lock:
            self.images[image_id] = {"name": name, "exists": {True} if surely else {True, False}, "body": None,
                                     "data": {None}, "note": {None}, "busy": True}

    def take(self, source, active):
        """An image for one writer alone: active ones to change or delete."""
        with self.lock:
            ids = [i for i, e in self.images.items()
                   if not e["busy"] and e["exists"] == {True} and (e["data"] == {"active"}) == active]
            if not ids:
                return None, None
            chosen = source.choice(sorted(ids))
            self.images[chosen]["busy"] = True
            return chosen, self.images[chosen]

    def release(self, image_id):
        with self.lock:
            self.images[image_id]["busy"] = False

    def readable(self, source):
        """An active image that nobody is about to delete, held so for the length of a download."""
        with self.lock:
            ids = [i for i, e in self.images.items()
                   if not e["busy"] and e["exists"] == {True} and e["data"] == {"active"}]
            if not ids:
                return None, None
            chosen = source.choice(sorted(ids))
            self.images[chosen]["busy"] = True
            return chosen, self.images[chosen]["body"]

    def counts(self):
        with self.lock:
            entries = list(self.images.values())
        return {"acknowledged active": sum(e["exists"] == {True} and e["data"] == {"active"} for e in entries),
                "deleted": sum(e["exists"] == {False} for e in entries),
                "uncertain": sum(len(e["exists"]) > 1 or len(e["data"]) > 1 for e in entries),
                "all": len(entries)}


def in_parallel(function, arguments):
    found = {}
    threads = [threading.Thread(target=lambda a=a: found.__setitem__(a, function(a))) for a in arguments]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return found


def verify(cluster, model, results, title, sample=None, source=None):
    """Every host must agree with the model; `sample` bounds how many images are downloaded from each host."""
    problems = []

    def look(name):
        with lib.Client(cluster, name) as client:
            listed = {}
            for image in client.list():
                if image["id"] in listed:
                    problems.append(f"{name}: {image['id']} is listed twice")
                listed[image["id"]] = image
            active = []
            for image_id, entry in model.images.items():
                image = listed.get(image_id)
                if (image is not None) not in entry["exists"]:
                    problems.append(f"{name}: {image_id} {'is still there' if image else 'is LOST'} ({entry['name']})")
                if image is None:
                    continue
                state = "active" if image["status"] == "active" else None
                if image["status"] not in ("active", "queued"):
                    problems.append(f"{name}: {image_id} is stuck in {image['status']}")
                if state not in entry["data"]:
                    problems.append(f"{name}: {image_id} is {image['status']}, acknowledged was {entry['data']}")
                if image.get("note") not in entry["note"]:
                    problems.append(f"{name}: {image_id} note {image.get('note')!r}, acknowledged {entry['note']}")
                if state == "active" and entry["body"]:
                    if image["checksum"] != entry["body"].md5 or image["os_hash_value"] != entry["body"].sha512 \
                            or image["size"] != entry["body"].size:
                        problems.append(f"{name}: {image_id}: checksum, hash or size differ from what was sent")
                    active.append(image_id)
            if sample is not None and len(active) > sample:
                active = random.Random(f"{source}/{name}").sample(sorted(active), sample)
            for image_id in active:
                status, digest, size, _ = client.download(image_id)
                if status != 200 or digest != model.images[image_id]["body"].sha256:
                    problems.append(f"{name}: download {image_id}: {status}, {size} bytes, digest {digest[:12]}")
            return {i: (m["status"], m.get("note"), m["updated_at"]) for i, m in listed.items()}, len(active)

    def safely(name):
        try:
            return look(name)
        except (*lib.NETWORK_ERRORS, lib.ClusterFailure, KeyError) as error:
            problems.append(f"{name}: {error!r}")
            return {}, 0

    seen = in_parallel(safely, cluster.names())
    views = [view for view, _ in seen.values()]
    if any(view != views[0] for view in views):
        problems.append("the hosts list different things")
    # What could be either is now settled by what all hosts say.
    for image_id, entry in model.images.items():
        row = views[0].get(image_id)
        entry["exists"] = {row is not None}
        if row:
            entry["data"] = {"active" if row[0] == "active" else None}
            entry["note"] = {row[1]}
        entry["busy"] = False
    results.check(title, not problems, "\n       ".join(problems[:12]) if problems else
                  f"{len(views[0])} images on {len(views)} hosts, {sum(n for _, n in seen.values())} downloads compared")


def settle(cluster, results, title):
    """Until no image is in saving, on any host: an interrupted upload falls back to queued by itself."""
    def quiet():
        for name in cluster.names():
            with lib.Client(cluster, name) as client:
                if any(i["status"] not in ("active", "queued") for i in client.list()):
                    return False
        return True
    began = time.monotonic()
    if lib.wait_until(quiet, 30, 0.2):
        results.note(f"{title}: nothing in flight after {time.monotonic() - began:.1f} s")
