"""Runs `tessera migrate glance` between two clouds."""
import json
import os
import subprocess

import lib


def clouds(directory, **entries):
    """A clouds.yaml (JSON is YAML) with these clouds: name=variables of an RC file."""
    path = os.path.join(directory, "clouds.yaml")
    found = {name: {"auth": {"auth_url": v["OS_AUTH_URL"], "username": v["OS_USERNAME"], "password": v["OS_PASSWORD"],
                             "project_name": v["OS_PROJECT_NAME"], "user_domain_name": "Default", "project_domain_name": "Default"},
                    **({"image_endpoint_override": v["IMAGES"]} if "IMAGES" in v else {}),
                    "region_name": "RegionOne", "cacert": v.get("OS_CACERT")} for name, v in entries.items()}
    with open(path, "w", encoding="utf-8") as f:
        json.dump({"clouds": found}, f, indent=1)
    return path


def migrate(cluster, config, *words, cloud="old", timeout=120):
    """(exit code, standard output, standard error) of a run on a host of `cluster`."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith("OS_")}
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(cluster.names()[0])["admin_socket"], "migrate",
                           "glance", "--from", cloud, *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True, timeout=timeout, check=False, env={**environment, "OS_CLIENT_CONFIG_FILE": config})
    return done.returncode, done.stdout, done.stderr
