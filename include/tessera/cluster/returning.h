/* A host that comes back without its state, by a join or a restore: which record is its own, and
 * what the operator should know about it. Thread: any; no state. */
#ifndef TESSERA_CLUSTER_RETURNING_H
#define TESSERA_CLUSTER_RETURNING_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/json.h"

/* Whether `tessera host rename` has replaced @name, which the host's settings may still have. */
bool host_had_name(const json_t *record, const char *name);
/* The record in @hosts that had @name, or NULL. */
const json_t *host_formerly(const json_t *hosts, const char *name);
/* The record in @hosts of a host that joins as @name, with the image directory of host @images_of
 * (0: none). NULL: it is a new host. */
const json_t *host_returning(const json_t *hosts, const char *name, uint64_t images_of);
/* "image" or "witness". A new host, whose @record is NULL, stores images. */
const char *host_role(const json_t *record);

/* These add sentences to the array @notes. The first is for a host that comes back with @role and
 * @zone. The second tells what host_orders_end(@record, @rest) ends and what it leaves. */
void host_note_return(const json_t *record, const char *role, const char *zone, json_t *notes);
void host_note_orders(const json_t *record, bool rest, json_t *notes);

/* What a host without a store needs to call that host: its entry in hosts.json. A new reference. */
json_t *host_contact(const json_t *record);

#endif
