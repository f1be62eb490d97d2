/* The walk through all images, in slices. */
#include "fixture.h"

#include "tessera/meta/walk.h"

struct met {
    unsigned count, stop_every;
};

static bool meet(void *arg, const struct meta_text *record)
{
    struct met *m = arg;
    json_auto_t *image = json_parse(record->text, record->size);
    check_str(json_str(image, "id"), uuid(m->count));
    m->count++;
    return m->count % m->stop_every != 0;
}

static void it_ends_only_after_it_has_met_each_image_once(void **state)
{
    struct store s;
    (void)state;
    store_open(&s);
    for (unsigned images = 0; images < 8; images++) {
        for (size_t max = 1; max < 10; max++) {
            for (unsigned stop_every = 1; stop_every < 10; stop_every++) {
                struct met met = {.stop_every = stop_every};
                struct meta_walk walk;
                size_t looked = 0;
                meta_walk_begin(&walk);
                for (unsigned steps = 0; !walk.ended; steps++) {
                    check(steps <= images);
                    check_ok(meta_walk_step(&walk, s.m, max, meet, &met));
                    check(walk.looked <= max && walk.index == point(&s).index);
                    looked += walk.looked;
                }
                check_int(met.count, images);
                check_int(looked, images);
            }
        }
        create(&s, uuid(images));
    }
    store_close(&s);
}

static void a_slice_that_fails_or_may_read_nothing_is_not_the_end(void **state)
{
    struct store s;
    struct met met = {.stop_every = 9};
    struct meta_walk walk = {0};
    (void)state;
    store_open(&s);
    check_ok(meta_walk_step(&walk, s.m, 0, meet, &met));
    check(!walk.ended);
    memset(walk.after, 'a', sizeof(walk.after));
    check_code(meta_walk_step(&walk, s.m, 5, meet, &met), TSR_EINVAL);
    check(!walk.ended);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(it_ends_only_after_it_has_met_each_image_once),
          cmocka_unit_test(a_slice_that_fails_or_may_read_nothing_is_not_the_end))
