/* Connectors make a block device of an attachment's connection_info. Those for local devices and
 * NFS are built in, and a program does the others (docs/volumes.md). All calls can be repeated. */
#ifndef AGENTS_VOLUME_CONNECTOR_H
#define AGENTS_VOLUME_CONNECTOR_H

#include "agents/volume/settings.h"
#include "tessera/base/json.h"

/* Checks the tools, and the program if the settings or @connection (may be NULL) need one. */
int connector_check(const struct volume_settings *s, const json_t *connection, struct err *err);
/* Like connector_check, but it also fails for what only some protocols would need. */
int connector_check_any(const struct volume_settings *s, struct err *err);
/* Describes this machine to the service at @url: its name, address and initiators. @connection is
 * the volume's last one, or NULL. */
int connector_properties(const struct volume_settings *s, const json_t *connection, const char *url,
                         json_t **out, struct err *err);
/* TSR_ENOTSUP: no connector makes a plain writable device of such a volume. */
int connector_accepts(const json_t *connection, struct err *err);
/* *@device_out has "path", and whatever else the connector wants to get back as @device below. */
int connector_connect(const struct volume_settings *s, const json_t *connection,
                      json_t **device_out, struct err *err);
/* @device is NULL if connect has not answered. */
int connector_disconnect(const struct volume_settings *s, const json_t *connection,
                         const json_t *device, struct err *err);
/* Makes the kernel read the size again. */
int connector_extend(const struct volume_settings *s, const json_t *connection,
                     const json_t *device, struct err *err);
bool connector_is_by_path(const json_t *connection);
/* Whether the connection names the volume itself, and not a LUN that another volume may get. */
bool connector_is_exact(const json_t *connection);
/* Replaces the secrets of @connection in @text by stars. */
void connector_redact(const json_t *connection, char *text);

#endif
