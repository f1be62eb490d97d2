/* Memory runs out once, at whichever allocation of a replicator: it goes on soon, and in the end
 * this host has what it should have, and nothing else. */
#include "replicas.h"
#include "tessera/base/log.h"

enum { HOST = 3, SOON_MS = 20 * 1000 };

static const uint64_t two[] = {1, 2};

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* The disks, and what the pools do, have memory. */
static void work_has_memory(bool begins)
{
    heap_pause(begins);
}

static bool has(const struct chunk_id *id, unsigned n)
{
    heap_pause(true);
    bool there = env_manifest_has(&w.c.envs[HOST], id) == 0;
    check(!is_present(n, HOST) || there);
    heap_pause(false);
    return there;
}

static void soon(const struct chunk_id *id, unsigned n, bool there)
{
    uint64_t began = loop_now_ms(&w.c.v.loop);
    while (has(id, n) != there) {
        check(loop_now_ms(&w.c.v.loop) - began < SOON_MS);
        virtual_sleep(&w.c.v, 500);
    }
}

static void a_replicator_that_lacks_memory_goes_on_soon(void **state)
{
    (void)state;
    if (!heap_can_fail()) {
        skip();
    }
    bool hit = true;
    unsigned n = 1;
    w.c.v.around = work_has_memory;
    for (; hit; n++) {
        struct chunk_id id = stored(n, two, 2, "[1,2,3]");
        starts(HOST); /* a process that lacks memory when it starts ends at once */
        heap_fail(n - 1, false);
        soon(&id, n, true);
        virtual_sleep(&w.c.v, 1000);
        heap_pause(true);
        check(is_present(n, HOST) && is_whole(HOST, &id, n));
        check_ok(enters("{'op':'image.place','id':'%s','placement':[1,2]}", image_id(n)));
        heap_pause(false);
        soon(&id, n, false);
        hit = heap_ok();
        stops(HOST);
    }
    print_message("%u allocations failed\n", n - 2);
    check(n > 50);
}

/* No placement wants it here, but the hosts that should keep it have lost theirs. */
static void the_last_replica_stays_whatever_memory_lacks(void **state)
{
    static const uint64_t three[] = {1, 2, 3};
    (void)state;
    if (!heap_can_fail()) {
        skip();
    }
    bool hit = true;
    unsigned after = 0;
    struct chunk_id id = stored(1, three, 3, "[1,2]");
    check_ok(env_manifest_drop(&w.c.envs[1], &id));
    check_ok(env_manifest_drop(&w.c.envs[2], &id));
    w.c.v.around = work_has_memory;
    for (; hit; after++) {
        starts(HOST);
        heap_fail(after, false);
        virtual_sleep(&w.c.v, 4000);
        hit = heap_ok();
        stops(HOST);
        check_ok(env_manifest_has(&w.c.envs[HOST], &id));
    }
    print_message("%u allocations failed\n", after - 1);
    check(after > 10);
}

/* --- sessions whose hosts went away --------------------------------------------------------- */

static char session_hex[2 * SESSION_ID_SIZE + 1];

/* An image that names that session. */
static void names(unsigned image, unsigned session, const char *kind)
{
    uint8_t id[SESSION_ID_SIZE];
    session_id(session, id);
    hex_encode(id, sizeof(id), session_hex);
    check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                    "'container_format':'bare'}}",
                    image_id(image)));
    check_ok(enters("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'%s'}",
                    image_id(image), session_hex, kind));
}

/* Its data is complete, and it names no session any more. */
static void staged(unsigned image)
{
    char hash[129];
    memset(hash, 'a', 128);
    hash[128] = '\0';
    names(image, 1, "stage");
    check_ok(enters("{'op':'image.stage','id':'%s','session':'%s','manifest':'%.64s','size':%d,"
                    "'virtual_size':null,'checksum':'%.32s','os_hash_algo':'sha512',"
                    "'os_hash_value':'%s','replicas':[1],'placement':[1],'write_replicas':1}",
                    image_id(image), session_hex, hash, IMAGE_SIZE, hash, hash));
}

static void what_a_session_left_stays_only_while_an_image_names_it(void **state)
{
    (void)state;
    if (!heap_can_fail()) {
        skip();
    }
    bool hit = true;
    unsigned n = 1;
    w.c.v.around = work_has_memory;
    staged(1);
    for (; hit; n++) {
        unsigned sessions[] = {10 * n, 10 * n + 1, 10 * n + 2}; /* images name the first two */
        for (unsigned i = 0; i < 3; i++) {
            check_ok(env_put(&w.c.envs[HOST], sessions[i], sessions[i]));
            if (i < 2) {
                names(sessions[i], sessions[i], "upload");
            }
        }
        starts(HOST);
        virtual_sleep(&w.c.v, 14000);
        heap_fail(n - 1, false);
        virtual_sleep(&w.c.v, 20000);
        hit = heap_ok();
        stops(HOST);
        for (unsigned i = 0; i < 3; i++) {
            check_int(env_has_file(&w.c.envs[HOST], sessions[i]), i < 2);
            check_ok(env_session_end(&w.c.envs[HOST], sessions[i]));
            if (i < 2) {
                check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(sessions[i])));
            }
        }
    }
    print_message("%u allocations failed\n", n - 2);
    check(n > 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        with(a_replicator_that_lacks_memory_goes_on_soon),
        with(the_last_replica_stays_whatever_memory_lacks),
        with(what_a_session_left_stays_only_while_an_image_names_it)};
    heap_spare_libraries();
    log_set_sink(quiet, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
