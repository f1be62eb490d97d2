- name: Ask the daemon
  ansible.builtin.include_tasks: ask.yml

- name: See whether the host runs with its settings
  ansible.builtin.shell: test "$(cat {{ tessera_cache }}/tesserad.conf)" = "$(cat /etc/tessera/tesserad.conf)" &&
    test ! -e {{ tessera_unfinished }}
  register: tessera_current
  changed_when: false
  failed_when: tessera_current.rc > 1
  when: tessera_member

- name: Change a host that is at work
  ansible.builtin.include_tasks: "{{ 'reload.yml' if tessera_at_work and not tessera_upgrades else 'restart.yml' }}"
  when: tessera_member and (tessera_current.rc != 0 or (tessera_at_work and tessera_upgrades))

- name: Take the host into the cluster
  ansible.builtin.include_tasks: join.yml
  when: not tessera_member

- name: Wait until the host serves
  ansible.builtin.command: "{{ tessera_question }}"
  register: tessera_status
  changed_when: false
  until: tessera_status.rc == 0 and tessera_now.leader is string and
    'up' in tessera_now.hosts | selectattr('name', 'equalto', tessera_now.answered_by) | map(attribute='state')
  retries: "{{ tessera_tries }}"
  delay: 2
  vars:
    tessera_now: "{{ tessera_status.stdout | from_json }}"

- name: Give the host its volumes
  ansible.builtin.include_tasks: volumes.yml
  when: tessera_role == 'image' and [tessera_volumes, tessera_host_volumes, tessera_volume_cloud] | select | list | length > 0

- name: Set up the nightly backup
  ansible.builtin.include_tasks: backup.yml
  when: tessera_backup_directory | length > 0

- name: Set up the mirror of another site
  ansible.builtin.include_tasks: mirror.yml
  when: tessera_mirror_source | length > 0

- name: Set up the copies in Ceph
  ansible.builtin.include_tasks: ceph.yml
  when: tessera_ceph_pool | length > 0

- name: Check the whole cluster after the last host
  ansible.builtin.include_tasks: verify.yml
  when: inventory_hostname == ansible_play_hosts_all | last
