/* Two commands work on one pool, on hosts that both believe they hold the admin endpoint. Each call
 * to rbd or to the daemon is a step, at which a command may pause for long, fail, or die before or
 * after the call has had its effect. Survey, plan, job and catalog are real; Ceph and the daemon
 * are played here. */
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

#include "agents/ceph/copy.h"
#include "agents/ceph/job.h"
#include "agents/ceph/survey.h"
#include "tessera/base/str.h"
#include "tessera/client/connection.h"
#include "test.h"

#define FSID "11111111-2222-3333-4444-555555555555"
#define POOL FSID "/images"
#define PREFIX "tessera-1-0-"

enum { IMAGES = 4, RBD_MAX = 200, COMMANDS = 2, STEPS = 400, SEEDS = 300, SIZE = 7 };

struct rbd_image {
    char name[CEPH_NAME]; /* "": removed */
    const char *data;
    bool snap, is_protected, cloned;
    bool foreign;
    bool meddled; /* somebody has removed or unprotected its snapshot */
};

struct image {
    char id[UUID_TEXT + 1];
    const char *fate; /* NULL: it is not made yet */
    bool has_data;
    bool was_in_pool; /* rbd goes by names, so no command can guard against a swap between two calls
                       */
    json_t *entry;
};

static struct world {
    struct rbd_image pool[RBD_MAX]; /* the index is the rbd id */
    size_t made;
    struct image images[IMAGES];
    int64_t applied;
    unsigned seed, dice;
    int steps;
    bool calm, adopt;
    const char *status; /* NULL: one without warnings */
    const char *broken; /* the first rule that was */
} w;

static struct command {
    pthread_t thread;
    sem_t turn;
    bool dead;
} commands[COMMANDS];
static _Thread_local struct command *self; /* NULL: the main thread, which meets no faults */
static sem_t main_turn;

static bool chance(unsigned one_in)
{
    return (unsigned)rand_r(&w.dice) % one_in == 0;
}

static void rule(bool kept, const char *text)
{
    w.broken = kept || w.broken != NULL ? w.broken : text;
}

static bool time_passes(void);

/* Returns whether the call has its effect. A command that dies meanwhile has left rbd running. */
static bool step(void)
{
    if (self == NULL) {
        return true;
    }
    if (self->dead) {
        return false;
    }
    if (time_passes()) {
        (void)sem_post(&main_turn);
        (void)sem_wait(&self->turn);
    }
    self->dead = w.calm || chance(25);
    return self->dead ? chance(2) : !chance(25);
}

/* The answer to a call that had its effect may be lost. */
static int outcome(int rv, struct err *err)
{
    rv = self != NULL && (self->dead || chance(40)) ? TSR_ETIMEOUT : rv;
    return rv == 0 ? 0 : err_set(err, rv, "%s", err_text(rv));
}

/* --- Ceph ----------------------------------------------------------------------------------- */

static struct rbd_image *named(const char *name)
{
    for (size_t i = 0; i < w.made; i++) {
        if (strcmp(w.pool[i].name, name) == 0) {
            return &w.pool[i];
        }
    }
    return NULL;
}

static struct rbd_image *make(const char *name, const char *data)
{
    tsr_assert(w.made < RBD_MAX && named(name) == NULL);
    struct rbd_image *made = &w.pool[w.made++];
    (void)str_copy(made->name, sizeof(made->name), name);
    made->data = data;
    return made;
}

static struct image *image_of(const char *text)
{
    for (size_t i = 0; i < IMAGES; i++) {
        if (strstr(text, w.images[i].id) != NULL) {
            return &w.images[i];
        }
    }
    return NULL;
}

static bool is(const struct image *image, const char *fate)
{
    return image != NULL && image->fate != NULL && strcmp(image->fate, fate) == 0;
}

static bool in_state(const json_t *entry, const char *state)
{
    return strcmp(json_str_or(entry, "state", ""), state) == 0;
}

int ceph_rbd_list(const struct ceph_rbd *r, json_t **out, struct err *err)
{
    (void)r;
    int rv = outcome(step() ? 0 : TSR_EIO, err);
    *out = rv == 0 ? json_object() : NULL;
    for (size_t i = 0; rv == 0 && i < w.made; i++) {
        if (w.pool[i].name[0] != '\0') {
            (void)json_object_set(*out, w.pool[i].name, json_true());
        }
    }
    return rv;
}

int ceph_rbd_list_protected(const struct ceph_rbd *r, size_t count, json_t **out, struct err *err)
{
    (void)r;
    (void)count;
    int rv = outcome(step() ? 0 : TSR_EIO, err);
    *out = rv == 0 ? json_object() : NULL;
    for (size_t i = 0; rv == 0 && i < w.made; i++) {
        if (w.pool[i].name[0] != '\0' && w.pool[i].is_protected) {
            (void)json_object_set_new(
                *out, w.pool[i].name,
                json_pack("{s:o,s:i}", "id", json_sprintf("%zu", i), "size", SIZE));
        }
    }
    return rv;
}

int ceph_rbd_info(const struct ceph_rbd *r, const char *name, bool snapshot, struct ceph_info *out,
                  struct err *err)
{
    (void)r;
    bool works = step();
    const struct rbd_image *found = named(name);
    if (!works || found == NULL || (snapshot && !found->snap)) {
        return outcome(works ? TSR_ENOENT : TSR_EIO, err);
    }
    *out = (struct ceph_info){
        .size = SIZE, .has_snapshots = found->snap, .is_protected = found->is_protected};
    (void)snprintf(out->id, sizeof(out->id), "%d", (int)(found - w.pool));
    return outcome(0, err);
}

/* The image that a call changes or reads, or NULL with the call's result in *rv. */
static struct rbd_image *touch(const char *name, int *rv)
{
    bool works = step();
    struct rbd_image *found = works ? named(name) : NULL;
    *rv = found != NULL ? 0 : works ? TSR_ENOENT : TSR_EIO;
    rule(found == NULL || !found->foreign, "a foreign image was touched");
    return found;
}

int ceph_rbd_snapshot(const struct ceph_rbd *r, const char *name, struct err *err)
{
    (void)r;
    int rv;
    struct rbd_image *found = touch(name, &rv);
    if (found != NULL) {
        found->snap = true;
    }
    return outcome(rv, err);
}

int ceph_rbd_protect(const struct ceph_rbd *r, const char *name, struct err *err)
{
    (void)r;
    int rv;
    struct rbd_image *found = touch(name, &rv);
    if (found != NULL) {
        found->is_protected = found->snap;
    }
    return outcome(found != NULL && !found->snap ? TSR_ENOENT : rv, err);
}

int ceph_rbd_rename(const struct ceph_rbd *r, const char *from, const char *to, struct err *err)
{
    (void)r;
    int rv;
    struct rbd_image *found = touch(from, &rv);
    if (found != NULL && named(to) != NULL) {
        rv = TSR_EEXIST;
    } else if (found != NULL) {
        (void)str_copy(found->name, sizeof(found->name), to);
    }
    return outcome(rv, err);
}

int ceph_rbd_unlink(const struct ceph_rbd *r, const char *name, struct err *err)
{
    (void)r;
    (void)name;
    rule(false, "a whole rename was taken for half of one");
    return outcome(TSR_EIO, err);
}

static void check_removal(const struct rbd_image *found)
{
    const struct image *owner = image_of(found->name);
    rule(!found->foreign, "a foreign image was removed");
    rule(owner == NULL || is(owner, "deleted"), "the copy of a living image was removed");
}

int ceph_rbd_remove(const struct ceph_rbd *r, const char *name, const struct ceph_info *info,
                    struct err *err)
{
    (void)r;
    if (info != NULL && info->has_snapshots) {
        struct rbd_image *by_id = &w.pool[strtol(info->id, NULL, 10)];
        if (!step() || by_id->cloned) {
            return outcome(by_id->cloned ? TSR_EBUSY : TSR_EIO, err);
        }
        check_removal(by_id);
        by_id->snap = by_id->is_protected = false;
    }
    bool works = step();
    struct rbd_image *found = works ? named(name) : NULL;
    int rv = found != NULL ? 0 : works ? TSR_ENOENT : TSR_EIO;
    if (found != NULL && !found->snap) {
        check_removal(found);
        found->name[0] = '\0';
    }
    return outcome(found != NULL && found->snap ? TSR_EBUSY : rv, err);
}

/* An image's id stands for its data, and for the hash of that. */
int ceph_copy_in(struct connection *conn, const struct ceph_rbd *r, const json_t *image,
                 const char *name, struct err *err)
{
    (void)conn;
    (void)r;
    struct rbd_image *made = step() ? make(name, "half") : NULL;
    if (made == NULL || !step()) {
        return outcome(TSR_EIO, err);
    }
    made->data = image_of(json_str(image, "id"))->id;
    return outcome(0, err);
}

int ceph_copy_hash(const struct ceph_rbd *r, const char *name, int64_t size,
                   char hash_out[CEPH_HASH], struct err *err)
{
    (void)r;
    (void)size;
    const struct rbd_image *found = step() ? named(name) : NULL;
    rule(found == NULL || !found->foreign || w.adopt, "a foreign image was read");
    (void)str_copy(hash_out, CEPH_HASH, found != NULL ? found->data : "");
    return outcome(found != NULL ? 0 : TSR_EIO, err);
}

int ceph_copy_back(struct connection *conn, const struct ceph_rbd *r, const char *name,
                   int64_t size, char hash_out[CEPH_HASH], struct err *err)
{
    (void)conn;
    (void)r;
    (void)size;
    int rv;
    struct image *image = image_of(name);
    const struct rbd_image *found = touch(name, &rv);
    if (found == NULL || image->has_data || !is(image, "present")) {
        return outcome(found == NULL ? rv : TSR_ECONFLICT, err);
    }
    image->has_data = true;
    w.applied++;
    (void)str_copy(hash_out, CEPH_HASH, found->data);
    return outcome(0, err);
}

/* --- the daemon ----------------------------------------------------------------------------- */

static json_t *page_of(const char *what)
{
    json_t *list = json_array();
    for (struct image *i = w.images; i < w.images + IMAGES; i++) {
        if (strcmp(what, "images") == 0 && is(i, "present")) {
            (void)json_array_append_new(list, json_pack("{s:s,s:i,s:s?,s:b}", "id", i->id, "size",
                                                        SIZE, "sha512", i->has_data ? i->id : NULL,
                                                        "wanted", i->has_data));
        } else if (strcmp(what, "entries") == 0 && i->entry != NULL) {
            json_t *shown = json_deep_copy(i->entry);
            (void)json_set_str(shown, "image", i->fate);
            (void)json_array_append_new(list, shown);
        }
    }
    return json_pack("{s:o}", what, list);
}

static void store(struct image *image, json_t *entry)
{
    if (entry != NULL) {
        (void)json_set_int(entry, "version", json_int(image->entry, "version", 0) + 1);
        (void)json_set_str(entry, "id", image->id);
        (void)json_set_str(entry, "pool", POOL);
    }
    json_decref(image->entry);
    image->entry = entry;
    w.applied++;
}

static int change(struct image *image, const char *path, const json_t *body, json_t **out)
{
    int64_t version =
        body != NULL ? json_int(body, "version", -1) : strtol(strchr(path, '=') + 1, NULL, 10);
    if (version != json_int(image->entry, "version", 0) || is(image, "deleted") != (body == NULL)) {
        return 409;
    }
    rule(!in_state(body, "posted") || in_state(image->entry, "posted"), "the command has posted");
    rule(body == NULL || in_state(body, "posted") || image->has_data, "a snapshot was given up");
    store(image, json_deep_copy(body));
    *out = json_deep_copy(image->entry);
    return 200;
}

int connection_try(struct connection *conn, const char *method, const char *path,
                   const json_t *body, json_t **out)
{
    (void)conn;
    int status = 200;
    if (!step()) {
        return TSR_ECONNECT;
    }
    if (strcmp(method, "GET") != 0) {
        status = change(image_of(path), path, body, out);
    } else if (strcmp(path, "/v1/ceph") == 0) {
        *out = json_pack("{s:s,s:s,s:I}", "pool", POOL, "temp_prefix", PREFIX, "applied",
                         (json_int_t)w.applied);
    } else if (strcmp(path, "/v1/status") == 0) {
        *out = json_loads(w.status != NULL ? w.status : "{\"warnings\":[]}", 0, NULL);
    } else {
        *out = page_of(strrchr(path, '/') + 1);
    }
    return outcome(0, NULL) == 0 ? status : TSR_ETIMEOUT;
}

const char *connection_trouble(const struct connection *conn, int status, const json_t *answer)
{
    (void)conn;
    (void)status;
    (void)answer;
    return "refused";
}

char *connection_encode(const char *text)
{
    return strdup(text);
}

/* --- commands, and the people of the cloud -------------------------------------------------- */

/* Returns whether there was something to do. */
static bool pass(struct ceph_survey *s)
{
    struct connection conn = {0};
    struct ceph_rbd r = {.fsid = FSID, .pool = "images"};
    struct err err = {0};
    s->audit = self == NULL || chance(3);
    if (ceph_catalog_ask(&conn, &s->catalog, &err) != 0 ||
        ceph_survey_take(s, &conn, &r, &err) != 0) {
        return true;
    }
    bool worked = s->unsure;
    for (const struct ceph_task *t = s->tasks; t < s->tasks + s->count; t++) {
        struct ceph_job job = {.action = t->action,
                               .image = json_deep_copy(t->c.image),
                               .entry = json_deep_copy(t->c.entry),
                               .listed = t->c.listed,
                               .temp_listed = t->c.temp_listed,
                               .last_try = chance(2),
                               .rbd = r};
        (void)str_copy(job.name, sizeof(job.name), t->name);
        ceph_catalog_temporary(&s->catalog, job.temp, sizeof(job.temp));
        worked |= ceph_job_run(&job) == 0 || !job.lasting || t->action != CEPH_ADOPT;
        json_decref(job.image);
        json_decref(job.entry);
    }
    return worked;
}

static void *serve(void *arg)
{
    self = arg;
    (void)sem_wait(&self->turn);
    while (!w.calm) {
        struct ceph_survey s = {.adopt = w.adopt};
        for (self->dead = false; !self->dead;) {
            (void)pass(&s);
        }
        ceph_survey_free(&s);
    }
    (void)sem_post(&main_turn);
    return NULL;
}

static void create(struct image *image)
{
    struct rbd_image *there = named(image->id);
    image->fate = "present";
    image->has_data = there != NULL || !chance(3);
    w.applied++;
    if (!image->has_data) {
        there = make(image->id, image->id);
        there->snap = there->is_protected = true;
        store(image, json_pack("{s:s}", "state", "posted"));
    }
}

static void something_happens(struct image *image)
{
    struct rbd_image *there = named(image->id);
    bool offered = is(image, "present") && in_state(image->entry, "ready") && there != NULL;
    image->was_in_pool |= there != NULL;
    if (!image->was_in_pool && chance(6)) {
        there = make(image->id, "secret");
        there->snap = there->foreign = true;
    } else if (image->fate == NULL) {
        create(image);
    } else if (offered && chance(2)) {
        there->cloned = !there->cloned;
    } else if (offered && !there->foreign && !there->cloned && chance(2)) {
        there->meddled = true;
        there->is_protected = false;
        there->snap = there->snap && chance(2);
    } else if (there != NULL && !there->foreign && !there->cloned && image->has_data && chance(3)) {
        there->name[0] = '\0';
    } else if (chance(4)) {
        image->fate = is(image, "present") && chance(2) ? "kept" : "deleted";
        w.applied++;
    }
}

static void check_offers(void)
{
    for (struct image *i = w.images; i < w.images + IMAGES; i++) {
        if (in_state(i->entry, "ready") && !is(i, "deleted")) {
            const struct rbd_image *copy = &w.pool[strtol(json_str(i->entry, "rbd_id"), NULL, 10)];
            rule(copy->data == i->id && (copy->is_protected || copy->meddled),
                 "half an image is offered");
            rule(copy->name[0] == '\0' || copy == named(i->id), "it is offered before its rename");
        }
    }
}

/* Returns whether the other command goes on now. */
static bool time_passes(void)
{
    check_offers();
    if (w.calm) {
        return false;
    }
    if (chance(10)) {
        something_happens(&w.images[(unsigned)rand_r(&w.dice) % IMAGES]);
    }
    return ++w.steps >= STEPS || chance(3 + w.seed % 30);
}

static void give_turn(struct command *c)
{
    (void)sem_post(&c->turn);
    (void)sem_wait(&main_turn);
    check_offers();
}

static void storm(void)
{
    for (size_t i = 0; i < COMMANDS; i++) {
        check_int(sem_init(&commands[i].turn, 0, 0), 0);
        check_int(pthread_create(&commands[i].thread, NULL, serve, &commands[i]), 0);
    }
    for (size_t now = 0; w.steps < STEPS; now++) {
        give_turn(&commands[now % COMMANDS]);
    }
    w.calm = true;
    for (size_t i = 0; i < COMMANDS; i++) {
        give_turn(&commands[i]);
        check_int(pthread_join(commands[i].thread, NULL), 0);
        (void)sem_destroy(&commands[i].turn);
    }
}

/* While no command runs, because none can guard against a swap between two of its calls. */
static void replace_a_copy(const struct image *image)
{
    struct rbd_image *there = named(image->id);
    if (there != NULL && is(image, "present") && in_state(image->entry, "ready")) {
        there->name[0] = '\0';
        there = make(image->id, "secret");
        there->snap = there->is_protected = there->foreign = true;
    }
}

static void check_the_end(void)
{
    for (const struct rbd_image *r = w.pool; r < w.pool + w.made; r++) {
        rule(r->name[0] == '\0' || r->foreign || is(image_of(r->name), "present") ||
                 is(image_of(r->name), "kept") ||
                 (str_starts(r->name, PREFIX) && is(image_of(r->data), "kept")),
             "something is left in the pool");
    }
    for (struct image *i = w.images; i < w.images + IMAGES; i++) {
        const struct rbd_image *there = named(i->id);
        bool taken = there != NULL && there->foreign;
        rule(!is(i, "deleted") || i->entry == NULL, "an entry is left");
        rule(!is(i, "present") ||
                 (!taken && there != NULL && there->is_protected && in_state(i->entry, "ready")) ||
                 (taken && in_state(i->entry, "failed")),
             "an image is not in the pool");
        json_decref(i->entry);
    }
}

static void crashes_and_two_commands_harm_nothing(void **state)
{
    (void)state;
    const char *more = getenv("LONG");
    size_t made = 0;
    check_int(sem_init(&main_turn, 0, 0), 0);
    for (unsigned seed = 1; seed <= (more != NULL ? 10 * SEEDS : SEEDS); seed += test_stride()) {
        w = (struct world){.seed = seed, .dice = seed, .adopt = seed % 4 == 0};
        for (unsigned i = 0; i < IMAGES; i++) {
            (void)snprintf(w.images[i].id, sizeof(w.images[i].id),
                           "0000000%u-aaaa-bbbb-cccc-dddddddddddd", i);
        }
        storm();
        replace_a_copy(&w.images[seed % IMAGES]);
        struct ceph_survey s = {.adopt = w.adopt};
        for (size_t i = 0; i < w.made; i++) {
            w.pool[i].cloned = false;
        }
        int passes = 0;
        while (pass(&s) && ++passes < 10) {
            check_offers();
        }
        ceph_survey_free(&s);
        rule(passes < 10, "the work does not end");
        check_the_end();
        if (w.broken != NULL) {
            fail_msg("seed %u: %s", seed, w.broken);
        }
        made += w.made;
    }
    check(made > SEEDS);
}

/* --- single decisions ----------------------------------------------------------------------- */

static enum ceph_action decide(const char *entry_text, bool listed)
{
    json_auto_t *entry = json_loads(entry_text, 0, NULL);
    json_auto_t *image = json_pack("{s:s,s:b}", "sha512", "h", "wanted", true);
    bool present = strcmp(json_str_or(entry, "image", "present"), "present") == 0;
    if (entry != NULL && json_str(entry, "pool") == NULL) {
        (void)json_set_str(entry, "pool", POOL);
    }
    return ceph_plan_decide(&(struct ceph_case){
        .image = present ? image : NULL, .entry = entry, .pool = POOL, .listed = listed});
}

#define READY "{\"state\":\"ready\",\"rbd_id\":\"1\",\"sha512\":\"h\","

static void only_a_deletion_of_this_cluster_removes(void **state)
{
    (void)state;
    check_int(decide(READY "\"image\":\"deleted\"}", true), CEPH_REMOVE);
    check_int(decide(READY "\"image\":\"deleted\",\"inherited\":true}", true), CEPH_FORGET);
    check_int(decide(READY "\"image\":\"deleted\",\"pool\":\"other\"}", true), CEPH_FORGET);
    check_int(decide(READY "\"image\":\"unknown\"}", true), CEPH_NOTHING);
    check_int(decide(READY "\"image\":\"a later word\"}", true), CEPH_NOTHING);
    check_int(decide(READY "\"image\":\"kept\"}", true), CEPH_NOTHING);
    check_int(decide(READY "\"image\":\"kept\",\"inherited\":true}", true), CEPH_NOTHING);
    check_int(decide(READY "\"image\":\"present\",\"inherited\":true}", true), CEPH_REFRESH);
    check_int(decide("{\"state\":\"posted\",\"image\":\"deleted\",\"proven\":true}", true),
              CEPH_REMOVE);
    check_int(decide("{\"state\":\"posted\",\"image\":\"deleted\",\"proven\":false}", true),
              CEPH_FORGET);
    check_int(decide("{\"state\":\"writing\",\"image\":\"deleted\"}", true), CEPH_FORGET);
}

static int check_for_split(const char *status, bool stale)
{
    struct connection conn = {.stale = stale};
    w = (struct world){.status = status};
    return ceph_catalog_check_not_split(&conn, NULL);
}

static void only_a_current_status_rules_out_a_split(void **state)
{
    (void)state;
    check_ok(check_for_split(NULL, false));
    check_int(check_for_split(NULL, true), TSR_EUNAVAILABLE);
    check_int(check_for_split("{}", false), TSR_EUNAVAILABLE);
    check_int(check_for_split("{\"warnings\":[{\"code\":\"GENERATION_SPLIT\"}]}", false),
              TSR_EAGAIN);
}

static void an_entry_of_another_pool_proves_nothing(void **state)
{
    (void)state;
    check_int(decide(READY "\"image\":\"present\"}", true), CEPH_NOTHING);
    check_int(decide(READY "\"image\":\"present\",\"pool\":\"other\"}", true), CEPH_TAKEN);
    check_int(decide(READY "\"image\":\"present\",\"pool\":\"other\"}", false), CEPH_FILL);
    json_auto_t *queued = json_object();
    json_auto_t *posted =
        json_pack("{s:s,s:s,s:s}", "state", "posted", "image", "present", "pool", "other");
    struct ceph_case c = {.image = queued, .entry = posted, .pool = POOL, .listed = true};
    check_int(ceph_plan_decide(&c), CEPH_NOTHING);
    check_int(ceph_plan_state(&c), CEPH_MISSING);
}

static void only_the_operator_puts_a_snapshot_back(void **state)
{
    (void)state;
    json_auto_t *queued = json_object();
    json_auto_t *entry = json_pack("{s:s,s:s,s:s,s:b}", "state", "posted", "image", "present",
                                   "pool", POOL, "missing", true);
    struct ceph_case c = {.image = queued, .entry = entry, .pool = POOL, .listed = true};
    check_int(ceph_plan_decide(&c), CEPH_READ_BACK); /* which accepts only the same RBD image */
    c.adopt = true;
    check_int(ceph_plan_decide(&c), CEPH_PUT_BACK);
    json_set_bool(entry, "proven", false);
    check_int(ceph_plan_decide(&c), CEPH_NOTHING);
    json_set_bool(entry, "proven", true);
    json_set_str(queued, "sha512", "h");
    check_int(ceph_plan_decide(&c), CEPH_WITHDRAW);
}

static void temporary_names_are_no_other_words_for_rbd(void **state)
{
    (void)state;
    check(ceph_plan_is_temporary(PREFIX "0af", PREFIX));
    check(!ceph_plan_is_temporary(PREFIX, PREFIX));
    check(!ceph_plan_is_temporary(PREFIX "0a@snap", PREFIX));
    check(!ceph_plan_is_temporary("tessera-1-5-0af", PREFIX));
    check(!ceph_plan_is_temporary("0af", ""));
}

TEST_MAIN(cmocka_unit_test(crashes_and_two_commands_harm_nothing),
          cmocka_unit_test(only_a_deletion_of_this_cluster_removes),
          cmocka_unit_test(only_a_current_status_rules_out_a_split),
          cmocka_unit_test(an_entry_of_another_pool_proves_nothing),
          cmocka_unit_test(only_the_operator_puts_a_snapshot_back),
          cmocka_unit_test(temporary_names_are_no_other_words_for_rbd))
