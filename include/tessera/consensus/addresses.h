/* The membership has each member's address, and no two may be equal. Thread: control. */
#ifndef TESSERA_CONSENSUS_ADDRESSES_H
#define TESSERA_CONSENSUS_ADDRESSES_H

#include "tessera/consensus.h"

/* A change like consensus_member_add, which gives members the addresses that they have in @wanted.
 * All move in one step, so they can swap addresses. One keeps its address if another member would
 * have the new one too. TSR_EEXIST: nothing would change. */
int consensus_member_addresses(struct consensus *c, const struct consensus_member *wanted,
                               unsigned count, consensus_change_cb cb, void *arg);

#endif
