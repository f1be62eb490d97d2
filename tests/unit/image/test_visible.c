/* Who finds an image: public images that end at a domain, shares that a host cannot check any more,
 * and what is said of images that are not found. */
#include "world.h"

#include "tessera/identity/rules.h"

static int find(struct world *w, const struct caller *caller, const char *id,
                enum image_action action, struct err *err)
{
    struct meta_view *view;
    json_t *image = NULL;
    check_ok(meta_view_open(w->meta, &view));
    int rv = image_find(view, caller, id, action, &image, err);
    meta_view_close(view);
    check((image != NULL) == (rv == 0));
    json_decref(image);
    return rv;
}

static int sees(struct world *w, const struct caller *caller, const char *id)
{
    struct err err = {0};
    return find(w, caller, id, ACT_SHOW, &err);
}

static void publish(struct world *w, const char *id, const char *visibility)
{
    char text[200];
    json_t *record = world_record(w, id);
    (void)snprintf(text, sizeof(text),
                   "{\"op\":\"image.update\",\"id\":\"%s\",\"version\":%d,"
                   "\"set\":{\"visibility\":\"%s\"}}",
                   id, (int)json_int(record, "version", 0), visibility);
    json_decref(record);
    world_submit(w, text);
}

/* public_scope = domain */
static void public_images_may_end_at_the_domain_of_their_owner(void **state)
{
    (void)state;
    static const char *const projects[] = {"p1", "p2", "p3"}, *const domains[] = {"d1", "d2", "d1"};
    struct world w;
    char id[40], text[200];
    world_open(&w);
    for (size_t i = 0; i < array_len(projects); i++) {
        (void)snprintf(text, sizeof(text),
                       "{\"op\":\"dir.put\",\"kind\":\"project\",\"id\":\"%s\",\"if\":\"absent\","
                       "\"value\":{\"name\":\"%s\",\"domain_id\":\"%s\"}}",
                       projects[i], projects[i], domains[i]);
        world_submit(&w, text);
    }
    world_create(&w, "{}", id); /* of p1 */
    struct caller other = w.other, near = world_caller("p3", ROLE_MEMBER | ROLE_READER);
    (void)snprintf(other.project_domain_id, sizeof(other.project_domain_id), "d2");
    (void)snprintf(near.project_domain_id, sizeof(near.project_domain_id), "d1");
    publish(&w, id, "public");
    check_ok(sees(&w, &other, id)); /* it is public everywhere */
    other.public_in_domain = near.public_in_domain = w.admin.public_in_domain = true;
    w.owner.public_in_domain = true;
    check_code(sees(&w, &other, id), TSR_ENOENT);
    check_ok(sees(&w, &near, id));
    check_ok(sees(&w, &w.admin, id));
    check_ok(sees(&w, &w.owner, id));
    publish(&w, id, "community");
    check_ok(sees(&w, &other, id));
    world_close(&w);
}

static void a_share_counts_while_it_can_be_checked(void **state)
{
    (void)state;
    struct world w;
    char id[40], text[200];
    world_open(&w);
    world_create(&w, "{}", id);
    (void)snprintf(text, sizeof(text),
                   "{\"op\":\"member.add\",\"id\":\"%s\",\"member\":\"p2\",\"quota\":5}", id);
    world_submit(&w, text);
    check_ok(sees(&w, &w.other, id));
    struct caller late = w.other, unscoped = w.other;
    late.shares_ended = true;
    unscoped.project_id[0] = '\0';
    check_code(sees(&w, &late, id), TSR_ENOENT);
    check_code(sees(&w, &unscoped, id), TSR_ENOENT);
    late = w.owner;
    late.shares_ended = true;
    check_ok(sees(&w, &late, id));
    publish(&w, id, "private"); /* the share stays, and does not count */
    check_code(sees(&w, &w.other, id), TSR_ENOENT);
    world_close(&w);
}

static void what_is_not_found_is_named_if_it_can_be(void **state)
{
    (void)state;
    struct world w;
    struct err err = {0};
    char name[102], want[200];
    world_open(&w);
    for (size_t size = 100; size <= 101; size++) {
        memset(name, 'n', size);
        name[size] = '\0';
        (void)snprintf(want, sizeof(want), "No image found with ID %s", size == 100 ? name : "");
        check_code(find(&w, &w.admin, name, ACT_SHOW, &err), TSR_ENOENT);
        check_str(err.msg, want);
    }
    check_code(find(&w, &w.admin, "a\xff", ACT_SHOW, &err), TSR_ENOENT);
    check_str(err.msg, "No image found with ID ");
    world_close(&w);
}

/* The names of the caller's rights to the image, as an array, or NULL. */
static json_t *rights(struct world *w, const struct caller *caller, const char *id, int want)
{
    struct err err = {0};
    struct meta_view *view;
    json_t *names = NULL;
    check_ok(meta_view_open(w->meta, &view));
    check_code(image_rights(view, caller, id, &names, &err), want);
    meta_view_close(view);
    return names;
}

static bool has(const json_t *names, const char *name)
{
    size_t i;
    json_t *one;
    json_array_foreach((json_t *)(uintptr_t)names, i, one)
    {
        if (strcmp(json_string_value(one), name) == 0) {
            return true;
        }
    }
    return false;
}

static void rights_are_told_to_those_who_see_the_image(void **state)
{
    (void)state;
    struct world w;
    char id[40];
    world_open(&w);
    world_create(&w, "{}", id);
    check(rights(&w, &w.other, id, TSR_ENOENT) == NULL);
    json_t *owners = rights(&w, &w.owner, id, 0);
    publish(&w, id, "community");
    json_t *others = rights(&w, &w.other, id, 0);
    check(has(owners, "modify_image") && has(owners, "get_image") && !has(owners, "copy_image"));
    check(!has(others, "modify_image") && has(others, "get_image"));
    json_decref(owners);
    json_decref(others);
    world_close(&w);
}

static size_t listed(struct world *w, const struct caller *caller, const char *name,
                     const char *value, int want)
{
    const struct image_param params[] = {{"visibility", "all"}, {name, value}};
    struct meta_view *view;
    struct err err = {0};
    json_t *page = NULL;
    check_ok(meta_view_open(w->meta, &view));
    check_code(image_list(view, caller, params, 2, 25, 100, &page, &err), want);
    meta_view_close(view);
    size_t count = json_array_size(json_arr(page, "images"));
    json_decref(page);
    return count;
}

/* An operator's rule hides an image in lists, too, and a property that is shown can be looked
 * for. */
static void lists_follow_the_rules_for_each_image(void **state)
{
    (void)state;
    static const char file[] = "get_image: project_id:%(owner)s or 'open':%(name)s\n";
    static const char section[] = "[.*]\ncreate = @\nread = project_id:%(owner)s\nupdate = @\n"
                                  "delete = @\n";
    struct policy_rules *rules = NULL;
    struct property_rules *properties = NULL;
    struct err err = {0};
    struct world w;
    char closed[40], open[40];
    world_open(&w);
    world_create(&w, "{\"name\":\"closed\",\"x\":\"1\"}", closed);
    world_create(&w, "{\"name\":\"open\",\"x\":\"1\"}", open);
    publish(&w, closed, "community");
    publish(&w, open, "community");
    struct caller owner = w.owner, other = w.other;
    check_int(listed(&w, &other, "x", "1", 0), 2);
    check_int(listed(&w, &other, "marker", closed, 0), 0);
    check_ok(policy_rules_parse(file, strlen(file), &rules, &err));
    check_ok(property_rules_parse(section, strlen(section), true, rules, &properties, &err));
    owner.rules = other.rules = rules;
    check_int(listed(&w, &owner, "status", "queued", 0), 2);
    check_int(listed(&w, &other, "status", "queued", 0), 1);
    check_int(listed(&w, &owner, "marker", open, 0), 1);
    check_int(listed(&w, &other, "marker", open, 0), 0);
    (void)listed(&w, &other, "marker", closed, TSR_EINVAL);
    owner.properties = other.properties = properties;
    check_int(listed(&w, &owner, "x", "1", 0), 2);
    check_int(listed(&w, &other, "x", "1", 0), 0);
    property_rules_free(properties);
    policy_rules_free(rules);
    world_close(&w);
}

TEST_MAIN(cmocka_unit_test(public_images_may_end_at_the_domain_of_their_owner),
          cmocka_unit_test(lists_follow_the_rules_for_each_image),
          cmocka_unit_test(a_share_counts_while_it_can_be_checked),
          cmocka_unit_test(what_is_not_found_is_named_if_it_can_be),
          cmocka_unit_test(rights_are_told_to_those_who_see_the_image))
