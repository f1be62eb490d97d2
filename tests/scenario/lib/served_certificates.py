"""Reloads a host's certificate, and reads the one that it serves."""
import os
import signal
import ssl

import lib


def reload(cluster, name, **settings):
    """New settings, taken over or not."""
    host = cluster.host(name)
    with open(host["config_file"], encoding="utf-8") as f:
        lines = [line for line in f if line.split(" =")[0] not in settings]
    with open(host["config_file"], "w", encoding="utf-8") as f:
        f.writelines(lines + [f"{key} = {value}\n" for key, value in settings.items() if value is not None])
    os.kill(host["pid"], signal.SIGHUP)


def served(cluster, name, authority):
    return content(int(cluster.host(name)["api_url"].rsplit(":", 1)[1]), authority)


def content(port, authority):
    """Whether a client that trusts `authority` (a file) is content with what is shown at that port."""
    try:
        with lib.socket.create_connection(("127.0.0.1", port), 10) as plain, lib.trusting(authority).wrap_socket(
                plain, server_hostname="localhost"):
            return True
    except ssl.SSLError:
        return False
