/* tessera image verify: each host that has a replica of an image reads and hashes it
 * (verify_job.c). Meanwhile hosts fetch damaged data from other hosts. At the end the command waits
 * for that, and lists the replicas that are still incomplete. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/image/deleted.h"
#include "cli/replica/commands.h"
#include "cli/replica/verify_job.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/sys/clock.h"

enum { HEAL_WAIT_MS = 120000, HEAL_STALL_MS = 10000, HEAL_LOOK_S = 2 };

/* A host reads several chunks of a large image at once. So it has no more to do if images of one
 * chunk go together, and the round trips for them overlap. */
enum { SMALL_BYTES = 4 << 20, GROUP_MAX = 128 };

struct verify {
    struct verify_job job;
    bool unknown;      /* a host could not tell, for example because it is down */
    const char *after; /* skip the ids up to this one; NULL: none */
    char last[64];     /* the last image that was verified */
    bool ended_early;
    unsigned images, replicas;
    json_t *group; /* images that will be read together */
    /* [{image, host, damaged, healed | unknown}]: replicas that were not as recorded */
    json_t *found;
    json_t *missing;     /* ids of images of which no host has the data */
    json_t *unavailable; /* {id: cause} of images whose data may be where no host can read it */
    json_t *unchecked;   /* ids of other images of which no replica could be read */
    json_t *whole;       /* its keys are the ids of images of which a whole replica was seen */
    size_t without_data; /* those in `missing` that have never had any */
};

/* --- the images ----------------------------------------------------------------------------- */

/* Whether the image has been deleted for good since it was listed. */
static bool is_deleted(struct cli *cli, const char *id)
{
    char path[600];
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/replicas", id);
    return connection_try(&cli->conn, "GET", path, NULL, NULL) == 404;
}

/* A mark of damage comes from a host's report, which outlasts a repair by a moment. And a host
 * outside the placement may have the only replica. So this reads those before an image is given
 * up. */
static bool find_whole(struct verify *v, const char *id, const json_t *about)
{
    const json_t *lists[] = {json_arr(about, "replicas"), json_arr(about, "other_replicas")};
    for (size_t n = 0; n < array_len(lists); n++) {
        for (size_t i = 0; i < json_array_size(lists[n]); i++) {
            const json_t *replica = json_array_get(lists[n], i);
            const char *host = json_str_or(replica, "host", "");
            bool unread =
                json_bool(replica, "damaged", false) || (n > 0 && verify_job_is_present(replica));
            if (unread && strcmp(json_str_or(replica, "host_state", ""), "down") != 0 &&
                verify_job_read_replica(&v->job, id, host, true) == 0 &&
                (v->job.quick || verify_job_read_replica(&v->job, id, host, false) == 0)) {
                return true;
            }
        }
    }
    return false;
}

/* Judges an image of which no whole replica was seen so far. False: that was canceled. */
static bool judge_doubtful(struct verify *v, const char *id, const struct verify_result *result)
{
    const json_t *about = result->about;
    const char *cause = json_str(about, "unavailable");
    bool listed = json_array_size(result->replicas) > 0, any_read = false;
    for (size_t i = 0; i < json_array_size(result->replicas); i++) {
        any_read = any_read || json_str(json_array_get(result->replicas, i), "unknown") == NULL;
    }
    if (cause == NULL && any_read) {
        return true; /* its replicas are in `found` */
    }
    bool whole = find_whole(v, id, about);
    if (verify_job_is_canceled(&v->job)) {
        return false;
    }
    if (whole) {
        v->replicas++;
        json_set_bool(v->whole, id, true);
    } else if (cause != NULL) {
        json_set_str(v->unavailable, id, cause);
    } else if (listed) {
        (void)json_array_append_new(v->unchecked, json_string(id));
    } else {
        (void)json_array_append_new(v->missing, json_string(id));
        v->without_data += json_str(about, "manifest") == NULL;
    }
    return true;
}

static int judge_image(struct cli *cli, struct verify *v, const char *id,
                       const struct verify_result *result)
{
    for (size_t i = 0; i < json_array_size(result->replicas); i++) {
        json_t *one = json_array_get(result->replicas, i);
        bool is_whole = json_int(one, "damaged", -1) == 0;
        if (!is_whole && is_deleted(cli, id)) {
            return CLI_OK;
        }
        v->replicas++;
        v->unknown = v->unknown || json_object_get(one, "unknown") != NULL;
        if (is_whole) {
            json_set_bool(v->whole, id, true);
        } else {
            (void)json_array_append(v->found, one);
        }
    }
    if (!json_bool(v->whole, id, false) && !judge_doubtful(v, id, result)) {
        return CLI_FAILED;
    }
    v->images++;
    (void)str_copy(v->last, sizeof(v->last), id);
    return CLI_OK;
}

/* Asks once more for the replicas of an image, and says why that fails. */
static int list_again(struct cli *cli, const char *id, struct verify_result *result)
{
    char path[600];
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/replicas", id);
    return cli_call(cli, "GET", path, NULL, &result->about);
}

/* What could not be read in company is read alone here. */
static int take_result(struct cli *cli, struct verify *v, const json_t *image,
                       struct verify_result *result)
{
    const char *id = json_str_or(image, "id", "");
    if (!result->complete && !verify_job_is_canceled(&v->job)) {
        if (is_deleted(cli, id)) {
            return CLI_OK;
        }
        int rv = result->about == NULL ? list_again(cli, id, result) : CLI_OK;
        if (rv != CLI_OK) {
            return rv;
        }
        verify_job_read_image(&v->job, image, result);
    }
    return result->complete ? judge_image(cli, v, id, result) : CLI_FAILED;
}

/* The results count in the order of the list, so that --after skips nothing that was not read. */
static int verify_group(struct cli *cli, struct verify *v)
{
    struct verify_result results[GROUP_MAX] = {0};
    int rv = CLI_OK;
    verify_job_read_images(&v->job, v->group, results);
    for (size_t n = 0; n < json_array_size(v->group); n++) {
        if (rv == CLI_OK) {
            rv = take_result(cli, v, json_array_get(v->group, n), &results[n]);
        }
        verify_job_free_result(&results[n]);
    }
    (void)json_array_clear(v->group);
    return rv;
}

/* A small image waits for others, so verify_group must follow the last one. */
static int verify_image(struct cli *cli, const json_t *image, struct verify *v)
{
    bool is_large = json_int(image, "size", 0) > SMALL_BYTES;
    int rv = is_large ? verify_group(cli, v) : CLI_OK;
    if (rv != CLI_OK) {
        return rv;
    }
    if (json_array_append_new(v->group, json_deep_copy(image)) != 0) {
        tsr_out_of_memory();
    }
    return is_large || json_array_size(v->group) == GROUP_MAX ? verify_group(cli, v) : CLI_OK;
}

/* --- the end -------------------------------------------------------------------------------- */

struct damage {
    unsigned replicas; /* that are still not whole */
    int64_t chunks;
    bool has_source; /* one of them can be repaired from a whole replica */
};

/* A disk may have failed after the replica was listed. What is on it is not known to be damaged. */
static bool turned_unavailable(struct cli *cli, struct verify *v, json_t *one)
{
    const char *id = json_str_or(one, "image", ""), *cause = NULL;
    char path[600];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/replicas", id);
    (void)connection_try(&cli->conn, "GET", path, NULL, &answer);
    if (json_str(answer, "unavailable") != NULL && !json_bool(v->whole, id, false)) {
        json_set_str(v->unavailable, id, json_str(answer, "unavailable"));
    }
    for (size_t i = 0; i < json_array_size(json_arr(answer, "replicas")); i++) {
        const json_t *replica = json_array_get(json_arr(answer, "replicas"), i);
        if (json_equal(json_object_get(replica, "host"), json_object_get(one, "host"))) {
            cause = json_str(replica, "unavailable");
        }
    }
    if (cause != NULL) {
        v->unknown = true;
        json_set_str(one, "unknown", cause);
        (void)json_object_del(one, "damaged");
        (void)json_object_del(one, "healed");
    }
    return cause != NULL;
}

static struct damage look_again(struct cli *cli, struct verify *v)
{
    struct damage left = {0};
    for (size_t i = 0; i < json_array_size(v->found); i++) {
        json_t *one = json_array_get(v->found, i);
        if (json_str(one, "unknown") != NULL || json_bool(one, "healed", false)) {
            continue;
        }
        const char *id = json_str_or(one, "image", "");
        int64_t damaged = verify_job_read_replica(&v->job, id, json_str_or(one, "host", ""), true);
        bool healed = damaged == 0;
        if (!healed && is_deleted(cli, id)) {
            (void)json_array_remove(v->found, i--);
            continue;
        }
        if (!healed && turned_unavailable(cli, v, one)) {
            continue;
        }
        json_set_bool(one, "healed", healed);
        if (healed) {
            (void)json_object_del(v->unavailable, id);
            json_set_bool(v->whole, id, true);
        } else {
            left.replicas++;
            left.chunks += damaged > 0 ? damaged : json_int(one, "damaged", 0);
            left.has_source = left.has_source || json_bool(v->whole, id, false);
        }
    }
    return left;
}

/* Replicas that are all damaged can still complete each other, unless they lack the same chunk. So
 * we wait for them only while the repair makes progress. Returns how many are not whole. */
static unsigned wait_healed(struct cli *cli, struct verify *v)
{
    uint64_t began_ms = clock_now_ms(), progress_ms = began_ms;
    struct damage left = look_again(cli, v);
    while (left.replicas > 0 && clock_now_ms() - began_ms < HEAL_WAIT_MS && !interrupt_came() &&
           (left.has_source || clock_now_ms() - progress_ms < HEAL_STALL_MS)) {
        int64_t before = left.chunks;
        (void)sleep(HEAL_LOOK_S);
        left = look_again(cli, v);
        progress_ms = left.chunks < before ? clock_now_ms() : progress_ms;
    }
    verify_job_clear_line();
    return left.replicas;
}

static const char *outcome_of(const struct verify *v, const json_t *one)
{
    if (json_bool(one, "healed", false)) {
        return "healed";
    }
    return json_bool(v->whole, json_str_or(one, "image", ""), false)
               ? "NOT healed"
               : "NOT healed, and no intact replica was found";
}

/* One line for each host and reason. Returns how many replicas were not checked. */
static unsigned tell_unknown(const struct verify *v)
{
    char text[COUNT_TEXT];
    unsigned all = 0;
    const char *line;
    json_auto_t *lines = json_object();
    json_t *count;
    for (size_t i = 0; i < json_array_size(v->found); i++) {
        const json_t *one = json_array_get(v->found, i);
        const char *why = json_str(one, "unknown");
        char_auto_t *key = NULL;
        if (why != NULL) {
            tsr_assert(
                asprintf(&key, "not checked on %s: %s", json_str_or(one, "host", "?"), why) >= 0);
            json_set_int(lines, key, json_int(lines, key, 0) + 1);
            all++;
        }
    }
    json_object_foreach(lines, line, count)
    {
        (void)printf("%s %s\n", str_count(text, json_integer_value(count), "replica"), line);
    }
    return all;
}

static void tell(const struct verify *v, unsigned left)
{
    char one_text[COUNT_TEXT], two_text[COUNT_TEXT];
    const char *id;
    json_t *cause;
    json_object_foreach(v->unavailable, id, cause)
    {
        (void)printf("%s: its data is unavailable while %s\n", id, json_string_value(cause));
    }
    for (size_t i = 0; i < json_array_size(v->missing); i++) {
        (void)printf("%s: no host has its data\n",
                     json_string_value(json_array_get(v->missing, i)));
    }
    for (size_t i = 0; i < json_array_size(v->found); i++) {
        const json_t *one = json_array_get(v->found, i);
        int64_t damaged = json_int(one, "damaged", 0);
        if (json_str(one, "unknown") == NULL) {
            (void)printf("%s on %s: %s %s damaged or missing: %s\n", json_str_or(one, "image", ""),
                         json_str_or(one, "host", ""), str_count(one_text, damaged, "chunk"),
                         damaged == 1 ? "was" : "were", outcome_of(v, one));
        }
    }
    unsigned unknown = tell_unknown(v);
    (void)printf("%s with %s verified: ", str_count(one_text, v->images, "image"),
                 str_count(two_text, v->replicas - unknown, "replica"));
    size_t unavailable = json_object_size(v->unavailable);
    if (unavailable > 0) {
        (void)printf("%s %s unavailable, ", str_count(one_text, (int64_t)unavailable, "image"),
                     unavailable == 1 ? "is" : "are");
    }
    size_t unchecked = json_array_size(v->unchecked);
    if (unchecked > 0) {
        (void)printf("%s could not be checked, ", str_count(one_text, (int64_t)unchecked, "image"));
    }
    if (left == 0 && json_array_size(v->missing) == 0) {
        (void)puts(unavailable + unchecked > 0                           ? "and no damage was found"
                   : unknown == 0 && v->after == NULL && !v->ended_early ? "all are intact"
                                                                         : "these are intact");
    } else {
        size_t missing = json_array_size(v->missing);
        (void)printf("%s %s missing, %s %s damaged\n",
                     str_count(one_text, (int64_t)missing, "image"), missing == 1 ? "is" : "are",
                     str_count(two_text, left, "replica"), left == 1 ? "is" : "are");
    }
}

/* An image is not known to be lost while one of its replicas could not be checked. */
static size_t count_lost(const struct verify *v)
{
    json_auto_t *lost = json_object(), *unchecked = json_object();
    for (size_t i = 0; i < json_array_size(v->found); i++) {
        const json_t *one = json_array_get(v->found, i);
        const char *id = json_str_or(one, "image", "");
        if (json_str(one, "unknown") != NULL || json_str(v->unavailable, id) != NULL) {
            json_set_bool(unchecked, id, true);
            (void)json_object_del(lost, id);
        } else if (!json_bool(v->whole, id, false) && !json_bool(unchecked, id, false)) {
            json_set_bool(lost, id, true);
        }
    }
    return json_object_size(lost) + json_array_size(v->missing) - v->without_data;
}

/* Snapshots that lack the same chunk are "damaged" until their hosts have reported it, and
 * "missing" afterwards. Scripts read those words, so the conclusion goes to standard error. */
static void tell_lost(const struct verify *v)
{
    char images[COUNT_TEXT];
    size_t lost = count_lost(v);
    if (lost == 0) {
        return;
    }
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "tessera: %s %s no intact replica. To bring the lost chunks back from a backup, "
                  "run `tessera backup fill DIRECTORY`. Without a backup, "
                  "`tessera image download IMAGE --salvage --file FILE` saves what is left\n",
                  str_count(images, (int64_t)lost, "image"), lost == 1 ? "has" : "have");
}

static int verify_list(struct cli *cli, struct verify *v, const json_t *images)
{
    int rv = CLI_OK;
    for (size_t i = 0; i < json_array_size(images); i++) {
        v->job.all_bytes += (double)json_int(json_array_get(images, i), "size", 0);
    }
    for (size_t i = 0; i < json_array_size(images) && rv == CLI_OK; i++) {
        rv = verify_image(cli, json_array_get(images, i), v);
    }
    return rv == CLI_OK ? verify_group(cli, v) : rv;
}

static int note_size(struct cli *cli, const json_t *image, void *sizes)
{
    (void)cli;
    if (json_set_int(sizes, json_str_or(image, "id", ""), json_int(image, "size", 0)) != 0) {
        tsr_out_of_memory();
    }
    return CLI_OK;
}

static int higher_id_first(const void *a, const void *b)
{
    return strcasecmp(*(const char *const *)b, *(const char *const *)a);
}

/* Appends {id, size} of the images behind @after in the falling order of ids, which no change of an
 * image alters, and in which new images come first. The lists are read twice, as an image may move
 * to one that was just read. */
static int list_by_id(struct cli *cli, const char *after, json_t *images)
{
    json_auto_t *sizes = tsr_need(json_object());
    for (int pass = 0; pass < 2; pass++) {
        int rv = cli_each_image(cli, note_size, sizes);
        if (rv != CLI_OK || (rv = deleted_each(cli, note_size, sizes)) != CLI_OK) {
            return rv;
        }
    }
    const char **ids = tsr_need(calloc(json_object_size(sizes) + 1, sizeof(*ids)));
    size_t count = 0;
    for (void *at = json_object_iter(sizes); at != NULL; at = json_object_iter_next(sizes, at)) {
        if (after == NULL || strcasecmp(json_object_iter_key(at), after) < 0) {
            ids[count++] = json_object_iter_key(at);
        }
    }
    qsort((void *)ids, count, sizeof(*ids), higher_id_first);
    for (size_t i = 0; i < count; i++) {
        json_t *image =
            json_pack("{s:s,s:O}", "id", ids[i], "size", json_object_get(sizes, ids[i]));
        if (json_array_append_new(images, image) != 0) {
            tsr_out_of_memory();
        }
    }
    free((void *)ids);
    return CLI_OK;
}

/* Verifies all images, or those behind one. It can take days, so it can be continued. */
static int verify_all(struct cli *cli, struct verify *v)
{
    json_auto_t *images = tsr_need(json_array());
    if (v->after != NULL && !uuid_valid(v->after)) {
        (void)fprintf(stderr, "tessera: --after takes the whole ID of an image, but %s is none\n",
                      v->after);
        return CLI_REFUSED;
    }
    int rv = list_by_id(cli, v->after, images);
    interrupt_catch();
    if (rv == CLI_OK) {
        rv = verify_list(cli, v, images);
    }
    if (rv != CLI_OK && (v->last[0] != '\0' || v->after != NULL)) {
        verify_job_clear_line();
        (void)fprintf(stderr, "tessera: to continue: tessera image verify --all%s --after %s\n",
                      v->job.quick ? " --quick" : "", v->last[0] != '\0' ? v->last : v->after);
    }
    return rv;
}

static int verify_some(struct cli *cli, struct verify *v)
{
    json_auto_t *images = json_array();
    int rv = CLI_OK;
    for (int n = 0; n < cli->argc && rv == CLI_OK; n++) {
        char path[64], id[CLI_IMAGE_ID];
        json_t *image = NULL;
        rv = cli_find_image(cli, cli->argv[n], id);
        if (rv == CLI_OK) {
            (void)snprintf(path, sizeof(path), "/v2/images/%s", id);
            rv = cli_call(cli, "GET", path, NULL, &image);
        }
        (void)json_array_append_new(images, image);
    }
    return rv == CLI_OK ? verify_list(cli, v, images) : rv;
}

int cmd_image_verify(struct cli *cli)
{
    struct verify v = {.after = cli_option(cli, "--after")};
    bool all = cli_flag(cli, "--all"), quick = cli_flag(cli, "--quick");
    if (all == (cli->argc > 0) || cli_needs(v.after != NULL && !all, "--after", "--all")) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    v.found = json_array();
    v.missing = json_array();
    v.unchecked = json_array();
    v.whole = json_object();
    v.unavailable = json_object();
    v.group = json_array();
    verify_job_begin(&v.job, cli, all, quick);
    rv = all ? verify_all(cli, &v) : verify_some(cli, &v);
    v.ended_early = verify_job_is_canceled(&v.job);
    bool some = v.ended_early && v.images > 0; /* tell what was found */
    if (v.ended_early) {
        (void)fputs("tessera: the verification ended early, as it was canceled\n", stderr);
    }
    if (rv == CLI_OK || some) {
        verify_job_ignore_cancel(&v.job);
        unsigned left = wait_healed(cli, &v);
        bool whole = left == 0 && !v.unknown && json_array_size(v.missing) == 0 &&
                     json_object_size(v.unavailable) == 0;
        rv = whole && !some ? CLI_OK : CLI_FAILED;
        if (cli->json) {
            json_auto_t *out =
                json_pack("{s:I,s:I,s:O,s:O,s:O,s:O}", "images", (json_int_t)v.images, "replicas",
                          (json_int_t)v.replicas, "damaged", v.found, "missing", v.missing,
                          "unavailable", v.unavailable, "unchecked", v.unchecked);
            print_json(out);
        } else {
            tell(&v, left);
            tell_lost(&v);
        }
    }
    verify_job_end(&v.job);
    json_decref(v.found);
    json_decref(v.missing);
    json_decref(v.unchecked);
    json_decref(v.whole);
    json_decref(v.unavailable);
    json_decref(v.group);
    return rv;
}
