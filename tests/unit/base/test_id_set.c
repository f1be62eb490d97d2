/* A set of names has exactly what was added to it. */
#include "test.h"

#include "tessera/base/digest.h"
#include "tessera/base/id_set.h"

static void it_keeps_its_members_while_it_grows(void **state)
{
    (void)state;
    enum { COUNT = 20000 };
    struct id_set set = {0};
    struct chunk_id id;
    for (uint32_t i = 0; i < 2 * COUNT; i++) {
        uint32_t number = i % COUNT;
        digest_of(DIGEST_SHA256, &number, sizeof(number), id.bytes);
        check_int(id_set_has(&set, &id), i >= COUNT);
        check_ok(id_set_add(&set, &id));
    }
    check_int(set.count, COUNT);
    id_set_clear(&set);
    check(!id_set_has(&set, &id));
}

static void each_of_136_bits_tells_names_apart(void **state)
{
    (void)state;
    struct id_set set = {0};
    check_ok(id_set_add(&set, &(struct chunk_id){0}));
    check(id_set_has(&set, &(struct chunk_id){0}));
    for (unsigned bit = 0; bit < 136; bit++) {
        struct chunk_id id = {0};
        id.bytes[bit / 8] = (uint8_t)(1u << bit % 8);
        check(!id_set_has(&set, &id));
    }
    id_set_clear(&set);
}

TEST_MAIN(cmocka_unit_test(it_keeps_its_members_while_it_grows),
          cmocka_unit_test(each_of_136_bits_tells_names_apart))
