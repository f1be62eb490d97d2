"""The command and openstacksdk get the same files and variables, and must send the same requests to a server that records them."""
import os
import random
import ssl
import subprocess
import sys
import tempfile
import warnings
from unittest import mock

import lib
from lib import pki
from lib.clients import PYTHON
from lib.recorder import Recorder, serve

TESSERA = os.path.abspath(os.path.join(lib.BIN, "tessera"))
USER = "auth_url: '@/v3', username: u, password: '0123#a: {b}'"
DOMAINS = "user_domain_name: ud, project_domain_name: pd"
AUTH = f"auth: {{{USER}, project_name: p, {DOMAINS}}}"
RC = {"OS_AUTH_URL": "@/rc/v3", "OS_USERNAME": "rc", "OS_PASSWORD": "of rc", "OS_PROJECT_ID": "rc", "OS_USER_DOMAIN_ID": "rc", "OS_REGION_NAME": "B"}


def cloud(entry, **more):
    """A case maps variables and the names of files to their texts. "@" stands for the server, and "@@" for the one with TLS."""
    return {"clouds.yaml": f"clouds: {{c: {{{entry}}}}}", "OS_CLOUD": "c", **more}


TLS = AUTH.replace("@", "@@")
SAME = {
    "a password": cloud(AUTH),
    "domain_name for user and project": cloud(f"auth: {{{USER}, project_name: p, domain_name: d}}"),
    "domain_id for the project only": cloud(f"auth: {{{USER}, project_name: p, domain_id: d, user_domain_id: ud}}"),
    "default_domain_name": cloud(f"auth: {{{USER}, project_name: p, default_domain_name: d}}"),
    "a domain as the scope": cloud(f"auth: {{{USER}, user_domain_id: ud, domain_name: d}}"),
    "the system as the scope": cloud(f"auth: {{{USER}, user_domain_id: ud, system_scope: all}}"),
    "a trust": cloud(f"auth: {{{USER}, user_domain_id: ud, trust_id: t}}"),
    "old names and dashes": cloud(f"endpoint_type: internalURL, region-name: B, auth: {{{USER}, tenant-id: 17, user-domain-name: ud}}"),
    "null": cloud(f"cacert: null, image_endpoint_override: ~, {AUTH}"),
    "a token": cloud("auth_type: v3token, auth: {auth_url: '@/v3', token: t, project_id: p}"),
    "a credential": cloud("auth_type: v3applicationcredential, auth: {auth_url: '@/v3', application_credential_id: i, application_credential_secret: s}"),
    "admin_token": cloud("auth_type: admin_token, auth: {endpoint: '@/fixed', token: t}"),
    "a region's values": cloud(f"regions: [{{name: B, values: {{interface: admin, auth: {{username: b}}}}}}, A], {AUTH}"),
    "a region in the URL": cloud("region_name: B, " + AUTH.replace("@", "@/{region_name}")),
    "secure.yaml": {**cloud(AUTH), "secure.yaml": "clouds: {c: {auth: {password: other}}}"},
    "a cloud that only secure.yaml has": {**cloud(AUTH, OS_CLOUD="s"), "secure.yaml": f"clouds: {{s: {{region_name: B, {AUTH}}}}}"},
    "a profile": {**cloud("profile: corp, auth: {username: mine}"), "clouds-public.yaml": f"public-clouds: {{corp: {{regions: [B], {AUTH}}}}}"},
    "anchors": {"OS_CLOUD": "c", "clouds.yaml": f"a: &a {{{AUTH}}}\nb: &b {{region_name: B}}\nclouds: {{c: {{<<: [*a, *b]}}}}"},
    "the home folder": {"OS_CLOUD": "c", ".config/openstack/clouds.yml": cloud(AUTH)["clouds.yaml"], "XDG_CONFIG_HOME": "none"},
    "an RC file": RC,
    "an RC file with an override": {**RC, "OS_IMAGE_ENDPOINT_OVERRIDE": "@/other"},
    "OS_CLOUD beside an RC file": cloud(AUTH, **RC),
    "cacert in the home folder": cloud(f"cacert: ~/ca.pem, {TLS}"),
    "REQUESTS_CA_BUNDLE": cloud(f"cacert: null, {TLS}", REQUESTS_CA_BUNDLE="ca.pem"),
    "CURL_CA_BUNDLE": cloud(TLS, CURL_CA_BUNDLE="ca.pem"),
    "REQUESTS_CA_BUNDLE before CURL_CA_BUNDLE": cloud(TLS, REQUESTS_CA_BUNDLE="ca.pem", CURL_CA_BUNDLE="client.pem"),
    "a directory as cacert": cloud(f"cacert: authorities, {TLS}"),
    "a directory in a variable": cloud(f"verify: true, {TLS}", CURL_CA_BUNDLE="authorities"),
    "verify with a path": cloud(f"verify: ca.pem, {TLS}", CURL_CA_BUNDLE="client.pem"),
    "verify with a directory": cloud(f"verify: authorities, {TLS}"),
    "cacert before verify": cloud(f"verify: client.pem, cacert: ca.pem, {TLS}"),
    "verify: false": cloud(f"verify: false, {TLS}"),
    "insecure: true": cloud(f"insecure: true, {TLS}"),
    "a client certificate": cloud(f"cacert: ca.pem, cert: ~/client.pem, key: client.key, {TLS}"),
    "https_proxy": cloud(f"cacert: ca.pem, {TLS}", https_proxy="@"),
    "no_proxy": cloud(f"cacert: ca.pem, {TLS}", https_proxy="@", no_proxy="127.0.0.1"),
}
CHOICES = ["region_name: B", "image_region_name: A", "interface: internal", "image_interface: admin", "image_service_name: second",
           "image_endpoint_override: '@/other/'"]
REFUSED = [
    (cloud(f"auth_type: v3oidcpassword, {AUTH}"), 2, "auth_type v3oidcpassword is not supported"),
    (cloud("profile: vendor, auth: {username: u}"), 2, "profile vendor"),
    (cloud(f"interface: [internal, public], {AUTH}"), 2, "interface must be a single value"),
    (cloud(f"region_name: b, {AUTH}"), 3, "image service in region b"),
    (cloud(f"interface: private, {AUTH}"), 3, "no private endpoint"),
    (cloud(TLS), 4, "does not know the authority"),
    (cloud(f"cacert: .config, {TLS}"), 4, "does not know the authority"),
    (cloud(f"verify: missing.pem, {TLS}", CURL_CA_BUNDLE="ca.pem"), 4, "must name a readable file"),
    (cloud("auth: {auth_url: '@/v3', username: rc}", **RC), 3, "has no password"),  # that of the RC file is for another service
    ({"OS_CLOUD": "c", "clouds.yaml": "a: &a [*a, *a, *a]"}, 2, "expands to more than"),
]


class Stage:
    def __init__(self, home):
        self.home, self.files = home, []
        os.chdir(home)
        os.makedirs(".config/openstack")
        authority = pki.Certificate(os.path.join(home, "pki"), "authority")
        leaf = pki.Certificate(os.path.join(home, "pki"), "server", authority, names=["IP:127.0.0.1"])
        os.symlink(authority.file, "ca.pem")
        os.mkdir("authorities")
        os.symlink(authority.file, "authorities/ca.pem")
        pki.openssl("rehash", "authorities")
        pki.openssl(*"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=client -keyout client.key -out client.pem".split())
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="client.pem")
        context.verify_mode = ssl.CERT_OPTIONAL
        context.load_cert_chain(leaf.file, leaf.key)
        self.plain, self.tls = serve(), serve(context)
        Recorder.tls_address = self.tls.server_address

    def prepare(self, case):
        """Writes the files, and returns the environment."""
        while self.files:
            os.remove(self.files.pop())
        Recorder.seen = []
        texts = {name: text.replace("@@", self.tls.url).replace("@", self.plain.url) for name, text in case.items()}
        self.files = [name for name in texts if "." in name]
        for name in self.files:
            with open(name, "w", encoding="utf-8") as f:
                f.write(texts.pop(name))
        return {"HOME": self.home, **texts}

    def tessera(self, case, *words):
        """--os-cloud keeps the command away from the socket of a host that may run on this machine."""
        done = subprocess.run([TESSERA, "--os-cloud", case.get("OS_CLOUD", "envvars"), *words, "image", "list"], env=self.prepare(case),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, done.stderr, Recorder.seen

    def sdk(self, case):
        with mock.patch.dict(os.environ, self.prepare(case), clear=True), warnings.catch_warnings(record=True):
            import openstack.config  # pylint: disable=import-outside-toplevel  # it notes the home folder at this moment
            # Debian 13's SDK replaces a file's token with the text "None", unless it also gets the token as an argument.
            again = {"token": "t"} if "token: t" in case.get("clouds.yaml", "") else {}
            region = openstack.config.OpenStackConfig().get_one(**again)
            session = region.get_session()
            session.get(region.get_session_endpoint("image").rstrip("/") + "/v2/images")
        return Recorder.seen


def run(stage, results):
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}")
    rng = random.Random(seed)
    mixes = [", ".join(rng.sample(CHOICES, rng.randint(2, 4))) for _ in range(8)]
    for what, case in {**SAME, **{text: cloud(f"{text}, {AUTH}") for text in CHOICES + mixes}}.items():
        results.equal(what, stage.tessera(case), (0, "", stage.sdk(case)))
    for case, wanted, reason in REFUSED:
        code, said, seen = stage.tessera(case)
        results.check(f"one line: {reason}", code == wanted and reason in said and said.count("\n") == 1 and "/v2/" not in str(seen), f"{code} {said}")
    overridden = cloud(f"image_endpoint_override: '@/other/v2', {AUTH}")
    results.equal("an override may have a version", stage.tessera(overridden)[2][-1][0], "/other/v2/images")
    _, said, seen = stage.tessera(overridden, "--url", stage.plain.url + "/given")
    results.equal("--url goes before it, with a note", (seen[-1][0], "image_endpoint_override" in said), ("/given/v2/images", True))
    results.check("an RC file of the same user supplies the password",
                  "of rc" in str(stage.tessera(cloud("auth: {auth_url: '@/rc', username: rc}", **RC))[2]))


def main():
    if sys.executable != PYTHON:
        os.execv(PYTHON, [PYTHON, *sys.argv])
    results = lib.Results("cli_clouds")
    with tempfile.TemporaryDirectory() as home:
        run(Stage(home), results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
