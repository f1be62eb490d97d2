/* The operator installs, replaces or removes the certificate for clients
 * (tessera/cluster/installed_cert.h). The leader checks it and changes its record, which each host
 * then follows (daemon/certs/installed.c). */
#include <string.h>

#include "cluster/abilities.h"
#include "cluster/certificates/certificates.h"
#include "cluster/members/hosts.h"
#include "cluster/send.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster/installed_cert.h"
#include "tessera/meta/kinds.h"
#include "tessera/sys/cert_about.h"

/* --- what a change means for clients -------------------------------------------------------- */

/* Adds to @out those of @names that @covering has and @except has not, each once. */
static void add_covered(json_t *out, const json_t *names, const json_t *covering,
                        const json_t *except)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = cert_names_at(names, i);
        if (cert_names_cover(covering, name) && !cert_names_cover(except, name) &&
            !cert_names_cover(out, name)) {
            (void)json_array_append(out, json_array_get(names, i));
        }
    }
}

/* Clients trust an authority for a name. So they may fail where a name passes from the cluster's
 * authority to the new certificate, and where it is left out of a renewal. */
static json_t *describe_change(struct cluster *c, const json_t *old, const json_t *next,
                               const struct hosts *hosts)
{
    const json_t *before = json_arr(old, "names"), *after = json_arr(next, "names");
    json_t *taken = tsr_need(json_array()), *dropped = tsr_need(json_array());
    json_auto_t *endpoints = coverage_endpoint_names(c);
    hosts_each(host, hosts) {
        if (json_str(host->certificates, "api") == NULL) {
            json_auto_t *own = cert_about(json_str_or(host->certificates, "host", ""));
            add_covered(taken, json_arr(own, "names"), after, before);
            add_covered(taken, endpoints, after, before); /* it may not have reported them yet */
        }
    }
    add_covered(dropped, before, before, after);
    return json_pack("{s:o,s:o,s:o}", "certificate", certificates_installed(c, next),
                     "names_taken_over", taken, "names_dropped", dropped);
}

/* A certificate for none of the names that clients are given is most likely the wrong file. */
static int check_names(struct cluster *c, const json_t *record, struct err *err)
{
    json_auto_t *endpoints = coverage_endpoint_names(c);
    const json_t *names = json_arr(record, "names");
    if (json_array_size(endpoints) == 0 || cert_names_overlap(names, endpoints)) {
        return 0;
    }
    return err_set(err, TSR_EINVAL,
                   "it is for %.60s, but clients are given the name %.60s. Have one made for that "
                   "name, or change public_endpoint first",
                   cert_names_at(names, 0), cert_names_at(endpoints, 0));
}

/* --- the calls ------------------------------------------------------------------------------ */

static void stored(struct cluster *c, void *arg, int status, json_t *result, const struct err *err)
{
    (void)c, (void)result;
    if (status == TSR_ENOENT) {
        op_fail(arg, status, "No certificate is installed.");
    } else {
        op_done(arg, status, status == 0 ? json_object() : NULL, err);
    }
}

static int make_record(struct cluster_op *op, json_t **out, struct err *err)
{
    struct cluster *c = op->c;
    int rv = installed_cert_record(c->o.cluster_key, json_str_or(op->args, "certificate", ""),
                                   json_str_or(op->args, "private_key", ""),
                                   loop_wall_us(c->o.loop) / 1000000, out, err);
    return rv != 0 ? rv : check_names(c, *out, err);
}

void install_op(struct cluster_op *op)
{
    struct err err = {0};
    json_auto_t *old = NULL, *next = NULL;
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL ||
        !abilities_check(op, ABILITY_INSTALLED_CERT, "cannot present an installed certificate")) {
        return;
    }
    int rv = make_record(op, &next, &err);
    if (rv != 0) {
        op_fail(op, rv, "The certificate is refused: %.220s.", err.msg);
        return;
    }
    if (installed_cert_read(op->c->o.meta, &old) != 0) {
        op_fail(op, TSR_EUNAVAILABLE, "The record of the installed certificate cannot be read.");
        return;
    }
    if (json_bool(op->args, "dry_run", false)) {
        op_done(op, 0, describe_change(op->c, old, next, hosts), NULL);
        return;
    }
    cluster_submit_for(op,
                       json_pack("{s:s,s:s,s:s,s:O}", "op", "dir.put", "kind",
                                 dir_kind_name(DIR_SECRET), "id", INSTALLED_CERT_ID, "value", next),
                       stored, op);
}

void install_op_remove(struct cluster_op *op)
{
    cluster_submit_for(op,
                       json_pack("{s:s,s:s,s:s}", "op", "dir.delete", "kind",
                                 dir_kind_name(DIR_SECRET), "id", INSTALLED_CERT_ID),
                       stored, op);
}
