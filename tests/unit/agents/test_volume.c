/* volumes.conf, the secrets of a connection, and the choice of a step. test_volume_sync.c has whole
 * runs. */
#include <stdlib.h>

#include "agents/volume/connector.h"
#include "agents/volume/plan.h"
#include "tessera/base/str.h"
#include "test.h"

static int parse(const char *text, struct volume_settings *out, struct err *err)
{
    char copy[1024];
    check(str_copy(copy, sizeof(copy), text));
    return volume_settings_parse(copy, strlen(copy), out, err);
}

static void the_spelling_does_not_change_the_values(void **state)
{
    static const char *const ends[] = {"\n", "\r\n", " # note\n", "\t\n\n; note\n"};
    static const char *const marks[] = {"=", " = ", ": ", "\t=\xc2\xa0"};
    unsigned seed = 37;
    (void)state;
    for (int round = 0; round < 500; round++) {
        const char *end = ends[rand_r(&seed) % 4], *mark = marks[rand_r(&seed) % 4];
        int gib = 1 + rand_r(&seed) % 4096;
        struct volume_settings s;
        char text[512];
        (void)snprintf(text, sizeof(text), "%scloud%s\"a #b\"%ssize%s%dGiB%smultipath%sTrue",
                       round % 2 ? "\xef\xbb\xbf" : "", mark, end, mark, gib, end, mark);
        check_ok(parse(text, &s, NULL));
        check_str(s.cloud, "a #b");
        check_int(s.size_gib, gib);
        check(s.multipath && s.count_max == 4 && s.grow_at_percent == 80);
    }
}

static void a_mistake_is_named(void **state)
{
    static const char *const cases[][2] = {
        {"", "cloud must"},
        {"cloud=a\ncloud=b", "line 2: cloud: set twice"},
        {"size=100", "whole GiB"},
        {"sise=1GiB", "sise: no such setting"},
        {"[volumes]", "name = value"},
        {"grow_at_percent=100", "0 to 99"},
        {"cloud=a\nsize=5TiB", "size_max"},
        {"cloud=a\nmount_dir=//", "mount_dir"},
        {"cloud=a\nconnector=iscsi", "os-brick"},
        {"cloud=a\nlock_path=locks", "lock_path"},
    };
    (void)state;
    for (size_t i = 0; i < array_len(cases); i++) {
        struct volume_settings s;
        struct err err = {0};
        check_code(parse(cases[i][0], &s, &err), TSR_EINVAL);
        check(strstr(err.msg, cases[i][1]) != NULL);
    }
}

static void secrets_are_hidden_at_any_depth(void **state)
{
    char text[] = "login to array1 with Zq8xW3vK and 7jY5pp failed";
    json_t *connection = json_pack("{s:s,s:s,s:{s:[s]}}", "target_portal", "array1",
                                   "auth_password", "Zq8xW3vK", "data", "keyring", "7jY5pp");
    (void)state;
    connector_redact(connection, text);
    check(strstr(text, "array1") != NULL && strstr(text, "Zq8") == NULL &&
          strstr(text, "7jY") == NULL);
    json_decref(connection);
}

static unsigned digit(unsigned *number, unsigned base)
{
    unsigned last = *number % base;
    *number /= base;
    return last;
}

/* Returns false if there are fewer combinations. */
static bool sight_of(unsigned number, struct plan_sight *s)
{
    bool *flags[] = {&s->has_connection, &s->is_by_path,  &s->has_our_label, &s->was_formatted,
                     &s->is_unwanted,    &s->is_unusable, &s->can_update,    &s->is_long_failed};
    s->stage = (enum volume_stage)digit(&number, VOLUME_RELEASED);
    s->service = (enum plan_service)digit(&number, SERVICE_OURS + 1);
    s->attachment = (enum plan_attachment)digit(&number, ATTACHMENT_COMPLETE + 1);
    s->mount = (enum plan_mount)digit(&number, MOUNT_WORKING + 1);
    s->device = (enum plan_device)digit(&number, DEVICE_OTHER + 1);
    s->export = (enum plan_export)digit(&number, EXPORT_FRESH + 1);
    for (size_t i = 0; i < array_len(flags); i++) {
        *flags[i] = digit(&number, 2) == 1;
    }
    return number == 0;
}

static bool is_safe(const struct plan_sight *s, enum plan_step step)
{
    bool is_blank = s->service == SERVICE_OURS && s->stage <= VOLUME_OCCUPIED && !s->was_formatted;
    bool is_attached = s->service == SERVICE_OURS && s->attachment == ATTACHMENT_COMPLETE;
    switch (step) {
    case STEP_FORMAT:
        return is_blank && is_attached && (s->device == DEVICE_EMPTY || s->device == DEVICE_OURS) &&
               (s->export == EXPORT_FRESH || !s->is_by_path);
    case STEP_DISCARD:
        return is_blank && s->stage == VOLUME_NEW;
    case STEP_MOUNT:
        return s->stage > VOLUME_OCCUPIED && s->device == DEVICE_OURS && s->mount == MOUNT_NONE &&
               (is_attached || s->has_our_label);
    case STEP_ATTACH:
    case STEP_UPDATE:
        return s->service == SERVICE_OURS && s->export == EXPORT_OLD &&
               (is_blank || s->mount == MOUNT_NONE || s->attachment == ATTACHMENT_NONE);
    default:
        return true;
    }
}

static void no_combination_of_facts_leads_to_harm(void **state)
{
    struct plan_sight s;
    unsigned chosen = 0;
    (void)state;
    for (unsigned number = 0; sight_of(number, &s); number++) {
        enum plan_step step = plan_next(&s);
        chosen |= 1U << step;
        if (!is_safe(&s, step)) {
            fail_msg("combination %u leads to step %d", number, (int)step);
        }
    }
    check_int(chosen, (1U << (STEP_SERVE + 1)) - 1);
}

TEST_MAIN(cmocka_unit_test(the_spelling_does_not_change_the_values),
          cmocka_unit_test(a_mistake_is_named), cmocka_unit_test(secrets_are_hidden_at_any_depth),
          cmocka_unit_test(no_combination_of_facts_leads_to_harm))
