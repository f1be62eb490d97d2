/* The mark of a data_dir whose disks may have packed chunks.
 *
 * The format of the metadata store is the only version that all older releases check before they
 * look at the disks. So the mark is a format. It is this host's own, and is in no digest, snapshot
 * or backup. */
#ifndef TESSERA_META_PACKED_H
#define TESSERA_META_PACKED_H

#include "tessera/meta.h"

/* Blocking; thread: the apply pool. At 0 the mark is durable, and stays as long as the store. */
int meta_mark_packed(struct meta *m);

#endif
