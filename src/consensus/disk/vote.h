/* Term and vote, in two checksummed copies with generations, in two files. Blocking.
 *
 * Each store writes and syncs the first copy, and then the second with the same content. So one
 * damaged, missing or outdated copy never matters. A torn write was never acknowledged, and after
 * rot the other copy is as new.
 *
 * The first log entry or marker may be written only after the first vote_store. So a directory that
 * has a log or marker but no valid copy has lost its vote. TSR_ECORRUPT means that no copy is valid
 * although one must exist, or that the two contradict each other. This host must not vote then. If
 * both copies are old, only the log can reveal it: the caller must also treat a term lower than
 * disklog_last_term() or the marker's term as TSR_ECORRUPT. TSR_ENOTSUP: a newer version wrote a
 * copy, and both stay as they are. */
#ifndef CONSENSUS_DISK_VOTE_H
#define CONSENSUS_DISK_VOTE_H

#include "tessera/base/err.h"
#include "tessera/sys/fs.h"

/* Features are bits beside the version, so a release that does not know one refuses the record. */
enum {
    VOTE_FORKED = 1 << 16,     /* a later generation, or a host with several disks */
    VOTE_SUPERSEDED = 1 << 17, /* it follows from `superseded.by`, and is not in `features` */
};

/* The leader of that term may take this host's vote under the membership at that index. Older
 * releases ignore it: they never act without a majority. All zeros: there was no offer. */
struct vote_offer {
    uint64_t term, membership;
};

/* As in struct consensus_pair. An older release would ignore it and take the virtual IP, so it must
 * refuse the record while `by` is not 0. */
struct vote_superseded {
    uint64_t by, takeover;
};

struct vote {
    uint64_t generation; /* counts the stores of this record */
    uint64_t term, voted_for, features;
    struct vote_offer offer;
    /* This host was the only voter, and has sent no entry after this index; or 0. Older releases
     * write 0. */
    uint64_t alone_after;
    struct vote_superseded superseded;
};
/* In a new directory: 0 with all zero. Before this returns, it makes a damaged or older copy equal
 * to the newest one, so that the vote survives one more fault. */
int vote_load(struct fs *fs, const char *dir, struct vote *out, struct err *err);
/* Writes generation + 1 over both copies. Durable on 0, and then @v->generation has increased.
 * After an error nobody knows which vote the disk has, so the host must stop. */
int vote_store(struct fs *fs, const char *dir, struct vote *v);

/* Whether any copy exists, whatever its content. */
bool vote_exists(struct fs *fs, const char *dir);

#endif
