/* Where a host is and what it is called: its record follows what the host tells, and names keep to
 * the rules that certificates and operators need. */
#include "service.h"

static const char *const keys[] = {"api_url", "peer_address", "raft_address", "zone", "version"};

static char *field_of(uint64_t id, const char *key)
{
    json_t *record = NULL;
    struct meta_view *v = view(&w.s);
    check_ok(meta_host_get(v, id, &record));
    meta_view_close(v);
    char *text = quoted("%s", json_str_or(record, key, ""));
    json_decref(record);
    return text;
}

static void check_record(uint64_t id, const char *key, const char *want)
{
    char *have = field_of(id, key);
    check_str(have, want);
    free(have);
}

/* From now on host 2 has these in its reports. */
static void host2_tells(json_t *host)
{
    json_decref(w.hosts[2].told);
    w.hosts[2].told = json_pack("{s:o}", "host", host);
}

/* Host @from asks the leader for that. Returns the code of the answer. */
static int host_asks(uint64_t from, const char *method, json_t *args)
{
    arrives(from, PEER_CONTROL, json_pack("{s:s,s:o}", "method", method, "args", args));
    sim_run_for(w.sim, 100);
    return w.hosts[from].refused;
}

static void a_record_follows_each_thing_that_a_host_tells(void **state)
{
    (void)state;
    service_open(3, 3);
    for (size_t i = 0; i < array_len(keys); i++) {
        unsigned before = applied("host.update");
        host2_tells(json_pack("{s:s}", keys[i], "new"));
        passes(3000);
        check_int(applied("host.update"), before + 1); /* once is enough */
        const json_t *set = json_obj(command("host.update"), "set");
        check_int(json_object_size(set), 1);
        check_int(json_int(command("host.update"), "id", 0), 2);
        check_record(2, keys[i], "new");
    }
    check_str(w.address, "2 new"); /* consensus links know it before the record does */
    service_close();
}

/* The last correction may still be on its way. */
static void a_record_is_corrected_every_two_seconds_at_most(void **state)
{
    (void)state;
    service_open(3, 3);
    host2_tells(json_pack("{s:s}", "zone", "first"));
    while (applied("host.update") == 0) {
        passes(BEAT_MS);
    }
    host2_tells(json_pack("{s:s}", "zone", "second"));
    passes(2000 - 2 * BEAT_MS);
    check_int(applied("host.update"), 1);
    passes(4 * BEAT_MS);
    check_int(applied("host.update"), 2);
    check_record(2, "zone", "second");
    service_close();
}

static json_t *moved(unsigned incarnation, const char *address)
{
    return json_pack("{s:I,s:s?,s:s}", "raft_id", (json_int_t)(2 << 16 | incarnation),
                     "raft_address", address, "api_url", "https://new:9292");
}

static void a_host_that_moved_is_known_at_its_new_place_at_once(void **state)
{
    (void)state;
    service_open(3, 3);
    check_code(host_asks(2, "host.moved", moved(2, "new:9294")), TSR_EFORBIDDEN);
    check_code(host_asks(2, "host.moved", moved(1, NULL)), TSR_EFORBIDDEN);
    check_code(host_asks(4, "host.moved", moved(1, "new:9294")), TSR_EFORBIDDEN);
    check_int(applied("host.update"), 0);
    check_str(w.address, "");
    check_ok(host_asks(2, "host.moved", moved(1, "new:9294")));
    check_str(w.address, "2 new:9294");
    check_record(2, "raft_address", "new:9294");
    check_record(2, "api_url", "https://new:9292");
    check_record(2, "peer_address", "h2:9293");
    service_close();
}

static const char *name_of_size(size_t size)
{
    static char name[100];
    memset(name, 'n', size);
    name[size] = '\0';
    return name;
}

/* The settings of the host have the name already. */
static void a_host_tells_its_own_new_name(void **state)
{
    (void)state;
    service_open(3, 3);
    check_code(host_asks(2, "host.rename", json_object()), TSR_EINVAL);
    check_code(host_asks(2, "host.rename", json_pack("{s:s}", "name", "")), TSR_EINVAL);
    check_code(host_asks(2, "host.rename", json_pack("{s:s}", "name", name_of_size(64))),
               TSR_EINVAL);
    check_str(json_str(w.hosts[2].answer, "error"), "A host's name has 1 to 63 bytes.");
    check_int(applied("host.update"), 0);
    check_ok(host_asks(2, "host.rename", json_pack("{s:s}", "name", name_of_size(63))));
    check_record(2, "name", name_of_size(63));
    check_record(1, "name", "host1");
    service_close();
}

static void names_have_letters_digits_and_some_signs(void **state)
{
    (void)state;
    static const char *const good[] = {"a", "z", "A", "Z", "0", "9", "a.b-c_d", "9-"};
    static const char *const bad[] = {"",   "`",  "{",  "@",  "[",  "/",  ":",  ".a", "-a",
                                      "_a", "a`", "a{", "a@", "a[", "a/", "a:", "a ", "a+"};
    service_open(3, 3);
    for (size_t i = 0; i < array_len(good); i++) {
        ask("host.name", "{'host':'%s','name':'%s'}", i == 0 ? "host3" : good[i - 1], good[i]);
        check_ok(answered(1000));
    }
    for (size_t i = 0; i < array_len(bad); i++) {
        ask("host.name", "{'host':'host2','name':'%s'}", bad[i]);
        check_code(answered(1000), TSR_EINVAL);
    }
    ask("host.name", "{'host':'9-','name':'%s'}", name_of_size(63));
    check_ok(answered(1000));
    ask("host.name", "{'host':'host2','name':'%s'}", name_of_size(64));
    check_code(answered(1000), TSR_EINVAL);
    check_str(last.why, "a host's name has 1 to 63 letters, digits, dots, hyphens and underscores, "
                        "and begins with a letter or digit");
    ask("host.name", "{'host':'host2','name':'host2'}"); /* it has that name */
    check_ok(answered(1000));
    check_int(applied("host.update"), array_len(good) + 1);
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_record_follows_each_thing_that_a_host_tells),
          cmocka_unit_test(a_record_is_corrected_every_two_seconds_at_most),
          cmocka_unit_test(a_host_that_moved_is_known_at_its_new_place_at_once),
          cmocka_unit_test(a_host_tells_its_own_new_name),
          cmocka_unit_test(names_have_letters_digits_and_some_signs))
