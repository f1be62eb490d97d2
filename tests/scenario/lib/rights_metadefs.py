"""Who may do what with metadata definitions: the table's rows and rights. How they are read: rights.py.

The rights are Glance's defaults (glance/policies/metadef.py of its 2023 releases): readers see public namespaces and those of their
project, and administrators change them. Who does not see a namespace hears that there is none.
"""
from lib.rights import Table

RIGHTS = """
token         = valid
get_metadef   = admin or reader
metadef_admin = admin
"""

BODIES = {
    "<namespace>": {"namespace": "rights-new"},
    "<open>": {"namespace": "open"},
    "<property>": {"name": "none", "title": "None", "type": "string"},
    "<object>": {"name": "none"},
    "<tags>": {"tags": [{"name": "none"}]},
    "<tag>": {"name": "none"},
    "<type>": {"name": "OS::Nova::Server"},
}

ALL = "/v2/metadefs/namespaces"
OPEN, ALPHAS = f"{ALL}/open", f"{ALL}/alphas"  # a public one, and a private one of project alpha
SEES = "200 admin or reader and project == 'alpha'; 404"
CHANGES = "- admin; 403 reader; 404"
ROWS = f"""
# request                                 | right         | answers of those who have it
GET    {ALL}                              | get_metadef   | 200
POST   {ALL} <namespace>                  | metadef_admin | -
GET    /v2/metadefs/resource_types        | get_metadef   | 200
GET    /v2/schemas/metadefs/namespace     | token         | 200

GET    {ALPHAS}                           | token         | {SEES}
GET    {ALPHAS}/properties                | token         | {SEES}
GET    {ALPHAS}/objects                   | token         | {SEES}
GET    {ALPHAS}/tags                      | token         | {SEES}
GET    {ALPHAS}/resource_types            | token         | {SEES}
GET    {ALPHAS}/properties/none           | token         | 404
GET    {ALPHAS}/objects/none              | token         | 404
GET    {ALPHAS}/tags/none                 | token         | 404

PUT    {OPEN} <open>                      | token         | {CHANGES}
DELETE {OPEN}                             | token         | {CHANGES}
POST   {OPEN}/properties <property>       | token         | {CHANGES}
PUT    {OPEN}/properties/none <property>  | token         | {CHANGES}
DELETE {OPEN}/properties/none             | token         | {CHANGES}
DELETE {OPEN}/properties                  | token         | {CHANGES}
POST   {OPEN}/objects <object>            | token         | {CHANGES}
PUT    {OPEN}/objects/none <object>       | token         | {CHANGES}
DELETE {OPEN}/objects/none                | token         | {CHANGES}
DELETE {OPEN}/objects                     | token         | {CHANGES}
POST   {OPEN}/tags <tags>                 | token         | {CHANGES}
POST   {OPEN}/tags/none                   | token         | {CHANGES}
PUT    {OPEN}/tags/none <tag>             | token         | {CHANGES}
DELETE {OPEN}/tags/none                   | token         | {CHANGES}
DELETE {OPEN}/tags                        | token         | {CHANGES}
POST   {OPEN}/resource_types <type>       | token         | {CHANGES}
DELETE {OPEN}/resource_types/none         | token         | {CHANGES}
"""

TABLE = Table(RIGHTS, ROWS, bodies=BODIES)


def add_words(world):
    """The namespaces that the paths name."""
    world.ask("admin", "POST", ALL, {"namespace": "alphas", "owner": world.words["alpha"]})
    world.ask("admin", "POST", ALL, {"namespace": "open", "visibility": "public"})
