/* Who may change a mirrored image, and when users may download it. */
#include "test.h"

#include "tessera/identity.h"

static json_t *image_of(bool mirrored, bool whole)
{
    json_t *image = json_pack("{s:s,s:s,s:s,s:s}", "id", "i", "owner", "p", "visibility", "shared",
                              "status", "active");
    if (mirrored) {
        json_object_set_new(
            image, "mirror",
            json_pack("{s:s,s:s,s:b}", "cluster", "c", "from", "u", "whole", whole));
    }
    return image;
}

static const struct caller admin = {.scope = SCOPE_SYSTEM, .roles = ROLE_ADMIN};
static const struct caller mirror = {.scope = SCOPE_SYSTEM, .roles = ROLE_ADMIN, .mirror_of = "c"};
static const struct caller other = {.scope = SCOPE_SYSTEM, .roles = ROLE_ADMIN, .mirror_of = "d"};
static const struct caller owner = {.scope = SCOPE_PROJECT,
                                    .roles = ROLE_MEMBER | ROLE_READER | ROLE_SERVICE,
                                    .project_id = "p",
                                    .mirror_of = "c"};

static void only_its_mirror_changes_a_copy_and_it_changes_nothing_else(void **state)
{
    (void)state;
    static const enum image_action actions[] = {
        ACT_UPLOAD,          ACT_MODIFY,        ACT_DELETE,       ACT_PUBLICIZE,
        ACT_COMMUNITIZE,     ACT_DEACTIVATE,    ACT_REACTIVATE,   ACT_MEMBER_ADD,
        ACT_MEMBER_REMOVE,   ACT_MEMBER_STATUS, ACT_CHANGE_OWNER, ACT_LOCATIONS_ADD,
        ACT_LOCATIONS_PATCH, ACT_COPY,          ACT_STORE_DELETE};
    json_auto_t *copy = image_of(true, true), *own = image_of(false, false);
    for (size_t i = 0; i < array_len(actions); i++) {
        check_ok(policy_image(&mirror, actions[i], copy, false, NULL));
        check_code(policy_image(&admin, actions[i], copy, false, NULL), TSR_EFORBIDDEN);
        check_code(policy_image(&other, actions[i], copy, false, NULL), TSR_EFORBIDDEN);
        check_code(policy_image(&owner, actions[i], copy, false, NULL), TSR_EFORBIDDEN);
        check_code(policy_image(&mirror, actions[i], own, false, NULL), TSR_EFORBIDDEN);
        check_ok(policy_image(&admin, actions[i], own, false, NULL));
    }
}

static void users_download_a_copy_only_after_it_was_compared(void **state)
{
    (void)state;
    json_auto_t *whole = image_of(true, true), *unchecked = image_of(true, false);
    check_ok(policy_image(&owner, ACT_DOWNLOAD, whole, false, NULL));
    check_code(policy_image(&owner, ACT_DOWNLOAD, unchecked, false, NULL), TSR_EFORBIDDEN);
    check_ok(policy_image(&admin, ACT_DOWNLOAD, unchecked, false, NULL));
}

static void a_stranger_does_not_learn_that_it_is_a_copy(void **state)
{
    (void)state;
    struct caller stranger = owner;
    json_auto_t *copy = image_of(true, true);
    stranger.project_id[0] = 'q';
    check_code(policy_image(&stranger, ACT_MODIFY, copy, false, NULL), TSR_ENOENT);
}

TEST_MAIN(cmocka_unit_test(only_its_mirror_changes_a_copy_and_it_changes_nothing_else),
          cmocka_unit_test(users_download_a_copy_only_after_it_was_compared),
          cmocka_unit_test(a_stranger_does_not_learn_that_it_is_a_copy))
