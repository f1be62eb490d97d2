/* The warnings of a status. The status, the web UI and docs/reference/warnings.md use this table.
 *
 * To add a warning, write a row here, and call warning_add where the cause is found. If it explains
 * other warnings or follows from some, say so in src/model/warning_rules.c. Then run
 * `tools/warning-codes`, which updates the docs. Add a scenario that produces the real cause and
 * checks that no other warning is shown (tests/scenario/lib/blame.py). A code never changes its
 * name, because programs look for it. An ERROR means that requests fail or data is lost now. After
 * a WARNING the service still works, and the remedy says what to do before more goes wrong. */
#ifndef TESSERA_MODEL_WARNING_CODES_H
#define TESSERA_MODEL_WARNING_CODES_H

/* X(code, severity, what it means, what to do, title, command)
 * The last two are for its card in the web UI, where %s in the title becomes the host's name. A
 * card without a command needs a button in ui/cards.js. */
#define WARNING_CODES(X)                                                                           \
    X(HOST_DOWN, WARNING, "A host does not report to the leader.",                                 \
      "Start the host. If it runs, check the network to the other hosts. Remove it when it "       \
      "is gone for good.",                                                                         \
      "Start %s", "systemctl start tesserad")                                                      \
    X(WITNESS_DOWN, WARNING, "A witness does not report to the leader.",                           \
      "Start the witness. If it runs, check the network to the hosts. Remove it when it is "       \
      "gone for good.",                                                                            \
      "Start %s", "systemctl start tesserad")                                                      \
    X(HOST_TOO_OLD, WARNING,                                                                       \
      "A host runs a version before 2.1.0, which may not run beside this one. It gets neither "    \
      "new images nor the virtual IP.",                                                            \
      "Install this version on that host, and restart it.", "Upgrade %s", "tessera host list")     \
    X(STARTING, WARNING,                                                                           \
      "This host has just started and has not heard from a leader yet. After six `election_ms` "   \
      "this becomes NO_QUORUM.",                                                                   \
      "Wait.", "Wait for the other hosts", "tessera doctor")                                       \
    X(NO_QUORUM, ERROR,                                                                            \
      "This host cannot reach a majority of the voters, so changes are refused. On one of two"     \
      " hosts, the remedy names the takeover that is possible.",                                   \
      "Start hosts until a majority is up, and check the network between them. If most "           \
      "voters are lost for good, see docs/recovery.md.",                                           \
      "Restore the quorum", "systemctl start tesserad")                                            \
    X(NO_ROOM, ERROR,                                                                              \
      "So many hosts have full disks that the others cannot form a quorum. Changes are refused, "  \
      "and reads still work. DISK_FULL names the hosts.",                                          \
      "Delete other files on these hosts, or enlarge their disks, because no image can be "        \
      "deleted now. They then resume automatically.",                                              \
      "Free space on most hosts", "df -h /var/lib/tessera")                                        \
    X(QUORUM_AT_RISK, WARNING, "If one more voter fails, the cluster loses quorum.",               \
      "Start the host that is down.", "Bring back the host that is down",                          \
      "systemctl start tesserad")                                                                  \
    X(EVEN_VOTERS, WARNING, "Four hosts vote, or two without fencing.",                            \
      "Add a host or a witness. Two hosts can instead take over automatically with a "             \
      "`fence_hook`: see docs/two-hosts.md.",                                                      \
      "Add a host or a witness, or set up fencing", "")                                            \
    X(ZONE_HAS_MAJORITY, WARNING,                                                                  \
      "The hosts are in several zones, but one zone has so many votes that changes are refused "   \
      "if it fails. The leader spreads the votes over the zones automatically, where there are "   \
      "enough hosts.",                                                                             \
      "Add a host or a witness in a third zone, or bring back the one that is there.",             \
      "Add a host or a witness in another zone", "")                                               \
    X(FSYNC_SLOW, WARNING,                                                                         \
      "A host needs 250 ms or more to write to its log. If it leads, it hands leadership "         \
      "over to a host with a faster disk, provided that the other voters are a majority.",         \
      "Check that host's disk.", "Check the disk of %s", "journalctl -k --since -1h")              \
    X(HOST_SLOW, WARNING,                                                                          \
      "A host reports, but has not applied what was committed three seconds ago.",                 \
      "Check that host's disk, network and load.", "Find out what slows %s down",                  \
      "tessera doctor")                                                                            \
    X(CLOCK_SKEW, WARNING,                                                                         \
      "A host's clock differs from the cluster's time by more than two seconds. The host uses"     \
      " the cluster's time instead. The order of changes, leases and time-outs do not depend "     \
      "on clocks.",                                                                                \
      "Set that host's clock.", "Set the clock of %s", "timedatectl set-ntp true")                 \
    X(SETTINGS_DIFFER, WARNING,                                                                    \
      "A host and the leader have different values for settings that should be the same on "       \
      "all hosts (`replicas`, `raw_strict`, quotas, ...), and so behave differently.",             \
      "Store one value for the cluster, or give all files the same value and reload them.",        \
      "Give %s the same settings as the others", "systemctl reload tesserad")                      \
    X(SETTING_NOT_USED, WARNING,                                                                   \
      "A host does not use a value that the cluster stores. The text says why.",                   \
      "Restart the host if the text asks for that. Otherwise correct its file and reload it, or "  \
      "change the cluster's value.",                                                               \
      "Let %s use the settings of the cluster", "tessera config list")                             \
    X(TIMEOUT_TOO_SHORT, WARNING,                                                                  \
      "`suspect_ms` or `down_ms` is no longer than the half second between two reports of a "      \
      "host. Healthy hosts then seem to be silent.",                                               \
      "Set `down_ms` and `suspect_ms` to a second or more, or go back to their defaults.",         \
      "Give the hosts more time to report", "tessera config list")                                 \
    X(SETTINGS_HELD, WARNING,                                                                      \
      "A restore holds back the settings that act outside the cluster: its addresses, the "        \
      "webhook and the Ceph pool.",                                                                \
      "When the old cluster no longer runs, run `tessera config confirm`.",                        \
      "Confirm the settings that the restore held back", "tessera config confirm")                 \
    X(LEADER_FLAPPING, WARNING,                                                                    \
      "The leader changed more than three times within ten minutes, as seen by the host that "     \
      "answers. Changes do not count if the leader was stopped or restarted, was in "              \
      "maintenance, or is a witness.",                                                             \
      "Look for an overloaded host or a lossy network.",                                           \
      "Look for an overloaded host or a lossy network",                                            \
      "tessera event list --about cluster --since 1h")                                             \
    X(API_UNREACHABLE, WARNING,                                                                    \
      "Most other hosts cannot connect to a host's API, although that host still reports. "        \
      "Its `/health/ready` fails, and the admin endpoint moves away. With the reason "             \
      "`holder`, nothing shows which of two hosts is at fault, and nothing moves.",                \
      "Check that host's network to its clients.", "Check the network of %s", "tessera doctor")    \
    X(PORT_BLOCKED, WARNING,                                                                       \
      "A host is running, but other hosts cannot connect to one of its internal ports. The text "  \
      "names the hosts and the address. With the reason `deaf`, that host and the leader do not "  \
      "hear each other at the consensus port, so nothing counts on its vote.",                     \
      "Open that port in the firewalls between the hosts. If the settings of a host have a "       \
      "new address or port, put the old one back, and change one host at a time.",                 \
      "Open the port of %s in the firewall", "tessera doctor")                                     \
    X(LINK_FAILS, WARNING,                                                                         \
      "Other hosts can connect to a host, but the data that they send gets no answer. If only "    \
      "large packets are lost, the text names their size.",                                        \
      "If the text names a packet size, give the hosts and all switch ports between them the "     \
      "same MTU. Otherwise check the network between them, and that host's load.",                 \
      "Check the network and the MTU of %s", "tessera doctor")                                     \
    X(VIRTUAL_IP_FAILS, WARNING,                                                                   \
      "A host cannot take the virtual IP, or another machine has it. The text says why. The "      \
      "admin endpoint moves to a host that can take it, if there is one.",                         \
      "Do what the text says; docs/endpoint.md explains each cause.",                              \
      "Let %s take the virtual IP", "ip address show")                                             \
    X(ENDPOINT_HOOK_FAILS, WARNING,                                                                \
      "The program in `endpoint_hook` failed on a host. It is retried every ten seconds.",         \
      "Fix the program. The text includes its last message.", "Correct the endpoint_hook of %s",   \
      "journalctl -u tesserad --since -1h")                                                        \
    X(CERT_EXPIRES, WARNING,                                                                       \
      "A certificate has expired or is due for renewal: a host's own, one that a setting "         \
      "names, the installed one, or that of the cluster's authority. The text says which.",        \
      "Install a new certificate, or put it into the file that the text names. A host renews its " \
      "own certificate automatically; if that fails, its log says why, and `tessera cert renew "   \
      "HOST` tries again. To replace the authority, run `tessera cert rotate-ca`, give clients "   \
      "the new `certs/ca.pem`, and run `tessera cert rotate-ca --finish`.",                        \
      "Renew a certificate in time", "systemctl reload tesserad")                                  \
    X(CERT_INVALID, WARNING,                                                                       \
      "Clients refuse a certificate although it has not expired: one that a setting names, "       \
      "the installed one, or that of the cluster's authority. The text says why.",                 \
      "Replace the certificate as the text says, then reload the settings.",                       \
      "Replace the certificate of %s", "systemctl reload tesserad")                                \
    X(CERT_MISSING, WARNING,                                                                       \
      "A host lacks the certificate that clients expect, so they will fail when it gets the "      \
      "virtual IP or their requests.",                                                             \
      "Give all hosts one certificate with `tessera cert install CHAIN KEY`. A host's own "        \
      "`api_cert_file` overrides it, so correct or remove that.",                                  \
      "Give %s the certificate for clients", "tessera cert install CHAIN KEY")                     \
    X(CERT_REFUSED, ERROR,                                                                         \
      "A host and all others that it reaches refuse each other's certificates. The authority "     \
      "was replaced, and the host came back with an older disk.",                                  \
      "On the host with the older disk, run `tessera host reset`, which keeps its images. Create " \
      "a token on another host with `tessera cluster token create`, and join the host again "      \
      "under its old name with `tessera cluster join TOKEN`.",                                     \
      "Let %s join again", "")                                                                     \
    X(CLOCK_WRONG, WARNING,                                                                        \
      "A host's clock shows a time before its version was built, or is off by more than a "        \
      "day. The host uses the cluster's time instead. Unless most clocks agree, nothing is "       \
      "erased by the date alone.",                                                                 \
      "Set that host's clock, and use a time service.", "Set the clock of %s",                     \
      "timedatectl set-ntp true")                                                                  \
    X(RELOAD_REFUSED, WARNING,                                                                     \
      "A host refused its settings file at the last reload, and still uses the old settings. "     \
      "The text says why.",                                                                        \
      "Correct the settings file, then reload the settings again. If the text says that a "        \
      "setting needs a restart, restart the host.",                                                \
      "Correct the settings of %s", "tesserad --check-config")                                     \
    X(LOG_FILE_FAILS, WARNING,                                                                     \
      "A host cannot write its `log_file`. Until it can, its messages go to the journal or "       \
      "to standard error.",                                                                        \
      "Free up space on that disk, or correct the file's owner. The text says why it fails.",      \
      "Make the log file of %s writable", "df -h /var/log/tessera")                                \
    X(METRICS_PORT_FAILS, WARNING,                                                                 \
      "A host cannot listen at its `host_metrics_listen`. It serves its clients, and tries again " \
      "every few seconds.",                                                                        \
      "Free that port, or set another address and restart the host.",                              \
      "Free the metrics port of %s", "ss -ltnp")                                                   \
    X(ADDRESS_LOST, WARNING,                                                                       \
      "A host's machine no longer has the address under which the cluster knows it.",              \
      "Give the machine that address again. Or correct any address in the host's settings, and "   \
      "restart it. If most hosts have new addresses, see docs/network.md.",                        \
      "Correct the address of %s", "ip address")                                                   \
    X(HOST_NAME_REFUSED, WARNING,                                                                  \
      "`host_name` was changed on a host, and the cluster refuses the new name.",                  \
      "Set another `host_name`, and restart the host.", "Set another host_name on %s",             \
      "systemctl restart tesserad")                                                                \
    X(JOIN_UNHEARD, ERROR,                                                                         \
      "The host that answers has joined, but no other host has reached it since.",                 \
      "Correct `advertise_address` or the firewall, and restart the host.",                        \
      "Let the other hosts reach the new one", "tessera doctor")                                   \
    X(HOST_TWICE, WARNING,                                                                         \
      "A second process ran with a host's identity within the last minute, or a host came "        \
      "back with an older state of its disk.",                                                     \
      "If that host's disk was restored from a snapshot or a copy, it rebuilds itself when the "   \
      "others have a quorum. Otherwise find the copy of its `data_dir`, and stop the host that "   \
      "runs on it. That machine can join with another `host_name` after a reset. If the refused "  \
      "machine is the right one, stop the other one, remove `damage.json` from the refused one's " \
      "`data_dir`, and restart it.",                                                               \
      "Stop the copy of %s", "systemctl stop tesserad")                                            \
    X(HOST_REMOVED, ERROR,                                                                         \
      "This host was removed, or its disk belongs to an earlier installation of the host.",        \
      "On this host, run `tessera host reset`, which keeps its images. Create a token on another " \
      "host with `tessera cluster token create`, and join this one again with `tessera cluster "   \
      "join TOKEN`.",                                                                              \
      "Let the host join again", "")                                                               \
    X(ONE_VOTER, WARNING,                                                                          \
      "One of two hosts has handed its vote to the other one for a stop, maintenance or a full "   \
      "disk. If the other one fails now, the first one cannot take over without losing changes.",  \
      "Start the host, end its maintenance, or free up space on it. It gets its vote back "        \
      "automatically.",                                                                            \
      "Let the other host vote again", "tessera host list")                                        \
    X(FENCE_FAILED, ERROR,                                                                         \
      "The other of two hosts is silent, and `fence_hook` has not confirmed that it is off. "      \
      "Changes are refused, and the hook is tried again.",                                         \
      "Make sure that the other host is off, and run `tessera cluster takeover`. Then check "      \
      "the hook with `tessera doctor`.",                                                           \
      "Switch the other host off, and take over", "tessera cluster takeover")                      \
    X(NEW_GENERATION, WARNING,                                                                     \
      "The cluster was restored from a backup, recovered with `tesserad --recover` or taken "      \
      "over by one of two hosts, and the hosts that the text names have not joined it since.",     \
      "After a takeover or a recovery, start these hosts one at a time, while they can reach "     \
      "this cluster, and they rejoin automatically. After a restore they would serve as a second " \
      "cluster, so run `tessera host reset` on each before you start it, which keeps its images, " \
      "and then `tessera cluster join TOKEN`. Remove hosts that are gone for good.",               \
      "Let the other hosts join again", "")                                                        \
    X(GENERATION_SPLIT, ERROR,                                                                     \
      "After a restore, a recovery, a takeover or a rollback, hosts run as two separate "          \
      "clusters. Neither follows the other, and clients get different answers from them.",         \
      "Clients may reach both sides, and each may have images that the other lacks. "              \
      "Decide which cluster to keep, and first copy the images that only the other one lists: "    \
      "see docs/restore.md. On each host of the other one, run `tessera host reset`, which "       \
      "keeps only the data of its images, and then `tessera cluster join TOKEN`.",                 \
      "Decide which of the two clusters to keep", "tessera doctor")                                \
    X(DRILL, WARNING, "The cluster was restored with `tessera restore FILE --drill`.",             \
      "When the drill is over, run `tessera host reset` on its hosts.",                            \
      "Reset these hosts when the drill is over", "tessera host reset")                            \
    X(NO_HOST_IN_SERVICE, WARNING,                                                                 \
      "Every running image host is in maintenance. None of them passes `/health/ready`, so a "     \
      "load balancer has nowhere to send clients.",                                                \
      "Run `tessera host maintenance HOST off` for at least one of them.",                         \
      "End the maintenance of a host", "tessera host list")                                        \
    X(MAINTENANCE_LONG, WARNING,                                                                   \
      "A host has been in maintenance for four times `repair_after_ms` (an hour) or longer. "      \
      "During that time no other host replaces its replicas.",                                     \
      "End it with `tessera host maintenance HOST off`. If the host stays away, remove it.",       \
      "End the maintenance of %s", "")                                                             \
    X(REPLICAS_LOW, WARNING,                                                                       \
      "Images have too few replicas. Either a host has yet to fetch them, or no host can make "    \
      "them, and the text names the first images and the cause. A rebalance or a drain counts "    \
      "only if a host has no room for it.",                                                        \
      "If a host is fetching replicas, wait, and read its log if the number does not fall. "       \
      "Otherwise free up space, or bring back the hosts that the text names. `tessera replica "    \
      "list --missing` lists the images.",                                                         \
      "Let the images get their replicas", "tessera replica list --missing")                       \
    X(FEW_ZONES, WARNING,                                                                          \
      "The replicas of some images are in fewer zones than they could be. The leader moves them "  \
      "automatically as soon as a host in another zone can take them.",                            \
      "Bring back the hosts of the other zones, end their maintenance, or free up space on them. " \
      "`tessera replica list --missing` lists the images.",                                        \
      "Let another zone take replicas", "tessera replica list --missing")                          \
    X(IMAGES_UNAVAILABLE, ERROR,                                                                   \
      "The data of some images is, or may be, only on hosts that are down or on disks that "       \
      "cannot be read, so their downloads get 503. The text names the first images, hosts and "    \
      "disks.",                                                                                    \
      "Bring back the hosts or disks that the text names, or fill the data in from a backup: "     \
      "see docs/restore.md. It is not known to be lost, so keep the images. `tessera replica "     \
      "list --missing` lists them.",                                                               \
      "Bring back a host that has these images", "tessera replica list --missing")                 \
    X(DATA_LOST, ERROR,                                                                            \
      "Every host that may have an image's data can read its disks, and lacks a part of it. "      \
      "Downloads of the image fail. The text names the image, or some of them if there are many.", \
      "If a replaced host had the data and its disk has survived, mount that on the new host, "    \
      "and run `tessera disk adopt DIR` there. Any host can adopt the disk of a removed one. "     \
      "Or run `tessera backup fill DIRECTORY` with any backup that has data, even an older one. "  \
      "A mirror heals its copies in its next run. Otherwise upload the same data as a new image, " \
      "from its source, a mirror or the Ceph pool (docs/ceph.md); for a snapshot that shares "     \
      "blocks, see docs/snapshots.md. If no copy is left, download the rest of the image with "    \
      "--salvage before you delete and purge it.",                                                 \
      "Bring the data back from a backup or another copy", "tessera image verify --all --quick")   \
    X(FEW_IMAGE_HOSTS, WARNING,                                                                    \
      "There are fewer image hosts than `replicas` asks for. Drained hosts do not count. "         \
      "Two hosts with a witness or fencing get it only if you have set `replicas`.",               \
      "Add hosts. If this number of hosts is intended, say so with `tessera config set replicas "  \
      "N`, where N is that number.",                                                               \
      "Add a host", "")                                                                            \
    X(ONE_REPLICA, WARNING,                                                                        \
      "`replicas` was set to 1 for a cluster of one host, and more hosts have joined since.",      \
      "Run `tessera config set replicas 2`, or set a higher number.",                              \
      "Keep more than one replica of each image", "tessera config set replicas 2")                 \
    X(KEYSTONE_UNREACHABLE, WARNING,                                                               \
      "Keystone does not answer, refuses the service user, or its admin endpoint cannot be "       \
      "changed. The text says which.",                                                             \
      "Check Keystone and the `keystone_` settings: see docs/keystone.md. After a refusal, a "     \
      "host tries again at once when its password changes, or its settings are reloaded.",         \
      "Check Keystone", "tessera doctor")                                                          \
    X(KEYSTONE_OVERLOADED, WARNING,                                                                \
      "Keystone answers, but more new tokens arrive than it checks in time. Some requests with "   \
      "such tokens have got 503 in the last minute.",                                              \
      "Give Keystone more workers, or let clients reuse their tokens. If Keystone has capacity "   \
      "to spare, raise `keystone_threads`.",                                                       \
      "Relieve Keystone", "tessera doctor")                                                        \
    X(CATALOG_DIFFERS, WARNING,                                                                    \
      "Keystone's catalog no longer has the URLs that were last registered, so clients may use "   \
      "another image service. The text names the endpoints.",                                      \
      "Correct the deployment tool that wrote them, and register the service again. If the "       \
      "change is meant, undo the registration: see docs/keystone.md.",                             \
      "Correct Keystone's catalog", "openstack endpoint list --service image")                     \
    X(CATALOG_HOST_DOWN, WARNING,                                                                  \
      "Keystone's catalog names a host that is down or was removed, so clients that use the "      \
      "catalog fail.",                                                                             \
      "Start the host, or run `tessera keystone register` on one that is up, with the same "       \
      "options as before. A virtual IP avoids this: see docs/endpoint.md.",                        \
      "Take %s out of Keystone's catalog", "tessera keystone register")                            \
    X(WEBHOOK_FAILS, WARNING,                                                                      \
      "The receiver at `webhook_url` has accepted no message for a minute or longer. The text "    \
      "says why, and how many messages are queued. Messages older than `webhook_keep_ms` are "     \
      "dropped.",                                                                                  \
      "Correct the receiver, or the `webhook_` settings: see docs/webhooks.md.",                   \
      "Check the receiver of the webhook", "journalctl -u tesserad --since -1h")                   \
    X(TWO_HISTORIES, ERROR,                                                                        \
      "Hosts went back in time and formed a quorum. A host whose log contradicted theirs has "     \
      "rebuilt itself, and the changes that only it had are missing. The warning stays while its " \
      "former history is in `damaged/`.",                                                          \
      "Hosts went back in time, as after a restore of their VMs, so acknowledged changes may be "  \
      "missing. To return to this host's history, see docs/recovery.md. To stay with the "         \
      "cluster's, get the data of missing images back with `tessera orphans --recover`, and "      \
      "delete that folder.",                                                                       \
      "Decide whether to return to the history of %s", "tessera orphans")                          \
    X(LOG_DAMAGED, WARNING,                                                                        \
      "A host's log or vote is damaged or may be incomplete. The host does not vote, and rejoins " \
      "automatically. The warning stays for a minute afterwards.",                                 \
      "Check that host's disk.", "Check the disk of %s", "journalctl -k --since -1h")              \
    X(STATE_DAMAGED, WARNING,                                                                      \
      "A host's metadata store is damaged. The host answers 500 for damaged records, fails "       \
      "`/health/read`, and rebuilds the store. The warning stays for a minute afterwards.",        \
      "Check that host's disk and memory.", "Check the disk and the memory of %s",                 \
      "journalctl -k --since -1h")                                                                 \
    X(STATE_DIVERGED, WARNING,                                                                     \
      "A host's metadata differs from the leader's at the same index. If the host is in the "      \
      "minority, it rebuilds its store.",                                                          \
      "Check that host's memory, unless a host went back in time, which can lead to two leaders. " \
      "A host that rebuilds loses the changes that only it had. Without a majority that agrees, "  \
      "as with two hosts, nothing is discarded and this warning stays. Then choose the host "      \
      "whose "                                                                                     \
      "history you keep, recover it, and reset the others: see docs/recovery.md.",                 \
      "Check the memory of %s", "journalctl -k --since -1h")                                       \
    X(DISK_NEARFULL, WARNING,                                                                      \
      "Less than a tenth of a disk is free, or too few hosts have space for an upload of 1 GiB "   \
      "(on small disks, a tenth of the disk). The last 64 MiB are never used for image "           \
      "data. A disk without free inodes, or over a quota, is full.",                               \
      "Delete images or other files, or add disk space. During `delete_delay` a deleted image"     \
      " keeps its space: find it with `tessera image list --deleted`, and free it with "           \
      "`tessera image purge IMAGE`.",                                                              \
      "Make room", "df -h /var/lib/tessera")                                                       \
    X(DISK_FULL, WARNING,                                                                          \
      "A host has no room for its log or metadata (less than 16 MiB or 256 inodes free, or "       \
      "no further log segment) and accepts no changes. Or a metadata store uses 80 % of "          \
      "`metadata_map_bytes`, and new images are refused. The text says which.",                    \
      "Free up space on that host, or raise `metadata_map_bytes` on all hosts and restart them "   \
      "one by one.",                                                                               \
      "Free space on %s", "df -h /var/lib/tessera")                                                \
    X(DISK_GONE, WARNING,                                                                          \
      "A disk with image data is not mounted, or another disk is in its place. The host writes "   \
      "nothing there, and serves the data of other hosts. After `disk_refetch_ms` it fetches the " \
      "data to its other disks. If it has none, other hosts replace its replicas after "           \
      "`repair_after_ms`.",                                                                        \
      "Mount the right disk. The host then continues automatically. To replace one of "            \
      "several disks, run `tessera disk remove DIR` on that host, mount the new disk, and run "    \
      "`tessera disk add DIR`. For a host's only disk, see `tessera help docs/disks.md`.",         \
      "Mount the image disk of %s", "findmnt --verify")                                            \
    X(DISK_ERRORS, WARNING,                                                                        \
      "A disk with image data, or all of `data_dir`, is read-only, fails or hangs. The host "      \
      "stores nothing there, and its data is replaced as for DISK_GONE. Or the host may not use "  \
      "some files, or has too many open ones; then the warning has a remedy of its own.",          \
      "Read that host's kernel log, check the disk, and mount it writable. To replace one of "     \
      "several disks, run `tessera disk remove DIR` on that host, mount the new disk, and run "    \
      "`tessera disk add DIR`. For a host's only disk, see `tessera help docs/disks.md`.",         \
      "Check the disk of %s", "journalctl -k --since -1h")                                         \
    X(VOLUME_API_DOWN, WARNING,                                                                    \
      "A host cannot use the Block Storage API. Its attached volumes still work, but none is "     \
      "created or grown.",                                                                         \
      "Check the block storage service, and the account that `volumes.conf` names on that host.",  \
      "Check the block storage service", "tessera volume list")                                    \
    X(VOLUME_DELETED, WARNING,                                                                     \
      "The block storage service no longer has a volume of a host, so that disk is lost.",         \
      "Find out who deleted the volume, and retire it on that host.",                              \
      "Give up the deleted volume of %s", "tessera volume list")                                   \
    X(VOLUME_FAILED, WARNING,                                                                      \
      "A host cannot create, attach, mount or grow a volume. The text says why.",                  \
      "Fix the problem that the text names. The host tries again automatically.",                  \
      "Check the volumes of %s", "tessera volume list")                                            \
    X(CACHE_TROUBLE, WARNING,                                                                      \
      "A cache on a hypervisor reports trouble, so first boots there may be slow.",                \
      "Look at the list of caches, which says what is wrong with each.",                           \
      "Check the caches on the hypervisors", "tessera cache list")                                 \
    X(OWNERS_UNPAIRED, WARNING,                                                                    \
      "The owner of some migrated or mirrored images has no partner among the projects here.",     \
      "Find it with `tessera project pairs`. Create its partner if necessary, and run "            \
      "`tessera project pair THEIRS OURS`. If it needs none, run "                                 \
      "`tessera project unpair THEIRS`.",                                                          \
      "List the pairs of projects", "tessera project pairs")                                       \
    X(RUN_FAILED, WARNING, "The last run of a backup, or of a similar command, has failed.",       \
      "Correct the cause, and run that command again. If it is no longer wanted, run "             \
      "`tessera run forget ID` with the first word of the text.",                                  \
      "Correct the cause, and run the command again", "tessera status")                            \
    X(RUN_OVERDUE, WARNING,                                                                        \
      "A command under a timer, such as a backup, has not ended for one and a half intervals.",    \
      "Check its timer and its log on the machine that runs it. If it is no longer wanted, run "   \
      "`tessera run forget ID` with the first word of the text.",                                  \
      "Check the timer of the command", "systemctl list-timers")                                   \
    X(IMAGES_UNPROTECTED, WARNING,                                                                 \
      "A backup, the mirror or the Ceph pool has no current copy of some images.",                 \
      "Do what the text says, and run that command again. If it is no longer wanted, run "         \
      "`tessera run forget ID` with the first word of the text.",                                  \
      "Correct the cause, and run the command again", "tessera status")                            \
    X(CEPH_NOT_SYNCED, WARNING,                                                                    \
      "ceph_pool is set, but nothing fills the pool, so no image is cloned.",                      \
      "Start the unit tessera-ceph.service on every host.",                                        \
      "Start the unit that fills the Ceph pool", "systemctl enable --now tessera-ceph")            \
    X(CEPH_SNAPSHOT_MISSING, WARNING,                                                              \
      "A direct snapshot was never read back, and the Ceph pool no longer has it. It may have "    \
      "been all that was left of a shelved server.",                                               \
      "`tessera ceph list` says what became of it. Put it back, or delete the image.",             \
      "Find the snapshot that has left the Ceph pool", "tessera ceph list")                        \
    X(CEPH_ONLY_COPY, WARNING,                                                                     \
      "A direct snapshot could not be read back from Ceph, so it has no replicas and no backup. "  \
      "It may be all that is left of a shelved server.",                                           \
      "`tessera ceph list` shows the cause. Correct it, for example by raising the project's "     \
      "quota.",                                                                                    \
      "Find out why the snapshot was not read back from Ceph", "tessera ceph list")                \
    X(CEPH_COPY_FAILED, WARNING,                                                                   \
      "An image could not be copied into the Ceph pool, so servers and volumes get a full copy "   \
      "of it.",                                                                                    \
      "`tessera ceph list` shows the cause. The copy is tried again by itself.",                   \
      "Find out why the image is not in the Ceph pool", "tessera ceph list")                       \
    X(CEPH_NO_SERVICE_TOKEN, WARNING,                                                              \
      "Nova or Cinder sends no service token, so it copies images instead of cloning them, and "   \
      "Nova's snapshots fail.",                                                                    \
      "Set up [service_user] in nova.conf and cinder.conf: see docs/ceph.md. The warning ends "    \
      "an hour after the last such request.",                                                      \
      "Give Nova and Cinder their service tokens", "tessera doctor")                               \
    X(CEPH_STRAYS, WARNING,                                                                        \
      "The Ceph pool has RBD images that this cluster does not manage, as after a migration or a " \
      "restore. They are left alone.",                                                             \
      "`tessera ceph sync --adopt` takes over those that have an image's id and data, and names "  \
      "the others.",                                                                               \
      "Adopt the images that the Ceph pool already has", "tessera ceph sync --adopt")              \
    X(CHUNK_BAD, WARNING,                                                                          \
      "A host found damaged chunks, quarantined them, and fetched them again. The warning stays "  \
      "for a day after the last one.",                                                             \
      "Check that host's disk. If the damage recurs, retire the disk while it can be read: "       \
      "see docs/disks.md.",                                                                        \
      "Check the disk of %s", "journalctl -k --since -1h")

/* WARNING_HOST_DOWN is the text "HOST_DOWN", and so on, so that the compiler finds a misspelling.
 * Codes stay texts, because hosts of later releases report some that this one does not know. */
#define X(code, ...) extern const char WARNING_##code[];
WARNING_CODES(X)
#undef X

#endif
