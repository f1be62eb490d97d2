/* Reads and changes the text of an EnvironmentFile (systemd.exec(5)) that somebody may have edited.
 * Pure. The caller frees what is returned. */
#ifndef CLI_ENV_FILE_H
#define CLI_ENV_FILE_H

#include <stdbool.h>

/* Returns the value that systemd would use, which is the last one, or else a copy of @fallback. */
char *env_file_get(const char *text, const char *name, const char *fallback);
/* Returns @text with @value for @name. Comments and all other assignments stay as they are. */
char *env_file_set(const char *text, const char *name, const char *value);

/* For a @value that a unit splits into words at its blanks. */
bool env_file_has_word(const char *value, const char *word);
/* Returns @value with or without @word. The other words stay as they are. */
char *env_file_with_word(const char *value, const char *word, bool present);

#endif
