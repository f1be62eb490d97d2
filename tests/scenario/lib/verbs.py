"""Drives every verb of both stock command-line clients."""
import threading
import traceback

from lib import clients, verbs_glance


def drive(cloud, results, title, verbs):
    """All verbs of one client; an exception is a failed check."""
    with clients.Shell(cloud, results, title) as shell:
        try:
            verbs(shell, cloud)
        except Exception as error:  # pylint: disable=broad-except
            results.check(f"{title}: no exception", False, "".join(traceback.format_exception(error))[-1500:])
        results.note(f"{title}: {shell.count} commands")


def drive_both(results, origin, openstack_verbs, cloud_for):
    """Both clients at once, each with the cloud that cloud_for(title) makes; `origin` is the port of a web server."""
    both = {"openstack": openstack_verbs,
            "glance": lambda shell, cloud: verbs_glance.run(shell, cloud, f"http://127.0.0.1:{origin}")}
    threads = [threading.Thread(target=drive, args=(cloud_for(title), results, title, verbs)) for title, verbs in both.items()]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
