/* Copies that are not what the records say: chunks that are damaged on several hosts, and disks
 * that are lost with a surplus replica. Each comes with the events in which the cluster relies on
 * such a copy. */
#include <stdlib.h>

#include "copies.h"
#include "fault.h"
#include "tessera/chunk/packing.h"
#include "tessera/repair.h"

enum { RATE_EVERY_MS = 200, SCRUB_EVERY_MS = 5000, STEP_MS = 100, STEPS_MAX = 60 };

/* --- images and their chunks ---------------------------------------------------------------- */

static unsigned placed_count(const json_t *image)
{
    return (unsigned)json_array_size(json_arr(image, "placement"));
}

/* Any image that is placed on at least @least hosts, and on @host unless that is 0. NULL: none. */
static json_t *pick_image(struct world *w, unsigned least, unsigned host)
{
    json_t *images = records_images(host_ahead(w)), *image, *found = NULL;
    size_t i;
    unsigned seen = 0;
    json_array_foreach(images, i, image)
    {
        if (record_has_data(image) && placed_count(image) >= least &&
            (host == 0 || record_placed(image, host)) && world_below(w, ++seen) == 0) {
            found = image;
        }
    }
    json_incref(found);
    json_decref(images);
    return found;
}

static struct sim_host *placed_host(struct world *w, const json_t *image, size_t at)
{
    return &w->hosts[json_integer_value(json_array_get(json_arr(image, "placement"), at))];
}

/* A chunk of the image that no upload is sending. If possible, it is one that other images have
 * too (@shared), or one that they do not have and so cannot heal. NULL: there is none. */
static struct blob *pick_chunk(struct world *w, const json_t *image, bool shared)
{
    uint32_t content = image != NULL ? record_content(image) : 0;
    struct blob *found = NULL;
    for (unsigned i = 0; content != 0 && i < 6 && (found == NULL || found->shared != shared); i++) {
        struct blob *b = content_chunk_at(content, world_below(w, content_size(content)));
        found = b != NULL && !clients_sending(w, b) ? b : found;
    }
    return found;
}

static bool want_replicas(struct world *w, const json_t *image, unsigned count)
{
    struct sim_host *via = host_leader(w);
    if (via == NULL || image == NULL) {
        return false;
    }
    world_note(w, "image %s shall have %u replicas", record_id(image), count);
    return fault_order(via, "image.replicas",
                       json_pack("{s:s,s:o}", "id", record_id(image), "replicas",
                                 count > 0 ? json_integer(count) : json_null()));
}

bool fault_own_replicas(struct world *w)
{
    json_t *image = pick_image(w, 1, 0);
    bool done = want_replicas(w, image, (unsigned)world_below(w, hosts_live(w) + 1));
    json_decref(image);
    return done;
}

/* --- silent damage -------------------------------------------------------------------------- */

static bool damage(struct sim_host *h, struct blob *b)
{
    static const char *const names[] = {"is overwritten", "is cut short", "is removed", "rots"};
    struct world *w = h->w;
    if (!copies_may_damage(h, b)) {
        return false;
    }
    char buffer[SIM_DISK_PATH];
    struct sim_disk *d = copy_disk(h, b);
    const char *path = sim_disk_path(d, copy_file(d, b)->path, buffer);
    unsigned how = (unsigned)world_below(w, array_len(names));
    size_t at = (size_t)world_below(w, copy_file(d, b)->size);
    bool below = how > SIM_FS_REMOVE;
    if (below && !sim_fs_flip(d->fs, path, (int64_t)at, 1)) {
        return false; /* the disk is unmounted */
    }
    if (!below) {
        tsr_assert(sim_fs_tamper(d->fs, path, (enum sim_fs_tamper)how, at));
    }
    copies_damaged(h, b, below);
    world_note(w, "host %u: %s %s", h->n, path, names[how]);
    return true;
}

/* On each host except @spared with a chance of @percent, as far as the images survive it. */
static bool damage_many(struct world *w, struct blob *b, unsigned spared, unsigned percent)
{
    unsigned first = (unsigned)world_below(w, w->host_count), count = 0;
    for (unsigned i = 0; b != NULL && i < w->host_count; i++) {
        struct sim_host *h = &w->hosts[1 + (first + i) % w->host_count];
        count += h->n != spared && sim_chance(w->sim, percent) && damage(h, b);
    }
    return count > 0;
}

bool fault_shared_rot(struct world *w)
{
    json_t *image = pick_image(w, 1, 0);
    bool done = damage_many(w, pick_chunk(w, image, true), 0, world_below(w, 2) == 0 ? 100 : 60);
    json_decref(image);
    return done;
}

/* From then on the copies of one chunk may be files of different kinds. */
bool fault_packing(struct world *w)
{
    struct sim_host *via = host_any(w);
    return via != NULL && fault_order(via, "setting.put",
                                      json_pack("{s:s,s:i}", "name", PACKING_SETTING, "value",
                                                !chunks_packing(via->chunks)));
}

bool fault_scrub(struct world *w)
{
    struct sim_host *via = host_any(w);
    return via != NULL && fault_order(via, "scrub.start", json_object());
}

/* The host that has to give its replica up may be the only one with a good copy. The planner
 * usually takes the last one of a placement. */
bool fault_rot_trim(struct world *w)
{
    json_t *image = pick_image(w, world_below(w, 4) == 0 ? 2 : 3, 0);
    if (image == NULL) { /* prepare one for the next try */
        image = pick_image(w, 2, 0);
        (void)want_replicas(w, image, 3);
        json_decref(image);
        return false;
    }
    unsigned fewer = placed_count(image) - 1;
    struct sim_host *spared =
        placed_host(w, image, world_below(w, 4) == 0 ? world_below(w, fewer) : fewer);
    bool done = damage_many(w, pick_chunk(w, image, world_below(w, 4) == 0), spared->n, 100);
    if (done && world_below(w, 3) == 0) {
        (void)fault_slow_repair(w);
        (void)fault_scrub(w);
    }
    if (done) {
        (void)(world_below(w, 4) == 0 ? fault_drain(spared) : want_replicas(w, image, fewer));
    }
    json_decref(image);
    return done;
}

/* --- slow repair ---------------------------------------------------------------------------- */

/* The setting counts in MiB, which is too coarse for these chunks. A host forgets the rate when it
 * starts or a setting changes, so it is set again and again. */
static void limit_rate(void *arg)
{
    struct world *w = arg;
    bool slow = !w->calm && world_ms(w) < w->slow_repair_until_ms;
    for (unsigned n = 1; n <= w->host_count; n++) {
        const struct sim_host *h = &w->hosts[n];
        if (h->up && !h->leaving) {
            replicator_set_rate(h->process->host.replicator,
                                slow ? 4 * (uint64_t)w->chunk_bytes : 0);
        }
    }
    if (slow) {
        fault_later(w, RATE_EVERY_MS, RATE_EVERY_MS, limit_rate, w);
    }
}

bool fault_slow_repair(struct world *w)
{
    bool slow = world_ms(w) < w->slow_repair_until_ms;
    w->slow_repair_until_ms = world_ms(w) + fault_between(w, 2000, 6000);
    if (!slow) {
        world_note(w, "repairs are slow");
        limit_rate(w);
    }
    return true;
}

/* Others may have replaced its replicas by now. Some of theirs are damaged, which they may find
 * out, and then the host returns with good copies that look surplus. */
static void come_back(void *arg)
{
    struct sim_host *h = arg;
    struct world *w = h->w;
    for (unsigned i = 0; i < 4 && !w->calm; i++) {
        json_t *image = pick_image(w, 2, h->n);
        (void)damage_many(w, pick_chunk(w, image, i == 0), h->n, 100);
        json_decref(image);
    }
    if (!w->calm && fault_slow_repair(w) && world_below(w, 3) > 0) {
        (void)fault_scrub(w);
    }
    host_restart_after(h, world_below(w, 800));
}

bool fault_comeback(struct sim_host *h)
{
    struct world *w = h->w;
    json_t *image = pick_image(w, 2, h->n);
    bool fits = image != NULL && fault_all_run(w);
    json_decref(image);
    if (fits) {
        world_note(w, "host %u stays away until it counts as lost", h->n);
        host_crash(h, SIM_FS_KILL);
        fault_later(w, SIM_DOWN_MS + 600, SIM_DOWN_MS + 1500, come_back, h);
    }
    return fits;
}

/* --- a surplus replica on a disk that is lost ----------------------------------------------- */

struct surplus {
    struct world *w;
    struct sim_host *home; /* the host that keeps the image */
    unsigned steps;
};

/* Once the wiped host is back, an operator wants to get rid of the one with the real replica. */
static void ask_guards(void *arg)
{
    struct surplus *s = arg;
    struct world *w = s->w;
    if (!w->calm && s->steps++ < STEPS_MAX && !(fault_all_run(w) && check_formed(w))) {
        fault_later(w, STEP_MS, STEP_MS, ask_guards, s);
        return;
    }
    if (!w->calm && fault_may_stop(s->home) && world_below(w, 2) == 0) {
        (void)(world_below(w, 3) == 0 ? fault_drain(s->home) : fault_retire(s->home));
    }
    free(s);
}

/* The image shall have one replica, and the host of another loses its disks before it can drop it.
 */
bool fault_wipe_surplus(struct world *w)
{
    json_t *image = pick_image(w, 2, 0);
    struct sim_host *h = image != NULL ? placed_host(w, image, placed_count(image) - 1) : NULL;
    bool done = h != NULL && h != host_leader(w) && !h->gone && fault_wipe(h);
    if (done) {
        struct surplus *s = malloc(sizeof(*s));
        tsr_assert(s != NULL);
        *s = (struct surplus){.w = w, .home = placed_host(w, image, 0)};
        (void)want_replicas(w, image, 1);
        fault_later(w, STEP_MS, STEP_MS, ask_guards, s);
    }
    json_decref(image);
    return done;
}

/* --- the end -------------------------------------------------------------------------------- */

/* Repeats until the cluster is at rest, because a request may be lost or a host may restart. */
static void scrub_all(void *arg)
{
    struct world *w = arg;
    if (w->unscrubbed) {
        bool asked = host_leader(w) != NULL && fault_scrub(w);
        fault_later(w, asked ? SCRUB_EVERY_MS : STEP_MS, asked ? SCRUB_EVERY_MS : STEP_MS,
                    scrub_all, w);
    }
}

void fault_copies_heal(struct world *w)
{
    fault_later(w, STEP_MS, STEP_MS, scrub_all, w);
}
