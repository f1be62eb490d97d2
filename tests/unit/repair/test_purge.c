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

TEST_MAIN(with(a_chunk_that_rotted_unnoticed_elsewhere_comes_from_the_trash),
          with(the_trash_waits_for_a_host_that_alone_has_an_image),
          with(a_host_whose_images_others_have_delays_nothing),
          with(an_image_without_a_replica_keeps_only_its_own_chunks),
          with(an_image_whose_manifest_is_nowhere_delays_nothing_once_all_hosts_answer),
          with(nothing_goes_for_good_without_a_quorum))
