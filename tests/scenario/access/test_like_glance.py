"""Debian's real Glance code and Tessera get the same generated files of protected properties, users and names.

Wherever Glance accepts a file, Tessera must accept it and give the same answers. The files leave out what
docs/compatibility.md names as different. SEED=n repeats a run.
"""
import configparser
import importlib.util
import json
import logging
import os
import pathlib
import random
import subprocess
import tempfile
import warnings

import lib

NAME = "like_glance"
FILES = 400
ACTS = ("create", "read", "update", "delete")
ROLES = ("admin", "member", "reader", "service", "billing", "Billing Member", "o'brien", "a;b", "c#d", "x=y", "k:v",
         "100%", "größe", "_member_", "project admin")
EXPRESSIONS = (".*", "^x_", "^x_.*", "_secret$", "os_", "^(a|b)$", "[0-9]+", "^[^x]", r"\d$", r"^\w+$", r"\Ax", r"t\Z",
               "(?i)^X_", "^x_(?!billing)", "(?<=x_)b", "^.{1,3}$", "a{,2}b", "^x y", " ", "[#;]", "a:b", "=", "%",
               r"\bsecret", "(?P<c>.)(?P=c)", "^default$", "Default", "ö", r"\s", r"[\]]", "^$", r"\.")
NAMES = ("x_billing", "X_BILLING", "x_a", "db_secret", "a secret", "cos_version", "a", "b", "ab", "x y", "v1", "v٣",
         "größe", "a:b", "a=b", "5%", "a#b", "default", "DEFAULT", "a]", "a.b", "db_secret\n", "x\ny")
OWN_RULES = ("billing", "Billing", "billing:edit", "my-rule.1")
# These mean the same in all releases of Glance that Debian has.
BUILT_IN = ("context_is_admin", "default", "metadef_default", "metadef_admin", "publicize_image", "get_task",
            "add_metadef_tag", "tasks_api_access", "manage_image_cache")


def any_case(rng, text):
    return rng.choice((text, text, text.upper(), text.title())) if text.isascii() else text


def list_of_roles(rng, indent):
    roles = [any_case(rng, role).replace("%", "%%") for role in rng.sample(ROLES, rng.randint(1, 4))]
    roles += rng.choice(([], [], [], ["@"], ["!"], [""], ["%(Staff)s"]))
    rng.shuffle(roles)
    below = f"\n{indent}   "
    separators = (",", ",", ", ", " , ", ",\t", " ", "," + below, below + ",", f",\n# member\n{below}", below)
    return rng.choice(("", "", below)) + roles[0] + "".join(rng.choice(separators) + role for role in roles[1:])


def policy_line(rng, indent):
    more = ("", "", "", " or role:billing", " and role:member", " or rule:billing", f"\n{indent} or role:reader",
            " and not role:service")
    return rng.choice(OWN_RULES + BUILT_IN + ("%(staff)s",)) + rng.choice(more)


def section(rng, name, acts, policies):
    indent = rng.choice(("", "", "  ", "\t"))
    lines = [f"[{name}]" + rng.choice(("", "", " ", " # why", " ; why", "why"))]
    for act in rng.sample(acts, len(acts)):
        value = rng.choice(("@", "!", "")) if rng.random() < 0.3 else (
            policy_line if policies else list_of_roles)(rng, indent)
        lines.append(indent + any_case(rng, act) + rng.choice((" = ", "=", ": ", " :", "\t=\t")) + value)
        lines += rng.choice(([], [], [], [""], ["# read = @"], ["   ; [.*]"]))
    if name == "DEFAULT" or rng.random() < 0.2:
        lines.append(f"{indent}staff = " + rng.choice(OWN_RULES if policies else ("admin, billing", "reader")))
    if rng.random() < 0.2:
        lines.append(f"{indent}Asked for by: 'the auditors")
    return lines


def policy_file(rng):
    def rule():
        checks = [f"role:{rng.choice(ROLES[:5])}", f"not role:{rng.choice(ROLES[:5])}", f"rule:{rng.choice(BUILT_IN)}"]
        return rng.choice((" or ", " and ")).join(rng.sample(checks, rng.randint(0, 3)))
    rules = {name: rule() for name in OWN_RULES}
    rules |= {name: f"role:{rng.choice(ROLES[:5])}" for name in ("default", "metadef_admin") if rng.random() < 0.3}
    return json.dumps(rules)


def question(rng):
    policies = rng.random() < 0.4
    defaults = rng.sample(ACTS, rng.randint(0, 4)) if rng.random() < 0.6 else None
    sections = [section(rng, expression, [act for act in ACTS if act not in (defaults or ()) or rng.random() < 0.5],
                        policies) for expression in rng.sample(EXPRESSIONS, rng.randint(1, 5))]
    if defaults is not None:
        sections.insert(rng.randint(0, len(sections)), section(rng, "DEFAULT", defaults, policies))
    text = "\n".join(line for lines in sections for line in lines) + rng.choice(("", "\n"))
    return {"properties": text.replace("\n", rng.choice(("\n", "\n", "\r\n"))), "policies": policies,
            "policy": policy_file(rng), "names": rng.sample(NAMES, 8),
            "users": [rng.sample(ROLES, rng.randint(0, 4)) for _ in range(4)]}


def glance_answers(asked, folder):
    """A 0 or 1 for each user, name and action, or None if Glance refuses the file."""
    from glance import context
    from glance.api import policy
    from glance.common import exception, property_utils
    for name in ("properties", "policy"):
        pathlib.Path(folder, name).write_bytes(asked[name].encode())
    conf = property_utils.CONF
    conf([], default_config_files=[], default_config_dirs=[])
    conf.set_override("property_protection_file", f"{folder}/properties")
    conf.set_override("property_protection_rule_format", "policies" if asked["policies"] else "roles")
    property_utils.CONFIG = configparser.ConfigParser()  # Glance reads only one file in its life
    enforcer = policy.Enforcer(suppress_deprecation_warnings=True)
    enforcer.policy_file = f"{folder}/policy"
    enforcer.load_rules(force_reload=True)
    try:
        rules = property_utils.PropertyRules(enforcer)
    except (exception.InvalidPropertyProtectionConfiguration, configparser.Error):
        return None
    enforcer.use_conf = False  # or it would look at its files for each answer
    # Glance's middleware gives the roles in lower case.
    users = [context.RequestContext(roles=[role.lower() for role in roles], project_id="mine", policy_enforcer=enforcer)
             for roles in asked["users"]]
    return "".join(str(int(rules.check_property_rules(name, act, user)))
                   for user in users for name in asked["names"] for act in ACTS)


def tessera_answers(questions):
    return subprocess.run([os.path.join(lib.BIN, "ask_rules")], input="".join(json.dumps(q) + "\n" for q in questions),
                          text=True, stdout=subprocess.PIPE, check=True).stdout.split("\n")[:-1]


def difference(asked, theirs, ours):
    cases = [(roles, act, name) for roles in asked["users"] for name in asked["names"] for act in ACTS]
    what = ours if ours.startswith("refused") else next(
        f"{case}: Glance says {a}" for case, a, b in zip(cases, theirs, ours) if a != b)
    return f"{what}, for {asked['properties']!r}" + (f" with {asked['policy']}" if asked["policies"] else "")


def same_answers(results):
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}")
    rng = random.Random(seed)
    questions = [question(rng) for _ in range(FILES)]
    with tempfile.TemporaryDirectory() as folder:
        answers = [glance_answers(asked, folder) for asked in questions]
    rows = [row for row in zip(questions, answers, tessera_answers(questions), strict=True) if row[1] is not None]
    for policies in (False, True):
        kind = "policies" if policies else "roles"
        own = [row for row in rows if row[0]["policies"] == policies]
        mixed = sum("0" in theirs and "1" in theirs for _, theirs, _ in own)
        results.check(f"{kind}: Glance accepts many files that admit some and refuse others", mixed > FILES / 10,
                      str(mixed))
        wrong = sorted((difference(*row) for row in own if row[1] != row[2]), key=len)
        results.check(f"{kind}: Tessera answers as Glance does for {len(own)} files", not wrong,
                      f"{len(wrong)} differ: " + "\n".join(wrong[:3]) if wrong else "")


def built_in_names(results):
    from glance import policies
    names = [rule.name for rule in policies.list_rules()]
    questions = [{"policy": json.dumps({"mine": f"rule:{name}"}), "properties": ""} for name in (*names, "misspelt")]
    refused = [q["policy"] for q, answer in zip(questions, tessera_answers(questions), strict=True) if answer]
    results.equal(f"a policy may refer to each of Glance's {len(names)} rules, and to no other", refused,
                  [questions[-1]["policy"]])


def main():
    if importlib.util.find_spec("glance") is None:
        return lib.skip_all(NAME, "python3-glance is not installed (tools/install-deps --test)")
    logging.disable()
    warnings.simplefilter("ignore")
    results = lib.Results(NAME)
    same_answers(results)
    built_in_names(results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
