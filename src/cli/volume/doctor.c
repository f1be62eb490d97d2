/* What tessera doctor can find before the first volume is needed. */
#include "cli/health/doctor.h"

#include <libgen.h>
#include <unistd.h>

#include "cli/volume/commands.h"
#include "agents/volume/connector.h"
#include "agents/volume/record.h"
#include "tessera/base/str.h"
#include "tessera/model/installed.h"
#include "tessera/model/warning_codes.h"

static int check_connectors(const struct volume_settings *s, struct err *err)
{
    struct volume *all = NULL;
    (void)records_load(s, &all, NULL); /* there may be none yet */
    int rv = all == NULL ? connector_check_any(s, err) : connector_check(s, NULL, err);
    for (const struct volume *v = all; v != NULL && rv == 0; v = v->next) {
        rv = connector_check(s, v->connection, err);
    }
    records_free(&all);
    return rv;
}

void doctor_volumes(struct doctor *d)
{
    char beside[VOLUME_PATH], path[VOLUME_PATH];
    struct volume_settings settings;
    struct err err = {0};
    (void)str_copy(beside, sizeof(beside),
                   d->config_path != NULL ? d->config_path
                                          : installed_path(INSTALLED_VOLUME_SETTINGS));
    (void)snprintf(path, sizeof(path), "%.1000s/volumes.conf", dirname(beside));
    if (geteuid() != 0 || access(path, F_OK) != 0) {
        return;
    }
    if (volume_settings_load(path, &settings, &err) != 0) {
        doctor_find(d, "SETTINGS_WRONG", "Correct the settings file.", "%s", err.msg);
    } else if (check_connectors(&settings, &err) != 0) {
        doctor_find(d, WARNING_VOLUME_FAILED,
                    "Install what is missing, or correct connector in volumes.conf.", "%s",
                    err.msg);
    }
}
