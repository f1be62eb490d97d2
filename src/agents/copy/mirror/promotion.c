/* Makes copies this cluster's own, for a failover or to end the way back. It needs no source. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/lost_data.h"
#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/quote.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"
#include "tessera/client/retry.h"
#include "tessera/model/image_status.h"
#include "tessera/sys/clock.h"

enum {
    SECOND_MS = 1000,
    SILENCES_MAX = 2, /* in a row; each further image would only wait as long again */
};

static int read_history(struct site_link *here, json_t **out, struct err *err)
{
    struct history own;
    return mirror_history(here, &own, out, err);
}

static bool is_returning(const json_t *history, const json_t *mark)
{
    return json_bool(mirror_remembered(history, json_str_or(mark, "cluster", "")), "returning",
                     false);
}

/* --- choosing ------------------------------------------------------------------------------- */

static void collect(void *arg, const json_t *mark)
{
    (void)json_array_append(arg, (json_t *)(uintptr_t)mark);
}

int mirror_find_promotable(struct site_link *here, const char *cluster, json_t *marks,
                           json_t *staying, struct err *err)
{
    json_auto_t *history = NULL, *all = json_array();
    int rv = read_history(here, &history, err);
    if (rv != 0 || (rv = mirror_each_mark(here, collect, all, err)) != 0) {
        return rv;
    }
    for (size_t n = 0; n < json_array_size(all); n++) {
        json_t *mark = json_array_get(all, n);
        json_auto_t *record = NULL;
        if (json_bool(mark, "promoted", false) ||
            (cluster != NULL && strcmp(json_str_or(mark, "cluster", ""), cluster) != 0)) {
            continue;
        }
        if (is_returning(history, mark) &&
            (rv = state_read_base(here, json_str_or(mark, "id", ""), &record, err)) != 0) {
            return rv;
        }
        bool stays = json_bool(json_obj(record, "image"), MIRROR_STAYS, false);
        json_array_append(stays ? staying : marks, mark);
    }
    return 0;
}

/* --- promoting ------------------------------------------------------------------------------ */

/* The way back takes the images that were made after the failover. They show their times in whole
 * seconds, so the failover counts from the next one, and *until_ms is when that begins. */
static int begin_failover(struct site_link *here, const char *cluster, uint64_t *until_ms,
                          struct err *err)
{
    json_auto_t *remembered = NULL;
    int rv = mirror_tell(here, cluster, "promotion", NULL, &remembered, err);
    int64_t at_ms = json_int(remembered, "promoted_at", 0) / 1000;
    uint64_t next_ms = clock_now_ms() + (uint64_t)(SECOND_MS - at_ms % SECOND_MS);
    *until_ms = next_ms > *until_ms ? next_ms : *until_ms;
    return rv;
}

int mirror_end_way_back(struct site_link *here, const char *cluster, struct err *err)
{
    return mirror_tell(here, cluster, "promotion", NULL, NULL, err);
}

/* The way back asks whether the source was restored since, and assumes so if this has failed. */
static void complete_base(struct site_link *here, const json_t *mark)
{
    const char *id = json_str_or(mark, "id", ""), *generation = json_str_or(mark, "generation", "");
    bool gone = json_str(mark, "gone") != NULL;
    json_auto_t *record = NULL;
    if (generation[0] != '\0' || gone) {
        (void)state_read_base(here, id, &record, NULL);
    }
    if (json_bool(record, "promoted", false)) {
        json_set_str(json_obj(record, "image"), STATE_GENERATION, generation);
        json_set_bool(json_obj(record, "image"), MIRROR_GONE, gone);
        (void)state_store_base(here, id, record, NULL);
    }
}

/* A failover must go on whatever is wrong here, so a failure to find that out is only a warning. */
static void warn_unchecked(const struct err *why)
{
    observer_problem("warning: %s. `tessera status` says whether data is lost", why->msg);
}

static void note_data(struct site_link *here, const json_t *faults, const json_t *mark,
                      json_t *result)
{
    json_t *id = json_object_get(mark, "id");
    struct err why = {0};
    enum data_state state = DATA_STATE_SERVED;
    if (!metadata_has_data(mark)) {
        (void)json_array_append(json_arr(result, "without_data"), id);
        return;
    }
    if (lost_data_find(here, faults, json_str_or(mark, "id", ""), &state, &why) != 0) {
        warn_unchecked(&why);
    }
    if (state == DATA_STATE_LOST) {
        (void)json_array_append(json_arr(result, "without_data"), id);
        (void)json_array_append(json_arr(result, "data_lost"), id);
    } else if (state == DATA_STATE_UNAVAILABLE) {
        (void)json_array_append(json_arr(result, "unavailable"), id);
    }
    if (image_status_in(mark, IMAGE_DEACTIVATED) || !json_bool(mark, "whole", false)) {
        (void)json_array_append(json_arr(result, "deactivated"), id);
    }
}

/* @err has the cause. */
static void tell_failure(const json_t *mark, bool unknown, const struct err *err)
{
    char name[256];
    observer_problem(unknown ? "it is unknown whether image \"%s\" (%s) was promoted: %s"
                             : "image \"%s\" (%s) was not promoted: %s",
                     quote_log(json_str_or(mark, "name", ""), name, sizeof(name)),
                     json_str_or(mark, "id", ""), err->msg);
}

static int promote_one(struct site_link *here, const json_t *faults, const json_t *mark,
                       json_t *result, struct err *err)
{
    const char *id = json_str_or(mark, "id", "");
    json_t *listed = json_object_get(mark, "id");
    char path[128];
    (void)snprintf(path, sizeof(path), "/v1/mirror/images/%.64s", id);
    char name[256];
    int status = site_call(here, "DELETE", path, NULL, NULL, err);
    (void)quote_log(json_str_or(mark, "name", ""), name, sizeof(name));
    if (status < 0 || status >= 300) {
        /* A call is repeated, so even a refused connection may have followed a lost reply. */
        tell_failure(mark, status < 0 || status >= 500, err);
        return err->code;
    }
    observer_tell(NOTICE_DONE, "Image \"%s\" (%s) was promoted.", name, id);
    (void)json_array_append(json_arr(result, "promoted"), listed);
    complete_base(here, mark);
    if (json_str(mark, "gone") != NULL) {
        (void)json_array_append(json_arr(result, "deleted_at_source"), listed);
        /* A full quota must not hold up a failover. */
        if (mirror_restore_owner(here, id, NULL) != 0) {
            observer_problem("%s may have no owner; its property %s then names the last one", id,
                             mirror_former_owner);
        }
    }
    note_data(here, faults, mark, result);
    return 0;
}

static bool is_silence(int code)
{
    return code == TSR_ECONNECT || code == TSR_ETIMEOUT || code == TSR_EUNAVAILABLE;
}

static int may_try(unsigned silences, struct err *err)
{
    if (interrupt_came()) {
        return err_set(err, TSR_ECANCELED, "the command was interrupted");
    }
    return silences < SILENCES_MAX
               ? 0
               : err_set(err, TSR_EUNAVAILABLE, "not tried, because this cluster is unavailable");
}

int mirror_promote(struct site_link *here, const json_t *marks, json_t **out, struct err *err)
{
    json_auto_t *history = NULL, *faults = NULL, *told = json_object();
    struct err why = {0};
    uint64_t until_ms = 0;
    unsigned silences = 0;
    int first = 0;
    *out = json_pack("{s:[],s:[],s:[],s:[],s:[],s:[]}", "promoted", "deactivated", "without_data",
                     "data_lost", "unavailable", "deleted_at_source");
    int rv = read_history(here, &history, err);
    if (rv != 0) {
        return rv;
    }
    if (lost_data_read(here, &faults, &why) != 0) {
        warn_unchecked(&why);
    }
    for (size_t n = 0; n < json_array_size(marks); n++) {
        const json_t *mark = json_array_get(marks, n);
        const char *cluster = json_str_or(mark, "cluster", "");
        int code = may_try(silences, &why);
        if (code == 0 && !is_returning(history, mark) && !json_bool(told, cluster, false)) {
            code = begin_failover(here, cluster, &until_ms, &why);
            json_set_bool(told, cluster, code == 0);
        }
        if (code == 0) {
            code = promote_one(here, faults, mark, *out, &why);
        } else {
            tell_failure(mark, false, &why);
        }
        silences = is_silence(code) ? silences + 1 : 0;
        first = first != 0 ? first : code;
    }
    uint64_t now_ms = clock_now_ms();
    if (until_ms > now_ms) {
        retry_pause((int64_t)(until_ms - now_ms));
    }
    return first == 0
               ? 0
               : err_set(err, first,
                         "the promotion is incomplete, with %zu of %zu done. Run the same "
                         "command again to continue",
                         json_array_size(json_arr(*out, "promoted")), json_array_size(marks));
}
