"""The main job with the programs as users get them: from the packages with libraries as old as those of Rocky 9 and Ubuntu 22.04, for
arm64 under qemu-user, and from `cmake --install` of a clone.

It needs Debian 12, and micromamba for the old libraries, which come from conda-forge. PARTS="amd64 arm64 source" selects."""
import contextlib
import filecmp
import functools
import glob
import http.server
import os
import pathlib
import platform
import re
import shlex
import shutil
import ssl
import subprocess
import sys
import tarfile
import tempfile
import threading

import lib
from lib import pki
from lib.importing import imported
from lib.releases import require_history

LONG_ONLY = True
SLOW = True
PROGRAMS = ("sbin/tesserad", "bin/tessera")
# Tessera and libcurl must share one OpenSSL. conda-forge's oldest libcurl with OpenSSL 3 is 7.79.1, so Rocky's version is tried only
# with the command, which needs no pinned certificate.
OLD_LIBRARIES = ("sysroot_linux-64=2.34", "openssl=3.0.0", "libcurl=7.79.1", "libarchive=3.5.2")
OLDEST_CURL = ("libcurl=7.76.1",)
OPTIONS_WITH_FALLBACK = {"CURLOPT_CAINFO_BLOB"}


def run(*words, check=True, **options):
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, **options)
    if check and done.returncode != 0:
        raise lib.ClusterFailure(f"{' '.join(words)}: exit code {done.returncode}: {(done.stdout + done.stderr)[-3000:]}")
    return done


def conda(name, packages):
    prefix = f"{lib.ROOT}/build/floors/{name}"
    if not all(glob.glob(f"{prefix}/conda-meta/{package.replace('=', '-')}-*") for package in packages):
        run("micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", *packages)
    return prefix


def packaged(results, folder, *options):
    """Builds the packages, and returns the folder `usr` of the tarball."""
    files = run(f"{lib.ROOT}/tools/package", *options, f"{folder}/packages").stdout.splitlines()
    for kind, unpack in (("deb", 'dpkg-deb -x "$0" .'), ("rpm", 'rpm2archive - <"$0" | tar -xz'), ("gz", 'tar -xf "$0" --strip-components=1')):
        os.mkdir(f"{folder}/{kind}")
        for file in (file for file in files if file.endswith("." + kind)):
            run("sh", "-c", unpack, file, cwd=f"{folder}/{kind}")
    for kind in ("deb", "rpm"):
        names = [*PROGRAMS, "share/tessera/notices"]
        results.equal(f"the .{kind} files have the tarball's programs and notices",
                      filecmp.cmpfiles(f"{folder}/{kind}/usr", f"{folder}/gz/usr", names, shallow=False)[0], names)
    return f"{folder}/gz/usr"


@contextlib.contextmanager
def web_server(folder):
    """Serves @folder over https, and yields its port and the file of its authority."""
    authority = pki.Certificate(f"{folder}/pki", "authority")
    certificate = pki.Certificate(f"{folder}/pki", "web", authority, names=["IP:127.0.0.1"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.file, certificate.key)
    handler = type("Quiet", (http.server.SimpleHTTPRequestHandler,), {"log_message": lambda *_: None})
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(handler, directory=folder)) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port, authority.file
        finally:
            server.shutdown()


def round_trip(results, cluster, folder, *tessera):
    """The command uploads and downloads over https."""
    host, name = cluster.names()[0], lib.new_id()[:8]
    run(*tessera, "image", "upload", f"{folder}/disk.raw", "--name", name, env=cluster.environment(host))
    run(*tessera, "image", "download", name, "--file", f"{folder}/{name}", env=cluster.environment(host))
    results.check("tessera uploads and downloads", filecmp.cmp(f"{folder}/disk.raw", f"{folder}/{name}", shallow=False))
    done = run(*tessera, "image", "list", env=cluster.environment(host, OS_CACERT=f"{folder}/pki/authority.pem"), check=False)
    results.check("it refuses a host of another authority", done.returncode != 0 and "certificate" in done.stderr)
    results.equal("the loader has no warning", run(*tessera, "--version").stderr, "")


def failover(results, cluster, folder, body):
    first = cluster.leader()
    second = next(name for name in cluster.names() if name != first)
    code, image, why = lib.openstack(cluster, first, "image", "create", "--file", f"{folder}/disk.raw", "-f", "value", "-c", "id", "first")
    results.check("openstack uploads through the leader", code == 0, why if code else "")
    cluster.kill(first)
    with lib.Client(cluster, second) as client:
        lib.wait_for(lambda: cluster.leader() not in (None, first) and client.call("GET", "/health/write").status == 200, 120, 0.5)
        results.equal("another host serves the image after the leader was killed", client.download(image.strip())[:2], (200, body.sha256))
        missed, later = client.create("missed").json()["id"], lib.Body("later", lib.MIB)
        results.equal("it takes an upload", client.upload(missed, later).status, 204)
    cluster.start(first)
    results.check("the killed host returns", cluster.await_ready(120) is not None)
    with lib.Client(cluster, first) as client:
        results.equal("it serves the image that it missed", client.download(missed)[:2], (200, later.sha256))


def imports(results, cluster, folder, port, body):
    """These go through libcurl, libarchive and each compression library."""
    with tarfile.open(f"{folder}/disk.tar.gz", "w:gz") as archive:
        archive.add(f"{folder}/disk.raw", "disk.raw")
    run(sys.executable, "-m", "zipfile", "-c", "disk.zip", "disk.raw", cwd=folder)
    for packer in ("xz", "zstd", "bzip2"):
        run(packer, "-1", "-k", f"{folder}/disk.raw")
    with lib.Client(cluster, cluster.names()[0]) as client:
        for name in ("disk.tar.gz", "disk.zip", "disk.raw.xz", "disk.raw.zst", "disk.raw.bz2"):
            status, why = imported(client, f"https://127.0.0.1:{port}/{name}")
            [image] = client.list("name=import")
            results.check(f"{name} is imported and unpacked", status == "active" and image["os_hash_value"] == body.sha512, why)
            client.delete(image["id"])


@contextlib.contextmanager
def main_job(results, folder, prefix, *launcher):
    """Runs the programs below @prefix through @launcher, and yields their cluster for further checks."""
    lib.BIN = os.environ["TESSERA_BIN"] = f"{folder}/bin"
    os.mkdir(lib.BIN)
    for program in PROGRAMS:
        script = pathlib.Path(lib.BIN, os.path.basename(program))
        script.write_text(f'#!/bin/sh\nexec {shlex.join([*launcher, f"{prefix}/{program}"])} "$@"\n', encoding="utf-8")
        script.chmod(0o755)
    body = lib.Body("portable", 5 * lib.MIB)
    pathlib.Path(folder, "disk.raw").write_bytes(bytes(body))
    with web_server(folder) as (port, authority):
        settings = {"import_ports": port, "import_addresses_allowed": "127.0.0.1/32", "import_ca_file": authority, "import_decompress": "yes"}
        with lib.Cluster(settings=settings) as cluster:
            round_trip(results, cluster, folder, f"{lib.BIN}/tessera")
            imports(results, cluster, folder, port, body)
            failover(results, cluster, folder, body)
            yield cluster
            cluster.stop(*cluster.names())


def preload(folder, compiler):
    os.environ["TESSERA_LAUNCHER"] = f"{folder}/bin/tesserad"
    run(compiler, "-shared", "-fPIC", "-D_GNU_SOURCE", f"{lib.ROOT}/tests/scenario/lib/programs/launched.c", "-o", f"{folder}/launched.so")
    return f"{folder}/launched.so"


def floors_refuse(results, folder):
    source = pathlib.Path(folder, "new.c")
    source.write_text("int arc4random(), curl_url_strerror(), BZ2_bzlibVersion();\n"
                      "int main(void) { return arc4random() + curl_url_strerror() + BZ2_bzlibVersion(); }\n", encoding="utf-8")
    for path, faults in (("/usr/lib", ("arc4random needs glibc 2.36", "libbz2.so.1.0", "@CURL_OPENSSL_4")),
                         (f"{lib.ROOT}/build/package-amd64/curl_names", ("curl_url_strerror needs libcurl 7.8",))):
        run("gcc", str(source), "-o", f"{folder}/new", "-L", path, "-lcurl", "-lbz2")
        done = run(f"{lib.ROOT}/tools/check_floors", f"{folder}/new", check=False)
        for fault in faults:
            results.check(f"check_floors finds: {fault}", done.returncode == 1 and fault in done.stdout)


def curl_options(pattern):
    """Options are numbers in a program, so its symbols do not show them."""
    return {name for path in glob.glob(pattern, recursive=True)
            for name in re.findall(r"\bCURL(?:OPT|INFO|U|UPART)_\w+", pathlib.Path(path).read_text(encoding="utf-8"))}


def amd64(results, folder):
    prefix = packaged(results, folder)
    floors_refuse(results, folder)
    old, curl = conda("libraries", OLD_LIBRARIES), conda("curl", OLDEST_CURL)
    results.equal("libcurl 7.76 knows each option that has no fallback",
                  curl_options(f"{lib.ROOT}/src/**/*.c") - curl_options(f"{curl}/include/curl/*.h"), OPTIONS_WITH_FALLBACK)
    glibc = f"{old}/x86_64-conda-linux-gnu/sysroot/lib64"
    loader = (f"{glibc}/ld-linux-x86-64.so.2", "--preload", preload(folder, "gcc"), "--library-path")
    with main_job(results, folder, prefix, *loader, f"{glibc}:{old}/lib") as cluster:
        maps = pathlib.Path(f"/proc/{cluster.hosts()[0]['pid']}/maps").read_text(encoding="utf-8")
        loaded = set(re.findall(r"(/.*)/lib(c|ssl|crypto|curl|archive)\.so", maps))
        results.equal("a host has loaded the old libraries", loaded, {(os.path.realpath(glibc if name == "c" else f"{old}/lib"), name)
                                                                      for name in ("c", "ssl", "crypto", "curl", "archive")})
        results.note("the command with libcurl 7.76.1")
        round_trip(results, cluster, folder, *loader, f"{glibc}:{curl}/lib:{old}/lib", f"{prefix}/bin/tessera")


def arm64(results, folder):
    with main_job(results, folder, packaged(results, folder, "--arm64"), "qemu-aarch64", "-L", f"{lib.ROOT}/build/sysroot-arm64",
                  "-E", "LD_PRELOAD=" + preload(folder, "aarch64-linux-gnu-gcc")):
        pass


def from_source(results, folder):
    clone = f"{folder}/clone"
    run("git", "clone", "-q", f"file://{lib.ROOT}", clone)
    run(f"{clone}/tools/install-deps")
    for words in (["-B", "build/install", "-DCMAKE_BUILD_TYPE=Release", f"-DCMAKE_INSTALL_PREFIX={folder}/prefix", "-DBUILD_TESTING=OFF"],
                  ["--build", "build/install", "--parallel", str(os.cpu_count())], ["--install", "build/install"]):
        run("cmake", *words, cwd=clone)
    run("rm", "-rf", clone)
    with main_job(results, folder, f"{folder}/prefix"):
        pass


def lacking(part):
    """What this machine lacks for a part, and tools/install-deps cannot provide."""
    if part != "source" and platform.freedesktop_os_release().get("VERSION_ID") != "12":
        return "Debian 12"
    return "micromamba" if part == "amd64" and not shutil.which("micromamba") else None


def main():
    require_history()
    results = lib.Results("portable")
    parts = {"amd64": amd64, "arm64": arm64, "source": from_source}
    for name in os.environ.get("PARTS", " ".join(parts)).split():
        lacks = lacking(name)
        if lacks and "PARTS" not in os.environ:
            results.skip(f"{name} needs {lacks}")
            continue
        results.note(name)
        with tempfile.TemporaryDirectory() as folder:
            try:
                parts[name](results, folder)
            except (lib.ClusterFailure, subprocess.SubprocessError, OSError, KeyError) as error:
                results.check(f"{name}: no exception", False, repr(error))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
