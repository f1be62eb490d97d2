- name: Install what Ceph needs
  ansible.builtin.command:
    argv: "{{ tessera_manager.command + tessera_manager.install + tessera_ceph_packages }}"
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C
  register: tessera_ceph_tools
  changed_when: tessera_ceph_tools.stdout is search('(?m)^(Setting up|Transaction Summary)')
  when: tessera_ceph_packages | length > 0

- name: Make the directory of Ceph's settings
  ansible.builtin.command:
    argv: [install, -d, /etc/ceph]
    creates: /etc/ceph

- name: Write Ceph's settings
  ansible.builtin.copy:
    content: "{{ tessera_ceph_conf | trim }}\n"
    dest: "{{ tessera_ceph_conf_file }}"
    mode: "0644"
  when: tessera_ceph_conf | length > 0

# Ceph refuses a keyring whose last line does not end.
- name: Write the keyring
  ansible.builtin.copy:
    content: "{{ tessera_ceph_keyring | trim }}\n"
    dest: "{{ tessera_ceph_keyring_file }}"
    owner: root
    group: tessera-ceph
    mode: "0640"
  no_log: true
  when: tessera_ceph_keyring | length > 0

# The socket is named here, so that the unit restarts when it moves.
- name: Write the options of the unit
  ansible.builtin.copy:
    content: |
      TESSERA_CEPH_OPTIONS="{{ tessera_ceph_options | join(' ') }}"
      TESSERA_SOCKET="{{ tessera_wanted.admin_socket | default(tessera_data_dir ~ '/admin.sock', true) }}"
    dest: /etc/default/tessera-ceph
    mode: "0644"
  register: tessera_ceph_defaults

- name: Make the directory of the unit's settings
  ansible.builtin.file:
    path: /etc/systemd/system/tessera-ceph.service.d
    state: directory
    mode: "0755"

- name: Let the unit use the local socket
  ansible.builtin.copy:
    content: |
      [Service]
      SupplementaryGroups={{ tessera_socket_group }}
    dest: /etc/systemd/system/tessera-ceph.service.d/ansible.conf
    mode: "0644"
  register: tessera_ceph_drop_in

- name: Check the pool and the key, as the user of the unit
  ansible.builtin.command:
    argv: "{{ ['runuser', '-u', 'tessera-ceph', '-g', 'tessera-ceph', '-G', 'tessera', '-G', tessera_socket_group, '--',
      'tessera', 'ceph', 'check'] + tessera_ceph_options }}"
  changed_when: false

# Each call of rbd reads Ceph's files again, so they need no restart.
- name: Start the unit
  ansible.builtin.systemd:
    name: tessera-ceph.service
    daemon_reload: true
    state: "{{ 'restarted' if tessera_ceph_defaults is changed or tessera_ceph_drop_in is changed else 'started' }}"
    enabled: true
