/* Changes small files in data_dir while the host runs.
 *
 * A disk may stand still for seconds, as during a backup. If the control thread waited for it, the
 * other hosts would take this one for dead. So the pool `files` does the work. It has one thread,
 * so the changes happen in the order of the calls. Nobody waits for the result, and a failure is
 * logged. Thread: control. */
#ifndef TESSERA_HOST_BACKGROUND_H
#define TESSERA_HOST_BACKGROUND_H

#include "tessera/host.h"

/* @name must be a constant. @value is copied, and NULL removes the file. */
void background_store(const struct local_host *h, const char *name, const json_t *value);
/* Removes @member from the JSON object in the file, and leaves whatever else it has by then. */
void background_remove_member(const struct local_host *h, const char *name, const char *member);

#endif
