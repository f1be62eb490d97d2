/* Where tesserad on this machine listens for the command. */
#ifndef TESSERA_CLIENT_LOCAL_SOCKET_H
#define TESSERA_CLIENT_LOCAL_SOCKET_H

#include "tessera/model/config.h"

enum { LOCAL_SOCKET = 1200 };

/* As @cfg says. */
void local_socket_of(const struct config *cfg, char out[LOCAL_SOCKET]);
/* The usual one. If it is not there, the one that the settings of a host or a cache name. */
void local_socket_find(char out[LOCAL_SOCKET]);
/* Whether this machine has settings or data of a host or a cache in the usual places. */
bool local_socket_has_host(void);
/* Whether this user may not use the socket, or may not even look for it. */
bool local_socket_is_forbidden(const char *path);

#endif
