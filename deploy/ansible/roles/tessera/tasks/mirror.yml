- name: Write the CA of the mirror's source
  ansible.builtin.copy:
    content: "{{ tessera_mirror_ca | trim }}\n"
    dest: "{{ tessera_mirror_ca_file }}"
    mode: "0644"
  when: tessera_mirror_ca | length > 0

- name: Write the settings of the mirror
  ansible.builtin.copy:
    content: |
      EVERY={{ tessera_mirror_every }}
      OPTIONS={{ tessera_mirror_options | quote }}
    dest: /etc/tessera/mirror.conf
    mode: "0644"

# The YAML filters leave an inline vault value encrypted, and to_json decrypts it.
- name: Write the credential for the mirror's source
  ansible.builtin.copy:
    content: "{{ {'clouds': {'source': tessera_wanted_mirror}} | to_json | from_json | to_nice_yaml }}"
    dest: /etc/tessera/mirror.yaml
    owner: root
    mode: "0600"
  no_log: true

- name: Make the directories of the units' settings
  ansible.builtin.file:
    path: /etc/systemd/system/tessera-mirror.{{ item }}.d
    state: directory
    mode: "0755"
  loop: [service, timer]

- name: Let the mirror use the local socket
  ansible.builtin.copy:
    content: |
      [Service]
      SupplementaryGroups={{ tessera_socket_group }}
    dest: /etc/systemd/system/tessera-mirror.service.d/ansible.conf
    mode: "0644"

# The empty value removes all times of the packaged timer, also that of its first run.
- name: Write the interval of the mirror
  ansible.builtin.copy:
    content: |
      [Timer]
      OnUnitInactiveSec=
      OnActiveSec=10s
      OnUnitInactiveSec={{ tessera_mirror_every }}
    dest: /etc/systemd/system/tessera-mirror.timer.d/ansible.conf
    mode: "0644"

# The role does not wait for a run, because the first one may take hours and the source may be away.
- name: Start the timer of the mirror
  ansible.builtin.systemd:
    name: tessera-mirror.timer
    daemon_reload: true
    state: started
    enabled: true
