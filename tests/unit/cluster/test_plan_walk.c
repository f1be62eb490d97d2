/* The plan over a real store: what is read of the records, and the two rounds in slices. */
#include "../meta/fixture.h"
#include "cluster/placement/plan_walk.h"

enum { IMAGES = 50, SLICE = 7 };

static void reads_what_a_record_says(void **state)
{
    (void)state;
    static const char text[] =
        "{\"id\":\"i\",\"manifest\":\"ab\",\"name\":\"\\\"placement\\\":[9]\",\"placement\":[3,1],"
        "\"replicas\":{\"1\":\"present\",\"2\":\"present\",\"3\":\"missing\",\"4\":\"missing\"},"
        "\"size\":77,\"version\":5}";
    struct plan_record r;
    check(plan_record_read(&(struct meta_text){text, strlen(text)}, &r));
    check_str(r.id, "i");
    check_int(r.version, 5);
    check_int(r.image.size, 77);
    check_int(r.image.placed, 2);
    check_int(r.image.count, 3);
    check(r.image.copies[0].host == 3 && !r.image.copies[0].present);
    check(r.image.copies[1].host == 1 && r.image.copies[1].present);
    check(r.image.copies[2].host == 2 &&
          r.image.copies[2].present); /* holds it, though not placed */
    check_int(r.image.replicas, 0);
    static const char own[] = "{\"manifest\":\"ab\",\"replicas_wanted\":4}";
    check(plan_record_read(&(struct meta_text){own, strlen(own)}, &r));
    check_int(r.image.replicas, 4);
    static const char empty[] = "{\"id\":\"i\",\"manifest\":null,\"placement\":[],\"replicas\":{}}";
    check(!plan_record_read(&(struct meta_text){empty, strlen(empty)}, &r));
}

/* "2 1+ | 3+": placed on hosts 2 and 1, and also on 3; '+': the replica is there. "none": the image
 * has no data. The memory is the same each time, as in a walk. */
static const char *copies_in(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static const char *copies_in(const char *fmt, ...)
{
    static struct plan_record r;
    static char text[256];
    va_list args;
    va_start(args, fmt);
    char *json = store_text(fmt, args);
    va_end(args);
    bool good = plan_record_read(&(struct meta_text){json, strlen(json)}, &r);
    size_t size = 0;
    free(json);
    for (size_t i = 0; i < r.image.count; i++) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%s%s%llu%s", i > 0 ? " " : "",
                                 i == r.image.placed ? "| " : "",
                                 (unsigned long long)r.image.copies[i].host,
                                 r.image.copies[i].present ? "+" : "");
    }
    text[size] = '\0';
    return good ? text : "none";
}

static void each_record_is_read_for_itself(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"{'manifest':'a','placement':[3,1],'replicas':{'1':'present','2':'present'}}",
         "3 1+ | 2+"},
        {"{'manifest':'a','placement':[3],'replicas':{'1':'present'}}", "3 | 1+"},
        {"{'manifest':'a','replicas':{'1':'present'},'placement':[2]}", "2 | 1+"},
        {"{'manifest':'a','placement':[10,90],'replicas':{'10':'present','90':'present','9':"
         "'missing'}}",
         "10+ 90+"},
        {"{'manifest':'a','placement':[],'replicas':{'1/':'present','1:':'present'}}", ""},
        {"{'manifest':'a','placement':[1,'x',2],'replicas':null}", "1 2"},
        {"{'manifest':'a','placement':[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17]}",
         "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16"},
        {"{'manifest':null,'placement':[1]}", "none"},
        {"{'placement':[1]}", "none"},
        {"{'manifest':'a','placement':[1],'replicas':{'1':'pres", "none"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        check_str(copies_in("%s", rows[i][0]), rows[i][1]);
    }
}

static void a_number_of_replicas_counts_if_it_can_be_reached(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        unsigned wanted;
    } rows[] = {{"{\"replicas_wanted\":0}", 0},   {"{\"replicas_wanted\":1}", 1},
                {"{\"replicas_wanted\":16}", 16}, {"{\"replicas_wanted\":17}", 0},
                {"{\"replicas_wanted\":-1}", 0},  {"{\"replicas_wanted\":\"2\"}", 0}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct plan_record r;
        (void)plan_record_read(&(struct meta_text){rows[i].text, strlen(rows[i].text)}, &r);
        check_int(r.image.replicas, rows[i].wanted);
    }
}

static void open_library(struct store *s)
{
    char sum[129];
    memset(sum, 'a', 128);
    sum[128] = 0;
    store_open(s);
    for (unsigned n = 1; n <= 3; n++) {
        check_ok(run(s,
                     "{'op':'host.add','name':'host%u','zone':'z','roles':['image','voter'],"
                     "'api_url':'https://h:9292','peer_address':'h:9293','raft_address':'h:9294',"
                     "'version':'1'}",
                     n));
    }
    for (unsigned n = 1; n <= IMAGES; n++) {
        const char *id = uuid(n);
        check_ok(run(s,
                     "{'op':'image.create','image':{'id':'%s','owner':'p','disk_format':'raw',"
                     "'container_format':'bare'}}",
                     id));
        check_ok(run(s,
                     "{'op':'image.saving','id':'%s','session':'%032u','host':1,'kind':'upload'}",
                     id, n));
        check_ok(run(s,
                     "{'op':'image.activate','id':'%s','session':'%032u','manifest':'%.56s%08x',"
                     "'size':5,'virtual_size':5,'checksum':'%.32s','os_hash_algo':'sha512',"
                     "'os_hash_value':'%s','replicas':[1,2],'placement':[1,2],'write_replicas':1}",
                     id, n, sum, n, sum, sum));
    }
}

struct seen {
    unsigned images, changed, pauses;
    bool pause;
};

static bool count_each(void *arg, const struct plan_record *record,
                       const struct plan_change *change)
{
    struct seen *seen = arg;
    check_int(record->image.placed, 2);
    seen->images++;
    seen->changed += change->changed;
    return !seen->pause;
}

static bool balance;

static struct seen walk(struct store *s, unsigned replicas, bool whole, bool pause)
{
    static struct plan_walk w;
    struct plan_host hosts[3] = {{0}};
    struct seen seen = {.pause = pause};
    int rv = TSR_EAGAIN;
    for (unsigned i = 0; i < 3; i++) {
        hosts[i] = (struct plan_host){.id = i + 1, .up = true, .sure = true, .room = -1};
    }
    plan_walk_begin(&w, hosts, 3, replicas, 1, balance);
    w.whole = whole;
    while (rv == TSR_EAGAIN) {
        rv = plan_walk_step(&w, s->m, SLICE, count_each, &seen);
        seen.pauses++;
    }
    check_ok(rv);
    check_int(w.plan.image_count, IMAGES);
    check_int(w.plan.image_bytes, IMAGES * 5);
    return seen;
}

static void the_second_round_is_made_when_something_is_to_be_done(void **state)
{
    (void)state;
    struct store s;
    open_library(&s);
    check_int(walk(&s, 2, false, false).images, 0);
    struct seen all = walk(&s, 2, true, false);
    check(all.images == IMAGES && all.changed == 0);
    all = walk(&s, 3, false, false);
    check(all.images == IMAGES && all.changed == IMAGES);
    all = walk(&s, 3, false, true); /* a pause behind each image leaves none out */
    check(all.images == IMAGES && all.changed == IMAGES && all.pauses > IMAGES);
    balance = true; /* host 3 is empty, so a third of the replicas move there */
    all = walk(&s, 2, false, false);
    check_int(all.images, IMAGES);
    assert_in_range(all.changed, 2 * IMAGES / 3 - 2, 2 * IMAGES / 3 + 2);
    balance = false;
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(reads_what_a_record_says),
          cmocka_unit_test(each_record_is_read_for_itself),
          cmocka_unit_test(a_number_of_replicas_counts_if_it_can_be_reached),
          cmocka_unit_test(the_second_round_is_made_when_something_is_to_be_done))
