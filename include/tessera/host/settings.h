/* What the parts of a host take from the configuration, at the start and when it changes. The
 * results borrow from @cfg. */
#ifndef TESSERA_HOST_SETTINGS_H
#define TESSERA_HOST_SETTINGS_H

#include "tessera/host.h"

/* The value of virtual_ip_interface on a host that never takes the address. */
#define SETTINGS_NO_INTERFACE "none"

/* Without a meter, which belongs to the host's owner. */
void settings_limits(const struct local_host *h, const struct config *cfg,
                     struct image_limits *out);
void settings_pins(const struct config *cfg, struct replica_pin_limits *out);
void settings_cluster(const struct config *cfg, struct cluster_options *out);
void settings_import(const struct config *cfg, struct import_rules *out);
void settings_virtual_ips(const struct config *cfg, struct endpoint_options *out);
struct stale_limits settings_stale(const struct config *cfg);

#endif
