"""tesserad --check-config says what is wrong with the settings and the files that they name, and starts nothing."""
import os
import subprocess
import sys
import tempfile

import lib

GOOD = "data_dir = {dir}/data   # not made by a check\nregion = \"Region Two\"\n"
BAD = [
    ("replicas = many\n", "line 3: replicas: \"many\""),
    ("colour = red\n", "line 3: colour: no such setting"),
    ("policy_file = {dir}/missing.yaml\n", "missing.yaml"),
    ("policy_file = {dir}/rules.yaml\n", "rules.yaml: line 1: delete_image: "),
    ("api_cert_file = {dir}/missing.pem\napi_key_file = {dir}/missing.pem\n", "missing.pem"),
    ("identity = keystone\nkeystone_url = https://127.0.0.1:1\nkeystone_username = t\nkeystone_password_file = {dir}/empty\n",
     "keystone_password_file: {dir}/empty: its first line is empty"),
    ("identity = keystone\nkeystone_url = https://127.0.0.1:1\nkeystone_username = t\nkeystone_password_file = {dir}/open\n",
     "{dir}/open holds a secret and is open to everybody"),
    ("identity = keystone\nkeystone_url = https://127.0.0.1:1\nkeystone_application_credential_id = t\n"
     "keystone_application_credential_secret_file = {dir}/open\n", "chmod o-rwx {dir}/open"),
    ("identity = keystone\nkeystone_url = https://127.0.0.1:1/?v3\nkeystone_username = t\nkeystone_password_file = {dir}/closed\n", "keystone_url"),
]


def check(folder, text, encoding="utf-8"):
    path = os.path.join(folder, "tesserad.conf")
    with open(path, "w", encoding=encoding) as f:
        f.write(text.replace("{dir}", folder))
    done = subprocess.run([os.path.join(lib.BIN, "tesserad"), "--check-config", path], capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def main():
    results = lib.Results("check_config")
    with tempfile.TemporaryDirectory() as folder:
        with open(os.path.join(folder, "rules.yaml"), "w", encoding="utf-8") as f:
            f.write("delete_image: role:admin or\n")
        with open(os.path.join(folder, "empty"), "w", encoding="utf-8"):
            pass
        for name, mode in (("open", 0o644), ("closed", 0o640)):
            with open(os.path.join(folder, name), "w", encoding="utf-8") as f:
                f.write("secret\n")
                os.fchmod(f.fileno(), mode)
        results.equal("a secret that only its group can read", check(folder, GOOD + "identity = keystone\nkeystone_url = https://127.0.0.1:1\n"
                                                                     "keystone_username = t\nkeystone_password_file = {dir}/closed\n")[0], 0)
        results.equal("good settings", check(folder, GOOD)[0], 0)
        results.equal("good settings with a byte-order mark", check(folder, GOOD, "utf-8-sig")[0], 0)
        code, said = check(folder, GOOD, "utf-16")
        results.check("UTF-16 is refused with what to do", code == 78 and "save the file as UTF-8" in said, said)
        for text, reason in BAD:
            code, said = check(folder, GOOD + text)
            results.check(reason, code == 78 and reason.replace("{dir}", folder) in said, f"{code}: {said}")
        code, said = check(folder, "data_dir = \u201c{dir}/data\u201d\n")
        results.check("quotes of a word processor are no part of a path", code == 0 and "warning" not in said, said)
        code, said = check(folder, "data_dir = \u201c{dir}/data\n")
        results.check("a warning names one that is not closed", code == 0 and "data_dir: warning: \u201c" in said, said)
        results.check("good paths are not", "warning" not in check(folder, GOOD)[1])
        for expression, warns in (("_secret$", True), (".*(_secret$)", False)):
            with open(os.path.join(folder, "protected.conf"), "w", encoding="utf-8") as f:
                f.write(f"[{expression}]\n" + "".join(f"{act} = admin\n" for act in ("create", "read", "update", "delete")))
            code, said = check(folder, GOOD + "property_protection_file = {dir}/protected.conf\n")
            results.check(f"[{expression}] is accepted {'with' if warns else 'without'} a warning that it is found anywhere in a name",
                          code == 0 and ("write [^(_secret$)]" in said) == warns and ("Glance" in said) == warns, said)
        for setting in ("policy_file", "property_protection_file"):
            with open(os.path.join(folder, "wide"), "w", encoding="utf-16-le") as f:
                f.write("# without a byte-order mark\n")
            code, said = check(folder, GOOD + setting + " = {dir}/wide\n")
            results.check(f"a {setting} in UTF-16 is not taken for an empty one", code == 78 and "as text in UTF-8" in said, said)
        results.check("nothing is made", not os.path.exists(os.path.join(folder, "data")))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
