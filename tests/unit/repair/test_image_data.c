/* The decoder of image records, against the JSON parser and against records that the store wrote.
 */
#include "../meta/fixture.h"
#include "repair/wanted.h"
#include "tessera/base/id.h"

static uint64_t seed = 1;

static unsigned draw(unsigned below)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % below;
}

/* Decodes from memory of exactly that size, so that a sanitizer sees a read beyond the end. */
static int decode(const char *text, size_t size, struct image_data *out)
{
    char *copy = malloc(size > 0 ? size : 1);
    memcpy(copy, text, size);
    int rv = image_data_decode(&(struct meta_text){copy, size}, out);
    free(copy);
    return rv;
}

/* @fmt: JSON with single quotes. */
static struct image_data decoded(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static struct image_data decoded(const char *fmt, ...)
{
    struct image_data data;
    va_list args;
    va_start(args, fmt);
    char *text = store_text(fmt, args);
    va_end(args);
    check_ok(decode(text, strlen(text), &data));
    free(text);
    return data;
}

/* Bit N of @placed and @present stands for host N. The name and the properties look like fields. */
static json_t *record_of(uint32_t placed, uint32_t present, bool has_data)
{
    json_t *placement = json_array(), *replicas = json_object();
    for (unsigned host = 1; host < 32; host++) {
        char key[8];
        (void)snprintf(key, sizeof(key), "%u", host);
        if ((placed >> host & 1) != 0) {
            json_array_append_new(placement, json_integer(host));
        }
        if (((placed | present) >> host & 1) != 0) {
            json_set_str(replicas, key, (present >> host & 1) != 0 ? "present" : "missing");
        }
    }
    return json_pack("{s:s?,s:o,s:o,s:s,s:{s:s,s:s}}", "manifest", has_data ? MANIFEST_A : NULL,
                     "placement", placement, "replicas", replicas, "name",
                     "\"placement\":[1,{\"replicas\"", "properties", "manifest", "x", "placement",
                     "[5]");
}

static void random_records_are_read_as_they_were_made(void **state)
{
    (void)state;
    struct image_data data; /* the same for all, as in a walk */
    for (unsigned round = 0; round < 300; round++) {
        uint32_t placed = draw(1u << 31) & draw(1u << 31),
                 present = draw(1u << 31) & draw(1u << 31);
        bool has_data = draw(4) != 0;
        json_auto_t *record = record_of(placed, present, has_data);
        struct chunk_id manifest;
        size_t size;
        char *text = json_text(record, &size);
        check_code(decode(text, draw((unsigned)size), &data), TSR_ECORRUPT); /* cut short */
        check_ok(decode(text, size, &data));
        free(text);
        check(!data.incomplete);
        check_int(image_data_manifest(&data, &manifest), has_data);
        for (unsigned host = 1; host < 32; host++) {
            check_int(image_data_is_placed(&data, host), placed >> host & 1);
            check_int(image_data_is_present(&data, host), present >> host & 1);
        }
    }
}

static struct image_data stored(struct store *s)
{
    struct image_data data;
    struct meta_text record;
    struct meta_view *v = view(s);
    check_ok(meta_image_text(v, uuid(1), &record));
    check_ok(image_data_decode(&record, &data));
    meta_view_close(v);
    check(!data.incomplete);
    return data;
}

/* This would find a key that the store and the decoder spell differently. */
static void the_store_writes_what_the_decoder_reads(void **state)
{
    (void)state;
    struct store s;
    char sum[129] = "", session[33];
    memset(sum, 'a', 128);
    (void)snprintf(session, sizeof(session), "%032u", 7u);
    store_open(&s);
    for (unsigned n = 1; n <= 2; n++) {
        check_ok(run(&s,
                     "{'op':'host.add','name':'host%u','zone':'z','roles':['image','voter'],"
                     "'api_url':'https://h:9292','peer_address':'h:9293','raft_address':'h:9294',"
                     "'version':'1'}",
                     n));
    }
    check_ok(run(&s,
                 "{'op':'image.create','image':{'id':'%s','owner':'p','disk_format':'raw',"
                 "'container_format':'bare'}}",
                 uuid(1)));
    struct image_data queued = stored(&s);
    check_str(queued.id, uuid(1));
    check_int(queued.status, IMAGE_QUEUED);
    check(!queued.has_manifest);
    check_int(queued.size, -1);
    check_ok(run(&s, "{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'upload'}",
                 uuid(1), session));
    struct image_data saving = stored(&s);
    check_str(saving.session, session);
    check_ok(run(&s,
                 "{'op':'image.activate','id':'%s','session':'%s','manifest':'%s','size':5,"
                 "'virtual_size':5,'checksum':'%.32s','os_hash_algo':'sha512',"
                 "'os_hash_value':'%s','replicas':[1],'placement':[2,1],'write_replicas':1}",
                 uuid(1), session, MANIFEST_A, sum, sum));
    struct image_data active = stored(&s);
    check_int(active.status, IMAGE_ACTIVE);
    check(active.version > queued.version);
    check_str(active.session, "");
    check_str(active.manifest_hex, MANIFEST_A);
    check_int(active.size, 5);
    check_int(active.placement.count, 2);
    check(image_data_is_present(&active, 1));
    check(!image_data_is_present(&active, 2));
    store_close(&s);
}

static void optional_keys_are_read(void **state)
{
    (void)state;
    struct image_data data =
        decoded("{'deleted':{'at':9,'by':'u'},'replicas_wanted':4,'stored':3,'undeleted_at':8}");
    check_int(data.deleted_us, 9);
    check_int(data.undeleted_us, 8);
    check_int(data.replicas_wanted, 4);
    check_int(data.stored, 3);
}

static void a_record_that_is_not_understood_drops_nothing(void **state)
{
    (void)state;
    static const char *const odd[] = {
        "{'placement':[2,'3'],'replicas':{'2':'present'}}",
        "{'placement':[2],'replicas':{'2':'present','x':'present'}}",
        "{'placement':[2],'replicas':{'2':'present'},'session':{'id':5}}",
        "{'placement':{'2':2},'replicas':{'2':'present'}}",
        "{'placement':[2],'replicas':[2]}",
    };
    struct image_data data = decoded("{'placement':[2],'replicas':{'2':'present'}}");
    check_int(wanted_verdict(&data, 1), VERDICT_DROP);
    for (size_t i = 0; i < array_len(odd); i++) {
        data = decoded("%s", odd[i]);
        check(data.incomplete);
        check_int(wanted_verdict(&data, 1), VERDICT_KEEP);
    }
}

TEST_MAIN(cmocka_unit_test(random_records_are_read_as_they_were_made),
          cmocka_unit_test(the_store_writes_what_the_decoder_reads),
          cmocka_unit_test(optional_keys_are_read),
          cmocka_unit_test(a_record_that_is_not_understood_drops_nothing))
