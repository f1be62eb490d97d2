/* The variables that every login which Tessera prints unsets before it sets its own: the RC file of
 * `tessera openrc`, the lines of the web UI (tools/embed-ui.c), and the files of tools/dev-cluster.
 *
 * What an earlier login has left in a shell would otherwise win. Clients prefer OS_CLOUD to all
 * variables, an ID to a name, and a given endpoint to the catalog. OS_PASSWORD and OS_CACERT stay,
 * because users set them before they load an RC file. */
#ifndef TESSERA_MODEL_LOGIN_VARIABLES_H
#define TESSERA_MODEL_LOGIN_VARIABLES_H

/* As lines for a shell. */
static const char login_variables_unset[] =
    "unset OS_CLOUD OS_AUTH_TYPE OS_TOKEN OS_AUTH_TOKEN OS_TRUST_ID OS_SYSTEM_SCOPE\n"
    "unset OS_USERNAME OS_USER_ID OS_USER_DOMAIN_ID OS_USER_DOMAIN_NAME\n"
    "unset OS_PROJECT_ID OS_PROJECT_NAME OS_PROJECT_DOMAIN_ID OS_PROJECT_DOMAIN_NAME\n"
    "unset OS_TENANT_ID OS_TENANT_NAME OS_DOMAIN_ID OS_DOMAIN_NAME\n"
    "unset OS_DEFAULT_DOMAIN OS_DEFAULT_DOMAIN_ID OS_DEFAULT_DOMAIN_NAME\n"
    "unset OS_APPLICATION_CREDENTIAL_ID OS_APPLICATION_CREDENTIAL_NAME\n"
    "unset OS_APPLICATION_CREDENTIAL_SECRET OS_INTERFACE OS_ENDPOINT_TYPE\n"
    "unset OS_ENDPOINT OS_IMAGE_URL OS_IMAGE_ENDPOINT_OVERRIDE\n";

#endif
