/* Settings of the whole cluster: their bounds, what counts without them, and what the log says. */
#include "cluster/internal.h"
#include "service.h"
#include "tessera/base/log.h"

static const json_t *setting(const char *name)
{
    const json_t *found = NULL;
    ask("setting.list", "{}");
    check_ok(answered(100));
    for (size_t i = 0; i < json_array_size(json_arr(last.result, "settings")); i++) {
        const json_t *one = json_array_get(json_arr(last.result, "settings"), i);
        found = strcmp(json_str_or(one, "name", ""), name) == 0 ? one : found;
    }
    assert_non_null(found);
    return found;
}

static int put(const char *name, long long value)
{
    ask("setting.put", "{'name':'%s','value':%lld}", name, value);
    return answered(100);
}

static void each_has_its_bounds(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        long long min, max, before;
        const char *why;
    } rows[] = {
        {"replicas", 2, REPLICA_HOSTS_MAX, 3, "replicas must be a whole number from 1 to 16"},
        {"repair_mib_per_second", 0, 1 << 20, 0,
         "repair_mib_per_second must be a whole number from 0 to 1048576"},
        {"scrub_days", 1, 365, SCRUB_DAYS, "scrub_days must be a whole number from 1 to 365"},
    };
    service_open(3, 3);
    for (size_t i = 0; i < array_len(rows); i++) {
        const char *name = rows[i].name;
        check_int(json_int(setting(name), "value", -1), rows[i].before);
        check(!json_bool(setting(name), "set", true));
        check_ok(put(name, rows[i].min));
        check_int(json_int(setting(name), "value", -1), rows[i].min);
        check_ok(put(name, rows[i].max));
        check_code(put(name, rows[i].max + 1), TSR_EINVAL);
        check_str(last.why, rows[i].why);
        check_code(put(name, rows[i].min - 1), TSR_EINVAL);
        check_int(json_int(setting(name), "value", -1), rows[i].max);
        check_int(json_int(setting(name), "file_value", -1), rows[i].before);
        check(json_bool(setting(name), "set", false));
        ask("setting.put", "{'name':'%s','value':'7'}", name);
        check_code(answered(100), TSR_EINVAL);
        ask("setting.put", "{'name':'%s','value':null}", name);
        check_ok(answered(100));
        check_int(json_int(setting(name), "value", -1), rows[i].before);
    }
    check_code(put("replicas", 1), TSR_EINVAL);
    check_str(last.why, "replicas cannot be less than write_replicas, which is 2");
    check_code(put("api_port", 1), TSR_ENOENT);
    service_close();
}

static void unsetting_replicas_respects_write_replicas(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(put("replicas", 3));
    w.c->o.replicas = 1;
    ask("setting.put", "{'name':'replicas','value':null}");
    check_code(answered(100), TSR_EINVAL);
    service_close();
}

static unsigned told;
static void count_lines(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    told += strstr(line, "of this host's settings is ignored") != NULL;
}

static void a_value_that_does_not_count_is_logged_once(void **state)
{
    (void)state;
    service_open(3, 3);
    told = 0;
    log_set_sink(count_lines, NULL);
    passes(5000);
    check_int(told, 0);
    check_ok(put("replicas", 2));
    passes(30000);
    check_int(told, 1);
    check_ok(put("replicas", 3)); /* the same as in the file */
    passes(5000);
    check_int(told, 1);
    check_ok(put("replicas", 2));
    passes(5000);
    check_int(told, 2);
    log_set_sink(NULL, NULL);
    service_close();
}

/* A drain that begins right after the setting must not run at full speed first. */
static void the_rate_of_repairs_counts_at_once(void **state)
{
    (void)state;
    service_open(3, 3);
    passes(5000);
    check_int(w.repair_rate, 0);
    check_ok(put("repair_mib_per_second", 8));
    check_int(w.repair_rate, 8 << 20);
    ask("setting.put", "{'name':'repair_mib_per_second','value':null}");
    check_ok(answered(100));
    check_int(w.repair_rate, 0);
    service_close();
}

static int put_survivor(const char *word)
{
    ask("setting.put", "{'name':'survivor_serves','value':'%s'}", word);
    return answered(100);
}

static void the_survivor_is_switched_on_by_its_setting(void **state)
{
    (void)state;
    service_open(3, 3);
    passes(5000);
    check_str(json_str(setting("survivor_serves"), "value"), "no");
    check_ok(put_survivor("yes"));
    check_str(json_str(setting("survivor_serves"), "value"), "yes");
    check_code(put_survivor("maybe"), TSR_EINVAL);
    check_str(last.why, "survivor_serves must be yes or no");
    service_close();
}

static void compression_is_switched_on_by_its_setting(void **state)
{
    (void)state;
    service_open(3, 3);
    passes(5000);
    check(!w.packing);
    ask("setting.put", "{'name':'compress_images','value':'yes'}");
    check_ok(answered(100));
    passes(1000);
    check(w.packing);
    service_close();
}

static void a_token_cannot_open_a_network(void **state)
{
    (void)state;
    service_open(1, 1);
    check(!json_bool(setting("import_ports"), "settable", true));
    check_code(put("import_ports", 22), TSR_EFORBIDDEN);
    ask("setting.put", "{'name':'import_ports','value':'22,80','local':true}");
    check_ok(answered(100));
    check_str(json_str(setting("import_ports"), "value"), "22, 80");
    ask("setting.put", "{'name':'import_ports','value':null}");
    check_code(answered(100), TSR_EFORBIDDEN);
    service_close();
}

TEST_MAIN(cmocka_unit_test(compression_is_switched_on_by_its_setting),
          cmocka_unit_test(a_token_cannot_open_a_network),
          cmocka_unit_test(the_survivor_is_switched_on_by_its_setting),
          cmocka_unit_test(each_has_its_bounds),
          cmocka_unit_test(unsetting_replicas_respects_write_replicas),
          cmocka_unit_test(the_rate_of_repairs_counts_at_once),
          cmocka_unit_test(a_value_that_does_not_count_is_logged_once))
