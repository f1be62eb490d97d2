/* One host whose chunk index is a real LMDB on the disk of disk.h. Its image data is on a simulated
 * disk, which stops in the same moment. */
#ifndef POWER_HOST_H
#define POWER_HOST_H

#include "../unit/chunk/fixture.h"
#include "disk.h"

/* The other functions are about @e, whose next index is empty. It also silences the log. */
void host_begin(struct host_env *e);
unsigned host_draw(unsigned below);
/* Opens the index, but not the chunk service. */
void host_open_index(void);
void host_lose_index(void);
void host_close(void);
/* The power fails at that call of LMDB from now, and @on_cut runs then. */
void host_cut_at(unsigned calls, void (*on_cut)(void));
/* Cuts the power if it has not failed yet, and closes the host. Both disks then have what its next
 * life will find. */
void host_end_life(void);

#endif
