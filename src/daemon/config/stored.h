/* Puts the settings that the cluster stores over those of this host's file. Control thread. */
#ifndef DAEMON_CONFIG_STORED_H
#define DAEMON_CONFIG_STORED_H

#include "daemon/daemon.h"

/* A copy of the stored values in data_dir. A host needs them before its store is open, and a new
 * or rebuilt host before it has one. */
#define STORED_FILE "settings.json"

extern const struct settings_user stored_user;

/* At the start: d->cfg has the file's settings before, and those to run with afterwards. */
void stored_open(struct daemon *d);
void stored_free(struct daemon *d);
/* Writes STORED_FILE for the next start. @values may be NULL. */
int stored_save(const struct daemon *d, const json_t *values);
/* The settings to run with if the file is @file. TSR_EINVAL: its changes need a restart. */
int stored_merge(const struct daemon *d, const struct config *file, struct config *out,
                 struct err *err);
/* A reload has accepted @file, which this takes over. */
void stored_take_file(struct daemon *d, struct config *file);
bool stored_has(const struct daemon *d, const char *name);
/* Whether ignore_stored in @file names the setting. */
bool stored_is_ignored(const struct config *file, const char *name);
void stored_warn(const struct daemon *d, json_t *warnings);
/* For --check-config: prints the lines of the file that have no effect, and unusable values. */
void stored_print_notes(const struct daemon *d);

/* reload.c: runs with @cfg, which it takes over. No rule file is read again. */
void reload_use(struct daemon *d, struct config *cfg);

#endif
