/* The reader of a policy file in YAML. Private to identity/. */
#ifndef IDENTITY_RULES_YAML_H
#define IDENTITY_RULES_YAML_H

#include "tessera/base/err.h"

/* Takes each rule that the reader finds. An error ends the reading. */
struct rules_sink {
    int (*add)(void *arg, const char *name, const char *rule, struct err *err);
    void *arg;
};

/* TSR_EINVAL with the line and the reason, or TSR_ENOMEM. */
int rules_yaml_read(const struct rules_sink *sink, const char *text, struct err *err);

#endif
