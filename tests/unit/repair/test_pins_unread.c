/* Pins that cannot be read are no empty list: the caller gets an error, and deletes nothing. */
#include "../replica/cluster.h"
#include "tessera/repair.h"

static struct cluster c;

static int excess(struct chunk_pin **pins, size_t *count)
{
    int64_t bytes = 7;
    int rv = replica_pins_excess(&c.ctx[1], NULL, pins, count, &bytes);
    check_int(bytes, 0);
    return rv;
}

static int of_no_image(struct chunk_pin **pins, size_t *count)
{
    return replica_pins_void(c.envs[1].chunks, NULL, pins, count);
}

static void a_list_that_fails_is_no_empty_one(void **state)
{
    (void)state;
    static int (*const lists[])(struct chunk_pin **, size_t *) = {excess, of_no_image};
    cluster_init(&c, 3);
    struct kv *kv = c.envs[1].kv;
    kv->ops = c.envs[1].kv_real; /* only that can fail */
    for (size_t i = 0; i < array_len(lists); i++) {
        bool failed = true;
        unsigned after = 1;
        for (; failed; after++) {
            struct chunk_pin *pins = NULL;
            size_t count = 7;
            (void)kv_mem_fail_after(kv, after);
            int rv = lists[i](&pins, &count);
            failed = kv_mem_failed(kv);
            (void)kv_mem_fail_after(kv, 0);
            check_int(rv != 0, failed);
            check_int(count, 0);
            if (rv == 0) {
                free(pins);
            }
        }
        check(after > 2);
    }
    kv->ops = &c.envs[1].kv_ops;
    cluster_end(&c);
}

TEST_MAIN(cmocka_unit_test(a_list_that_fails_is_no_empty_one))
