/* What several images with the same data want of the hosts, against a plain model; and with a store
 * that fails, which must never look as if nobody wanted the data. */
#include "../meta/fixture.h"

#include "heap.h"
#include "repair/wanted.h"
#include "tessera/base/id.h"

enum { HOSTS = 6, IMAGES = 3, ROUNDS = 60 };

static struct store s;
static struct chunk_id data;
static uint64_t seed = 5;

static unsigned below(unsigned n)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % n;
}

/* --- the model: a bit for each host -------------------------------------------------------------
 */

static unsigned placed[IMAGES], present[IMAGES], up;

static enum verdict model_verdict(unsigned host)
{
    enum verdict all = VERDICT_DROP;
    for (unsigned i = 0; i < IMAGES; i++) {
        if ((placed[i] >> host & 1) != 0 || placed[i] == 0 || (placed[i] & ~present[i]) != 0) {
            return VERDICT_KEEP;
        }
        all = (present[i] >> host & 1) != 0 ? VERDICT_TELL_THEN_DROP : all;
    }
    return all;
}

static unsigned model_placed(void)
{
    unsigned all = 0;
    for (unsigned i = 0; i < IMAGES; i++) {
        all |= placed[i];
    }
    return all;
}

/* --- the store ----------------------------------------------------------------------------------
 */

static const char *listed(unsigned hosts, char out[64])
{
    size_t used = 0;
    for (unsigned id = 1; id <= HOSTS; id++) {
        if ((hosts >> id & 1) != 0) {
            used += (size_t)snprintf(out + used, 64 - used, "%s%u", used > 0 ? "," : "", id);
        }
    }
    out[used] = '\0';
    return out;
}

static unsigned some(void)
{
    unsigned bits = 0;
    while (bits == 0) {
        bits = below(1 << HOSTS) << 1;
    }
    return bits;
}

static void fill(void)
{
    char a[64], b[64];
    store_open(&s);
    add_hosts(&s, HOSTS);
    up = 0;
    for (unsigned id = 1; id <= HOSTS; id++) {
        check_ok(run(&s, "{'op':'host.state','id':%u,'state':'up'}", id));
    }
    for (unsigned i = 0; i < IMAGES; i++) {
        placed[i] = some();
        present[i] = below(3) == 0 ? some() : placed[i] | (below(2) == 0 ? some() : 0);
        create(&s, uuid(i));
        check_ok(run(&s, "{'op':'image.saving','id':'%s','session':'s','host':1,'kind':'upload'}",
                     uuid(i)));
        check_ok(run(&s,
                     "{'op':'image.activate','id':'%s','session':'s','manifest':'" MANIFEST_A
                     "','size':7,'virtual_size':null,'checksum':'0123456789abcdef0123456789abcdef',"
                     "'os_hash_algo':'sha512','os_hash_value':'ab','replicas':[%s],"
                     "'placement':[%s],'write_replicas':1}",
                     uuid(i), listed(present[i], a), listed(placed[i], b)));
    }
    for (unsigned id = 1; id <= HOSTS; id++) {
        bool is_up = below(8) != 0;
        up |= is_up ? 1u << id : 0;
        check_ok(is_up ? 0 : run(&s, "{'op':'host.state','id':%u,'state':'down'}", id));
    }
}

static void wants_of_all_images_count(void **state)
{
    (void)state;
    unsigned kept = 0, doubts = 0;
    check_ok(hex_decode(MANIFEST_A, 64, data.bytes, 32));
    for (unsigned round = 0; round < ROUNDS; round++) {
        fill();
        struct meta_view *v = view(&s);
        unsigned all = model_placed();
        bool doubt = false;
        for (unsigned host = 1; host <= HOSTS; host++) {
            enum verdict verdict;
            uint64_t holders[HOSTS];
            size_t count = 0;
            unsigned others = all & ~(1u << host), got = 0;
            check_ok(wanted_verdict_all(v, &data, host, &verdict));
            check_int(verdict, model_verdict(host));
            kept += verdict == VERDICT_KEEP;
            check_ok(wanted_holders(v, &data, host, holders, HOSTS, &count));
            for (size_t i = 0; i < count; i++) {
                check((got >> holders[i] & 1) == 0); /* each once */
                got |= 1u << holders[i];
            }
            check_int(got, others);
            if (count > 0) { /* one place too few */
                size_t few = 0;
                check_code(wanted_holders(v, &data, host, holders, count - 1, &few), TSR_ETOOBIG);
                check_ok(wanted_holders(v, &data, host, holders, count, &few));
            }
        }
        check_ok(wanted_in_doubt(v, &data, &doubt));
        check_int(doubt, (all & ~up) != 0);
        doubts += doubt;
        for (unsigned i = 0; i < IMAGES; i++) {
            struct meta_text record;
            struct image_data one;
            check_ok(meta_image_text(v, uuid(i), &record));
            check_ok(image_data_decode(&record, &one));
            uint64_t sources[HOSTS];
            size_t count = wanted_sources(&one, sources, HOSTS);
            unsigned recorded = 0, seen = 0;
            for (size_t k = 0; k < count; k++) {
                bool is = (present[i] >> sources[k] & 1) != 0;
                check(!is || recorded == k); /* those come first */
                recorded += is;
                seen |= 1u << sources[k];
            }
            check_int(seen, present[i] | placed[i]);
            check_int(wanted_sources(&one, sources, count - 1), count - 1);
        }
        meta_view_close(v);
        store_close(&s);
    }
    check(kept > ROUNDS && kept < ROUNDS * HOSTS && doubts > 5 && doubts < ROUNDS - 5);
}

static struct meta_view *filled_until(bool (*clear)(void))
{
    check_ok(hex_decode(MANIFEST_A, 64, data.bytes, 32));
    seed = 5;
    do {
        store_close(&s);
        fill();
    } while (!clear());
    return view(&s);
}

/* Host 1 may drop the data, because all others that shall have it are up. */
static bool may_be_dropped(void)
{
    return model_verdict(1) != VERDICT_KEEP && (model_placed() & ~up) == 0;
}

/* So each record counts for whether there is a doubt. */
static bool is_placed_on_all(void)
{
    return model_placed() == up && up == (1u << (HOSTS + 1)) - 2;
}

enum { QUESTIONS = 3 };

/* Asks one of the questions that come before a drop. *kept_out: its answer does not allow it. */
static int ask(unsigned question, struct meta_view *v, bool *kept_out)
{
    enum verdict verdict = VERDICT_KEEP;
    uint64_t holders[HOSTS];
    size_t count;
    bool doubt = false;
    int rv = question == 0   ? wanted_verdict_all(v, &data, 1, &verdict)
             : question == 1 ? wanted_in_doubt(v, &data, &doubt)
                             : wanted_holders(v, &data, 1, holders, HOSTS, &count);
    *kept_out = rv != 0 || (question == 0 && verdict == VERDICT_KEEP) || doubt;
    check(question != 1 || doubt == *kept_out);
    return rv;
}

static void a_store_that_fails_drops_nothing(void **state)
{
    (void)state;
    struct meta_view *v = filled_until(may_be_dropped);
    for (unsigned question = 0; question < QUESTIONS; question++) {
        bool failed = true, kept;
        unsigned after = 1;
        for (; failed; after++) {
            (void)kv_mem_fail_after(s.kv, after);
            int rv = ask(question, v, &kept);
            failed = kv_mem_failed(s.kv);
            (void)kv_mem_fail_after(s.kv, 0);
            check_code(rv, failed ? TSR_EIO : 0);
            check(kept == failed);
        }
        check(after > 3);
    }
    meta_view_close(v);
    store_close(&s);
}

/* The same is true of a lack of memory. Only the records of hosts need any. */
static void a_lack_of_memory_drops_nothing(void **state)
{
    (void)state;
    if (!heap_can_fail()) {
        skip();
    }
    for (unsigned question = 0; question < QUESTIONS; question++) {
        struct meta_view *v = filled_until(question == 1 ? is_placed_on_all : may_be_dropped);
        bool failed = true, kept;
        unsigned after = 0, harmless = 0;
        for (; failed; after++) {
            heap_fail(after, false);
            (void)ask(question, v, &kept);
            failed = heap_ok();
            check(failed || !kept);
            harmless += failed && !kept;
        }
        check(question != 1 || after > 3);
        check_int(harmless, question == 1 ? HOSTS : 0); /* one in the record of each host */
        meta_view_close(v);
    }
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(wants_of_all_images_count),
          cmocka_unit_test(a_store_that_fails_drops_nothing),
          cmocka_unit_test(a_lack_of_memory_drops_nothing))
