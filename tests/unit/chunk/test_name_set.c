/* A name_set against an array of flags, through random changes. */
#include "chunk/name_set.h"
#include "test.h"
#include "virtual.h"

enum { NAMES = 200, ROUNDS = 2000 };

static struct chunk_id name(unsigned n)
{
    return (struct chunk_id){{[0] = (uint8_t)(n / 16), [31] = (uint8_t)(n % 16)}};
}

static void add_some(struct virtual *v, struct name_set *set, bool model[NAMES])
{
    struct name_set other = {0};
    for (uint64_t left = virtual_random(v) % 12; left > 0; left--) {
        unsigned n = (unsigned)(virtual_random(v) % NAMES);
        struct chunk_id id = name(n);
        check_ok(name_set_append(&other, &id));
        model[n] = true;
    }
    name_set_sort(&other);
    check_ok(name_set_add_all(set, &other));
    name_set_free(&other);
}

static void it_has_each_name_once_and_in_order(void **state)
{
    (void)state;
    struct virtual v;
    struct name_set set = {0};
    bool model[NAMES] = {false};
    virtual_init(&v, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned n = (unsigned)(virtual_random(&v) % NAMES);
        struct chunk_id id = name(n);
        model[n] = virtual_random(&v) % 3 == 0;
        if (model[n]) {
            check_ok(name_set_add(&set, &id));
        } else {
            name_set_remove(&set, &id);
        }
        if (round % 10 == 0) {
            add_some(&v, &set, model);
        }
        size_t count = 0;
        for (n = 0; n < NAMES; n++) {
            id = name(n);
            check_int(name_set_has(&set, &id), model[n]);
            check(!model[n] || chunk_id_equal(&set.ids[count], &id));
            count += model[n];
        }
        check_int(set.count, count);
    }
    name_set_free(&set);
}

TEST_MAIN(cmocka_unit_test(it_has_each_name_once_and_in_order))
