/* The reasons of errors. A program that must tell two errors of one code apart reads the reason,
 * and never the message. A reason keeps its name, because clients get it as `error.reason`, and
 * docs/openapi.yaml describes each. Thread: any; no state. */
#ifndef TESSERA_MODEL_REASON_H
#define TESSERA_MODEL_REASON_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"

#define REASONS(X)                                                                            \
    X(NO_ROOM, "no_room")                 /* it may pass */                                   \
    X(LIMIT, "limit")                     /* it stays until somebody acts */                  \
    X(NO_LEADER, "no_leader")             /* nothing was changed */                           \
    X(CHECKING, "checking")               /* nothing was changed, and the check goes on */    \
    X(UNKNOWN_REQUEST, "unknown_request") /* this version has no such route or method */      \
    X(NO_CLUSTER, "no_cluster")           /* but the host may have data of one */             \
    X(NEW_HOST, "new_host")               /* it is in no cluster, and has found no data */    \
    X(JOB_CANCELED, "job_canceled")       /* the request is part of that job */               \
    X(UPLOAD_EXISTS, "upload_exists")     /* err.id is the upload */                          \
    X(PIECE_CHECKSUM, "piece_checksum")   /* a piece differs from what its header promises */ \
    X(OVA, "ova")                         /* this and the rest are about an image's data */   \
    X(DISK_CHOICE, "disk_choice")         /* another disk of the archive must be named */     \
    X(VMDK_PART, "vmdk_part")                                                                 \
    X(INCOMPLETE, "incomplete")                                                               \
    X(WITHDRAWN, "withdrawn")                                                                 \
    X(UNSAFE, "unsafe")                                                                       \
    X(WRONG_FORMAT, "wrong_format")

enum reason {
    REASON_NONE,
#define X(constant, name) REASON_##constant,
    REASONS(X)
#undef X
        REASON_COUNT
};

/* NULL for REASON_NONE. */
const char *reason_name(enum reason reason);

/* As err_set, with a reason. */
int reason_set(struct err *err, int code, enum reason reason, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* The reason of a failure with @code. @err may be NULL, or belong to an earlier failure. */
enum reason reason_of(int code, const struct err *err);

/* The reason in the body of an HTTP reply. Reasons of later versions count as none. */
enum reason reason_of_reply(int http_status, const json_t *body);
/* The upload that a reply with REASON_UPLOAD_EXISTS names. False: it names none. */
bool reason_upload_of_reply(const json_t *body, char out[ERR_ID_SIZE]);

/* How a host tells another one that its call failed, and how that one reads it. */
json_t *reason_to_peer(const struct err *err);
enum reason reason_of_peer(int code, const json_t *result);

#endif
