/* The names of Keystone's projects and of their domains, for the web UI.
 * Thread: blocking. */
#ifndef IDENTITY_KEYSTONE_NAMES_H
#define IDENTITY_KEYSTONE_NAMES_H

#include "tessera/identity/keystone_relay.h"

/* Answers relay->names in relay->projects. Fails only if Keystone does not answer, or refuses the
 * user's token. What it lets nobody read is left out. */
int keystone_names_read(struct keystone *k, struct keystone_relay *relay);

#endif
