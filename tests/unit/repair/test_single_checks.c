/* When single manifests are checked: those that many images share, those whose records could not be
 * read, and those that no host has. */
#include "meta/internal.h"
#include "repair/private.h"
#include "replicas.h"
#include "tessera/base/log.h"

enum { CROWD = 256, PAUSE_MS = 5000 };
static const uint64_t both[] = {1, 2}, one[] = {1};
static unsigned told;

static void count_lost(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    told += strstr(line, "DATA_LOST") != NULL;
}

/* More images with the data of image 1, which is on hosts 1 and 2. */
static void share(const struct chunk_id *id, unsigned first, unsigned count)
{
    char hex[65], hash[129];
    hex_encode(id->bytes, 32, hex);
    memset(hash, 'a', 128);
    hash[128] = '\0';
    for (unsigned n = first; n < first + count; n++) {
        check_ok(enters("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                        "'container_format':'bare'}}",
                        image_id(n)));
        check_ok(enters("{'op':'image.saving','id':'%s','session':'s','host':1,'kind':'upload'}",
                        image_id(n)));
        check_ok(enters("{'op':'image.activate','id':'%s','session':'s','manifest':'%s','size':%d,"
                        "'virtual_size':null,'checksum':'%.32s','os_hash_algo':'sha512',"
                        "'os_hash_value':'%s','replicas':[1,2],'placement':[1,2],"
                        "'write_replicas':1}",
                        image_id(n), hex, IMAGE_SIZE, hash, hash));
    }
}

static void places(unsigned n, const char *placement)
{
    check_ok(enters("{'op':'image.place','id':'%s','placement':%s}", image_id(n), placement));
}

static bool is_here(const struct chunk_id *id)
{
    return chunk_manifest_here(w.c.envs[3].chunks, id);
}

static void what_many_images_share_is_checked_at_most_every_five_seconds(void **state)
{
    (void)state;
    for (unsigned count = CROWD - 1; count <= CROWD; count++) {
        struct chunk_id shared = stored(1, both, 2, "[1,2]"), other = stored(2, both, 2, "[1,2]");
        share(&shared, 10, count - 1);
        starts(3);
        virtual_sleep(&w.c.v, 3 * PAUSE_MS);
        places(1, "[2,1]"); /* is checked at once, and not again soon if there is a crowd */
        virtual_sleep(&w.c.v, 100);
        places(1, "[1,2,3]");
        places(2, "[1,2,3]");
        virtual_sleep(&w.c.v, PAUSE_MS - 1000);
        check_int(is_here(&shared), count < CROWD);
        check(is_here(&other));
        virtual_sleep(&w.c.v, 2000);
        check(is_here(&shared) && is_present(1, 3));
        teardown(NULL);
        setup(NULL);
    }
}

static unsigned unread;

/* Only reads of the replicator fail, and not those of the log. */
static void reads_again(const char *command)
{
    (void)command;
    unread += kv_mem_failed(w.meta->kv);
    (void)kv_mem_fail_after(w.meta->kv, 0);
}

/* The next look at everything would be ten minutes later. */
static void a_record_that_could_not_be_read_is_read_again(void **state)
{
    struct chunk_id id = stored(1, both, 2, "[1,2]");
    (void)state;
    starts(3);
    virtual_sleep(&w.c.v, 3 * PAUSE_MS);
    unread = 0;
    w.before = reads_again;
    for (unsigned after = 1; after < 40; after++) {
        places(1, after % 2 != 0 ? "[1,2,3]" : "[1,2]");
        (void)kv_mem_fail_after(w.meta->kv, (after + 1) / 2);
        virtual_sleep(&w.c.v, 4 * PAUSE_MS);
        reads_again(NULL);
        check_int(is_here(&id), after % 2);
        check_int(is_present(1, 3), after % 2);
    }
    check(unread > 10);
}

static struct replicator_stats stats(void)
{
    struct replicator_stats s;
    replicator_stats(w.replicators[3], &s);
    return s;
}

/* Of that image, on the only host that has it. */
static void lose_first_chunk(unsigned image)
{
    char hex[65], path[128];
    struct chunk_id chunk;
    uint8_t data[TEST_CHUNK];
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(image, i);
    }
    digest_of(DIGEST_SHA256, data, sizeof(data), chunk.bytes);
    hex_encode(chunk.bytes, 32, hex);
    snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", hex, hex);
    check_ok(fs_unlink(w.c.envs[1].fs, path));
}

/* The first time, the placement may just have changed. */
static void data_is_lost_when_the_second_attempt_finds_it_nowhere(void **state)
{
    struct chunk_id names[REPLICATOR_LOST_MAX], id = stored(1, one, 1, "[1,3]");
    (void)state;
    lose_first_chunk(1);
    told = 0;
    log_set_sink(count_lost, NULL);
    starts(3);
    uint64_t failed = 0;
    for (unsigned ms = 0; ms < 120000 && failed < 5; ms += 10) {
        virtual_sleep(&w.c.v, 10);
        failed = stats().failed;
        check_int(replicator_lost(w.replicators[3], names), failed >= 2);
        check(failed == 0 || stats().missing == (failed == 1));     /* or it is lost */
        check_int(told, failed >= 2 || (failed == 1 && told == 1)); /* once, before a tick tells */
    }
    log_set_sink(NULL, NULL);
    check_int(failed, 5);
    check(chunk_id_equal(&names[0], &id));
}

static void what_is_lost_is_named_one_by_one(void **state)
{
    (void)state;
    enum { LOST = REPLICATOR_LOST_MAX + 1 };
    struct chunk_id names[REPLICATOR_LOST_MAX], ids[LOST];
    unsigned named[LOST] = {0}, sum = 0;
    for (unsigned n = 0; n < LOST; n++) {
        ids[n] = stored(n + 1, one, 1, "[1,3]");
        lose_first_chunk(n + 1);
    }
    starts(3);
    virtual_sleep(&w.c.v, 120000);
    check_int(replicator_lost(w.replicators[3], names), LOST);
    for (unsigned n = 0; n < LOST; n++) {
        for (unsigned i = 0; i < REPLICATOR_LOST_MAX; i++) {
            named[n] += chunk_id_equal(&names[i], &ids[n]);
        }
        check(named[n] <= 1);
        sum += named[n];
    }
    check_int(sum, REPLICATOR_LOST_MAX);
}

/* The data is here for image 1 already. */
static void each_image_with_the_data_is_recorded(void **state)
{
    static const uint64_t three[] = {1, 2, 3};
    (void)state;
    struct chunk_id id = stored(1, three, 3, "[1,2,3]");
    starts(3);
    virtual_sleep(&w.c.v, 3 * PAUSE_MS);
    share(&id, 2, 1);
    places(2, "[1,2,3]");
    virtual_sleep(&w.c.v, 3 * PAUSE_MS);
    check(is_present(2, 3));
}

/* Each host once, and only those that can answer. */
static void further_hosts_are_asked_that_are_up(void **state)
{
    (void)state;
    struct job job = {.hosts = {1}, .host_count = 1};
    starts(3);
    replicator_other_hosts(w.replicators[3], &job);
    check_int(job.host_count, 3);
    check_int(job.others, 2);
    check(job.hosts[0] == 1 && job.hosts[1] == 2 && job.hosts[2] == 4);
    check_ok(enters("{'op':'host.state','id':4,'state':'down'}"));
    job = (struct job){.hosts = {2}, .host_count = 1};
    replicator_other_hosts(w.replicators[3], &job);
    check_int(job.host_count, 2);
    check_int(job.others, 1);
    check_int(job.hosts[1], 1);
    job = (struct job){.hosts = {9}, .host_count = REPLICA_HOSTS_MAX};
    replicator_other_hosts(w.replicators[3], &job); /* there is no place for more */
    check_int(job.host_count, REPLICA_HOSTS_MAX);
    check_int(job.others, 0);
}

TEST_MAIN(with(further_hosts_are_asked_that_are_up), with(each_image_with_the_data_is_recorded),
          with(what_many_images_share_is_checked_at_most_every_five_seconds),
          with(a_record_that_could_not_be_read_is_read_again),
          with(data_is_lost_when_the_second_attempt_finds_it_nowhere),
          with(what_is_lost_is_named_one_by_one))
