/* Memory runs out at each allocation of a call: it says so, or it has done everything. */
#include "heap.h"
#include "test.h"

#include <stdlib.h>

#include "tessera/base/buf.h"
#include "tessera/model/config.h"
#include "tessera/base/map.h"
#include "tessera/base/request_time.h"
#include "tessera/base/str.h"

static int encode(struct buf *out)
{
    return percent_encode(out, "a b/c d/e f/g h/i j/k l/m n/o p/q r/s t/u v/w x/y z", true);
}

static int times(struct buf *out)
{
    return request_time_render(out);
}

static int map(struct buf *out)
{
    struct map m = {0};
    int rv = 0, value;
    for (int i = 0; rv == 0 && i < 100; i++) {
        rv = map_put(&m, &i, sizeof(i), &value);
        check_int(m.count, rv == 0 ? i + 1 : i);
        check((map_get(&m, &i, sizeof(i)) != NULL) == (rv == 0));
    }
    map_free(&m);
    return rv == 0 ? buf_append_str(out, "all") : rv;
}

static int settings(struct buf *out)
{
    struct config cfg = {0};
    struct err err = {0};
    int rv = config_init_defaults(&cfg);
    if (rv == 0) {
        rv = config_set(&cfg, "api_listen", "10.0.0.1:9292, 10.0.0.2:9292", &err);
        rv = rv == 0 ? config_set(&cfg, "data_dir", "/data", &err) : rv;
        rv = rv == 0 ? config_get(&cfg, "api_listen", out) : rv;
        rv = rv == 0 ? buf_printf(out, " %s", cfg.data_dir) : rv;
        config_free(&cfg);
    }
    return rv;
}

static void each_answer_is_whole_or_there_is_none(void **state)
{
    (void)state;
    static int (*const calls[])(struct buf *) = {encode, times, map, settings};
    if (!heap_can_fail()) {
        skip();
    }
    for (size_t i = 0; i < array_len(calls); i++) {
        struct buf good = {0};
        unsigned refused = 0;
        bool hit = true;
        check_ok(calls[i](&good));
        for (uint64_t n = 0; hit; n++) {
            struct buf b = {0};
            heap_fail(n, false);
            int rv = calls[i](&b);
            hit = heap_ok();
            check_code(rv, hit ? TSR_ENOMEM : 0);
            check(rv != 0 || strcmp(b.data, good.data) == 0);
            refused += hit;
            buf_free(&b);
        }
        check(refused > 0);
        buf_free(&good);
    }
}

TEST_MAIN(cmocka_unit_test(each_answer_is_whole_or_there_is_none))
