/* Replicators of several hosts over one metadata store. Consensus is played here: a command is
 * applied on a pool and answered on the loop, as the real one does. */
#ifndef TEST_REPAIR_REPLICATORS_H
#define TEST_REPAIR_REPLICATORS_H

#include "../replica/cluster.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/repair.h"

struct consensus {
    struct meta *meta;
    uint64_t index;
    bool quorum;
    unsigned submits;
};
static struct consensus fake;
static struct cluster c;
static struct replicator *replicators[HOSTS + 1];
static const uint64_t three[3] = {1, 2, 3}, two[2] = {1, 2};
static const uint64_t image_size = 17 * TEST_CHUNK + 99;

/* --- consensus, played ---------------------------------------------------------------------- */

struct proposal {
    struct work work;
    struct consensus_submit *req;
    struct consensus_read *read;
    struct fsm_command command;
    int status;
};

static inline void proposal_run(struct work *work)
{
    struct proposal *p = container_of(work, struct proposal, work);
    struct fsm *fsm = meta_fsm(fake.meta);
    p->status = fake.quorum ? 0 : TSR_ENOQUORUM;
    if (fake.quorum && p->req != NULL) {
        struct fsm_entry e = {
            .index = ++fake.index, .term = 1, .wall_us = 1000, .commands = &p->command, .count = 1};
        check_ok(fsm->ops->apply(fsm, &e, 1));
    }
}

static inline void proposal_done(struct work *work)
{
    struct proposal *p = container_of(work, struct proposal, work);
    if (p->read != NULL) {
        p->read->cb(p->read, p->status);
    } else {
        p->req->cb(p->req, p->status, p->command.code, p->command.result, p->command.result_size);
    }
    free(p->command.result);
    free(p);
}

static inline struct proposal *propose(void)
{
    struct proposal *p = calloc(1, sizeof *p);
    p->work = (struct work){.loop = &c.v.loop, .run = proposal_run, .done = proposal_done};
    return p;
}

void consensus_submit(struct consensus *con, struct consensus_submit *req)
{
    struct proposal *p = propose();
    con->submits++;
    p->req = req;
    p->command.data = req->data;
    p->command.size = req->size;
    memcpy(p->command.id, req->id, COMMAND_ID_SIZE);
    pool_submit(&c.v.pools[2].base, &p->work);
}

void consensus_read_index(struct consensus *con, struct consensus_read *req)
{
    struct proposal *p = propose();
    (void)con;
    p->read = req;
    pool_submit(&c.v.pools[2].base, &p->work);
}

/* --- commands ------------------------------------------------------------------------------- */

struct command {
    struct meta_submit submit;
    bool done;
    int status;
};

static inline void command_cb(struct meta_submit *req, int status, json_t *result,
                              const struct err *err)
{
    struct command *cmd = req->arg;
    (void)result;
    cmd->done = true;
    cmd->status = status;
    if (status != 0) {
        print_error("%s\n", err->msg);
    }
}

static inline void command(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static inline void command(const char *fmt, ...)
{
    char text[2048];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    for (char *p = text; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    struct command cmd = {.submit = {.loop = &c.v.loop, .cb = command_cb, .arg = &cmd}};
    cmd.submit.command = json_parse(text, strlen(text));
    assert_non_null(cmd.submit.command);
    meta_submit(fake.meta, &cmd.submit);
    virtual_until(&c.v, &cmd.done);
    check_ok(cmd.status);
}

static inline const char *image_id(unsigned n)
{
    static char id[40];
    snprintf(id, sizeof id, "00000000-0000-4000-8000-%012u", n);
    return id;
}

/* Of the upload of image @n, as cluster_store makes it. */
static inline const char *session_text(unsigned n)
{
    static char hex[2 * SESSION_ID_SIZE + 1];
    uint8_t id[SESSION_ID_SIZE];
    memset(id, (int)(100 + n), sizeof id);
    hex_encode(id, sizeof id, hex);
    return hex;
}

static inline void saving(unsigned n)
{
    command("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
            "'container_format':'bare'}}",
            image_id(n));
    command("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'upload'}", image_id(n),
            session_text(n));
}

static inline void activate(unsigned n, const struct chunk_id *manifest, const char *replicas,
                            const char *placement)
{
    char hex[65], hash[129], sum[33];
    hex_encode(manifest->bytes, 32, hex);
    memset(hash, 'a', 128);
    hash[128] = '\0';
    memset(sum, 'b', 32);
    sum[32] = '\0';
    command("{'op':'image.activate','id':'%s','session':'%s','manifest':'%s','size':%llu,"
            "'virtual_size':%llu,'checksum':'%s','os_hash_algo':'sha512','os_hash_value':'%s',"
            "'replicas':%s,'placement':%s,'write_replicas':1}",
            image_id(n), session_text(n), hex, (unsigned long long)image_size,
            (unsigned long long)image_size, sum, hash, replicas, placement);
}

static inline const char *replica_state(unsigned n, unsigned host)
{
    static char text[16];
    struct meta_view *view;
    json_t *image;
    char key[8];
    snprintf(key, sizeof key, "%u", host);
    check_ok(meta_view_open(fake.meta, &view));
    check_ok(meta_image_get(view, image_id(n), &image));
    str_copy(text, sizeof text, json_str_or(json_obj(image, "replicas"), key, "none"));
    json_decref(image);
    meta_view_close(view);
    return text;
}

/* --- the hosts ------------------------------------------------------------------------------ */

static inline int setup(void **state)
{
    struct kv *kv;
    struct err err;
    (void)state;
    cluster_init(&c, 3);
    check_ok(kv_mem_open(meta_database_count, &kv));
    memset(&fake, 0, sizeof fake);
    check_ok(meta_open(kv, &fake.meta, &err));
    fake.quorum = true;
    meta_attach(fake.meta, &fake, &c.v.loop);
    for (unsigned i = 1; i <= HOSTS; i++) {
        command("{'op':'host.add','name':'host%u','zone':'z','roles':['image','voter'],"
                "'api_url':'https://h%u:9292','peer_address':'h%u:9293','raft_address':'h%u:9294',"
                "'version':'1'}",
                i, i, i, i);
    }
    memset(replicators, 0, sizeof replicators);
    return 0;
}

static inline void start(unsigned host)
{
    check_ok(replicator_new(&c.ctx[host], fake.meta, &replicators[host]));
}

static inline void closed_cb(void *arg)
{
    *(bool *)arg = true;
}

static inline void stop(unsigned host)
{
    bool closed = false;
    if (replicators[host] != NULL) {
        replicator_close(replicators[host], closed_cb, &closed);
        check(!closed);
        virtual_until(&c.v, &closed);
        replicators[host] = NULL;
    }
}

static inline int teardown(void **state)
{
    (void)state;
    for (unsigned i = 1; i <= HOSTS; i++) {
        stop(i);
    }
    cluster_settle(&c);
    meta_detach(fake.meta);
    cluster_settle(&c);
    meta_close(fake.meta);
    cluster_end(&c);
    return 0;
}

static inline bool whole(unsigned host, const struct chunk_id *id, unsigned image)
{
    uint64_t good;
    return env_manifest_has(&c.envs[host], id) == 0 &&
           cluster_read(&c, host, id, image, 0, UINT64_MAX, NULL, 0, false, &good) == 0 &&
           good == image_size;
}

static inline struct replicator_stats stats(unsigned host)
{
    struct replicator_stats s;
    replicator_stats(replicators[host], &s);
    return s;
}

#endif
