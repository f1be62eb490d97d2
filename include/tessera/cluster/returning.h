/* A host that comes back without its state, by a join or a restore: which record is its own, and
 * what the operator should know about it. Thread: any; no state. */
#ifndef TESSERA_CLUSTER_RETURNING_H
#define TESSERA_CLUSTER_RETURNING_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/cluster/host.h"

/* Whether `tessera host rename` has replaced @name, which the host's settings may still have. */
bool host_had_name(const struct host *record, const char *name);
/* The record in @hosts that had @name, or NULL. */
const struct host *host_formerly(const struct hosts *hosts, const char *name);
/* The record in @hosts of a host that joins as @name, with the image directory of host @images_of
 * (0: none). NULL: it is a new host. */
const struct host *host_returning(const struct hosts *hosts, const char *name, uint64_t images_of);
/* A new host, whose @record is NULL, stores images. */
enum host_role host_role(const struct host *record);

/* These add sentences to the array @notes. The first is for a host that comes back with @role and
 * @zone. The second tells what host_orders_end(@record, @ends_maintenance) ends and what it leaves.
 */
void host_note_return(const struct host *record, enum host_role role, const char *zone,
                      json_t *notes);
void host_note_orders(const struct host *record, bool ends_maintenance, json_t *notes);

/* What a host without a store needs to call that host: its entry in hosts.json. A new reference. */
json_t *host_contact(const struct host *record);

#endif
