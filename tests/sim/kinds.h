/* What the totals of the simulator count: the kinds of fault, the events of two hosts, and excuses.
 */
#ifndef TESSERA_TESTS_SIM_KINDS_H
#define TESSERA_TESTS_SIM_KINDS_H

#include <stdbool.h>

/* --- what goes wrong (X: name, weight) ------------------------------------------------------ */
#define SIM_FAULTS(X)                                                                   \
    X(kill, 12)         /* the process ends; the disk stays */                          \
    X(power_drop, 6)    /* nothing unsynced survives */                                 \
    X(power_keep, 4)    /* everything unsynced survives */                              \
    X(power_random, 8)  /* some of it does, torn */                                     \
    X(power_all, 4)     /* every host at once */                                        \
    X(crash_start, 6)   /* it crashes, and again while it starts */                     \
    X(pause, 8)         /* SIGSTOP and later SIGCONT */                                 \
    X(pause_all, 4)     /* of every host */                                             \
    X(pause_leader, 5)  /* until it is replaced; then it takes an upload */             \
    X(isolate, 8)       /* one host from all others */                                  \
    X(split, 5)         /* two halves */                                                \
    X(one_way, 6)       /* a hears b, b does not hear a */                              \
    X(one_port, 8)      /* a firewall drops one port of a host, in or out */            \
    X(firewall, 6)      /* it drops any of its ports, each in any direction */          \
    X(loss, 5)          /* messages and connections are lost */                         \
    X(slow_links, 5)    /* every message takes long */                                  \
    X(thin_links, 5)    /* image data gets little bandwidth */                          \
    X(large_loss, 5)    /* the links of one host lose only large messages */            \
    X(flap, 5)          /* connections break and come back, again and again */          \
    X(slow_disk, 5)     /* syncs of the log take long */                                \
    X(slow_syncs, 4)    /* each sync takes up to a second, on several hosts */          \
    X(frozen_disk, 5)   /* the disks of a host stand still, while its process runs */   \
    X(log_error, 6)     /* a call on the log's files fails */                           \
    X(log_full, 5)      /* no space for the log */                                      \
    X(blob_error, 5)    /* a call on the blobs' files fails */                          \
    X(blob_full, 5)     /* no space for blobs */                                        \
    X(blob_away, 5)     /* a disk of the blobs is unmounted for a while */              \
    X(disk_stuck, 5)    /* a disk takes no writes for a while */                        \
    X(disk_dead, 22)    /* one of several disks is lost for good */                     \
    X(disk_add, 5)      /* a host gets another disk */                                  \
    X(disk_drain, 9)    /* a disk is drained, removed and destroyed */                  \
    X(store_error, 5)   /* a call of the metadata store fails */                        \
    X(index_error, 5)   /* a call of the chunk index fails */                           \
    X(clock, 5)         /* the wall clock jumps */                                      \
    X(drift, 4)         /* the wall clock runs too fast or too slow */                  \
    X(wipe, 14)         /* the disks are new; the host joins again */                   \
    X(replace, 14)      /* a host is gone for good; another joins */                    \
    X(log_rot, 26)      /* bits of the log or the vote flip */                          \
    X(log_gone, 22)     /* files of the log vanish */                                   \
    X(log_lost, 26)     /* a write to the log or the vote never reaches the disk */     \
    X(log_astray, 26)   /* it reaches the wrong place */                                \
    X(blob_rot, 30)     /* bits of a chunk flip */                                      \
    X(blob_lost, 30)    /* a write of a chunk never reaches the disk */                 \
    X(shared_rot, 14)   /* a chunk is damaged on several hosts */                       \
    X(rot_trim, 10)     /* the same, and then its image shall have fewer replicas */    \
    X(wipe_surplus, 12) /* a host gets new disks while it has a surplus replica */      \
    X(slow_repair, 4)   /* repairs copy a few chunks a second */                        \
    X(comeback, 10)     /* a lost host returns with the only good copies */             \
    X(scrub, 4)         /* all hosts read what they store */                            \
    X(own_replicas, 5)  /* an image gets its own number of replicas */                  \
    X(may_stop, 5)      /* an operator asks whether a host may be switched off */       \
    X(retire, 11)       /* a host is stopped and removed, unless the cluster refuses */ \
    X(demote, 30)       /* a voter becomes standby; the planner undoes it */            \
    X(transfer, 9)      /* leadership is handed over */                                 \
    X(handover_cut, 6)  /* and who had it is cut off in that moment */                  \
    X(topple, 6)        /* who leads is cut off or dies soon, again and again */        \
    X(endpoint_move, 9) /* the admin endpoint is moved by hand */                       \
    X(drain, 8)         /* a host is emptied, or that is called off */                  \
    X(rest, 6)          /* a host is in maintenance for a while */                      \
    X(packing, 6)       /* compress_images is turned on or off */                       \
    X(fewer, 6)         /* the cluster wants another number of replicas for a while */  \
    SIM_BLIND_SPOTS(X)

/* These happen only in runs with blind spots. */
#define SIM_BLIND_SPOTS(X)                                                                        \
    X(late_disk, 10)    /* a disk is away for long, also when its host starts */                  \
    X(moved_disk, 8)    /* a host dies, and others adopt its disks */                             \
    X(old_host, 8)      /* a host is rolled back with all its disks */                            \
    X(old_disk, 10)     /* one disk is rolled back */                                             \
    X(old_data_dir, 12) /* data_dir is rolled back without the other disks, or loses its index */ \
    X(old_cluster, 16)  /* the logs of all hosts are rolled back */                               \
    X(bad_manifest, 12) /* a manifest is damaged, or all copies of a chunk */                     \
    X(read_burst, 6)    /* reads fail for some seconds */                                         \
    X(advice, 14)       /* a disk or host is given up if the cluster allows it */                 \
    X(orphans, 8)       /* orphans are listed and removed */

enum sim_fault {
#define X(name, weight) FAULT_##name,
    SIM_FAULTS(X)
#undef X
        FAULT_COUNT
};
extern const char *const sim_fault_names[FAULT_COUNT];

/* A set of kinds, with one bit for each. */
__extension__ typedef unsigned __int128 fault_set;
_Static_assert(FAULT_COUNT <= 128, "a fault_set has a bit for each kind");
#define KIND(name) ((fault_set)1 << FAULT_##name)

static inline bool fault_is_blind_spot(unsigned fault)
{
    return fault >= FAULT_late_disk;
}

/* The fault that lasts at the end of a run (X: name, weight). */
#define SIM_LASTING(X)                                                                   \
    X(off, 3)            /* a host has no power */                                       \
    X(hang, 2)           /* its process stands still */                                  \
    X(cut_off, 2)        /* from the other hosts */                                      \
    X(api_port, 3)       /* a firewall drops it; only with a virtual IP */               \
    X(data_port, 3)      /* the same, in one direction or both */                        \
    X(consensus_port, 4) /* the same */                                                  \
    X(firewall, 8)       /* any of the three ports, each in any direction */             \
    X(inbound, 5)        /* all connections to the host, as after a change of address */ \
    X(link_down, 2)      /* to the clients, if they have their own network */            \
    X(vlan_lost, 3)      /* the same, but the link stays up */                           \
    X(system_full, 2)    /* the disk of the log */                                       \
    X(system_fails, 2)   /* it becomes read-only */                                      \
    X(system_hangs, 2)   /* it completes no write */                                     \
    X(images_full, 2)    /* all disks of a host's images */                              \
    X(images_away, 2)    /* they are not mounted */                                      \
    X(images_fail, 2)    /* each call on them fails */                                   \
    X(delay, 6)          /* on its link to the others; only with a virtual IP */         \
    X(only_voter, 8)     /* of two hosts dies, while the other one is in maintenance */  \
    X(shortage, 60)      /* small hosts have hardly any room; only with unequal hosts */
enum sim_lasting {
#define X(name, weight) LASTING_##name,
    SIM_LASTING(X)
#undef X
        LASTING_COUNT
};
extern const char *const sim_lasting_names[LASTING_COUNT];

/* What happens in runs with two hosts, besides the faults above. */
#define SIM_PAIR_EVENTS(X)                                                 \
    X(vote_given)       /* at an orderly stop */                           \
    X(cut_at_offer)     /* the link breaks when the leader takes a vote */ \
    X(long_cut)         /* for longer than fencing waits */                \
    X(blocked)          /* the peer ports, while consensus goes on */      \
    X(denial)           /* by a revocation that is only pending */         \
    X(lost_right)       /* the same, of an account in the directory */     \
    X(survivor_gap)     /* a survivor is paused or restarted */            \
    X(two_survivors)    /* one of them is silenced for a takeover */       \
    X(hook_works)       /* and confirms it */                              \
    X(hook_fails)       /* before or after it has cut the power */         \
    X(hook_hangs)       /* until its deadline */                           \
    X(operator)         /* asks for a takeover */                          \
    X(advised_takeover) /* the status has named it */                      \
    X(takeover)         /* by the hook or the operator */                  \
    X(rejoin)           /* of the other host */
enum sim_pair_event {
#define X(name) PAIR_##name,
    SIM_PAIR_EVENTS(X)
#undef X
        PAIR_COUNT
};
extern const char *const sim_pair_names[PAIR_COUNT];

/* Why a check may accept what it otherwise forbids (see docs/internals/simulation.md). */
#define SIM_EXCUSES(X)                                                                   \
    X(late_damage)   /* a copy was destroyed after it was read for another's drop */     \
    X(stray_copy)    /* a host could not know that its copy had become the last */       \
    X(erased_upload) /* the same, after a rollback to before the upload */               \
    X(no_manifest)   /* a shared chunk went, because its manifest was destroyed */       \
    X(unseen_orphan) /* the operator gave up a disk that nobody could list */            \
    X(old_record)    /* an import took over a record that a rollback brought back */     \
    X(staged_damage) /* an import took over a replica that was damaged after staging */  \
    X(rollback_stop) /* a host stopped over its log, which had been rolled back */       \
    X(outvoted)      /* or over a leader that lacked its entries after a rollback */     \
    X(slow_return)   /* an upload waited only briefly for a host that had been down */   \
    X(two_histories) /* the cluster did not form again */                                \
    X(from_trash)    /* the status said no, but a trash still had the image */           \
    X(open_file)     /* a chunk was damaged while its host was sending from that file */ \
    X(partly)        /* the status said so, and all clients or none were served */       \
    X(mirror_image)  /* the hosts could not tell which of two has the fault */           \
    X(two_faults)    /* the holder could neither store images nor send them on */        \
    X(kept_orphans)  /* files went only when the operator removed them */
enum sim_excuse {
#define X(name) EXCUSE_##name,
    SIM_EXCUSES(X)
#undef X
        EXCUSE_COUNT
};
extern const char *const sim_excuse_names[EXCUSE_COUNT];

#endif
