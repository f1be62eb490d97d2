"""A takeover between the source's two hosts loses nothing, so the mirror keeps following its deletions."""
import lib
from lib import remedy
from lib.mirrors import Mirror, upload

LONG_ONLY = True


def body(source, results):
    with lib.Cluster(hosts=2) as target:
        mirror = Mirror(source, target, source.host("host1")["api_url"])
        with lib.Client(source, "host1") as client:
            seen, unseen, _ = (upload(client, "image", b"data") for _ in range(3))
            mirror.run()
            client.delete(seen)
            before = mirror.run()[1]["generation"]
            client.delete(unseen)
        source.kill("host2")
        lib.wait_for(lambda: remedy.on(source, "host1", "cluster", "takeover", "--yes").returncode == 0, 120, 1)
        code, result, _ = mirror.run("--delete-after", "0s")
        results.equal("the run succeeds", code, 0)
        results.check("the source is in another generation", result["generation"] != before)
        results.equal("that does not count as a restore", result["new_generation"], False)
        results.equal("both deletions arrive", result["deleted"], 2)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_takeover", body, hosts=2))
