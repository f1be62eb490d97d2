/* Finds the settings of a cloud (settings.h) where the OpenStack clients do: in clouds.yaml,
 * secure.yaml, clouds-public.yaml and the OS_* variables. docs/login.md has the rules. */
#ifndef TESSERA_CLIENT_CLOUDS_H
#define TESSERA_CLIENT_CLOUDS_H

#include "tessera/client/settings.h"

/* The name that the clients use for the OS_* variables. */
extern const char clouds_variables[];

/* Removes what a shell makes of the line ends of Windows in an RC file: a carriage return at the
 * end of each value. */
void clouds_clean_variables(void);
/* Whether it has removed one. The shell may then have failed at other lines of that file. */
bool clouds_rc_is_from_windows(void);
/* NULL: the environment variable is missing or empty. */
const char *clouds_getenv(const char *name);
/* Whether the variables name a service by themselves, as those of an RC file do. */
bool clouds_rc_loaded(void);

/* Returns the cloud @name as the files describe it; variables change nothing in it. A new
 * reference. NULL: @err says why. */
json_t *clouds_find(const char *name, struct err *err);
/* The same for the cloud that the user has chosen: @name (may be NULL), or that of OS_CLOUD, or
 * that of an RC file. Single variables override a named cloud, but an RC file does not.
 * *rc_ignored_out: an RC file is loaded that describes another login. */
json_t *clouds_chosen(const char *name, bool *rc_ignored_out, struct err *err);

#endif
