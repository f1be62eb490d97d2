"""Certificates as operators have them: of an authority of their own, with intermediates, and with all that can be wrong."""
import os
import subprocess
import time

CONFIG = """
[ca]
default_ca = here
[here]
new_certs_dir = {folder}
database = {folder}/index
rand_serial = yes
unique_subject = no
default_md = sha256
policy = any
x509_extensions = {section}
[any]
commonName = supplied
[authority]
basicConstraints = critical,CA:TRUE
keyUsage = critical,keyCertSign,cRLSign
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
[host]
basicConstraints = critical,CA:FALSE
keyUsage = critical,digitalSignature
extendedKeyUsage = serverAuth
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
{names}
"""


def openssl(*words):
    subprocess.run(["openssl", *words], check=True, capture_output=True, timeout=60)


class Certificate:
    """One certificate with its key, signed by `issuer` (None: by itself); good from `start` to `end`, in days from now. It lacks the extension
    `without`."""

    def __init__(self, folder, name, issuer=None, start=-30, end=300, names=None, kind=("ec", "-pkeyopt", "ec_paramgen_curve:P-256"), without=None):
        os.makedirs(folder, exist_ok=True)
        path = os.path.join(folder, name)
        self.name, self.key, self.file = name, path + ".key", path + ".pem"
        section = "authority" if names is None else "host"
        with open(path + ".cnf", "w", encoding="utf-8") as f:
            text = CONFIG.format(folder=folder, section=section, names=f"subjectAltName = {','.join(names)}" if names else "")
            f.write("\n".join(f"{without} = none" if line.split(" ")[0] == without else line for line in text.splitlines()))
        with open(os.path.join(folder, "index"), "a", encoding="utf-8"):
            pass
        openssl("req", "-new", "-newkey", *kind, "-nodes", "-subj", f"/CN={name}", "-keyout", self.key, "-out", path + ".csr")
        signer = issuer or self
        dates = [time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400)) for days in (start, end)]
        openssl("ca", "-batch", "-notext", "-config", path + ".cnf", "-in", path + ".csr", "-out", self.file, "-keyfile", signer.key,
                *(["-cert", signer.file] if issuer else ["-selfsign"]), "-startdate", dates[0], "-enddate", dates[1])

    def text(self):
        with open(self.file, encoding="utf-8") as f:
            return f.read()


def chain(path, *certificates):
    """A file with these certificates in this order."""
    with open(path, "w", encoding="utf-8") as f:
        f.writelines(certificate.text() for certificate in certificates)
    return path
