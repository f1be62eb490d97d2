/* The settings of model/config.h that the cluster stores. They share one record, whose members are
 * objects {name: text}, and may be absent:
 *
 *   values   override the hosts' files
 *   held     came from a backup, and wait until the operator confirms them
 *   hidden   have stars for the secrets that a backup left out, until they are set or unset
 *
 * The five settings that older releases know have records of their own (meta_setting_get).
 * Thread: any. */
#ifndef TESSERA_META_SETTINGS_H
#define TESSERA_META_SETTINGS_H

#include "tessera/meta.h"

struct config;

#define SETTINGS_RECORD "stored"

/* *out: the record, or an empty object. TSR_ENOENT: the store has no cluster yet. */
int settings_read(struct meta *m, json_t **out);
/* Whether the cluster has a value for @name, in either kind of record. */
bool settings_is_stored(struct meta *m, const char *name);
/* The command that stores @text, or with NULL removes the setting. */
json_t *settings_command(const char *name, const char *text);
/* {name: text without secrets} of the settings that should be equal in all files. */
json_t *settings_summary(const struct config *cfg);

#endif
