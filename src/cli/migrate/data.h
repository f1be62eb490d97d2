/* Transfers the data of an image from Glance to Tessera, through a pipe and never through a
 * file. */
#ifndef CLI_MIGRATE_DATA_H
#define CLI_MIGRATE_DATA_H

#include <stdatomic.h>

#include "cli/migrate/site.h"
#include "tessera/inspect.h"

/* Sends the data of @image (as Glance shows it) to the image with the same id in Tessera, which
 * then becomes active. If the data does not have the size and digest that Glance reports, Tessera
 * never gets all of it, and the image stays without data. @bytes counts what was sent. Returns 0,
 * or a code with @err. *again_out: another attempt may succeed. */
int data_copy(struct site_link *glance, struct site_link *tessera, const json_t *image,
              atomic_llong *bytes, bool *again_out, struct err *err);

/* Reads enough of the data of @image to recognize its format. Returns 0 if Tessera would accept it,
 * and also if Glance does not send parts, because then nobody can know. Returns TSR_EMEDIA with the
 * reason if Tessera would refuse it. @strict: raw data must be raw. */
int data_judge(struct site_link *glance, const json_t *image, bool strict, bool allow_cut_off,
               struct err *err);

/* Measures for a moment how many bytes a second Glance sends of @image. 0: it sends none. */
int64_t data_rate(struct site_link *glance, const char *image);

#endif
