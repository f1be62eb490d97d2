/* Which hosts get the data of an upload, which should keep it, and which are asked for it. */
#include "json_text.h"
#include "space_data.h"
#include "world.h"

#include "image/upload/hosts.h"

static struct world w;

static int begin(void **state)
{
    (void)state;
    world_open(&w);
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_close(&w);
    return 0;
}

/* One letter for each host: 'u' up, 'f' up and full, 'l' of last choice, 'n' takes no new data, 'r'
 * without the role, '-' not up. */
static void hosts_are(const char *states)
{
    struct placement_host hosts[HOSTS];
    for (unsigned i = 0; i < HOSTS; i++) {
        char s = states[i];
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = s != '-',
                                           .image_role = s != 'r',
                                           .available_bytes = s == 'f' ? 0 : INT64_C(1) << 30,
                                           .total_bytes = INT64_C(1) << 30,
                                           .weight = 100,
                                           .flaws = s == 'n'   ? FLAW_NO_IMAGE_DISK
                                                    : s == 'l' ? FLAW_DRAINED
                                                               : 0};
    }
    cluster_load_set(w.load, hosts, HOSTS);
}

/* "1 3 4": in the order of their numbers, as it is for each image another one. */
static const char *sorted(const uint64_t *ids, size_t count)
{
    static char text[64];
    text[0] = '\0';
    for (uint64_t id = 1; id <= HOSTS; id++) {
        for (size_t i = 0; i < count; i++) {
            if (ids[i] == id) {
                (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%d",
                               text[0] != '\0' ? " " : "", (int)id);
            }
        }
    }
    return text;
}

static void data_goes_to_hosts_that_will_keep_it(void **state)
{
    (void)state;
    static const struct {
        const char *hosts;
        int replicas, write_replicas;
        bool strict;
        int64_t size;
        int want;
        const char *ids;
    } rows[] = {
        {"uuuu", 4, 2, false, 1000, 0, "1 2 3 4"},
        {"uuuu", 1, 4, false, 1000, 0, "1 2 3 4"}, /* at least as many as must be written */
        {"uuuu", 1, 1, false, 1000, 0, "1"},       /* the one that receives it */
        {"uuuu", 1, 0, false, 1000, 0, "1"},
        {"uu-l", 3, 2, false, 1000, 0, "1 2"}, /* it would soon have to give it to another */
        {"uu-l", 3, 3, false, 1000, 0, "1 2 4"},
        {"u--l", 3, 2, false, 1000, 0, "1 4"},
        {"uffr", 3, 2, false, 1000, 0, "1"},
        {"u-nr", 3, 2, false, 1000, 0, "1"},
        {"--nr", 3, 2, false, 1000, TSR_EUNAVAILABLE, "No host can take image data at present."},
        {"ffff", 3, 2, false, 1000, TSR_ENOSPC,
         "There is not enough space to store the image: 2 hosts must store it, and 0 of 4 have "
         "room for it."},
        {"u-nr", 3, 2, true, 1000, TSR_EUNAVAILABLE,
         "Only 1 of the 2 hosts that must store an image are up."},
        {"uu--", 3, 2, true, 1000, 0, "1 2"},
        {"uf--", 3, 2, true, 1000, TSR_ENOSPC,
         "There is not enough space to store the image: 2 hosts must store it, and 1 of 2 have "
         "room for it."},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct upload_hosts got = {.count = 0};
        struct err err = {0};
        hosts_are(rows[i].hosts);
        w.limits.replicas = rows[i].replicas;
        w.limits.write_replicas = rows[i].write_replicas;
        w.limits.strict_write_replicas = rows[i].strict;
        int rv = upload_hosts_choose(&w.ctx, "i", rows[i].size, &got, &err);
        if (rv != rows[i].want) {
            fail_msg("row %zu: %s (%s)", i, err_name(rv), err.msg);
        }
        check_str(rv == 0 ? sorted(got.ids, got.count) : err.msg, rows[i].ids);
        check_int(got.seals_min, rv != 0 ? 0 : rows[i].strict ? rows[i].write_replicas : 1);
    }
}

/* Zeros take no room, so hosts with less of it than the length are taken if there are no others. */
static void a_long_image_goes_to_hosts_with_any_room(void **state)
{
    (void)state;
    struct upload_hosts got;
    struct err err = {0};
    hosts_are("uuu-");
    check_ok(upload_hosts_choose(&w.ctx, "i", INT64_C(1) << 40, &got, &err));
    check_int(got.count, w.limits.write_replicas);
    check_int(got.ids[0], 1);
    check(got.ids[1] == 2 || got.ids[1] == 3);
}

/* Host 1 receives the data, and all hosts are half full. */
static void data_of_unknown_length_goes_where_most_room_is(void **state)
{
    (void)state;
    static const struct {
        int64_t size, mib[HOSTS];
        uint64_t first;
    } rows[] = {
        {-1, {1000, 1000, 1000, 1000}, 1}, {-1, {1000, 900, 1100, 1000}, 1},
        {-1, {1000, 900, 1200, 1000}, 3},  {1000, {1000, 900, 1200, 1000}, 1},
        {-1, {0, 900, 0, 1000}, 4},        {-1, {-1, 900, 1200, 1000}, 1},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct placement_host hosts[HOSTS];
        struct upload_hosts got;
        struct err err = {0};
        for (unsigned n = 0; n < HOSTS; n++) {
            int64_t room = rows[i].mib[n];
            hosts[n] = (struct placement_host){.id = n + 1,
                                               .up = true,
                                               .image_role = true,
                                               .available_bytes = room < 0 ? -1 : room << 20,
                                               .total_bytes = room < 0 ? -1 : 2 * room << 20,
                                               .weight = 100};
        }
        cluster_load_set(w.load, hosts, HOSTS);
        w.limits.replicas = w.limits.write_replicas = 1;
        w.limits.image_size_cap = INT64_C(1) << 40;
        check_ok(upload_hosts_choose(&w.ctx, "i", rows[i].size, &got, &err));
        check_int(got.count, 1);
        check_int(got.ids[0], rows[i].first);
    }
}

static void what_is_sealed_stays_in_the_placement(void **state)
{
    (void)state;
    const struct upload_hosts chosen = {.ids = {1, 2, 3}, .count = 3};
    struct replica_result sealed = {.data = noise_of(1000), .sealed = {1, 3}, .sealed_count = 2};
    uint64_t ids[REPLICA_HOSTS_MAX];
    hosts_are("uuuu");
    check_str(sorted(ids, upload_hosts_placement(&w.ctx, "i", &chosen, &sealed, ids)), "1 2 3");
    w.limits.replicas = 2; /* the second one need not get it any more */
    check_str(sorted(ids, upload_hosts_placement(&w.ctx, "i", &chosen, &sealed, ids)), "1 3");
    sealed =
        (struct replica_result){.data = noise_of(1000), .sealed = {1, 2, 3, 4}, .sealed_count = 4};
    check_str(sorted(ids, upload_hosts_placement(&w.ctx, "i", &chosen, &sealed, ids)), "1 2 3 4");
    w.limits.replicas = 3;
    sealed = (struct replica_result){
        .data = noise_of(1000), .sealed = {1, 3}, .sealed_count = 2, .full = {2}, .full_count = 1};
    check_str(sorted(ids, upload_hosts_placement(&w.ctx, "i", &chosen, &sealed, ids)), "1 3 4");
    hosts_are("uuuf"); /* it waits for room where it was to go */
    check_str(sorted(ids, upload_hosts_placement(&w.ctx, "i", &chosen, &sealed, ids)), "1 2 3");
}

static void the_command_names_the_data_and_its_hosts(void **state)
{
    (void)state;
    const struct upload_hosts chosen = {.ids = {1, 2}, .count = 2};
    const struct replica_result sealed = {.manifest = {.bytes = {0xab}},
                                          .size = 1000,
                                          .data = noise_of(900),
                                          .checksum = "c",
                                          .sha512 = "d",
                                          .sealed = {1, 2},
                                          .sealed_count = 2};
    hosts_are("uuuu");
    w.limits.replicas = 2;
    for (int64_t virtual_size = -1; virtual_size <= 0; virtual_size++) {
        json_t *command =
            upload_hosts_seal_command(&w.ctx, "op", "i", "s", &chosen, &sealed, virtual_size);
        check(json_is_null(json_object_get(command, "virtual_size")) == (virtual_size < 0));
        (void)json_object_del(command, "virtual_size");
        char *text = text_of(command);
        check_str(
            text,
            "{\"checksum\":\"c\",\"id\":\"i\",\"manifest\":\"ab00000000000000000000000000000000"
            "000000000000000000000000000000\",\"op\":\"op\",\"os_hash_algo\":\"sha512\","
            "\"os_hash_value\":\"d\",\"placement\":[1,2],\"replicas\":[1,2],\"session\":\"s\","
            "\"size\":1000}");
        free(text);
    }
}

/* Those that have it come first, and of these this host, and then those that are up. */
static void data_is_read_from_those_that_have_it_first(void **state)
{
    (void)state;
    static const struct {
        const char *record, *hosts;
    } rows[] = {
        {"{}", ""},
        {"{\"replicas\":{\"4\":\"present\",\"1\":\"present\"}}", "1 4 "},
        {"{\"replicas\":{\"3\":\"present\",\"2\":\"present\"}}", "2 3 "},
        {"{\"replicas\":{\"2\":\"wanted\",\"4\":\"present\",\"x\":\"present\",\"0\":\"present\","
         "\"1\":5},\"placement\":[4,1,\"2\",3]}",
         "4 1 3 "},
    };
    hosts_are("uu-u");
    for (size_t i = 0; i < array_len(rows); i++) {
        uint64_t ids[REPLICA_HOSTS_MAX];
        char text[64] = "";
        json_t *record = parse(rows[i].record);
        size_t count = upload_hosts_holding(&w.ctx, record, ids);
        for (size_t k = 0; k < count; k++) {
            (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "%d ", (int)ids[k]);
        }
        check_str(text, rows[i].hosts);
        json_decref(record);
    }
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

TEST_MAIN(with(data_goes_to_hosts_that_will_keep_it),
          with(a_long_image_goes_to_hosts_with_any_room),
          with(data_of_unknown_length_goes_where_most_room_is),
          with(what_is_sealed_stays_in_the_placement),
          with(the_command_names_the_data_and_its_hosts),
          with(data_is_read_from_those_that_have_it_first))
