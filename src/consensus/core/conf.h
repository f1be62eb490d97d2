/* The membership as of one log entry: a list of members, and how it is written in the log.
 *
 * The bytes are those of libraft's RAFT_CHANGE entries, because the library decodes them itself,
 * but without checking bounds. So everything from disk or network goes through conf_decode() first.
 *
 *   u8 format = 1 | u64 count | count x { u64 id | address, 0-terminated | u8 role } | 0 to 8
 *   bytes
 *
 * Thread: any; pure. */
#ifndef CONSENSUS_CORE_CONF_H
#define CONSENSUS_CORE_CONF_H

#include "tessera/consensus.h"

struct buf;

struct conf {
    unsigned count;
    struct consensus_member members[MEMBERS_MAX];
};

/* TSR_EPROTO unless it is a membership with 1 to MEMBERS_MAX members, unique ids and addresses, and
 * valid roles. */
int conf_decode(const void *data, size_t size, struct conf *out);
int conf_encode(const struct conf *conf, struct buf *out);

/* NULL if absent. */
const struct consensus_member *conf_find(const struct conf *conf, uint64_t id);
unsigned conf_voters(const struct conf *conf);
/* Whether @id is the only voter. */
bool conf_sole_voter(const struct conf *conf, uint64_t id);

/* Makes @out from @old. TSR_EEXIST (the id or address is in use), TSR_ENOENT, TSR_ETOOBIG,
 * TSR_EINVAL. */
int conf_add(const struct conf *old, uint64_t id, const char *address, struct conf *out);
int conf_role(const struct conf *old, uint64_t id, enum consensus_role role, struct conf *out);
int conf_remove(const struct conf *old, uint64_t id, struct conf *out);
/* See consensus_member_addresses. */
int conf_addresses(const struct conf *old, const struct consensus_member *wanted, unsigned count,
                   struct conf *out);

#endif
