- name: Get a token from a host of the cluster
  ansible.builtin.command:
    argv: [tessera, cluster, token, create, --role, "{{ tessera_role }}"]
  delegate_to: "{{ tessera_sponsor }}"
  register: tessera_token
  changed_when: true
  no_log: true
  failed_when: false

- name: Join
  ansible.builtin.command:
    argv: [tessera, cluster, join, "{{ tessera_token.stdout }}"]
  environment: {TESSERA_KEEP_SANDBOX: "1"} # the unit gets capabilities only if tessera_settings has virtual_ip
  register: tessera_joined
  changed_when: true
  no_log: true
  failed_when: false
  when: tessera_token.rc == 0

- name: Say why it did not
  ansible.builtin.fail:
    msg: "{{ tessera_joined.stderr | default(tessera_token.stderr) }}"
  when: tessera_token.rc != 0 or tessera_joined.rc != 0

# A machine that replaces a dead host may lack the only copy of some images.
- name: Show the warnings of the join
  ansible.builtin.debug:
    msg: "{{ tessera_joined.stderr }}"
  when: "'tessera: warning:' in tessera_joined.stderr"
