/* The build names the version for this source alone, so another one compiles nothing else anew. */
#include "tessera/base/version.h"

#include <string.h>

const char tsr_version[] = TSR_VERSION;

bool version_is_too_old(const char *version)
{
    return version != NULL && version[0] != '\0' && strverscmp(version, VERSION_OLDEST_PEER) < 0;
}
