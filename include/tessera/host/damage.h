/* A log, vote or store that cannot be trusted (damage.c). */
#ifndef TESSERA_HOST_DAMAGE_H
#define TESSERA_HOST_DAMAGE_H

#include "tessera/base/err.h"
#include "tessera/cluster/generation.h"

struct local_host;

struct damage {
    char code[24], reason[ERR_MSG_SIZE]; /* code "" = none; LOG_DAMAGED, STATE_DAMAGED, ... */
    char nonce[33];                      /* of the request to rejoin; "" = not sent yet */
    bool noted;                          /* an earlier process found it */
    bool index;                          /* the chunk index may be damaged too */
    bool follows;                        /* it rejoins another generation */
    struct lineage lineage;              /* of that one */
    struct generation_contact contact;   /* whom to ask there */
};

/* Whether a host whose start has failed with @rv should ask the others to take it back
 * (rejoin.h). */
bool damage_leads_to_rejoin(struct local_host *h, int rv, const char *reason);
/* Notes the damage and restarts the host, which leads to a rejoin. Any thread. */
void damage_rebuild(struct local_host *h, const char *code, const char *reason, bool index)
    __attribute__((noreturn));

/* Reads the note into h->damage. TSR_ENOENT: there is none, or a second check refutes it. */
int damage_load(struct local_host *h);
int damage_forget(const struct local_host *h);
/* Moves folders of data_dir to damaged/<time>-<incarnation>/, if they exist. */
int damage_quarantine(struct local_host *h, uint64_t raft_id, const char *const *names,
                      size_t count);

#endif
