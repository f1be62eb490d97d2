/* The text that Tessera stores with an image to say where it came from. It has three forms:
 *
 *     URL [URL...] in SERVICE/REGION   the server that was read, the further servers of its data,
 *                                      and the entry of the catalog that named them
 *     URL                              a server that is not in the catalog
 *     SERVICE/REGION                   of version 0.2, which did not record the server
 */
#ifndef AGENTS_COPY_MIGRATE_ORIGIN_H
#define AGENTS_COPY_MIGRATE_ORIGIN_H

#include "tessera/client.h"

enum { ORIGIN_TEXT = 256, ORIGIN_ENTRY = 192 };

enum origin_match {
    ORIGIN_OTHER,
    ORIGIN_UNSURE, /* the entry of the catalog is the same, but the server may be another */
    ORIGIN_SAME,
};

/* @entry: SERVICE/REGION, or NULL. Further servers are left out if they do not fit. */
void origin_format(const struct site *glance, const char *entry, char out[ORIGIN_TEXT]);
/* Replaces the servers of @glance by those of @origin. Returns false if it names none. */
bool origin_servers(const char *origin, struct site *glance);
/* Whether @origin names servers that were found under @entry. */
bool origin_is_in(const char *origin, const char *entry);
/* Compares a @stored origin with that of this run. @entry: the image service in its catalog. */
enum origin_match origin_match(const char *stored, const char *ours, const char *entry);

#endif
