/* A warning of a status: fields for programs, and a text for people. Programs never read the text.
 * Thread: any; no state. */
#ifndef TESSERA_MODEL_WARNING_H
#define TESSERA_MODEL_WARNING_H

#include "tessera/base/json.h"
#include "tessera/model/warning_codes.h"

/* All but the code may be NULL. docs/reference/warnings.md lists the reasons. */
struct warning {
    const char *code;   /* a constant of warning_codes.h */
    const char *host;   /* the name of the host that it is about */
    const char *disk;   /* the path of that host's disk */
    const char *reason; /* one word that tells the causes of one code apart */
    const char *detail; /* the cause in the words of whoever found it */
};

/* Appends a warning to @list, and returns it (borrowed), or NULL without memory. The text must not
 * name images, because it is shown to callers who may not see them: use warning_add_parts. */
json_t *warning_add(json_t *list, struct warning w, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with the text "host HOST: DETAIL". */
json_t *warning_add_detail(json_t *list, struct warning w);

/* A text that names images is made from parts, so that it can be made again without some of them.
 * A part is a string, or {"image": ID, "text": "ID (name)"}. The warning keeps them as `parts`,
 * which no client gets, and lists the ids as `images`. Takes the reference to @parts. */
json_t *warning_add_parts(json_t *list, struct warning w, json_t *parts);
json_t *warning_image_part(const char *id, const char *name);
/* Sets `text` and `images` of @object from @parts. Returns 0 or TSR_ENOMEM. */
int warning_join(json_t *object, const json_t *parts);

#endif
