/* Tries whether this process could listen at a TCP address. Thread: any; it blocks for a name. */
#ifndef TESSERA_SYS_PORT_H
#define TESSERA_SYS_PORT_H

#include "tessera/base/err.h"

/* It only binds, and so keeps no other program from the port. Returns 0, TSR_EEXIST if the port is
 * in use, or another code if the address cannot be used. @why has the reason. */
int port_try(const char *address, struct err *why);

#endif
