#include "accounts.h"

#include <stdio.h>
#include <string.h>

#include "identity/internal.h"
#include "identity/token.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/cluster/caches.h"
#include "tessera/identity/grant.h"
#include "tessera/image/link.h"

/* Tokens are made and checked at one time of day, so no fault of a clock ends them. */
enum { NOW_US = 1000, KEY_ID = 1 };
enum { LOGIN_RIGHTS = RIGHT_TOKEN | RIGHT_MEMBER | RIGHT_CREDENTIAL | RIGHT_LINK };

static const uint8_t key[TOKEN_KEY_SIZE];

/* --- commands ------------------------------------------------------------------------------- */

/* In these texts, ' stands for ", and a $ with a letter for one of the values in `fill`. */
#define PUT(kind, id, fields) \
    "{'op':'dir.put','kind':'" kind "','id':'" id "','value':{" fields "}}"
#define DELETE(kind, id) "{'op':'dir.delete','kind':'" kind "','id':'" id "'}"
#define BATCH(commands) "{'op':'batch','commands':[" commands "]}"
#define USER(more) PUT("user", "u$n", "'name':'u','domain_id':'du$n'" more)
#define PROJECT(more) PUT("project", "p$n", "'name':'p','domain_id':'dp$n'" more)
#define ROLE_ID(project, role) "u:u$n:p:" project ":r:" role
#define ROLE(project, role)                   \
    PUT("assignment", ROLE_ID(project, role), \
        "'user_id':'u$n','project_id':'" project "','role_id':'" role "'")
#define DISABLED ",'enabled':false"
#define RENEWED ",'valid_from':2000"

/* clang-format off */
static const char creation[] = BATCH(
    PUT("domain", "du$n", "'name':'du$n'") ","
    PUT("domain", "dp$n", "'name':'dp$n'") ","
    PUT("project", "a$n", "'name':'$p','domain_id':'default'") ","
    USER("") "," PROJECT("") "," ROLE("p$n", "$m") "," ROLE("p$n", "$r") "," ROLE("a$n", "$a") ","
    PUT("appcred", "c$n", "'user_id':'u$n','project_id':'p$n','roles':['$m']") ","
    PUT("link", "l$n", "'name':'$l','image':'i$n','expires_at':9000,"
                       "'maker':{'user':'u$n','project':'p$n','issued_at':1000}") ","
    PUT("cache", "$n", "'name':'cache$n'"));

const struct account_loss account_losses[] = {
    {"a disabled user", LOGIN_RIGHTS, USER(DISABLED)},
    {"a new password", LOGIN_RIGHTS, USER(RENEWED)},
    {"a deleted user", LOGIN_RIGHTS, DELETE("user", "u$n")},
    {"a disabled project", LOGIN_RIGHTS, PROJECT(DISABLED)},
    {"a project that was enabled again", LOGIN_RIGHTS, PROJECT(RENEWED)},
    {"a deleted project", LOGIN_RIGHTS, DELETE("project", "p$n")},
    {"a user's disabled domain", LOGIN_RIGHTS, PUT("domain", "du$n", "'name':'du$n'" DISABLED)},
    {"a project's deleted domain", LOGIN_RIGHTS, DELETE("domain", "dp$n")},
    {"one role less", RIGHT_MEMBER, DELETE("assignment", ROLE_ID("p$n", "$m"))},
    {"no role any more", LOGIN_RIGHTS, BATCH(DELETE("assignment", ROLE_ID("p$n", "$m")) ","
                                               DELETE("assignment", ROLE_ID("p$n", "$r")))},
    {"another name of project admin", RIGHT_SYSTEM,
     PUT("project", "a$n", "'name':'$n','domain_id':'default'")},
    {"a revoked token", RIGHT_TOKEN | RIGHT_MEMBER, PUT("revocation", "$t", "")},
    {"a deleted credential", RIGHT_CREDENTIAL, DELETE("appcred", "c$n")},
    {"a revoked link", RIGHT_LINK, DELETE("link", "l$n")},
    {"a removed cache", RIGHT_CACHE, DELETE("cache", "$n")},
};
/* clang-format on */
const size_t account_loss_count = array_len(account_losses);

/* The token that gives the account this right. */
static struct token token_of(unsigned number, enum account_right right)
{
    struct token t = {.key_id = KEY_ID,
                      .scope = right == RIGHT_SYSTEM ? SCOPE_SYSTEM : SCOPE_PROJECT,
                      .methods = token_methods_parse("password"),
                      .issued_us = NOW_US,
                      .expires_us = INT32_MAX};
    (void)snprintf((char *)t.audit, sizeof(t.audit), "%u %d", number, right);
    (void)snprintf(t.user, sizeof(t.user), "u%u", number);
    if (t.scope == SCOPE_PROJECT) {
        (void)snprintf(t.target, sizeof(t.target), "p%u", number);
    }
    if (right == RIGHT_CREDENTIAL) {
        (void)snprintf(t.appcred, sizeof(t.appcred), "c%u", number);
    }
    return t;
}

static void link_id_of(unsigned number, char out[LINK_ID_TEXT + 1])
{
    (void)snprintf(out, LINK_ID_TEXT + 1, "%0*u", LINK_ID_TEXT, number);
}

static json_t *fill(const char *text, unsigned number, const struct account_loss *loss)
{
    char digits[16], link[LINK_ID_TEXT + 1], audit[32];
    struct token t = token_of(number, RIGHT_TOKEN);
    (void)snprintf(digits, sizeof(digits), "%u", number);
    link_id_of(number, link);
    (void)base64url_encode(t.audit, sizeof(t.audit), audit);
    /* Only one project at a time can have the name admin. */
    const char *const values[] = {['n'] = digits,
                                  ['p'] = loss->rights == RIGHT_SYSTEM ? "admin" : digits,
                                  ['l'] = link,
                                  ['t'] = audit,
                                  ['a'] = identity_role_table[0].id,
                                  ['m'] = identity_role_table[1].id,
                                  ['r'] = identity_role_table[2].id};
    buf_auto_t out = {0};
    for (const char *p = text; *p != '\0'; p++) {
        if (*p == '$') {
            p++;
            (void)buf_printf(&out, "%s", values[(size_t)p[0]]);
        } else {
            (void)buf_printf(&out, "%c", *p == '\'' ? '"' : *p);
        }
    }
    json_t *command = json_parse(out.data, out.size);
    tsr_assert(command != NULL);
    return command;
}

json_t *account_create(unsigned number, const struct account_loss *loss)
{
    return fill(creation, number, loss);
}

json_t *account_revoke(unsigned number, const struct account_loss *loss)
{
    return fill(loss->command, number, loss);
}

/* --- rights --------------------------------------------------------------------------------- */

/* The key is not in the store, because sealing it takes random bytes that are not the seed's. */
struct identity *account_identity(struct meta *meta)
{
    struct identity *identity = NULL;
    struct identity_options options = {.meta = meta, .cluster_key = key};
    tsr_assert(identity_new(&options, &identity) == 0);
    identity->keys[0] = (struct cached_key){.used = true, .id = KEY_ID, .loaded_us = NOW_US};
    return identity;
}

/* 0 if the token is refused. */
static unsigned roles_of(struct identity *identity, struct meta_view *view, struct token t)
{
    char text[512];
    struct caller caller;
    tsr_assert(token_encode(&t, key, text, sizeof(text)) == 0);
    return identity_check(identity, view, text, NOW_US, &caller) == 0 ? caller.roles : 0;
}

static bool link_works(struct meta_view *view, unsigned number)
{
    char id[LINK_ID_TEXT + 1];
    json_auto_t *link = NULL;
    struct caller maker;
    link_id_of(number, id);
    return link_get(view, id, NOW_US, &link) == 0 &&
           grant_check(view, json_obj(link, "maker"), NOW_US, &maker) == 0;
}

unsigned account_rights(struct identity *identity, struct meta_view *view, unsigned number)
{
    json_auto_t *cache = NULL;
    unsigned roles = roles_of(identity, view, token_of(number, RIGHT_TOKEN)), rights = 0;
    rights |= roles != 0 ? RIGHT_TOKEN : 0;
    rights |= (roles & ROLE_MEMBER) != 0 ? RIGHT_MEMBER : 0;
    roles = roles_of(identity, view, token_of(number, RIGHT_CREDENTIAL));
    rights |= roles != 0 ? RIGHT_CREDENTIAL : 0;
    roles = roles_of(identity, view, token_of(number, RIGHT_SYSTEM));
    rights |= roles != 0 ? RIGHT_SYSTEM : 0;
    rights |= link_works(view, number) ? RIGHT_LINK : 0;
    rights |= caches_find(view, number, &cache) == 0 ? RIGHT_CACHE : 0;
    return rights;
}
