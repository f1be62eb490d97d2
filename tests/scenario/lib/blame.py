"""What a status blames. Each warning code has a test that produces its real cause and calls only(): `tools/check faults` holds
the table in include/tessera/model/warning_codes.h to that."""
import lib


def codes_of(status):
    return {warning["code"] for warning in status["warnings"]} if status else {"no answer"}


def reports_of(status):
    """When each host that is up made the report that this status goes by. Without a leader no more come."""
    if not status["ready"]:
        return {}
    return {host["id"]: host["report"]["wall_us"] for host in status["hosts"] if host["state"] == "up" and "report" in host}


def only(cluster, results, what, names, *codes, follows=None, besides=None, meanwhile=None, seconds=30):
    """Each host of `names` shows exactly these codes, and still does when all hosts have reported anew: then it has settled.
    follows: {code: why it rightly comes with the cause}; these must be shown too.
    besides: {code: what the test did earlier}; these may still be shown.
    meanwhile: called before each look, where the cause shows only under work."""
    expected, first = {*codes, *(follows or {})}, {}
    maybe = set(besides or {}) - expected

    def settled(name):
        status = cluster.status(name)
        if codes_of(status) - maybe != expected:
            first.pop(name, None)
            return False
        now = reports_of(status)
        return all(now.get(host) != when for host, when in first.setdefault(name, now).items())

    def all_settled():
        if meanwhile is not None:
            meanwhile()
        return all([settled(name) for name in names])

    good = lib.wait_until(all_settled, seconds, 0.2)
    return results.check(f"{what}: {' and '.join(sorted(expected)) or 'no code'}, and nothing else is blamed", good,
                         "" if good else str([(name, (cluster.status(name) or {}).get("warnings")) for name in names]))
