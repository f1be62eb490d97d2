#include "cli/synonyms.h"

#include <string.h>

#include "tessera/base/assert.h"

/* No synonym may begin with a command that takes arguments: `drain status` drains the host
 * "status". And `image remove` does not delete, because `openstack image remove project` only
 * unshares. */
static const struct synonym synonyms[] = {
    {SYNONYM_WORD, "list", "ls"},
    {SYNONYM_WORD, "show", "info|get|describe"},
    {SYNONYM_WORD, "delete", "rm|del"},
    {SYNONYM_WORD, "remove", "rm|del|delete"},
    {SYNONYM_WORD, "set", "update|edit"},
    {SYNONYM_WORD, "host", "hosts|node|nodes"},
    {SYNONYM_WORD, "image", "images|template|templates"},
    {SYNONYM_WORD, "project", "projects|tenant|tenants"},
    {SYNONYM_WORD, "user", "users"},
    {SYNONYM_WORD, "disk", "disks"},
    {SYNONYM_WORD, "cache", "caches"},
    {SYNONYM_WORD, "replica", "replicas"},
    {SYNONYM_WORD, "backup", "backups"},
    {SYNONYM_WORD, "event", "events"},
    {SYNONYM_WORD, "job", "jobs|task|tasks"},
    {SYNONYM_WORD, "cert", "certs|certificate|certificates"},
    {SYNONYM_WORD, "config", "setting|settings"},
    {SYNONYM_WORD, "admin-endpoint", "endpoint|vip|virtual-ip"},

    {SYNONYM_COMMAND, "status", "cluster status|cluster show|cluster health|health|info"},
    {SYNONYM_COMMAND, "host list",
     "cluster list|cluster members|member list|host status|nodes|hosts"},
    {SYNONYM_COMMAND, "drain", "host drain|host evacuate"},
    {SYNONYM_COMMAND, "rebalance", "cluster rebalance"},
    {SYNONYM_COMMAND, "cluster init", "cluster create"},
    {SYNONYM_COMMAND, "cluster token create", "token create"},
    {SYNONYM_COMMAND, "admin-endpoint show", "admin-endpoint status"},
    {SYNONYM_COMMAND, "config list", "config show|config dump|settings"},
    {SYNONYM_COMMAND, "cert list", "cert show|cert status|certs"},
    {SYNONYM_COMMAND, "disk list", "disk status|disks"},
    {SYNONYM_COMMAND, "event list", "events"},
    {SYNONYM_COMMAND, "job list", "jobs|tasks"},
    {SYNONYM_COMMAND, "image list", "images|ls"},
    {SYNONYM_COMMAND, "image show", "image member list"},
    {SYNONYM_COMMAND, "image upload", "image create"},
    {SYNONYM_COMMAND, "image copy", "image cp|image clone"},
    {SYNONYM_COMMAND, "image download", "image save"},
    {SYNONYM_COMMAND, "image share", "image add project"},
    {SYNONYM_COMMAND, "image unshare", "image remove project"},
    {SYNONYM_COMMAND, "image reactivate", "image activate"},
    {SYNONYM_COMMAND, "image undelete", "image restore"},
    {SYNONYM_COMMAND, "project create", "project add"},
    {SYNONYM_COMMAND, "user create", "user add"},
    {SYNONYM_COMMAND, "backup show", "backup list"},
    {SYNONYM_COMMAND, "restore", "backup restore"},

    {SYNONYM_NAMED, "config get", "config show"},
    /* Without a name, `password` resets that of admin, which no guess may do. */
    {SYNONYM_NAMED, "password", "passwd|user password|user passwd"},

    {SYNONYM_HINT, "password USER", "passwd|user password|user passwd"},
    {SYNONYM_HINT, "cluster token create", "host add|cluster add|token list|token show"},
    {SYNONYM_HINT, "cluster token create --role witness", "witness"},
    {SYNONYM_HINT, "config unset", "config reset|config clear|config remove"},
    {SYNONYM_HINT, "cluster takeover", "failover|cluster failover|fence"},
    {SYNONYM_HINT, "host remove", "cluster leave|cluster remove"},
    {SYNONYM_HINT, "ok-to-stop", "host stop|host reboot|host restart"},
    {SYNONYM_HINT, "config set virtual_ip", "admin-endpoint set|admin-endpoint add|vip|virtual-ip"},
    {SYNONYM_HINT, "image upload", "image add"},
    {SYNONYM_HINT, "image delete", "image remove"},
    {SYNONYM_HINT, "image set",
     "image rename|image tag|image publish|image protect|image unprotect"},
    {SYNONYM_HINT, "user delete", "user remove"},
    {SYNONYM_HINT, "project delete", "project remove"},
    {SYNONYM_HINT, "user grant", "role"},
    {SYNONYM_HINT, "event list", "log|logs|audit|history"},
    {SYNONYM_HINT, "status", "df|capacity|alerts|warnings|backup status"},
    {SYNONYM_HINT, "disk list", "storage|datastore"},
    {SYNONYM_HINT, "openrc", "login"},
};

static bool equals(const char *text, const char *word, size_t size)
{
    return strlen(text) == size && memcmp(text, word, size) == 0;
}

static const char *next_alternative(const char *typed)
{
    const char *bar = strchr(typed, '|');
    return bar != NULL ? bar + 1 : NULL;
}

bool synonym_is_word(const char *typed, const char *word, size_t size)
{
    for (const struct synonym *s = synonyms; s < synonyms + array_len(synonyms); s++) {
        if (s->kind != SYNONYM_WORD || !equals(s->meaning, word, size)) {
            continue;
        }
        for (const char *other = s->typed; other != NULL; other = next_alternative(other)) {
            if (equals(typed, other, strcspn(other, "|"))) {
                return true;
            }
        }
    }
    return equals(typed, word, size);
}

int synonym_match(const char *name, int count, char *const *words)
{
    int used = 0;
    while (*name != '\0' && *name != '|') {
        size_t size = strcspn(name, " |");
        if (used == count || !synonym_is_word(words[used], name, size)) {
            return 0;
        }
        used++;
        name += name[size] == ' ' ? size + 1 : size;
    }
    return used;
}

const char *synonym_find(enum synonym_kind kind, int count, char *const *words, int *used_out)
{
    const char *meaning = NULL;
    *used_out = 0;
    for (const struct synonym *s = synonyms; s < synonyms + array_len(synonyms); s++) {
        for (const char *name = s->typed; name != NULL; name = next_alternative(name)) {
            int used = s->kind == kind ? synonym_match(name, count, words) : 0;
            if (used > *used_out) {
                *used_out = used;
                meaning = s->meaning;
            }
        }
    }
    return meaning;
}
