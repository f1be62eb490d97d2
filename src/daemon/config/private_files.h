/* The files that the settings name, as far as confined programs are concerned. */
#ifndef DAEMON_CONFIG_PRIVATE_FILES_H
#define DAEMON_CONFIG_PRIVATE_FILES_H

#include "tessera/model/config.h"

/* Keeps qemu-img from the settings file at @config_path, which may be NULL, and from all paths in
 * @cfg, wherever they lie. */
void private_files_hide(const char *config_path, const struct config *cfg);

#endif
