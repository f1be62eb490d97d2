# The packages tessera-client, -server and -hypervisor: their files (.deb, .rpm) on this machine, or their names where the
# hosts have a repository with them. Each host takes the files of its own kind. The role does not fetch package lists:
# run `apt-get update` or `dnf makecache` on the hosts before an upgrade.
tessera_packages: [tessera-client, tessera-server, tessera-hypervisor]
# apt, dnf, or auto for the one of the host's distribution.
tessera_package_manager: auto
# Settings of tesserad by name (man tesserad.conf), for all hosts, and for one host, such as its zone.
tessera_settings: {}
tessera_host_settings: {}
# Keys of volumes.conf, for all image hosts and for one host. Without these and the next, the role sets up no volumes.
tessera_volumes: {}
tessera_host_volumes: {}
# The account of the block storage service, as an entry of clouds.yaml. Empty: the hosts have it in /etc/openstack.
tessera_volume_cloud: {}
# What hosts with volumes need. Add the packages of your connector.
tessera_volume_packages: [xfsprogs]
# The directory of the nightly backup with image data. Set it for one host. Empty: the role sets up no backup.
tessera_backup_directory: ""
# How many backups are kept, and further options of the command, such as --with-secrets.
tessera_backup_keep: 14
tessera_backup_keep_daily: 0
tessera_backup_keep_weekly: 0
tessera_backup_keep_monthly: 0
tessera_backup_options: ""
# When the backup runs, as OnCalendar of systemd, and the interval that this gives.
tessera_backup_calendar: "03:00"
tessera_backup_every: 24h
tessera_backup_verify_calendar: "Sat 05:00"
tessera_backup_verify_every: 7d
# The cluster whose images this one mirrors, as an entry of clouds.yaml. Set it for one host. Empty: the role sets up no mirror.
tessera_mirror_source: {}
# The text of the source's CA certificate. Empty: the entry says whom to trust.
tessera_mirror_ca: ""
# The pause between two runs, such as 5min or 1h, and further options of the command, such as --tag golden.
tessera_mirror_every: 5min
tessera_mirror_options: ""
# The Ceph pool in which Nova and Cinder clone images, as FSID/POOL. It becomes the setting ceph_pool.
# Empty: the role sets up nothing for Ceph.
tessera_ceph_pool: ""
# The text of ceph.conf, and of the keyring of this Ceph user. Empty: the hosts have the file in /etc/ceph.
tessera_ceph_conf: ""
tessera_ceph_keyring: ""
tessera_ceph_user: tessera
# What brings the program rbd.
tessera_ceph_packages: [ceph-common]
# What a host is for: image or witness. site.yml gives the group tessera_caches the role cache.
tessera_role: image
# Password of user admin in a new cluster. Empty: one is made, and printed.
tessera_admin_password: ""
# How long to wait until the cluster can do without a host, until a host serves, and until the cluster is healthy, in
# seconds.
tessera_patience: 900
# Warnings of `tessera status` that are printed, but do not fail the run. These follow from the number of hosts or from
# the hardware or from single images, or they end by themselves. A cache in trouble fails only its own part of the run.
tessera_accepted_warnings: [EVEN_VOTERS, FEW_IMAGE_HOSTS, FEW_ZONES, ZONE_HAS_MAJORITY, ONE_REPLICA, REPLICAS_LOW,
                            FSYNC_SLOW, HOST_SLOW, DISK_NEARFULL, LEADER_FLAPPING, CERT_EXPIRES, NEW_GENERATION, CACHE_TROUBLE,
                            RUN_FAILED, RUN_OVERDUE, IMAGES_UNPROTECTED, OWNERS_UNPAIRED,
                            CEPH_COPY_FAILED, CEPH_ONLY_COPY, CEPH_SNAPSHOT_MISSING, CEPH_STRAYS]
