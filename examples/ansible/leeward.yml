# Installs Leeward, and copies the files that "leeward init --out leeward" has written. See README.md.
- name: Set up Leeward
  hosts: leeward
  become: true
  tasks:
    - name: Upload the package
      ansible.builtin.copy: {src: leeward.deb, dest: /var/tmp/leeward.deb, mode: "0644"}

    - name: Install it
      ansible.builtin.apt: {deb: /var/tmp/leeward.deb}

    # A host that is set up keeps its files, with all later edits.
    - name: Look for the gossip key
      ansible.builtin.stat: {path: /etc/leeward/gossip.key}
      register: key

    - name: Copy the zones to the primary
      ansible.builtin.copy: {src: leeward/zones, dest: /etc/leeward/, mode: "0644"}
      when: inventory_hostname == "primary" and not key.stat.exists

    - name: Tell the primary that the cluster is new
      ansible.builtin.copy: {src: "{{ item }}", dest: /etc/leeward/, mode: "0644"}
      with_fileglob: leeward/new-cluster
      when: inventory_hostname == "primary" and not key.stat.exists

    - name: Copy the configuration, and last the key
      ansible.builtin.copy: {src: "leeward/{{ item }}", dest: /etc/leeward/, mode: "0640"}
      loop: [leeward.yaml, notify.url, gossip.key]
      diff: false # they have secrets
      when: not key.stat.exists

    - name: Never tell that to a reinstalled primary
      ansible.builtin.file: {path: "{{ playbook_dir }}/leeward/new-cluster", state: absent}
      delegate_to: localhost
      become: false
      when: inventory_hostname == "primary"

    - name: Start the node
      ansible.builtin.command: leeward join --copied --json
      register: join
      changed_when: (join.stdout | from_json).changed

- name: Test Leeward
  hosts: leeward
  become: true
  tasks:
    - name: Test the node, now that all have started
      ansible.builtin.command: leeward join --copied --json
      register: join
      changed_when: (join.stdout | from_json).changed
      failed_when: join.rc != 0 or (join.stdout | from_json).waiting | length > 0
