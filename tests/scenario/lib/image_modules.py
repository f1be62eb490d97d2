"""Drives the image modules of Debian's Nova and Cinder through programs/services_driver.py."""
import contextlib
import hashlib
import json
import os
import subprocess

import lib
from lib.real_keystone import PYTHON

SERVICE_USER = """[service_user]
send_service_user_token = true
auth_type = password
auth_url = {keystone}
username = {name}
password = service-pw
user_domain_name = Default
project_name = service
project_domain_name = Default
"""
CONFIGS = {"nova": """[DEFAULT]
log_file = {folder}/nova.log
[glance]
api_servers = {urls}
cafile = {ca}
num_retries = 5
[key_manager]
backend = services_driver.Keys
""", "cinder": """[DEFAULT]
log_file = {folder}/cinder.log
auth_strategy = keystone
glance_api_servers = {urls}
glance_ca_certificates_file = {ca}
glance_num_retries = 5
"""}


class CallFailed(Exception):
    pass


class Service:
    """One driver process; its calls raise CallFailed with the name of the service's own exception."""

    def __init__(self, name, settings, folder, **variables):
        config = os.path.join(folder, name + ".conf")
        with open(config, "w", encoding="utf-8") as f:
            f.write(settings)
        environment = {k: v for k, v in os.environ.items() if "proxy" not in k.lower()}
        environment.update(PYTHONPATH=lib.PROGRAMS, SERVICES_KEYS=folder, **variables)
        self.log = open(os.path.join(folder, name + ".stderr"), "w+", encoding="utf-8")
        self.process = subprocess.Popen([PYTHON, "-W", "ignore", os.path.join(lib.PROGRAMS, "services_driver.py"), name, config],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log, text=True,
                                        env=environment)

    def answer(self):
        line = self.process.stdout.readline()
        if not line:
            self.log.seek(0)
            raise RuntimeError(f"the driver has ended: {self.log.read()[-1500:]}")
        return json.loads(line)

    def send(self, call, **args):
        self.process.stdin.write(json.dumps({"call": call, "args": args}) + "\n")
        self.process.stdin.flush()

    def result(self):
        answer = self.answer()
        if "error" in answer:
            raise CallFailed(f"{answer['error']}: {answer['text']}")
        return answer["result"]

    def __call__(self, call, **args):
        self.send(call, **args)
        return self.result()

    def go_on(self):
        self.process.stdin.write("\n")
        self.process.stdin.flush()

    def close(self):
        self.process.stdin.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(10)
        self.process.kill()
        self.process.wait()
        self.log.close()


def service_user(name, keystone):
    """Creates the user of a service, and returns its section of the settings."""
    keystone.grant(keystone.user(name, "service-pw"), keystone.project("service"), "service")
    return SERVICE_USER.format(name=name, keystone=keystone.url)


def write(path, seed, size):
    body = bytes(lib.Body(seed, size))
    with open(path, "wb") as f:
        f.write(body)
    return hashlib.sha256(body).hexdigest()


class Flow:
    """A named flow: one host is killed in it, and is back when it ends."""

    def __init__(self, cluster, results, name):
        self.cluster, self.results, self.name = cluster, results, name
        self.killed = None

    def __enter__(self):
        return self

    def kill(self, name):
        self.cluster.kill(name)
        self.killed = name

    def check(self, what, good, detail=""):
        return self.results.check(f"{self.name}: {what}", good, "" if good else str(detail))

    def equal(self, what, got, expected):
        return self.results.equal(f"{self.name}: {what}", got, expected)

    def again(self, call, *args, **named):
        """Both clients ask another host when a connection is refused, but not for uploads and for lists that they read
        later: their callers must."""
        for _ in range(6):
            try:
                return call(*args, **named)
            except CallFailed as failure:
                # The clients' messages are long, and cut.
                if not any(text in str(failure) for text in ("Connection refused", "Unable to establish connection")):
                    raise
        raise CallFailed("no living host was asked")

    def fails(self, what, error, call, *args, **named):
        try:
            got = call(*args, **named)
        except CallFailed as failure:
            return self.check(what, str(failure).startswith(error), failure)
        return self.check(what, False, got)

    def __exit__(self, kind, value, _):
        if value is not None:
            self.check("runs to its end", False, repr(value))
        if self.killed:
            self.cluster.start(self.killed)
            self.check("the killed host is back", self.cluster.await_ready(60) is not None)
        self.results.note(f"{self.name} done")
        return isinstance(value, Exception)
