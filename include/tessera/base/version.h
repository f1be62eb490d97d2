/* What this program calls its version: "2.0.0", or with a package "2.0.0+git3001.1a2b3c4d", and
 * which other versions may run beside it. Thread: any. */
#ifndef TESSERA_BASE_VERSION_H
#define TESSERA_BASE_VERSION_H

#include <stdbool.h>

extern const char tsr_version[];

/* The oldest release whose hosts may be in one cluster with this one. */
#define VERSION_OLDEST_PEER "2.1.0"
/* Whether @version is before that. NULL or an empty text says nothing, and so gives false. */
bool version_is_too_old(const char *version);

#endif
