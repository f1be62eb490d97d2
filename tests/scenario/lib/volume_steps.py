"""Runs a test of volumes with a real Cinder, and kills `tessera volume` at a chosen step."""
import contextlib
import functools
import itertools
import os
import shutil
import sys

from lib import machines
from lib.volumes import Volumes


def run(name, stories, **more):
    """Runs each story(site, results, cinder, ...), or those that the command line names, in an empty project."""
    def bound(story):
        @functools.wraps(story)
        def call(site, results):
            more["cinder"].clear()
            story(site, results, **more)
        return call
    return machines.run(name, *(bound(story) for story in stories if story.__name__ in sys.argv or len(sys.argv) == 1))


@contextlib.contextmanager
def one_host(site, cinder, proxy, **settings):
    (host,), proxy.hook = site.cluster(1), None
    with Volumes(site, host.name, cinder.cloud(proxy.server_port), **settings) as volumes:
        yield host, volumes


def script(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return path


def run_killed(volumes, proxy, step, *words):
    """Kills the command after a tool, or when the service has made change number @step but not answered. Returns whether it got so far."""
    changes, path = itertools.count(1), os.environ["PATH"]
    if isinstance(step, str):
        wrapper = script(volumes.dir / step / step, f'{shutil.which(step)} "$@"\n[ "$1" = -V ] || kill -9 $PPID')
        path = f"{wrapper.parent}:{path}"
    proxy.hook = lambda method, *_: volumes.process.kill() if method != "GET" and next(changes) == step else None
    code = volumes.run(*words, PATH=path)[0]
    proxy.hook = None
    return code == -9
