/* The data of a deleted image leaves the trash soon, unless another image may lack it. */
#include "damage.h"
#include "replicas.h"
#include "tessera/chunk/trash.h"

static const uint64_t first[] = {1}, second[] = {2}, all[] = {1, 2, 3};

static int64_t trash_of(unsigned host)
{
    return chunks_trash_bytes(w.c.envs[host].chunks);
}

/* Image 2 on host 2 has the chunks of image 1, and one more. */
static void stores_a_longer_one(void)
{
    struct upload u;
    char hex[65];
    uint8_t session[SESSION_ID_SIZE];
    check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                    "'container_format':'bare'}}",
                    image_id(2)));
    check_ok(enters("{'op':'image.saving','id':'%s','session':'%s','host':2,'kind':'upload'}",
                    image_id(2), session_text(2)));
    upload_open(&u, &w.c, 2, 2, 1, IMAGE_SIZE + TEST_CHUNK, second, 1, 1);
    while (upload_step(&u, 2)) {
    }
    check_ok(upload_finish(&u));
    hex_encode(u.result.manifest.bytes, 32, hex);
    check_ok(enters("{'op':'image.activate','id':'%s','session':'%s','manifest':'%s','size':%d,"
                    "'replicas':[2],'placement':[2],'write_replicas':1}",
                    image_id(2), session_text(2), hex, IMAGE_SIZE + TEST_CHUNK));
    memset(session, 2, sizeof(session));
    replica_session_end(&w.c.ctx[2], session, second, 1);
}

static void deletes(unsigned n)
{
    check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(n)));
    virtual_sleep(&w.c.v, MINUTE);
}

static void a_chunk_that_rotted_unnoticed_elsewhere_comes_from_the_trash(void **state)
{
    (void)state;
    struct chunk_id kept = stored(1, first, 1, "[1]");
    stores_a_longer_one();
    damages(1, 2);
    starts(1);
    starts(2);
    deletes(2);
    virtual_sleep(&w.c.v, MINUTE);
    check_int(trash_of(2), 0);
    check(is_whole(1, &kept, 1));
}

static void the_trash_waits_for_a_host_that_alone_has_an_image(void **state)
{
    (void)state;
    (void)stored(1, first, 1, "[1]");
    stores_a_longer_one();
    starts(2);
    sim_peers_down(w.c.peers, 1, true);
    deletes(2);
    virtual_sleep(&w.c.v, 10 * MINUTE);
    check(trash_of(2) > 0);
    sim_peers_down(w.c.peers, 1, false);
    virtual_sleep(&w.c.v, MINUTE);
    check_int(trash_of(2), 0);
}

static void a_host_whose_images_others_have_delays_nothing(void **state)
{
    (void)state;
    struct chunk_id gone = stored(1, all, 3, "[1,2,3]");
    (void)stored(3, all, 3, "[1,2,3]");
    starts(2);
    starts(3);
    sim_peers_down(w.c.peers, 1, true);
    deletes(1);
    check_code(env_manifest_has(&w.c.envs[2], &gone), TSR_ENOENT);
    check_int(trash_of(2) + trash_of(3), 0);
}

static void loses_replica(const struct chunk_id *manifest)
{
    char hex[65];
    hex_encode(manifest->bytes, 32, hex);
    check_ok(enters("{'op':'image.replica','manifest':'%s','host':1,'state':'missing'}", hex));
}

static void an_image_without_a_replica_keeps_only_its_own_chunks(void **state)
{
    (void)state;
    struct chunk_id lost = stored(1, first, 1, "[1]");
    stores_a_longer_one();
    damages(1, 2);
    loses_replica(&lost);
    starts(2);
    deletes(2);
    check_int(trash_of(2), TEST_CHUNK);
}

/* As after the restore of a backup whose image was deleted since. */
static void an_image_whose_manifest_is_nowhere_delays_nothing_once_all_hosts_answer(void **state)
{
    (void)state;
    check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                    "'container_format':'bare'}}",
                    image_id(1)));
    check_ok(enters("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'upload'}",
                    image_id(1), session_text(1)));
    check_ok(enters("{'op':'image.activate','id':'%s','session':'%s','manifest':'01%062d','size':9,"
                    "'replicas':[1],'placement':[1],'write_replicas':1}",
                    image_id(1), session_text(1), 0));
    loses_replica(&(struct chunk_id){{1}});
    stores_a_longer_one();
    starts(2);
    sim_peers_down(w.c.peers, 3, true);
    deletes(2);
    check(trash_of(2) > 0);
    sim_peers_down(w.c.peers, 3, false);
    virtual_sleep(&w.c.v, MINUTE);
    check_int(trash_of(2), 0);
}

static void loses_quorum(void)
{
    w.quorum = false;
}

static void nothing_goes_for_good_without_a_quorum(void **state)
{
    (void)state;
    (void)stored(1, first, 1, "[1]");
    starts(1);
    w.confirmed = loses_quorum; /* after the read that allows the drop */
    check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(1)));
    virtual_sleep(&w.c.v, 10 * MINUTE);
    check(trash_of(1) > IMAGE_SIZE / 2);
}

/* --- the trash of a surplus replica --------------------------------------------------------- */

static void drops_surplus(unsigned host)
{
    w.c.envs[host].trash_keep_ms = UINT64_C(24) * 60 * MINUTE;
    cluster_store_again(&w.c, host);
    starts(host);
    virtual_sleep(&w.c.v, MINUTE);
    check(trash_of(host) > IMAGE_SIZE / 2);
}

static int count_file(void *arg, const char *name, bool is_dir)
{
    (void)name;
    (void)is_dir;
    ++*(int *)arg;
    return 0;
}

static int claim_files_of(unsigned host)
{
    int count = 0;
    check_ok(fs_list(w.c.envs[host].fs, "/images/claims", count_file, &count));
    return count;
}

static void a_surplus_replica_leaves_the_trash_with_its_image(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    virtual_sleep(&w.c.v, 20 * MINUTE);
    check(trash_of(3) > IMAGE_SIZE / 2);
    deletes(1);
    check_int(trash_of(3), 0);
    check_int(claim_files_of(3), 0);
}

static void it_also_leaves_if_the_host_was_down_at_the_deletion(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    stops(3);
    cluster_store_again(&w.c, 3);
    deletes(1);
    starts(3);
    virtual_sleep(&w.c.v, MINUTE);
    check_int(trash_of(3), 0);
}

static void it_stays_while_the_image_can_be_undeleted(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    int64_t before = trash_of(3);
    check_ok(enters("{'op':'image.soft_delete','id':'%s','seconds':86400}", image_id(1)));
    virtual_sleep(&w.c.v, 20 * MINUTE);
    check_int(trash_of(3), before);
}

/* Image @n is uploaded to all hosts, begins with the bytes of image 1, and belongs on two. */
static struct chunk_id stores_relative(unsigned n, int size)
{
    struct upload u;
    char hex[65];
    uint8_t session[SESSION_ID_SIZE];
    check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                    "'container_format':'bare'}}",
                    image_id(n)));
    check_ok(enters("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'upload'}",
                    image_id(n), session_text(n)));
    upload_open(&u, &w.c, 1, n, 1, (uint64_t)size, all, 3, 3);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    hex_encode(u.result.manifest.bytes, 32, hex);
    check_ok(enters("{'op':'image.activate','id':'%s','session':'%s','manifest':'%s','size':%d,"
                    "'replicas':[1,2,3],'placement':[1,2],'write_replicas':1}",
                    image_id(n), session_text(n), hex, size));
    memset(session, (int)n, sizeof(session));
    replica_session_end(&w.c.ctx[1], session, all, 3);
    virtual_sleep(&w.c.v, MINUTE);
    return u.result.manifest;
}

static void the_chunks_of_another_image_in_the_trash_keep_their_time(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    int64_t alone = trash_of(3);
    (void)stores_relative(2, IMAGE_SIZE + TEST_CHUNK);
    check(trash_of(3) > alone);
    deletes(2);
    check_int(trash_of(3), alone);
    deletes(1);
    check_int(trash_of(3), 0);
}

static void data_that_was_stored_and_dropped_twice_leaves_with_its_last_image(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    (void)stores_relative(2, IMAGE_SIZE);
    deletes(1);
    check(trash_of(3) > IMAGE_SIZE / 2);
    deletes(2);
    check_int(trash_of(3), 0);
}

/* The log is replaced by one that knows no image, as after the restore of an old backup. */
static void forgets_all_images(unsigned host)
{
    struct kv *kv;
    struct err err;
    stops(host);
    cluster_settle(&w.c);
    meta_detach(w.meta);
    cluster_settle(&w.c);
    meta_close(w.meta);
    check_ok(kv_mem_open(meta_database_count, &kv));
    check_ok(meta_open(kv, &w.meta, &err));
    meta_attach(w.meta, (struct consensus *)(void *)&w, &w.c.v.loop);
    w.index = 0;
    add_hosts();
    starts(host);
}

static void a_deleted_image_with_the_same_digest_ends_nothing_of_another_history(void **state)
{
    (void)state;
    struct chunk_id manifest = stored(1, all, 3, "[1,2]");
    char hex[65];
    drops_surplus(3);
    int64_t before = trash_of(3);
    forgets_all_images(3);
    hex_encode(manifest.bytes, 32, hex);
    check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                    "'container_format':'bare'}}",
                    image_id(2)));
    check_ok(enters("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'upload'}",
                    image_id(2), session_text(2)));
    check_ok(enters("{'op':'image.activate','id':'%s','session':'%s','manifest':'%s','size':%d,"
                    "'replicas':[1,2],'placement':[1,2],'write_replicas':1}",
                    image_id(2), session_text(2), hex, IMAGE_SIZE));
    deletes(2);
    virtual_sleep(&w.c.v, 20 * MINUTE);
    check_int(trash_of(3), before);
}

static void a_forgotten_image_keeps_the_chunks_that_it_shares_with_a_deleted_one(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    int64_t before = trash_of(3);
    forgets_all_images(3);
    (void)stores_relative(2, IMAGE_SIZE + TEST_CHUNK);
    deletes(2);
    check_int(trash_of(3), before);
}

static int note_path(void *arg, const char *name, bool is_dir)
{
    (void)is_dir;
    (void)snprintf(arg, 256, "/images/claims/%s", name);
    return 0;
}

static void an_entry_whose_claims_are_damaged_or_gone_keeps_its_time(void **state)
{
    (void)state;
    char path[256];
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    int64_t before = trash_of(3);
    check_ok(fs_list(w.c.envs[3].fs, "/images/claims", note_path, path));
    char text[128];
    int size = snprintf(text, sizeof(text), "i %s 1\ndamaged\n", image_id(1));
    check_ok(fs_write_file(w.c.envs[3].fs, path, text, (size_t)size));
    deletes(1);
    check_int(trash_of(3), before);
    check_ok(fs_unlink(w.c.envs[3].fs, path));
    virtual_sleep(&w.c.v, 20 * MINUTE);
    check_int(trash_of(3), before);
}

static void it_gets_the_last_look_too(void **state)
{
    (void)state;
    (void)stored(1, all, 3, "[1,2]");
    drops_surplus(3);
    w.quorum = false;
    deletes(1);
    check(trash_of(3) > IMAGE_SIZE / 2);
    w.quorum = true;
    virtual_sleep(&w.c.v, MINUTE);
    check_int(trash_of(3), 0);
}

TEST_MAIN(with(a_surplus_replica_leaves_the_trash_with_its_image),
          with(it_also_leaves_if_the_host_was_down_at_the_deletion),
          with(it_stays_while_the_image_can_be_undeleted),
          with(the_chunks_of_another_image_in_the_trash_keep_their_time),
          with(data_that_was_stored_and_dropped_twice_leaves_with_its_last_image),
          with(a_deleted_image_with_the_same_digest_ends_nothing_of_another_history),
          with(a_forgotten_image_keeps_the_chunks_that_it_shares_with_a_deleted_one),
          with(an_entry_whose_claims_are_damaged_or_gone_keeps_its_time),
          with(it_gets_the_last_look_too),
          with(a_chunk_that_rotted_unnoticed_elsewhere_comes_from_the_trash),
          with(the_trash_waits_for_a_host_that_alone_has_an_image),
          with(a_host_whose_images_others_have_delays_nothing),
          with(an_image_without_a_replica_keeps_only_its_own_chunks),
          with(an_image_whose_manifest_is_nowhere_delays_nothing_once_all_hosts_answer),
          with(nothing_goes_for_good_without_a_quorum))
