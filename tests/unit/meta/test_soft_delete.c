/* Random deletions, undeletions and purges, compared with a model after each step. */
#include "fixture.h"

#include "meta/schema.h"
#include "tessera/meta/endings.h"
#include "tessera/meta/packed.h"
#include "tessera/meta/soft_delete.h"

enum { IMAGES = 12, STEPS = 120, SEEDS = 10, SIZE = 100, LIVE_MAX = 4 };
enum fate { ABSENT, LIVE, DELETED, PURGED };

struct model {
    struct store s;
    enum fate fate[IMAGES];
    int64_t deleted_at[IMAGES];
};

static const char *owner_of(unsigned n)
{
    return n % 2 == 0 ? "p" : "pp";
}

/* @owner NULL: of all. */
static int64_t count_of(const struct model *m, enum fate fate, const char *owner)
{
    int64_t count = 0;
    for (unsigned n = 0; n < IMAGES; n++) {
        count += m->fate[n] == fate && (owner == NULL || strcmp(owner, owner_of(n)) == 0);
    }
    return count;
}

static void upload(struct store *s, unsigned n)
{
    check_ok(run(s,
                 "{'op':'image.create','image':{'id':'%s','owner':'%s','disk_format':'raw',"
                 "'container_format':'bare','tags':['t']}}",
                 uuid(n), owner_of(n)));
    check_ok(run(s, "{'op':'member.add','id':'%s','member':'guest'}", uuid(n)));
    check_ok(run(s, "{'op':'image.saving','id':'%s','session':'s%u','host':1,'kind':'upload'}",
                 uuid(n), n));
    check_ok(run(s,
                 "{'op':'image.activate','id':'%s','session':'s%u','manifest':'%s','size':%d,"
                 "'virtual_size':null,'checksum':'0123456789abcdef0123456789abcdef',"
                 "'os_hash_algo':'sha512','os_hash_value':'ab','replicas':[1],'placement':[1],"
                 "'write_replicas':1}",
                 uuid(n), n, MANIFEST_A, SIZE));
}

/* --- what each kind of reader finds --------------------------------------------------------- */

static bool count_record(void *count, const struct meta_text *record)
{
    (void)record;
    ++*(int64_t *)count;
    return true;
}

static int64_t listed(struct meta_view *v, struct meta_image_query query)
{
    json_auto_t *images = NULL;
    bool more = false;
    query.limit = IMAGES;
    check_ok(meta_image_list(v, &query, &images, &more));
    return (int64_t)json_array_size(images);
}

/* It reads two at a time, so that markers are tried, too. */
static int64_t listed_deleted(struct meta_view *v, const char *owner)
{
    char after[64] = "";
    for (int64_t count = 0;;) {
        json_auto_t *page = NULL;
        check_ok(soft_delete_list(v, owner, after, 2, &page));
        count += (int64_t)json_array_size(page);
        if (json_array_size(page) < 2) {
            return count;
        }
        (void)snprintf(after, sizeof(after), "%s", json_str(json_array_get(page, 1), "id"));
    }
}

static void check_image(const struct model *m, struct meta_view *v, unsigned n)
{
    json_auto_t *live = NULL, *deleted = NULL, *members = NULL;
    struct meta_text text;
    struct data_ending ending;
    bool kept = m->fate[n] == LIVE || m->fate[n] == DELETED;
    check_int(meta_image_get(v, uuid(n), &live) == 0, m->fate[n] == LIVE);
    check_int(meta_image_text(v, uuid(n), &text) == 0, m->fate[n] == LIVE);
    check_int(soft_delete_get(v, uuid(n), &deleted) == 0, m->fate[n] == DELETED);
    check_int(soft_delete_any_text(v, uuid(n), &text) == 0, kept);
    check_int(meta_image_deleted(v, uuid(n)), m->fate[n] == PURGED);
    check_int(endings_of_data(v, MANIFEST_A, uuid(n), &ending) == 0, m->fate[n] == PURGED);
    check_ok(meta_member_list(v, uuid(n), &members));
    check_int(json_array_size(members), kept);
}

static int64_t format_of(struct store *s)
{
    struct kv_txn *txn = NULL;
    struct kv_val value;
    struct key key;
    json_auto_t *version = NULL;
    key_of_text(&key, "version");
    check_ok(kv_begin(s->kv, false, &txn));
    check_ok(kv_get(s->kv, txn, DB_META, key_val(&key), &value));
    check_ok(record_parse(key_val(&key), value, &version));
    kv_abort(s->kv, txn);
    return json_int(version, "format", 0);
}

static void check_all(struct model *m)
{
    int64_t live = count_of(m, LIVE, NULL), deleted = count_of(m, DELETED, NULL), with_data = 0;
    struct meta_usage usage;
    check_int(format_of(&m->s), deleted > 0 ? META_FORMAT_MARKS : META_FORMAT);
    struct meta_view *v = view(&m->s);
    for (unsigned n = 0; n < IMAGES; n++) {
        check_image(m, v, n);
    }
    check_int(listed(v, (struct meta_image_query){.admin = true}), live);
    check_int(listed(v, (struct meta_image_query){.project = "guest", .member_status = "all"}),
              live);
    check_int(listed_deleted(v, NULL), deleted);
    check_int(listed_deleted(v, "p"), count_of(m, DELETED, "p"));
    check_ok(meta_manifest_scan(v, MANIFEST_A, count_record, &with_data));
    check_int(with_data, live + deleted);
    check_ok(meta_usage_get(v, "p", &usage));
    check_int(usage.size, count_of(m, LIVE, "p") * SIZE);
    check_ok(soft_delete_usage(v, &usage));
    check_int(usage.size, deleted * SIZE);
    meta_view_close(v);
}

/* --- steps ---------------------------------------------------------------------------------- */

/* Checks the outcome of a command that works only on an image in the state @from. */
static void expect(struct model *m, unsigned n, int code, enum fate from, enum fate to)
{
    check_code(code, m->fate[n] == from ? 0 : TSR_ENOENT);
    m->fate[n] = code == 0 ? to : m->fate[n];
}

static int end_deletion(struct model *m, const char *op, unsigned n, int64_t at)
{
    return run(&m->s, "{'op':'%s','id':'%s','deleted_at':%lld}", op, uuid(n), (long long)at);
}

static void step(struct model *m, unsigned n, unsigned choice)
{
    struct store *s = &m->s;
    bool room = count_of(m, LIVE, owner_of(n)) < LIVE_MAX;
    if (m->fate[n] == ABSENT && room) {
        upload(s, n);
        m->fate[n] = LIVE;
    } else if (choice < 6) {
        bool live = m->fate[n] == LIVE;
        expect(m, n, run(s, "{'op':'image.soft_delete','id':'%s','seconds':5}", uuid(n)), LIVE,
               DELETED);
        m->deleted_at[n] = live ? s->now : m->deleted_at[n];
    } else if (choice < 12 && m->fate[n] == DELETED && !room) {
        check_code(end_deletion(m, "image.undelete", n, m->deleted_at[n]), TSR_ETOOBIG);
    } else if (choice < 12) {
        expect(m, n, end_deletion(m, "image.undelete", n, m->deleted_at[n]), DELETED, LIVE);
    } else if (choice == 12) {
        expect(m, n, end_deletion(m, "image.purge", n, m->deleted_at[n]), DELETED, PURGED);
    } else if (choice == 13) { /* a purge that was meant for an earlier deletion */
        check_code(end_deletion(m, "image.purge", n, m->deleted_at[n] - 1), TSR_ENOENT);
    } else if (choice == 14) {
        expect(m, n, run(s, "{'op':'image.tag','id':'%s','tag':'u'}", uuid(n)), LIVE, LIVE);
    } else {
        check_code(run(s, "{'op':'image.place','id':'%s','placement':[1,2]}", uuid(n)),
                   m->fate[n] == LIVE || m->fate[n] == DELETED ? 0 : TSR_ENOENT);
    }
}

static void clients_lose_a_deleted_image_and_hosts_keep_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model m = {0};
        uint64_t random = seed;
        store_open(&m.s);
        add_hosts(&m.s, 2);
        check_ok(run(&m.s,
                     "{'op':'dir.put','kind':'quota','id':'*','value':{'image_count_total':%d}}",
                     LIVE_MAX));
        for (int i = 0; i < STEPS; i++) {
            random = random * 6364136223846793005U + 1442695040888963407U;
            step(&m, (unsigned)(random >> 33) % IMAGES, (unsigned)(random >> 60));
            check_all(&m);
        }
        store_close(&m.s);
    }
}

static int64_t due_of(struct store *s, unsigned n)
{
    json_auto_t *deleted = NULL;
    int64_t due = 0;
    struct meta_view *v = view(s);
    check_ok(soft_delete_get(v, uuid(n), &deleted));
    check_ok(soft_delete_due(v, deleted, &due));
    meta_view_close(v);
    return due;
}

static void a_restore_starts_the_delay_again(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    add_hosts(&s, 1);
    upload(&s, 1);
    upload(&s, 2);
    check_ok(run(&s, "{'op':'image.soft_delete','id':'%s','seconds':5}", uuid(1)));
    check_int(due_of(&s, 1), s.now + 5000000);
    int64_t restored = s.now += 9000000;
    check_ok(run(&s, "{'op':'dir.put','kind':'restored','id':'r','value':{'at':%lld}}",
                 (long long)restored));
    s.now += 1000;
    check_ok(run(&s, "{'op':'image.soft_delete','id':'%s','seconds':5}", uuid(2)));
    check_int(due_of(&s, 1), restored + 5000000);
    check_int(due_of(&s, 2), s.now + 5000000);
    store_close(&s);
}

static void a_mirrored_image_keeps_older_releases_out_too(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    create(&s, uuid(1));
    check_ok(run(
        &s, "{'op':'image.mirror','id':'%s','cluster':'c','from':'u','generation':'','adopt':true}",
        uuid(1)));
    check_int(format_of(&s), META_FORMAT_MARKS);
    check_ok(run(&s, "{'op':'image.promote','id':'%s'}", uuid(1)));
    check_int(format_of(&s), META_FORMAT);
    store_close(&s);
}

static void the_mark_of_packed_chunks_outlasts_other_formats_and_is_in_no_digest(void **state)
{
    (void)state;
    struct fsm_point ends[2];
    for (unsigned marked = 0; marked < 2; marked++) {
        struct store s;
        store_open(&s);
        check_ok(marked ? meta_mark_packed(s.m) : 0);
        check_ok(run(&s, "{'op':'setting.store','name':'raw_strict','value':'yes'}"));
        check_int(format_of(&s), marked ? META_FORMAT_PACKED : META_FORMAT_SETTINGS);
        ends[marked] = point(&s);
        store_close(&s);
    }
    check_mem(ends[0].digest, ends[1].digest, sizeof(ends[0].digest));
}

static uint32_t stream_version_of(struct store *s)
{
    struct fsm *fsm = meta_fsm(s->m);
    struct fsm_export *export = NULL;
    struct fsm_point at;
    uint8_t head[STREAM_MAGIC_SIZE + 4];
    check_ok(fsm->ops->export_open(fsm, &export, &at));
    check_int(fsm->ops->export_read(export, head, sizeof(head)), sizeof(head));
    fsm->ops->export_close(export);
    return head[STREAM_MAGIC_SIZE];
}

static int map_image(struct store *s, int length)
{
    return run(s,
               "{'op':'image.map','id':'%s','manifest':'%s','length':%d,'series':'%s','added':1}",
               uuid(1), MANIFEST_A, length, uuid(1));
}

static void mapped_images_and_their_setting_keep_older_releases_out(void **state)
{
    (void)state;
    for (unsigned by_setting = 0; by_setting < 2; by_setting++) {
        struct store s;
        store_open(&s);
        add_hosts(&s, 1);
        upload(&s, 1);
        check_ok(run(&s, "{'op':'setting.put','name':'share_snapshot_blocks','value':%s}",
                     by_setting ? "true" : "false"));
        check_int(format_of(&s), by_setting ? META_FORMAT_MAPS : META_FORMAT);
        check_code(map_image(&s, SIZE), TSR_EINVAL);
        check_int(stream_version_of(&s), STREAM_VERSION);
        check_ok(map_image(&s, SIZE + 1));
        check_ok(meta_mark_packed(s.m));
        check_ok(run(&s, "{'op':'image.soft_delete','id':'%s','seconds':9}", uuid(1)));
        check_int(format_of(&s), META_FORMAT_MAPS);
        check_int(stream_version_of(&s), STREAM_VERSION_MAPS);
        check_ok(
            run(&s, "{'op':'image.purge','id':'%s','deleted_at':%lld}", uuid(1), (long long)s.now));
        check_int(format_of(&s), META_FORMAT_MAPS);
        check_int(stream_version_of(&s), STREAM_VERSION);
        store_close(&s);
    }
}

TEST_MAIN(cmocka_unit_test(mapped_images_and_their_setting_keep_older_releases_out),
          cmocka_unit_test(the_mark_of_packed_chunks_outlasts_other_formats_and_is_in_no_digest),
          cmocka_unit_test(a_mirrored_image_keeps_older_releases_out_too),
          cmocka_unit_test(clients_lose_a_deleted_image_and_hosts_keep_it),
          cmocka_unit_test(a_restore_starts_the_delay_again))
