/* The replicator: three hosts over one metadata store. */
#include "repair/lost.h"
#include "replicators.h"

/* --- cases ---------------------------------------------------------------------------------- */

static void a_host_that_missed_an_upload_is_filled(void **state)
{
    (void)state;
    for (unsigned i = 1; i <= 3; i++) {
        start(i);
    }
    virtual_sleep(&c.v, 1000); /* the first passes are over: what follows is noticed by itself */
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
    check_str(replica_state(1, 3), "present");
    check_int(stats(3).wanted, 1);
    check_int(stats(3).present, 1);
    check(stats(3).fetched_bytes > 12 * TEST_CHUNK); /* without the zero chunks */
    struct chunks_stats s;
    chunks_stats(c.envs[3].chunks, &s);
    check_int(s.reserved_count, 0);
}

static void a_repair_goes_on_while_sources_die_and_ends_when_they_are_back(void **state)
{
    (void)state;
    start(3);
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    sim_peers_down(c.peers, 1, true);
    sim_peers_down(c.peers, 2, true);
    activate(1, &id, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 30000);
    check_str(replica_state(1, 3), "missing");
    check(stats(3).failed > 1);
    sim_peers_down(c.peers, 2, false);
    virtual_sleep(&c.v, 70000);
    check(whole(3, &id, 1));
    check_str(replica_state(1, 3), "present");
}

/* Host 3 has half of image 1 when both hosts that have it go away. */
static void interrupt_repair(void)
{
    start(3);
    replicator_set_rate(replicators[3], 2 * TEST_CHUNK); /* a chunk a second */
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 9000);
    sim_peers_down(c.peers, 1, true);
    sim_peers_down(c.peers, 2, true);
}

static void a_repair_that_is_interrupted_does_not_begin_anew(void **state)
{
    (void)state;
    interrupt_repair();
    virtual_sleep(&c.v, 60000);
    check(stats(3).fetched_bytes > 5 * TEST_CHUNK);
    sim_peers_down(c.peers, 1, false);
    virtual_sleep(&c.v, 120000);
    check_str(replica_state(1, 3), "present");
    check(stats(3).fetched_bytes <= image_size);
    struct chunks_stats s;
    chunks_stats(c.envs[3].chunks, &s);
    check_int(s.reserved_count, 0);
}

/* Its data would be kept for nobody. */
static void what_an_interrupted_repair_has_goes_with_the_image(void **state)
{
    (void)state;
    struct chunks_stats s;
    interrupt_repair();
    virtual_sleep(&c.v, 10000);
    command("{'op':'image.delete','id':'%s'}", image_id(1));
    virtual_sleep(&c.v, 60000);
    chunks_stats(c.envs[3].chunks, &s);
    check_int(s.reserved_count, 0);
    check_int(s.chunk_count, 0);
}

/* Two images are being fetched and others wait, when nobody wants them here any more: they move
 * away, as when this host is emptied too, or they are deleted. */
static void what_is_not_wanted_any_more_is_not_fetched(void **state)
{
    enum { IMAGES = 8 };
    struct chunks_stats s;
    (void)state;
    start(3);
    replicator_set_rate(replicators[3], 2 * TEST_CHUNK);
    for (unsigned round = 0; round < 2; round++) {
        unsigned first = 1 + round * IMAGES;
        for (unsigned n = first; n < first + IMAGES; n++) {
            saving(n);
            struct chunk_id id = cluster_store(&c, 1, n, image_size, two, 2);
            activate(n, &id, "[1,2]", "[1,2,3]");
        }
        virtual_sleep(&c.v, 3000);
        check_int(stats(3).missing, IMAGES);
        for (unsigned n = first; n < first + IMAGES; n++) {
            command(round == 0 ? "{'op':'image.place','id':'%s','placement':[1,2]}"
                               : "{'op':'image.delete','id':'%s'}",
                    image_id(n));
        }
        uint64_t before = stats(3).fetched_bytes;
        virtual_sleep(&c.v, 10000);
        check_int(stats(3).missing, 0);
        check(stats(3).fetched_bytes <= before + 4 * TEST_CHUNK);
        virtual_sleep(&c.v, 20000);
        chunks_stats(c.envs[3].chunks, &s);
        check_int(s.reserved_count, 0);
        check_int(s.chunk_count, 0);
        check_int(stats(3).failed, 0);
    }
    command("{'op':'image.place','id':'%s','placement':[1,2,3]}", image_id(1)); /* again */
    virtual_sleep(&c.v, 60000);
    check_str(replica_state(1, 3), "present");
}

/* The chunk after @image's first one. */
static struct chunk_id second_chunk(unsigned image, uint8_t data[TEST_CHUNK])
{
    struct chunk_id chunk;
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(image, TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, TEST_CHUNK, chunk.bytes);
    return chunk;
}

/* Its file goes, and a reader finds that out. */
static void lose(unsigned host, const struct chunk_id *chunk)
{
    char hex[65], path[128];
    uint8_t got[TEST_CHUNK];
    struct chunk_get req = {0};
    hex_encode(chunk->bytes, 32, hex);
    snprintf(path, sizeof path, "/images/chunks/%.2s/%s", hex, hex);
    check_ok(fs_unlink(c.envs[host].fs, path));
    req.id = *chunk;
    req.buffer = got;
    check_code(wait_call(&c.envs[host], chunk_get, &req), TSR_ENOENT);
}

static struct chunk_id lost_name; /* of the first one */
static unsigned lost_count(unsigned host)
{
    struct chunk_id names[REPLICATOR_LOST_MAX] = {0};
    uint64_t count = replicator_lost(replicators[host], names);
    lost_name = names[0];
    return (unsigned)count;
}

static void data_that_no_host_has_is_told_until_it_is_back(void **state)
{
    (void)state;
    uint8_t data[TEST_CHUNK];
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, three, 3);
    activate(1, &id, "[1,2,3]", "[1,2,3]");
    struct chunk_id chunk = second_chunk(1, data);
    start(3);
    virtual_sleep(&c.v, 1000);
    check_int(lost_count(3), 0);
    lose(3, &chunk);
    lose(2, &chunk);
    sim_peers_down(c.peers, 1, true); /* it has the chunk: nothing is lost */
    virtual_sleep(&c.v, 120000);
    check_int(lost_count(3), 0);
    check_int(stats(3).missing, 1);
    sim_peers_down(c.peers, 1, false);
    virtual_sleep(&c.v, 70000);
    check(whole(3, &id, 1));
    check_int(stats(3).missing, 0);

    lose(3, &chunk);
    lose(1, &chunk); /* nobody has it now */
    virtual_sleep(&c.v, 60000);
    check_int(lost_count(3), 1);
    check_int(stats(3).missing, 0); /* it is not "still fetching" */
    check(chunk_id_equal(&lost_name, &id));
    sim_peers_down(c.peers, 1, true);
    virtual_sleep(&c.v, 120000);
    check_int(lost_count(3), 1); /* that a host is away now makes it no better */
    stop(3);
    start(3); /* nor does a restart */
    sim_peers_down(c.peers, 1, false);
    virtual_sleep(&c.v, 70000);
    check_int(lost_count(3), 1);

    saving(2); /* the same data is uploaded again */
    struct upload u;
    upload_open(&u, &c, 1, 200, 1, image_size, two, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check(chunk_id_equal(&u.result.manifest, &id));
    activate(2, &id, "[1,2]", "[1,2]");
    virtual_sleep(&c.v, 70000);
    check_int(lost_count(3), 0);
    check(whole(3, &id, 1));
}

static void data_that_is_stored_again_is_not_called_lost_for_long(void **state)
{
    (void)state;
    uint8_t data[TEST_CHUNK];
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, three, 3);
    activate(1, &id, "[1,2,3]", "[1,2,3]");
    struct chunk_id chunk = second_chunk(1, data);
    start(3);
    for (unsigned host = 1; host <= 3; host++) {
        lose(host, &chunk);
    }
    virtual_sleep(&c.v, 60000);
    check_int(lost_count(3), 1);
    struct upload u;
    upload_open(&u, &c, 1, 200, 1, image_size, three, 3, 3);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    virtual_sleep(&c.v, 1100);
    check_int(lost_count(3), 0);
}

/* One chunk is lost everywhere: that is no reason to look at all other images again and again. */
static void a_chunk_that_is_lost_for_good_costs_the_others_nothing(void **state)
{
    (void)state;
    char hex[65], path[128];
    struct chunk_id id, chunk;
    uint8_t data[TEST_CHUNK], got[TEST_CHUNK];
    for (unsigned n = 1; n <= 20; n++) {
        saving(n);
        id = cluster_store(&c, 1, n, image_size, three, 3);
        activate(n, &id, "[1,2,3]", "[1,2,3]");
    }
    start(3);
    virtual_sleep(&c.v, 1000);
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(1, TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, sizeof data, chunk.bytes);
    hex_encode(chunk.bytes, 32, hex);
    snprintf(path, sizeof path, "/images/chunks/%.2s/%s", hex, hex);
    for (unsigned host = 1; host <= 3; host++) {
        struct chunk_get req = {0};
        check_ok(fs_unlink(c.envs[host].fs, path));
        req.id = chunk;
        req.buffer = got;
        check_code(wait_call(&c.envs[host], chunk_get, &req), TSR_ENOENT);
    }
    virtual_sleep(&c.v, 60000);
    uint64_t before = sim_fs_calls(c.envs[3].fs, SIM_FS_OPEN);
    uint64_t failed_before = stats(3).failed;
    virtual_sleep(&c.v, 8 * 60 * 1000);
    check(stats(3).failed > 8);
    /* 240 of them are looks at the disk, and each attempt opens the 14 chunks of that one image */
    uint64_t verified = 14 * (stats(3).failed - failed_before);
    check(sim_fs_calls(c.envs[3].fs, SIM_FS_OPEN) - before - verified < 300);
}

static void a_recorded_replica_that_is_gone_is_fetched_again(void **state)
{
    (void)state;
    char hex[65], path[128];
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, three, 3);
    activate(1, &id, "[1,2,3]", "[1,2,3]");
    check_ok(env_manifest_drop(&c.envs[3], &id));
    env_collect(&c.envs[3]);
    unsigned submits = fake.submits;
    start(3);
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
    check_str(replica_state(1, 3), "present");
    check_int(fake.submits - submits, 2); /* missing, present */
    /* a manifest whose file is bad: the same */
    hex_encode(id.bytes, 32, hex);
    snprintf(path, sizeof path, "/images/manifests/%.2s/%s", hex, hex);
    check_ok(fs_unlink(c.envs[3].fs, path));
    stop(3);
    start(3);
    virtual_sleep(&c.v, 5000);
    check_ok(env_manifest_has(&c.envs[3], &id));
}

/* A host with new disks hears from the log that it has all it had. */
static void a_recorded_replica_that_never_came_is_fetched_at_once(void **state)
{
    (void)state;
    start(3);
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2,3]", "[1,2,3]");
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
    check_str(replica_state(1, 3), "present");
}

static void a_quarantined_chunk_is_put_back(void **state)
{
    (void)state;
    char hex[65], path[128];
    uint8_t data[TEST_CHUNK], got[TEST_CHUNK];
    struct chunk_get req = {0};
    struct chunks_stats s;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, three, 3);
    activate(1, &id, "[1,2,3]", "[1,2,3]");
    start(3);
    virtual_sleep(&c.v, 1000);
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(1, TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, sizeof data, req.id.bytes);
    hex_encode(req.id.bytes, 32, hex);
    snprintf(path, sizeof path, "/images/chunks/%.2s/%s", hex, hex);
    check(sim_fs_flip(c.envs[3].fs, path, 3, 1));
    req.buffer = got;
    req.verify = true;
    check_code(wait_call(&c.envs[3], chunk_get, &req), TSR_ECORRUPT);
    virtual_sleep(&c.v, 60000);
    chunks_stats(c.envs[3].chunks, &s);
    check_int(s.lost_count, 0);
    check(whole(3, &id, 1));
    check_int(s.reserved_count, 0);
}

static void a_deleted_image_is_dropped_and_collected(void **state)
{
    (void)state;
    struct chunks_stats s;
    saving(1);
    saving(2);
    struct chunk_id one = cluster_store(&c, 1, 1, image_size, three, 3);
    struct chunk_id two_id = cluster_store(&c, 1, 2, image_size, three, 3);
    activate(1, &one, "[1,2,3]", "[1,2,3]");
    activate(2, &two_id, "[1,2,3]", "[1,2,3]");
    start(2);
    virtual_sleep(&c.v, 3000);
    check(whole(2, &one, 1));
    command("{'op':'image.delete','id':'%s'}", image_id(1));
    virtual_sleep(&c.v, 3000);
    check_code(env_manifest_has(&c.envs[2], &one), TSR_ENOENT);
    check(whole(2, &two_id, 2));
    command("{'op':'image.delete','id':'%s'}", image_id(2));
    virtual_sleep(&c.v, 3000);
    chunks_stats(c.envs[2].chunks, &s);
    check_int(s.chunk_count, 0);
    check_int(s.manifest_count, 0);
}

static void a_sealed_upload_that_is_not_active_yet_is_kept(void **state)
{
    (void)state;
    struct upload u;
    start(1);
    start(2);
    saving(1);
    upload_open(&u, &c, 1, 101, 1, image_size, two, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    stop(2);
    start(2); /* a full check right now */
    virtual_sleep(&c.v, 20 * 60 * 1000);
    check(whole(2, &u.result.manifest, 1));
    activate(1, &u.result.manifest, "[1,2]", "[1,2]");
    uint8_t session[SESSION_ID_SIZE];
    memset(session, 1, sizeof session);
    replica_session_end(&c.ctx[1], session, two, 2);
    virtual_sleep(&c.v, 20 * 60 * 1000);
    check(whole(1, &u.result.manifest, 1));
    check(whole(2, &u.result.manifest, 1));
}

/* The hosts sealed it, and then the image went away: no image ever named the manifest. */
static void a_sealed_upload_that_comes_to_nothing_is_dropped_soon(void **state)
{
    (void)state;
    struct chunks_stats s;
    uint8_t session[SESSION_ID_SIZE];
    struct upload u;
    start(1);
    start(2);
    virtual_sleep(&c.v, 1000);
    saving(1);
    upload_open(&u, &c, 1, 101, 1, image_size, two, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    virtual_sleep(&c.v, 20000); /* undecided: the session keeps it */
    check_ok(env_manifest_has(&c.envs[2], &u.result.manifest));
    command("{'op':'image.abort','id':'%s','session':'%s'}", image_id(1), session_text(1));
    memset(session, 1, sizeof session);
    replica_session_end(&c.ctx[1], session, two, 2);
    virtual_sleep(&c.v, 20000);
    for (unsigned host = 1; host <= 2; host++) {
        check_code(env_manifest_has(&c.envs[host], &u.result.manifest), TSR_ENOENT);
        chunks_stats(c.envs[host].chunks, &s);
        check_int(s.chunk_count, 0);
    }
}

static void a_moved_replica_is_dropped_only_after_its_successor_is_present(void **state)
{
    (void)state;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2]");
    start(2);
    command("{'op':'image.place','id':'%s','placement':[1,3]}", image_id(1));
    virtual_sleep(&c.v, 30000);
    check(whole(2, &id, 1)); /* 3 has it not yet */
    start(3);
    virtual_sleep(&c.v, 30000);
    check(whole(3, &id, 1));
    check_str(replica_state(1, 3), "present");
    check_code(env_manifest_has(&c.envs[2], &id), TSR_ENOENT);
    check(strcmp(replica_state(1, 2), "present") != 0);
}

static void every_image_with_the_data_has_a_say(void **state)
{
    (void)state;
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    for (unsigned n = 1; n <= 300; n++) {
        saving(n);
        activate(n, &id, "[1,2]", n < 300 ? "[1,2]" : "[1,3]");
    }
    for (unsigned i = 1; i <= 3; i++) {
        start(i);
    }
    virtual_sleep(&c.v, 30000);
    check(whole(3, &id, 1));
    check_str(replica_state(300, 3), "present");
    command("{'op':'image.place','id':'%s','placement':[1,3]}", image_id(1)); /* look again */
    virtual_sleep(&c.v, 30000);
    check(whole(3, &id, 1));
}

static void nothing_is_dropped_without_a_quorum(void **state)
{
    (void)state;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2]");
    command("{'op':'image.delete','id':'%s'}", image_id(1));
    fake.quorum = false;
    start(2);
    virtual_sleep(&c.v, 20 * 60 * 1000);
    check(whole(2, &id, 1));
    fake.quorum = true;
    virtual_sleep(&c.v, 20 * 60 * 1000);
    check_code(env_manifest_has(&c.envs[2], &id), TSR_ENOENT);
}

/* For a moment, it has applied its removal and still reaches the leader. */
static void a_removed_host_keeps_its_replicas(void **state)
{
    (void)state;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2]");
    command("{'op':'host.remove','id':2}");
    command("{'op':'image.place','id':'%s','placement':[1]}", image_id(1));
    start(1);
    start(2);
    virtual_sleep(&c.v, 20 * 60 * 1000);
    check(whole(2, &id, 1));
}

/* One replica of a large image takes hours, so a new rate cannot wait for the next one. */
static void a_new_rate_applies_to_the_replica_that_is_being_fetched(void **state)
{
    (void)state;
    start(3);
    replicator_set_rate(replicators[3], 2 * TEST_CHUNK / 5); /* a chunk in five seconds */
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 9000);
    check(stats(3).fetched_bytes > 0);
    check_str(replica_state(1, 3), "missing");
    replicator_set_rate(replicators[3], 0);
    virtual_sleep(&c.v, 25000);
    check_str(replica_state(1, 3), "present");
}

static void the_rate_is_kept(void **state)
{
    (void)state;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    start(3);
    replicator_set_rate(replicators[3], 2 * TEST_CHUNK); /* shared by two repairs */
    virtual_sleep(&c.v, 5000);
    check(stats(3).fetched_bytes <= 6 * TEST_CHUNK);
    virtual_sleep(&c.v, 20000);
    check(whole(3, &id, 1));
}

/* Many small images must not be copied faster than a large one. */
static void the_rate_is_kept_from_image_to_image(void **state)
{
    enum { IMAGES = 12 };
    (void)state;
    start(3);
    replicator_set_rate(replicators[3], 2 * TEST_CHUNK);
    for (unsigned n = 1; n <= IMAGES; n++) {
        saving(n);
        struct chunk_id id = cluster_store(&c, 1, n, TEST_CHUNK, two, 2);
        activate(n, &id, "[1,2]", "[1,2,3]");
    }
    virtual_sleep(&c.v, 3000);
    check(stats(3).fetched_bytes > 0);
    check(stats(3).fetched_bytes <= 10 * TEST_CHUNK);
    virtual_sleep(&c.v, 20000);
    check_int(stats(3).fetched_bytes, IMAGES * TEST_CHUNK);
}

static void closing_at_any_moment_ends(void **state)
{
    (void)state;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    sim_peers_delay(c.peers, 0, 2);
    for (unsigned round = 0; round < 120; round++) {
        start(3);
        for (unsigned n = 0; n < round * 3; n++) {
            virtual_step(&c.v, UINT64_MAX);
        }
        stop(3);
        cluster_settle(&c);
        check_int(bufpool_in_use(c.ctx[3].repair_buffers), 0);
        struct chunks_stats s;
        chunks_stats(c.envs[3].chunks, &s);
        check_int(s.reserved_count, 0);
        if (round % 10 == 9 && env_manifest_drop(&c.envs[3], &id) == 0) {
            env_collect(&c.envs[3]);
        }
    }
}

static void many_images_are_filled_a_few_at_a_time(void **state)
{
    (void)state;
    enum { IMAGES = 30 };
    struct chunk_id ids[IMAGES];
    size_t most = 0;
    for (unsigned i = 0; i < IMAGES; i++) {
        saving(i + 1);
        ids[i] = cluster_store(&c, 1, i + 1, image_size, two, 2);
        activate(i + 1, &ids[i], "[1,2]", "[1,2,3]");
    }
    start(3);
    for (unsigned n = 0; n < 200000 && stats(3).present < IMAGES; n++) {
        virtual_step(&c.v, UINT64_MAX);
        size_t in_use = bufpool_in_use(c.ctx[3].repair_buffers);
        most = in_use > most ? in_use : most;
        check(stats(3).fetching <= 2);
    }
    check(most <= 8 && most > 0);
    for (unsigned i = 0; i < IMAGES; i++) {
        check(whole(3, &ids[i], i + 1));
    }
}

/* --- pins ----------------------------------------------------------------------------------- */

static void pin(unsigned host, unsigned n, const struct chunk_id *manifest, chunk_pin_fn call)
{
    struct chunk_pin one = {.manifest = *manifest, .asked_us = loop_wall_us(&c.v.loop)};
    struct chunk_pin_change req = {0};
    str_copy(one.name, sizeof one.name, image_id(n));
    req.pins = &one;
    req.pin_count = 1;
    check_ok(wait_call(&c.envs[host], call, &req));
}

static size_t pin_count(unsigned host)
{
    struct chunk_pin *pins;
    size_t count;
    check_ok(chunk_pins(c.envs[host].chunks, &pins, &count));
    free(pins);
    return count;
}

/* When it came here; 0: not yet. */
static int64_t pin_here_us(unsigned host)
{
    struct chunk_pin *pins;
    size_t count;
    check_ok(chunk_pins(c.envs[host].chunks, &pins, &count));
    check_int(count, 1);
    int64_t here_us = pins[0].here_us;
    free(pins);
    return here_us;
}

static struct chunk_id on_one_and_two(unsigned n)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, image_size, two, 2);
    activate(n, &id, "[1,2]", "[1,2]");
    return id;
}

static bool has(unsigned host, const struct chunk_id *id)
{
    return chunk_manifest_here(c.envs[host].chunks, id);
}

static void a_pinned_image_is_fetched_and_kept_until_it_is_unpinned(void **state)
{
    (void)state;
    struct chunk_id id = on_one_and_two(1);
    struct chunks_stats s;
    unsigned submits = fake.submits;
    start(3);
    virtual_sleep(&c.v, 20000);
    check(!has(3, &id));
    pin(3, 1, &id, chunk_pin_add);
    check_int(pin_here_us(3), 0);
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
    int64_t here_us = pin_here_us(3);
    check(here_us > loop_wall_us(&c.v.loop) - 5000000);
    stop(3); /* and after a restart of the host, over many full checks */
    cluster_store_again(&c, 3);
    start(3);
    virtual_sleep(&c.v, 40 * 60 * 1000);
    check(whole(3, &id, 1));
    check_int(pin_here_us(3), here_us);
    check_str(replica_state(1, 3), "none");
    check_int(fake.submits, submits); /* nobody else is told */
    pin(3, 1, &id, chunk_pin_remove);
    virtual_sleep(&c.v, 10000);
    check(!has(3, &id));
    chunks_stats(c.envs[3].chunks, &s);
    check_int(s.chunk_count, 0);
}

static void a_pin_keeps_a_replica_that_moves_away(void **state)
{
    (void)state;
    struct chunk_id id = on_one_and_two(1);
    start(2);
    start(3);
    pin(2, 1, &id, chunk_pin_add);
    command("{'op':'image.place','id':'%s','placement':[1,3]}", image_id(1));
    virtual_sleep(&c.v, 20 * 60 * 1000);
    check(whole(3, &id, 1));
    check(whole(2, &id, 1));
    check_str(replica_state(1, 2), "present"); /* as it is */
    pin(2, 1, &id, chunk_pin_remove);
    virtual_sleep(&c.v, 10000);
    check(!has(2, &id));
    check_str(replica_state(1, 2), "none");
}

static void the_pin_of_a_deleted_image_goes_with_it(void **state)
{
    (void)state;
    struct chunk_id id = on_one_and_two(1), other = on_one_and_two(2);
    start(3);
    pin(3, 1, &id, chunk_pin_add);
    pin(3, 2, &other, chunk_pin_add);
    virtual_sleep(&c.v, 5000);
    check(has(3, &id) && has(3, &other));
    command("{'op':'image.delete','id':'%s'}", image_id(1));
    virtual_sleep(&c.v, 30000);
    check(!has(3, &id) && has(3, &other));
    check_int(pin_count(3), 1);
    fake.quorum = false; /* what is not known for sure stays */
    pin(3, 9, &id, chunk_pin_add);
    virtual_sleep(&c.v, 60000);
    check_int(pin_count(3), 2);
    fake.quorum = true;
    virtual_sleep(&c.v, 60000);
    check_int(pin_count(3), 1);
}

static void what_is_over_the_limit_goes_the_least_used_first(void **state)
{
    (void)state;
    struct chunk_id ids[3] = {on_one_and_two(1), on_one_and_two(2), on_one_and_two(3)};
    c.ctx[3].pin_limits.bytes_max = (int64_t)image_size * 5 / 2;
    start(3);
    for (unsigned i = 0; i < 2; i++) {
        pin(3, i + 1, &ids[i], chunk_pin_add);
        virtual_sleep(&c.v, 15000);
        check(has(3, &ids[i]));
    }
    chunk_pin_note(c.envs[3].chunks, image_id(1), CHUNK_PIN_READ);
    virtual_sleep(&c.v, 1000);
    pin(3, 3, &ids[2], chunk_pin_add);
    virtual_sleep(&c.v, 120000);
    check(has(3, &ids[0]) && !has(3, &ids[1]) && has(3, &ids[2]));
    check_int(pin_count(3), 2);
}

static void without_room_a_pinned_image_waits_and_those_here_go(void **state)
{
    (void)state;
    struct chunk_id id = on_one_and_two(1);
    struct chunks_stats s;
    chunks_stats(c.envs[3].chunks, &s);
    c.ctx[3].pin_limits.free_min = s.available_bytes;
    start(3);
    pin(3, 1, &id, chunk_pin_add);
    virtual_sleep(&c.v, 120000);
    check(!has(3, &id));
    check_int(pin_count(3), 1);
    check_int(stats(3).failed, 0);
    c.ctx[3].pin_limits.free_min = 0;
    virtual_sleep(&c.v, 30000);
    check(whole(3, &id, 1));
    c.ctx[3].pin_limits.free_min = s.available_bytes;
    virtual_sleep(&c.v, 120000);
    check(!has(3, &id));
    check_int(pin_count(3), 0);
    chunks_stats(c.envs[3].chunks, &s);
    check_int(s.chunk_count, 0);
}

/* --- no room ---------------------------------------------------------------------------------- */

static void room_for(unsigned host, int64_t bytes)
{
    sim_fs_limit(c.envs[host].fs, bytes < 0 ? 0 : (int64_t)sim_fs_used(c.envs[host].fs) + bytes);
}

static struct chunk_id wanted_by_three(unsigned n, uint64_t size)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, size, two, 2);
    activate(n, &id, "[1,2]", "[1,2,3]");
    return id;
}

static void what_there_is_no_room_for_is_not_begun_again_and_again(void **state)
{
    (void)state;
    room_for(3, 5 * TEST_CHUNK); /* of 14 */
    start(3);
    virtual_sleep(&c.v, 60000); /* the room is known */
    struct chunk_id id = wanted_by_three(1, image_size);
    virtual_sleep(&c.v, 20 * 60000);
    check_int(stats(3).fetched_bytes, 0);
    check(stats(3).failed >= 1 && stats(3).failed <= 4);
    check_int(stats(3).missing, 1);
    uint64_t failed = stats(3).failed;
    for (unsigned i = 0; i < 10; i++) { /* hosts that change bring no room */
        command("{'op':'host.state','id':4,'state':'%s'}", i % 2 ? "up" : "down");
        virtual_sleep(&c.v, 5000);
    }
    check(stats(3).failed <= failed + 1);
    struct chunk_id small = wanted_by_three(2, 4 * TEST_CHUNK); /* one of them zero */
    virtual_sleep(&c.v, 10000);
    check_ok(env_manifest_has(&c.envs[3], &small));
    room_for(3, -1);
    virtual_sleep(&c.v, 45000); /* it is looked at every 30 seconds */
    check(whole(3, &id, 1));
    check_str(replica_state(1, 3), "present");
    check_int(stats(3).missing, 0);
}

/* The record is of a time when the hosts compressed, so only a trial shows that it does not fit. */
static void a_trial_gives_up_early_and_says_how_much_room_is_missing(void **state)
{
    (void)state;
    enum { ROOM = 150, NEEDED = 600 }; /* chunks */
    struct replicator_refusals refusals;
    char hex[65];
    room_for(3, ROOM * TEST_CHUNK);
    virtual_sleep(&c.v, 60000);
    struct chunk_id id = wanted_by_three(1, NEEDED * 4 / 3 * TEST_CHUNK);
    hex_encode(id.bytes, sizeof(id.bytes), hex);
    command("{'op':'image.stored','manifest':'%s','bytes':%d}", hex, 100 * TEST_CHUNK);
    start(3);
    virtual_sleep(&c.v, 5 * 60000);
    assert_in_range(stats(3).fetched_bytes, TEST_CHUNK, ROOM / 4 * TEST_CHUNK);
    replicator_refusals(replicators[3], &refusals);
    check_int(refusals.count, 1);
    check(chunk_id_equal(&refusals.list[0].manifest, &id));
    assert_in_range(refusals.list[0].needs.low.n, ROOM * TEST_CHUNK + 1, NEEDED * TEST_CHUNK);
    assert_in_range(refusals.missing.n / TEST_CHUNK, NEEDED - ROOM, NEEDED - ROOM + 1);
    room_for(3, (NEEDED + NEEDED / 10) * TEST_CHUNK);
    virtual_sleep(&c.v, 45000);
    check_str(replica_state(1, 3), "present");
    replicator_refusals(replicators[3], &refusals);
    check_int(refusals.count, 0);
}

/* Each failed trial leaves its chunks in the trash, from where the next one takes them. The first
 * one finds other data there, and evicts it. */
static void the_trash_does_not_add_to_the_room_that_a_repair_asks_for(void **state)
{
    (void)state;
    enum { NEEDED = 30, TRASH = 20 }; /* chunks */
    struct replicator_refusals refusals;
    struct host_env *e = &c.envs[3];
    char hex[65];
    int64_t empty = (int64_t)sim_fs_used(e->fs);
    for (unsigned n = 1; n <= TRASH; n++) {
        check_ok(env_put(e, 1, n));
    }
    check_ok(env_session_end(e, 1));
    check_int(env_collect(e), TRASH);
    room_for(3, 2 * TEST_CHUNK);
    virtual_sleep(&c.v, 5000);
    struct chunk_id id = wanted_by_three(1, NEEDED * 4 / 3 * TEST_CHUNK);
    hex_encode(id.bytes, sizeof(id.bytes), hex);
    command("{'op':'image.stored','manifest':'%s','bytes':%d}", hex, 10 * TEST_CHUNK);
    start(3);
    for (int64_t room = TRASH + 2; room < NEEDED; room++) {
        sim_fs_limit(e->fs, empty + room * TEST_CHUNK);
        virtual_sleep(&c.v, 60000);
        replicator_refusals(replicators[3], &refusals);
        check_int(refusals.count, 1);
        assert_in_range(refusals.list[0].needs.low.n, 1, (NEEDED + NEEDED / 15) * TEST_CHUNK);
    }
    sim_fs_limit(e->fs, empty + (NEEDED + NEEDED / 10) * TEST_CHUNK);
    virtual_sleep(&c.v, 60000);
    check_str(replica_state(1, 3), "present");
}

static void a_chunk_that_an_image_has_often_needs_room_once(void **state)
{
    (void)state;
    enum { MANIFEST = 500 };
    static const unsigned same[] = {5, 5, 5, 5, 5, 5};
    struct chunk_id id;
    room_for(3, TEST_CHUNK - 1);
    start(3);
    virtual_sleep(&c.v, 5000);
    saving(1);
    for (unsigned host = 1; host <= 2; host++) {
        check_ok(env_put(&c.envs[host], 1, 5));
        check_ok(env_seal(&c.envs[host], 1, same, array_len(same), &id));
    }
    activate(1, &id, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 10000);
    check(!has(3, &id));
    check_int(stats(3).fetched_bytes, 0);
    check_int(stats(3).no_room, 1);
    room_for(3, TEST_CHUNK + MANIFEST);
    virtual_sleep(&c.v, 60000);
    check(has(3, &id));
    check_int(stats(3).no_room, 0);
}

/* There is room for the chunks, and none for what else it takes. */
static void a_disk_that_fills_up_all_the_same_is_not_filled_again_and_again(void **state)
{
    (void)state;
    start(3);
    virtual_sleep(&c.v, 60000);
    room_for(3, 13 * TEST_CHUNK + 99);
    virtual_sleep(&c.v, 60000);
    struct chunk_id id = wanted_by_three(1, image_size);
    virtual_sleep(&c.v, 20 * 60000);
    check(stats(3).fetched_bytes > 12 * TEST_CHUNK && stats(3).fetched_bytes < 43 * TEST_CHUNK);
    check(stats(3).failed >= 2 && stats(3).failed <= 5);
    room_for(3, -1);
    virtual_sleep(&c.v, 45000);
    check(whole(3, &id, 1));
}

static void two_images_with_room_for_one_do_not_take_it_from_each_other(void **state)
{
    (void)state;
    room_for(3, 20 * TEST_CHUNK);
    virtual_sleep(&c.v, 60000);
    struct chunk_id ids[2] = {wanted_by_three(1, image_size), wanted_by_three(2, image_size)};
    start(3);
    virtual_sleep(&c.v, 60000);
    check_int(has(3, &ids[0]) + has(3, &ids[1]), 1);
    check_int(stats(3).fetched_bytes, 13 * TEST_CHUNK + 99);
    room_for(3, -1);
    virtual_sleep(&c.v, 60000);
    check(whole(3, &ids[0], 1) && whole(3, &ids[1], 2));
}

/* --- sessions whose host is gone -------------------------------------------------------------- */

static uint64_t chunks_on(unsigned host)
{
    struct chunks_stats s;
    chunks_stats(c.envs[host].chunks, &s);
    return s.chunk_count;
}

/* Half an upload through host 1, of which nothing more comes. */
static void half_an_upload(struct upload *u)
{
    saving(1);
    upload_open(u, &c, 1, 101, 1, image_size, two, 2, 2);
    while (u->at < image_size / 2) {
        check(upload_step(u, 1));
    }
    cluster_settle(&c);
    check(chunks_on(2) > 3);
}

static void what_an_upload_left_goes_once_no_image_names_it(void **state)
{
    (void)state;
    struct upload u;
    start(2);
    half_an_upload(&u);
    sim_peers_down(c.peers, 1, true); /* its host is gone, else it would go on using its session */
    virtual_sleep(&c.v, 20 * 60 * 1000); /* named, however idle */
    check(chunks_on(2) > 3);
    stop(2); /* and after a restart */
    cluster_store_again(&c, 2);
    start(2);
    fake.quorum = false; /* what was decided is not known: nothing ends */
    virtual_sleep(&c.v, 60000);
    check(chunks_on(2) > 3);
    fake.quorum = true;
    virtual_sleep(&c.v, 60000);
    check(chunks_on(2) > 3);
    command("{'op':'image.abort','id':'%s','session':'%s'}", image_id(1), session_text(1));
    virtual_sleep(&c.v, 30000);
    check_int(chunks_on(2), 0);
    upload_abort(&u);
}

static void a_slow_repair_is_no_session_of_a_dead_host(void **state)
{
    (void)state;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    memset(c.ctx[3].boot, 9, sizeof c.ctx[3].boot);
    start(3);
    replicator_set_rate(replicators[3], TEST_CHUNK / 10); /* a chunk in 20 s */
    virtual_sleep(&c.v, 6 * 60 * 1000);
    check_int(stats(3).failed, 0);
    check(whole(3, &id, 1));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

TEST_MAIN(CASE(a_host_that_missed_an_upload_is_filled),
          CASE(a_repair_goes_on_while_sources_die_and_ends_when_they_are_back),
          CASE(a_repair_that_is_interrupted_does_not_begin_anew),
          CASE(what_an_interrupted_repair_has_goes_with_the_image),
          CASE(what_is_not_wanted_any_more_is_not_fetched),
          CASE(data_that_no_host_has_is_told_until_it_is_back),
          CASE(data_that_is_stored_again_is_not_called_lost_for_long),
          CASE(a_chunk_that_is_lost_for_good_costs_the_others_nothing),
          CASE(a_recorded_replica_that_is_gone_is_fetched_again),
          CASE(a_recorded_replica_that_never_came_is_fetched_at_once),
          CASE(a_quarantined_chunk_is_put_back), CASE(a_deleted_image_is_dropped_and_collected),
          CASE(a_sealed_upload_that_is_not_active_yet_is_kept),
          CASE(a_sealed_upload_that_comes_to_nothing_is_dropped_soon),
          CASE(a_moved_replica_is_dropped_only_after_its_successor_is_present),
          CASE(every_image_with_the_data_has_a_say), CASE(nothing_is_dropped_without_a_quorum),
          CASE(a_removed_host_keeps_its_replicas), CASE(the_rate_is_kept),
          CASE(the_rate_is_kept_from_image_to_image), CASE(closing_at_any_moment_ends),
          CASE(a_new_rate_applies_to_the_replica_that_is_being_fetched),
          CASE(closing_at_any_moment_ends), CASE(many_images_are_filled_a_few_at_a_time),
          CASE(what_there_is_no_room_for_is_not_begun_again_and_again),
          CASE(a_trial_gives_up_early_and_says_how_much_room_is_missing),
          CASE(the_trash_does_not_add_to_the_room_that_a_repair_asks_for),
          CASE(a_chunk_that_an_image_has_often_needs_room_once),
          CASE(a_disk_that_fills_up_all_the_same_is_not_filled_again_and_again),
          CASE(two_images_with_room_for_one_do_not_take_it_from_each_other),
          CASE(a_pinned_image_is_fetched_and_kept_until_it_is_unpinned),
          CASE(a_pin_keeps_a_replica_that_moves_away),
          CASE(the_pin_of_a_deleted_image_goes_with_it),
          CASE(what_is_over_the_limit_goes_the_least_used_first),
          CASE(without_room_a_pinned_image_waits_and_those_here_go),
          CASE(what_an_upload_left_goes_once_no_image_names_it),
          CASE(a_slow_repair_is_no_session_of_a_dead_host))
