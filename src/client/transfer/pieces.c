/* The client's side of an upload in pieces. It asks what is missing, sends that in one round
 * (pieces_send.c), and asks again. When nothing is missing, it seals the upload, waits for the
 * check, and compares the result with the file (pieces_compare.c). While nothing gets through, it
 * tells the user and tries again (stall.h). When it gives up, its next run continues. */
#include "client/transfer/pieces.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "client/transfer/abandoned.h"
#include "client/transfer/refusal.h"
#include "client/transfer/transfer.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/meter.h"
#include "tessera/client/observer.h"
#include "tessera/client/pieces_protocol.h"
#include "tessera/model/reason.h"

enum { ASK_MS = 20000, LOOK_MS = 200, PAUSE_MS = 1000 };
enum { CHECK_FIRST_MS = 20, CHECK_STEP_MS = 5 };
enum { FULL_PAUSE_MS = 8000 /* a refused piece was sent for nothing */, FULL_SOON_MS = 2000 };

static int ask_hosts(struct pieces *p, const char *method, const char *path, const json_t *body,
                     json_t **out)
{
    json_t *answer = NULL, *url;
    size_t i;
    int status = connection_try(p->conn, method, path, body, &answer);
    json_array_foreach(p->conn->socket == NULL ? json_arr(p->upload, "hosts") : NULL, i, url)
    {
        if ((status >= 0 && status < 500) || !json_is_string(url)) {
            break;
        }
        char before[sizeof(p->conn->base)];
        (void)str_copy(before, sizeof(before), p->conn->base);
        (void)str_copy(p->conn->base, sizeof(p->conn->base), json_string_value(url));
        json_auto_t *other = NULL;
        int its = connection_try(p->conn, method, path, body, &other);
        if (its < 0 || its >= 500) {
            (void)str_copy(p->conn->base, sizeof(p->conn->base), before);
        }
        /* A host's own address may be hidden from this client, so its silence explains nothing. */
        if (its >= 0) {
            status = its;
            json_decref(answer);
            answer = json_incref(other);
        }
    }
    *out = answer;
    return status;
}

int pieces_ask(struct pieces *p, const char *method, const char *more, const json_t *body,
               json_t **out)
{
    char path[PIECES_PATH];
    return ask_hosts(p, method, pieces_protocol_path(p->id, more, path), body, out);
}

static bool look(void *arg)
{
    struct pieces *p = arg;
    (void)stall_look(&p->stall); /* the call ends by itself */
    return interrupt_came();
}

/* Pauses before the next attempt. 0: there is one. */
static int wait_for_hosts(struct pieces *p)
{
    unsigned pause = PAUSE_MS;
    if (p->stall.kind == STALL_FULL) {
        pause = stall_full_unsure(&p->stall) ? FULL_SOON_MS : FULL_PAUSE_MS;
    }
    for (unsigned ms = 0; ms < pause; ms += LOOK_MS) {
        if (interrupt_came()) {
            return TSR_ECANCELED;
        }
        if (!stall_look(&p->stall)) {
            return stall_end(&p->stall);
        }
        retry_pause(LOOK_MS);
    }
    return 0;
}

/* No host did what was asked, and asking again may help. */
static bool is_trouble(int status)
{
    return status < 0 || status >= 500 || retry_is_busy(status);
}

static void note_trouble(struct pieces *p, int status, const json_t *answer)
{
    stall_fails(&p->stall, status < 0 ? STALL_SILENT : STALL_REFUSED,
                connection_trouble(p->conn, status, answer));
}

int pieces_refused(const struct pieces *p, int status, const json_t *answer)
{
    if (status < 0) {
        observer_problem("%s", connection_trouble(p->conn, status, answer));
        return TSR_EUNAVAILABLE;
    }
    if (status == 401 && shared_token_has_ended(p->conn->token) && p->id[0] != '\0' && !p->undone) {
        observer_problem("%s within a day to continue (HTTP 401)",
                         connection_trouble(p->conn, status, answer));
        return TSR_EFORBIDDEN;
    }
    return upload_refused(status, answer);
}

/* The upload is being checked. That has followed the pieces and often ends at once, so the pauses
 * begin short and grow. 0: ask again. */
static int wait_checked(struct pieces *p, struct meter *meter)
{
    meter_set(meter, json_int(p->upload, "bytes_checked", 0), p->size);
    unsigned pause = CHECK_FIRST_MS + p->looks++ * CHECK_STEP_MS;
    retry_pause(pause < PAUSE_MS ? pause : PAUSE_MS);
    return 0;
}

static int tell_failed(const struct pieces *p, bool *useless_out)
{
    int status = (int)json_int(p->upload, "error_status", 500);
    json_t *answer = json_pack("{s:{s:s, s:s*}}", "error", "message",
                               json_str_or(p->upload, "error", "it failed"), "reason",
                               json_str(p->upload, "error_reason"));
    *useless_out = status == 415 || status == 400;
    int rv = pieces_refused(p, status, answer);
    json_decref(answer);
    return rv;
}

/* From now on the library needs nothing from here. */
static void is_sealed(struct pieces *p)
{
    static char farewell[240];
    (void)snprintf(farewell, sizeof(farewell),
                   "\ntessera: everything was sent, and the hosts are still verifying it. `tessera "
                   "image show %s` shows when it is active\n",
                   p->image);
    if (!p->sealed && !p->undone) {
        interrupt_say(farewell);
    }
    p->sealed = true;
}

static bool is(const struct pieces *p, enum pieces_state state)
{
    return pieces_protocol_state(p->upload) == state;
}

static int seal(struct pieces *p, bool *moved_out)
{
    json_t *sealed = NULL;
    int rv;
    if ((rv = pieces_compare_file(p)) != 0 || (rv = pieces_compare_sent(p)) != 0) {
        return rv;
    }
    json_t *body = tsr_need(json_pack("{s:s}", "digest", p->sums.digest));
    int status = pieces_ask(p, "POST", "/seal", body, &sealed);
    json_decref(body);
    /* 409: a piece was lost or replaced just now, which the next step finds out */
    bool again = is_trouble(status) || status == 409;
    rv = status == 202 || again ? 0 : pieces_refused(p, status, sealed);
    *moved_out = status == 202;
    if (is_trouble(status)) {
        note_trouble(p, status, sealed);
    }
    if (status == 202) {
        is_sealed(p);
    }
    json_decref(sealed);
    return rv;
}

/* Does the next step, depending on the service's answer. 0: ask again. */
static int step(struct pieces *p, struct meter *checking, bool *moved_out, bool *useless_out)
{
    if (is(p, PIECES_CHECKING)) {
        *moved_out = true;
        is_sealed(p);
        return wait_checked(p, checking);
    }
    meter_end(checking);
    return json_array_size(json_arr(p->upload, "missing")) > 0
               ? pieces_round(p, moved_out, useless_out)
               : seal(p, moved_out);
}

/* Keeps the service's answer about the upload, which says how large its pieces are. */
static int take_upload(struct pieces *p, json_t *upload)
{
    int64_t bytes = json_int(upload, "piece_bytes", 0);
    json_decref(p->upload);
    p->upload = json_incref(upload);
    if (bytes <= 0 || json_int(upload, "piece_count", 0) != (p->size - 1) / bytes + 1) {
        observer_problem("the service's answer cannot be used");
        return TSR_EPROTO;
    }
    return pieces_hash(p, bytes, json_int(upload, "digest_chunk_bytes", 0));
}

/* What the service has by now. 0: go on. *moved_out becomes false if no host can tell. */
static int refresh(struct pieces *p, bool *moved_out)
{
    json_t *now = NULL;
    int status = pieces_ask(p, "GET", "", NULL, &now), rv = 0;
    if (status == 200) {
        rv = take_upload(p, now);
    } else if (is_trouble(status)) {
        note_trouble(p, status, now);
        *moved_out = false;
    } else {
        rv = pieces_refused(p, status, now);
    }
    json_decref(now);
    return rv;
}

static bool nothing_arrived(const struct pieces *p)
{
    const json_t *ranges = json_arr(p->upload, "missing"), *first = json_array_get(ranges, 0);
    int64_t last = json_integer_value(json_array_get(first, 1));
    return json_array_size(ranges) == 1 && json_integer_value(json_array_get(first, 0)) == 0 &&
           last + 1 == json_int(p->upload, "piece_count", 0);
}

/* The upload is complete. A host that lags behind may show its image as it was before. */
static int compare_result(struct pieces *p)
{
    char path[128];
    if (json_str(p->upload, "digest") != NULL) {
        return pieces_compare_digest(p, json_str(p->upload, "digest"));
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%s", p->image);
    for (;;) {
        json_t *image = NULL;
        int status = ask_hosts(p, "GET", path, NULL, &image);
        const char *state = json_str_or(image, "status", "");
        bool early =
            status == 200 && (strcmp(state, "queued") == 0 || strcmp(state, "saving") == 0);
        bool again = early || is_trouble(status);
        int rv;
        if (again) {
            note_trouble(p, early ? 503 : status, image);
            rv = wait_for_hosts(p);
        } else {
            rv = status == 200 ? pieces_compare_image(p, image) : pieces_refused(p, status, image);
        }
        json_decref(image);
        if (!again || rv != 0) {
            return rv;
        }
    }
}

/* Another run may share the upload. It has the same data if the fingerprints are the same, so what
 * is wrong with that data is wrong for both. A file that has changed concerns only this run. */
static bool is_useless(struct pieces *p, bool data_refused)
{
    bool moved = true;
    if (!p->changed) {
        return data_refused && !p->anonymous;
    }
    if (p->resumed || (!is(p, PIECES_COMPLETE) && refresh(p, &moved) != 0)) {
        return false;
    }
    if (is(p, PIECES_CHECKING) || is(p, PIECES_COMPLETE)) {
        observer_problem("image %s stays, with the data from before the change", p->image);
        return false;
    }
    return true;
}

/* Does the next step and asks how the upload stands. If nothing has moved, it waits. */
static int take_turn(struct pieces *p, struct meter *checking, bool *useless_out)
{
    bool moved = p->upload == NULL;
    int rv;
    if (interrupt_came()) {
        return TSR_ECANCELED;
    }
    if (!p->sealed && pieces_file_changed(p)) {
        return pieces_changed(p);
    }
    if (is(p, PIECES_FAILED) && p->sealed) {
        return tell_failed(p, useless_out);
    }
    if (p->upload != NULL && (rv = step(p, checking, &moved, useless_out)) != 0) {
        return rv;
    }
    if ((rv = refresh(p, &moved)) != 0) {
        return rv;
    }
    if (moved) {
        stall_arrived(&p->stall);
        return 0;
    }
    meter_end(checking);
    return wait_for_hosts(p);
}

int pieces_send(struct pieces *p, bool *useless_out)
{
    struct meter checking;
    int rv = 0;
    stall_flows(&p->stall); /* the time of the hashing was no waiting */
    p->conn->timeout_ms = ASK_MS;
    p->conn->look = look;
    p->conn->look_arg = p;
    meter_start(&checking, "checked", 0);
    while (rv == 0 && !is(p, PIECES_COMPLETE)) {
        rv = take_turn(p, &checking, useless_out);
    }
    meter_end(&checking);
    if (rv == 0) {
        rv = compare_result(p);
    }
    if (rv == TSR_EFORBIDDEN && p->stall.kind == STALL_FULL && nothing_arrived(p)) {
        *useless_out = true; /* there is nothing to continue */
    }
    *useless_out = is_useless(p, *useless_out);
    p->conn->look = NULL;
    return rv;
}

/* A killed stream of the same name may have the quota or the room that this upload needs. The watch
 * for that is no waiting for hosts, so --wait does not end it. */
static bool free_room(struct pieces *p, const json_t *fields)
{
    p->conn->look = NULL;
    bool is_freed = abandoned_cancel(p->conn, fields, p->image);
    p->conn->look = look;
    stall_flows(&p->stall);
    return is_freed;
}

int pieces_begin(struct pieces *p, const json_t *fields)
{
    json_t *answer = NULL;
    char path[PIECES_PATH], other[ERR_ID_SIZE], fingerprint[PIECES_FINGERPRINT];
    int rv = pieces_hash(p, PIECES_USUAL, p->offered_chunk_bytes), status = 0;
    struct pieces_start start = {.image = p->image,
                                 .fingerprint = pieces_fingerprint(p, fingerprint),
                                 .size = p->size,
                                 .drops_image = !p->keeps,
                                 .chunk_digests = p->offered_chunk_bytes > 0};
    json_t *body = pieces_protocol_start(&start, path);
    p->resumed = p->anonymous = p->foreign = p->sealed = false;
    p->confirmed = 0;
    json_decref(p->upload);
    p->upload = NULL;
    p->conn->look = look;
    p->conn->look_arg = p;
    stall_flows(&p->stall);
    while (rv == 0 && p->upload == NULL && !p->resumed) {
        json_decref(answer);
        answer = NULL;
        status = connection_try_with(p->conn, RETRY_UPLOAD_START, "POST", path, body, &answer);
        if (status == 201) {
            rv = take_upload(p, answer);
            (void)str_copy(p->id, sizeof(p->id), json_str_or(answer, "id", ""));
        } else if (p->joins && reason_of_reply(status, answer) == REASON_UPLOAD_EXISTS &&
                   reason_upload_of_reply(answer, other)) {
            rv = pieces_join(p, other);
        } else if (status == 413 && fields != NULL && free_room(p, fields)) {
            continue;
        } else if (upload_lacks_room(status, answer)) {
            stall_fails(&p->stall, STALL_FULL, json_str(json_obj(answer, "error"), "message"));
            rv = wait_for_hosts(p);
            fields = NULL; /* one search is enough */
        } else {
            rv = interrupt_came() ? TSR_ECANCELED : pieces_refused(p, status, answer);
        }
    }
    p->conn->look = NULL;
    json_decref(answer);
    json_decref(body);
    return rv;
}

void pieces_free(struct pieces *p)
{
    json_decref(p->upload);
    p->upload = NULL;
    piece_sums_free(&p->sums);
}
