/* Where the replicas of images shall be, in many small clusters drawn at random: plans.txt has what
 * earlier versions decided (golden.h). If a new version decided something else about hosts that did
 * not change, the upgrade of a cluster would copy images for nothing.
 *
 * A line is: number of the cluster, a letter for each image ('.': stays as it is, '-': only gives
 * replicas up, or the number of new ones), and a digest of all that was decided and counted. */
#include <stdlib.h>

#include "cluster/placement/plan.h"
#include "golden.h"
#include "space_data.h"
#include "test.h"

enum { CLUSTERS = 400, IMAGES = 24, HOSTS = 8, HOSTS_MOST = 40 };

static uint64_t drawn;

static unsigned draw(unsigned below)
{
    uint64_t z = drawn += 0x9e3779b97f4a7c15;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return (unsigned)((z ^ (z >> 31)) % below);
}

static bool once_in(unsigned times)
{
    return draw(times) == 0;
}

/* Sizes and room are small numbers, so that many of them are equal. */
static void draw_host(uint64_t id, unsigned zones, unsigned trouble, struct plan_host *out)
{
    *out = (struct plan_host){.id = id, .up = !once_in(trouble)};
    (void)snprintf(out->zone, sizeof(out->zone), "%u", draw(zones));
    out->sure = out->up && !once_in(trouble);
    out->lost = !out->up && once_in(2);
    out->leaving = once_in(trouble);
    out->closed = out->leaving || once_in(trouble);
    out->full = once_in(3);
    out->room = once_in(8) ? -1 : (int64_t)draw(once_in(3) ? 4 : 40);
    out->capacity = once_in(6) ? (int64_t)draw(2) - 1 : (int64_t)16 << draw(3);
}

/* Some hosts of the list do not belong to the cluster any more. */
static void draw_image(unsigned hosts, bool calm, struct plan_image *out)
{
    uint64_t ids[HOSTS_MOST + 1] = {0};
    for (unsigned i = 0; i <= hosts; i++) {
        unsigned at = draw(i + 1);
        ids[i] = ids[at];
        ids[at] = i + 1;
    }
    unsigned most = hosts > HOSTS ? PLAN_COPIES_MAX : 5;
    *out = (struct plan_image){.size = draw(9), .replicas = once_in(4) ? 1 + draw(most + 1) : 0};
    out->data = noise_of(out->size);
    out->count = draw((hosts < most ? hosts : most) + 1);
    out->placed = out->count - (once_in(3) ? draw((unsigned)out->count + 1) : 0);
    out->placed = out->placed < REPLICA_HOSTS_MAX ? out->placed : REPLICA_HOSTS_MAX;
    for (size_t i = 0; i < PLAN_COPIES_MAX; i++) { /* those behind the last one do not count */
        uint64_t id = ids[i < out->count ? i : 0];
        out->copies[i] = (struct plan_copy){id, calm || i >= out->placed || !once_in(4)};
    }
}

static void add(struct golden *g, int64_t number)
{
    char text[32];
    golden_more(g, text, (size_t)snprintf(text, sizeof(text), "%lld ", (long long)number));
}

static void add_loads(struct golden *g, const struct plan *p)
{
    for (size_t i = 0; i < p->count; i++) {
        const struct plan_load *load = &p->loads[i];
        add(g, load->before);
        add(g, load->used);
        add(g, load->coming);
        add(g, (int64_t)load->held);
        add(g, load->held_bytes);
        add(g, (int64_t)(load->target * 16));
    }
    add(g, (int64_t)p->image_count);
    add(g, p->image_bytes);
    add(g, p->lacking_bytes);
    add(g, (int64_t)p->moving);
    add(g, p->uneven);
}

static void add_change(struct golden *g, const struct plan_change *change)
{
    static const char numbers[] = "0123456789abcdefg";
    golden_letter(g, change->copies > 0 ? numbers[change->copies] : change->changed ? '-' : '.');
    add(g, change->changed);
    add(g, change->solid);
    add(g, change->short_of);
    for (size_t i = 0; i < change->count; i++) {
        add(g, (int64_t)change->placement[i]);
    }
}

static void replicas_shall_be_where_they_always_should(void **state)
{
    (void)state;
    static struct plan p;
    static struct plan_image images[IMAGES];
    struct plan_host hosts[HOSTS_MOST];
    struct golden g;
    golden_open(&g);
    for (unsigned n = 0; n < CLUSTERS; n++) {
        drawn = n;
        bool calm = once_in(3);
        unsigned count = 1 + draw(n % 8 == 0 ? HOSTS_MOST : HOSTS);
        unsigned zones = 1 + draw(4), trouble = calm ? 1000 : 3 + draw(12);
        for (unsigned i = 0; i < count; i++) {
            draw_host(i + 1, zones, trouble, &hosts[i]);
        }
        golden_begin(&g, "%u ", n);
        plan_begin(&p, hosts, count, 1 + draw(4), 1 + draw(2), once_in(2));
        for (unsigned i = 0; i < IMAGES; i++) {
            draw_image(count, calm, &images[i]);
            add(&g, plan_count(&p, &images[i]));
        }
        plan_counted(&p);
        add_loads(&g, &p);
        for (unsigned i = 0; i < IMAGES; i++) {
            struct plan_change change;
            plan_next(&p, &images[i], &change);
            add_change(&g, &change);
        }
        add_loads(&g, &p);
        golden_end(&g);
    }
    golden_close(&g, "cluster/plans.txt");
}

TEST_MAIN(cmocka_unit_test(replicas_shall_be_where_they_always_should))
