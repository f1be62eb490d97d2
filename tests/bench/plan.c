/* What a planning round costs: both rounds of a plan over a large library, in memory.
 *
 * usage: bench_plan [IMAGES]      (1,000,000) a table on standard output
 *
 * Each image has three replicas. `rest`: nothing is to be done. `lost`: one host is gone for good.
 * `join`: a third of the hosts are new and empty, and the others are evened out with them. Times
 * are those of the thread on a core. `uneven` is how far a host is from its share at most, `bytes`
 * what is copied, as a ratio to the least possible. `ratio` compares the time with that of three
 * hosts at rest.
 *
 * Limits and aims are meant as in bounds.py. Exit 1 when the ratio is over its limit, which grows
 * with the hosts, or `uneven` or `bytes` is off by more than 5 %. A round in a second is an aim. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/placement/plan.h"

enum { REPLICAS = 3, ROUND_MS_AIM = 1000 };

struct image {
    int64_t size;
    uint8_t hosts[REPLICAS];
};

enum story { REST, LOST, JOIN, STORIES };
static const char *const stories[] = {"rest", "lost", "join"};

struct result {
    double ms, uneven, bytes;
};

static double own_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static uint64_t draw(uint64_t *state, uint64_t below)
{
    uint64_t z = *state += 0x9e3779b97f4a7c15;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    return (z ^ (z >> 31)) % below;
}

static void fill(struct image *images, size_t count, size_t hosts)
{
    uint64_t random = 1;
    for (size_t i = 0; i < count; i++) {
        images[i].size = (int64_t)(1 + draw(&random, 64)) << 26; /* 64 MiB to 4 GiB */
        uint64_t first = draw(&random, hosts), step = 1 + draw(&random, hosts / REPLICAS);
        for (size_t k = 0; k < REPLICAS; k++) {
            images[i].hosts[k] = (uint8_t)((first + k * step) % hosts + 1);
        }
    }
}

static struct plan_image view_of(const struct image *image)
{
    struct plan_image view;
    view.size = image->size;
    view.data = space_of_record((struct plain_bytes){image->size},
                                (struct stored_bytes){image->size}, SPACE_EITHER);
    view.refusal_count = 0;
    view.series = NULL;
    view.unit = NULL;
    view.shares_manifest = false;
    view.replicas = 0;
    view.count = view.placed = REPLICAS;
    for (size_t k = 0; k < REPLICAS; k++) {
        view.copies[k] = (struct plan_copy){image->hosts[k], true};
    }
    return view;
}

static void weigh(const struct plan *p, int64_t copied, int64_t lacking, struct result *out)
{
    double over = (double)lacking;
    for (size_t i = 0; i < p->count; i++) {
        const struct plan_load *load = &p->loads[i];
        double away = load->shares ? ((double)load->used - load->target) / load->target : 0;
        out->uneven = away > out->uneven ? away : -away > out->uneven ? -away : out->uneven;
        over += load->shares && (double)load->before > load->target
                    ? (double)load->before - load->target
                    : 0;
    }
    out->bytes = over > 0 ? (double)copied / over : 1;
}

static struct result run(const struct image *images, size_t count, size_t hosts, enum story story)
{
    static struct plan plan;
    struct plan_host all[PLAN_HOSTS_MAX] = {0};
    struct result out = {0};
    int64_t copied = 0;
    for (size_t i = 0; i < hosts; i++) {
        all[i] = (struct plan_host){
            .id = i + 1, .up = true, .sure = true, .room = -1, .capacity = INT64_C(1) << 50};
    }
    if (story == LOST) {
        all[0].up = all[0].sure = false;
        all[0].lost = true;
    }
    double began = own_ms();
    plan_begin(&plan, all, hosts, REPLICAS, 2, story == JOIN);
    for (size_t i = 0; i < count; i++) {
        struct plan_image view = view_of(&images[i]);
        (void)plan_count(&plan, &view);
    }
    plan_counted(&plan);
    int64_t lacking = plan.lacking_bytes;
    for (size_t i = 0; i < count; i++) {
        struct plan_image view = view_of(&images[i]);
        struct plan_change change;
        plan_next(&plan, &view, &change);
        copied += change.copies * view.size;
    }
    out.ms = own_ms() - began;
    weigh(&plan, copied, lacking, &out);
    return out;
}

int main(int argc, char **argv)
{
    static const size_t sizes[] = {3, 4, 10, 30, 64};
    size_t count = argc > 1 ? strtoul(argv[1], NULL, 10) : 1000000;
    struct image *images = calloc(count, sizeof(*images));
    bool good = images != NULL && count > 0;
    if (!good) {
        (void)fprintf(stderr, "usage: bench_plan [IMAGES]\n");
        free(images);
        return 2;
    }
    (void)printf("%zu images of 3 replicas\n%-6s %-6s %8s %8s %8s %6s  %-20s %s\n", count, "hosts",
                 "story", "ms", "uneven", "bytes", "ratio", "limit", "aim");
    double least_ms = 0;
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        for (enum story s = REST; s < STORIES; s++) {
            size_t before = s == JOIN ? sizes[i] - sizes[i] / 3 : sizes[i];
            if (before < REPLICAS) {
                continue;
            }
            fill(images, count, before);
            struct result r = run(images, count, sizes[i], s);
            least_ms = least_ms > 0 ? least_ms : r.ms;
            double ratio = r.ms / least_ms, limit = 3 + (s == JOIN ? (double)sizes[i] / 12 : 0);
            bool kept = ratio <= limit && (s == REST || (r.uneven <= 0.05 && r.bytes <= 1.05));
            (void)printf(
                "%-6zu %-6s %8.0f %7.1f%% %8.3f %6.1f  at most %.1f: %-7s at most %d ms: %s\n",
                sizes[i], stories[s], r.ms, r.uneven * 100, r.bytes, ratio, limit,
                kept ? "kept" : "FAILED", ROUND_MS_AIM,
                r.ms <= ROUND_MS_AIM ? "reached" : "not reached");
            good = good && kept;
        }
    }
    free(images);
    return good ? 0 : 1;
}
