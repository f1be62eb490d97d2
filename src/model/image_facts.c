#include "tessera/model/image_facts.h"

#include <string.h>

#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_version.h"

static bool is_fact(const char *key)
{
    const struct image_field *field = image_field_find(key);
    if (field != NULL) {
        return image_field_is_settable(field) || strcmp(key, "status") == 0 ||
               strcmp(key, "size") == 0;
    }
    return strncmp(key, "os_glance_", 10) != 0 || strcmp(key, VERSION_STATE) == 0;
}

/* An object with a member for each tag. NULL: @tags is no list of texts. */
static json_t *tag_set(const json_t *tags)
{
    json_auto_t *set = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));
        if (tag == NULL || json_set_bool(set, tag, true) != 0) {
            return NULL;
        }
    }
    return json_is_array(tags) ? json_incref(set) : NULL;
}

/* The form in which values are compared. A new reference, or NULL for one that is absent. */
static json_t *comparable(const char *key, json_t *value)
{
    json_t *set = strcmp(key, "tags") == 0 ? tag_set(value) : NULL;
    return set != NULL || json_is_null(value) ? set : json_incref(value);
}

json_t *image_facts_of(const json_t *image)
{
    json_t *facts = tsr_need(json_object()), *value;
    const char *key;
    json_object_foreach((json_t *)(uintptr_t)image, key, value)
    {
        json_t *fact = is_fact(key) ? comparable(key, value) : NULL;
        if (fact != NULL && json_object_set_new(facts, key, fact) != 0) {
            tsr_out_of_memory();
        }
    }
    return facts;
}

static json_t *digest_of_facts(const json_t *image)
{
    uint8_t hash[DIGEST_MAX];
    char hex[2 * DIGEST_MAX + 1];
    size_t size = 0;
    json_auto_t *facts = image_facts_of(image);
    char_auto_t *text = tsr_need(json_text(facts, &size));
    digest_of(DIGEST_SHA256, text, size, hash);
    hex_encode(hash, 32, hex);
    return tsr_need(json_string(hex));
}

json_t *image_facts_condition(const json_t *image)
{
    return tsr_need(json_pack("{s:o}", IMAGE_EXPECT_ALL, digest_of_facts(image)));
}

const char *image_facts_unmet(json_t *condition, const json_t *image)
{
    const char *key;
    json_t *value;
    json_object_foreach(condition, key, value)
    {
        json_auto_t *expected = comparable(key, value);
        json_auto_t *present = strcmp(key, IMAGE_EXPECT_ALL) == 0
                                   ? digest_of_facts(image)
                                   : comparable(key, json_object_get(image, key));
        if (expected != present && !json_equal(expected, present)) {
            return key;
        }
    }
    return NULL;
}
