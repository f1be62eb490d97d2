tessera_cache: /var/cache/tessera
# This file exists from the first change of a member until it is back, so that the next run completes a broken one.
tessera_unfinished: "{{ tessera_cache }}/unfinished"
# What differs between a host of the cluster and a cache.
tessera_kinds:
  host: {service: tesserad, file: /etc/tessera/tesserad.conf, data_mode: "0750", other_package: tessera-hypervisor, settings: {}}
  cache:
    service: tessera-cache
    file: /etc/tessera/cache.conf
    data_mode: "0751"
    other_package: tessera-server
    settings: {role: cache, data_dir: /var/lib/tessera-cache}
tessera_kind: "{{ tessera_kinds['cache' if tessera_role == 'cache' else 'host'] }}"
tessera_wanted: "{{ tessera_kind.settings | combine(tessera_ceph_setting, tessera_settings, tessera_host_settings) }}"
tessera_socket_group: "{{ tessera_wanted.group | default('tessera', true) }}"
tessera_wanted_volumes: "{{ {'cloud': 'tessera'} | combine(tessera_volumes, tessera_host_volumes) }}"
tessera_data_dir: "{{ tessera_wanted.data_dir | default('/var/lib/tessera') }}"
tessera_ceph_setting: "{{ {'ceph_pool': tessera_ceph_pool} if tessera_ceph_pool and tessera_role != 'cache' else {} }}"
# The role's own file, so that other programs' ceph.conf stays as it is.
tessera_ceph_conf_file: "/etc/ceph/{{ 'tessera' if tessera_ceph_conf else 'ceph' }}.conf"
tessera_ceph_keyring_file: /etc/ceph/ceph.client.{{ tessera_ceph_user }}.keyring
tessera_ceph_options: [--ceph-conf, "{{ tessera_ceph_conf_file }}", --ceph-user, "{{ tessera_ceph_user }}", --keyring, "{{ tessera_ceph_keyring_file }}"]
tessera_mirror_ca_file: /etc/tessera/source-ca.pem
tessera_wanted_mirror: "{{ tessera_mirror_source | combine({'cacert': tessera_mirror_ca_file} if tessera_mirror_ca else {}) }}"
tessera_tries: "{{ [tessera_patience | int // 2, 1] | max }}"

# Both managers keep the written settings when a package brings its own.
tessera_managers:
  apt:
    foreign_files: '[.]rpm$'
    command: [apt-get, --no-install-recommends, --allow-downgrades, --option, "Dpkg::Options::=--force-confold"]
    plan: [--yes, --simulate, install]
    install: [--yes, install]
    pending: '(?m)^(Inst|Conf) tessera-'
  dnf:
    foreign_files: '[.]deb$'
    command: [dnf, --best, --setopt=install_weak_deps=False]
    plan: [--assumeno, install]
    install: [--assumeyes, install]
    pending: '(?m)^Transaction Summary'
tessera_manager_name: "{{ ansible_facts.pkg_mgr if tessera_package_manager == 'auto' else tessera_package_manager }}"
tessera_manager: "{{ tessera_managers[tessera_manager_name] }}"
tessera_own_packages: "{{ tessera_packages | reject('search', tessera_manager.foreign_files) |
  reject('search', tessera_kind.other_package ~ '[^/]*$') | list }}"
# On the host, a file loses its version, so that old ones do not pile up.
tessera_file_name: '^(?:.*/)?([^/]+?)(?:[_-][0-9][^/]*)?[.](deb|rpm)$'
tessera_file_there: '{{ tessera_cache }}/\1.\2'
tessera_install: "{{ tessera_own_packages | map('regex_replace', tessera_file_name, tessera_file_there) | list }}"
tessera_upgrades: "{{ tessera_plan.stdout is search(tessera_manager.pending) }}"

# Only the daemon knows whether its host is in a cluster. A host without the packages is in none.
tessera_question: "tessera status -o json"
tessera_in_none: "not part of a cluster yet|tessera: (command )?not found"

# From ask.yml.
tessera_member: "{{ tessera_answer.rc == 0 }}"
tessera_hosts: "{{ (tessera_answer.stdout | from_json).hosts }}"
tessera_name: "{{ (tessera_answer.stdout | from_json).answered_by }}"

# From restart.yml. A cluster can never do without its only host.
tessera_may_stop: "{{ tessera_ok.rc == 0 or (tessera_ok.rc == 1 and tessera_hosts | length == 1) }}"

# From survey.yml. The first two lists have the same order.
tessera_members: "{{ tessera_survey.results | selectattr('rc', 'equalto', 0) | map(attribute='item') | list }}"
tessera_views: "{{ tessera_survey.results | selectattr('rc', 'equalto', 0) | map(attribute='stdout') | map('from_json') | list }}"
tessera_founders: "{{ groups['tessera'] | map('extract', hostvars) | selectattr('tessera_noted_role', 'defined') |
  selectattr('tessera_noted_role', 'equalto', 'image') | map(attribute='inventory_hostname') | list }}"
# The host that admits this one.
tessera_sponsor: "{{ (tessera_members + tessera_founders) | first }}"
