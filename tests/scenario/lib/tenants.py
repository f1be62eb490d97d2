"""Further projects of a cluster with its own identity service."""
PASSWORD = "a password for this test"


def token_in_new_project(call, name, role="member"):
    """Makes a project and a user of that name. @call: that of an administrator's lib.Client, or of a Machine."""
    project = call("POST", "/identity/v3/projects", {"project": {"name": name, "domain_id": "default"}}).json()["project"]["id"]
    user = call("POST", "/identity/v3/users", {"user": {"name": name, "domain_id": "default", "password": PASSWORD}}).json()["user"]["id"]
    role = call("GET", f"/identity/v3/roles?name={role}").json()["roles"][0]["id"]
    call("PUT", f"/identity/v3/projects/{project}/users/{user}/roles/{role}")
    login = {"identity": {"methods": ["password"], "password": {"user": {"id": user, "password": PASSWORD}}}, "scope": {"project": {"id": project}}}
    return call("POST", "/identity/v3/auth/tokens", {"auth": login}).headers["X-Subject-Token"]
