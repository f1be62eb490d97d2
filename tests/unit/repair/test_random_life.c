/* Random lives of four hosts: uploads of odd sizes, changed placements, deletions, restarts of
 * stores and a damaged chunk, while calls of disks and indexes fail and hosts cannot reach each
 * other. What an upload reports is true. When the trouble is over, each image is where it belongs
 * and nowhere else, and nothing is left over. */
#include "replicas.h"

#include "tessera/base/log.h"
#include "tessera/repair.h"

enum { IMAGES = 5, STEPS = 14, LIVES = 25 };

static const uint64_t sizes[] = {0,
                                 1,
                                 TEST_CHUNK - 1,
                                 TEST_CHUNK,
                                 TEST_CHUNK + 1,
                                 3 * TEST_CHUNK,
                                 4 * TEST_CHUNK,
                                 5 * TEST_CHUNK + 7,
                                 21 * TEST_CHUNK};

static struct image {
    bool there;
    unsigned content; /* what its bytes are made of */
    uint64_t size;
    struct chunk_id id;
    unsigned placement; /* a bit for each host */
} images[IMAGES];
static unsigned next_image; /* ids are never used twice */
static unsigned names[IMAGES];
static uint64_t seed;

static unsigned draw(unsigned limit)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % limit;
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* --- trouble ------------------------------------------------------------------------------------
 */

static void fail_index(unsigned host, unsigned after)
{
    struct host_env *e = &w.c.envs[host];
    e->kv->ops = e->kv_real;
    (void)kv_mem_fail_after(e->kv, after);
    e->kv->ops = &e->kv_ops;
}

static void trouble_begins(void)
{
    unsigned host = 1 + draw(HOSTS);
    switch (draw(5)) {
    case 0:
        fail_index(host, 1 + draw(60));
        break;
    case 1:
        sim_fs_fail(w.c.envs[host].fs, SIM_FS_ANY, draw(60), TSR_EIO, 1);
        break;
    case 2:
        sim_peers_down(w.c.peers, host, true);
        break;
    case 3:
        sim_peers_loss(w.c.peers, 50);
        break;
    default:
        break;
    }
}

static void trouble_ends(void)
{
    sim_peers_heal(w.c.peers);
    for (unsigned host = 1; host <= HOSTS; host++) {
        fail_index(host, 0);
        sim_fs_fail(w.c.envs[host].fs, 0, 0, 0, 0);
    }
}

/* --- what happens -------------------------------------------------------------------------------
 */

/* "[1,3]" for the bits of hosts 1 and 3. */
static const char *list_of(unsigned hosts)
{
    static char ring[2][64];
    static unsigned at;
    char *text = ring[at++ % 2];
    size_t size = 1;
    text[0] = '[';
    for (unsigned host = 1; host <= HOSTS; host++) {
        if ((hosts >> host & 1) != 0) {
            size += (size_t)snprintf(text + size, 64 - size, "%s%u", size > 1 ? "," : "", host);
        }
    }
    snprintf(text + size, 64 - size, "]");
    return text;
}

static unsigned some_hosts(void)
{
    unsigned hosts = 0;
    while (__builtin_popcount(hosts) < 2) {
        hosts |= 2u << draw(HOSTS);
    }
    return hosts;
}

static bool is_here(unsigned host, const struct image *image)
{
    uint64_t good = 0;
    return env_manifest_has(&w.c.envs[host], &image->id) == 0 &&
           cluster_read(&w.c, host, &image->id, image->content, 0, UINT64_MAX, NULL, 0, false,
                        &good) == 0 &&
           good == image->size;
}

static void activate(unsigned n, const struct replica_result *result)
{
    struct image *image = &images[n];
    char hex[65];
    unsigned sealed = 0;
    for (size_t i = 0; i < result->sealed_count; i++) {
        sealed |= 1u << result->sealed[i];
        check(is_here((unsigned)result->sealed[i], image));
    }
    hex_encode(image->id.bytes, 32, hex);
    check_ok(enters("{'op':'image.activate','id':'%s','session':'%s','manifest':'%s','size':%llu,"
                    "'virtual_size':null,'checksum':'%s','os_hash_algo':'sha512',"
                    "'os_hash_value':'%s','replicas':%s,'placement':%s,'write_replicas':1}",
                    image_id(names[n]), session_text(next_image), hex,
                    (unsigned long long)image->size, result->checksum, result->sha512,
                    list_of(sealed), list_of(image->placement)));
    image->there = true;
}

static void upload(unsigned n)
{
    struct image *image = &images[n];
    struct upload u;
    uint64_t hosts[HOSTS];
    size_t count = 0;
    uint8_t session[SESSION_ID_SIZE];
    names[n] = ++next_image;
    *image = (struct image){
        .content = draw(4), .size = sizes[draw(array_len(sizes))], .placement = some_hosts()};
    for (unsigned host = 1; host <= HOSTS; host++) {
        if ((image->placement >> host & 1) != 0) {
            hosts[count++] = host;
        }
    }
    check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                    "'container_format':'bare'}}",
                    image_id(names[n])));
    check_ok(enters("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'upload'}",
                    image_id(names[n]), session_text(next_image)));
    unsigned by = (unsigned)hosts[draw((unsigned)count)];
    upload_open(&u, &w.c, by, next_image, image->content, image->size, hosts, count, 1);
    while (upload_step(&u, by)) {
    }
    int rv = upload_finish(&u);
    trouble_ends();
    if (rv == 0) {
        check(u.result.sealed_count > 0);
        check_int(u.result.size, image->size);
        image->id = u.result.manifest;
        activate(n, &u.result);
    } else {
        check(u.err.msg[0] != '\0');
        check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(names[n])));
    }
    memset(session, (int)next_image, sizeof(session));
    replica_session_end(&w.c.ctx[by], session, hosts, count);
}

static void damage(const struct image *image)
{
    unsigned host = 1 + draw(HOSTS);
    char hex[65], path[128];
    for (unsigned other = 1; other <= HOSTS; other++) { /* never the last good copy */
        if (other != host && is_here(other, image)) {
            hex_encode(image->id.bytes, 32, hex);
            snprintf(path, sizeof(path), "/images/manifests/%.2s/%s", hex, hex);
            if (sim_fs_flip(w.c.envs[host].fs, path, 40, 2)) {
                check_code(env_manifest_get(&w.c.envs[host], &image->id),
                           TSR_ECORRUPT); /* somebody reads it */
            }
            return;
        }
    }
}

static void step(void)
{
    unsigned n = draw(IMAGES);
    struct image *image = &images[n];
    trouble_begins();
    if (!image->there) {
        upload(n);
    } else if (draw(4) == 0) {
        check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(names[n])));
        image->there = false;
    } else if (draw(4) == 0) {
        trouble_ends();
        damage(image);
    } else {
        image->placement = some_hosts();
        check_ok(enters("{'op':'image.place','id':'%s','placement':%s}", image_id(names[n]),
                        list_of(image->placement)));
    }
    virtual_sleep(&w.c.v, draw(3) * 10000);
    trouble_ends();
}

/* What a failed call left half done in an index is set right at a start, and sessions whose end was
 * lost expire. */
static void all_start_again(void)
{
    for (unsigned host = 1; host <= HOSTS; host++) {
        stops(host);
        cluster_settle(&w.c);
        w.c.envs[host].reservation_ms = 20ull * 60 * 1000;
        cluster_store_again(&w.c, host);
        starts(host);
    }
}

/* --- afterwards ---------------------------------------------------------------------------------
 */

static unsigned wanted_on(unsigned host)
{
    unsigned count = 0;
    for (unsigned i = 0; i < IMAGES; i++) {
        bool wanted = images[i].there && (images[i].placement >> host & 1) != 0;
        for (unsigned k = 0; k < i && wanted; k++) { /* two images may have the same data */
            wanted = !images[k].there || (images[k].placement >> host & 1) == 0 ||
                     !chunk_id_equal(&images[k].id, &images[i].id);
        }
        count += wanted;
    }
    return count;
}

static void check_all(void)
{
    for (unsigned i = 0; i < IMAGES; i++) {
        for (unsigned host = 1; host <= HOSTS && images[i].there; host++) {
            if ((images[i].placement >> host & 1) != 0) {
                check(is_here(host, &images[i]));
                check(is_present(names[i], host));
            }
        }
    }
    for (unsigned host = 1; host <= HOSTS; host++) {
        struct chunks_stats stats;
        struct replicator_stats replicas;
        chunks_stats(w.c.envs[host].chunks, &stats);
        replicator_stats(w.replicators[host], &replicas);
        check_int(stats.manifest_count, wanted_on(host));
        check_int(stats.lost_count, 0);
        check_int(stats.reserved_count, 0);
        check_int(replicas.missing, 0);
        check_int(replicas.fetching, 0);
    }
}

static void after_all_trouble_each_image_is_where_it_belongs(void **state)
{
    (void)state;
    log_set_sink(quiet, NULL);
    for (unsigned life = 1; life <= LIVES; life++) {
        seed = life;
        next_image = 0;
        memset(images, 0, sizeof(images));
        setup(NULL);
        w.c.v.fast = life % 2 == 0;
        for (unsigned host = 1; host <= HOSTS; host++) {
            starts(host);
        }
        for (unsigned n = 0; n < STEPS; n++) {
            step();
        }
        all_start_again();
        virtual_sleep(&w.c.v, 40ull * 60 * 1000);
        check_all();
        teardown(NULL);
    }
    log_set_sink(NULL, NULL);
}

TEST_MAIN(cmocka_unit_test(after_all_trouble_each_image_is_where_it_belongs))
