/* Frees what a killed upload still holds. Hosts notice at once when the one request of an upload
 * breaks, but a stream keeps its quota and its room until it expires. The command keeps no notes,
 * and may be run again on another machine. So a run that lives renews its stream every few seconds,
 * and another run that needs the room can watch whether that happens. */
#ifndef CLIENT_TRANSFER_ABANDONED_H
#define CLIENT_TRANSFER_ABANDONED_H

#include "tessera/client/connection.h"

enum { ABANDONED_RENEW_MS = 5000 };

/* Watches the streams into images with the name and owner in @fields, except that into @own_image,
 * which may be NULL. It cancels those that nobody renews, and deletes their images. Returns whether
 * it has canceled one. A signal or conn->look ends the watch. */
bool abandoned_cancel(struct connection *conn, const json_t *fields, const char *own_image);

#endif
