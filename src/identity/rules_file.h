/* The readers of a policy file's syntax. Private to identity/. */
#ifndef IDENTITY_RULES_FILE_H
#define IDENTITY_RULES_FILE_H

#include "tessera/base/err.h"

/* Takes each rule that a reader finds. An error ends the reading. */
struct rules_sink {
    int (*add)(void *arg, const char *name, const char *rule, struct err *err);
    void *arg;
};

/* Both return TSR_EINVAL with the line and the reason, or TSR_ENOMEM. */
int rules_yaml_read(const struct rules_sink *sink, const char *text, struct err *err);
/* Reads `name: rule` lines that are not valid YAML. It overwrites @text. */
int rules_lines_read(const struct rules_sink *sink, char *text, struct err *err);

#endif
