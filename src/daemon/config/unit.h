/* What the settings need of the systemd unit, whose sandbox is made for the defaults. */
#ifndef DAEMON_CONFIG_UNIT_H
#define DAEMON_CONFIG_UNIT_H

#include <stdbool.h>

#include "tessera/model/config.h"

/* The path that setting @s has in @cfg. NULL if it is empty, or if the setting is not a path. */
const char *setting_path(const struct config *cfg, const struct config_setting *s);

/* Prints a drop-in for tesserad.service. deploy/systemd/tessera-generator.in installs it. */
void unit_print_drop_in(const struct config *cfg);

/* Whether @path is in the private /tmp or /var/tmp of this service, which systemd deletes when the
 * service stops. */
bool unit_discards(const char *path);

#endif
