"""Whatever text stands for a name or an id in a path, no read and no deletion ends in a server error."""
import re
import urllib.parse

import lib
from lib import odd_requests

OTHER_PATHS = ["/identity/v3/users/{user}", "/identity/v3/projects/{project}", "/identity/v3/domains/{domain}",
               "/identity/v3/users/{user}/application_credentials/{credential}", "/identity/v3/users/{user}/access_rules/{rule}", "/v2/images/{image}"]


def odd_paths(cluster, results):
    calls = [(method, path) for method, path, _, _ in odd_requests.operations() if method in ("GET", "DELETE") and "{" in path]
    calls += [(method, path) for method in ("GET", "DELETE") for path in OTHER_PATHS]
    results.check("the calls are found", ("DELETE", "/v1/runs/{run}") in calls, str(len(calls)))
    with lib.Client(cluster, "host1") as client:
        for text in odd_requests.TEXTS:
            odd = urllib.parse.quote(text, safe="")
            statuses = {(method, path): client.call(method, re.sub(r"\{\w+\}", odd, path)).status for method, path in calls}
            results.equal(f"no server error for {odd[:20]}", {call: status for call, status in statuses.items() if status >= 500}, {})


if __name__ == "__main__":
    raise SystemExit(lib.run_test("odd_paths", odd_paths, hosts=1))
