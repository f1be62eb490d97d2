/* The buffers for uploads, when one project has more uploads than there are buffers. */
#include "cluster.h"

#include "tessera/base/share.h"
#include "tessera/replica/writer_share.h"

enum { CROWD = 3 * BUFFERS, SIZE = 6 * TEST_CHUNK + 5 };

static struct cluster c;
static struct shares *shares;
static struct upload crowd[CROWD];
static const uint64_t hosts[] = {1, 2};

static void open_for(struct upload *u, unsigned number, const char *project)
{
    upload_open(u, &c, 1, number + 1, number, SIZE, hosts, 2, 2);
    check_ok(replica_writer_share(u->w, shares, project));
}

static void begin(uint64_t seed)
{
    cluster_init(&c, seed);
    shares = shares_new((struct share_limits){.units = BUFFERS, .spare = SHARE_NO_LIMIT});
    for (unsigned n = 0; n < CROWD; n++) {
        open_for(&crowd[n], n, "crowd");
    }
}

static void end(void)
{
    cluster_end(&c);
    shares_free(shares); /* it asserts that all turns have ended */
}

/* Each has sent the beginning of a chunk, and no more comes. */
static void a_crowd_that_stalls_leaves_buffers_to_a_neighbour(void **state)
{
    (void)state;
    static const uint8_t first[TEST_CHUNK / 2] = {1};
    struct upload neighbour;
    begin(1);
    for (unsigned n = 0; n < CROWD; n++) {
        crowd[n].paused = !replica_writer_write(crowd[n].w, first, sizeof(first));
    }
    check_int(bufpool_in_use(c.ctx[1].upload_buffers), BUFFERS * 3 / 4);
    uint64_t began_ms = loop_now_ms(c.ctx[1].loop);
    open_for(&neighbour, CROWD, "neighbour");
    while (upload_step(&neighbour, 1)) {
    }
    check_ok(upload_finish(&neighbour));
    check(loop_now_ms(c.ctx[1].loop) - began_ms < 5000);

    /* As before a pool that is empty, silent uploads end for those who wait. */
    virtual_sleep(&c.v, 35000);
    check(crowd[0].failed && !crowd[CROWD - 1].failed);
    for (unsigned n = 0; n < CROWD; n++) {
        upload_abort(&crowd[n]);
    }
    end();
}

/* Returns whether the upload has ended. */
static bool act(struct upload *u, unsigned number)
{
    uint64_t good;
    if (u->at > 0 && !u->finishing && virtual_random(&c.v) % 400 == 0) {
        upload_abort(u);
        return true;
    }
    if (u->at < u->size) {
        check(upload_step(u, 1));
        return false;
    }
    if (!u->finishing) { /* its last buffer may depend on the others, so they must go on */
        u->finishing = true;
        replica_writer_finish(u->w, upload_done, u);
    }
    if (!u->done) {
        check(virtual_step(&c.v, UINT64_MAX));
        return false;
    }
    check_ok(u->status);
    check_ok(
        cluster_read(&c, 2, &u->result.manifest, number, 0, UINT64_MAX, NULL, 0, false, &good));
    check_int(good, SIZE);
    return true;
}

static void all_uploads_of_a_crowd_end_whoever_leaves(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        bool ended[CROWD] = {false};
        begin(seed);
        for (unsigned left = CROWD, steps = 0; left > 0; steps++) {
            unsigned n = (unsigned)(virtual_random(&c.v) % CROWD);
            check(steps < 1000000);
            if (!ended[n] && act(&crowd[n], n)) {
                ended[n] = true;
                left--;
            }
            check(bufpool_in_use(c.ctx[1].upload_buffers) <= BUFFERS * 3 / 4);
        }
        end();
    }
}

TEST_MAIN(cmocka_unit_test(a_crowd_that_stalls_leaves_buffers_to_a_neighbour),
          cmocka_unit_test(all_uploads_of_a_crowd_end_whoever_leaves))
