/* The settings of a cloud: one flat JSON object, in which each setting has one name, however the
 * user spelled it and wherever it stood. These functions read no files. */
#ifndef TESSERA_CLIENT_SETTINGS_H
#define TESSERA_CLIENT_SETTINGS_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"

enum settings_method {
    CLOUDS_PASSWORD,
    CLOUDS_TOKEN,       /* a token is exchanged for another one */
    CLOUDS_CREDENTIAL,  /* an application credential */
    CLOUDS_FIXED_TOKEN, /* admin_token: there is no login and no catalog */
    CLOUDS_UNSUPPORTED,
};

/* Lays @entry (may be NULL), which has the form of an entry of clouds.yaml, over @cloud. */
void settings_overlay(json_t *cloud, json_t *entry);
/* Sets region_name to @wanted (NULL: the cloud's first region), and applies that region's values.
 */
int settings_select_region(json_t *cloud, const char *wanted, struct err *err);
/* Derives what follows from other settings, and refuses what the command cannot do. */
int settings_finish(json_t *cloud, struct err *err);

/* NULL: the setting is missing or empty. */
const char *settings_text(const json_t *cloud, const char *key);
/* The setting "TYPE_KEY" for a type of service, such as block_storage_interface. */
const char *settings_service_text(const json_t *cloud, const char *type, const char *key);
enum settings_method settings_method(const json_t *cloud);
/* False: the user has turned the check of certificates off. */
bool settings_verifies(const json_t *cloud);

#endif
