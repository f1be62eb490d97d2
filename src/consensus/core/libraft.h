/* The only place that includes libraft's header. Its versions share one soname but differ in layout
 * and in who owns what memory. So the library is linked statically, and other versions are refused
 * here. */
#ifndef CONSENSUS_CORE_LIBRAFT_H
#define CONSENSUS_CORE_LIBRAFT_H

#include <raft.h>

#if RAFT_VERSION_NUMBER != 2201
#error "libraft 0.22.1 is needed: other versions differ in layout and memory ownership"
#endif

#endif
