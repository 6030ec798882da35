# Builds a cluster with Debian's package names. The playbook knows nothing about Systole: apt's
# sources and pins decide which stack it installs. The variable "address" is the service's.
- name: Build a cluster with a floating address
  hosts: all
  gather_facts: false
  any_errors_fatal: true
  vars:
    members: "{{ ansible_play_hosts_all | join(' ') }}"
  tasks:
    - name: Install the cluster packages
      ansible.builtin.apt:
        name: [corosync, pacemaker, pacemaker-cli-utils, pcs]
      tags: [packages]

    - name: Set the password of hacluster
      ansible.builtin.user:
        name: hacluster
        password: "{{ 'lab-password' | password_hash('sha512', 'labsalt') }}"

    - name: Start pcsd
      ansible.builtin.service:
        name: pcsd
        state: started

    # Public roles use this test to tell the package's default file from a cluster's.
    - name: Ask dpkg whether corosync.conf has been edited
      ansible.builtin.command: dpkg --verify corosync
      register: verified
      changed_when: false

    - name: Replace the default cluster
      when: verified.stdout is not search(' /etc/corosync/corosync.conf$', multiline=true)
      block:
        - name: Destroy it
          ansible.builtin.command: pcs cluster destroy

        - name: Create the new one
          ansible.builtin.command: "{{ item }}"
          loop:
            - pcs host auth {{ members }} -u hacluster -p lab-password
            - pcs cluster setup site {{ members }}
          run_once: true

    - name: Start the cluster
      community.general.pacemaker_cluster:
        state: online

    - name: Start the cluster at boot
      ansible.builtin.service:
        name: "{{ item }}"
        enabled: true
      loop: [corosync, pacemaker]

    - name: Wait for a DC
      ansible.builtin.command: crm_mon -1
      register: status
      until: status.stdout is search('partition with quorum')
      retries: 60
      delay: 2
      changed_when: false
      run_once: true

    - name: Create the resources
      ansible.builtin.command: pcs {{ item.kind }} create {{ item.id }} {{ item.arguments }}
      loop:
        - kind: stonith
          id: power
          arguments: fence_lab pcmk_host_list={{ ansible_play_hosts_all | join(',') }} pcmk_delay_max=5
        - kind: resource
          id: vip
          arguments: ocf:heartbeat:IPaddr2 ip={{ address }} cidr_netmask=24
      when: status.stdout is not search('\* ' + item.id + '\s')
      run_once: true
