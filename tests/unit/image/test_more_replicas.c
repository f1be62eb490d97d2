/* Which hosts an upload with too few replicas still asks before its activation. */
#include "space_data.h"
#include "world.h"

#include "image/upload/pipeline_private.h"

static void ignore_more(struct pipeline *p)
{
    (void)p;
}

/* Host 1 has the data, and the other one is a host that the activation can do without. Its report
 * may be old, or may be about its system disk only. */
static void an_excused_host_is_asked_whatever_it_has_reported(void **state)
{
    (void)state;
    static const struct {
        bool up, cannot_store;
        unsigned flaws;
    } rows[] = {
        {false, false, 0},           {false, true, 0},           {true, true, 0},
        {true, false, FLAW_SKIPPED}, {true, true, FLAW_SKIPPED}, {true, true, FLAW_NO_IMAGE_DISK}};
    static struct world w;
    static struct pipeline p;
    for (size_t i = 0; i < array_len(rows); i++) {
        struct placement_host hosts[2];
        for (unsigned n = 0; n < array_len(hosts); n++) {
            hosts[n] = (struct placement_host){.id = n + 1,
                                               .up = n == 0 || rows[i].up,
                                               .image_role = true,
                                               .available_bytes = INT64_C(1) << 30,
                                               .total_bytes = INT64_C(1) << 30,
                                               .weight = 100};
        }
        hosts[1].cannot.store = rows[i].cannot_store;
        hosts[1].flaws = rows[i].flaws;
        world_open(&w);
        w.limits.write_replicas = 2;
        cluster_load_set(w.load, hosts, array_len(hosts));
        p = (struct pipeline){.ctx = &w.ctx};
        p.result.sealed =
            (struct replica_result){.data = noise_of(1000), .sealed = {1}, .sealed_count = 1};
        more_replicas_begin(&p, ignore_more);
        bool asks = p.more.probe != NULL;
        more_replicas_end(&p.more);
        world_close(&w);
        if (!asks) {
            fail_msg("row %zu: the host is not asked", i);
        }
    }
}

TEST_MAIN(cmocka_unit_test(an_excused_host_is_asked_whatever_it_has_reported))
