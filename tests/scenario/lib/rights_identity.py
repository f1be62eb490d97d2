"""Who may do what in the Identity API: the table's rows and rights. How they are read: rights.py.

The rights are Keystone's defaults (keystone/common/policies), where role admin on any project administers the service. The users
and projects that are asked about are in the domain Default, which `boss` administers. `auditor` has the role reader on the system.
`foreign_boss` administers another domain, and hears of things in Default what is said of unknown ones. Tessera differs from Keystone
22 in these places:
- An administrator of a domain administers only that domain. Keystone grants that role everything while enforce_scope is off.
- Tessera shows the roles to every token, a user's domain to the user, and access rules to administrators of projects too.
- Without the right to delete domains the answer is 403 for unknown ones too, where Keystone says 404.
"""
from lib.rights import Table

RIGHTS = """
anybody                       = True
token                         = valid
# user.py, project.py, domain.py, role_assignment.py, grant.py
list_users                    = admin or auditor or boss or domain_reader or foreign_boss
create_user                   = admin or boss or foreign_boss
get_project                   = admin or auditor or boss or domain_reader or foreign_boss or project == 'alpha'
list_domains                  = admin or auditor or boss or domain_reader or foreign_boss
get_domain                    = valid and not foreign_boss and project != 'elsewhere'
create_domain                 = admin
list_grants                   = admin or auditor or boss or domain_reader or foreign_boss
create_grant                  = admin or boss or foreign_boss
list_system_grants            = admin or auditor
create_system_grant           = admin
# application_credential.py, access_rule.py: system readers, and the user itself, who is not asked here
list_application_credentials  = admin or auditor
delete_application_credential = admin
create_application_credential = False
# service.py, endpoint.py
list_services                 = admin or auditor
# token.py; the user itself is not asked here
validate_token                = admin or auditor or service
revoke_token                  = admin
"""

BODIES = {
    "<user>": {"user": {}},
    "<project>": {"project": {}},
    "<domain>": {"domain": {}},
    "<credential>": {"application_credential": {"name": "rights-new"}},
    "<text>": {"user": {"description": "text"}},
    "<about>": {"project": {"description": "text"}},
    "<tags>": {"tags": ["a", "b"]},
    "<its-token>": None,
}

HEADERS = {"<its-token>": {"X-Subject-Token": "{its-token}"}}

V3 = "/identity/v3"
ROWS = f"""
# request                                                            | right                         | answers of those who have it
GET    {V3}                                                          | anybody                       | 200
GET    {V3}/                                                         | anybody                       | 200
GET    /identity                                                     | anybody                       | 300
GET    /identity/                                                    | anybody                       | 300
GET    {V3}/auth/tokens <its-token>                                  | validate_token                | 200
DELETE {V3}/auth/tokens <its-token>                                  | revoke_token                  | -
GET    {V3}/users                                                    | list_users                    | 200
GET    {V3}/users/{{someone}}                                        | list_users                    | 404 foreign_boss; 200
GET    {V3}/users/none                                               | list_users                    | 404
POST   {V3}/users <user>                                             | create_user                   | 400
PATCH  {V3}/users/{{someone}} <text>                                 | create_user                   | 404 foreign_boss; 200
DELETE {V3}/users/none                                               | create_user                   | 404
GET    {V3}/users/{{someone}}/projects                               | list_users                    | 404 foreign_boss; 200
GET    {V3}/users/{{someone}}/groups                                 | list_users                    | 404 foreign_boss; 200
POST   {V3}/users/{{someone}}/password <user>                        | token                         | 403
GET    {V3}/projects                                                 | list_users                    | 200
GET    {V3}/projects/{{alpha}}                                       | get_project                   | 404 foreign_boss; 200
POST   {V3}/projects <project>                                       | create_user                   | 400
PATCH  {V3}/projects/{{alpha}} <about>                               | create_user                   | 404 foreign_boss; 200
DELETE {V3}/projects/none                                            | create_user                   | 404
GET    {V3}/projects/{{alpha}}/tags                                  | get_project                   | 404 foreign_boss; 200
PUT    {V3}/projects/{{alpha}}/tags <tags>                           | create_user                   | 404 foreign_boss; 200
DELETE {V3}/projects/{{alpha}}/tags                                  | create_user                   | 404 foreign_boss; 204
GET    {V3}/projects/{{alpha}}/tags/none                             | get_project                   | 404
PUT    {V3}/projects/{{alpha}}/tags/new                              | create_user                   | 404 foreign_boss; 201
DELETE {V3}/projects/{{alpha}}/tags/none                             | create_user                   | 404
GET    {V3}/domains                                                  | list_domains                  | 200
GET    {V3}/domains/default                                          | get_domain                    | 200
POST   {V3}/domains <domain>                                         | create_domain                 | 400
PATCH  {V3}/domains/none <domain>                                    | create_domain                 | 404
DELETE {V3}/domains/none                                             | create_domain                 | 404
GET    {V3}/roles                                                    | token                         | 200
GET    {V3}/roles/{{reader-id}}                                      | token                         | 200
GET    {V3}/roles/{{reader-id}}/implies                              | token                         | 200
GET    {V3}/role_inferences                                          | token                         | 200
GET    {V3}/role_assignments                                         | list_grants                   | 200
GET    {V3}/projects/{{alpha}}/users/{{someone}}/roles               | list_grants                   | 404 foreign_boss; 200
GET    {V3}/projects/{{alpha}}/users/{{someone}}/roles/{{reader-id}} | list_grants                   | 404 foreign_boss; 204
HEAD   {V3}/projects/{{alpha}}/users/{{someone}}/roles/{{reader-id}} | list_grants                   | 404 foreign_boss; 204
PUT    {V3}/projects/{{alpha}}/users/{{someone}}/roles/{{reader-id}} | create_grant                  | 404 foreign_boss; 204
PUT    {V3}/projects/{{alpha}}/users/{{someone}}/roles/{{admin-id}}  | create_grant                  | 404 foreign_boss; - admin; 403
DELETE {V3}/projects/{{alpha}}/users/none/roles/{{reader-id}}        | create_grant                  | 404
GET    {V3}/domains/default/users/{{someone}}/roles                  | list_grants                   | 404 foreign_boss; 200
GET    {V3}/domains/default/users/{{someone}}/roles/{{reader-id}}    | list_grants                   | 404
HEAD   {V3}/domains/default/users/{{someone}}/roles/{{reader-id}}    | list_grants                   | 404
PUT    {V3}/domains/default/users/{{someone}}/roles/{{reader-id}}    | create_grant                  | 404 foreign_boss; -
DELETE {V3}/domains/default/users/none/roles/{{reader-id}}           | create_grant                  | 404
GET    {V3}/system/users/{{someone}}/roles                           | list_system_grants            | 200
PUT    {V3}/system/users/{{someone}}/roles/{{reader-id}}             | create_system_grant           | -
GET    {V3}/system/users/{{someone}}/roles/{{reader-id}}             | list_system_grants            | 404
HEAD   {V3}/system/users/{{someone}}/roles/{{reader-id}}             | list_system_grants            | 404
DELETE {V3}/system/users/none/roles/{{reader-id}}                    | create_system_grant           | 404
PUT    {V3}/OS-INHERIT/projects/{{alpha}}/users/none/roles/{{reader-id}}/inherited_to_projects | token | 501
GET    {V3}/OS-INHERIT/projects/{{alpha}}/users/none/roles/{{reader-id}}/inherited_to_projects | token | 404
HEAD   {V3}/OS-INHERIT/projects/{{alpha}}/users/none/roles/{{reader-id}}/inherited_to_projects | token | 404
DELETE {V3}/OS-INHERIT/projects/{{alpha}}/users/none/roles/{{reader-id}}/inherited_to_projects | token | 404
PUT    {V3}/OS-INHERIT/domains/default/users/none/roles/{{reader-id}}/inherited_to_projects | token | 501
GET    {V3}/OS-INHERIT/domains/default/users/none/roles/{{reader-id}}/inherited_to_projects | token | 404
HEAD   {V3}/OS-INHERIT/domains/default/users/none/roles/{{reader-id}}/inherited_to_projects | token | 404
DELETE {V3}/OS-INHERIT/domains/default/users/none/roles/{{reader-id}}/inherited_to_projects | token | 404
GET    {V3}/users/{{someone}}/application_credentials                | list_application_credentials  | 200
POST   {V3}/users/{{someone}}/application_credentials <credential>   | create_application_credential | -
DELETE {V3}/users/{{someone}}/application_credentials/none           | delete_application_credential | 404
GET    {V3}/users/{{someone}}/application_credentials/none           | list_application_credentials  | 404
GET    {V3}/users/{{someone}}/access_rules                           | list_application_credentials  | 200
GET    {V3}/users/{{someone}}/access_rules/none                      | list_application_credentials  | 404
GET    {V3}/users/{{someone}}/credentials/OS-EC2                     | list_application_credentials  | 200
DELETE {V3}/users/{{someone}}/access_rules/none                      | delete_application_credential | 404
GET    {V3}/services                                                 | list_services                 | 200
GET    {V3}/services/none                                            | list_services                 | 404
GET    {V3}/endpoints                                                | list_services                 | 200
GET    {V3}/endpoints/none                                           | list_services                 | 404
GET    {V3}/regions                                                  | token                         | 200
GET    {V3}/regions/none                                             | token                         | 404
GET    {V3}/groups                                                   | list_users                    | 200
GET    {V3}/credentials                                              | token                         | 200
GET    {V3}/policies                                                 | token                         | 200
GET    {V3}/OS-TRUST/trusts                                          | token                         | 200
GET    {V3}/limits                                                   | token                         | 200
GET    {V3}/registered_limits                                        | token                         | 200
GET    {V3}/groups/none                                              | list_users                    | 404
GET    {V3}/credentials/none                                         | list_users                    | 404
GET    {V3}/auth/projects                                            | token                         | 200
GET    {V3}/auth/domains                                             | token                         | 200
GET    {V3}/auth/system                                              | token                         | 200
GET    {V3}/auth/catalog                                             | token                         | 403 not (project or admin or auditor or boss or domain_reader or foreign_boss); 200
"""

TABLE = Table(RIGHTS, ROWS, bodies=BODIES, headers=HEADERS)


def add_words(world):
    """What the requests name: a user who asks nothing, with the role reader on project alpha."""
    directory = world.directory
    world.words["its-token"] = directory.make("someone", "reader", "alpha").token
    world.words["someone"] = directory.users["someone"]
    for name in ("reader", "admin"):
        world.words[f"{name}-id"] = directory.roles[name]
