/* Replicators of some hosts over one metadata store. Consensus is played: a command is applied on a
 * pool and answered on the loop, as the real one does. A test may look in right before a command is
 * applied, and right after. */
#ifndef TEST_REPAIR_REPLICAS_H
#define TEST_REPAIR_REPLICAS_H

#include "../replica/cluster.h"
#include "heap.h"
#include "tessera/meta.h"
#include "tessera/repair.h"

enum { IMAGE_SIZE = 9 * TEST_CHUNK + 99 };

static struct {
    struct cluster c;
    struct meta *meta;
    uint64_t index;
    bool quorum;
    struct replicator *replicators[HOSTS + 1];
    void (*before)(const char *command), (*after)(const char *command);
    void (*confirmed)(void); /* a linearizable read was answered */
    int64_t later_us;        /* added to the time of further entries */
    uint64_t round_trip_ms;  /* of each command and each linearizable read */
} w;

struct proposal {
    struct work work;
    struct timer timer;
    struct consensus_submit *req;
    struct consensus_read *read;
    struct fsm_command command;
    int status;
};

/* One more entry of the log; ' stands for ". Its outcome. */
static inline int enters(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static inline int enters(const char *fmt, ...)
{
    char text[2048];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    for (char *p = text; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    struct fsm *fsm = meta_fsm(w.meta);
    struct fsm_command command = {.data = text, .size = strlen(text)};
    struct fsm_entry e = {.index = ++w.index,
                          .term = 1,
                          .wall_us = 1000 + w.later_us,
                          .commands = &command,
                          .count = 1};
    memcpy(command.id, &w.index, sizeof(w.index));
    command.id[15] = 1;
    check_ok(fsm->ops->apply(fsm, &e, 1));
    free(command.result);
    return command.code;
}

static inline void proposal_run(struct work *work)
{
    struct proposal *p = container_of(work, struct proposal, work);
    struct fsm *fsm = meta_fsm(w.meta);
    p->status = w.quorum ? 0 : TSR_ENOQUORUM;
    if (!w.quorum || p->req == NULL) {
        return;
    }
    if (w.before != NULL) {
        w.before(p->req->data);
    }
    struct fsm_entry e = {
        .index = ++w.index, .term = 1, .wall_us = 1000, .commands = &p->command, .count = 1};
    check_ok(fsm->ops->apply(fsm, &e, 1));
    if (w.after != NULL) {
        w.after(p->req->data);
    }
}

static inline void proposal_done(struct work *work)
{
    struct proposal *p = container_of(work, struct proposal, work);
    if (p->read != NULL) {
        if (w.confirmed != NULL) {
            w.confirmed();
        }
        p->read->cb(p->read, p->status);
    } else {
        p->req->cb(p->req, p->status, p->command.code, p->command.result, p->command.result_size);
    }
    free(p->command.result);
    free(p);
}

static inline void proposal_arrives(struct timer *timer)
{
    pool_submit(&w.c.v.pools[2].base, &container_of(timer, struct proposal, timer)->work);
}

static inline void propose(struct proposal of)
{
    heap_pause(true); /* memory runs out in the product only */
    struct proposal *p = calloc(1, sizeof(*p));
    heap_pause(false);
    assert_non_null(p);
    *p = of;
    p->work = (struct work){.loop = &w.c.v.loop, .run = proposal_run, .done = proposal_done};
    timer_init(&p->timer, &w.c.v.loop, proposal_arrives);
    if (w.round_trip_ms > 0) {
        timer_start(&p->timer, w.round_trip_ms);
    } else {
        proposal_arrives(&p->timer);
    }
}

void consensus_submit(struct consensus *consensus, struct consensus_submit *req)
{
    struct proposal p = {.req = req, .command = {.data = req->data, .size = req->size}};
    (void)consensus;
    memcpy(p.command.id, req->id, COMMAND_ID_SIZE);
    propose(p);
}

void consensus_read_index(struct consensus *consensus, struct consensus_read *req)
{
    (void)consensus;
    propose((struct proposal){.read = req});
}

/* --- images --------------------------------------------------------------------------------- */

static inline const char *image_id(unsigned n)
{
    static char ring[4][40];
    static unsigned at;
    char *id = ring[at++ % 4];
    snprintf(id, 40, "00000000-0000-4000-8000-%012u", n);
    return id;
}

/* The id of a session that is all bytes @n. */
static inline const char *session_text(unsigned n)
{
    static char hex[2 * SESSION_ID_SIZE + 1];
    uint8_t id[SESSION_ID_SIZE];
    memset(id, (int)n, sizeof(id));
    hex_encode(id, sizeof(id), hex);
    return hex;
}

/* Image @n, stored on @hosts and placed on @placement, such as "[1,2]". */
static inline struct chunk_id stored(unsigned n, const uint64_t *hosts, size_t count,
                                     const char *placement)
{
    char hex[65], hash[129], replicas[64] = "[";
    struct chunk_id id = cluster_store(&w.c, (unsigned)hosts[0], n, IMAGE_SIZE, hosts, count);
    hex_encode(id.bytes, 32, hex);
    memset(hash, 'a', 128);
    hash[128] = '\0';
    for (size_t i = 0; i < count; i++) {
        size_t size = strlen(replicas);
        snprintf(replicas + size, sizeof(replicas) - size, "%llu%c", (unsigned long long)hosts[i],
                 i + 1 < count ? ',' : ']');
    }
    check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                    "'container_format':'bare'}}",
                    image_id(n)));
    check_ok(enters("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'upload'}",
                    image_id(n), session_text(100 + n)));
    check_ok(enters("{'op':'image.activate','id':'%s','session':'%s','manifest':'%s','size':%d,"
                    "'virtual_size':null,'checksum':'%.32s','os_hash_algo':'sha512',"
                    "'os_hash_value':'%s','replicas':%s,'placement':%s,'write_replicas':1}",
                    image_id(n), session_text(100 + n), hex, IMAGE_SIZE, hash, hash, replicas,
                    placement));
    return id;
}

/* By the record. */
static inline bool is_present(unsigned n, unsigned host)
{
    struct meta_view *view;
    json_t *image;
    char key[8];
    snprintf(key, sizeof(key), "%u", host);
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_image_get(view, image_id(n), &image));
    bool present = strcmp(json_str_or(json_obj(image, "replicas"), key, ""), "present") == 0;
    json_decref(image);
    meta_view_close(view);
    return present;
}

/* By the disk. */
static inline bool is_whole(unsigned host, const struct chunk_id *id, unsigned n)
{
    uint64_t good;
    return env_manifest_has(&w.c.envs[host], id) == 0 &&
           cluster_read(&w.c, host, id, n, 0, UINT64_MAX, NULL, 0, false, &good) == 0 &&
           good == IMAGE_SIZE;
}

/* --- life ----------------------------------------------------------------------------------- */

static inline void add_hosts(void)
{
    for (unsigned i = 1; i <= HOSTS; i++) {
        check_ok(enters("{'op':'host.add','name':'host%u','zone':'z','roles':['image','voter'],"
                        "'api_url':'https://h%u:9292','peer_address':'h%u:9293',"
                        "'raft_address':'h%u:9294','version':'1'}",
                        i, i, i, i));
        check_ok(enters("{'op':'host.state','id':%u,'state':'up'}", i));
    }
}

static inline int setup(void **state)
{
    struct kv *kv;
    struct err err;
    (void)state;
    memset(&w, 0, sizeof(w));
    cluster_init(&w.c, 3);
    check_ok(kv_mem_open(meta_database_count, &kv));
    check_ok(meta_open(kv, &w.meta, &err));
    w.quorum = true;
    meta_attach(w.meta, (struct consensus *)(void *)&w, &w.c.v.loop);
    add_hosts();
    return 0;
}

static inline void starts(unsigned host)
{
    check_ok(replicator_new(&w.c.ctx[host], w.meta, &w.replicators[host]));
}

static inline void closed_cb(void *arg)
{
    *(bool *)arg = true;
}

static inline void stops(unsigned host)
{
    bool closed = false;
    if (w.replicators[host] != NULL) {
        replicator_close(w.replicators[host], closed_cb, &closed);
        virtual_until(&w.c.v, &closed);
        w.replicators[host] = NULL;
    }
}

static inline int teardown(void **state)
{
    (void)state;
    w.before = w.after = NULL;
    w.confirmed = NULL;
    for (unsigned i = 1; i <= HOSTS; i++) {
        stops(i);
    }
    cluster_settle(&w.c);
    meta_detach(w.meta);
    cluster_settle(&w.c);
    meta_close(w.meta);
    cluster_end(&w.c);
    return 0;
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

#endif
