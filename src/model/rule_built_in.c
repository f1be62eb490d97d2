#include "tessera/model/rule_built_in.h"

#include <string.h>

#include "tessera/base/assert.h"

#define ADMIN "rule:context_is_admin"
#define OWN "project_id:%(owner)s"
#define MEMBER "project_id:%(member_id)s"
#define PUBLIC "'public':%(visibility)s"
#define SEEN                                                                 \
    "(" OWN " or " MEMBER " or " PUBLIC " or 'community':%(visibility)s or " \
    "'shared':%(visibility)s)"

/* The defaults of Glance 2027.1, and those for tasks that it has dropped. Hosts answer
 * context_is_admin themselves. */
static const struct {
    const char *text, *names;
} rules[] = {
    {"@", "default metadef_default"},
    {"rule:default", "get_task get_tasks add_task modify_task"},
    {"role:service or role:admin", "service_api"},
    {"rule:service_api", "fetch_image_location generate_image_temp_url"},
    {"rule:service_api or (role:member and " OWN ")", "add_image_location"},
    {ADMIN " or rule:service_api", "stores_info_detail import_info_detail"},
    {ADMIN, "metadef_admin publicize_image copy_image delete_image_location tasks_api_access "
            "manage_image_cache cache_image cache_list cache_delete cache_clean cache_prune "
            "list_cached_nodes"},
    {"rule:metadef_admin",
     "add_metadef_namespace modify_metadef_namespace delete_metadef_namespace add_metadef_object "
     "modify_metadef_object delete_metadef_object add_metadef_resource_type_association "
     "remove_metadef_resource_type_association add_metadef_property modify_metadef_property "
     "remove_metadef_property add_metadef_tag add_metadef_tags modify_metadef_tag "
     "delete_metadef_tag delete_metadef_tags"},
    {ADMIN " or (role:member and " OWN ")",
     "add_image modify_image delete_image communitize_image upload_image set_image_location "
     "add_member delete_member deactivate reactivate"},
    {ADMIN " or (role:reader and " OWN ")", "get_images get_image_location get_metadef_namespaces"},
    {ADMIN " or (role:reader and " SEEN ")", "get_image"},
    {ADMIN " or (role:member and " SEEN ")", "download_image download_from_store"},
    {ADMIN " or (role:member and " MEMBER ")", "modify_member"},
    {ADMIN " or (role:reader and (" OWN " or " MEMBER "))", "get_member get_members"},
    {ADMIN " or (role:reader and (" OWN " or " PUBLIC "))",
     "get_metadef_namespace get_metadef_object get_metadef_objects list_metadef_resource_types "
     "get_metadef_resource_type get_metadef_property get_metadef_properties get_metadef_tag "
     "get_metadef_tags"},
};
_Static_assert(array_len(rules) == RULE_BUILT_IN_COUNT, "the header has another count");

int rule_built_in_find(const char *name)
{
    for (int i = 0; i < RULE_BUILT_IN_COUNT; i++) {
        for (const char *at = rules[i].names; *at != '\0'; at += *at == ' ') {
            size_t size = strcspn(at, " ");
            if (strncmp(at, name, size) == 0 && name[size] == '\0') {
                return i;
            }
            at += size;
        }
    }
    return -1;
}

const char *rule_built_in_text(int number)
{
    return rules[number].text;
}
