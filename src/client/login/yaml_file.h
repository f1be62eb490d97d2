/* Reads YAML into JSON values. All scalars but null become strings, even if they look like numbers,
 * because a password may consist of digits. */
#ifndef CLIENT_LOGIN_YAML_FILE_H
#define CLIENT_LOGIN_YAML_FILE_H

#include <stdio.h>

#include "tessera/base/err.h"
#include "tessera/base/json.h"

/* Returns the first document as a new reference. NULL: @err says why, and names @path. */
json_t *yaml_file_read(const char *path, struct err *err);
/* The same for a file that is open. */
json_t *yaml_file_parse(FILE *f, const char *path, struct err *err);

#endif
