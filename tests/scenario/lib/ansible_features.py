"""The variables with which the tests turn on each optional part of the Ansible role."""
SOURCE = """data_dir = /srv/source
admin_socket = /srv/source.sock
advertise_address = 127.0.0.1
api_listen = 127.0.0.1:8292
peer_listen = 127.0.0.1:8293
raft_listen = 127.0.0.1:8294
"""
BACKUP_VARIABLES = {"tessera_backup_directory": "/srv/my backups", "tessera_backup_keep": 2, "tessera_backup_every": "1h",
                    "tessera_backup_calendar": "*:07", "tessera_backup_options": "--with-secrets --quiet",
                    "tessera_backup_keep_daily": 1, "tessera_backup_keep_weekly": 1, "tessera_backup_keep_monthly": 1,
                    "tessera_backup_verify_calendar": "Sun 04:11", "tessera_backup_verify_every": "8d"}
MIRROR_PASSWORD = "a long password"


def ceph_variables(pool, conf, keyring):
    return {"tessera_ceph_pool": pool, "tessera_ceph_conf": conf, "tessera_ceph_keyring": keyring, "tessera_ceph_user": "library",
            "tessera_ceph_packages": ["ceph-common", "python3"]}


def mirror_variables(ca):
    return {"tessera_mirror_ca": ca, "tessera_mirror_options": "--tag golden --rate 10MiB", "tessera_mirror_every": "1h",
            "tessera_mirror_source": {"auth": {"auth_url": "https://127.0.0.1:8292/identity/v3", "username": "admin", "password": MIRROR_PASSWORD,
                                               "project_name": "admin", "user_domain_name": "Default", "project_domain_name": "Default"}}}


def volume_variables(cloud, package):
    """The role's variables for volumes. test_ansible_variables.py changes the others."""
    return {"tessera_volumes": {"type": "loop", "size": "2GiB"}, "tessera_host_volumes": {"size": "1GiB"},
            "tessera_volume_cloud": cloud, "tessera_volume_packages": ["xfsprogs", package]}
