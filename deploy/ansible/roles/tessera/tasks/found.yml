- name: Make sure that there is no cluster yet
  ansible.builtin.fail:
    msg: "No cluster is made, because {{ item.item }} may belong to one: {{ item.stderr }}"
  when: item.stderr is not search(tessera_in_none) or 'has images of cluster' in item.stderr
  loop: "{{ tessera_survey.results }}"
  loop_control:
    label: "{{ item.item }}"

- name: Make sure that a host can begin it
  ansible.builtin.fail:
    msg: A witness cannot begin a cluster. Put a host with the role image first in the inventory.
  when: tessera_founders | length == 0

- name: Make a cluster with the first image host
  ansible.builtin.command:
    argv: "{{ ['tessera', 'cluster', 'init'] + (['--admin-password-file', '/dev/stdin'] if tessera_has_password else []) }}"
    stdin: "{{ tessera_admin_password | string }}"
  delegate_to: "{{ tessera_sponsor }}"
  environment: {TESSERA_KEEP_SANDBOX: "1"} # the unit gets capabilities only if tessera_settings has virtual_ip
  register: tessera_made
  changed_when: true
  failed_when: false
  no_log: true
  vars:
    tessera_has_password: "{{ tessera_admin_password not in ['', none] }}"

- name: Show what it says
  ansible.builtin.debug:
    msg: "{{ tessera_made.stdout_lines + tessera_made.stderr_lines }}"
  failed_when: tessera_made.rc != 0
