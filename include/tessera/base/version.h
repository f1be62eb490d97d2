/* What this program calls its version: "0.3.0", or with a package "0.3.0+git3001.1a2b3c4d". Thread:
 * any. */
#ifndef TESSERA_BASE_VERSION_H
#define TESSERA_BASE_VERSION_H

extern const char tsr_version[];

#endif
