- name: Check the cluster
  vars:
    tessera_asked: "{{ ansible_play_hosts_all }}"
    # A run with --limit changes the settings of some hosts only.
    tessera_accepted: "{{ tessera_accepted_warnings + (['SETTINGS_DIFFER', 'CEPH_NOT_SYNCED'] if groups['tessera'] | difference(tessera_asked) else []) }}"
    tessera_warnings: "{{ tessera_views | map(attribute='warnings') | flatten | unique | list }}"
    tessera_troubles: "{{ tessera_warnings | rejectattr('code', 'in', tessera_accepted) | list }}"
  block:
    # The tasks below say what is wrong when the time is up.
    - name: Wait until the cluster is healthy
      ansible.builtin.command: "{{ tessera_question }}"
      register: tessera_health
      changed_when: false
      until: tessera_health.rc == 0 and
        (tessera_health.stdout | from_json).warnings | rejectattr('code', 'in', tessera_accepted) | list | length == 0
      ignore_errors: true
      retries: "{{ tessera_tries }}"
      delay: 2

    - name: Get the view of each host
      ansible.builtin.include_tasks: survey.yml

    - name: Insist that all hosts serve
      ansible.builtin.fail:
        msg: "These hosts do not serve: {{ tessera_asked | difference(tessera_members) | join(', ') }}"
      when: tessera_members | length != tessera_asked | length

    - name: Insist that the cluster is healthy
      ansible.builtin.fail:
        msg: "The cluster is not healthy: {{ tessera_troubles | to_json }}"
      when: tessera_troubles | length > 0

    - name: Insist that each host has its role
      ansible.builtin.fail:
        msg: >-
          {{ item.0 }} has another role than the inventory says. Correct tessera_role, or run
          `tessera host role {{ item.1.answered_by }} {{ hostvars[item.0].tessera_noted_role }}`.
      when: hostvars[item.0].tessera_noted_role not in (item.1.hosts | selectattr('name', 'equalto', item.1.answered_by) | first).roles
      loop: "{{ tessera_members | zip(tessera_views) | list }}"
      loop_control:
        label: "{{ item.0 }}"

    # A host takes all its virtual IPs or none.
    - name: Insist that the admin endpoint has the virtual IP
      ansible.builtin.shell: "{{ tessera_question }} && ip -brief address show to {{ tessera_virtual_ip | quote }} >&2"
      delegate_to: "{{ item }}"
      loop: "{{ tessera_members }}"
      register: tessera_holder
      changed_when: false
      until: tessera_holder.rc == 0 and (tessera_holder.stderr != '' or
        (tessera_holder.stdout | from_json).admin_endpoint.host | default(none) not in [none, (tessera_holder.stdout | from_json).answered_by])
      retries: "{{ tessera_tries }}"
      delay: 2
      when: tessera_virtual_ip != '' and 'VIRTUAL_IP_FAILS' not in tessera_accepted
      vars:
        tessera_virtual_ip: "{{ [tessera_wanted.virtual_ip | default('', true)] | flatten | join(',') | regex_replace('[/,].*', '') }}"

    - name: Show the accepted warnings
      ansible.builtin.debug:
        var: tessera_warnings
      when: tessera_warnings | length > 0
