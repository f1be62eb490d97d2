#include "tessera/model/reason.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "tessera/base/id.h"
#include "tessera/model/old_text.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"

static const char *const names[REASON_COUNT] = {
#define X(constant, name) [REASON_##constant] = (name),
    REASONS(X)
#undef X
};

const char *reason_name(enum reason reason)
{
    return reason < REASON_COUNT ? names[reason] : NULL;
}

int reason_set(struct err *err, int code, enum reason reason, const char *fmt, ...)
{
    if (err == NULL) {
        return code;
    }
    struct err next = {.code = code, .reason = reason};
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(next.msg, sizeof(next.msg), fmt, args);
    va_end(args);
    (void)redact_text(next.msg);
    *err = next;
    return code;
}

static enum reason named(const char *name)
{
    for (unsigned i = REASON_NONE + 1; i < REASON_COUNT; i++) {
        if (strcmp(names[i], name) == 0) {
            return (enum reason)i;
        }
    }
    return REASON_NONE;
}

enum reason reason_of(int code, const struct err *err)
{
    if (err_reason(code) != NULL) {
        return named(err_reason(code));
    }
    return err != NULL && err->code == code ? (enum reason)err->reason : REASON_NONE;
}

enum reason reason_of_reply(int http_status, const json_t *body)
{
    const json_t *error = json_obj(body, "error");
    const char *name = json_str(error, "reason"), *message = json_str(error, "message");
    if (name != NULL) {
        return named(name);
    }
    return message != NULL ? old_text_reason(http_status, message) : REASON_NONE;
}

bool reason_upload_of_reply(const json_t *body, char out[ERR_ID_SIZE])
{
    const json_t *error = json_obj(body, "error");
    (void)str_copy(out, ERR_ID_SIZE, json_str_or(error, "id", ""));
    return uuid_valid(out);
}

json_t *reason_to_peer(const struct err *err)
{
    return json_pack("{s:s,s:s*}", "error", err->msg, "reason",
                     reason_name(reason_of(err->code, err)));
}

enum reason reason_of_peer(int code, const json_t *result)
{
    return code != 0 ? named(json_str_or(result, "reason", "")) : REASON_NONE;
}
